//! Compiles regular expressions, keeps the latest few, and finds their matches.
//!
//! PostgreSQL takes the longest match, and `regex-lite` takes the first alternative that matches. Where the
//! extent of a match matters, each alternative therefore gets a turn as the first one, and the longest
//! match wins.

use std::cell::RefCell;
use std::cmp::Reverse;
use std::ops::Range;
use std::rc::Rc;

use regex_lite::{Regex, RegexBuilder};
use sql_types::{SqlError, SqlResult};

use crate::regex_syntax::{Flags, invalid_pattern, translate};

const CACHED_PATTERNS: usize = 8;
const MAX_PATTERN_BYTES: usize = 32 << 10;
/// A search needs memory in proportion to the compiled size times the number of groups, so both are limited.
const MAX_COMPILED_BYTES: usize = 512 << 10;
const MAX_GROUPS: usize = 32;
const MAX_ALTERNATIVES: usize = 32;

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
    rotations: Vec<Regex>,
    group_names: Vec<String>,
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
            cache.insert(0, Rc::clone(&matcher));
            Ok(matcher)
        })
    }

    fn compile(pattern: &str, flags: Flags, purpose: Purpose) -> SqlResult<Self> {
        let too_complex = || invalid_pattern("regular expression is too complex");
        if pattern.len() > MAX_PATTERN_BYTES {
            return Err(too_complex());
        }
        let translate =
            |rotation| translate(pattern, flags, (purpose == Purpose::Locate).then_some(rotation));
        let first = translate(0)?;
        let count = if purpose == Purpose::Locate { first.most_alternatives.max(1) } else { 1 };
        if first.groups > MAX_GROUPS || count > MAX_ALTERNATIVES {
            return Err(too_complex());
        }
        // PostgreSQL makes a whole pattern greedy or lazy, and `regex-lite` decides for each quantifier.
        if purpose == Purpose::Locate && first.has_lazy && (first.has_greedy || count > 1) {
            let feature =
                "a regular expression that mixes non-greedy quantifiers with greedy ones or with \"|\"";
            return Err(SqlError::unsupported(feature));
        }
        let build = |rotation| {
            let mut builder = RegexBuilder::new(&translate(rotation)?.text);
            builder.size_limit(MAX_COMPILED_BYTES / count).build().map_err(|_| too_complex())
        };
        Ok(Self {
            pattern: pattern.to_owned(),
            flags,
            purpose,
            rotations: (0..count).map(build).collect::<SqlResult<_>>()?,
            group_names: (1..=first.groups).map(|number| format!("g{number}")).collect(),
        })
    }

    pub(crate) fn is_match(&self, text: &str) -> bool {
        self.rotations.iter().any(|regex| regex.is_match(text))
    }

    fn find_at<'a>(&self, text: &'a str, start: usize) -> Option<Match<'a>> {
        let found = self.rotations.iter().filter_map(|regex| regex.captures_at(text, start));
        let best = found.min_by_key(|captures| Reverse(captures.get(0).map(|whole| whole.end())))?;
        let whole = best.get(0)?;
        let groups =
            self.group_names.iter().map(|name| best.name(name).map(|group| group.as_str())).collect();
        Some(Match { range: whole.range(), text: whole.as_str(), groups })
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
