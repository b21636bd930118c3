//! Defines the metrics of a protocol's connections. The handle of each counter is created once and kept, so that
//! incrementing a counter is a single atomic addition.

use metrics::{Counter, Gauge, counter, gauge};

/// Escapes the value of a label for the text format of Prometheus.
pub fn escape_label(value: &str) -> String {
    value.replace('\\', "\\\\").replace('"', "\\\"").replace('\n', "\\n")
}

/// Metrics of the connections of one protocol.
pub(crate) struct ConnectionMetrics {
    protocol: &'static str,
    /// Number of open connections.
    pub(crate) connections: Gauge,
    /// Number of connections that were closed immediately after they were accepted, because too many were open.
    pub(crate) refused: Counter,
    /// Number of successful TLS handshakes.
    pub(crate) tls: Counter,
    /// Number of bytes read from clients.
    pub(crate) received: Counter,
    /// Number of bytes written to clients.
    pub(crate) sent: Counter,
    /// Number of system calls that wrote to clients. The number of requests divided by this number shows how many
    /// responses are sent together.
    pub(crate) writes: Counter,
}

impl ConnectionMetrics {
    pub(crate) fn new(protocol: &'static str) -> ConnectionMetrics {
        ConnectionMetrics {
            protocol,
            connections: gauge!("holdfast_protocol_connections", "protocol" => protocol),
            refused: counter!("holdfast_protocol_refused_connections_total", "protocol" => protocol),
            tls: counter!("holdfast_protocol_tls_handshakes_total", "protocol" => protocol),
            received: counter!("holdfast_protocol_received_bytes_total", "protocol" => protocol),
            sent: counter!("holdfast_protocol_sent_bytes_total", "protocol" => protocol),
            writes: counter!("holdfast_protocol_writes_total", "protocol" => protocol),
        }
    }

    /// Counts a connection that the server closed. `reason` becomes a label of the metric.
    pub(crate) fn dropped(&self, reason: &'static str) {
        counter!("holdfast_protocol_dropped_connections_total", "protocol" => self.protocol, "reason" => reason)
            .increment(1);
    }
}
