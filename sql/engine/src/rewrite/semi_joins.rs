//! Turns `EXISTS`, `NOT EXISTS` and `IN` among the conditions of a filter into joins.
//!
//! The optimizer can then choose their order and method. `NOT IN` stays a subplan, because one NULL changes its result.

use sql_types::SqlResult;

use crate::{
    limits::StackLimit,
    plan::{Comparison, ElementTest, JoinKind, Node, NodeKind, Plan, Rows, Scalar, Subplan, SubqueryKind},
};

/// Maximum height of a tree that gets a further join.
const MAX_HEIGHT: usize = 64;

pub(super) fn convert(plan: &mut Plan, stack: StackLimit) -> SqlResult<()> {
    if plan.layout.subplans.is_empty() {
        return Ok(());
    }
    plan.replace_trees(|tree, _, subplans| convert_tree(tree, subplans, stack))
}

fn convert_tree(node: Node, subplans: &mut [Subplan], stack: StackLimit) -> SqlResult<Node> {
    stack.check()?;
    let node = node.with_inputs(|input| convert_tree(input, subplans, stack))?;
    let NodeKind::Filter { input, conditions } = node.kind else { return Ok(node) };
    let (mut height, mut joined, mut others) = (input.height(), *input, Vec::new());
    for condition in conditions {
        let is_movable = |(_, subplan): &(JoinKind, usize)| {
            !subplans[*subplan].is_fixed && subplans[*subplan].rows.node.height().max(height) < MAX_HEIGHT
        };
        let Some((kind, subplan)) = join_of(&condition).filter(is_movable) else {
            others.push(condition);
            continue;
        };
        let Rows { node, outputs } = std::mem::take(&mut subplans[subplan].rows);
        let (right, mut conditions) = split_correlated(node, outputs.is_empty());
        conditions.extend(comparisons(condition, outputs));
        (height, joined) = (height.max(right.height()) + 1, joined.joined(kind, right, conditions));
    }
    Ok(joined.filtered(others))
}

/// Returns the kind of join that a condition stands for, and the subplan of its right side.
fn join_of(condition: &Scalar) -> Option<(JoinKind, usize)> {
    let (kind, tested) = match condition {
        _ if condition.is_volatile() => return None,
        Scalar::Not(operand) => (JoinKind::Anti, &**operand),
        Scalar::Quantified(any) if any.test == ElementTest::Search => (JoinKind::Semi, &any.array),
        other => (JoinKind::Semi, other),
    };
    let Scalar::Subquery(subquery) = tested else { return None };
    let is_join = match subquery.kind {
        SubqueryKind::Exists => !subquery.outer_slots.is_empty(),
        SubqueryKind::SortedArray | SubqueryKind::Any(_) => kind == JoinKind::Semi,
        SubqueryKind::Value | SubqueryKind::Array => false,
    };
    is_join.then_some((kind, subquery.subplan))
}

/// Returns the conditions with which `IN` or `ANY` compares the outer row with the `outputs` of its subquery.
fn comparisons(condition: Scalar, mut outputs: Vec<Scalar>) -> Vec<Scalar> {
    let Some(mut output) = outputs.pop() else { return Vec::new() };
    match condition {
        Scalar::Quantified(any) => output = Scalar::Compare(Comparison::Equal, Box::new([any.left, output])),
        Scalar::Subquery(subquery) => {
            if let SubqueryKind::Any(values) = &subquery.kind {
                output.substitute(&|slot| values.iter().find(|value| value.0 == slot).map(|value| &value.1));
            }
        }
        _ => {}
    }
    output.into_conjuncts()
}

/// Returns a subquery without the conditions of its `WHERE` that read outer slots, and those conditions.
fn split_correlated(mut node: Node, is_exists: bool) -> (Node, Vec<Scalar>) {
    let is_positive = |count: &Scalar| matches!(count, Scalar::Constant(count) if count.as_int() > Some(0));
    // These steps do not change whether a matching row exists.
    loop {
        node = match node.kind {
            NodeKind::Limit { input, offset: None, count: Some(count) }
                if is_exists && is_positive(&count) =>
            {
                *input
            }
            NodeKind::Distinct { input, .. } | NodeKind::Compute { input, .. } if is_exists => *input,
            NodeKind::Sort(sort) => sort.input,
            NodeKind::Filter { input, conditions } => {
                let own = input.slots();
                let is_correlated =
                    |condition: &Scalar| condition.slot_outside(&[], &|slot| !own.contains(slot)).is_some();
                let (correlated, others) = conditions.into_iter().partition(is_correlated);
                return (input.filtered(others), correlated);
            }
            other => return (other.into(), Vec::new()),
        };
    }
}
