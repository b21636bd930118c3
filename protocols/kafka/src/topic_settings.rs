//! Lists the settings of topics, which Kafka calls configs, and checks their values.

use std::collections::BTreeMap;

use api::{Retention, Topic};

use crate::{
    compression,
    errors::{ErrorCode, KafkaError},
    settings::Settings,
};

/// A setting of topics.
pub(crate) struct TopicSetting {
    pub(crate) name: &'static str,
    default: &'static str,
    values: Values,
}

/// The values that a setting may have.
enum Values {
    Boolean,
    Int(i64, i64),
    /// Any number from this one on.
    Long(i64),
    Ratio,
    Word(&'static [&'static str]),
    /// Only the default. The text says why.
    OnlyDefault(&'static str),
}

const RETENTION_MS: &str = "retention.ms";
const RETENTION_BYTES: &str = "retention.bytes";
const MAX_MESSAGE_BYTES: &str = "max.message.bytes";
const COMPRESSION_TYPE: &str = "compression.type";
const TIMESTAMP_TYPE: &str = "message.timestamp.type";
pub(crate) const CLEANUP_POLICY: &str = "cleanup.policy";
const MIN_IN_SYNC: &str = "min.insync.replicas";
const UNLIMITED: &str = "9223372036854775807";
const MAX_INT: i64 = i32::MAX as i64;

const fn setting(name: &'static str, default: &'static str, values: Values) -> TopicSetting {
    TopicSetting { name, default, values }
}

pub(crate) const TOPIC_SETTINGS: [TopicSetting; 23] = [
    setting(RETENTION_MS, "604800000", Values::Long(-1)),
    setting(RETENTION_BYTES, "-1", Values::Long(-1)),
    setting(MAX_MESSAGE_BYTES, "1048588", Values::Int(0, 15 << 20)),
    setting(TIMESTAMP_TYPE, "CreateTime", Values::Word(&["CreateTime", "LogAppendTime"])),
    setting(CLEANUP_POLICY, "delete", Values::OnlyDefault("compaction is not supported yet")),
    setting(COMPRESSION_TYPE, "producer", Values::Word(&compression::NAMES)),
    setting(MIN_IN_SYNC, "1", Values::Int(1, MAX_INT)),
    setting("message.timestamp.after.max.ms", UNLIMITED, Values::OnlyDefault("timestamps are not checked")),
    setting("message.timestamp.before.max.ms", UNLIMITED, Values::OnlyDefault("timestamps are not checked")),
    // The rest is only stored and shown. It concerns Kafka's files, compaction, or elections.
    setting("delete.retention.ms", "86400000", Values::Long(0)),
    setting("file.delete.delay.ms", "60000", Values::Long(0)),
    setting("flush.messages", "1", Values::Long(1)),
    setting("flush.ms", "0", Values::Long(0)),
    setting("index.interval.bytes", "4096", Values::Int(0, MAX_INT)),
    setting("max.compaction.lag.ms", UNLIMITED, Values::Long(1)),
    setting("min.cleanable.dirty.ratio", "0.5", Values::Ratio),
    setting("min.compaction.lag.ms", "0", Values::Long(0)),
    setting("preallocate", "false", Values::Boolean),
    setting("segment.bytes", "1073741824", Values::Int(14, MAX_INT)),
    setting("segment.index.bytes", "10485760", Values::Int(4, MAX_INT)),
    setting("segment.jitter.ms", "0", Values::Long(0)),
    setting("segment.ms", "604800000", Values::Long(1)),
    setting("unclean.leader.election.enable", "false", Values::Boolean),
];

