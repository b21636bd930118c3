//! Declares the messages of the service for sessions, transactions and rows.

use std::collections::BTreeMap;

use bytes::Bytes;

use super::{RpcStatus, Timestamp};

#[derive(Clone, PartialEq, prost::Message)]
pub(crate) struct Session {
    #[prost(string, tag = "1")]
    pub(crate) name: String,
    #[prost(btree_map = "string, string", tag = "2")]
    pub(crate) labels: BTreeMap<String, String>,
    #[prost(message, optional, tag = "3")]
    pub(crate) create_time: Option<Timestamp>,
    #[prost(message, optional, tag = "4")]
    pub(crate) approximate_last_use_time: Option<Timestamp>,
    #[prost(string, tag = "5")]
    pub(crate) creator_role: String,
    #[prost(bool, tag = "6")]
    pub(crate) multiplexed: bool,
}

/// A `CreateSessionRequest` or a `BatchCreateSessionsRequest`.
#[derive(Clone, PartialEq, prost::Message)]
pub(crate) struct CreateSessionsRequest {
    #[prost(string, tag = "1")]
    pub(crate) database: String,
    #[prost(message, optional, tag = "2")]
    pub(crate) session: Option<Session>,
    #[prost(int32, tag = "3")]
    pub(crate) session_count: i32,
}

#[derive(Clone, PartialEq, prost::Message)]
pub(crate) struct TransactionSelector {
    #[prost(message, optional, tag = "1")]
    pub(crate) single_use: Option<TransactionOptions>,
    #[prost(bytes = "bytes", optional, tag = "2")]
    pub(crate) id: Option<Bytes>,
    #[prost(message, optional, tag = "3")]
    pub(crate) begin: Option<TransactionOptions>,
}

#[derive(Clone, PartialEq, prost::Message)]
pub(crate) struct TransactionOptions {
    #[prost(message, optional, tag = "1")]
    pub(crate) read_write: Option<ReadWrite>,
    #[prost(message, optional, tag = "2")]
    pub(crate) read_only: Option<ReadOnly>,
    #[prost(bytes = "bytes", optional, tag = "3")]
    pub(crate) partitioned_dml: Option<Bytes>,
    #[prost(int32, tag = "6")]
    pub(crate) isolation_level: i32,
}

#[derive(Clone, PartialEq, prost::Message)]
pub(crate) struct ReadWrite {
    #[prost(int32, tag = "1")]
    pub(crate) read_lock_mode: i32,
    #[prost(bytes = "bytes", tag = "2")]
    pub(crate) multiplexed_session_previous_transaction_id: Bytes,
}

#[derive(Clone, PartialEq, prost::Message)]
pub(crate) struct ReadOnly {
    #[prost(message, optional, tag = "2")]
    pub(crate) min_read_timestamp: Option<Timestamp>,
    #[prost(message, optional, tag = "3")]
    pub(crate) max_staleness: Option<Timestamp>,
    #[prost(message, optional, tag = "4")]
    pub(crate) read_timestamp: Option<Timestamp>,
    #[prost(message, optional, tag = "5")]
    pub(crate) exact_staleness: Option<Timestamp>,
    #[prost(bool, tag = "6")]
    pub(crate) return_read_timestamp: bool,
}

#[derive(Clone, PartialEq, prost::Message)]
pub(crate) struct Transaction {
    #[prost(bytes = "bytes", tag = "1")]
    pub(crate) id: Bytes,
    #[prost(message, optional, tag = "2")]
    pub(crate) read_timestamp: Option<Timestamp>,
    #[prost(message, optional, tag = "3")]
    pub(crate) precommit_token: Option<PrecommitToken>,
}

/// A `MultiplexedSessionPrecommitToken`.
#[derive(Clone, PartialEq, prost::Message)]
pub(crate) struct PrecommitToken {
    #[prost(bytes = "bytes", tag = "1")]
    pub(crate) precommit_token: Bytes,
    #[prost(int32, tag = "2")]
    pub(crate) seq_num: i32,
}

#[derive(Clone, PartialEq, prost::Message)]
pub(crate) struct BeginTransactionRequest {
    #[prost(string, tag = "1")]
    pub(crate) session: String,
    #[prost(message, optional, tag = "2")]
    pub(crate) options: Option<TransactionOptions>,
}

#[derive(Clone, PartialEq, prost::Message)]
pub(crate) struct CommitRequest {
    #[prost(string, tag = "1")]
    pub(crate) session: String,
    #[prost(bytes = "bytes", optional, tag = "2")]
    pub(crate) transaction_id: Option<Bytes>,
    #[prost(message, optional, tag = "3")]
    pub(crate) single_use_transaction: Option<TransactionOptions>,
    #[prost(bool, tag = "5")]
    pub(crate) return_commit_stats: bool,
}

#[derive(Clone, PartialEq, prost::Message)]
pub(crate) struct CommitResponse {
    #[prost(message, optional, tag = "1")]
    pub(crate) commit_timestamp: Option<Timestamp>,
    #[prost(message, optional, tag = "2")]
    pub(crate) commit_stats: Option<CommitStats>,
}

#[derive(Clone, PartialEq, prost::Message)]
pub(crate) struct CommitStats {
    #[prost(int64, tag = "1")]
    pub(crate) mutation_count: i64,
}

#[derive(Clone, PartialEq, prost::Message)]
pub(crate) struct RollbackRequest {
    #[prost(string, tag = "1")]
    pub(crate) session: String,
    #[prost(bytes = "bytes", tag = "2")]
    pub(crate) transaction_id: Bytes,
}

