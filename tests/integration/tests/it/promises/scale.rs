//! Tests that more nodes give more room: shares of the index, machines, disks that fill, and growing and shrinking.

use std::{
    collections::{BTreeMap, BTreeSet},
    fs,
    process::Command,
    thread,
    time::{Duration, Instant},
};

use serde_json::Value;

use super::SMALL_OBJECT_RANGES;
use crate::{
    harness::{
        Program, Server, ServerOptions, TestDir,
        backups::{BackupTarget, check_exit, names_in},
        cluster::{LIMIT, await_health, await_problem, await_status, certificates, groups, launch, tool},
        eventually, http,
        probes::{Probes, SMALL, client_protocols, with_features},
        root,
        server::can_mount,
        skip,
        users::{operate, text},
    },
    need_python,
};

/// Number and size of the small objects that nine nodes share, with the default settings.
const SMALL_OBJECTS: [&str; 2] = ["300000", "100"];
/// The probes whose data is on only some nodes. Each writes a fifth of 2 GB.
const SHARDED: [&str; 5] = ["cql", "kafka", "postgresql", "s3", "hdfs"];
/// Factor by which the bytes that the nodes receive may exceed those that must move.
const MAX_MOVED_FACTOR: f64 = 1.3;

/// Nodes that reach each other without proxies, which would take most of the CPU.
struct Nodes {
    all: Vec<Server>,
    certificates: TestDir,
}

impl Nodes {
    /// Starts a healthy cluster in one zone. `customize` gets the id of each node.
    fn start(count: usize, customize: impl Fn(usize, ServerOptions) -> ServerOptions) -> Nodes {
        let mut nodes = Nodes { all: Vec::new(), certificates: certificates("scale-certificates") };
        nodes.grow_to(count, customize);
        await_health(&nodes.all[0]);
        nodes
    }

    fn grow_to(&mut self, count: usize, customize: impl Fn(usize, ServerOptions) -> ServerOptions) {
        for id in self.all.len() + 1..=count {
            let join = self.all.first().map(Server::node);
            let options = launch(&format!("scale-{id}"), self.certificates.path(), "a", join);
            self.all.push(customize(id, options).start());
        }
    }

    /// Returns the nodes of each set in a list of the response to `/topics`.
    fn sets(&self, list: &str) -> Vec<Vec<u64>> {
        let mut response: Value =
            serde_json::from_str(&http::get(self.all[0].http(), "/topics").unwrap().1).unwrap();
        let sets = response[list].as_array_mut().unwrap().iter_mut();
        sets.map(|set| serde_json::from_value(set["nodes"].take()).unwrap()).collect()
    }

    fn count_on(&self, node: u64, list: &str) -> usize {
        self.sets(list).iter().filter(|set| set.contains(&node)).count()
    }
}

/// Runs `s3/many.py` through these nodes.
fn small_objects(nodes: &[Server], action: &str, [count, size]: [&str; 2]) {
    let addresses = Vec::from_iter(nodes.iter().map(|node| node.address("s3").to_string())).join(",");
    let variables = [("HOLDFAST_S3", &*addresses), ("HOLDFAST_PROGRAM_LIMIT_S", "1200")];
    let program = Program::start_with(&nodes[0], "s3/many.py", &[action, count, size], &variables);
    assert_eq!(program.finish_within(Duration::from_mins(20)), ["done"]);
}

fn chunk_count(nodes: &[Server]) -> usize {
    nodes
        .iter()
        .map(|node| node.data().join("chunks"))
        .filter(|it| it.exists())
        .map(|it| names_in(&it).len())
        .sum()
}

