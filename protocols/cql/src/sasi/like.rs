//! Compares texts with the pattern of a LIKE relation.

use super::analyzer::Analyzer;
use crate::cql_error::CqlError;

/// The form of a pattern. Only a `%` at the beginning or end of a pattern is a wildcard.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum LikeOperator {
    /// `abc%`
    Prefix,
    /// `%abc`
    Suffix,
    /// `%abc%`
    Contains,
    /// `abc`
    Matches,
}

impl LikeOperator {
    /// Splits a pattern into its form and the text without wildcards.
    ///
    /// # Errors
    /// Fails if the pattern contains only wildcards, or nothing.
    pub(crate) fn split(pattern: &[u8]) -> Result<(LikeOperator, &[u8]), CqlError> {
        let (operator, text) = match pattern {
            [b'%', text @ .., b'%'] => (LikeOperator::Contains, text),
            [text @ .., b'%'] => (LikeOperator::Prefix, text),
            [b'%', text @ ..] => (LikeOperator::Suffix, text),
            text => (LikeOperator::Matches, text),
        };
        if text.is_empty() {
            Err(CqlError::invalid("LIKE value can't be empty."))
        } else {
            Ok((operator, text))
        }
    }

    /// Returns the operator as in Cassandra's error messages.
    pub(crate) fn text(self) -> &'static str {
        match self {
            LikeOperator::Prefix => "LIKE '<term>%'",
            LikeOperator::Suffix => "LIKE '%<term>'",
            LikeOperator::Contains => "LIKE '%<term>%'",
            LikeOperator::Matches => "LIKE '<term>'",
        }
    }

    fn holds(self, term: &[u8], wanted: &[u8]) -> bool {
        match self {
            LikeOperator::Prefix => term.starts_with(wanted),
            LikeOperator::Suffix => term.ends_with(wanted),
            LikeOperator::Matches => term == wanted,
            // The search in strings takes linear time, unlike a comparison at each position.
            LikeOperator::Contains => match (std::str::from_utf8(term), std::str::from_utf8(wanted)) {
                (Ok(term), Ok(wanted)) => term.contains(wanted),
                _ => false,
            },
        }
    }
}

/// The test that the terms of a text must pass.
pub(crate) struct TermFilter {
    analyzer: Analyzer,
    pub(crate) operator: LikeOperator,
    /// The term of the pattern.
    wanted: Option<Vec<u8>>,
}

impl TermFilter {
    pub(super) fn new(
        analyzer: &Analyzer,
        operator: LikeOperator,
        text: &[u8],
    ) -> Result<TermFilter, CqlError> {
        // The entries that 0.2.0 has written for such a text are not composed, so the query would miss them.
        if analyzer.composes_terms() && !std::str::from_utf8(text).is_ok_and(unicode_normalization::is_nfc) {
            return Err(CqlError::unsupported("a LIKE pattern that is not in Unicode's form NFC"));
        }
        let mut terms = analyzer.terms(text);
        let wanted = terms.next().map(|term| term.into_owned());
        // Cassandra returns the rows with any of the terms, but only from partitions that have all of them.
        if terms.next().is_some() {
            return Err(CqlError::unsupported("a LIKE pattern with several terms"));
        }
        Ok(TermFilter { analyzer: *analyzer, operator, wanted })
    }

    /// Returns true if a text has a term that matches the pattern. A pattern without a term, such as a single delimiter,
    /// matches no text.
    pub(crate) fn passes(&self, text: &[u8]) -> bool {
        self.analyzer.terms(text).any(|term| self.passes_entry(&term))
    }

    /// Returns the term of the pattern by which an index finds the texts.
    pub(crate) fn indexed_term(&self) -> Option<&[u8]> {
        self.wanted.as_deref()
    }

    /// Returns true if an index entry for `term` can belong to a text that passes the filter.
    pub(crate) fn passes_entry(&self, term: &[u8]) -> bool {
        self.indexed_term().is_some_and(|wanted| self.operator.holds(term, wanted))
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]
    use super::*;

    #[test]
    fn only_wildcards_at_the_ends_count() {
        let cases = [
            ("a%", LikeOperator::Prefix, "a"),
            ("%a", LikeOperator::Suffix, "a"),
            ("%a%b%", LikeOperator::Contains, "a%b"),
            ("a%b", LikeOperator::Matches, "a%b"),
            ("%%%", LikeOperator::Contains, "%"),
        ];
        for (pattern, operator, text) in cases {
            assert_eq!(LikeOperator::split(pattern.as_bytes()).unwrap(), (operator, text.as_bytes()));
        }
        for pattern in ["", "%", "%%"] {
            assert!(LikeOperator::split(pattern.as_bytes()).is_err());
        }
    }
}
