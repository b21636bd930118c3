//! Builds a store with one state machine and without a node, for unit tests.

use std::sync::{Arc, Weak};

use api::{
    AppendOutcome, Authorizer, BatchRequest, BatchSelection, CasOutcome, CasRequest, Catalog, Cluster,
    CompactionPolicy, Completion, CounterRequest, FoundBatches, Logs, NewBatch, NewPartitions, Page,
    PartitionBounds, PartitionLeader, Permit, ReadRequest, Retention, Schema, SchemaChange, SchemaEvent,
    SizeRequest, StateMachine, StateMachines, Store, TableSize, Tables, TopicChange, TopicPartition, Topics,
    TransactionStep, WriteRequest,
};
use core_types::{Error, GroupId, TableId};
pub use replicated_state::testing::{MemoryState, TestGroup};
use tokio::sync::{Notify, broadcast};

/// Returns a store that applies entries to `machine` at once, and allows everything to everyone.
pub fn store_of(machine: Box<dyn StateMachine>) -> Store {
    store_with(TestGroup::new(machine, MemoryState::default()))
}

/// Like [`store_of`], for tests that control their [`TestGroup`] or its [`MemoryState`].
pub fn store_with(state_machines: Arc<dyn StateMachines>) -> Store {
    let (authorizer, absent) = (Arc::new(Authorizer::allow_all()), Arc::new(Absent));
    Store { authorizer, catalog: absent.clone(), tables: absent.clone(), state_machines, logs: absent }
}

/// Replaces the catalog, the tables and the logs. It is empty and rejects all requests.
struct Absent;

fn rejection<T>() -> Result<T, Error> {
    Err(Error::unsupported("this store has only a state machine"))
}

impl Catalog for Absent {
    fn schema(&self) -> Arc<Schema> {
        Arc::default()
    }

    fn cluster(&self) -> Arc<Cluster> {
        Arc::default()
    }

    fn change_schema(&self, _: Permit, _: SchemaChange, _: &Schema, done: Completion<Arc<Schema>>) {
        done.complete(rejection());
    }

    fn events(&self) -> broadcast::Receiver<SchemaEvent> {
        broadcast::channel(1).1
    }

    fn cluster_changes(&self) -> broadcast::Receiver<Arc<Cluster>> {
        broadcast::channel(1).1
    }
}

impl Tables for Absent {
    fn next_timestamp(&self) -> i64 {
        0
    }

    fn write(&self, _: Permit, _: WriteRequest, done: Completion<()>) {
        done.complete(rejection());
    }

    fn write_batch(&self, _: Vec<Permit>, _: BatchRequest, done: Completion<()>) {
        done.complete(rejection());
    }

    fn add_to_counters(&self, _: Permit, _: CounterRequest, done: Completion<()>) {
        done.complete(rejection());
    }

    fn read(&self, _: Permit, _: ReadRequest, done: Completion<Page>) {
        done.complete(rejection());
    }

    fn compare_and_set(&self, _: Permit, _: CasRequest, done: Completion<CasOutcome>) {
        done.complete(rejection());
    }

    fn estimate_size(&self, _: Permit, _: SizeRequest, done: Completion<TableSize>) {
        done.complete(rejection());
    }

    fn build_index(&self, _: Permit, _: TableId, done: Completion<()>) {
        done.complete(rejection());
    }
}

impl Logs for Absent {
    fn topics(&self) -> Arc<Topics> {
        Arc::default()
    }

    fn leader(&self, _: GroupId) -> Option<PartitionLeader> {
        None
    }

    fn place(&self, _: &[TopicPartition], _: usize, _: Option<usize>) -> Result<NewPartitions, Error> {
        rejection()
    }

    fn change_topics(&self, _: Permit, _: TopicChange, done: Completion<()>) {
        done.complete(rejection());
    }

    fn append(&self, _: Permit, _: GroupId, _: NewBatch<'_>, done: Completion<AppendOutcome>) {
        done.complete(rejection());
    }

    fn step_transaction(&self, _: Permit, _: GroupId, _: TransactionStep, done: Completion<()>) {
        done.complete(rejection());
    }

    fn barrier(&self, _: Permit, _: GroupId, done: Completion<()>) {
        done.complete(rejection());
    }

    fn bounds(&self, _: Permit, _: GroupId) -> Result<PartitionBounds, Error> {
        rejection()
    }

    fn read(&self, _: Permit, _: GroupId, _: BatchSelection, done: Completion<FoundBatches>) {
        done.complete(rejection());
    }

    fn notify_on_append(&self, _: GroupId, _: Weak<Notify>) {}

    fn trim(&self, _: Permit, _: GroupId, _: Retention, done: Completion<i64>) {
        done.complete(rejection());
    }

    fn compact(&self, _: Permit, _: GroupId, _: CompactionPolicy, done: Completion<i64>) {
        done.complete(rejection());
    }

    fn free_space(&self) {}
}
