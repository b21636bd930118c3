//! Reads JSON text: into a tree, only to validate it, or one level at a time.

use std::sync::Arc;

use super::tree::{Jsonb, MAX_JSON_DEPTH, too_deep};
use crate::error::{SqlError, SqlResult};
use crate::numeric::Numeric;
use crate::scan::{take_prefix, take_while};
use crate::sql_state::SqlState;
use crate::supervision::{check_value_size, count_bytes};

impl Jsonb {
    pub fn parse(text: &str) -> SqlResult<Self> {
        let mut parser = Parser::new(text);
        let tree = parser.tree(0)?;
        parser.end()?;
        Ok(tree)
    }
}

/// Checks that the text is one JSON value, without building a tree.
pub fn validate_json(text: &str) -> SqlResult<()> {
    let mut parser = Parser::new(text);
    parser.skip(0)?;
    parser.end()
}

/// Checks that all strings in a valid document can be decoded. The type `json` stores any escape that has four digits.
pub fn validate_json_escapes(text: &str) -> SqlResult<()> {
    let mut parser = Parser::new(if text.contains("\\u") { text } else { "" });
    loop {
        match parser.token()? {
            "" => return Ok(()),
            token if token.starts_with('"') => drop(unescape_text(token)?),
            _ => {}
        }
    }
}

