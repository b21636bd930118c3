//! Encodes and decodes Holdfast's own binary formats: little-endian integers, and lengths as LEB128 varints.
//!
//! [`Decoder`] returns slices of the input and never allocates memory. A corrupt length that reaches beyond the end of
//! the input is therefore a [`DecodeError`], and cannot exhaust the memory.

use std::fmt;

/// Error: the input does not have the expected format.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct DecodeError(
    /// Name of the field that could not be decoded.
    pub &'static str,
);

impl fmt::Display for DecodeError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "malformed {}", self.0)
    }
}

impl std::error::Error for DecodeError {}

/// Appends a LEB128 varint, which [`Decoder::varint`] reads.
#[inline]
pub fn put_varint(out: &mut Vec<u8>, mut value: u64) {
    while value >= 0x80 {
        out.push(value as u8 | 0x80);
        value >>= 7;
    }
    out.push(value as u8);
}

/// Reads values one after the other from a byte slice.
#[derive(Clone, Copy)]
pub struct Decoder<'a> {
    rest: &'a [u8],
}

impl<'a> Decoder<'a> {
    /// Creates a decoder that reads from the start of `bytes`.
    pub fn new(bytes: &'a [u8]) -> Decoder<'a> {
        Decoder { rest: bytes }
    }

    /// Returns the bytes that have not been read yet.
    pub fn rest(&self) -> &'a [u8] {
        self.rest
    }

    /// Returns whether all bytes have been read.
    pub fn is_empty(&self) -> bool {
        self.rest.is_empty()
    }

