//! Takes a tree of joins apart into its members and its conditions, so that the members can be joined in another order.

use std::collections::{BTreeMap, BTreeSet};

use sql_types::{SqlResult, count_steps};

use super::Optimizer;
use crate::{
    limits::StackLimit,
    plan::{Comparison, JoinKind, Node, NodeKind, Scalar, Slots},
};

/// A set of members, with one bit for each.
pub(super) type Members = u64;
/// Maximum number of conditions from which further ones are derived.
const MAX_DERIVING_CONDITIONS: usize = 200;

/// An input of the joins.
pub(super) struct Member {
    pub(super) node: Node,
    pub(super) slots: Slots,
    /// How the member joins those before it.
    pub(super) kind: JoinKind,
    /// The members whose slots it reads itself (`LATERAL`).
    pub(super) lateral: Members,
    /// The members that the conditions of its outer, semi or anti join read.
    pub(super) needs: Members,
    /// For a semi join of equalities, its own side of each. With one row for each value, it is like an inner join.
    pub(super) distinct_keys: Vec<Scalar>,
}

pub(super) struct Condition {
    pub(super) scalar: Scalar,
    /// The member to whose outer, semi or anti join the condition belongs.
    pub(super) owner: Option<usize>,
    /// The members that must be joined before the condition is tested.
    pub(super) members: Members,
    /// For an equality, the members that each side reads.
    pub(super) sides: Option<[Members; 2]>,
    pub(super) selectivity: f64,
}

#[derive(Default)]
pub(super) struct JoinGraph {
    pub(super) members: Vec<Member>,
    pub(super) conditions: Vec<Condition>,
    /// Values that no condition reads. They are computed after all joins, in this order.
    pub(super) computed: Vec<Vec<(usize, Scalar)>>,
    /// Conditions that are tested last.
    pub(super) volatile: Vec<Scalar>,
    join_count: u32,
    /// The slots that the conditions and the lateral members so far read.
    read: BTreeSet<usize>,
}

impl JoinGraph {
    pub(super) fn collect(mut node: Node, stack: StackLimit) -> SqlResult<JoinGraph> {
        let mut graph = JoinGraph::default();
        if let Some(conditions) = free_conditions(&mut node) {
            graph.volatile = conditions.extract_if(.., |condition| condition.is_volatile()).collect();
        }
        graph.add(node, stack).map(|()| graph)
    }

    fn add(&mut self, mut node: Node, stack: StackLimit) -> SqlResult<()> {
        stack.check()?;
        let is_whole = free_conditions(&mut node).is_some_and(|list| list.iter().any(Scalar::is_volatile));
        let is_free = |(slot, value): &(usize, Scalar)| !self.read.contains(slot) && !value.is_volatile();
        match node.kind {
            NodeKind::Filter { input, conditions } if !is_whole => {
                self.add_conditions(conditions);
                self.add(*input, stack)?;
            }
            NodeKind::Compute { input, values } if values.iter().all(is_free) => {
                self.add(*input, stack)?;
                self.computed.extend((!values.is_empty()).then_some(values));
            }
            NodeKind::Join(join)
                if !is_whole && join.kind != JoinKind::Full && self.join_count + 1 < Members::BITS =>
            {
                self.join_count += 1;
                self.read.extend(join.right.outer_slots());
                let own = self.conditions.len()..self.conditions.len() + join.conditions.len();
                self.add_conditions(join.conditions);
                self.add(join.left, stack)?;
                if join.kind == JoinKind::Inner {
                    return self.add(join.right, stack);
                }
                self.conditions[own]
                    .iter_mut()
                    .for_each(|condition| condition.owner = Some(self.members.len()));
                self.add_member(join.right, join.kind);
            }
            kind => self.add_member(kind.into(), JoinKind::Inner),
        }
        Ok(())
    }

    fn add_member(&mut self, node: Node, kind: JoinKind) {
        self.members.push(Member {
            node,
            slots: Slots::default(),
            kind,
            lateral: 0,
            needs: 0,
            distinct_keys: Vec::new(),
        });
    }

