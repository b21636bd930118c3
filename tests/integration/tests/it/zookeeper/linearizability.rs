//! Tests the linearizability of a single server that crashes. Concurrent sessions send requests while the server is
//! killed with SIGKILL and restarted. The test records all answers. The order of the server's zxids must explain every
//! answer (`linearizability/checker.rs`).
//!
//! `HOLDFAST_WITNESS_ROUNDS` sets the number of kills, for longer runs than in CI.

pub(crate) mod checker;
mod checker_tests;
pub(crate) mod client;
pub(crate) mod history;
pub(crate) mod porcupine_checker;

use std::{
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering},
    },
    time::{Duration, Instant},
};

use self::{
    checker::check,
    client::{Client, LEFT, TestedTree},
    history::{ObservedZnode, Op, OpKind, OpOutcome},
};
use crate::harness::{ServerOptions, time_limit};

const CLIENTS: u64 = 6;
const ROUNDS: u32 = 7;
/// Timeout of the abandoned session. This is the shortest timeout that the server allows.
const LEFT_TIMEOUT: Duration = Duration::from_secs(4);
/// Time limit for the end of the abandoned session after the last restart, on a busy machine.
const GONE_LIMIT: Duration = Duration::from_secs(30);

#[test]
#[ignore = "cargo xtask test --more"]
fn the_order_of_zxids_explains_all_answers_in_spite_of_crashes() {
    let rounds =
        std::env::var("HOLDFAST_WITNESS_ROUNDS").map_or(ROUNDS, |rounds| rounds.parse().expect("a number"));
    let mut server = ServerOptions::new("linearizability").small_files().start();
    let tree = Arc::new(TestedTree::new(&[server.zookeeper()], Instant::now()));
    tree.plant();
    let mut ops = abandon_session(&tree);

    let stop = Arc::new(AtomicBool::new(false));
    let workers: Vec<_> = (0..CLIENTS)
        .map(|seed| {
            let (tree, stop) = (tree.clone(), stop.clone());
            std::thread::spawn(move || {
                let mut client = Client::new(tree, seed, Duration::from_secs(30));
                while !stop.load(Ordering::Relaxed) {
                    client.step();
                }
                client.ops
            })
        })
        .collect();
    for round in 0..rounds {
        std::thread::sleep(Duration::from_millis(250 + u64::from(round * 37 % 400)));
        server.kill();
        server.restart();
    }
    std::thread::sleep(Duration::from_millis(300));
    stop.store(true, Ordering::Relaxed);
    for worker in workers {
        ops.extend(worker.join().expect("a client thread does not panic"));
    }
    let abandoned = ops[0].session;
    ops.extend(wait_until_gone(&tree, abandoned));

    let began = Instant::now();
    let summary =
        check(&ops).unwrap_or_else(|reason| panic!("the order does not explain the answers: {reason}"));
    println!("{summary:?}, checked in {:?}", began.elapsed());
    assert!(summary.acknowledged > 100 * rounds as usize, "too little load: {summary:?}");
    assert!(summary.unknown > 0, "no request was interrupted by a kill: {summary:?}");
}

/// Opens a session, creates ephemeral znodes, and abandons the session without closing it.
fn abandon_session(tree: &Arc<TestedTree>) -> Vec<Op> {
    let mut client = Client::new(tree.clone(), 100, LEFT_TIMEOUT);
    client.make_what_is_left();
    let mut ops = client.ops;
    let now_us = tree.now_us();
    ops.push(Op {
        session: ops[0].session,
        began_us: now_us,
        ended_us: now_us,
        op_kind: OpKind::Abandon { timeout_us: LEFT_TIMEOUT.as_micros() as u64 },
        answer: OpOutcome::Unknown,
    });
    ops
}

/// Waits until the abandoned session has expired, then reads everything once.
fn wait_until_gone(tree: &Arc<TestedTree>, session: i64) -> Vec<Op> {
    let mut client = Client::new(tree.clone(), 101, Duration::from_secs(30));
    let began = Instant::now();
    loop {
        client.read(LEFT);
        let OpOutcome::Done { saw, .. } = &client.ops.last().expect("a read").answer else {
            panic!("no answer")
        };
        if saw[0].1 == ObservedZnode::Absent {
            break;
        }
        assert!(
            began.elapsed() < time_limit(GONE_LIMIT),
            "an ephemeral znode still exists, although its session was abandoned"
        );
        std::thread::sleep(Duration::from_millis(50));
    }
    let now_us = tree.now_us();
    let asked = OpKind::Expired;
    client.ops.push(Op {
        session,
        began_us: now_us,
        ended_us: now_us,
        op_kind: asked,
        answer: OpOutcome::Unknown,
    });
    client.look_at_everything();
    client.ops
}
