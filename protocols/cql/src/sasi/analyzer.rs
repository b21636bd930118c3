//! Splits texts into the terms of a SASI index.

use std::{borrow::Cow, collections::BTreeMap, iter};

use unicode_normalization::{UnicodeNormalization, is_nfc};
use unicode_segmentation::UnicodeSegmentation;

use super::{is_true, unsupported};
use crate::{cql_error::CqlError, types::CqlType};

/// Package of Cassandra's analyzers.
const PACKAGE: &str = "org.apache.cassandra.index.sasi.analyzer.";
/// Maximum length of a word, in UTF-16 code units. As in Cassandra, longer words are not indexed.
const MAX_WORD_UNITS: usize = 255;

/// An analyzer of Cassandra, with its options.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Analyzer {
    /// Returns the unchanged value. This is the only analyzer for values that are not texts.
    NoOp,
    /// Returns the whole text.
    NonTokenizing(LetterCase),
    /// Splits the text at a character.
    Delimiter(char),
    /// Splits the text into words.
    Standard(LetterCase),
}

/// The change that an analyzer makes to the letters of a term.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum LetterCase {
    Unchanged,
    Lower,
    Upper,
}

impl LetterCase {
    fn new(lower: bool, upper: bool) -> Result<LetterCase, CqlError> {
        match (lower, upper) {
            (false, false) => Ok(LetterCase::Unchanged),
            (true, false) => Ok(LetterCase::Lower),
            (false, true) => Ok(LetterCase::Upper),
            (true, true) => Err(config(
                "Options to normalize terms cannot be both uppercase and lowercase at the same time",
            )),
        }
    }

    fn apply(self, term: &str) -> Cow<'_, [u8]> {
        let changed = match self {
            LetterCase::Unchanged if is_nfc(term) => return Cow::Borrowed(term.as_bytes()),
            LetterCase::Unchanged => term.to_owned(),
            LetterCase::Lower => term.to_lowercase(),
            LetterCase::Upper => term.to_uppercase(),
        };
        Cow::Owned(String::from_iter(changed.nfc()).into_bytes())
    }
}

impl Analyzer {
    /// Reads the analyzer of an index on a column of type `ty`. `is_text` is true if the column contains texts.
    pub(super) fn read(
        options: &BTreeMap<String, String>,
        ty: &CqlType,
        is_text: bool,
    ) -> Result<Analyzer, CqlError> {
        let analyzer = match options.get("analyzer_class") {
            Some(class) => Analyzer::of_class(class, options, ty, is_text)?,
            None if is_text && is_true(options, "analyzed") => Analyzer::standard(options)?,
            None => Analyzer::NoOp,
        };
        let is_used = !options.contains_key("analyzed") || is_true(options, "analyzed");
        Ok(if is_used { analyzer } else { Analyzer::NoOp })
    }

    fn of_class(
        class: &str,
        options: &BTreeMap<String, String>,
        ty: &CqlType,
        is_text: bool,
    ) -> Result<Analyzer, CqlError> {
        let name = class.strip_prefix(PACKAGE).unwrap_or_default();
        let read = match name {
            "NoOpAnalyzer" => return Ok(Analyzer::NoOp),
            "NonTokenizingAnalyzer" => Analyzer::non_tokenizing,
            "DelimiterAnalyzer" => Analyzer::delimiter,
            "StandardAnalyzer" => Analyzer::standard,
            _ => return Err(config(&format!("Invalid analyzer class option specified [{class}]"))),
        };
        if is_text { read(options) } else { Err(config(&format!("{name} does not support type {ty}"))) }
    }

    fn non_tokenizing(options: &BTreeMap<String, String>) -> Result<Analyzer, CqlError> {
        let is_case_sensitive = !options.contains_key("case_sensitive") || is_true(options, "case_sensitive");
        let [lower, upper] = ["normalize_lowercase", "normalize_uppercase"];
        if options.contains_key("case_sensitive")
            && (options.contains_key(lower) || options.contains_key(upper))
        {
            return Err(config(&format!(
                "case_sensitive option cannot be specified together with either {lower} or {upper}"
            )));
        }
        let lower = !is_case_sensitive || is_true(options, lower);
        Ok(Analyzer::NonTokenizing(LetterCase::new(lower, is_true(options, upper))?))
    }

    fn delimiter(options: &BTreeMap<String, String>) -> Result<Analyzer, CqlError> {
        let delimiter = options.get("delimiter").map_or(",", String::as_str);
        // In Java, a character is a UTF-16 code unit.
        match delimiter.chars().next() {
            Some(first) if delimiter.encode_utf16().count() == 1 => Ok(Analyzer::Delimiter(first)),
            _ => Err(config(&format!("Only single character delimiters supported, was {delimiter}"))),
        }
    }

    fn standard(options: &BTreeMap<String, String>) -> Result<Analyzer, CqlError> {
        for option in ["tokenization_enable_stemming", "tokenization_skip_stop_words"] {
            if is_true(options, option) {
                return Err(unsupported(option));
            }
        }
        let lower = is_true(options, "tokenization_normalize_lowercase");
        let upper = is_true(options, "tokenization_normalize_uppercase");
        Ok(Analyzer::Standard(LetterCase::new(lower, upper)?))
    }

    /// Returns true if the terms have Unicode's composed form (NFC), whatever form the text has.
    pub(super) fn composes_terms(self) -> bool {
        matches!(self, Analyzer::NonTokenizing(_) | Analyzer::Standard(_))
    }

    /// Returns true if a text can have several terms.
    pub(super) fn splits_texts(self) -> bool {
        matches!(self, Analyzer::Delimiter(_) | Analyzer::Standard(_))
    }

    pub(super) fn terms<'v>(self, value: &'v [u8]) -> Box<dyn Iterator<Item = Cow<'v, [u8]>> + 'v> {
        // Stored texts are valid UTF-8.
        let text = || std::str::from_utf8(value).unwrap_or_default();
        match self {
            Analyzer::NoOp => Box::new(iter::once(Cow::Borrowed(value))),
            Analyzer::NonTokenizing(case) => Box::new(iter::once(case.apply(text()))),
            Analyzer::Delimiter(delimiter) => {
                let terms = text().split(delimiter).filter(|term| !term.is_empty());
                Box::new(terms.map(|term| Cow::Borrowed(term.as_bytes())))
            }
            Analyzer::Standard(case) => {
                let words = text().unicode_words();
                let words = words.filter(|word| word.encode_utf16().count() <= MAX_WORD_UNITS);
                Box::new(words.map(move |word| case.apply(word)))
            }
        }
    }
}

fn config(problem: &str) -> CqlError {
    CqlError::Config(problem.to_owned())
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Tests the words that Cassandra 5.0.6 finds in the same text.
    #[test]
    fn texts_are_split_into_words_as_in_cassandra() {
        let text = "The fox's e-mail: a.b@c.de, 3.14 foo_bar 日本 カタカナ";
        let terms: Vec<_> = Analyzer::Standard(LetterCase::Lower).terms(text.as_bytes()).collect();
        let words = ["the", "fox's", "e", "mail", "a.b", "c.de", "3.14", "foo_bar", "日", "本", "カタカナ"];
        assert_eq!(terms, words.map(str::as_bytes));
        assert!(Analyzer::NonTokenizing(LetterCase::Lower).terms("E\u{301}".as_bytes()).eq(["é".as_bytes()]));
        let long = "a".repeat(256);
        assert_eq!(Analyzer::Standard(LetterCase::Unchanged).terms(long.as_bytes()).count(), 0);
    }
}
