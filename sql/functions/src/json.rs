//! Reads, builds and changes JSON documents. The crate `sql_types` parses and prints them.
//!
//! The type `json` keeps the text as it was written. The type `jsonb` keeps only the meaning. Only `jsonb` can be
//! compared. For example, `{"a":1,"a":2}` has two keys as `json`. As `jsonb`, it is `{"a": 2}`.
//!
//! Read [`access`] first, which serves both types, then [`jsonb`]. [`builders`] turns rows into documents, and
//! [`records`] does the reverse. [`paths`] runs the language `jsonpath`.

pub(crate) mod access;
pub(crate) mod builders;
pub(crate) mod jsonb;
pub(crate) mod paths;
pub(crate) mod records;
