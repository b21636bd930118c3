//! Lists the parts of a step: its inputs, its expressions, and the slots that it reads and fills.

use std::ops::Range;

use sql_types::{SqlResult, count_steps};

use super::{
    access_path::KeyValue,
    node::{Node, NodeKind, Rows, WindowCall},
    scalar::Scalar,
    slots::Slots,
};

/// Work of visiting one step, in the unit of [`count_steps`].
const VISIT_STEPS: usize = 8;

/// Defines the methods that list inputs and expressions, once for shared and once for mutable references.
macro_rules! parts {
    ($inputs:ident, $scalars:ident, $iter:ident $(, $mut:tt)?) => {
        /// Returns the steps whose rows this step consumes. A later one may read the slots of an earlier one.
        pub(crate) fn $inputs(&$($mut)? self) -> Vec<&$($mut)? Node> {
            use NodeKind::*;
            match &$($mut)? self.kind {
                OneRow | Values { .. } | Input { .. } | Scan(_) => Vec::new(),
                System { .. } | Common { .. } | Working { .. } => Vec::new(),
                Filter { input, .. } | Compute { input, .. } | Distinct { input, .. } => vec![input],
                Lock { input, .. } | Limit { input, .. } | Renew { input, .. } => vec![input],
                Expand(expand) => vec![&$($mut)? expand.input],
                Join(join) => vec![&$($mut)? join.left, &$($mut)? join.right],
                Hash(hash) => vec![&$($mut)? hash.input],
                Group(group) => vec![&$($mut)? group.input],
                Window(window) => vec![&$($mut)? window.input],
                Sort(sort) => vec![&$($mut)? sort.input],
                Combine(combine) => combine.sides.$iter().map(|side| &$($mut)? side.node).collect(),
                Recursive(both) => vec![&$($mut)? both.initial.node, &$($mut)? both.step.node],
            }
        }

        /// Returns the expressions that this step evaluates itself.
        pub(crate) fn $scalars(&$($mut)? self) -> Vec<&$($mut)? Scalar> {
            use NodeKind::*;
            let mut all = Vec::new();
            match &$($mut)? self.kind {
                OneRow | Input { .. } | System { .. } | Common { .. } | Working { .. } => {}
                Lock { .. } | Renew { .. } => {}
                Values { rows, .. } => all.extend(rows.$iter().flatten()),
                Scan(scan) => {
                    all.extend(&$($mut)? scan.preconditions);
                    for path in &$($mut)? scan.paths {
                        all.extend(path.equal.$iter().filter_map(|equal| match equal {
                            KeyValue::One(value) | KeyValue::List(value) => Some(value),
                            KeyValue::Null => None,
                        }));
                        let bounds = path.lower.$iter().chain(&$($mut)? path.upper);
                        all.extend(bounds.flat_map(|bound| &$($mut)? bound.values).chain(&$($mut)? path.pattern));
                        all.extend(&$($mut)? path.precondition);
                    }
                }
                Filter { conditions: list, .. } | Distinct { keys: list, .. } => all.extend(list),
                Compute { values, .. } => all.extend(values.$iter().map(|(_, value)| value)),
                Expand(expand) => all.extend(expand.calls.$iter().flat_map(|(call, _)| &$($mut)? call.arguments)),
                Join(join) => all.extend(&$($mut)? join.conditions),
                Hash(hash) => all.extend(hash.keys.$iter().flatten().chain(&$($mut)? hash.preconditions)),
                Group(group) => {
                    all.extend(group.keys.$iter().chain(group.sorted_by.$iter().map(|key| &$($mut)? key.value)));
                    for aggregate in &$($mut)? group.aggregates {
                        all.extend(aggregate.call.arguments.$iter().chain(&$($mut)? aggregate.filter));
                        all.extend(aggregate.order.$iter().map(|key| &$($mut)? key.value));
                    }
                }
                Window(window) => {
                    all.extend(window.order.keys.$iter().map(|key| &$($mut)? key.value));
                    all.extend(&$($mut)? window.order.frame_values);
                    for (call, _) in &$($mut)? window.calls {
                        match call {
                            WindowCall::Function(_, arguments) => all.extend(arguments),
                            WindowCall::Aggregate { call, filter } => all.extend(call.arguments.$iter().chain(filter)),
                        }
                    }
                }
                Sort(sort) => all.extend(sort.keys.$iter().map(|key| &$($mut)? key.value)),
                Limit { offset, count, .. } => all.extend(offset.$iter().chain(count)),
                Combine(combine) => all.extend(combine.sides.$iter().flat_map(|side| &$($mut)? side.outputs)),
                Recursive(both) => all.extend(both.initial.outputs.$iter().chain(&$($mut)? both.step.outputs)),
            }
            all
        }
    };
}

impl Rows {
    /// Returns whether two runs may differ, or have an effect.
    pub(crate) fn is_volatile(&self) -> bool {
        self.node.is_volatile() || self.outputs.iter().any(Scalar::is_volatile)
    }
}

