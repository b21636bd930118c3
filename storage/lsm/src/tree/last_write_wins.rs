//! [`LastWriteWins`] merges values that are single cells. Tables do not use it, because their values are whole rows.
//! Tests, benchmarks and fuzzers do.

use std::borrow::Cow;

use bytes::Bytes;
use core_types::{Cell, DecodeError, Decoder, Encoder};

use super::{
    GcHorizon,
    merge_operator::{Lifetime, MergeOperator},
};

/// Merge operator for values that are one [`Cell`] each (see [`encode_cell`]). The cell with the later timestamp wins;
/// [`Cell::supersedes`] also decides ties. Tombstones and cells with a time to live follow the same rule. So an expired
/// cell keeps hiding older cells until it may be purged.
#[derive(Clone, Copy, Debug, Default)]
pub struct LastWriteWins {
    /// Length of the prefix for prefix filters; 0 for none. Shorter keys have no prefix.
    pub prefix_bytes: usize,
}

impl MergeOperator for LastWriteWins {
    fn merge(&self, older: &[u8], newer: &[u8]) -> Result<Vec<u8>, DecodeError> {
        let winner = if decode_cell(newer)?.supersedes(&decode_cell(older)?) { newer } else { older };
        Ok(winner.to_vec())
    }

    fn apply_deletion<'v>(
        &self,
        value: &'v [u8],
        deleted_at: i64,
    ) -> Result<Option<Cow<'v, [u8]>>, DecodeError> {
        Ok((self.min_timestamp(value)? > deleted_at).then_some(Cow::Borrowed(value)))
    }

    fn min_timestamp(&self, value: &[u8]) -> Result<i64, DecodeError> {
        let (head, _) = split_cell(value)?;
        Ok(head.timestamp)
    }

    fn purge<'v>(
        &self,
        value: &'v [u8],
        gc_horizon: GcHorizon,
    ) -> Result<Option<Cow<'v, [u8]>>, DecodeError> {
        let cell = decode_cell(value)?;
        let is_purgeable = !cell.is_live(gc_horizon.now_seconds)
            && gc_horizon.allows(cell.timestamp, cell.expires_at_seconds);
        Ok((!is_purgeable).then_some(Cow::Borrowed(value)))
    }

    fn lifetime(&self, value: &[u8]) -> Result<Lifetime, DecodeError> {
        let (head, _) = split_cell(value)?;
        Ok(Lifetime::of(&head.as_view()))
    }

    fn filter_prefix<'k>(&self, key: &'k [u8]) -> Option<&'k [u8]> {
        (self.prefix_bytes > 0).then(|| key.get(..self.prefix_bytes)).flatten()
    }
}

const TOMBSTONE: u8 = 1;
const EXPIRING: u8 = 2;

/// Encodes a cell as a value of a [`LastWriteWins`] tree:
///
/// ```text
/// flags u8 (1 tombstone, 2 expires) | timestamp i64 | if it expires: ttl u32, expires at u32
///     | the value, to the end; nothing for a tombstone
/// ```
pub fn encode_cell(cell: &Cell) -> Bytes {
    let expiring = cell.ttl_seconds != 0 || cell.expires_at_seconds != 0;
    let value = cell.value.as_deref();
    let mut out = Encoder::with_capacity(17 + value.map_or(0, <[u8]>::len));
    out.u8(if value.is_none() { TOMBSTONE } else { 0 } | if expiring { EXPIRING } else { 0 });
    out.raw(&cell.timestamp.to_le_bytes());
    if expiring {
        out.u32(cell.ttl_seconds);
        out.u32(cell.expires_at_seconds);
    }
    out.raw(value.unwrap_or_default());
    out.into_vec().into()
}

/// Decodes a value that [`encode_cell`] has encoded.
pub fn decode_cell(value: &[u8]) -> Result<Cell, DecodeError> {
    let (mut cell, rest) = split_cell(value)?;
    if let Some(value) = &mut cell.value {
        *value = Bytes::copy_from_slice(rest);
    }
    Ok(cell)
}

/// Decodes a cell without copying its value. The returned cell has an empty value, and the second result is the real
/// value.
fn split_cell(value: &[u8]) -> Result<(Cell, &[u8]), DecodeError> {
    let mut reader = Decoder::new(value);
    let flags = reader.u8("cell flags")?;
    let timestamp = reader.i64("cell timestamp")?;
    let mut ttl_seconds = 0;
    let mut expires_at_seconds = 0;
    if flags & EXPIRING != 0 {
        (ttl_seconds, expires_at_seconds) = (reader.u32("cell ttl")?, reader.u32("cell expiry")?);
    }
    if flags > (TOMBSTONE | EXPIRING) || flags & TOMBSTONE != 0 && !reader.is_empty() {
        return Err(DecodeError("cell flags"));
    }
    let value = (flags & TOMBSTONE == 0).then(Bytes::new);
    Ok((Cell { timestamp, ttl_seconds, expires_at_seconds, value }, reader.rest()))
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]

    use proptest::prelude::*;

    use super::*;

    proptest! {
        #[test]
        fn a_cell_survives_encoding(
            timestamp: i64,
            times: Option<(u32, u32)>,
            value in prop::option::of(prop::collection::vec(any::<u8>(), 0..9)),
        ) {
            let (ttl_seconds, expires_at_seconds) = times.unwrap_or_default();
            let cell = Cell { timestamp, ttl_seconds, expires_at_seconds, value: value.map(Bytes::from) };
            prop_assert_eq!(decode_cell(&encode_cell(&cell)).unwrap(), cell);
        }

        #[test]
        fn arbitrary_bytes_do_not_cause_a_panic(bytes: Vec<u8>) {
            let _ = decode_cell(&bytes);
        }
    }
}
