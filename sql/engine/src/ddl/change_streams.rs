//! Creates, changes and drops change streams, and tells each table which streams watch it.

use std::{collections::BTreeMap, sync::Arc};

use sql_syntax::ast::{
    COMMIT_TIMESTAMP_TYPE, ChangeStreamAction, ChangeStreamStatement, ColumnDefinition, QualifiedName,
    TypeName, Watched,
};
use sql_types::{SqlError, SqlResult, SqlState, SqlType};

use super::{
    change::Change,
    columns::define_columns,
    create_table::add_table,
    dependencies::Object,
    indexes::{Key, add_key},
    spanner::invalid,
};
use crate::{
    change_records::{CAPTURE_TYPES, COLUMNS, KEY_COLUMNS},
    interruption::RunResult,
    schema::{
        ChangeStream, DatabaseSchema, Namespace, Relation, RowDeletionPolicy, Table, is_temporary,
        undefined_relation,
    },
};

/// Maximum number of the change streams of a database, as in Spanner.
const MAX_STREAMS: usize = 10;

pub(super) fn run(change: &mut Change<'_, '_>, statement: &ChangeStreamStatement) -> RunResult<()> {
    let ChangeStreamStatement { name, action, may_skip, watched, options } = statement;
    let oid = match (action, change.schema.relation(name, change.state.search_path())) {
        (ChangeStreamAction::Create, _) => create(change, name, *may_skip)?,
        (_, Some(Relation::Table(table))) if table.change_stream.is_some() => Some(table.oid),
        _ => change.skip_or_fail(*may_skip, undefined_relation(name).without_position()).map(|()| None)?,
    };
    let Some(oid) = oid else { return Ok(()) };
    if *action == ChangeStreamAction::Drop {
        change.schema.tables.remove(&oid);
        return Ok(());
    }
    let new = ChangeStream {
        tables: Some(BTreeMap::new()),
        options: BTreeMap::new(),
        created_at: change.state.now(),
    };
    let mut stream = change.table(oid)?.change_stream.clone().unwrap_or(new);
    match watched {
        Some(Watched::All) => {
            // Storing the namespaces again makes a concurrent `CREATE TABLE` conflict, which would otherwise miss the stream.
            change.schema.namespaces.values_mut().for_each(|own| *own = Arc::new(Namespace::clone(own)));
            stream.tables = None;
        }
        Some(Watched::Tables(tables)) => {
            stream.tables = Some(
                tables
                    .iter()
                    .map(|(name, columns)| watch(change, name, columns.as_deref()))
                    .collect::<SqlResult<_>>()?,
            )
        }
        None => {}
    }
    options.iter().try_for_each(|(name, value)| set_option(&mut stream, name, value.as_deref()))?;
    let hours = stream
        .retention_hours()
        .ok_or_else(|| invalid("the retention_period must be from 1d to 30d".to_owned()))?;
    let table = change.table_mut(oid)?;
    (table.change_stream, table.row_deletion) =
        (Some(stream), Some(RowDeletionPolicy { column: 0, days: hours.div_ceil(24) }));
    // Storing the watched tables again lets their concurrent writers conflict.
    let watched = Vec::from_iter(
        change.schema.tables.values().filter(|table| table.watchers.contains(&oid)).map(|table| table.oid),
    );
    Ok(watched.into_iter().try_for_each(|oid| change.table_mut(oid).map(drop))?)
}

/// Adds the table for the records, and returns its OID unless the statement is skipped.
fn create(change: &mut Change<'_, '_>, name: &QualifiedName, if_not_exists: bool) -> RunResult<Option<u32>> {
    let Some(oid) = add_table(change, name, if_not_exists, None)? else { return Ok(None) };
    if name.schema.is_some() || streams(&change.schema).count() >= MAX_STREAMS {
        return Err(invalid(format!(
            "a database can have {MAX_STREAMS} change streams, all in its default schema"
        ))
        .into());
    }
    let columns = COLUMNS.map(|(column, sql_type)| {
        let element = if sql_type == SqlType::TIMESTAMPTZ {
            COMMIT_TIMESTAMP_TYPE
        } else {
            SqlType::from(sql_type.base).name()
        };
        let type_name = TypeName {
            name: element.to_owned(),
            modifiers: Vec::new(),
            is_array: sql_type.is_array,
            position: 0,
        };
        ColumnDefinition {
            name: column.to_owned(),
            type_name,
            collation: None,
            is_not_null: false,
            is_hidden: false,
            default: None,
        }
    });
    define_columns(change, oid, &columns)?;
    let names = Vec::from_iter(columns[..KEY_COLUMNS].iter().map(|column| column.name.clone()));
    let key = Key {
        name: None,
        columns: &names,
        descending: None,
        is_primary: true,
        nulls_are_equal: false,
        deferral: None,
    };
    add_key(change, oid, &key).map(|()| Some(oid))
}

