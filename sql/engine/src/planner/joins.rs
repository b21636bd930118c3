//! Chooses the order and the method of joins, and applies each condition as early as possible.
//!
//! There are no statistics. The next source is the one with the best index for what is known so far. Among equal ones,
//! it is the first that a condition connects to the earlier sources.

use std::ops::Range;

use sql_syntax::ast::JoinKind;

use super::access_path::{best_path, path_quality};
use crate::plan::{Comparison, Match, Node, Scalar, Scan, TableSlots};

/// An item of a `FROM` clause.
pub(super) struct Source {
    pub(super) kind: SourceKind,
    pub(super) slots: Range<usize>,
    /// The slots of other sources and of outer queries that the source reads.
    pub(super) outer_slots: Vec<usize>,
}

pub(super) enum SourceKind {
    Table(TableSlots),
    Planned(Node),
    Join { kind: JoinKind, sides: Box<[Source; 2]>, conditions: Vec<Scalar> },
}

impl Source {
    pub(super) fn table(target: TableSlots) -> Source {
        Source {
            slots: target.first_slot..target.key_slot() + 1,
            kind: SourceKind::Table(target),
            outer_slots: Vec::new(),
        }
    }

    fn depends_on(&self, others: &[Range<usize>]) -> bool {
        self.outer_slots.iter().any(|slot| others.iter().any(|slots| slots.contains(slot)))
    }

    /// Returns how well an index finds the source's rows with these conditions. Higher is better.
    fn quality<'a>(&self, conditions: impl Iterator<Item = &'a Scalar> + Clone) -> usize {
        match &self.kind {
            SourceKind::Table(target) => path_quality(target, conditions),
            SourceKind::Join { kind: JoinKind::Left, sides, .. } => {
                let usable: Vec<&Scalar> =
                    conditions.filter(|condition| !condition.reads(&sides[1].slots)).collect();
                sides[0].quality_of(&usable)
            }
            _ => 0,
        }
    }

    fn quality_of(&self, conditions: &[&Scalar]) -> usize {
        self.quality(conditions.iter().copied())
    }
}

/// Splits a condition into the conditions that must all hold.
pub(super) fn conjuncts(condition: Scalar) -> Vec<Scalar> {
    match condition {
        Scalar::And(list) => list.into_iter().flat_map(conjuncts).collect(),
        other => vec![other],
    }
}

fn reads_any(scalar: &Scalar, sources: &[Range<usize>]) -> bool {
    sources.iter().any(|slots| scalar.reads(slots))
}

/// Plans the inner join of `sources`, keeping the rows for which all `conditions` hold.
pub(super) fn join_plan(sources: Vec<Source>, mut conditions: Vec<Scalar>) -> Node {
    let mut pending = Vec::new();
    for source in sources {
        flatten(source, &mut pending, &mut conditions);
    }
    let (volatile, mut conditions): (Vec<_>, Vec<_>) = conditions.into_iter().partition(Scalar::is_volatile);
    let (mut node, mut joined) = (None, Vec::new());
    while !pending.is_empty() {
        let source = pending.remove(next_source(&pending, &joined, &conditions));
        let later: Vec<_> = pending.iter().map(|source| source.slots.clone()).collect();
        let ready = conditions.extract_if(.., |condition| !reads_any(condition, &later)).collect();
        let slots = source.slots.clone();
        node = Some(match node {
            Some(left) => join(left, &joined, source, ready, false),
            None => source_plan(source, ready),
        });
        joined.push(slots);
    }
    conditions.extend(volatile);
    node.unwrap_or(Node::OneRow).filtered(conditions)
}

/// Replaces inner joins with their sides and their conditions.
fn flatten(source: Source, sources: &mut Vec<Source>, all_conditions: &mut Vec<Scalar>) {
    match source.kind {
        SourceKind::Join { kind: JoinKind::Inner, sides, conditions } => {
            all_conditions.extend(conditions);
            (*sides).into_iter().for_each(|side| flatten(side, sources, all_conditions));
        }
        kind => sources.push(Source { kind, ..source }),
    }
}

