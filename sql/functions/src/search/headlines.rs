//! `ts_headline`, which shows the parts of a text that match a query, with marks around the matching words.
//!
//! A cover is a shortest run of tokens that matches the query. An excerpt is a run of tokens that is shown.

use std::cmp::Reverse;
use std::ops::Range;

use sql_types::search::{Occurrence, SearchOperand, SearchQuery};
use sql_types::{Datum, SqlError, SqlResult, SqlState, SqlType, check_value_size, count_steps, parse_text};

use super::documents::{config_of, lexeme_of};
use super::matching::{accepts_word, evaluate};
use super::tokens::{Class, Token, tokenize};
use crate::call::FunctionCall;
use crate::errors::invalid_parameter;
use crate::limits::append;

struct Options {
    marks: [String; 2],
    delimiter: String,
    min_words: usize,
    max_words: usize,
    /// An excerpt does not end with a word of at most this many bytes.
    short_word: usize,
    max_fragments: usize,
    shows_all: bool,
}

impl Options {
    /// Reads a list of `name=value`, in which a value may have quotes.
    fn parse(mut text: &str, call: &FunctionCall<'_>) -> SqlResult<Self> {
        let (marks, delimiter) = (["<b>", "</b>"].map(str::to_owned), " ... ".to_owned());
        let mut options = Self {
            marks,
            delimiter,
            min_words: 15,
            max_words: 35,
            short_word: 3,
            max_fragments: 0,
            shows_all: false,
        };
        let is_separator = |character: char| character == ',' || character.is_whitespace();
        while !text.trim_start_matches(is_separator).is_empty() {
            let malformed = || SqlError::new(SqlState::SYNTAX_ERROR, "invalid parameter list format");
            let (name, rest) = text.split_once('=').ok_or_else(malformed)?;
            let value;
            (value, text) = take_value(rest.trim_start(), is_separator).ok_or_else(malformed)?;
            let count = || {
                let number = parse_text(SqlType::INT4, &value, call.environment)?.as_int().unwrap_or(0);
                usize::try_from(number).map_err(|_| {
                    invalid_parameter(format!("{} must not be negative", name.trim_matches(is_separator)))
                })
            };
            match name.trim_matches(is_separator).to_ascii_lowercase().as_str() {
                "startsel" => options.marks[0] = value,
                "stopsel" => options.marks[1] = value,
                "fragmentdelimiter" => options.delimiter = value,
                "minwords" => options.min_words = count()?,
                "maxwords" => options.max_words = count()?,
                "shortword" => options.short_word = count()?,
                "maxfragments" => options.max_fragments = count()?,
                "highlightall" => {
                    options.shows_all =
                        ["1", "on", "true", "t", "y", "yes"].contains(&value.to_ascii_lowercase().as_str())
                }
                other => {
                    return Err(invalid_parameter(format!("unrecognized headline parameter: \"{other}\"")));
                }
            }
        }
        if !options.shows_all && !(1..options.max_words).contains(&options.min_words) {
            return Err(invalid_parameter("MinWords must be positive, and less than MaxWords"));
        }
        Ok(options)
    }
}

/// Splits a value from the rest of the text. Within quotes, a doubled quote stands for one.
fn take_value(text: &str, is_separator: impl Fn(char) -> bool) -> Option<(String, &str)> {
    let Some(quote) = text.chars().next().filter(|first| matches!(first, '"' | '\'')) else {
        let (value, rest) = text.split_at(text.find(is_separator).unwrap_or(text.len()));
        return (!value.is_empty()).then(|| (value.to_owned(), rest));
    };
    let (mut parts, mut rest) = (Vec::new(), text);
    while let Some(quoted) = rest.strip_prefix(quote) {
        let part;
        (part, rest) = quoted.split_once(quote)?;
        parts.push(part);
    }
    Some((parts.join(&quote.to_string()), rest))
}

struct Document<'a> {
    tokens: Vec<Token<'a>>,
    /// The index, the position and the lexeme of each token that the query names.
    hits: Vec<(usize, u16, String)>,
    options: Options,
}

