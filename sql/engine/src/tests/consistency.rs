//! Damages rows and indexes through `kv`, and expects the check to report it.

use api::Principal;
use core_types::{GroupId, ReadTier};

use super::{TestEngine, run};
use crate::{
    CheckedSqlTable, Settings,
    keys::{prefix_range, storage_prefix},
    schema::{StorageId, Table},
    schema_store::{databases, load_schema},
};

const GROUP: GroupId = GroupId(9);

type Entry = (Vec<u8>, Vec<u8>);

async fn filled_engine() -> TestEngine {
    let test = TestEngine::new(Settings::default());
    let statements = "
        CREATE TABLE parent (id int PRIMARY KEY, name text UNIQUE, old int);
        CREATE TABLE child (parent int REFERENCES parent, name text REFERENCES parent (name));
        CREATE INDEX by_parent ON child (parent);
        INSERT INTO parent VALUES (1, 'a'), (2, 'b'), (3, NULL), (4, NULL), (5, 'e');
        INSERT INTO child VALUES (1, 'b'), (1, NULL), (NULL, NULL);
        ALTER TABLE parent DROP old, ADD weight numeric DEFAULT 1.50;
        CREATE INDEX by_weight ON parent (weight DESC, lower(name)) INCLUDE (id) WHERE id > 0;
        UPDATE parent SET id = 6, weight = 1.5 WHERE id = 4;
        DELETE FROM parent WHERE id = 5";
    run(&mut test.session().await, statements).await;
    test
}

async fn check(test: &TestEngine) -> Vec<CheckedSqlTable> {
    test.engine.check_tables(&test.store, GROUP, &Principal::Anonymous).await.unwrap()
}

/// Lets `damage` change the keys of the table `parent`, or of its first secondary index. Returns all faults without
/// their keys.
async fn faults_after(in_index: bool, damage: impl FnOnce(&mut Vec<Entry>)) -> Vec<String> {
    let test = filled_engine().await;
    let mut transaction = test.engine.client(&test.store, GROUP).begin().await.unwrap();
    let database = &databases(&transaction, ReadTier::Disk).unwrap()[0];
    let schema = load_schema(&transaction, database, ReadTier::Disk).unwrap();
    let parent: &Table = schema.tables.values().next().unwrap();
    let index: Option<StorageId> = parent.indexes.iter().find_map(|index| index.storage);
    let (from, to) = prefix_range(storage_prefix(if in_index { index.unwrap() } else { parent.storage }));
    let found = transaction.scan(&from, &to, ReadTier::Disk).unwrap().map(Result::unwrap);
    let mut entries: Vec<Entry> = found.map(|(key, value)| (key.to_vec(), value.to_vec())).collect();
    entries.iter().for_each(|(key, _)| transaction.delete(key.clone()).unwrap());
    damage(&mut entries);
    entries.into_iter().for_each(|(key, value)| transaction.put(key, value).unwrap());
    transaction.commit().await.unwrap();
    let without_key = |fault: String| {
        let words: Vec<&str> = fault.splitn(3, ' ').collect();
        format!("{} {}", words[0], words[2])
    };
    check(&test).await.into_iter().flat_map(|table| table.examples).map(without_key).collect()
}

#[tokio::test]
async fn sound_tables_of_all_databases_have_no_faults() {
    let test = filled_engine().await;
    run(&mut test.session().await, "CREATE DATABASE shop").await;
    run(&mut test.session_of(Principal::Anonymous, "postgres", "shop").await, "CREATE TABLE t (a int)").await;
    let checked = check(&test).await;
    let counts: Vec<_> =
        checked.iter().map(|t| (&*t.name, t.rows, t.entries, t.references, t.faults)).collect();
    let (parent, child) = (("postgres/public/parent", 4, 8, 0, 0), ("postgres/public/child", 3, 3, 3, 0));
    assert_eq!(counts, [parent, child, ("shop/public/t", 0, 0, 0, 0)]);
}

#[tokio::test]
async fn missing_wrong_and_surplus_entries_are_reported() {
    const MISSING: &str = "row has no entry in the index parent_name_key";
    const SURPLUS: &str = "entry of the index parent_name_key belongs to no row";
    assert!(faults_after(true, |_| {}).await.is_empty());
    assert_eq!(faults_after(true, |entries| drop(entries.remove(0))).await, [MISSING]);
    assert_eq!(faults_after(true, |entries| entries[0].1 = entries[1].1.clone()).await, [MISSING, SURPLUS]);
    let add =
        |entries: &mut Vec<Entry>| entries.push(([&entries[0].0[..], &[0]].concat(), entries[0].1.clone()));
    assert_eq!(faults_after(true, add).await, [SURPLUS]);
}

#[tokio::test]
async fn lost_misplaced_and_unreadable_rows_are_reported() {
    let lost = [
        "entry of the index parent_name_key belongs to no row",
        "entry of the index by_weight belongs to no row",
        "row has no parent for the foreign key child_parent_fkey",
        "row has no parent for the foreign key child_parent_fkey",
    ];
    assert_eq!(faults_after(false, |rows| drop(rows.remove(0))).await, lost);
    let misplaced = faults_after(false, |rows| rows[2].0.push(0)).await;
    assert!(misplaced.contains(&"row is not stored under its primary key".to_owned()), "{misplaced:?}");
    assert_eq!(faults_after(false, |rows| rows[2].1 = vec![0xff]).await[0], "row cannot be decoded");
}

#[tokio::test]
async fn keys_of_enums_and_of_rewritten_tables_have_no_faults() {
    let test = TestEngine::new(Settings::default());
    let mut session = test.session().await;
    for statement in [
        "CREATE TYPE mood AS ENUM ('sad', 'happy')",
        "CREATE TABLE t (m mood PRIMARY KEY, c char(3), a int[]); INSERT INTO t VALUES ('happy', 'a', '{1}')",
        "CREATE INDEX CONCURRENTLY ON t (a, c, m)",
        "ALTER TYPE mood ADD VALUE 'ok' BEFORE 'happy'",
        "INSERT INTO t VALUES ('ok', 'b')",
        "ALTER TABLE t ALTER c TYPE text",
        "ALTER TABLE t DROP CONSTRAINT t_pkey, ADD PRIMARY KEY (c)",
    ] {
        run(&mut session, statement).await;
        assert!(check(&test).await.iter().all(|table| table.faults == 0), "{statement}");
    }
}