fn watch(
    change: &Change<'_, '_>,
    name: &QualifiedName,
    columns: Option<&[String]>,
) -> SqlResult<(u32, Option<Vec<usize>>)> {
    let table = change.require_table(name)?;
    if !is_watchable(&table) {
        return Err(invalid(format!("table \"{}\" needs a primary key for a change stream", table.name)));
    }
    Ok((table.oid, columns.map(|names| names.iter().map(|name| table.column(name)).collect()).transpose()?))
}

fn set_option(stream: &mut ChangeStream, name: &str, value: Option<&str>) -> SqlResult<()> {
    let value = match (name, value) {
        (_, None) => None,
        ("retention_period", Some(period)) => Some(period.to_owned()),
        ("value_capture_type", Some(kind)) if CAPTURE_TYPES.contains(&kind) => Some(kind.to_owned()),
        ("exclude_insert" | "exclude_update" | "exclude_delete" | "exclude_ttl_deletes", Some(word))
            if ["true", "false"].contains(&&*word.to_lowercase()) =>
        {
            Some(word.to_lowercase())
        }
        ("allow_txn_exclusion" | "partition_mode", _) => {
            return Err(SqlError::unsupported(format_args!("the option {name}")));
        }
        _ => return Err(invalid(format!("a change stream has no option {name} with this value"))),
    };
    stream.options.remove(name);
    stream.options.extend(value.map(|value| (name.to_owned(), value)));
    Ok(())
}

fn streams(schema: &DatabaseSchema) -> impl Iterator<Item = (&Table, &ChangeStream)> {
    schema.tables.values().filter_map(|table| Some((&**table, table.change_stream.as_ref()?)))
}

fn is_watchable(table: &Table) -> bool {
    table.primary_key().is_some() && table.change_stream.is_none() && !is_temporary(table.oid)
}

/// Gives each table the list of the streams that watch it, after any schema change.
pub(super) fn update_watchers(change: &mut Change<'_, '_>) -> SqlResult<()> {
    let all = Vec::from_iter(streams(&change.schema));
    let changes = Vec::from_iter(change.schema.tables.values().filter_map(|table| {
        let watches = |stream: &ChangeStream| {
            is_watchable(table) && stream.tables.as_ref().is_none_or(|tables| tables.contains_key(&table.oid))
        };
        let watchers =
            Vec::from_iter(all.iter().filter(|(_, stream)| watches(stream)).map(|(records, _)| records.oid));
        (watchers != table.watchers).then_some((table.oid, watchers))
    }));
    changes
        .into_iter()
        .try_for_each(|(oid, watchers)| change.table_mut(oid).map(|table| table.watchers = watchers))
}

/// Fails if a change stream names this table or column.
pub(super) fn check_drop(schema: &DatabaseSchema, object: Object) -> SqlResult<()> {
    let names_it = |(_, stream): &(&Table, &ChangeStream)| match (object, &stream.tables) {
        (Object::Table(oid), Some(tables)) => tables.contains_key(&oid),
        (Object::Column(oid, position), Some(tables)) => {
            tables.get(&oid).into_iter().flatten().flatten().any(|own| *own == position)
        }
        _ => false,
    };
    match streams(schema).find(names_it) {
        Some((records, _)) => Err(SqlError::new(
            SqlState::DEPENDENT_OBJECTS_STILL_EXIST,
            format!("change stream \"{}\" watches the object", records.name),
        )),
        None => Ok(()),
    }
}
