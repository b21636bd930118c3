//! The schema of one database: its namespaces, tables, views, indexes, sequences, types and functions.
//!
//! A [`DatabaseSchema`] is an immutable copy of the definitions at one version. A schema change copies it, replaces
//! some definitions, and stores those in its transaction (`schema_store.rs`). SQL calls a namespace a "schema".

mod functions;
mod partitions;
mod policies;
mod triggers;
mod user_types;

use std::{collections::BTreeMap, sync::Arc};

use serde::{Deserialize, Serialize};
use sql_functions::Collation;
use sql_syntax::ast::{self, QualifiedName};
use sql_types::{Datum, SqlError, SqlResult, SqlState, SqlType};

pub(crate) use self::{functions::*, partitions::*, policies::*, triggers::*, user_types::*};
pub(crate) use crate::type_oids::{OID_COUNT, PG_TEMP, definition_of, row_type_of};
use crate::{
    access::{Access, DefaultGrants},
    stored_expression::StoredExpression,
};

/// OID of the namespace `pg_catalog`, as in PostgreSQL.
pub(crate) const PG_CATALOG: u32 = 11;
/// OID of the namespace `information_schema`.
pub(crate) const INFORMATION_SCHEMA: u32 = 13_000;
/// OID of the namespace of the tables that stand for topics. The catalog lists neither it nor them.
pub(crate) const TOPICS: u32 = 12_999;
/// OID of the namespace of the table `etcd.kv`. The catalog lists neither.
pub(crate) const ETCD: u32 = 12_998;
/// Name of the namespace [`ETCD`].
const ETCD_NAME: &str = "etcd";
/// OID of the namespace `INFORMATION_SCHEMA` of GoogleSQL.
pub(crate) const GOOGLESQL_INFORMATION_SCHEMA: u32 = 12_997;
/// OID of the views that clients of Spanner see in `information_schema`, in the dialect of PostgreSQL. No name resolves to it.
pub(crate) const SPANNER_INFORMATION_SCHEMA: u32 = 12_996;
/// OID of the namespace `public` of a new database, as in PostgreSQL.
pub(crate) const PUBLIC: u32 = 2200;
/// First OID of objects that users create, as in PostgreSQL.
pub(crate) const FIRST_USER_OID: u32 = 16_384;

/// Name of the namespace [`PG_TEMP`] in the catalog.
pub(crate) const PG_TEMP_NAME: &str = "pg_temp_1";

pub(crate) fn names_temporary_namespace(name: &str) -> bool {
    matches!(name, ast::TEMPORARY_NAMESPACE | PG_TEMP_NAME)
}

pub(crate) fn is_temporary(oid: u32) -> bool {
    oid >= PG_TEMP
}

/// Identifies the keys of one table, index or sequence. Truncating or rewriting a table gives it a new one.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub(crate) struct StorageId {
    pub(crate) database: u32,
    /// The OID of the table or the sequence. An index has that of its table, so that their keys are neighbors.
    pub(crate) owner: u32,
    /// A random number, so that the id is never used again, even after a rollback.
    pub(crate) number: u64,
}

#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub(crate) struct Database {
    pub(crate) oid: u32,
    pub(crate) name: String,
    /// `true` if the dialect is GoogleSQL. Names then match without their case.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub(crate) is_googlesql: bool,
    /// `true` after `LC_CTYPE 'C'`.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub(crate) has_c_locale: bool,
    /// The first value of some variables in each session, by their names.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub(crate) defaults: BTreeMap<String, String>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) comment: Option<String>,
    #[serde(default, skip_serializing_if = "Access::is_default")]
    pub(crate) access: Access,
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub(crate) default_grants: Vec<DefaultGrants>,
}

#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub(crate) struct Namespace {
    pub(crate) oid: u32,
    pub(crate) name: String,
    pub(crate) comment: Option<String>,
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub(crate) extensions: Vec<Extension>,
    /// The [stored name](sql_functions::Collation::name) of each collation that a user has created, by its name.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub(crate) collations: BTreeMap<String, String>,
    /// The options of Spanner's `ALTER DATABASE`. Only the namespace [`PUBLIC`] has them.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub(crate) database_options: BTreeMap<String, String>,
    #[serde(default, skip_serializing_if = "Access::is_default")]
    pub(crate) access: Access,
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub(crate) default_grants: Vec<DefaultGrants>,
}

/// The option of a database that makes new sequences bit-reversed.
pub(crate) const DEFAULT_SEQUENCE_KIND: &str = "default_sequence_kind";

/// Returns the type of an option of Spanner's `ALTER DATABASE`, if it is accepted. Only `default_sequence_kind` has an effect.
pub(crate) fn database_option_type(name: &str) -> Option<SqlType> {
    match name {
        DEFAULT_SEQUENCE_KIND | "default_leader" | "optimizer_statistics_package" => Some(SqlType::TEXT),
        "optimizer_version" => Some(SqlType::INT8),
        "enable_key_visualizer" => Some(SqlType::BOOL),
        _ => None,
    }
}

