//! Declares the Protocol Buffers messages, with the names and numbers of Google's `.proto` files.
//!
//! Fields that Holdfast ignores are left out, and so are the lists that `wire` reads lazily. An enumeration is a number. The
//! alternatives of a oneof are optional fields, and a message that is decoded later is its bytes.

mod admin;
mod common;
mod data;

pub(crate) use self::{admin::*, common::*, data::*};
