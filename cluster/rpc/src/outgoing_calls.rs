//! Keeps the calls to one node that wait for their answers.

use std::{collections::BTreeMap, time::Duration};

use api::Completion;
use bytes::Bytes;
use runtime::sync::{Mutex, MutexGuard};

/// Maximum size of the requests to one node that wait for their answers, in bytes. This is half of the flow-control
/// window for messages about rows ([`transport::Settings`]), so that requests never hold up answers. A single request
/// may be longer.
const WAITING_BYTES_MAX: usize = 4 << 20;
/// Number of bytes that a call counts in addition to its request. So at most 16,384 calls to one node wait.
const CALL_COST: usize = 256;

/// A call that waits for its answer.
pub(crate) struct PendingCall {
    pub(crate) request_bytes: usize,
    /// `true` if the answer may contain timestamps of rows.
    pub(crate) has_rows: bool,
    pub(crate) deadline: Duration,
    pub(crate) completion: Completion<Bytes>,
}

/// Calls to one node that wait for their answers. All methods return the calls that have ended, so that the caller
/// completes them after the lock is released.
#[derive(Default)]
pub(crate) struct OutgoingCalls(Mutex<State>);

#[derive(Default)]
struct State {
    /// Number of the latest call.
    last: u64,
    waiting: BTreeMap<u64, PendingCall>,
    waiting_bytes: usize,
}

impl OutgoingCalls {
    /// Adds a call and returns its number, beginning with 1. Returns the call itself if too many others wait.
    pub(crate) fn begin(&self, call: PendingCall) -> Result<u64, PendingCall> {
        let mut state = self.lock();
        let waiting_bytes = state.waiting_bytes + call.cost();
        if !state.waiting.is_empty() && waiting_bytes > WAITING_BYTES_MAX {
            return Err(call);
        }
        state.waiting_bytes = waiting_bytes;
        state.last += 1;
        let number = state.last;
        state.waiting.insert(number, call);
        Ok(number)
    }

    /// Ends the call with this number. Returns `None` if it has already ended.
    pub(crate) fn end(&self, number: u64) -> Option<PendingCall> {
        let mut state = self.lock();
        let call = state.waiting.remove(&number)?;
        state.waiting_bytes -= call.cost();
        Some(call)
    }

    pub(crate) fn end_all(&self, is_over: impl Fn(&PendingCall) -> bool) -> Vec<PendingCall> {
        let mut state = self.lock();
        let ended: Vec<PendingCall> =
            state.waiting.extract_if(.., |_, call| is_over(call)).map(|(_, call)| call).collect();
        state.waiting_bytes -= ended.iter().map(PendingCall::cost).sum::<usize>();
        ended
    }

    fn lock(&self) -> MutexGuard<'_, State> {
        self.0.lock()
    }
}

impl PendingCall {
    fn cost(&self) -> usize {
        CALL_COST + self.request_bytes
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]

    use super::*;

    fn call(request_bytes: usize) -> PendingCall {
        let completion = api::completion().0;
        PendingCall { request_bytes, has_rows: false, deadline: Duration::ZERO, completion }
    }

    #[test]
    fn number_and_size_of_the_waiting_calls_are_bounded() {
        let calls = OutgoingCalls::default();
        let begun = (0..20_000).take_while(|_| calls.begin(call(0)).is_ok()).count();
        assert_eq!(begun, 16_384);
        assert!(calls.end(1).is_some() && calls.end(1).is_none());
        assert!(calls.begin(call(1)).is_err());
        assert_eq!(calls.begin(call(0)).ok(), Some(16_385));
        assert_eq!(calls.end_all(|_| true).len(), 16_384);
        assert!(calls.begin(call(20 << 20)).is_ok(), "a single request may be longer than the limit");
        assert!(calls.begin(call(0)).is_err());
    }
}