/// Records that `CREATE EXTENSION` has named one of the [`EXTENSIONS`]. Their functions are built in, and work without it.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub(crate) struct Extension {
    pub(crate) oid: u32,
    pub(crate) name: String,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) comment: Option<String>,
}

/// The name, the version and the comment of each built-in extension.
pub(crate) const EXTENSIONS: [(&str, &str, &str); 8] = [
    ("btree_gin", "1.3", "support for indexing common datatypes in GIN"),
    ("btree_gist", "1.7", "support for indexing common datatypes in GiST"),
    ("citext", "1.6", "data type for case-insensitive character strings"),
    ("ltree", "1.2", "data type for hierarchical tree-like structures"),
    ("pg_trgm", "1.6", "text similarity measurement and index searching based on trigrams"),
    ("pgcrypto", "1.3", "cryptographic functions"),
    ("uuid-ossp", "1.1", "generate universally unique identifiers (UUIDs)"),
    ("vector", "0.6.2", "vector data type and ivfflat and hnsw access methods"),
];

pub(crate) fn find_extension(name: &str) -> Option<(&'static str, &'static str, &'static str)> {
    EXTENSIONS.into_iter().find(|(own, ..)| *own == name)
}

/// A table or a view.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub(crate) struct Table {
    pub(crate) oid: u32,
    pub(crate) namespace: u32,
    pub(crate) name: String,
    pub(crate) storage: StorageId,
    /// All columns, also dropped ones. A row has one value for each, and other definitions name them by position.
    pub(crate) columns: Vec<Column>,
    /// The positions of the first columns in the order in which users see them, unless that is the order of `columns`.
    /// A partition has the positions of its parent, but keeps the order with which it was created.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub(crate) column_order: Vec<usize>,
    /// All indexes, also those of the primary key and of unique constraints.
    pub(crate) indexes: Vec<Index>,
    pub(crate) checks: Vec<Check>,
    pub(crate) foreign_keys: Vec<ForeignKey>,
    /// In the order of their names, in which they fire.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub(crate) triggers: Vec<Trigger>,
    /// `true` after `DISABLE TRIGGER ALL`. Changes of this table then cause no checks and no actions of foreign keys.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub(crate) has_disabled_triggers: bool,
    /// The query of a view. Unless it is materialized, a view has no rows, indexes or constraints.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) query: Option<StoredExpression>,
    /// Set for a materialized view. It is `false` while the view has no data, and cannot be read.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) is_populated: Option<bool>,
    #[serde(default, skip_serializing_if = "RowSecurity::is_default")]
    pub(crate) row_security: RowSecurity,
    /// Set for a partitioned table, which has no rows of its own.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) partitioning: Option<Partitioning>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) partition_of: Option<Parentage>,
    /// The positions of the columns that `UPDATE` can set, if the rows of a view can be changed. Only the catalog shows them.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) updatable_columns: Option<Vec<usize>>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) on_commit: Option<CommitAction>,
    /// `true` if the readers of this view also need privileges on what it reads.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub(crate) is_invoker: bool,
    /// `true` if the conditions of this view's readers must not see the rows that it hides.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub(crate) is_barrier: bool,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) row_deletion: Option<RowDeletionPolicy>,
    /// Set if the rows are the records of a change stream. No statement of a client can name such a table.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) change_stream: Option<ChangeStream>,
    /// The OIDs of the change streams that watch this table.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub(crate) watchers: Vec<u32>,
    pub(crate) comment: Option<String>,
    #[serde(default, skip_serializing_if = "Access::is_default")]
    pub(crate) access: Access,
}

fn live_in_order<'t>(
    columns: &'t [Column],
    order: &'t [usize],
) -> impl Iterator<Item = (usize, &'t Column)> + Clone {
    assert!(order.len() <= columns.len());
    let positions = order.iter().copied().chain(order.len()..columns.len());
    positions.map(|position| (position, &columns[position])).filter(|(_, column)| !column.is_dropped)
}

/// The definition of a change stream of Spanner.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub(crate) struct ChangeStream {
    /// The OID of each watched table, with the positions of its watched columns unless all are. `None` stands for `FOR ALL`.
    pub(crate) tables: Option<BTreeMap<u32, Option<Vec<usize>>>>,
    /// The options that the user has set, by their names.
    pub(crate) options: BTreeMap<String, String>,
    /// Microseconds since 2000.
    pub(crate) created_at: i64,
}

/// Lets a row expire this number of days after the timestamp in the column at a position.
#[derive(Clone, Copy, Debug, PartialEq, Serialize, Deserialize)]
pub(crate) struct RowDeletionPolicy {
    pub(crate) column: usize,
    pub(crate) days: u32,
}

