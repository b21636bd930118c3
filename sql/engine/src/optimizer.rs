//! Chooses how a plan runs: the indexes, the order and the methods of joins, and whether an index replaces a sort.
//!
//! The search goes from the last step down, and tells each step what its consumer wants. It keeps no state between
//! statements. After a bounded amount of work, it stops comparing alternatives and takes the first that works.

mod access_paths;
mod costs;
mod join_graph;
mod join_order;
mod listed_rows;
mod order;
mod restrictions;
mod selectivity;

use std::cell::Cell;

use sql_types::{Datum, SqlResult, count_steps};

pub(crate) use self::selectivity::{Assumptions, DEFAULT_ROWS};
use self::{
    costs::{DISABLED, UNKNOWN_LIMIT},
    join_graph::JoinGraph,
    order::ordered_keys,
    selectivity::Estimator,
};
use crate::{
    limits::StackLimit,
    plan::{Estimate, Hash, JoinKind, Node, NodeKind, Plan, Scalar, Slots, Sort, SortKey},
    schema::Table,
    statistics::TableStatistics,
    switches::{Switch, Switches},
};

/// Number of steps and expressions that the search may copy to compare alternatives.
const MAX_WORK: usize = 300_000;
/// Number of runs in which a correlated subquery reads its table before it builds a hash table of it.
const DIRECT_RUNS: usize = 3;

/// The wanted rows may come this many times later than expected, because conditions are often related to the order.
const LATE_ROWS: f64 = 4.0;

/// Tells the optimizer about the data and about the statement's parameters.
pub(crate) trait Facts {
    /// Returns `None` if the table has no statistics yet.
    fn statistics(&self, table: &Table) -> SqlResult<Option<TableStatistics>>;

    /// Evaluates an expression whose slots are the values of `row`. Returns `None` if it fails or lacks a parameter.
    fn value(&self, scalar: &Scalar, row: &[Datum]) -> Option<Datum>;
}

/// Describes the order and the number of rows that the consumer of a step wants.
#[derive(Clone, Copy)]
struct Goal<'a> {
    /// An order that would save a sort. A plan that can provide its first key does so, whatever that costs.
    order: &'a [SortKey],
    /// Number of rows after which the consumer probably stops.
    rows: f64,
    /// `true` if the step runs again for each row of an outer query.
    is_repeated: bool,
}

impl Goal<'_> {
    /// Returns the goal of a consumer that wants all rows in any order.
    fn all_rows(self) -> Goal<'static> {
        Goal { order: &[], rows: f64::INFINITY, is_repeated: self.is_repeated }
    }
}

struct Optimizer<'a> {
    estimator: Estimator<'a>,
    switches: Switches,
    /// The estimates of the subplans that are complete, each with `true` if it runs for each outer row.
    subplans: Vec<(Estimate, bool)>,
    /// The part of [`MAX_WORK`] that is used.
    work: Cell<usize>,
    stack: StackLimit,
}

pub(crate) fn optimize(plan: &mut Plan, switches: Switches, facts: &dyn Facts) -> SqlResult<Assumptions> {
    let estimator = Estimator::new(plan, facts)?;
    let mut optimizer = Optimizer {
        estimator,
        switches,
        subplans: Vec::new(),
        work: Cell::new(0),
        stack: StackLimit::here(),
    };
    plan.replace_trees(|tree, position, subplans| {
        let subplan = subplans.get(position);
        let rows = if subplan.is_some_and(|subplan| subplan.needs_one_row) { 1.0 } else { f64::INFINITY };
        let is_repeated = subplan.is_some_and(|subplan| subplan.is_correlated);
        let tree = optimizer.best(tree, Goal { order: &[], rows, is_repeated })?;
        optimizer
            .subplans
            .push((Estimate { total_cost: tree.estimate.cost_of(rows), ..tree.estimate }, is_repeated));
        Ok(tree)
    })?;
    Ok(optimizer.estimator.into_assumptions(plan))
}

