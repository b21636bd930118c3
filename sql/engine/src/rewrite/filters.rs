//! Moves each condition down to the earliest step at which it gives the same result.

use sql_types::{SqlResult, count_steps};

use crate::{
    limits::StackLimit,
    plan::{Join, JoinKind, Node, NodeKind, Plan, Scalar, Slots},
};

/// Maximum number of expressions of a condition after it has got the computed values in place of their slots.
const MAX_SUBSTITUTED_SIZE: usize = 96;
/// Number of expressions that a set operation may copy for each of its sides, and in addition for all together.
const COPIES_PER_SIDE: usize = 32;
const EXTRA_COPIES: usize = 1_024;

pub(super) fn push_down(plan: &mut Plan, stack: StackLimit) -> SqlResult<()> {
    plan.replace_trees(|tree, _, _| push_filters(tree, Vec::new(), stack))
}

/// Returns a tree that produces the rows of `node` for which all `conditions` hold. None of them may be volatile.
pub(crate) fn push_filters(
    mut node: Node,
    mut conditions: Vec<Scalar>,
    stack: StackLimit,
) -> SqlResult<Node> {
    stack.check()?;
    count_steps(8 * conditions.len())?;
    // Each arm takes the conditions that pass the step out of the list.
    let passing: Vec<Scalar> = match &mut node.kind {
        NodeKind::Filter { input, conditions: own } => {
            let volatile = own.extract_if(.., |condition| condition.is_volatile()).collect();
            own.append(&mut conditions);
            return Ok(push_filters(std::mem::take(input), std::mem::take(own), stack)?.filtered(volatile));
        }
        NodeKind::Join(join) => {
            let [left, right] = split_for_join(join, &mut conditions);
            join.left = push_filters(std::mem::take(&mut join.left), left, stack)?;
            join.right = push_filters(std::mem::take(&mut join.right), right, stack)?;
            return Ok(node.filtered(conditions));
        }
        NodeKind::Combine(combine) => {
            let (count, slots) = (combine.sides.len(), combine.slots.clone());
            let value_of =
                |side: usize, slot: usize| combine.sides[side].outputs.get(slot.checked_sub(slots.start)?);
            let (mut copies, mut budget) = (vec![Vec::new(); count], COPIES_PER_SIDE * count + EXTRA_COPIES);
            conditions.retain(|condition| {
                let each = (0..count).map(|side| substituted(condition, &|slot| value_of(side, slot)));
                let size = condition.size() * count;
                let fits = size <= budget && count_steps(16 * size).is_ok();
                budget -= if fits { size } else { 0 };
                let Some(each) = fits.then(|| each.collect::<Option<Vec<_>>>()).flatten() else {
                    return true;
                };
                copies.iter_mut().zip(each).for_each(|(list, copy)| list.push(copy));
                false
            });
            for (side, copies) in combine.sides.iter_mut().zip(copies) {
                side.node = push_filters(std::mem::take(&mut side.node), copies, stack)?;
            }
            return Ok(node.filtered(conditions));
        }
        NodeKind::Compute { values, .. } => {
            let value_of = |slot| values.iter().find(|(own, _)| *own == slot).map(|(_, value)| value);
            let mut passing = Vec::new();
            conditions
                .retain(|condition| substituted(condition, &value_of).map(|new| passing.push(new)).is_none());
            passing
        }
        NodeKind::Sort(_) | NodeKind::Lock { .. } => std::mem::take(&mut conditions),
        NodeKind::Limit { offset: None, count: None, .. } => {
            conditions.extract_if(.., |condition| condition.is_leakproof()).collect()
        }
        NodeKind::Expand(_) => {
            let own: Slots = node.own_slots().into_iter().collect();
            conditions.extract_if(.., |condition| !condition.reads(&own)).collect()
        }
        _ if conditions.is_empty() => Vec::new(),
        _ => {
            let (keys, own) = (partition_keys(&node), node.slots());
            let is_of_keys = |condition: &mut Scalar| {
                keys.as_ref()
                    .is_some_and(|keys| condition.slot_outside(keys, &|slot| own.contains(slot)).is_none())
            };
            conditions.extract_if(.., is_of_keys).collect()
        }
    };
    let mut passing = Some(passing);
    Ok(node
        .with_inputs(|input| push_filters(input, passing.take().unwrap_or_default(), stack))?
        .filtered(conditions))
}

/// Returns the keys by which a step divides its rows into independent parts. A condition on them removes whole parts.
fn partition_keys(node: &Node) -> Option<Vec<Scalar>> {
    match &node.kind {
        // Without keys, there is one group even if there are no rows.
        NodeKind::Group(group) if !group.keys.is_empty() => Some(group.keys.clone()),
        NodeKind::Distinct { keys, .. } => Some(keys.clone()),
        NodeKind::Window(window) => Some(
            window.order.keys[..window.order.partition_keys].iter().map(|key| key.value.clone()).collect(),
        ),
        _ => None,
    }
}

/// Returns the condition with the values in place of their slots, if these may be copied.
fn substituted<'a>(condition: &Scalar, value_of: &impl Fn(usize) -> Option<&'a Scalar>) -> Option<Scalar> {
    let mut added = 0;
    let is_blocked = condition.any(&mut |part| {
        part.own_slots().iter().filter_map(|slot| value_of(*slot)).any(|value| {
            added += value.size() - 1;
            // The steps of a subquery would still read the slot.
            matches!(part, Scalar::Subquery(_)) || value.is_volatile() || value.has_subquery()
        })
    });
    (!is_blocked && (added == 0 || condition.size() + added <= MAX_SUBSTITUTED_SIZE)).then(|| {
        let mut copy = condition.clone();
        copy.substitute(value_of);
        copy
    })
}

/// Returns the conditions for the left and for the right side. It takes them from the join's own ones, and from those `above`.
fn split_for_join(join: &mut Join, above: &mut Vec<Scalar>) -> [Vec<Scalar>; 2] {
    if join.kind == JoinKind::Full {
        return Default::default();
    }
    let (left_slots, right_slots) = (join.left.slots(), join.right.slots());
    let take = |list: &mut Vec<Scalar>, other_side: &Slots| -> Vec<Scalar> {
        list.extract_if(.., |condition| !condition.reads(other_side) && !condition.is_volatile()).collect()
    };
    let mut left = Vec::new();
    if matches!(join.kind, JoinKind::Inner | JoinKind::Semi) {
        left = take(&mut join.conditions, &right_slots);
    }
    left.append(&mut take(above, &right_slots));
    if join.kind == JoinKind::Inner {
        join.conditions.append(above);
    }
    [left, take(&mut join.conditions, &left_slots)]
}
