//! Decides whether a document matches a query.

use std::collections::BTreeSet;

use sql_types::search::{Lexeme, QueryItem, SearchOperand, SearchQuery, SearchVector};
use sql_types::{SqlResult, count_steps};

/// Describes where a part of a phrase matches.
#[derive(Clone, Default)]
struct Places {
    /// The positions of the last words of the matches.
    ends: BTreeSet<u32>,
    /// `true` if the part matches everywhere but at these positions.
    is_negated: bool,
    /// The distance from the first word of a match to its last one.
    width: u32,
    /// `true` if a lexeme of the part has no positions. A phrase with it does not match.
    is_unknown: bool,
}

impl Places {
    fn is_nowhere(&self) -> bool {
        self.ends.is_empty() && !self.is_negated && !self.is_unknown
    }
}

pub(super) fn accepts_word(operand: &SearchOperand, word: &str) -> bool {
    if operand.is_prefix { word.starts_with(&operand.word) } else { word == operand.word }
}

pub(super) fn accepts_weight(operand: &SearchOperand, weight: u8) -> bool {
    operand.weights == 0 || operand.weights & 1 << weight != 0
}

/// Returns the lexemes that have the word of an operand.
pub(super) fn lexemes_for<'a>(vector: &'a SearchVector, operand: &SearchOperand) -> &'a [Lexeme] {
    let rest = &vector.lexemes[vector.lexemes.partition_point(|lexeme| lexeme.word < operand.word)..];
    &rest[..rest.partition_point(|lexeme| accepts_word(operand, &lexeme.word))]
}

pub(super) fn matches(vector: &SearchVector, query: &SearchQuery) -> SqlResult<bool> {
    evaluate(query, |operand| {
        let lexemes = lexemes_for(vector, operand);
        let occurrences = lexemes.iter().flat_map(|lexeme| &lexeme.occurrences);
        count_steps(occurrences.clone().count())?;
        let accepted = occurrences.filter(|at| accepts_weight(operand, at.weight)).map(|at| at.position);
        Ok(lexemes.iter().all(|lexeme| !lexeme.occurrences.is_empty()).then(|| accepted.collect()))
    })
}

/// Evaluates a query. `positions` returns where an operand occurs, or `None` if it occurs at unknown positions.
pub(super) fn evaluate(
    query: &SearchQuery,
    mut positions: impl FnMut(&SearchOperand) -> SqlResult<Option<Vec<u16>>>,
) -> SqlResult<bool> {
    // Holds for each part whether it matches by itself, and where it matches within a phrase.
    let mut parts: Vec<(bool, Places)> = Vec::new();
    for item in &query.items {
        let mut pop = || parts.pop().unwrap_or_default();
        let part = match item {
            QueryItem::Operand(operand) => {
                let found = positions(operand)?;
                let places = Places {
                    is_unknown: found.is_none(),
                    ends: found.into_iter().flatten().map(u32::from).collect(),
                    ..Places::default()
                };
                (!places.is_nowhere(), places)
            }
            QueryItem::Not => {
                let (is_match, places) = pop();
                (!is_match, Places { is_negated: !places.is_negated, ..places })
            }
            operator => {
                let ((right_matches, right), (left_matches, left)) = (pop(), pop());
                count_steps(8 * (left.ends.len() + right.ends.len()))?;
                let places = combine(operator, left, right);
                let is_match = match operator {
                    QueryItem::And => left_matches && right_matches,
                    QueryItem::Or => left_matches || right_matches,
                    _ => !places.is_nowhere() && !places.is_unknown,
                };
                (is_match, places)
            }
        };
        count_steps(8)?;
        parts.push(part);
    }
    Ok(parts.pop().is_some_and(|(is_match, _)| is_match))
}

/// Applies a binary operator within a phrase. `&` and `|` align the starts of their operands.
fn combine(operator: &QueryItem, left: Places, right: Places) -> Places {
    let is_or = *operator == QueryItem::Or;
    let [left_width, right_width] =
        [&left, &right].map(|part| if part.is_nowhere() { 0 } else { part.width });
    if !is_or && (left.is_nowhere() || right.is_nowhere()) {
        return Places::default();
    }
    let (width, right_shift) = match operator {
        QueryItem::Phrase(distance) => (left_width + u32::from(*distance) + right_width, 0),
        _ => (left_width.max(right_width), left_width.saturating_sub(right_width)),
    };
    let shifted = |part: &Places, shift: u32| BTreeSet::from_iter(part.ends.iter().map(|end| end + shift));
    let (left_ends, right_ends) = (shifted(&left, width - left_width), shifted(&right, right_shift));
    let holds = |in_left: bool, in_right: bool| {
        let (left, right) = (in_left != left.is_negated, in_right != right.is_negated);
        if is_or { left || right } else { left && right }
    };
    let is_negated = holds(false, false);
    let ends = left_ends
        .union(&right_ends)
        .filter(|end| holds(left_ends.contains(end), right_ends.contains(end)) != is_negated);
    Places {
        ends: ends.copied().collect(),
        is_negated,
        width,
        is_unknown: left.is_unknown || right.is_unknown,
    }
}
