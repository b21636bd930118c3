//! Defines the settings and limits of a transport, each with its default, range and reason.

use crate::MessageClass;

#[derive(Clone, Debug)]
pub struct Settings {
    /// Maximum size of a message, in bytes. Default 20 MiB, range 64 KiB to 256 MiB. A message must be able to hold the
    /// largest WAL record (16 MiB) and the other fields of an append request.
    pub message_bytes: usize,
    /// Limits for votes and other control messages. Default: window 1 MiB, queue 1 MiB. These messages are small, and
    /// old ones are useless.
    pub control: ClassLimits,
    /// Limits for append requests. Default: window 8 MiB, queue 16 MiB. A 1 Gbit/s line carries 8 MiB in 64 ms, so a
    /// follower with this round-trip time can still use the full line. Each Raft group also limits its own data in
    /// flight.
    pub log: ClassLimits,
    /// Limits for messages about rows. Default: window 8 MiB, queue 16 MiB, for the same reason. The crate `rpc` lets
    /// requests use only half of this window, so that there is always space for answers.
    pub rows: ClassLimits,
    /// Limits for batches of topics. Default: window 4 MiB, queue 20 MiB. A batch occupies the window until the receiver
    /// has synced it, and more would delay the syncs of other protocols. The queue holds all uncommitted batches.
    pub batches: ClassLimits,
    /// Limits for snapshots. Default: window 4 MiB, queue 8 MiB. A node has about 4 MiB of chunks in flight. The window
    /// is no larger, because data that is already in the network delays all later data.
    pub bulk: ClassLimits,
    /// Limits for the chunks of objects. Default: window 8 MiB, queue 16 MiB. They are calls of the crate `rpc`, like rows.
    pub chunks: ClassLimits,
    /// Time limit for connecting, the TLS handshake and the exchange of hellos, in milliseconds. Default 3,000; 100 to
    /// 60,000.
    pub handshake_timeout_ms: u64,
    /// Idle time after which the connecting side sends a ping, in milliseconds. Default 1,000; 10 to 60,000.
    pub keepalive_ms: u64,
    /// Idle time after which a connection is closed, in milliseconds. Default 4,000; at least three times
    /// `keepalive_ms`. This timeout only removes dead connections. Raft and the failure detector have their own,
    /// shorter timeouts.
    pub idle_timeout_ms: u64,
    /// Delay before the first attempt to reconnect, in milliseconds. Default 50, range 1 to 10,000. The delay doubles
    /// with each further attempt. Each delay is shortened by a random amount of up to one half, so that nodes do not
    /// reconnect at the same time.
    pub reconnect_min_ms: u64,
    /// Maximum delay between attempts to reconnect, in milliseconds. Default 2,000; at least `reconnect_min_ms`. With a
    /// higher value, it can take longer until a restarted node is connected again.
    pub reconnect_max_ms: u64,
    /// Maximum number of inbound connections. Further connections are closed at once. Default 1,024, range 1 to
    /// 100,000. Every other node opens three connections. The rest is for one-shot requests and for connections whose
    /// handshake is not complete, which are closed after `handshake_timeout_ms`.
    pub max_inbound_connections: u32,
    /// Bug that a test has injected: the node relays without checking the hello.
    #[cfg(test)]
    pub(crate) relays_for_strangers: bool,
}

/// Limits for the messages of one class that this node exchanges with one peer.
#[derive(Clone, Copy, Debug)]
pub struct ClassLimits {
    /// Size of the flow-control window, in bytes: maximum amount of data that the peer has sent and this node has not
    /// dropped yet. Range 64 KiB to 1 GiB. A message that begins within the window is accepted as a whole. Otherwise, a
    /// message longer than the window could never be sent.
    pub window_bytes: usize,
    /// Maximum size of the send queue, in bytes. Range 64 KiB to 1 GiB. The queue holds messages that wait for the
    /// socket or for credit from the peer. A single message in an empty queue may be longer.
    pub queue_bytes: usize,
}

impl Default for Settings {
    fn default() -> Settings {
        Settings {
            message_bytes: 20 << 20,
            control: ClassLimits { window_bytes: 1 << 20, queue_bytes: 1 << 20 },
            log: ClassLimits { window_bytes: 8 << 20, queue_bytes: 16 << 20 },
            rows: ClassLimits { window_bytes: 8 << 20, queue_bytes: 16 << 20 },
            batches: ClassLimits { window_bytes: 4 << 20, queue_bytes: 20 << 20 },
            bulk: ClassLimits { window_bytes: 4 << 20, queue_bytes: 8 << 20 },
            chunks: ClassLimits { window_bytes: 8 << 20, queue_bytes: 16 << 20 },
            handshake_timeout_ms: 3_000,
            keepalive_ms: 1_000,
            idle_timeout_ms: 4_000,
            reconnect_min_ms: 50,
            reconnect_max_ms: 2_000,
            max_inbound_connections: 1_024,
            #[cfg(test)]
            relays_for_strangers: false,
        }
    }
}

impl Settings {
    pub(crate) fn limits_of(&self, class: MessageClass) -> ClassLimits {
        match class {
            MessageClass::Control => self.control,
            MessageClass::Log => self.log,
            MessageClass::Rows => self.rows,
            MessageClass::Batches => self.batches,
            MessageClass::Bulk => self.bulk,
            MessageClass::Chunks => self.chunks,
        }
    }
}
