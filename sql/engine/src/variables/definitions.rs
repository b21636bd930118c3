//! Lists the built-in variables, each with its default and the values that it accepts.

/// The values that a variable accepts.
#[derive(Clone, Copy, Debug, PartialEq)]
pub(crate) enum Domain {
    /// Describes the server, and cannot be set.
    Constant,
    Bool,
    /// A boolean that supports only its default value.
    DefaultBool,
    /// A choice of words. The first list has the supported ones, the second those that only PostgreSQL supports.
    Words(&'static [&'static str], &'static [&'static str]),
    /// A text that supports only its default value.
    DefaultText,
    Text,
    Milliseconds,
    Kilobytes,
    /// A size in units of 8 KiB.
    Pages,
    FloatDigits,
    Encoding,
    DateStyle,
    TimeZone,
    /// A list of namespaces.
    Path,
}

#[derive(Debug)]
pub(crate) struct Definition {
    pub(crate) name: &'static str,
    pub(crate) default: &'static str,
    pub(crate) domain: Domain,
    pub(crate) description: &'static str,
}

/// The variables whose changes are sent to the client.
pub(super) const REPORTED: [&str; 13] = [
    "application_name",
    "client_encoding",
    "DateStyle",
    "default_transaction_read_only",
    "in_hot_standby",
    "integer_datetimes",
    "IntervalStyle",
    "is_superuser",
    "server_encoding",
    "server_version",
    "session_authorization",
    "standard_conforming_strings",
    "TimeZone",
];

/// The variables that last for one transaction, each with the variable that holds its default.
pub(super) const PER_TRANSACTION: [(&str, &str); 3] = [
    ("transaction_deferrable", "default_transaction_deferrable"),
    ("transaction_isolation", "default_transaction_isolation"),
    ("transaction_read_only", "default_transaction_read_only"),
];

const ISOLATION: Domain =
    Domain::Words(&["serializable", "repeatable read", "read committed", "read uncommitted"], &[]);
const SEVERITY: Domain = Domain::Words(
    &["debug5", "debug4", "debug3", "debug2", "debug1", "debug", "log", "notice", "warning", "error"],
    &[],
);
const COMMIT_LEVEL: Domain = Domain::Words(&["local", "remote_write", "remote_apply", "on", "off"], &[]);
const REPLICATION_ROLE: Domain = Domain::Words(&["origin", "replica", "local"], &[]);
const PLAN_CACHE: Domain = Domain::Words(&["auto", "force_generic_plan", "force_custom_plan"], &[]);
const INTERVAL_STYLE: Domain =
    Domain::Words(&["postgres", "postgres_verbose", "sql_standard", "iso_8601"], &[]);

/// Describes the variables that only tune PostgreSQL, and never change a result.
const NO_EFFECT: &str = "Has no effect.";

macro_rules! definitions {
    ($($name:literal = $default:literal, $domain:expr, $description:expr;)*) => {{
        use Domain::*;
        &[$(Definition { name: $name, default: $default, domain: $domain, description: $description },)*]
    }};
}

