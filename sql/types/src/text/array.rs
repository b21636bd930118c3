//! Reads and writes the text of arrays, such as `{1,NULL,"a b"}` and `[0:1][1:1]={{1},{2}}`.

use crate::datum::Datum;
use crate::datum::array::{Dimension, SqlArray, check_dimension_count};
use crate::error::{SqlError, SqlResult};
use crate::scan::{append, is_space, take_prefix, trim_space};
use crate::sql_state::SqlState;
use crate::supervision::{check_value_size, count_steps};

const UNEXPECTED_END: &str = "Unexpected end of input.";
const UNEXPECTED_ELEMENT: &str = "Unexpected array element.";

pub(super) fn parse(text: &str, parse_element: impl Fn(&str) -> SqlResult<Datum>) -> SqlResult<Datum> {
    let mut reader = Reader { text, rest: trim_space(text), element: String::new() };
    let declared = reader.take_bounds()?;
    let body = reader.rest;
    if !body.starts_with('{') {
        return Err(reader.malformed("Array value must start with \"{\" or dimension information."));
    }
    // A malformed array is reported before an invalid element, so the first pass only checks the form.
    let lengths = reader.take_list(1, &mut |_| Ok(()))?;
    if !reader.rest.is_empty() {
        return Err(reader.malformed("Junk after closing right brace."));
    }
    let found = lengths.into_iter().rev();
    let dimensions = match declared {
        none if none.is_empty() => found.map(Dimension::from_one).collect(),
        declared if found.eq(declared.iter().map(|dimension| dimension.length)) => declared,
        _ => return Err(reader.malformed("Specified array dimensions do not match array contents.")),
    };
    let (mut elements, mut total_bytes) = (Vec::new(), 0);
    reader.rest = body;
    reader.take_list(1, &mut |element| {
        let datum = element.map_or(Ok(Datum::Null), &parse_element)?;
        total_bytes += datum.memory_bytes();
        check_value_size(total_bytes).map(|()| elements.push(datum))
    })?;
    SqlArray::new(&dimensions, elements).map(Datum::Array)
}

struct Reader<'a> {
    text: &'a str,
    rest: &'a str,
    element: String,
}

impl Reader<'_> {
    fn malformed(&self, detail: &str) -> SqlError {
        let message = format!("malformed array literal: \"{}\"", self.text);
        SqlError::new(SqlState::INVALID_TEXT_REPRESENTATION, message).with_detail(detail)
    }

    /// Takes a symbol and the white space after it, if the symbol is next.
    fn take(&mut self, symbol: &str) -> bool {
        let is_next = take_prefix(&mut self.rest, symbol);
        self.rest = self.rest.trim_start_matches(is_space);
        is_next
    }

    /// Takes the optional `[lower:upper]` of each dimension, and the `=` after them.
    fn take_bounds(&mut self) -> SqlResult<Vec<Dimension>> {
        let mut dimensions = Vec::new();
        while take_prefix(&mut self.rest, "[") {
            check_dimension_count(dimensions.len() + 1)?;
            let Some((bounds, after)) = self.rest.split_once(']') else {
                return Err(self.malformed("Missing \"]\" after array dimensions."));
            };
            let (lower, upper) = bounds.split_once(':').unwrap_or(("1", bounds));
            let (Ok(lower), Ok(upper)) = (lower.parse::<i32>(), upper.parse::<i32>()) else {
                return Err(self.malformed("\"[\" must introduce explicitly-specified array dimensions."));
            };
            if upper < lower {
                let message = "upper bound cannot be less than lower bound";
                return Err(SqlError::new(SqlState::ARRAY_SUBSCRIPT_ERROR, message));
            }
            dimensions.push(Dimension { lower, length: upper.abs_diff(lower) as usize + 1 });
            self.rest = trim_space(after);
        }
        if !dimensions.is_empty() && !self.take("=") {
            return Err(self.malformed("Missing \"=\" after array dimensions."));
        }
        Ok(dimensions)
    }

    /// Takes a list in braces, and passes each element to `visit`. Returns the lengths of its dimensions, innermost first.
    fn take_list(
        &mut self,
        depth: usize,
        visit: &mut dyn FnMut(Option<&str>) -> SqlResult<()>,
    ) -> SqlResult<Vec<usize>> {
        check_dimension_count(depth)?;
        self.take("{");
        let (mut lengths, mut count) = (Vec::new(), 0);
        while !self.take("}") {
            count_steps(1)?;
            if count > 0 && !self.take(",") {
                let is_cut = self.rest.is_empty();
                return Err(self.malformed(if is_cut { UNEXPECTED_END } else { UNEXPECTED_ELEMENT }));
            }
            let inner = if self.rest.starts_with('{') {
                self.take_list(depth + 1, visit)?
            } else {
                let taken = take_element(&mut self.rest, &mut self.element);
                let is_null = taken.map_err(|detail| self.malformed(detail))?;
                visit((!is_null).then_some(&self.element)).map(|()| Vec::new())?
            };
            if count > 0 && inner != lengths {
                return Err(
                    self.malformed("Multidimensional arrays must have sub-arrays with matching dimensions.")
                );
            }
            (lengths, count) = (inner, count + 1);
        }
        if count == 0 && depth > 1 {
            return Err(self.malformed("Unexpected \"}\" character."));
        }
        lengths.push(count);
        Ok(lengths)
    }
}

