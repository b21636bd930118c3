//! Splits a text into tokens.

use sql_types::{MAX_NAME_BYTES, SqlError, SqlResult, SqlState, WordClass, classify_word};

use crate::quoting::{self, error_near, find_line_end, is_space};

/// Limits the tokens of one text, and with them the memory of its tree.
pub const MAX_TOKENS: usize = 1_000_000;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum TokenKind {
    Word(WordClass),
    /// A quoted identifier, with its index in `Tokens::values`.
    Quoted(u32),
    /// A string, with its index in `Tokens::values`.
    String(u32),
    /// Bytes of GoogleSQL, with their index in `Tokens::values`. Each character there stands for one byte.
    Bytes(u32),
    Integer,
    Decimal,
    Parameter,
    Operator,
    Punctuation,
    /// Marks the end of the text, or the place of `Tokens::error`.
    End,
}

#[derive(Clone, Copy, Debug)]
pub(crate) struct Token<'a> {
    pub(crate) kind: TokenKind,
    /// The token's text in lower case. It includes any quotes, so only a keyword can equal a keyword.
    pub(crate) text: &'a str,
    pub(crate) start: usize,
}

pub(crate) struct Tokens<'a> {
    /// Ends with the only token of the kind `End`.
    pub(crate) list: Vec<Token<'a>>,
    pub(crate) values: Vec<String>,
    /// The name in each hint `FORCE_INDEX` of GoogleSQL, with the number of the tokens before the hint.
    pub(crate) forced_indexes: Vec<(usize, &'a str)>,
    /// Says why the list ends early. The parser reports it on arrival, so that an earlier error comes first.
    pub(crate) error: Option<SqlError>,
}

/// Splits `text`. `folded` is the same text with its ASCII letters in lower case.
pub(crate) fn tokenize<'a>(text: &'a str, folded: &'a str) -> Tokens<'a> {
    Lexer::run(text, folded, Lexer::read_all)
}

pub(crate) struct Lexer<'a> {
    pub(crate) text: &'a str,
    pub(crate) folded: &'a str,
    pub(crate) at: usize,
    pub(crate) list: Vec<Token<'a>>,
    pub(crate) forced_indexes: Vec<(usize, &'a str)>,
    values: Vec<String>,
}

pub(crate) fn is_word_start(byte: u8) -> bool {
    byte.is_ascii_alphabetic() || byte == b'_' || byte >= 0x80
}

fn is_word_part(byte: u8) -> bool {
    is_word_start(byte) || byte.is_ascii_digit() || byte == b'$'
}

/// Returns true for the characters that let an operator end in `+` or `-`.
fn is_rare_operator_part(byte: u8) -> bool {
    matches!(byte, b'~' | b'!' | b'@' | b'#' | b'^' | b'&' | b'|' | b'`' | b'?' | b'%')
}

fn is_operator_part(byte: u8) -> bool {
    matches!(byte, b'+' | b'-' | b'*' | b'/' | b'<' | b'>' | b'=') || is_rare_operator_part(byte)
}

