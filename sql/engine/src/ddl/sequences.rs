//! Creates and alters sequences, also those of serial and identity columns.

use std::sync::Arc;

use sql_syntax::{
    Dialect,
    ast::{ObjectKind, QualifiedName, RelationKind, SequenceOptions},
};
use sql_types::{Datum, SqlError, SqlResult, SqlState, SqlType};

use super::{
    change::{Change, RelationId, wrong_kind},
    names::{NamedObject, default_name},
    owners::{access_of, new_owner},
};
use crate::{
    access::Holder,
    binder::resolve_type,
    interruption::RunResult,
    keys::storage_prefix,
    schema::{ColumnDefault, DEFAULT_SEQUENCE_KIND, DatabaseSchema, Sequence, Table},
};

pub(super) fn create_sequence(
    change: &mut Change<'_, '_>,
    name: &QualifiedName,
    if_not_exists: bool,
    options: &SequenceOptions,
) -> RunResult<()> {
    let namespace = change.creation_namespace(name)?;
    if change.is_name_free(namespace, &name.name, if_not_exists)? {
        let sql_type = requested_type(change, options)?.unwrap_or(SqlType::INT8);
        let oid = add_sequence(
            change,
            namespace,
            name.name.clone(),
            sql_type,
            options,
            new_owner(change.state, None)?,
        )?;
        set_owner(change, oid, options)?;
    }
    Ok(())
}

/// Creates the sequence of a serial or identity column, and returns its OID.
pub(super) fn create_owned_sequence(
    change: &mut Change<'_, '_>,
    table: &Table,
    position: usize,
    options: &SequenceOptions,
) -> RunResult<u32> {
    let column = &table.columns[position];
    if options.type_name.is_some() {
        return Err(SqlError::new(SqlState::SYNTAX_ERROR, "conflicting or redundant options").into());
    }
    check_identity_type(column.sql_type)?;
    let name = match &options.name {
        None => default_name(&change.schema, table, &[&column.name], NamedObject::Sequence),
        Some(name) if name.schema.is_some() && change.creation_namespace(name)? != table.namespace => {
            return Err(
                SqlError::unsupported("an identity's sequence in another schema than its table").into()
            );
        }
        Some(name) => change.is_name_free(table.namespace, &name.name, false).map(|_| name.name.clone())?,
    };
    let oid = add_sequence(change, table.namespace, name, column.sql_type, options, table.access.owner)?;
    change.sequence_mut(oid)?.owner = Some((table.oid, position));
    Ok(oid)
}

fn add_sequence(
    change: &mut Change<'_, '_>,
    namespace: u32,
    name: String,
    sql_type: SqlType,
    options: &SequenceOptions,
    owner: Holder,
) -> RunResult<u32> {
    let has_default_kind = change.state.dialect != Dialect::Postgresql
        && sql_type == SqlType::INT8
        && (options.increment, options.min_value, options.max_value) == (None, None, None)
        && change.schema.database_options().any(|(name, ..)| name == DEFAULT_SEQUENCE_KIND);
    let is_bit_reversed = options.is_bit_reversed || has_default_kind;
    if change.schema.database.is_googlesql && !is_bit_reversed {
        return Err(SqlError::new(
            SqlState::SYNTAX_ERROR,
            "the sequence needs the kind bit_reversed_positive",
        )
        .into());
    }
    let (lowest, highest) = type_range(sql_type)?;
    let increment = options.increment.unwrap_or(1);
    let min = options.min_value.flatten().unwrap_or(if increment < 0 { lowest } else { 1 });
    let max = options.max_value.flatten().unwrap_or(if increment < 0 { -1 } else { highest });
    let start = options.start.unwrap_or(if increment < 0 { max } else { min });
    let oid = change.new_oid(namespace)?;
    let sequence = Sequence {
        oid,
        namespace,
        name,
        storage: change.new_storage(oid),
        sql_type,
        start,
        first: options.restart.flatten().unwrap_or(start),
        increment,
        min,
        max,
        cycles: options.cycle.unwrap_or(false),
        cache: options.cache,
        is_bit_reversed,
        skipped: skipped_numbers(options, None)?,
        owner: None,
        comment: None,
        access: access_of(change, ObjectKind::Sequence, namespace, owner),
    };
    validate(&sequence, Some(sequence.first), options)?;
    change.schema.sequences.insert(oid, Arc::new(sequence));
    Ok(oid)
}

