//! Tests the PostgreSQL drivers for Java, Node.js, Go and Rust. Each uses parameters of the main types, prepared
//! statements, batches, generated keys, savepoints, SQLSTATEs and cursors. The one for Rust also uses three nodes.
//! Hibernate and Liquibase run on the driver for Java.

use std::{
    collections::BTreeSet,
    process::Command,
    time::{Duration, SystemTime},
};

use tokio::time::timeout;
use tokio_postgres::{Client, NoTls, error::SqlState, types::ToSql};

use crate::harness::{
    Program, Server, TestDir,
    cluster::{Cluster, LIMIT},
    go, java, optional_clients, root,
};

/// Runs a client program, which must print `done` at its end.
fn passes(name: &str, mut command: Command) {
    let server = Server::start(name);
    command.arg(server.postgresql().to_string());
    let output = Program::start_command(name, command).finish();
    assert_eq!(output.last().map(String::as_str), Some("done"), "{output:?}");
}

#[test]
#[ignore = "cargo xtask test --more"]
fn jdbc_works() {
    let Some(jars) = java::jars() else { return };
    let mut command = java::java(&jars);
    command.arg(root().join("tests/integration/java/PostgresqlDriver.java"));
    passes("jdbc", command);
}

#[test]
#[ignore = "cargo xtask test --long clients"]
fn liquibase_migrates_and_hibernate_uses_the_tables() {
    let Some(jars) = java::hibernate_jars() else { return };
    let mut command = java::java(&jars);
    let folder = root().join("tests/integration/java/hibernate");
    command.arg(folder.join("Shop.java")).arg(folder);
    passes("hibernate", command);
}

#[test]
#[ignore = "cargo xtask test --more"]
fn node_postgres_works() {
    let clients = optional_clients("node", "--version", "HOLDFAST_NODE", "target/node/node_modules");
    let Some(modules) = clients else { return };
    let mut command = Command::new("node");
    command.env("NODE_PATH", modules).arg(root().join("tests/integration/node/postgresql_driver.js"));
    passes("node-postgres", command);
}

#[test]
#[ignore = "cargo xtask test --more"]
fn pgx_works() {
    let folder = TestDir::new("pgx-program");
    let Some(command) = go::compile("tests/integration/go/postgresql", &folder) else { return };
    passes("pgx", command);
}

async fn connect(server: &Server) -> Client {
    let address = format!("postgresql://postgres@{}/postgres", server.postgresql());
    let (client, connection) = tokio_postgres::connect(&address, NoTls).await.unwrap();
    tokio::spawn(connection);
    client
}

/// Returns the result of a query that has one `bigint`.
async fn number(client: &Client, query: &str) -> i64 {
    client.query_one(query, &[]).await.unwrap().get(0)
}

#[tokio::test]
async fn tokio_postgres_works() {
    let server = Server::start("tokio-postgres");
    let mut client = connect(&server).await;
    values_return_unchanged(&client).await;
    savepoints_and_portals_work(&mut client).await;
}

async fn values_return_unchanged(client: &Client) {
    let table =
        "CREATE TABLE samples (a bool, b int2, c float8, d text, e bytea, f timestamptz, g int[], h int8)";
    client.batch_execute(table).await.unwrap();
    let time = SystemTime::UNIX_EPOCH + Duration::from_micros(1_709_208_000_123_456);
    let (bytes, array) = (vec![0_u8, 255], vec![Some(1), None]);
    let values: [&(dyn ToSql + Sync); 8] =
        [&true, &-7_i16, &2.5e300, &"Grüße '", &bytes, &time, &array, &None::<i64>];
    client.execute("INSERT INTO samples VALUES ($1, $2, $3, $4, $5, $6, $7, $8)", &values).await.unwrap();
    let row = client.query_one("SELECT * FROM samples", &[]).await.unwrap();
    assert_eq!((row.get(0), row.get(1), row.get(2), row.get(3)), (true, -7_i16, 2.5e300, "Grüße '"));
    assert_eq!((row.get(4), row.get(5), row.get(6), row.get(7)), (bytes, time, array, None::<i64>));
}

