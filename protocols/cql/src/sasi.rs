//! Defines SASI indexes, Cassandra's indexes for LIKE: their options, and the relations that they support.
//!
//! An [`Analyzer`] splits each text into terms, and the index has an entry for each term. The same analyzer splits the
//! pattern of a query into terms. [`TermFilter`] compares the terms of a text with those of the pattern.

mod analyzer;
mod like;

use std::{borrow::Cow, collections::BTreeMap};

use self::analyzer::Analyzer;
pub(crate) use self::like::{LikeOperator, TermFilter};
use crate::{
    cql_error::CqlError,
    types::{CqlType, Native},
};

/// All options that Cassandra's SASI indexes have.
const OPTIONS: [&str; 14] = [
    "analyzed",
    "analyzer_class",
    "case_sensitive",
    "delimiter",
    "is_literal",
    "max_compaction_flush_memory_in_mb",
    "mode",
    "normalize_lowercase",
    "normalize_uppercase",
    "tokenization_enable_stemming",
    "tokenization_locale",
    "tokenization_normalize_lowercase",
    "tokenization_normalize_uppercase",
    "tokenization_skip_stop_words",
];

/// The option `mode`, which determines the relations that an index supports.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Mode {
    Prefix,
    Contains,
    Sparse,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct SasiOptions {
    mode: Mode,
    /// True for an index on texts. Such an index supports LIKE, but no ranges.
    is_text: bool,
    analyzer: Analyzer,
}

impl SasiOptions {
    /// Reads the options of an index on a column of type `ty`. Ignores the names of other options.
    ///
    /// # Errors
    /// Fails if an option has an invalid value, or a value that is not supported yet.
    pub(crate) fn read(options: &BTreeMap<String, String>, ty: &CqlType) -> Result<SasiOptions, CqlError> {
        let is_text = matches!(ty.native(), Some(Native::Ascii | Native::Text));
        let analyzer = Analyzer::read(options, ty, is_text)?;
        let mode = match options.get("mode") {
            None => Mode::Prefix,
            Some(mode) if mode.eq_ignore_ascii_case("prefix") => Mode::Prefix,
            Some(mode) if mode.eq_ignore_ascii_case("contains") => Mode::Contains,
            Some(mode) if mode.eq_ignore_ascii_case("sparse") => Mode::Sparse,
            Some(mode) => return Err(CqlError::Config(format!("Incorrect index mode: {mode}"))),
        };
        if options.contains_key("is_literal") && is_true(options, "is_literal") != is_text {
            return Err(unsupported("is_literal"));
        }
        if mode == Mode::Sparse && is_text {
            let problem = "SPARSE mode is only supported on non-literal columns.";
            return Err(CqlError::Config(problem.to_owned()));
        }
        Ok(SasiOptions { mode, is_text, analyzer })
    }

    /// Returns the terms under which the index finds a value.
    pub(crate) fn terms<'v>(&self, value: &'v [u8]) -> Box<dyn Iterator<Item = Cow<'v, [u8]>> + 'v> {
        self.analyzer.terms(value)
    }

    /// Returns true if the index supports `=`.
    pub(crate) fn has_equality(&self) -> bool {
        !self.analyzer.splits_texts()
    }

    /// Returns true if `=` finds values that differ from the given value, for example in upper and lower case.
    pub(crate) fn has_own_equality(&self) -> bool {
        self.has_equality() && self.analyzer != Analyzer::NoOp
    }

    /// Returns true if the index supports `<`, `<=`, `>` and `>=`.
    pub(crate) fn has_ranges(&self) -> bool {
        !self.is_text && self.mode != Mode::Contains
    }

    /// Returns true if the index supports LIKE with at least some patterns.
    pub(crate) fn has_like(&self) -> bool {
        self.is_text
    }

    /// Returns true if the index supports patterns of this form.
    pub(crate) fn supports(&self, operator: LikeOperator) -> bool {
        self.is_text
            && match operator {
                LikeOperator::Matches => true,
                LikeOperator::Prefix => self.mode == Mode::Prefix || !self.analyzer.splits_texts(),
                LikeOperator::Suffix | LikeOperator::Contains => self.mode == Mode::Contains,
            }
    }

    /// Returns the filter for texts of which a term is related to each term in `text` by `operator`.
    ///
    /// # Errors
    /// Fails if `text` has several terms.
    pub(crate) fn term_filter(&self, operator: LikeOperator, text: &[u8]) -> Result<TermFilter, CqlError> {
        TermFilter::new(&self.analyzer, operator, text)
    }
}

/// Checks that SASI indexes have the options `given`.
pub(crate) fn check_names(given: &[(String, String)]) -> Result<(), CqlError> {
    match given.iter().find(|(name, _)| !OPTIONS.contains(&name.as_str())) {
        Some((name, _)) => Err(unsupported(name)),
        None => Ok(()),
    }
}

/// Returns true if an option has the value `true`. Like Java, takes every other value for `false`.
fn is_true(options: &BTreeMap<String, String>, name: &str) -> bool {
    options.get(name).is_some_and(|value| value.eq_ignore_ascii_case("true"))
}

fn unsupported(option: &str) -> CqlError {
    CqlError::unsupported(format!("the index option '{option}'"))
}
