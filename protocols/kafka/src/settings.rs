//! The settings of the protocol. `docs/settings.md` lists their ranges.

use core_types::Error;
use protocol_common::{ConnectionLimits, NodeLimits, SettingsSection, TlsPolicy, any_value, within};

/// Maximum number of partitions of one topic.
pub(crate) const MAX_PARTITIONS: i32 = 10_000;

#[derive(Clone)]
pub(crate) struct Settings {
    /// `true` if a client that asks for an unknown topic may create it by this.
    pub(crate) auto_create_topics: bool,
    /// Number of partitions of a topic whose creator names none.
    pub(crate) partitions: i32,
    /// Default of the topic setting `retention.ms`. -1 keeps records for ever.
    pub(crate) retention_ms: i64,
    /// Time between two searches for records and offsets that are too old.
    pub(crate) retention_check_ms: u64,
    /// Time for which the offsets of a consumer group without members are kept.
    pub(crate) offsets_retention_ms: u64,
    /// Time for which an empty consumer group waits for further members before it assigns partitions.
    pub(crate) initial_rebalance_delay_ms: u64,
    /// Shortest session timeout that a member may choose.
    pub(crate) min_session_timeout_ms: i32,
    /// Session timeout of members with `group.protocol=consumer`, and the time between their heartbeats.
    pub(crate) consumer_session_timeout_ms: u64,
    pub(crate) consumer_heartbeat_interval_ms: i32,
    /// Longest time that a producer may choose for its transactions.
    pub(crate) max_transaction_timeout_ms: i32,
    pub(crate) max_request_bytes: usize,
    /// Memory for the consumer groups, their offsets, and the transactions of all users.
    pub(crate) state_bytes: usize,
    /// Memory in which the partitions remember the idempotent producers of all users.
    pub(crate) producer_bytes: usize,
    pub(crate) connections: ConnectionLimits,
    pub(crate) tls: TlsPolicy,
    /// The disk whose path and free space DescribeLogDirs shows.
    pub(crate) disk: Option<runtime::Disk>,
    /// Bug to inject, for the simulator. Release builds ignore it.
    pub(crate) injected_bug: Option<InjectedKafkaBug>,
}

/// Bugs that the simulator injects, to check that it finds them.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum InjectedKafkaBug {
    /// A producer keeps its epoch at the end of a transaction, as in version 1.
    KeepEpoch,
    /// A transaction counts as complete although a partition lacks its marker.
    SkipMarker,
    /// A commit of offsets is accepted from anybody.
    SkipFencing,
    /// An acknowledgement of a share group is confirmed without being stored.
    SkipAcknowledgement,
}

const WEEK_MS: u64 = 7 * 86_400_000;

impl Default for Settings {
    fn default() -> Settings {
        Settings {
            auto_create_topics: true,
            partitions: 1,
            retention_ms: WEEK_MS as i64,
            retention_check_ms: 60_000,
            offsets_retention_ms: WEEK_MS,
            initial_rebalance_delay_ms: 0,
            min_session_timeout_ms: 6_000,
            consumer_session_timeout_ms: 45_000,
            consumer_heartbeat_interval_ms: 5_000,
            max_transaction_timeout_ms: 900_000,
            max_request_bytes: 32 << 20,
            state_bytes: 64 << 20,
            producer_bytes: 128 << 20,
            connections: ConnectionLimits { budget_bytes: 256 << 20, ..ConnectionLimits::default() },
            tls: TlsPolicy::Off,
            disk: None,
            injected_bug: None,
        }
    }
}

impl Settings {
    /// Reads the section of the settings file. A value that is missing has its default.
    pub(crate) fn read(section: &mut SettingsSection, node: NodeLimits) -> Result<Settings, Error> {
        let (state_bytes, producer_bytes) = (node.memory_budget_bytes / 8, node.memory_budget_bytes / 4);
        let mut settings = Settings { state_bytes, producer_bytes, ..Settings::default() };
        section.read("auto_create_topics", &mut settings.auto_create_topics, any_value)?;
        section.read("partitions", &mut settings.partitions, within(1, MAX_PARTITIONS))?;
        section.read("retention_ms", &mut settings.retention_ms, within(-1, i64::MAX))?;
        section.read("retention_check_ms", &mut settings.retention_check_ms, within(100, 86_400_000))?;
        section.read("offsets_retention_ms", &mut settings.offsets_retention_ms, within(100, u64::MAX))?;
        section.read(
            "initial_rebalance_delay_ms",
            &mut settings.initial_rebalance_delay_ms,
            within(0, 60_000),
        )?;
        section.read("min_session_timeout_ms", &mut settings.min_session_timeout_ms, within(100, 60_000))?;
        section.read(
            "consumer_session_timeout_ms",
            &mut settings.consumer_session_timeout_ms,
            within(100, 1_800_000),
        )?;
        section.read(
            "consumer_heartbeat_interval_ms",
            &mut settings.consumer_heartbeat_interval_ms,
            within(10, 60_000),
        )?;
        if settings.consumer_heartbeat_interval_ms as u64 >= settings.consumer_session_timeout_ms {
            return Err(Error::invalid(
                "kafka.consumer_heartbeat_interval_ms must be below kafka.consumer_session_timeout_ms",
            ));
        }
        section.read(
            "max_transaction_timeout_ms",
            &mut settings.max_transaction_timeout_ms,
            within(1000, i32::MAX),
        )?;
        section.read("max_request_bytes", &mut settings.max_request_bytes, within(64 << 10, 100 << 20))?;
        section.read("state_bytes", &mut settings.state_bytes, within(64 << 10, usize::MAX))?;
        settings.state_bytes = settings.state_bytes.min(node.max_state_bytes);
        section.read("producer_bytes", &mut settings.producer_bytes, within(64 << 10, usize::MAX))?;
        section.read("connections", &mut settings.connections.max_connections, within(1, 1_000_000))?;
        Ok(settings)
    }
}
