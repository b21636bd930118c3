//! The syntax tree.
//!
//! Except in GoogleSQL, identifiers are already folded to lower case, unless quoted, and cut to 63 bytes. Every `position` is a
//! byte offset in the text that was parsed.

mod googlesql;
mod query;
mod routine;
mod schema;
mod statement;

pub use googlesql::*;
pub use query::*;
pub use routine::*;
pub use schema::*;
pub use statement::*;