#[test]
#[ignore = "cargo xtask test --long scale"]
fn each_of_nine_nodes_stores_a_third_of_the_small_objects_and_a_machine_may_fail() {
    need_python!();
    let mut nodes =
        Nodes::start(9, |id, options| options.flags(&[&format!("--locality=machine=m{}", id % 3)]));
    small_objects(&nodes.all, "write", SMALL_OBJECTS);
    await_health(&nodes.all[0]);
    let sizes = |name| Vec::from_iter(nodes.all.iter().map(|node| http::metric(node.http(), name)));
    let total: f64 = sizes("holdfast_objects_range_bytes").iter().sum();
    let shares = Vec::from_iter(sizes("holdfast_objects_replica_bytes").iter().map(|bytes| bytes / total));
    println!(
        "{} ranges with {:.0} MB; the nodes have {shares:.2?}",
        nodes.sets("object_ranges").len(),
        total / 1e6
    );
    assert!(shares.iter().all(|share| (0.2..0.47).contains(share)), "{shares:.2?}");
    for node in &nodes.all {
        let sent = || http::metric(node.http(), "holdfast_transport_sent_messages_total");
        let before = sent();
        let page = http::get(node.address("s3"), "/many?versions").unwrap().1;
        assert_eq!(page.matches("<Key>").count(), 1_000);
        assert!(sent() - before < 500.0, "a list of versions must not ask another node for each key");
    }

    for program in ["s3/objects.py", "hdfs/files.py", "hdfs/webhdfs.py"] {
        assert_eq!(Program::run(&nodes.all[8], program, &[]), ["done"]);
    }
    let mut probes = Probes::fill(&nodes.all[..2]);
    await_status(&nodes.all[0], "survives the loss of any machine");
    for set in ["volumes", "ranges", "object_ranges"].iter().flat_map(|list| nodes.sets(list)) {
        assert_eq!(BTreeSet::from_iter(set.iter().map(|id| id % 3)).len(), 3, "{set:?}");
    }
    nodes.all.iter_mut().skip(2).step_by(3).for_each(Server::kill);
    probes.check();
    small_objects(&nodes.all[..2], "check", SMALL_OBJECTS);

    let scratch = TestDir::new("scale-target");
    let target = BackupTarget::directory(&scratch.path().join("target"));
    nodes.all.iter_mut().skip(2).step_by(3).for_each(Server::restart);
    await_health(&nodes.all[0]);
    target.make_point(&nodes.all[0], &["--every", "1h", "--plaintext"]);
    drop(nodes);
    let options = ServerOptions::new("scale-restored");
    check_exit(&target.restore(&options.scratch().join("data"), &[]), 0, "");
    let restored = [options.start()];
    small_objects(&restored, "check", SMALL_OBJECTS);
    probes.connect(&restored);
    probes.check();
}

