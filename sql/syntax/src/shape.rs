//! Splits a text into its literals and the rest, so that texts which differ only in their literals can share a tree.
//!
//! The scan is much cheaper than the lexer, because it knows neither comments nor other kinds of quotes. So it may report a
//! literal where there is none. A literal becomes a parameter only if the parser has found the same one in the same place.

use std::{borrow::Cow, ops::Range};

use sql_types::{BaseType, SqlType};

use crate::{
    ast::{
        AssignedValue, Assignment, ConflictAction, Expr, ExprKind, FromItem, Insert, Literal, QueryBody,
        Statement,
    },
    lexer::is_word_start,
};

/// A text in the dialect of PostgreSQL, without its numbers and strings.
#[derive(Debug)]
pub struct TextShape {
    /// The text with one byte for the type of each literal. No such byte occurs in UTF-8, so a key never equals a text.
    pub key: Vec<u8>,
    pub literals: Vec<LiteralPlace>,
}

/// Locates a number or a string in a text.
#[derive(Debug)]
pub struct LiteralPlace {
    /// `int4`, `int8` or `numeric` for a number, and `unknown` for a string.
    pub sql_type: SqlType,
    /// Includes the quotes or the minus.
    bytes: Range<usize>,
}

impl LiteralPlace {
    pub fn is_string(&self) -> bool {
        self.sql_type == SqlType::UNKNOWN
    }

    /// Returns the digits of the number or the content of the string. `text` is the text that was scanned.
    pub fn value<'a>(&self, text: &'a str) -> Cow<'a, str> {
        let written = &text[self.bytes.clone()];
        if !self.is_string() {
            return Cow::Borrowed(written);
        }
        let content = &written[1..written.len() - 1];
        if content.contains('\'') { Cow::Owned(content.replace("''", "'")) } else { Cow::Borrowed(content) }
    }
}

impl TextShape {
    /// Scans a text. Returns `None` if the text has no literals, or may have parameters or an invalid string.
    pub fn of(text: &str) -> Option<TextShape> {
        let bytes = text.as_bytes();
        let mut shape = TextShape { key: Vec::new(), literals: Vec::new() };
        let (mut at, mut copied) = (0_usize, 0_usize);
        while let Some(&byte) = bytes.get(at) {
            let first = at + usize::from(byte == b'-');
            let (end, sql_type) = match byte {
                b'$' => return None,
                b'\'' => (string_end(bytes, at)?, SqlType::UNKNOWN),
                _ if bytes.get(first).is_some_and(u8::is_ascii_digit) => {
                    let end = number_end(bytes, first);
                    (end, number_type(&text[at..end]))
                }
                _ if is_word_start(byte) => {
                    at = skip_while(bytes, at, |part| is_word_start(part) || part.is_ascii_digit());
                    continue;
                }
                _ => {
                    at += 1;
                    continue;
                }
            };

            // The minus stays in the key, because it may also be an operator.
            shape.key.reserve(bytes.len() - copied);
            shape.key.extend_from_slice(&bytes[copied..first]);
            shape.key.push(key_byte(sql_type));
            shape.literals.push(LiteralPlace { sql_type, bytes: at..end });
            (at, copied) = (end, end);
        }
        if shape.literals.is_empty() {
            return None;
        }
        shape.key.extend_from_slice(&bytes[copied..]);
        Some(shape)
    }

    /// Replaces literals in the `statement` of this `text` with parameters. The n-th literal becomes `$n`.
    ///
    /// Returns the positions of the literals that stay. Returns `None`, and changes nothing, if all literals or any string
    /// would stay. The value of a string may depend on the session, so a shared plan must not contain it.
    pub fn make_parameters(&self, text: &str, statement: &mut Statement) -> Option<Vec<usize>> {
        let mut replaced = Vec::new();
        let mut stays = vec![true; self.literals.len()];
        for expr in replaceable_literals(statement)? {
            if let Some(position) = self.position_of(text, expr) {
                stays[position] = false;
                replaced.push((position, expr));
            }
        }

        let kept = Vec::from_iter((0..stays.len()).filter(|position| stays[*position]));
        if replaced.is_empty() || kept.iter().any(|position| self.literals[*position].is_string()) {
            return None;
        }
        for (position, expr) in replaced {
            expr.kind = ExprKind::Parameter(position + 1);
        }
        Some(kept)
    }

    /// Returns the position in `literals` of a literal that the parser has found, if the scan agrees with the parser.
    fn position_of(&self, text: &str, expr: &Expr) -> Option<usize> {
        let position = self.literals.binary_search_by_key(&expr.position, |place| place.bytes.start).ok()?;
        let (is_string, value) = match &expr.kind {
            ExprKind::Literal(Literal::String(content)) => (true, content),
            ExprKind::Literal(Literal::Integer(digits) | Literal::Decimal(digits)) => (false, digits),
            _ => return None,
        };
        let place = &self.literals[position];
        (place.is_string() == is_string && place.value(text) == value.as_str()).then_some(position)
    }
}

fn skip_while(bytes: &[u8], at: usize, is_part: impl Fn(u8) -> bool) -> usize {
    at + bytes[at..].iter().take_while(|byte| is_part(**byte)).count()
}

/// Returns the end of the string whose first quote is at `at`, unless the lexer would refuse the string.
fn string_end(bytes: &[u8], mut at: usize) -> Option<usize> {
    // Two quotes in a row continue the string.
    while bytes.get(at) == Some(&b'\'') {
        let quote = skip_while(bytes, at + 1, |byte| byte != b'\'' && byte != 0);
        if bytes.get(quote) != Some(&b'\'') {
            return None;
        }
        at = quote + 1;
    }
    Some(at)
}

