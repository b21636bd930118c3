//! Tests ZooKeeper locks: a lock never has two holders, and the lock of a dead holder is released when the holder's
//! session expires, not earlier.

use std::time::{Duration, Instant};

use crate::{
    example_programs::at_default_ports,
    harness::{Program, Server, assert_in_time, root},
    need_python,
};

const SOON: Duration = Duration::from_secs(30);

/// Starts `zookeeper/lock_counter.py`, which counts lock holders. Returns the program, and the values of the two environment
/// variables that make other programs report to the counter.
fn counter(server: &Server) -> (Program, String, String) {
    let socket = server.scratch().join("counter.sock").to_str().unwrap().to_owned();
    let mut counter = Program::start(server, "zookeeper/lock_counter.py", &[&socket]);
    counter.expect("counting", SOON);
    let python = root().join("tests/integration/python");
    let path = format!("{}:{}", python.join("zookeeper/observed").display(), python.display());
    (counter, socket, path)
}

fn most_and_total(counter: Program) -> (u32, u32) {
    let output = counter.close_input();
    let words: Vec<&str> = output.last().unwrap().split(' ').collect();
    assert_eq!((words[0], words[2]), ("most", "of"));
    (words[1].parse().unwrap(), words[3].parse().unwrap())
}

#[test]
#[ignore = "cargo xtask test --more"]
fn two_processes_that_run_the_example_never_hold_the_lock_together() {
    need_python!();
    const ROUNDS: u32 = 10;
    let Some((_turn, server)) = at_default_ports("lock-fight") else { return };
    let (counter, socket, path) = counter(&server);
    let program = root().join("examples/lock.py");
    let args = [program.to_str().unwrap(), &ROUNDS.to_string()];
    let env = [("HOLDFAST_LOCK_COUNTER", socket.as_str()), ("PYTHONPATH", path.as_str())];
    let processes = [0, 1].map(|_| Program::start_with(&server, "zookeeper/lock_fighter.py", &args, &env));
    for process in processes {
        process.finish();
    }
    assert_eq!(most_and_total(counter), (1, 2 * ROUNDS));
}

#[test]
#[ignore = "cargo xtask test --more"]
fn three_competing_processes_hold_the_lock_one_at_a_time() {
    need_python!();
    const ROUNDS: u32 = 60;
    let server = Server::start("lock-rounds");
    let (counter, socket, path) = counter(&server);
    let env = [("HOLDFAST_LOCK_COUNTER", socket.as_str()), ("PYTHONPATH", path.as_str())];
    let processes = [0; 3]
        .map(|_| Program::start_with(&server, "zookeeper/lock_rounds.py", &[&ROUNDS.to_string()], &env));
    for process in processes {
        process.finish();
    }
    assert_eq!(most_and_total(counter), (1, 3 * ROUNDS));
}

#[test]
#[ignore = "cargo xtask test --more"]
fn the_lock_of_a_killed_holder_is_released_when_its_session_expires() {
    need_python!();
    const TIMEOUT: Duration = Duration::from_secs(4);
    let server = Server::start("lock-killed");
    let mut holder = Program::start(&server, "zookeeper/lock_holder.py", &["4", "holder"]);
    holder.expect("waiting", SOON);
    holder.expect("holding", SOON);
    let mut waiter = Program::start(&server, "zookeeper/lock_holder.py", &["30", "waiter"]);
    waiter.expect("waiting", SOON);

    holder.kill();
    let killed = Instant::now();
    waiter.expect("holding", SOON);
    let released_after = killed.elapsed();
    // The holder sends a heartbeat after each third of the timeout, so the session expires at the earliest two thirds
    // of the timeout after the kill.
    assert!(released_after >= TIMEOUT * 2 / 3 - Duration::from_millis(200), "too early: {released_after:?}");
    assert_in_time("the lock is free", killed, TIMEOUT + Duration::from_secs(10));
}

#[test]
#[ignore = "cargo xtask test --more"]
fn the_next_client_gets_a_released_lock_at_once() {
    need_python!();
    let server = Server::start("lock-left");
    let mut holder = Program::start(&server, "zookeeper/lock_holder.py", &["30", "holder"]);
    holder.expect("waiting", SOON);
    holder.expect("holding", SOON);
    let mut waiter = Program::start(&server, "zookeeper/lock_holder.py", &["30", "waiter"]);
    waiter.expect("waiting", SOON);
    let left = Instant::now();
    holder.close_input();
    waiter.expect("holding", Duration::from_secs(15));
    assert_in_time("the lock is free", left, Duration::from_secs(15));
}

#[test]
#[ignore = "cargo xtask test --more"]
fn a_lock_is_still_held_after_a_crash_and_restart_of_the_server() {
    need_python!();
    let mut server = Server::start("lock-restart");
    let mut holder = Program::start(&server, "zookeeper/lock_holder.py", &["20", "holder"]);
    holder.expect("waiting", SOON);
    holder.expect("holding", SOON);
    server.kill();
    server.restart();
    // Another client requests the lock and has to wait, because the holder's session still exists.
    let mut waiter = Program::start(&server, "zookeeper/lock_holder.py", &["20", "waiter"]);
    waiter.expect("waiting", SOON);
    assert!(waiter.is_silent_for(Duration::from_secs(3)), "two hold the lock");
    holder.close_input();
    waiter.expect("holding", SOON);
}
