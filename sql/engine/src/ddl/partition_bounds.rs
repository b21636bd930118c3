//! Checks the key of a new partitioned table, and the bound of a new partition.

use std::collections::BTreeSet;

use sql_syntax::ast::{BoundClause, Expr, ExprKind, PartitionKeyClause, PartitionStrategy};
use sql_types::{BaseType, Datum, SqlError, SqlResult, SqlState, SqlType, write_stored};

use super::{change::Change, indexes::key_columns_of};
use crate::{
    binder::{bind_row_expression, range_limits},
    interruption::RunResult,
    rows::read_value,
    schema::{Column, ColumnDefault, DatabaseSchema, Index, PartitionBound, Partitioning, RangeLimit, Table},
};

fn invalid(message: impl Into<String>) -> SqlError {
    SqlError::new(SqlState::INVALID_OBJECT_DEFINITION, message)
}

fn invalid_bound(message: impl Into<String>) -> SqlError {
    SqlError::new(SqlState::INVALID_TABLE_DEFINITION, message)
}

/// Returns the column that a partition gets for a column of its parent. Only the parent has the identity.
pub(super) fn column_of_partition(column: &Column) -> Column {
    let is_identity = matches!(column.default, ColumnDefault::Identity { .. });
    Column {
        default: if is_identity { ColumnDefault::Null } else { column.default.clone() },
        missing_value: None,
        comment: None,
        ..column.clone()
    }
}

pub(super) fn set_partition_key(
    change: &mut Change<'_, '_>,
    oid: u32,
    clause: &PartitionKeyClause,
) -> SqlResult<()> {
    use BaseType::*;
    let table = change.table(oid)?;
    let key = Index { columns: key_columns_of(change, &table, &clause.values)?, ..Index::default() };
    if clause.strategy == PartitionStrategy::List && key.columns.len() > 1 {
        return Err(invalid("cannot use \"list\" partition strategy with more than one column"));
    } else if table.on_commit.is_some() {
        return Err(SqlError::unsupported("ON COMMIT for a partitioned table"));
    }
    for (_, column) in table.live_columns().filter(|(position, _)| key.uses(*position)) {
        if matches!(column.default, ColumnDefault::Generated(_)) {
            return Err(invalid("cannot use generated column in partition key"));
        }
    }
    if key.expressions().any(|expression| expression.columns().is_empty()) {
        return Err(invalid("cannot use constant expression as partition key"));
    }
    for column in &key.columns {
        let collation =
            column.collation.as_ref().or_else(|| table.columns[column.position()?].collation.as_ref());
        let sql_type = column.sql_type(&table);
        let has_hash = !sql_type.is_array
            && matches!(
                sql_type.base,
                Bool | Int2
                    | Int4
                    | Int8
                    | Numeric
                    | Float4
                    | Float8
                    | Text
                    | Varchar
                    | Bpchar
                    | Bytea
                    | Uuid
                    | Date
                    | Time
                    | Timestamp
                    | TimestampTz
            );
        if clause.strategy == PartitionStrategy::Hash && !has_hash {
            return Err(SqlError::unsupported(format_args!("a hash partition of the type {sql_type}")));
        } else if clause.strategy == PartitionStrategy::Range
            && collation.and_then(|name| sql_functions::Collation::from_name(name)?.language_tag()).is_some()
        {
            return Err(SqlError::unsupported("a range partition with the collation of a language"));
        }
    }
    change.table_mut(oid)?.partitioning = Some(Partitioning {
        strategy: clause.strategy,
        follows_collations: !key.is_plain(),
        key: key.columns,
        partitions: Default::default(),
    });
    Ok(())
}

