//! Names what a request needs a permission for.

use api::{KeyInterval, ResourceName, Topic};

use crate::NAME;

/// A topic, a consumer group or a transactional id, by its name.
#[derive(Clone, Copy)]
pub(crate) enum Target<'a> {
    Topic(&'a str),
    Group(&'a str),
    Transaction(&'a str),
}

/// Says which of Kafka's operations the permissions `Alter` and `Describe` stand for.
///
/// Kafka has two operations for each of them, and on the cluster they allow less than the store's permissions do. An ACL must
/// give only what it names, so such an operation is granted on a resource of its own.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Area {
    /// The topic, the group, the transactional id or the store's cluster itself. It includes the other areas.
    Whole,
    /// `Alter` and `Describe`.
    Admin,
    /// `AlterConfigs` and `DescribeConfigs`.
    Configs,
}

impl Area {
    pub(crate) const ALL: [Area; 3] = [Area::Whole, Area::Admin, Area::Configs];

    /// Returns the name that stands for the protocol in the resources of this area.
    pub(crate) fn protocol(self) -> &'static str {
        match self {
            Area::Whole => NAME,
            Area::Admin => "kafka-admin",
            Area::Configs => "kafka-configs",
        }
    }

    /// Returns the resource for this area of a target, or else of the cluster.
    pub(crate) fn resource(self, target: Option<Target<'_>>) -> ResourceName {
        let key = match target {
            None if self == Area::Whole => return ResourceName::Cluster,
            None => "cluster".to_owned(),
            Some(Target::Topic(name)) if self == Area::Whole => return Topic::resource(name),
            Some(Target::Topic(name)) => format!("topic/{name}"),
            Some(Target::Group(name)) => format!("group/{name}"),
            Some(Target::Transaction(name)) => format!("transaction/{name}"),
        };
        ResourceName::Data(self.protocol().to_owned(), KeyInterval::single(key.as_bytes()))
    }
}

/// Returns the resource that contains all topics and groups.
pub(crate) fn all_data() -> ResourceName {
    ResourceName::Data(NAME.to_owned(), KeyInterval::all())
}
