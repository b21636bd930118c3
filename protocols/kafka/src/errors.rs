//! Defines Kafka's error codes, and maps the errors of the store to them.

use core_types::{Error, ErrorKind};
use protocol_common::FailureKind;

use crate::wire::{Encode, Writer};

/// Maximum size of the text of an error, in bytes. A text may quote a long name, and a response may have many texts.
const MAX_MESSAGE_BYTES: usize = 512;

/// An error code. The names are those of Kafka.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, serde::Serialize, serde::Deserialize)]
pub(crate) enum ErrorCode {
    UnknownServerError = -1,
    #[default]
    None = 0,
    OffsetOutOfRange = 1,
    CorruptMessage = 2,
    UnknownTopicOrPartition = 3,
    LeaderNotAvailable = 5,
    NotLeaderOrFollower = 6,
    RequestTimedOut = 7,
    MessageTooLarge = 10,
    OffsetMetadataTooLarge = 12,
    CoordinatorLoadInProgress = 14,
    CoordinatorNotAvailable = 15,
    NotCoordinator = 16,
    InvalidTopic = 17,
    NotEnoughReplicas = 19,
    InvalidRequiredAcks = 21,
    IllegalGeneration = 22,
    InconsistentGroupProtocol = 23,
    InvalidGroupId = 24,
    UnknownMemberId = 25,
    InvalidSessionTimeout = 26,
    RebalanceInProgress = 27,
    InvalidCommitOffsetSize = 28,
    TopicAuthorizationFailed = 29,
    GroupAuthorizationFailed = 30,
    ClusterAuthorizationFailed = 31,
    InvalidTimestamp = 32,
    UnsupportedSaslMechanism = 33,
    IllegalSaslState = 34,
    UnsupportedVersion = 35,
    TopicAlreadyExists = 36,
    InvalidPartitions = 37,
    InvalidReplicationFactor = 38,
    InvalidReplicaAssignment = 39,
    InvalidConfig = 40,
    NotController = 41,
    InvalidRequest = 42,
    PolicyViolation = 44,
    OutOfOrderSequenceNumber = 45,
    InvalidProducerEpoch = 47,
    InvalidTxnState = 48,
    InvalidProducerIdMapping = 49,
    InvalidTransactionTimeout = 50,
    ConcurrentTransactions = 51,
    TransactionalIdAuthorizationFailed = 53,
    OperationNotAttempted = 55,
    KafkaStorageError = 56,
    SaslAuthenticationFailed = 58,
    NonEmptyGroup = 68,
    GroupIdNotFound = 69,
    FetchSessionIdNotFound = 70,
    InvalidFetchSessionEpoch = 71,
    FencedLeaderEpoch = 74,
    UnknownLeaderEpoch = 75,
    UnsupportedCompressionType = 76,
    MemberIdRequired = 79,
    PreferredLeaderNotAvailable = 80,
    GroupMaxSizeReached = 81,
    FencedInstanceId = 82,
    EligibleLeadersNotAvailable = 83,
    ElectionNotNeeded = 84,
    NoReassignmentInProgress = 85,
    GroupSubscribedToTopic = 86,
    InvalidRecord = 87,
    UnstableOffsetCommit = 88,
    ProducerFenced = 90,
    ResourceNotFound = 91,
    DuplicateResource = 92,
    UnacceptableCredential = 93,
    UnknownTopicId = 100,
    TransactionalIdNotFound = 105,
    FencedMemberEpoch = 110,
    UnreleasedInstanceId = 111,
    UnsupportedAssignor = 112,
    StaleMemberEpoch = 113,
    MismatchedEndpointType = 114,
    InvalidRecordState = 121,
    ShareSessionNotFound = 122,
    InvalidShareSessionEpoch = 123,
    InvalidRegularExpression = 128,
}

impl ErrorCode {
    /// Returns the code of a result.
    pub(crate) fn of<T>(result: Result<T, ErrorCode>) -> ErrorCode {
        result.err().unwrap_or_default()
    }