#[test]
#[ignore = "cargo xtask test --long scale"]
fn a_lost_range_of_objects_gives_errors_and_lets_no_chunk_count_as_garbage() {
    need_python!();
    let mut nodes = Nodes::start(7, |_, options| options.flags(&["--set=objects.release_delay_ms=0"]));
    let files = |node: &Server, action| Program::run(node, "s3/files.py", &[action, "12"]);
    operate(&nodes.all[0], &["settings", "groups.voters=5"]);
    files(&nodes.all[0], "write");
    await_status(&nodes.all[0], "ranges of objects");
    await_health(&nodes.all[0]);
    // The only range has all names and all records of chunks.
    let lost = nodes.sets("object_ranges").concat();
    let (mut gone, left): (Vec<_>, Vec<_>) =
        (1..).zip(nodes.all.drain(..)).partition(|(id, _)| lost.contains(id));
    nodes.all = left.into_iter().map(|(_, node)| node).collect();
    let list = |node: &Server| http::get_within(node.address("s3"), "/files", LIMIT).unwrap();
    gone[0].1.kill();
    assert_eq!(list(&nodes.all[0]).1.matches("<Key>").count(), 12);
    gone[1].1.kill();
    await_problem(&nodes.all, "1 range of objects (number 1) has no leader");
    assert_eq!(list(&nodes.all[0]).0, 503);
    let (is_removed, refusal) = tool(&["forget", &gone[0].0.to_string()], nodes.all[0].http());
    assert!(!is_removed && refusal.contains("only copy of objects, of the range 1"), "{refusal}");
    let forget = |id: u64| {
        let command = ["forget", &id.to_string(), "--discard-rows"];
        eventually("the node is removed", LIMIT, || tool(&command, nodes.all[0].http()).0.then_some(()));
    };
    forget(gone[0].0);
    // The state machines must keep their majorities when the last replica goes.
    eventually("another node has got the votes", LIMIT, || {
        let staying = |voters: &[u64]| voters.iter().filter(|id| !lost.contains(id)).count();
        groups(nodes.all[0].http())?
            .iter()
            .all(|it| staying(&it.voters) >= 3 && it.leaving.is_empty())
            .then_some(())
    });
    gone[2].1.kill();
    gone[1..].iter().for_each(|(id, _)| forget(*id));
    await_problem(&nodes.all[..1], "accept-loss --objects");
    let chunks = chunk_count(&nodes.all);
    assert!(chunks > 0 && list(&nodes.all[1]).0 == 500);

    operate(&nodes.all[1], &["repair", "accept-loss", "--objects"]);
    // Each start closes the writers of a node, and begins a sweep.
    nodes.all.iter_mut().for_each(Server::kill);
    nodes.all.iter_mut().for_each(Server::restart);
    await_health(&nodes.all[0]);
    await_status(&nodes.all[0], "holdfast settings objects.sweeps=1");
    thread::sleep(Duration::from_secs(7));
    assert_eq!(chunk_count(&nodes.all), chunks);
    operate(&nodes.all[0], &["settings", "objects.sweeps=1"]);
    eventually("the chunks are removed", LIMIT, || (chunk_count(&nodes.all) == 0).then_some(()));
    ["write", "check"].into_iter().for_each(|action| assert_eq!(files(&nodes.all[2], action), ["done"]));
}

#[test]
#[ignore = "cargo xtask test --long scale"]
fn a_nearly_full_node_gives_replicas_away_and_a_decommission_needs_room() {
    const DISK_BYTES: u64 = 600 << 20;
    need_python!();
    if !can_mount() {
        return skip("a test cannot mount a disk: user namespaces are disabled");
    }
    let nodes = Nodes::start(4, |id, options| {
        let options = options.flags(&SMALL_OBJECT_RANGES);
        // The other nodes must have room, however full the disk of this machine is.
        if id == 4 {
            options.disk_of(DISK_BYTES)
        } else {
            options.flags(&["--set=cluster.nearly_full_percent=100"])
        }
    });
    let mut probes = Probes::fill(&nodes.all[..3]);
    probes.start_writing_slowly(SMALL);
    await_health(&nodes.all[0]);
    assert_eq!(nodes.count_on(4, "volumes"), 48);

    let ballast = nodes.all[3].data_seen_from_outside().join("ballast");
    let free_bytes = http::metric(nodes.all[3].http(), "holdfast_disk_free_bytes") as u64;
    fs::write(&ballast, vec![1; (free_bytes - DISK_BYTES / 8) as usize]).unwrap();
    await_status(&nodes.all[0], "full, so this node gives away");
    let (has_left, refusal) = tool(&["decommission", "3"], nodes.all[0].http());
    assert!(!has_left && refusal.contains("lack room") && refusal.contains("node 4 would get"), "{refusal}");
    let has_some = |list| nodes.count_on(4, list) > 0;
    eventually("the node has given its replicas away", 3 * LIMIT, || {
        (!["volumes", "ranges", "object_ranges"].into_iter().any(has_some)).then_some(())
    });

    fs::remove_file(ballast).unwrap();
    eventually("the node has its share again", LIMIT, || (nodes.count_on(4, "volumes") == 48).then_some(()));
    assert!(!tool(&["decommission", "1", "2", "3", "4"], nodes.all[0].http()).0);
    assert!(!http::get(nodes.all[0].http(), "/nodes").unwrap().1.contains("decommissioning"));
    operate(&nodes.all[0], &["decommission", "3"]);
    probes.stop_writing();
    probes.connect([&nodes.all[0], &nodes.all[3]]);
    probes.check();
}

