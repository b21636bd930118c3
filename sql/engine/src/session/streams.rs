//! Runs a long query on a thread of its own, which sends the rows to the session while the client reads them (ADR 51).
//!
//! Only a query without locks and effects streams, because no other run can follow its first row. It reads through a copy of
//! its transaction. Before the session takes the next snapshot, the query writes its remaining rows to a file and ends.

use std::{sync::Arc, time::Duration};

use core_types::ReadTier;
use kv::KvTransaction;
use runtime::{
    compute::{ComputeQueue, is_compute_thread},
    task::JoinHandle,
    time::timeout,
};
use sql_types::{Datum, SqlError, SqlResult};
use tokio::sync::OwnedSemaphorePermit;

use super::{SqlSession, Supervisor, control::lost_error, host::at_once, jobs::Job};
use crate::{
    executor::{Attempts, BoundRead, Effects, Executor, WriterState, refuse_waits},
    interruption::Interruption,
    limits::{Canceller, CloseOnDrop},
    plan::Plan,
    results::{CommandTag, LaterRows, ResultColumn, ResultRows},
    row_queue::{BlockSender, QueueRoom, RowSender, row_queue},
    spill::RowBuffer,
    statement_threads::{spawn_on_thread, wait_on_thread},
    system::SessionState,
};

/// Controls the query that a transaction streams. Dropping it stops the query.
pub(super) struct Stream {
    thread: JoinHandle<Effects>,
    room: QueueRoom,
    stop: CloseOnDrop,
    /// `true` if the rows belong to a cursor that stays open after the commit.
    pub(super) is_held: bool,
}

/// A job that only produces rows.
pub(super) enum RowSource {
    Query(Arc<Plan>),
    Read(Arc<BoundRead>),
}

impl RowSource {
    pub(super) fn of(job: &Job) -> Option<RowSource> {
        match job {
            Job::Plan(plan) if plan.is_plain_query() => Some(RowSource::Query(plan.clone())),
            Job::Read(read) => Some(RowSource::Read(read.clone())),
            _ => None,
        }
    }

    fn columns(&self) -> Arc<[ResultColumn]> {
        match self {
            RowSource::Query(plan) => plan.columns.clone().unwrap_or_default(),
            RowSource::Read(read) => read.columns.clone(),
        }
    }
}

/// Holds all that the thread of a query needs.
struct StreamedQuery {
    source: RowSource,
    attempts: Attempts,
    state: SessionState,
    supervisor: Supervisor,
    parked_threads: Arc<ComputeQueue>,
    /// The time since boot after which the query does not wait for its client.
    parked_until: Duration,
}

impl StreamedQuery {
    /// Sends the rows and their end. Returns the read checks, which count even if the query was stopped.
    fn run(self, mut reader: KvTransaction, mut writer: WriterState, queue: RowSender) -> Effects {
        let StreamedQuery { source, attempts, state, supervisor, .. } = &self;
        let (services, mut effects) = (&*supervisor.services, Effects::default());
        let wait_for_room = |bytes| self.wait_for_room(&queue.room, bytes);
        let run = || {
            let mut sender = BlockSender::new(&queue, &services.spill, &wait_for_room);
            let tier = ReadTier::Disk;
            let executor =
                Executor::new(&mut reader, &mut writer, state, services, attempts, &refuse_waits, tier);
            let sink = &mut |row: Vec<Datum>| Ok(sender.push(&row)?);
            let outcome = match source {
                RowSource::Query(plan) => executor.run_query(plan, sink),
                RowSource::Read(read) => executor.read_by_keys(read, sink),
            };
            effects = executor.into_effects();
            outcome.and_then(|()| Ok(sender.flush()?))
        };
        let outcome = supervisor.attempt(false, run).unwrap_or_else(|stop| Err(Interruption::from(stop)));
        queue.end(outcome.map_err(|interruption| state.schema.name_types(interruption.into_error())));
        effects
    }

