//! Defines columns and their defaults, and fills a new column in the rows that exist.

use sql_functions::Collation;
use sql_syntax::{
    ast::{
        COMMIT_TIMESTAMP_TYPE, ColumnDefinition, DefaultClause, Expr, ExprKind, Literal, SequenceOptions,
        TypeName,
    },
    parse_object_name,
};
use sql_types::{
    CastContext, Datum, SqlError, SqlResult, SqlState, SqlType, cast, cast_context, write_stored,
};

use super::{
    change::{Change, RelationId},
    expressions::{nextval_argument, reworded},
    partition_bounds::column_of_partition,
    sequences::{create_owned_sequence, take_first_number},
    table_rows::{check_no_nulls, rewrite, rewrite_with},
};
use crate::{
    access::Privilege,
    binder::{bind_stored, resolve_collation, resolve_type, store_expression, table_rules},
    interruption::RunResult,
    plan::Scalar,
    results::ResultColumn,
    schema::{
        Column, ColumnDefault, DatabaseSchema, DeclaredType, Sequence, Table, definition_of, is_temporary,
    },
    stored_expression::StoredExpression,
};

/// A table has at most this many columns, dropped ones included.
const MAX_COLUMNS: usize = 1600;
const SYSTEM_COLUMNS: [&str; 6] = ["tableoid", "cmax", "xmax", "cmin", "xmin", "ctid"];

/// Fails if PostgreSQL reserves the name for a system column.
pub(super) fn check_column_name(schema: &DatabaseSchema, name: &str) -> SqlResult<()> {
    if SYSTEM_COLUMNS.contains(&name) && !schema.database.is_googlesql {
        let message = format!("column name \"{name}\" conflicts with a system column name");
        return Err(SqlError::new(SqlState::DUPLICATE_COLUMN, message));
    }
    Ok(())
}

pub(super) fn check_column_type(name: &str, sql_type: SqlType) -> SqlResult<()> {
    if [SqlType::UNKNOWN.base, SqlType::VOID.base, SqlType::RECORD.base].contains(&sql_type.base) {
        let message = format!("column \"{name}\" has pseudo-type {sql_type}");
        return Err(SqlError::new(SqlState::INVALID_TABLE_DEFINITION, message));
    }
    Ok(())
}

/// Fails for the row type of a table. Stored values of that type would not follow the changes of its columns.
pub(super) fn check_stored_type(schema: &DatabaseSchema, sql_type: SqlType) -> SqlResult<()> {
    if definition_of(sql_type).is_some_and(|oid| schema.tables.contains_key(&oid)) {
        return Err(SqlError::unsupported("storing values of the row type of a table")
            .with_hint("Create a composite type."));
    }
    Ok(())
}

/// Returns the name that a column of this type stores for its collation. The default one has none.
pub(super) fn column_collation(
    change: &Change<'_, '_>,
    declared: DeclaredType,
    name: Option<&str>,
) -> SqlResult<Option<String>> {
    let name = name.or_else(|| change.schema.domain(declared.domain?)?.value.collation.as_deref());
    let collation = name.map(|name| resolve_collation(change.state, name, declared.sql_type)).transpose()?;
    Ok(collation.filter(|collation| *collation != Collation::default()).map(Collation::name))
}

pub(super) fn duplicate_column(table: &Table, name: &str) -> SqlError {
    let message = format!("column \"{name}\" of relation \"{}\" already exists", table.name);
    SqlError::new(SqlState::DUPLICATE_COLUMN, message)
}

pub(super) fn push_column(table: &mut Table, new: Column) -> SqlResult<()> {
    let name = &new.name;
    if table.columns.len() >= MAX_COLUMNS {
        let message = format!("tables can have at most {MAX_COLUMNS} columns");
        return Err(SqlError::new(SqlState::TOO_MANY_COLUMNS, message));
    }
    if table.live_columns().any(|(_, column)| column.name == *name) {
        let message = format!("column \"{name}\" specified more than once");
        return Err(SqlError::new(SqlState::DUPLICATE_COLUMN, message));
    }
    check_column_type(name, new.sql_type)?;
    table.columns.push(new);
    Ok(())
}