impl Document<'_> {
    fn is_word(&self, index: usize) -> bool {
        !self.tokens[index].has_parts && !matches!(self.tokens[index].class, Class::Blank | Class::Tag)
    }

    fn hits_in(&self, run: &Range<usize>) -> &[(usize, u16, String)] {
        let [start, end] = [run.start, run.end].map(|index| self.hits.partition_point(|hit| hit.0 < index));
        &self.hits[start..end.max(start)]
    }

    fn is_hit(&self, index: usize) -> bool {
        !self.hits_in(&(index..index + 1)).is_empty()
    }

    /// Returns whether an excerpt may begin or end with this token.
    fn is_good_edge(&self, index: usize) -> bool {
        let Token { text, class, has_parts } = self.tokens[index];
        self.is_hit(index)
            || (matches!(class, Class::Word | Class::Name)
                && !has_parts
                && text.len() > self.options.short_word)
    }

    fn words_in(&self, run: &Range<usize>) -> usize {
        run.clone().filter(|index| count_steps(1).is_ok() && self.is_word(*index)).count()
    }

    /// Passes tokens while it adds their words to `words`. It stops after the token for which `is_done` holds, and returns it.
    fn pass(
        &self,
        indexes: impl Iterator<Item = usize>,
        words: &mut usize,
        is_done: impl Fn(usize, usize) -> bool,
    ) -> Option<usize> {
        let mut last = None;
        for index in indexes.take_while(|_| count_steps(2).is_ok()) {
            (*words, last) = (*words + usize::from(self.is_word(index)), Some(index));
            if is_done(index, *words) {
                break;
            }
        }
        last
    }

    fn covers(&self, query: &SearchQuery) -> SqlResult<Vec<Range<usize>>> {
        let longest =
            (10 * self.options.max_words).max(100).saturating_mul(self.options.max_fragments.max(1));
        let mut covers = Vec::new();
        for (first, (start, ..)) in self.hits.iter().enumerate() {
            for (count, (last, ..)) in
                self.hits[first..].iter().enumerate().take_while(|(_, hit)| hit.0 - start < longest)
            {
                let positions = |operand: &SearchOperand| {
                    let own =
                        self.hits[first..=first + count].iter().filter(|hit| accepts_word(operand, &hit.2));
                    count_steps(count).map(|()| Some(own.map(|hit| hit.1).collect()))
                };
                if evaluate(query, positions)? {
                    covers.push(*start..last + 1);
                    break;
                }
            }
        }
        Ok(covers)
    }

    /// Makes a cover longer or shorter, until it has between the least and the most words.
    fn excerpt_around(&self, cover: &Range<usize>) -> Range<usize> {
        let Options { min_words, max_words, .. } = self.options;
        let is_enough = |index, words| words >= max_words || (words >= min_words && self.is_good_edge(index));
        let (mut start, mut words) = (cover.start, 0);
        let mut last = self.pass(cover.clone(), &mut words, |_, words| words >= max_words).unwrap_or(start);
        if words >= max_words {
            let mut index = (last + 1).min(cover.end - 1);
            while words > min_words && !self.is_good_edge(index) {
                (words, index) = (words - usize::from(self.is_word(index)), index - 1);
                last = index;
            }
        } else if !is_enough(last, words) {
            last = self.pass(cover.end..self.tokens.len(), &mut words, is_enough).unwrap_or(last);
            if words < min_words {
                start = self.pass((0..start).rev(), &mut words, is_enough).unwrap_or(start);
            }
        }
        start..last + 1
    }

    /// Chooses one excerpt. It prefers a whole cover, then more hits, and then a good end.
    fn best_excerpt(&self, covers: &[Range<usize>]) -> Option<Range<usize>> {
        let excerpts = covers.iter().map(|cover| (self.excerpt_around(cover), cover.end));
        let best = excerpts.min_by_key(|(run, needed)| {
            Reverse((run.end >= *needed, self.hits_in(run).len(), self.is_good_edge(run.end - 1)))
        });
        best.map(|(excerpt, _)| excerpt)
    }

    /// Chooses several excerpts that do not overlap. It prefers more hits, and then fewer words.
    fn fragments(&self, covers: &[Range<usize>]) -> SqlResult<Vec<Range<usize>>> {
        let (max_words, mut candidates) = (self.options.max_words, Vec::new());
        for mut rest in covers.iter().cloned() {
            while let Some(&(start, ..)) = self.hits_in(&rest).first() {
                check_value_size(candidates.len() * size_of::<Range<usize>>())?;
                let last = self.pass(start..rest.end, &mut 0, |_, words| words >= max_words).unwrap_or(start);
                rest.start =
                    self.hits_in(&(start..rest.end.min(last + 2))).last().map_or(rest.end, |hit| hit.0 + 1);
                candidates.push(start..rest.start);
            }
        }
        candidates.sort_by_cached_key(|run| (Reverse(self.hits_in(run).len()), self.words_in(run)));
        let mut chosen: Vec<Range<usize>> = Vec::new();
        for run in candidates {
            count_steps(chosen.len())?;
            if chosen.len() < self.options.max_fragments
                && chosen.iter().all(|other| other.end <= run.start || run.end <= other.start)
            {
                chosen.push(self.stretch(run, &chosen));
            }
        }
        chosen.sort_by_key(|run| run.start);
        Ok(chosen)
    }

    /// Adds words on both sides of a fragment, but none of the fragments that are already chosen.
    fn stretch(&self, run: Range<usize>, chosen: &[Range<usize>]) -> Range<usize> {
        let is_free = |index: &usize| chosen.iter().all(|other| !other.contains(index));
        let max_words = self.options.max_words;
        let before = max_words.saturating_sub(self.words_in(&run)) / 2;
        let earlier = (0..run.start).rev().take_while(|index| before > 0 && is_free(index));
        let first = self.pass(earlier, &mut 0, |_, words| words >= before).unwrap_or(run.start);
        let start = (first..run.start).find(|index| self.is_good_edge(*index)).unwrap_or(run.start);
        let mut words = self.words_in(&(start..run.end));
        let has_room = words < max_words;
        let later = (run.end..self.tokens.len()).take_while(|index| has_room && is_free(index));
        let last = self.pass(later, &mut words, |_, words| words >= max_words).unwrap_or(0);
        start..(run.end..=last).rfind(|index| self.is_good_edge(*index)).map_or(run.end, |last| last + 1)
    }

    fn write(&self, excerpts: &[Range<usize>]) -> SqlResult<String> {
        let (mut text, mut end) = (String::new(), None);
        for excerpt in excerpts {
            if end.replace(excerpt.end).is_some_and(|end| end < excerpt.start) {
                append(&mut text, &self.options.delimiter)?;
            }
            for index in excerpt.clone().filter(|index| !self.tokens[*index].has_parts) {
                let Token { text: own, class, .. } = self.tokens[index];
                let parts = match &self.options.marks {
                    [before, after] if self.is_hit(index) => [before, own, after],
                    _ => ["", if class == Class::Tag && !self.options.shows_all { " " } else { own }, ""],
                };
                parts.into_iter().try_for_each(|part| append(&mut text, part))?;
            }
        }
        Ok(text)
    }
}

