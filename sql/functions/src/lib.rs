//! The built-in functions, operators and aggregates of SQL, as PostgreSQL 15 has them.
//!
//! The engine resolves a name and the types of its arguments to a [`ResolvedFunction`] once, and then calls
//! its body for each row. Each module declares its own overloads in a function `declare`.

mod aggregates;
mod arrays;
mod binary;
mod bits;
mod call;
mod caseless;
mod characters;
mod collations;
mod comparison;
mod crypto;
mod date_builders;
mod date_fields;
mod date_parsing;
mod date_patterns;
mod date_units;
mod datetimes;
mod errors;
mod floats;
mod formatting;
pub mod googlesql;
mod integers;
mod json_access;
mod json_builders;
mod json_paths;
mod json_records;
mod jsonb;
mod keywords;
mod like;
mod limits;
mod multiranges;
mod networks;
mod number_patterns;
mod numerics;
mod ordered_sets;
mod overloads;
mod random;
mod ranges;
mod regex_automaton;
mod regex_groups;
mod regex_matcher;
mod regex_program;
mod regex_set;
mod regex_syntax;
mod regexes;
mod regression;
mod resolve;
mod search;
mod series;
mod signature;
mod statistics;
mod strings;
#[cfg(test)]
mod tests;
mod text_hashes;
mod trigrams;
mod uuids;
mod zoned_times;

pub use call::{Accumulator, FunctionBody, FunctionCall, ResolvedFunction};
pub use collations::{Collation, text_of_key_function};
pub use comparison::{comparison_cast, comparison_type};
pub use resolve::{
    extension_of_function, extension_of_overload, function_names, is_aggregate, is_set_returning,
    operator_symbols, overloading_extension, parameter_lists, resolve_defined, resolve_function,
    resolve_operator, resolve_variadic,
};
pub use signature::Declared;
