//! The error type that crates return to each other.
//!
//! Each crate has its own error enum for failures that it handles itself. An error that a crate returns to another
//! layer is an [`Error`]: an [`ErrorKind`], which tells the caller how to react, and a message for people. Each
//! protocol has one table that maps `ErrorKind` to its own error codes.

use std::{borrow::Cow, fmt};

use crate::{DecodeError, Decoder, Encoder, NodeId};

/// Classifies an error by what the caller may do about it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ErrorKind {
    /// The request is invalid. Repeating the same request fails again.
    Invalid,
    /// The principal has no permission for the request.
    PermissionDenied,
    /// Something that the request names does not exist.
    NotFound,
    /// Something that the request would create already exists.
    AlreadyExists,
    /// A concurrent request interfered; the caller may try again.
    Conflict,
    /// A limit on memory, disk space or queue length is reached. The request had no effect; the caller may try again
    /// later.
    Busy,
    /// Too few replicas are alive to start the request. The request had no effect.
    Unavailable {
        /// Number of replicas that the request needs.
        required: u32,
        /// Number of replicas known to be alive.
        alive: u32,
    },
    /// Another node is responsible for this request.
    Moved,
    /// The outcome is unknown: the request may have taken effect, or may still do so.
    Uncertain {
        /// Number of replicas that confirmed in time.
        received: u32,
        /// Number of replicas that the request needs.
        required: u32,
    },
    /// Too few nodes have confirmed the record of a logged batch in time. None of its changes was written yet, but all
    /// of them may still be.
    BatchNotLogged {
        /// Number of nodes that confirmed in time.
        received: u32,
        /// Number of nodes that the batch needs.
        required: u32,
    },
    /// Too few replicas have agreed on a conditional write or serial read in time. Often, other conditional writes were
    /// faster. The request had no effect.
    Undecided {
        /// Number of replicas that agreed in time.
        received: u32,
        /// Number of replicas that the request needs.
        required: u32,
    },
    /// Stored data is corrupt: it fails a checksum or cannot be decoded.
    Corrupt,
    /// The feature is not implemented.
    Unsupported,
    /// An internal invariant of Holdfast was violated.
    Bug,
}

/// Describes why too few replicas have executed a request.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ReplicaFailures {
    /// Number of replicas that have executed the request.
    pub received: u32,
    /// Number of replicas that the request needs.
    pub required: u32,
    /// The replicas that have failed, each with the kind of its error.
    pub reasons: Vec<(NodeId, ErrorKind)>,
}

/// The error that crates return to each other: a kind for the caller and a message for people.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Error {
    /// Kind of the error: what the caller may do about it.
    pub kind: ErrorKind,
    /// Description of what happened, for people; without a full stop at the end.
    pub message: Cow<'static, str>,
    /// Replicas that have caused the error, if they are known. Without them, this node itself has reported the error.
    pub replica_failures: Option<Box<ReplicaFailures>>,
}

impl ErrorKind {
    /// Returns `true` if a replica with this error was only late, overloaded or not reachable, so that the same request
    /// may succeed later.
    pub fn is_transient(self) -> bool {
        matches!(self, ErrorKind::Busy | ErrorKind::Unavailable { .. } | ErrorKind::Uncertain { .. })
    }

    fn encode(self, out: &mut Encoder) {
        let (code, numbers) = match self {
            ErrorKind::Invalid => (0, [0, 0]),
            ErrorKind::PermissionDenied => (1, [0, 0]),
            ErrorKind::NotFound => (2, [0, 0]),
            ErrorKind::AlreadyExists => (3, [0, 0]),
            ErrorKind::Conflict => (4, [0, 0]),
            ErrorKind::Busy => (5, [0, 0]),
            ErrorKind::Unavailable { required, alive } => (6, [required, alive]),
            ErrorKind::Moved => (7, [0, 0]),
            ErrorKind::Uncertain { received, required } => (8, [received, required]),
            ErrorKind::Corrupt => (9, [0, 0]),
            ErrorKind::Unsupported => (10, [0, 0]),
            ErrorKind::Bug => (11, [0, 0]),
            ErrorKind::BatchNotLogged { received, required } => (12, [received, required]),
            ErrorKind::Undecided { received, required } => (13, [received, required]),
        };
        out.u8(code);
        numbers.into_iter().for_each(|number| out.u32(number));
    }

    fn decode(reader: &mut Decoder<'_>) -> Result<ErrorKind, DecodeError> {
        let code = reader.u8("error kind")?;
        let numbers = (reader.u32("error")?, reader.u32("error")?);
        Ok(match code {
            0 => ErrorKind::Invalid,
            1 => ErrorKind::PermissionDenied,
            2 => ErrorKind::NotFound,
            3 => ErrorKind::AlreadyExists,
            4 => ErrorKind::Conflict,
            5 => ErrorKind::Busy,
            6 => ErrorKind::Unavailable { required: numbers.0, alive: numbers.1 },
            7 => ErrorKind::Moved,
            8 => ErrorKind::Uncertain { received: numbers.0, required: numbers.1 },
            9 => ErrorKind::Corrupt,
            10 => ErrorKind::Unsupported,
            11 => ErrorKind::Bug,
            12 => ErrorKind::BatchNotLogged { received: numbers.0, required: numbers.1 },
            13 => ErrorKind::Undecided { received: numbers.0, required: numbers.1 },
            _ => return Err(DecodeError("error kind")),
        })
    }
}