/// Gives a table without columns those of a query's result. The first ones get `names`.
pub(super) fn push_result_columns(
    table: &mut Table,
    names: &[String],
    columns: &[ResultColumn],
) -> SqlResult<()> {
    for (position, column) in columns.iter().enumerate() {
        let (name, declared) = (
            names.get(position).unwrap_or(&column.name),
            DeclaredType { modifier: column.modifier, ..column.sql_type.into() },
        );
        push_column(
            table,
            Column { collation: column.collation.map(Collation::name), ..Column::new(name, declared) },
        )?;
    }
    Ok(())
}

pub(super) fn is_commit_timestamp(name: &TypeName) -> bool {
    name.name == COMMIT_TIMESTAMP_TYPE && !name.is_array
}

fn serial_type(name: &TypeName) -> Option<SqlType> {
    match &*name.name {
        "smallserial" => Some(SqlType::INT2),
        "serial" => Some(SqlType::INT4),
        "bigserial" => Some(SqlType::INT8),
        _ => None,
    }
}

/// Appends columns to a table's definition, and creates their sequences. It leaves the rows as they are.
pub(super) fn define_columns(
    change: &mut Change<'_, '_>,
    oid: u32,
    definitions: &[ColumnDefinition],
) -> RunResult<()> {
    let mut table = Table::clone(&*change.table(oid)?);
    let first = table.columns.len();
    for definition in definitions {
        let name = &definition.type_name;
        let column_type = match serial_type(name) {
            Some(_) if name.is_array => {
                let message = "array of serial is not implemented";
                return Err(SqlError::new(SqlState::FEATURE_NOT_SUPPORTED, message).at(name.position).into());
            }
            Some(sql_type) => {
                DeclaredType { modifier: sql_type.modifier(&name.modifiers)?, ..sql_type.into() }
            }
            None => resolve_type(change.state, name)?,
        };
        check_column_name(&change.schema, &definition.name)?;
        super::googlesql::check_new_column(&change.schema, &table, &definition.name)?;
        check_stored_type(&change.schema, column_type.sql_type)?;
        push_column(&mut table, Column::new(&definition.name, column_type))?;
    }
    // An expression may use a later column or its sequence, so expressions are planned after this loop.
    for (position, definition) in (first..).zip(definitions) {
        let default = match (&definition.default, serial_type(&definition.type_name)) {
            (Some(clause), Some(_)) => return Err(second_default(&table, &definition.name, clause).into()),
            (None, Some(_)) => {
                let options = SequenceOptions::default();
                ColumnDefault::Sequence(create_owned_sequence(change, &table, position, &options)?)
            }
            (Some(DefaultClause::Identity { is_always, options }), None) => {
                let sequence = create_owned_sequence(change, &table, position, options)?;
                ColumnDefault::Identity { sequence, is_always: *is_always }
            }
            (Some(DefaultClause::Generated(_)), None) => {
                ColumnDefault::Generated(StoredExpression::default())
            }
            (Some(DefaultClause::Expression(_)) | None, None) => ColumnDefault::Null,
        };
        let has_sequence = matches!(default, ColumnDefault::Sequence(_) | ColumnDefault::Identity { .. });
        table.columns[position].is_not_null = definition.is_not_null || has_sequence;
        table.columns[position].is_commit_timestamp = is_commit_timestamp(&definition.type_name);
        table.columns[position].is_hidden = definition.is_hidden;
        table.columns[position].default = default;
        table.columns[position].collation =
            column_collation(change, table.columns[position].declared(), definition.collation.as_deref())?;
    }
    for (position, definition) in (first..).zip(definitions) {
        match &definition.default {
            Some(DefaultClause::Expression(source)) => {
                table.columns[position].default =
                    column_default(change, &table, &table.columns[position], source)?;
            }
            Some(DefaultClause::Generated(source)) => {
                let column = &table.columns[position];
                let stored = store_value(change, &table, column, source, "column generation expressions")?;
                bind_generated(change, &table, column, &stored)?;
                table.columns[position].default = ColumnDefault::Generated(stored);
            }
            Some(DefaultClause::Identity { .. }) | None => {}
        }
    }
    *change.table_mut(oid)? = table;
    Ok(())
}

