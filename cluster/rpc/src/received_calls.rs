//! Remembers which calls another node has made, so that no request is handled twice.

use runtime::sync::Mutex;

use crate::IncarnationKey;

/// Number of the latest calls that are remembered. Older requests are ignored, because they may have been handled. The
/// transport keeps the order of messages, so no request should ever be that late.
const REMEMBERED: u64 = 1 << 16;

/// Remembers the latest calls from another node.
#[derive(Default)]
pub(crate) struct ReceivedCalls(Mutex<State>);

#[derive(Default)]
struct State {
    /// Incarnation of the other node that made these calls.
    caller: IncarnationKey,
    /// Highest number of a call.
    newest: u64,
    /// Numbers of the calls that were handled.
    begun: RecentNumbers,
}

impl ReceivedCalls {
    /// Returns whether a request may be handled: it has not arrived before.
    pub(crate) fn begin(&self, caller: IncarnationKey, number: u64) -> bool {
        let mut state = self.0.lock();
        state.remembers(caller, number) && state.begun.insert(number)
    }
}

impl State {
    /// Prepares the state for a message about this call. Returns `false` if the call is too old, so that it is not
    /// known what has happened to it.
    fn remembers(&mut self, caller: IncarnationKey, number: u64) -> bool {
        if caller != self.caller {
            if caller.0 <= self.caller.0 {
                return false;
            }
            *self = State { caller, ..State::default() };
        }
        if number > self.newest {
            let first = (self.newest + 1).max(number.saturating_sub(REMEMBERED - 1));
            for forgotten in first..=number {
                self.begun.remove(forgotten);
            }
            self.newest = number;
        }
        self.newest - number < REMEMBERED
    }
}

/// A set of numbers that are less than [`REMEMBERED`] apart, with one bit for each. Empty until the first number is
/// added.
#[derive(Default)]
struct RecentNumbers(Vec<u64>);

impl RecentNumbers {
    /// Adds a number. Returns `false` if the set already contained it.
    fn insert(&mut self, number: u64) -> bool {
        self.0.resize((REMEMBERED / 64) as usize, 0);
        let (word, bit) = position(number);
        let was_there = self.0[word] & bit != 0;
        self.0[word] |= bit;
        !was_there
    }

    fn remove(&mut self, number: u64) {
        let (word, bit) = position(number);
        if let Some(word) = self.0.get_mut(word) {
            *word &= !bit;
        }
    }
}

/// Returns the index of the word that contains a number, and the bit of the number in this word.
fn position(number: u64) -> (usize, u64) {
    ((number % REMEMBERED / 64) as usize, 1 << (number % 64))
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use proptest::prelude::*;

    use super::*;

    const CALLER: IncarnationKey = (3, 30);

    proptest! {
        #[test]
        fn a_request_is_handled_once(
            numbers in proptest::collection::vec(0..3 * REMEMBERED / 2, 1..200),
        ) {
            let (calls, mut begun, mut newest) = (ReceivedCalls::default(), BTreeSet::new(), 0_u64);
            for number in numbers {
                newest = newest.max(number);
                let is_remembered = newest - number < REMEMBERED;
                prop_assert_eq!(calls.begin(CALLER, number), is_remembered && begun.insert(number));
            }
        }
    }

    #[test]
    fn a_restarted_caller_begins_anew_and_its_earlier_incarnation_is_ignored() {
        let calls = ReceivedCalls::default();
        assert!(calls.begin(CALLER, 1) && calls.begin(CALLER, u64::MAX) && !calls.begin(CALLER, 2));
        assert!(calls.begin((4, 40), 1) && !calls.begin((4, 40), 1));
        assert!(!calls.begin(CALLER, 3));
    }
}
