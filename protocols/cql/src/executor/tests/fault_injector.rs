//! Tests statements that are disturbed between two requests to the store: the table is truncated, the store reports
//! corruption, time passes, or the client disconnects.

use std::{
    collections::VecDeque,
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering},
    },
    time::Duration,
};

use api::{
    Action, BatchRequest, CasOutcome, CasRequest, Cluster, Completion, CompletionQueue, Consistency,
    CounterRequest, Page, Permit, Principal, ReadRequest, Resource, SchemaChange, SizeRequest, Store,
    TableSize, Tables, WriteRequest, completion,
};
use core_types::{Error, ErrorKind, TableId};
use runtime::Clock;
use runtime::sync::Mutex;

use super::{NOW_MICROS, SETUP, all_pages, model::Model, story::StatementRunner, story::row_texts};
use crate::{
    cql_error::{CqlError, StoreOperation},
    errors::error_response,
    messages::{ResultBody, StatementOutcome, StatementRequest},
};

/// A function that runs before a request reaches the store. If it returns an error, the request fails with this error.
type Hook = Box<dyn FnOnce(&Store) -> Result<(), Error> + Send>;

/// Passes all requests to a store, and runs a hook before each request.
struct FaultInjector {
    store: Store,
    /// Hooks for the next requests, one for each. `None` means that nothing is done before the request.
    hooks: Mutex<VecDeque<Option<Hook>>>,
}

impl FaultInjector {
    fn run_hook(&self) -> Result<(), Error> {
        let hook = self.hooks.lock().pop_front();
        hook.flatten().map_or(Ok(()), |hook| hook(&self.store))
    }
}

impl Tables for FaultInjector {
    fn next_timestamp(&self) -> i64 {
        self.store.tables.next_timestamp()
    }

    fn write(&self, permit: Permit, write: WriteRequest, completion: Completion<()>) {
        match self.run_hook() {
            Ok(()) => self.store.tables.write(permit, write, completion),
            Err(cause) => completion.complete(Err(cause)),
        }
    }

    fn write_batch(&self, permits: Vec<Permit>, batch: BatchRequest, completion: Completion<()>) {
        match self.run_hook() {
            Ok(()) => self.store.tables.write_batch(permits, batch, completion),
            Err(cause) => completion.complete(Err(cause)),
        }
    }

    fn add_to_counters(&self, permit: Permit, counters: CounterRequest, completion: Completion<()>) {
        match self.run_hook() {
            Ok(()) => self.store.tables.add_to_counters(permit, counters, completion),
            Err(cause) => completion.complete(Err(cause)),
        }
    }

    fn read(&self, permit: Permit, read: ReadRequest, completion: Completion<Page>) {
        match self.run_hook() {
            Ok(()) => self.store.tables.read(permit, read, completion),
            Err(cause) => completion.complete(Err(cause)),
        }
    }

    fn compare_and_set(&self, permit: Permit, cas: CasRequest, completion: Completion<CasOutcome>) {
        match self.run_hook() {
            Ok(()) => self.store.tables.compare_and_set(permit, cas, completion),
            Err(cause) => completion.complete(Err(cause)),
        }
    }

    fn estimate_size(&self, permit: Permit, size: SizeRequest, completion: Completion<TableSize>) {
        match self.run_hook() {
            Ok(()) => self.store.tables.estimate_size(permit, size, completion),
            Err(cause) => completion.complete(Err(cause)),
        }
    }

    fn build_index(&self, permit: Permit, index: TableId, completion: Completion<()>) {
        match self.run_hook() {
            Ok(()) => self.store.tables.build_index(permit, index, completion),
            Err(cause) => completion.complete(Err(cause)),
        }
    }
}

/// Creates a script runner with a fault injector. The store returns pages of at most `step_rows` rows.
fn runner(step_rows: usize) -> (StatementRunner, Arc<FaultInjector>, Clock) {
    let clock = Clock::simulated(NOW_MICROS);
    let store = Model::store(step_rows, &clock);
    let injector = Arc::new(FaultInjector { store: store.clone(), hooks: Mutex::default() });
    let mut runner = StatementRunner::new(Store { tables: injector.clone(), ..store }, clock.clone());
    runner.run_script(SETUP);
    (runner, injector, clock)
}

/// Lets `requests` requests pass, and runs `hook` before the next request.
fn after(
    injector: &FaultInjector,
    requests: usize,
    hook: impl FnOnce(&Store) -> Result<(), Error> + Send + 'static,
) {
    let mut hooks = injector.hooks.lock();
    hooks.extend((0..requests).map(|_| None));
    hooks.push_back(Some(Box::new(hook)));
}

fn truncate(store: &Store) -> Result<(), Error> {
    let permit = store.authorizer.authorize(&Principal::Node, Action::Alter, Resource::Cluster)?;
    let (done, _answered) = completion();
    let change = SchemaChange::TruncateTable { keyspace: "test".to_owned(), name: "t".to_owned() };
    store.catalog.change_schema(permit, change, &store.catalog.schema(), done);
    Ok(())
}

