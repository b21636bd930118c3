//! Messages of the tools for operators: disks, producers, transactions, the quorum, leaders and reassignments.

use crate::errors::ErrorCode;

requests! {
    TopicPartitions {
        name: String,
        partitions: Vec<i32>,
    }
    DescribeLogDirsRequest {
        topics: Option<Vec<TopicPartitions>>,
    }
    DescribeProducersRequest {
        topics: Vec<TopicPartitions>,
    }
    ListTransactionsRequest {
        state_filters: Vec<String>,
        producer_id_filters: Vec<i64>,
        duration_filter: i64 [1..] = -1,
        transactional_id_pattern: Option<String> [2..],
    }
    DescribeTransactionsRequest {
        transactional_ids: Vec<String>,
    }
    WriteTxnMarkersRequest {
        markers: Vec<WritableTxnMarker>,
    }
    WritableTxnMarker {
        producer_id: i64,
        producer_epoch: i16,
        is_committed: bool,
        topics: Vec<TopicPartitions>,
        coordinator_epoch: i32,
        transaction_version: i8 [2..],
    }
    DescribeQuorumRequest {
        topics: Vec<QuorumTopic>,
    }
    QuorumTopic {
        name: String,
        partitions: Vec<QuorumPartition>,
    }
    QuorumPartition {
        partition_index: i32,
    }
    ElectLeadersRequest {
        election_type: i8 [1..],
        topic_partitions: Option<Vec<TopicPartitions>>,
        timeout_ms: i32,
    }
    AlterPartitionReassignmentsRequest {
        timeout_ms: i32,
        allow_replication_factor_change: bool [1..] = true,
        topics: Vec<ReassignableTopic>,
    }
    ReassignableTopic {
        name: String,
        partitions: Vec<ReassignablePartition>,
    }
    ReassignablePartition {
        partition_index: i32,
        replicas: Option<Vec<i32>>,
    }
    ListPartitionReassignmentsRequest {
        timeout_ms: i32,
        topics: Option<Vec<TopicPartitions>>,
    }
    ListConfigResourcesRequest {
        resource_types: Vec<i8> [1..],
    }
}

responses! {
    DescribeLogDirsResponse {
        throttle_time_ms: i32,
        error_code: ErrorCode [3..],
        results: Vec<DescribeLogDirsResult>,
    }
    DescribeLogDirsResult {
        error_code: ErrorCode,
        log_dir: String,
        topics: Vec<DescribeLogDirsTopic>,
        total_bytes: i64 [4..],
        usable_bytes: i64 [4..],
        is_cordoned: bool [5..],
    }
    DescribeLogDirsTopic {
        name: String,
        partitions: Vec<DescribeLogDirsPartition>,
    }
    DescribeLogDirsPartition {
        partition_index: i32,
        partition_size: i64,
        offset_lag: i64,
        is_future_key: bool,
    }
    DescribeProducersResponse {
        throttle_time_ms: i32,
        topics: Vec<TopicProducers>,
    }
    TopicProducers {
        name: String,
        partitions: Vec<PartitionProducers>,
    }
    PartitionProducers {
        partition_index: i32,
        error_code: ErrorCode,
        error_message: Option<String>,
        active_producers: Vec<ActiveProducer>,
    }
    ActiveProducer {
        producer_id: i64,
        producer_epoch: i32,
        last_sequence: i32,
        last_timestamp: i64,
        coordinator_epoch: i32,
        current_txn_start_offset: i64,
    }
    ListTransactionsResponse {
        throttle_time_ms: i32,
        error_code: ErrorCode,
        unknown_state_filters: Vec<String>,
        transaction_states: Vec<ListedTransaction>,
    }
    ListedTransaction {
        transactional_id: String,
        producer_id: i64,
        transaction_state: String,
    }
    DescribeTransactionsResponse {
        throttle_time_ms: i32,
        transaction_states: Vec<DescribedTransaction>,
    }
    DescribedTransaction {
        error_code: ErrorCode,
        transactional_id: String,
        transaction_state: String,
        transaction_timeout_ms: i32,
        transaction_start_time_ms: i64,
        producer_id: i64,
        producer_epoch: i16,
        topics: Vec<TransactionTopic>,
    }
    TransactionTopic {
        topic: String,
        partitions: Vec<i32>,
    }
    WriteTxnMarkersResponse {
        markers: Vec<WritableTxnMarkerResult>,
    }
    WritableTxnMarkerResult {
        producer_id: i64,
        topics: Vec<super::TransactionTopicResult>,
    }
    DescribeQuorumResponse {
        error_code: ErrorCode,
        error_message: Option<String> [2..],
        topics: Vec<DescribedQuorumTopic>,
        nodes: Vec<QuorumNode> [2..],
    }
    DescribedQuorumTopic {
        name: String,
        partitions: Vec<DescribedQuorum>,
    }
    DescribedQuorum {
        partition_index: i32,
        error_code: ErrorCode,
        error_message: Option<String> [2..],
        leader_id: i32,
        leader_epoch: i32,
        high_watermark: i64,
        current_voters: Vec<QuorumReplica>,
        observers: Vec<QuorumReplica>,
    }
    QuorumReplica {
        replica_id: i32,
        replica_directory_id: u128 [2..],
        log_end_offset: i64,
        last_fetch_timestamp: i64 [1..] = -1,
        last_caught_up_timestamp: i64 [1..] = -1,
    }
    QuorumNode {
        node_id: i32,
        listeners: Vec<QuorumListener>,
    }
    QuorumListener {
        name: String,
        host: String,
        port: u16,
    }
    ElectLeadersResponse {
        throttle_time_ms: i32,
        error_code: ErrorCode [1..],
        results: Vec<TopicResults>,
    }
    TopicResults {
        name: String,
        partitions: Vec<PartitionResult>,
    }
    PartitionResult {
        partition_index: i32,
        error_code: ErrorCode,
        error_message: Option<String>,
    }
    AlterPartitionReassignmentsResponse {
        throttle_time_ms: i32,
        allow_replication_factor_change: bool [1..],
        error_code: ErrorCode,
        error_message: Option<String>,
        responses: Vec<TopicResults>,
    }
    ListPartitionReassignmentsResponse {
        throttle_time_ms: i32,
        error_code: ErrorCode,
        error_message: Option<String>,
        topics: Vec<OngoingTopicReassignment>,
    }
    OngoingTopicReassignment {
        name: String,
        partitions: Vec<OngoingPartitionReassignment>,
    }
    OngoingPartitionReassignment {
        partition_index: i32,
        replicas: Vec<i32>,
        adding_replicas: Vec<i32>,
        removing_replicas: Vec<i32>,
    }
    ListConfigResourcesResponse {
        throttle_time_ms: i32,
        error_code: ErrorCode,
        config_resources: Vec<ConfigResource>,
    }
    ConfigResource {
        resource_name: String,
        resource_type: i8 [1..],
    }
}
