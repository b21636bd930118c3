//! Lists the settings of topics, which Kafka calls configs, and checks their values.
//!
//! All configs of Kafka 4 are accepted, also those without an effect here. MirrorMaker only warns if it cannot create a
//! topic with the configs of the original. The topic's first use would then create it with the default retention.

use std::collections::BTreeMap;

use api::{CompactionPolicy, Retention, Topic};
use record_batch::{
    compression,
    rules::{self, CLEANUP_POLICY, COMPACT, NamedDefault, elements},
};

use crate::{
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
    /// Only `false`, because the feature does not exist.
    Off,
    Int(i64, i64),
    /// Any number from this one on.
    Long(i64),
    Ratio,
    Word(&'static [&'static str]),
    /// Any of these words, separated by commas.
    List(&'static [&'static str]),
    /// A level of gzip: 1 to 9, or -1 for the usual one.
    GzipLevel,
    /// Pairs of the form `PARTITION:BROKER` separated by commas, or `*`.
    Replicas,
}

const RETENTION_MS: &str = "retention.ms";
const RETENTION_BYTES: &str = "retention.bytes";
/// The element of `cleanup.policy` that turns on retention.
pub(crate) const DELETE: &str = "delete";
const TOMBSTONE_MS: &str = "delete.retention.ms";
const MIN_LAG_MS: &str = "min.compaction.lag.ms";
const MAX_LAG_MS: &str = "max.compaction.lag.ms";
const DIRTY_RATIO: &str = "min.cleanable.dirty.ratio";
const SEGMENT_BYTES: &str = "segment.bytes";
const SEGMENT_MS: &str = "segment.ms";
const MIN_IN_SYNC: &str = "min.insync.replicas";
const UNLIMITED: &str = "9223372036854775807";
const MAX_INT: i64 = i32::MAX as i64;
/// Maximum length of a value, which old versions of DescribeConfigs must be able to encode.
const MAX_VALUE_BYTES: usize = i16::MAX as usize;

const fn setting(name: &'static str, default: &'static str, values: Values) -> TopicSetting {
    TopicSetting { name, default, values }
}

const fn rule((name, default): NamedDefault, values: Values) -> TopicSetting {
    setting(name, default, values)
}

pub(crate) const TOPIC_SETTINGS: [TopicSetting; 33] = [
    setting(RETENTION_MS, "604800000", Values::Long(-1)),
    setting(RETENTION_BYTES, "-1", Values::Long(i64::MIN)),
    rule(rules::MAX_MESSAGE_BYTES, Values::Int(0, MAX_INT)),
    rule(rules::TIMESTAMP_TYPE, Values::Word(&["CreateTime", "LogAppendTime"])),
    rule(CLEANUP_POLICY, Values::List(&[COMPACT, DELETE])),
    setting(TOMBSTONE_MS, "86400000", Values::Long(0)),
    setting(MIN_LAG_MS, "0", Values::Long(0)),
    setting(MAX_LAG_MS, UNLIMITED, Values::Long(1)),
    setting(DIRTY_RATIO, "0.5", Values::Ratio),
    setting(SEGMENT_BYTES, "1073741824", Values::Int(14, MAX_INT)),
    setting(SEGMENT_MS, "604800000", Values::Long(1)),
    rule(rules::COMPRESSION_TYPE, Values::Word(&compression::NAMES)),
    setting(MIN_IN_SYNC, "1", Values::Int(1, MAX_INT)),
    rule(rules::MAX_AHEAD_MS, Values::Long(0)),
    rule(rules::MAX_BEHIND_MS, Values::Long(0)),
    // The rest is only stored and shown. It does not change which records a consumer gets.
    setting("compression.gzip.level", "-1", Values::GzipLevel),
    setting("compression.lz4.level", "9", Values::Int(1, 17)),
    setting("compression.zstd.level", "3", Values::Int(-131_072, 22)),
    setting("file.delete.delay.ms", "60000", Values::Long(0)),
    setting("flush.messages", "1", Values::Long(1)),
    setting("flush.ms", "0", Values::Long(0)),
    setting("follower.replication.throttled.replicas", "", Values::Replicas),
    setting("index.interval.bytes", "4096", Values::Int(0, MAX_INT)),
    setting("leader.replication.throttled.replicas", "", Values::Replicas),
    setting("local.retention.bytes", "-2", Values::Long(-2)),
    setting("local.retention.ms", "-2", Values::Long(-2)),
    setting("preallocate", "false", Values::Boolean),
    setting("remote.log.copy.disable", "false", Values::Boolean),
    setting("remote.log.delete.on.disable", "false", Values::Boolean),
    setting("remote.storage.enable", "false", Values::Off),
    setting("segment.index.bytes", "10485760", Values::Int(4, MAX_INT)),
    setting("segment.jitter.ms", "0", Values::Long(0)),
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

    /// Returns the elements that this setting has in a topic. `None` if it is not a list.
    pub(crate) fn list_in<'t>(&self, topic: &'t Topic) -> Option<Vec<&'t str>> {
        let list = topic.settings.get(self.name).map_or(self.default, String::as_str);
        matches!(self.values, Values::List(_) | Values::Replicas).then(|| elements(list).collect())
    }

    /// Returns Kafka's number for the type of the values.
    pub(crate) fn type_number(&self) -> i8 {
        match self.values {
            Values::Boolean | Values::Off => 1,
            Values::List(_) | Values::Replicas => 7,
            Values::Word(_) => 2,
            Values::Int(..) | Values::GzipLevel => 3,
            Values::Long(_) => 5,
            Values::Ratio => 6,
        }
    }

    /// Returns the value to store, if it is allowed.
    pub(crate) fn check(&self, value: Option<&str>) -> Result<String, KafkaError> {
        let value = value.unwrap_or("null").trim();
        if value.len() > MAX_VALUE_BYTES {
            let why = format!("the value of {} has more than {MAX_VALUE_BYTES} bytes", self.name);
            return Err(KafkaError::new(ErrorCode::InvalidConfig, why));
        }
        let is_within =
            |least, most| value.parse::<i64>().is_ok_and(|number| (least..=most).contains(&number));
        let (is_allowed, rule) = match self.values {
            Values::Boolean => {
                (value.to_lowercase().parse::<bool>().is_ok(), "expected true or false".to_owned())
            }
            Values::Off => (value.eq_ignore_ascii_case("false"), "this feature is not supported".to_owned()),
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
            Values::List(words) => (
                elements(value).all(|word| words.contains(&word)),
                format!("expected a list of {}", words.join(" and ")),
            ),
            Values::GzipLevel => (is_within(1, 9) || is_within(-1, -1), "expected 1 to 9, or -1".to_owned()),
            Values::Replicas => (
                value == "*" || elements(value).all(is_replica),
                "expected a list of PARTITION:BROKER, or *".to_owned(),
            ),
        };
        let invalid = || format!("Invalid value {value} for configuration {}: {rule}", self.name);
        is_allowed
            .then(|| value.to_owned())
            .ok_or_else(|| KafkaError::new(ErrorCode::InvalidConfig, invalid()))
    }
}

