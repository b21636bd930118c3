//! Simulates a client of SQL: it connects with a random isolation level, and runs the transactions of its activities.

use std::{sync::Arc, time::Duration};

use api::Store;
use runtime::{Entropy, sync::Mutex, time};
use sql::{SqlEngine, with_statement_threads};
use sql_types::{SqlResult, SqlState};

use super::{
    connection::Connection,
    items,
    journal::{Journal, Report, Stage},
    queue, references, schema_changes, tickets,
    transaction::{Failure, Level, SqlTransaction},
    transfers::{self, INITIAL_BALANCE},
};
use crate::{
    coverage::CoveragePoint,
    plan::{Scenario, SqlActivity},
};

/// Time between two attempts to connect.
const RECONNECT_PAUSE: Duration = Duration::from_millis(50);
/// Number of transactions after which a client connects again, with other variables.
const CONNECTION_TRANSACTIONS: usize = 12;
/// Maximum time after which a connection breaks, if it does, in microseconds.
const BREAK_US: u64 = 1_000_000;

#[derive(Clone)]
pub(super) struct Client {
    pub(super) engine: SqlEngine,
    pub(super) store: Store,
    pub(super) plan: Arc<Scenario>,
    pub(super) journal: Arc<Mutex<Journal>>,
    pub(super) entropy: Entropy,
}

impl Client {
    /// Creates the tables, unless they exist.
    pub(super) async fn create_schema(self) {
        let last = self.plan.accounts() - 1;
        let accounts = format!("INSERT INTO accounts SELECT generate_series(0, {last}), {INITIAL_BALANCE}");
        let script = [include_str!("schema.sql"), &accounts].concat();

        // The script is one transaction, so an existing table shows that an earlier attempt has committed.
        let create = async move {
            while self.stage() == Stage::Creating {
                match self.run_script(&script).await {
                    Err(error) if error.code != SqlState::DUPLICATE_TABLE => {
                        self.report(Report::Note(format!("the creation of the tables has failed: {error}")));
                        self.report(Report::Failed(error));
                        time::sleep(RECONNECT_PAUSE).await;
                    }
                    _ => self.journal.lock().stage = Stage::Running,
                }
            }
        };
        with_statement_threads(create).await;
    }

    async fn run_script(&self, script: &str) -> SqlResult<()> {
        Connection::open(&self.engine, &self.store, &[]).await?.run(script).await
    }

    /// Uses one connection after the other, until the clients must stop. `think_us` limits the pause before a transaction.
    pub(super) async fn run(self, activities: Vec<SqlActivity>, think_us: u64) {
        let connect = async move {
            while self.stage() == Stage::Creating {
                time::sleep(RECONNECT_PAUSE).await;
            }

            // A broken connection drops its session wherever that is waiting, also within a commit.
            while self.stage() == Stage::Running {
                let lifetime = if self.one_in(4) { self.up_to(BREAK_US) } else { Duration::MAX };
                match time::timeout(lifetime, Box::pin(self.use_connection(&activities, think_us))).await {
                    None => self.reach(CoveragePoint::SqlConnectionBroke),
                    Some(Err(error)) => self.report(Report::Failed(error)),
                    Some(Ok(())) => continue,
                }
                time::sleep(RECONNECT_PAUSE).await;
            }
        };
        with_statement_threads(connect).await;
    }

    async fn use_connection(&self, activities: &[SqlActivity], think_us: u64) -> SqlResult<()> {
        let level = self.any_of(&Level::ALL);
        let parameters = [
            ("default_transaction_isolation", level.name()),
            // The tables are so small that plans would hardly ever use an index.
            ("enable_seqscan", self.any_of(&["on", "off"])),
            ("statement_timeout", self.any_of(&["0", "0", "0", "150", "1000"])),
            ("lock_timeout", self.any_of(&["0", "0", "0", "50"])),
        ];
        let mut connection = Connection::open(&self.engine, &self.store, &parameters).await?;

        for _ in 0..CONNECTION_TRANSACTIONS {
            time::sleep(self.up_to(think_us)).await;
            if self.stage() != Stage::Running {
                break;
            }
            self.transact(&mut connection, level, self.any_of(activities)).await?;
        }
        Ok(())
    }

    /// Runs one transaction, and reports its failure. Returns an error if the connection must end.
    async fn transact(
        &self,
        connection: &mut Connection,
        level: Level,
        activity: SqlActivity,
    ) -> SqlResult<()> {
        let mut transaction = SqlTransaction::new(self, connection, level);
        let result = match activity {
            SqlActivity::Transfers => transfers::run(&mut transaction).await,
            SqlActivity::Queue => queue::run(&mut transaction).await,
            SqlActivity::References => references::run(&mut transaction).await,
            SqlActivity::Tickets => tickets::run(&mut transaction).await,
            SqlActivity::Items => items::run(&mut transaction).await,
            SqlActivity::SchemaChanges => schema_changes::run(&mut transaction).await,
            SqlActivity::Splits => schema_changes::split(&mut transaction).await,
        };

        let number = transaction.number;
        match result {
            Ok(()) => {}
            Err(Failure::Sql(error)) if error.code == SqlState::ADMIN_SHUTDOWN => return Err(error),
            Err(Failure::Sql(error)) => self.report(Report::Failed(error)),
            Err(Failure::Violation(violation)) => {
                self.report(Report::Violation(format!(
                    "transaction {number} at {}: {violation}",
                    level.name()
                )));
            }
        }

        // A transaction is still open after an error, or if its activity has given it up.
        if connection.is_in_transaction() {
            connection.run("ROLLBACK").await?;
        }
        Ok(())
    }

    pub(super) fn stage(&self) -> Stage {
        self.journal.lock().stage
    }

    pub(super) fn report(&self, report: Report) {
        self.journal.lock().reports.push(report);
    }

    pub(super) fn reach(&self, point: CoveragePoint) {
        self.report(Report::Reached(point));
    }

    pub(super) fn one_in(&self, count: u64) -> bool {
        self.entropy.below(count) == 0
    }

    pub(super) fn below(&self, bound: i64) -> i64 {
        self.entropy.below(bound as u64) as i64
    }

    pub(super) fn any_of<T: Copy>(&self, choices: &[T]) -> T {
        choices[self.entropy.below(choices.len() as u64) as usize]
    }

    pub(super) fn up_to(&self, limit_us: u64) -> Duration {
        Duration::from_micros(1 + self.entropy.below(limit_us))
    }

    /// Sometimes pauses within a transaction. A few pauses are long enough for an election.
    pub(super) async fn hesitate(&self) {
        if self.one_in(2) {
            time::sleep(self.up_to(if self.one_in(30) { 1_500_000 } else { 40_000 })).await;
        }
    }
}
