//! Defines what `holdfast backup start` asks for, and the schedule that results.

use api::BackupSchedule;
use core_types::Error;
use serde::{Deserialize, Serialize};

/// Time between two restore points if the operator has never given one, in seconds.
const DEFAULT_EVERY_S: u64 = 60;
/// Time between two restore points if the operator adds a standby and gives none, in seconds.
const STANDBY_EVERY_S: u64 = 5;
/// Age at which points expire if the operator has never given one, in seconds.
const DEFAULT_KEEP_S: u64 = 30 * 86_400;
/// Maximum time between two restore points, in seconds.
const INTERVAL_S_MAX: u64 = 7 * 86_400;

/// Starts or changes the backups. An option that is `None` keeps its last value.
#[derive(Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct ScheduleChange {
    /// See [`BackupSchedule::url`].
    pub url: String,
    /// See [`BackupSchedule::every_s`].
    pub every_s: Option<u64>,
    /// See [`BackupSchedule::keep_s`].
    pub keep_s: Option<u64>,
    /// See [`BackupSchedule::allows_plaintext`].
    pub plaintext: Option<bool>,
    /// See [`BackupSchedule::has_standby`].
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub standby: Option<bool>,
    /// `true` if the change may delete restore points.
    #[serde(default)]
    pub yes: bool,
}

impl ScheduleChange {
    /// Returns the schedule that follows `last` at the time `started_us`.
    pub(crate) fn apply(
        &self,
        last: Option<&BackupSchedule>,
        started_us: u64,
    ) -> Result<BackupSchedule, Error> {
        let had_standby = last.is_some_and(|last| last.has_standby);
        let has_standby = self.standby.unwrap_or(had_standby);
        let longest_s = if has_standby && !had_standby { STANDBY_EVERY_S } else { INTERVAL_S_MAX };
        let every_s =
            self.every_s.unwrap_or(last.map_or(DEFAULT_EVERY_S, |last| last.every_s).min(longest_s));
        let keep_s = self.keep_s.unwrap_or(last.map_or(DEFAULT_KEEP_S, |last| last.keep_s));
        let allows_plaintext = self.plaintext.unwrap_or(last.is_some_and(|last| last.allows_plaintext));
        if !(1..=INTERVAL_S_MAX).contains(&every_s) || keep_s == 0 {
            let why =
                "restore points must be a second to a week apart, and must be kept for a second or more";
            return Err(Error::invalid(why));
        }
        Ok(BackupSchedule {
            url: self.url.clone(),
            every_s,
            keep_s,
            allows_plaintext,
            has_standby,
            started_us,
        })
    }
}