async fn savepoints_and_portals_work(client: &mut Client) {
    client.batch_execute("CREATE TABLE items (id serial PRIMARY KEY, name text UNIQUE)").await.unwrap();
    let insert = client.prepare("INSERT INTO items (name) VALUES ($1) RETURNING id").await.unwrap();
    // The driver sends both statements before it reads a result.
    let (first, second) =
        tokio::join!(biased; client.query_one(&insert, &[&"a"]), client.query_one(&insert, &[&"b"]));
    assert_eq!((first.unwrap().get(0), second.unwrap().get(0)), (1, 2));

    let mut transaction = client.transaction().await.unwrap();
    transaction.execute(&insert, &[&"c"]).await.unwrap();
    let savepoint = transaction.savepoint("before").await.unwrap();
    savepoint.execute(&insert, &[&"d"]).await.unwrap();
    let error = savepoint.execute(&insert, &[&"a"]).await.unwrap_err();
    assert_eq!(error.code(), Some(&SqlState::UNIQUE_VIOLATION));
    savepoint.rollback().await.unwrap();
    let portal = transaction.bind("SELECT name FROM items ORDER BY id", &[]).await.unwrap();
    for expected in [&["a", "b"][..], &["c"]] {
        let rows = transaction.query_portal(&portal, 2).await.unwrap();
        assert_eq!(rows.iter().map(|row| row.get(0)).collect::<Vec<&str>>(), expected);
    }
    transaction.commit().await.unwrap();
    assert_eq!(number(client, "SELECT count(*) FROM items").await, 3);
}

#[tokio::test]
#[ignore = "cargo xtask test --more"]
async fn three_nodes_share_rows_locks_and_sequences() {
    let cluster = Cluster::start("tokio-postgres-three", &["a", "b", "c"]);
    let mut clients = Vec::new();
    for node in &cluster.nodes {
        clients.push(connect(node).await);
    }
    let schema = "CREATE TABLE counter (id int PRIMARY KEY, value int8); INSERT INTO counter VALUES (1, 0);
        CREATE SEQUENCE tickets";
    clients[0].batch_execute(schema).await.unwrap();
    // The clients rotate, so that the leader and each follower take every role once.
    for _ in 0..clients.len() {
        writes_are_read_at_once(&clients).await;
        a_row_lock_blocks_a_writer(&clients[0], &clients[1]).await;
        numbers_are_unique_and_follow_setval(&clients).await;
        clients.rotate_left(1);
    }
}

async fn writes_are_read_at_once(clients: &[Client]) {
    for value in 1..=10_i64 {
        clients[0].execute("UPDATE counter SET value = $1", &[&value]).await.unwrap();
        for reader in &clients[1..] {
            assert_eq!(number(reader, "SELECT value FROM counter").await, value);
        }
    }
}

async fn a_row_lock_blocks_a_writer(holder: &Client, writer: &Client) {
    holder.batch_execute("BEGIN; SELECT * FROM counter WHERE id = 1 FOR UPDATE").await.unwrap();
    let error = writer.batch_execute("SELECT * FROM counter FOR UPDATE NOWAIT").await.unwrap_err();
    assert_eq!(error.code(), Some(&SqlState::LOCK_NOT_AVAILABLE));
    let mut update = Box::pin(number(writer, "UPDATE counter SET value = value + 1 RETURNING value"));
    assert!(timeout(Duration::from_millis(300), &mut update).await.is_err(), "the writer did not wait");
    holder.batch_execute("UPDATE counter SET value = 100; COMMIT").await.unwrap();
    assert_eq!(timeout(LIMIT, update).await.unwrap(), 101);
}

async fn numbers_are_unique_and_follow_setval(clients: &[Client]) {
    let next = |at: usize| number(&clients[at], "SELECT nextval('tickets')");
    let mut numbers = BTreeSet::new();
    for _ in 0..40 {
        for ticket in <[i64; 3]>::from(tokio::join!(next(0), next(1), next(2))) {
            assert!(numbers.insert(ticket), "{ticket} was given twice");
        }
    }
    // The new value is far beyond the numbers that any node has reserved.
    let value = numbers.last().unwrap() + 1_000_000;
    clients[0].execute("SELECT setval('tickets', $1)", &[&value]).await.unwrap();
    for at in [1, 2, 0] {
        let ticket = next(at).await;
        assert!(ticket > value, "{ticket} after setval to {value}");
    }
}
