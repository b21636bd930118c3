//! Reads and writes the fields of messages: numbers in big-endian order, strings that end with a zero byte, and values
//! after their length.

use bytes::BufMut;
use sql_types::decode_utf8;

use crate::failure::Failure;

/// Reads the body of a message. A field that exceeds the body is a fatal error.
pub(crate) struct Reader<'a>(pub(crate) &'a [u8]);

impl<'a> Reader<'a> {
    pub(crate) fn bytes(&mut self, length: usize) -> Result<&'a [u8], Failure> {
        self.0.split_off(..length).ok_or_else(too_short)
    }

    pub(crate) fn array<const N: usize>(&mut self) -> Result<[u8; N], Failure> {
        let (first, rest) = self.0.split_first_chunk().ok_or_else(too_short)?;
        self.0 = rest;
        Ok(*first)
    }

    pub(crate) fn u16(&mut self) -> Result<u16, Failure> {
        self.array().map(u16::from_be_bytes)
    }

    pub(crate) fn i32(&mut self) -> Result<i32, Failure> {
        self.array().map(i32::from_be_bytes)
    }

    pub(crate) fn string(&mut self) -> Result<&'a str, Failure> {
        let length = self.0.iter().position(|byte| *byte == 0);
        let length = length.ok_or_else(|| Failure::violation("invalid string in message"))?;
        Ok(decode_utf8(&self.bytes(length + 1)?[..length])?)
    }

    /// Reads a length and as many bytes. The length -1 means NULL.
    pub(crate) fn value(&mut self) -> Result<Option<&'a [u8]>, Failure> {
        match self.i32()? {
            -1 => Ok(None),
            length => self.bytes(usize::try_from(length).map_err(|_| too_short())?).map(Some),
        }
    }

    /// Reads a count and as many elements. The list grows only with the elements that are present.
    pub(crate) fn list<T>(
        &mut self,
        mut element: impl FnMut(&mut Reader<'a>) -> Result<T, Failure>,
    ) -> Result<Vec<T>, Failure> {
        (0..self.u16()?).map(|_| element(self)).collect()
    }

    pub(crate) fn rest(&mut self) -> &'a [u8] {
        std::mem::take(&mut self.0)
    }

    pub(crate) fn finish(self) -> Result<(), Failure> {
        if self.0.is_empty() { Ok(()) } else { Err(Failure::violation("invalid message format")) }
    }
}

fn too_short() -> Failure {
    Failure::violation("insufficient data left in message")
}

/// Appends a message, whose body `write_body` appends.
pub(crate) fn put_message<R>(out: &mut Vec<u8>, tag: u8, write_body: impl FnOnce(&mut Vec<u8>) -> R) -> R {
    out.push(tag);
    put_with_length(out, 4, write_body)
}

/// Appends a length, and the value that `write_value` appends.
pub(crate) fn put_value(out: &mut Vec<u8>, write_value: impl FnOnce(&mut Vec<u8>)) {
    put_with_length(out, 0, write_value);
}

fn put_with_length<R>(out: &mut Vec<u8>, own_bytes: usize, write: impl FnOnce(&mut Vec<u8>) -> R) -> R {
    out.put_u32(0);
    let start = out.len();
    let result = write(out);
    let length = (out.len() - start + own_bytes) as u32;
    out[start - 4..start].copy_from_slice(&length.to_be_bytes());
    result
}

/// Appends a string. Zero bytes in it are left out, because the client would take them for its end.
pub(crate) fn put_string(out: &mut Vec<u8>, text: &str) {
    text.split('\0').for_each(|part| out.put_slice(part.as_bytes()));
    out.push(0);
}
