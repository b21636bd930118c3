//! Provides what every client protocol over TCP needs: a listener, TLS, limits, flow control and a clean shutdown.
//!
//! A protocol describes itself to the server in a [`ProtocolSpec`].
//!
//! A protocol calls [`serve()`] with a listener and a function that creates a [`ConnectionHandler`]. This crate accepts
//! the connections and runs one task for each connection. The task passes the received bytes to the handler, which
//! never touches a socket. Any thread may push responses into the connection's [`Outbox`]. All responses that wait in
//! an outbox are sent with one write. A protocol that answers in an async function gets its handler from
//! [`spawn_request_task`].
//!
//! The following resources are limited, so that a few clients cannot exhaust them for all others:
//!
//! - connections ([`ConnectionLimits::max_connections`]), also those of all protocols together ([`ConnectionQuota`])
//! - unsent bytes for a client that does not read ([`ConnectionLimits::max_unsent_bytes`])
//! - memory for incomplete messages, requests in flight and unsent responses, for all connections together
//!   ([`MemoryBudget`])
//! - time for the login ([`ConnectionLimits::login_timeout_ms`]), for a blocked write
//!   ([`ConnectionLimits::write_timeout_ms`]) and for the last requests of a closing connection
//!   ([`ConnectionLimits::drain_timeout_ms`])
//!
//! An idle connection needs only about 1 KB of memory, because large buffers are freed when they are empty.
//!
//! All protocols check logins with the same [`Authenticator`]. A listener closes the connections of dropped users itself,
//! and [`wait_for_revoked`] finds their sessions and leases.
//!
//! All protocols count and time their requests with [`OperationMetrics`].
//!
//! This crate also handles TLS ([`TlsPolicy`]). A connection handler receives only decrypted bytes, and the client's
//! certificate if the client presented one.
//!
//! Protocols over HTTP call [`serve_http`] with an [`HttpService`] instead. This function applies the same limits, and
//! serves HTTP/1.1 and HTTP/2 on one port. The module [`grpc`] adds calls of gRPC, and [`protobuf_json`] translates
//! their messages to JSON. [`accept_websocket`] opens WebSockets.

#![warn(missing_docs)]

mod authenticator;
mod box_future;
mod connection;
mod connection_quota;
mod connection_work;
pub mod cors;
mod counters;
mod data_browser;
mod deadline;
mod distinguished_name;
#[cfg(any(test, feature = "fuzzing"))]
#[doc(hidden)]
pub mod fuzzing;
pub mod grpc;
mod handler;
mod http_server;
pub mod http_text;
mod limits;
mod listener_context;
mod memory_budget;
mod memory_wait;
pub mod multipart;
mod object_server;
mod outbox;
pub mod protobuf_json;
mod protobuf_messages;
mod protocol;
pub mod request_metrics;
mod request_task;
mod reserved_bytes;
mod revocation;
mod serve;
mod settings_section;
mod shutdown;
mod tls_accept;
mod tls_policy;
mod xml_api;

pub use crate::tls_policy::{TlsPolicy, TlsUpgrade};
pub use authenticator::{Authenticator, ClientOrigin, LoginRefused, SignatureRefused};
pub use box_future::BoxFuture;
pub use connection_quota::ConnectionQuota;
pub use counters::escape_label;
pub use data_browser::{DataBrowser, DataCell, DataFuture, DataPage, DataRequest, DataRow, NameList};
pub use distinguished_name::{
    canonical_subject, certificate_expiry, certificate_subject, is_distinguished_name,
};
pub use handler::{CloseReason, ConnectionContext, ConnectionHandler};
pub use http_server::{
    BodyError, Downloads, HttpClient, HttpCredentials, HttpRequest, HttpResponse, HttpService, RequestBody,
    ResponseBody, ResponseHead, UploadBatch, UploadBody, UploadFault, Uploads, accept_websocket,
    is_from_other_website, is_websocket_handshake, request_host, subdomain, transfer_memory,
};
pub use limits::{ConnectionLimits, DOWNLOAD_TIMEOUT_MS};
pub use memory_budget::MemoryBudget;
pub use memory_wait::wait_for_memory;
pub use object_server::ObjectServer;
pub use outbox::{Outbox, Sealer};
pub use protocol::{
    DataFolders, NamedListener, NodeLimits, ProtocolHost, ProtocolServer, ProtocolSettings, ProtocolSetup,
    ProtocolSpec,
};
pub use request_metrics::{FailureKind, OperationMetrics, RequestTimer};
pub use request_task::{Inbox, RequestGuard, RequestSplitter, spawn_request_task};
pub use reserved_bytes::keep_reserved;
pub use revocation::wait_for_revoked;
pub use serve::{ListenerSetup, serve, serve_http, serve_with_tls_upgrade};
pub use settings_section::{SettingsSection, any_value, within};
pub use shutdown::{Shutdown, ShutdownTrigger, shutdown};
pub use xml_api::{XmlApi, XmlAssignment};
