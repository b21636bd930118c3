//! Chooses the thread that opens the records of batches, by their size after decompression.
//!
//! This size is unknown beforehand. So a job first runs on the calling thread with a small allowance. If the job
//! exceeds its allowance, it runs again on a compute thread with a larger one.

use std::{borrow::Cow, io};

use record_batch::{RecordBatchHeader, compression};
use runtime::{compute::ComputeQueue, request_memory, task};

use crate::errors::{ErrorCode, KafkaError};

/// Allowances of the calling thread and of an ordinary compute thread, in bytes.
const INLINE_BYTES: usize = 256 << 10;
const ORDINARY_BYTES: usize = 8 << 20;
/// Maximum number of jobs with the full allowance. Each holds up to 64 MiB of records, and a copy of them.
const MAX_LARGE_JOBS: usize = 2;
/// Bytes that count for the start of a decoder or an encoder.
const CODEC_START_BYTES: usize = 4 << 10;
/// Checking records is at least this many times as fast as decompressing them.
const CHECK_SPEEDUP: usize = 8;

/// Counts the bytes of records that a job has handled.
pub(crate) struct Allowance {
    limit_bytes: usize,
    used_bytes: usize,
    /// `true` if the job has left out work, and must run again with a larger allowance.
    is_exceeded: bool,
    has_used_codec: bool,
}

impl Allowance {
    fn new(limit_bytes: usize) -> Allowance {
        Allowance { limit_bytes, used_bytes: 0, is_exceeded: false, has_used_codec: false }
    }

    /// Returns the largest allowance. It refuses only compressed batches, after 64 MiB of them.
    pub(crate) fn full() -> Allowance {
        Allowance::new(compression::MAX_BYTES)
    }

    fn is_full(&self) -> bool {
        self.limit_bytes == compression::MAX_BYTES
    }

    fn spend(&mut self, bytes: usize) -> Result<(), KafkaError> {
        self.used_bytes += bytes;
        self.is_exceeded |= !self.is_full() && self.used_bytes > self.limit_bytes;
        if self.is_exceeded { Err(ErrorCode::RequestTimedOut.into()) } else { Ok(()) }
    }

    /// Must be called before a job reads all bytes of a batch.
    pub(crate) fn spend_on_check(&mut self, batch: &[u8]) -> Result<(), KafkaError> {
        self.spend(batch.len() / CHECK_SPEEDUP)
    }

    /// Must be called before a job passes bytes to a codec.
    pub(crate) fn spend_on_codec(&mut self, input: &[u8]) -> Result<(), KafkaError> {
        self.has_used_codec = true;
        self.spend(CODEC_START_BYTES + input.len())
    }

    /// Returns the uncompressed records of a batch.
    pub(crate) fn open<'a>(
        &mut self,
        header: &RecordBatchHeader,
        batch: &'a [u8],
    ) -> Result<Cow<'a, [u8]>, KafkaError> {
        let (codec, body) = (compression::codec(header.attributes), &batch[RecordBatchHeader::BYTES..]);
        if codec == compression::NONE {
            return Ok(Cow::Borrowed(body));
        }
        if self.is_full() && self.used_bytes >= self.limit_bytes {
            let why = "the request has too much to decompress: send the batch again";
            return Err(KafkaError::new(ErrorCode::RequestTimedOut, why));
        }
        self.spend_on_codec(body)?;
        let max_bytes = if self.is_full() { self.limit_bytes } else { self.limit_bytes - self.used_bytes };
        let mut records = Vec::new();
        let outcome = compression::decompress(codec, body, max_bytes, &mut records);
        self.used_bytes += records.len();
        let Err(error) = outcome else { return Ok(Cow::Owned(records)) };
        let is_too_large = error.kind() == io::ErrorKind::FileTooLarge;
        self.is_exceeded |= is_too_large && !self.is_full();
        let code = if is_too_large { ErrorCode::MessageTooLarge } else { ErrorCode::InvalidRecord };
        Err(KafkaError::new(code, format!("cannot decompress the batch: {error}")))
    }
}

/// Runs jobs that open batches. Users take turns, and no job waits for one with the full allowance.
pub(crate) struct CodecThreads {
    ordinary: ComputeQueue,
    large: ComputeQueue,
}

impl Default for CodecThreads {
    fn default() -> CodecThreads {
        CodecThreads {
            ordinary: ComputeQueue::new(2 * task::cores()),
            large: ComputeQueue::new(MAX_LARGE_JOBS),
        }
    }
}

impl CodecThreads {
    /// Returns the result of the first run of `job` that stays within its allowance. Only a job that is not short calls
    /// `user`. Fails if the request has no memory for the allowance.
    pub(crate) async fn run<T, J>(
        &self,
        user: impl FnOnce() -> Option<String>,
        mut job: J,
    ) -> Result<T, KafkaError>
    where
        T: Send + 'static,
        J: Fn(&mut Allowance) -> T + Send + 'static,
    {
        let mut allowance = Allowance::new(INLINE_BYTES);
        if let Some(output) = attempt(&job, &mut allowance) {
            // A connection may have many such requests in flight.
            if allowance.has_used_codec {
                task::yield_now().await;
            }
            return Ok(output);
        }
        let user = user();
        for (queue, mut allowance) in
            [(&self.ordinary, Allowance::new(ORDINARY_BYTES)), (&self.large, Allowance::full())]
        {
            let counted = move || {
                request_memory::check_room(allowance.limit_bytes).ok()?;
                Some(attempt(&job, &mut allowance).ok_or(job))
            };
            match Box::pin(queue.run(user.as_deref(), counted)).await.flatten() {
                Some(Ok(output)) => return Ok(output),
                Some(Err(repeated)) => job = repeated,
                None => break,
            }
        }
        Err(KafkaError::short_of_memory())
    }
}

fn attempt<T>(job: &impl Fn(&mut Allowance) -> T, allowance: &mut Allowance) -> Option<T> {
    Some(job(allowance)).filter(|_| !allowance.is_exceeded)
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]

    use core_types::MemoryPool;
    use runtime::{compute::is_compute_thread, request_memory::RequestMeter};

    use super::*;

    /// Opens a batch with `bytes` of records. Returns their size, and whether a compute thread has opened them.
    fn open(codec: u16, bytes: usize, pool_bytes: usize) -> Result<(usize, bool), ErrorCode> {
        let header = RecordBatchHeader { attributes: codec, ..Default::default() };
        let batch = header.encode(&compression::compress(codec, &vec![0; bytes]).unwrap());
        let job = move |allowance: &mut Allowance| {
            allowance.open(&header, &batch).map(|records| (records.len(), is_compute_thread()))
        };
        let (threads, meter) = (CodecThreads::default(), RequestMeter::new(&MemoryPool::new(pool_bytes)));
        Ok(task::runtime(1).unwrap().block_on(meter.measure_future(threads.run(|| None, job)))??)
    }

    #[test]
    fn only_large_records_leave_the_calling_thread() {
        for codec in 1..=compression::ZSTD {
            assert_eq!(open(codec, 100_000, 0), Ok((100_000, false)));
            assert_eq!(open(codec, 300_000, 8 << 20), Ok((300_000, true)));
        }
    }

    #[test]
    fn the_largest_records_need_memory() {
        assert_eq!(open(compression::ZSTD, 9 << 20, 64 << 20), Ok((9 << 20, true)));
        assert_eq!(open(compression::ZSTD, 9 << 20, 32 << 20), Err(ErrorCode::RequestTimedOut));
    }
}