fn rows_of(outcome: StatementOutcome) -> Vec<Vec<String>> {
    let ResultBody::Rows(rows) = outcome.unwrap().body else { panic!("rows were expected") };
    row_texts(&rows)
}

/// Tests that a statement has the same outcome as if the table had been truncated before the statement.
#[test]
fn a_statement_is_retried_after_a_truncation() {
    let changes = [
        ("INSERT INTO t (k, c, v) VALUES (7, 7, 7)", 0),
        ("UPDATE t SET v = 7 WHERE k IN (7, 8, 9) AND c = 7", 0),
        ("INSERT INTO t (k, c, v) VALUES (7, 7, 7) IF NOT EXISTS", 0),
        ("BEGIN BATCH INSERT INTO t (k, c, v) VALUES (7, 7, 7) APPLY BATCH", 0),
        ("BEGIN BATCH UPDATE t SET v = 7 WHERE k IN (7, 8, 9) AND c = 7; APPLY BATCH", 0),
        ("BEGIN BATCH INSERT INTO t (k, c, v) VALUES (7, 7, 7) IF NOT EXISTS APPLY BATCH", 0),
    ];
    for (statement, requests) in changes {
        let (runner, injector, _) = runner(usize::MAX);
        after(&injector, requests, truncate);
        runner.execute(statement, StatementRequest::default()).unwrap();
        let keys = rows_of(runner.execute("SELECT k, v FROM t", StatementRequest::default()));
        let written = if statement.contains(" IN ") { 3 } else { 1 };
        assert_eq!(keys.len(), written, "{statement}");
        assert!(keys.iter().all(|row| row[1] == "7"), "{statement}");
    }
    let reads = [
        ("SELECT v FROM t WHERE k = 1 AND c = 1", 0),
        ("SELECT v FROM t WHERE k IN (1, 2)", 1),
        ("SELECT v FROM t", 0),
        ("SELECT v FROM t", 2),
    ];
    for (statement, requests) in reads {
        let (runner, injector, _) = runner(1);
        after(&injector, requests, truncate);
        assert_eq!(
            rows_of(runner.execute(statement, StatementRequest::default())),
            [[""; 0]; 0],
            "{statement}"
        );
    }
    // Even two truncations in a row must not cause an error.
    let (runner, injector, _) = runner(1);
    after(&injector, 0, truncate);
    after(&injector, 0, truncate);
    runner.execute("INSERT INTO t (k, c, v) VALUES (7, 7, 7)", StatementRequest::default()).unwrap();
    assert_eq!(rows_of(runner.execute("SELECT v FROM t", StatementRequest::default())), [["7"]]);
}

/// Tests that a paging state remains valid when its table is truncated.
#[test]
fn the_next_page_after_a_truncation_has_the_new_rows() {
    let (mut runner, injector, _) = runner(usize::MAX);
    let page =
        |state| StatementRequest { page_size: Some(1), paging_state: state, ..StatementRequest::default() };
    let ResultBody::Rows(first) = runner.execute("SELECT k FROM t", page(None)).unwrap().body else {
        panic!()
    };
    assert_eq!(row_texts(&first), [["1"]]);
    truncate(&injector.store).unwrap();
    assert!(rows_of(runner.execute("SELECT k FROM t", page(first.paging_state.clone()))).is_empty());
    runner.run_script("INSERT INTO t (k, c, v) VALUES (1, 9, 9)\n");
    assert_eq!(rows_of(runner.execute("SELECT c FROM t", page(first.paging_state))), [["9"]]);
    assert_eq!(all_pages(&runner, "SELECT c FROM t", 1), [["9"]]);
}

/// Tests that a statement fails if its table is dropped, and is not executed again as after a truncation.
#[test]
fn a_statement_fails_if_its_table_is_dropped_meanwhile() {
    let (runner, injector, _) = runner(usize::MAX);
    after(&injector, 0, |store| {
        let permit = store.authorizer.authorize(&Principal::Node, Action::Alter, Resource::Cluster)?;
        let (done, _answered) = completion();
        let change = SchemaChange::DropTable { keyspace: "test".to_owned(), name: "t".to_owned() };
        store.catalog.change_schema(permit, change, &store.catalog.schema(), done);
        Ok(())
    });
    let error = runner.execute("SELECT * FROM t", StatementRequest::default()).unwrap_err();
    assert!(
        matches!(error, CqlError::Store { error: Error { kind: ErrorKind::NotFound, .. }, .. }),
        "{error}"
    );
}

