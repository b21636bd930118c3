//! Reads the settings of a topic that say which batches it accepts, and how it stores them.
//!
//! Producers of Kafka and statements of SQL follow the same rules.

use std::collections::BTreeMap;

use crate::compression;

/// The name of a setting of topics, and its default.
pub type NamedDefault = (&'static str, &'static str);

pub const MAX_MESSAGE_BYTES: NamedDefault = ("max.message.bytes", "1048588");
pub const CLEANUP_POLICY: NamedDefault = ("cleanup.policy", "delete");
pub const COMPRESSION_TYPE: NamedDefault = ("compression.type", "producer");
pub const TIMESTAMP_TYPE: NamedDefault = ("message.timestamp.type", "CreateTime");
pub const MAX_AHEAD_MS: NamedDefault = ("message.timestamp.after.max.ms", "3600000");
pub const MAX_BEHIND_MS: NamedDefault = ("message.timestamp.before.max.ms", "9223372036854775807");

/// The element of [`CLEANUP_POLICY`] that turns on compaction.
pub const COMPACT: &str = "compact";

/// Maximum size of a batch, whatever `max.message.bytes` says. A batch must fit into one record of the WAL.
const MAX_BATCH_BYTES: usize = 15 << 20;

/// The limits and conversions of one topic, at one time.
#[derive(Clone, Copy, Debug)]
pub struct TopicRules {
    pub max_batch_bytes: usize,
    /// `true` if the topic is compacted.
    pub needs_keys: bool,
    /// Codec that replaces that of the producer.
    pub codec: Option<u16>,
    /// Time that replaces the producer's timestamps, in milliseconds since 1970.
    pub append_time: Option<i64>,
    /// Lowest and highest timestamp that a record may have, unless `append_time` replaces it.
    pub timestamps: (i64, i64),
}

impl TopicRules {
    /// Returns the rules of a topic with these `settings`. `now_ms` counts from 1970.
    pub fn new(settings: &BTreeMap<String, String>, now_ms: i64) -> TopicRules {
        let value = |(name, default): NamedDefault| settings.get(name).map_or(default, String::as_str);
        let number = |setting| value(setting).parse().unwrap_or(i64::MAX);
        let is_chosen = |codec: &u16| compression::NAMES[usize::from(*codec)] == value(COMPRESSION_TYPE);
        TopicRules {
            max_batch_bytes: MAX_BATCH_BYTES.min(number(MAX_MESSAGE_BYTES) as usize),
            needs_keys: elements(value(CLEANUP_POLICY)).any(|policy| policy == COMPACT),
            codec: (0..=compression::ZSTD).find(is_chosen),
            append_time: (value(TIMESTAMP_TYPE) == "LogAppendTime").then_some(now_ms),
            timestamps: (
                now_ms.saturating_sub(number(MAX_BEHIND_MS)),
                now_ms.saturating_add(number(MAX_AHEAD_MS)),
            ),
        }
    }

    /// Returns whether a producer may give a record this timestamp.
    pub fn allows_timestamp(&self, timestamp: i64) -> bool {
        self.append_time.is_some() || (self.timestamps.0..=self.timestamps.1).contains(&timestamp)
    }
}

/// Returns the elements of a setting that is a list.
pub fn elements(list: &str) -> impl Iterator<Item = &str> {
    list.split(',').map(str::trim).filter(|element| !element.is_empty())
}
