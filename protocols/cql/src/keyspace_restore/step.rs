//! Defines the steps that restore a keyspace, and their encoding.
//!
//! ```text
//! step = 1                                  check
//!      | 2 | statement bytes | copies u32   begin
//!      | 3 | statement bytes                define
//!      | 4 | table bytes | part...          write rows; the part fills the rest
//!      | 5                                  finish
//!      | 6                                  cancel
//!      | 7 | index bytes                    inspect an index
//! ```

use bytes::Bytes;
use core_types::{DecodeError, Decoder, Encoder};

/// Maximum size of an encoded step, in bytes: the largest cell that clients can write, with its keys and the names of
/// its table's columns.
pub const MAX_KEYSPACE_STEP_BYTES: usize = 18 << 20;

const CHECK: u8 = 1;
const BEGIN: u8 = 2;
const DEFINE: u8 = 3;
const WRITE_ROWS: u8 = 4;
const FINISH: u8 = 5;
const CANCEL: u8 = 6;
const INSPECT_INDEX: u8 = 7;

/// A step in the restoration of a keyspace. Repeating a step does no harm.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum KeyspaceStep {
    /// Checks that the name is free, and that the client may create keyspaces. Changes nothing.
    Check,
    /// Creates the keyspace, and marks it as unfinished. Replaces the keyspace of an earlier, unfinished restoration.
    Begin {
        /// The CREATE KEYSPACE statement.
        statement: String,
        /// Number of nodes that must store each row.
        copies: u32,
    },
    /// Executes a statement that creates a type, a table or an index, or adds a field to a type.
    Define(String),
    /// Writes cells to a table.
    WriteRows {
        /// Name of the table.
        table: String,
        /// The encoded cells, with the keys of their rows.
        part: Bytes,
    },
    /// Removes the mark of an unfinished keyspace.
    Finish,
    /// Drops the keyspace if this restoration has created and not finished it.
    Cancel,
    /// Reports how far the nodes have built the index with this name.
    InspectIndex(String),
}

/// The result of a [`KeyspaceStep`]. The numbers are part of the HTTP API.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum KeyspaceStepOutcome {
    /// The step has succeeded. An inspected index is ready.
    Done = 0,
    /// A live node is still building the inspected index.
    IndexBuilding = 1,
    /// The inspected index becomes ready only after a node that is down has built it.
    IndexWaitsForNode = 2,
}

impl KeyspaceStepOutcome {
    /// All outcomes.
    pub const ALL: [KeyspaceStepOutcome; 3] = [Self::Done, Self::IndexBuilding, Self::IndexWaitsForNode];
}

impl KeyspaceStep {
    /// Encodes the step for the body of a request.
    pub fn encode(&self) -> Vec<u8> {
        let mut out = Encoder::new();
        match self {
            KeyspaceStep::Check => out.u8(CHECK),
            KeyspaceStep::Begin { statement, copies } => {
                out.u8(BEGIN);
                out.str(statement);
                out.u32(*copies);
            }
            KeyspaceStep::Define(statement) => {
                out.u8(DEFINE);
                out.str(statement);
            }
            KeyspaceStep::WriteRows { table, part } => {
                out.u8(WRITE_ROWS);
                out.str(table);
                out.raw(part);
            }
            KeyspaceStep::Finish => out.u8(FINISH),
            KeyspaceStep::Cancel => out.u8(CANCEL),
            KeyspaceStep::InspectIndex(index) => {
                out.u8(INSPECT_INDEX);
                out.str(index);
            }
        }
        out.into_vec()
    }

    /// Returns whether `encoded` is a [`KeyspaceStep::Begin`], without decoding all of it.
    pub fn is_begin(encoded: &[u8]) -> bool {
        encoded.first() == Some(&BEGIN)
    }

    pub(crate) fn decode(encoded: &Bytes) -> Result<KeyspaceStep, DecodeError> {
        let mut reader = Decoder::new(encoded);
        let step = match reader.u8("step")? {
            CHECK => KeyspaceStep::Check,
            BEGIN => KeyspaceStep::Begin {
                statement: reader.str("statement")?.to_owned(),
                copies: reader.u32("number of copies")?,
            },
            DEFINE => KeyspaceStep::Define(reader.str("statement")?.to_owned()),
            WRITE_ROWS => {
                let table = reader.str("name of a table")?.to_owned();
                return Ok(KeyspaceStep::WriteRows { table, part: encoded.slice_ref(reader.rest()) });
            }
            FINISH => KeyspaceStep::Finish,
            CANCEL => KeyspaceStep::Cancel,
            INSPECT_INDEX => KeyspaceStep::InspectIndex(reader.str("name of an index")?.to_owned()),
            _ => return Err(DecodeError("step")),
        };
        reader.end("step")?;
        Ok(step)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn steps_are_decoded_again_unless_they_are_too_short_or_too_long() {
        let steps = [
            KeyspaceStep::Check,
            KeyspaceStep::Begin { statement: "CREATE".to_owned(), copies: 3 },
            KeyspaceStep::Define("CREATE".to_owned()),
            KeyspaceStep::WriteRows { table: "t".to_owned(), part: Bytes::new() },
            KeyspaceStep::Finish,
            KeyspaceStep::Cancel,
            KeyspaceStep::InspectIndex("i".to_owned()),
        ];
        for step in steps {
            let encoded = Bytes::from(step.encode());
            assert_eq!(KeyspaceStep::decode(&encoded).as_ref(), Ok(&step));
            assert_eq!(KeyspaceStep::is_begin(&encoded), matches!(step, KeyspaceStep::Begin { .. }));
            assert!((0..encoded.len()).all(|len| KeyspaceStep::decode(&encoded.slice(..len)).is_err()));
            let longer = KeyspaceStep::decode(&[&encoded[..], &[0]].concat().into());
            assert_eq!(longer.is_ok(), matches!(step, KeyspaceStep::WriteRows { .. }));
        }
        assert!(KeyspaceStep::decode(&Bytes::from_static(&[0])).is_err());
    }
}
