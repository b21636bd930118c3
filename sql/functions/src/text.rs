//! Measures, changes, matches and orders texts, with the same results on all nodes of one version.
//!
//! Texts are UTF-8, and positions count characters from 1. No function uses the locale of the machine, because an index
//! may store its result. For example, `substr('größe', 3, 2)` is `öß`, and `upper('ö')` is `Ö` everywhere.
//!
//! Read [`strings`] first, with [`characters`] for case. The others are independent of each other: [`formatting`],
//! [`like`], [`collations`], [`trigrams`] and [`hashes`].

pub(crate) mod case;
pub(crate) mod characters;
pub(crate) mod collations;
pub(crate) mod formatting;
pub(crate) mod hashes;
pub(crate) mod like;
pub(crate) mod padding;
pub(crate) mod strings;
pub(crate) mod trigrams;
