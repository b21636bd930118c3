//! Follows `docs/operate.md` like an operator's script that knows only exit codes: grows a cluster from one node to three
//! and five, replaces every node in turn, and shrinks it to three. Meanwhile, the probes write, and a client deletes rows.

use std::{
    collections::{BTreeMap, BTreeSet},
    fs,
    net::SocketAddr,
    process::Command,
    sync::{
        Arc, Mutex,
        atomic::{AtomicBool, Ordering},
    },
    time::{Duration, Instant},
};

use crate::{
    cql::replicated_tables::{ask, create_keyspace},
    harness::{
        SeededRng, Server, ServerOptions,
        cluster::{LIMIT, await_health, await_problem, tool},
        eventually,
        probes::{Probes, SMALL, megabytes, selected_protocols, with_features},
        raw_cql::{ALL, ONE, QUORUM, RawCqlConnection},
        server::binary,
    },
    need_python,
};

/// Pause of the client between two requests.
const PAUSE: Duration = Duration::from_millis(20);
/// Number of rows that exist before the cluster grows. Their ranges are large enough to move as files.
const FIRST_ROWS: u64 = 1_000;
/// Size of the value of these rows, in bytes.
const VALUE_BYTES: usize = 16 << 10;
/// Exit code of a node that was removed.
const REMOVED: i32 = 65;
/// The node whose replicas the others take over before it is replaced.
const FAILING_NODE: u64 = 2;

/// The nodes of a cluster, by id.
struct Operator {
    nodes: BTreeMap<u64, Server>,
    last_id: u64,
    /// Addresses that the client uses.
    addresses: Arc<Mutex<Vec<SocketAddr>>>,
    probes: Probes,
}

impl Operator {
    /// Starts the first node, and the probes of these protocols.
    fn start(protocols: &[impl AsRef<str>]) -> Operator {
        let first = ServerOptions::new("operator").flags(&["--locality", "zone=a"]).start();
        let mut probes = Probes::start(&with_features(protocols), std::slice::from_ref(&first), None);
        probes.write_megabytes(megabytes());
        probes.start_writing_slowly(SMALL);
        let mut operator = Operator { nodes: BTreeMap::new(), last_id: 0, addresses: Arc::default(), probes };
        operator.register(first);
        operator
    }

    /// Returns the options with which a new node joins through the node `through`.
    fn join_flags(&self, through: u64) -> [String; 4] {
        let node = &self.nodes[&through];
        let token = Command::new(binary()).arg("token").arg("--data-dir").arg(node.data()).output().unwrap();
        assert!(token.status.success());
        let token = String::from_utf8(token.stdout).unwrap().trim().to_owned();
        ["--join".to_owned(), node.node().to_string(), "--token".to_owned(), token]
    }

    /// Starts nodes at the same time, one in each of these zones.
    fn add(&mut self, zones: &[&str], more_flags: &[&str]) {
        let flags = self.join_flags(*self.nodes.keys().next().unwrap());
        let begin = |zone: &&str| {
            let options = ServerOptions::new("operator").flags(&flags.each_ref().map(String::as_str));
            options.flags(&["--locality", &format!("zone={zone}")]).flags(more_flags).begin()
        };
        let mut started: Vec<Server> = zones.iter().map(begin).collect();
        started.iter_mut().for_each(Server::wait_until_ready);
        started.into_iter().for_each(|node| self.register(node));
    }

    /// Remembers a node that has joined, under the id that it has got.
    fn register(&mut self, node: Server) {
        let (_, nodes) = tool(&["nodes", "--json"], node.http());
        let id = serde_json::from_str::<serde_json::Value>(&nodes).unwrap()["seen_by"].as_u64().unwrap();
        self.last_id = self.last_id.max(id);
        self.nodes.insert(id, node);
        self.publish_addresses();
    }

    fn publish_addresses(&self) {
        *self.addresses.lock().unwrap() = self.nodes.values().map(Server::cql).collect();
    }

