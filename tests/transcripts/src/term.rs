//! Defines the notation in which transcripts show messages of any format: `name=word list=[1 2] inner={text="a b"}`.

use std::{fmt, str::FromStr};

/// Length of a line of an answer after which the next field begins a new one.
const LINE_BYTES: usize = 116;

/// A message, or a part of one.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Term {
    Word(String),
    List(Vec<Term>),
    /// A name may occur several times.
    Fields(Vec<(String, Term)>),
}

impl Term {
    pub fn word(value: impl ToString) -> Term {
        Term::Word(value.to_string())
    }

    /// Returns readable bytes as text, and others as `0x` with their digits.
    pub fn of_bytes(bytes: &[u8]) -> Term {
        match std::str::from_utf8(bytes) {
            Ok(text) if text.chars().all(|it| !it.is_control() || it == '\r' || it == '\n') => {
                Term::word(text)
            }
            _ => Term::Word(format!("0x{}", core_types::to_hex(bytes))),
        }
    }

    /// Reads fields without their braces. `#` begins a comment. Panics if the text is malformed.
    pub fn parse(text: &str) -> Term {
        let mut rest = &*format!("{{{text}\n}}");
        let term = take_term(&mut rest);
        assert!(rest.is_empty(), "a brace too many in {text}");
        term
    }

    /// Returns the last field with this name.
    pub fn get(&self, name: &str) -> Option<&Term> {
        self.fields().iter().rfind(|(known, _)| known == name).map(|(_, term)| term)
    }

    /// Searches a field at any depth.
    pub fn find(&self, name: &str) -> Option<&Term> {
        let mut inner = self.fields().iter().map(|(_, term)| term).chain(self.items());
        self.get(name).or_else(|| inner.find_map(|term| term.find(name)))
    }

    pub fn fields(&self) -> &[(String, Term)] {
        if let Term::Fields(fields) = self { fields } else { &[] }
    }

    pub fn items(&self) -> &[Term] {
        if let Term::List(items) = self { items } else { &[] }
    }

    pub fn text(&self) -> &str {
        if let Term::Word(text) = self { text } else { "" }
    }

    /// Reverses [`Term::of_bytes`].
    pub fn bytes(&self) -> Vec<u8> {
        self.text().strip_prefix("0x").and_then(core_types::from_hex).unwrap_or_else(|| self.text().into())
    }

    /// Returns a number, a truth value or an address. Panics if the word cannot be parsed.
    pub fn parsed<T: FromStr>(&self) -> T {
        self.text().parse().unwrap_or_else(|_| panic!("{self} has the wrong type"))
    }

    /// Shows fields as an answer: each inner message and each sentence begins a line.
    pub(crate) fn lines(&self) -> Vec<String> {
        if self.fields().is_empty() {
            return vec!["ok".to_owned()];
        }
        let is_message = |term: &Term| !term.fields().is_empty();
        let mut lines = Vec::<String>::new();
        let mut later = Vec::new();
        for (name, term) in self.fields() {
            let field = format!("{name}={term}");
            match lines.last_mut() {
                _ if is_message(term) => later.extend(term.lines_under(name)),
                _ if term.items().iter().any(is_message) => {
                    later.extend(term.items().iter().flat_map(|item| item.lines_under(&format!("{name}[]"))));
                }
                _ if term.text().matches(' ').count() > 1 => later.push(field),
                Some(line) if line.len() + field.len() < LINE_BYTES => line.extend([" ", &field]),
                _ => lines.push(field),
            }
        }
        [lines, later].concat()
    }

    fn lines_under(&self, name: &str) -> Vec<String> {
        let mut lines = Vec::from_iter(self.lines().into_iter().map(|line| format!("  {line}")));
        if lines.len() > 1 && lines[0].split_whitespace().next().is_some_and(|first| first.ends_with(':')) {
            lines.insert(0, format!("{name}:"));
        } else {
            lines[0] = format!("{name}: {}", lines[0].trim_start());
        }
        lines
    }
}

impl fmt::Display for Term {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Term::Word(text) if text.is_empty() || text.contains(char::is_whitespace) => {
                write!(out, "{text:?}")
            }
            Term::Word(text) => out.write_str(text),
            Term::List(items) => {
                write!(out, "[{}]", Vec::from_iter(items.iter().map(Term::to_string)).join(" "))
            }
            Term::Fields(fields) => {
                let fields = Vec::from_iter(fields.iter().map(|(name, term)| format!("{name}={term}")));
                write!(out, "{{{}}}", fields.join(" "))
            }
        }
    }
}

fn take_term(rest: &mut &str) -> Term {
    if skip(rest, '{') {
        let next = || {
            (!skip(rest, '}')).then(|| {
                let name = take_until(rest, &['=', ' ']);
                assert!(skip(rest, '='), "{name} has no value");
                (name, take_term(rest))
            })
        };
        Term::Fields(std::iter::from_fn(next).collect())
    } else if skip(rest, '[') {
        Term::List(std::iter::from_fn(|| (!skip(rest, ']')).then(|| take_term(rest))).collect())
    } else if skip(rest, '"') {
        let text = take_until(rest, &['"']).replace("\\0", "\0");
        skip(rest, '"');
        Term::Word(text)
    } else {
        let word = take_until(rest, &[' ', '\n', ']', '}']);
        assert!(!word.is_empty(), "a value is missing before {rest}");
        Term::Word(word)
    }
}

/// Skips spaces and comments, and then `sign` if it follows.
fn skip(rest: &mut &str, sign: char) -> bool {
    *rest = rest.trim_start();
    while rest.starts_with('#') {
        take_until(rest, &['\n']);
        *rest = rest.trim_start();
    }
    rest.strip_prefix(sign).map(|after| *rest = after).is_some()
}

fn take_until(rest: &mut &str, ends: &[char]) -> String {
    let (taken, after) = rest.split_at(rest.find(ends).expect("each bracket and quote is closed"));
    *rest = after;
    taken.to_owned()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_answer_shows_every_field() {
        let term = Term::parse("a=1 why=\"x y z\" # left out\n b=[2 \"\"] c=[{d=3 e={f=4}} {}] g={}");
        assert_eq!(term.lines(), ["a=1 b=[2 \"\"] g={}", "why=\"x y z\"", "c[]: d=3", "  e: f=4", "c[]: ok"]);
    }
}
