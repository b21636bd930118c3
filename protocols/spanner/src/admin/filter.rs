//! Evaluates the filter of a list: terms of the form `field:text`, all of which must hold. Case does not matter.
//!
//! A term may be in parentheses, and `AND` may stand between terms.

use crate::failure::{Failure, Outcome};

/// Maximum size of a filter, in bytes.
const MAX_BYTES: usize = 1 << 10;

/// The fields that an item must have, each with the text that it must contain.
pub(super) struct Filter(Vec<(String, String)>);

impl Filter {
    /// Parses a filter that names only the `fields`. A field that ends with a dot stands for all that begin with it.
    pub(super) fn parse(filter: &str, fields: &[&str]) -> Outcome<Self> {
        if filter.len() > MAX_BYTES {
            return Err(Failure::unsupported("a filter of more than 1 KiB"));
        }
        let term = |term: &str| {
            let term = term.strip_prefix('(').and_then(|term| term.strip_suffix(')')).unwrap_or(term);
            let (field, text) = term.split_once(':').filter(|_| !term.contains(['"', '\'', '(', ')']))?;
            let is_known = fields
                .iter()
                .any(|known| *known == field || (known.ends_with('.') && field.starts_with(known)));
            is_known.then(|| (field.to_owned(), if text == "*" { "" } else { text }.to_owned()))
        };
        let terms: Option<_> =
            filter.to_lowercase().split_whitespace().filter(|word| *word != "and").map(term).collect();
        terms.map(Self).ok_or_else(|| {
            Failure::unsupported(&format!("a filter with other terms than field:text for {fields:?}"))
        })
    }

    /// Returns whether all terms hold for an item. `value_of` returns a field of it.
    pub(super) fn admits<'a>(&self, value_of: impl Fn(&str) -> Option<&'a String>) -> bool {
        self.0
            .iter()
            .all(|(field, text)| value_of(field).is_some_and(|value| value.to_lowercase().contains(text)))
    }
}