    fn add_conditions(&mut self, conditions: Vec<Scalar>) {
        for scalar in conditions {
            scalar.for_each_slot(&mut |slot| _ = self.read.insert(slot));
            self.conditions.push(Condition {
                scalar,
                owner: None,
                members: 0,
                sides: None,
                selectivity: 1.0,
            });
        }
    }

    /// Returns the only member with all conditions, if there is no join.
    pub(super) fn take_only_member(&mut self) -> Option<(Node, Vec<Scalar>)> {
        let member = self.members.pop_if(|_| self.join_count == 0)?;
        Some((member.node, self.conditions.drain(..).map(|condition| condition.scalar).collect()))
    }

    fn members_at(&self, slot: usize) -> Members {
        self.members.iter().position(|member| member.slots.contains(slot)).map_or(0, |position| 1 << position)
    }

    pub(super) fn members_of(&self, scalar: &Scalar) -> Members {
        let mut members = 0;
        scalar.for_each_slot(&mut |slot| members |= self.members_at(slot));
        members
    }

    /// Returns whether a condition filters the rows of a member before its join.
    pub(super) fn is_local(&self, condition: &Condition, member: usize) -> bool {
        let is_of_join = self.members[member].kind == JoinKind::Inner || condition.owner.is_some();
        condition.members == 1 << member && is_of_join && !condition.scalar.is_volatile()
    }

    /// Finds what each member and each condition depends on, and estimates the conditions.
    pub(super) fn analyze(&mut self, optimizer: &Optimizer<'_>) -> SqlResult<()> {
        count_steps(self.conditions.len() * self.members.len())?;
        self.members.iter_mut().for_each(|member| member.slots = member.node.slots());
        for position in 0..self.members.len() {
            let outer = self.members[position].node.outer_slots().into_iter();
            self.members[position].lateral = outer.fold(0, |members, slot| members | self.members_at(slot));
        }
        for Condition { scalar, owner, .. } in std::mem::take(&mut self.conditions) {
            self.push_analyzed(scalar, owner, optimizer);
        }
        for position in 0..self.members.len() {
            let own = || self.conditions.iter().filter(|condition| condition.owner == Some(position));
            let key = |condition: &Condition| {
                let side = condition.hashed_side(position)?;
                condition.scalar.as_equality().map(|pair| pair[side].clone())
            };
            let keys: Option<Vec<Scalar>> =
                own().filter(|condition| !self.is_local(condition, position)).map(key).collect();
            let needs = own().fold(0, |members, condition| members | condition.members) & !(1 << position);
            let member = &mut self.members[position];
            member.needs = needs;
            member.distinct_keys = keys.filter(|_| member.kind == JoinKind::Semi).unwrap_or_default();
        }
        if self.conditions.len() <= MAX_DERIVING_CONDITIONS {
            self.estimate_composite_keys(optimizer);
            self.derive_from_equalities(optimizer);
            self.derive_from_branches(optimizer);
        }
        Ok(())
    }

    fn push_analyzed(&mut self, scalar: Scalar, owner: Option<usize>, optimizer: &Optimizer<'_>) -> f64 {
        // A condition on no member goes with the first one, which is never the right side of a join.
        let members = (self.members_of(&scalar) | owner.map_or(0, |owner| 1 << owner)).max(1);
        let equality = scalar.as_equality().filter(|_| !scalar.is_volatile());
        let sides = equality.map(|pair| pair.each_ref().map(|side| self.members_of(side)));
        let selectivity = optimizer.estimator.selectivity(&[&scalar]);
        self.conditions.push(Condition { scalar, owner, members, sides, selectivity });
        selectivity
    }

