//! Reads rows from the replica of one server, and waits until it has all of them.
//!
//! The server coordinates the reads itself, at consistency level ONE. Holdfast then always reads its own replica.
//! Cassandra does so with the settings [`OWN_REPLICA_FIRST`](crate::peers::cassandra::OWN_REPLICA_FIRST), if the table
//! has no speculative retries.

use std::{
    collections::BTreeSet,
    sync::Arc,
    time::{Duration, Instant},
};

use scylla::{
    client::session::Session,
    policies::host_filter::AllowListHostFilter,
    statement::{Consistency, prepared::PreparedStatement},
};

use crate::{BenchResult, cql_load, load::Random, measured_server::Server};

/// Number of rows that are read at once.
const ROWS_PER_READ: usize = 100;
/// Time between two reads of a missing row.
const PAUSE: Duration = Duration::from_millis(200);
/// Maximum time in which no missing row arrives.
const STALL_LIMIT: Duration = Duration::from_secs(300);

/// A session that is connected to one server only.
pub(super) struct OwnReplica {
    session: Session,
    select: PreparedStatement,
}

impl OwnReplica {
    pub(super) async fn connect(server: &Server) -> BenchResult<OwnReplica> {
        let filter = AllowListHostFilter::new(server.addresses.cql)?;
        let session =
            Box::pin(cql_load::session_builder(server)?.host_filter(Arc::new(filter)).build()).await?;
        let mut select = session.prepare("SELECT id FROM bench.items WHERE id IN ?").await?;
        select.set_consistency(Consistency::One);
        Ok(OwnReplica { session, select })
    }

    /// Returns which of `rows` the server lacks.
    pub(super) async fn missing(&self, rows: &[i64]) -> Result<Vec<i64>, String> {
        let response = self.session.execute_unpaged(&self.select, (rows,)).await;
        let response = response.map_err(|error| error.to_string())?;
        let found = response.into_rows_result().map_err(|error| error.to_string())?;
        let mut missing: BTreeSet<i64> = rows.iter().copied().collect();
        for row in found.rows::<(i64,)>().map_err(|error| error.to_string())? {
            let (id,) = row.map_err(|error| error.to_string())?;
            missing.remove(&id);
        }
        Ok(missing.into_iter().collect())
    }

    /// Waits until the server has all of `rows`, each of which is read until it is there. Returns the last time at
    /// which a row was missing.
    ///
    /// # Errors
    /// Fails if no missing row has arrived for a long time.
    pub(super) async fn wait_for(&self, rows: &[i64]) -> BenchResult<Option<Instant>> {
        wait_for(rows, async |part: &[i64]| self.missing(part).await).await
    }
}

/// See [`OwnReplica::wait_for`]. `missing` returns which of some rows the server lacks.
async fn wait_for(
    rows: &[i64],
    missing: impl AsyncFn(&[i64]) -> Result<Vec<i64>, String>,
) -> BenchResult<Option<Instant>> {
    let mut last_missing = None;
    // In random order, the first part contains late rows. So there are few reads until almost all rows are there.
    for part in shuffled(rows).chunks(ROWS_PER_READ) {
        let (mut awaited, mut last_arrival) = (part.to_vec(), Instant::now());
        loop {
            let read = missing(awaited.as_slice()).await;
            // A read that has failed is repeated.
            if let Ok(still_missing) = read {
                if still_missing.is_empty() {
                    break;
                }
                if still_missing.len() < awaited.len() {
                    last_arrival = Instant::now();
                }
                (awaited, last_missing) = (still_missing, Some(Instant::now()));
            }
            if last_arrival.elapsed() > STALL_LIMIT {
                let (count, seconds) = (awaited.len(), STALL_LIMIT.as_secs());
                return Err(format!("none of {count} missing rows has arrived in {seconds} s").into());
            }
            tokio::time::sleep(PAUSE).await;
        }
    }
    Ok(last_missing)
}

fn shuffled(rows: &[i64]) -> Vec<i64> {
    let (mut rows, mut random) = (rows.to_vec(), Random::new(1));
    for at in (1..rows.len()).rev() {
        rows.swap(at, random.below(at + 1));
    }
    rows
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]

    use std::cell::{Cell, RefCell};

    use super::*;

    #[tokio::test]
    async fn every_row_is_read_until_it_is_there() {
        let rows: Vec<i64> = (0..250).collect();
        let (read, reads_of_7) = (RefCell::new(BTreeSet::<i64>::new()), Cell::new(0));
        let missing = async |part: &[i64]| {
            read.borrow_mut().extend(part.iter().copied());
            reads_of_7.set(reads_of_7.get() + usize::from(part.contains(&7)));
            match reads_of_7.get() {
                1 if part.contains(&7) => Err("timeout".to_owned()),
                2 if part.contains(&7) => Ok(vec![7]),
                _ => Ok(Vec::new()),
            }
        };
        assert!(wait_for(&rows, missing).await.unwrap().is_some());
        assert_eq!((read.borrow().len(), reads_of_7.get()), (250, 3));
        assert_eq!(wait_for(&rows, async |_: &[i64]| Ok(Vec::new())).await.unwrap(), None);
    }
}
