//! Splits CQL text into tokens.
//!
//! A token is a byte range of the text, which is not copied. White space and comments are also tokens
//! ([`TokenKind::Hidden`]), which the parser skips. Hidden tokens matter only for syntax errors: a syntax error quotes
//! as many tokens of the statement as Cassandra does, and Cassandra counts hidden tokens too.

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum TokenKind {
    /// An unquoted name or keyword.
    Ident,
    /// A name in double quotes.
    Quoted,
    /// A string in single quotes or between `$$`.
    Str,
    Integer,
    Float,
    Duration,
    Uuid,
    Hex,
    Symbol,
    Hidden,
    Eof,
    /// A character that cannot begin a token.
    BadCharacter,
    /// A string, quoted name or comment that is not closed.
    Unterminated,
}

/// A token, with its kind and its byte range in the text.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Token {
    pub(super) kind: TokenKind,
    pub(super) start: u32,
    pub(super) end: u32,
}

impl Token {
    pub(super) fn text(self, source: &str) -> &str {
        &source[self.start as usize..self.end as usize]
    }
}

const SYMBOLS: [&str; 26] = [
    "!=", "<=", ">=", "+=", "-=", "..", "(", ")", "[", "]", "{", "}", ",", ";", ":", ".", "=", "<", ">", "+",
    "-", "*", "/", "%", "?", "!",
];

/// Returns the token that begins at byte `start`. `source` must be shorter than 4 GiB.
pub(super) fn token_at(source: &str, start: usize) -> Token {
    let rest = &source[start..];
    let (kind, len) = match rest.chars().next() {
        None => (TokenKind::Eof, 0),
        Some(first) => scan(rest, first),
    };
    Token { kind, start: start as u32, end: (start + len) as u32 }
}

/// Returns all tokens of `source` except hidden ones. The last returned token is `Eof`, or the first invalid token.
pub(super) fn tokens(source: &str) -> Vec<Token> {
    let mut tokens = Vec::with_capacity(source.len() / 6 + 2);
    let mut at = 0;
    loop {
        let token = token_at(source, at);
        at = token.end as usize;
        match token.kind {
            TokenKind::Hidden => {}
            TokenKind::Eof | TokenKind::BadCharacter | TokenKind::Unterminated => {
                tokens.push(token);
                return tokens;
            }
            _ => tokens.push(token),
        }
    }
}

fn scan(rest: &str, first: char) -> (TokenKind, usize) {
    let bytes = rest.as_bytes();
    if matches!(first, ' ' | '\t' | '\r' | '\n') {
        return (TokenKind::Hidden, run(bytes, |byte| matches!(byte, b' ' | b'\t' | b'\r' | b'\n')));
    }
    if rest.starts_with("--") || rest.starts_with("//") {
        return (TokenKind::Hidden, rest.find('\n').unwrap_or(rest.len()));
    }
    if let Some(comment) = rest.strip_prefix("/*") {
        return match comment.find("*/") {
            Some(end) => (TokenKind::Hidden, end + 4),
            None => (TokenKind::Unterminated, rest.len()),
        };
    }
    match first {
        '\'' => delimited(rest, '\'', TokenKind::Str),
        '"' => delimited(rest, '"', TokenKind::Quoted),
        '$' if rest.starts_with("$$") => match rest[2..].find("$$") {
            Some(end) => (TokenKind::Str, end + 4),
            None => (TokenKind::Unterminated, rest.len()),
        },
        '0'..='9' | 'a'..='z' | 'A'..='Z' => word(rest),
        _ => match SYMBOLS.iter().find(|symbol| rest.starts_with(**symbol)) {
            Some(symbol) => (TokenKind::Symbol, symbol.len()),
            None => (TokenKind::BadCharacter, first.len_utf8()),
        },
    }
}

fn run(bytes: &[u8], accept: impl Fn(u8) -> bool) -> usize {
    bytes.iter().take_while(|byte| accept(**byte)).count()
}

/// Scans text in quotes. A doubled quote is part of the text and does not end it.
fn delimited(rest: &str, quote: char, kind: TokenKind) -> (TokenKind, usize) {
    let mut at = 1;
    while let Some(found) = rest[at..].find(quote) {
        at += found + 1;
        if !rest[at..].starts_with(quote) {
            return (kind, at);
        }
        at += 1;
    }
    (TokenKind::Unterminated, rest.len())
}

/// Scans a token that begins with a letter or digit. If several kinds match, the longest token wins.
fn word(rest: &str) -> (TokenKind, usize) {
    let bytes = rest.as_bytes();
    if is_uuid(bytes) {
        return (TokenKind::Uuid, 36);
    }
    if let Some(len) = iso_duration(bytes) {
        return (TokenKind::Duration, len);
    }
    if !bytes[0].is_ascii_digit() {
        return (TokenKind::Ident, run(bytes, |byte| byte.is_ascii_alphanumeric() || byte == b'_'));
    }
    if bytes.len() >= 2 && bytes[0] == b'0' && matches!(bytes[1], b'x' | b'X') {
        return (TokenKind::Hex, 2 + run(&bytes[2..], |byte| byte.is_ascii_hexdigit()));
    }
    if let Some(len) = simple_duration(rest) {
        return (TokenKind::Duration, len);
    }
    number(bytes)
}

