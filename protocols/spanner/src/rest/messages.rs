//! Describes the messages for their translation to and from JSON, with the names and numbers of Google's `.proto` files.
//!
//! A request lists all its fields, because other names are refused. A response lists only the fields that Holdfast sends.

use protocol_common::protobuf_json::{
    Described, FieldType, JsonStyle,
    Kind::{
        self, Any, Bool, Bytes, Duration, Enum, FieldMask, Ignored, Int32, Int64, List, ListValue, Map,
        String, Struct, Timestamp, Value,
    },
    MessageType, type_of,
};

/// Declares messages. The fields of a oneof follow a semicolon.
macro_rules! messages {
    ($($name:ident { $($field:ident = $number:literal: $kind:expr),* $(; $($oneof:tt)*)? })*) => {$(
        pub(crate) struct $name;

        impl Described for $name {
            const TYPE: &'static MessageType = &MessageType {
                name: stringify!($name),
                style: JsonStyle::Google,
                fields: fields!(false, $($field = $number: $kind),*),
                oneof: fields!(true, $($($oneof)*)?),
            };
        }
    )*};
}

macro_rules! fields {
    ($in_oneof:literal, $($field:ident = $number:literal: $kind:expr),*) => {
        &[$(FieldType { name: field_name!($field), number: $number, kind: $kind, in_oneof: $in_oneof }),*]
    };
}

macro_rules! field_name {
    (r#type) => {
        "type"
    };
    ($field:ident) => {
        stringify!($field)
    };
}

const fn of<M: Described>() -> Kind {
    Kind::Message(type_of::<M>)
}

const LABELS: Kind = Map(&String);
const STRINGS: Kind = List(&String);
const ROWS: Kind = List(&ListValue);
const TYPES: Kind = Map(&of::<Type>());
const MUTATIONS: Kind = List(&of::<Mutation>());
const STATE: Kind = Enum(&[("STATE_UNSPECIFIED", 0), ("CREATING", 1), ("READY", 2)]);
const DIALECT: Kind =
    Enum(&[("DATABASE_DIALECT_UNSPECIFIED", 0), ("GOOGLE_STANDARD_SQL", 1), ("POSTGRESQL", 2)]);
const EDITION: Kind =
    Enum(&[("EDITION_UNSPECIFIED", 0), ("STANDARD", 1), ("ENTERPRISE", 2), ("ENTERPRISE_PLUS", 3)]);
const QUERY_MODE: Kind =
    Enum(&[("NORMAL", 0), ("PLAN", 1), ("PROFILE", 2), ("WITH_STATS", 3), ("WITH_PLAN_AND_STATS", 4)]);
const ISOLATION_LEVEL: Kind =
    Enum(&[("ISOLATION_LEVEL_UNSPECIFIED", 0), ("SERIALIZABLE", 1), ("REPEATABLE_READ", 2)]);
const READ_LOCK_MODE: Kind =
    Enum(&[("READ_LOCK_MODE_UNSPECIFIED", 0), ("PESSIMISTIC", 1), ("OPTIMISTIC", 2)]);
const LOCK_HINT: Kind =
    Enum(&[("LOCK_HINT_UNSPECIFIED", 0), ("LOCK_HINT_SHARED", 1), ("LOCK_HINT_EXCLUSIVE", 2)]);
const TYPE_ANNOTATION: Kind =
    Enum(&[("TYPE_ANNOTATION_CODE_UNSPECIFIED", 0), ("PG_NUMERIC", 2), ("PG_JSONB", 3), ("PG_OID", 4)]);
#[rustfmt::skip]
const TYPE_CODE: Kind = Enum(&[
    ("TYPE_CODE_UNSPECIFIED", 0), ("BOOL", 1), ("INT64", 2), ("FLOAT64", 3), ("TIMESTAMP", 4), ("DATE", 5), ("STRING", 6),
    ("BYTES", 7), ("ARRAY", 8), ("STRUCT", 9), ("NUMERIC", 10), ("JSON", 11), ("PROTO", 13), ("ENUM", 14), ("FLOAT32", 15),
    ("INTERVAL", 16), ("UUID", 17),
]);
const METADATA: Kind = Any(&[
    type_of::<CreateInstanceMetadata>,
    type_of::<UpdateInstanceMetadata>,
    type_of::<CreateDatabaseMetadata>,
    type_of::<UpdateDatabaseMetadata>,
    type_of::<UpdateDatabaseDdlMetadata>,
]);