#[derive(Clone, PartialEq, prost::Message)]
pub(crate) struct ExecuteSqlRequest {
    #[prost(string, tag = "1")]
    pub(crate) session: String,
    #[prost(message, optional, tag = "2")]
    pub(crate) transaction: Option<TransactionSelector>,
    #[prost(bytes = "bytes", tag = "6")]
    pub(crate) resume_token: Bytes,
    #[prost(int32, tag = "7")]
    pub(crate) query_mode: i32,
    #[prost(bytes = "bytes", tag = "8")]
    pub(crate) partition_token: Bytes,
    #[prost(int64, tag = "9")]
    pub(crate) seqno: i64,
    #[prost(bytes = "bytes", optional, tag = "15")]
    pub(crate) directed_read_options: Option<Bytes>,
}

#[derive(Clone, PartialEq, prost::Message)]
pub(crate) struct ExecuteBatchDmlRequest {
    #[prost(string, tag = "1")]
    pub(crate) session: String,
    #[prost(message, optional, tag = "2")]
    pub(crate) transaction: Option<TransactionSelector>,
    #[prost(int64, tag = "4")]
    pub(crate) seqno: i64,
}

#[derive(Clone, PartialEq, prost::Message)]
pub(crate) struct ReadRequest {
    #[prost(string, tag = "1")]
    pub(crate) session: String,
    #[prost(message, optional, tag = "2")]
    pub(crate) transaction: Option<TransactionSelector>,
    #[prost(string, tag = "3")]
    pub(crate) table: String,
    #[prost(string, tag = "4")]
    pub(crate) index: String,
    #[prost(string, repeated, tag = "5")]
    pub(crate) columns: Vec<String>,
    #[prost(int64, tag = "8")]
    pub(crate) limit: i64,
    #[prost(bytes = "bytes", tag = "9")]
    pub(crate) resume_token: Bytes,
    #[prost(bytes = "bytes", tag = "10")]
    pub(crate) partition_token: Bytes,
    #[prost(bytes = "bytes", optional, tag = "14")]
    pub(crate) directed_read_options: Option<Bytes>,
    #[prost(int32, tag = "17")]
    pub(crate) lock_hint: i32,
}

#[derive(Clone, PartialEq, prost::Message)]
pub(crate) struct Type {
    #[prost(int32, tag = "1")]
    pub(crate) code: i32,
    #[prost(message, optional, boxed, tag = "2")]
    pub(crate) array_element_type: Option<Box<Type>>,
    #[prost(message, optional, tag = "3")]
    pub(crate) struct_type: Option<StructType>,
    #[prost(int32, tag = "4")]
    pub(crate) type_annotation: i32,
}

#[derive(Clone, PartialEq, prost::Message)]
pub(crate) struct StructType {
    #[prost(message, repeated, tag = "1")]
    pub(crate) fields: Vec<StructField>,
}

#[derive(Clone, PartialEq, prost::Message)]
pub(crate) struct StructField {
    #[prost(string, tag = "1")]
    pub(crate) name: String,
    #[prost(message, optional, tag = "2")]
    pub(crate) field_type: Option<Type>,
}

#[derive(Clone, PartialEq, prost::Message)]
pub(crate) struct ResultSetMetadata {
    #[prost(message, optional, tag = "1")]
    pub(crate) row_type: Option<StructType>,
    #[prost(message, optional, tag = "2")]
    pub(crate) transaction: Option<Transaction>,
    #[prost(message, optional, tag = "3")]
    pub(crate) undeclared_parameters: Option<StructType>,
}

#[derive(Clone, PartialEq, prost::Message)]
pub(crate) struct QueryPlan {
    #[prost(message, repeated, tag = "1")]
    pub(crate) plan_nodes: Vec<PlanNode>,
}

#[derive(Clone, PartialEq, prost::Message)]
pub(crate) struct PlanNode {
    #[prost(string, tag = "3")]
    pub(crate) display_name: String,
}

#[derive(Clone, PartialEq, prost::Message)]
pub(crate) struct ResultSetStats {
    #[prost(message, optional, tag = "1")]
    pub(crate) query_plan: Option<QueryPlan>,
    #[prost(bytes = "bytes", optional, tag = "2")]
    pub(crate) query_stats: Option<Bytes>,
    #[prost(int64, optional, tag = "3")]
    pub(crate) row_count_exact: Option<i64>,
    #[prost(int64, optional, tag = "4")]
    pub(crate) row_count_lower_bound: Option<i64>,
}

#[derive(Clone, PartialEq, prost::Message)]
pub(crate) struct PartitionOptions {
    #[prost(int64, tag = "1")]
    pub(crate) partition_size_bytes: i64,
    #[prost(int64, tag = "2")]
    pub(crate) max_partitions: i64,
}

/// A `Partition`.
#[derive(Clone, PartialEq, prost::Message)]
pub(crate) struct PartitionToken {
    #[prost(bytes = "bytes", tag = "1")]
    pub(crate) partition_token: Bytes,
}

#[derive(Clone, PartialEq, prost::Message)]
pub(crate) struct PartitionResponse {
    #[prost(message, repeated, tag = "1")]
    pub(crate) partitions: Vec<PartitionToken>,
    #[prost(message, optional, tag = "2")]
    pub(crate) transaction: Option<Transaction>,
}

#[derive(Clone, PartialEq, prost::Message)]
pub(crate) struct BatchWriteResponse {
    #[prost(int32, repeated, tag = "1")]
    pub(crate) indexes: Vec<i32>,
    #[prost(message, optional, tag = "2")]
    pub(crate) status: Option<RpcStatus>,
    #[prost(message, optional, tag = "3")]
    pub(crate) commit_timestamp: Option<Timestamp>,
}
