//! Time zones. The rules are part of the program, so all nodes of one version agree on them.

use std::collections::BTreeMap;
use std::sync::{Arc, LazyLock, OnceLock};

use jiff::Timestamp;
use jiff::tz::{AmbiguousOffset, Offset, TimeZone};

use super::abbreviations::{Meaning, find_abbreviation};
use super::civil::{MICROS_PER_SECOND, UNIX_EPOCH, check_timestamp, is_finite_timestamp};
use crate::error::{SqlError, SqlResult};
use crate::scan::{split_sign, take_while};
use crate::sql_state::SqlState;

const MAX_NAME_BYTES: usize = 255;

/// The rules of each zone of IANA by its name. They are decoded on first use.
static ZONES: LazyLock<BTreeMap<&str, OnceLock<Option<TimeZone>>>> =
    LazyLock::new(|| tzdb_data::TZ_NAMES.iter().map(|name| (*name, OnceLock::new())).collect());

/// A time zone gives each instant its offset from UTC.
#[derive(Clone, Debug)]
pub struct SessionZone {
    name: Arc<str>,
    rules: TimeZone,
    /// Replaces the offset at the times at which the abbreviation in the rules differs from `name`.
    fallback_seconds: Option<i32>,
}

impl SessionZone {
    pub fn utc() -> Self {
        Self::new("UTC", TimeZone::UTC)
    }

    fn new(name: &str, rules: TimeZone) -> Self {
        Self { name: name.into(), rules, fallback_seconds: None }
    }

    /// Builds a zone with a constant offset east of UTC.
    pub fn fixed(offset_seconds: i32) -> SqlResult<Self> {
        let offset = Offset::from_seconds(offset_seconds).map_err(|_| {
            SqlError::new(SqlState::INVALID_PARAMETER_VALUE, "UTC timezone offset is out of range")
        })?;
        let name = format!("<{}>{}", format_offset(offset_seconds), format_offset(-offset_seconds));
        Ok(Self::new(if offset_seconds == 0 { "<+00>-00" } else { &name }, TimeZone::fixed(offset)))
    }

    /// Reads a value of the setting `TimeZone`: hours east of UTC, a zone's name, or a POSIX rule.
    pub fn parse(text: &str) -> SqlResult<Self> {
        if let Some(hours) = text.parse::<f64>().ok().filter(|hours| hours.is_finite()) {
            return Self::fixed((hours * 3600.0) as i32);
        }
        Self::from_name(text).ok_or_else(|| {
            let message = format!("invalid value for parameter \"TimeZone\": \"{text}\"");
            SqlError::new(SqlState::INVALID_PARAMETER_VALUE, message)
        })
    }

    /// Finds the zone of `AT TIME ZONE` or of a literal: an abbreviation, a zone's name, or a POSIX rule.
    pub fn lookup(text: &str) -> SqlResult<Self> {
        let name = text.to_ascii_uppercase();
        let zone = match find_abbreviation(&name) {
            Some(Meaning::Fixed(minutes)) => return Self::fixed(minutes * 60),
            Some(Meaning::Zone(zone)) => Self::from_name(zone),
            Some(Meaning::ZoneOrFixed(zone, minutes)) => Self::from_name(zone).map(|zone| Self {
                name: name.into(),
                fallback_seconds: Some(minutes * 60),
                ..zone
            }),
            None => Self::from_name(text),
        };
        zone.ok_or_else(|| {
            SqlError::new(SqlState::INVALID_PARAMETER_VALUE, format!("time zone \"{text}\" not recognized"))
        })
    }

    fn from_name(text: &str) -> Option<Self> {
        if text.len() > MAX_NAME_BYTES {
            return None;
        }
        if let Some(name) = tzdb_data::normalize_name(text.as_bytes()) {
            let decode = || TimeZone::tzif(name, tzdb_data::find_raw(name.as_bytes())?).ok();
            return Some(Self::new(name, ZONES.get(name)?.get_or_init(decode).clone()?));
        }
        let name = text.to_ascii_uppercase();
        let rules = posix_offset(&name).map(TimeZone::fixed).or_else(|| TimeZone::posix(&name).ok())?;
        Some(Self::new(&name, rules))
    }

    /// Lists the zones that have a name of IANA.
    pub fn all() -> impl Iterator<Item = Self> {
        ZONES.keys().filter_map(|name| Self::from_name(name))
    }

