//! Executes planned statements, using the store.
//!
//! Reading one row is a single request to the store, and so is a write or a batch. The result of such a request goes
//! directly to the connection ([`api::on_completion`]), without an async task. Statements that need several
//! requests, such as scans and writes that first read lists, run as an async task.
//!
//! Secondary indexes: [`index_entries`] describes their entries and creates them for the store, [`index_read`] finds
//! rows with them, and [`index_builder`] decides when the entries for existing rows are added.
//!
//! Each request to the store has the permissions of the client that has caused it ([`Caller`]). [`authorization`] also
//! checks them before a statement is executed.

mod access_change;
mod access_list;
mod authorization;
mod batch;
mod batch_size;
mod column_test;
mod combined_rows;
mod conditional_write;
mod counter_write;
mod describe;
mod groups;
mod in_flight;
mod index_builder;
mod index_cleanup;
mod index_entries;
mod index_key;
mod index_read;
mod keys;
mod long_work;
mod nearest;
mod paging_state;
mod partition_edit;
mod read;
mod result_builder;
mod row_projection;
mod schema_change;
mod stored_lists;
#[cfg(test)]
mod tests;
mod trace_events;
mod virtual_rows;
mod write;
mod write_size;

use std::{collections::BTreeSet, sync::Arc, time::Duration};

use api::{Action, Completion, Consistency, Page, ReadRequest, Schema, Store, future_of};
use core_types::{Error, ErrorKind, TableId};
use protocol_common::Authenticator;
use runtime::{
    Clock, Entropy, panics, request_memory,
    sync::{Mutex, RwLock},
    task::RuntimeHandle,
};

pub(crate) use self::access_list::resource_path;
pub(crate) use self::describe::{create_text, user_types_in_order};
use self::in_flight::OperationsInFlight;
pub(crate) use self::{
    index_builder::build_indexes, index_cleanup::clean_indexes, index_entries::index_entry_builder,
};
use crate::{
    cql_error::{CqlError, StoreOperation},
    planner::{self, BindScope, BoundStatement, EvaluationContext, StatementPlan},
    syntax::{self, Parsed, Statement},
    table_metadata::{TableMetadata, TableMetadataCache},
    traces::Trace,
    types::{MICROS_PER_SECOND, uuid::TimeUuids},
};
use crate::{
    messages::{
        BoundValue, BoundValues, Caller, ColumnSpec, MarkerMetadata, ResultBody, ResultMetadata,
        StatementOutcome, StatementRequest, VirtualTables,
    },
    settings::ExecutorSettings,
};

/// Maximum time that a statement waits for the current schema before it is planned. Drivers wait longer for an answer,
/// and the cluster usually elects a new leader sooner.
const CATALOG_LIMIT: Duration = Duration::from_secs(5);

/// Memory that the parser usually needs for each byte of a statement.
const BYTES_PER_TEXT_BYTE: usize = 32;

pub(crate) struct Executor {
    store: Store,
    authenticator: Arc<Authenticator>,
    clock: Clock,
    entropy: Entropy,
    settings: ExecutorSettings,
    virtual_tables: Arc<dyn VirtualTables>,
    /// The protocol's async runtime. `None` in tests that create the executor outside of a runtime.
    runtime: Option<RuntimeHandle>,
    pub(crate) long_work: long_work::LongWork,
    metadata_cache: TableMetadataCache,
    time_uuids: TimeUuids,
    /// Running queries that search an index for a range of values. Outdated index entries are removed only after all
    /// earlier searches have ended.
    range_searches: Arc<OperationsInFlight>,
    /// Indexes from which background tasks are removing outdated entries.
    cleaned_indexes: Mutex<BTreeSet<TableId>>,
}

/// A parsed and planned statement, which can be executed many times.
pub(crate) struct PreparedStatement {
    keyspace: Option<String>,
    parsed: Parsed,
    /// True if the text is so long that the statement runs on a compute thread.
    is_long: bool,
    /// Plan and metadata that were created when the statement was prepared. Clients have received this metadata.
    initial: Arc<BoundStatement>,
    /// [`Schema::definitions_epoch`] when the statement was prepared.
    initial_epoch: u64,
    /// Latest plan, and the [`Schema::definitions_epoch`] for which it was created.
    current: RwLock<(u64, Arc<BoundStatement>)>,
}

