//! Tests the metrics, the log output, and the dashboard and the alerts in `deploy`.

use std::{fs, process::Command};

use serde_json::{Value, json};

use crate::{
    harness::{
        Program, Server, ServerOptions, TestDir,
        backups::check_exit,
        certificates::Authority,
        cluster::{Cluster, LIMIT, await_health},
        eventually, http,
        raw_cql::RawCqlConnection,
        root, skip,
        users::{operate, operator},
    },
    need_python,
};

const DASHBOARD: &str = "deploy/grafana/holdfast.json";
const ALERTS: &str = "deploy/prometheus/alerts.yml";

fn read(file: &str) -> String {
    fs::read_to_string(root().join(file)).unwrap()
}

#[test]
#[ignore = "cargo xtask test --more"]
fn sizes_follow_the_data_and_each_metric_of_the_dashboard_and_the_alerts_exists() {
    need_python!();
    let server = Server::start("monitoring-sizes");
    Program::run(&server, "http_api/monitoring.py", &["sizes"]);
    let metrics = http::get(server.http(), "/metrics").unwrap().1;
    for text in [DASHBOARD, ALERTS, "docs/monitoring.md"].map(read) {
        let words = text.split(|c: char| !c.is_alphanumeric() && c != '_');
        let names = Vec::from_iter(
            words.filter(|word| word.starts_with("holdfast_") || word.starts_with("process_")),
        );
        assert!(names.len() > 10, "{names:?}");
        for name in names {
            let exists = [" ", "{", "_bucket{"].iter().any(|end| metrics.contains(&format!("\n{name}{end}")));
            assert!(exists, "the node has no series of {name}");
        }
    }
}

#[test]
#[ignore = "cargo xtask test --more"]
fn promtool_accepts_the_alerts_and_the_queries_of_the_dashboard() {
    let Some(promtool) = std::env::var_os("HOLDFAST_PROMTOOL") else {
        return skip("`promtool` is missing; on Debian, the package `prometheus` has it");
    };
    let dashboard: Value = serde_json::from_str(&read(DASHBOARD).replace("$__rate_interval", "1m")).unwrap();
    let queries =
        dashboard["panels"].as_array().unwrap().iter().flat_map(|panel| panel["targets"].as_array().unwrap());
    let rules = queries
        .enumerate()
        .map(|(at, query)| json!({ "record": format!("query{at}"), "expr": query["expr"] }));
    let folder = TestDir::new("promtool");
    let file = folder.path().join("queries.yml");
    fs::write(
        &file,
        json!({ "groups": [{ "name": "dashboard", "rules": Vec::from_iter(rules) }] }).to_string(),
    )
    .unwrap();
    for arguments in [
        ["check", "config", "deploy/prometheus/prometheus.yml"],
        ["test", "rules", "deploy/prometheus/alerts_test.yml"],
        ["check", "rules", file.to_str().unwrap()],
    ] {
        check_exit(
            &Command::new(&promtool).args(arguments).current_dir(root()).output().unwrap(),
            0,
            "SUCCESS",
        );
    }
}

#[test]
#[ignore = "cargo xtask test --more"]
fn intended_waits_are_not_part_of_the_durations() {
    need_python!();
    Program::run(&Server::start("monitoring-waits"), "http_api/monitoring.py", &["waits"]);
}

#[test]
#[ignore = "cargo xtask test --more"]
fn the_lag_of_a_node_rises_while_it_is_down() {
    let mut cluster = Cluster::start("monitoring-lag", &["a", "b", "c"]);
    await_health(&cluster.nodes[0]);
    let lag = |nodes: &[Server]| -> f64 {
        nodes
            .iter()
            .map(|node| http::metric(node.http(), "holdfast_replication_lag_entries{node=\"3\"}"))
            .sum()
    };
    assert!(cluster.nodes[2].stop("TERM").success());
    for role in ["a", "b", "c"] {
        operate(&cluster.nodes[0], &["role", "add", role]);
    }
    eventually("the node lags", LIMIT, || (lag(&cluster.nodes[..2]) >= 3.0).then_some(()));
    cluster.nodes[2].restart();
    eventually("the node has caught up", LIMIT, || (lag(&cluster.nodes) == 0.0).then_some(()));
}

#[test]
fn the_expiry_is_that_of_the_certificate_in_use() {
    let (folder, authority) = (TestDir::new("monitoring-certificates"), Authority::new("test"));
    authority.sign(folder.path(), "server", 2049);
    let path = folder.path().display();
    let config = format!(
        "cql.tls = 'optional'\n[tls]\ncertificate = '{path}/server.pem'\nkey = '{path}/server.key'\nreload_ms = 100"
    );
    let server = ServerOptions::new("monitoring-expiry").config(&config).start();
    let expiry =
        || http::metric(server.http(), "holdfast_certificate_expiry_timestamp_seconds{peers=\"clients\"}");
    assert_eq!(expiry(), 2_524_521_600.0);
    // From 2050 on, times have another encoding.
    authority.sign(folder.path(), "server", 2099);
    eventually("the expiry is later", LIMIT, || (expiry() == 4_102_358_400.0).then_some(()));
}

#[test]
fn the_log_is_json_and_its_settings_change_while_the_node_runs() {
    let flags = ["--json", "--set", "logging.format=json", "--set", "logging.slow_request_ms=0"];
    let mut server = ServerOptions::new("monitoring-log").flags(&flags).start();
    let mut cql = RawCqlConnection::open(server.cql());
    check_exit(&operator(&server, &["logging", "level=loud"]).output().unwrap(), 65, "logging.level");
    assert!(!server.said().contains("DEBUG"));
    operate(&server, &["logging", "level=debug"]);
    assert_eq!(
        operate(&server, &["logging", "slow_request_ms=1"]),
        "format=json\nlevel=debug\nslow_request_ms=1\n"
    );
    eventually("a request is slow", LIMIT, || {
        cql.query(&format!("SELECT * FROM secret.t WHERE k IN ({}'')", "'secret',".repeat(20_000))).unwrap();
        server.said().contains("slow request").then_some(())
    });
    assert!(server.stop("TERM").success());
    let said = server.said();
    let lines = Vec::from_iter(said.lines().map(|line| serde_json::from_str::<Value>(line).expect(line)));
    assert!(lines.iter().any(|line| line["listeners"]["cql"] == json!(server.cql())), "{said}");
    assert!(lines.iter().any(|line| line["level"] == "DEBUG"), "{said}");
    let slow = lines.iter().find(|line| line["message"] == "slow request").unwrap();
    assert_eq!(
        ["protocol", "op", "error"].map(|field| slow[field].as_str().unwrap()),
        ["cql", "QUERY", "invalid"]
    );
    assert!(slow["duration_ms"].as_u64() >= Some(1) && !said.contains("secret"), "{said}");
}