impl Optimizer<'_> {
    /// Returns the best way to produce the rows of `node`, with estimates in all its steps.
    fn best(&self, mut node: Node, goal: Goal<'_>) -> SqlResult<Node> {
        self.stack.check()?;
        let input_goal = match &mut node.kind {
            NodeKind::Join(join) if join.kind == JoinKind::Full => return self.full_join(node, goal),
            NodeKind::Scan(_) | NodeKind::Filter { .. } | NodeKind::Join(_) => return self.joins(node, goal),
            NodeKind::Sort(sort) => {
                return self.sort(std::mem::take(&mut sort.input), std::mem::take(&mut sort.keys), goal);
            }
            NodeKind::Group(group)
                if goal.order.first().is_some_and(|key| group.keys.contains(&key.value)) =>
            {
                let (first, input) = (&goal.order[..1], std::mem::take(&mut group.input));
                group.input = self.best(input, Goal { order: first, ..goal })?;
                group.sorted_by = (ordered_keys(&group.input, first) > 0).then(|| first[0].clone());
                return Ok(self.estimated(node));
            }
            NodeKind::Compute { .. } | NodeKind::Lock { .. } | NodeKind::Renew { .. } => goal,
            NodeKind::Distinct { .. } | NodeKind::Combine(_) => {
                Goal { rows: 2.0 * goal.rows, ..goal.all_rows() }
            }
            NodeKind::Limit { offset, count, .. } => {
                Goal { rows: limit_rows(offset, count).1, ..goal.all_rows() }
            }
            NodeKind::Recursive(_) => Goal { is_repeated: true, ..goal.all_rows() },
            _ => goal.all_rows(),
        };
        Ok(self.estimated(node.with_inputs(|input| self.best(input, input_goal))?))
    }

    /// Counts a copy of `node` against the search's limit. Returns `false` if the search must skip this alternative.
    fn affords(&self, node: &Node) -> SqlResult<bool> {
        if self.work.get() > MAX_WORK {
            return Ok(false);
        }
        let size = node.size();
        self.work.set(self.work.get() + size);
        count_steps(16 * size).map(|()| true)
    }

    /// Returns the cost that makes a method lose against all others if the session has turned it off.
    fn penalty(&self, switch: Switch) -> f64 {
        if self.switches.is_on(switch) { 0.0 } else { DISABLED }
    }

    /// Chooses between sorting the cheapest input, and an input that has the order.
    fn sort(&self, input: Node, keys: Vec<SortKey>, goal: Goal<'_>) -> SqlResult<Node> {
        let copy =
            if !keys[0].value.is_volatile() && self.affords(&input)? { Some(input.clone()) } else { None };
        let sorted = |input: Node| match ordered_keys(&input, &keys) {
            all if all == keys.len() => input,
            presorted_keys => {
                let sort = Sort { input, kept: Vec::new(), keys: keys.clone(), presorted_keys };
                self.estimated(NodeKind::Sort(Box::new(sort)).into())
            }
        };
        let cheapest = sorted(self.best(input, goal.all_rows())?);
        let Some(input) =
            copy.filter(|_| matches!(cheapest.kind, NodeKind::Sort(_)) || goal.rows < cheapest.estimate.rows)
        else {
            return Ok(cheapest);
        };
        let ordered = sorted(self.best(input, Goal { order: &keys, ..goal })?);
        let wanted = goal.rows * LATE_ROWS;
        // Only `ordered` has considered that a filter may reject many rows first. Avoiding this is worth a lookup for each row.
        let sorts = [&ordered, &cheapest].iter().any(|node| matches!(node.kind, NodeKind::Sort(_)));
        let factor = if sorts { 1.0 } else { 1.0 + costs::LOOKUP };
        Ok(if ordered.estimate.cost_of(wanted) < factor * cheapest.estimate.cost_of(wanted) {
            ordered
        } else {
            cheapest
        })
    }

    /// Plans a full join, which always keeps its right side in a hash table.
    fn full_join(&self, node: Node, goal: Goal<'_>) -> SqlResult<Node> {
        let mut node = node.with_inputs(|input| self.best(input, goal.all_rows()))?;
        if let NodeKind::Join(join) = &mut node.kind {
            let (left, right) = (join.left.estimate, join.right.estimate);
            let matches =
                left.rows * right.rows * self.estimator.selectivity(&Vec::from_iter(&join.conditions));
            let hash = hashed(std::mem::take(&mut join.right), &mut join.conditions, &join.left.slots());
            join.right = self.estimated(NodeKind::Hash(hash).into());
            node.estimate = costs::hash_join(left, right, matches.max(left.rows).max(right.rows), 1.0);
        }
        Ok(node)
    }

    /// Plans a tree of filters, joins and scans.
    fn joins(&self, node: Node, goal: Goal<'_>) -> SqlResult<Node> {
        let mut graph = JoinGraph::collect(node, self.stack)?;
        let (computed, volatile) = (std::mem::take(&mut graph.computed), std::mem::take(&mut graph.volatile));
        let joined = match graph.take_only_member() {
            Some((node, conditions)) => self.relation(node, conditions, goal)?,
            None => {
                self.estimator.note_choice();
                graph.analyze(self)?;
                self.best_order(graph, goal)?
            }
        };
        let computed =
            computed.into_iter().fold(joined, |input, values| self.estimated(input.computing(values)));
        Ok(self.filter(computed, volatile))
    }

    /// Plans one input of a join with its conditions.
    ///
    /// If a repeated step would read all rows each time to compare them with an outer row, it looks them up in a hash table.
    fn relation(&self, node: Node, mut conditions: Vec<Scalar>, goal: Goal<'_>) -> SqlResult<Node> {
        let plan = |node: Node, conditions: Vec<Scalar>, goal: Goal<'_>| match node.kind {
            NodeKind::Scan(scan) => self.scan(*scan, conditions, goal),
            _ if conditions.is_empty() => self.best(node, goal),
            _ => Ok(self.filter(self.best(node, Goal { order: goal.order, ..goal.all_rows() })?, conditions)),
        };
        let is_candidate = goal.is_repeated
            && goal.order.is_empty()
            && self.switches.is_on(Switch::HashJoin)
            && !conditions.is_empty();
        if !is_candidate || !node.outer_slots().is_empty() || node.is_volatile() || !self.affords(&node)? {
            return plan(node, conditions, goal);
        }
        self.estimator.note_choice();
        let (direct, own) = (plan(node.clone(), conditions.clone(), goal)?, node.slots());
        let mut outer = Vec::new();
        conditions.iter().for_each(|condition| condition.for_each_slot(&mut |slot| outer.push(slot)));
        let outer: Slots = outer.into_iter().filter(|slot| !own.contains(*slot)).collect();
        let fixed = conditions.extract_if(.., |condition| !condition.reads(&outer)).collect();
        let all = plan(node, fixed, Goal { is_repeated: false, ..goal.all_rows() })?;
        let is_cheap = all.estimate.total_cost <= 1.5 * direct.estimate.total_cost;
        let mut hash = hashed(all, &mut conditions, &outer);
        if !is_cheap || hash.keys.is_empty() {
            return Ok(direct);
        }
        (hash.is_shared, hash.direct_runs) = (true, DIRECT_RUNS);
        let mut lookup = self.estimated(NodeKind::Hash(hash).into());
        lookup.estimate = costs::shared_lookup(lookup.estimate, direct.estimate.rows);
        Ok(self.filter(lookup, conditions))
    }

    /// Adds a filter that tests the cheap conditions first.
    fn filter(&self, input: Node, mut conditions: Vec<Scalar>) -> Node {
        if conditions.is_empty() {
            return input;
        }
        conditions.sort_by_cached_key(|condition| (100.0 * self.cost(condition)) as u64);
        self.estimated(NodeKind::Filter { input: Box::new(input), conditions }.into())
    }
}