/// Returns the error for a serial column that has another source of values too.
fn second_default(table: &Table, column: &str, clause: &DefaultClause) -> SqlError {
    let sources = match clause {
        DefaultClause::Expression(_) => "multiple default values",
        DefaultClause::Identity { .. } => "both default and identity",
        DefaultClause::Generated(_) => "both default and generation expression",
    };
    let message = format!("{sources} specified for column \"{column}\" of table \"{}\"", table.name);
    SqlError::new(SqlState::SYNTAX_ERROR, message)
}

/// Validates the expression of a `DEFAULT` clause, and returns the form in which the column stores it.
pub(super) fn column_default(
    change: &Change<'_, '_>,
    table: &Table,
    column: &Column,
    source: &Expr,
) -> SqlResult<ColumnDefault> {
    if source.kind == ExprKind::Literal(Literal::Null) && column.domain.is_none() {
        return Ok(ColumnDefault::Null);
    }
    if let Some(name) = nextval_argument(source)
        && let Some(sequence) = find_sequence(change, name)
        && is_assignable(SqlType::INT8, column.sql_type)
        // Otherwise each call checks the privileges of the client that inserts.
&& change.require_privilege(sequence, Privilege::Usage).is_ok()
        && is_temporary(sequence) == is_temporary(table.oid)
    {
        return Ok(ColumnDefault::Sequence(sequence));
    }
    stored_default(change, table, column, source)
}

/// Works like [`column_default`], but always keeps the expression.
pub(super) fn stored_default(
    change: &Change<'_, '_>,
    table: &Table,
    column: &Column,
    source: &Expr,
) -> SqlResult<ColumnDefault> {
    let reference = || {
        SqlError::new(SqlState::FEATURE_NOT_SUPPORTED, "cannot use column reference in DEFAULT expression")
    };
    let stored = store_value(change, table, column, source, "DEFAULT expressions").map_err(|error| {
        if matches!(error.code, SqlState::UNDEFINED_COLUMN | SqlState::UNDEFINED_TABLE)
            && !error.message.starts_with("relation")
        {
            reference()
        } else {
            error
        }
    })?;
    if !stored.columns().is_empty() {
        return Err(reference());
    }
    bind_value(change, table, column, &stored).map(|_| ColumnDefault::Expression(stored))
}

/// Returns the OID of the sequence that an argument of `nextval` names.
fn find_sequence(change: &Change<'_, '_>, name: &str) -> Option<u32> {
    match change.look_up(&parse_object_name(name, &change.schema.database.name).ok()?) {
        Ok(Some(RelationId::Sequence(oid))) => Some(oid),
        _ => None,
    }
}

pub(super) fn is_assignable(from: SqlType, to: SqlType) -> bool {
    from == to || cast_context(from, to).is_some_and(|context| context <= CastContext::Assignment)
}

fn store_value(
    change: &Change<'_, '_>,
    table: &Table,
    column: &Column,
    expression: &Expr,
    clause: &'static str,
) -> SqlResult<StoredExpression> {
    let Column { name, sql_type, modifier, .. } = column;
    let mismatch = |found: &str| {
        let message =
            format!("column \"{name}\" is of type {sql_type} but default expression is of type {found}");
        SqlError::new(SqlState::DATATYPE_MISMATCH, message)
            .with_hint("You will need to rewrite or cast the expression.")
    };
    store_expression(change.state, table, expression, Some((*sql_type, *modifier)), clause)
        .map_err(|error| reworded(error, *sql_type, clause, mismatch))
}

/// Binds the default or the generation expression of a column.
pub(super) fn bind_value(
    change: &Change<'_, '_>,
    table: &Table,
    column: &Column,
    stored: &StoredExpression,
) -> SqlResult<Scalar> {
    bind_stored(change.state, table, stored, Some((column.sql_type, column.modifier)))
        .map(|(scalar, _)| scalar)
}

