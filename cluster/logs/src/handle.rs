//! Implements [`api::Logs`]: reads on the calling thread if possible, and passes changes to the event loop.

use std::{
    ops::Range,
    sync::{Arc, Weak},
};

use api::{
    Action, AppendOutcome, BatchSelection, Completion, FoundBatches, Logs, Permit, Resource, Retention,
    TopicChange, Topics, on_completion,
};
use bytes::Bytes;
use catalog::{CatalogCommand, CommandProposer};
use core_types::{DecodeError, Error, GroupId};
use runtime::{Disk, DiskError};
use tokio::sync::Notify;

use crate::{
    context::{Event, LogsContext, PendingEntry},
    entry,
    partition_log::SharedLog,
    reader::ReadPlan,
};

/// Maximum number of bytes that entry and record add to a batch in the WAL.
const RECORD_HEADER_BYTES: usize = 128;

/// Takes the requests of protocols for topics and partitions.
pub struct LogsHandle {
    context: Arc<LogsContext>,
    catalog: Arc<dyn CommandProposer>,
}

impl LogsHandle {
    pub fn new(context: Arc<LogsContext>, catalog: Arc<dyn CommandProposer>) -> LogsHandle {
        LogsHandle { context, catalog }
    }

    fn open(&self, permit: Permit, action: Action, partition: GroupId) -> Result<SharedLog, Error> {
        permit.check(action, Resource::StateMachine(partition))?;
        self.context.readable(partition)
    }

    fn check_append(&self, permit: Permit, partition: GroupId, batch: &[u8]) -> Result<(), Error> {
        self.open(permit, Action::Write, partition)?;
        let limit = self.context.settings.max_record_bytes.saturating_sub(RECORD_HEADER_BYTES);
        if batch.len() > limit {
            return Err(Error::invalid(format!("a batch may have at most {limit} bytes")));
        }
        entry::header_of(batch).map(drop).map_err(|_| Error::invalid("the bytes are not exactly one batch"))
    }

    fn now_ms(&self) -> u64 {
        self.context.env.clock.wall_micros() / 1000
    }
}

/// Returns a completion that decodes the result of an entry for `completion`.
fn decoding<T: Send>(
    completion: Completion<T>,
    decode: fn(&[u8]) -> Result<T, DecodeError>,
) -> Completion<Bytes> {
    on_completion(move |result: Result<Bytes, Error>| {
        completion.complete(result.and_then(|result| Ok(decode(&result)?)));
    })
}

/// Reads batches, and waits for the disk.
fn read_blocking(disk: &Disk, log: &SharedLog, selection: BatchSelection) -> Result<FoundBatches, DiskError> {
    match ReadPlan::new(log, selection).execute(disk) {
        // A run has just moved to another file.
        Err(DiskError::NotFound { .. }) => ReadPlan::new(log, selection).execute(disk),
        found => found,
    }
}

impl Logs for LogsHandle {
    fn topics(&self) -> Arc<Topics> {
        self.context.published.topics()
    }

    fn change_topics(&self, permit: Permit, change: TopicChange, completion: Completion<()>) {
        if let Err(cause) = permit.check(Action::Alter, Resource::Cluster) {
            return completion.complete(Err(cause));
        }
        let context = self.context.clone();
        let applied = on_completion(move |result: Result<u64, Error>| match result {
            Ok(_) => context.post(Event::AwaitPartitions(completion)),
            Err(cause) => completion.complete(Err(cause)),
        });
        self.catalog.propose_command(&CatalogCommand::ChangeTopics(change), applied);
    }

    fn append(&self, permit: Permit, group: GroupId, batch: &[u8], completion: Completion<AppendOutcome>) {
        if let Err(cause) = self.check_append(permit, group, batch) {
            return completion.complete(Err(cause));
        }
        let (entry, completion) =
            (entry::encode_append(self.now_ms(), batch), decoding(completion, entry::decode_outcome));
        self.context.post(Event::Append(PendingEntry { group, entry, completion }));
    }

    fn offsets(&self, permit: Permit, partition: GroupId) -> Result<Range<i64>, Error> {
        Ok(self.open(permit, Action::Read, partition)?.lock().offsets.clone())
    }

    fn read(
        &self,
        permit: Permit,
        partition: GroupId,
        selection: BatchSelection,
        completion: Completion<FoundBatches>,
    ) {
        let log = match self.open(permit, Action::Read, partition) {
            Ok(log) => log,
            Err(cause) => return completion.complete(Err(cause)),
        };
        let plan = ReadPlan::new(&log, selection);
        if !plan.needs_disk() {
            return completion.complete(plan.execute(&self.context.env.disk).map_err(Error::from));
        }
        let disk = self.context.env.disk.clone();
        self.context.read_pool.submit(Box::new(move |ready| {
            completion.complete(ready.and_then(|()| Ok(read_blocking(&disk, &log, selection)?)));
        }));
    }

    fn notify_on_append(&self, partition: GroupId, waiter: Weak<Notify>) {
        if let Ok(log) = self.context.readable(partition) {
            log.lock().add_waiter(waiter);
        }
    }

    fn trim(&self, permit: Permit, group: GroupId, retention: Retention, completion: Completion<i64>) {
        let (start, offset) = match self.open(permit, Action::Write, group) {
            Ok(log) => {
                let log = log.lock();
                (log.offsets.start, log.first_retained(retention, self.now_ms()))
            }
            Err(cause) => return completion.complete(Err(cause)),
        };
        if offset <= start {
            return completion.complete(Ok(start));
        }
        let (entry, completion) = (entry::encode_trim(offset), decoding(completion, entry::decode_offset));
        self.context.post(Event::Trim(PendingEntry { group, entry, completion }));
    }

    fn free_space(&self) {
        self.context.post(Event::FreeSpace);
    }
}
