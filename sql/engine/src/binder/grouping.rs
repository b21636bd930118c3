//! Binds `GROUP BY`, and checks that a grouped query uses only values that are the same in each group.

use std::{
    collections::{BTreeMap, BTreeSet},
    ops::Range,
};

use sql_syntax::ast::{Expr, ExprKind, GroupingKind};
use sql_types::{SqlError, SqlResult, SqlState};

use super::{Binder, Output, error_at, grouping_sets::GroupingSets};
use crate::plan::{Scalar, Slots};

/// Maximum number of grouping sets, as in PostgreSQL.
const MAX_SETS: usize = 4096;

/// Holds grouping sets, each as the positions of its keys.
type Sets = Vec<BTreeSet<usize>>;

/// Binds one key, and returns its position.
type KeyBinder<'a> = &'a mut dyn FnMut(&Expr) -> SqlResult<usize>;

/// Returns the union of each set of `left` with each set of `right`.
fn product(left: &Sets, right: &Sets) -> SqlResult<Sets> {
    check_count(left.len() * right.len())?;
    let union = |one: &BTreeSet<usize>, other| sql_types::count_steps(4 * one.len()).map(|()| one | other);
    left.iter().flat_map(|one| right.iter().map(move |other| union(one, other))).collect()
}

fn check_count(count: usize) -> SqlResult<()> {
    if count > MAX_SETS {
        return Err(SqlError::new(
            SqlState::STATEMENT_TOO_COMPLEX,
            format!("too many grouping sets present (maximum {MAX_SETS})"),
        ));
    }
    Ok(())
}

/// Returns the sets of a list of entries.
fn sets_of_all(entries: &[Expr], key: KeyBinder<'_>) -> SqlResult<Sets> {
    entries.iter().try_fold(vec![BTreeSet::new()], |sets, entry| product(&sets, &sets_of(entry, key)?))
}

fn sets_of(entry: &Expr, key: KeyBinder<'_>) -> SqlResult<Sets> {
    let (kind, items) = match &entry.kind {
        ExprKind::GroupingSets { kind, items } => (*kind, items),
        ExprKind::Row(keys) => return Ok(vec![keys.iter().map(key).collect::<SqlResult<_>>()?]),
        _ => return Ok(vec![[key(entry)?].into()]),
    };
    if kind == GroupingKind::Distinct {
        return Ok(Vec::from_iter(BTreeSet::from_iter(sets_of_all(items, key)?)));
    }
    let mut sets = if kind == GroupingKind::Listed { Vec::new() } else { vec![BTreeSet::new()] };
    for item in items {
        let own = sets_of(item, key)?;
        match kind {
            GroupingKind::Rollup => sets.extend(product(&sets[sets.len() - 1..].to_vec(), &own)?),
            GroupingKind::Cube => sets.extend(product(&sets, &own)?),
            _ => sets.extend(own),
        }
        check_count(sets.len())?;
    }
    Ok(sets)
}

