//! Chooses how a table is read: whole, through a range of one index, or through one range for each branch of an `OR`.

use sql_types::{SqlResult, count_steps, is_key_readable};

use super::{
    Goal, Optimizer,
    costs::{DISABLED, ENTRY, KEEP, LOOKUP, RANGE},
    order::best_direction,
    restrictions::{Restriction, Test, restriction},
};
use crate::{
    plan::{
        AccessPath, Comparison, Estimate, KeyBound, KeyValue, Node, NodeKind, Scalar, Scan, Slots, SortKey,
    },
    schema::Index,
    switches::Switch,
};

/// Reading a whole table costs at least as much as this many rows. Small tables grow, and in a serializable transaction
/// such a read conflicts with every change of the table.
const MIN_TABLE_ROWS: f64 = 200.0;
/// Maximum product of the branches of an `OR` and the other conditions, up to which each branch also uses those.
const MAX_COMBINATIONS: usize = 1_000;
/// Maximum number of restrictions of one column among which the narrowest is chosen.
const MAX_COMPARED: usize = 4;

/// A way to read a table.
struct Candidate<'a> {
    paths: Vec<AccessPath>,
    /// The conditions that hold for all rows of the paths.
    satisfied: Vec<&'a Scalar>,
    estimate: Estimate,
}

