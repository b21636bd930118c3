//! Defines the options of storage-attached indexes: which texts are equal, and which vectors are similar.

use std::collections::BTreeMap;

use core_types::vectors::{cosine, dot_product, squared_distance};
use unicode_normalization::{UnicodeNormalization, char::is_combining_mark};

use crate::cql_error::CqlError;

/// Options that change how texts are compared.
pub(crate) const TEXT_OPTIONS: [&str; 3] = ["ascii", "case_sensitive", "normalize"];
/// Options for vectors. Only the last one has an effect, because the search is exact.
pub(crate) const VECTOR_OPTIONS: [&str; 4] =
    ["construction_beam_width", "maximum_node_connections", "optimize_for", "similarity_function"];

/// Pairs of a character and its ASCII replacement, for characters that removing accents does not convert.
const REPLACEMENTS: &str = "ßss ẞSS æae ÆAE œoe ŒOE øo ØO đd ĐD ðd ÐD þth ÞTH łl ŁL ħh ĦH ıi ŧt ŦT ŋn ŊN \
                            ‘' ’' ‚' “\" ”\" „\" «\" »\" ‐- –- —-";

/// The conversions that an index applies to texts before comparing them: lower case, normalization, ASCII.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct TextFolding {
    ignores_case: bool,
    normalizes: bool,
    is_ascii: bool,
}

impl TextFolding {
    /// Reads the options of an index. Returns `None` if they leave texts as they are.
    pub(crate) fn read(options: &BTreeMap<String, String>) -> Result<Option<TextFolding>, CqlError> {
        let flag = |name: &str, default: bool| match options.get(name) {
            None => Ok(default),
            Some(value) => value.to_ascii_lowercase().parse().map_err(|_| {
                CqlError::Invalid(format!("Illegal value for boolean option '{name}': {value}"))
            }),
        };
        let (ignores_case, normalizes, is_ascii) =
            (!flag("case_sensitive", true)?, flag("normalize", false)?, flag("ascii", false)?);
        Ok((ignores_case || normalizes || is_ascii).then_some(TextFolding {
            ignores_case,
            normalizes,
            is_ascii,
        }))
    }

    /// Folds a text into its index term.
    /// Index entries store the result on disk, so the folding must not change.
    pub(crate) fn apply(self, text: &[u8]) -> Vec<u8> {
        let text = String::from_utf8_lossy(text);
        let text = if self.ignores_case { text.to_lowercase() } else { text.into_owned() };
        let text = if self.normalizes { text.nfc().collect() } else { text };
        if !self.is_ascii || text.is_ascii() {
            return text.into_bytes();
        }
        String::from_iter(text.chars().map(without_accent)).into_bytes()
    }
}

/// Returns the ASCII characters that a character stands for, or else the character itself.
fn without_accent(character: char) -> String {
    if let Some(replacement) = REPLACEMENTS.split(' ').find_map(|pair| pair.strip_prefix(character)) {
        return replacement.to_owned();
    }
    let base = String::from_iter(character.nfkd().filter(|part| !is_combining_mark(*part)));
    if base.is_ascii() && !base.trim().is_empty() { base } else { character.into() }
}

/// A measure for the similarity of two vectors. The result is higher for more similar vectors.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Similarity {
    Cosine,
    DotProduct,
    Euclidean,
}

impl Similarity {
    pub(crate) fn named(name: &str) -> Option<Similarity> {
        match name.to_ascii_lowercase().as_str() {
            "cosine" => Some(Similarity::Cosine),
            "dot_product" => Some(Similarity::DotProduct),
            "euclidean" => Some(Similarity::Euclidean),
            _ => None,
        }
    }

    /// Reads the options of an index on vectors.
    pub(crate) fn read(options: &BTreeMap<String, String>) -> Result<Similarity, CqlError> {
        let name = options.get("similarity_function").map_or("cosine", String::as_str);
        Similarity::named(name).ok_or_else(|| {
            CqlError::Invalid(format!(
                "Similarity function {} was not recognized for index. Valid values are: EUCLIDEAN, DOT_PRODUCT, COSINE",
                name.to_ascii_uppercase()
            ))
        })
    }

    /// Returns whether the measure is defined for a vector. A vector of zeros has no cosine.
    pub(crate) fn accepts(self, vector: &[f32]) -> bool {
        self != Similarity::Cosine || dot_product(vector, vector) != 0.0
    }

    /// Fails unless an index with this measure can rank a vector, or search for it.
    pub(crate) fn check(self, vector: &[f32]) -> Result<(), &'static str> {
        if !vector.iter().all(|element| element.is_finite()) {
            Err("A vector with an element that is not finite cannot be indexed or queried")
        } else if !self.accepts(vector) {
            Err("Zero and near-zero vectors cannot be indexed or queried with cosine similarity")
        } else {
            Ok(())
        }
    }

    pub(crate) fn of(self, left: &[f32], right: &[f32]) -> f32 {
        match self {
            Similarity::Cosine => (1.0 + cosine(left, right) as f32) / 2.0,
            Similarity::DotProduct => (1.0 + dot_product(left, right)) / 2.0,
            Similarity::Euclidean => 1.0 / (1.0 + squared_distance(left, right)),
        }
    }
}

/// Decodes a value of the type `vector<float, n>`.
pub(crate) fn floats(vector: &[u8]) -> Vec<f32> {
    let (elements, _) = vector.as_chunks::<4>();
    elements.iter().map(|element| f32::from_be_bytes(*element)).collect()
}