/// Takes an element up to the next comma or closing brace, and returns true if it is NULL.
fn take_element(rest: &mut &str, element: &mut String) -> Result<bool, &'static str> {
    element.clear();
    let is_quoted = take_prefix(rest, "\"");
    // Trailing white space is dropped, except within this length.
    let mut escaped_bytes = 0;
    let mut characters = rest.chars();
    loop {
        *rest = characters.as_str();
        match (characters.next().ok_or(UNEXPECTED_END)?, is_quoted) {
            ('\\', _) => {
                element.push(characters.next().ok_or(UNEXPECTED_END)?);
                escaped_bytes = element.len();
            }
            ('"', true) => {
                *rest = characters.as_str().trim_start_matches(is_space);
                let next = rest.chars().next().ok_or(UNEXPECTED_END)?;
                return if matches!(next, ',' | '}') { Ok(false) } else { Err(UNEXPECTED_ELEMENT) };
            }
            ('"', false) => return Err(UNEXPECTED_ELEMENT),
            ('{', false) => return Err("Unexpected \"{\" character."),
            (',', false) if element.is_empty() => return Err("Unexpected \",\" character."),
            ('}', false) if element.is_empty() => return Err("Unexpected \"}\" character."),
            (',' | '}', false) => break,
            (character, _) => element.push(character),
        }
    }
    element.truncate(element.trim_end_matches(is_space).len().max(escaped_bytes));
    Ok(escaped_bytes == 0 && element.eq_ignore_ascii_case("null"))
}

pub(super) fn write(array: &SqlArray, write_element: &impl Fn(&Datum, &mut Vec<u8>), out: &mut Vec<u8>) {
    let dimensions = array.dimensions();
    if dimensions.iter().any(|dimension| dimension.lower != 1) {
        for dimension in dimensions {
            append(out, format_args!("[{}:{}]", dimension.lower, dimension.upper()));
        }
        out.push(b'=');
    }
    write_list(array, dimensions, write_element, out);
}

fn write_list(
    elements: &[Datum],
    dimensions: &[Dimension],
    write_element: &impl Fn(&Datum, &mut Vec<u8>),
    out: &mut Vec<u8>,
) {
    out.push(b'{');
    if let [outer, _, ..] = dimensions {
        for (index, part) in elements.chunks(elements.len() / outer.length).enumerate() {
            out.extend((index > 0).then_some(b','));
            write_list(part, &dimensions[1..], write_element, out);
        }
    } else {
        write_elements(elements, write_element, out);
    }
    out.push(b'}');
}

fn write_elements(elements: &[Datum], write_element: &impl Fn(&Datum, &mut Vec<u8>), out: &mut Vec<u8>) {
    let mut text = Vec::new();
    for (index, element) in elements.iter().enumerate() {
        out.extend((index > 0).then_some(b','));
        text.clear();
        write_element(element, &mut text);
        let is_special = |byte: &u8| b"{},\"\\".contains(byte) || is_space(char::from(*byte));
        if element.is_null() {
            out.extend_from_slice(b"NULL");
        } else if text.is_empty() || text.eq_ignore_ascii_case(b"null") || text.iter().any(is_special) {
            out.push(b'"');
            for byte in &text {
                out.extend(matches!(byte, b'"' | b'\\').then_some(b'\\'));
                out.push(*byte);
            }
            out.push(b'"');
        } else {
            out.extend_from_slice(&text);
        }
    }
}