/// The outermost level of a `json` value. Nested values keep their spelling, their order and duplicate keys.
#[derive(Debug, PartialEq, Eq)]
pub enum JsonText<'a> {
    /// A number, `true`, `false` or `null`.
    Literal(&'a str),
    /// A string without its quotes and escapes.
    String(String),
    Array(Vec<&'a str>),
    Object(Vec<(String, &'a str)>),
}

impl<'a> JsonText<'a> {
    pub fn parse(text: &'a str) -> SqlResult<Self> {
        let mut parser = Parser::new(text);
        let level = match parser.token()? {
            "[" => {
                let mut elements = Vec::new();
                parser.items("]", |parser, _| parser.nested_text().map(|text| elements.push(text)))?;
                Self::Array(elements)
            }
            "{" => {
                let mut members = Vec::new();
                parser.items("}", |parser, key| {
                    members.push((unescape(key)?, parser.nested_text()?));
                    Ok(())
                })?;
                Self::Object(members)
            }
            token if token.starts_with('"') => Self::String(unescape(token)?),
            token => Self::Literal(scalar(token)?),
        };
        parser.end()?;
        Ok(level)
    }

    /// Fails if the string or a key has the character NUL, which a text of PostgreSQL cannot have.
    pub fn without_nul(self) -> SqlResult<Self> {
        match &self {
            Self::String(text) => refuse_nul(text)?,
            Self::Object(members) => members.iter().try_for_each(|(key, _)| refuse_nul(key))?,
            Self::Literal(_) | Self::Array(_) => {}
        }
        Ok(self)
    }
}

struct Parser<'a> {
    rest: &'a str,
    /// The size of the result so far, which can be far larger than the text.
    result_bytes: usize,
}

impl<'a> Parser<'a> {
    fn new(text: &'a str) -> Self {
        Self { rest: text, result_bytes: 0 }
    }

    fn count(&mut self, size_bytes: usize) -> SqlResult<()> {
        self.result_bytes += size_bytes;
        check_value_size(self.result_bytes)
    }

    fn tree(&mut self, depth: usize) -> SqlResult<Jsonb> {
        let tree = match self.token()? {
            "[" | "{" if depth == MAX_JSON_DEPTH => return Err(too_deep()),
            "[" => {
                let mut elements = Vec::new();
                self.items("]", |parser, _| parser.tree(depth + 1).map(|tree| elements.push(tree)))?;
                Jsonb::array(elements)
            }
            "{" => {
                let mut members = Vec::new();
                self.items("}", |parser, key| {
                    members.push((Arc::from(unescape_text(key)?), parser.tree(depth + 1)?));
                    Ok(())
                })?;
                Jsonb::object(members)
            }
            token => scalar_tree(token)?,
        };
        self.count(tree.own_bytes())?;
        Ok(tree)
    }

    fn skip(&mut self, depth: usize) -> SqlResult<()> {
        match self.token()? {
            "[" | "{" if depth == MAX_JSON_DEPTH => Err(too_deep()),
            "[" => self.items("]", |parser, _| parser.skip(depth + 1)),
            "{" => self.items("}", |parser, _| parser.skip(depth + 1)),
            token => scalar(token).map(drop),
        }
    }

    fn nested_text(&mut self) -> SqlResult<&'a str> {
        self.skip_space();
        let start = self.rest;
        self.skip(1)?;
        self.count(size_of::<&str>())?;
        Ok(&start[..start.len() - self.rest.len()])
    }

    /// Reads up to the closing bracket. Calls `read_value` at each value, with the quoted key in an object.
    fn items(
        &mut self,
        closing: &str,
        mut read_value: impl FnMut(&mut Self, &'a str) -> SqlResult<()>,
    ) -> SqlResult<()> {
        self.skip_space();
        if take_prefix(&mut self.rest, closing) {
            return Ok(());
        }
        let mut expected_key = "string or \"}\"";
        loop {
            let key = if closing == "}" { self.key(expected_key)? } else { "" };
            expected_key = "string";
            read_value(self, key)?;
            match self.token()? {
                "," => {}
                token if token == closing => return Ok(()),
                token => return Err(unexpected(&format!("\",\" or \"{closing}\""), token)),
            }
        }
    }

    fn key(&mut self, expected: &str) -> SqlResult<&'a str> {
        let key = self.token()?;
        if !key.starts_with('"') {
            return Err(unexpected(expected, key));
        }
        match self.token()? {
            ":" => Ok(key),
            token => Err(unexpected("\":\"", token)),
        }
    }

    fn end(&mut self) -> SqlResult<()> {
        match self.token()? {
            "" => Ok(()),
            token => Err(unexpected("end of input", token)),
        }
    }

    fn skip_space(&mut self) {
        self.rest = self.rest.trim_start_matches([' ', '\t', '\n', '\r']);
    }

    /// Takes the next valid token, which is empty at the end of the text.
    fn token(&mut self) -> SqlResult<&'a str> {
        self.skip_space();
        let (length, is_valid) = match self.rest.as_bytes().first() {
            None => (0, true),
            Some(b'[' | b']' | b'{' | b'}' | b',' | b':') => (1, true),
            Some(b'"') => (string_length(self.rest)?, true),
            Some(b'-' | b'0'..=b'9') => number_length(self.rest),
            Some(_) => {
                let word = take_while(&mut { self.rest }, is_word_character);
                (word.len().max(1), matches!(word, "true" | "false" | "null"))
            }
        };
        count_bytes(length)?;
        let (token, rest) = self.rest.split_at(length);
        self.rest = rest;
        if is_valid { Ok(token) } else { Err(invalid_token(token)) }
    }
}

fn is_word_character(character: char) -> bool {
    character.is_ascii_alphanumeric() || character == '_' || !character.is_ascii()
}

/// Measures the token that begins like a number, and returns true with the length if it is a number.
fn number_length(text: &str) -> (usize, bool) {
    let take_digits = |rest: &mut &str| !take_while(rest, |character| character.is_ascii_digit()).is_empty();
    let mut rest = text.strip_prefix('-').unwrap_or(text);
    let mut is_valid = take_prefix(&mut rest, "0") || take_digits(&mut rest);
    if take_prefix(&mut rest, ".") {
        is_valid &= take_digits(&mut rest);
    }
    if let Some(exponent) = rest.strip_prefix(['e', 'E']) {
        rest = exponent.strip_prefix(['+', '-']).unwrap_or(exponent);
        is_valid &= take_digits(&mut rest);
    }
    is_valid &= take_while(&mut rest, is_word_character).is_empty();
    (text.len() - rest.len(), is_valid)
}

