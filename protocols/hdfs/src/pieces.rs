//! Reads a range of a file in pieces that the checksums of HDFS can cover, and computes the checksum of a block.

use std::ops::Range;

use api::ContentReader;
use bytes::Bytes;
use core_types::{Error, MemoryReservation};
use crc_fast::CrcAlgorithm;
use md5::{Digest, Md5};

use crate::{
    packet::{self, CHECKED_BYTES, READ_CHECKED_BYTES},
    server::Caller,
};

/// Reads a range of a content. Each piece but the last has a multiple of [`READ_CHECKED_BYTES`] bytes.
pub(crate) struct Pieces<'a> {
    caller: &'a Caller,
    content: u128,
    /// The bytes that the reader has not returned yet.
    rest: Range<u64>,
    reader: Option<(Box<dyn ContentReader>, MemoryReservation)>,
    /// Fewer than [`READ_CHECKED_BYTES`] bytes that belong to the next piece.
    carried: Vec<u8>,
}

impl<'a> Pieces<'a> {
    pub(crate) fn new(caller: &'a Caller, content: u128, range: Range<u64>) -> Pieces<'a> {
        Pieces { caller, content, rest: range, reader: None, carried: Vec::new() }
    }

    /// Gives the memory back until the next piece is read.
    pub(crate) fn pause(&mut self) {
        self.reader = None;
    }

    /// Returns the next piece in two parts. It is empty at the end of the range.
    pub(crate) async fn next(&mut self) -> Result<(Vec<u8>, Bytes), Error> {
        while !self.rest.is_empty() {
            let (reader, _) = match &mut self.reader {
                Some(reader) => reader,
                unopened => {
                    let memory = self.caller.reserve_transfer().await?;
                    unopened.insert((self.caller.files.read(self.content, self.rest.clone()), memory))
                }
            };
            let mut bytes =
                reader.next().await?.ok_or_else(|| Error::corrupt("a file is shorter than its size"))?;
            self.rest.start += bytes.len() as u64;
            let total = self.carried.len() + bytes.len();
            let kept = if self.rest.is_empty() { 0 } else { total % READ_CHECKED_BYTES };
            if kept < total {
                let next = bytes.split_off(bytes.len() - kept).to_vec();
                return Ok((std::mem::replace(&mut self.carried, next), bytes));
            }
            self.carried.extend(bytes);
        }
        Ok(Default::default())
    }

    /// Returns the MD5 hash of the CRC-32C of each [`CHECKED_BYTES`] bytes.
    pub(crate) async fn md5_of_crcs(self) -> Result<Vec<u8>, Error> {
        let mut md5 = Md5::new();
        self.for_each(|piece| {
            piece.chunks(CHECKED_BYTES).for_each(|checked| md5.update(packet::crc32c(checked)))
        })
        .await?;
        Ok(md5.finalize().to_vec())
    }

    /// Returns the CRC-32C of all bytes, big-endian.
    pub(crate) async fn composite_crc(self) -> Result<Vec<u8>, Error> {
        let mut crc = crc_fast::Digest::new(CrcAlgorithm::Crc32Iscsi);
        self.for_each(|piece| crc.update(piece)).await?;
        Ok((crc.finalize() as u32).to_be_bytes().to_vec())
    }

    async fn for_each(mut self, mut add: impl FnMut(&[u8])) -> Result<(), Error> {
        loop {
            let (mut piece, rest) = self.next().await?;
            piece.extend_from_slice(&rest);
            if piece.is_empty() {
                return Ok(());
            }
            add(&piece);
            runtime::task::yield_now().await;
        }
    }
}
