//! Parses PostgreSQL's regular expressions into trees.
//!
//! Back references and lookaround are refused, because an automaton cannot match them.

use sql_types::{SqlError, SqlResult, SqlState};

use crate::errors::invalid_parameter;
use crate::regex::set::{CharacterSet, ClassItem};
use crate::text::characters::CharacterClass;

const MAX_REPETITIONS: u32 = 255;
/// Parentheses nest at most this deep, because the code that walks a tree is recursive.
const MAX_DEPTH: usize = 50;

/// The options that letters select, in an argument or at the start of a pattern.
#[derive(Clone, Copy, Default, PartialEq, Eq)]
pub(crate) struct Flags {
    pub(crate) is_global: bool,
    pub(crate) ignores_case: bool,
    /// `true` if characters beyond ASCII have neither a class nor a case. No letter selects this.
    pub(crate) knows_only_ascii: bool,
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

pub(crate) fn too_complex() -> SqlError {
    invalid_pattern("regular expression is too complex")
}

/// A part of a pattern.
pub(crate) enum Node {
    /// One character of the set with this index in [`Pattern::sets`].
    Set(usize),
    Assertion(Assertion),
    /// A pair of parentheses. Each alternative is a sequence. Groups that capture have numbers from 0 on.
    Group {
        number: Option<usize>,
        alternatives: Vec<Vec<Node>>,
    },
    Repetition {
        node: Box<Node>,
        least: u32,
        most: Option<u32>,
        /// A fixed count of repetitions has no preference.
        preference: Option<Preference>,
    },
}

/// Tells which of its possible matches a part of a pattern takes.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Preference {
    Longest,
    Shortest,
}

/// A condition on the characters before and after a position.
#[derive(Clone, Copy)]
pub(crate) enum Assertion {
    TextStart,
    TextEnd,
    LineStart,
    LineEnd,
    WordStart,
    WordEnd,
    WordBoundary,
    NoWordBoundary,
}

fn class(name: &str, is_negated: bool) -> SqlResult<Item> {
    let class = CharacterClass::from_name(name).ok_or_else(|| invalid_pattern("invalid character class"))?;
    Ok(Item::Class(ClassItem { class, is_negated }))
}

/// The facts about a pattern that its tree does not show at once.
#[derive(Default)]
pub(crate) struct Pattern {
    pub(crate) sets: Vec<CharacterSet>,
    pub(crate) groups: usize,
}

/// Parses a pattern. Without `captures`, no group gets a number.
pub(crate) fn parse(pattern: &str, flags: Flags, captures: bool) -> SqlResult<(Node, Pattern)> {
    let mut parser = Parser { rest: pattern, flags, captures, result: Pattern::default() };
    parser.read_options()?;
    let alternatives = if parser.flags.is_literal {
        vec![parser.rest.chars().map(|character| parser.node(Item::Character(character))).collect()]
    } else {
        parser.alternatives(0)?
    };
    Ok((Node::Group { number: None, alternatives }, parser.result))
}

enum Item {
    Character(char),
    Class(ClassItem),
    Assertion(Assertion),
}

struct Parser<'a> {
    rest: &'a str,
    flags: Flags,
    captures: bool,
    result: Pattern,
}

impl<'a> Parser<'a> {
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

    /// Reads up to the end of the pattern, or past the parenthesis that ends a group at this depth.
    fn alternatives(&mut self, depth: usize) -> SqlResult<Vec<Vec<Node>>> {
        let (mut alternatives, mut sequence) = (Vec::new(), Vec::new());
        loop {
            let node = match (self.next(), depth) {
                (None, 0) | (Some(')'), 1..) => break,
                (None | Some(')'), _) => return Err(invalid_pattern("parentheses () not balanced")),
                (Some('|'), _) => {
                    alternatives.push(std::mem::take(&mut sequence));
                    continue;
                }
                (Some(character), _) if self.skip_comment(character) => continue,
                (Some('{'), _) if !self.rest.starts_with(|next: char| next.is_ascii_digit()) => {
                    self.node(Item::Character('{'))
                }
                (Some(first @ ('*' | '+' | '?' | '{')), _) => match sequence.pop() {
                    Some(node @ (Node::Set(_) | Node::Group { .. })) => self.repetition(node, first)?,
                    _ => return Err(invalid_pattern("quantifier operand invalid")),
                },
                (Some('('), _) => self.group(depth + 1)?,
                (Some(character), _) => self.atom(character)?,
            };
            sequence.push(node);
        }
        alternatives.push(sequence);
        Ok(alternatives)
    }

    /// Returns true if `first` is white space that is ignored, or begins a comment.
    fn skip_comment(&mut self, first: char) -> bool {
        let end = match first {
            ' ' | '\t'..='\r' => return self.flags.ignores_spaces,
            '#' if self.flags.ignores_spaces => b'\n',
            '(' if self.skip("?#") => b')',
            _ => return false,
        };
        self.take_while(usize::MAX, |&byte| byte != end);
        self.next();
        true
    }