    /// Runs a command at the node `at`. It must succeed.
    fn run(&self, at: u64, arguments: &[&str]) {
        let (done, output) = tool(arguments, self.nodes[&at].http());
        assert!(done, "{arguments:?} at node {at}: {output}");
    }

    /// Checks that the probes can still write, and have lost nothing.
    fn check_probes(&mut self) {
        self.probes.advance(LIMIT);
        // On a busy machine, the probes would write faster than the check reads.
        self.probes.stop_writing();
        self.probes.check();
    }

    /// Waits until `holdfast status` succeeds. The next step follows at once.
    fn wait(&mut self, step: &str) {
        let began = Instant::now();
        self.probes.connect(self.nodes.values());
        // The answer must be true at any node, so the oldest and the newest one take turns.
        let asked = if self.last_id.is_multiple_of(2) {
            self.nodes.values().next()
        } else {
            self.nodes.get(&self.last_id)
        };
        await_health(asked.unwrap());
        println!("{step}: healthy after {:.1?}", began.elapsed());
    }

    /// Kills a node, and starts a new one in its place: at the same address, or with `--replace` at another one.
    fn replace(&mut self, id: u64, zone: &str, keeps_address: bool) {
        let mut old = self.nodes.remove(&id).unwrap();
        self.publish_addresses();
        old.kill();
        if id == FAILING_NODE && self.nodes.len() > 3 {
            self.await_takeover();
        }
        if !keeps_address {
            return self.add(&[zone], &["--replace", &id.to_string()]);
        }
        fs::remove_dir_all(old.data()).unwrap();
        let [_, join, _, token] = self.join_flags(*self.nodes.keys().next().unwrap());
        old.set_flag("--join", &join);
        old.set_flag("--token", &token);
        old.restart();
        self.register(old);
    }

    /// Waits until no range, partition or volume is left on a dead node, although nobody has removed it.
    fn await_takeover(&self) {
        let node = &self.nodes[&self.last_id];
        await_problem(std::slice::from_ref(node), &format!("node {FAILING_NODE} does not respond"));
        self.run(self.last_id, &["settings", "replicas.replace_after_seconds=3"]);
        eventually("the other nodes have all replicas", 3 * LIMIT, || {
            let (_, status) = tool(&["status"], node.http());
            let problems = ["a replica that is down", "being moved", "no leader"];
            (!problems.iter().any(|problem| status.contains(problem))).then_some(())
        });
        self.run(self.last_id, &["settings", "replicas.replace_after_seconds=default"]);
    }

    /// Removes a running node.
    fn remove(&mut self, id: u64) {
        self.run(id, &["drain"]);
        self.run(self.last_id, &["decommission", &id.to_string()]);
        let mut removed = self.nodes.remove(&id).unwrap();
        self.publish_addresses();
        assert_eq!(removed.wait_until_ended().code(), Some(REMOVED), "{}", removed.said());
    }
}

/// Rows whose last change was acknowledged. Rows with a change whose outcome is unknown are in neither set.
#[derive(Default)]
struct KnownRows {
    present: BTreeSet<String>,
    deleted: BTreeSet<String>,
}

/// Inserts new rows and deletes known ones at `QUORUM` until `stop` is set, each through another node.
fn change_rows(mut rows: KnownRows, addresses: &Mutex<Vec<SocketAddr>>, stop: &AtomicBool) -> KnownRows {
    let mut random = SeededRng(1);
    for number in FIRST_ROWS.. {
        if stop.load(Ordering::Relaxed) {
            break;
        }
        std::thread::sleep(PAUSE);
        let addresses = addresses.lock().unwrap().clone();
        let address = addresses[number as usize % addresses.len()];
        let Ok(mut connection) = RawCqlConnection::start(address, Duration::from_secs(5)) else { continue };
        let mut execute = |text: String| connection.query_at(QUORUM, &text).is_ok_and(|it| it.is_result());
        if number % 7 == 0 {
            let id =
                rows.present.iter().nth(random.below(rows.present.len() as u64) as usize).unwrap().clone();
            rows.present.remove(&id);
            rows.deleted.extend(execute(format!("DELETE FROM s.t WHERE id = '{id}'")).then_some(id));
        } else {
            let id = number.to_string();
            rows.present.extend(execute(format!("INSERT INTO s.t (id) VALUES ('{id}')")).then_some(id));
        }
    }
    rows
}

