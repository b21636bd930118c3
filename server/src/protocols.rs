//! Lists the protocols that a node serves.

use std::{
    collections::BTreeMap,
    sync::{Arc, OnceLock},
};

use api::CATALOG_GROUP;
use core_types::GroupId;
use protocol_common::{ProtocolServer, ProtocolSpec};

/// The client protocols of `holdfast`, in the order in which `holdfast start` lists them.
pub static CLIENT_PROTOCOLS: &[&ProtocolSpec] = &[
    &cql::PROTOCOL,
    &zookeeper::PROTOCOL,
    &etcd::PROTOCOL,
    &kafka::PROTOCOL,
    &postgresql::PROTOCOL,
    &spanner::PROTOCOL,
    &s3::PROTOCOL,
    &gcs::protocol::<s3::S3Service>(),
    &hdfs::PROTOCOL,
    &hdfs::WEB_PROTOCOL,
];

/// The client protocols of this process. They are global, because parsers of the command line take no context.
static INSTALLED: OnceLock<Vec<&'static ProtocolSpec>> = OnceLock::new();

/// Replaces [`CLIENT_PROTOCOLS`] for this process. Has no effect after the first use of a protocol.
pub(crate) fn install(protocols: &[&'static ProtocolSpec]) {
    INSTALLED.get_or_init(|| protocols.to_vec());
}

/// Returns the client protocols of this process.
pub(crate) fn client_protocols() -> &'static [&'static ProtocolSpec] {
    INSTALLED.get_or_init(|| CLIENT_PROTOCOLS.to_vec())
}

/// Returns the names of all Raft groups, by group id.
pub(crate) fn groups() -> BTreeMap<GroupId, &'static str> {
    let of_protocols = client_protocols().iter().flat_map(|spec| spec.groups).copied();
    of_protocols.chain([(CATALOG_GROUP, "catalog"), (api::OBJECTS_GROUP, api::OBJECTS)]).collect()
}

/// Returns the state machines of all client protocols, each with its Raft group.
pub(crate) fn state_machines_of(
    servers: &[Arc<dyn ProtocolServer>],
) -> Vec<(GroupId, Box<dyn api::StateMachine>)> {
    let mut all = Vec::new();
    for (spec, server) in client_protocols().iter().zip(servers) {
        let machines = server.state_machines();
        assert_eq!(machines.len(), spec.groups.len(), "{} needs a state machine for each group", spec.name);
        all.extend(spec.groups.iter().map(|(group, _)| *group).zip(machines));
    }
    all
}

/// A protocol that can have a listener.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Protocol {
    /// A client protocol, by its position in [`client_protocols`].
    Client(usize),
    /// A further listener of a client protocol, with its whole name: `PROTOCOL.NAME`.
    Named(usize, &'static str),
    Http,
    /// The protocol between nodes.
    Node,
}

impl Protocol {
    pub(crate) fn all() -> impl Iterator<Item = Protocol> {
        (0..client_protocols().len()).map(Protocol::Client).chain([Protocol::Http, Protocol::Node])
    }

    /// Returns the client protocol with this spec, which must be installed.
    pub(crate) fn of(spec: &ProtocolSpec) -> Protocol {
        Protocol::named(spec.name).expect("the protocol is installed")
    }

    fn named(name: &str) -> Option<Protocol> {
        Protocol::all().find(|protocol| protocol.name() == name)
    }

    /// Returns a further listener of this protocol.
    pub(crate) fn with_name(self, name: &str) -> Result<Protocol, String> {
        let is_valid = |byte: u8| byte.is_ascii_lowercase() || byte.is_ascii_digit() || byte == b'_';
        match self {
            _ if !(1..=32).contains(&name.len()) || !name.bytes().all(is_valid) => Err(format!(
                "the name of a listener has up to 32 small letters, digits and '_', unlike {name:?}"
            )),
            // Only options and settings create names, so they are few.
            Protocol::Client(index) if client_protocols()[index].has_named_listeners => {
                Ok(Protocol::Named(index, format!("{}.{name}", self.name()).leak()))
            }
            _ => Err(format!("the protocol {} can have only one listener", self.name())),
        }
    }

    /// Returns the position in [`client_protocols`], if this is a listener of a client protocol.
    pub(crate) fn client_index(self) -> Option<usize> {
        match self {
            Protocol::Client(index) | Protocol::Named(index, _) => Some(index),
            Protocol::Http | Protocol::Node => None,
        }
    }

    /// Parses `PROTOCOL=ADDRESS`. Returns the address as text.
    pub(crate) fn parse_with_address(text: &str) -> Result<(Protocol, &str), String> {
        let (name, address) = text.split_once('=').ok_or("expected PROTOCOL=IP:PORT")?;
        let (name, listener) = name.split_once('.').map_or((name, None), |(name, own)| (name, Some(own)));
        let protocol = Protocol::named(name).ok_or_else(|| {
            let known: Vec<&str> = Protocol::all().map(Protocol::name).collect();
            format!("unknown protocol {name:?}; known protocols: {}", known.join(", "))
        })?;
        Ok((listener.map_or(Ok(protocol), |own| protocol.with_name(own))?, address))
    }

    pub(crate) fn name(self) -> &'static str {
        match self {
            Protocol::Client(index) => client_protocols()[index].name,
            Protocol::Named(_, name) => name,
            Protocol::Http => "http",
            Protocol::Node => "node",
        }
    }

    pub(crate) fn standard_port(self) -> u16 {
        match self {
            Protocol::Client(index) | Protocol::Named(index, _) => client_protocols()[index].port,
            Protocol::Http => 7070,
            Protocol::Node => 7071,
        }
    }

    /// See [`ProtocolSpec::has_tls`].
    pub(crate) fn has_tls(self) -> bool {
        self.client_index().is_none_or(|index| client_protocols()[index].has_tls)
    }

    /// See [`ProtocolSpec::sends_urls`].
    pub(crate) fn sends_urls(self) -> bool {
        match self {
            Protocol::Client(index) | Protocol::Named(index, _) => client_protocols()[index].sends_urls,
            Protocol::Http => true,
            Protocol::Node => false,
        }
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use super::*;

    #[test]
    fn names_ports_and_groups_are_unique() {
        let count = Protocol::all().count();
        assert_eq!(Protocol::all().map(Protocol::name).collect::<BTreeSet<_>>().len(), count);
        assert_eq!(Protocol::all().map(Protocol::standard_port).collect::<BTreeSet<_>>().len(), count);
        let of_protocols: usize = CLIENT_PROTOCOLS.iter().map(|spec| spec.groups.len()).sum();
        assert_eq!(groups().len(), of_protocols + 2);
    }

    #[test]
    fn groups_keep_their_ids() {
        for (id, name) in (0..).zip(["catalog", "zookeeper", "etcd", "kafka", "sql", "objects"]) {
            assert_eq!(groups()[&GroupId(id)], name);
        }
    }
}
