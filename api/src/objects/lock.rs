//! Describes object lock, which keeps versions from being removed. Source: Amazon's "Locking objects with Object Lock".

use runtime::ExpiryTime;
use serde::{Deserialize, Serialize};

/// Says whether a retention can be shortened.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum RetentionMode {
    /// A request may bypass the retention.
    Governance,
    /// No request can shorten the retention, or remove the version before its end.
    Compliance,
}

/// Protects a version until a fixed time.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct VersionRetention {
    /// Says whether the protection can be bypassed.
    pub mode: RetentionMode,
    /// End of the protection, in microseconds since 1970.
    pub until_us: u64,
}

/// Holds the protections of one version.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct VersionLock {
    /// The protection that ends by itself.
    pub retention: Option<VersionRetention>,
    /// `Some(true)` protects the version until it is changed. `None` if no request has ever set it.
    pub legal_hold: Option<bool>,
}

impl VersionLock {
    /// Returns whether no protection was ever set.
    pub fn is_unset(&self) -> bool {
        *self == VersionLock::default()
    }

    /// Returns whether the version may be removed at the time `now`.
    pub fn allows_removal(&self, now: ExpiryTime, bypasses_governance: bool) -> bool {
        self.legal_hold != Some(true) && self.allows_retention(None, now, bypasses_governance)
    }

    /// Returns whether `new` may replace the retention. A retention in force may only grow, and keeps its mode.
    pub fn allows_retention(
        &self,
        new: Option<VersionRetention>,
        now: ExpiryTime,
        bypasses_governance: bool,
    ) -> bool {
        let Some(old) = self.retention.filter(|old| old.until_us > now.micros()) else { return true };
        (bypasses_governance && old.mode == RetentionMode::Governance)
            || new.is_some_and(|new| new.mode == old.mode && new.until_us >= old.until_us)
    }
}

/// Length of a default retention.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum RetentionPeriod {
    /// A number of days.
    Days(u32),
    /// A number of years, each of 365.25 days. A part of a day counts as a day.
    Years(u32),
}

impl RetentionPeriod {
    /// Returns the length in days.
    pub fn days(self) -> u64 {
        match self {
            RetentionPeriod::Days(days) => days.into(),
            RetentionPeriod::Years(years) => (u64::from(years) * 1_461).div_ceil(4),
        }
    }
}

/// Holds the settings of a bucket whose versions can be locked. Its versioning cannot be suspended.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct BucketLock {
    /// The retention that a new version gets unless its request names one.
    pub default_retention: Option<(RetentionMode, RetentionPeriod)>,
}