impl Binder<'_> {
    /// Binds `GROUP BY`. The slots from `first_computed` on hold aggregates, windows and the `expanded` sets.
    pub(super) fn grouping_sets(
        &mut self,
        list: &[Expr],
        outputs: &[Output],
        first_computed: usize,
        expanded: &Slots,
    ) -> SqlResult<GroupingSets> {
        self.level().clause = "GROUP BY";
        let (mut keys, mut named, mut has_twins) = (Vec::new(), BTreeMap::new(), false);
        let sets = sets_of_all(list, &mut |expr| {
            self.count_work(keys.len() + outputs.len())?;
            let key = self.group_key(expr, outputs, first_computed, expanded)?;
            let position = keys.iter().position(|other| *other == key).unwrap_or(keys.len());
            keys.extend((position == keys.len()).then_some(key));
            if let Some(output) = self.grouped_output(expr, outputs)? {
                has_twins |= *named.entry(position).or_insert(output) != output;
            }
            Ok(position)
        })?;
        // PostgreSQL takes two such outputs for two keys, of which a set may have only one.
        if has_twins && sets.len() > 1 {
            return Err(SqlError::unsupported(
                "grouping sets that name two outputs with the same expression",
            ));
        }
        Ok(GroupingSets { keys, sets })
    }

    /// Returns the position of the output that an entry of `GROUP BY` names, if it names one.
    fn grouped_output(&mut self, expr: &Expr, outputs: &[Output]) -> SqlResult<Option<usize>> {
        // In GoogleSQL, an alias hides a column.
        let is_googlesql = self.is_googlesql();
        let inputs = &self.level().names.columns;
        let is_input = !is_googlesql
            && matches!(&expr.kind, ExprKind::Column(path) if inputs.iter().any(|c| c.name == path[0]));
        if is_input { Ok(None) } else { self.named_output(outputs, expr, "GROUP BY") }
    }

    fn group_key(
        &mut self,
        expr: &Expr,
        outputs: &[Output],
        first_computed: usize,
        expanded: &Slots,
    ) -> SqlResult<Scalar> {
        let value = match self.grouped_output(expr, outputs)? {
            Some(position) if outputs[position].value.scalar.reads(expanded) => {
                return Err(SqlError::unsupported("a set-returning function in GROUP BY").at(expr.position));
            }
            Some(position) if outputs[position].value.scalar.reads(&(first_computed..usize::MAX).into()) => {
                let message = "aggregate and window functions are not allowed in GROUP BY";
                return Err(error_at(SqlState::GROUPING_ERROR, message, expr.position));
            }
            Some(position) => self.copy(&outputs[position].value)?,
            None => self.expression(expr)?,
        };
        if value.scalar.is_volatile() {
            return Err(SqlError::unsupported("a volatile function in GROUP BY").at(expr.position));
        }
        self.comparable(value)
    }

    pub(super) fn check_grouping(
        &mut self,
        GroupingSets { keys, sets }: &GroupingSets,
        input_slots: &Range<usize>,
        readers: &[&mut Scalar],
    ) -> SqlResult<()> {
        let is_of_definition = self.is_defining && self.views.len() <= 1;
        let relations = &self.level().names.relations;
        let position_of = |slot| keys.iter().position(|key| *key == Scalar::Slot(slot));
        let is_key = |slot| position_of(slot).is_some();
        let is_in_all_sets =
            |slot| position_of(slot).is_some_and(|position| sets.iter().all(|set| set.contains(&position)));
        // A primary key determines the other columns of its table.
        let determined: Vec<(u32, Range<usize>)> = relations
            .iter()
            .filter_map(|relation| relation.table.as_ref())
            .filter(|target| {
                let key = target.table.primary_key();
                key.is_some_and(|key| {
                    key.positions().all(|position| is_in_all_sets(target.first_slot + position))
                })
            })
            .map(|target| (target.table.oid, target.columns()))
            .collect();
        let varies = |slot| {
            input_slots.contains(&slot)
                && !is_key(slot)
                && !determined.iter().any(|(_, slots)| slots.contains(&slot))
        };
        let Some(slot) = readers.iter().find_map(|scalar| scalar.slot_outside(keys, &varies)) else {
            for (oid, slots) in determined.iter().filter(|_| is_of_definition) {
                let needs_key = |slot| slots.contains(&slot) && !is_key(slot);
                if readers.iter().any(|scalar| scalar.slot_outside(keys, &needs_key).is_some()) {
                    self.layout.grouping_keys.insert(*oid);
                }
            }
            return Ok(());
        };
        let name = relations.iter().find_map(|relation| {
            let column = relation.columns.iter().find(|column| column.value.scalar == Scalar::Slot(slot))?;
            Some(format!("{}.{}", relation.name, column.name))
        });
        let message = format!(
            "column \"{}\" must appear in the GROUP BY clause or be used in an aggregate function",
            name.unwrap_or_default()
        );
        Err(SqlError::new(SqlState::GROUPING_ERROR, message))
    }
}
