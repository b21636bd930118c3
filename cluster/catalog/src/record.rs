//! Encodes commands, the values of the durable state and some requests between nodes as MessagePack.
//!
//! Fields and variants are written with their names. So a build can read records that lack a new field with a default,
//! and a record with a missing field is an error, not a wrong value.

use core_types::DecodeError;
use serde::{Serialize, de::DeserializeOwned};

/// Maximum nesting of a record. Without a limit, a record with an unknown field could overflow the stack.
const DEPTH_MAX: usize = 32;

/// Encodes a record.
pub fn encode<T: Serialize>(value: &T) -> Vec<u8> {
    rmp_serde::to_vec_named(value).expect("all types of records can be written to memory")
}

/// Decodes a record that fills `bytes`. `what` is the name of the record in error messages.
pub fn decode<T: DeserializeOwned>(mut bytes: &[u8], what: &'static str) -> Result<T, DecodeError> {
    let mut deserializer = rmp_serde::Deserializer::new(&mut bytes);
    deserializer.set_max_depth(DEPTH_MAX);
    let value = T::deserialize(&mut deserializer).map_err(|_| DecodeError(what))?;
    if bytes.is_empty() { Ok(value) } else { Err(DecodeError(what)) }
}

#[cfg(test)]
mod tests {
    use api::Locality;

    use super::*;

    #[test]
    fn lengths_and_nesting_from_the_wire_are_bounded() {
        let valid = encode(&Locality::default());
        assert_eq!(decode(&valid, "it"), Ok(Locality::default()));
        let unknown_field = |value: &[u8]| [&[0x83, 0xa1, b'x'], value, &valid[1..]].concat();
        assert_eq!(decode(&unknown_field(&[0x91, 0]), "it"), Ok(Locality::default()));
        let nested = [vec![0x91; 1_000_000], vec![0]].concat();
        // A string, bytes, an array and a map, each with a length of 4 GiB.
        let long = [0xdb, 0xc6, 0xdd, 0xdf].map(|marker| vec![marker, 0xff, 0xff, 0xff, 0xff]);
        for value in long.iter().chain([&nested]) {
            assert!(decode::<Locality>(&unknown_field(value), "it").is_err());
        }
        assert!(decode::<Locality>(&[&valid[..], &[0]].concat(), "it").is_err());
    }
}
