//! Tests that the entries of deleted values leave the indexes without a query.

use api::{Consistency, ReadRequest, Selection, Slice};

use super::runner;
use crate::{
    executor::{clean_indexes, index_entries::entries_key},
    messages::Caller,
};

#[test]
fn only_the_entries_of_present_values_remain_in_cleaned_indexes() {
    let mut runner = runner(usize::MAX);
    runner.run_script(
        "CREATE KEYSPACE test WITH replication = {'class': 'SimpleStrategy', 'replication_factor': 1}
USE test
CREATE TABLE t (a int, b int, c int, s int STATIC, v int, e set<int>, PRIMARY KEY ((a, b), c))
CREATE INDEX ON t (a)
CREATE INDEX ON t (c)
CREATE INDEX ON t (s)
CREATE INDEX ON t (v)
CREATE INDEX ON t (e)
INSERT INTO t (a, b, c, s, v, e) VALUES (1, 1, 1, 1, 1, {1})
INSERT INTO t (a, b, c, s, v, e) VALUES (2, 2, 2, 2, 2, {2})
@ advance 4000
INSERT INTO t (a, b, c, s, v, e) VALUES (2, 2, 2, 3, 3, {3})
DELETE FROM t WHERE a = 1 AND b = 1
@ advance 4000
",
    );
    let executor = runner.executor();
    let tasks = runtime::task::runtime(1).unwrap();
    tasks.block_on(clean_indexes(executor));
    let schema = executor.store.catalog.schema();
    let metadata =
        executor.metadata_cache.find(&schema, schema.keyspaces["test"].tables["t"].id).unwrap().unwrap();
    assert_eq!(metadata.indexes.len(), 5);
    for index in &metadata.indexes {
        let read = ReadRequest {
            table: index.id,
            selection: Selection::Partition {
                key: entries_key(),
                slices: vec![Slice::all()],
                reversed: false,
            },
            after: None,
            columns: None,
            limit_rows: 10,
            limit_bytes: usize::MAX,
            now_seconds: executor.now_seconds(),
            consistency: Consistency::One,
        };
        let page = tasks.block_on(executor.read_page(read, &metadata, &Caller::node())).unwrap();
        assert_eq!(page.partitions[0].rows.len(), 1, "{}", index.name);
    }
}

#[test]
fn the_entry_of_a_row_that_has_expired_only_by_a_wrong_clock_remains() {
    let mut runner = runner(usize::MAX);
    runner.run_script(
        "CREATE KEYSPACE test WITH replication = {'class': 'SimpleStrategy', 'replication_factor': 1}
CREATE TABLE test.t (a int, c int, PRIMARY KEY (a, c))
CREATE INDEX ON test.t (c)
INSERT INTO test.t (a, c) VALUES (77, 1) USING TTL 86400
",
    );
    let clock = runner.executor().clock.clone();
    let right_micros = clock.expiry().micros();
    clock.set_wall_time(right_micros + 40 * 86_400_000_000);
    runtime::task::runtime(1).unwrap().block_on(clean_indexes(runner.executor()));
    clock.set_wall_time(right_micros);
    let found = runner.run_script("SELECT a FROM test.t WHERE c = 1\n");
    assert!(found.contains("77"), "{found}");
}
