//! Defines the state machine under test: a few registers, each with all its versions.
//!
//! ```text
//! entry    operation u64 | kind u8 | register u8 | expected version u64     the written value is the operation number
//! answer   index u64 | wrote u8 | version u64 | value u64                  as [`OpAnswer`]
//! state    0x00                                -> last index u64 | digest u64
//!          0x01 | register u8 | version u64 BE -> index u64 | value u64
//! ```
//! The digest covers all versions in log order. Replicas that have applied the same entries have the same digest, so
//! comparing two numbers shows whether their states ever differed. A state that is restored from disk is checked
//! against its own digest.
use std::{
    collections::BTreeMap,
    hash::{DefaultHasher, Hasher},
    sync::Arc,
};

use api::{ReadTier, StateChanges, StateMachine, StateStore};
use bytes::Bytes;
use core_types::{DecodeError, Decoder, Encoder, Error};
use runtime::sync::{Mutex, MutexGuard};

use crate::{
    history::{Op, OpAnswer, OpKind},
    linearizability::{RegisterVersion, RegisterVersions},
    safety_checker::SafetyChecker,
};

const LAST: u8 = 0;
const VERSION: u8 = 1;

/// The state of a replica. Clients read this state after a read barrier.
#[derive(Clone, Debug, Default)]
pub(crate) struct RegisterState {
    /// Index of the last applied entry.
    pub(crate) index: u64,
    /// Digest of all versions, in log order.
    pub(crate) digest: u64,
    pub(crate) register_versions: RegisterVersions,
}

impl RegisterState {
    pub(crate) fn read(&self, key: u8) -> OpAnswer {
        let versions = self.register_versions.get(&key).map_or(&[][..], Vec::as_slice);
        let value = versions.last().map_or(0, |version| version.value);
        OpAnswer { index: self.index, wrote: false, version: versions.len() as u64, value }
    }

    fn apply(&mut self, index: u64, request: Request) -> OpAnswer {
        self.index = index;
        let version = self.read(request.key).version;
        let writes = request.expected.is_none_or(|expected| expected == version);
        if writes {
            let new_version = RegisterVersion { index, value: request.op };
            self.register_versions.entry(request.key).or_default().push(new_version);
            self.digest = digest(self.digest, request.key, new_version);
        }
        OpAnswer { wrote: writes, ..self.read(request.key) }
    }

    /// Computes the digest of all versions from scratch.
    fn compute_digest(&self) -> u64 {
        let mut order: BTreeMap<u64, (u8, RegisterVersion)> = BTreeMap::new();
        for (key, versions) in &self.register_versions {
            order.extend(versions.iter().map(|version| (version.index, (*key, *version))));
        }
        order.values().fold(0, |previous, (key, version)| digest(previous, *key, *version))
    }
}

fn digest(previous: u64, key: u8, version: RegisterVersion) -> u64 {
    let mut hasher = DefaultHasher::new();
    for number in [previous, key.into(), version.index, version.value] {
        hasher.write_u64(number);
    }
    hasher.finish()
}

/// The state of a replica, shared by its state machine and the clients that read it.
#[derive(Clone, Debug, Default)]
pub(crate) struct SharedRegisters(Arc<Mutex<RegisterState>>);

impl SharedRegisters {
    pub(crate) fn lock(&self) -> MutexGuard<'_, RegisterState> {
        self.0.lock()
    }
}

/// A decoded entry.
struct Request {
    op: u64,
    key: u8,
    expected: Option<u64>,
}

/// Encodes the entry of a write or compare-and-set.
pub(crate) fn entry_of(op: &Op) -> Bytes {
    let (kind, expected) = match op.op_kind {
        OpKind::CompareAndSet { expected } => (1, expected),
        OpKind::Write | OpKind::Read => (0, 0),
    };
    let mut out = Encoder::with_capacity(18);
    out.u64(op.id);
    out.u8(kind);
    out.u8(op.key);
    out.u64(expected);
    out.into_vec().into()
}

fn decode_entry(bytes: &[u8]) -> Result<Request, DecodeError> {
    let mut reader = Decoder::new(bytes);
    let op = reader.u64("operation")?;
    let kind = reader.u8("kind")?;
    let key = reader.u8("register")?;
    let expected = reader.u64("expected version")?;
    reader.end("entry")?;
    Ok(Request { op, key, expected: (kind == 1).then_some(expected) })
}

fn encode_answer(op_answer: OpAnswer) -> Bytes {
    let mut out = Encoder::with_capacity(25);
    out.u64(op_answer.index);
    out.u8(op_answer.wrote.into());
    out.u64(op_answer.version);
    out.u64(op_answer.value);
    out.into_vec().into()
}

