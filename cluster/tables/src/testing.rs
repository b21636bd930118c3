//! Runs tables without a node, for unit tests.

use std::{sync::Arc, time::Duration};

use api::Schema;
use catalog::{CatalogCommand, CatalogObserver, CommandProposer, FIRST_NODE, PublishedCatalog};
use core_types::{Error, Hlc, Lsn};
use lsm::{
    TableStore,
    tree::{TreeSettings, WorkStatus},
};
use runtime::{Clock, Disk, Entropy, Env};
use wal::{Log, LogSettings, LogWorker, LogWriter};

use crate::{
    context::{RecoveredTables, TablesContext},
    host::{TablesEvent, TablesHost},
    settings::TablesSettings,
};

/// The tables of a node that has no threads, no peers, no Paxos rounds, and an empty catalog.
pub struct TestTables {
    pub context: Arc<TablesContext>,
    pub log: LogWriter,
    log_worker: LogWorker,
}

/// Replaces the event loop and the catalog in [`TestTables`]. It rejects all commands.
pub struct TestHost;

impl TablesHost for TestHost {
    fn post(&self, _event: TablesEvent) {}

    fn wake_maintenance(&self) {}

    fn disk_room(&self) -> wal::DiskRoom {
        wal::DiskRoom::ForRestorePoints
    }
}

impl CommandProposer for TestHost {
    fn propose_command(&self, _command: &CatalogCommand, completion: api::Completion<u64>) {
        completion.complete(Err(Error::unsupported("this test has no catalog")));
    }

    fn await_committed(&self, completion: api::Completion<catalog::CurrentCatalog>) {
        completion.complete(Ok(catalog::testing::current(&api::Cluster::default(), &Schema::default())));
    }
}

impl TestTables {
    /// Starts on an empty disk in memory.
    pub fn start() -> TestTables {
        let clock = Clock::simulated(1_700_000_000_000_000);
        let env = Env { clock, entropy: Entropy::seeded(1), disk: Disk::in_memory() };
        let (tree, log) = (TreeSettings::default(), LogSettings::default());
        let settings = TablesSettings {
            region: String::new(),
            max_record_bytes: log.max_record_bytes,
            file_bytes: tree.file_bytes,
            memory_budget_bytes: 512 << 20,
            cache_bytes: 0,
            memtables_max: 64 << 20,
            in_flight_bytes: 64 << 20,
            row_age_max: Duration::from_secs(600),
            injected_bug: None,
        };
        let store = TableStore::open(env.disk.clone(), tree).expect("the disk is empty");
        let log = Log::open(env.disk.clone(), log, &env.entropy, &mut |_, _, _| Ok(()));
        let (log, log_worker) = LogWriter::manual(log.expect("the disk is empty"));
        let recovered = RecoveredTables { store, applied_lsn: Lsn(0), clock_bound: (Hlc(0), Lsn(0)) };
        let published = Arc::new(PublishedCatalog::new(FIRST_NODE, "test", None));
        published.after_barrier();
        let context =
            TablesContext::new(&env, settings, recovered, published, Arc::new(TestHost), (None, (1, 1)));
        context.before_publishing(&Schema::default());
        TestTables { context: Arc::new(context), log, log_worker }
    }

    /// Advances the clock, runs the timers that are due, and then all work of the log and of the LSM trees.
    pub fn run_for(&mut self, time: Duration) {
        self.context.clock.advance(time);
        self.context.rpc.tick();
        let maintain = || self.context.store.lsm().run_maintenance(u64::MAX, &|_| None);
        while (self.log_worker.step().expect("the disk works") > 0) | (maintain() == Ok(WorkStatus::More)) {}
    }
}

impl Drop for TestTables {
    /// Drops the timers, which refer to the context.
    fn drop(&mut self) {
        self.context.rpc.close();
    }
}