    /// Reads the next `len` bytes. If the input is too short, the error contains `what`, the name of the field. The
    /// other methods of the decoder use `what` in the same way.
    #[inline]
    pub fn take(&mut self, len: usize, what: &'static str) -> Result<&'a [u8], DecodeError> {
        let (head, rest) = self.rest.split_at_checked(len).ok_or(DecodeError(what))?;
        self.rest = rest;
        Ok(head)
    }

    #[inline]
    fn array<const N: usize>(&mut self, what: &'static str) -> Result<[u8; N], DecodeError> {
        let (head, rest) = self.rest.split_first_chunk::<N>().ok_or(DecodeError(what))?;
        self.rest = rest;
        Ok(*head)
    }

    /// Reads one byte.
    #[inline]
    pub fn u8(&mut self, what: &'static str) -> Result<u8, DecodeError> {
        Ok(self.array::<1>(what)?[0])
    }

    /// Reads a little-endian u32.
    #[inline]
    pub fn u32(&mut self, what: &'static str) -> Result<u32, DecodeError> {
        Ok(u32::from_le_bytes(self.array(what)?))
    }

    /// Reads a little-endian u64.
    #[inline]
    pub fn u64(&mut self, what: &'static str) -> Result<u64, DecodeError> {
        Ok(u64::from_le_bytes(self.array(what)?))
    }

    /// Reads a little-endian u128.
    pub fn u128(&mut self, what: &'static str) -> Result<u128, DecodeError> {
        Ok(u128::from_le_bytes(self.array(what)?))
    }

    /// Reads a little-endian i64.
    pub fn i64(&mut self, what: &'static str) -> Result<i64, DecodeError> {
        Ok(i64::from_le_bytes(self.array(what)?))
    }

    /// Reads a LEB128 varint of at most 10 bytes.
    #[inline]
    pub fn varint(&mut self, what: &'static str) -> Result<u64, DecodeError> {
        let mut value = 0u64;
        for shift in (0..64).step_by(7) {
            let byte = self.u8(what)?;
            let bits = u64::from(byte & 0x7f);
            if shift == 63 && bits > 1 {
                return Err(DecodeError(what));
            }
            value |= bits << shift;
            if byte & 0x80 == 0 {
                return Ok(value);
            }
        }
        Err(DecodeError(what))
    }

    /// Reads a varint length and that many bytes.
    #[inline]
    pub fn bytes(&mut self, what: &'static str) -> Result<&'a [u8], DecodeError> {
        let len = self.varint(what)?;
        self.take(usize::try_from(len).map_err(|_| DecodeError(what))?, what)
    }

    /// Reads a varint length and that many bytes of UTF-8.
    pub fn str(&mut self, what: &'static str) -> Result<&'a str, DecodeError> {
        std::str::from_utf8(self.bytes(what)?).map_err(|_| DecodeError(what))
    }

    /// Reads the number of elements that follow. Each element takes at least one byte, so a count larger than the rest
    /// of the input is an error.
    pub fn count(&mut self, what: &'static str) -> Result<usize, DecodeError> {
        let count = usize::try_from(self.varint(what)?).map_err(|_| DecodeError(what))?;
        if count > self.rest.len() { Err(DecodeError(what)) } else { Ok(count) }
    }

    /// Reads the number of elements that follow, and each element with `read`. Reserves memory for at most 64 elements,
    /// because a corrupt count may be much too large. An element takes many times more memory than its shortest
    /// encoding.
    pub fn list<T>(
        &mut self,
        what: &'static str,
        mut read: impl FnMut(&mut Decoder<'a>) -> Result<T, DecodeError>,
    ) -> Result<Vec<T>, DecodeError> {
        let count = self.count(what)?;
        let mut list = Vec::with_capacity(count.min(64));
        for _ in 0..count {
            list.push(read(self)?);
        }
        Ok(list)
    }

    /// Reads a byte that says whether a value follows, and the value with `read`.
    pub fn option<T>(
        &mut self,
        what: &'static str,
        read: impl FnOnce(&mut Decoder<'a>) -> Result<T, DecodeError>,
    ) -> Result<Option<T>, DecodeError> {
        match self.u8(what)? {
            0 => Ok(None),
            1 => read(self).map(Some),
            _ => Err(DecodeError(what)),
        }
    }

    /// Fails if some bytes have not been read.
    pub fn end(&self, what: &'static str) -> Result<(), DecodeError> {
        if self.rest.is_empty() { Ok(()) } else { Err(DecodeError(what)) }
    }
}

/// Appends values to a byte buffer, in the format that [`Decoder`] reads.
#[derive(Default)]
pub struct Encoder {
    bytes: Vec<u8>,
}

impl Encoder {
    /// Creates an empty encoder.
    pub fn new() -> Encoder {
        Encoder::default()
    }

    /// Creates an empty encoder with memory for `capacity` bytes.
    pub fn with_capacity(capacity: usize) -> Encoder {
        Encoder { bytes: Vec::with_capacity(capacity) }
    }

    /// Returns the encoded bytes.
    pub fn into_vec(self) -> Vec<u8> {
        self.bytes
    }

    /// Returns the number of bytes written so far.
    #[allow(clippy::len_without_is_empty, reason = "nobody asks whether an encoder is empty")]
    pub fn len(&self) -> usize {
        self.bytes.len()
    }

    /// Appends `bytes` without a length.
    pub fn raw(&mut self, bytes: &[u8]) {
        self.bytes.extend_from_slice(bytes);
    }

    /// Appends one byte.
    pub fn u8(&mut self, value: u8) {
        self.bytes.push(value);
    }

    /// Appends a little-endian u32.
    pub fn u32(&mut self, value: u32) {
        self.raw(&value.to_le_bytes());
    }

    /// Appends a little-endian u64.
    pub fn u64(&mut self, value: u64) {
        self.raw(&value.to_le_bytes());
    }

    /// Appends a little-endian u128.
    pub fn u128(&mut self, value: u128) {
        self.raw(&value.to_le_bytes());
    }

    /// Appends a little-endian i64.
    pub fn i64(&mut self, value: i64) {
        self.raw(&value.to_le_bytes());
    }

    /// Appends a LEB128 varint.
    pub fn varint(&mut self, value: u64) {
        put_varint(&mut self.bytes, value);
    }

    /// Appends a varint length and the bytes.
    pub fn bytes(&mut self, bytes: &[u8]) {
        self.varint(bytes.len() as u64);
        self.raw(bytes);
    }

    /// Appends a varint length and the text as UTF-8.
    pub fn str(&mut self, text: &str) {
        self.bytes(text.as_bytes());
    }

    /// Appends the number of elements, and each element with `write`.
    pub fn list<T>(&mut self, list: &[T], mut write: impl FnMut(&mut Encoder, &T)) {
        self.varint(list.len() as u64);
        for element in list {
            write(self, element);
        }
    }

    /// Appends a byte that says whether a value follows, and the value with `write`.
    pub fn option<T>(&mut self, value: Option<&T>, write: impl FnOnce(&mut Encoder, &T)) {
        self.u8(u8::from(value.is_some()));
        if let Some(value) = value {
            write(self, value);
        }
    }

    /// Appends the bytes that `write` writes, preceded by their length as a varint. Returns the length.
    ///
    /// The length is known only after `write` has returned, so the bytes are then moved to make room for the varint.
    /// Moving them is cheaper than writing them to a separate buffer first.
    pub fn nested(&mut self, write: impl FnOnce(&mut Encoder)) -> usize {
        let start = self.bytes.len();
        write(self);
        let end = self.bytes.len();
        self.varint((end - start) as u64);
        let prefix = self.bytes.len() - end;
        self.bytes[start..].rotate_right(prefix);
        end - start
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    proptest! {
        #[test]
        fn varints_round_trip(value: u64) {
            let mut encoder = Encoder::new();
            encoder.varint(value);
            let bytes = encoder.into_vec();
            let mut reader = Decoder::new(&bytes);
            prop_assert_eq!(reader.varint("v"), Ok(value));
            prop_assert!(reader.is_empty());
        }

        #[test]
        fn nested_writes_the_same_as_bytes(before: Vec<u8>, bytes in proptest::collection::vec(any::<u8>(), 0..300)) {
            let (mut nested, mut plain) = (Encoder::new(), Encoder::new());
            nested.raw(&before);
            prop_assert_eq!(nested.nested(|out| out.raw(&bytes)), bytes.len());
            plain.raw(&before);
            plain.bytes(&bytes);
            prop_assert_eq!(nested.into_vec(), plain.into_vec());
        }

        #[test]
        fn arbitrary_bytes_never_panic(bytes: Vec<u8>) {
            let mut reader = Decoder::new(&bytes);
            while let Ok(slice) = reader.bytes("b") {
                prop_assert!(slice.len() <= bytes.len());
                if reader.is_empty() { break; }
            }
            let _ = Decoder::new(&bytes).count("c");
        }
    }
}