impl Optimizer<'_> {
    /// Plans a scan with a filter for the conditions that its paths do not satisfy.
    pub(super) fn scan(
        &self,
        mut scan: Scan,
        mut conditions: Vec<Scalar>,
        goal: Goal<'_>,
    ) -> SqlResult<Node> {
        let slots = Slots::from(scan.target.all());
        scan.preconditions = conditions.extract_if(.., |condition| !condition.reads(&slots)).collect();
        let all = Vec::from_iter(&conditions);
        let restrictions: Vec<_> =
            all.iter().filter_map(|condition| restriction(condition, &slots)).collect();
        let table_rows = self.estimator.table_rows(&scan.target);
        let total_cost = RANGE + table_rows.max(MIN_TABLE_ROWS) + self.penalty(Switch::SeqScan);
        let estimate =
            Estimate { rows: table_rows, startup_cost: RANGE + self.penalty(Switch::SeqScan), total_cost };
        let mut candidates =
            vec![Candidate { paths: vec![AccessPath::default()], satisfied: Vec::new(), estimate }];
        candidates.extend(self.index_ranges(&scan, &all, &restrictions, !goal.order.is_empty())?);
        for condition in &conditions {
            candidates.extend(self.union(&scan, condition, &all, &restrictions, &slots)?);
        }
        // An index that finds at most one row knows better than the statistics.
        let rows = candidates.iter().map(|candidate| candidate.estimate.rows).fold(f64::INFINITY, f64::min);
        let rows =
            if rows <= 1.0 { 1.0 } else { rows.min(table_rows * self.estimator.selectivity(&all)).max(1.0) };
        let ranks = candidates.iter_mut().map(|Candidate { paths, estimate, .. }| {
            let keys = match &mut paths[..] {
                [path] if !goal.order.is_empty() => best_direction(&scan, path, goal.order),
                _ => 0,
            };
            let sort_cost = if keys < goal.order.len() { KEEP * rows.min(goal.rows) } else { 0.0 };
            // Without an order, the wanted rows may all be at the end of the table.
            let wanted = if keys == 0 { f64::INFINITY } else { goal.rows };
            (keys, Estimate { rows, ..*estimate }.cost_of(wanted) + sort_cost)
        });
        let ranks = Vec::from_iter(ranks);
        let best = best_candidate(&candidates, &ranks, goal.rows < rows);
        if has_alternative(&scan, &candidates, &ranks, best, !goal.order.is_empty()) {
            self.estimator.note_choice();
        }
        let Candidate { paths, satisfied, estimate } = candidates.swap_remove(best);
        let is_open: Vec<bool> = all.iter().map(|condition| !contains(&satisfied, condition)).collect();
        let open = conditions
            .into_iter()
            .zip(is_open)
            .filter_map(|(condition, is_open)| is_open.then_some(condition));
        scan.paths = paths;
        let mut node = self.filter(Node { kind: NodeKind::Scan(Box::new(scan)), estimate }, open.collect());
        node.estimate.rows = rows;
        Ok(node)
    }

    /// Returns the range of each index that has all rows for the `conditions`, if the restrictions or its predicate narrow
    /// it. With `wants_order`, also returns whole indexes.
    fn index_ranges<'a>(
        &self,
        scan: &Scan,
        conditions: &[&'a Scalar],
        restrictions: &[Restriction<'a>],
        wants_order: bool,
    ) -> SqlResult<Vec<Candidate<'a>>> {
        let mut candidates = Vec::new();
        for (position, (index, bound)) in scan.target.table.indexes.iter().zip(&*scan.indexes).enumerate() {
            count_steps(16 + restrictions.len())?;
            if !index.is_readable() || !bound.has_all_rows_of(conditions) {
                continue;
            }
            let mut columns = scan.entry_order(position);
            if index.is_unique() {
                columns.truncate(index.columns.len());
            }
            let (mut path, used) = self.range_of(&columns, restrictions);
            if used.is_empty() && bound.predicate.is_empty() && !(wants_order && index.storage.is_some()) {
                continue;
            }
            path.index = Some(position);
            path.is_index_only = self.switches.is_on(Switch::IndexOnlyScan) && has_needed_values(scan, index);
            let mut narrowing: Vec<&Scalar> = used.iter().map(|found| found.condition).collect();
            let is_new = |part: &&Scalar| used.iter().all(|found| found.condition != *part);
            narrowing.extend(bound.predicate.iter().filter(is_new));
            let estimate = self.estimate_path(scan, index, &path, &narrowing);
            let is_exact =
                |found: &&Restriction| !matches!(found.test, Test::Like(_) | Test::CompareRows(..));
            let of_predicate =
                conditions.iter().copied().filter(|condition| bound.predicate.contains(condition));
            let satisfied =
                used.iter().filter(is_exact).map(|found| found.condition).chain(of_predicate).collect();
            candidates.push(Candidate { paths: vec![path], satisfied, estimate });
        }
        Ok(candidates)
    }

    /// Returns the narrowest range of an index with these `columns`, and the restrictions that it uses.
    fn range_of<'a>(
        &self,
        columns: &[SortKey],
        restrictions: &[Restriction<'a>],
    ) -> (AccessPath, Vec<Restriction<'a>>) {
        let (mut path, mut used) = (AccessPath::default(), Vec::new());
        for (at, column) in columns.iter().enumerate() {
            let mut find = |test: &dyn Fn(Test<'a>) -> bool| {
                let fitting =
                    restrictions.iter().filter(|found| *found.subject == column.value && test(found.test));
                let share = |found: &Restriction| {
                    self.estimator.note_choice();
                    self.estimator.selectivity(&[found.condition])
                };
                let found =
                    fitting.take(MAX_COMPARED).min_by(|one, other| share(one).total_cmp(&share(other)))?;
                used.push(*found);
                Some(found.test)
            };
            let has_list = path.equal.iter().any(|equal| matches!(equal, KeyValue::List(_)));
            let equal = find(&|test| matches!(test, Test::Compare(Comparison::Equal, _) | Test::IsNull))
                .or_else(|| find(&|test| !has_list && matches!(test, Test::AnyOf(_))));
            if let Some(test) = equal {
                path.equal.push(match test {
                    Test::Compare(_, value) => KeyValue::One(value.clone()),
                    Test::AnyOf(array) => KeyValue::List(array.clone()),
                    _ => KeyValue::Null,
                });
                continue;
            }
            let mut bound = |is_lower| {
                find(&|test| test.as_bound().is_some_and(|bound| bound.0 == is_lower))
                    .map(|test| key_bound(test, &columns[at..]))
            };
            (path.lower, path.upper) = (bound(true), bound(false));
            let like = find(
                &|test| matches!(test, Test::Like(pattern) if !column.is_descending && self.estimator.has_prefix(pattern)),
            );
            path.pattern = if let Some(Test::Like(pattern)) = like { Some(pattern.clone()) } else { None };
            let is_bounded = path.lower.is_some() || path.upper.is_some() || path.pattern.is_some();
            path.skips_nulls = find(&|test| matches!(test, Test::IsNotNull)).is_some() || is_bounded;
            break;
        }
        (path, used)
    }

    fn estimate_path(
        &self,
        scan: &Scan,
        index: &Index,
        path: &AccessPath,
        conditions: &[&Scalar],
    ) -> Estimate {
        let list = path
            .equal
            .iter()
            .find_map(|equal| if let KeyValue::List(array) = equal { Some(array) } else { None });
        let ranges = list.map_or(1.0, |array| self.estimator.array_length(array, &scan.target));
        let row_cost = match index.storage {
            None => 1.0,
            Some(_) if path.is_index_only => ENTRY,
            Some(_) => ENTRY + LOOKUP,
        };
        let (rows, start) = if path.is_lookup(index) {
            (ranges, LOOKUP)
        } else {
            (
                (self.estimator.table_rows(&scan.target) * self.estimator.selectivity(conditions)).max(1.0),
                RANGE,
            )
        };
        let penalty = self.penalty(Switch::IndexScan);
        Estimate {
            rows,
            startup_cost: penalty + start,
            total_cost: penalty + ranges.max(1.0) * start + rows * row_cost,
        }
    }

    /// Returns the union of one range for each branch, if the condition is an `OR` and an index serves each branch.
    fn union<'a>(
        &self,
        scan: &Scan,
        condition: &'a Scalar,
        all: &[&'a Scalar],
        others: &[Restriction<'a>],
        slots: &Slots,
    ) -> SqlResult<Option<Candidate<'a>>> {
        let Scalar::Or(branches) = condition else { return Ok(None) };
        let (all, others) =
            if branches.len() * all.len() <= MAX_COMBINATIONS { (all, others) } else { (&[][..], &[][..]) };
        let mut union =
            Candidate { paths: Vec::new(), satisfied: vec![condition], estimate: Estimate::default() };
        for branch in branches {
            // A branch such as `$1 IS NULL` wants all rows or none.
            if !branch.reads(slots) {
                if branch.reads_slots() || self.estimator.is_true(branch) {
                    return Ok(None);
                }
                union.paths.push(AccessPath { precondition: Some(branch.clone()), ..AccessPath::default() });
                continue;
            }
            let parts = branch.conjuncts();
            let own = parts.iter().filter_map(|part| restriction(part, slots));
            let ranges = self.index_ranges(
                scan,
                &[&parts, all].concat(),
                &own.chain(others.iter().copied()).collect::<Vec<_>>(),
                false,
            )?;
            if ranges.len() > 1 {
                self.estimator.note_choice();
            }
            let cheapest = ranges
                .into_iter()
                .min_by(|one, other| one.estimate.total_cost.total_cmp(&other.estimate.total_cost));
            let Some(mut range) = cheapest else { return Ok(None) };
            if !parts.iter().all(|part| contains(&range.satisfied, part)) {
                union.satisfied.clear();
            }
            union.paths.append(&mut range.paths);
            union.estimate.rows += range.estimate.rows;
            union.estimate.startup_cost = range.estimate.startup_cost;
            union.estimate.total_cost += range.estimate.total_cost + KEEP * range.estimate.rows;
        }
        Ok(Some(union))
    }
}

