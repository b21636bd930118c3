//! Defines the limits for the connections of a protocol. Each limit has a default, a sensible range and a reason.

use crate::ConnectionQuota;

/// [`ConnectionLimits::write_timeout_ms`] for objects and files. The timeout is long because clients process
/// a download while they read it. HDFS has the same default, on which Go's HDFS client relies.
pub const DOWNLOAD_TIMEOUT_MS: u64 = 480_000;

/// Limits for the connections of one protocol.
#[derive(Clone, Debug)]
pub struct ConnectionLimits {
    /// Maximum number of connections. Default: 10,000. Range: 1 to 1,000,000. A further client takes the place of one
    /// that has not logged in yet. If there is none, its connection is closed at once. An idle connection needs one file
    /// descriptor, but only about 1 KB of memory.
    pub max_connections: u32,
    /// Limit for the connections of all listeners that have the same quota. It keeps file descriptors free for the
    /// node's own files. Default: no limit.
    pub quota: ConnectionQuota,
    /// Time limit for the login of a new client, in milliseconds. Default: 10,000. Range: 100 to 600,000. If clients
    /// need not log in, their first complete request counts as a login. With HTTP, requests that need no login do not
    /// count, such as those for the health of the node.
    pub login_timeout_ms: u64,
    /// Maximum number of simultaneous TLS handshakes. A connection that would begin one more is closed. Default: 1,000.
    /// Range: 1 to `max_connections`. If 1,000 clients reconnect at the same time, their handshakes take one or two
    /// seconds at most. If 1,000 clients never finish their handshakes, they occupy a few MB of memory, and the
    /// remaining connections stay available for plaintext clients.
    pub max_tls_handshakes: u32,
    /// Maximum number of unsent bytes of one connection. If more bytes are unsent when the next response is ready, the
    /// connection is closed. So a single response may be larger than the limit. Default: 32 MiB. Range: 64 KiB to 1
    /// GiB. The limit must be large enough for the responses to all requests that a client sends at once. With HTTP,
    /// the connection stays open. Its further requests wait if they need a large response, or if many responses are
    /// unsent.
    pub max_unsent_bytes: usize,
    /// Number of unsent bytes of one connection above which the server stops reading requests from the client. Default:
    /// 1 MiB. Maximum: `max_unsent_bytes`. If a client sends requests faster than it reads responses, TCP flow control
    /// slows the client down, and the connection stays open. With HTTP/2, the server continues to read, but a client
    /// that accepts none of these bytes is disconnected after `write_timeout_ms`.
    pub read_pause_bytes: usize,
    /// Time after which a connection is closed if the client accepts no more bytes of its responses, in milliseconds.
    /// Default: 30,000. Range: 1,000 to 600,000. The default is longer than a garbage collection pause of the client,
    /// and shorter than users wait.
    pub write_timeout_ms: u64,
    /// Time limit for answering the requests in flight when the server shuts down, or when the client has closed its
    /// sending direction, in milliseconds. Default: 5,000. Range: 0 to 600,000.
    pub drain_timeout_ms: u64,
    /// Maximum memory for incomplete messages, requests in flight and unsent responses of all connections together, in
    /// bytes. While the limit is reached, new requests are rejected with the protocol's overload error, and clients
    /// that read too slowly are disconnected. With HTTP, only clients that use more than an equal share are rejected.
    /// Default: 128 MiB. Range: 1 MiB to the machine's memory.
    pub budget_bytes: usize,
}

impl Default for ConnectionLimits {
    fn default() -> ConnectionLimits {
        ConnectionLimits {
            max_connections: 10_000,
            quota: ConnectionQuota::default(),
            login_timeout_ms: 10_000,
            max_tls_handshakes: 1_000,
            max_unsent_bytes: 32 << 20,
            read_pause_bytes: 1 << 20,
            write_timeout_ms: 30_000,
            drain_timeout_ms: 5_000,
            budget_bytes: 128 << 20,
        }
    }
}