pub(crate) fn decode_answer(bytes: &[u8]) -> Result<OpAnswer, DecodeError> {
    let mut reader = Decoder::new(bytes);
    let index = reader.u64("index")?;
    let wrote = reader.u8("wrote")? == 1;
    Ok(OpAnswer { index, wrote, version: reader.u64("version")?, value: reader.u64("value")? })
}

/// The state machine of a replica. The whole state is in memory, and also in the state store, from which it is restored
/// after a restart.
pub(crate) struct RegisterStateMachine {
    /// Id of the replica's node, for reports.
    node: u64,
    shared_registers: SharedRegisters,
    safety_checker: SafetyChecker,
}

impl RegisterStateMachine {
    pub(crate) fn new(
        node: u64,
        shared_registers: SharedRegisters,
        safety_checker: SafetyChecker,
    ) -> RegisterStateMachine {
        RegisterStateMachine { node, shared_registers, safety_checker }
    }
}

impl StateMachine for RegisterStateMachine {
    fn apply(&mut self, index: u64, entry: &[u8], changes: &mut StateChanges) -> Result<Bytes, Error> {
        let request = decode_entry(entry)?;
        let (op, key) = (request.op, request.key);
        let mut state = self.shared_registers.lock();
        let last = state.index;
        let answer = state.apply(index, request);
        if index <= last {
            self.safety_checker
                .violated(format!("node {} applied entry {index} after entry {last}", self.node));
        }
        self.safety_checker.applied(self.node, index, op, state.digest);
        let mut record = Encoder::with_capacity(16);
        record.u64(index);
        record.u64(state.digest);
        changes.put([LAST], record.into_vec());
        if answer.wrote {
            let mut record = Encoder::with_capacity(16);
            record.u64(index);
            record.u64(op);
            changes.put([&[VERSION, key][..], &answer.version.to_be_bytes()].concat(), record.into_vec());
        }
        Ok(encode_answer(answer))
    }

    fn restore(&mut self, durable: Arc<dyn StateStore>) -> Result<(), Error> {
        let mut state = RegisterState::default();
        for record in durable.scan(&[], None, ReadTier::Disk)? {
            let (key, value) = record?;
            let mut reader = Decoder::new(&value);
            let (index, number) = (reader.u64("index")?, reader.u64("number")?);
            match key.first() {
                Some(&LAST) => (state.index, state.digest) = (index, number),
                _ => {
                    let register = *key.get(1).ok_or(DecodeError("key"))?;
                    state
                        .register_versions
                        .entry(register)
                        .or_default()
                        .push(RegisterVersion { index, value: number });
                }
            }
        }
        let digest = state.compute_digest();
        if digest != state.digest {
            self.safety_checker.violated(format!(
                "node {} restored a state whose versions do not match the digest at entry {}",
                self.node, state.index
            ));
        }
        self.safety_checker.restored(self.node, state.index, state.digest);
        *self.shared_registers.lock() = state;
        Ok(())
    }

    fn memory_bytes(&self) -> usize {
        self.shared_registers
            .lock()
            .register_versions
            .values()
            .map(|versions| versions.len() * size_of::<RegisterVersion>())
            .sum()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::history::OpOutcome;

    fn op(id: u64, op_kind: OpKind) -> Op {
        Op { id, client: 0, key: 3, op_kind, asked: 0, answered: 0, outcome: OpOutcome::Unknown }
    }

    #[test]
    fn writes_add_versions_and_compare_and_set_checks_the_version() {
        let safety_checker = SafetyChecker::default();
        let shared_registers = SharedRegisters::default();
        let mut state_machine =
            RegisterStateMachine::new(1, shared_registers.clone(), safety_checker.clone());
        let mut changes = StateChanges::new();
        let mut apply = |index, op: Op| {
            decode_answer(&state_machine.apply(index, &entry_of(&op), &mut changes).expect("a valid entry"))
                .expect("a valid answer")
        };
        assert_eq!(apply(4, op(1, OpKind::Write)), OpAnswer { index: 4, wrote: true, version: 1, value: 1 });
        let lost = apply(5, op(2, OpKind::CompareAndSet { expected: 0 }));
        assert_eq!(lost, OpAnswer { index: 5, wrote: false, version: 1, value: 1 });
        let won = apply(7, op(3, OpKind::CompareAndSet { expected: 1 }));
        assert_eq!(won, OpAnswer { index: 7, wrote: true, version: 2, value: 3 });
        let state = shared_registers.lock().clone();
        assert_eq!(state.digest, state.compute_digest());
        assert_eq!(safety_checker.first_violation(), None);
        apply(7, op(3, OpKind::Write));
        assert!(
            safety_checker.first_violation().is_some_and(|violation| violation.contains("after entry 7"))
        );
    }
}
