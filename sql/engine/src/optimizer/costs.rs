//! Estimates the rows and the costs of steps. The unit of cost is the time for reading one row of a table in key order.

use super::{Optimizer, limit_rows};
use crate::{
    plan::{Call, Estimate, Node, NodeKind, Scalar},
    switches::Switch,
};

/// Cost of reading one key, and of beginning to read a range of keys.
pub(super) const LOOKUP: f64 = 5.0;
pub(super) const RANGE: f64 = 8.0;
/// Cost of reading one entry of an index.
pub(super) const ENTRY: f64 = 0.7;
/// Cost of one comparison or call.
const OPERATION: f64 = 0.05;
/// Cost of keeping a row in memory, and of finding it in a hash table or passing it on.
pub(super) const KEEP: f64 = 0.8;
const PASS: f64 = 0.25;
/// Cost of a method that the session has turned off.
pub(super) const DISABLED: f64 = 1e10;
/// Number of rows of a limit, a set-returning function or a system relation, if nothing is known about them.
pub(super) const UNKNOWN_LIMIT: f64 = 100.0;
const UNKNOWN_ROWS: f64 = 100.0;
/// Number of runs of a repeated step, and of rounds of a recursive query.
pub(super) const REPEATS: f64 = 10.0;
/// Keeps the products of many estimates finite.
pub(super) const MAX_ROWS: f64 = 1e30;

impl Estimate {
    /// Returns the cost of the first `rows` rows.
    pub(super) fn cost_of(self, rows: f64) -> f64 {
        self.startup_cost + (self.total_cost - self.startup_cost) * (rows / self.rows.max(1.0)).min(1.0)
    }

    /// Returns the estimate of a step that handles each row of this input at a `cost`, and passes rows on at once.
    pub(super) fn streamed(self, cost: f64, rows: f64) -> Estimate {
        Estimate { rows: rows.clamp(1.0, MAX_ROWS), total_cost: self.total_cost + self.rows * cost, ..self }
    }

    /// Works like [`Estimate::streamed`], for a step that reads its whole input before it produces a row.
    fn collected(self, cost: f64, rows: f64) -> Estimate {
        let all = self.streamed(cost, rows);
        Estimate { startup_cost: all.total_cost, total_cost: all.total_cost + all.rows * PASS, ..all }
    }
}

/// Estimates a hash join with `rows` results, whose table serves this many `runs`.
pub(super) fn hash_join(probing: Estimate, hashed: Estimate, rows: f64, runs: f64) -> Estimate {
    let (build, probed) = ((hashed.total_cost + hashed.rows * KEEP) / runs, probing.streamed(PASS, rows));
    let total_cost = probed.total_cost + build + probed.rows * OPERATION;
    Estimate { startup_cost: probing.startup_cost + build, total_cost, ..probed }
}

/// Estimates one of very many lookups in the same hash table, each of which finds `rows` rows.
pub(super) fn shared_lookup(table: Estimate, rows: f64) -> Estimate {
    let startup_cost = PASS + table.total_cost / table.rows.max(REPEATS);
    Estimate { rows, startup_cost, total_cost: startup_cost + rows * PASS }
}

/// Returns the number of rows of `generate_series` between two integer constants.
fn series_length(call: &Call) -> Option<f64> {
    let ("generate_series", [Scalar::Constant(first), Scalar::Constant(last)]) =
        (call.function.name, &call.arguments[..])
    else {
        return None;
    };
    Some((last.as_int()? as f64 - first.as_int()? as f64 + 1.0).max(0.0))
}

