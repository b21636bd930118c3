//! Models a *register*: a row that clients change only with conditions. With this model, the search in
//! `linearizability/porcupine_checker.rs` looks for an order of the requests that explains all answers.

use std::collections::BTreeMap;

use porcupine_rs::{Model, Operation};

use crate::zookeeper::linearizability::porcupine_checker::{Found, search_each};

/// A request for a register. Each value is written by at most one request.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum RegisterRequest {
    /// Creates the row with this value if the row does not exist.
    Create(u64),
    /// Replaces the first value by the second if the row contains the first.
    Replace(u64, u64),
    /// Deletes the row if it exists.
    Delete,
    Read,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum RegisterAnswer {
    /// Says whether the condition was met. If so, the row was changed.
    Applied(bool),
    /// The value that was read. `None` if the row does not exist.
    Found(Option<u64>),
    /// The row may have been changed, or may still be changed.
    Unknown,
}

/// The model of a register. Its state is the value, or `None` if the row does not exist.
#[derive(Clone)]
pub(super) struct Register;

impl Model for Register {
    type State = Option<u64>;
    type Op = (RegisterRequest, RegisterAnswer);
    type Metadata = ();

    fn init() -> Option<u64> {
        None
    }

    fn step(before: &Option<u64>, (request, answer): &Self::Op) -> (bool, Option<u64>) {
        let (is_met, changed) = match *request {
            RegisterRequest::Create(value) => (before.is_none(), Some(value)),
            RegisterRequest::Replace(old, new) => (*before == Some(old), Some(new)),
            RegisterRequest::Delete => (before.is_some(), None),
            RegisterRequest::Read => (false, None),
        };
        let is_possible = match *answer {
            RegisterAnswer::Applied(applied) => applied == is_met,
            RegisterAnswer::Found(found) => found == *before,
            RegisterAnswer::Unknown => true,
        };
        (is_possible, if is_met { changed } else { *before })
    }
}

/// Returns an entry for the history of a register. The times are in microseconds.
pub(super) fn operation(
    began_us: i64,
    ended_us: i64,
    request: RegisterRequest,
    answer: RegisterAnswer,
) -> Operation<Register> {
    // A change without an answer may take effect at any later time.
    let return_time = if answer == RegisterAnswer::Unknown { i64::MAX } else { ended_us };
    Operation { client_id: None, call_time: began_us, return_time, op: (request, answer), metadata: None }
}

#[test]
fn a_register_may_lose_only_changes_without_an_answer() {
    let search = |answer, last| {
        let history = [
            (RegisterRequest::Create(1), RegisterAnswer::Applied(true)),
            (RegisterRequest::Replace(1, 2), answer),
            (RegisterRequest::Replace(7, 8), RegisterAnswer::Applied(false)),
            (RegisterRequest::Read, RegisterAnswer::Found(last)),
        ];
        let history = (0..).step_by(10).zip(history);
        let history = history.map(|(time, (request, answer))| operation(time, time + 5, request, answer));
        search_each(BTreeMap::from([("register", history.collect::<Vec<_>>())]))
    };
    let sound = Found { sound: 1, ..Found::default() };
    let unsound = Found { unsound: vec!["register".to_owned()], ..Found::default() };
    assert_eq!(search(RegisterAnswer::Applied(true), Some(2)), sound);
    assert_eq!(search(RegisterAnswer::Applied(true), Some(1)), unsound);
    assert_eq!(search(RegisterAnswer::Applied(true), None), unsound);
    assert_eq!(search(RegisterAnswer::Unknown, Some(1)), sound);
    assert_eq!(search(RegisterAnswer::Unknown, Some(2)), sound);
    assert_eq!(search(RegisterAnswer::Unknown, Some(8)), unsound);
}
