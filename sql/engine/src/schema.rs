//! The schema of one database: its namespaces, tables, views, indexes, sequences, types and functions.
//!
//! A [`DatabaseSchema`] is an immutable copy of the definitions at one version. A schema change copies it, replaces
//! some definitions, and stores those in its transaction (`schema_store.rs`). SQL calls a namespace a "schema".

mod columns;
mod functions;
mod indexes;
mod partitions;
mod policies;
mod sequences;
mod tables;
mod triggers;
mod user_types;

use std::{collections::BTreeMap, sync::Arc};

use serde::{Deserialize, Serialize};
use sql_functions::Collation;
use sql_syntax::ast::{self, QualifiedName};
use sql_types::{SqlError, SqlResult, SqlState, SqlType};

pub(crate) use self::{
    columns::*, functions::*, indexes::*, partitions::*, policies::*, sequences::*, tables::*, triggers::*,
    user_types::*,
};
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
