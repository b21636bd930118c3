//! The server's settings. Each has a default, a range, and the reasons for both.

use core_types::Error;
use protocol_common::{SettingsSection, within};

#[derive(Clone, Debug)]
pub struct Settings {
    /// Maximum size of a request, in bytes: etcd's `--max-request-bytes`. Default 1,572,864 (1.5 MiB, etcd's); 64 KiB
    /// to 7 MiB. This setting also limits the values of keys. All replicas keep the changes of a request in memory
    /// until they are written.
    pub max_request_bytes: usize,
    /// Maximum number of operations in a transaction: etcd's `--max-txn-ops`. Default 128 (etcd's); 1 to 100,000. No
    /// other request of the etcd protocol is executed while a transaction is applied.
    pub max_txn_ops: usize,
    /// Maximum cost of the stored keys that one change touches, in bytes. A key costs 1 KiB, its name and its value, and
    /// four times as much if the change only reads it. Default 128 MiB; 1 MiB to 1 TiB. All protocols of a node wait while
    /// a change is applied.
    pub max_change_bytes: usize,
    /// Memory for all responses above 1 MiB, until they are sent, in bytes. Default 1 GiB; 16 MiB to 1 TiB.
    pub read_memory_bytes: usize,
    /// Shortest time to live of a lease, in seconds. Default 2, as in etcd; 1 to 3,600. No lease can be renewed during
    /// an election, and clients give up a lease that they could not renew in time.
    pub min_lease_ttl_s: i64,
    /// Age at which history is removed, in milliseconds: etcd's `--auto-compaction-retention`. Default 3,600,000 (an
    /// hour); 1,000 to 31,536,000,000 (a year). 0 keeps the history until a client requests a compaction. Watches can
    /// begin in the past only as long as the history exists. By default, etcd keeps all history, which can fill up the
    /// disk.
    pub auto_compaction_ms: u64,
    /// Memory for the events that a watch stream has not sent yet, in bytes. Default 1 MiB; 64 KiB to 1 GiB. A stream
    /// that falls further behind reads the events from the history later.
    pub watch_queue_bytes: usize,
    /// Memory for the keys of all watchers of this node, in bytes. Default 64 MiB; 64 KiB to the machine's memory. If
    /// this memory is used up, new watchers are rejected with `etcdserver: too many requests`.
    pub watch_bytes: usize,
    /// Time without events after which a watcher gets a progress notification if it has asked for them, in
    /// milliseconds: etcd's `--watch-progress-notify-interval`. Default 600,000 (etcd's); 100 to 86,400,000.
    pub progress_notify_ms: u64,
    /// Limits for connections. By default, 20,000 connections are allowed. This is more than usual, because clusters
    /// have many clients that only watch a few keys.
    pub connections: protocol_common::ConnectionLimits,
    /// Host names that clients may use for this node, besides `localhost`. Default: none.
    pub host_names: Vec<String>,
    /// TLS for clients: off, optional or required. Default off.
    pub tls: protocol_common::TlsPolicy,
    pub injected_bug: Option<InjectedEtcdBug>,
}

/// Bugs that the simulator injects on purpose, to test that its checks find them. They have no effect in a
/// release build.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum InjectedEtcdBug {
    /// A watcher that reads the history misses the first revision of each page.
    SkipRevision,
    /// A new leader does not give the leases their full time to live again, although it does not know the renewals.
    KeepDeadlines,
    /// A node answers reads from its local state, even if this state is outdated.
    ReadLocally,
}

impl Default for Settings {
    fn default() -> Settings {
        Settings {
            max_request_bytes: 3 << 19,
            max_txn_ops: 128,
            max_change_bytes: 128 << 20,
            read_memory_bytes: 1 << 30,
            min_lease_ttl_s: 2,
            auto_compaction_ms: 3_600_000,
            watch_queue_bytes: 1 << 20,
            watch_bytes: 64 << 20,
            progress_notify_ms: 600_000,
            connections: protocol_common::ConnectionLimits {
                max_connections: 20_000,
                ..protocol_common::ConnectionLimits::default()
            },
            host_names: Vec::new(),
            tls: protocol_common::TlsPolicy::Off,
            injected_bug: None,
        }
    }
}

impl Settings {
    /// Reads the section of the settings file. A value that is missing has its default.
    pub(crate) fn read(section: &mut SettingsSection) -> Result<Settings, Error> {
        let mut settings = Settings::default();
        let is_age = |ms: &u64| *ms == 0 || within(1_000, 31_536_000_000)(ms);
        section.read("max_request_bytes", &mut settings.max_request_bytes, within(64 << 10, 7 << 20))?;
        section.read("max_txn_ops", &mut settings.max_txn_ops, within(1, 100_000))?;
        section.read("max_change_bytes", &mut settings.max_change_bytes, within(1 << 20, 1 << 40))?;
        section.read("read_memory_bytes", &mut settings.read_memory_bytes, within(16 << 20, 1 << 40))?;
        section.read("min_lease_ttl_s", &mut settings.min_lease_ttl_s, within(1, 3_600))?;
        section.read("auto_compaction_ms", &mut settings.auto_compaction_ms, is_age)?;
        section.read("watch_queue_bytes", &mut settings.watch_queue_bytes, within(64 << 10, 1 << 30))?;
        section.read("watch_bytes", &mut settings.watch_bytes, within(64 << 10, 1 << 40))?;
        section.read("progress_notify_ms", &mut settings.progress_notify_ms, within(100, 86_400_000))?;
        section.read("connections", &mut settings.connections.max_connections, within(1, 1_000_000))?;
        Ok(settings)
    }
}
