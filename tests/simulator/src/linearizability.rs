//! The first checker: verifies linearizability with the help of log indexes.
//!
//! Finding an order of operations that explains what the clients saw is NP-complete (Gibbons and Korach 1997). Checking
//! a given order is simple. Here the order is known: each answer names the log entry at which the operation took
//! effect, and the state keeps all versions of each register. So the checker only verifies these rules:
//!
//! 1. The versions of a register are 1, 2, 3 ... at ascending log entries. Each was written by one operation that a
//!    client requested and that was not rejected. No operation appears twice.
//! 2. Every answer matches the content of its register at the log entry that it names.
//! 3. If operation B was requested after operation A was answered, B comes after A in the log, even if they use
//!    different registers. This is strict serializability of the whole state machine, which is stronger than
//!    linearizability of each register.
//!
//! Apart from sorting, this takes linear time, so histories may be long. The checker trusts the log indexes in the
//! answers; [`crate::porcupine_checker`] does not use log indexes.

use std::collections::{BTreeMap, BTreeSet};

use crate::history::{Op, OpAnswer, OpId, OpKind, OpOutcome};

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct RegisterVersion {
    /// Index of the log entry that wrote this version.
    pub index: u64,
    /// The value, which is also the number of the operation that wrote it.
    pub value: OpId,
}

/// All versions of every register, starting with version 1.
pub type RegisterVersions = BTreeMap<u8, Vec<RegisterVersion>>;

/// Checks a history against the versions that the registers have at its end.
///
/// # Errors
/// A description of the first violation.
pub fn check_linearizable(history: &[Op], register_versions: &RegisterVersions) -> Result<(), String> {
    let ops: BTreeMap<OpId, &Op> = history.iter().map(|op| (op.id, op)).collect();
    check_versions(&ops, register_versions)?;
    for op in history {
        if let OpOutcome::Answered(answer) = &op.outcome {
            check_answer(op, answer, register_versions.get(&op.key).map_or(&[], Vec::as_slice))?;
        }
    }
    check_order(history, register_versions)
}

/// Checks rule 1: each version was written once, by an operation that a client requested.
fn check_versions(ops: &BTreeMap<OpId, &Op>, register_versions: &RegisterVersions) -> Result<(), String> {
    let mut seen = BTreeSet::new();
    let mut indexes = BTreeSet::new();
    for (key, versions) in register_versions {
        let mut last = 0;
        for (nth, version) in versions.iter().enumerate() {
            let name = format!("version {} of register {key}, value {}", nth + 1, version.value);
            if version.index <= last || !indexes.insert(version.index) {
                return Err(format!(
                    "{name}: its log entry {} is not after entry {last}, or also wrote another version",
                    version.index
                ));
            }
            last = version.index;
            if !seen.insert(version.value) {
                return Err(format!("{name}: this operation took effect twice"));
            }
            let Some(op) = ops.get(&version.value) else {
                return Err(format!("{name}: no client requested this write"));
            };
            if op.key != *key || op.op_kind == OpKind::Read {
                return Err(format!("{name}: does not match the request of {op}"));
            }
            match op.outcome {
                OpOutcome::Rejected => {
                    return Err(format!("{name}: took effect although it was rejected: {op}"));
                }
                OpOutcome::Answered(answer) if !answer.wrote => {
                    return Err(format!("{name}: took effect although the answer denied it: {op}"));
                }
                _ => {}
            }
        }
    }
    Ok(())
}

/// Checks rule 2: the answer matches the content of the register at the log entry that the answer names.
fn check_answer(op: &Op, op_answer: &OpAnswer, versions: &[RegisterVersion]) -> Result<(), String> {
    let version = versions.partition_point(|version| version.index <= op_answer.index);
    let value = version.checked_sub(1).map_or(0, |at| versions[at].value);
    if (op_answer.version, op_answer.value) != (version as u64, value) {
        return Err(format!("{op}: at this log entry, the register has version {version}, value {value}"));
    }
    let wrote = version > 0 && versions[version - 1].index == op_answer.index && value == op.id;
    if op_answer.wrote != wrote {
        return Err(format!("{op}: the answer is wrong about whether the operation wrote this version"));
    }
    let should = match op.op_kind {
        OpKind::Write => true,
        OpKind::Read => false,
        // The request is compared with the version that the operation found. If the operation wrote, this is the
        // version before its own.
        OpKind::CompareAndSet { expected } => expected == op_answer.version - u64::from(op_answer.wrote),
    };
    if op_answer.wrote != should {
        return Err(format!("{op}: should{} have written", if should { "" } else { " not" }));
    }
    Ok(())
}

