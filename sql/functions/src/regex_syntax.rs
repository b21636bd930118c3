//! Translates PostgreSQL's regular expressions into the syntax of `regex-lite`.
//!
//! Back references and lookaround have no translation, because `regex-lite` matches in linear time.

use sql_types::{SqlError, SqlResult, SqlState};

use crate::errors::invalid_parameter;

const MAX_REPETITIONS: u32 = 255;
const CLASSES: [&str; 14] = [
    "alnum", "alpha", "ascii", "blank", "cntrl", "digit", "graph", "lower", "print", "punct", "space",
    "upper", "word", "xdigit",
];

/// The options that letters select, in an argument or at the start of a pattern.
#[derive(Clone, Copy, Default, PartialEq, Eq)]
pub(crate) struct Flags {
    pub(crate) is_global: bool,
    pub(crate) ignores_case: bool,
    ignores_spaces: bool,
    is_literal: bool,
    stops_at_newline: bool,
    anchors_at_newline: bool,
}

impl Flags {
    pub(crate) fn with(mut self, letters: &str) -> SqlResult<Self> {
        for letter in letters.chars() {
            match letter {
                'g' => self.is_global = true,
                'i' | 'c' => self.ignores_case = letter == 'i',
                'x' | 't' => self.ignores_spaces = letter == 'x',
                'q' => self.is_literal = true,
                'm' | 'n' | 'p' | 'w' | 's' => {
                    self.stops_at_newline = matches!(letter, 'm' | 'n' | 'p');
                    self.anchors_at_newline = matches!(letter, 'm' | 'n' | 'w');
                }
                'b' | 'e' => {
                    return Err(SqlError::unsupported(format!("regular expression option \"{letter}\"")));
                }
                _ => {
                    return Err(invalid_parameter(format!(
                        "invalid regular expression option: \"{letter}\""
                    )));
                }
            }
        }
        Ok(self)
    }
}

pub(crate) fn invalid_pattern(problem: &str) -> SqlError {
    SqlError::new(SqlState::INVALID_REGULAR_EXPRESSION, format!("invalid regular expression: {problem}"))
}

/// A translated pattern, with the facts that decide whether both libraries would choose the same match.
#[derive(Default)]
pub(crate) struct Translation {
    pub(crate) text: String,
    pub(crate) groups: usize,
    /// The largest number of alternatives within one pair of parentheses.
    pub(crate) most_alternatives: usize,
    pub(crate) has_greedy: bool,
    pub(crate) has_lazy: bool,
}

/// Translates a pattern. With a `rotation`, each choice tries that alternative first, and group N has the
/// name `gN`. Without one, no group captures.
pub(crate) fn translate(pattern: &str, flags: Flags, rotation: Option<usize>) -> SqlResult<Translation> {
    let mut translator = Translator { rest: pattern, flags, rotation, result: Translation::default() };
    translator.read_options()?;
    let flags = translator.flags;
    let body =
        if flags.is_literal { translator.rest.chars().map(literal).collect() } else { translator.body()? };
    let options =
        [(flags.ignores_case, "(?i)"), (!flags.stops_at_newline, "(?s)"), (flags.anchors_at_newline, "(?m)")];
    let options: String = options.iter().filter(|(is_set, _)| *is_set).map(|(_, option)| *option).collect();
    Ok(Translation { text: format!("{options}(?:{body})"), ..translator.result })
}

fn literal(character: char) -> String {
    if character.is_ascii_alphanumeric() {
        character.into()
    } else {
        format!("\\x{{{:x}}}", u32::from(character))
    }
}

enum Item {
    Character(char),
    /// A set of characters, in a form that is also valid between brackets.
    Class(String),
    Assertion(&'static str),
}

/// A pair of parentheses whose end has not been read yet.
#[derive(Default)]
struct OpenGroup {
    opening: String,
    alternatives: Vec<String>,
    current: String,
}

struct Translator<'a> {
    rest: &'a str,
    flags: Flags,
    rotation: Option<usize>,
    result: Translation,
}

impl<'a> Translator<'a> {
    fn skip(&mut self, prefix: &str) -> bool {
        self.rest.strip_prefix(prefix).inspect(|rest| self.rest = rest).is_some()
    }

    fn next(&mut self) -> Option<char> {
        let mut characters = self.rest.chars();
        let next = characters.next();
        self.rest = characters.as_str();
        next
    }

