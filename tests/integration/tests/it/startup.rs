//! Tests the start and stop of a server, as a new user sees them. `docs/settings.md` lists the exit codes.

use std::{fs, net::TcpListener, path::PathBuf, process::Command, thread, time::Duration};

use zookeeper::script::requests;

use crate::harness::{
    Server, ServerOptions, http,
    raw_cql::{OPTIONS, RawCqlConnection, SUPPORTED, frame},
    raw_zookeeper::{RawZooKeeperConnection, opcode},
    server::{binary, verify},
};

const USAGE: i32 = 2;
const DATA_UNUSABLE: i32 = 65;
const UNANSWERED: i32 = 69;
const PORT_TAKEN: i32 = 73;
const DIRECTORY_IN_USE: i32 = 75;
const NEEDS_INSECURE: i32 = 77;
const SETTINGS_WRONG: i32 = 78;

#[test]
fn a_server_starts_on_an_empty_directory_and_prints_its_addresses() {
    let server = Server::start("start-fresh");
    let open: Vec<&str> = server.listeners().keys().map(String::as_str).collect();
    assert_eq!(
        open,
        [
            "cql",
            "etcd",
            "gcs",
            "hdfs",
            "http",
            "kafka",
            "node",
            "postgresql",
            "s3",
            "spanner",
            "webhdfs",
            "zookeeper"
        ]
    );
    let ports: std::collections::BTreeSet<u16> =
        server.listeners().values().map(|address| address.port()).collect();
    assert_eq!(ports.len(), open.len());
    let output = server.banner();
    let is_debug = binary().ends_with("debug/holdfast");
    let note = output.lines().nth(1).unwrap();
    assert_eq!(note.contains("not optimized") && note.contains("--release"), is_debug, "{output}");
    assert_eq!(
        output.lines().nth(2 + usize::from(is_debug)),
        Some(&*format!("console     http://{}/", server.http())),
        "{output}"
    );
    for (listener, address) in server.listeners() {
        let row = output.lines().find(|line| line.starts_with(listener.as_str()));
        assert!(
            row.is_some_and(|row| row.contains(&address.to_string())),
            "{listener} {address} in:\n{output}"
        );
    }
    for path in ["/health", "/ready"] {
        assert_eq!(http::get(server.http(), path).unwrap().0, 200, "{path}");
    }
    assert_eq!(http::get(server.http(), "/nothing").unwrap().0, 404);
    let (status, metrics) = http::get(server.http(), "/metrics").unwrap();
    assert_eq!(status, 200);
    assert!(metrics.contains("# TYPE"), "{metrics}");
    assert!(http::metric(server.http(), "process_resident_memory_bytes") > 0.0, "{metrics}");
}

#[test]
fn every_write_is_synced_before_it_is_acknowledged() {
    let server = Server::start("start-synced");
    let mut connection = RawCqlConnection::open(server.cql());
    connection
        .must("CREATE KEYSPACE s WITH replication = {'class': 'SimpleStrategy', 'replication_factor': 1}");
    connection.must("CREATE TABLE s.t (id int PRIMARY KEY)");
    let synced = || http::metric(server.http(), "holdfast_wal_fsyncs_total");
    for n in 0..10 {
        let before = synced();
        connection.must(&format!("INSERT INTO s.t (id) VALUES ({n})"));
        assert!(synced() > before, "write {n} was acknowledged without a sync");
    }
    let before = synced();
    for _ in 0..10 {
        connection.must("SELECT * FROM s.t WHERE id = 1");
    }
    // A new node also syncs a change of its catalog, in its first second.
    assert!(synced() <= before + 1.0, "a read syncs nothing");
}

#[test]
#[ignore = "cargo xtask test --more"]
fn a_server_stops_cleanly_on_signals_and_starts_again() {
    let mut server = Server::start("start-stop");
    for signal in ["TERM", "INT"] {
        let mut connection = RawCqlConnection::open(server.cql());
        let status = server.stop(signal);
        assert!(status.success(), "{status}: {}", server.said());
        // The server has closed the connection. The server has also removed `listen.json`, which would tell scripts
        // that a node is running.
        assert!(connection.recv().is_err());
        assert!(!server.data().join("listen.json").exists());
        server.restart();
    }
}