messages! {
    // All APIs of Google share these messages.
    Empty {}
    Status { code = 1: Int32, message = 2: String, details = 3: List(&Any(&[type_of::<RetryInfo>, type_of::<ResourceInfo>])) }
    RetryInfo { retry_delay = 1: Duration }
    ResourceInfo { resource_type = 1: String, resource_name = 2: String }
    Operation {
        name = 1: String, metadata = 2: METADATA, done = 3: Bool, error = 4: of::<Status>(),
        response = 5: Any(&[type_of::<Instance>, type_of::<Database>, type_of::<Empty>])
    }
    ListOperationsRequest { filter = 1: String, page_size = 2: Int32, page_token = 3: String, name = 4: String }
    ListOperationsResponse { operations = 1: List(&of::<Operation>()), next_page_token = 2: String }
    NameRequest { name = 1: String }
    ListRequest { parent = 1: String, page_size = 2: Int32, page_token = 3: String, filter = 4: String }

    // Instances.
    InstanceConfig { name = 1: String, display_name = 2: String, state = 11: STATE }
    ListInstanceConfigsResponse { instance_configs = 1: List(&of::<InstanceConfig>()), next_page_token = 2: String }
    Instance {
        name = 1: String, config = 2: String, display_name = 3: String, node_count = 5: Int32, state = 6: STATE,
        labels = 7: LABELS, endpoint_uris = 8: Ignored, processing_units = 9: Int32, instance_type = 10: Ignored,
        create_time = 11: Timestamp, update_time = 12: Timestamp, free_instance_metadata = 13: Ignored,
        autoscaling_config = 17: Ignored, replica_compute_capacity = 19: Ignored, edition = 20: EDITION,
        default_backup_schedule_type = 23: Ignored
    }
    ListInstancesResponse { instances = 1: List(&of::<Instance>()), next_page_token = 2: String }
    CreateInstanceRequest { parent = 1: String, instance_id = 2: String, instance = 3: of::<Instance>() }
    UpdateInstanceRequest { instance = 1: of::<Instance>(), field_mask = 2: FieldMask }
    CreateInstanceMetadata { instance = 1: of::<Instance>(), start_time = 2: Timestamp, end_time = 4: Timestamp }
    UpdateInstanceMetadata { instance = 1: of::<Instance>(), start_time = 2: Timestamp, end_time = 4: Timestamp }

    // Databases.
    Database {
        name = 1: String, state = 2: STATE, create_time = 3: Timestamp, restore_info = 4: Ignored,
        encryption_config = 5: Ignored, version_retention_period = 6: String, earliest_version_time = 7: Timestamp,
        encryption_info = 8: Ignored, default_leader = 9: Ignored, database_dialect = 10: DIALECT,
        enable_drop_protection = 11: Bool, reconciling = 12: Ignored
    }
    EncryptionConfig { kms_key_name = 2: String, kms_key_names = 3: STRINGS }
    ListDatabasesRequest { parent = 1: String, page_size = 3: Int32, page_token = 4: String }
    ListDatabasesResponse { databases = 1: List(&of::<Database>()), next_page_token = 2: String }
    CreateDatabaseRequest {
        parent = 1: String, create_statement = 2: String, extra_statements = 3: STRINGS,
        encryption_config = 4: of::<EncryptionConfig>(), database_dialect = 5: DIALECT, proto_descriptors = 6: Ignored
    }
    CreateDatabaseMetadata { database = 1: String }
    UpdateDatabaseRequest { database = 1: of::<Database>(), update_mask = 2: FieldMask }
    UpdateDatabaseMetadata { request = 1: of::<UpdateDatabaseRequest>() }
    UpdateDatabaseDdlRequest {
        database = 1: String, statements = 2: STRINGS, operation_id = 3: String, proto_descriptors = 4: Ignored,
        throughput_mode = 5: Ignored
    }
    UpdateDatabaseDdlMetadata { database = 1: String, statements = 2: STRINGS, commit_timestamps = 3: List(&Timestamp) }
    GetDatabaseDdlResponse { statements = 1: STRINGS }
    ListDatabaseOperationsRequest { parent = 1: String, filter = 2: String, page_size = 3: Int32, page_token = 4: String }

    // Sessions and transactions.
    Session {
        name = 1: String, labels = 2: LABELS, create_time = 3: Timestamp, approximate_last_use_time = 4: Timestamp,
        creator_role = 5: String, multiplexed = 6: Bool
    }
    CreateSessionRequest { database = 1: String, session = 2: of::<Session>() }
    BatchCreateSessionsRequest { database = 1: String, session_template = 2: of::<Session>(), session_count = 3: Int32 }
    BatchCreateSessionsResponse { session = 1: List(&of::<Session>()) }
    ListSessionsResponse { sessions = 1: List(&of::<Session>()), next_page_token = 2: String }
    TransactionSelector { ; single_use = 1: of::<TransactionOptions>(), id = 2: Bytes, begin = 3: of::<TransactionOptions>() }
    TransactionOptions {
        exclude_txn_from_change_streams = 5: Bool, isolation_level = 6: ISOLATION_LEVEL;
        read_write = 1: of::<ReadWrite>(), read_only = 2: of::<ReadOnly>(), partitioned_dml = 3: of::<Empty>()
    }
    ReadWrite { read_lock_mode = 1: READ_LOCK_MODE, multiplexed_session_previous_transaction_id = 2: Bytes }
    ReadOnly {
        return_read_timestamp = 6: Bool;
        strong = 1: Bool, min_read_timestamp = 2: Timestamp, max_staleness = 3: Duration, read_timestamp = 4: Timestamp,
        exact_staleness = 5: Duration
    }
    Transaction { id = 1: Bytes, read_timestamp = 2: Timestamp, precommit_token = 3: of::<PrecommitToken>() }
    PrecommitToken { precommit_token = 1: Bytes, seq_num = 2: Int32 }
    BeginTransactionRequest {
        session = 1: String, options = 2: of::<TransactionOptions>(), request_options = 3: Ignored,
        mutation_key = 4: Ignored, routing_hint = 5: Ignored
    }
    RollbackRequest { session = 1: String, transaction_id = 2: Bytes }

    // Mutations.
    KeySet { keys = 1: ROWS, ranges = 2: List(&of::<KeyRange>()), all = 3: Bool }
    KeyRange { start_closed = 1: ListValue, start_open = 2: ListValue, end_closed = 3: ListValue, end_open = 4: ListValue }
    Write { table = 1: String, columns = 2: STRINGS, values = 3: ROWS }
    Delete { table = 1: String, key_set = 2: of::<KeySet>() }
    Mutation {
        ; insert = 1: of::<Write>(), update = 2: of::<Write>(), insert_or_update = 3: of::<Write>(), replace = 4: of::<Write>(),
        delete = 5: of::<Delete>()
    }
    CommitRequest {
        session = 1: String, mutations = 4: MUTATIONS, return_commit_stats = 5: Bool, request_options = 6: Ignored,
        max_commit_delay = 8: Ignored, precommit_token = 9: Ignored, routing_hint = 10: Ignored;
        transaction_id = 2: Bytes, single_use_transaction = 3: of::<TransactionOptions>()
    }
    CommitStats { mutation_count = 1: Int64 }
    CommitResponse { commit_timestamp = 1: Timestamp, commit_stats = 2: of::<CommitStats>() }
    MutationGroup { mutations = 1: MUTATIONS }
    BatchWriteRequest {
        session = 1: String, request_options = 3: Ignored, mutation_groups = 4: List(&of::<MutationGroup>()),
        exclude_txn_from_change_streams = 5: Bool
    }
    BatchWriteResponse { indexes = 1: List(&Int32), status = 2: of::<Status>(), commit_timestamp = 3: Timestamp }

    // Statements and reads.
    Type {
        code = 1: TYPE_CODE, array_element_type = 2: of::<Type>(), struct_type = 3: of::<StructType>(),
        type_annotation = 4: TYPE_ANNOTATION, proto_type_fqn = 5: Ignored
    }
    StructType { fields = 1: List(&of::<Field>()) }
    Field { name = 1: String, r#type = 2: of::<Type>() }
    ExecuteSqlRequest {
        session = 1: String, transaction = 2: of::<TransactionSelector>(), sql = 3: String, params = 4: Struct,
        param_types = 5: TYPES, resume_token = 6: Bytes, query_mode = 7: QUERY_MODE, partition_token = 8: Bytes,
        seqno = 9: Int64, query_options = 10: Ignored, request_options = 11: Ignored, directed_read_options = 15: Ignored,
        data_boost_enabled = 16: Ignored, last_statement = 17: Ignored, routing_hint = 18: Ignored
    }
    Statement { sql = 1: String, params = 2: Struct, param_types = 3: TYPES }
    ExecuteBatchDmlRequest {
        session = 1: String, transaction = 2: of::<TransactionSelector>(), statements = 3: List(&of::<Statement>()),
        seqno = 4: Int64, request_options = 5: Ignored, last_statements = 6: Ignored
    }
    ExecuteBatchDmlResponse {
        result_sets = 1: List(&of::<ResultSet>()), status = 2: of::<Status>(), precommit_token = 3: of::<PrecommitToken>()
    }
    ReadRequest {
        session = 1: String, transaction = 2: of::<TransactionSelector>(), table = 3: String, index = 4: String,
        columns = 5: STRINGS, key_set = 6: of::<KeySet>(), limit = 8: Int64, resume_token = 9: Bytes,
        partition_token = 10: Bytes, request_options = 11: Ignored, directed_read_options = 14: Ignored,
        data_boost_enabled = 15: Ignored, order_by = 16: Ignored, lock_hint = 17: LOCK_HINT, routing_hint = 18: Ignored
    }
    ResultSetMetadata {
        row_type = 1: of::<StructType>(), transaction = 2: of::<Transaction>(), undeclared_parameters = 3: of::<StructType>()
    }
    PlanNode { display_name = 3: String }
    QueryPlan { plan_nodes = 1: List(&of::<PlanNode>()) }
    ResultSetStats {
        query_plan = 1: of::<QueryPlan>(), query_stats = 2: Struct, row_count_exact = 3: Int64, row_count_lower_bound = 4: Int64
    }
    ResultSet {
        metadata = 1: of::<ResultSetMetadata>(), rows = 2: ROWS, stats = 3: of::<ResultSetStats>(),
        precommit_token = 5: of::<PrecommitToken>()
    }
    PartialResultSet {
        metadata = 1: of::<ResultSetMetadata>(), values = 2: List(&Value), chunked_value = 3: Bool, resume_token = 4: Bytes,
        stats = 5: of::<ResultSetStats>(), precommit_token = 8: of::<PrecommitToken>(), last = 9: Bool
    }
    PartitionOptions { partition_size_bytes = 1: Int64, max_partitions = 2: Int64 }
    PartitionQueryRequest {
        session = 1: String, transaction = 2: of::<TransactionSelector>(), sql = 3: String, params = 4: Struct,
        param_types = 5: TYPES, partition_options = 6: of::<PartitionOptions>()
    }
    PartitionReadRequest {
        session = 1: String, transaction = 2: of::<TransactionSelector>(), table = 3: String, index = 4: String,
        columns = 5: STRINGS, key_set = 6: of::<KeySet>(), partition_options = 9: of::<PartitionOptions>()
    }
    Partition { partition_token = 1: Bytes }
    PartitionResponse { partitions = 1: List(&of::<Partition>()), transaction = 2: of::<Transaction>() }
}
