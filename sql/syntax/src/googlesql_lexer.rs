//! Splits a text of GoogleSQL into tokens, and leaves out its hints. Only the names of forced indexes are kept.

use sql_types::{SqlResult, WordClass};

use crate::{
    lexer::{Lexer, TokenKind, Tokens},
    quoting::{error_near, find_line_end, invalid, is_space, read_digits},
};

/// Maximum length of a name, in bytes, as in Spanner.
pub(crate) const MAX_NAME_BYTES: usize = 128;

/// The words that need quotes as names, in alphabetical order.
#[rustfmt::skip]
const RESERVED: &[&str] = &[
    "all", "and", "any", "array", "as", "asc", "assert_rows_modified", "at", "between", "by", "case", "cast", "collate",
    "contains", "create", "cross", "cube", "current", "default", "define", "desc", "distinct", "else", "end", "enum", "escape",
    "except", "exclude", "exists", "extract", "false", "fetch", "following", "for", "from", "full", "group", "grouping",
    "groups", "hash", "having", "if", "ignore", "in", "inner", "intersect", "interval", "into", "is", "join", "lateral", "left",
    "like", "limit", "lookup", "merge", "natural", "new", "no", "not", "null", "nulls", "of", "on", "or", "order", "outer",
    "over", "partition", "preceding", "proto", "range", "recursive", "respect", "right", "rollup", "rows", "select", "set",
    "some", "struct", "tablesample", "then", "to", "treat", "true", "unbounded", "union", "unnest", "using", "when", "where",
    "window", "with", "within",
];

/// Returns the class of a word in lower case.
pub(crate) fn classify(word: &str) -> WordClass {
    if RESERVED.binary_search(&word).is_ok() { WordClass::Reserved } else { WordClass::Plain }
}

fn is_word_part(byte: u8) -> bool {
    byte.is_ascii_alphanumeric() || byte == b'_'
}

pub(crate) fn is_word(text: &str) -> bool {
    text.starts_with(|first: char| !first.is_ascii_digit()) && text.bytes().all(is_word_part)
}

/// Splits `text`. `folded` is the same text with its ASCII letters in lower case.
pub(crate) fn tokenize<'a>(text: &'a str, folded: &'a str) -> Tokens<'a> {
    Lexer::run(text, folded, read_all)
}

fn read_all(lexer: &mut Lexer<'_>) -> SqlResult<()> {
    // The position of the open hint, and the number of tokens before it.
    let mut hint = None;
    loop {
        lexer.at = skip_blanks(lexer)?;
        match (lexer.byte(lexer.at), lexer.byte(lexer.at + 1), hint) {
            (.., Some((start, _))) if lexer.at == lexer.text.len() => {
                return Err(invalid("unterminated hint", start));
            }
            _ if lexer.at == lexer.text.len() => return Ok(()),
            (b'@', b'{', None) => (hint, lexer.at) = (Some((lexer.at, lexer.list.len())), lexer.at + 2),
            (b'}', _, Some((_, count))) => {
                note_forced_index(lexer, count);
                lexer.list.truncate(count);
                (hint, lexer.at) = (None, lexer.at + 1);
            }
            _ => read_token(lexer)?,
        }
    }
}

/// Keeps the name that the hint from the token `first` on gives to `FORCE_INDEX`, without its schema.
fn note_forced_index(lexer: &mut Lexer<'_>, first: usize) {
    let mut entries = lexer.list[first..].split(|token| token.text == ",");
    let name = entries.find_map(|entry| match entry {
        [key, _, .., name] if key.text == "force_index" => Some(name),
        _ => None,
    });
    if let Some(name) = name {
        let name = lexer.text[name.start..][..name.text.len()].trim_matches(['`', '"', '\'']);
        lexer.forced_indexes.push((first, name.rsplit('.').next().unwrap_or(name)));
    }
}

/// Returns the position after spaces and comments.
fn skip_blanks(lexer: &Lexer<'_>) -> SqlResult<usize> {
    let (text, mut at) = (lexer.text, lexer.at);
    loop {
        at = lexer.skip_while(at, is_space);
        at = match (lexer.byte(at), lexer.byte(at + 1)) {
            (b'#', _) | (b'-', b'-') => find_line_end(text.as_bytes(), at),
            (b'/', b'*') => {
                at + 4 + text[at + 2..].find("*/").ok_or_else(|| invalid("unterminated comment", at))?
            }
            _ => return Ok(at),
        };
    }
}

