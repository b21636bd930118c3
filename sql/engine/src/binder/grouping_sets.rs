//! Builds the steps that form groups, also for several grouping sets, and binds `GROUPING`.
//!
//! Each row is joined with a list of the sets. There it gets NULL for the keys that its set lacks, and is grouped once by all
//! keys and the set's number. The later expressions read these keys in place of the original ones.

use std::collections::BTreeSet;

use sql_syntax::ast::Expr;
use sql_types::{Datum, SqlError, SqlResult, SqlState, SqlType};

use super::{Binder, Typed, error_at};
use crate::plan::{Aggregate, JoinKind, Node, NodeKind, Scalar, rename_slots};

/// The result of `GROUPING` has one bit for each argument.
const MAX_GROUPING_ARGUMENTS: usize = 31;

pub(super) struct GroupingSets {
    /// The different keys of all sets.
    pub(super) keys: Vec<Scalar>,
    /// Each set as the positions of its keys.
    pub(super) sets: Vec<BTreeSet<usize>>,
}

/// Replaces each key within an expression by its slot. Also notes the subqueries that it passes.
fn replace_keys(scalar: &mut Scalar, keys: &[(Scalar, Scalar)], subplans: &mut Vec<usize>) {
    if let Some((_, slot)) = keys.iter().find(|(key, _)| key == scalar && key.reads_slots()) {
        *scalar = slot.clone();
        return;
    }
    if let Scalar::Subquery(subquery) = scalar {
        rename_slots(&mut subquery.outer_slots, &|slot| slot_of_key(keys, slot));
        subplans.push(subquery.subplan);
    }
    scalar.children_mut().into_iter().for_each(|child| replace_keys(child, keys, subplans));
}

fn slot_of_key(keys: &[(Scalar, Scalar)], slot: usize) -> Option<&Scalar> {
    keys.iter().find(|(key, _)| *key == Scalar::Slot(slot)).map(|(_, slot)| slot)
}