/// Says what each commit does with a temporary table.
#[derive(Clone, Copy, Debug, PartialEq, Serialize, Deserialize)]
pub(crate) enum CommitAction {
    DeleteRows,
    Drop,
}

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub(crate) struct Column {
    pub(crate) name: String,
    pub(crate) sql_type: SqlType,
    pub(crate) modifier: i32,
    /// The OID of the column's domain. The type and the modifier are then those of the domain's values.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) domain: Option<u32>,
    /// The name of the collation, unless it is the default one.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) collation: Option<String>,
    pub(crate) is_not_null: bool,
    /// `true` if the type is `spanner.commit_timestamp`: a `timestamptz` that can get the timestamp of its commit.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub(crate) is_commit_timestamp: bool,
    /// `true` if `*` and an `INSERT` without names leave the column out.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub(crate) is_hidden: bool,
    pub(crate) is_dropped: bool,
    pub(crate) default: ColumnDefault,
    /// The stored form of the value in rows that are older than the column. `None` means NULL.
    pub(crate) missing_value: Option<Vec<u8>>,
    pub(crate) comment: Option<String>,
}

/// The source of a column's value if a statement gives none.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub(crate) enum ColumnDefault {
    Null,
    Expression(StoredExpression),
    /// The next number of the sequence with this OID: a serial column, or `DEFAULT nextval('name')`.
    Sequence(u32),
    /// The next number of a sequence. With `is_always`, statements must not give a value.
    Identity {
        sequence: u32,
        is_always: bool,
    },
    /// Computes the value from the other columns.
    Generated(StoredExpression),
}

#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub(crate) struct Index {
    pub(crate) oid: u32,
    /// Name of the index, and of its constraint.
    pub(crate) name: String,
    pub(crate) kind: IndexKind,
    /// The name of the method, unless it is `btree`. Only the catalog shows it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) method: Option<String>,
    /// `true` if the index only exists in the catalog, because a B-tree cannot do the work of its method.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub(crate) has_no_entries: bool,
    /// `true` after `NULLS NOT DISTINCT`.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub(crate) nulls_are_equal: bool,
    /// Marks a deferrable unique constraint. Its entries are stored like those of an index that is not unique.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) deferral: Option<Deferral>,
    pub(crate) columns: Vec<IndexedColumn>,
    /// The place in `columns` and the operator of each part of an exclusion constraint. The columns with `=` come first.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub(crate) operators: Vec<(usize, String)>,
    /// Positions of the columns whose values the entries have besides their keys (`INCLUDE`).
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub(crate) included: Vec<usize>,
    /// The condition of a partial index. Only the rows for which it is true have an entry.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) predicate: Option<StoredExpression>,
    /// `true` if the calls in the expressions and the condition get the collations of their arguments. The entries of an index from
    /// release 0.2.0 were computed without them.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub(crate) follows_collations: bool,
    /// `None` for the primary key, whose values are the keys of the rows themselves.
    pub(crate) storage: Option<StorageId>,
    /// `true` while `CREATE INDEX CONCURRENTLY` adds the entries of older rows. Writers keep such an index current, but
    /// nobody reads it.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub(crate) is_building: bool,
    /// OID of the table after `INTERLEAVE IN`, which only the catalog shows.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) parent: Option<u32>,
    /// `true` if a database of GoogleSQL has created the index for a foreign key.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub(crate) is_managed: bool,
    pub(crate) comment: Option<String>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) constraint_comment: Option<String>,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Serialize, Deserialize)]
pub(crate) enum IndexKind {
    #[default]
    Plain,
    Unique,
    /// A unique constraint, with its OID.
    UniqueConstraint(u32),
    /// An exclusion constraint, with its OID.
    Exclusion(u32),
    /// The primary key, with the OID of its constraint.
    PrimaryKey(u32),
}

/// Names the source of an index column: a column of the table, or an expression.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub(crate) enum IndexValue {
    /// The table's column at this position.
    Column(usize),
    /// An immutable expression, with the type of its result.
    Expression(StoredExpression, SqlType),
}

/// A column of an index, with the order in which its values are stored.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub(crate) struct IndexedColumn {
    pub(crate) value: IndexValue,
    /// The name after `COLLATE`, which only the catalog shows. Entries always have the order of their bytes.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) collation: Option<String>,
    /// The name of an operator class such as `text_pattern_ops`, which only the catalog shows.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) operator_class: Option<String>,
    pub(crate) is_descending: bool,
    pub(crate) nulls_first: bool,
}

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub(crate) struct Check {
    pub(crate) oid: u32,
    pub(crate) name: String,
    pub(crate) expression: StoredExpression,
    /// `true` if older rows may violate the constraint.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub(crate) is_not_valid: bool,

    pub(crate) comment: Option<String>,
}

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub(crate) struct ForeignKey {
    pub(crate) oid: u32,
    pub(crate) name: String,
    pub(crate) columns: Vec<usize>,
    /// OID of the referenced table.
    pub(crate) parent: u32,
    /// The parent's column for each of `columns`. Equal values of both columns have the same key encoding.
    pub(crate) parent_columns: Vec<usize>,
    /// OID of the parent's unique index on `parent_columns`, whose order may differ.
    pub(crate) parent_index: u32,
    pub(crate) on_delete: ForeignKeyAction,
    pub(crate) on_update: ForeignKeyAction,
    /// `true` if the clause `INTERLEAVE IN PARENT` has created this foreign key.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub(crate) is_interleave: bool,
    /// `true` if older rows may violate the constraint.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub(crate) is_not_valid: bool,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) deferral: Option<Deferral>,
    pub(crate) comment: Option<String>,
}