fn read_token(lexer: &mut Lexer<'_>) -> SqlResult<()> {
    let at = lexer.at;
    match (lexer.byte(at), lexer.byte(at + 1)) {
        (b'\'' | b'"' | b'`', _) => read_quoted(lexer, at),
        (b'0', b'x') => match lexer.skip_while(at + 2, |byte| byte.is_ascii_hexdigit()) {
            end if end > at + 2 && !is_word_part(lexer.byte(end)) => lexer.push(TokenKind::Integer, end),
            end => Err(error_near("invalid hexadecimal literal", lexer.text, at, end)),
        },
        (b'0'..=b'9', _) | (b'.', b'0'..=b'9') => lexer.read_number(),
        (b'@', next) if is_word_part(next) && !next.is_ascii_digit() => {
            lexer.push(TokenKind::Parameter, lexer.skip_while(at + 1, is_word_part))
        }
        (byte, _) if is_word_part(byte) => {
            let end = lexer.skip_while(at, is_word_part);
            match (&lexer.folded[at..end], lexer.byte(end)) {
                ("r" | "b" | "rb" | "br", b'\'' | b'"') => read_quoted(lexer, end),
                (word, _) if word.len() > MAX_NAME_BYTES => Err(invalid("the name is too long", at)),
                (word, _) => lexer.push(TokenKind::Word(classify(word)), end),
            }
        }
        // `>>` stays two tokens, because it also ends two types.
        (b'<', b'=' | b'>' | b'<') | (b'>' | b'!', b'=') | (b'|', b'|') | (b'=' | b'-', b'>') => {
            lexer.push(TokenKind::Operator, at + 2)
        }
        _ => lexer.push(TokenKind::Punctuation, lexer.text.ceil_char_boundary(at + 1)),
    }
}

/// Reads a string, bytes or a name whose first quote is at `quote`. Its prefix begins at the current place.
fn read_quoted(lexer: &mut Lexer<'_>, quote: usize) -> SqlResult<()> {
    let (bytes, start) = (lexer.text.as_bytes(), lexer.at);
    let (prefix, mark) = (&lexer.folded[start..quote], bytes[quote]);
    let (is_raw, is_bytes) = (prefix.contains('r'), prefix.contains('b'));
    let is_triple = mark != b'`' && bytes[quote..].starts_with(&[mark; 3]);
    let delimiter = &bytes[quote..quote + if is_triple { 3 } else { 1 }];
    let (mut value, mut at) = (Vec::new(), quote + delimiter.len());
    while !bytes[at..].starts_with(delimiter) {
        at = match bytes[at..] {
            [b'\\', next, ..] if is_raw => {
                value.extend([b'\\', next]);
                at + 2
            }
            [b'\\', _, ..] => read_escape(bytes, at, is_bytes, &mut value)
                .ok_or_else(|| invalid("invalid escape sequence", at))?,
            [byte, ..] if is_triple || !matches!(byte, b'\n' | b'\r') => {
                value.push(byte);
                at + 1
            }
            _ => return Err(error_near("unterminated quotes", lexer.text, start, at)),
        };
    }
    let end = at + delimiter.len();
    if is_bytes {
        return lexer.push_value(TokenKind::Bytes, (value.into_iter().map(char::from).collect(), end));
    }
    let value = String::from_utf8(value).map_err(|_| invalid("the string is not valid UTF-8", start))?;
    match mark {
        b'`' if !(1..=2 * MAX_NAME_BYTES + 1).contains(&value.len()) => {
            Err(invalid("the name is empty or too long", start))
        }
        b'`' => lexer.push_value(TokenKind::Quoted, (value, end)),
        _ => lexer.push_value(TokenKind::String, (value, end)),
    }
}

/// Appends what the escape with its backslash at `at` stands for, and returns the escape's end.
fn read_escape(bytes: &[u8], at: usize, is_bytes: bool, value: &mut Vec<u8>) -> Option<usize> {
    let number = |from, radix, width| {
        let (code, count) = read_digits(bytes, from, radix, width);
        (count == width).then_some((code, from + width))
    };
    let (code, end) = match bytes[at + 1] {
        b'0'..=b'3' => number(at + 1, 8, 3)?,
        b'x' | b'X' => number(at + 2, 16, 2)?,
        b'u' if !is_bytes => number(at + 2, 16, 4)?,
        b'U' if !is_bytes => number(at + 2, 16, 8)?,
        letter @ (b'\\' | b'?' | b'"' | b'\'' | b'`') => (letter.into(), at + 2),
        letter => (7 + b"abtnvfr".iter().position(|own| *own == letter)? as u32, at + 2),
    };
    match is_bytes {
        true => value.push(code as u8),
        false => value.extend_from_slice(char::from_u32(code)?.encode_utf8(&mut [0; 4]).as_bytes()),
    }
    Some(end)
}
