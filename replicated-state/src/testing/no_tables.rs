//! Implements [`NoTables`], for protocols that do not use tables.

use api::{
    BatchRequest, CasOutcome, CasRequest, Completion, CounterRequest, Page, Permit, ReadRequest, SizeRequest,
    TableSize, Tables, WriteRequest,
};
use core_types::{Error, TableId};

/// A replacement for the tables, which rejects all requests.
pub struct NoTables;

fn reject<T: 'static>(completion: Completion<T>) {
    completion.complete(Err(Error::unsupported("there are no tables")));
}

impl Tables for NoTables {
    fn next_timestamp(&self) -> i64 {
        0
    }

    fn write(&self, _: Permit, _: WriteRequest, completion: Completion<()>) {
        reject(completion);
    }

    fn write_batch(&self, _: Vec<Permit>, _: BatchRequest, completion: Completion<()>) {
        reject(completion);
    }

    fn add_to_counters(&self, _: Permit, _: CounterRequest, completion: Completion<()>) {
        reject(completion);
    }

    fn read(&self, _: Permit, _: ReadRequest, completion: Completion<Page>) {
        reject(completion);
    }

    fn compare_and_set(&self, _: Permit, _: CasRequest, completion: Completion<CasOutcome>) {
        reject(completion);
    }

    fn estimate_size(&self, _: Permit, _: SizeRequest, completion: Completion<TableSize>) {
        reject(completion);
    }

    fn build_index(&self, _: Permit, _: TableId, completion: Completion<()>) {
        reject(completion);
    }
}
