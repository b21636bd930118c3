//! Decides which refusals and logins get lines of their own in the audit log.
//!
//! Somebody who sends many requests that are refused must not push other events out of the log, nor out of its queue. So an
//! event that repeats within ten minutes has only two lines: one for the first time, and one with the number of repetitions.
//! The number of different events is limited for each user, so that nobody can use up the lines of another.

use std::{collections::BTreeMap, mem, time::Duration};

use core_types::RoleId;

use super::{AuditEvent, LOGIN, Outcome};

/// Time in which repeated events are counted.
pub(super) const WINDOW: Duration = Duration::from_secs(600);
/// Maximum number of different events of one [`Source`] within [`WINDOW`] that have lines of their own.
pub(super) const LINES_OF_SOURCE_MAX: usize = 100;
/// Number of different events from which each further source gets only one line. It limits the memory.
const LINES_MAX: usize = 10_000;

/// Identifies the events that share a limit. Strangers cause failed logins, so these must not hide the user's own refusals.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
struct Source {
    /// `None` for all clients that have named no existing user.
    role: Option<RoleId>,
    outcome: Outcome,
    is_login: bool,
}

/// Counts the events of one source.
struct SourceCount {
    /// Number of events that have lines of their own.
    written: usize,
    /// The event that stands for those beyond the limit, and their number.
    others: (AuditEvent, u64),
}

/// Counts the events of the current window.
#[derive(Default)]
pub(super) struct Repetitions {
    /// The events that have a line, each with the number of its repetitions.
    repeated: BTreeMap<AuditEvent, u64>,
    sources: BTreeMap<Source, SourceCount>,
    /// End of the window. `None` before its first event.
    pub(super) summary_at: Option<Duration>,
}

impl Repetitions {
    /// Returns whether an event needs a line now. Otherwise, the summary counts it. `now` is the time since boot.
    pub(super) fn admit(&mut self, event: &AuditEvent, now: Duration) -> bool {
        let source = Source { role: event.role, outcome: event.outcome, is_login: event.what == LOGIN };
        if event.outcome != Outcome::Refused && !source.is_login {
            return true;
        }
        self.summary_at.get_or_insert(now + WINDOW);
        if let Some(times) = self.repeated.get_mut(event) {
            *times += 1;
            return false;
        }

        let count = self.sources.entry(source).or_insert_with(|| {
            let who = event.who.clone().filter(|_| event.role.is_some());
            SourceCount { written: 0, others: (AuditEvent { who, ..AuditEvent::summary(event.outcome) }, 0) }
        });
        let lines_max = if self.repeated.len() < LINES_MAX { LINES_OF_SOURCE_MAX } else { 1 };
        if count.written >= lines_max {
            count.others.1 += 1;
            return false;
        }
        count.written += 1;
        self.repeated.insert(event.clone(), 0);
        true
    }

    /// Ends the window. Returns the events that were only counted, each with its number.
    pub(super) fn take_summary(&mut self) -> Vec<(AuditEvent, u64)> {
        let Repetitions { repeated, sources, .. } = mem::take(self);
        let others = sources.into_values().map(|count| count.others);
        repeated.into_iter().chain(others).filter(|(_, times)| *times > 0).collect()
    }
}
