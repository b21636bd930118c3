//! Translates messages between Protocol Buffers and [their JSON](https://protobuf.dev/programming-guides/json/).
//!
//! Enumeration values are names, integers of 64 bits are strings, and bytes are Base64. The input may have the names of
//! the .proto files or those in lowerCamelCase, and numbers in place of strings. Neither direction builds a tree of values.

mod descriptors;
mod input;
mod output;
#[cfg(test)]
mod tests;
mod well_known;

use std::fmt;

pub use self::descriptors::{Described, FieldType, JsonStyle, Kind, MessageType, type_of};

/// Error of a message that cannot be translated. Its text is meant for the client.
#[derive(Debug)]
pub struct JsonError(serde_json::Error);

impl fmt::Display for JsonError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.fmt(f)
    }
}
