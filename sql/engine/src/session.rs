//! A session: the statements of one client, one after the other.
//!
//! `statement_cache` parses statements, and `prepared` plans them. `control` begins and ends transactions, and `snapshots`
//! gives them their snapshots.
//! `statements` answers the statements that read or change data, and `commands` the others.
//! `jobs` runs such a statement once, `run` repeats that until a run is valid, and `effects` applies the last run.
//! `locks` takes the locks of a run, and `host` does its waits. `retry` provides what an interrupted run has lacked.
//! `timed` has the transactions of Spanner, and `key_operations` its reads and mutations.
//! `supervisor` applies the limits of time and memory. `streams` runs long queries, and `result_reads` loads their rows.
//!
//! The main methods return boxed futures to shorten the build. Otherwise, each crate that calls them would compile them again.

mod analysis;
mod boxing;
mod bulk;
mod commands;
mod constraints;
mod control;
mod copy;
mod cursor_locks;
mod cursors;
mod effects;
mod etcd_commit;
mod host;
mod index_build;
mod jobs;
mod key_operations;
mod known_metadata;
mod locks;
mod monitoring;
mod notifications;
mod prepared;
mod presence;
mod ranges;
mod read_locks;
mod result_reads;
mod retry;
mod roles;
mod run;
mod running_commit;
mod schemas;
mod snapshots;
mod staleness;
mod statement_cache;
mod statements;
mod streams;
mod supervisor;
mod temporary;
mod timed;

use std::{
    collections::BTreeMap,
    net::SocketAddr,
    pin::Pin,
    sync::{Arc, OnceLock},
    time::Duration,
};

use api::{Principal, Store};
use core_types::{Error, GroupId, MemoryReservation, NodeId};
use futures_util::future::BoxFuture;
use kv::KvClient;
use sql_syntax::{
    Dialect,
    ast::{CopyOptions, Statement},
};
use sql_types::{Datum, Environment, SqlError, SqlResult, SqlState};
use tokio::sync::Notify;

use self::{
    boxing::boxed,
    control::Block,
    cursor_locks::CursorLocks,
    notifications::{Channels, Subscription},
    statement_cache::StatementCache,
};
pub use self::{
    copy::CopyTarget,
    supervisor::Supervisor,
    timed::{ReadWriteMode, TimedTransaction},
};
pub use crate::executor::prepared_sql::{ParsedStatement, PreparedSql, StatementKind};
use crate::{
    access::Privilege,
    activity::{Registration, SessionActivity},
    ddl,
    engine::SqlEngine,
    executor::{Attempts, Purpose, SequenceValues, Services},
    interruption::{read_with, sql_error},
    kept_cursors::KeptCursors,
    limits::{Canceller, QueryMemory},
    privileges::Rights,
    results::{Notice, ResultColumn, ResultRows},
    row_numbers::RowNumbers,
    schema::{Database, DatabaseSchema},
    schema_store::{find_database, undefined_database},
    session_defaults::first_variables,
    spill::{FileQuota, SpillSpace},
    system::SessionState,
    variables::Variables,
};

/// Returns the verifiers of all protocols for the name of a role and its password.
pub type PasswordHasher = Arc<
    dyn Fn(String, String) -> Pin<Box<dyn Future<Output = Result<BTreeMap<String, String>, Error>> + Send>>
        + Send
        + Sync,
>;

/// Describes the client of a new session.
#[derive(Clone)]
pub struct SessionStart {
    /// The client, as the authorizer knows it.
    pub principal: Principal,
    /// The name that `current_user` returns.
    pub user: String,
    /// Name of the database.
    pub database: String,
    /// The variant of SQL in the client's statements.
    pub dialect: Dialect,
    /// Names and values of the variables that the client sets at the start.
    pub parameters: Vec<(String, String)>,
    /// The number that `pg_backend_pid` returns.
    pub process_id: i32,
    /// The client's end of the connection.
    pub address: Option<SocketAddr>,
    /// Gets a permit from `pg_terminate_backend`, or if the session has missed notifications.
    /// The caller must then drop the session, and close its connection.
    pub termination: Arc<Notify>,
    /// `None` if the session cannot set passwords.
    pub password_hasher: Option<PasswordHasher>,
}

/// Says whether a session is inside `BEGIN`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum TransactionStatus {
    /// Outside of `BEGIN`.
    Idle,
    /// After `BEGIN`.
    InTransaction,
    /// After `BEGIN` and an error. Only a rollback is accepted.
    Failed,
}

/// The result of a statement.
#[derive(Debug)]
pub enum StatementOutcome {
    /// The statement was empty.
    Empty,
    /// The statement returns no rows.
    Done {
        /// The text that ends the result, such as `UPDATE 3`.
        tag: String,
    },
    /// The statement returns rows.
    Rows(ResultRows),
    /// The client must now send rows, for [`SqlSession::copy_rows`].
    CopyIn(CopyTarget),
    /// The rows must be sent in the format of `COPY`.
    CopyOut(ResultRows, CopyOptions),
}