impl<'a> Lexer<'a> {
    /// Returns the tokens that `read_all` finds in a text.
    pub(crate) fn run(
        text: &'a str,
        folded: &'a str,
        read_all: fn(&mut Self) -> SqlResult<()>,
    ) -> Tokens<'a> {
        let list = Vec::with_capacity((text.len() / 3 + 2).min(256));
        let mut lexer = Lexer { text, folded, at: 0, list, forced_indexes: Vec::new(), values: Vec::new() };
        let error = read_all(&mut lexer).err();
        lexer.list.push(Token { kind: TokenKind::End, text: "", start: text.len() });
        Tokens { list: lexer.list, values: lexer.values, forced_indexes: lexer.forced_indexes, error }
    }

    /// Returns a byte of the folded text, or 0 beyond its end.
    pub(crate) fn byte(&self, at: usize) -> u8 {
        self.folded.as_bytes().get(at).copied().unwrap_or(0)
    }

    pub(crate) fn skip_while(&self, mut at: usize, is_part: impl Fn(u8) -> bool) -> usize {
        while is_part(self.byte(at)) {
            at += 1;
        }
        at
    }

    /// Adds the token that reaches from the current place to `end`.
    pub(crate) fn push(&mut self, kind: TokenKind, end: usize) -> SqlResult<()> {
        if self.list.len() >= MAX_TOKENS {
            let message = format!("query has more than {MAX_TOKENS} tokens");
            return Err(SqlError::new(SqlState::PROGRAM_LIMIT_EXCEEDED, message));
        }
        self.list.push(Token { kind, text: &self.folded[self.at..end], start: self.at });
        self.at = end;
        Ok(())
    }

    pub(crate) fn push_value(
        &mut self,
        kind: fn(u32) -> TokenKind,
        (value, end): (String, usize),
    ) -> SqlResult<()> {
        self.values.push(value);
        self.push(kind(self.values.len() as u32 - 1), end)
    }

    fn read_all(&mut self) -> SqlResult<()> {
        loop {
            self.at = self.skip_blanks(self.at)?;
            if self.at == self.text.len() {
                return Ok(());
            }
            self.read_token()?;
        }
    }

    /// Skips spaces and comments.
    fn skip_blanks(&self, mut at: usize) -> SqlResult<usize> {
        loop {
            at = self.skip_while(at, is_space);
            match (self.byte(at), self.byte(at + 1)) {
                (b'-', b'-') => at = find_line_end(self.text.as_bytes(), at),
                (b'/', b'*') => at = self.skip_block_comment(at)?,
                _ => return Ok(at),
            }
        }
    }

    fn skip_block_comment(&self, start: usize) -> SqlResult<usize> {
        let (mut at, mut depth) = (start + 2, 1_usize);
        while at < self.text.len() {
            match (self.byte(at), self.byte(at + 1)) {
                (b'*', b'/') if depth == 1 => return Ok(at + 2),
                (b'*', b'/') => (at, depth) = (at + 2, depth - 1),
                (b'/', b'*') => (at, depth) = (at + 2, depth + 1),
                _ => at += 1,
            }
        }
        Err(error_near("unterminated /* comment", self.text, start, at))
    }

    fn read_token(&mut self) -> SqlResult<()> {
        let (text, at) = (self.text, self.at);
        match (self.byte(at), self.byte(at + 1)) {
            (b'\'', _) => self.push_value(TokenKind::String, quoting::read_string(text, at, at, false)?),
            (b'e', b'\'') => {
                self.push_value(TokenKind::String, quoting::read_string(text, at, at + 1, true)?)
            }
            (b'"', _) => self.push_value(TokenKind::Quoted, quoting::read_identifier(text, at, at)?),
            (b'u', b'&') if matches!(self.byte(at + 2), b'\'' | b'"') => self.read_unicode(),
            (b'0'..=b'9', _) | (b'.', b'0'..=b'9') => self.read_number(),
            (b'$', _) => self.read_dollar(),
            (b':', b':' | b'=') | (b'.', b'.') => self.push(TokenKind::Punctuation, at + 2),
            (byte, _) if is_word_start(byte) => {
                let end = self.skip_while(at, is_word_part);
                self.push(TokenKind::Word(classify_word(&self.folded[at..end])), end)
            }
            (byte, _) if is_operator_part(byte) => self.read_operator(),
            _ => self.push(TokenKind::Punctuation, at + 1),
        }
    }

    /// Reads `U&'..'` or `U&".."` with an optional `UESCAPE`.
    fn read_unicode(&mut self) -> SqlResult<()> {
        let (text, start) = (self.text, self.at);
        let is_string = self.byte(start + 2) == b'\'';
        let (content, mut end) = if is_string {
            quoting::read_string(text, start, start + 2, false)?
        } else {
            quoting::read_identifier(text, start, start + 2)?
        };
        let mut escape = b'\\';
        let word = self.skip_blanks(end)?;
        let word_end = self.skip_while(word, is_word_part);
        if &self.folded[word..word_end] == "uescape" {
            let quote = self.skip_blanks(word_end)?;
            if self.byte(quote) != b'\'' {
                let message = "UESCAPE must be followed by a simple string literal";
                return Err(error_near(message, text, quote, self.skip_while(quote, is_word_part)));
            }
            let (value, value_end) = quoting::read_string(text, quote, quote, false)?;
            escape = match *value.as_bytes() {
                [byte] if !(byte.is_ascii_hexdigit() || is_space(byte) || b"+'\"".contains(&byte)) => byte,
                _ => return Err(error_near("invalid Unicode escape character", text, quote, value_end)),
            };
            end = value_end;
        }
        let value = quoting::resolve_unicode(&content, escape).map_err(|error| error.at(start))?;
        self.push_value(if is_string { TokenKind::String } else { TokenKind::Quoted }, (value, end))
    }

    pub(crate) fn read_number(&mut self) -> SqlResult<()> {
        const JUNK: &str = "trailing junk after numeric literal";
        let is_digit = |byte: u8| byte.is_ascii_digit();
        let mut kind = TokenKind::Integer;
        let mut end = self.skip_while(self.at, is_digit);
        if self.byte(end) == b'.' && self.byte(end + 1) != b'.' {
            (kind, end) = (TokenKind::Decimal, self.skip_while(end + 1, is_digit));
        }
        if self.byte(end) == b'e' {
            let has_sign = matches!(self.byte(end + 1), b'+' | b'-');
            let digits = end + 1 + usize::from(has_sign);
            if is_digit(self.byte(digits)) {
                (kind, end) = (TokenKind::Decimal, self.skip_while(digits, is_digit));
            } else if has_sign {
                return Err(error_near(JUNK, self.text, self.at, digits));
            }
        }
        self.push_unless_word_follows(kind, end, JUNK)
    }

    fn push_unless_word_follows(&mut self, kind: TokenKind, end: usize, message: &str) -> SqlResult<()> {
        if is_word_start(self.byte(end)) {
            return Err(error_near(message, self.text, self.at, self.skip_while(end, is_word_part)));
        }
        self.push(kind, end)
    }

    /// Reads a parameter or a string in dollar quotes.
    fn read_dollar(&mut self) -> SqlResult<()> {
        let start = self.at;
        if self.byte(start + 1).is_ascii_digit() {
            let end = self.skip_while(start + 1, |byte| byte.is_ascii_digit());
            return self.push_unless_word_follows(TokenKind::Parameter, end, "trailing junk after parameter");
        }
        let tag_end = self.skip_while(start + 1, |byte| byte != b'$' && is_word_part(byte));
        if self.byte(tag_end) != b'$' {
            return self.push(TokenKind::Punctuation, start + 1);
        }
        self.push_value(TokenKind::String, quoting::read_dollar_string(self.text, start, tag_end + 1)?)
    }

    /// Reads a run of operator characters. Signs at its end are tokens of their own, as in `a=-1`.
    fn read_operator(&mut self) -> SqlResult<()> {
        let start = self.at;
        let mut run_end = start + 1;
        while is_operator_part(self.byte(run_end))
            && !matches!((self.byte(run_end), self.byte(run_end + 1)), (b'-', b'-') | (b'/', b'*'))
        {
            run_end += 1;
        }
        let run = &self.folded[start..run_end];
        let length = if run.bytes().any(is_rare_operator_part) {
            run.len()
        } else {
            run.trim_end_matches(['+', '-']).len().max(1)
        };
        if length > MAX_NAME_BYTES {
            return Err(error_near("operator too long", self.text, start, start + length));
        }
        let kind = if &run[..length] == "=>" { TokenKind::Punctuation } else { TokenKind::Operator };
        self.push(kind, start + length)?;
        (start + length..run_end).try_for_each(|sign| self.push(TokenKind::Operator, sign + 1))
    }
}