#[derive(Clone, Copy, Debug, PartialEq, Serialize, Deserialize)]
pub(crate) enum ForeignKeyAction {
    NoAction,
    Restrict,
    Cascade,
    SetNull,
    SetDefault,
}

/// Says when a deferrable constraint is checked, unless `SET CONSTRAINTS` chooses another time.
#[derive(Clone, Copy, Debug, PartialEq, Serialize, Deserialize)]
pub(crate) enum Deferral {
    InitiallyImmediate,
    InitiallyDeferred,
}

impl From<ast::Deferral> for Deferral {
    fn from(deferral: ast::Deferral) -> Deferral {
        match deferral {
            ast::Deferral::InitiallyImmediate => Deferral::InitiallyImmediate,
            ast::Deferral::InitiallyDeferred => Deferral::InitiallyDeferred,
        }
    }
}

impl ForeignKeyAction {
    /// Returns whether the action never changes the referring rows.
    pub(crate) fn only_checks(self) -> bool {
        matches!(self, ForeignKeyAction::NoAction | ForeignKeyAction::Restrict)
    }
}

/// The definition of a sequence. Its current number is stored apart, because that number never rolls back.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub(crate) struct Sequence {
    pub(crate) oid: u32,
    pub(crate) namespace: u32,
    pub(crate) name: String,
    /// A restart gives the sequence a new storage id.
    pub(crate) storage: StorageId,
    pub(crate) sql_type: SqlType,
    pub(crate) start: i64,
    /// The first number with this storage id: `start`, or the number of `RESTART WITH`.
    pub(crate) first: i64,
    pub(crate) increment: i64,
    pub(crate) min: i64,
    pub(crate) max: i64,
    pub(crate) cycles: bool,
    /// The number of `CACHE`. Above 1, it allows nodes to give their numbers out of order.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) cache: Option<i64>,
    /// `true` if the sequence gives its numbers with their 63 bits in reverse order.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub(crate) is_bit_reversed: bool,
    /// The first and the last of the reversed numbers that the sequence leaves out.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) skipped: Option<[i64; 2]>,
    /// The table's OID and the column's position, if the sequence is dropped with a column.
    pub(crate) owner: Option<(u32, usize)>,
    pub(crate) comment: Option<String>,
    #[serde(default, skip_serializing_if = "Access::is_default")]
    pub(crate) access: Access,
}

impl Sequence {
    /// Returns whether the numbers must be in the order of time, whichever node gives them.
    pub(crate) fn is_ordered(&self) -> bool {
        self.cache.unwrap_or(1) == 1 && !self.cycles && !self.is_bit_reversed
    }

    /// Returns the sequence that numbers the transactions and the large objects of a database. The catalog does not list it.
    pub(crate) fn of_transactions(database: u32) -> Sequence {
        let (storage, first) = (StorageId { database, ..StorageId::default() }, 1000);
        let (name, access) = Default::default();
        Sequence {
            oid: 0,
            namespace: PG_CATALOG,
            name,
            storage,
            sql_type: SqlType::INT8,
            start: first,
            first,
            increment: 1,
            min: first,
            max: i64::MAX,
            cycles: false,
            cache: None,
            is_bit_reversed: false,
            skipped: None,
            owner: None,
            comment: None,
            access,
        }
    }

    /// Returns the number that the sequence gives for a value of its counter, or `None` if it leaves that number out.
    pub(crate) fn number_of(&self, counter: i64) -> Option<i64> {
        let number = if self.is_bit_reversed {
            (counter.cast_unsigned().reverse_bits() >> 1).cast_signed()
        } else {
            counter
        };
        self.skipped.is_none_or(|[first, last]| !(first..=last).contains(&number)).then_some(number)
    }
}

impl Table {
    /// Returns whether this is a view that is not materialized.
    pub(crate) fn is_view(&self) -> bool {
        self.query.is_some() && !self.is_materialized_view()
    }

    pub(crate) fn is_materialized_view(&self) -> bool {
        self.is_populated.is_some()
    }

