//! Decompresses gzip in steps of bounded size.

use std::io::{self, Write};

use bytes::Bytes;
use flate2::write::MultiGzDecoder;

/// Number of compressed bytes that are decoded at once. They can stand for a thousand times as many.
const STEP_BYTES: usize = 256;

/// Number of decompressed bytes after which they are returned.
const OUTPUT_BYTES: usize = 64 << 10;

pub(crate) struct Gunzip {
    decoder: MultiGzDecoder<Vec<u8>>,
    /// Compressed bytes that were not decoded yet.
    pub(crate) input: Bytes,
}

impl Gunzip {
    pub(crate) fn new() -> Gunzip {
        Gunzip { decoder: MultiGzDecoder::new(Vec::new()), input: Bytes::new() }
    }

    /// Returns the next bytes, or `None` if it needs more input.
    pub(crate) async fn next(&mut self) -> io::Result<Option<Bytes>> {
        while self.decoder.get_ref().len() < OUTPUT_BYTES {
            if self.input.is_empty() {
                return Ok(None);
            }
            self.decoder.write_all(&self.input.split_to(self.input.len().min(STEP_BYTES)))?;
        }
        runtime::task::yield_now().await;
        Ok(Some(std::mem::take(self.decoder.get_mut()).into()))
    }

    /// Returns the last bytes. Fails if the input is incomplete, or has a wrong checksum.
    pub(crate) fn finish(self) -> io::Result<Bytes> {
        self.decoder.finish().map(Bytes::from)
    }
}
