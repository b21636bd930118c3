//! Plans CREATE INDEX and DROP INDEX.
//!
//! Cassandra has indexes of the kind `legacy_local_table`, which is the default, storage-attached indexes (`sai`) and
//! SASI indexes. Holdfast stores all of them in the same way. They differ in the rules for their definitions and for
//! queries, and SASI indexes can split texts into terms.

use std::collections::BTreeMap;

use api::{ColumnKind, Keyspace, SchemaChange};

use super::{define, is_name, keyspace, no_change};
use crate::{
    cql_error::CqlError,
    planner::{BindScope, SchemaChangePlan, first_duplicate, options, where_clause::with_durations},
    sai::{Similarity, TEXT_OPTIONS, TextFolding, VECTOR_OPTIONS},
    sasi::{self, SasiOptions},
    syntax::{CreateIndex, IndexTarget, IndexedColumn, Property, TableName, quoted_name},
    table_metadata::{INDEX_CLASS, INDEX_KIND, IndexMetadata, SASI_CLASS, TableMetadata},
    types::{CqlType, Native},
};

/// Cassandra's name for indexes of the default kind.
const LEGACY: &str = "legacy_local_table";
const SAI_CLASS: &str = "org.apache.cassandra.index.sai.StorageAttachedIndex";
/// Short names for [`SAI_CLASS`] in CREATE INDEX. They can be written in upper or lower case.
const SAI_NAMES: [&str; 2] = ["sai", "StorageAttachedIndex"];

const EXACT_SEARCH: &str =
    "The search for vectors is exact: ORDER BY ... ANN OF reads all rows that match the query.";

pub(super) fn create(create: &CreateIndex, scope: &BindScope<'_>) -> Result<SchemaChangePlan, CqlError> {
    let (keyspace, table_name) = scope.resolve(&create.table)?;
    scope.reject_system(keyspace)?;
    let class = custom_class(create);
    let given = given_options(create, class.is_some())?;
    let Some(found) = scope.schema.keyspaces.get(keyspace) else {
        return Err(keyspace::unknown_keyspace(keyspace));
    };
    let Some(table) = found.tables.get(table_name) else {
        return Err(CqlError::Invalid(format!("Table '{table_name}' doesn't exist")));
    };
    let exists = |problem: String| no_change(create.if_not_exists, CqlError::Invalid(problem));
    if let Some(name) = create.name.as_deref().filter(|name| has_index(found, name)) {
        return exists(format!("Index '{name}' already exists"));
    }
    let metadata = scope.metadata_cache.get(scope.schema.definitions_epoch, found, table)?;
    if metadata.is_counter {
        return Err(CqlError::invalid("Secondary indexes on counter tables aren't supported"));
    }
    let targets = targets(create, class.is_some(), &metadata)?;
    let target = joined(&targets);
    let first_column = targets.first().map_or("", |indexed| indexed.column.as_str());
    let name = create.name.clone().unwrap_or_else(|| available_name(found, table_name, first_column));
    let options = catalog_options(class, given);
    let same = table.indexes.iter().find(|index| index.target == target && index.options == options);
    if let Some(same) = same {
        return exists(format!("Index {name} is a duplicate of existing index {}", same.name));
    }
    if !is_name(&name) {
        return Err(CqlError::Config(format!("Illegal index name {name}")));
    }
    let is_vector = |indexed: &IndexedColumn| {
        metadata.find(&indexed.column).is_some_and(|at| {
            matches!(indexed.target.value_type(&metadata.columns[at].ty), CqlType::Vector(..))
        })
    };
    let has_vectors = targets.iter().any(is_vector);
    match class {
        None | Some(SASI_CLASS) if has_vectors => {
            return Err(CqlError::unsupported("another index on vectors than 'sai'"));
        }
        None => {}
        Some(SASI_CLASS) => check_sasi(given, &options, &targets, &metadata)?,
        Some(class) => check_sai(class, (given, &options), &targets, &metadata)?,
    }
    let (keyspace, table) = (keyspace.to_owned(), table_name.to_owned());
    let change = SchemaChange::CreateIndex { keyspace, table, name, target, options };
    let warnings = Vec::from_iter(has_vectors.then(|| EXACT_SEARCH.to_owned()));
    Ok(SchemaChangePlan { warnings, ..define(Some(change), create.if_not_exists) })
}

pub(super) fn drop(
    name: &TableName,
    if_exists: bool,
    scope: &BindScope<'_>,
) -> Result<SchemaChangePlan, CqlError> {
    let (keyspace, name) = scope.resolve(name)?;
    scope.reject_system(keyspace)?;
    let exists = scope.schema.keyspaces.get(keyspace).is_some_and(|found| has_index(found, name));
    if !exists && !if_exists {
        // The quote at the end is a mistake in Cassandra's error text.
        return Err(CqlError::Invalid(format!("Index '{keyspace}.{name}' doesn't exist'")));
    }
    let change = SchemaChange::DropIndex { keyspace: keyspace.to_owned(), name: name.to_owned() };
    Ok(define(exists.then_some(change), if_exists))
}

