//! Compiles regular expressions, keeps the latest few, and finds their matches.

use std::cell::RefCell;
use std::ops::Range;
use std::rc::Rc;

use sql_types::{SqlResult, count_steps};

use crate::regex::automaton::Automaton;
use crate::regex::groups::find_groups;
use crate::regex::program::Program;
use crate::regex::program::compiler::{Piece, compile};
use crate::regex::syntax::{Flags, parse, too_complex};

const CACHED_PATTERNS: usize = 8;
/// Maximum [size](Matcher::size) of the patterns that a thread keeps in addition to the latest one.
const MAX_CACHED_SIZE: usize = 1 << 12;
const MAX_PATTERN_BYTES: usize = 32 << 10;
/// Limits the passes over a match, of which each group needs a few.
const MAX_GROUPS: usize = 32;

thread_local! {
    /// The most recently used pattern comes first.
    static CACHE: RefCell<Vec<Rc<Matcher>>> = const { RefCell::new(Vec::new()) };
}

#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Purpose {
    /// The caller asks only whether there is a match.
    Test,
    /// The caller needs the extent of matches and of their groups.
    Locate,
}

pub(crate) struct Matcher {
    pattern: String,
    flags: Flags,
    purpose: Purpose,
    program: RefCell<Program>,
    whole: Piece,
    /// Counts the instructions, sets and pieces, to which the memory is proportional.
    size: usize,
    automaton: RefCell<Automaton>,
}

pub(crate) struct Match<'a> {
    pub(crate) range: Range<usize>,
    pub(crate) text: &'a str,
    pub(crate) groups: Vec<Option<&'a str>>,
}

impl Matcher {
    pub(crate) fn cached(pattern: &str, flags: Flags, purpose: Purpose) -> SqlResult<Rc<Self>> {
        CACHE.with_borrow_mut(|cache| {
            let is_same =
                |old: &Rc<Self>| old.pattern == pattern && old.flags == flags && old.purpose == purpose;
            let matcher = match cache.iter().position(is_same) {
                Some(index) => cache.remove(index),
                None => Rc::new(Self::compile(pattern, flags, purpose)?),
            };
            cache.truncate(CACHED_PATTERNS - 1);
            while cache.iter().map(|old| old.size).sum::<usize>() > MAX_CACHED_SIZE {
                cache.pop();
            }
            cache.insert(0, Rc::clone(&matcher));
            Ok(matcher)
        })
    }

    fn compile(text: &str, flags: Flags, purpose: Purpose) -> SqlResult<Self> {
        if text.len() > MAX_PATTERN_BYTES {
            return Err(too_complex());
        }
        count_steps(text.len())?;
        let (tree, pattern) = parse(text, flags, purpose == Purpose::Locate)?;
        if pattern.groups > MAX_GROUPS {
            return Err(too_complex());
        }
        let (instructions, whole) = compile(&tree)?;
        let size = instructions.len() + pattern.sets.len() + whole.count();
        let program = RefCell::new(Program::new(instructions, pattern));
        Ok(Self {
            pattern: text.to_owned(),
            flags,
            purpose,
            program,
            whole,
            size,
            automaton: RefCell::default(),
        })
    }

    pub(crate) fn is_match(&self, text: &str) -> SqlResult<bool> {
        Ok(self.automaton.borrow_mut().search(&mut self.program.borrow_mut(), text, 0)?.is_some())
    }

    /// Returns `None` also if the work must stop.
    fn find_at<'a>(&self, text: &'a str, from: usize) -> Option<Match<'a>> {
        let program = &mut *self.program.borrow_mut();
        let earliest = self.automaton.borrow_mut().search(program, text, from).ok()??;
        let range = program.locate(&self.whole, text, earliest).ok()??;
        let groups = find_groups(program, &self.whole, text, range.clone()).ok()?;
        Some(Match { text: &text[range.clone()], range, groups })
    }

    /// Finds the matches from a byte offset on. An empty match may directly follow another match.
    pub(crate) fn find_all<'a>(
        self: Rc<Self>,
        text: &'a str,
        start: usize,
    ) -> impl Iterator<Item = Match<'a>> {
        let mut next_start = Some(start);
        std::iter::from_fn(move || {
            let found = self.find_at(text, next_start.take()?)?;
            let end = found.range.end;
            next_start = match found.text {
                "" => text[end..].chars().next().map(|skipped| end + skipped.len_utf8()),
                _ => Some(end),
            };
            Some(found)
        })
    }
}
