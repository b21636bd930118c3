//! Declares the messages of the service for sessions, transactions and rows.

use protocol_common::messages;

use super::{RpcStatus, Timestamp};

messages! {
    Session {
        singular string name = 1;
        singular map labels = 2;
        optional message(Timestamp) create_time = 3;
        optional message(Timestamp) approximate_last_use_time = 4;
        singular string creator_role = 5;
        singular bool multiplexed = 6;
    }
    /// A `CreateSessionRequest` or a `BatchCreateSessionsRequest`.
    CreateSessionsRequest {
        singular string database = 1;
        optional message(Session) session = 2;
        singular int32 session_count = 3;
    }
    TransactionSelector {
        optional message(TransactionOptions) single_use = 1;
        optional shared_bytes id = 2;
        optional message(TransactionOptions) begin = 3;
    }
    TransactionOptions {
        optional message(ReadWrite) read_write = 1;
        optional message(ReadOnly) read_only = 2;
        optional shared_bytes partitioned_dml = 3;
        singular int32 isolation_level = 6;
    }
    ReadWrite {
        singular int32 read_lock_mode = 1;
        singular shared_bytes multiplexed_session_previous_transaction_id = 2;
    }
    ReadOnly {
        optional message(Timestamp) min_read_timestamp = 2;
        optional message(Timestamp) max_staleness = 3;
        optional message(Timestamp) read_timestamp = 4;
        optional message(Timestamp) exact_staleness = 5;
        singular bool return_read_timestamp = 6;
    }
    Transaction {
        singular shared_bytes id = 1;
        optional message(Timestamp) read_timestamp = 2;
        optional message(PrecommitToken) precommit_token = 3;
    }
    /// A `MultiplexedSessionPrecommitToken`.
    PrecommitToken { singular shared_bytes precommit_token = 1; singular int32 seq_num = 2; }
    BeginTransactionRequest { singular string session = 1; optional message(TransactionOptions) options = 2; }
    CommitRequest {
        singular string session = 1;
        optional shared_bytes transaction_id = 2;
        optional message(TransactionOptions) single_use_transaction = 3;
        singular bool return_commit_stats = 5;
    }
    CommitResponse {
        optional message(Timestamp) commit_timestamp = 1;
        optional message(CommitStats) commit_stats = 2;
    }
    CommitStats { singular int64 mutation_count = 1; }
    RollbackRequest { singular string session = 1; singular shared_bytes transaction_id = 2; }
    ExecuteSqlRequest {
        singular string session = 1;
        optional message(TransactionSelector) transaction = 2;
        singular shared_bytes resume_token = 6;
        singular int32 query_mode = 7;
        singular shared_bytes partition_token = 8;
        singular int64 seqno = 9;
        optional shared_bytes directed_read_options = 15;
    }
    ExecuteBatchDmlRequest {
        singular string session = 1;
        optional message(TransactionSelector) transaction = 2;
        singular int64 seqno = 4;
    }
    ReadRequest {
        singular string session = 1;
        optional message(TransactionSelector) transaction = 2;
        singular string table = 3;
        singular string index = 4;
        repeated string columns = 5;
        singular int64 limit = 8;
        singular shared_bytes resume_token = 9;
        singular shared_bytes partition_token = 10;
        optional shared_bytes directed_read_options = 14;
        singular int32 lock_hint = 17;
    }
    Type {
        singular int32 code = 1;
        optional message(Box<Type>) array_element_type = 2;
        optional message(StructType) struct_type = 3;
        singular int32 type_annotation = 4;
    }
    StructType { repeated message(StructField) fields = 1; }
    StructField { singular string name = 1; optional message(Type) field_type = 2; }
    ResultSetMetadata {
        optional message(StructType) row_type = 1;
        optional message(Transaction) transaction = 2;
        optional message(StructType) undeclared_parameters = 3;
    }
    QueryPlan { repeated message(PlanNode) plan_nodes = 1; }
    PlanNode { singular string display_name = 3; }
    ResultSetStats {
        optional message(QueryPlan) query_plan = 1;
        optional shared_bytes query_stats = 2;
        optional int64 row_count_exact = 3;
        optional int64 row_count_lower_bound = 4;
    }
    PartitionOptions { singular int64 partition_size_bytes = 1; singular int64 max_partitions = 2; }
    /// A `Partition`.
    PartitionToken { singular shared_bytes partition_token = 1; }
    PartitionResponse {
        repeated message(PartitionToken) partitions = 1;
        optional message(Transaction) transaction = 2;
    }
    BatchWriteResponse {
        repeated int32 indexes = 1;
        optional message(RpcStatus) status = 2;
        optional message(Timestamp) commit_timestamp = 3;
    }
}
