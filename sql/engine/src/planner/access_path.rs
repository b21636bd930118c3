//! Chooses the index through which a table is read: a unique key first, then the longest known prefix.

use crate::{
    plan::{AccessPath, Comparison, ElementTest, KeyValue, Node, Scalar, SortKey, TableSlots},
    schema::Index,
};

/// A condition that compares a column with a value that is known before the table is read.
#[derive(Clone, Copy)]
struct Restriction<'a> {
    column: usize,
    comparison: Comparison,
    value: &'a Scalar,
    is_list: bool,
}

/// The restrictions that one index can use.
struct Candidate<'a> {
    equal: Vec<Restriction<'a>>,
    lower: Option<Restriction<'a>>,
    upper: Option<Restriction<'a>>,
    quality: usize,
}

fn restrictions<'a>(
    target: &TableSlots,
    conditions: impl Iterator<Item = &'a Scalar>,
) -> Vec<Restriction<'a>> {
    let slots = target.columns();
    let restriction = |column: &Scalar, comparison, value: &'a Scalar, is_list| match column {
        Scalar::Slot(slot) if slots.contains(slot) && !value.reads(&slots) && !value.is_volatile() => {
            Some(Restriction { column: slot - slots.start, comparison, value, is_list })
        }
        _ => None,
    };
    let convert = |condition: &'a Scalar| match condition {
        Scalar::Compare(comparison, pair) => restriction(&pair[0], *comparison, &pair[1], false)
            .or_else(|| restriction(&pair[1], comparison.mirrored(), &pair[0], false)),
        Scalar::Quantified(any) if !any.is_all => match any.test {
            ElementTest::Search | ElementTest::Compare(Comparison::Equal) => {
                restriction(&any.left, Comparison::Equal, &any.array, true)
            }
            _ => None,
        },
        _ => None,
    };
    conditions.filter_map(convert).collect()
}

fn candidate<'a>(index: &Index, restrictions: &[Restriction<'a>]) -> Candidate<'a> {
    let find = |column, comparisons: &[Comparison], is_list| {
        let matches = |found: &&Restriction| found.column == column && found.is_list == is_list;
        restrictions.iter().filter(matches).find(|found| comparisons.contains(&found.comparison)).copied()
    };
    let mut candidate = Candidate { equal: Vec::new(), lower: None, upper: None, quality: 0 };
    let mut has_list = false;
    for column in index.positions() {
        let list = || find(column, &[Comparison::Equal], true).filter(|_| !has_list);
        let Some(equal) = find(column, &[Comparison::Equal], false).or_else(list) else {
            candidate.lower = find(column, &[Comparison::Greater, Comparison::GreaterOrEqual], false);
            candidate.upper = find(column, &[Comparison::Less, Comparison::LessOrEqual], false);
            break;
        };
        has_list |= equal.is_list;
        candidate.equal.push(equal);
    }
    let bounds = usize::from(candidate.lower.is_some()) + usize::from(candidate.upper.is_some());
    let is_unique = index.is_unique() && candidate.equal.len() == index.columns.len();
    let known = if is_unique { 1000 } else { 4 * candidate.equal.len() + bounds };
    candidate.quality = known - usize::from(has_list);
    candidate
}

/// Returns the best index with its position. Among equal ones, the primary key saves a lookup for each row.
fn best_candidate<'a>(
    target: &TableSlots,
    conditions: impl Iterator<Item = &'a Scalar>,
) -> Option<(usize, Candidate<'a>)> {
    let (indexes, restrictions) = (&target.table.indexes, restrictions(target, conditions));
    let candidates = indexes.iter().map(|index| candidate(index, &restrictions)).enumerate();
    let useful =
        candidates.filter(|(position, candidate)| candidate.quality > 0 && !indexes[*position].is_building);
    useful.max_by_key(|(position, candidate)| (candidate.quality, indexes[*position].storage.is_none()))
}

/// Returns how well the best index narrows the rows. It is 0 if the whole table must be read.
pub(super) fn path_quality<'a>(target: &TableSlots, conditions: impl Iterator<Item = &'a Scalar>) -> usize {
    best_candidate(target, conditions).map_or(0, |(_, candidate)| candidate.quality)
}

pub(super) fn best_path(target: &TableSlots, conditions: &[Scalar]) -> AccessPath {
    let Some((index, candidate)) = best_candidate(target, conditions.iter()) else {
        return AccessPath::default();
    };
    let bound = |found: Restriction| {
        (
            found.value.clone(),
            matches!(found.comparison, Comparison::LessOrEqual | Comparison::GreaterOrEqual),
        )
    };
    let equal =
        candidate.equal.iter().map(|found| KeyValue { value: found.value.clone(), is_list: found.is_list });
    let (lower, upper) = (candidate.lower.map(bound), candidate.upper.map(bound));
    AccessPath { index: Some(index), equal: equal.collect(), lower, upper }
}

/// Returns whether the rows of `node` are already in this order.
pub(super) fn provides_order(node: &Node, order: &[SortKey]) -> bool {
    let scan = match node {
        Node::Filter { input, .. } | Node::Loop { left: input, .. } => return provides_order(input, order),
        Node::Scan(scan) => scan,
        _ => return false,
    };
    let table = &scan.target.table;
    let Some(index) = scan.path.index.map(|position| &table.indexes[position]).or(table.primary_key()) else {
        return false;
    };
    // A column with one known value does not affect the order. Entries with equal values are in the order of their rows.
    let is_fixed = |at: usize| scan.path.equal.get(at).is_some_and(|equal| !equal.is_list);
    let own = index.positions().enumerate().filter(|(at, _)| !is_fixed(*at)).map(|(_, position)| position);
    let mut columns = own.chain(table.primary_key().into_iter().flat_map(Index::positions));
    order.iter().all(|key| {
        let next = columns.next().map(|position| Scalar::Slot(scan.target.first_slot + position));
        !key.is_descending && !key.nulls_first && next.as_ref() == Some(&key.value)
    })
}