impl Node {
    parts!(inputs, scalars, iter);
    parts!(inputs_mut, scalars_mut, iter_mut, mut);

    /// Returns this step and all steps below it.
    pub(crate) fn steps(&self) -> impl Iterator<Item = &Node> {
        let (mut next, mut pending) = (Some(self), Vec::new());
        std::iter::from_fn(move || {
            let node = next.take().or_else(|| pending.pop())?;
            // The caller's next count reports a stop.
            let _ = count_steps(VISIT_STEPS);
            pending.extend(node.inputs());
            Some(node)
        })
    }

    /// Calls `change` for this step, and then for all steps below it.
    pub(crate) fn change_steps(
        &mut self,
        mut change: impl FnMut(&mut Node) -> SqlResult<()>,
    ) -> SqlResult<()> {
        let mut pending = vec![self];
        while let Some(node) = pending.pop() {
            count_steps(VISIT_STEPS)?;
            change(node)?;
            pending.extend(node.inputs_mut());
        }
        Ok(())
    }

    /// Replaces each input with what `change` makes of it.
    pub(crate) fn with_inputs(mut self, mut change: impl FnMut(Node) -> SqlResult<Node>) -> SqlResult<Node> {
        count_steps(VISIT_STEPS)?;
        for input in self.inputs_mut() {
            *input = change(std::mem::take(input))?;
        }
        Ok(self)
    }

    /// Returns the number of steps on the longest way down.
    pub(crate) fn height(&self) -> usize {
        let (mut level, mut height) = (vec![self], 0);
        while !level.is_empty() {
            (level, height) = (level.into_iter().flat_map(Node::inputs).collect(), height + 1);
        }
        height
    }

    /// Returns the number of steps and expressions of the tree.
    pub(crate) fn size(&self) -> usize {
        self.steps().map(|step| 1 + step.scalars().into_iter().map(Scalar::size).sum::<usize>()).sum()
    }

    /// Returns whether two runs of the tree may differ, or have an effect.
    pub(crate) fn is_volatile(&self) -> bool {
        self.steps().any(|step| {
            matches!(step.kind, NodeKind::Lock { .. } | NodeKind::Common { is_volatile: true, .. })
 || matches!(&step.kind, NodeKind::Expand(expand) if expand.calls.iter().any(|(call, _)| call.function.is_volatile))
                || step.scalars().into_iter().any(Scalar::is_volatile)
        })
    }

    /// Returns the slots that this step fills itself.
    pub(crate) fn own_slots(&self) -> Vec<Range<usize>> {
        use NodeKind::*;
        let one = |slot: usize| slot..slot + 1;
        match &self.kind {
            OneRow | Filter { .. } | Join(_) | Hash(_) | Sort(_) => Vec::new(),
            Distinct { .. } | Lock { .. } | Limit { .. } | Renew { .. } => Vec::new(),
            Values { slots, .. } | Input { slots } | System { slots, .. } => vec![slots.clone()],
            Common { slots, .. } | Working { slots, .. } => vec![slots.clone()],
            Scan(scan) => vec![scan.target.all()],
            Compute { values, .. } => values.iter().map(|(slot, _)| one(*slot)).collect(),
            Expand(expand) => expand
                .calls
                .iter()
                .map(|(_, slots)| slots.clone())
                .chain(expand.ordinality.map(one))
                .collect(),
            Group(group) => group.aggregates.iter().map(|aggregate| one(aggregate.slot)).collect(),
            Window(window) => window.calls.iter().map(|(_, slot)| one(*slot)).collect(),
            Combine(combine) => vec![combine.slots.clone()],
            Recursive(recursive) => vec![recursive.slots.clone(), one(recursive.marker)],
        }
    }

    /// Returns the slots that the tree fills.
    pub(crate) fn slots(&self) -> Slots {
        self.steps().flat_map(Node::own_slots).collect()
    }

    /// Calls `visit` for each slot that this step reads itself.
    pub(crate) fn for_each_read(&self, visit: &mut impl FnMut(usize)) {
        match &self.kind {
            NodeKind::Common { outer_slots, .. } => outer_slots.iter().copied().for_each(visit),
            NodeKind::Working { marker, .. } => visit(*marker),
            NodeKind::Lock { locks, .. } => locks.iter().map(|lock| lock.target.key_slot()).for_each(visit),
            _ => self.scalars().into_iter().for_each(|scalar| scalar.for_each_slot(visit)),
        }
    }

    /// Returns the slots that the tree reads but does not fill.
    pub(crate) fn outer_slots(&self) -> Vec<usize> {
        let (own, mut outer) = (self.slots(), Vec::new());
        for step in self.steps() {
            step.for_each_read(&mut |slot| outer.extend((!own.contains(slot)).then_some(slot)));
        }
        outer
    }
}
