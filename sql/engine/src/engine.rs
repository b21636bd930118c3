//! The engine of one node: its replicas of the rows, and what its sessions share.

use std::{collections::BTreeMap, sync::Arc, time::Duration};

use api::{DecidingGroup, KeyInterval, StateMachine, Store};
use core_types::{GroupId, MemoryPool, MemoryShares};
use kv::{KvClient, KvStore};
use outbox::Deliverer;
use replicated_state::GroupClient;
use runtime::{Clock, Disk, Entropy, compute::ComputeQueue, sync::Mutex};

use crate::{
    activity::Activity,
    advisory::AdvisoryLocks,
    exported_snapshots::ExportedSnapshots,
    injected_bugs::InjectedSqlBug,
    keys::{DEFINITIONS_END, LOCK_FENCE, STORAGES},
    notifications::Listeners,
    privileges::resource,
    schema::DatabaseSchema,
    schema_store::MAX_SCHEMA_BYTES,
    sequences::Sequences,
    spill::TemporaryFolder,
    statistics::Statistics,
    system::sql_time,
};

/// Number of statements that may run on threads of their own at the same time. Further ones wait.
const MAX_THREADS: usize = 32;

/// Number of further statements that may wait on their threads. Others wait without a thread, and then run again.
const MAX_WAITING_THREADS: usize = 64;

/// Number of queries that may wait on their threads until their clients read on. Others write their rows to files.
const MAX_PARKED_THREADS: usize = 64;

/// One step of a statement, such as a sort, spills beyond this part of the memory of all statements.
const STEPS_PER_MEMORY: usize = 8;
/// Number of bytes that statements may reserve even if other protocols have filled the shared pool.
const GUARANTEED_MEMORY_BYTES: usize = 16 << 20;

/// Number of databases whose schema a node keeps in memory while no session uses it.
const MAX_CACHED_SCHEMAS: usize = 64;

/// Maximum size of all cached schemas in their stored form, in bytes.
const MAX_CACHED_BYTES: usize = 2 * MAX_SCHEMA_BYTES;

/// Settings of the engine.
#[derive(Clone, Debug)]
pub struct Settings {
    /// Memory that all statements and open transactions of a node may use together, in bytes. Default 1 GiB.
    pub query_memory_bytes: usize,
    /// The pool of which that memory is a part.
    pub node_memory: MemoryPool,
    /// Size that all temporary files of a node may have together, in bytes. Default 64 GiB.
    pub temporary_file_bytes: usize,
    /// Number of temporary files that a node may have at once. Default 1,024.
    pub max_temporary_files: usize,
    /// Time for which replaced versions of rows are kept for older snapshots, in milliseconds. Default 600,000.
    pub history_ms: u64,
    /// Size of the committed records that may wait for one partition of a topic, in bytes. Default 64 MiB.
    pub outbox_bytes: usize,
    /// Size of the keys and values beyond which a range is split, in bytes. Default 512 MiB.
    pub range_bytes: u64,
    /// Maximum number of connections of the listener. The engine reports this limit, but does not enforce it.
    pub max_connections: usize,
}

impl Default for Settings {
    fn default() -> Settings {
        Settings {
            query_memory_bytes: 1 << 30,
            node_memory: MemoryPool::default(),
            temporary_file_bytes: 64 << 30,
            max_temporary_files: 1024,
            history_ms: 600_000,
            outbox_bytes: 64 << 20,
            range_bytes: 512 << 20,
            max_connections: 100,
        }
    }
}

/// The SQL engine of a node. Clones share everything.
#[derive(Clone)]
pub struct SqlEngine {
    store: KvStore,
    pub(crate) clock: Clock,
    pub(crate) entropy: Entropy,
    pub(crate) memory: MemoryShares,
    pub(crate) step_bytes: usize,
    pub(crate) outbox_bytes: usize,
    pub(crate) max_connections: usize,
    pub(crate) temporary_folder: Arc<TemporaryFolder>,
    pub(crate) temporary_bytes: MemoryShares,
    /// Limits the number of open temporary files for each user. Its unit is one file.
    pub(crate) temporary_files: MemoryShares,
    /// Time after its start at which a query stops waiting for its client, because it must not outlast its snapshot.
    pub(crate) max_parked_time: Duration,
    pub(crate) sequences: Arc<Sequences>,
    pub(crate) exported_snapshots: ExportedSnapshots,
    pub(crate) statistics: Arc<Statistics>,
    pub(crate) threads: Arc<ComputeQueue>,
    pub(crate) waiting_threads: Arc<ComputeQueue>,
    pub(crate) parked_threads: Arc<ComputeQueue>,
    pub(crate) advisory_locks: Arc<AdvisoryLocks>,
    pub(crate) activity: Arc<Activity>,
    pub(crate) listeners: Arc<Listeners>,
    pub(crate) injected_bug: Option<InjectedSqlBug>,
    /// `true` if each statement runs again after its first complete run, as after a conflict.
    #[cfg(test)]
    pub(crate) discards_first_runs: bool,
    /// The schema that was loaded last, by the OID of its database.
    schemas: Arc<Mutex<BTreeMap<u32, Arc<DatabaseSchema>>>>,
}