    /// Returns the word by which messages call the relation.
    pub(crate) fn noun(&self) -> &'static str {
        match self.query {
            None => "table",
            Some(_) if self.is_materialized_view() => "materialized view",
            Some(_) => "view",
        }
    }

    pub(crate) fn is_topic(&self) -> bool {
        self.namespace == TOPICS
    }

    pub(crate) fn is_etcd(&self) -> bool {
        self.namespace == ETCD
    }

    /// Returns the columns that are not dropped, with their positions, in the order in which users see them.
    pub(crate) fn live_columns(&self) -> impl Iterator<Item = (usize, &Column)> + Clone {
        live_in_order(&self.columns, &self.column_order)
    }

    /// Returns the number by which the catalog names the column at a position. It counts from 1.
    pub(crate) fn column_number(&self, position: usize) -> i16 {
        self.column_order.iter().position(|own| *own == position).unwrap_or(position) as i16 + 1
    }

    /// Returns the column with a [number](Table::column_number), unless it is dropped.
    pub(crate) fn numbered_column(&self, number: i64) -> Option<&Column> {
        let place = usize::try_from(number.checked_sub(1)?).ok()?;
        self.columns.get(*self.column_order.get(place).unwrap_or(&place)).filter(|column| !column.is_dropped)
    }

    /// Lists the positions of the generated columns.
    pub(crate) fn generated_positions(&self) -> impl Iterator<Item = usize> {
        let generated =
            self.live_columns().filter(|(_, column)| matches!(column.default, ColumnDefault::Generated(_)));
        generated.map(|(position, _)| position)
    }

    /// Returns the position of a column.
    pub(crate) fn column(&self, name: &str) -> SqlResult<usize> {
        let found = self.live_columns().find(|(_, column)| column.name == name);
        found.map(|(position, _)| position).ok_or_else(|| {
            let message = format!("column \"{name}\" of relation \"{}\" does not exist", self.name);
            SqlError::new(SqlState::UNDEFINED_COLUMN, message)
        })
    }

    pub(crate) fn primary_key(&self) -> Option<&Index> {
        self.indexes.iter().find(|index| matches!(index.kind, IndexKind::PrimaryKey(_)))
    }

    /// Returns the positions of the columns of the primary key.
    pub(crate) fn key_positions(&self) -> impl Iterator<Item = usize> + Clone {
        self.primary_key().into_iter().flat_map(Index::positions)
    }

    pub(crate) fn index(&self, oid: u32) -> Option<&Index> {
        self.indexes.iter().find(|index| index.oid == oid)
    }
}

impl IndexKind {
    pub(crate) fn is_unique(self) -> bool {
        !matches!(self, IndexKind::Plain | IndexKind::Exclusion(_))
    }

    /// Returns the OID of the constraint that has the index.
    pub(crate) fn constraint(self) -> Option<u32> {
        match self {
            IndexKind::PrimaryKey(oid) | IndexKind::UniqueConstraint(oid) | IndexKind::Exclusion(oid) => {
                Some(oid)
            }
            IndexKind::Plain | IndexKind::Unique => None,
        }
    }
}

impl Index {
    /// Returns whether no two rows have equal values at any time. A deferrable constraint does not promise this.
    pub(crate) fn is_unique(&self) -> bool {
        self.kind.is_unique() && self.deferral.is_none()
    }

    pub(crate) fn is_exclusion(&self) -> bool {
        matches!(self.kind, IndexKind::Exclusion(_))
    }

    /// Lists the columns in the order of the definition. An exclusion constraint stores them in another one.
    pub(crate) fn declared_columns(&self) -> impl Iterator<Item = &IndexedColumn> {
        (0..self.columns.len())
            .map(|given| &self.columns[self.operators.get(given).map_or(given, |(place, _)| *place)])
    }

    /// Returns whether queries may find rows through the index.
    pub(crate) fn is_readable(&self) -> bool {
        !self.is_building && !self.has_no_entries
    }

    /// Returns whether the index belongs to a primary key or a unique constraint.
    pub(crate) fn is_constraint(&self) -> bool {
        self.kind.constraint().is_some()
    }

    /// Returns whether rows with these values would be duplicates of each other.
    pub(crate) fn forbids_duplicates_of(&self, values: &[Datum]) -> bool {
        self.kind.is_unique() && (self.nulls_are_equal || !values.iter().any(Datum::is_null))
    }

    /// Returns the positions of the table's columns among the keys. It leaves out expressions.
    pub(crate) fn positions(&self) -> impl Iterator<Item = usize> + Clone {
        self.columns.iter().filter_map(IndexedColumn::position)
    }

    /// Returns whether the index has an entry for each row, and only columns as keys.
    pub(crate) fn is_plain(&self) -> bool {
        self.expressions().next().is_none()
    }

    /// Returns the expressions among the keys, and the predicate.
    pub(crate) fn expressions(&self) -> impl Iterator<Item = &StoredExpression> {
        let keys = self.columns.iter().filter_map(|column| match &column.value {
            IndexValue::Expression(expression, _) => Some(expression),
            IndexValue::Column(_) => None,
        });
        keys.chain(&self.predicate)
    }

    /// Returns the index for a table that has each column at the position `moved[position]`.
    pub(crate) fn with_positions(&self, moved: &[usize]) -> Index {
        let mut index = Index {
            predicate: self.predicate.as_ref().map(|predicate| predicate.with_positions(moved)),
            ..self.clone()
        };
        index.included.iter_mut().for_each(|position| *position = moved[*position]);
        for column in &mut index.columns {
            match &mut column.value {
                IndexValue::Column(position) => *position = moved[*position],
                IndexValue::Expression(stored, _) => *stored = stored.with_positions(moved),
            }
        }
        index
    }

