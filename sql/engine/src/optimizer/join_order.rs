//! Chooses the order and the methods of joins.
//!
//! The search adds one member at a time, and keeps the cheapest plan for each set of members. Up to eight members it keeps
//! all sets. With more, it keeps only the cheapest ones, down to a single set.

use std::collections::{BTreeMap, btree_map::Entry};

use sql_types::{SqlError, SqlResult, count_steps};

use super::{
    Goal, Optimizer,
    costs::{KEEP, MAX_ROWS, REPEATS, hash_join},
    hashed,
    join_graph::{JoinGraph, Members},
    order::ordered_keys,
};
use crate::{
    plan::{Estimate, JoinKind, Node, NodeKind, Scalar},
    rewrite::push_filters,
    switches::Switch,
};

/// The number of sets that the search keeps, times the square of the number of members. Eight members have up to 70 sets.
const SEARCH_SIZE: usize = 70 * 8 * 8;

#[derive(Clone, Copy, PartialEq)]
enum Method {
    First,
    /// Runs the member for each row. With `true`, the member uses the conditions of the join itself, as for an index.
    Loop(bool),
    HashMember,
    /// Puts the rows so far into a hash table, and looks up each row of the member.
    HashEarlier,
}

/// A plan that joins some of the members.
#[derive(Clone, Default)]
struct Partial {
    members: Members,
    estimate: Estimate,
    /// Each member with the method and the estimate of its join.
    steps: Vec<(usize, Method, Estimate)>,
}

/// Describes the join of one more member. Conditions are positions in the graph.
struct Extension {
    kind: JoinKind,
    /// `true` if the member of a semi join comes before the members that it needs.
    is_distinct: bool,
    conditions: Vec<usize>,
    /// The conditions that are tested after an outer join.
    later: Vec<usize>,
}

struct Search<'a> {
    optimizer: &'a Optimizer<'a>,
    graph: JoinGraph,
    goal: Goal<'a>,
    /// The plan of each member with its local conditions.
    alone: Vec<Node>,
    /// For each member, whether two runs may differ, and whether it reads outer slots.
    traits: Vec<(bool, bool)>,
    /// The plans of members with these conditions of their joins. `None` if the search could not afford one.
    with_conditions: BTreeMap<(usize, Vec<usize>), Option<Node>>,
}

impl Optimizer<'_> {
    pub(super) fn best_order(&self, graph: JoinGraph, goal: Goal<'_>) -> SqlResult<Node> {
        let (alone, traits, with_conditions) = Default::default();
        let mut search = Search { optimizer: self, graph, goal, alone, traits, with_conditions };
        for member in 0..search.graph.members.len() {
            let node = search.plan_member(member, &[], goal.all_rows())?;
            search.traits.push((node.is_volatile(), !node.outer_slots().is_empty()));
            search.alone.push(node);
        }
        let first = search.ordered_member()?;
        let best = search.cheapest(first)?;
        search.build(&best)
    }
}

