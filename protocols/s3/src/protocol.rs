//! Describes the protocol to the server.

use std::sync::Arc;

use protocol_common::{ObjectServer, ProtocolSpec, XmlApi};

use crate::{NAME, browser::S3Browser, service::S3Service};

/// The protocol, as the server sees it. The node itself runs the Raft group of the objects.
pub static PROTOCOL: ProtocolSpec = ProtocolSpec {
    name: NAME,
    port: 9000,
    groups: &[],
    sends_urls: true,
    is_announced: false,
    has_named_listeners: false,
    has_data_permissions: false,
    has_tls: true,
    example: |address| format!("aws --endpoint-url http://{address} --no-sign-request s3 ls"),
    configure: |section, _| {
        ObjectServer::configure_with_browser(
            section,
            NAME,
            |server| Arc::new(S3Service::new(Arc::new(server))),
            |server| Some(Arc::new(S3Browser(Arc::new(server)))),
        )
    },
};