fn has_index(keyspace: &Keyspace, name: &str) -> bool {
    keyspace.tables.values().flat_map(|table| &table.indexes).any(|index| index.name == name)
}

/// Returns an unused name for a new index, for a statement that does not specify a name.
fn available_name(keyspace: &Keyspace, table: &str, column: &str) -> String {
    let mut base = format!("{table}_{column}_idx");
    base.retain(|c| c.is_ascii_alphanumeric() || c == '_');
    let (mut name, mut number) = (base.clone(), 0);
    while has_index(keyspace, &name) {
        number += 1;
        name = format!("{base}_{number}");
    }
    name
}

/// Returns the class of a custom index, or `None` for an index of the default kind.
fn custom_class(create: &CreateIndex) -> Option<&str> {
    let class = create.using.as_deref().unwrap_or(LEGACY);
    (create.is_custom || !class.eq_ignore_ascii_case(LEGACY)).then_some(class)
}

/// Returns the options of the index as the catalog stores them.
fn catalog_options(class: Option<&str>, given: &[(String, String)]) -> BTreeMap<String, String> {
    let kind = if class.is_some() { "CUSTOM" } else { "COMPOSITES" };
    let class = class.map(|class| (INDEX_CLASS, class));
    let given = given.iter().map(|(option, value)| (option.as_str(), value.as_str()));
    let options = given.chain(class).chain([(INDEX_KIND, kind)]);
    options.map(|(option, value)| (option.to_owned(), value.to_owned())).collect()
}

/// Checks the WITH clause of CREATE INDEX and returns the options in it.
fn given_options(create: &CreateIndex, is_custom: bool) -> Result<&[(String, String)], CqlError> {
    options::reject_duplicates(&create.properties)?;
    if let Some((name, _)) = create.properties.iter().find(|(name, _)| name != "options") {
        return Err(CqlError::Syntax(format!("Unknown property '{name}'")));
    }
    let given = match create.properties.first() {
        None => return Ok(&[]),
        Some(_) if !is_custom => {
            return Err(CqlError::invalid("Cannot specify options for a non-CUSTOM index"));
        }
        Some((name, Property::Text(_))) => return Err(options::not_a_map(name)),
        Some((_, Property::Map(entries))) => entries,
    };
    match given.iter().find(|(option, _)| option == INDEX_CLASS || option == "target") {
        Some((option, _)) => Err(CqlError::Invalid(format!("Cannot specify {option} as a CUSTOM option"))),
        None => Ok(given),
    }
}

/// Returns the indexed columns as CQL text, separated by commas.
fn joined(targets: &[IndexedColumn]) -> String {
    targets.iter().map(IndexedColumn::to_string).collect::<Vec<_>>().join(", ")
}

/// Checks the columns that an index covers, and returns them as the catalog stores them.
fn targets(
    create: &CreateIndex,
    is_custom: bool,
    metadata: &TableMetadata,
) -> Result<Vec<IndexedColumn>, CqlError> {
    let mut targets = create.targets.clone();
    for indexed in &mut targets {
        let ty = &metadata.columns[metadata.column(&indexed.column)?].ty;
        // An index on a collection contains the collection's values, unless the statement has KEYS, ENTRIES or FULL.
        if indexed.target == IndexTarget::Value && ty.is_collection() {
            indexed.target = IndexTarget::Values;
        }
    }
    if !is_custom && targets.len() != 1 {
        return Err(CqlError::invalid(if targets.is_empty() {
            "Only CUSTOM indexes can be created without specifying a target column"
        } else {
            "Only CUSTOM indexes support multiple columns"
        }));
    }
    if let Some(column) = first_duplicate(targets.iter().map(|indexed| &indexed.column)) {
        return Err(CqlError::Invalid(format!("Duplicate column '{column}' in index target list")));
    }
    targets.iter().try_for_each(|indexed| check_target(indexed, is_custom, metadata))?;
    Ok(targets)
}

fn check_target(indexed: &IndexedColumn, is_custom: bool, metadata: &TableMetadata) -> Result<(), CqlError> {
    let (name, target) = (&indexed.column, indexed.target);
    let column = metadata.column(name)?;
    let ty = &metadata.columns[column].ty;
    let is_frozen_collection = ty.is_collection() && !ty.is_multi_cell();
    let problem = if is_custom && !is_name(name) {
        format!("Column '{name}' contains non-alphanumeric-underscore characters")
    } else if is_custom && name.len() > keyspace::MAX_NAME_LEN {
        let limit = keyspace::MAX_NAME_LEN;
        format!("Column '{name}' is longer than the permissible name length of {limit} characters")
    } else if let Some(values) = with_durations(ty) {
        format!("Secondary indexes are not supported on {values}")
    } else if metadata.partition_len == 1 && column == 0 {
        format!("Cannot create secondary index on the only partition key column {name}")
    } else if is_frozen_collection && target != IndexTarget::Full {
        format!(
            "Cannot create {}() index on frozen column {name}. Frozen collections are immutable and must be fully \
             indexed by using the 'full({})' modifier",
            target.name(),
            quoted_name(name)
        )
    } else if !is_frozen_collection && target == IndexTarget::Full {
        "full() indexes can only be created on frozen collections".to_owned()
    } else if !ty.is_collection() && target != IndexTarget::Value {
        format!(
            "Cannot create {}() index on {name}. Non-collection columns only support simple indexes",
            target.name()
        )
    } else if !matches!(ty, CqlType::Map(..)) && matches!(target, IndexTarget::Keys | IndexTarget::Entries) {
        format!("Cannot create index on {} of column {name} with non-map type", target.name())
    } else if matches!(ty, CqlType::Udt(_)) {
        format!("Cannot create index on non-frozen UDT column {name}")
    } else if ty.is_collection() && matches!(target.value_type(ty), CqlType::Vector(..)) {
        return Err(CqlError::unsupported("an index on a collection of vectors"));
    } else {
        return Ok(());
    };
    Err(CqlError::Invalid(problem))
}

