//! Defines the metrics of a transport. The handles are created once, and messages are counted in batches.

use std::time::Duration;

use core_types::NodeId;
use metrics::{Counter, Gauge, counter, gauge, histogram};

pub(crate) struct TransportMetrics {
    /// Number of nodes that messages can be sent to at present.
    pub(crate) peers: Gauge,
    /// Number of those nodes that are reached only through a relay.
    pub(crate) relayed_peers: Gauge,
    /// Number of inbound connections at present.
    pub(crate) inbound_connections: Gauge,
    /// Messages written to sockets.
    pub(crate) sent_messages: Counter,
    pub(crate) received_messages: Counter,
    /// Bytes written, including the overhead of TLS.
    pub(crate) sent_bytes: Counter,
    /// Bytes read, including the overhead of TLS.
    pub(crate) received_bytes: Counter,
    /// Number of system calls that wrote to sockets. The number of sent messages divided by this number shows how many
    /// messages are sent together.
    pub(crate) writes: Counter,
    /// Messages that were rejected because the send queue was full.
    pub(crate) full: Counter,
    /// Connections that either side rejected, or whose TLS handshake failed.
    pub(crate) refused: Counter,
}

impl TransportMetrics {
    pub(crate) fn new() -> TransportMetrics {
        TransportMetrics {
            peers: gauge!("holdfast_transport_peers"),
            relayed_peers: gauge!("holdfast_transport_relayed_peers"),
            inbound_connections: gauge!("holdfast_transport_inbound_connections"),
            sent_messages: counter!("holdfast_transport_sent_messages_total"),
            received_messages: counter!("holdfast_transport_received_messages_total"),
            sent_bytes: counter!("holdfast_transport_sent_bytes_total"),
            received_bytes: counter!("holdfast_transport_received_bytes_total"),
            writes: counter!("holdfast_transport_writes_total"),
            full: counter!("holdfast_transport_full_total"),
            refused: counter!("holdfast_transport_refused_total"),
        }
    }
}

/// Records how long a node took to answer a ping. Pings are rare, so no handle is kept for each node.
pub(crate) fn record_round_trip(node: NodeId, time: Duration) {
    histogram!("holdfast_transport_round_trip_seconds", "node" => node.to_string()).record(time);
}
