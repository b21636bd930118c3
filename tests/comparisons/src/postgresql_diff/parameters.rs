//! Replaces literals by parameters, for the extended protocol.
//!
//! Only the operands of comparisons and limits are replaced. Elsewhere, a number may be a position or a type's length.

const UNKNOWN_OID: u32 = 0;
const INT8_OID: u32 = 20;
const INT4_OID: u32 = 23;
const NUMERIC_OID: u32 = 1700;

/// Tokens after which a literal, or a list of literals, is an operand.
const BEFORE_OPERAND: [&str; 15] = [
    "=", "<>", "<", "<=", ">", ">=", "LIKE", "ILIKE", "BETWEEN", "IN", "ANY", "ALL", "ARRAY", "LIMIT",
    "OFFSET",
];

#[derive(Clone, Debug)]
pub(super) struct Parameter {
    pub(super) type_oid: u32,
    pub(super) value: String,
    /// A value for an earlier execution. A server must not keep what it has derived from this value.
    pub(super) earlier_value: String,
}

/// Returns the statement with `$1`, `$2` and so on, and the values of these parameters.
pub(super) fn extract(statement: &str) -> (String, Vec<Parameter>) {
    let (mut text, mut parameters) = (String::new(), Vec::new());
    // Each open bracket has an entry, which is true for a list of operands.
    let mut brackets = Vec::new();
    let (mut rest, mut previous) = (statement, "");
    while !rest.is_empty() {
        let token;
        (token, rest) = rest.split_at(token_length(rest));
        let is_operand = BEFORE_OPERAND.contains(&previous)
            || brackets.last() == Some(&true) && ["(", "[", ","].contains(&previous);
        match token {
            "(" | "[" => brackets.push(is_operand),
            ")" | "]" => drop(brackets.pop()),
            "SELECT" | "ORDER" => brackets.last_mut().into_iter().for_each(|is_list| *is_list = false),
            _ => {}
        }
        match parameter(token, previous).filter(|_| is_operand) {
            Some(parameter) => {
                parameters.push(parameter);
                text += &format!("${}", parameters.len());
            }
            None => text += token,
        }
        if token != " " {
            previous = token;
        }
    }
    (text, parameters)
}

/// Returns the length of the first token. Programs have no quotes inside strings, and write `(-1)` for negative numbers.
fn token_length(text: &str) -> usize {
    let run = |belongs: fn(char) -> bool| text.find(|letter| !belongs(letter)).unwrap_or(text.len());
    if let Some(string) = text.strip_prefix('\'') {
        return string.find('\'').map_or(text.len(), |end| end + 2);
    }
    if let Some((number, _)) = text.strip_prefix("(-").and_then(|rest| rest.split_once(')'))
        && number.parse::<f64>().is_ok()
    {
        return number.len() + 3;
    }
    let word = run(|letter| letter.is_alphanumeric() || "_.".contains(letter));
    word.max(run(|letter| "<=>-@".contains(letter))).max(text.chars().next().map_or(0, char::len_utf8))
}

/// Returns the parameter for a literal, with the type that the literal has.
fn parameter(token: &str, previous: &str) -> Option<Parameter> {
    if let Some(value) = token.strip_prefix('\'').and_then(|rest| rest.strip_suffix('\'')) {
        let earlier_value = if previous.ends_with("LIKE") { "b%" } else { value }.to_owned();
        return Some(Parameter { type_oid: UNKNOWN_OID, value: value.to_owned(), earlier_value });
    }
    let value = token.trim_matches(['(', ')']);
    let type_oid = match value {
        _ if value.parse::<i32>().is_ok() => INT4_OID,
        _ if value.parse::<i64>().is_ok() => INT8_OID,
        _ if value.parse::<f64>().is_ok() => NUMERIC_OID,
        _ => return None,
    };
    // With a higher limit, a subquery for one value would fail.
    let earlier_value = if previous == "LIMIT" { "0" } else { "3" }.to_owned();
    Some(Parameter { type_oid, value: value.to_owned(), earlier_value })
}
