//! Lists the configs of groups and brokers that clients can change. The coordinator's Raft group stores their values.

use std::ops::RangeInclusive;

use jiff::{SignedDuration, Span, SpanRelativeTo};

use crate::{
    errors::{ErrorCode, KafkaError},
    settings::Settings,
};

/// Types of resources.
pub(crate) const TOPIC: i8 = 2;
pub(crate) const BROKER: i8 = 4;
pub(crate) const GROUP: i8 = 32;

/// The values of [`OFFSET_RESET`] that are no ages.
pub(crate) const LATEST: i64 = -1;
pub(crate) const EARLIEST: i64 = -2;
const BY_DURATION: &str = "by_duration:";

/// A config. Its values are stored as numbers.
pub(crate) struct DynamicConfig {
    pub(crate) name: &'static str,
    pub(crate) default: fn(&Settings) -> i64,
    values: Values,
}

enum Values {
    Numbers(RangeInclusive<i64>),
    /// Each word is stored as its position.
    Words(&'static [&'static str]),
    /// [`LATEST`], [`EARLIEST`], or the age of the first record in milliseconds.
    Start,
}

pub(crate) const HEARTBEAT_INTERVAL: DynamicConfig = DynamicConfig {
    name: "consumer.heartbeat.interval.ms",
    default: |settings| settings.consumer_heartbeat_interval_ms.into(),
    values: Values::Numbers(10..=60_000),
};
pub(crate) const SESSION_TIMEOUT: DynamicConfig = DynamicConfig {
    name: "consumer.session.timeout.ms",
    default: |settings| settings.consumer_session_timeout_ms as i64,
    values: Values::Numbers(100..=1_800_000),
};

pub(crate) const SHARE_HEARTBEAT_INTERVAL: DynamicConfig =
    DynamicConfig { name: "share.heartbeat.interval.ms", ..HEARTBEAT_INTERVAL };
pub(crate) const SHARE_SESSION_TIMEOUT: DynamicConfig =
    DynamicConfig { name: "share.session.timeout.ms", ..SESSION_TIMEOUT };
pub(crate) const LOCK_DURATION: DynamicConfig = DynamicConfig {
    name: "share.record.lock.duration.ms",
    default: |_| 30_000,
    values: Values::Numbers(1000..=3_600_000),
};
pub(crate) const DELIVERY_LIMIT: DynamicConfig =
    DynamicConfig { name: "share.delivery.count.limit", default: |_| 5, values: Values::Numbers(2..=100) };
pub(crate) const OFFSET_RESET: DynamicConfig =
    DynamicConfig { name: "share.auto.offset.reset", default: |_| LATEST, values: Values::Start };
pub(crate) const ISOLATION_LEVEL: DynamicConfig = DynamicConfig {
    name: "share.isolation.level",
    default: |_| 0,
    values: Values::Words(&["read_uncommitted", "read_committed"]),
};

impl DynamicConfig {
    /// Returns the text of a stored value, and Kafka's number for its type.
    pub(crate) fn show(&self, value: i64) -> (String, i8) {
        match &self.values {
            Values::Words(words) => (words.get(value as usize).copied().unwrap_or_default().to_owned(), 2),
            Values::Start if value == LATEST => ("latest".to_owned(), 2),
            Values::Start if value == EARLIEST => ("earliest".to_owned(), 2),
            Values::Start => (format!("{BY_DURATION}{}", SignedDuration::from_millis(value)), 2),
            Values::Numbers(numbers) => (value.to_string(), if *numbers.end() == i64::MAX { 5 } else { 3 }),
        }
    }

    fn parse(&self, text: &str) -> Result<i64, KafkaError> {
        let (value, rule) = match &self.values {
            Values::Words(words) => {
                (words.iter().position(|word| *word == text).map(|place| place as i64), words.join(" or "))
            }
            Values::Start => (parse_start(text), format!("latest, earliest or {BY_DURATION}PnDTnHnMn.nS")),
            Values::Numbers(numbers) => (
                text.parse().ok().filter(|number| numbers.contains(number)),
                format!("a number from {} to {}", numbers.start(), numbers.end()),
            ),
        };
        let why = || format!("Invalid value {text} for configuration {}: expected {rule}", self.name);
        value.ok_or_else(|| KafkaError::new(ErrorCode::InvalidConfig, why()))
    }
}

fn parse_start(text: &str) -> Option<i64> {
    match text {
        "latest" => Some(LATEST),
        "earliest" => Some(EARLIEST),
        _ => {
            // The parser would also take negative durations, and a format of its own.
            let span: Span =
                text.strip_prefix(BY_DURATION).filter(|age| age.starts_with(['P', 'p']))?.parse().ok()?;
            span.to_duration(SpanRelativeTo::days_are_24_hours()).ok()?.as_millis().try_into().ok()
        }
    }
}

/// Returns a config that tools set and remove, and that has no effect here.
const fn without_effect(name: &'static str) -> DynamicConfig {
    DynamicConfig { name, default: |_| i64::MAX, values: Values::Numbers(0..=i64::MAX) }
}

static OF_GROUPS: [DynamicConfig; 8] = [
    HEARTBEAT_INTERVAL,
    SESSION_TIMEOUT,
    OFFSET_RESET,
    DELIVERY_LIMIT,
    SHARE_HEARTBEAT_INTERVAL,
    ISOLATION_LEVEL,
    LOCK_DURATION,
    SHARE_SESSION_TIMEOUT,
];
static OF_BROKERS: [DynamicConfig; 4] = [
    without_effect("follower.replication.throttled.rate"),
    without_effect("leader.replication.throttled.rate"),
    without_effect("replica.alter.log.dirs.io.max.bytes.per.second"),
    without_effect("sasl.kerberos.min.time.before.relogin"),
];

/// Returns the configs of a [`GROUP`] or a [`BROKER`].
pub(crate) fn of(resource_type: i8) -> &'static [DynamicConfig] {
    if resource_type == GROUP { &OF_GROUPS } else { &OF_BROKERS }
}

/// Returns the value to store, if the config exists and the value is allowed.
pub(crate) fn check(resource_type: i8, name: &str, value: Option<&str>) -> Result<Option<i64>, KafkaError> {
    let config =
        of(resource_type).iter().find(|config| config.name == name).ok_or_else(|| match resource_type {
            GROUP => KafkaError::new(ErrorCode::InvalidConfig, format!("Unknown group config name: {name}")),
            _ => KafkaError::invalid(format!(
                "{name} cannot be changed here; a node has the section `kafka` in its settings"
            )),
        })?;
    value.map(|text| config.parse(text.trim())).transpose()
}
