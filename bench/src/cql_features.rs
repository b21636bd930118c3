//! CQL load with the features that applications use beside plain rows: batches, counters, secondary indexes and maps.

use scylla::{
    client::session::Session,
    statement::{
        batch::{Batch, BatchType},
        prepared::PreparedStatement,
    },
};

use crate::{
    BenchResult, cql_load,
    load::{Load, LoadPoint, Targets, Values, Work},
    measured_server::Server,
};

const DEFINITIONS: [&str; 5] = [
    "CREATE TABLE IF NOT EXISTS bench.lines (id bigint, line int, value blob, PRIMARY KEY (id, line))",
    "CREATE TABLE IF NOT EXISTS bench.hits (id bigint PRIMARY KEY, hits counter)",
    "CREATE TABLE IF NOT EXISTS bench.people (id bigint PRIMARY KEY, city bigint, value blob)",
    "CREATE INDEX IF NOT EXISTS ON bench.people (city)",
    "CREATE TABLE IF NOT EXISTS bench.profiles (id bigint PRIMARY KEY, attributes map<int, blob>)",
];
/// Size of each value, in bytes.
const VALUE_BYTES: usize = 100;
/// Rows in a batch, rows with the same indexed value, and entries of a map.
const GROUP: usize = 10;
const IN_FLIGHT: usize = 64;

/// A connected driver session with its prepared statements.
pub struct CqlFeatures {
    session: Session,
    batch: Batch,
    count: PreparedStatement,
    insert_person: PreparedStatement,
    select_people: PreparedStatement,
    put_entry: PreparedStatement,
    values: Values,
}

impl Load for CqlFeatures {
    const SUITE: &'static str = "cql-features";
    const CELLS: &'static [LoadPoint] = &[
        LoadPoint::new(Work::Batch, IN_FLIGHT),
        LoadPoint::new(Work::Count, IN_FLIGHT),
        LoadPoint::new(Work::ReadByIndex, IN_FLIGHT),
        LoadPoint::new(Work::PutInMap, IN_FLIGHT),
    ];
    const ITEMS: u64 = 10_000;

    fn bars(_work: Work) -> Targets {
        Targets { cpu: 0.4, p50_at_one: None, p99_at: None }
    }

    fn work_name(work: Work) -> &'static str {
        match work {
            Work::Batch => "batch of 10 rows",
            Work::Count => "add to a counter",
            Work::ReadByIndex => "read 10 rows by index",
            _ => "put an entry in a map",
        }
    }

    async fn connect(server: &Server, _in_flight: usize) -> BenchResult<CqlFeatures> {
        let session = cql_load::session(server, &DEFINITIONS).await?;
        let insert = session.prepare("INSERT INTO bench.lines (id, line, value) VALUES (?, ?, ?)").await?;
        let mut batch = Batch::new(BatchType::Logged);
        (0..GROUP).for_each(|_| batch.append_statement(insert.clone()));
        Ok(CqlFeatures {
            batch,
            count: session.prepare("UPDATE bench.hits SET hits = hits + 1 WHERE id = ?").await?,
            insert_person: session
                .prepare("INSERT INTO bench.people (id, city, value) VALUES (?, ?, ?)")
                .await?,
            select_people: session.prepare("SELECT id, value FROM bench.people WHERE city = ?").await?,
            put_entry: session.prepare("UPDATE bench.profiles SET attributes[?] = ? WHERE id = ?").await?,
            values: Values::new(),
            session,
        })
    }

    async fn fill(&self, item: u64) -> Result<(), String> {
        let (id, value) = (item as i64, self.values.value(item.rotate_left(40), VALUE_BYTES));
        self.execute(&self.insert_person, (id, id / GROUP as i64, value)).await
    }

    async fn operate(&self, _worker: usize, work: Work, random: u64) -> Result<(), String> {
        let id = (random % CqlFeatures::ITEMS) as i64;
        let value = self.values.value(random, VALUE_BYTES);
        match work {
            Work::Batch => {
                let rows: Vec<(i64, i32, &[u8])> = (0..GROUP as i32).map(|line| (id, line, value)).collect();
                let written = self.session.batch(&self.batch, rows).await;
                written.map(drop).map_err(|error| error.to_string())
            }
            Work::Count => self.execute(&self.count, (id,)).await,
            Work::ReadByIndex => self.read_by_index(id / GROUP as i64).await,
            _ => self.execute(&self.put_entry, ((random >> 40) as i32 % GROUP as i32, value, id)).await,
        }
    }
}

impl CqlFeatures {
    async fn execute(
        &self,
        statement: &PreparedStatement,
        values: impl scylla::serialize::row::SerializeRow,
    ) -> Result<(), String> {
        let executed = self.session.execute_unpaged(statement, values).await;
        executed.map(drop).map_err(|error| error.to_string())
    }

    /// Reads the rows of `city` and checks their number.
    async fn read_by_index(&self, city: i64) -> Result<(), String> {
        let response = self.session.execute_unpaged(&self.select_people, (city,)).await;
        let rows = response.map_err(|error| error.to_string())?.into_rows_result();
        match rows.map_err(|error| error.to_string())?.rows_num() {
            GROUP => Ok(()),
            other => Err(format!("city {city} has {other} rows")),
        }
    }
}
