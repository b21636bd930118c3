//! Tests that no request stalls or ends a node, with the probes and the costliest requests of all protocols.

use std::{
    io::Write,
    net::{SocketAddr, TcpStream},
    os::unix::process::ExitStatusExt,
    slice, thread,
    time::{Duration, Instant},
};

use serde_json::{Value, json};

use crate::{
    harness::{
        Program, Server, ServerOptions,
        cluster::{Cluster, LIMIT, await_health, tool},
        eventually, http,
        probes::{Probes, SMALL, client_protocols, selected_protocols},
        time_limit,
        users::{ADMIN, PASSWORD, add_keys, operate},
    },
    need_python,
};

/// The memory budget, and the memory for the requests of SQL and etcd.
const SETTINGS: [&str; 3] = [
    "memory.budget_bytes=268435456",
    "postgresql.query_memory_bytes=134217728",
    "etcd.read_memory_bytes=134217728",
];
/// The memory budget, and 512 MiB for the requests of one protocol.
const RESIDENT_BYTES_MAX: u64 = 768 << 20;
/// Resources that contain the data of all protocols.
const ALL_DATA: [&str; 6] =
    ["keyspaces", "znodes:/", "keys:*", "data:kafka:*", "data:postgresql:*", "data:objects:*"];

/// Time within which other clients must get their answers.
const ANSWER_LIMIT: Duration = Duration::from_secs(1);

#[test]
#[ignore = "cargo xtask test --long delays"]
fn the_costliest_requests_of_one_protocol_delay_no_other() {
    need_python!();
    let mut cluster = Cluster::plan("isolation", &["a", "b", "c"]);
    let settings = SETTINGS.map(|setting| ["--set", setting]).concat();
    (0..3).for_each(|_| cluster.grow(|options| options.requires_login().large_files().flags(&settings)));
    let node = &cluster.nodes[0];
    await_health(node);
    operate(node, &["user", "add", ADMIN, "--superuser"]);
    for user in ["ungranted", "granted"] {
        operate(node, &["user", "add", user]);
    }
    [ADMIN, "ungranted", "granted"].iter().for_each(|user| add_keys(node, user));
    for resource in ALL_DATA {
        operate(node, &["grant", "granted", "all", resource]);
    }
    operate(node, &["grant", "granted", "describe", "cluster"]);
    let mut probes = Probes::start(&client_protocols(), &cluster.nodes, Some(ADMIN));
    probes.write_megabytes(0);
    // Other clients hold the locks, because the lock of SQL needs a transaction that stays open.
    let mut lock_holders = Probes::start(&client_protocols(), &cluster.nodes, Some(ADMIN));
    lock_holders.run(json!(["lock", 0]));
    probes.start_writing_slowly(SMALL);
    let terms_before = terms(node);

    for protocol in selected_protocols().into_iter().chain(["http".to_owned()]) {
        for user in ["ungranted", "granted"] {
            probes.run(json!(["forget_delays"]));
            let (health_delay, resident_bytes) = observe(&cluster.nodes, || {
                Program::start(node, "several_protocols/run_costly.py", &[&protocol, user, PASSWORD, user])
                    .expect("done", Duration::from_secs(300));
            });
            let summary =
                format!("{protocol}, {user}: /health {health_delay:?}, {} MiB", resident_bytes >> 20);
            println!("{summary}");
            assert!(
                health_delay < time_limit(ANSWER_LIMIT) && resident_bytes < RESIDENT_BYTES_MAX,
                "{summary}"
            );
            probes.run(json!(["check_delays", time_limit(ANSWER_LIMIT).as_secs_f64(), protocol]));
        }
    }
    assert_eq!(terms(node), terms_before, "a leader has changed");
    // The sessions, leases and locks of the probes have lasted.
    probes.run(json!(["check_locked"]));
    drop(lock_holders);
    operate(node, &["user", "add", "late"]);
    probes.stop_writing();

    cluster.nodes[0].kill();
    let began = Instant::now();
    cluster.nodes[0].restart();
    let (took, resident_bytes) = (began.elapsed(), cluster.nodes[0].resident_bytes());
    assert!(
        took < Duration::from_secs(10) && resident_bytes < RESIDENT_BYTES_MAX,
        "{took:?}, {resident_bytes} bytes"
    );
    probes.check();
}