impl ReplicaFailures {
    fn encode(&self, out: &mut Encoder) {
        out.u32(self.received);
        out.u32(self.required);
        out.list(&self.reasons, |out, (node, error_kind)| {
            out.u64(node.0);
            error_kind.encode(out);
        });
    }

    fn decode(reader: &mut Decoder<'_>) -> Result<ReplicaFailures, DecodeError> {
        let (received, required) = (reader.u32("replicas")?, reader.u32("replicas")?);
        let reasons = reader.list("failed replicas", |reader| {
            Ok((NodeId(reader.u64("replica")?), ErrorKind::decode(reader)?))
        })?;
        Ok(ReplicaFailures { received, required, reasons })
    }
}

impl Error {
    /// Creates an error of kind `error_kind` with `message`.
    pub fn new(error_kind: ErrorKind, message: impl Into<Cow<'static, str>>) -> Error {
        Error { kind: error_kind, message: message.into(), replica_failures: None }
    }

    /// Adds the replicas that have caused the error.
    #[must_use]
    pub fn with_replica_failures(self, replica_failures: ReplicaFailures) -> Error {
        Error { replica_failures: Some(Box::new(replica_failures)), ..self }
    }

    /// Creates an [`ErrorKind::Invalid`] error.
    pub fn invalid(message: impl Into<Cow<'static, str>>) -> Error {
        Error::new(ErrorKind::Invalid, message)
    }

    /// Creates an [`ErrorKind::NotFound`] error.
    pub fn not_found(message: impl Into<Cow<'static, str>>) -> Error {
        Error::new(ErrorKind::NotFound, message)
    }

    /// Creates an [`ErrorKind::AlreadyExists`] error.
    pub fn already_exists(message: impl Into<Cow<'static, str>>) -> Error {
        Error::new(ErrorKind::AlreadyExists, message)
    }

    /// Creates an [`ErrorKind::Busy`] error.
    pub fn busy(message: impl Into<Cow<'static, str>>) -> Error {
        Error::new(ErrorKind::Busy, message)
    }

    /// Creates an [`ErrorKind::Uncertain`] error with `received` 0 and `required` 1, for a request that needs one
    /// replica.
    pub fn uncertain(message: impl Into<Cow<'static, str>>) -> Error {
        Error::new(ErrorKind::Uncertain { received: 0, required: 1 }, message)
    }

    /// Creates an [`ErrorKind::Corrupt`] error.
    pub fn corrupt(message: impl Into<Cow<'static, str>>) -> Error {
        Error::new(ErrorKind::Corrupt, message)
    }

    /// Creates an [`ErrorKind::Unsupported`] error.
    pub fn unsupported(message: impl Into<Cow<'static, str>>) -> Error {
        Error::new(ErrorKind::Unsupported, message)
    }

    /// Creates an [`ErrorKind::Bug`] error.
    pub fn bug(message: impl Into<Cow<'static, str>>) -> Error {
        Error::new(ErrorKind::Bug, message)
    }

    /// Appends the error to `out`, so that another node can react to it in the same way.
    pub fn encode(&self, out: &mut Encoder) {
        self.kind.encode(out);
        out.str(&self.message);
        out.option(self.replica_failures.as_deref(), |out, replica_failures| replica_failures.encode(out));
    }

    /// Reads an error that [`Error::encode`] encoded.
    pub fn decode(reader: &mut Decoder<'_>) -> Result<Error, DecodeError> {
        let kind = ErrorKind::decode(reader)?;
        let message = reader.str("error message")?.to_owned().into();
        let replica_failures = reader.option("failures of replicas", ReplicaFailures::decode)?.map(Box::new);
        Ok(Error { kind, message, replica_failures })
    }
}

impl fmt::Display for Error {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.message)
    }
}

impl std::error::Error for Error {}

impl From<DecodeError> for Error {
    fn from(error: DecodeError) -> Error {
        Error::corrupt(error.to_string())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_error_keeps_its_kind_and_its_replicas_when_it_is_encoded() {
        let kinds = [
            ErrorKind::Invalid,
            ErrorKind::PermissionDenied,
            ErrorKind::NotFound,
            ErrorKind::AlreadyExists,
            ErrorKind::Conflict,
            ErrorKind::Busy,
            ErrorKind::Unavailable { required: 2, alive: 1 },
            ErrorKind::Moved,
            ErrorKind::Uncertain { received: 1, required: u32::MAX },
            ErrorKind::Corrupt,
            ErrorKind::Unsupported,
            ErrorKind::Bug,
            ErrorKind::BatchNotLogged { received: 1, required: 2 },
            ErrorKind::Undecided { received: 0, required: 2 },
        ];
        let reasons = (1..).map(NodeId).zip(kinds).collect();
        let failures = ReplicaFailures { received: 1, required: 3, reasons };
        let errors = kinds.map(|kind| Error::new(kind, format!("an error: {kind:?}")));
        let failed = Error::corrupt("of replicas").with_replica_failures(failures);
        for error in errors.into_iter().chain([failed]) {
            let mut out = Encoder::new();
            error.encode(&mut out);
            let bytes = out.into_vec();
            assert_eq!(Error::decode(&mut Decoder::new(&bytes)), Ok(error));
            let decode = |length: usize| Error::decode(&mut Decoder::new(&bytes[..length]));
            assert!((0..bytes.len()).all(|length| decode(length).is_err()));
        }
        assert_eq!(Error::decode(&mut Decoder::new(&[14; 20])), Err(DecodeError("error kind")));
    }
}
