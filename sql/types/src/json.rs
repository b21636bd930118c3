//! JSON documents: the tree of a `jsonb` value, and the text of a `json` value.

mod parser;
mod tree;

pub use parser::{JsonText, validate_json, validate_json_escapes};
pub use tree::{Jsonb, JsonbObject, MAX_JSON_DEPTH, write_json_string};