    /// Treats several equalities between two tables as one key of the smaller table, and not as independent.
    fn estimate_composite_keys(&mut self, optimizer: &Optimizer<'_>) {
        let mut by_pair: BTreeMap<Members, Vec<&mut Condition>> = BTreeMap::new();
        for condition in self.conditions.iter_mut().filter(|condition| condition.slot_pair().is_some()) {
            by_pair.entry(condition.members).or_default().push(condition);
        }
        for mut equalities in by_pair.into_values().filter(|list| list.len() > 1) {
            let slots = equalities[0].slot_pair().into_iter().flatten();
            let rows =
                slots.filter_map(|slot| optimizer.estimator.rows_at(slot)).fold(f64::INFINITY, f64::min);
            let each: Vec<f64> =
                equalities.iter_mut().map(|one| std::mem::replace(&mut one.selectivity, 1.0)).collect();
            let of_key = each.iter().copied().fold(1.0 / rows, f64::min);
            equalities[0].selectivity = of_key.max(each.iter().product());
        }
    }

    /// Adds `b = 1` to `a = b AND a = 1`, so that either table can be read first.
    fn derive_from_equalities(&mut self, optimizer: &Optimizer<'_>) {
        for position in 0..self.conditions.len() {
            let free = || self.conditions.iter().filter(|condition| condition.owner.is_none());
            let value_of = |slot: usize| {
                let mut pairs = free().filter_map(|condition| condition.scalar.as_equality());
                pairs.find(|[column, value]| {
                    *column == Scalar::Slot(slot) && !value.reads_slots() && !value.is_volatile()
                })
            };
            let joining = &self.conditions[position];
            let Some([one, other]) = joining.slot_pair().filter(|_| joining.owner.is_none()) else {
                continue;
            };
            let ((Some([_, value]), None, slot, _) | (None, Some([_, value]), _, slot)) =
                (value_of(one), value_of(other), other, one)
            else {
                continue;
            };
            let derived = Scalar::Compare(Comparison::Equal, Box::new([Scalar::Slot(slot), value.clone()]));
            self.push_analyzed(derived, None, optimizer);
            self.conditions[position].selectivity = 1.0;
        }
    }

    /// Adds `a = 1 OR a = 2` to `(a = 1 AND b = 1) OR (a = 2 AND b = 2)`, so that one table can be filtered early.
    fn derive_from_branches(&mut self, optimizer: &Optimizer<'_>) {
        for position in 0..self.conditions.len() {
            for member in 0..self.members.len() {
                let Condition { scalar: Scalar::Or(branches), owner: None, members, .. } =
                    &self.conditions[position]
                else {
                    break;
                };
                if members & 1 << member == 0
                    || members.is_power_of_two()
                    || self.members[member].kind != JoinKind::Inner
                {
                    continue;
                }
                let own_parts = |branch: &Scalar| {
                    let is_own =
                        |part: &&Scalar| self.members_of(part) == 1 << member && !part.has_subquery();
                    let parts: Vec<Scalar> = branch.conjuncts().into_iter().filter(is_own).cloned().collect();
                    (!parts.is_empty()).then(|| Scalar::all_of(parts))
                };
                if let Some(derived) = branches.iter().map(own_parts).collect() {
                    let share = self.push_analyzed(Scalar::Or(derived), None, optimizer);
                    let selectivity = &mut self.conditions[position].selectivity;
                    *selectivity = (*selectivity / share.max(f64::MIN_POSITIVE)).min(1.0);
                }
            }
        }
    }
}

impl Condition {
    /// Returns which side of an equality reads only this member, if the other side does not read it.
    pub(super) fn hashed_side(&self, member: usize) -> Option<usize> {
        let sides = self.sides?;
        (0..2).find(|side| sides[*side] == 1 << member && sides[1 - side] & 1 << member == 0)
    }

    /// Returns the slots of an equality between two columns of different members.
    fn slot_pair(&self) -> Option<[usize; 2]> {
        let [Scalar::Slot(one), Scalar::Slot(other)] = self.scalar.as_equality()? else { return None };
        (self.members.count_ones() == 2).then_some([*one, *other])
    }
}

/// Returns the conditions of a filter or an inner join, which may be tested wherever their slots are known.
fn free_conditions(node: &mut Node) -> Option<&mut Vec<Scalar>> {
    match &mut node.kind {
        NodeKind::Filter { conditions, .. } => Some(conditions),
        NodeKind::Join(join) if join.kind == JoinKind::Inner => Some(&mut join.conditions),
        _ => None,
    }
}
