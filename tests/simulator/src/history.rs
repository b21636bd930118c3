//! Records what clients did and which answers they got. The checkers examine this history.
//!
//! The order of requests and answers is given by event numbers, not by times. The simulator counts every event that it
//! handles. Two things can happen at the same simulated time, but never in the same event. So it is always well defined
//! whether one operation was answered before another one was requested.

use std::fmt;

/// The number of an operation. A write stores the number of its operation as the value, so every written value is
/// unique.
pub type OpId = u64;

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum OpKind {
    /// Writes unconditionally.
    Write,
    /// Writes if the register has the expected version.
    CompareAndSet {
        /// Version that the register must have for the write to happen.
        expected: u64,
    },
    /// Reads, linearizably.
    Read,
}

/// Outcome of a request, as far as the client knows it.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum OpOutcome {
    /// The operation was performed.
    Answered(OpAnswer),
    /// The operation has had no effect and will have none.
    Rejected,
    /// It is unknown whether the operation took effect or still will.
    Unknown,
}

/// The answer to an operation: its position in the log, and the register's content there.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct OpAnswer {
    /// Index of the write's log entry. For a read, the index of the last entry whose effect the read observed.
    pub index: u64,
    /// True if the operation wrote.
    pub wrote: bool,
    /// Version of the register after the operation; 0 if it was never written.
    pub version: u64,
    /// Value of the register after the operation; 0 if it was never written.
    pub value: OpId,
}

/// An operation of a client.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Op {
    /// Number of the operation, starting at 1.
    pub id: OpId,
    /// Number of the client that requested the operation.
    pub client: u32,
    /// Number of the register that the operation reads or writes.
    pub key: u8,
    pub op_kind: OpKind,
    /// Number of the event in which the operation was requested.
    pub asked: u64,
    /// Number of the event in which the client learned the outcome or gave up.
    pub answered: u64,
    /// Outcome of the operation, as far as the client knows it.
    pub outcome: OpOutcome,
}

impl fmt::Display for Op {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "operation {} (client {}, ", self.id, self.client)?;
        match self.op_kind {
            OpKind::Write => write!(f, "write {} to register {}", self.id, self.key)?,
            OpKind::CompareAndSet { expected } => {
                write!(f, "write {} to register {} if at version {expected}", self.id, self.key)?;
            }
            OpKind::Read => write!(f, "read register {}", self.key)?,
        }
        write!(f, ", requested at event {}, answered at event {}: ", self.asked, self.answered)?;
        match self.outcome {
            OpOutcome::Answered(answer) => write!(
                f,
                "entry {}, {}version {}, value {})",
                answer.index,
                if answer.wrote { "wrote " } else { "" },
                answer.version,
                answer.value
            ),
            OpOutcome::Rejected => f.write_str("rejected)"),
            OpOutcome::Unknown => f.write_str("unknown outcome)"),
        }
    }
}