/// Computes the bound of a new partition with this name. It fails if another partition takes one of its keys.
pub(super) fn new_bound(
    change: &Change<'_, '_>,
    parent: &Table,
    name: &str,
    clause: &BoundClause,
) -> RunResult<PartitionBound> {
    let partitioning = parent
        .partitioning
        .as_ref()
        .ok_or_else(|| invalid(format!("table \"{}\" is not partitioned", parent.name)))?;
    let targets = Vec::from_iter(partitioning.key.iter().map(|column| {
        (column.sql_type(parent), column.position().map_or(-1, |position| parent.columns[position].modifier))
    }));
    let types = Vec::from_iter(targets.iter().map(|(sql_type, _)| *sql_type));
    let bound = match (clause, partitioning.strategy) {
        (BoundClause::Default, PartitionStrategy::Range | PartitionStrategy::List) => PartitionBound::Default,
        (BoundClause::List(list), PartitionStrategy::List) => PartitionBound::List(
            list.iter()
                .map(|expr| value_of(change, expr, targets[0]).map(|value| stored(&value)))
                .collect::<RunResult<_>>()?,
        ),
        (BoundClause::Range([lower, upper]), PartitionStrategy::Range) => {
            let [lower, upper] = [limits_of(change, lower, &targets)?, limits_of(change, upper, &targets)?];
            if range_limits(&change.schema, &lower, &types)? >= range_limits(&change.schema, &upper, &types)?
            {
                return Err(invalid(format!("empty range bound specified for partition \"{name}\"")).into());
            }
            PartitionBound::Range([lower, upper])
        }
        (&BoundClause::Hash { modulus, remainder }, PartitionStrategy::Hash) if remainder < modulus => {
            PartitionBound::Hash { modulus, remainder }
        }
        (_, strategy) => {
            return Err(invalid_bound(
                format!("invalid bound specification for a {strategy:?} partition").to_lowercase(),
            )
            .into());
        }
    };
    for (oid, other) in &partitioning.partitions {
        if overlap(&change.schema, &types, &bound, other)? {
            return Err(invalid(format!(
                "partition \"{name}\" would overlap partition \"{}\"",
                change.table(*oid)?.name
            ))
            .into());
        }
    }
    Ok(bound)
}

fn stored(value: &Datum) -> Vec<u8> {
    let mut bytes = Vec::new();
    write_stored(value, &mut bytes);
    bytes
}

fn value_of(change: &Change<'_, '_>, expr: &Expr, target: (SqlType, i32)) -> RunResult<Datum> {
    let (scalar, _) = bind_row_expression(change.state, None, expr, Some(target), "partition bound")?;
    change.executor.evaluate(&scalar, &[])
}

fn limits_of(
    change: &Change<'_, '_>,
    list: &[Expr],
    targets: &[(SqlType, i32)],
) -> RunResult<Vec<RangeLimit<Vec<u8>>>> {
    if list.len() != targets.len() {
        return Err(
            invalid_bound("FROM and TO must specify exactly one value per partitioning column").into()
        );
    }
    let mut limits: Vec<RangeLimit<Vec<u8>>> = Vec::new();
    for (expr, target) in list.iter().zip(targets) {
        let limit = match &expr.kind {
            ExprKind::Column(path) if *path == ["minvalue"] => RangeLimit::MinValue,
            ExprKind::Column(path) if *path == ["maxvalue"] => RangeLimit::MaxValue,
            _ => match value_of(change, expr, *target)? {
                Datum::Null => return Err(invalid("cannot specify NULL in range bound").into()),
                value => RangeLimit::Value(stored(&value)),
            },
        };
        if limits.last().is_some_and(|last| !matches!(last, RangeLimit::Value(_)) && *last != limit) {
            return Err(SqlError::new(
                SqlState::DATATYPE_MISMATCH,
                "every bound following MINVALUE or MAXVALUE must be the same",
            )
            .into());
        }
        limits.push(limit);
    }
    Ok(limits)
}

fn overlap(
    schema: &DatabaseSchema,
    types: &[SqlType],
    one: &PartitionBound,
    other: &PartitionBound,
) -> SqlResult<bool> {
    let limits = |stored| range_limits(schema, stored, types);
    let values = |list: &[Vec<u8>]| {
        list.iter()
            .map(|stored| read_value(schema, types[0], &mut &stored[..]))
            .collect::<SqlResult<BTreeSet<_>>>()
    };
    Ok(match (one, other) {
        (PartitionBound::Range(one), PartitionBound::Range(other)) => {
            limits(&one[0])? < limits(&other[1])? && limits(&other[0])? < limits(&one[1])?
        }
        (PartitionBound::List(one), PartitionBound::List(other)) => {
            !values(one)?.is_disjoint(&values(other)?)
        }
        (
            &PartitionBound::Hash { modulus, remainder },
            &PartitionBound::Hash { modulus: other_modulus, remainder: other_remainder },
        ) => {
            let smaller = modulus.min(other_modulus);
            if modulus.max(other_modulus) % smaller != 0 {
                return Err(invalid(
                    "every hash partition modulus must be a factor of the next larger modulus",
                ));
            }
            remainder % smaller == other_remainder % smaller
        }
        _ => one == other,
    })
}
