//! Declares the messages of the services for instances and databases.

use std::collections::BTreeMap;

use super::{FieldMask, Timestamp};

/// The state of an instance, a configuration or a database that can be used.
pub(crate) const READY: i32 = 2;
/// The number of the dialect `POSTGRESQL`.
pub(crate) const GOOGLESQL: i32 = 1;
pub(crate) const POSTGRESQL: i32 = 2;

#[derive(Clone, PartialEq, prost::Message)]
pub(crate) struct InstanceConfig {
    #[prost(string, tag = "1")]
    pub(crate) name: String,
    #[prost(string, tag = "2")]
    pub(crate) display_name: String,
    #[prost(int32, tag = "11")]
    pub(crate) state: i32,
}

#[derive(Clone, PartialEq, prost::Message)]
pub(crate) struct Instance {
    #[prost(string, tag = "1")]
    pub(crate) name: String,
    #[prost(string, tag = "2")]
    pub(crate) config: String,
    #[prost(string, tag = "3")]
    pub(crate) display_name: String,
    #[prost(int32, tag = "5")]
    pub(crate) node_count: i32,
    #[prost(int32, tag = "6")]
    pub(crate) state: i32,
    #[prost(btree_map = "string, string", tag = "7")]
    pub(crate) labels: BTreeMap<String, String>,
    #[prost(int32, tag = "9")]
    pub(crate) processing_units: i32,
    #[prost(message, optional, tag = "11")]
    pub(crate) create_time: Option<Timestamp>,
    #[prost(message, optional, tag = "12")]
    pub(crate) update_time: Option<Timestamp>,
    #[prost(int32, tag = "20")]
    pub(crate) edition: i32,
}

#[derive(Clone, PartialEq, prost::Message)]
pub(crate) struct CreateInstanceRequest {
    #[prost(string, tag = "1")]
    pub(crate) parent: String,
    #[prost(string, tag = "2")]
    pub(crate) instance_id: String,
    #[prost(message, optional, tag = "3")]
    pub(crate) instance: Option<Instance>,
}

#[derive(Clone, PartialEq, prost::Message)]
pub(crate) struct UpdateInstanceRequest {
    #[prost(message, optional, tag = "1")]
    pub(crate) instance: Option<Instance>,
    #[prost(message, optional, tag = "2")]
    pub(crate) field_mask: Option<FieldMask>,
}

/// A `CreateInstanceMetadata` or an `UpdateInstanceMetadata`.
#[derive(Clone, PartialEq, prost::Message)]
pub(crate) struct InstanceMetadata {
    #[prost(message, optional, tag = "1")]
    pub(crate) instance: Option<Instance>,
    #[prost(message, optional, tag = "2")]
    pub(crate) start_time: Option<Timestamp>,
    #[prost(message, optional, tag = "4")]
    pub(crate) end_time: Option<Timestamp>,
}

#[derive(Clone, PartialEq, prost::Message)]
pub(crate) struct Database {
    #[prost(string, tag = "1")]
    pub(crate) name: String,
    #[prost(int32, tag = "2")]
    pub(crate) state: i32,
    #[prost(message, optional, tag = "3")]
    pub(crate) create_time: Option<Timestamp>,
    #[prost(string, tag = "6")]
    pub(crate) version_retention_period: String,
    #[prost(message, optional, tag = "7")]
    pub(crate) earliest_version_time: Option<Timestamp>,
    #[prost(int32, tag = "10")]
    pub(crate) database_dialect: i32,
    #[prost(bool, tag = "11")]
    pub(crate) enable_drop_protection: bool,
}

#[derive(Clone, PartialEq, prost::Message)]
pub(crate) struct CreateDatabaseRequest {
    #[prost(string, tag = "1")]
    pub(crate) parent: String,
    #[prost(string, tag = "2")]
    pub(crate) create_statement: String,
    #[prost(string, repeated, tag = "3")]
    pub(crate) extra_statements: Vec<String>,
    #[prost(bytes = "bytes", optional, tag = "4")]
    pub(crate) encryption_config: Option<bytes::Bytes>,
    #[prost(int32, tag = "5")]
    pub(crate) database_dialect: i32,
}

#[derive(Clone, PartialEq, prost::Message)]
pub(crate) struct UpdateDatabaseRequest {
    #[prost(message, optional, tag = "1")]
    pub(crate) database: Option<Database>,
    #[prost(message, optional, tag = "2")]
    pub(crate) update_mask: Option<FieldMask>,
}

#[derive(Clone, PartialEq, prost::Message)]
pub(crate) struct UpdateDatabaseMetadata {
    #[prost(message, optional, tag = "1")]
    pub(crate) request: Option<UpdateDatabaseRequest>,
}

#[derive(Clone, PartialEq, prost::Message)]
pub(crate) struct UpdateDatabaseDdlRequest {
    #[prost(string, tag = "1")]
    pub(crate) database: String,
    #[prost(string, repeated, tag = "2")]
    pub(crate) statements: Vec<String>,
    #[prost(string, tag = "3")]
    pub(crate) operation_id: String,
}

#[derive(Clone, PartialEq, prost::Message)]
pub(crate) struct UpdateDatabaseDdlMetadata {
    #[prost(string, tag = "1")]
    pub(crate) database: String,
    #[prost(string, repeated, tag = "2")]
    pub(crate) statements: Vec<String>,
    #[prost(message, repeated, tag = "3")]
    pub(crate) commit_timestamps: Vec<Timestamp>,
}

#[derive(Clone, PartialEq, prost::Message)]
pub(crate) struct GetDatabaseDdlResponse {
    #[prost(string, repeated, tag = "1")]
    pub(crate) statements: Vec<String>,
}

#[derive(Clone, PartialEq, prost::Message)]
pub(crate) struct ListDatabaseOperationsRequest {
    #[prost(string, tag = "1")]
    pub(crate) parent: String,
    #[prost(string, tag = "2")]
    pub(crate) filter: String,
    #[prost(int32, tag = "3")]
    pub(crate) page_size: i32,
    #[prost(string, tag = "4")]
    pub(crate) page_token: String,
}
