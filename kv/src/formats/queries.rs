//! Defines the reads that the leader of a range makes for nodes without a usable replica.

use api::ScanDirection;
use bytes::Bytes;
use core_types::{DecodeError, Decoder, Encoder};

use crate::{
    error::KvError,
    formats::records::{AttemptId, MAX_KEY_BYTES},
};

const WHAT: &str = "query";
/// Size after which a page ends at the latest, in bytes.
pub(crate) const MAX_PAGE_BYTES: u32 = 256 << 10;

/// A read of one range at a snapshot. Its answer is a [`Page`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Query<'a> {
    /// Asks for the key with its value, if it exists.
    Get(&'a [u8]),
    /// Asks for the first keys with `from <= key < to`, until they have `bytes` bytes.
    Scan { direction: ScanDirection, from: &'a [u8], to: &'a [u8], bytes: u32 },
    /// Asks whether an attempt has committed. If so, the value of the only key is its timestamp.
    Decision(AttemptId),
    /// Asks whether a commit conflicts with the `Commit` in this entry, after its `checked_at`. If so, there is one key.
    Conflict(&'a [u8]),
    /// Asks for the keys that commits after this timestamp have changed. The value is empty for a deletion. If they do not
    /// fit into a page, it has a `resume` bound and no keys.
    Changes(u64),
}

impl<'a> Query<'a> {
    pub(crate) fn encode(self) -> Bytes {
        let mut out = Encoder::new();
        match self {
            Query::Get(key) => {
                out.u8(1);
                out.raw(key);
            }
            Query::Scan { direction, from, to, bytes } => {
                out.raw(&[2, u8::from(direction == ScanDirection::Backward)]);
                [from, to].iter().for_each(|bound| out.bytes(bound));
                out.u32(bytes);
            }
            Query::Decision(attempt) => {
                out.u8(3);
                attempt.encode(&mut out);
            }
            Query::Changes(after) => {
                out.u8(5);
                out.u64(after);
            }
            Query::Conflict(entry) => {
                out.u8(4);
                out.raw(entry);
            }
        }
        out.into_vec().into()
    }

    pub(crate) fn decode(query: &'a [u8]) -> Result<Query<'a>, DecodeError> {
        let reader = &mut Decoder::new(query);
        Ok(match reader.u8(WHAT)? {
            1 if reader.rest().len() <= MAX_KEY_BYTES => Query::Get(reader.rest()),
            2 => Query::Scan {
                direction: if reader.u8(WHAT)? == 0 {
                    ScanDirection::Forward
                } else {
                    ScanDirection::Backward
                },
                from: reader.bytes(WHAT)?,
                to: reader.bytes(WHAT)?,
                bytes: reader.u32(WHAT)?.min(MAX_PAGE_BYTES),
            },
            3 => Query::Decision(AttemptId::decode(reader)?),
            4 => Query::Conflict(reader.rest()),
            5 => Query::Changes(reader.u64(WHAT)?),
            _ => return Err(DecodeError(WHAT)),
        })
    }
}

/// Holds the keys and values with which a leader answers a [`Query`].
#[derive(Debug, Default, PartialEq, Eq)]
pub(crate) struct Page {
    pub(crate) keys: Vec<(Bytes, Bytes)>,
    /// The bound from which a scan must continue, if it may have further keys.
    pub(crate) resume: Option<Bytes>,
}

impl Page {
    pub(crate) fn of_value(value: Option<Bytes>) -> Page {
        Page { keys: Vec::from_iter(value.map(|value| (Bytes::new(), value))), resume: None }
    }

    /// Returns the value of the first key.
    pub(crate) fn value(self) -> Option<Bytes> {
        self.keys.into_iter().next().map(|(_, value)| value)
    }

    pub(crate) fn encode(&self) -> Bytes {
        let mut out = Encoder::new();
        out.option(self.resume.as_ref(), |out, bound| out.bytes(bound));
        out.list(&self.keys, |out, (key, value)| [key, value].iter().for_each(|bytes| out.bytes(bytes)));
        out.into_vec().into()
    }

    /// Decodes the answer to a query. An empty one says that the snapshot is too old.
    pub(crate) fn decode(content: &Bytes) -> Result<Page, KvError> {
        if content.is_empty() {
            return Err(KvError::SnapshotTooOld);
        }
        let reader = &mut Decoder::new(content);
        let bytes = |reader: &mut Decoder<'_>| reader.bytes(WHAT).map(|part| content.slice_ref(part));
        Ok(Page {
            resume: reader.option(WHAT, bytes)?,
            keys: reader.list(WHAT, |reader| Ok((bytes(reader)?, bytes(reader)?)))?,
        })
    }
}

/// Returns the bound from which a scan continues after `key`.
pub(crate) fn bound_after(direction: ScanDirection, key: &[u8]) -> Bytes {
    if direction == ScanDirection::Forward {
        [key, &[0]].concat().into()
    } else {
        Bytes::copy_from_slice(key)
    }
}