/// Measures the string at the start of the text, with its quotes, and checks the form of its escapes.
fn string_length(text: &str) -> SqlResult<usize> {
    let mut characters = text.char_indices().skip(1);
    let mut next = || characters.next().ok_or_else(|| invalid_token(text));
    loop {
        match next()? {
            (index, '"') => return Ok(index + 1),
            (_, '\\') => match next()?.1 {
                '"' | '\\' | '/' | 'b' | 'f' | 'n' | 'r' | 't' => {}
                'u' => {
                    for _ in 0..4 {
                        if !next()?.1.is_ascii_hexdigit() {
                            return Err(invalid("\"\\u\" must be followed by four hexadecimal digits."));
                        }
                    }
                }
                other => return Err(invalid(format!("Escape sequence \"\\{other}\" is invalid."))),
            },
            (_, control @ ..' ') => {
                return Err(invalid(format!(
                    "Character with value 0x{:02x} must be escaped.",
                    control as u8
                )));
            }
            _ => {}
        }
    }
}

/// Works like [`unescape`], for a text of PostgreSQL, which cannot have the character NUL.
fn unescape_text(token: &str) -> SqlResult<String> {
    unescape(token).and_then(|text| refuse_nul(&text).map(|()| text))
}

fn refuse_nul(text: &str) -> SqlResult<()> {
    if text.contains('\0') {
        return Err(SqlError::new(SqlState::UNTRANSLATABLE_CHARACTER, "unsupported Unicode escape sequence")
            .with_detail("\\u0000 cannot be converted to text."));
    }
    Ok(())
}

/// Decodes a string token that [`string_length`] has accepted.
fn unescape(token: &str) -> SqlResult<String> {
    let mut rest = &token[1..token.len() - 1];
    let mut text = String::with_capacity(rest.len());
    while let Some((plain, escape)) = rest.split_once('\\') {
        text.push_str(plain);
        rest = &escape[1..];
        text.push(match escape.as_bytes()[0] {
            b'b' => '\x08',
            b'f' => '\x0c',
            b'n' => '\n',
            b'r' => '\r',
            b't' => '\t',
            b'u' => take_code_point(&mut rest)?,
            other => other.into(),
        });
    }
    text.push_str(rest);
    Ok(text)
}

/// Takes the four digits after `\u`, and the second escape of a surrogate pair.
fn take_code_point(rest: &mut &str) -> SqlResult<char> {
    fn take_unit(rest: &mut &str) -> u16 {
        let (digits, after) = rest.split_at(4);
        *rest = after;
        u16::from_str_radix(digits, 16).unwrap_or(0)
    }
    let first = take_unit(rest);
    let second = ((0xd800..0xdc00).contains(&first) && take_prefix(rest, "\\u")).then(|| take_unit(rest));
    match char::decode_utf16([first].into_iter().chain(second)).next() {
        Some(Ok(character)) => Ok(character),
        _ => Err(invalid("Unicode low surrogate must follow a high surrogate.")),
    }
}

/// Fails unless the token is a complete value.
fn scalar(token: &str) -> SqlResult<&str> {
    if matches!(token, "" | "]" | "}" | "," | ":") { Err(unexpected("JSON value", token)) } else { Ok(token) }
}

fn scalar_tree(token: &str) -> SqlResult<Jsonb> {
    Ok(match scalar(token)? {
        "null" => Jsonb::Null,
        "true" | "false" => Jsonb::Bool(token == "true"),
        _ if token.starts_with('"') => Jsonb::String(unescape_text(token)?.into()),
        _ => Jsonb::Number(Numeric::parse(token)?),
    })
}

fn invalid(detail: impl Into<String>) -> SqlError {
    SqlError::new(SqlState::INVALID_TEXT_REPRESENTATION, "invalid input syntax for type json")
        .with_detail(detail)
}

fn invalid_token(token: &str) -> SqlError {
    invalid(format!("Token \"{token}\" is invalid."))
}

fn unexpected(expected: &str, token: &str) -> SqlError {
    match token {
        "" => invalid("The input string ended unexpectedly."),
        _ => invalid(format!("Expected {expected}, but found \"{token}\".")),
    }
}
