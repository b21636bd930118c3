//! The replicated state: all notes, which are also kept in memory.
//!
//! ```text
//! entry  = 1 name | ttl varint | text        writes a note
//!        | 2 name | version varint           removes a note, unless it was written again
//! record = name -> version varint | ttl varint | text
//! ```
//! The version of a note is the index of the entry that has written it. A ttl counts milliseconds.

use std::{collections::BTreeMap, sync::Arc};

use api::{RaftRole, ReadTier, StateChanges, StateMachine, StateStore};
use bytes::Bytes;
use core_types::{DecodeError, Decoder, Encoder, Error};
use replicated_state::Deadlines;
use runtime::{
    Clock,
    sync::{Mutex, MutexGuard},
};

const WRITE: u8 = 1;
const EXPIRE: u8 = 2;
/// Time after which a failed removal is repeated, in milliseconds.
const RETRY_MS: u64 = 1000;
/// Maximum number of notes that are being removed at the same time.
const MAX_REMOVALS: usize = 100;
/// Memory of a note without its name and text, in bytes.
const NOTE_BYTES: usize = 256;

pub(crate) fn write_entry(name: &str, ttl_ms: u64, text: &[u8]) -> Bytes {
    entry(WRITE, name, ttl_ms, text)
}

pub(crate) fn expiry_entry(name: &str, version: u64) -> Bytes {
    entry(EXPIRE, name, version, &[])
}

fn entry(kind: u8, name: &str, number: u64, text: &[u8]) -> Bytes {
    let mut out = Encoder::new();
    out.u8(kind);
    out.str(name);
    out.varint(number);
    out.raw(text);
    out.into_vec().into()
}

/// Stores the notes as a replicated state machine. Clones share the state.
#[derive(Clone)]
pub(crate) struct Notes {
    clock: Clock,
    state: Arc<Mutex<State>>,
}

#[derive(Default)]
struct State {
    /// Version and text of each note.
    notes: BTreeMap<String, (u64, Bytes)>,
    deadlines: Deadlines<String>,
    memory_bytes: usize,
}

impl State {
    /// Adds a note, or replaces it.
    fn insert(&mut self, name: &str, record: &[u8], now_ms: u64) -> Result<(), DecodeError> {
        let mut record = Decoder::new(record);
        let (version, ttl_ms) = (record.varint("version")?, record.varint("ttl")?);
        self.remove(name);
        self.memory_bytes += NOTE_BYTES + name.len() + record.rest().len();
        self.notes.insert(name.to_owned(), (version, Bytes::copy_from_slice(record.rest())));
        self.deadlines.insert(name.to_owned(), ttl_ms, now_ms);
        Ok(())
    }

    fn remove(&mut self, name: &str) {
        if let Some((name, (_, text))) = self.notes.remove_entry(name) {
            self.memory_bytes -= NOTE_BYTES + name.len() + text.len();
            self.deadlines.remove(&name);
        }
    }
}

impl Notes {
    pub(crate) fn new(clock: Clock) -> Notes {
        Notes { clock, state: Arc::default() }
    }

    /// Returns the text of a note, as last applied on this node.
    pub(crate) fn get(&self, name: &str) -> Option<Bytes> {
        self.lock().notes.get(name).map(|(_, text)| text.clone())
    }

    /// Returns the names and versions of the notes that the caller has to remove.
    pub(crate) fn take_expired(&self) -> Vec<(String, u64)> {
        let State { notes, deadlines, .. } = &mut *self.lock();
        let expired = deadlines.take_expired(self.now_ms(), MAX_REMOVALS).into_iter();
        expired.filter_map(|name| notes.get(&name).map(|(version, _)| (name, *version))).collect()
    }

    /// Schedules another attempt to remove an expired note, if the note still exists.
    pub(crate) fn retry(&self, name: &String) {
        self.lock().deadlines.retry_at(name, self.now_ms() + RETRY_MS);
    }

    fn now_ms(&self) -> u64 {
        self.clock.time_since_boot().as_millis() as u64
    }

    fn lock(&self) -> MutexGuard<'_, State> {
        self.state.lock()
    }
}

impl StateMachine for Notes {
    fn apply(&mut self, index: u64, entry: &[u8], changes: &mut StateChanges) -> Result<Bytes, Error> {
        let (mut entry, mut state) = (Decoder::new(entry), self.lock());
        let (kind, name) = (entry.u8("entry")?, entry.str("name")?);
        if kind == WRITE {
            let mut record = Encoder::new();
            record.varint(index);
            record.raw(entry.rest());
            let record = record.into_vec();
            state.insert(name, &record, self.now_ms())?;
            changes.put(name, record);
        } else if state.notes.get(name).map(|(version, _)| *version) == Some(entry.varint("version")?) {
            state.remove(name);
            changes.delete(name);
        }
        Ok(Bytes::new())
    }

    fn restore(&mut self, stored: Arc<dyn StateStore>) -> Result<(), Error> {
        let mut state = self.lock();
        state.notes.clear();
        state.deadlines.clear();
        state.memory_bytes = 0;
        for record in stored.scan(&[], None, ReadTier::Disk)? {
            let (name, record) = record?;
            state.insert(&String::from_utf8_lossy(&name), &record, self.now_ms())?;
        }
        Ok(())
    }

    fn memory_bytes(&self) -> usize {
        self.lock().memory_bytes
    }

    fn on_role_change(&mut self, raft_role: RaftRole) {
        self.lock().deadlines.on_role_change(raft_role, self.now_ms());
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use replicated_state::testing::{MemoryState, TestGroup};

    use super::*;

    #[test]
    fn a_note_that_is_written_again_survives_its_expiry_and_a_restart() {
        let (clock, stored) = (Clock::simulated(0), MemoryState::default());
        let notes = Notes::new(clock.clone());
        let group = TestGroup::new(Box::new(notes.clone()), stored.same());
        ["a", "b"].into_iter().for_each(|name| group.replay(write_entry(name, 500, b"old")));
        clock.advance(Duration::from_millis(500));
        let expired = notes.take_expired();
        group.replay(write_entry("a", 500, b"new"));
        expired.iter().for_each(|(name, version)| group.replay(expiry_entry(name, *version)));

        let restarted = Notes::new(clock);
        TestGroup::new(Box::new(restarted.clone()), stored);
        for notes in [notes, restarted] {
            assert_eq!((notes.get("a"), notes.get("b")), (Some("new".into()), None));
            assert_eq!(notes.memory_bytes(), NOTE_BYTES + 4);
        }
    }
}
