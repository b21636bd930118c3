//! Runs the CQL load against three servers that all store every row, and adds conditional writes to a single row. This
//! measures the cost of replication and of Paxos.
//!
//! At the driver's default consistency level LOCAL_QUORUM, two of the three servers must answer.

use scylla::{
    errors::{DbError, ExecutionError, RequestAttemptError, WriteType},
    statement::prepared::PreparedStatement,
};

use crate::{
    BenchResult,
    cql_load::Cql,
    load::{Load, LoadPoint, Targets, Work},
    measured_server::Server,
};

const DEFINITIONS: [&str; 2] = [
    "CREATE TABLE IF NOT EXISTS bench.turns (id int PRIMARY KEY, client int)",
    "INSERT INTO bench.turns (id, client) VALUES (1, 0) IF NOT EXISTS",
];

/// The CQL client of [`cql_load`](crate::cql_load), connected to three servers, and a statement for conditional writes.
pub struct CqlThree {
    rows: Cql,
    write_if: PreparedStatement,
}

impl Load for CqlThree {
    const SUITE: &'static str = "cql-three";
    const CELLS: &'static [LoadPoint] =
        &[LoadPoint::new(Work::Write, 64), LoadPoint::new(Work::Read, 64), LoadPoint::new(Work::WriteIf, 16)];
    const ITEMS: u64 = Cql::ITEMS;

    fn bars(work: Work) -> Targets {
        Cql::bars(work)
    }

    fn work_name(work: Work) -> &'static str {
        match work {
            Work::WriteIf => "write one row IF EXISTS",
            _ => Cql::work_name(work),
        }
    }

    async fn connect(server: &Server, in_flight: usize) -> BenchResult<CqlThree> {
        let rows = Cql::connect(server, in_flight).await?;
        for definition in DEFINITIONS {
            rows.session.query_unpaged(definition, ()).await?;
        }
        let write_if = "UPDATE bench.turns SET client = ? WHERE id = 1 IF EXISTS";
        Ok(CqlThree { write_if: rows.session.prepare(write_if).await?, rows })
    }

    async fn fill(&self, item: u64) -> Result<(), String> {
        self.rows.fill(item).await
    }

    async fn operate(&self, worker: usize, work: Work, random: u64) -> Result<(), String> {
        match work {
            Work::WriteIf => self.write_if(worker as i32).await,
            _ => self.rows.operate(worker, work, random).await,
        }
    }
}

impl CqlThree {
    /// Writes the row that all clients write. If the server gives up because other clients interfere, writes again.
    async fn write_if(&self, client: i32) -> Result<(), String> {
        let response = loop {
            match self.rows.session.execute_unpaged(&self.write_if, (client,)).await {
                Err(error) if is_contention(&error) => {}
                response => break response.map_err(|error| error.to_string())?,
            }
        };
        let rows = response.into_rows_result().map_err(|error| error.to_string())?;
        match rows.single_row::<(bool,)>() {
            Ok((true,)) => Ok(()),
            Ok((false,)) => Err("the row does not exist".to_owned()),
            Err(error) => Err(error.to_string()),
        }
    }
}

fn is_contention(error: &ExecutionError) -> bool {
    let ExecutionError::LastAttemptError(RequestAttemptError::DbError(error, _)) = error else {
        return false;
    };
    matches!(error, DbError::WriteTimeout { write_type: WriteType::Cas, .. })
}
