//! Encodes and decodes the paging state, with which a client requests the next page of a result. The paging state
//! contains the position at which the previous page ended, and how many rows the limits of the query still allow.
//!
//! ```text
//! state = 2 | table u128 | left varint | left in partition varint | key bytes | 0
//!                                                                             | 1 clustering bytes
//! ```
//!
//! The first byte is the version of the format. `left` is the number of rows that LIMIT still allows, or 0 without
//! LIMIT. `left in partition` is the same for PER PARTITION LIMIT, plus one.
//!
//! The paging state is neither encrypted nor signed. A client that modifies it can only read other rows of the same
//! table, for which the client has permission anyway. The server must be able to handle arbitrary bytes.

use api::PagePosition;
use bytes::Bytes;
use core_types::{DecodeError, Decoder, Encoder};

use crate::cql_error::CqlError;

const VERSION: u8 = 2;

/// The position at which a SELECT continues, and its remaining limits.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct PagingState {
    /// `TableMetadata::uuid` of the queried table. Truncating the table does not change this id, so the paging state
    /// remains valid.
    pub(super) table: u128,
    /// Number of rows that LIMIT still allows. `None` if the query has no LIMIT.
    pub(super) left: Option<u64>,
    /// Number of rows that PER PARTITION LIMIT still allows in the partition where the query continues. `None` if the
    /// query has no such limit.
    pub(super) left_in_partition: Option<u64>,
    pub(super) page_position: PagePosition,
}

impl PagingState {
    pub(super) fn encode(&self) -> Bytes {
        let mut out = Encoder::with_capacity(64);
        out.u8(VERSION);
        out.u128(self.table);
        out.varint(self.left.unwrap_or(0));
        // Store the number plus one, because the number can be 0, and a stored 0 means that there is no limit.
        out.varint(self.left_in_partition.map_or(0, |left| left.saturating_add(1)));
        out.bytes(&self.page_position.key);
        match &self.page_position.clustering {
            None => out.u8(0),
            Some(clustering) => {
                out.u8(1);
                out.bytes(clustering);
            }
        }
        out.into_vec().into()
    }

    /// Decodes a paging state, which must belong to `table`.
    ///
    /// # Errors
    /// Fails if the bytes are invalid, or if the paging state belongs to another table.
    pub(super) fn decode(state: &[u8], table: u128) -> Result<PagingState, CqlError> {
        let invalid = |_| CqlError::Protocol("Invalid value for the paging state".to_owned());
        let position = decode(state).map_err(invalid)?;
        if position.table == table { Ok(position) } else { Err(invalid(DecodeError("paging state"))) }
    }
}

fn decode(state: &[u8]) -> Result<PagingState, DecodeError> {
    let what = "paging state";
    let mut reader = Decoder::new(state);
    if reader.u8(what)? != VERSION {
        return Err(DecodeError(what));
    }
    let table = reader.u128(what)?;
    let left = Some(reader.varint(what)?).filter(|left| *left > 0);
    let left_in_partition = reader.varint(what)?.checked_sub(1);
    let key = Bytes::copy_from_slice(reader.bytes(what)?);
    let clustering = match reader.u8(what)? {
        0 => None,
        1 => Some(Bytes::copy_from_slice(reader.bytes(what)?)),
        _ => return Err(DecodeError(what)),
    };
    reader.end(what)?;
    Ok(PagingState { table, left, left_in_partition, page_position: PagePosition { key, clustering } })
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]
    use proptest::prelude::*;

    use super::*;

    proptest! {
        #[test]
        fn an_encoded_paging_state_can_be_decoded(
            left in proptest::option::of(1u64..),
            left_in_partition in proptest::option::of(0..u64::MAX),
            key: Vec<u8>,
            clustering: Option<Vec<u8>>,
        ) {
            let page_position = PagePosition { key: key.into(), clustering: clustering.map(Bytes::from) };
            let paging_state = PagingState { table: 7, left, left_in_partition, page_position };
            let state = paging_state.encode();
            prop_assert_eq!(PagingState::decode(&state, 7), Ok(paging_state));
            prop_assert!(PagingState::decode(&state, 8).is_err());
            for len in 0..state.len() {
                prop_assert!(PagingState::decode(&state[..len], 7).is_err());
            }
        }

        #[test]
        fn arbitrary_bytes_never_panic(state: Vec<u8>) {
            let _ = PagingState::decode(&state, 0);
        }
    }
}
