//! Describes the protocol to the server.

use std::sync::Arc;

use protocol_common::{ObjectServer, ProtocolSpec, XmlApi};

use crate::{NAME, service::GcsService};

/// Returns the protocol, as the server sees it. `Xml` serves the XML API. The node itself runs the Raft group of the objects.
pub const fn protocol<Xml: XmlApi>() -> ProtocolSpec {
    ProtocolSpec {
        name: NAME,
        port: 4443,
        groups: &[],
        sends_urls: true,
        is_announced: false,
        has_named_listeners: false,
        has_data_permissions: false,
        has_tls: true,
        example: |address| format!("curl http://{address}/storage/v1/b"),
        configure: |section, _| {
            ObjectServer::configure(section, NAME, |server| Arc::new(GcsService::new::<Xml>(server)))
        },
    }
}
