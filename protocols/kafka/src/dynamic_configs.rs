//! Lists the configs of groups and brokers that clients can change. The coordinator's Raft group stores their values.

use std::ops::RangeInclusive;

use crate::{
    errors::{ErrorCode, KafkaError},
    settings::Settings,
};

/// Types of resources.
pub(crate) const TOPIC: i8 = 2;
pub(crate) const BROKER: i8 = 4;
pub(crate) const GROUP: i8 = 32;

/// A config, whose values are numbers.
pub(crate) struct DynamicConfig {
    pub(crate) name: &'static str,
    pub(crate) default: fn(&Settings) -> i64,
    values: RangeInclusive<i64>,
}

pub(crate) const HEARTBEAT_INTERVAL: DynamicConfig = DynamicConfig {
    name: "consumer.heartbeat.interval.ms",
    default: |settings| settings.consumer_heartbeat_interval_ms.into(),
    values: 10..=60_000,
};
pub(crate) const SESSION_TIMEOUT: DynamicConfig = DynamicConfig {
    name: "consumer.session.timeout.ms",
    default: |settings| settings.consumer_session_timeout_ms as i64,
    values: 100..=1_800_000,
};

/// Returns a limit that the tool for reassignments sets and removes. It has no effect.
const fn throttle(name: &'static str) -> DynamicConfig {
    DynamicConfig { name, default: |_| i64::MAX, values: 0..=i64::MAX }
}

static OF_GROUPS: [DynamicConfig; 2] = [HEARTBEAT_INTERVAL, SESSION_TIMEOUT];
static OF_BROKERS: [DynamicConfig; 3] = [
    throttle("follower.replication.throttled.rate"),
    throttle("leader.replication.throttled.rate"),
    throttle("replica.alter.log.dirs.io.max.bytes.per.second"),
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
    let parse = |text: &str| {
        text.trim().parse().ok().filter(|number| config.values.contains(number)).ok_or_else(|| {
            let (least, most) = (config.values.start(), config.values.end());
            KafkaError::new(
                ErrorCode::InvalidConfig,
                format!(
                    "Invalid value {text} for configuration {name}: expected a number from {least} to {most}"
                ),
            )
        })
    };
    value.map(parse).transpose()
}
