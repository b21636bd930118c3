//! Lets `min` and `max` of an indexed column read only the first row in the order of that column.

use sql_types::{Datum, SqlResult};

use crate::{
    limits::StackLimit,
    plan::{Aggregate, Group, JoinKind, Node, NodeKind, Plan, Scalar, SortKey},
};

/// Maximum number of aggregates of one query that each get a scan.
const MAX_AGGREGATES: usize = 4;

pub(super) fn convert(plan: &mut Plan, _: StackLimit) -> SqlResult<()> {
    for position in 0..plan.tree_count() {
        plan.tree(position).0.change_steps(|step| {
            let NodeKind::Group(group) = &step.kind else { return Ok(()) };
            if is_convertible(group) {
                let each =
                    group.aggregates.iter().map(|aggregate| of_first_row(group.input.clone(), aggregate));
                *step = each
                    .reduce(|left, right| left.joined(JoinKind::Inner, right, Vec::new()))
                    .unwrap_or_default();
            }
            Ok(())
        })?;
    }
    Ok(())
}

fn is_convertible(group: &Group) -> bool {
    let source = if let NodeKind::Filter { input, .. } = &group.input.kind { input } else { &group.input };
    let (NodeKind::Scan(scan), [], 1..=MAX_AGGREGATES) =
        (&source.kind, &group.keys[..], group.aggregates.len())
    else {
        return false;
    };
    // A later column of an index is in order only if conditions fix the earlier ones. Otherwise each aggregate reads all rows.
    let is_indexed = |value: &Scalar| {
        let reach = if matches!(group.input.kind, NodeKind::Filter { .. }) { usize::MAX } else { 1 };
        (0..scan.indexes.len())
            .filter(|index| scan.target.table.indexes[*index].is_readable())
            .any(|index| scan.entry_order(index).iter().take(reach).any(|key| key.value == *value))
    };
    let is_extreme = |aggregate: &Aggregate| {
        matches!((aggregate.call.function.name, &aggregate.call.arguments[..]), ("min" | "max", [value]) if is_indexed(value))
            && aggregate.filter.is_none()
            && !aggregate.takes_first_peers
    };
    group.aggregates.iter().all(is_extreme) && !group.input.is_volatile()
}

/// Returns a step that computes the aggregate from the first row of `input` that has a value.
fn of_first_row(input: Node, aggregate: &Aggregate) -> Node {
    let (value, is_descending) = (&aggregate.call.arguments[0], aggregate.call.function.name == "max");
    let known = input.filtered(vec![Scalar::IsNull(Box::new(value.clone())).negated()]);
    let sorted =
        known.sorted(vec![SortKey { value: value.clone(), is_descending, nulls_first: is_descending }]);
    let first = NodeKind::Limit {
        input: Box::new(sorted),
        offset: None,
        count: Some(Scalar::Constant(Datum::Int(1))),
    };
    Node::from(first).grouped(Vec::new(), vec![aggregate.clone()])
}