/// Returns the position of the source that is joined next.
fn next_source(pending: &[Source], joined: &[Range<usize>], conditions: &[Scalar]) -> usize {
    if pending.len() == 1 {
        return 0;
    }
    // For each condition: the only pending source that it reads, and whether it also reads a joined one.
    let readers: Vec<(Option<usize>, bool)> = conditions
        .iter()
        .map(|condition| {
            let slots = condition.columns();
            let reads = |range: &Range<usize>| slots.iter().any(|slot| range.contains(slot));
            let mut read = pending.iter().enumerate().filter(|(_, source)| reads(&source.slots));
            (
                read.next().filter(|_| read.next().is_none()).map(|(position, _)| position),
                joined.iter().any(reads),
            )
        })
        .collect();
    let all_pending: Vec<_> = pending.iter().map(|source| source.slots.clone()).collect();
    let candidates = pending.iter().enumerate().filter(|(_, source)| !source.depends_on(&all_pending));
    let rank = |(position, source): &(usize, &Source)| {
        let own = conditions.iter().zip(&readers).filter(|(_, (reader, _))| *reader == Some(*position));
        let is_connected =
            own.clone().any(|(_, (_, reads_joined))| *reads_joined) || source.depends_on(joined);
        let usable: Vec<&Scalar> = own.map(|(condition, _)| condition).collect();
        (is_connected, source.quality_of(&usable), !usable.is_empty(), std::cmp::Reverse(*position))
    };
    candidates.max_by_key(rank).map_or(0, |(position, _)| position)
}

/// Plans one source, keeping the rows for which all `conditions` hold.
fn source_plan(source: Source, mut conditions: Vec<Scalar>) -> Node {
    match source.kind {
        SourceKind::Table(target) => {
            let path = best_path(&target, &conditions);
            Node::Scan(Box::new(Scan { target, path })).filtered(conditions)
        }
        SourceKind::Planned(node) => node.filtered(conditions),
        SourceKind::Join { kind: JoinKind::Inner, .. } => join_plan(vec![source], conditions),
        SourceKind::Join { kind: JoinKind::Full, sides, conditions: on } => {
            let [left, right] = *sides;
            let left_slots = [left.slots.clone()];
            let mut full = matching(source_plan(left, Vec::new()), &left_slots, right, Vec::new(), on);
            let [left_slots] = left_slots;
            (full.keeps_left, full.keeps_right) = (true, Some(left_slots));
            Node::Match(Box::new(full)).filtered(conditions)
        }
        SourceKind::Join { kind, sides, conditions: on } => {
            let [first, second] = *sides;
            let (kept, nullable) = if kind == JoinKind::Left { (first, second) } else { (second, first) };
            let is_early =
                |condition: &mut Scalar| !condition.reads(&nullable.slots) && !condition.is_volatile();
            let early = conditions.extract_if(.., is_early).collect();
            let kept_slots = [kept.slots.clone()];
            join(source_plan(kept, early), &kept_slots, nullable, on, true).filtered(conditions)
        }
    }
}

/// Joins `right` to `left`. A loop is chosen if `right` needs the left row, or if that row lets it use a better index.
fn join(
    left: Node,
    left_slots: &[Range<usize>],
    right: Source,
    conditions: Vec<Scalar>,
    keeps_left: bool,
) -> Node {
    let is_own = |condition: &Scalar| !reads_any(condition, left_slots) && !condition.is_volatile();
    let own_quality = right.quality(conditions.iter().filter(|condition| is_own(condition)));
    if right.depends_on(left_slots) || right.quality(conditions.iter()) > own_quality {
        let null_slots = keeps_left.then(|| right.slots.clone());
        return Node::Loop {
            left: Box::new(left),
            right: Box::new(source_plan(right, conditions)),
            null_slots,
        };
    }
    let (own, shared) = conditions.into_iter().partition(is_own);
    Node::Match(Box::new(Match { keeps_left, ..matching(left, left_slots, right, own, shared) }))
}

/// Plans an inner join in memory. The conditions `own` filter the right side before the join.
fn matching(
    left: Node,
    left_slots: &[Range<usize>],
    right: Source,
    own: Vec<Scalar>,
    shared: Vec<Scalar>,
) -> Match {
    let right_slots = right.slots.clone();
    let is_key = |left: &Scalar, right: &Scalar| {
        !left.reads(&right_slots)
            && !reads_any(right, left_slots)
            && !left.is_volatile()
            && !right.is_volatile()
    };
    let (mut keys, mut conditions) = (Vec::new(), Vec::new());
    for condition in shared {
        match condition {
            Scalar::Compare(Comparison::Equal, pair) if is_key(&pair[0], &pair[1]) => keys.push(*pair),
            Scalar::Compare(Comparison::Equal, mut pair) if is_key(&pair[1], &pair[0]) => {
                pair.reverse();
                keys.push(*pair);
            }
            other => conditions.push(other),
        }
    }
    let right = source_plan(right, own);
    Match { left, right, right_slots, keys, conditions, keeps_left: false, keeps_right: None }
}