impl PreparedStatement {
    pub(crate) fn markers(&self) -> &MarkerMetadata {
        &self.initial.markers
    }

    /// Returns the metadata of the result rows. Returns `None` if the statement returns no rows, or if the columns
    /// depend on the outcome, as in a conditional write.
    pub(crate) fn result(&self) -> Option<&Arc<ResultMetadata>> {
        self.initial.result.as_ref()
    }

    /// Returns true if the statement is a SELECT.
    pub(crate) fn is_read(&self) -> bool {
        matches!(self.initial.plan, StatementPlan::Select(_))
    }

    fn is_write(&self) -> bool {
        matches!(self.initial.plan, StatementPlan::Modify(_) | StatementPlan::Batch(_))
    }

    /// Returns true if the statement reads or writes rows.
    pub(crate) fn uses_rows(&self) -> bool {
        self.is_read() || self.is_write()
    }

    /// Returns true if the statement reads or writes the given table. If `table` is `None`, returns true for every
    /// table in `keyspace`.
    pub(crate) fn uses_table(&self, keyspace: &str, table: Option<&str>) -> bool {
        let is_used = |used: &TableMetadata| {
            *used.keyspace == *keyspace && table.is_none_or(|table| *used.name == *table)
        };
        match &self.initial.plan {
            StatementPlan::Modify(modify) => is_used(&modify.table),
            StatementPlan::Batch(batch) => batch.statements.iter().any(|statement| is_used(&statement.table)),
            StatementPlan::Select(select) => is_used(&select.table),
            StatementPlan::Use(_)
            | StatementPlan::Describe(_)
            | StatementPlan::ChangeSchema
            | StatementPlan::ChangeAccess
            | StatementPlan::ListAccess(_) => false,
        }
    }
}

/// A prepared statement with its plan for the current schema, ready to be executed once.
pub(crate) struct ReadyStatement {
    pub(crate) prepared: Arc<PreparedStatement>,
    bound: Arc<BoundStatement>,
}

/// The data that is needed to execute a running statement again, after its table was truncated or replaced.
#[derive(Clone)]
struct RetryContext {
    prepared: Arc<PreparedStatement>,
    /// Parameters of the request, except for the values of bind markers.
    request: StatementRequest,
    values: Vec<BoundValue>,
}

impl RetryContext {
    /// Executes the statement again. May be called on any thread: if the statement needs an async task, the task runs
    /// on the protocol's runtime.
    fn execute(self, executor: &Arc<Executor>, completion: Completion<StatementOutcome>) {
        if let Some(trace) = &self.request.caller.trace {
            trace.event("The table was truncated or replaced, so the statement is executed again");
        }
        let request = StatementRequest { values: BoundValues::Positional(self.values), ..self.request };
        on_runtime(executor.runtime.as_ref(), || executor.execute(&self.prepared, request, completion));
    }
}

impl Executor {
    /// Creates an executor that uses `store`, and hashes passwords with `authenticator`.
    pub(crate) fn new(
        store: Store,
        authenticator: Arc<Authenticator>,
        clock: Clock,
        entropy: Entropy,
        settings: ExecutorSettings,
        virtual_tables: Arc<dyn VirtualTables>,
    ) -> Executor {
        let time_uuids = TimeUuids::new(&entropy);
        Executor {
            store,
            authenticator,
            clock,
            entropy,
            long_work: long_work::LongWork::new(settings.long_work_memory.clone()),
            settings,
            virtual_tables,
            runtime: RuntimeHandle::current(),
            metadata_cache: TableMetadataCache::default(),
            time_uuids,
            range_searches: Arc::default(),
            cleaned_indexes: Mutex::default(),
        }
    }

