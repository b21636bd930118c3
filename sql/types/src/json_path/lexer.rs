//! Splits the text of a `jsonpath` into tokens.

use crate::error::{SqlError, SqlResult};
use crate::numeric::Numeric;
use crate::scan::{is_space, take_prefix, take_while};
use crate::sql_state::SqlState;

/// A symbol comes before those with which it begins.
#[rustfmt::skip]
const SYMBOLS: [&str; 27] = [
    "&&", "||", "**", "<=", "<>", ">=", "==", "!=", "<", ">", "!", "?", "%", "$", ".", "[", "]", "{", "}", "(", ")", "@", ",", "*", "-",
    "+", "/",
];

#[derive(Debug, Default)]
pub(super) enum Token {
    Symbol(&'static str),
    Word(String),
    Quoted(String),
    Variable(String),
    Number(Numeric),
    #[default]
    End,
}

pub(super) fn invalid(problem: &str) -> SqlError {
    SqlError::new(SqlState::SYNTAX_ERROR, format!("{problem} in jsonpath input"))
}

fn ends_word(character: char) -> bool {
    is_space(character) || "?%$.[]{}()|&!=<>@#,*:-+/\"".contains(character)
}

/// Removes and returns the first token of a text.
pub(super) fn next_token(text: &mut &str) -> SqlResult<Token> {
    take_while(text, is_space);
    while take_prefix(text, "/*") {
        *text = text.split_once("*/").ok_or_else(|| invalid("unterminated comment"))?.1;
        take_while(text, is_space);
    }
    let mut characters = text.chars();
    Ok(match (characters.next(), characters.next()) {
        (None, _) => Token::End,
        (Some('0'..='9'), _) | (Some('.'), Some('0'..='9')) => Token::Number(take_number(text)?),
        (Some('$'), Some(next)) if next == '"' || !ends_word(next) => {
            take_prefix(text, "$");
            Token::Variable(take_name(text)?)
        }
        (Some('"'), _) => Token::Quoted(take_name(text)?),
        (Some(first), _) if !ends_word(first) => Token::Word(take_name(text)?),
        _ => Token::Symbol(
            SYMBOLS
                .into_iter()
                .find(|symbol| take_prefix(text, symbol))
                .ok_or_else(|| invalid("syntax error"))?,
        ),
    })
}

fn take_number(text: &mut &str) -> SqlResult<Numeric> {
    let (start, is_digit) = (*text, |character: char| character.is_ascii_digit());
    let whole = take_while(text, is_digit);
    if take_prefix(text, ".") {
        take_while(text, is_digit);
    }
    let mut is_valid = whole.len() < 2 || !whole.starts_with('0');
    if take_prefix(text, "e") || take_prefix(text, "E") {
        *text = text.strip_prefix(['+', '-']).unwrap_or(text);
        is_valid &= !take_while(text, is_digit).is_empty();
    }
    if !is_valid || text.starts_with(|next| !ends_word(next)) {
        return Err(invalid("invalid numeric literal"));
    }
    Numeric::parse(&start[..start.len() - text.len()])
}

/// Removes and returns a word or a string in quotes, with its escapes replaced.
fn take_name(text: &mut &str) -> SqlResult<String> {
    let (is_quoted, mut name) = (take_prefix(text, "\""), String::new());
    loop {
        name +=
            take_while(text, |next| next != '\\' && if is_quoted { next != '"' } else { !ends_word(next) });
        if take_prefix(text, "\\") {
            name.push(take_escape(text)?);
        } else if !is_quoted || take_prefix(text, "\"") {
            return Ok(name);
        } else {
            return Err(invalid("unterminated string"));
        }
    }
}

/// Removes what follows a backslash, and returns the character that it stands for.
fn take_escape(text: &mut &str) -> SqlResult<char> {
    let mut characters = text.chars();
    let letter = characters.next().ok_or_else(|| invalid("unexpected end after backslash"))?;
    *text = characters.as_str();
    let mut code = match letter {
        'x' | 'u' => take_code(text, if letter == 'x' { 2 } else { 4 })?,
        _ => return Ok("bfnrtv".find(letter).map_or(letter, |place| b"\x08\x0c\n\r\t\x0b"[place].into())),
    };
    if (0xd800..0xdc00).contains(&code) && take_prefix(text, "\\u") {
        let low = take_code(text, 4)?;
        code = if (0xdc00..0xe000).contains(&low) {
            0x10000 + ((code & 0x3ff) << 10 | low & 0x3ff)
        } else {
            code
        };
    }
    match char::from_u32(code) {
        Some('\0') => {
            Err(SqlError::new(SqlState::UNTRANSLATABLE_CHARACTER, "unsupported Unicode escape sequence"))
        }
        Some(character) => Ok(character),
        None => Err(SqlError::invalid_text("jsonpath", &format!("\\u{code:x}"))),
    }
}

/// Removes `length` hexadecimal digits, or up to six in braces, and returns their number.
fn take_code(text: &mut &str, length: usize) -> SqlResult<u32> {
    let parts = match text.strip_prefix('{').filter(|_| length == 4) {
        Some(rest) => rest.split_once('}'),
        None => text.split_at_checked(length),
    };
    let valid = parts
        .filter(|(digits, _)| digits.len() <= 6 && digits.bytes().all(|digit| digit.is_ascii_hexdigit()));
    let code = valid.and_then(|(digits, rest)| Some((u32::from_str_radix(digits, 16).ok()?, rest)));
    code.map(|(code, rest)| (*text = rest, code).1).ok_or_else(|| invalid("invalid escape sequence"))
}