impl Optimizer<'_> {
    /// Returns the cost of evaluating an expression once.
    pub(super) fn cost(&self, scalar: &Scalar) -> f64 {
        let own = match scalar {
            _ if scalar.is_simple() => return 0.0,
            Scalar::And(_) | Scalar::Or(_) | Scalar::Not(_) | Scalar::IsNull(_) => 0.0,
            Scalar::Cast { .. } => 2.0 * OPERATION,
            Scalar::Subquery(subquery) => match self.subplans[subquery.subplan] {
                (estimate, true) => 1.0 + estimate.total_cost,
                (_, false) => OPERATION,
            },
            _ => OPERATION,
        };
        own + scalar.children().into_iter().map(|child| self.cost(child)).sum::<f64>()
    }

    /// Sets the estimate of a step from those of its inputs. Scans and joins have theirs already.
    pub(super) fn estimated(&self, mut node: Node) -> Node {
        let inputs: Vec<Estimate> = node.inputs().into_iter().map(|input| input.estimate).collect();
        let input = inputs.first().copied().unwrap_or_default();
        let source = |rows: f64| Estimate { rows: rows.max(1.0), startup_cost: 0.0, total_cost: rows * PASS };
        let cost = || node.scalars().into_iter().map(|scalar| self.cost(scalar)).sum::<f64>();
        let comparisons = |rows: f64| KEEP + OPERATION * rows.max(2.0).log2();
        let sum = |part: fn(&Estimate) -> f64| inputs.iter().map(part).sum::<f64>();
        node.estimate = match &node.kind {
            NodeKind::Scan(_) | NodeKind::Join(_) => node.estimate,
            NodeKind::OneRow => source(1.0),
            NodeKind::Values { rows, .. } => source(rows.len() as f64),
            NodeKind::Input { .. } | NodeKind::System { .. } => source(UNKNOWN_ROWS),
            NodeKind::Working { .. } => source(REPEATS),
            NodeKind::Common { subplan, .. } => source(self.subplans[*subplan].0.rows),
            NodeKind::Filter { conditions, .. } => {
                input.streamed(cost(), input.rows * self.estimator.selectivity(&Vec::from_iter(conditions)))
            }
            NodeKind::Compute { .. } | NodeKind::Lock { .. } | NodeKind::Renew { .. } => {
                input.streamed(cost(), input.rows)
            }
            NodeKind::Expand(expand) => {
                let rows = expand
                    .calls
                    .iter()
                    .filter_map(|(call, _)| series_length(call))
                    .reduce(f64::max)
                    .unwrap_or(UNKNOWN_ROWS);
                input.streamed(rows * PASS, input.rows * rows)
            }
            NodeKind::Hash(_) => input.collected(KEEP, input.rows),
            NodeKind::Group(group) => {
                let step = if group.sorted_by.is_some() { Estimate::streamed } else { Estimate::collected };
                step(input, PASS + cost(), self.estimator.groups(&group.keys, input.rows))
            }
            NodeKind::Distinct { keys, .. } => input.streamed(KEEP, self.estimator.groups(keys, input.rows)),
            NodeKind::Window(_) => input.collected(comparisons(input.rows), input.rows),
            NodeKind::Sort(sort) => {
                let presorted: Vec<Scalar> =
                    sort.keys[..sort.presorted_keys].iter().map(|key| key.value.clone()).collect();
                let run_rows = input.rows / self.estimator.groups(&presorted, input.rows);
                let (all, penalty) =
                    (input.collected(comparisons(run_rows), input.rows), self.penalty(Switch::Sort));
                let startup_cost = penalty + input.cost_of(run_rows) + run_rows * comparisons(run_rows);
                Estimate { startup_cost, total_cost: all.total_cost + penalty, ..all }
            }
            NodeKind::Limit { offset, count, .. } => {
                let (skipped, read) = limit_rows(offset, count);
                let rows = (read.min(input.rows) - skipped).max(1.0);
                Estimate { rows, startup_cost: input.cost_of(skipped), total_cost: input.cost_of(read) }
            }
            NodeKind::Combine(_) | NodeKind::Recursive(_) => {
                let rounds = if matches!(node.kind, NodeKind::Recursive(_)) { REPEATS } else { 1.0 };
                let (rows, total_cost) =
                    (rounds * sum(|side| side.rows), rounds * sum(|side| side.total_cost));
                Estimate { rows, total_cost, ..input }.streamed(PASS, rows)
            }
        };
        node
    }
}
