//! Tests of enum types that scripts cannot express: parameters, messages, and several sessions.

use std::sync::Arc;

use sql_types::{Datum, SqlType, parse_binary, write_binary};

use super::{TestEngine, ask, execute, run};
use crate::{PreparedSql, Settings, SqlSession, StatementOutcome};

async fn session_with_table(engine: &TestEngine) -> SqlSession {
    let mut session = engine.session().await;
    run(&mut session, "CREATE TYPE mood AS ENUM ('sad', 'ok'); CREATE TABLE t (m mood, list mood[])").await;
    session
}

async fn prepare(session: &mut SqlSession, text: &str, types: &[Option<SqlType>]) -> Arc<PreparedSql> {
    let statement = session.parse(text).await.unwrap().remove(0);
    let prepared = session.prepare(statement, types).await.unwrap();
    session.sync().await.unwrap();
    prepared
}

/// Returns the first value of the result, or the SQLSTATE.
async fn first_value(
    session: &mut SqlSession,
    prepared: &Arc<PreparedSql>,
    value: Datum,
) -> Result<Datum, String> {
    let outcome = session.execute(prepared, vec![value], true).await.inspect_err(|_| session.fail());
    session.sync().await.unwrap();
    let StatementOutcome::Rows(mut rows) = outcome.map_err(|error| error.code.to_string())? else { panic!() };
    Ok(rows.next_row().unwrap().remove(0))
}

#[tokio::test]
async fn parameters_have_the_labels_of_the_snapshot() {
    let engine = TestEngine::new(Settings::default());
    let (mut session, mut other) = (session_with_table(&engine).await, engine.session().await);
    let insert = prepare(&mut session, "INSERT INTO t VALUES ($1) RETURNING m < 'ok'", &[]).await;
    run(&mut other, "ALTER TYPE mood ADD VALUE 'low' BEFORE 'ok'").await;
    assert_eq!(first_value(&mut session, &insert, "low".into()).await, Ok(true.into()));
    run(&mut session, "BEGIN; ALTER TYPE mood ADD VALUE 'gone'; ROLLBACK").await;
    assert_eq!(first_value(&mut session, &insert, "gone".into()).await, Err("22P02".into()));
}

#[tokio::test]
async fn an_array_keeps_its_binary_form() {
    let engine = TestEngine::new(Settings::default());
    let mut session = session_with_table(&engine).await;
    let oid = ask(&mut session, "SELECT 'mood[]'::regtype::oid").await.parse::<u32>().unwrap();
    let array_type = SqlType::try_from(oid).unwrap();
    let insert = "INSERT INTO t (list) VALUES ($1) RETURNING list";
    let insert = prepare(&mut session, insert, &[Some(array_type)]).await;
    assert_eq!(insert.columns().unwrap()[0].sql_type.oid(), oid);
    let mut sent = [1, 0, oid - 1, 1, 1, 2].map(u32::to_be_bytes).concat();
    sent.extend(b"ok");
    let value = first_value(&mut session, &insert, parse_binary(array_type, &sent).unwrap()).await.unwrap();
    let mut received = Vec::new();
    write_binary(&value, array_type, &mut received);
    assert_eq!(received, sent);
    assert_eq!(ask(&mut session, "SELECT list[1] > 'sad' FROM t").await, "t");
}

#[tokio::test]
async fn errors_name_the_type() {
    let engine = TestEngine::new(Settings::default());
    let mut session = session_with_table(&engine).await;
    for (text, message) in [
        ("SELECT list = 1 FROM t", "operator does not exist: mood[] = integer"),
        ("SELECT 'x'::mood", "invalid input value for enum mood: \"x\""),
        ("ALTER TABLE t ALTER list TYPE mood", "column \"list\" cannot be cast automatically to type mood"),
        ("DROP TYPE mood", "cannot drop type mood because other objects depend on it"),
    ] {
        assert_eq!(execute(&mut session, text).await.unwrap_err().message, message);
    }
}

#[tokio::test]
async fn the_room_between_two_labels_is_limited() {
    let engine = TestEngine::new(Settings::default());
    let mut session = session_with_table(&engine).await;
    for number in 0..=48 {
        let answer = ask(&mut session, &format!("ALTER TYPE mood ADD VALUE '{number}' BEFORE 'ok'")).await;
        assert_eq!(answer, if number < 48 { "ALTER TYPE" } else { "0A000" });
    }
    assert_eq!(ask(&mut session, "SELECT '46'::mood < '47', '47'::mood < 'ok'").await, "t|t");
}
