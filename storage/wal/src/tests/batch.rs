//! Appends records to a log without a writer. Only tests do this: a node appends through [`crate::LogWriter`].

use core_types::{Lsn, StreamId};

use crate::{Log, LogError, format};

/// A batch of records, encoded as they are written to the log.
#[derive(Clone, Default, Debug)]
pub(super) struct RecordBatch {
    body: Vec<u8>,
    records: u32,
    longest_bytes: u64,
}

impl RecordBatch {
    /// Creates an empty batch.
    pub(super) fn new() -> RecordBatch {
        RecordBatch::default()
    }

    /// Creates a batch of one record.
    pub(super) fn single(stream: StreamId, payload: &[u8]) -> RecordBatch {
        let mut batch = RecordBatch::new();
        batch.push(stream, payload);
        batch
    }

    /// Appends a record.
    pub(super) fn push(&mut self, stream: StreamId, payload: &[u8]) {
        format::put_record(&mut self.body, stream, &[payload]);
        self.records += 1;
        self.longest_bytes = self.longest_bytes.max(payload.len() as u64);
    }
}

impl Log {
    /// Makes all records of `batch` durable together and in order. Returns the LSN of the first record.
    pub(super) fn append(&mut self, batch: &RecordBatch) -> Result<Lsn, LogError> {
        let (bytes, limit) = (batch.longest_bytes, self.settings.max_record_bytes);
        if bytes > limit {
            return Err(LogError::TooLarge { bytes, limit });
        }
        let first = self.write(&batch.body, batch.records)?;
        self.sync()?;
        Ok(first)
    }
}