/// Writes the first rows.
fn create_rows(first: &Server) -> KnownRows {
    let mut connection = RawCqlConnection::open(first.cql());
    connection.must(&create_keyspace("s"));
    connection.must("CREATE TABLE s.t (id text PRIMARY KEY, v text)");
    let (value, mut rows) = ("v".repeat(VALUE_BYTES), KnownRows::default());
    for number in 0..FIRST_ROWS {
        connection.must(&format!("INSERT INTO s.t (id, v) VALUES ('{number}', '{value}')"));
        rows.present.insert(number.to_string());
    }
    rows
}

fn check_rows(operator: &Operator, rows: &KnownRows) {
    assert!(rows.deleted.len() > 20, "only {} deletions were acknowledged", rows.deleted.len());
    let check = |node: &Server, level| {
        let found =
            eventually("all rows are read", LIMIT, || ask(node, level, "SELECT id FROM s.t").ok()?.texts());
        let found: BTreeSet<String> = found.into_iter().collect();
        assert_eq!(rows.present.difference(&found).next(), None, "an acknowledged row is lost");
        assert_eq!(rows.deleted.intersection(&found).next(), None, "a deleted row is back");
    };
    check(&operator.nodes[&8], ALL);
    operator.nodes.values().for_each(|node| check(node, ONE));
}

#[test]
#[ignore = "cargo xtask test --long clusters"]
fn an_operator_grows_renews_and_shrinks_a_cluster_without_losing_anything() {
    need_python!();
    let (protocols, stop) = (selected_protocols(), Arc::new(AtomicBool::new(false)));
    let mut operator = Operator::start(&protocols);
    let client = protocols.contains(&"cql".to_owned()).then(|| {
        let (rows, addresses, stop) =
            (create_rows(&operator.nodes[&1]), operator.addresses.clone(), stop.clone());
        std::thread::spawn(move || change_rows(rows, &addresses, &stop))
    });

    operator.add(&["b", "c"], &[]);
    operator.wait("three nodes");
    if client.is_some() {
        ask(&operator.nodes[&3], ALL, "SELECT id FROM s.t WHERE id = '0'")
            .expect("a healthy cluster has all copies");
    }
    operator.add(&["a", "b"], &[]);
    operator.wait("five nodes");
    for id in 1..=5 {
        // The nodes that have started together got their ids in any order, so the zones may change.
        operator.replace(id, ["a", "b", "c"][id as usize % 3], id % 2 == 1);
        operator.wait(&format!("node {id} replaced"));
    }
    for id in [6, 7] {
        operator.remove(id);
        operator.wait(&format!("node {id} removed"));
    }

    stop.store(true, Ordering::Relaxed);
    operator.check_probes();
    if let Some(client) = client {
        check_rows(&operator, &client.join().unwrap());
    }
}

/// Without rows and partitions, nothing but the Raft groups makes the operator wait.
#[test]
#[ignore = "cargo xtask test --long clusters"]
fn the_first_node_may_lose_its_disk_as_soon_as_three_nodes_are_healthy() {
    need_python!();
    let mut protocols = selected_protocols();
    if protocols.len() > 1 {
        protocols.retain(|protocol| !["cql", "kafka"].contains(&protocol.as_str()));
    }
    let mut operator = Operator::start(&protocols);
    operator.add(&["b", "c"], &[]);
    operator.wait("three nodes");
    for (id, zone) in [(1, "a"), (2, "b"), (3, "c")] {
        operator.replace(id, zone, true);
        operator.wait(&format!("node {id} replaced"));
    }
    operator.check_probes();
}
