//! Exact decimal numbers, the values of the type `numeric`.

mod arithmetic;
mod binary;
mod number;
mod powers;
mod text;

pub use number::Numeric;