/// Runs `work`, and returns the bytes that the nodes have received from each other meanwhile. Nodes may end during it.
fn received_during(nodes: &[Server], work: impl FnOnce() + Send) -> f64 {
    let received = |node: &Server| {
        let metrics = http::poll(node.http(), "/metrics").ok()?.1;
        metrics.lines().find_map(|line| {
            line.strip_prefix("holdfast_transport_received_bytes_total ")?.parse::<f64>().ok()
        })
    };
    let mut latest = BTreeMap::new();
    let mut sum = || {
        latest.extend(nodes.iter().enumerate().filter_map(|(at, node)| Some((at, received(node)?))));
        latest.values().sum::<f64>()
    };
    let before = sum();
    thread::scope(|scope| {
        let working = scope.spawn(work);
        while !working.is_finished() {
            thread::sleep(Duration::from_secs(1));
            sum();
        }
    });
    sum() - before
}

/// Returns the size of the files of these nodes, without their WAL.
fn stored_bytes(nodes: &[Server]) -> f64 {
    let size = |node: &Server| {
        let usage =
            text(&Command::new("du").args(["-sb", "--exclude=log"]).arg(node.data()).output().unwrap());
        usage.lines().find_map(|line| line.split_once('\t')?.0.parse::<f64>().ok()).unwrap()
    };
    nodes.iter().map(size).sum()
}

#[test]
#[ignore = "cargo xtask test --long scale"]
fn three_nodes_become_nine_and_three_again_under_load() {
    need_python!();
    let mut nodes = Nodes::start(3, |_, options| options);
    let protocols = client_protocols();
    let others = Vec::from_iter(with_features(&protocols).into_iter().filter(|name| !SHARDED.contains(name)));
    let mut all_probes = [(&SHARDED[..], 400), (&others, 1)].map(|(names, megabytes)| {
        let mut probes = Probes::start(names, &nodes.all, None);
        probes.write_megabytes(megabytes);
        probes
    });
    all_probes.iter_mut().for_each(|probes| probes.start_writing_slowly(SMALL));
    let total_received = |nodes: &[Server]| -> f64 {
        nodes.iter().map(|node| http::metric(node.http(), "holdfast_transport_received_bytes_total")).sum()
    };
    let mut summary = String::new();
    let mut report = |change: &str, began: Instant, moved: f64, necessary: f64| {
        let seconds = began.elapsed().as_secs();
        let [moved_mb, necessary_mb] = [moved / 1e6, necessary / 1e6];
        summary +=
            &format!("{change} in {seconds} s: {moved_mb:.0} MB moved, {necessary_mb:.0} MB necessary\n");
        fs::write(root().join("target/moves.txt"), &summary).unwrap();
        assert!(moved <= MAX_MOVED_FACTOR * necessary, "{summary}");
    };

    let began = Instant::now();
    let before = total_received(&nodes.all);
    nodes.grow_to(9, |_, options| options);
    await_status(&nodes.all[0], "B must still be copied to other nodes");
    await_health(&nodes.all[0]);
    let necessary = stored_bytes(&nodes.all[3..]);
    report("3 to 9 nodes", began, total_received(&nodes.all) - before, necessary);

    let began = Instant::now();
    let first = nodes.all[0].http();
    let moved = received_during(&nodes.all, || {
        for command in [&["decommission", "4", "5", "6", "7", "8", "9"][..], &["status", "--wait", "300"]] {
            let (has_succeeded, output) = tool(command, first);
            assert!(has_succeeded, "{output}");
        }
    });
    report("9 to 3 nodes", began, moved, necessary);
    nodes.all.drain(3..).for_each(|mut node| _ = node.wait_until_ended());
    for probes in &mut all_probes {
        probes.advance(LIMIT);
        probes.stop_writing();
        probes.connect(&nodes.all[..1]);
        probes.check();
    }
}