    /// Parses and plans a statement for a connection that uses `keyspace`.
    ///
    /// # Errors
    /// Fails if the statement is not valid CQL, if a keyspace, table or column does not exist, or if data types do not
    /// match.
    pub(crate) fn prepare(
        &self,
        keyspace: Option<&str>,
        text: &str,
        trace: Option<&Trace>,
    ) -> Result<Arc<PreparedStatement>, CqlError> {
        request_memory::check_room(text.len().min(syntax::MAX_TEXT_BYTES) * BYTES_PER_TEXT_BYTE)?;
        let parsed = syntax::parse(text)?;
        request_memory::check()?;
        if let Some(trace) = trace {
            trace.event("Parsed the statement");
        }
        let schema = self.store.catalog.schema();
        let initial = Arc::new(self.bind(&parsed, keyspace, &schema)?);
        if let Some(trace) = trace {
            trace.event("Planned the statement");
        }
        let initial_epoch = schema.definitions_epoch;
        let current = RwLock::new((initial_epoch, initial.clone()));
        let keyspace = keyspace.map(str::to_owned);
        Ok(Arc::new(PreparedStatement {
            keyspace,
            parsed,
            is_long: text.len() > crate::limits::SHORT_TEXT_BYTES,
            initial,
            initial_epoch,
            current,
        }))
    }

    /// Checks that a keyspace exists, as `USE` does.
    ///
    /// # Errors
    /// Fails if there is no such keyspace.
    pub(crate) fn require_keyspace(&self, keyspace: &str) -> Result<(), CqlError> {
        let parsed = Parsed { statement: Statement::Use(keyspace.to_owned()), marker_count: 0 };
        self.bind(&parsed, None, &self.store.catalog.schema()).map(|_| ())
    }

    /// Executes a statement and passes its outcome to `completion`, possibly before this method returns. Must be called
    /// on a thread of the protocol's async runtime.
    pub(crate) fn execute(
        self: &Arc<Self>,
        prepared: &Arc<PreparedStatement>,
        request: StatementRequest,
        completion: Completion<StatementOutcome>,
    ) {
        match self.ready(prepared.clone()) {
            Ok(ready) => self.execute_ready(ready, request, completion),
            Err(error) => completion.complete(Ok(Err(error))),
        }
    }

    /// Returns the statement with its plan for the current schema. Creates the plan if the schema has changed.
    ///
    /// # Errors
    /// Fails if the client's metadata of the statement is no longer valid. Then the client must prepare the statement
    /// again.
    pub(crate) fn ready(&self, prepared: Arc<PreparedStatement>) -> Result<ReadyStatement, CqlError> {
        let bound = self.current(&self.store.catalog.schema(), &prepared)?;
        Ok(ReadyStatement { prepared, bound })
    }

    /// Executes a statement whose plan is known. Otherwise works like [`Executor::execute`].
    pub(crate) fn execute_ready(
        self: &Arc<Self>,
        ready: ReadyStatement,
        mut request: StatementRequest,
        completion: Completion<StatementOutcome>,
    ) {
        if ready.prepared.is_long && self.long_work.must_leave_thread() {
            let (executor, principal) = (self.clone(), request.caller.principal.clone());
            let work = async move { executor.execute_ready(ready, request, completion) };
            return self.long_work.spawn(&principal, work);
        }
        panics::inject("cql handler");
        let ReadyStatement { prepared, bound } = ready;
        if let Err(error) = self.authorize(&bound.plan, &request.caller.principal) {
            return completion.complete(Ok(Err(error)));
        }
        let values = match values_of(&mut request, &bound.markers) {
            Ok(values) => values,
            Err(error) => return completion.complete(Ok(Err(error))),
        };
        let retry_context = RetryContext { prepared, request, values };
        match &bound.plan {
            StatementPlan::Use(keyspace) => {
                completion.complete(Ok(Ok(ResultBody::SetKeyspace(keyspace.clone()).into())))
            }
            StatementPlan::Describe(describe) => {
                let rows = describe::rows(self, describe, retry_context.prepared.keyspace.as_deref());
                completion.complete(Ok(rows.map(|rows| ResultBody::Rows(rows).into())));
            }
            StatementPlan::ChangeSchema => {
                let RetryContext { prepared, request, .. } = retry_context;
                let event = trace_events::schema_change(request.caller.trace.as_ref());
                let completion = trace_events::on_answer(event, completion);
                let executor = self.clone();
                runtime::task::spawn_for_client(async move {
                    let outcome =
                        schema_change::execute(&executor, &prepared, &request.caller.principal).await;
                    completion.complete(Ok(outcome));
                });
            }
            StatementPlan::ChangeAccess => {
                let RetryContext { prepared, request, .. } = retry_context;
                let executor = self.clone();
                runtime::task::spawn_for_client(async move {
                    let outcome =
                        access_change::execute(&executor, &prepared, &request.caller.principal).await;
                    completion.complete(Ok(outcome));
                });
            }
            StatementPlan::ListAccess(plan) => {
                let principal = &retry_context.request.caller.principal;
                let result = access_list::result(&self.store, plan, principal);
                completion.complete(Ok(result.map(Into::into)));
            }
            StatementPlan::Modify(modify) => write::start(self, modify, retry_context, completion),
            StatementPlan::Batch(batch) => batch::start(self, batch, retry_context, completion),
            StatementPlan::Select(select) => read::start(self, select, retry_context, completion),
        }
    }