impl Binder<'_> {
    pub(super) fn grouping_call(&mut self, arguments: &[Expr], at: usize) -> SqlResult<Typed> {
        if self.level().aggregates.is_none() {
            return Err(error_at(
                SqlState::GROUPING_ERROR,
                format!("grouping operations are not allowed in {}", self.level().clause),
                at,
            ));
        } else if arguments.len() > MAX_GROUPING_ARGUMENTS {
            return Err(error_at(
                SqlState::TOO_MANY_ARGUMENTS,
                "GROUPING must have fewer than 32 arguments",
                at,
            ));
        }
        let (values, slots) = self.with_outer_slots(|binder| binder.expressions(arguments))?;
        if slots.last().is_some_and(|slot| *slot < self.level().first_slot) {
            return Err(SqlError::unsupported("GROUPING of an outer query's keys").at(at));
        }
        let keys = values.into_iter().map(|value| self.comparable(value)).collect::<SqlResult<Vec<_>>>()?;
        let calls = self.level().grouping_calls.len();
        self.count_work(calls)?;
        let same =
            self.level().grouping_calls.iter().find(|(_, other)| *other == keys).map(|(slot, _)| *slot);
        let slot = same.map_or_else(|| self.allocate(1).map(|slots| slots.start), Ok)?;
        self.level().grouping_calls.extend(same.is_none().then_some((slot, keys)));
        Ok(Typed::new(Scalar::Slot(slot), SqlType::INT4, at))
    }

    /// Returns the steps that group the rows of `input`. The `readers` are the expressions that are evaluated for each group.
    pub(super) fn grouped(
        &mut self,
        input: Node,
        sets: GroupingSets,
        mut aggregates: Vec<Aggregate>,
        readers: Vec<&mut Scalar>,
    ) -> SqlResult<Node> {
        let calls = std::mem::take(&mut self.level().grouping_calls);
        let mut results = self.grouping_results(&sets, &calls)?;
        let GroupingSets { keys, sets } = sets;
        if sets.len() == 1 {
            return Ok(input
                .grouped(keys, aggregates)
                .computing(calls.iter().map(|(slot, _)| *slot).zip(results.remove(0)).collect()));
        }

        // Each row of the list has the set's number, whether it has each key, and the results of `GROUPING`.
        let listed = self.allocate(1 + keys.len() + calls.len())?;
        let has_key = |position: usize| Scalar::Slot(listed.start + 1 + position);
        let row = |((number, set), results): ((i64, &BTreeSet<usize>), Vec<Scalar>)| {
            let flags = (0..keys.len()).map(|position| Datum::from(set.contains(&position)));
            [number.into()].into_iter().chain(flags).map(Scalar::Constant).chain(results).collect()
        };
        let list = NodeKind::Values {
            rows: (0..).zip(&sets).zip(results).map(row).collect(),
            slots: listed.clone(),
        }
        .into();
        let joined = if sets.iter().any(BTreeSet::is_empty) {
            // A set without keys has a group even without rows. It then gets a row that no aggregate takes.
            let witness = self.allocate(1)?.start;
            let is_present = Scalar::IsNull(Box::new(Scalar::Slot(witness))).negated();
            for aggregate in &mut aggregates {
                aggregate.filter = Some(Scalar::all_of(
                    [is_present.clone()].into_iter().chain(aggregate.filter.take()).collect(),
                ));
            }
            let is_needed =
                Scalar::Or(vec![is_present, Scalar::Or((0..keys.len()).map(has_key).collect()).negated()]);
            input
                .computing(vec![(witness, Scalar::Constant(true.into()))])
                .joined(JoinKind::Full, list, Vec::new())
                .filtered(vec![is_needed])
        } else {
            input.joined(JoinKind::Inner, list, Vec::new())
        };

        let slots = self.allocate(keys.len())?;
        let masked = keys.iter().enumerate().map(|(position, key)| {
            Scalar::Case(vec![[has_key(position), key.clone()]], Box::new(Scalar::NULL))
        });
        let node = joined.computing(slots.clone().zip(masked).collect());
        self.read_keys_from_slots(
            readers,
            &Vec::from_iter(keys.iter().cloned().zip(slots.clone().map(Scalar::Slot))),
        )?;
        let results = calls
            .iter()
            .zip(listed.start + 1 + keys.len()..)
            .map(|((slot, _), listed)| (*slot, Scalar::Slot(listed)));
        Ok(node
            .grouped(slots.chain([listed.start]).map(Scalar::Slot).collect(), aggregates)
            .computing(results.collect()))
    }

    /// Returns for each set the result of each call of `GROUPING`.
    fn grouping_results(
        &self,
        GroupingSets { keys, sets }: &GroupingSets,
        calls: &[(usize, Vec<Scalar>)],
    ) -> SqlResult<Vec<Vec<Scalar>>> {
        self.count_work(sets.len() * (keys.len() + calls.len()) + keys.len() * calls.len())?;
        let position = |argument: &Scalar| {
            let message = "arguments to GROUPING must be grouping expressions of the associated query level";
            keys.iter()
                .position(|key| key == argument)
                .ok_or_else(|| SqlError::new(SqlState::GROUPING_ERROR, message))
        };
        let calls = calls
            .iter()
            .map(|(_, arguments)| arguments.iter().map(position).collect())
            .collect::<SqlResult<Vec<Vec<usize>>>>()?;
        let result = |set: &BTreeSet<usize>, call: &Vec<usize>| {
            call.iter().fold(0, |bits, key| bits << 1 | i64::from(!set.contains(key)))
        };
        Ok(sets
            .iter()
            .map(|set| calls.iter().map(|call| Scalar::Constant(result(set, call).into())).collect())
            .collect())
    }

    /// Lets expressions and their subqueries read each key from the slot that it is paired with.
    fn read_keys_from_slots(
        &mut self,
        readers: Vec<&mut Scalar>,
        keys: &[(Scalar, Scalar)],
    ) -> SqlResult<()> {
        self.count_work(keys.len() * readers.iter().map(|reader| reader.size()).sum::<usize>())?;
        let (mut pending, mut visited) = (Vec::new(), BTreeSet::new());
        for reader in readers {
            // A constant is a key only if it is a whole output.
            match keys.iter().find(|(key, _)| key == reader) {
                Some((_, slot)) => *reader = slot.clone(),
                None => replace_keys(reader, keys, &mut pending),
            }
        }
        while let Some(subplan) = pending.pop() {
            if !visited.insert(subplan) {
                continue;
            }
            self.count_work(keys.len() * self.layout.subplans[subplan].rows.node.size())?;
            let rows = &mut self.layout.subplans[subplan].rows;
            rows.outputs.iter_mut().for_each(|output| replace_keys(output, keys, &mut pending));
            rows.node.change_steps(|step| {
                if let NodeKind::Common { subplan, outer_slots, .. } = &mut step.kind {
                    rename_slots(outer_slots, &|slot| slot_of_key(keys, slot));
                    pending.push(*subplan);
                }
                step.scalars_mut().into_iter().for_each(|scalar| replace_keys(scalar, keys, &mut pending));
                Ok(())
            })?;
        }
        Ok(())
    }
}
