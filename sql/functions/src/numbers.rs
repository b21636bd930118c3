//! Calculates with integers, floats and `numeric`. A result outside its type is an error, except for a shift.
//!
//! The engine has converted the arguments to the types of one overload. All integers are calculated with 64 bits, and
//! then checked against the type of the result. For example, `2147483647 + 1` fails, but succeeds if one argument is a
//! `bigint`.
//!
//! Read [`integers`] first: it is also a short example of how functions are declared. [`floats`], [`numerics`] and
//! [`random`] have the same structure.

pub(crate) mod floats;
pub(crate) mod integers;
pub(crate) mod numerics;
pub(crate) mod random;