#[test]
#[ignore = "cargo xtask test --long delays"]
fn a_node_stays_within_its_total_memory_while_all_protocols_are_busy() {
    const TOTAL_BYTES: u64 = 1 << 30;
    need_python!();
    let total = format!("memory.total_bytes={TOTAL_BYTES}");
    let node =
        ServerOptions::new("memory-total").requires_login().large_files().flags(&["--set", &total]).start();
    operate(&node, &["user", "add", ADMIN, "--superuser"]);
    operate(&node, &["user", "add", "granted"]);
    [ADMIN, "granted"].iter().for_each(|user| add_keys(&node, user));
    for resource in ALL_DATA {
        operate(&node, &["grant", "granted", "all", resource]);
    }
    operate(&node, &["grant", "granted", "describe", "cluster"]);
    let mut probes = Probes::start(&client_protocols(), slice::from_ref(&node), Some(ADMIN));
    probes.write_megabytes(20);

    let attack = |protocol: &String| {
        Program::start(
            &node,
            "several_protocols/run_costly.py",
            &[protocol, "granted", PASSWORD, "granted", "crowded"],
        )
    };
    for mut program in Vec::from_iter(selected_protocols().iter().map(attack)) {
        program.expect("done", Duration::from_secs(900));
    }

    println!("at most {} MiB", node.peak_resident_bytes() >> 20);
    assert!(node.peak_resident_bytes() < TOTAL_BYTES);
    let login =
        format!("Bearer {}", std::fs::read_to_string(node.data().join("operator-token")).unwrap().trim());
    let metrics = http::request(node.http(), "GET", "/metrics", &[("authorization", &login)]).unwrap().1;
    let counts_refusals = |line: &str| line.contains(r#"kind="overloaded""#) && !line.ends_with(" 0");
    assert!(metrics.lines().any(counts_refusals), "nothing was refused");
    probes.write_megabytes(1);
    probes.check();
}

/// Returns the term of each Raft group.
fn terms(node: &Server) -> Vec<u64> {
    let answer: Value = serde_json::from_str(&operate(node, &["groups", "--json"])).unwrap();
    answer["groups"].as_array().unwrap().iter().map(|group| group["term"].as_u64().unwrap()).collect()
}

/// Runs `attack`. Returns the slowest answer to `/health` of the first node, and the most memory of any node.
fn observe(nodes: &[Server], attack: impl FnOnce() + Send) -> (Duration, u64) {
    let (mut slowest, mut resident_bytes) = (Duration::ZERO, 0);
    thread::scope(|scope| {
        let attack = scope.spawn(attack);
        while !attack.is_finished() {
            slowest = slowest.max(health_delay(nodes[0].http()));
            resident_bytes = nodes.iter().map(Server::resident_bytes).fold(resident_bytes, u64::max);
            thread::sleep(Duration::from_millis(20));
        }
    });
    (slowest, resident_bytes)
}

fn health_delay(address: SocketAddr) -> Duration {
    let began = Instant::now();
    assert_eq!(http::get(address, "/health").unwrap().0, 200);
    began.elapsed()
}

/// Starts a node that contains panics, and panics once at each of `places`.
fn start_with_panics(name: &str, places: &[String]) -> Server {
    let environment = [("HOLDFAST_PANIC", "contain"), ("HOLDFAST_INJECT_PANICS", places.join(",").leak())];
    ServerOptions::new(name).program("holdfast").environment(&environment).start()
}

#[test]
#[ignore = "cargo xtask test --more"]
fn a_panic_in_the_work_for_a_client_closes_only_its_connection() {
    need_python!();
    let of_protocol = |protocol| ["decoder", "handler"].map(|place| format!("{protocol} {place}"));
    let mut places: Vec<String> = client_protocols().into_iter().flat_map(of_protocol).collect();
    places.extend(["cql completion", "zookeeper completion"].map(str::to_owned));
    let mut node = start_with_panics("panics", &places);
    let mut probes = Probes::start(&client_protocols(), slice::from_ref(&node), None);
    probes.write_megabytes(1);
    probes.check();
    for place in &places {
        assert!(node.said().contains(&format!("injected at {place}")), "no panic at {place}");
    }
    let closed = ["holdfast_panics_total", "holdfast_protocol_dropped_connections_total"];
    assert_eq!(closed.map(|name| http::metric(node.http(), name)), [places.len() as f64; 2]);
    drop(probes);
    assert!(node.stop("TERM").success(), "{}", node.said());
}

#[test]
#[ignore = "cargo xtask test --more"]
fn a_panic_under_a_shared_lock_ends_the_node_and_loses_nothing() {
    need_python!();
    let mut node = ServerOptions::new("fatal-panic").program("holdfast").start();
    let mut probes = Probes::start(&["zookeeper"], slice::from_ref(&node), None);
    probes.write_megabytes(1);
    node.kill();
    node.set_environment(&[("HOLDFAST_PANIC", "contain"), ("HOLDFAST_INJECT_PANICS", "shared lock")]);
    node.restart();
    let reader = Program::start(&node, "zookeeper/lock_holder.py", &["10", "reader"]);
    assert_eq!(node.wait_until_ended().signal(), Some(6), "{}", node.said());
    assert!(node.said().contains("a bug ends the process"));
    drop(reader);
    node.set_environment(&[("HOLDFAST_INJECT_PANICS", "")]);
    node.restart();
    probes.check();
}

/// Lets a node panic when it applies the text `panic-in-apply`. A release build cannot do this, so the node runs the tests' build.
fn with_panics_in_apply(options: ServerOptions) -> ServerOptions {
    options.program("holdfast").environment(&[("HOLDFAST_INJECT_PANICS", "apply")])
}

#[test]
#[ignore = "cargo xtask test --long clusters"]
fn an_entry_that_ends_all_nodes_halts_only_its_group_until_the_operator_skips_it() {
    need_python!();
    let mut cluster = Cluster::plan("halted", &["a", "b", "c"]);
    (0..3).for_each(|_| cluster.grow(with_panics_in_apply));
    await_health(&cluster.nodes[0]);
    let mut other_protocols = client_protocols();
    other_protocols.retain(|protocol| protocol != "etcd");
    let mut others = Probes::start(&other_protocols, &cluster.nodes, None);
    let mut halted = Probes::start(&["etcd"], &cluster.nodes, None);
    others.write_megabytes(0);
    halted.write_megabytes(1);
    // A client library would repeat the request, and so add a second such entry. The value is `panic-in-apply`.
    let put = r#"{"key":"YQ==","value":"cGFuaWMtaW4tYXBwbHk="}"#;
    let mut client = TcpStream::connect(cluster.nodes[0].etcd()).unwrap();
    write!(
        client,
        "POST /v3/kv/put HTTP/1.1\r\nhost: localhost\r\ncontent-length: {}\r\n\r\n{put}",
        put.len()
    )
    .unwrap();

    // The third replica may lack the last entry of the others. It then never leads, and never fails again.
    let status = eventually("two replicas are halted", 3 * LIMIT, || {
        restart_ended(&mut cluster.nodes);
        let (is_healthy, status) = tool(&["status"], cluster.nodes[0].http());
        let nodes = status.split_once("the Raft group etcd is halted on node")?.1.split_once(", because")?.0;
        (!is_healthy && nodes.contains(',')).then_some(status)
    });
    others.connect(&cluster.nodes);
    others.write_megabytes(1);
    others.check();

    let arguments = skip_command(&status).unwrap();
    eventually("the skip has made the cluster healthy", 3 * LIMIT, || {
        restart_ended(&mut cluster.nodes);
        tool(&arguments, cluster.nodes[1].http());
        tool(&["status"], cluster.nodes[0].http()).0.then_some(())
    });
    assert!(!tool(&arguments, cluster.nodes[1].http()).0, "nothing is left to skip");
    halted.connect(&cluster.nodes);
    halted.write_megabytes(1);
    halted.check();
}

#[test]
#[ignore = "cargo xtask test --long clusters"]
fn the_operator_can_skip_an_entry_of_each_protocol() {
    need_python!();
    let mut nodes = [with_panics_in_apply(ServerOptions::new("skipped")).start()];
    let mut probes = Probes::start(&client_protocols(), &nodes, None);
    probes.write_megabytes(1);
    // Rows are in no Raft group.
    for protocol in client_protocols().into_iter().filter(|protocol| protocol != "cql") {
        let mut client = Probes::start(&[&protocol], &nodes, None);
        client.run(json!(["begin_write", "panic-in-apply"]));
        nodes[0].wait_until_ended();
        drop(client);
        let status = eventually(&format!("an entry of {protocol} halts its group"), LIMIT, || {
            restart_ended(&mut nodes);
            Some(tool(&["status"], nodes[0].http()).1).filter(|status| skip_command(status).is_some())
        });
        assert!(tool(&skip_command(&status).unwrap(), nodes[0].http()).0, "{status}");
        await_health(&nodes[0]);
    }
    probes.connect(&nodes);
    probes.write_megabytes(1);
    probes.check();
}

/// Returns the arguments of the command with which `status` advises to skip an entry.
fn skip_command(status: &str) -> Option<Vec<&str>> {
    let command = status.split('`').find(|quoted| quoted.starts_with("holdfast repair skip-entry"))?;
    Some(command.split_whitespace().skip(1).collect())
}

/// Starts the nodes that have ended, as a supervisor would.
fn restart_ended(nodes: &mut [Server]) {
    for node in nodes {
        if !node.runs() {
            node.begin_restart();
        }
    }
}