    fn group(&mut self, depth: usize) -> SqlResult<Node> {
        if ["?=", "?!", "?<=", "?<!"].iter().any(|prefix| self.rest.starts_with(prefix)) {
            return Err(SqlError::unsupported("lookahead or lookbehind in a regular expression"));
        }
        if depth > MAX_DEPTH {
            return Err(too_complex());
        }
        let number = (!self.skip("?:") && self.captures).then_some(self.result.groups);
        self.result.groups += usize::from(number.is_some());
        Ok(Node::Group { number, alternatives: self.alternatives(depth)? })
    }

    fn atom(&mut self, first: char) -> SqlResult<Node> {
        let is_multiline = self.flags.anchors_at_newline;
        let item = match first {
            '^' => Item::Assertion(if is_multiline { Assertion::LineStart } else { Assertion::TextStart }),
            '$' => Item::Assertion(if is_multiline { Assertion::LineEnd } else { Assertion::TextEnd }),
            '.' => return Ok(self.add_set(CharacterSet::all(self.flags.stops_at_newline))),
            '[' if self.skip("[:<:]]") => Item::Assertion(Assertion::WordStart),
            '[' if self.skip("[:>:]]") => Item::Assertion(Assertion::WordEnd),
            '[' => return self.brackets(),
            '\\' => self.escape()?,
            _ => Item::Character(first),
        };
        Ok(self.node(item))
    }

    fn node(&mut self, item: Item) -> Node {
        let mut set = CharacterSet::default();
        match item {
            Item::Character(character) => set.add_range(character, character),
            Item::Class(class) => set.add_class(class),
            Item::Assertion(assertion) => return Node::Assertion(assertion),
        }
        self.add_set(set)
    }

    fn add_set(&mut self, mut set: CharacterSet) -> Node {
        set.complete(self.flags);
        self.result.sets.push(set);
        Node::Set(self.result.sets.len() - 1)
    }

    fn repetition(&mut self, node: Node, first: char) -> SqlResult<Node> {
        let (least, most, is_fixed) = match first {
            '*' => (0, None, false),
            '+' => (1, None, false),
            '?' => (0, Some(1), false),
            _ => self.bounds()?,
        };
        let preference = if self.skip("?") { Preference::Shortest } else { Preference::Longest };
        Ok(Node::Repetition {
            node: Box::new(node),
            least,
            most,
            preference: (!is_fixed).then_some(preference),
        })
    }

    /// Reads the counts between braces. Also returns true if there is no comma.
    fn bounds(&mut self) -> SqlResult<(u32, Option<u32>, bool)> {
        let bounds = self.take_until("}").ok_or_else(|| invalid_pattern("braces {} not balanced"))?;
        let count = |digits: &str| digits.parse().ok().filter(|&count: &u32| count <= MAX_REPETITIONS);
        let (least, most) = bounds.split_once(',').unwrap_or((bounds, bounds));
        match (count(least), count(most)) {
            (Some(least), _) if most.is_empty() => Ok((least, None, false)),
            (Some(least), Some(most)) if least <= most => Ok((least, Some(most), !bounds.contains(','))),
            _ => Err(invalid_pattern("invalid repetition count(s)")),
        }
    }

    fn escape(&mut self) -> SqlResult<Item> {
        let invalid = || invalid_pattern("invalid escape \\ sequence");
        let letter = self.next().ok_or_else(invalid)?;
        Ok(Item::Character(match letter {
            'd' | 'D' => return class("digit", letter == 'D'),
            's' | 'S' => return class("space", letter == 'S'),
            'w' | 'W' => return class("word", letter == 'W'),
            'A' => return Ok(Item::Assertion(Assertion::TextStart)),
            'Z' => return Ok(Item::Assertion(Assertion::TextEnd)),
            'm' => return Ok(Item::Assertion(Assertion::WordStart)),
            'M' => return Ok(Item::Assertion(Assertion::WordEnd)),
            'y' => return Ok(Item::Assertion(Assertion::WordBoundary)),
            'Y' => return Ok(Item::Assertion(Assertion::NoWordBoundary)),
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

    fn brackets(&mut self) -> SqlResult<Node> {
        let mut set = if self.skip("^") {
            CharacterSet::all(self.flags.stops_at_newline)
        } else {
            CharacterSet::default()
        };
        loop {
            let first = self.bracket_item()?;
            let is_range = !self.rest.starts_with("-]") && self.skip("-");
            match (first, if is_range { Some(self.bracket_item()?) } else { None }) {
                (Item::Character(first), None) => set.add_range(first, first),
                (Item::Class(class), None) => set.add_class(class),
                (Item::Character(first), Some(Item::Character(last))) if first <= last => {
                    set.add_range(first, last)
                }
                (Item::Assertion(_), _) => return Err(invalid_pattern("invalid escape \\ sequence")),
                _ => return Err(invalid_pattern("invalid character range")),
            }
            if self.skip("]") {
                return Ok(self.add_set(set));
            }
        }
    }

    fn bracket_item(&mut self) -> SqlResult<Item> {
        let unbalanced = || invalid_pattern("brackets [] not balanced");
        match self.next().ok_or_else(unbalanced)? {
            '\\' => self.escape(),
            '[' if self.skip(":") => class(self.take_until(":]").ok_or_else(unbalanced)?, false),
            '[' if self.rest.starts_with(['.', '=']) => {
                Err(SqlError::unsupported("a collating element in a regular expression"))
            }
            character => Ok(Item::Character(character)),
        }
    }
}