impl StatementOutcome {
    fn done(tag: &str) -> StatementOutcome {
        StatementOutcome::Done { tag: tag.to_owned() }
    }
}

/// An open cursor.
struct Cursor {
    /// Counts the cursors and portals of the session from 0.
    number: u64,
    rows: ResultRows,
    /// Holds the error that has kept fetched rows from reaching the client.
    failure: Arc<OnceLock<SqlError>>,
    /// The locks that `FETCH` takes, if `DECLARE` has left them.
    locks: Option<CursorLocks>,
    /// `true` once the transaction that declared the cursor has committed.
    is_committed: bool,
    /// `true` if the cursor stays open after the commit.
    is_held: bool,
    _memory: MemoryReservation,
}

/// The session of one client. Dropping it rolls its transaction back.
///
/// The caller runs in [`crate::with_statement_threads`], and calls [`SqlSession::begin_request`] for each message of the
/// client. After every error, the caller must call [`SqlSession::fail`]. If a future of the session is dropped before it is
/// complete, the session must be dropped too.
pub struct SqlSession {
    engine: SqlEngine,
    client: KvClient,
    node: NodeId,
    services: Arc<Services>,
    state: SessionState,
    /// The current transaction, explicit or implicit.
    block: Option<Block>,
    transaction_number: u64,
    /// `true` if the transaction of the last commit had changes.
    has_committed_changes: bool,
    seen: staleness::SeenData,
    metadata: known_metadata::KnownMetadata,
    presence: presence::Presence,
    /// Accounts for the variables, with the earlier values that a rollback or a report needs.
    variables_memory: MemoryReservation,
    /// Accounts for the committed temporary objects.
    temporary_memory: MemoryReservation,
    /// Has the deadline of the current statement or message.
    supervisor: Supervisor,
    statements: StatementCache,
    cursors: BTreeMap<String, Cursor>,
    declared_cursors: u64,
    /// Holds the lowest portal number that `ROLLBACK TO` has closed, until the protocol removes those portals.
    first_closed_portal: Option<u64>,
    /// `None` until a statement has used a sequence.
    sequence_values: Option<Arc<SequenceValues>>,
    registration: Registration,
    notices: Vec<Notice>,
    channels: Channels,
    /// Exists while the session listens to a channel.
    subscription: Option<Subscription>,
    termination: Arc<Notify>,
    password_hasher: Option<PasswordHasher>,
    /// The variables as the client knows them.
    reported: Option<Variables>,
}

impl SqlEngine {
    /// Returns what an executor needs of a session.
    pub(crate) fn session_parts(
        &self,
        store: &Store,
        principal: Principal,
        (user, process_id): (String, i32),
        variables: Variables,
        database: Database,
    ) -> (Services, SessionState) {
        let share = self.memory.of(principal.user_name());
        let row_numbers = Arc::new(runtime::sync::ConnectionMutex::new(RowNumbers::new(&share)));
        let memory = QueryMemory::new(share);
        let services = Services {
            spill: SpillSpace {
                memory: memory.clone(),
                step_bytes: self.step_bytes,
                folder: self.temporary_folder.clone(),
                quota: FileQuota {
                    bytes: self.temporary_bytes.of(principal.user_name()),
                    files: self.temporary_files.of(principal.user_name()),
                },
            },
            short_work_meter: memory.meter(),
            memory,
            sequences: self.sequences.clone(),
            exported_snapshots: self.exported_snapshots.clone(),
            statistics: self.statistics.clone(),
            canceller: Canceller::default(),
            progress: Default::default(),
            clock: self.clock.clone(),
            threads: self.threads.clone(),
            waiting_threads: self.waiting_threads.clone(),
            advisory_locks: Default::default(),
            routines: Default::default(),
            named_statements: Default::default(),
            change_schema: |executor, change| ddl::run(executor, change).map(|outcome| outcome.tag),
            outbox_bytes: self.outbox_bytes,
            injected_bug: self.injected_bug,
            user: principal.user_name().map(str::to_owned),
        };
        let state = SessionState {
            schema: Arc::new(DatabaseSchema::new(database)),
            dialect: Dialect::default(),
            partition: None,
            variables,
            constraint_modes: Default::default(),
            new_labels: Vec::new(),
            user,
            role_changes: Default::default(),
            rights: Arc::new(Rights::new(store, principal)),
            process_id,
            activity: self.activity.clone(),
            session: None,
            cursors: Arc::default(),
            row_numbers,
            transaction_time: 0,
            statement_time: 0,
            clock: self.clock.clone(),
            entropy: self.entropy.clone(),
            deferred_settings: Default::default(),
            function_settings: Vec::new(),
        };
        (services, state)
    }