pub(super) fn bind_generated(
    change: &Change<'_, '_>,
    table: &Table,
    column: &Column,
    stored: &StoredExpression,
) -> SqlResult<Scalar> {
    let scalar = bind_value(change, table, column, stored)?;
    // GoogleSQL lets a generated column use the earlier ones, which are computed first.
    let own = table.column(&column.name).ok().filter(|_| change.schema.database.is_googlesql).unwrap_or(0);
    for Column { name, default, .. } in stored
        .columns()
        .into_iter()
        .filter(|position| *position >= own)
        .map(|position| &table.columns[position])
    {
        if matches!(default, ColumnDefault::Generated(_)) {
            let message = format!("cannot use generated column \"{name}\" in column generation expression");
            return Err(SqlError::new(SqlState::INVALID_OBJECT_DEFINITION, message)
                .with_detail("A generated column cannot reference another generated column."));
        }
    }
    if !scalar.is_immutable() {
        let message = "generation expression is not immutable";
        return Err(SqlError::new(SqlState::INVALID_OBJECT_DEFINITION, message));
    }
    Ok(scalar)
}

/// Adds a column to a table that may have rows. It rewrites the table only if the rows get different values.
pub(super) fn add_column(
    change: &mut Change<'_, '_>,
    oid: u32,
    definition: &ColumnDefinition,
) -> RunResult<()> {
    let position = change.table(oid)?.columns.len();
    define_columns(change, oid, std::slice::from_ref(definition))?;
    super::googlesql::check_unread_column(change, oid, position)?;
    let table = change.table(oid)?;
    for partition in
        Vec::from_iter(change.schema.descendants(&table).into_iter().map(|partition| partition.oid))
    {
        push_column(change.table_mut(partition)?, table.columns[position].clone())?;
        fill_column(change, partition, position)?;
        change.column_mut(partition, position)?.default =
            column_of_partition(&table.columns[position]).default;
    }
    fill_column(change, oid, position)
}

fn fill_column(change: &mut Change<'_, '_>, oid: u32, position: usize) -> RunResult<()> {
    let table = change.table(oid)?;
    let column = &table.columns[position];
    if column.domain.is_some() && column.default == ColumnDefault::Null {
        // The domain may have a default, and must accept the value.
        let default = table_rules(change.state, table.clone())?.defaults.swap_remove(position);
        return rewrite(change, &table, &[(position, &default)]);
    }
    let scalar = match &column.default {
        ColumnDefault::Null => return set_missing_value(change, &table, position, &Datum::Null),
        ColumnDefault::Expression(stored) | ColumnDefault::Generated(stored) => {
            bind_value(change, &table, column, stored)?
        }
        ColumnDefault::Sequence(sequence) | ColumnDefault::Identity { sequence, .. } => {
            return number_rows(change, &table, position, *sequence);
        }
    };
    if matches!(column.default, ColumnDefault::Expression(_))
        && !scalar.is_volatile()
        && column.domain.is_none()
        && !column.sql_type.base.is_row()
    {
        let value = change.executor.evaluate(&scalar, &[])?;
        return set_missing_value(change, &table, position, &value);
    }
    rewrite(change, &table, &[(position, &scalar)])
}

/// Fills a new column with the numbers of a sequence.
fn number_rows(change: &mut Change<'_, '_>, table: &Table, position: usize, sequence: u32) -> RunResult<()> {
    let (definition, Column { sql_type, modifier, .. }) =
        (change.sequence(sequence)?, &table.columns[position]);
    if definition.is_bit_reversed {
        return Err(SqlError::unsupported("adding a column with a bit-reversed identity").into());
    }
    let is_new = !change.state.schema.sequences.contains_key(&sequence);
    let (mut advanced, next) = (Sequence::clone(&definition), Scalar::NextValue(definition));
    rewrite_with(change, table, |executor, mut row| {
        let number =
            if is_new { take_first_number(&mut advanced)? } else { executor.evaluate(&next, &[])? };
        let value = cast(number, SqlType::INT8, *sql_type, executor.state)?;
        row[position] = executor.fit(value, (*sql_type, *modifier), false)?;
        Ok(row)
    })?;
    if is_new {
        change.sequence_mut(sequence)?.first = advanced.first;
    }
    Ok(())
}

/// Gives all rows that exist the same value in a new column.
fn set_missing_value(
    change: &mut Change<'_, '_>,
    table: &Table,
    position: usize,
    value: &Datum,
) -> RunResult<()> {
    if !value.is_null() {
        let mut stored = Vec::new();
        write_stored(value, &mut stored);
        change.column_mut(table.oid, position)?.missing_value = Some(stored);
    } else if table.columns[position].is_not_null {
        check_no_nulls(change, table, position)?;
    }
    Ok(())
}
