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
mod collation;
mod comparison;
mod crypto;
mod dates;
mod errors;
pub mod googlesql;
mod json;
mod keywords;
mod label_paths;
mod limits;
mod multiranges;
mod networks;
mod number_patterns;
mod numbers;
mod overloads;
mod ranges;
mod regex;
mod resolve;
mod search;
mod series;
mod signature;
#[cfg(test)]
mod tests;
mod text;
mod uuids;
mod vectors;

pub use call::{Accumulator, FunctionBody, FunctionCall, ResolvedFunction};
pub use collation::Collation;
pub use comparison::{comparison_cast, comparison_type};
pub use resolve::{
    extension_of_function, extension_of_overload, function_names, is_aggregate, is_overloaded_by,
    is_set_returning, operator_symbols, parameter_lists, resolve_defined, resolve_function, resolve_operator,
    resolve_variadic,
};
pub use signature::Declared;
pub use text::collations::text_of_key_function;
pub use text::padding::{keep_padding_function, show_padding_function};
