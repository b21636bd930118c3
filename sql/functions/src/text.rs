//! Groups the modules for text.

pub(crate) mod characters;
pub(crate) mod collations;
pub(crate) mod formatting;
pub(crate) mod hashes;
pub(crate) mod like;
pub(crate) mod strings;
pub(crate) mod trigrams;