    /// Opens a session.
    ///
    /// # Errors
    /// 3D000 if the database does not exist, 42501 without `CONNECT`, 57P03 without a majority, and the errors of `SET` for the parameters.
    pub async fn open_session(
        &self,
        store: &Store,
        group: GroupId,
        start: SessionStart,
    ) -> SqlResult<SqlSession> {
        let SessionStart {
            principal,
            user,
            database: name,
            dialect,
            parameters,
            process_id,
            address,
            termination,
            password_hasher,
        } = start;
        let client = self.client(store, group).for_session();
        let find = move |transaction: &_, tier| {
            find_database(transaction, &name, tier)?.ok_or_else(|| undefined_database(&name).into())
        };
        let (found_at, database) = read_with(client.begin().await.map_err(sql_error)?, find).await?;
        let database = database?;
        if database.is_googlesql && dialect == Dialect::Postgresql {
            let message = format!(
                "database \"{}\" has the dialect GoogleSQL, which only clients of Spanner can use",
                database.name
            );
            return Err(SqlError::new(SqlState::FEATURE_NOT_SUPPORTED, message));
        }
        let dialect = if database.is_googlesql { Dialect::GoogleSql } else { dialect };
        let mut variables =
            first_variables(&Rights::new(store, principal.clone()), &user, &database, parameters)?;
        variables.set_constant("max_connections", &self.max_connections.to_string());
        let (services, mut state) =
            self.session_parts(store, principal, (user, process_id), variables, database);
        state.dialect = dialect;
        state.rights.require_on_database(&state.schema.database, Privilege::Connect)?;

        let activity = SessionActivity {
            progress: services.progress.clone(),
            process_id,
            user: state.user.clone(),
            login: services.user.clone(),
            database: state.schema.database.clone(),
            address,
            started_at: state.now(),
            canceller: services.canceller.clone(),
            termination: termination.clone(),
            status: Default::default(),
        };
        let registration = self.activity.register(client.session().unwrap_or_default(), activity);
        state.session = Some(registration.session.clone());
        let services = Arc::new(services);
        let mut session = SqlSession {
            registration,
            password_hasher,
            engine: self.clone(),
            client,
            node: store.catalog.cluster().local,
            state,
            block: None,
            transaction_number: 0,
            supervisor: Supervisor::new(services.clone()),
            has_committed_changes: false,
            seen: staleness::SeenData { timestamp: found_at.snapshot_timestamp(), lacks_commit: false },
            variables_memory: services.memory.keep(0, 0)?,
            temporary_memory: services.memory.keep(0, 0)?,
            statements: StatementCache::new(&services.memory),
            services,
            cursors: BTreeMap::new(),
            declared_cursors: 0,
            first_closed_portal: None,
            sequence_values: None,
            notices: Vec::new(),
            channels: Channels::default(),
            subscription: None,
            termination,
            reported: None,
            metadata: Default::default(),
            presence: Default::default(),
        };
        session.enter_database().await?;
        session.show_idle();
        Ok(session)
    }
}

impl SqlSession {
    /// Executes a statement without parameters. See [`SqlSession::execute`].
    pub async fn execute_parsed(
        &mut self,
        statement: ParsedStatement,
        is_last: bool,
    ) -> SqlResult<StatementOutcome> {
        self.execute(&PreparedSql::undescribed(statement), Vec::new(), is_last).await
    }

