//! Binds the bounds of partitions as conditions, and a scan of a partitioned table as the union of its partitions.

use sql_functions::resolve_function;
use sql_syntax::ast::SetOperator;
use sql_types::{Datum, SqlError, SqlResult, SqlType};

use super::{Binder, bind_index, comparison::searching};
use crate::{
    plan::{
        Call, Combine, Comparison, ElementTest, Node, NodeKind, Quantified, Rows, Scalar, SpecialFunction,
        TableSlots,
    },
    rows::read_value,
    schema::{DatabaseSchema, PartitionBound, Partitioning, RangeLimit, Table},
    system::SessionState,
};

/// The values of a partitioned table's key for a row, with their types.
struct BoundKey<'a> {
    schema: &'a DatabaseSchema,
    values: Vec<Scalar>,
    types: Vec<SqlType>,
}

/// Returns the conditions that all rows of a partition meet, for a table whose slots begin at `first_slot`. Other tables have none.
pub(crate) fn partition_conditions(
    state: &SessionState,
    schema: &DatabaseSchema,
    table: &Table,
    first_slot: usize,
) -> SqlResult<Vec<Scalar>> {
    let (mut conditions, mut child) = (Vec::new(), table.oid);
    for parent in schema.ancestors(table) {
        let damaged = || SqlError::internal(format!("the table {} lacks a partition", parent.name));
        let partitioning = parent.partitioning.as_ref().ok_or_else(damaged)?;
        let values = bind_index(state, parent, &parent.partition_key(), first_slot)?.keys;
        let key = BoundKey {
            schema,
            values,
            types: partitioning.key.iter().map(|column| column.sql_type(parent)).collect(),
        };
        conditions
            .extend(key.conditions(partitioning, partitioning.partitions.get(&child).ok_or_else(damaged)?)?);
        child = parent.oid;
    }
    Ok(conditions)
}

/// Reads the values of one end of a range. They have these types.
pub(crate) fn range_limits(
    schema: &DatabaseSchema,
    limits: &[RangeLimit<Vec<u8>>],
    types: &[SqlType],
) -> SqlResult<Vec<RangeLimit<Datum>>> {
    let read = |(limit, sql_type): (&RangeLimit<Vec<u8>>, &SqlType)| match limit {
        RangeLimit::MinValue => Ok(RangeLimit::MinValue),
        RangeLimit::Value(stored) => read_value(schema, *sql_type, &mut &stored[..]).map(RangeLimit::Value),
        RangeLimit::MaxValue => Ok(RangeLimit::MaxValue),
    };
    limits.iter().zip(types).map(read).collect()
}

fn is_null(value: &Scalar) -> Scalar {
    Scalar::IsNull(Box::new(value.clone()))
}

impl BoundKey<'_> {
    /// Returns conditions that are all true for the rows within a bound.
    fn conditions(&self, partitioning: &Partitioning, bound: &PartitionBound) -> SqlResult<Vec<Scalar>> {
        sql_types::count_steps(32)?;
        Ok(match bound {
            PartitionBound::Default => {
                let others =
                    partitioning.partitions.values().filter(|other| **other != PartitionBound::Default);
                let others = others.map(|other| self.conditions(partitioning, other).map(Scalar::all_of));
                vec![
                    Scalar::Coalesce(vec![
                        Scalar::Or(others.collect::<SqlResult<_>>()?),
                        Scalar::Constant(false.into()),
                    ])
                    .negated(),
                ]
            }
            PartitionBound::Range([lower, upper]) => {
                let known = self.values.iter().map(|value| is_null(value).negated());
                known.chain([self.beyond(lower, true)?, self.beyond(upper, false)?]).collect()
            }
            PartitionBound::List(list) => {
                let read = |stored: &Vec<u8>| read_value(self.schema, self.types[0], &mut &stored[..]);
                let list = list.iter().map(read).collect::<SqlResult<Vec<Datum>>>()?;
                let has_null = list.iter().any(Datum::is_null);
                let array =
                    Scalar::Special(SpecialFunction::Array, list.into_iter().map(Scalar::Constant).collect());
                let is_listed = searching(Quantified {
                    left: self.values[0].clone(),
                    test: ElementTest::Compare(Comparison::Equal),
                    array,
                    is_all: false,
                });
                vec![if has_null { Scalar::Or(vec![is_null(&self.values[0]), is_listed]) } else { is_listed }]
            }
            PartitionBound::Hash { modulus, remainder } => {
                let function = resolve_function(
                    "hash_partition_remainder",
                    &[&[SqlType::INT8], &self.types[..]].concat(),
                )?;
                let call = Call {
                    function,
                    arguments: [&[Scalar::Constant((*modulus).into())], &self.values[..]].concat(),
                };
                vec![Scalar::Compare(
                    Comparison::Equal,
                    Box::new([Scalar::Call(Box::new(call)), Scalar::Constant((*remainder).into())]),
                )]
            }
        })
    }

    /// Returns the condition that the key is at or after the lower end of a range, or before its upper end.
    fn beyond(&self, limits: &[RangeLimit<Vec<u8>>], is_lower: bool) -> SqlResult<Scalar> {
        let (mut pairs, mut is_after_values) = (Vec::new(), false);
        for (key, limit) in self.values.iter().zip(range_limits(self.schema, limits, &self.types)?) {
            match limit {
                RangeLimit::Value(value) => pairs.push([key.clone(), Scalar::Constant(value)]),
                end => is_after_values = end == RangeLimit::MaxValue,
            }
        }
        let comparison = match (is_lower, is_after_values) {
            (true, false) => Comparison::GreaterOrEqual,
            (true, true) => Comparison::Greater,
            (false, false) => Comparison::Less,
            (false, true) => Comparison::LessOrEqual,
        };
        Ok(match pairs.len() {
            0 => Scalar::Constant((is_lower != is_after_values).into()),
            1 => Scalar::Compare(comparison, Box::new(pairs.remove(0))),
            _ => Scalar::CompareRows(comparison, pairs),
        })
    }
}

impl Binder<'_> {
    /// Returns a step that puts the rows of all partitions into the slots of their partitioned table.
    pub(super) fn scan_partitions(&mut self, target: &TableSlots) -> SqlResult<Node> {
        self.partitioned_scans.push(target.clone());
        let mut sides = Vec::new();
        for leaf in self.state.schema.leaves(&target.table) {
            let (own, _) = self.table_slots(leaf.clone(), "")?;
            let conditions = partition_conditions(self.state, &self.state.schema, leaf, own.first_slot)?;
            self.count_work(conditions.iter().map(Scalar::size).sum())?;
            self.layout.partitions.insert(own.first_slot, (leaf.oid, conditions));
            let outputs = own.all().map(Scalar::Slot).chain([Scalar::Constant(leaf.oid.into())]).collect();
            sides.push(Rows { node: self.scan(own)?, outputs });
        }
        Ok(Node::from(match sides.is_empty() {
            true => NodeKind::Values { rows: Vec::new(), slots: target.all() },
            false => NodeKind::Combine(Box::new(Combine {
                operator: SetOperator::Union,
                is_all: true,
                sides,
                slots: target.all(),
            })),
        }))
    }
}