impl TopicSetting {
    pub(crate) fn named(name: &str) -> Result<&'static TopicSetting, KafkaError> {
        let known = TOPIC_SETTINGS.iter().find(|setting| setting.name == name);
        known.ok_or_else(|| {
            KafkaError::new(ErrorCode::InvalidConfig, format!("Unknown topic config name: {name}"))
        })
    }

    pub(crate) fn default_value(&self, settings: &Settings) -> String {
        if self.name == RETENTION_MS { settings.retention_ms.to_string() } else { self.default.to_owned() }
    }

    /// Returns Kafka's number for the type of the values.
    pub(crate) fn type_number(&self) -> i8 {
        match self.values {
            Values::Boolean => 1,
            Values::OnlyDefault(_) if self.name == CLEANUP_POLICY => 7,
            Values::Word(_) | Values::OnlyDefault(_) => 2,
            Values::Int(..) => 3,
            Values::Long(_) => 5,
            Values::Ratio => 6,
        }
    }

    /// Returns the value to store, if it is allowed.
    pub(crate) fn check(&self, value: Option<&str>) -> Result<String, KafkaError> {
        let value = value.unwrap_or("null").trim();
        let is_within =
            |least, most| value.parse::<i64>().is_ok_and(|number| (least..=most).contains(&number));
        let (is_allowed, rule) = match self.values {
            Values::Boolean => {
                (value.to_lowercase().parse::<bool>().is_ok(), "expected true or false".to_owned())
            }
            Values::Int(least, most) => {
                (is_within(least, most), format!("expected a number from {least} to {most}"))
            }
            Values::Long(least) => {
                (is_within(least, i64::MAX), format!("expected a number of at least {least}"))
            }
            Values::Ratio => (
                value.parse().is_ok_and(|ratio| (0.0..=1.0_f64).contains(&ratio)),
                "expected 0 to 1".to_owned(),
            ),
            Values::Word(words) => (words.contains(&value), format!("expected {}", words.join(" or "))),
            Values::OnlyDefault(reason) => (value == self.default, reason.to_owned()),
        };
        let invalid = || format!("Invalid value {value} for configuration {}: {rule}", self.name);
        is_allowed
            .then(|| value.to_owned())
            .ok_or_else(|| KafkaError::new(ErrorCode::InvalidConfig, invalid()))
    }
}

/// Returns the settings to store, if all names and values are allowed.
pub(crate) fn check_all<'a>(
    given: impl Iterator<Item = (&'a str, Option<&'a str>)>,
) -> Result<BTreeMap<String, String>, KafkaError> {
    given.map(|(name, value)| Ok((name.to_owned(), TopicSetting::named(name)?.check(value)?))).collect()
}

/// Fails if `min.insync.replicas` demands more copies than a partition with this number of replicas waits for.
pub(crate) fn check_min_in_sync(
    settings: &BTreeMap<String, String>,
    replicas: usize,
) -> Result<(), KafkaError> {
    let majority = replicas.div_ceil(2);
    match settings.get(MIN_IN_SYNC).and_then(|value| value.parse::<usize>().ok()) {
        Some(demanded) if demanded > majority => Err(KafkaError::new(
            ErrorCode::InvalidConfig,
            format!(
                "{MIN_IN_SYNC} is {demanded}, but with a replication factor of {replicas}, a record counts as soon as \
                 {majority} of the replicas have synced it; {demanded} needs a factor of {}",
                2 * demanded - 1
            ),
        )),
        _ => Ok(()),
    }
}

fn number(topic: &Topic, name: &str) -> Option<i64> {
    topic.settings.get(name)?.parse().ok()
}

pub(crate) fn retention(topic: &Topic, settings: &Settings) -> Retention {
    let age_ms = number(topic, RETENTION_MS).unwrap_or(settings.retention_ms).try_into().ok();
    Retention::Limits {
        age_ms,
        bytes: number(topic, RETENTION_BYTES).and_then(|bytes| bytes.try_into().ok()),
    }
}

pub(crate) fn max_batch_bytes(topic: &Topic) -> usize {
    number(topic, MAX_MESSAGE_BYTES).map_or((1 << 20) + 12, |bytes| bytes as usize)
}

/// Returns whether the time of the append replaces the timestamps of producers.
pub(crate) fn uses_append_time(topic: &Topic) -> bool {
    topic.settings.get(TIMESTAMP_TYPE).is_some_and(|value| value == "LogAppendTime")
}

/// Returns the codec in which a topic stores its batches. `None` if it keeps those of the producers.
pub(crate) fn codec(topic: &Topic) -> Option<u16> {
    let name = topic.settings.get(COMPRESSION_TYPE)?;
    (0..=compression::ZSTD).find(|codec| compression::NAMES[usize::from(*codec)] == name)
}