impl Search<'_> {
    fn scalars(&self, conditions: &[usize]) -> Vec<Scalar> {
        conditions.iter().map(|position| self.graph.conditions[*position].scalar.clone()).collect()
    }

    /// Plans a member with its local conditions and with `further` ones.
    fn plan_member(&self, member: usize, further: &[usize], goal: Goal<'_>) -> SqlResult<Node> {
        let local = self.graph.conditions.iter().filter(|condition| self.graph.is_local(condition, member));
        let conditions =
            local.map(|condition| condition.scalar.clone()).chain(self.scalars(further)).collect();
        let (node, optimizer) = (self.graph.members[member].node.clone(), self.optimizer);
        let node = match optimizer.switches.is_on(Switch::PushFilters) {
            true => push_filters(node, conditions, optimizer.stack)?,
            false => node.filtered(conditions),
        };
        let is_repeated = self.graph.members[member].lateral != 0 || (goal.is_repeated && further.is_empty());
        optimizer.best(node, Goal { is_repeated, ..goal })
    }

    /// Returns the member that can provide the wanted order, and makes its plan do so.
    fn ordered_member(&mut self) -> SqlResult<Option<usize>> {
        let members = self.goal.order.first().map_or(0, |key| self.graph.members_of(&key.value));
        let member = members.trailing_zeros() as usize;
        let may_lead = members.is_power_of_two() && self.extension(0, member).is_some();
        if !may_lead || !self.optimizer.affords(&self.graph.members[member].node)? {
            return Ok(None);
        }
        let node = self.plan_member(member, &[], self.goal)?;
        Ok((ordered_keys(&node, self.goal.order) > 0).then(|| {
            self.alone[member] = node;
            member
        }))
    }

    /// Returns how `member` joins the `earlier` members, or `None` if it needs others first.
    fn extension(&self, earlier: Members, member: usize) -> Option<Extension> {
        let (own, bit) = (&self.graph.members[member], 1 << member);
        let is_distinct = own.needs & !earlier != 0 || (earlier == 0 && own.kind != JoinKind::Inner);
        if earlier & bit != 0 || own.lateral & !earlier != 0 || (is_distinct && own.distinct_keys.is_empty())
        {
            return None;
        }
        let kind = if is_distinct { JoinKind::Inner } else { own.kind };
        let ready = self.graph.conditions.iter().enumerate().filter(|(_, condition)| {
            condition.members & bit != 0
                && condition.members & !(earlier | bit) == 0
                && !self.graph.is_local(condition, member)
        });
        let is_of_join = |position: &usize| {
            kind != JoinKind::Left || self.graph.conditions[*position].owner == Some(member)
        };
        let (conditions, later) = ready.map(|(position, _)| position).partition(is_of_join);
        Some(Extension { kind, is_distinct, conditions, later })
    }

    fn selectivity(&self, conditions: &[usize]) -> f64 {
        conditions.iter().map(|position| self.graph.conditions[*position].selectivity).product()
    }

    fn cost(&self, conditions: impl Iterator<Item = usize>) -> f64 {
        conditions.map(|position| self.optimizer.cost(&self.graph.conditions[position].scalar)).sum()
    }

    /// Returns the estimate of a member's plan, with one row for each key if the extension needs that.
    fn as_input(&self, member: usize, extension: &Extension, plan: Estimate) -> Estimate {
        let groups = || self.optimizer.estimator.groups(&self.graph.members[member].distinct_keys, plan.rows);
        if extension.is_distinct { plan.streamed(KEEP, groups()) } else { plan }
    }

    /// Returns the number of rows after joining a member to `earlier` rows.
    fn rows(&self, earlier: f64, member: usize, extension: &Extension) -> f64 {
        let matches = self.as_input(member, extension, self.alone[member].estimate).rows
            * self.selectivity(&extension.conditions);
        let factor = match extension.kind {
            JoinKind::Left => matches.max(1.0) * self.selectivity(&extension.later),
            JoinKind::Semi => matches.min(1.0),
            JoinKind::Anti => (1.0 - matches).max(0.3),
            _ => matches,
        };
        (earlier * factor).clamp(1.0, MAX_ROWS)
    }

    /// Splits the conditions of a join into those that its member can test itself, and the others.
    fn split_pushed(&self, extension: &Extension) -> (Vec<usize>, Vec<usize>) {
        extension.conditions.iter().partition(|position| {
            let scalar = &self.graph.conditions[**position].scalar;
            !scalar.has_subquery() && !scalar.is_volatile()
        })
    }

    /// Returns the cheapest method for a join, with the estimate of its result.
    fn best_method(
        &mut self,
        earlier: &Partial,
        member: usize,
        extension: &Extension,
        keeps_order: bool,
        cost: &impl Fn(&Estimate) -> f64,
    ) -> SqlResult<(Method, Estimate)> {
        let (left, alone) = (earlier.estimate, self.as_input(member, extension, self.alone[member].estimate));
        if earlier.members == 0 {
            return Ok((Method::First, alone));
        }
        let (rows, (is_volatile, is_correlated)) =
            (self.rows(left.rows, member, extension), self.traits[member]);
        let (is_lateral, optimizer) = (self.graph.members[member].lateral != 0, self.optimizer);
        let penalized = |estimate: Estimate, switch| {
            let penalty = optimizer.penalty(switch);
            Estimate {
                rows,
                startup_cost: estimate.startup_cost + penalty,
                total_cost: estimate.total_cost + penalty,
            }
        };
        let mut methods = Vec::new();
        if !is_lateral {
            let is_key = |position: &usize| self.graph.conditions[*position].hashed_side(member).is_some();
            let (keys, others): (Vec<usize>, Vec<usize>) =
                extension.conditions.iter().copied().partition(is_key);
            let tests = left.rows
                * (alone.rows * self.selectivity(&keys) * self.cost(others.into_iter())
                    + self.cost(keys.into_iter()));
            let mut add = |method, estimate: Estimate| {
                methods.push((
                    method,
                    penalized(
                        Estimate { total_cost: estimate.total_cost + tests, ..estimate },
                        Switch::HashJoin,
                    ),
                ));
            };
            let runs = if self.goal.is_repeated && !is_correlated && !is_volatile { REPEATS } else { 1.0 };
            add(Method::HashMember, hash_join(left, alone, rows, runs));
            if extension.kind == JoinKind::Inner && !keeps_order && !earlier.members.is_power_of_two() {
                add(Method::HashEarlier, hash_join(alone, left, rows, 1.0));
            }
        }
        // A volatile member runs once, unless it needs the left row.
        if is_lateral || !is_volatile {
            let (pushed, others) = self.split_pushed(extension);
            let narrowed =
                if pushed.is_empty() || is_volatile { None } else { self.narrowed(member, pushed)? };
            let right = narrowed.map_or(alone, |plan| self.as_input(member, extension, plan));
            let tested = if narrowed.is_some() { &others } else { &extension.conditions };
            let right = right.streamed(self.cost(tested.iter().copied()), right.rows);
            let wanted = if matches!(extension.kind, JoinKind::Semi | JoinKind::Anti) && tested.is_empty() {
                1.0
            } else {
                f64::INFINITY
            };
            // One expected row is often several, and then reading a table for each of them is far worse than hashing it.
            let total_cost = left.total_cost + left.rows.max(2.0) * right.cost_of(wanted);
            let estimate =
                Estimate { rows, startup_cost: left.startup_cost + right.startup_cost, total_cost };
            methods.push((Method::Loop(narrowed.is_some()), penalized(estimate, Switch::NestedLoop)));
        }
        let best = methods.into_iter().min_by(|one, other| cost(&one.1).total_cmp(&cost(&other.1)));
        best.ok_or_else(|| SqlError::internal("a join has no method"))
    }

    /// Returns the estimate of a member that tests these conditions of its join itself.
    fn narrowed(&mut self, member: usize, conditions: Vec<usize>) -> SqlResult<Option<Estimate>> {
        let key = (member, conditions);
        if !self.with_conditions.contains_key(&key) {
            let is_affordable = self.optimizer.affords(&self.graph.members[member].node)?;
            let plan =
                is_affordable.then(|| self.plan_member(member, &key.1, self.goal.all_rows())).transpose()?;
            self.with_conditions.insert(key.clone(), plan);
        }
        Ok(self.with_conditions[&key].as_ref().map(|plan| plan.estimate))
    }

    /// Returns the cheapest plan of all members. With a `first` member, the plan keeps the order of that member.
    fn cheapest(&mut self, first: Option<usize>) -> SqlResult<Partial> {
        let count = self.graph.members.len();
        let in_written_order = |rows, member| {
            self.extension((1u64 << member) - 1, member).map_or(rows, |next| self.rows(rows, member, &next))
        };
        // If the consumer stops early, each step runs for about this share of its rows.
        let share = (self.goal.rows / (0..count).fold(1.0, in_written_order)).min(1.0);
        let cost = |estimate: &Estimate| estimate.cost_of(share * estimate.rows);
        let mut level = vec![Partial::default()];
        for _ in 0..count {
            let mut next: BTreeMap<Members, Partial> = BTreeMap::new();
            for earlier in &level {
                for (member, extension) in self.candidates(earlier.members, first)? {
                    let (method, estimate) =
                        self.best_method(earlier, member, &extension, first.is_some(), &cost)?;
                    let members = earlier.members | 1 << member;
                    let partial = || Partial {
                        members,
                        estimate,
                        steps: [&earlier.steps[..], &[(member, method, estimate)]].concat(),
                    };
                    match next.entry(members) {
                        Entry::Occupied(mut known) if cost(&estimate) < cost(&known.get().estimate) => {
                            _ = known.insert(partial())
                        }
                        Entry::Occupied(_) => {}
                        Entry::Vacant(place) => _ = place.insert(partial()),
                    }
                }
            }
            level = next.into_values().collect();
            let rank = |partial: &Partial| cost(&partial.estimate) + share * partial.estimate.rows;
            level.sort_by(|one, other| rank(one).total_cmp(&rank(other)));
            level.truncate((SEARCH_SIZE / (count * count)).max(1));
        }
        level.pop().ok_or_else(|| SqlError::internal("the joins have no order"))
    }

    /// Returns the members that may follow the `earlier` ones. Those that nothing connects with them come last.
    fn candidates(&self, earlier: Members, first: Option<usize>) -> SqlResult<Vec<(usize, Extension)>> {
        count_steps(self.graph.members.len() * (8 + self.graph.conditions.len()))?;
        let members = (0..self.graph.members.len())
            .filter(|member| earlier != 0 || first.is_none_or(|first| first == *member));
        let all = members.filter_map(|member| Some((member, self.extension(earlier, member)?)));
        let (connected, others): (Vec<_>, Vec<_>) = all.partition(|(member, extension)| {
            !extension.conditions.is_empty() || self.graph.members[*member].lateral != 0
        });
        Ok(if connected.is_empty() { others } else { connected })
    }

    fn build(mut self, best: &Partial) -> SqlResult<Node> {
        let (optimizer, mut joined, mut earlier) = (self.optimizer, Node::default(), 0);
        for (member, method, estimate) in best.steps.iter().copied() {
            let extension = self
                .extension(earlier, member)
                .ok_or_else(|| SqlError::internal("a join is out of order"))?;
            let (pushed, others) = self.split_pushed(&extension);
            let narrowed = self
                .with_conditions
                .remove(&(member, pushed))
                .flatten()
                .filter(|_| method == Method::Loop(true));
            let mut conditions =
                self.scalars(if narrowed.is_some() { &others } else { &extension.conditions });
            let mut right = narrowed.unwrap_or_else(|| std::mem::take(&mut self.alone[member]));
            if extension.is_distinct {
                let keys = self.graph.members[member].distinct_keys.clone();
                right = optimizer.estimated(NodeKind::Distinct { input: Box::new(right), keys }.into());
            }
            earlier |= 1 << member;
            if method == Method::First {
                joined = right;
                continue;
            }
            if method == Method::HashEarlier {
                std::mem::swap(&mut joined, &mut right);
            }
            if matches!(method, Method::HashMember | Method::HashEarlier) {
                let mut hash = hashed(right, &mut conditions, &joined.slots());
                let own = hash.input.slots();
                let is_own =
                    |[_, key]: &[Scalar; 2]| key.slot_outside(&[], &|slot| !own.contains(slot)).is_none();
                let is_same = hash.input.outer_slots().is_empty()
                    && !hash.input.is_volatile()
                    && hash.keys.iter().all(is_own);
                hash.is_shared = self.goal.is_repeated && is_same;
                right = optimizer.estimated(NodeKind::Hash(hash).into());
            }
            joined = Node { estimate, ..joined.joined(extension.kind, right, conditions) };
            joined = Node { estimate, ..optimizer.filter(joined, self.scalars(&extension.later)) };
        }
        Ok(joined)
    }
}