    /// Returns whether the entry of a row depends on this column.
    pub(crate) fn uses(&self, position: usize) -> bool {
        let mut used = self.positions().chain(self.included.iter().copied());
        used.any(|own| own == position)
            || self.expressions().any(|expression| expression.columns().contains(&position))
    }
}

impl IndexedColumn {
    pub(crate) fn sql_type(&self, table: &Table) -> SqlType {
        match self.value {
            IndexValue::Column(position) => table.columns[position].sql_type,
            IndexValue::Expression(_, sql_type) => sql_type,
        }
    }

    pub(crate) fn position(&self) -> Option<usize> {
        if let IndexValue::Column(position) = self.value { Some(position) } else { None }
    }
}

impl Column {
    /// Returns whether the type is `bpchar` without a length. Only such a column stores the trailing spaces of its values.
    pub(crate) fn counts_spaces(&self) -> bool {
        self.sql_type.base == sql_types::BaseType::Bpchar && self.modifier < 0
    }

    /// Returns a column that is nullable and has no default.
    pub(crate) fn new(name: &str, DeclaredType { sql_type, modifier, domain }: DeclaredType) -> Column {
        Column {
            name: name.into(),
            sql_type,
            modifier,
            domain,
            collation: None,
            is_not_null: false,
            is_dropped: false,
            default: ColumnDefault::Null,
            is_commit_timestamp: false,
            is_hidden: false,
            missing_value: None,
            comment: None,
        }
    }

    pub(crate) fn declared(&self) -> DeclaredType {
        DeclaredType { sql_type: self.sql_type, modifier: self.modifier, domain: self.domain }
    }
}

impl ColumnDefault {
    /// Returns the positions of the columns from which a generated column is computed.
    pub(crate) fn source_columns(&self) -> Vec<usize> {
        if let ColumnDefault::Generated(stored) = self { stored.columns() } else { Vec::new() }
    }

    pub(crate) fn expression(&self) -> Option<&StoredExpression> {
        if let ColumnDefault::Expression(stored) | ColumnDefault::Generated(stored) = self {
            Some(stored)
        } else {
            None
        }
    }

    /// Returns the OIDs of the definitions that the default names.
    pub(crate) fn objects(&self) -> Vec<u32> {
        match self {
            ColumnDefault::Sequence(sequence) | ColumnDefault::Identity { sequence, .. } => vec![*sequence],
            _ => self.expression().into_iter().flat_map(StoredExpression::objects).collect(),
        }
    }
}

