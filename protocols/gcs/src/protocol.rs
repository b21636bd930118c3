//! Describes the protocol to the server.

use std::sync::Arc;

use protocol_common::{ObjectServer, ProtocolSpec};

use crate::{NAME, service::GcsService};

/// The protocol, as the server sees it. The node itself runs the Raft group of the objects.
pub static PROTOCOL: ProtocolSpec = ProtocolSpec {
    name: NAME,
    port: 4443,
    groups: &[],
    sends_urls: true,
    is_announced: false,
    has_data_permissions: false,
    has_tls: true,
    example: |address| format!("curl http://{address}/storage/v1/b"),
    configure: |section, _| {
        ObjectServer::configure(section, NAME, |server| Arc::new(GcsService::new(server)))
    },
};
