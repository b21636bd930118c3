//! Values of the type `tsquery`. Each operator follows its operands in one list, so no code needs recursion.

use super::lexemes::{MAX_TOTAL_BYTES, check_length, malformed, take_bytes, too_long};
use crate::datum::Datum;
use crate::error::SqlResult;
use crate::scan::{check_consumed, take_array};
use crate::supervision::count_steps;

/// Bounds the distance in a phrase operator.
pub const MAX_DISTANCE: u16 = 1 << 14;

/// The codes of the binary format.
const OPERAND: u8 = 1;
const OPERATOR: u8 = 2;
const NOT: u8 = 1;
const AND: u8 = 2;
const OR: u8 = 3;
const PHRASE: u8 = 4;

#[derive(Clone, Debug, Default, PartialEq)]
pub struct SearchOperand {
    pub word: String,
    /// Has one bit for each weight that matches. Without a bit, all weights match.
    pub weights: u8,
    pub is_prefix: bool,
}

#[derive(Clone, Debug, PartialEq)]
pub enum QueryItem {
    /// A lexeme. An empty one stands for a stop word, until [`SearchQuery::without_stop_words`] removes it.
    Operand(SearchOperand),
    Not,
    And,
    Or,
    /// Requires the right operand this many positions after the left one.
    Phrase(u16),
}

impl QueryItem {
    pub fn operand_count(&self) -> usize {
        match self {
            Self::Operand(_) => 0,
            Self::Not => 1,
            _ => 2,
        }
    }
}

/// Holds the items of a query in postfix order. A query without items matches nothing.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct SearchQuery {
    pub items: Vec<QueryItem>,
}

/// Describes a part of a query from which stop words were removed.
#[derive(Clone, Copy, Default)]
struct Remainder {
    is_empty: bool,
    /// The distances that the removed words had before and after the part. They are equal if nothing is left.
    gaps: [u16; 2],
}

impl SearchQuery {
    /// Returns the query that has only this lexeme.
    pub fn of_lexeme(operand: SearchOperand) -> SqlResult<Self> {
        Ok(Self { items: vec![QueryItem::Operand(operand)] })
    }

    /// Combines this query with another one. An empty query leaves the other one as it is.
    pub fn join(&mut self, operator: QueryItem, mut right: Self) {
        let needs_operator = !self.items.is_empty() && !right.items.is_empty();
        self.items.append(&mut right.items);
        self.items.extend(needs_operator.then_some(operator));
    }

    pub fn operands(&self) -> impl Iterator<Item = &SearchOperand> {
        self.items
            .iter()
            .filter_map(|item| if let QueryItem::Operand(operand) = item { Some(operand) } else { None })
    }

    /// Removes the empty lexemes with their operators. The phrase operators beside them get their distances.
    pub fn without_stop_words(self) -> Self {
        let (mut items, mut parts) = (Vec::new(), Vec::<Remainder>::new());
        for item in self.items {
            let operands = parts.split_off(parts.len().saturating_sub(item.operand_count()));
            let (kept, part) = match (&item, &operands[..]) {
                (QueryItem::Operand(operand), _) if operand.word.is_empty() => {
                    (None, Remainder { is_empty: true, gaps: [0; 2] })
                }
                (_, &[only]) => ((!only.is_empty).then_some(item), only),
                (_, &[left, right]) => join_remainders(item, left, right),
                _ => (Some(item), Remainder::default()),
            };
            items.extend(kept);
            parts.push(part);
        }
        Self { items }
    }

    pub fn to_datum(&self) -> SqlResult<Datum> {
        let mut bytes = (self.items.len() as u32).to_be_bytes().to_vec();
        for item in self.items.iter().rev() {
            match item {
                QueryItem::Operand(SearchOperand { word, weights, is_prefix }) => {
                    check_length(word)?;
                    bytes.extend(
                        [OPERAND, *weights, (*is_prefix).into()].into_iter().chain(word.bytes()).chain([0]),
                    );
                }
                QueryItem::Not => bytes.extend([OPERATOR, NOT]),
                QueryItem::And => bytes.extend([OPERATOR, AND]),
                QueryItem::Or => bytes.extend([OPERATOR, OR]),
                QueryItem::Phrase(distance) => {
                    bytes.extend([[OPERATOR, PHRASE], distance.to_be_bytes()].concat())
                }
            }
        }
        if bytes.len() > MAX_TOTAL_BYTES {
            return Err(too_long("tsquery", bytes.len(), MAX_TOTAL_BYTES));
        }
        Ok(Datum::bytes(bytes))
    }

    /// Reads the binary format, which has the items in reverse order.
    pub fn decode(mut bytes: &[u8]) -> SqlResult<Self> {
        count_steps(bytes.len())?;
        let count = u32::from_be_bytes(take_array(&mut bytes)?);
        let (mut items, mut missing) = (Vec::new(), usize::from(count > 0));
        for _ in 0..count {
            let item = match take_array(&mut bytes)? {
                _ if missing == 0 || bytes.len() > MAX_TOTAL_BYTES => return Err(malformed("tsquery")),
                [OPERAND, weights @ 0..16] => {
                    let is_prefix = take_array(&mut bytes)? != [0];
                    QueryItem::Operand(SearchOperand {
                        word: take_bytes(&mut bytes, "tsquery")?,
                        weights,
                        is_prefix,
                    })
                }
                [OPERATOR, NOT] => QueryItem::Not,
                [OPERATOR, AND] => QueryItem::And,
                [OPERATOR, OR] => QueryItem::Or,
                [OPERATOR, PHRASE] => {
                    QueryItem::Phrase(u16::from_be_bytes(take_array(&mut bytes)?).min(MAX_DISTANCE))
                }
                _ => return Err(malformed("tsquery")),
            };
            missing = missing + item.operand_count() - 1;
            items.push(item);
        }
        check_consumed(bytes)?;
        items.reverse();
        if missing == 0 { Ok(Self { items }) } else { Err(malformed("tsquery")) }
    }
}

/// Returns the binary operator if both of its operands remain, and what remains of the whole.
fn join_remainders(operator: QueryItem, left: Remainder, right: Remainder) -> (Option<QueryItem>, Remainder) {
    let QueryItem::Phrase(distance) = operator else {
        return match (left.is_empty, right.is_empty) {
            (false, false) => (Some(operator), Remainder::default()),
            (true, true) => {
                (None, if left.gaps == right.gaps { left } else { Remainder { gaps: [0; 2], ..left } })
            }
            (true, false) => (None, right),
            (false, true) => (None, left),
        };
    };
    let between = (left.gaps[1] + distance + right.gaps[0]).min(MAX_DISTANCE);
    let gaps = [
        if left.is_empty { between } else { left.gaps[0] },
        if right.is_empty { between } else { right.gaps[1] },
    ];
    let kept = (!left.is_empty && !right.is_empty).then_some(QueryItem::Phrase(between));
    (kept, Remainder { is_empty: left.is_empty && right.is_empty, gaps })
}