/// All built-in variables, sorted by name without regard to case.
pub(super) static DEFINITIONS: &[Definition] = definitions! {
    "application_name" = "", Text, "Names the client's program.";
    "array_nulls" = "on", DefaultBool, "Reads NULL in an array as a null value.";
    "bytea_output" = "hex", Words(&["hex", "escape"], &[]), "Selects the text format of bytea.";
    "check_function_bodies" = "on", Bool, "Lets CREATE FUNCTION check the body.";
    "client_encoding" = "UTF8", Encoding, "Names the client's character set.";
    "client_min_messages" = "notice", SEVERITY, "Hides messages of a lower severity.";
    "constraint_exclusion" = "partition", Text, NO_EFFECT;
    "DateStyle" = "ISO, MDY", DateStyle, "Selects the text format of dates.";
    "default_table_access_method" = "heap", DefaultText, "Names the access method of new tables.";
    "default_tablespace" = "", DefaultText, "Names the tablespace of new tables.";
    "default_text_search_config" = "pg_catalog.english", Text, "Selects the configuration of text search.";
    "default_transaction_deferrable" = "off", Bool, NO_EFFECT;
    "default_transaction_isolation" = "read committed", ISOLATION, "Selects the level of new transactions.";
    "default_transaction_read_only" = "off", Bool, "Forbids changes in new transactions.";
    "default_with_oids" = "off", DefaultBool, "Gives rows an OID.";
    "effective_cache_size" = "524288", Pages, NO_EFFECT;
    "enable_bitmapscan" = "on", Bool, NO_EFFECT;
    "enable_hashagg" = "on", Bool, NO_EFFECT;
    "enable_hashjoin" = "on", Bool, "Lets plans join through hash tables.";
    "enable_indexonlyscan" = "on", Bool, "Lets plans take values from the entries of an index.";
    "enable_indexscan" = "on", Bool, "Lets plans read tables through indexes.";
    "enable_material" = "on", Bool, NO_EFFECT;
    "enable_memoize" = "on", Bool, NO_EFFECT;
    "enable_mergejoin" = "on", Bool, NO_EFFECT;
    "enable_nestloop" = "on", Bool, "Lets plans join in nested loops.";
    "enable_partition_pruning" = "on", Bool, NO_EFFECT;
    "enable_seqscan" = "on", Bool, "Lets plans read whole tables.";
    "enable_sort" = "on", Bool, "Lets plans sort where an index has the order.";
    "escape_string_warning" = "on", Bool, NO_EFFECT;
    "extra_float_digits" = "1", FloatDigits, "Selects the shortest exact text for floating-point numbers.";
    "force_parallel_mode" = "off", Text, NO_EFFECT;
    "from_collapse_limit" = "8", Text, NO_EFFECT;
    "geqo" = "on", Bool, NO_EFFECT;
    "geqo_threshold" = "12", Text, NO_EFFECT;
    "hash_mem_multiplier" = "2", Text, NO_EFFECT;
    "holdfast.max_staleness" = "0", Milliseconds, "Lets read-only work miss the commits of this time.";
    "idle_in_transaction_session_timeout" = "0", Milliseconds, "Ends a session that idles in a transaction.";
    "idle_session_timeout" = "0", DefaultText, "Ends a session that idles outside a transaction.";
    "in_hot_standby" = "off", Constant, "Is off, because every node accepts changes.";
    "integer_datetimes" = "on", Constant, "Is on, because times are whole microseconds.";
    "IntervalStyle" = "postgres", INTERVAL_STYLE, "Selects the text format of intervals.";
    "is_superuser" = "off", Constant, "Is on if the session's user may do everything.";
    "jit" = "off", Bool, NO_EFFECT;
    "jit_above_cost" = "100000", Text, NO_EFFECT;
    "join_collapse_limit" = "8", Text, NO_EFFECT;
    "lc_collate" = "C", Constant, "Names the locale that sorts text.";
    "lc_ctype" = "C.UTF-8", Constant, "Names the locale that classifies characters.";
    "lc_messages" = "C", DefaultText, "Names the locale of messages.";
    "lc_monetary" = "C", DefaultText, "Names the locale that formats amounts of money.";
    "lc_numeric" = "C", DefaultText, "Names the locale that formats numbers.";
    "lc_time" = "C", DefaultText, "Names the locale that formats dates.";
    "lock_timeout" = "0", Milliseconds, "Limits the wait for a lock.";
    "maintenance_work_mem" = "65536", Kilobytes, NO_EFFECT;
    "max_connections" = "100", Constant, "Limits the connections to this node.";
    "max_identifier_length" = "63", Constant, "Limits the bytes of a name.";
    "max_index_keys" = "32", Constant, "Limits the columns of an index.";
    "max_parallel_workers_per_gather" = "0", Text, NO_EFFECT;
    "max_prepared_transactions" = "0", Constant, "Is zero, because two-phase commit is not supported.";
    "min_parallel_table_scan_size" = "1024", Pages, NO_EFFECT;
    "parallel_setup_cost" = "1000", Text, NO_EFFECT;
    "parallel_tuple_cost" = "0.1", Text, NO_EFFECT;
    "password_encryption" = "scram-sha-256", Words(&["scram-sha-256"], &["md5"]), "Hashes passwords.";
    "plan_cache_mode" = "auto", PLAN_CACHE, NO_EFFECT;
    "random_page_cost" = "4", Text, NO_EFFECT;
    "role" = "none", Text, "Names the role that replaces the session's user.";
    "row_security" = "on", Bool, "Lets policies hide rows. If it is off, the statement fails instead.";
    "search_path" = "\"$user\", public", Path, "Lists the schemas in which names are searched.";
    "server_encoding" = "UTF8", Constant, "Names the character set of stored text.";
    "server_version" = "15.0", Constant, "Names the version of PostgreSQL that the server follows.";
    "server_version_num" = "150000", Constant, "Gives server_version as a number.";
    "session_authorization" = "", Text, "Names the session's user.";
    "session_replication_role" = "origin", REPLICATION_ROLE, "Skips foreign keys if it is replica.";
    "shared_buffers" = "0", Constant, "Is zero, because SQL has no cache of its own.";
    "standard_conforming_strings" = "on", DefaultBool, "Reads a backslash in a string as itself.";
    "statement_timeout" = "0", Milliseconds, "Limits the duration of a statement.";
    "synchronize_seqscans" = "on", Bool, NO_EFFECT;
    "synchronous_commit" = "on", COMMIT_LEVEL, "Has no effect: every commit is durable.";
    "TimeZone" = "UTC", TimeZone, "Selects the zone in which times are read and shown.";
    "transaction_deferrable" = "off", Bool, NO_EFFECT;
    "transaction_isolation" = "read committed", ISOLATION, "Selects the level of this transaction.";
    "transaction_read_only" = "off", Bool, "Forbids changes in this transaction.";
    "transaction_timeout" = "0", DefaultText, "Limits the duration of a transaction. Dumps of PostgreSQL 17 set it.";
    "wal_level" = "replica", Constant, "Is replica, because the log has no logical decoding.";
    "work_mem" = "4096", Kilobytes, NO_EFFECT;
    "xmloption" = "content", Words(&["content", "document"], &[]), NO_EFFECT;
};

pub(super) fn find_definition(name: &str) -> Option<&'static Definition> {
    DEFINITIONS.iter().find(|definition| definition.name.eq_ignore_ascii_case(name))
}
