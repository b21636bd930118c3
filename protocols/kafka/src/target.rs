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

impl Target<'_> {
    pub(crate) fn resource(self) -> ResourceName {
        let key = match self {
            Target::Topic(name) => return Topic::resource(name),
            Target::Group(name) => format!("group/{name}"),
            Target::Transaction(name) => format!("transaction/{name}"),
        };
        ResourceName::Data(NAME.to_owned(), KeyInterval::single(key.as_bytes()))
    }
}

/// Returns the resource that contains all topics and groups.
pub(crate) fn all_data() -> ResourceName {
    ResourceName::Data(NAME.to_owned(), KeyInterval::all())
}
