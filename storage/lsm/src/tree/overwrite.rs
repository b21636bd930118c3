//! [`Overwrite`]: the merge operator that keeps only the newest value of a key. This operator is for trees whose
//! changes are applied in order and have no timestamps, such as the trees of state machines.

use std::borrow::Cow;

use bytes::{Buf, Bytes};
use core_types::DecodeError;

use super::{
    GcHorizon,
    merge_operator::{Lifetime, MergeOperator},
};

/// Merge operator that keeps only the newest value of a key. A value is stored as `1 | bytes`, and a tombstone as `0`
/// (see [`encode_overwrite`]). Range deletions are rejected, because they need timestamps.
#[derive(Clone, Copy, Debug, Default)]
pub struct Overwrite;

const TOMBSTONE: u8 = 0;
const VALUE: u8 = 1;

/// Encodes a value of an [`Overwrite`] tree. `None` deletes the key.
pub fn encode_overwrite(value: Option<&[u8]>) -> Bytes {
    match value {
        None => Bytes::from_static(&[TOMBSTONE]),
        Some(value) => [&[VALUE], value].concat().into(),
    }
}

/// Decodes a value that [`encode_overwrite`] has encoded. The result shares the memory of `value`.
pub fn decode_overwrite(mut value: Bytes) -> Result<Option<Bytes>, DecodeError> {
    let is_value = is_value(&value)?;
    value.advance(1);
    Ok(is_value.then_some(value))
}

/// Returns true for a value, and false for a tombstone.
fn is_value(value: &[u8]) -> Result<bool, DecodeError> {
    match value {
        [TOMBSTONE] => Ok(false),
        [VALUE, ..] => Ok(true),
        _ => Err(DecodeError("flag of a value")),
    }
}

impl MergeOperator for Overwrite {
    fn merge(&self, older: &[u8], newer: &[u8]) -> Result<Vec<u8>, DecodeError> {
        is_value(older)?;
        is_value(newer)?;
        Ok(newer.to_vec())
    }

    fn apply_deletion<'v>(
        &self,
        value: &'v [u8],
        _deleted_at: i64,
    ) -> Result<Option<Cow<'v, [u8]>>, DecodeError> {
        is_value(value)?;
        Ok(Some(Cow::Borrowed(value)))
    }

    /// Returns 0 for all values, because they have no timestamps.
    fn min_timestamp(&self, value: &[u8]) -> Result<i64, DecodeError> {
        is_value(value)?;
        Ok(0)
    }

    fn purge<'v>(
        &self,
        value: &'v [u8],
        gc_horizon: GcHorizon,
    ) -> Result<Option<Cow<'v, [u8]>>, DecodeError> {
        let is_purgeable = !is_value(value)? && gc_horizon.allows(0, 0);
        Ok((!is_purgeable).then_some(Cow::Borrowed(value)))
    }

    fn lifetime(&self, value: &[u8]) -> Result<Lifetime, DecodeError> {
        let is_tombstone = !is_value(value)?;
        Ok(Lifetime { max_timestamp: 0, expires_at: is_tombstone.then_some(0), is_tombstone })
    }

    fn newest_replaces_all(&self) -> bool {
        true
    }
}