    /// Parks this thread without its permit until the client has read on. Returns `None` if the query must go on instead.
    fn wait_for_room(&self, room: &QueueRoom, bytes: usize) -> SqlResult<Option<OwnedSemaphorePermit>> {
        if let Some(place) = at_once(room.wait(bytes)) {
            return Ok(place);
        }
        let (supervisor, services) = (&self.supervisor, &*self.supervisor.services);
        let (user, patience) = (services.user.as_deref(), services.clock.time_until(self.parked_until));
        let may_wait = is_compute_thread() && !patience.is_zero();
        let Some(_place) = may_wait.then(|| at_once(self.parked_threads.acquire(user))).flatten() else {
            return Ok(None);
        };
        let permit = supervisor.wait_for(services.threads.acquire(user));
        Ok(wait_on_thread(supervisor.wait_for(timeout(patience, room.wait(bytes))), permit)?.flatten())
    }
}

impl SqlSession {
    /// Starts a query, and returns its result as soon as the first rows are there.
    pub(super) async fn stream(&mut self, source: RowSource, parameters: Attempts) -> SqlResult<ResultRows> {
        let (supervisor, services, canceller) =
            (self.supervisor.clone(), self.services.clone(), Canceller::default());
        let (reader, mut writer) =
            (self.transaction()?.reader(), WriterState::new(&self.state, &services.memory));
        // The query must know which tables have placeholders, and not which rows.
        let pending_tables = self.block().open.iter().flat_map(|open| open.writer.pending_tables());
        writer.rare.pending_rows = pending_tables.map(|oid| (oid, Default::default())).collect();
        let pin = reader.pin_snapshot();
        let permit = supervisor.wait_for(services.threads.acquire(services.user.as_deref())).await?;
        let (sender, receiver) = row_queue(canceller.clone());
        let (columns, empty) = (source.columns(), RowBuffer::new(&services.spill).finish()?);
        let mut rows = ResultRows::new(columns, empty, CommandTag::Counted("SELECT"));
        rows.later = LaterRows::Streamed(receiver);
        let query = StreamedQuery {
            source,
            attempts: parameters,
            state: self.state.copy(),
            parked_threads: self.engine.parked_threads.clone(),
            parked_until: services.clock.time_since_boot() + self.engine.max_parked_time,
            supervisor: Supervisor::of_stream(services, canceller.clone()),
        };
        let (open, room) = (self.block().open.as_mut().ok_or_else(lost_error)?, sender.room.clone());
        let thread = spawn_on_thread(permit, move || (query.run(reader, writer, sender), pin).0);
        open.stream = Some(Stream { thread, room, stop: CloseOnDrop(canceller), is_held: false });
        supervisor.load_rows(&mut rows).await?;
        Ok(rows)
    }

    /// Waits until the transaction's streaming query has ended, if there is one, and takes over its read checks. With
    /// `is_commit`, only the query of a cursor `WITH HOLD` still computes its remaining rows.
    pub(super) async fn end_stream(&mut self, is_commit: bool) -> SqlResult<()> {
        let mut supervisor = self.supervisor.clone();
        let Some(open) = self.block.as_mut().and_then(|block| block.open.as_mut()) else { return Ok(()) };
        let Some(stream) = &mut open.stream else { return Ok(()) };
        if is_commit && !stream.is_held {
            stream.stop.0.cancel();
            supervisor = supervisor.after_commit();
        } else {
            stream.room.drain();
        }
        let ended = supervisor.wait_for(&mut stream.thread).await?;
        open.stream = None;
        let Ok(mut effects) = ended else {
            // Without its read checks, the transaction must not commit.
            self.block().open = None;
            return Err(SqlError::internal("the thread of a query has failed"));
        };
        effects.pass_checks(&mut open.transaction);
        Ok(())
    }

    /// Returns the query that the transaction streams.
    pub(super) fn running_stream(&mut self) -> Option<&mut Stream> {
        self.block.as_mut()?.open.as_mut()?.stream.as_mut()
    }
}
