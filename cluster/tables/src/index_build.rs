//! Builds secondary indexes on this node: adds the entries for the rows that it stores.
//!
//! Writes create entries as soon as this node knows the index. The build adds the entries for all older rows:
//!
//! 1. It waits until everything can be read that was written without knowledge of the index.
//! 2. It reads the rows, and writes their entries. It writes one record at a time, and is slowed down like a client.
//! 3. It makes sure that this node still knows the index after a crash.
//!
//! A build that is interrupted by a restart begins again.

use std::{
    sync::{Arc, Weak},
    time::Duration,
};

use api::{Completion, EntryOrigin, on_completion};
use core_types::{Error, ErrorKind, MAX_TOKEN, MIN_TOKEN, Mutation, TableId};
use lsm::{ReadSpec, tree::ReadTier};
use wal::LogWriter;

use crate::{
    context::TablesContext,
    log_record::check_keys,
    raw_pages::page_spec,
    replica_writes::{append_mutations, split_in_half},
    schema_agreement::await_durable_schema,
};

/// Time after which a step is repeated that was not possible yet.
const PAUSE: Duration = Duration::from_millis(100);

/// Adds the entries for the rows of this node to indexes. A build ends when its builder is dropped.
pub struct IndexBuilder {
    context: Arc<TablesContext>,
    log: LogWriter,
}

/// An index that is being built.
struct IndexBuild {
    /// Not an [`Arc`], because the builder contains the log, and the log must not keep itself alive.
    builder: Weak<IndexBuilder>,
    context: Arc<TablesContext>,
    index: TableId,
    step: fn(IndexBuild),
    /// Rows that were read and have no entries yet. The last ones are next.
    rows: Vec<Vec<Mutation>>,
    /// Request for the next page of rows. `None` after the last page.
    next_page: Option<ReadSpec>,
    completion: Completion<()>,
}

impl IndexBuilder {
    pub fn new(context: Arc<TablesContext>, log: LogWriter) -> IndexBuilder {
        IndexBuilder { context, log }
    }

    /// Builds an index that the published schema contains.
    pub fn build(self: &Arc<Self>, index: TableId, completion: Completion<()>) {
        let table = match self.context.with_info(index, |info| info.index_of) {
            Ok(Some(table)) => table,
            Ok(None) => return completion.complete(Err(Error::invalid("this is a table, not an index"))),
            Err(cause) => return completion.complete(Err(cause)),
        };
        let build = IndexBuild {
            builder: Arc::downgrade(self),
            context: self.context.clone(),
            index,
            step: IndexBuild::wait_for_writes,
            rows: Vec::new(),
            next_page: Some(page_spec(table, (MIN_TOKEN, MAX_TOKEN), None)),
            completion,
        };
        build.take_step();
    }
}

impl IndexBuild {
    /// Takes the next step, on a thread that may wait.
    fn take_step(self) {
        let read_pool = self.context.read_pool.clone();
        read_pool.submit_background(Box::new(move |turn| match turn {
            Ok(()) => (self.step)(self),
            Err(cause) => self.on_error(cause),
        }));
    }

    /// Repeats the step later if it was not possible now. After any other error, the build has failed.
    fn on_error(self, cause: Error) {
        match cause.kind {
            ErrorKind::Busy => self.take_step_later(),
            _ => self.completion.complete(Err(cause)),
        }
    }

    fn take_step_later(self) {
        let rpc = self.context.rpc.clone();
        rpc.after(PAUSE, Box::new(move || self.take_step()));
    }

    /// Waits until everything is applied that was written without knowledge of the index.
    fn wait_for_writes(self) {
        self.context.preparations.wait_for_earlier();
        // The log applies its records in order. When this empty record is applied, all earlier ones are too.
        self.write(Vec::new());
    }

    /// Writes the entries for some of the rows.
    fn add_entries(mut self) {
        match self.next_entries() {
            Ok(Some(entries)) => self.write(entries),
            Ok(None) => self.remember_index(),
            Err(cause) => self.on_error(cause),
        }
    }

    /// Returns the entries for the last of `rows`. Reads further rows if necessary. Returns `None` if there are none.
    fn next_entries(&mut self) -> Result<Option<Vec<Mutation>>, Error> {
        if self.rows.is_empty() {
            let Some(spec) = &self.next_page else { return Ok(None) };
            let page = self.context.store.read_raw(spec, ReadTier::Disk)?;
            // A dropped table looks empty.
            self.context.table_info(self.index)?;
            self.rows.push(page.mutations);
            let next_page = page.resume_from.map(|end| ReadSpec { after: Some(end), ..spec.clone() });
            self.next_page = next_page;
        }
        while let Some(rows) = self.rows.last_mut() {
            match self.context.unchecked_entries_of(rows, EntryOrigin::Accepted) {
                Ok(mut entries) => {
                    entries.retain(|entry| entry.table == self.index);
                    entries.iter().try_for_each(check_keys)?;
                    return Ok(Some(entries));
                }
                // The entries are too large for one record.
                Err(cause) if cause.kind == ErrorKind::Invalid => {
                    let second_half = split_in_half(rows).ok_or(cause)?;
                    self.rows.push(second_half);
                }
                Err(cause) => return Err(cause),
            }
        }
        Ok(None)
    }

    /// Writes entries, and continues when they are applied.
    fn write(mut self, entries: Vec<Mutation>) {
        // Without the builder, the node is stopping. Dropping the completion reports this.
        let Some(builder) = self.builder.upgrade() else { return };
        let context = self.context.clone();
        let reservation = match context.admit_mutations(&entries) {
            Ok(reservation) => reservation,
            Err(cause) => return self.on_error(cause),
        };
        let own = context.clone();
        append_mutations(&context, &builder.log, entries, move |applied| match applied {
            Ok(()) => {
                self.rows.pop();
                self.step = IndexBuild::add_entries;
                own.answer_write(on_completion(move |_: Result<(), Error>| self.take_step()), reservation);
            }
            Err(cause) => self.on_error(cause),
        });
    }

    /// Completes the build as soon as this node would still know the index after a crash. Otherwise, rows that are
    /// written just after the next start could get no entries.
    fn remember_index(self) {
        let context = self.context.clone();
        await_durable_schema(&context, move |known| match known {
            Ok(()) => self.completion.complete(Ok(())),
            Err(cause) => self.on_error(cause),
        });
    }
}
