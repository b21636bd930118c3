//! Declares the messages of the services for instances and databases.

use protocol_common::messages;

use super::{FieldMask, Timestamp};

/// The state of an instance, a configuration or a database that can be used.
pub(crate) const READY: i32 = 2;
/// The numbers of the dialects.
pub(crate) const GOOGLESQL: i32 = 1;
pub(crate) const POSTGRESQL: i32 = 2;

messages! {
    InstanceConfig { singular string name = 1; singular string display_name = 2; singular int32 state = 11; }
    Instance {
        singular string name = 1;
        singular string config = 2;
        singular string display_name = 3;
        singular int32 node_count = 5;
        singular int32 state = 6;
        singular map labels = 7;
        singular int32 processing_units = 9;
        optional message(Timestamp) create_time = 11;
        optional message(Timestamp) update_time = 12;
        singular int32 edition = 20;
    }
    CreateInstanceRequest {
        singular string parent = 1;
        singular string instance_id = 2;
        optional message(Instance) instance = 3;
    }
    UpdateInstanceRequest {
        optional message(Instance) instance = 1;
        optional message(FieldMask) field_mask = 2;
    }
    /// A `CreateInstanceMetadata` or an `UpdateInstanceMetadata`.
    InstanceMetadata {
        optional message(Instance) instance = 1;
        optional message(Timestamp) start_time = 2;
        optional message(Timestamp) end_time = 4;
    }
    Database {
        singular string name = 1;
        singular int32 state = 2;
        optional message(Timestamp) create_time = 3;
        singular string version_retention_period = 6;
        optional message(Timestamp) earliest_version_time = 7;
        singular int32 database_dialect = 10;
        singular bool enable_drop_protection = 11;
    }
    CreateDatabaseRequest {
        singular string parent = 1;
        singular string create_statement = 2;
        repeated string extra_statements = 3;
        optional shared_bytes encryption_config = 4;
        singular int32 database_dialect = 5;
    }
    UpdateDatabaseRequest {
        optional message(Database) database = 1;
        optional message(FieldMask) update_mask = 2;
    }
    UpdateDatabaseMetadata { optional message(UpdateDatabaseRequest) request = 1; }
    UpdateDatabaseDdlRequest {
        singular string database = 1;
        repeated string statements = 2;
        singular string operation_id = 3;
    }
    UpdateDatabaseDdlMetadata {
        singular string database = 1;
        repeated string statements = 2;
        repeated message(Timestamp) commit_timestamps = 3;
    }
    GetDatabaseDdlResponse { repeated string statements = 1; }
    ListDatabaseOperationsRequest {
        singular string parent = 1;
        singular string filter = 2;
        singular int32 page_size = 3;
        singular string page_token = 4;
    }
}