impl SqlEngine {
    /// Creates an engine. It can open sessions once a Raft group runs its [state machine](Self::state_machine).
    /// It uses `disk` only for temporary files.
    pub fn new(clock: Clock, entropy: Entropy, disk: Disk, settings: Settings) -> SqlEngine {
        SqlEngine::with_tuned_store(clock, entropy, disk, settings, |_| {})
    }

    /// Works like [`SqlEngine::new`], and lets `tune_store` change the settings of `kv`.
    pub(crate) fn with_tuned_store(
        clock: Clock,
        entropy: Entropy,
        disk: Disk,
        settings: Settings,
        tune_store: impl FnOnce(&mut kv::Settings),
    ) -> SqlEngine {
        let splits = Some(kv::SplitSettings {
            range_bytes: settings.range_bytes,
            // A transaction within one range needs no two-phase commit, so small tables stay together.
            min_range_bytes: settings.range_bytes,
            lowest_split: STORAGES.into(),
            metadata_end: DEFINITIONS_END.into(),
        });
        let mut kv_settings = kv::Settings {
            history_ms: settings.history_ms,
            splits,
            lock_fence: Some(LOCK_FENCE),
            ..kv::Settings::default()
        };
        tune_store(&mut kv_settings);
        let memory = settings.node_memory.part(settings.query_memory_bytes, GUARANTEED_MEMORY_BYTES);
        let store = KvStore::new(clock.clone(), entropy.clone(), kv_settings);
        SqlEngine {
            activity: Arc::new(Activity::new(store.clone(), sql_time(clock.wall_micros()))),
            store,
            advisory_locks: Arc::new(AdvisoryLocks::new(clock.clone(), entropy.clone())),
            statistics: Arc::new(Statistics::new(clock.clone())),
            waiting_threads: Arc::new(ComputeQueue::new(MAX_WAITING_THREADS)),
            parked_threads: Arc::new(ComputeQueue::new(MAX_PARKED_THREADS)),
            step_bytes: memory.limit() / STEPS_PER_MEMORY,
            outbox_bytes: settings.outbox_bytes,
            max_connections: settings.max_connections,
            temporary_folder: Arc::new(TemporaryFolder::new(disk, entropy.clone())),
            temporary_bytes: MemoryShares::new(MemoryPool::new(settings.temporary_file_bytes)),
            temporary_files: MemoryShares::new(MemoryPool::new(settings.max_temporary_files)),
            max_parked_time: Duration::from_millis(settings.history_ms),
            clock,
            entropy,
            memory: MemoryShares::new(memory),
            sequences: Arc::default(),
            listeners: Arc::default(),
            injected_bug: None,
            exported_snapshots: ExportedSnapshots::default(),
            threads: Arc::new(ComputeQueue::new(MAX_THREADS)),
            #[cfg(test)]
            discards_first_runs: false,
            schemas: Arc::default(),
        }
    }

    /// Returns the time for which older snapshots can be read.
    pub fn history(&self) -> Duration {
        self.max_parked_time
    }

    /// Returns the state machine of the first range. It has all databases until it is split.
    pub fn state_machine(&self) -> Box<dyn StateMachine> {
        self.store.state_machine()
    }

    /// Renews locks and statistics, removes old versions of rows, and delivers the outbox and notifications, until `is_stopped` returns `true`.
    /// Every node must run it.
    pub async fn run_background(&self, store: &Store, group: GroupId, is_stopped: impl Fn() -> bool + Send) {
        let (client, node) = (self.client(store, group), store.catalog.cluster().local);
        let catalog = &*store.catalog;
        let (queues, store, clock) = (client.queues(), store.clone(), self.clock.clone());
        let deliverer = Deliverer { source: api::RangeStore::Sql, queues, store, clock, injected_bug: None };
        runtime::select! {
            () = client.run_background(is_stopped) => {}
            () = deliverer.run() => {}
            () = self.listeners.run_background(&client) => {}
            () = self.advisory_locks.run_background(&client, node) => {}
            () = self.statistics.run_background(&client, &self.threads, &self.entropy) => {}
            () = self.statistics.run_erasure(catalog, &client, &self.threads, &self.entropy) => {}
        }
    }

    pub(crate) fn client(&self, store: &Store, group: GroupId) -> KvClient {
        let all_tables = || resource(KeyInterval::all());
        let deciding_group = store.deciding_keys.clone().map(|keys| keys as Arc<dyn DecidingGroup>);
        self.store.client_with(GroupClient::new(store, group, all_tables), deciding_group)
    }

    pub(crate) fn cached_schema(&self, database: u32, version: u64) -> Option<Arc<DatabaseSchema>> {
        let schemas = self.schemas.lock();
        schemas.get(&database).filter(|schema| schema.version == version).cloned()
    }

    pub(crate) fn cache_schema(&self, schema: Arc<DatabaseSchema>) {
        let mut schemas = self.schemas.lock();
        schemas.remove(&schema.database.oid);
        let bytes: usize = schemas.values().chain([&schema]).map(|schema| schema.stored_bytes).sum();
        if schemas.len() >= MAX_CACHED_SCHEMAS || bytes > MAX_CACHED_BYTES {
            schemas.clear();
        }
        schemas.insert(schema.database.oid, schema);
    }
}