    /// Executes a prepared statement.
    ///
    /// `is_last` says that the next call is [`SqlSession::sync`]. Outside of `BEGIN`, the session then commits at once,
    /// and repeats the statement after a conflict. Only a query that streams its rows leaves the commit to that call.
    pub fn execute<'a>(
        &'a mut self,
        prepared: &'a PreparedSql,
        parameters: Vec<Datum>,
        is_last: bool,
    ) -> BoxFuture<'a, SqlResult<StatementOutcome>> {
        boxed(move || self.execute_statement(prepared, parameters, is_last))
    }

    async fn execute_statement(
        &mut self,
        prepared: &PreparedSql,
        parameters: Vec<Datum>,
        is_last: bool,
    ) -> SqlResult<StatementOutcome> {
        let Some(statement) = prepared.statement() else { return Ok(StatementOutcome::Empty) };
        self.supervisor.share_worker().await;
        self.begin_statement(statement)?;
        self.show_active(prepared);

        // Short transactions consist of these statements. All others share one large future.
        let outcome = match statement {
            _ if statement.is_query_or_change() => {
                self.run_statement(prepared, Attempts::new(parameters, Purpose::Plain), is_last).await
            }
            Statement::Begin { modes, is_start } => {
                self.begin(*modes, if *is_start { "START TRANSACTION" } else { "BEGIN" })
            }
            Statement::Commit => self.end(true).await,
            Statement::Rollback => self.end(false).await,
            _ => boxed(|| self.run_command(prepared, statement, parameters, is_last)).await,
        };

        if let Some(block) = &mut self.block {
            block.has_statements = true;
        }
        self.release_advisory_locks().await;
        outcome
    }

    /// Releases the advisory locks that the last statement or the end of a transaction has given up.
    async fn release_advisory_locks(&mut self) {
        let unused = self.services.if_advisory_locks(|locks| locks.end_statement()).unwrap_or_default();
        for lock in unused {
            boxed(|| lock.release(&self.client)).await;
        }
    }

    /// Starts the clock of a statement, and begins an implicit transaction if there is none.
    fn begin_statement(&mut self, statement: &Statement) -> SqlResult<()> {
        self.begin_work(matches!(
            statement,
            Statement::Commit | Statement::Rollback | Statement::Chain { .. } | Statement::RollbackTo(_)
        ))
    }

    /// Begins a statement, a read by keys or a list of mutations. Refuses a failed transaction, unless `ends_failure` is set.
    fn begin_work(&mut self, ends_failure: bool) -> SqlResult<()> {
        if self.status() == TransactionStatus::Failed && !ends_failure {
            let message = "current transaction is aborted, commands ignored until end of transaction block";
            return Err(SqlError::new(SqlState::IN_FAILED_SQL_TRANSACTION, message));
        }
        if !self.state.rights.is_valid() {
            let message = format!("role \"{}\" is no longer permitted to log in", self.state.user);
            return Err(SqlError::new(SqlState::INVALID_AUTHORIZATION_SPECIFICATION, message));
        }
        if !ends_failure {
            self.services.canceller.check()?;
        }
        self.adopt_role();
        self.state.statement_time = self.state.now();
        self.start_clock();
        self.block();
        Ok(())
    }

    fn start_clock(&mut self) {
        let timeout = self.state.variables.statement_timeout();
        self.supervisor.deadline = timeout.map(|timeout| self.state.clock.time_since_boot() + timeout);
    }

    /// Begins the work for a message of the client. An earlier request to cancel has no effect on this work.
    pub fn begin_request(&mut self) {
        self.services.canceller.reset();
        self.start_clock();
    }

    /// Returns the supervisor of the current statement or message.
    pub fn supervisor(&self) -> &Supervisor {
        &self.supervisor
    }

    /// Returns the time zone and the other facts that the text formats of values need.
    pub fn environment(&self) -> &dyn Environment {
        &self.state
    }

    /// Returns a handle with which another task can cancel this session's statements.
    pub fn canceller(&self) -> Canceller {
        self.services.canceller.clone()
    }

    /// Removes and returns the notices that the client has not got yet.
    pub fn take_notices(&mut self) -> Vec<Notice> {
        std::mem::take(&mut self.notices)
    }

    /// Returns the reported variables that have changed since the last call. The first call returns all of them.
    pub fn take_changed_parameters(&mut self) -> Vec<(&'static str, String)> {
        if self.reported.as_ref().is_some_and(|reported| reported.shares_values_with(&self.state.variables)) {
            return Vec::new();
        }
        let earlier = self.reported.replace(self.state.variables.clone());
        self.state.variables.reported_changes(earlier.as_ref())
    }

    /// Returns how long the client may now be silent before its connection is closed.
    pub fn idle_timeout(&self) -> Option<Duration> {
        self.state
            .variables
            .idle_in_transaction_timeout()
            .filter(|_| self.status() != TransactionStatus::Idle)
    }

    /// Returns the columns of an open cursor.
    pub fn cursor_columns(&self, name: &str) -> Option<Arc<[ResultColumn]>> {
        self.cursors
            .get(name)
            .map(|cursor| &cursor.rows.columns)
            .or(self.state.cursors.columns(name))
            .cloned()
    }

    /// Returns the number for a new cursor or portal.
    pub fn next_cursor_number(&mut self) -> u64 {
        self.declared_cursors += 1;
        self.declared_cursors - 1
    }

    /// Returns the lowest portal number that a rollback to a savepoint has closed since the last call.
    pub fn take_first_closed_portal(&mut self) -> Option<u64> {
        self.first_closed_portal.take()
    }

    /// Closes a cursor, and returns whether it was open.
    pub fn close_cursor(&mut self, name: &str) -> bool {
        self.cursors.remove(name).is_some() || Arc::make_mut(&mut self.state.cursors).close(name).is_ok()
    }

    fn close_all_cursors(&mut self) {
        self.cursors.clear();
        KeptCursors::retain(&mut self.state.cursors, |_| false);
    }

    fn warn(&mut self, code: SqlState, message: impl Into<String>) {
        self.notices.push(Notice { severity: "WARNING", error: SqlError::new(code, message) });
    }
}