    /// Returns whether the zone has daylight saving time at an instant.
    pub fn is_daylight_time(&self, utc: i64) -> bool {
        self.rules.to_offset_info(equivalent_instant(utc)).dst().is_dst()
    }

    pub fn name(&self) -> &str {
        &self.name
    }

    /// Returns the seconds east of UTC at an instant.
    pub fn offset_seconds(&self, utc: i64) -> i32 {
        let fallback = self.fallback_seconds.filter(|_| self.abbreviation(utc) != *self.name);
        fallback.unwrap_or_else(|| self.rules.to_offset(equivalent_instant(utc)).seconds())
    }

    /// Returns the zone's abbreviation at an instant, such as `CEST`.
    pub fn abbreviation(&self, utc: i64) -> String {
        self.rules.to_offset_info(equivalent_instant(utc)).abbreviation().to_owned()
    }

    /// Converts a timestamp from UTC to the zone's local time. Infinities stay infinite.
    pub fn to_local(&self, utc: i64) -> SqlResult<i64> {
        shift(utc, self.offset_seconds(utc))
    }

    /// Converts a timestamp from the zone's local time to UTC. Infinities stay infinite.
    pub fn to_utc(&self, local: i64) -> SqlResult<i64> {
        shift(local, -self.local_offset_seconds(local))
    }

    /// Returns the offset for a local time. A time that is skipped or repeated gives the later instant.
    pub(crate) fn local_offset_seconds(&self, local: i64) -> i32 {
        let civil = Offset::UTC.to_datetime(equivalent_instant(local));
        let seconds = match self.rules.to_ambiguous_timestamp(civil).offset() {
            AmbiguousOffset::Unambiguous { offset, .. }
            | AmbiguousOffset::Gap { before: offset, .. }
            | AmbiguousOffset::Fold { after: offset, .. } => offset.seconds(),
        };
        let utc = local.saturating_sub(i64::from(seconds) * MICROS_PER_SECOND);
        if self.fallback_seconds.is_some() { self.offset_seconds(utc) } else { seconds }
    }
}

fn shift(timestamp: i64, seconds: i32) -> SqlResult<i64> {
    if !is_finite_timestamp(timestamp) {
        return Ok(timestamp);
    }
    check_timestamp(i128::from(timestamp) + i128::from(i64::from(seconds) * MICROS_PER_SECOND))
}

/// Finds an instant with the same offsets within the years that `jiff` supports.
fn equivalent_instant(timestamp: i64) -> Timestamp {
    const CYCLE_SECONDS: i64 = core_types::calendar::DAYS_PER_CYCLE * 86_400;
    // No zone has changes before the year 0, and from the year 2800 on all rules repeat with the calendar.
    let seconds = timestamp.div_euclid(MICROS_PER_SECOND).max(-5 * CYCLE_SECONDS);
    let seconds = seconds.min(2 * CYCLE_SECONDS + seconds.rem_euclid(CYCLE_SECONDS));
    Timestamp::from_second(seconds - UNIX_EPOCH / MICROS_PER_SECOND).unwrap_or(Timestamp::UNIX_EPOCH)
}

/// Reads a POSIX rule without daylight saving time, such as `GMT-05:30`. Its offset counts west of UTC.
fn posix_offset(mut text: &str) -> Option<Offset> {
    match text.strip_prefix('<') {
        Some(quoted) => text = quoted.split_once('>')?.1,
        None => drop(take_while(&mut text, |character| character.is_ascii_alphabetic())),
    }
    let (is_east, text) = split_sign(text);
    let mut seconds = 0;
    for (part, unit) in text.splitn(3, ':').zip([3600, 60, 1]) {
        let number = part.parse::<u8>().ok().filter(|number| *number < 60 && !part.starts_with('+'))?;
        seconds += i32::from(number) * unit;
    }
    Offset::from_seconds(if is_east { seconds } else { -seconds }).ok()
}

/// Formats an offset as `+02`, `-03:30` or `+00:53:28`.
pub fn format_offset(offset_seconds: i32) -> String {
    let (sign, total) = (if offset_seconds < 0 { '-' } else { '+' }, offset_seconds.unsigned_abs());
    match (total / 3600, total / 60 % 60, total % 60) {
        (hours, 0, 0) => format!("{sign}{hours:02}"),
        (hours, minutes, 0) => format!("{sign}{hours:02}:{minutes:02}"),
        (hours, minutes, seconds) => format!("{sign}{hours:02}:{minutes:02}:{seconds:02}"),
    }
}