    /// Returns true if a request failed because the id of the table or of an index has changed since the statement was
    /// planned. The ids change when the table is truncated, or dropped and created again. An index may also have been
    /// dropped. In this case the request had no effect, and the statement can be executed again.
    fn has_new_table_id(&self, error: &Error, metadata: &TableMetadata) -> bool {
        if error.kind != ErrorKind::NotFound {
            return false;
        }
        let schema = self.store.catalog.schema();
        schema.table(&metadata.keyspace, &metadata.name).is_some_and(|table| {
            let exists = |id: TableId| table.data_ids().any(|existing| existing == id);
            metadata.id != Some(table.id) || !metadata.indexes.iter().all(|index| exists(index.id))
        })
    }

    fn bind(
        &self,
        parsed: &Parsed,
        keyspace: Option<&str>,
        schema: &Schema,
    ) -> Result<BoundStatement, CqlError> {
        self.with_scope(keyspace, schema, |scope| planner::bind(parsed, scope))
    }

    /// Calls `plan` with the definitions in `schema`, for a connection that uses `keyspace`.
    fn with_scope<T>(
        &self,
        keyspace: Option<&str>,
        schema: &Schema,
        plan: impl FnOnce(&BindScope<'_>) -> T,
    ) -> T {
        let cluster = self.store.catalog.cluster();
        let virtual_tables = &*self.virtual_tables;
        let metadata_cache = &self.metadata_cache;
        plan(&BindScope { schema, metadata_cache, cluster: &cluster, virtual_tables, keyspace })
    }

    /// Returns once this node knows every change of the schema and of roles that was acknowledged before this call. A
    /// plan for an older schema could say that a dropped table exists.
    ///
    /// # Errors
    /// Fails if this node does not reach a majority of the cluster. The error says that the statement had no effect, so
    /// that drivers may send it to another node.
    async fn await_current_catalog(&self) -> Result<(), CqlError> {
        let reached = runtime::time::timeout(CATALOG_LIMIT, self.store.catalog_barrier()).await;
        let outcome = reached.unwrap_or_else(|| {
            Err(Error::busy(
                "this node does not reach a majority of the cluster, so it may not know the current schema; \
                 the statement had no effect",
            ))
        });
        outcome.map_err(|error| failed(error, StoreOperation::SchemaChange, Consistency::All))
    }

    /// Returns true if no keyspace has changed since the statement was prepared.
    pub(crate) fn is_current(&self, prepared: &PreparedStatement) -> bool {
        prepared.initial_epoch == self.store.catalog.schema().definitions_epoch
    }

    /// Returns true if the client's metadata of the statement is still valid.
    pub(crate) fn is_usable(&self, prepared: &PreparedStatement) -> bool {
        self.current(&self.store.catalog.schema(), prepared).is_ok()
    }

    /// Returns the plan for the current schema. Creates a new plan if the schema has changed.
    fn current(
        &self,
        schema: &Schema,
        prepared: &PreparedStatement,
    ) -> Result<Arc<BoundStatement>, CqlError> {
        {
            let current = prepared.current.read();
            if current.0 == schema.definitions_epoch {
                return Ok(current.1.clone());
            }
        }
        let bound = Arc::new(self.bind(&prepared.parsed, prepared.keyspace.as_deref(), schema)?);
        if bound.markers != prepared.initial.markers || bound.result != prepared.initial.result {
            // The client still has the old metadata, so it would send values of the wrong types and misread the rows.
            return Err(CqlError::invalid(
                "The table of this prepared statement has changed; prepare the statement again",
            ));
        }
        let latest = (schema.definitions_epoch, bound.clone());
        *prepared.current.write() = latest;
        Ok(bound)
    }

    fn evaluation_context<'a>(&'a self, values: &'a [BoundValue]) -> EvaluationContext<'a> {
        EvaluationContext {
            values,
            clock: &self.clock,
            entropy: &self.entropy,
            time_uuids: &self.time_uuids,
            json_row: Default::default(),
        }
    }

    /// Reads a page of rows from the table that `metadata` describes, or from one of its indexes.
    async fn read_page(
        &self,
        read: ReadRequest,
        metadata: &TableMetadata,
        caller: &Caller,
    ) -> Result<Page, Error> {
        let permit = self.permit(caller, Action::Read, read.table)?;
        let event = trace_events::read(caller.trace.as_ref(), metadata, &read);
        future_of(|done| self.store.tables.read(permit, read, trace_events::on_answer(event, done))).await
    }

    /// Returns how many replicas must confirm a request at this consistency level. Returns 1 for system tables, and for
    /// tables that do not exist any more.
    fn required_replicas(&self, table: TableId, consistency: Consistency) -> u32 {
        let (schema, cluster) = (self.store.catalog.schema(), self.store.catalog.cluster());
        let keyspace = schema.table_of(table).and_then(|table| schema.keyspaces.get(&table.keyspace));
        let region = cluster.local_node().map_or("", |node| node.locality.region.as_str());
        keyspace.map_or(1, |keyspace| keyspace.required_replicas(consistency, region))
    }

    /// Returns the current time for a request in seconds since 1970. `requested` is the time that the client has set
    /// ([`StatementRequest::now_seconds`]).
    fn now_for(&self, requested: Option<i32>) -> u32 {
        requested.map_or_else(|| self.now_seconds(), i32::cast_unsigned)
    }

    fn now_seconds(&self) -> u32 {
        let seconds = self.clock.wall_micros() as i64 / MICROS_PER_SECOND;
        u32::try_from(seconds).unwrap_or(u32::MAX)
    }

    /// Returns the timestamp for a write for which the client has set none.
    fn next_timestamp(&self) -> i64 {
        self.store.tables.next_timestamp()
    }
}

/// Calls `body`. If `body` starts async tasks, they run on `runtime`, even if the calling thread has no runtime.
fn on_runtime<T>(runtime: Option<&RuntimeHandle>, body: impl FnOnce() -> T) -> T {
    match runtime {
        Some(runtime) => runtime.enter(body),
        None => body(),
    }
}

/// Takes the values out of the request, and returns one for each bind marker.
fn values_of(request: &mut StatementRequest, markers: &MarkerMetadata) -> Result<Vec<BoundValue>, CqlError> {
    let expected = markers.markers.len();
    match std::mem::replace(&mut request.values, BoundValues::Positional(Vec::new())) {
        BoundValues::Positional(values) if values.len() == expected => Ok(values),
        BoundValues::Positional(_) => Err(CqlError::invalid("Invalid amount of bind variables")),
        BoundValues::Named(named) => {
            let find = |spec: &ColumnSpec| match named.get(&*spec.name) {
                Some(value) => Ok(value.clone()),
                None => Err(CqlError::invalid("Invalid amount of bind variables")),
            };
            markers.markers.iter().map(find).collect()
        }
    }
}

/// Converts a serial consistency level to the level with the same number of replicas for requests without Paxos.
/// Returns other levels unchanged.
fn without_paxos(consistency: Consistency) -> Consistency {
    match consistency {
        Consistency::Serial => Consistency::Quorum,
        Consistency::LocalSerial => Consistency::LocalQuorum,
        consistency => consistency,
    }
}

/// Converts an error of the store to a [`CqlError`].
fn failed(error: Error, store_operation: StoreOperation, consistency: Consistency) -> CqlError {
    CqlError::Store { error, store_operation, consistency }
}