fn number(bytes: &[u8]) -> (TokenKind, usize) {
    let mut len = run(bytes, |byte| byte.is_ascii_digit());
    let mut kind = TokenKind::Integer;
    // `1.` is a float, but `1..2` consists of three tokens: `1`, `..` and `2`.
    if bytes.get(len) == Some(&b'.') && bytes.get(len + 1) != Some(&b'.') {
        kind = TokenKind::Float;
        len += 1 + run(&bytes[len + 1..], |byte| byte.is_ascii_digit());
    }
    if matches!(bytes.get(len), Some(b'e' | b'E')) {
        let sign = usize::from(matches!(bytes.get(len + 1), Some(b'+' | b'-')));
        let digits = run(bytes.get(len + 1 + sign..).unwrap_or_default(), |byte| byte.is_ascii_digit());
        if digits > 0 {
            kind = TokenKind::Float;
            len += 1 + sign + digits;
        }
    }
    (kind, len)
}

/// Returns the length of the duration with which `rest` begins, such as `1y2mo3d`. Returns `None` if there is none. A
/// duration has at least one unit, and no letter, digit or underscore may follow it.
fn simple_duration(rest: &str) -> Option<usize> {
    const UNITS: [&str; 11] = ["mo", "ms", "us", "µs", "ns", "y", "w", "d", "h", "m", "s"];
    let mut at = 0;
    loop {
        let digits = run(&rest.as_bytes()[at..], |byte| byte.is_ascii_digit());
        let after = &rest[at + digits..];
        if digits == 0 {
            break;
        }
        let unit = UNITS
            .iter()
            .find(|unit| after.get(..unit.len()).is_some_and(|text| text.eq_ignore_ascii_case(unit)))?;
        at += digits + unit.len();
    }
    let ends = !rest[at..].starts_with(|c: char| c.is_ascii_alphanumeric() || c == '_');
    (at > 0 && ends).then_some(at)
}

/// Returns the length of the ISO 8601 duration with which `bytes` begins, or `None` if there is none. There are three
/// formats: `P1Y2M3DT4H5M6S`, `P2W` and `P0001-02-03T04:05:06`.
fn iso_duration(bytes: &[u8]) -> Option<usize> {
    if !matches!(bytes.first(), Some(b'p' | b'P')) {
        return None;
    }
    let alternative = b"dddd-dd-ddTdd:dd:dd";
    let is_alternative = bytes.len() > alternative.len()
        && alternative.iter().zip(&bytes[1..]).all(|(pattern, byte)| match pattern {
            b'd' => byte.is_ascii_digit(),
            pattern => pattern.eq_ignore_ascii_case(byte),
        });
    if is_alternative {
        return Some(1 + alternative.len());
    }
    let len = run(bytes, |byte| byte.is_ascii_alphanumeric() || byte == b'_');
    let mut at = 1;
    let mut in_time = false;
    let mut parts = 0;
    while at < len {
        if !in_time && bytes[at].eq_ignore_ascii_case(&b'T') {
            in_time = true;
            at += 1;
            continue;
        }
        let digits = run(&bytes[at..len], |byte| byte.is_ascii_digit());
        let units: &[u8] = if in_time { b"HMS" } else { b"YMDW" };
        let unit = bytes.get(at + digits).filter(|_| at + digits < len)?;
        if digits == 0 || !units.contains(&unit.to_ascii_uppercase()) {
            return None;
        }
        at += digits + 1;
        parts += 1;
    }
    (parts > 0).then_some(len)
}

fn is_uuid(bytes: &[u8]) -> bool {
    let shaped = bytes.len() >= 36
        && bytes[..36].iter().enumerate().all(|(i, byte)| match i {
            8 | 13 | 18 | 23 => *byte == b'-',
            _ => byte.is_ascii_hexdigit(),
        });
    shaped && !bytes.get(36).is_some_and(|byte| byte.is_ascii_alphanumeric())
}

#[cfg(test)]
mod tests {
    use super::*;

    fn kinds(source: &str) -> Vec<(TokenKind, &str)> {
        tokens(source).into_iter().map(|token| (token.kind, token.text(source))).collect()
    }

    #[test]
    fn every_kind_of_token_is_recognised() {
        use TokenKind::{Duration, Float, Hex, Hidden, Ident, Integer, Quoted, Str, Uuid};
        let cases = [
            ("abc_1", Ident),
            ("\"A \"\"b\"", Quoted),
            ("'it''s'", Str),
            ("$$it's$$", Str),
            ("12", Integer),
            ("12.", Float),
            ("1.5e-3", Float),
            ("1e5", Float),
            ("1h30m", Duration),
            ("5µs", Duration),
            ("P1Y2M3DT4H5M6S", Duration),
            ("P2W", Duration),
            ("P0001-02-03T04:05:06", Duration),
            ("P", Ident),
            ("p1_x", Ident),
            ("0xCAFE", Hex),
            ("6ab09bec-e68e-48d9-a5f8-97e6fb4c9b47", Uuid),
            ("-- to the end", Hidden),
            ("// to the end", Hidden),
            ("/* over\nlines */", Hidden),
        ];
        for (text, kind) in cases {
            assert_eq!(token_at(text, 0), Token { kind, start: 0, end: text.len() as u32 }, "{text}");
        }
    }

    #[test]
    fn text_is_split_into_tokens_up_to_the_first_invalid_one() {
        use TokenKind::{BadCharacter, Eof, Ident, Integer, Symbol, Unterminated};
        assert_eq!(kinds("a<=-1"), [(Ident, "a"), (Symbol, "<="), (Symbol, "-"), (Integer, "1"), (Eof, "")]);
        assert_eq!(kinds("1..2"), [(Integer, "1"), (Symbol, ".."), (Integer, "2"), (Eof, "")]);
        assert_eq!(kinds("a @ b"), [(Ident, "a"), (BadCharacter, "@")]);
        assert_eq!(kinds("'a"), [(Unterminated, "'a")]);
    }
}