/// Checks rule 3: an operation comes after all operations that were answered before it was requested. This also applies
/// to an operation that took effect without an answer. Later operations need not come after such an operation, because
/// its client got no answer.
fn check_order(history: &[Op], register_versions: &RegisterVersions) -> Result<(), String> {
    let took_effect: BTreeMap<OpId, u64> =
        register_versions.values().flatten().map(|version| (version.value, version.index)).collect();
    let index_of = |op: &Op| match op.outcome {
        OpOutcome::Answered(answer) => Some(answer.index),
        OpOutcome::Rejected | OpOutcome::Unknown => took_effect.get(&op.id).copied(),
    };
    let ordered = history.iter().filter_map(|op| index_of(op).map(|index| (index, op)));
    let mut by_asked: Vec<(u64, &Op)> = ordered.collect();
    let is_answered = |(_, op): &&(u64, &Op)| matches!(op.outcome, OpOutcome::Answered(_));
    let mut by_answered: Vec<(u64, &Op)> = by_asked.iter().filter(is_answered).copied().collect();
    by_asked.sort_by_key(|(_, op)| op.asked);
    by_answered.sort_by_key(|(_, op)| op.answered);
    let mut answered = by_answered.into_iter().peekable();
    // The operation with the highest log index among all operations that were answered before `op` was requested.
    let mut latest: Option<(u64, &Op)> = None;
    for (index, op) in by_asked {
        while let Some(before) = answered.next_if(|(_, before)| before.answered < op.asked) {
            if latest.is_none_or(|(highest, _)| before.0 > highest) {
                latest = Some(before);
            }
        }
        let Some((highest, before)) = latest else { continue };
        // A write has its own log entry, which must come later. A read may name the same entry as the earlier
        // operation.
        if index < highest + u64::from(op.op_kind != OpKind::Read) {
            return Err(format!(
                "{op}: comes at log entry {index}, before an operation that was answered before this one was requested: {before}"
            ));
        }
    }
    Ok(())
}

#[cfg(test)]
pub(crate) mod tests {
    use super::*;

    pub(crate) fn answer(index: u64, wrote: bool, version: u64, value: u64) -> OpOutcome {
        OpOutcome::Answered(OpAnswer { index, wrote, version, value })
    }

    pub(crate) fn op(id: u64, op_kind: OpKind, (asked, answered): (u64, u64), outcome: OpOutcome) -> Op {
        Op { id, client: id as u32, key: 1, op_kind, asked, answered, outcome }
    }

    /// Returns a correct history: two writes, of which the second has an unknown outcome, a read, and two
    /// compare-and-sets.
    pub(crate) fn correct_history() -> (Vec<Op>, RegisterVersions) {
        let history = vec![
            op(1, OpKind::Write, (1, 4), answer(5, true, 1, 1)),
            op(2, OpKind::Write, (2, 9), OpOutcome::Unknown),
            op(3, OpKind::Read, (5, 8), answer(6, false, 2, 2)),
            op(4, OpKind::CompareAndSet { expected: 2 }, (10, 12), answer(8, true, 3, 4)),
            op(5, OpKind::CompareAndSet { expected: 2 }, (11, 13), answer(9, false, 3, 4)),
            op(6, OpKind::Write, (11, 12), OpOutcome::Rejected),
        ];
        let versions = [(5, 1), (6, 2), (8, 4)].map(|(index, value)| RegisterVersion { index, value });
        (history, RegisterVersions::from([(1, versions.to_vec())]))
    }

    #[test]
    fn a_correct_history_passes() {
        let (history, versions) = correct_history();
        assert_eq!(check_linearizable(&history, &versions), Ok(()));
    }

    /// Changes the correct history with `spoil`, and checks that the violation contains `expected`.
    fn assert_violation(expected: &str, spoil: impl FnOnce(&mut Vec<Op>, &mut Vec<RegisterVersion>)) {
        let (mut history, mut versions) = correct_history();
        spoil(&mut history, versions.get_mut(&1).expect("register 1 exists"));
        let violation = check_linearizable(&history, &versions).expect_err(expected);
        assert!(violation.contains(expected), "{expected}: {violation}");
    }

    #[test]
    fn a_write_without_an_answer_must_come_after_earlier_answers() {
        assert_violation("answered before this one was requested", |history, _| history[1].asked = 9);
    }

    #[test]
    fn violations_are_found() {
        assert_violation("the register has version 0", |_, versions| versions.clear());
        assert_violation("took effect twice", |_, versions| {
            versions.push(RegisterVersion { index: 10, value: 4 })
        });
        assert_violation("no client requested this write", |_, versions| {
            versions.push(RegisterVersion { index: 10, value: 99 })
        });
        assert_violation("took effect although it was rejected", |_, versions| {
            versions.push(RegisterVersion { index: 10, value: 6 })
        });
        assert_violation("although the answer denied it", |_, versions| {
            versions.push(RegisterVersion { index: 10, value: 5 })
        });
        assert_violation("does not match the request", |_, versions| {
            versions.push(RegisterVersion { index: 10, value: 3 })
        });
        assert_violation("is not after", |_, versions| versions[1].index = 5);
        assert_violation("has version 1, value 1", |history, _| history[2].outcome = answer(5, false, 2, 2));
        assert_violation("answered before this one was requested", |history, _| {
            // A stale read: its answer was correct only before the first write was answered.
            history[2].outcome = answer(4, false, 0, 0);
        });
        assert_violation("answered before this one was requested", |history, versions| {
            // In the log, the last operation comes before operations that were answered before it was requested.
            versions[2].index = 10;
            history[3].outcome = answer(10, true, 3, 4);
            history[4].outcome = answer(11, false, 3, 4);
            history.push(op(7, OpKind::CompareAndSet { expected: 0 }, (13, 14), answer(6, false, 2, 2)));
        });
        assert_violation("should have written", |history, versions| {
            versions.pop();
            history.truncate(3);
            history.push(op(4, OpKind::CompareAndSet { expected: 2 }, (10, 12), answer(8, false, 2, 2)));
        });
        assert_violation("should not have written", |history, _| {
            history[3].op_kind = OpKind::CompareAndSet { expected: 1 }
        });
        assert_violation("the answer is wrong", |history, _| history[4].outcome = answer(8, true, 3, 4));
    }
}
