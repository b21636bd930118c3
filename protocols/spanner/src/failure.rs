//! Turns errors into the codes and details on which Spanner's client libraries act.

use prost::Message;
use protocol_common::grpc::{Code, Disconnected, Status};
use sql_types::{SqlError, SqlState};

use crate::messages::{Any, ResourceInfo, RetryInfo, RpcStatus, Timestamp};

/// Maximum length of an error's text, in bytes. Clients limit the size of all trailers to 8 KiB.
const MAX_MESSAGE_BYTES: usize = 800;
/// Delay before a client repeats an aborted transaction, in microseconds. The next attempt waits for locks anyway.
const RETRY_DELAY_US: u64 = 2_000;
/// Maximum length of the line of a statement that an error shows, in bytes.
const MAX_SHOWN_LINE_BYTES: usize = 200;

/// The kinds of resources whose absence clients tell apart.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum ResourceKind {
    Session,
    Database,
    Instance,
}

/// The error of a call.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Failure {
    pub(crate) code: Code,
    pub(crate) message: String,
    missing: Option<(ResourceKind, String)>,
    /// `true` if a statement or a transaction has exceeded a limit, so that one with fewer rows may succeed.
    pub(crate) is_too_large: bool,
}

pub(crate) type Outcome<T> = Result<T, Failure>;

impl Failure {
    pub(crate) fn new(code: Code, message: impl Into<String>) -> Failure {
        let mut message = message.into();
        message.truncate(message.floor_char_boundary(MAX_MESSAGE_BYTES));
        Failure { code, message, missing: None, is_too_large: false }
    }

    pub(crate) fn invalid(message: impl Into<String>) -> Failure {
        Failure::new(Code::InvalidArgument, message)
    }

    pub(crate) fn unsupported(feature: &str) -> Failure {
        SqlError::unsupported(feature).into()
    }

    pub(crate) fn not_found(kind: ResourceKind, name: &str) -> Failure {
        // Several client libraries also look for this text.
        Failure {
            missing: Some((kind, name.to_owned())),
            ..Failure::new(Code::NotFound, format!("{kind:?} not found: {name}"))
        }
    }

    /// Converts the error of a statement, and names the line and the column of its position in `text`. Shows a short line.
    pub(crate) fn in_text(error: SqlError, text: &str) -> Failure {
        let before = error.position.and_then(|position| text.get(..position));
        let mut failure = Failure::from(error);
        if let Some(before) = before {
            let start = before.rfind('\n').map_or(0, |end| end + 1);
            let (line, column) =
                (text[start..].lines().next().unwrap_or_default(), before[start..].chars().count() + 1);
            failure.message += &format!(" [at {}:{column}]", before.matches('\n').count() + 1);
            if line.len() <= MAX_SHOWN_LINE_BYTES {
                failure.message += &format!("\n{line}\n{:>column$}", '^');
            }
        }
        failure
    }

    /// Returns whether a read-write transaction cannot go on after this error.
    pub(crate) fn ends_transaction(&self) -> bool {
        matches!(self.code, Code::Aborted | Code::Unavailable | Code::Internal)
    }

    /// Returns the name of a gRPC trailer, and the error detail that client libraries read from it.
    fn detail(&self) -> Option<(&'static str, Any)> {
        if self.code == Code::Aborted {
            let retry = RetryInfo { retry_delay: Timestamp::of_micros(RETRY_DELAY_US) };
            return Some(("google.rpc.retryinfo-bin", Any::of("google.rpc.RetryInfo", &retry)));
        }
        let (kind, name) = self.missing.as_ref()?;
        let type_name = match kind {
            ResourceKind::Session => "v1.Session",
            ResourceKind::Database => "admin.database.v1.Database",
            ResourceKind::Instance => "admin.instance.v1.Instance",
        };
        let resource = ResourceInfo {
            resource_type: format!("type.googleapis.com/google.spanner.{type_name}"),
            resource_name: name.clone(),
        };
        Some(("google.rpc.resourceinfo-bin", Any::of("google.rpc.ResourceInfo", &resource)))
    }

    pub(crate) fn to_message(&self) -> RpcStatus {
        let details = Vec::from_iter(self.detail().map(|(_, detail)| detail));
        RpcStatus { code: self.code as i32, message: self.message.clone(), details }
    }
}

impl From<Failure> for Status {
    fn from(failure: Failure) -> Status {
        let metadata = failure.detail().map_or(Vec::new(), |(trailer, detail)| {
            vec![
                (trailer, detail.value.into()),
                ("grpc-status-details-bin", failure.to_message().encode_to_vec()),
            ]
        });
        Status { metadata, ..Status::new(failure.code, failure.message) }
    }
}

impl From<Disconnected> for Failure {
    fn from(_: Disconnected) -> Failure {
        Failure::new(Code::Cancelled, "the client has gone")
    }
}

impl From<SqlError> for Failure {
    fn from(error: SqlError) -> Failure {
        let detail = error.detail.as_ref().map_or(String::new(), |detail| format!(": {detail}"));
        let is_too_large = matches!(error.code, SqlState::PROGRAM_LIMIT_EXCEEDED | SqlState::OUT_OF_MEMORY);
        Failure { is_too_large, ..Failure::new(code_of(&error), format!("{}{detail}", error.message)) }
    }
}

fn code_of(error: &SqlError) -> Code {
    // Only the errors in the text of a statement have a position.
    let is_in_text = error.position.is_some();
    match error.code {
        SqlState::SERIALIZATION_FAILURE | SqlState::DEADLOCK_DETECTED => Code::Aborted,
        SqlState::CANNOT_CONNECT_NOW | SqlState::ADMIN_SHUTDOWN => Code::Unavailable,
        SqlState::TRANSACTION_RESOLUTION_UNKNOWN => Code::Unknown,
        SqlState::FEATURE_NOT_SUPPORTED => Code::Unimplemented,
        SqlState::INSUFFICIENT_PRIVILEGE => Code::PermissionDenied,
        SqlState::INVALID_AUTHORIZATION_SPECIFICATION => Code::Unauthenticated,
        SqlState::QUERY_CANCELED => Code::Cancelled,
        SqlState::NO_DATA
        | SqlState::UNDEFINED_TABLE
        | SqlState::INVALID_CATALOG_NAME
        | SqlState::INVALID_SCHEMA_NAME => Code::NotFound,
        SqlState::UNDEFINED_COLUMN | SqlState::UNDEFINED_OBJECT if !is_in_text => Code::NotFound,
        SqlState::UNIQUE_VIOLATION | SqlState::DUPLICATE_DATABASE => Code::AlreadyExists,
        SqlState::CHECK_VIOLATION | SqlState::CARDINALITY_VIOLATION => Code::OutOfRange,
        SqlState::STRING_DATA_RIGHT_TRUNCATION
        | SqlState::GENERATED_ALWAYS
        | SqlState::DUPLICATE_TABLE
        | SqlState::DUPLICATE_COLUMN
        | SqlState::DUPLICATE_OBJECT
        | SqlState::DUPLICATE_SCHEMA
        | SqlState::INVALID_TABLE_DEFINITION
        | SqlState::INVALID_FOREIGN_KEY
        | SqlState::SNAPSHOT_TOO_OLD => Code::FailedPrecondition,
        SqlState(code) => match &code[..2] {
            b"22" if !is_in_text => Code::OutOfRange,
            b"23" | b"2B" | b"55" => Code::FailedPrecondition,
            b"53" => Code::ResourceExhausted,
            b"58" | b"XX" => Code::Internal,
            _ => Code::InvalidArgument,
        },
    }
}
