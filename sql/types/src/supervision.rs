//! Stops the work of a statement from within its loops: after a cancellation, for lack of memory, or to change threads.
//!
//! Code counts its work in steps of about ten nanoseconds. The count belongs to the thread, because comparisons and
//! formatting get no arguments that could carry it.
//!
//! After a count has failed, [`supervise`] discards the result of its body. So code that cannot return an error may
//! return an incomplete value instead. Outside of [`supervise`], no count fails unless a meter lacks memory.

use std::cell::{Cell, RefCell};

use runtime::request_memory;

use crate::error::{MAX_VALUE_BYTES, SqlError, SqlResult};
use crate::sql_state::SqlState;

/// Number of steps from which work is long. They take about a millisecond.
pub const LONG_WORK_STEPS: usize = 1 << 17;
/// Number of bytes that one step copies or reads.
const BYTES_PER_STEP: usize = 8;
/// Number of steps between two checks.
const STEPS_PER_CHECK: usize = 128;
/// Number of items that [`sort_in_steps`] sorts first.
const FIRST_RUN_ITEMS: usize = 256;

/// The reason for which supervised work has ended early.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum WorkStop {
    /// The work is too long for its thread, and must be repeated on another one.
    NeedsThread,
    Error(SqlError),
}

struct Supervision {
    check: Box<dyn FnMut(usize) -> Result<(), WorkStop>>,
    /// Number of steps up to the last check.
    steps: usize,
    stop: Option<WorkStop>,
}

thread_local! {
    /// Number of steps until the next check. It stays 0 after a stop.
    static CREDIT: Cell<usize> = const { Cell::new(0) };
    static CURRENT: RefCell<Option<Supervision>> = const { RefCell::new(None) };
}

/// Ends a supervision when it is dropped, also after a panic.
struct OuterSupervision(Option<Supervision>, usize);

impl Drop for OuterSupervision {
    fn drop(&mut self) {
        CURRENT.set(self.0.take());
        CREDIT.set(self.1);
    }
}

/// Runs `body`, and calls `check` now and then with the number of steps so far.
pub fn supervise<T>(
    check: impl FnMut(usize) -> Result<(), WorkStop> + 'static,
    body: impl FnOnce() -> T,
) -> Result<T, WorkStop> {
    let supervision = Supervision { check: Box::new(check), steps: 0, stop: None };
    let _outer = OuterSupervision(CURRENT.replace(Some(supervision)), CREDIT.replace(STEPS_PER_CHECK));
    let output = body();
    CURRENT.take().and_then(|supervision| supervision.stop).map_or(Ok(output), Err)
}

/// Counts work, if possible before it is done. Fails if the work must stop.
#[inline]
pub fn count_steps(steps: usize) -> SqlResult<()> {
    let credit = CREDIT.get();
    if steps >= credit {
        return check(steps, 0);
    }
    CREDIT.set(credit - steps);
    Ok(())
}

/// Counts the work of copying or reading `bytes`.
#[inline]
pub fn count_bytes(bytes: usize) -> SqlResult<()> {
    count_steps(1 + bytes / BYTES_PER_STEP)
}

/// Announces work that is not known to be short.
pub fn count_long_work() -> SqlResult<()> {
    count_steps(LONG_WORK_STEPS)
}

/// Fails if a value of `bytes` would exceed [`MAX_VALUE_BYTES`] or the statement's memory, or if the work must stop.
#[inline]
pub fn check_value_size(bytes: usize) -> SqlResult<()> {
    if bytes > MAX_VALUE_BYTES {
        let message = format!("value exceeds the maximum size of {MAX_VALUE_BYTES} bytes");
        return Err(SqlError::new(SqlState::PROGRAM_LIMIT_EXCEEDED, message));
    }
    count_steps(if bytes / BYTES_PER_STEP >= LONG_WORK_STEPS { LONG_WORK_STEPS } else { 1 })?;
    // A value is built in a buffer, and then copied.
    check_room(2 * bytes)
}

/// Reserves memory that the statement is about to allocate, so that other statements cannot take it meanwhile.
#[inline]
pub fn check_room(bytes: usize) -> SqlResult<()> {
    request_memory::check_room(bytes).or_else(|_| check(0, bytes))
}

fn check(steps: usize, room_bytes: usize) -> SqlResult<()> {
    let check_memory = || request_memory::check_room(room_bytes).map_err(|_| out_of_query_memory());
    CURRENT.with_borrow_mut(|current| {
        let Some(supervision) = current else { return check_memory() };
        if supervision.stop.is_none() {
            supervision.steps =
                supervision.steps.saturating_add(steps).saturating_add(STEPS_PER_CHECK - CREDIT.get());
            let result = (supervision.check)(supervision.steps);
            supervision.stop = result.and_then(|()| check_memory().map_err(WorkStop::Error)).err();
        }
        let is_stopped = supervision.stop.is_some();
        CREDIT.set(if is_stopped { 0 } else { STEPS_PER_CHECK });
        if is_stopped { Err(SqlError::internal("the work was stopped")) } else { Ok(()) }
    })
}

/// Returns the error for a statement that needs more memory than its user may take.
pub fn out_of_query_memory() -> SqlError {
    SqlError::new(SqlState::OUT_OF_MEMORY, "out of memory").with_hint(
        "All statements of a node share the setting postgresql.query_memory_bytes. One user gets three quarters of it.",
    )
}

/// Sorts as `sort_by` does, but can stop. Each round merges the sorted runs of the round before.
pub fn sort_in_steps<T>(items: &mut [T], compare: impl Fn(&T, &T) -> std::cmp::Ordering) -> SqlResult<()> {
    let mut run_items = FIRST_RUN_ITEMS;
    loop {
        for run in items.chunks_mut(run_items) {
            count_steps(4 * run.len())?;
            run.sort_by(&compare);
        }
        if run_items >= items.len() {
            return Ok(());
        }
        run_items *= 4;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn until_long(steps: usize) -> Result<(), WorkStop> {
        if steps < LONG_WORK_STEPS { Ok(()) } else { Err(WorkStop::NeedsThread) }
    }

    #[test]
    fn a_stop_discards_the_result_even_if_the_body_ignores_it() {
        assert_eq!(supervise(until_long, || count_steps(1000)), Ok(Ok(())));
        let ignoring = || assert!(count_long_work().is_err() && count_steps(0).is_err());
        assert_eq!(supervise(until_long, ignoring), Err(WorkStop::NeedsThread));
        assert_eq!(count_long_work(), Ok(()));
    }

    #[test]
    fn sorting_is_stable_and_can_stop() {
        let items = || Vec::from_iter((0..50_000).map(|number| (number * 7919 % 100, number)));
        let sort = |mut items: Vec<(u32, u32)>| {
            sort_in_steps(&mut items, |left, right| left.0.cmp(&right.0)).map(|()| items.is_sorted())
        };
        assert_eq!(sort(items()), Ok(true));
        assert_eq!(supervise(until_long, || sort(items())), Err(WorkStop::NeedsThread));
    }
}