    fn take_while(&mut self, limit: usize, is_taken: impl Fn(&u8) -> bool) -> &'a str {
        let taken;
        (taken, self.rest) = self.rest.split_at(self.rest.bytes().take(limit).take_while(is_taken).count());
        taken
    }

    fn take_until(&mut self, end: &str) -> Option<&'a str> {
        let taken;
        (taken, self.rest) = self.rest.split_once(end)?;
        Some(taken)
    }

    fn read_options(&mut self) -> SqlResult<()> {
        if self.flags.is_literal || self.skip("***=") {
            self.flags.is_literal = true;
            return Ok(());
        }
        self.skip("***:");
        if let [b'(', b'?', letter, ..] = self.rest.as_bytes()
            && letter.is_ascii_alphabetic()
        {
            let invalid = || invalid_pattern("invalid embedded option");
            self.skip("(?");
            let is_option = |letter: char| "bceimnpqstwx".contains(letter);
            let letters = self.take_until(")").filter(|letters| letters.chars().all(is_option));
            self.flags = self.flags.with(letters.ok_or_else(invalid)?)?;
        }
        Ok(())
    }

    fn body(&mut self) -> SqlResult<String> {
        let unbalanced = || invalid_pattern("parentheses () not balanced");
        let mut outer = Vec::new();
        let mut group = OpenGroup::default();
        let mut can_repeat = false;
        while let Some(character) = self.next() {
            let (text, is_atom) = match character {
                ' ' | '\t'..='\r' if self.flags.ignores_spaces => continue,
                '#' if self.flags.ignores_spaces => {
                    self.take_while(usize::MAX, |&byte| byte != b'\n');
                    continue;
                }
                '(' if self.skip("?#") => {
                    self.take_while(usize::MAX, |&byte| byte != b')');
                    self.next();
                    continue;
                }
                '(' => {
                    let inner = OpenGroup { opening: self.opening()?, ..OpenGroup::default() };
                    outer.push(std::mem::replace(&mut group, inner));
                    (String::new(), false)
                }
                ')' => {
                    let closed = std::mem::replace(&mut group, outer.pop().ok_or_else(unbalanced)?);
                    (self.close(closed) + ")", true)
                }
                '|' => {
                    group.alternatives.push(std::mem::take(&mut group.current));
                    (String::new(), false)
                }
                '{' if !self.rest.starts_with(|next: char| next.is_ascii_digit()) => (literal('{'), true),
                '*' | '+' | '?' | '{' if can_repeat => (self.quantifier(character)?, false),
                '*' | '+' | '?' | '{' => return Err(invalid_pattern("quantifier operand invalid")),
                '^' | '$' => (character.into(), false),
                '.' => (character.into(), true),
                '[' if self.skip("[:<:]]") => (r"\b{start}".into(), false),
                '[' if self.skip("[:>:]]") => (r"\b{end}".into(), false),
                '[' => (self.brackets()?, true),
                '\\' => match self.escape()? {
                    Item::Character(character) => (literal(character), true),
                    Item::Class(class) => (class, true),
                    Item::Assertion(assertion) => (assertion.into(), false),
                },
                _ => (literal(character), true),
            };
            group.current += &text;
            can_repeat = is_atom;
        }
        if outer.is_empty() { Ok(self.close(group)) } else { Err(unbalanced()) }
    }

    fn opening(&mut self) -> SqlResult<String> {
        if ["?=", "?!", "?<=", "?<!"].iter().any(|prefix| self.rest.starts_with(prefix)) {
            return Err(SqlError::unsupported("lookahead or lookbehind in a regular expression"));
        }
        if self.skip("?:") || self.rotation.is_none() {
            return Ok("(?:".into());
        }
        self.result.groups += 1;
        Ok(format!("(?P<g{}>", self.result.groups))
    }

    fn close(&mut self, group: OpenGroup) -> String {
        let OpenGroup { opening, mut alternatives, current } = group;
        alternatives.push(current);
        let count = alternatives.len();
        self.result.most_alternatives = self.result.most_alternatives.max(count);
        alternatives.rotate_left(self.rotation.unwrap_or(0) % count);
        opening + &alternatives.join("|")
    }

    fn quantifier(&mut self, first: char) -> SqlResult<String> {
        let mut text = String::from(first);
        if first == '{' {
            let bounds = self.take_until("}").ok_or_else(|| invalid_pattern("braces {} not balanced"))?;
            let count = |digits: &str| digits.parse().ok().filter(|&count: &u32| count <= MAX_REPETITIONS);
            let invalid = || invalid_pattern("invalid repetition count(s)");
            let Some((least, most)) = bounds.split_once(',') else {
                // A fixed count is neither greedy nor lazy.
                self.skip("?");
                return Ok(format!("{{{}}}", count(bounds).ok_or_else(invalid)?));
            };
            text = match (count(least), count(most)) {
                (Some(least), _) if most.is_empty() => format!("{{{least},}}"),
                (Some(least), Some(most)) if least <= most => format!("{{{least},{most}}}"),
                _ => return Err(invalid()),
            };
        }
        if self.skip("?") {
            self.result.has_lazy = true;
            text.push('?');
        } else {
            self.result.has_greedy = true;
        }
        Ok(text)
    }

    fn escape(&mut self) -> SqlResult<Item> {
        let invalid = || invalid_pattern("invalid escape \\ sequence");
        let letter = self.next().ok_or_else(invalid)?;
        Ok(Item::Character(match letter {
            'd' | 'D' | 's' | 'S' | 'w' | 'W' => return Ok(Item::Class(format!("\\{letter}"))),
            'A' => return Ok(Item::Assertion(r"\A")),
            'Z' => return Ok(Item::Assertion(r"\z")),
            'm' => return Ok(Item::Assertion(r"\b{start}")),
            'M' => return Ok(Item::Assertion(r"\b{end}")),
            'y' => return Ok(Item::Assertion(r"\b")),
            'Y' => return Ok(Item::Assertion(r"\B")),
            '1'..='9' => return Err(SqlError::unsupported("a back reference in a regular expression")),
            'a' => '\x07',
            'b' => '\x08',
            'B' => '\\',
            'e' => '\x1b',
            'f' => '\x0c',
            'n' => '\n',
            'r' => '\r',
            't' => '\t',
            'v' => '\x0b',
            'c' => char::from(self.next().ok_or_else(invalid)? as u8 & 0x1f),
            '0' => self.code(8, 0, 2).ok_or_else(invalid)?,
            'x' => self.code(16, 1, usize::MAX).ok_or_else(invalid)?,
            'u' => self.code(16, 4, 4).ok_or_else(invalid)?,
            'U' => self.code(16, 8, 8).ok_or_else(invalid)?,
            _ if letter.is_ascii_alphabetic() => return Err(invalid()),
            _ => letter,
        }))
    }

    fn code(&mut self, radix: u32, least_digits: usize, most_digits: usize) -> Option<char> {
        let digits = self.take_while(most_digits, |&byte| char::from(byte).is_digit(radix));
        let code = if digits.is_empty() { 0 } else { u32::from_str_radix(digits, radix).ok()? };
        char::from_u32(code).filter(|_| digits.len() >= least_digits)
    }

    fn brackets(&mut self) -> SqlResult<String> {
        let mut text = String::from("[");
        if self.skip("^") {
            text += if self.flags.stops_at_newline { "^\\n" } else { "^" };
        }
        loop {
            let first = self.bracket_item()?;
            let is_range = !self.rest.starts_with("-]") && self.skip("-");
            match (first, if is_range { Some(self.bracket_item()?) } else { None }) {
                (Item::Character(first), None) => text += &literal(first),
                (Item::Class(class), None) => text += &class,
                (Item::Character(first), Some(Item::Character(last))) if first <= last => {
                    text += &format!("{}-{}", literal(first), literal(last));
                }
                (Item::Assertion(_), _) => return Err(invalid_pattern("invalid escape \\ sequence")),
                _ => return Err(invalid_pattern("invalid character range")),
            }
            if self.skip("]") {
                return Ok(text + "]");
            }
        }
    }

    fn bracket_item(&mut self) -> SqlResult<Item> {
        let unbalanced = || invalid_pattern("brackets [] not balanced");
        match self.next().ok_or_else(unbalanced)? {
            '\\' => self.escape(),
            '[' if self.skip(":") => match self.take_until(":]").ok_or_else(unbalanced)? {
                name if CLASSES.contains(&name) => Ok(Item::Class(format!("[:{name}:]"))),
                _ => Err(invalid_pattern("invalid character class")),
            },
            '[' if self.rest.starts_with(['.', '=']) => {
                Err(SqlError::unsupported("a collating element in a regular expression"))
            }
            character => Ok(Item::Character(character)),
        }
    }
}