/// Takes a number from a sequence that this statement has created, by moving its first number.
///
/// `nextval` cannot do this. It runs the statement again after it has reserved numbers, and each run creates
/// another sequence.
pub(super) fn take_first_number(sequence: &mut Sequence) -> SqlResult<Datum> {
    let Sequence { min, max, increment, .. } = *sequence;
    let (start, end, limit) = if increment > 0 { (min, max, "maximum") } else { (max, min, "minimum") };
    let exhausted = || {
        let message = format!("nextval: reached {limit} value of sequence \"{}\" ({end})", sequence.name);
        SqlError::new(SqlState::SEQUENCE_GENERATOR_LIMIT_EXCEEDED, message)
    };
    let restart = sequence.cycles.then_some(start);
    let number =
        Some(sequence.first).filter(|first| (min..=max).contains(first)).or(restart).ok_or_else(exhausted)?;
    sequence.first = number.checked_add(increment).or(restart).ok_or_else(exhausted)?;
    Ok(Datum::Int(number))
}

pub(super) fn alter_sequence(
    change: &mut Change<'_, '_>,
    name: &QualifiedName,
    if_exists: bool,
    options: &SequenceOptions,
) -> RunResult<()> {
    match change.find_altered(name, if_exists)? {
        None => Ok(()),
        Some(RelationId::Sequence(oid)) => {
            apply_options(change, oid, requested_type(change, options)?, options)?;
            Ok(set_owner(change, oid, options)?)
        }
        Some(_) => Err(wrong_kind(name, RelationKind::Sequence).into()),
    }
}

/// Gives the sequence of an identity column the column's new type.
pub(super) fn set_identity_type(change: &mut Change<'_, '_>, oid: u32, sql_type: SqlType) -> RunResult<()> {
    check_identity_type(sql_type)?;
    apply_options(change, oid, Some(sql_type), &SequenceOptions::default())
}

/// Lets a sequence continue at `first`. The new storage makes the restart part of the transaction.
pub(super) fn restart(change: &mut Change<'_, '_>, oid: u32, first: Option<i64>) -> SqlResult<()> {
    let storage = change.new_storage(oid);
    let sequence = change.sequence_mut(oid)?;
    sequence.storage = storage;
    sequence.first = first.unwrap_or(sequence.start);
    Ok(())
}

pub(super) fn apply_options(
    change: &mut Change<'_, '_>,
    oid: u32,
    new_type: Option<SqlType>,
    options: &SequenceOptions,
) -> RunResult<()> {
    let sequence = change.sequence_mut(oid)?;
    let (old_lowest, old_highest) = type_range(sequence.sql_type)?;
    sequence.sql_type = new_type.unwrap_or(sequence.sql_type);
    let (lowest, highest) = type_range(sequence.sql_type)?;
    sequence.increment = options.increment.unwrap_or(sequence.increment);
    // A bound that was the limit of the old type becomes the limit of the new type.
    sequence.min = match options.min_value {
        Some(Some(min)) => min,
        _ if new_type.is_some() && sequence.min == old_lowest => lowest,
        Some(None) if sequence.increment < 0 => lowest,
        Some(None) => 1,
        None => sequence.min,
    };
    sequence.max = match options.max_value {
        Some(Some(max)) => max,
        _ if new_type.is_some() && sequence.max == old_highest => highest,
        Some(None) if sequence.increment < 0 => -1,
        Some(None) => highest,
        None => sequence.max,
    };
    sequence.start = options.start.unwrap_or(sequence.start);
    sequence.cycles = options.cycle.unwrap_or(sequence.cycles);
    sequence.cache = options.cache.or(sequence.cache);
    sequence.skipped = skipped_numbers(options, sequence.skipped)?;
    if let Some(first) = options.restart {
        restart(change, oid, first)?;
    }
    let sequence = change.sequence(oid)?;
    // Nodes reserve numbers in advance, so the current number is known only while none are reserved.
    let stored =
        change.executor.transaction().get(&storage_prefix(sequence.storage), change.executor.tier)?;
    Ok(validate(&sequence, stored.is_none().then_some(sequence.first), options)?)
}

fn invalid(message: impl Into<String>) -> SqlError {
    SqlError::new(SqlState::INVALID_PARAMETER_VALUE, message)
}

/// Returns the range that a sequence leaves out after a statement with these options.
fn skipped_numbers(options: &SequenceOptions, old: Option<[i64; 2]>) -> SqlResult<Option<[i64; 2]>> {
    match options.skipped {
        [None, None] => Ok(old),
        [Some(first), Some(last)] if first <= last => Ok((last > 0).then_some([first, last])),
        _ => Err(invalid("a skip range needs its first and its last number, in this order")),
    }
}