fn is_replica(pair: &str) -> bool {
    pair.split_once(':')
        .is_some_and(|(partition, broker)| [partition, broker].iter().all(|id| id.parse::<u32>().is_ok()))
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

fn value_or_default<'t>(topic: &'t Topic, name: &str) -> Option<&'t str> {
    let default = TopicSetting::named(name).ok()?.default;
    Some(topic.settings.get(name).map_or(default, String::as_str))
}

/// Returns whether the topic stores all batches with Zstandard, whatever its producers send.
pub(crate) fn demands_zstd(topic: &Topic) -> bool {
    value_or_default(topic, "compression.type") == Some("zstd")
}

fn number(topic: &Topic, name: &str) -> Option<i64> {
    topic.settings.get(name)?.parse().ok()
}

/// Returns whether `cleanup.policy` contains [`COMPACT`] or [`DELETE`].
pub(crate) fn has_policy(topic: &Topic, policy: &str) -> bool {
    value_or_default(topic, CLEANUP_POLICY.0)
        .is_some_and(|list| elements(list).any(|element| element == policy))
}

/// Returns the limits for old records. `None` if the topic keeps them.
pub(crate) fn retention(topic: &Topic, settings: &Settings) -> Option<Retention> {
    has_policy(topic, DELETE).then(|| Retention::Limits {
        age_ms: number(topic, RETENTION_MS).unwrap_or(settings.retention_ms).try_into().ok(),
        bytes: number(topic, RETENTION_BYTES).and_then(|bytes| bytes.try_into().ok()),
    })
}

/// Returns the rules of compaction. `None` if the topic is not compacted.
pub(crate) fn compaction(topic: &Topic) -> Option<CompactionPolicy> {
    let value = |name| value_or_default(topic, name);
    let number = |name| value(name)?.parse().ok();
    let policy = CompactionPolicy {
        min_lag_ms: number(MIN_LAG_MS)?,
        max_lag_ms: number(MAX_LAG_MS)?,
        min_dirty_ratio: value(DIRTY_RATIO)?.parse().ok()?,
        min_dirty_bytes: number(SEGMENT_BYTES)?,
        min_dirty_ms: number(SEGMENT_MS)?,
        tombstone_ms: number(TOMBSTONE_MS)?,
    };
    has_policy(topic, COMPACT).then_some(policy)
}