    fn failure_kind(self) -> Option<FailureKind> {
        Some(match self {
            // The second code is a normal step of joining a group.
            Self::None | Self::MemberIdRequired => return None,
            Self::UnknownTopicOrPartition
            | Self::UnknownTopicId
            | Self::UnknownMemberId
            | Self::GroupIdNotFound
            | Self::OffsetOutOfRange
            | Self::FetchSessionIdNotFound
            | Self::ShareSessionNotFound
            | Self::TransactionalIdNotFound
            | Self::ResourceNotFound => FailureKind::NotFound,
            Self::TopicAlreadyExists
            | Self::RebalanceInProgress
            | Self::IllegalGeneration
            | Self::ConcurrentTransactions
            | Self::UnstableOffsetCommit
            | Self::ProducerFenced
            | Self::FencedLeaderEpoch
            | Self::FencedInstanceId
            | Self::FencedMemberEpoch
            | Self::StaleMemberEpoch => FailureKind::Conflict,
            Self::TopicAuthorizationFailed
            | Self::GroupAuthorizationFailed
            | Self::ClusterAuthorizationFailed
            | Self::TransactionalIdAuthorizationFailed
            | Self::SaslAuthenticationFailed => FailureKind::Denied,
            Self::UnsupportedVersion | Self::UnsupportedSaslMechanism | Self::UnsupportedAssignor => {
                FailureKind::Unsupported
            }
            Self::LeaderNotAvailable
            | Self::NotLeaderOrFollower
            | Self::CoordinatorLoadInProgress
            | Self::CoordinatorNotAvailable
            | Self::NotCoordinator
            | Self::NotController
            | Self::NotEnoughReplicas
            | Self::KafkaStorageError => FailureKind::Unavailable,
            Self::RequestTimedOut => FailureKind::Timeout,
            Self::UnknownServerError => FailureKind::Internal,
            _ => FailureKind::Invalid,
        })
    }
}

impl Encode for ErrorCode {
    fn encode(&self, writer: &mut Writer<'_>) {
        writer.failure = writer.failure.max(self.failure_kind());
        (*self as i16).encode(writer);
    }

    fn max_field_bytes(&self) -> usize {
        size_of::<i16>()
    }
}

/// An error code with its text, for the responses that have one. The default is no error.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct KafkaError {
    pub(crate) code: ErrorCode,
    pub(crate) message: Option<String>,
}

impl KafkaError {
    /// Creates an error. A long message loses its middle.
    pub(crate) fn new(code: ErrorCode, message: impl Into<String>) -> KafkaError {
        let mut message = message.into();
        if message.len() > MAX_MESSAGE_BYTES {
            let start = &message[..message.floor_char_boundary(MAX_MESSAGE_BYTES / 2)];
            let end = &message[message.ceil_char_boundary(message.len() - MAX_MESSAGE_BYTES / 4)..];
            message = format!("{start}...{end}");
        }
        KafkaError { code, message: Some(message) }
    }

    /// Returns the error for a partition whose batches find no memory. Clients repeat their request after it.
    pub(crate) fn short_of_memory() -> KafkaError {
        KafkaError::new(ErrorCode::RequestTimedOut, "the node has no memory for this request now")
    }

    /// Maps the error of a request to a partition. Producers repeat a request after all errors but `MessageTooLarge`.
    pub(crate) fn of_partition(error: Error) -> KafkaError {
        let code = match error.kind {
            ErrorKind::Moved => ErrorCode::NotLeaderOrFollower,
            ErrorKind::PermissionDenied => ErrorCode::TopicAuthorizationFailed,
            ErrorKind::Invalid => ErrorCode::MessageTooLarge,
            ErrorKind::Uncertain { .. } => ErrorCode::RequestTimedOut,
            _ => ErrorCode::KafkaStorageError,
        };
        KafkaError::new(code, error.message)
    }

    pub(crate) fn invalid(message: impl Into<String>) -> KafkaError {
        KafkaError::new(ErrorCode::InvalidRequest, message)
    }

    /// Maps the error of a change of users, permissions or quotas.
    pub(crate) fn of_access_change(error: Error) -> KafkaError {
        match error.kind {
            ErrorKind::PermissionDenied => {
                KafkaError::new(ErrorCode::ClusterAuthorizationFailed, error.message)
            }
            ErrorKind::NotFound | ErrorKind::AlreadyExists => KafkaError::invalid(error.message),
            _ => KafkaError::of_topic_change(error),
        }
    }

    /// Maps the error of a change of the topics.
    pub(crate) fn of_topic_change(error: Error) -> KafkaError {
        let code = match error.kind {
            ErrorKind::AlreadyExists => ErrorCode::TopicAlreadyExists,
            ErrorKind::NotFound => ErrorCode::UnknownTopicOrPartition,
            ErrorKind::Invalid | ErrorKind::Conflict => ErrorCode::InvalidRequest,
            ErrorKind::Busy | ErrorKind::Moved | ErrorKind::Uncertain { .. } => ErrorCode::RequestTimedOut,
            _ => ErrorCode::UnknownServerError,
        };
        KafkaError::new(code, error.message)
    }
}

impl From<ErrorCode> for KafkaError {
    fn from(code: ErrorCode) -> KafkaError {
        KafkaError { code, message: None }
    }
}

impl From<KafkaError> for ErrorCode {
    fn from(error: KafkaError) -> ErrorCode {
        error.code
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_message_does_not_repeat_a_long_name() {
        let message = KafkaError::invalid(format!("topic {} is unknown", "€".repeat(10_000))).message;
        let message = message.unwrap_or_default();
        assert!(message.len() <= MAX_MESSAGE_BYTES);
        assert!(message.starts_with("topic €") && message.ends_with("€ is unknown"), "{message}");
    }
}