/// Checks the definition of a SASI index. `given` contains the options in the statement, and `options` those for the
/// catalog.
fn check_sasi(
    given: &[(String, String)],
    options: &BTreeMap<String, String>,
    targets: &[IndexedColumn],
    metadata: &TableMetadata,
) -> Result<(), CqlError> {
    let config = |problem: &str| Err(CqlError::Config(problem.to_owned()));
    let [indexed] = targets else {
        return config(&format!("failed to retrieve target column for: {}", joined(targets)));
    };
    let index = metadata.column(&indexed.column)?;
    let column = &metadata.columns[index];
    if column.is_multi_cell() {
        return config("complex columns are not yet supported by SASI");
    }
    if column.kind == ColumnKind::PartitionKey {
        return config("partition key columns are not yet supported by SASI");
    }
    sasi::check_names(given)?;
    SasiOptions::read(options, &column.ty)?;
    if metadata.sasi(index).is_some() {
        return Err(CqlError::unsupported("a second SASI index on a column"));
    }
    Ok(())
}

/// Checks the definition of a storage-attached index. Fails if `class` is the class of another kind of index.
fn check_sai(
    class: &str,
    (given, options): (&[(String, String)], &BTreeMap<String, String>),
    targets: &[IndexedColumn],
    metadata: &TableMetadata,
) -> Result<(), CqlError> {
    if class != SAI_CLASS && !SAI_NAMES.iter().any(|name| name.eq_ignore_ascii_case(class)) {
        return Err(CqlError::Config(format!("Unable to find custom indexer class '{class}'")));
    }
    let given: Vec<&str> = given.iter().map(|(option, _)| option.as_str()).collect();
    let is_known = |option: &&str| TEXT_OPTIONS.contains(option) || VECTOR_OPTIONS.contains(option);
    let unknown: Vec<&str> = given.iter().copied().filter(|option| !is_known(option)).collect();
    if !unknown.is_empty() {
        return Err(CqlError::Config(format!(
            "Properties specified [{}] are not understood by StorageAttachedIndex",
            unknown.join(", ")
        )));
    }
    let [indexed] = targets else {
        return Err(CqlError::Invalid(format!(
            "A storage-attached index cannot be created over multiple columns: {}",
            joined(targets)
        )));
    };
    let column = metadata.column(&indexed.column)?;
    let is_same = |index: &IndexMetadata| index.column == column && index.target == indexed.target;
    if metadata.indexes.iter().any(|index| index.is_sai() && is_same(index)) {
        return Err(CqlError::Invalid(format!(
            "Cannot create more than one storage-attached index on the same column: {}",
            indexed.column
        )));
    }
    let ty = indexed.target.value_type(&metadata.columns[column].ty);
    if given.iter().any(|option| TEXT_OPTIONS.contains(option))
        && !matches!(ty.native(), Some(Native::Ascii | Native::Text))
    {
        return Err(CqlError::Invalid(format!("CQL type {ty} cannot be analyzed.")));
    }
    if given.iter().any(|option| TEXT_OPTIONS.contains(option)) && metadata.columns[column].is_key() {
        return Err(CqlError::invalid("Analysis options are not supported on primary key columns"));
    }
    TextFolding::read(options)?;
    match &ty {
        CqlType::Vector(element, dimensions) if element.native() == Some(Native::Float) => {
            let similarity = Similarity::read(options)?;
            if similarity == Similarity::Cosine && *dimensions == 1 {
                return Err(CqlError::invalid(
                    "Cosine similarity is not supported for single-dimension vectors",
                ));
            }
        }
        CqlType::Vector(..) => {
            return Err(CqlError::invalid(
                "SAI ANN indexes are only allowed on vector columns with float elements",
            ));
        }
        _ if given.iter().any(|option| VECTOR_OPTIONS.contains(option)) => {
            return Err(CqlError::Invalid(format!("CQL type {ty} cannot have vector options")));
        }
        _ => {}
    }
    let is_blob = |ty: &CqlType| ty.native() == Some(Native::Blob);
    if is_blob(&ty) || (indexed.target == IndexTarget::Entries && ty.parts().into_iter().any(is_blob)) {
        return Err(CqlError::invalid("Unsupported type: blob"));
    }
    Ok(())
}
