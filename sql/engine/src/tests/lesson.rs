//! Runs the sessions of `docs/learn/transactions.md`, and compares the answers with those on the page.

use std::time::Duration;

use super::{TestEngine, ask, run};
use crate::Settings;

#[tokio::test]
async fn the_sessions_of_the_page_on_transactions_get_its_answers() {
    let page = include_str!("../../../../docs/learn/transactions.md");
    let mut steps = page.lines().filter_map(|line| {
        let (session, rest) = line.split_once(": ").filter(|(session, _)| ["A", "B"].contains(session))?;
        let (statement, answer) = rest.split_once("-- ").unwrap_or((rest, ""));
        Some((session, statement, answer))
    });
    let engine = TestEngine::new(Settings::default());
    let (mut a, mut b, mut compared) = (engine.session().await, engine.session().await, 0);
    while let Some((name, statement, answer)) = steps.next() {
        let (own, other) = if name == "A" { (&mut a, &mut b) } else { (&mut b, &mut a) };
        match answer {
            "" => run(own, statement).await,
            "waits" => {
                let mut waiting = Box::pin(run(own, statement));
                assert!(runtime::time::timeout(Duration::from_millis(50), &mut waiting).await.is_none());
                tokio::join!(waiting, run(other, steps.next().unwrap().1));
            }
            _ => {
                assert_eq!(ask(own, statement).await, answer, "{statement}");
                compared += 1;
            }
        }
    }
    assert_eq!(compared, 7);
}