pub(super) fn headline(call: &FunctionCall<'_>) -> SqlResult<Datum> {
    let (config, first) = config_of(call)?;
    let (tokens, query) = (tokenize(call.text(first)?)?, call.search_query(first + 1)?);
    let (mut hits, mut position) = (Vec::new(), 0);
    for (index, token) in tokens.iter().enumerate() {
        let Some(word) = lexeme_of(config, *token)? else { continue };
        count_steps(query.items.len())?;
        position += 1;
        if query.operands().any(|operand| accepts_word(operand, &word)) {
            hits.push((index, Occurrence::at(position).position, word));
        }
    }
    let document = Document {
        tokens,
        hits,
        options: Options::parse(call.optional_text(first + 2).unwrap_or_default(), call)?,
    };
    let whole = 0..document.tokens.len();
    let mut excerpts = match document.options {
        Options { max_fragments: 1.., .. } => document.fragments(&document.covers(&query)?)?,
        Options { shows_all: true, .. } => vec![whole.clone()],
        _ => Vec::from_iter(document.best_excerpt(&document.covers(&query)?)),
    };
    if excerpts.is_empty() {
        excerpts.extend(
            document
                .pass(whole, &mut 0, |_, words| words >= document.options.min_words)
                .map(|last| 0..last + 1),
        );
    }
    document.write(&excerpts).map(Datum::from)
}
