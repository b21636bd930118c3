//! Decides transactions of SQL, and remembers each outcome while SQL may ask again (ADR 57).

use super::{
    records::{DecisionOutcome, KeyRange},
    state::State,
    transaction::check_put,
    view::{QueryError, View},
};
use crate::entry::{Condition, Decide, DecisionRequest};

/// Returns whether the transaction commits. With `is_allowed` false, one that is not decided yet is refused.
pub(super) fn execute(state: &mut State, decide: &Decide, is_allowed: bool) -> Result<bool, QueryError> {
    let (outcomes, timestamp) = (&state.counters.outcomes, decide.timestamp);
    if outcomes.last().is_some_and(|last| timestamp <= last.timestamp) {
        return Ok(outcomes.iter().any(|outcome| outcome.timestamp == timestamp && outcome.has_committed));
    }
    let has_committed = match decide.request.as_ref().filter(|_| is_allowed) {
        Some(request) => commit(state, request)?,
        None => false,
    };
    state.counters.outcomes.retain(|outcome| outcome.timestamp >= decide.oldest_pending);
    state.counters.outcomes.push(DecisionOutcome { timestamp, has_committed });
    Ok(has_committed)
}

/// Makes all changes of `request`, or none. Returns which.
fn commit(state: &mut State, request: &DecisionRequest) -> Result<bool, QueryError> {
    for condition in &request.conditions {
        if !holds(&View::of_entry(state), condition)? {
            return Ok(false);
        }
    }
    match request.puts.iter().try_for_each(|put| check_put(state, put)) {
        Err(QueryError::Rejected(_)) => return Ok(false),
        checked => checked?,
    }
    for put in &request.puts {
        state.put(put)?;
    }
    for key in &request.deleted {
        state.delete_range(KeyRange::One(key))?;
    }
    Ok(true)
}

/// Returns whether the keys are as they were read. It visits at most one key more than that read.
fn holds(view: &View<'_>, condition: &Condition) -> Result<bool, QueryError> {
    let (mut count, mut is_unchanged) = (0, true);
    view.visit(KeyRange::new(&condition.key, &condition.range_end), None, |version| {
        count += 1;
        is_unchanged = version.mod_revision <= condition.revision && count <= condition.count;
        is_unchanged
    })?;
    Ok(is_unchanged && count == condition.count)
}