#[test]
fn a_server_outlasts_a_hangup() {
    let mut server = Server::start("start-hangup");
    assert!(Command::new("kill").args(["-HUP", &server.pid().to_string()]).status().unwrap().success());
    assert!(server.stop("TERM").success(), "{}", server.said());
}

#[test]
fn silent_connections_do_not_delay_the_stop() {
    let mut server = Server::start("start-idle-stop");
    let _silent = [
        RawCqlConnection::silent(server.cql()),
        RawCqlConnection::silent(server.zookeeper()),
        RawCqlConnection::silent(server.etcd()),
        RawCqlConnection::silent(server.postgresql()),
        RawCqlConnection::silent(server.http()),
    ];
    let _idle = RawCqlConnection::open(server.cql());
    assert!(server.stop("TERM").success());
}

#[test]
fn a_data_directory_in_use_is_rejected_by_name() {
    let server = Server::start("start-locked");
    let (code, output) = ServerOptions::new("start-second").over(server.data()).refused();
    assert_eq!(code, DIRECTORY_IN_USE, "{output}");
    assert!(output.contains(server.data().to_str().unwrap()), "{output}");
    // The first server is not disturbed.
    RawCqlConnection::open(server.cql());
}

#[test]
fn a_killed_node_leaves_no_lock_behind() {
    let mut server = Server::start("start-killed");
    server.kill();
    server.restart();
}

#[test]
fn a_port_in_use_is_rejected_with_the_name_of_the_listener() {
    for listener in [
        "cql",
        "zookeeper",
        "etcd",
        "http",
        "kafka",
        "postgresql",
        "spanner",
        "s3",
        "gcs",
        "hdfs",
        "webhdfs",
        "node",
    ] {
        let taken = TcpListener::bind("127.0.0.1:0").unwrap();
        let address = taken.local_addr().unwrap().to_string();
        let server_options = ServerOptions::new("start-taken").listen(listener, &address);
        let (code, output) = server_options.refused();
        assert_eq!(code, PORT_TAKEN, "{output}");
        assert!(output.contains(listener) && output.contains(&address), "{output}");
    }
}

#[test]
fn addresses_that_other_machines_can_reach_need_a_flag() {
    let server_options = ServerOptions::new("start-open").listen("cql", "0.0.0.0:0");
    let (code, output) = server_options.refused();
    assert_eq!(code, NEEDS_INSECURE, "{output}");
    for part in ["cql", "0.0.0.0:0", "holdfast certificate", "holdfast user add", "--insecure"] {
        assert!(output.contains(part), "{output}");
    }
    let server = ServerOptions::new("start-insecure")
        .listen("cql", "0.0.0.0:0")
        .flags(&["--insecure", "--advertise", "cql=127.0.0.1:9042"])
        .start();
    assert!(server.cql().ip().is_unspecified());
    let mut connection = RawCqlConnection::open(([127, 0, 0, 1], server.cql().port()).into());
    let local =
        connection.must("SELECT rpc_address, broadcast_address FROM system.local WHERE key = 'local'");
    assert!(
        local.body.windows(4).any(|bytes| bytes == [127, 0, 0, 1]),
        "clients get an address that they can reach"
    );
}

#[test]
fn clients_of_etcd_get_the_host_name_that_a_node_advertises() {
    let flags = ["--advertise", "etcd=db1.example.com:0"];
    let mut server = ServerOptions::new("start-named").flags(&flags).start();
    let port = server.etcd().port();
    let has_url = |server: &Server, host: &str| {
        let (_, members) = http::request(server.etcd(), "POST", "/v3/cluster/member/list", &[]).unwrap();
        assert!(members.contains(&format!("[\"http://{host}:{port}\"]")), "{members}");
    };
    has_url(&server, "db1.example.com");
    server.kill();
    server.drop_flag("--advertise");
    server.restart();
    has_url(&server, "127.0.0.1");
}