/// A table, a view, an index or a sequence. All of them share the names of a namespace.
#[derive(Clone, Copy, Debug)]
pub(crate) enum Relation<'a> {
    Table(&'a Arc<Table>),
    View(&'a Arc<Table>),
    Index(&'a Arc<Table>, &'a Index),
    Sequence(&'a Arc<Sequence>),
}

impl Relation<'_> {
    /// Returns the OID of the definition that has the relation. An index is a part of its table.
    pub(crate) fn definition(self) -> u32 {
        match self {
            Relation::Table(table) | Relation::View(table) | Relation::Index(table, _) => table.oid,
            Relation::Sequence(sequence) => sequence.oid,
        }
    }
}

/// All definitions of a database at one version, by OID. A session's copy also has its temporary objects.
#[derive(Clone, Debug)]
pub(crate) struct DatabaseSchema {
    pub(crate) database: Database,
    /// A random number that every schema change replaces. It is 0 before the first change.
    pub(crate) version: u64,
    pub(crate) next_oid: u32,
    pub(crate) next_temporary_oid: u32,
    /// Size of all definitions in their stored form, in bytes.
    pub(crate) stored_bytes: usize,
    pub(crate) namespaces: BTreeMap<u32, Arc<Namespace>>,
    pub(crate) tables: BTreeMap<u32, Arc<Table>>,
    pub(crate) sequences: BTreeMap<u32, Arc<Sequence>>,
    pub(crate) types: BTreeMap<u32, Arc<UserType>>,
    pub(crate) functions: BTreeMap<u32, Arc<Function>>,
}

impl DatabaseSchema {
    /// Creates the schema of a new database, which has only the namespace `public`.
    pub(crate) fn new(database: Database) -> DatabaseSchema {
        let comment = Some("standard public schema".to_owned());
        let public = Namespace {
            oid: PUBLIC,
            name: "public".into(),
            comment,
            access: Access::of_public(),
            ..Namespace::default()
        };
        DatabaseSchema {
            database,
            version: 0,
            next_oid: FIRST_USER_OID,
            next_temporary_oid: PG_TEMP + 2,
            stored_bytes: 0,
            namespaces: BTreeMap::from([(PUBLIC, Arc::new(public))]),
            tables: BTreeMap::new(),
            sequences: BTreeMap::new(),
            types: BTreeMap::new(),
            functions: BTreeMap::new(),
        }
    }

    /// Returns whether two names of objects or columns are the same in the dialect of the database.
    pub(crate) fn is_same_name(&self, one: &str, other: &str) -> bool {
        one == other || (self.database.is_googlesql && one.eq_ignore_ascii_case(other))
    }

    /// Returns the OID of the namespace in which an extension was created.
    pub(crate) fn extension(&self, name: &str) -> Option<u32> {
        let has_it =
            |namespace: &&Arc<Namespace>| namespace.extensions.iter().any(|extension| extension.name == name);
        self.namespaces.values().find(has_it).map(|namespace| namespace.oid)
    }

    /// Finds a built-in collation or one of a user. The name may begin with a namespace and a dot.
    pub(crate) fn find_collation(&self, name: &str, search_path: &[String]) -> Option<Collation> {
        let find = |schema: Option<&str>, name: &str| {
            let namespaces = self
                .namespaces_for(&QualifiedName::new(schema.map(str::to_owned), name.into(), 0), search_path);
            namespaces
                .iter()
                .find_map(|oid| Collation::from_name(self.namespaces.get(oid)?.collations.get(name)?))
        };
        let qualified =
            || name.match_indices('.').find_map(|(at, _)| find(Some(&name[..at]), &name[at + 1..]));
        // A name of the C library is only an alias here, so a collation of a user hides it.
        let built_in = Collation::from_name(name);
        built_in
            .filter(|own| own.name() == name && !own.is_of_libc())
            .or_else(qualified)
            .or_else(|| find(None, name))
            .or(built_in)
    }

    /// Lists the collations of users, each with its namespace and its name.
    pub(crate) fn collations(&self) -> impl Iterator<Item = (u32, &str, Collation)> {
        self.namespaces.values().flat_map(|namespace| {
            let all = namespace.collations.iter();
            all.filter_map(|(name, stored)| {
                Some((namespace.oid, name.as_str(), Collation::from_name(stored)?))
            })
        })
    }

    /// Returns the namespace and the name of the collation with this stored name.
    pub(crate) fn name_of_collation<'a>(&'a self, stored: &'a str) -> (u32, &'a str) {
        let found = self.collations().find(|(.., collation)| collation.name() == stored);
        found.map_or((PG_CATALOG, stored), |(namespace, name, _)| (namespace, name))
    }

    pub(crate) fn has_temporary_namespace(&self) -> bool {
        self.namespaces.contains_key(&PG_TEMP)
    }

    pub(crate) fn temporary_tables(&self) -> impl Iterator<Item = &Arc<Table>> {
        self.tables.range(PG_TEMP..).map(|(_, table)| table)
    }

    /// Adds the namespaces that are searched first unless a search path names them.
    pub(crate) fn add_implicit_namespaces(&self, path: &mut Vec<u32>) {
        for oid in [PG_CATALOG].into_iter().chain(self.has_temporary_namespace().then_some(PG_TEMP)) {
            if !path.contains(&oid) {
                path.insert(0, oid);
            }
        }
    }

    /// Returns the name by which clients of Spanner call the database in their instance.
    pub(crate) fn spanner_id(&self) -> &str {
        self.database.name.rsplit('.').next().unwrap_or_default()
    }

    /// Lists the options that Spanner's `ALTER DATABASE` has set, each with the type and the text of its value.
    pub(crate) fn database_options(&self) -> impl Iterator<Item = (&str, SqlType, &str)> {
        let options = self.namespaces.get(&PUBLIC).into_iter().flat_map(|public| &public.database_options);
        options.filter_map(|(name, value)| Some((&**name, database_option_type(name)?, &**value)))
    }

    /// Returns the views whose queries pass `test`.
    pub(crate) fn views_with(
        &self,
        test: impl Fn(&StoredExpression) -> bool,
    ) -> impl Iterator<Item = &Arc<Table>> {
        self.tables.values().filter(move |table| table.query.as_ref().is_some_and(&test))
    }

    /// Lists the policies of all tables.
    pub(crate) fn policies(&self) -> impl Iterator<Item = (&Arc<Table>, &Policy)> {
        self.tables
            .values()
            .flat_map(|table| table.row_security.policies.iter().map(move |policy| (table, policy)))
    }

    /// Returns the OID of a namespace, also of a system namespace.
    pub(crate) fn namespace_oid(&self, name: &str) -> Option<u32> {
        match name {
            _ if self.database.is_googlesql && name.eq_ignore_ascii_case("information_schema") => {
                Some(GOOGLESQL_INFORMATION_SCHEMA)
            }
            "pg_catalog" if !self.database.is_googlesql => Some(PG_CATALOG),
            "information_schema" => Some(INFORMATION_SCHEMA),
            ast::TEMPORARY_NAMESPACE => self.has_temporary_namespace().then_some(PG_TEMP),
            _ => self
                .namespaces
                .values()
                .find(|namespace| self.is_same_name(&namespace.name, name))
                .map(|found| found.oid),
        }
    }

    /// Returns the name of a namespace, which is empty if none has this OID.
    pub(crate) fn namespace_name(&self, oid: u32) -> &str {
        match oid {
            PG_CATALOG => "pg_catalog",
            INFORMATION_SCHEMA | SPANNER_INFORMATION_SCHEMA => "information_schema",
            GOOGLESQL_INFORMATION_SCHEMA => "INFORMATION_SCHEMA",
            TOPICS => ast::TOPIC_NAMESPACE,
            ETCD => ETCD_NAME,
            _ => self.namespaces.get(&oid).map_or("", |namespace| &namespace.name),
        }
    }

    /// Returns whether `name` stands for a topic. A namespace of the database with the same name hides all topics.
    pub(crate) fn names_topic(&self, name: &QualifiedName) -> bool {
        !self.database.is_googlesql
            && name.schema.as_deref() == Some(ast::TOPIC_NAMESPACE)
            && self.namespace_oid(ast::TOPIC_NAMESPACE).is_none()
    }

    /// Returns whether `name` stands for the keys of etcd. A namespace of the database with the same name hides them.
    pub(crate) fn names_etcd(&self, name: &QualifiedName) -> bool {
        !self.database.is_googlesql
            && name.schema.as_deref() == Some(ETCD_NAME)
            && name.name == "kv"
            && self.namespace_oid(ETCD_NAME).is_none()
    }

    /// Returns the namespaces in which `name` is searched, in order. Those that do not exist are left out.
    pub(crate) fn namespaces_for(&self, name: &QualifiedName, search_path: &[String]) -> Vec<u32> {
        match &name.schema {
            Some(namespace) => self.namespace_oid(namespace).into_iter().collect(),
            None if self.database.is_googlesql => vec![PUBLIC],
            None => {
                let mut path: Vec<u32> =
                    search_path.iter().filter_map(|name| self.namespace_oid(name)).collect();
                self.add_implicit_namespaces(&mut path);
                path
            }
        }
    }

    /// Returns the relation with this name in one namespace. It finds no system relations.
    pub(crate) fn relation_in(&self, namespace: u32, name: &str) -> Option<Relation<'_>> {
        let tables = || self.tables.values().filter(|table| table.namespace == namespace);
        let index = || {
            tables().find_map(|table| {
                table
                    .indexes
                    .iter()
                    .find(|index| self.is_same_name(&index.name, name))
                    .map(|index| Relation::Index(table, index))
            })
        };
        let is_named = |sequence: &&Arc<Sequence>| {
            sequence.namespace == namespace && self.is_same_name(&sequence.name, name)
        };
        let sequence = || self.sequences.values().find(is_named).map(Relation::Sequence);
        let table = tables().find(|table| self.is_same_name(&table.name, name));
        table
            .map(|table| if table.is_view() { Relation::View(table) } else { Relation::Table(table) })
            .or_else(sequence)
            .or_else(index)
    }

    /// Returns the first relation with this name along the search path. It finds no system relations.
    pub(crate) fn relation(&self, name: &QualifiedName, search_path: &[String]) -> Option<Relation<'_>> {
        let namespaces = self.namespaces_for(name, search_path);
        namespaces.into_iter().find_map(|namespace| self.relation_in(namespace, &name.name))
    }

    /// Lists the OID and the access of each definition.
    pub(crate) fn accesses(&self) -> impl Iterator<Item = (u32, &Access)> {
        let namespaces = self.namespaces.iter().map(|(oid, own)| (*oid, &own.access));
        let tables = self.tables.iter().map(|(oid, own)| (*oid, &own.access));
        let sequences = self.sequences.iter().map(|(oid, own)| (*oid, &own.access));
        let functions = self.functions.iter().map(|(oid, own)| (*oid, &own.access));
        namespaces
            .chain(tables)
            .chain(sequences)
            .chain(functions)
            .chain(self.types.iter().map(|(oid, own)| (*oid, &own.access)))
    }

    /// Returns the table with this OID, which another definition names.
    pub(crate) fn table(&self, oid: u32) -> SqlResult<&Arc<Table>> {
        self.tables.get(&oid).ok_or_else(|| SqlError::internal(format!("the schema lacks table {oid}")))
    }

    /// Returns the foreign keys that refer to the table `parent`, each with its own table.
    pub(crate) fn references_to(&self, parent: u32) -> impl Iterator<Item = (&Arc<Table>, &ForeignKey)> {
        let all =
            self.tables.values().flat_map(|table| table.foreign_keys.iter().map(move |key| (table, key)));
        all.filter(move |(_, key)| key.parent == parent)
    }
}

/// Returns the error for a relation that does not exist.
pub(crate) fn undefined_relation(name: &QualifiedName) -> SqlError {
    let prefix = name.schema.as_ref().map_or(String::new(), |namespace| format!("{namespace}."));
    let message = format!("relation \"{prefix}{}\" does not exist", name.name);
    SqlError::new(SqlState::UNDEFINED_TABLE, message).at(name.position)
}
