//! Messages of share groups (KIP-932).
//!
//! The types of an acknowledgement are an array of `i8`, which has the format of bytes. The lists of nodes are always empty.

use super::{HeartbeatAssignment, OwnedPartitions, TopicPartitions};
use crate::{
    errors::ErrorCode,
    wire::{Nullable, Pieces},
};

requests! {
    ShareGroupHeartbeatRequest {
        group_id: String,
        member_id: String,
        member_epoch: i32,
        rack_id: Option<String>,
        subscribed_topic_names: Option<Vec<String>>,
    }
    ShareFetchRequest {
        group_id: String,
        member_id: String,
        share_session_epoch: i32,
        max_wait_ms: i32,
        min_bytes: i32,
        max_bytes: i32,
        max_records: i32,
        batch_size: i32,
        share_acquire_mode: i8 [2..],
        is_renew_ack: bool [2..],
        topics: Vec<AcknowledgedTopic>,
        forgotten_topics_data: Vec<OwnedPartitions>,
    }
    ShareAcknowledgeRequest {
        group_id: String,
        member_id: String,
        share_session_epoch: i32,
        is_renew_ack: bool [2..],
        topics: Vec<AcknowledgedTopic>,
    }
    AcknowledgedTopic {
        topic_id: u128,
        partitions: Vec<AcknowledgedPartition>,
    }
    AcknowledgedPartition {
        partition_index: i32,
        acknowledgement_batches: Vec<AcknowledgementBatch>,
    }
    AcknowledgementBatch {
        first_offset: i64,
        last_offset: i64,
        acknowledge_types: bytes::Bytes,
    }
    DescribeShareGroupOffsetsRequest {
        groups: Vec<ShareGroupTopics>,
    }
    ShareGroupTopics {
        group_id: String,
        topics: Option<Vec<TopicPartitions>>,
    }
    AlterShareGroupOffsetsRequest {
        group_id: String,
        topics: Vec<AlteredShareTopic>,
    }
    AlteredShareTopic {
        name: String,
        partitions: Vec<AlteredSharePartition>,
    }
    AlteredSharePartition {
        partition_index: i32,
        start_offset: i64,
    }
    DeleteShareGroupOffsetsRequest {
        group_id: String,
        topics: Vec<DeletedShareTopic>,
    }
    DeletedShareTopic {
        name: String,
    }
}

responses! {
    ShareGroupHeartbeatResponse {
        throttle_time_ms: i32,
        error_code: ErrorCode,
        error_message: Option<String>,
        member_id: Option<String>,
        member_epoch: i32,
        heartbeat_interval_ms: i32,
        assignment: Nullable<HeartbeatAssignment>,
    }
    ShareGroupDescribeResponse {
        throttle_time_ms: i32,
        groups: Vec<DescribedShareGroup>,
    }
    DescribedShareGroup {
        error_code: ErrorCode,
        error_message: Option<String>,
        group_id: String,
        group_state: String,
        group_epoch: i32,
        assignment_epoch: i32,
        assignor_name: String,
        members: Vec<DescribedShareMember>,
        authorized_operations: i32 = i32::MIN,
    }
    DescribedShareMember {
        member_id: String,
        rack_id: Option<String>,
        member_epoch: i32,
        client_id: String,
        client_host: String,
        subscribed_topic_names: Vec<String>,
        assignment: super::DescribedAssignment,
    }
    ShareFetchResponse {
        throttle_time_ms: i32,
        error_code: ErrorCode,
        error_message: Option<String>,
        acquisition_lock_timeout_ms: i32,
        responses: Vec<ShareFetchedTopic>,
        node_endpoints: Vec<i32>,
    }
    ShareFetchedTopic {
        topic_id: u128,
        partitions: Vec<ShareFetchedPartition>,
    }
    ShareFetchedPartition {
        partition_index: i32,
        error_code: ErrorCode,
        error_message: Option<String>,
        acknowledge_error_code: ErrorCode,
        acknowledge_error_message: Option<String>,
        current_leader: UnknownLeader,
        records: Pieces,
        acquired_records: Vec<AcquiredRecords>,
    }
    UnknownLeader {
        leader_id: i32 = -1,
        leader_epoch: i32 = -1,
    }
    AcquiredRecords {
        first_offset: i64,
        last_offset: i64,
        delivery_count: i16,
    }
    ShareAcknowledgeResponse {
        throttle_time_ms: i32,
        error_code: ErrorCode,
        error_message: Option<String>,
        acquisition_lock_timeout_ms: i32 [2..],
        responses: Vec<ShareAcknowledgedTopic>,
        node_endpoints: Vec<i32>,
    }
    ShareAcknowledgedTopic {
        topic_id: u128,
        partitions: Vec<ShareAcknowledgedPartition>,
    }
    ShareAcknowledgedPartition {
        partition_index: i32,
        error_code: ErrorCode,
        error_message: Option<String>,
        current_leader: UnknownLeader,
    }
    DescribeShareGroupOffsetsResponse {
        throttle_time_ms: i32,
        groups: Vec<ShareGroupOffsets>,
    }
    ShareGroupOffsets {
        group_id: String,
        topics: Vec<ShareTopicOffsets>,
        error_code: ErrorCode,
        error_message: Option<String>,
    }
    ShareTopicOffsets {
        name: String,
        topic_id: u128,
        partitions: Vec<SharePartitionOffset>,
    }
    SharePartitionOffset {
        partition_index: i32,
        start_offset: i64 = -1,
        leader_epoch: i32 = -1,
        lag: i64 [1..] = -1,
        error_code: ErrorCode,
        error_message: Option<String>,
    }
    AlterShareGroupOffsetsResponse {
        throttle_time_ms: i32,
        error_code: ErrorCode,
        error_message: Option<String>,
        responses: Vec<AlteredShareTopicResult>,
    }
    AlteredShareTopicResult {
        name: String,
        topic_id: u128,
        partitions: Vec<super::PartitionResult>,
    }
    DeleteShareGroupOffsetsResponse {
        throttle_time_ms: i32,
        error_code: ErrorCode,
        error_message: Option<String>,
        responses: Vec<DeletedShareTopicResult>,
    }
    DeletedShareTopicResult {
        name: String,
        topic_id: u128,
        error_code: ErrorCode,
        error_message: Option<String>,
    }
}
