//! The values of text search: `tsvector`, `tsquery` and `regconfig`.
//!
//! A datum holds a vector or a query in PostgreSQL's binary format, which is thus on disk.

mod config;
mod lexemes;
mod query;
mod query_text;
mod vector;

pub use config::SearchConfig;
pub use lexemes::MAX_LEXEME_BYTES;
pub use query::{MAX_DISTANCE, QueryItem, SearchOperand, SearchQuery};
pub use vector::{Lexeme, MAX_POSITION, Occurrence, SearchVector, weight_of_letter};
