//! Measures all databases for the metrics, in the same way as `pg_database_size`.

use api::{Principal, Store};
use core_types::{GroupId, ReadTier};
use kv::KvTransaction;
use sql_types::{SqlResult, WorkStop, supervise};

use crate::{
    engine::SqlEngine,
    executor::{Attempts, Executor, Services, WriterState, refuse_waits},
    interruption::RunResult,
    schema::Database,
    schema_store::databases,
    system::SessionState,
};

impl SqlEngine {
    /// Returns the name and the bytes of each database.
    ///
    /// # Errors
    /// If a range cannot be read.
    pub async fn database_sizes(&self, store: &Store, group: GroupId) -> SqlResult<Vec<(String, u64)>> {
        self.read_snapshot(store, group, &Principal::Node, measure_all).await
    }
}

fn measure_all(
    transaction: &mut KvTransaction,
    state: &mut SessionState,
    services: &Services,
) -> RunResult<Vec<(String, u64)>> {
    let all = databases(transaction, ReadTier::Disk)?;
    let (mut writer, attempts) = (WriterState::new(state, &services.memory), Attempts::default());
    let executor =
        Executor::new(transaction, &mut writer, state, services, &attempts, &refuse_waits, ReadTier::Disk);
    let measure = |database: Database| {
        executor.size_of_database(&database).map(|bytes| (database.name, bytes.cast_unsigned()))
    };
    let canceller = services.canceller.clone();
    supervise(move |_| canceller.check().map_err(WorkStop::Error), || all.into_iter().map(measure).collect())?
}