/// Returns the end of digits with an optional fraction.
fn number_end(bytes: &[u8], at: usize) -> usize {
    let end = skip_while(bytes, at, |byte| byte.is_ascii_digit());
    match bytes[end..] {
        [b'.', b'0'..=b'9', ..] => skip_while(bytes, end + 1, |byte| byte.is_ascii_digit()),
        _ => end,
    }
}

/// Returns the type of a number in a statement: the narrowest one that holds it.
pub fn number_type(digits: &str) -> SqlType {
    match digits.parse::<i64>() {
        Ok(number) if i32::try_from(number).is_ok() => SqlType::INT4,
        Ok(_) => SqlType::INT8,
        Err(_) => SqlType::NUMERIC,
    }
}

/// Returns the byte that stands for a literal of this type in the key of a shape.
fn key_byte(sql_type: SqlType) -> u8 {
    match sql_type.base {
        BaseType::Int4 => 0xfc,
        BaseType::Int8 => 0xfd,
        BaseType::Numeric => 0xfe,
        _ => 0xff,
    }
}

/// Lists the literals that mean the same as a parameter: in `VALUES`, in `SET`, and in `column = literal`. Elsewhere, a
/// literal may name a column of the result, or may have to equal another expression.
///
/// Returns `None` unless the statement inserts values, or may look up a row of one table.
fn replaceable_literals(statement: &mut Statement) -> Option<Vec<&mut Expr>> {
    let mut found = Vec::new();
    match statement {
        Statement::Insert(insert) => add_inserted(insert, &mut found)?,
        Statement::Update(update) if update.from.is_empty() => {
            let update = &mut **update;
            add_compared(update.filter.as_mut()?, &mut found);
            if found.is_empty() {
                return None;
            }
            add_assigned(&mut update.assignments, &mut found);
        }
        Statement::Delete(delete) if delete.using.is_empty() => {
            add_compared(delete.filter.as_mut()?, &mut found)
        }
        Statement::Query(query) => match &mut query.body {
            QueryBody::Select(select) if matches!(select.from[..], [FromItem::Table { .. }]) => {
                add_compared(select.filter.as_mut()?, &mut found);
            }
            _ => return None,
        },
        _ => return None,
    }
    Some(found)
}

fn add_inserted<'a>(insert: &'a mut Insert, found: &mut Vec<&'a mut Expr>) -> Option<()> {
    // With a further clause, the values of a column get a common type before they are assigned.
    let source = insert.source.as_deref_mut()?;
    let is_plain = source.with.is_none()
        && source.order_by.is_empty()
        && source.limit.is_none()
        && source.offset.is_none()
        && source.locking.is_empty();
    let (true, QueryBody::Values(rows)) = (is_plain, &mut source.body) else { return None };
    for value in rows.iter_mut().flatten() {
        add_value(value, found);
    }

    if let Some(ConflictAction::Update { assignments, .. }) =
        insert.on_conflict.as_mut().map(|clause| &mut clause.action)
    {
        add_assigned(assignments, found);
    }
    Some(())
}

fn add_assigned<'a>(assignments: &'a mut [Assignment], found: &mut Vec<&'a mut Expr>) {
    for assignment in assignments {
        if let AssignedValue::Whole(value) = &mut assignment.value {
            add_value(value, found);
        }
    }
}

fn add_compared<'a>(condition: &'a mut Expr, found: &mut Vec<&'a mut Expr>) {
    match &mut condition.kind {
        ExprKind::And(parts) => {
            for part in parts {
                add_compared(part, found);
            }
        }
        ExprKind::Operator { symbol, left: Some(left), right }
            if symbol.as_str() == "=" && matches!(left.kind, ExprKind::Column(_)) =>
        {
            add_value(right, found);
        }
        _ => {}
    }
}

/// Adds a literal that stands alone, before `::`, or after `+` or `-`.
fn add_value<'a>(value: &'a mut Expr, found: &mut Vec<&'a mut Expr>) {
    if matches!(value.kind, ExprKind::Literal(_)) {
        found.push(value);
        return;
    }
    let position = value.position;
    match &mut value.kind {
        // The parser itself reads a string that follows its type, as in `interval '1' day`.
        ExprKind::Cast { operand, .. } if operand.position < position => add_value(operand, found),
        ExprKind::Operator { symbol, left: Some(_), right } if matches!(symbol.as_str(), "+" | "-") => {
            add_value(right, found);
        }
        _ => {}
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_short_text_is_its_key_with_its_literals_put_back() {
        let pieces = ["'", "-", "1", "9999999999", ".", "e", "é", " ", "$", "\0"];
        for length in 1..=5 {
            for number in 0..pieces.len().pow(length) {
                let piece = |place| pieces[number / pieces.len().pow(place) % pieces.len()];
                let text = String::from_iter((0..length).map(piece));
                let Some(shape) = TextShape::of(&text) else { continue };

                let mut parts = shape.key.split(|byte| *byte >= key_byte(SqlType::INT4));
                let mut restored = parts.next().expect("a key has a first part").to_vec();
                for place in &shape.literals {
                    let value = place.value(&text);
                    let quoted = format!("'{}'", value.replace('\'', "''"));
                    restored.extend(
                        if place.is_string() { &quoted } else { value.trim_start_matches('-') }.bytes(),
                    );
                    restored.extend(parts.next().expect("each literal has its byte in the key"));
                }
                assert_eq!((&restored[..], parts.next()), (text.as_bytes(), None), "{text:?}");
            }
        }
    }
}
