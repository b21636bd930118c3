//! Lets a new owner take rows from an old one as a sorted file.
//!
//! The new owner asks for one chunk after the other, writes them to an SST, and adds the SST to the table. So the rows
//! pass neither the WAL nor a memtable, and need no compaction.
//!
//! Such a file obeys the same rules as rows that arrive in a message ([`tables::replica_writes`]). It is rejected
//! if its first chunk is too old, or if the owners have changed. Its index entries are durable before its rows.

use std::{sync::Arc, time::Duration};

use api::EntryOrigin;
use bytes::Bytes;
use core_types::{DecodeError, Decoder, Encoder, Error, ErrorKind, NodeId, TableId, Token, is_injected};
use lsm::tree::SortedChunk;
use multi_raft::settings::InjectedBug;
use tables::{
    TablesContext,
    replica_writes::{planned_schema, split_in_half, store_mutations},
    table_info::rows_moved,
};

use super::message::RequestContent;
use super::{Repairer, pacing::Pacer};

/// Size of a chunk, in bytes. The answers to the requests of clients may have to wait behind a whole chunk.
const CHUNK_BYTES: usize = 1 << 20;
/// Time after which a file ends even if it is not full, so that the request for it is answered in time.
const FILE_LIMIT: Duration = Duration::from_secs(4);

/// The part of a range that was not loaded yet.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct RemainingRows {
    /// Key with which the next chunk begins.
    pub(super) from: Bytes,
    pub(super) last: Token,
}

impl RemainingRows {
    pub(super) fn encode(&self, out: &mut Encoder) {
        out.bytes(&self.from);
        out.i64(self.last);
    }

    pub(super) fn decode(reader: &mut Decoder<'_>) -> Result<RemainingRows, DecodeError> {
        let from = Bytes::copy_from_slice(reader.bytes("first key")?);
        Ok(RemainingRows { from, last: reader.i64("last token")? })
    }

    /// Reads the next chunk for a new owner. May wait for the disk.
    pub(super) fn read_chunk(self, context: &TablesContext, table: TableId) -> Result<Bytes, Error> {
        let limit_bytes = CHUNK_BYTES.min(context.settings.file_bytes as usize / 2);
        Ok(context.store.read_chunk(table, (self.from, self.last), limit_bytes)?.encode())
    }
}

impl Repairer {
    /// Loads the next file of a table from the node `source`, in this version of its ring. Returns what remains, or
    /// `None` if the file has reached the end of the range. Runs in a background task, which may wait for the disk.
    pub(super) async fn load_file(
        self: &Arc<Self>,
        (table, ring_version): (TableId, u64),
        source: NodeId,
        rows: RemainingRows,
    ) -> Result<Option<RemainingRows>, Error> {
        let context = &self.context;
        let (read_at, indexes) = (context.hybrid_now(), index_ids(context, table));
        let deadline = context.clock.time_since_boot() + FILE_LIMIT.min(context.settings.row_age_max / 2);
        let (mut file, mut pacer) = (context.store.begin_ingest(table), Pacer::new(context));
        let mut remaining = Some(rows.clone());
        while let Some(next) = &remaining {
            let answer =
                match self.send(source, (table, ring_version), RequestContent::Chunk(next.clone())).await {
                    Ok(answer) => answer,
                    Err(cause) if *next == rows => return Err(cause),
                    // The earlier chunks are kept. The next file may come from another owner.
                    Err(_) => break,
                };
            let chunk = SortedChunk::decode(&answer)?;
            if !indexes.is_empty() {
                self.store_index_entries(table, &chunk).await?;
            }
            file.add_rows(&chunk)?;
            metrics::counter!("holdfast_loaded_bytes_total").increment(answer.len() as u64);
            remaining = chunk.next_key.map(|from| RemainingRows { from, last: rows.last });
            if file.is_full() || context.clock.time_until(deadline).is_zero() {
                break;
            }
            pacer.pause(context).await;
        }
        let file = file.finish()?;
        let _preparation = context.preparations.begin_slow();
        file.install(|| {
            context.check_age(read_at)?;
            let is_checked = !is_injected!(context.settings.injected_bug, InjectedBug::LateFileInstalled);
            if is_checked && context.with_info(table, |info| info.ring.version)? != ring_version {
                return Err(rows_moved());
            }
            if is_checked && index_ids(context, table) != indexes {
                return Err(Error::busy("the indexes of the table have changed while its rows were loaded"));
            }
            Ok(())
        })?;
        Ok(remaining)
    }

    /// Stores the index entries for the rows of a chunk. If the rows never arrive, the entries do no harm.
    async fn store_index_entries(&self, table: TableId, chunk: &SortedChunk) -> Result<(), Error> {
        let context = &self.context;
        let mut parts = vec![chunk.rows(table)?];
        while let Some(mut rows) = parts.pop() {
            let entries = match context.index_entries_of(&rows, EntryOrigin::Accepted) {
                Ok(entries) => entries,
                // The entries are too large for one record.
                Err(cause) if cause.kind == ErrorKind::Invalid => {
                    let second_half = split_in_half(&mut rows).ok_or(cause)?;
                    parts.extend([rows, second_half]);
                    continue;
                }
                Err(cause) => return Err(cause),
            };
            let (completion, stored) = api::completion();
            let schema = planned_schema(context, Vec::new(), context.hybrid_now());
            store_mutations(context, &self.log, entries, schema, move |outcome| completion.complete(outcome));
            stored.await?;
        }
        Ok(())
    }
}

fn index_ids(context: &TablesContext, table: TableId) -> Vec<TableId> {
    let schema = context.published.schema();
    schema.table_of(table).iter().flat_map(|table| &table.indexes).map(|index| index.id).collect()
}