/// Returns the number of rows that a limit skips, and the number that it reads.
fn limit_rows(offset: &Option<Scalar>, count: &Option<Scalar>) -> (f64, f64) {
    let number = |scalar: &Option<Scalar>, default| match scalar {
        None => default,
        Some(Scalar::Constant(value)) => value.as_int().map_or(default, |number| number.max(0) as f64),
        Some(_) => UNKNOWN_LIMIT,
    };
    (number(offset, 0.0), number(offset, 0.0) + number(count, f64::INFINITY))
}

/// Returns a hash table of `input`, which takes the `conditions` that it can test. Its lookups read the `probing` slots.
fn hashed(input: Node, conditions: &mut Vec<Scalar>, probing: &Slots) -> Box<Hash> {
    let own = input.slots();
    let preconditions =
        conditions.extract_if(.., |condition| !condition.reads(&own) && !condition.is_volatile()).collect();
    let key_of = |condition: &Scalar| {
        let [one, other] = condition.as_equality().filter(|_| !condition.is_volatile())?;
        let is_key = |[probe, key]: &[&Scalar; 2]| !probe.reads(&own) && !key.reads(probing);
        [[one, other], [other, one]].into_iter().find(is_key).map(|pair| pair.map(Scalar::clone))
    };
    // A computed key may fail on rows that another key excludes. So it is tested afterwards if there is a plain one.
    let has_plain = conditions.iter().filter_map(key_of).any(|[_, key]| key.is_simple());
    let mut keys = Vec::new();
    conditions.retain(|condition| {
        key_of(condition).filter(|[_, key]| key.is_simple() || !has_plain).map(|key| keys.push(key)).is_none()
    });
    Box::new(Hash { input, preconditions, keys, is_shared: false, direct_runs: 0, kept: Vec::new() })
}