fn requested_type(change: &Change<'_, '_>, options: &SequenceOptions) -> SqlResult<Option<SqlType>> {
    options.type_name.as_ref().map(|name| Ok(resolve_type(change.state, name)?.sql_type)).transpose()
}

fn type_range(sql_type: SqlType) -> SqlResult<(i64, i64)> {
    match sql_type {
        SqlType::INT2 => Ok((i16::MIN.into(), i16::MAX.into())),
        SqlType::INT4 => Ok((i32::MIN.into(), i32::MAX.into())),
        SqlType::INT8 => Ok((i64::MIN, i64::MAX)),
        _ => Err(invalid("sequence type must be smallint, integer, or bigint")),
    }
}

fn check_identity_type(sql_type: SqlType) -> SqlResult<()> {
    match type_range(sql_type) {
        Ok(_) => Ok(()),
        Err(_) => Err(invalid("identity column type must be smallint, integer, or bigint")),
    }
}

/// Fails unless the bounds fit the type, and the start and the `current` number lie within the bounds.
fn validate(sequence: &Sequence, current: Option<i64>, options: &SequenceOptions) -> SqlResult<()> {
    let Sequence { min, max, sql_type, .. } = *sequence;
    if sequence.is_bit_reversed && (sql_type != SqlType::INT8 || min < 1) {
        return Err(invalid("a bit-reversed sequence needs a positive counter of 64 bits"));
    }
    if sequence.increment == 0 {
        return Err(invalid("INCREMENT must not be zero"));
    }
    let (lowest, highest) = type_range(sql_type)?;
    for (option, bound) in [("MAXVALUE", max), ("MINVALUE", min)] {
        if !(lowest..=highest).contains(&bound) {
            return Err(invalid(format!(
                "{option} ({bound}) is out of range for sequence data type {sql_type}"
            )));
        }
    }
    if min >= max {
        return Err(invalid(format!("MINVALUE ({min}) must be less than MAXVALUE ({max})")));
    }
    for (option, number) in [("START", sequence.start), ("RESTART", current.unwrap_or(min))] {
        if number < min {
            return Err(invalid(format!("{option} value ({number}) cannot be less than MINVALUE ({min})")));
        }
        if number > max {
            return Err(invalid(format!(
                "{option} value ({number}) cannot be greater than MAXVALUE ({max})"
            )));
        }
    }
    match options.cache {
        Some(cache @ ..=0) => Err(invalid(format!("CACHE ({cache}) must be greater than zero"))),
        _ => Ok(()),
    }
}

/// Returns the table and the position of the identity column that takes its numbers from the sequence.
pub(super) fn identity_column<'a>(
    schema: &'a DatabaseSchema,
    sequence: &Sequence,
) -> Option<(&'a Table, usize)> {
    let (table, position) = sequence.owner?;
    let table = schema.tables.get(&table)?;
    let default = &table.columns.get(position)?.default;
    matches!(default, ColumnDefault::Identity { sequence: oid, .. } if *oid == sequence.oid)
        .then_some((table, position))
}

fn set_owner(change: &mut Change<'_, '_>, oid: u32, options: &SequenceOptions) -> SqlResult<()> {
    if options.name.is_some() {
        return Err(SqlError::new(SqlState::SYNTAX_ERROR, "invalid sequence option SEQUENCE NAME"));
    }
    let Some(owned_by) = &options.owned_by else { return Ok(()) };
    let sequence = change.sequence(oid)?;
    let mut owner = None;
    if let Some((table, column)) = owned_by {
        let table = change.require_table(table)?;
        if table.namespace != sequence.namespace {
            let message = "sequence must be in same schema as table it is linked to";
            return Err(SqlError::new(SqlState::OBJECT_NOT_IN_PREREQUISITE_STATE, message));
        }
        if table.access.owner != sequence.access.owner {
            let message = "sequence must have same owner as table it is linked to";
            return Err(SqlError::new(SqlState::OBJECT_NOT_IN_PREREQUISITE_STATE, message));
        }
        owner = Some((table.oid, table.column(column)?));
    }
    if let Some((table, _)) = identity_column(&change.schema, &sequence) {
        let detail = format!("Sequence \"{}\" is linked to table \"{}\".", sequence.name, table.name);
        let message = "cannot change ownership of identity sequence";
        return Err(SqlError::new(SqlState::FEATURE_NOT_SUPPORTED, message).with_detail(detail));
    }
    change.sequence_mut(oid)?.owner = owner;
    Ok(())
}