#[test]
fn a_listener_can_be_disabled() {
    let server = ServerOptions::new("start-off").listen("zookeeper", "off").start();
    let open: Vec<&str> = server.listeners().keys().map(String::as_str).collect();
    assert_eq!(
        open,
        ["cql", "etcd", "gcs", "hdfs", "http", "kafka", "node", "postgresql", "s3", "spanner", "webhdfs"]
    );
    assert!(!server.banner().lines().any(|line| line.starts_with("zookeeper")));
    let mut connection = RawCqlConnection::open(server.cql());
    std::io::Write::write_all(&mut connection.0, &frame(3, OPTIONS, &[])).unwrap();
    let answer = connection.recv().unwrap();
    assert_eq!((answer.opcode, answer.stream), (SUPPORTED, 3));
}

#[test]
fn a_server_in_memory_writes_no_file_and_keeps_no_data() {
    let mut server = ServerOptions::new("start-memory").in_memory().start();
    let mut connection = RawCqlConnection::open(server.cql());
    connection
        .must("CREATE KEYSPACE gone WITH replication = {'class': 'SimpleStrategy', 'replication_factor': 1}");
    connection.must("CREATE TABLE gone.t (id int PRIMARY KEY)");
    connection.must("INSERT INTO gone.t (id) VALUES (1)");
    let mut left: Vec<_> =
        fs::read_dir(server.scratch()).unwrap().map(|entry| entry.unwrap().file_name()).collect();
    left.sort();
    assert_eq!(left, ["server.log"], "a node in memory writes no file");
    assert!(server.stop("TERM").success());
    server.restart();
    let mut conn = RawCqlConnection::open(server.cql());
    let answer = conn.query("SELECT * FROM gone.t").unwrap();
    assert!(answer.error().is_some(), "the table still exists after the restart");
}

/// Returns the path of the first segment of a node's log.
fn first_segment(server: &Server) -> PathBuf {
    server.data().join("log").join("00000001.seg")
}

#[test]
fn a_log_of_another_version_is_rejected_and_not_changed() {
    let mut server = Server::start("start-version");
    assert!(server.stop("TERM").success());
    // Writes an intact header with version 0: magic bytes, version, and the checksum of both.
    let segment = first_segment(&server);
    let now = fs::read(&segment).unwrap();
    let mut older = now.clone();
    older[8..12].copy_from_slice(&0_u32.to_le_bytes());
    let check = crc64_nvme(&older[..12]) as u32;
    older[12..16].copy_from_slice(&check.to_le_bytes());
    fs::write(&segment, &older).unwrap();
    let (code, output) = ServerOptions::new("start-older").over(server.data()).refused();
    assert_eq!(code, DATA_UNUSABLE, "{output}");
    assert!(output.contains("00000001.seg") && output.contains("version 0"), "{output}");
    assert!(fs::read(&segment).unwrap() == older, "a rejected file is not changed");
    fs::write(&segment, &now).unwrap();
    server.restart();
}

#[test]
#[ignore = "cargo xtask test --more"]
fn a_flipped_bit_in_the_log_is_reported_with_its_position() {
    let mut server = Server::start("start-damage");
    let mut connection = RawCqlConnection::open(server.cql());
    connection
        .must("CREATE KEYSPACE d WITH replication = {'class': 'SimpleStrategy', 'replication_factor': 1}");
    connection.must("CREATE TABLE d.t (id int PRIMARY KEY, v text)");
    connection.must("INSERT INTO d.t (id, v) VALUES (1, 'to be damaged')");
    connection.must("INSERT INTO d.t (id, v) VALUES (2, 'after it')");
    assert!(server.stop("TERM").success());
    let segment = first_segment(&server);
    let intact = fs::read(&segment).unwrap();
    let mut damaged = intact.clone();
    let at =
        intact.windows(13).position(|bytes| bytes == b"to be damaged").expect("the log contains the value");
    damaged[at] ^= 1;
    fs::write(&segment, &damaged).unwrap();
    let (code, output) = ServerOptions::new("start-damaged").over(server.data()).refused();
    assert_eq!(code, DATA_UNUSABLE, "{output}");
    assert!(output.contains("00000001.seg") && output.contains("byte"), "{output}");
    fs::write(&segment, &intact).unwrap();
    server.restart();
    RawCqlConnection::open(server.cql()).must("SELECT * FROM d.t WHERE id = 1");
}