/// Chooses an access path, and returns its position. `ranks` gives the number of sort keys that each provides, and its cost.
fn best_candidate(candidates: &[Candidate<'_>], ranks: &[(usize, f64)], is_limited: bool) -> usize {
    let cheapest = |is_wanted: &dyn Fn(usize) -> bool| {
        (0..ranks.len())
            .filter(|at| is_wanted(*at))
            .min_by(|one, other| ranks[*one].1.total_cmp(&ranks[*other].1))
    };
    let Some(best) = cheapest(&|at| ranks[at].0 > 0) else { return cheapest(&|_| true).unwrap_or(0) };
    // A filter may reject far more rows before the first match than the statistics say, such as all finished jobs of a
    // queue. So a path with the same order wins if it satisfies further conditions.
    let own = &candidates[best].satisfied;
    let is_narrower = |at: usize| {
        let other = &candidates[at].satisfied;
        is_limited
            && ranks[at].0 >= ranks[best].0
            && ranks[at].1 < DISABLED
            && other.len() > own.len()
            && own.iter().all(|condition| contains(other, condition))
    };
    cheapest(&is_narrower).unwrap_or(best)
}

/// Returns whether other estimates could make another candidate much better than the `best` one. The first candidate reads
/// the whole table.
fn has_alternative(
    scan: &Scan,
    candidates: &[Candidate<'_>],
    ranks: &[(usize, f64)],
    best: usize,
    wants_order: bool,
) -> bool {
    // A search for an order follows a search without one, which has compared the ranges already. Only a union is new here,
    // because it may lose the order of the table.
    let is_rival =
        |at: usize| at != best && (!wants_order || ranks[at].0 > 0 || candidates[at].paths.len() > 1);

    // A range of the primary key is a part of the table, so reading the whole table is never better.
    let is_part_of_table = |path: &AccessPath| {
        path.index.is_some_and(|position| scan.target.table.indexes[position].storage.is_none())
            && !path.equal.iter().any(|equal| matches!(equal, KeyValue::List(_)))
    };
    (1..candidates.len()).any(is_rival) || (best > 0 && !candidates[best].paths.iter().all(is_part_of_table))
}

/// Returns whether the list has this very condition, and not just an equal one.
fn contains(list: &[&Scalar], condition: &Scalar) -> bool {
    list.iter().any(|other| std::ptr::eq(*other, condition))
}

/// Returns the bound of a comparison. A comparison of rows bounds as many of the index's next `columns` as it has in order,
/// up to one with another direction.
fn key_bound(test: Test<'_>, columns: &[SortKey]) -> KeyBound {
    let is_inclusive = test.as_bound().is_some_and(|(_, is_inclusive)| is_inclusive);
    match test {
        Test::CompareRows(_, pairs, side) => {
            let matching = pairs.iter().zip(columns).take_while(|(pair, column)| {
                pair[side] == column.value && column.is_descending == columns[0].is_descending
            });
            let values: Vec<Scalar> = matching.map(|(pair, _)| pair[1 - side].clone()).collect();
            KeyBound { is_inclusive: is_inclusive || values.len() < pairs.len(), values }
        }
        Test::Compare(_, value) => KeyBound { values: vec![value.clone()], is_inclusive },
        _ => KeyBound { values: Vec::new(), is_inclusive: true },
    }
}

/// Returns whether the entries of a secondary index give all needed values, from their keys, `INCLUDE` or the primary key.
fn has_needed_values(scan: &Scan, index: &Index) -> bool {
    let table = &scan.target.table;
    // A key lacks the trailing spaces that a `char` without a length counts.
    let is_whole_in_key =
        |column: &crate::schema::Column| is_key_readable(column.sql_type) && !column.counts_spaces();
    let has = |index: &Index, needed: usize| {
        index.positions().any(|column| column == needed)
            && index.positions().map(|position| &table.columns[position]).all(is_whole_in_key)
    };
    let is_given = |needed: usize| match index.positions().any(|column| column == needed) {
        _ if index.included.contains(&needed) => true,
        true => index.positions().count() == index.columns.len() && has(index, needed),
        false => table.primary_key().is_some_and(|key| has(key, needed)),
    };
    index.storage.is_some()
        && (0..scan.is_needed.len()).filter(|column| scan.is_needed[*column]).all(is_given)
}