/// Tests that the client gets the store's error message, and that the next statement succeeds.
#[test]
fn corruption_fails_only_the_statement_that_reads_it() {
    for (statement, requests) in [("SELECT v FROM t WHERE k = 1 AND c = 1", 0), ("SELECT v FROM t", 1)] {
        let (runner, injector, _) = runner(1);
        after(&injector, requests, |_| Err(Error::corrupt("tree/7.tree: data block at 4096: checksum")));
        let error = runner.execute(statement, StatementRequest::default()).unwrap_err();
        let CqlError::Store { error: cause, store_operation: StoreOperation::Read, .. } = &error else {
            panic!("{error:?}")
        };
        assert_eq!(cause.kind, ErrorKind::Corrupt);
        let failure = error_response(error, &Cluster::default());
        assert!(failure.message.contains("tree/7.tree: data block at 4096: checksum"), "{failure:?}");
        assert!(!rows_of(runner.execute(statement, StatementRequest::default())).is_empty());
    }
}

fn timed_out(outcome: StatementOutcome) -> bool {
    match outcome {
        Err(CqlError::Store { error: cause, store_operation: StoreOperation::Read, .. }) => {
            assert_eq!(cause.kind, ErrorKind::Uncertain { received: 0, required: 1 });
            assert_eq!(cause.message, "Operation timed out - received only 0 responses.");
            true
        }
        Err(other) => panic!("{other}"),
        Ok(_) => false,
    }
}

/// Tests the time limit, which applies to each page, however many requests to the store the page needs. A `count` gets
/// a new time limit for each page of rows that it counts.
#[test]
fn a_read_that_takes_too_long_times_out() {
    let slow = |injector: &FaultInjector, clock: &Clock, seconds: u64| {
        for _ in 0..4 {
            let clock = clock.clone();
            after(injector, 0, move |_| {
                clock.advance(Duration::from_secs(seconds));
                Ok(())
            });
        }
    };
    let cases = [
        // This query takes three requests, and the time limit is checked before each request.
        ("SELECT v FROM t", 4, false),
        ("SELECT v FROM t", 5, true),
        ("SELECT v FROM t WHERE v = 5 ALLOW FILTERING", 5, true),
        ("SELECT v FROM t WHERE k IN (1, 2)", 2, false),
        ("SELECT v FROM t WHERE k IN (1, 2)", 3, true),
        ("SELECT v FROM t WHERE k = 1", 4, false),
        ("SELECT v FROM t WHERE k = 1", 5, true),
        // This query counts three rows with a page size of one, so each row has its own time limit of 10 s.
        ("SELECT count(*) FROM t", 9, false),
        ("SELECT count(*) FROM t", 10, true),
    ];
    for (statement, seconds, is_late) in cases {
        let (runner, injector, clock) = runner(1);
        slow(&injector, &clock, seconds);
        let page_size = statement.contains("count").then_some(1);
        let outcome =
            runner.execute(statement, StatementRequest { page_size, ..StatementRequest::default() });
        assert_eq!(timed_out(outcome), is_late, "{statement} {seconds}");
    }
}

#[test]
fn timeouts_say_how_many_replicas_the_level_needs() {
    let (mut runner, injector, clock) = runner(1);
    runner.run_script("CREATE TABLE hits (k int PRIMARY KEY, n counter)\n");
    let fails = |statement| {
        let request = StatementRequest { consistency: Consistency::Two, ..StatementRequest::default() };
        let CqlError::Store { error, .. } = runner.execute(statement, request).unwrap_err() else { panic!() };
        assert_eq!(error.kind, ErrorKind::Uncertain { received: 0, required: 2 }, "{statement}");
    };
    after(&injector, 0, move |_| {
        clock.advance(Duration::from_secs(10));
        Ok(())
    });
    fails("SELECT v FROM t");
    // Only the first of two partitions is written.
    after(&injector, 1, |_| Err(Error::busy("full")));
    fails("UPDATE hits SET n = n + 1 WHERE k IN (1, 2)");
}

/// A client that can disconnect while its statement runs.
#[derive(Default)]
struct DisconnectingClient {
    is_disconnected: AtomicBool,
    answer: Mutex<Option<StatementOutcome>>,
}

impl CompletionQueue<StatementOutcome> for DisconnectingClient {
    fn complete(&self, _: u64, answer: Result<StatementOutcome, Error>) {
        *self.answer.lock() = Some(answer.unwrap());
    }

    fn is_open(&self) -> bool {
        !self.is_disconnected.load(Ordering::Relaxed)
    }
}

/// Tests that a scan stops when its client has disconnected.
#[test]
fn a_read_stops_when_its_client_disconnects() {
    let (runner, injector, _) = runner(1);
    let client = Arc::new(DisconnectingClient::default());
    let watched = client.clone();
    after(&injector, 1, move |_| {
        watched.is_disconnected.store(true, Ordering::Relaxed);
        Ok(())
    });
    // The client disconnects before the second request. The third request must not happen.
    after(&injector, 0, |_| panic!("the read must have stopped"));
    let prepared = runner.prepare("SELECT count(*) FROM t").unwrap();
    runner.run_for(&prepared, Completion::new(client.clone(), 0));
    assert!(client.answer.lock().take().unwrap().is_err());
}