#[test]
fn an_emptied_log_is_damage_for_a_start_and_for_verify() {
    let mut server = Server::start("start-emptied");
    server.kill();
    fs::remove_dir_all(server.data().join("log")).unwrap();
    for (code, output) in [verify(server.data()), server.refused()] {
        let names_log = output.lines().any(|line| line.contains("log") && line.contains("is missing"));
        assert!(code == DATA_UNUSABLE && names_log, "{code}: {output}");
    }
}

/// Computes CRC-64/NVME bit by bit. The test writes a header, and must not depend on the code that it tests.
fn crc64_nvme(bytes: &[u8]) -> u64 {
    let mut crc = !0_u64;
    for byte in bytes {
        crc ^= u64::from(*byte);
        for _ in 0..8 {
            crc = if crc & 1 == 1 { crc >> 1 ^ 0x9a6c_9329_ac4b_c9b5 } else { crc >> 1 };
        }
    }
    !crc
}

#[test]
fn wrong_flags_and_settings_are_rejected_by_name() {
    for (flags, code, names) in [
        (vec!["--listen", "gopher=127.0.0.1:0"], USAGE, "gopher"),
        (vec!["--listen", "cql=nowhere"], USAGE, "nowhere"),
        (vec!["--frobnicate"], USAGE, "--frobnicate"),
        (vec!["--set", "cql.filtering=sometimes"], SETTINGS_WRONG, "sometimes"),
        (vec!["--set", "cql.nothing=1"], SETTINGS_WRONG, "nothing"),
        (vec!["--config", "missing.toml"], SETTINGS_WRONG, "missing.toml"),
    ] {
        let (got, output) = ServerOptions::new("start-wrong").flags(&flags).refused();
        assert_eq!(got, code, "{flags:?}: {output}");
        assert!(output.contains(names), "{flags:?}: {output}");
    }
    let (code, output) =
        ServerOptions::new("start-wrong-file").config("[memory]\nbudget_byte = 5\n").refused();
    assert_eq!(code, SETTINGS_WRONG, "{output}");
    assert!(output.contains("budget_byte"), "{output}");
}

#[test]
#[ignore = "cargo xtask test --more"]
fn sessions_also_expire_on_a_node_that_serves_no_zookeeper_clients() {
    let mut server = ServerOptions::new("no-zookeeper").flags(&["--set", "zookeeper.tick_ms=150"]).start();
    // The timeout of the session is 3 s.
    let mut holder = RawZooKeeperConnection::open(server.zookeeper());
    let lock = requests::create("/lock", None, &requests::EVERYONE, 1);
    assert_eq!(holder.call(1, opcode::CREATE, &lock).unwrap().0, 0);
    server.kill();
    server.set_flag("--listen", "zookeeper=off");
    server.restart();
    thread::sleep(Duration::from_secs(6));
    server.stop("TERM");
    server.drop_flag("--listen");
    server.restart();
    // The session would still exist now, because a restart gives every session its full timeout again.
    let mut other = RawZooKeeperConnection::open(server.zookeeper());
    assert_eq!(other.call(1, opcode::GET_DATA, &requests::look("/lock", false)).unwrap().0, -101);
}

#[test]
fn commands_go_to_the_node_that_uses_the_data_directory() {
    let mut server = Server::start("commands");
    let (data, http) = (server.data().to_owned(), server.http().to_string());
    let list_nodes = || {
        let output =
            Command::new(binary()).args(["nodes", "--json", "--data-dir"]).arg(&data).output().unwrap();
        (output.status.code(), String::from_utf8([output.stdout, output.stderr].concat()).unwrap())
    };
    let (exit, nodes) = list_nodes();
    assert_eq!((exit, http::get(server.http(), "/nodes").unwrap().1), (Some(0), nodes));
    // The file with the address is left over, and another node takes the address.
    server.kill();
    let other = ServerOptions::new("commands-other").listen("http", &http).start();
    let (exit, error) = list_nodes();
    assert!(exit == Some(UNANSWERED) && error.contains("now belongs to another node"), "{error}");
    drop(other);
    server.restart();
    server.stop("TERM");
    let (exit, error) = list_nodes();
    assert!(exit == Some(UNANSWERED) && error.contains("no node with an HTTP API uses"), "{error}");
}
