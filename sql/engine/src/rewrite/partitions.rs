//! Prunes partitions: adds to each scan the conditions under which its partition can have matching rows. If one is false, it reads nothing.
//!
//! These conditions do not depend on the row. So they also skip partitions for the values of parameters.

use sql_types::{SqlResult, count_steps};

use crate::{
    limits::StackLimit,
    plan::{Comparison, NodeKind, Plan, Scalar, Slots},
};

pub(super) fn prune(plan: &mut Plan, _: StackLimit) -> SqlResult<()> {
    let partitions = std::mem::take(&mut plan.layout.partitions);
    for position in (0..plan.tree_count()).filter(|_| !partitions.is_empty()) {
        plan.tree(position).0.change_steps(|step| {
            if let NodeKind::Filter { input, conditions } = &mut step.kind
                && let NodeKind::Scan(scan) = &input.kind
                && let Some((_, bounds)) = partitions.get(&scan.target.first_slot)
            {
                count_steps(conditions.len() * bounds.iter().map(Scalar::size).sum::<usize>())?;
                let own = Slots::from(scan.target.all());
                let tests = conditions.iter().filter_map(|condition| test_of_column(condition, &own));
                let implied = Vec::from_iter(
                    tests.flat_map(|test| bounds.iter().filter_map(move |bound| implied(test, bound))),
                );
                conditions.extend(implied);
            }
            Ok(())
        })?;
    }
    plan.layout.partitions = partitions;
    Ok(())
}

/// The slot of a column, and how it is compared with a value.
type ColumnTest<'a> = (usize, Comparison, &'a Scalar);

/// Returns the slot, the operator and the value of a comparison between a column in `own` and a value that reads no such column.
fn test_of_column<'a>(condition: &'a Scalar, own: &Slots) -> Option<ColumnTest<'a>> {
    let Scalar::Compare(comparison, pair) = condition else { return None };
    let is_known = |value: &Scalar| !value.reads(own) && !value.is_volatile() && !value.has_subquery();
    match &**pair {
        [Scalar::Slot(slot), value] if own.contains(*slot) && is_known(value) => {
            Some((*slot, *comparison, value))
        }
        [value, Scalar::Slot(slot)] if own.contains(*slot) && is_known(value) => {
            Some((*slot, comparison.mirrored(), value))
        }
        _ => None,
    }
}

/// Derives a condition on the compared value from a partition's bound. If it is false, no row of the partition passes the test.
fn implied((slot, comparison, value): ColumnTest<'_>, bound: &Scalar) -> Option<Scalar> {
    use Comparison::{Equal, Greater, GreaterOrEqual, Less, LessOrEqual};
    let own = match bound {
        Scalar::Compare(own, pair) if pair[0] == Scalar::Slot(slot) => Some(*own),
        _ => None,
    };
    let mut copy = match (comparison, own) {
        (Equal, _) if bound.reads_slots() && bound.slot_outside(&[], &|other| other != slot).is_none() => {
            bound.clone()
        }
        (Less, Some(Greater | GreaterOrEqual)) => {
            Scalar::Compare(Greater, Box::new([bound.children()[0].clone(), bound.children()[1].clone()]))
        }
        (LessOrEqual, Some(Greater | GreaterOrEqual))
        | (Greater | GreaterOrEqual, Some(Less | LessOrEqual)) => bound.clone(),
        _ => return None,
    };
    // An expression may tell equal values apart, such as 1.0 and 1.00.
    if copy.any(&mut |part| {
        matches!(part, Scalar::Cast { .. })
            || matches!(part, Scalar::Call(call) if call.function.name != "hash_partition_remainder")
    }) {
        return None;
    }
    copy.substitute(&|other| (other == slot).then_some(value));
    Some(copy)
}
