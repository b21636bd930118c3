//! Reads and writes the text of a `tsquery`, such as `fat & !(rat | cat:*)`.

use std::fmt;

use super::lexemes::{syntax_error, take_text, write_quoted};
use super::query::{MAX_DISTANCE, QueryItem, SearchOperand, SearchQuery};
use super::vector::weight_of_letter;
use crate::error::{SqlError, SqlResult};
use crate::scan::{is_space, take_prefix, take_while};
use crate::sql_state::SqlState;
use crate::supervision::check_value_size;

/// Returns how strongly an item binds.
fn priority(item: &QueryItem) -> u8 {
    match item {
        QueryItem::Or => 1,
        QueryItem::And => 2,
        QueryItem::Phrase(_) => 3,
        QueryItem::Not => 4,
        QueryItem::Operand(_) => 5,
    }
}

impl SearchQuery {
    /// Reads a query. `expand` turns each operand into a query that is not empty.
    pub fn parse(text: &str, mut expand: impl FnMut(SearchOperand) -> SqlResult<Self>) -> SqlResult<Self> {
        let malformed = || syntax_error("tsquery", text);
        // Holds the operators whose right operand is incomplete. `None` stands for an open parenthesis.
        let mut waiting: Vec<Option<QueryItem>> = Vec::new();
        let (mut rest, mut items, mut needs_operand) =
            (text, Vec::new(), !text.trim_matches(is_space).is_empty());
        loop {
            check_value_size((items.len() + waiting.len()) * size_of::<QueryItem>())?;
            rest = rest.trim_start_matches(is_space);
            if needs_operand {
                if take_prefix(&mut rest, "!") {
                    waiting.push(Some(QueryItem::Not));
                } else if take_prefix(&mut rest, "(") {
                    waiting.push(None);
                } else {
                    items.extend(expand(take_operand(&mut rest).ok_or_else(malformed)?)?.items);
                    needs_operand = false;
                }
                continue;
            }
            let operator = take_operator(&mut rest)?;
            let least = operator.as_ref().map_or(0, priority);
            while let Some(complete) =
                waiting.pop_if(|last| last.as_ref().is_some_and(|last| priority(last) >= least))
            {
                items.extend(complete);
            }
            if operator.is_some() {
                waiting.push(operator);
                needs_operand = true;
            } else if rest.is_empty() && waiting.is_empty() {
                return Ok(Self { items });
            } else if !take_prefix(&mut rest, ")") || waiting.pop().is_none() {
                return Err(malformed());
            }
        }
    }
}

fn take_operand(text: &mut &str) -> Option<SearchOperand> {
    let mut operand = SearchOperand { word: take_text(text, ":!&|()<")?, ..SearchOperand::default() };
    if take_prefix(text, ":") {
        let flags = take_while(text, |flag| flag == '*' || weight_of_letter(flag).is_some());
        operand.weights =
            flags.chars().filter_map(weight_of_letter).fold(0, |bits, weight| bits | 1 << weight);
        operand.is_prefix = flags.contains('*');
    }
    Some(operand)
}

/// Removes a binary operator from the text, if one is next.
fn take_operator(text: &mut &str) -> SqlResult<Option<QueryItem>> {
    for (symbol, operator) in [("&", QueryItem::And), ("|", QueryItem::Or), ("<->", QueryItem::Phrase(1))] {
        if take_prefix(text, symbol) {
            return Ok(Some(operator));
        }
    }
    let mut rest = text.strip_prefix('<').unwrap_or_default();
    let digits = take_while(&mut rest, |digit| digit.is_ascii_digit());
    if digits.is_empty() || !take_prefix(&mut rest, ">") {
        return Ok(None);
    }
    *text = rest;
    QueryItem::phrase(digits.parse().unwrap_or(-1)).map(Some)
}

impl QueryItem {
    /// Returns the phrase operator with this distance, which a user has given.
    pub fn phrase(distance: i64) -> SqlResult<Self> {
        u16::try_from(distance).ok().filter(|distance| *distance <= MAX_DISTANCE).map(Self::Phrase).ok_or_else(|| {
            let message = format!("distance in phrase operator must be an integer value between zero and {MAX_DISTANCE} inclusive");
            SqlError::new(SqlState::INVALID_PARAMETER_VALUE, message)
        })
    }
}

/// A part of a query's text that is still to be written.
enum Pending {
    /// The item with this index and its operands, in parentheses unless it has at least this priority.
    Tree(usize, u8),
    Symbol(usize),
    Close,
}

impl fmt::Display for SearchQuery {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        // Holds for each item the index of the first item of its operands.
        let mut starts: Vec<usize> = Vec::new();
        for (index, item) in self.items.iter().enumerate() {
            starts.push((0..item.operand_count()).fold(index, |start, _| starts[start - 1]));
        }
        let mut pending = Vec::from_iter(self.items.len().checked_sub(1).map(|root| Pending::Tree(root, 0)));
        while let Some(next) = pending.pop() {
            match next {
                Pending::Close => formatter.write_str(" )")?,
                Pending::Symbol(index) => write_item(&self.items[index], formatter)?,
                Pending::Tree(index, least) => {
                    let (item, own) = (&self.items[index], priority(&self.items[index]));
                    if own < least {
                        formatter.write_str("( ")?;
                        pending.push(Pending::Close);
                    }
                    // Only the phrase operator is not associative.
                    let for_right = own + u8::from(matches!(item, QueryItem::Phrase(_)));
                    pending.extend((item.operand_count() > 0).then(|| Pending::Tree(index - 1, for_right)));
                    pending.push(Pending::Symbol(index));
                    pending.extend(
                        (item.operand_count() > 1).then(|| Pending::Tree(starts[index - 1] - 1, own)),
                    );
                }
            }
        }
        Ok(())
    }
}

fn write_item(item: &QueryItem, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
    match item {
        QueryItem::Not => formatter.write_str("!"),
        QueryItem::And => formatter.write_str(" & "),
        QueryItem::Or => formatter.write_str(" | "),
        QueryItem::Phrase(1) => formatter.write_str(" <-> "),
        QueryItem::Phrase(distance) => write!(formatter, " <{distance}> "),
        QueryItem::Operand(SearchOperand { word, weights, is_prefix }) => {
            write_quoted(word, formatter)?;
            let letters = "ABCD".chars().zip([8, 4, 2, 1]).filter(|(_, bit)| weights & bit != 0);
            let flags = String::from_iter(
                is_prefix.then_some('*').into_iter().chain(letters.map(|(letter, _)| letter)),
            );
            if flags.is_empty() { Ok(()) } else { write!(formatter, ":{flags}") }
        }
    }
}
