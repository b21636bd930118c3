//! The syntax tree of a `jsonpath`. A value of that type is the text that its tree prints.
//!
//! Source: the chapter "The SQL/JSON Path Language" of PostgreSQL's manual.

mod lexer;
mod parser;
mod printer;

use crate::json::Jsonb;

#[derive(Debug)]
pub struct JsonPath {
    /// `true` in the mode `strict`, which neither wraps nor unwraps arrays, and fails for missing members.
    pub is_strict: bool,
    pub expr: PathExpr,
}

#[derive(Debug)]
pub enum PathExpr {
    Literal(Jsonb),
    Variable(String),
    /// `$`
    Root,
    /// `@`
    Current,
    /// The last subscript of the innermost array.
    Last,
    Access(Box<PathExpr>, Vec<Accessor>),
    /// `+` or `-` before each of the items.
    Sign(&'static str, Box<PathExpr>),
    Arithmetic(&'static str, Box<[PathExpr; 2]>),
    /// A comparison, or `starts with`.
    Compare(&'static str, Box<[PathExpr; 2]>),
    /// `&&` or `||`.
    Logical(&'static str, Box<[PathExpr; 2]>),
    Not(Box<PathExpr>),
    Exists(Box<PathExpr>),
    IsUnknown(Box<PathExpr>),
    LikeRegex {
        operand: Box<PathExpr>,
        pattern: String,
        flags: String,
    },
}

/// Selects items from each item before it.
#[derive(Debug)]
pub enum Accessor {
    Member(String),
    /// `.*`
    AllMembers,
    /// `[*]`
    AllElements,
    /// Single subscripts, and ranges with their ends.
    Elements(Vec<(PathExpr, Option<PathExpr>)>),
    /// `.**`, with the first and the last level. [`LAST_LEVEL`] stands for `last`.
    Descendants(u32, u32),
    Filter(PathExpr),
    /// A method without arguments, by its name in lower case.
    Method(&'static str),
}

pub const LAST_LEVEL: u32 = u32::MAX;

impl PathExpr {
    /// Returns whether the result is true, false or unknown, and not a list of items.
    pub fn is_predicate(&self) -> bool {
        use PathExpr::*;
        matches!(self, Compare(..) | Logical(..) | Not(_) | Exists(_) | IsUnknown(_) | LikeRegex { .. })
    }
}
