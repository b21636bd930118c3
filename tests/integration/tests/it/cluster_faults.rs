//! Tests faults in clusters of real processes under load: nodes are killed, suspended, cut off from each other, or lose
//! their disks.
//!
//! Meanwhile, clients change the catalog and znodes. At the end, all answers are checked. For the znodes, one order of
//! operations must explain all answers that the clients got (`linearizability/checker.rs` and
//! `linearizability/porcupine_checker.rs`).
//!
//! `HOLDFAST_KILLS` sets the number of kills, for longer runs than in CI.

mod definitions;
pub(crate) mod load;

use std::{
    collections::BTreeSet,
    fs, io,
    net::SocketAddr,
    time::{Duration, Instant},
};

use zookeeper::script::requests;

use self::load::Load;
use crate::{
    cql::replicated_tables::{ask, create_keyspace},
    harness::{
        Program, SeededRng, Server,
        cluster::{Cluster, GroupView, LIMIT, groups, tool},
        eventually, http,
        raw_cql::{ONE, OVERLOADED, RawCqlConnection},
        raw_zookeeper::{RawZooKeeperConnection as Session, opcode},
        server::can_mount,
        signal, skip,
    },
    need_python,
};

const KILLS: u32 = 20;

#[test]
#[ignore = "cargo xtask test --long clusters"]
fn no_acknowledged_write_is_lost_when_nodes_are_killed() {
    let kills = std::env::var("HOLDFAST_KILLS").map_or(KILLS, |kills| kills.parse().expect("a number"));
    let mut cluster = Cluster::start("kills", &["a", "b", "c"]);
    let load = Load::start(&cluster);
    let mut random = SeededRng(7);
    let mut left = kills;
    while left > 0 {
        std::thread::sleep(Duration::from_millis(200 + random.below(400)));
        // Kills usually one node, sometimes a majority or all nodes.
        let count = [1, 1, 1, 1, 1, 1, 2, 3][random.below(8) as usize].min(left);
        let first = random.below(3);
        // Some of the kills happen while a connection is cut.
        cluster.proxy_network.heal();
        if random.below(3) == 0 {
            let (from, to) = (random.below(3) as usize, random.below(3) as usize);
            cluster.proxy_network.cut(&[from], &[to]);
        }
        let victims: Vec<usize> = (0..u64::from(count)).map(|next| ((first + next) % 3) as usize).collect();
        victims.iter().for_each(|victim| cluster.nodes[*victim].kill());
        victims.iter().for_each(|victim| cluster.nodes[*victim].restart());
        left -= count;
    }
    let summary = load.judge(&mut cluster);
    assert!(summary.acknowledged > 10 * kills as usize, "too little load: {summary:?}");
    assert!(summary.unknown > 0, "no request was interrupted by a kill: {summary:?}");
}

#[test]
#[ignore = "cargo xtask test --long delays"]
fn no_session_ends_when_all_nodes_are_restarted_in_turn() {
    need_python!();
    let mut cluster = Cluster::start("rolling", &["a", "b", "c"]);
    let load = Load::start(&cluster);
    let hosts: Vec<String> = cluster.nodes.iter().map(|node| node.zookeeper().to_string()).collect();
    let mut clients = Program::start(&cluster.nodes[0], "zookeeper/rolling.py", &[&hosts.join(","), "9"]);
    clients.expect("busy", LIMIT);
    for node in 0..3 {
        assert!(cluster.nodes[node].stop("TERM").success());
        cluster.nodes[node].restart();
        cluster.settle();
    }
    let output = clients.close_input();
    assert!(output.last().is_some_and(|line| line != "moved 0"), "no client had to reconnect: {output:?}");
    load.judge(&mut cluster);
}

#[test]
#[ignore = "cargo xtask test --more"]
fn a_minority_commits_nothing_and_the_majority_continues() {
    let mut cluster = Cluster::start("partitions", &["a", "b", "c"]);
    let load = Load::start(&cluster);
    let leader = cluster.leader("zookeeper");
    let others: Vec<usize> = (0..3).filter(|node| *node != leader).collect();

    cluster.proxy_network.part(&[leader], &others);
    let (minority, majority) = (cluster.nodes[leader].zookeeper(), cluster.nodes[others[0]].zookeeper());
    eventually("the majority continues", LIMIT, || Session::can_open(majority).then_some(()));
    assert!(!Session::can_open(minority), "a minority has committed a write");
    cluster.proxy_network.heal();
    eventually("the former minority serves again", LIMIT, || Session::can_open(minority).then_some(()));

    // Cuts in one direction: first from the leader to the others, then from the others to the leader.
    for from_leader in [true, false] {
        let leader = cluster.leader("zookeeper");
        let others: Vec<usize> = (0..3).filter(|node| *node != leader).collect();
        let (from, to) =
            if from_leader { (&[leader][..], &others[..]) } else { (&others[..], &[leader][..]) };
        cluster.proxy_network.cut(from, to);
        let majority = cluster.nodes[others[0]].zookeeper();
        eventually("the majority continues", LIMIT, || Session::can_open(majority).then_some(()));
        cluster.proxy_network.heal();
    }

    // Short cuts between two of the nodes, then a slow network.
    for nth in 0..6 {
        cluster.proxy_network.part(&[nth % 3], &[(nth + 1) % 3]);
        std::thread::sleep(Duration::from_millis(400));
        cluster.proxy_network.heal();
        std::thread::sleep(Duration::from_millis(100));
    }
    cluster.proxy_network.slow(Duration::from_millis(20));
    std::thread::sleep(Duration::from_secs(1));
    let summary = load.judge(&mut cluster);
    assert!(summary.unknown > 0, "every request got an answer in spite of the cuts: {summary:?}");
}

#[test]
#[ignore = "cargo xtask test --long clusters"]
fn a_leader_that_is_suspended_for_ten_seconds_is_replaced_and_rejoins() {
    let mut cluster = Cluster::start("suspended", &["a", "b", "c"]);
    let load = Load::start(&cluster);
    let leader = cluster.leader("zookeeper");
    let other = cluster.nodes[(leader + 1) % 3].zookeeper();
    signal(cluster.nodes[leader].pid(), "STOP");
    let stopped = Instant::now();
    eventually("the other nodes continue", LIMIT, || Session::can_open(other).then_some(()));
    std::thread::sleep(Duration::from_secs(10).saturating_sub(stopped.elapsed()));
    signal(cluster.nodes[leader].pid(), "CONT");
    let own = cluster.nodes[leader].zookeeper();
    eventually("the resumed node serves again", LIMIT, || Session::can_open(own).then_some(()));
    load.judge(&mut cluster);
}

#[test]
#[ignore = "cargo xtask test --long clusters"]
fn a_node_that_lost_its_disk_rejoins_under_a_new_id() {
    let mut cluster = Cluster::start("lost-disk", &["a", "b", "c"]);
    let load = Load::start(&cluster);
    // The second node that loses its disk had created the cluster. This node has no special role any more.
    for (nth, at) in [2, 0].into_iter().enumerate() {
        cluster.nodes[at].kill();
        let data = cluster.nodes[at].data().to_owned();
        fs::rename(&data, data.with_extension("lost")).unwrap();
        let by = cluster.proxy_network.advertised(1);
        cluster.nodes[at].set_flag("--join", &by.to_string());
        cluster.nodes[at].restart();
        let (old, new) = (at as u64 + 1, nth as u64 + 4);
        eventually("the new id votes, and the old id does not", LIMIT, || {
            let groups = groups(cluster.nodes[1].http())?;
            let is_replaced = |group: &GroupView| {
                let all = [&group.voters, &group.learners, &group.leaving];
                let is_old_there = all.iter().any(|ids| ids.contains(&old));
                group.voters.len() == 3
                    && group.voters.contains(&new)
                    && group.leaving.is_empty()
                    && !is_old_there
            };
            (groups.len() == 6 && groups.iter().all(is_replaced)).then_some(())
        });
    }

    // The lost disk is found again, and a node starts with its data. The cluster rejects this node.
    cluster.nodes[2].kill();
    let data = cluster.nodes[2].data().to_owned();
    let (lost, good) = (data.with_extension("lost"), data.with_extension("good"));
    fs::rename(&data, &good).and_then(|()| fs::rename(&lost, &data)).unwrap();
    let (code, output) = cluster.nodes[2].refused();
    assert!(code == 65 && output.contains("node 3 is gone"), "{code}: {output}");
    fs::rename(&data, &lost).and_then(|()| fs::rename(&good, &data)).unwrap();
    cluster.nodes[2].restart();
    load.judge(&mut cluster);
}

/// Size of a small disk, in bytes. This is enough for a node with little data.
const SMALL_DISK: u64 = 64 << 20;

#[test]
#[ignore = "cargo xtask test --more"]
fn a_full_disk_does_not_stop_the_other_nodes() {
    if !can_mount() {
        return skip("a test cannot mount a disk: user namespaces are disabled");
    }
    let mut cluster = Cluster::plan("full-disk", &["a", "b", "c"]);
    for _ in 0..3 {
        cluster.grow(|launch| launch.disk_of(SMALL_DISK));
    }
    cluster.settle();
    let load = Load::start(&cluster);
    ask(&cluster.nodes[0], ONE, &create_keyspace("space")).unwrap();
    ask(&cluster.nodes[0], ONE, "CREATE TABLE space.t (id int PRIMARY KEY, v text)").unwrap();
    let leader = cluster.leader("zookeeper");
    for full in [(leader + 1) % 3, leader] {
        let mut session = Session::open(cluster.nodes[full].zookeeper());
        let ballast = cluster.nodes[full].fill_disk();
        let other = cluster.nodes[(full + 1) % 3].zookeeper();
        let before = cluster.nodes[full].said().len();
        eventually("the full disk stops the node's log", LIMIT, || {
            write_large_values(other);
            cluster.nodes[full].said()[before..].contains("the log refused").then_some(())
        });
        eventually("the other nodes continue", LIMIT, || Session::can_open(other).then_some(()));
        let http = cluster.nodes[full].http();
        eventually("the node reports its full disk", LIMIT, || {
            let (status, why) = http::get(http, "/ready").ok()?;
            (status == 503 && why.contains("disk is full")).then_some(())
        });
        assert!(tool(&["status"], http).1.contains(&format!("the disk of node {} is full", full + 1)));
        eventually("another node leads", LIMIT, || (cluster.leader("zookeeper") != full).then_some(()));
        std::thread::sleep(Duration::from_secs(1));
        check_writes_are_refused(&cluster.nodes[full], &mut session);
        assert!(cluster.nodes[full].runs(), "the node exited because its disk is full");
        drop(ballast);
        let own = cluster.nodes[full].zookeeper();
        eventually("the node continues when there is space", LIMIT, || Session::can_open(own).then_some(()));
    }
    load.judge(&mut cluster);
}

/// Checks that a node with a full disk refuses the writes of each protocol with the error that lets clients try elsewhere.
/// Timeouts have other codes.
fn check_writes_are_refused(node: &Server, session: &mut Session) {
    const THROTTLED: i32 = -127;
    let create = requests::create("/refused", None, &requests::EVERYONE, 0);
    assert_eq!(session.call(1, opcode::CREATE2, &create).unwrap().0, THROTTLED);
    let (status, body) =
        http::post_json(node.etcd(), "/v3/kv/put", r#"{"key":"YQ==","value":"Yg=="}"#).unwrap();
    assert!(status == 503 && body.contains("disk of this node is full"), "{status}: {body}");
    // Smaller rows may still fit into the log.
    let insert = format!("INSERT INTO space.t (id, v) VALUES (1, '{}')", "v".repeat(250_000));
    let (code, message) = RawCqlConnection::open(node.cql()).query(&insert).unwrap().error().unwrap();
    assert!(code == OVERLOADED && message.contains("disk of this node is full"), "{code:#x}: {message}");
}

/// Writes a large value to a znode four times. The caller repeats the call, so failures are ignored.
fn write_large_values(address: SocketAddr) {
    let value = vec![7; 200 << 10];
    let write = || {
        let mut conn = Session::start(address, Duration::from_secs(3))?;
        conn.call(1, opcode::CREATE2, &requests::create("/much", None, &requests::EVERYONE, 0))?;
        (2..6).try_for_each(|xid| {
            conn.call(xid, opcode::SET_DATA, &requests::set_data("/much", Some(&value), -1)).map(drop)
        })
    };
    let _: io::Result<()> = write();
}

#[test]
#[ignore = "cargo xtask test --long clusters"]
fn the_voters_of_a_growing_cluster_are_spread_over_zones() {
    let mut cluster = Cluster::plan("growth", &["a", "a", "b", "b", "c"]);
    let mut seen = Vec::new();
    for _ in 0..5 {
        cluster.grow(|launch| launch);
        cluster.settle();
        let views = groups(cluster.nodes[0].http()).unwrap();
        seen.push(views.into_iter().map(|group| (group.voters, group.learners)).collect::<Vec<_>>());
    }
    let (catalog, znodes) = (|at: usize| &seen[at][0], |at: usize| &seen[at][1]);
    assert_eq!([catalog(0), znodes(0)], [&(vec![1], vec![]); 2]);
    // With two voters, the loss of either would stop the group. So the second node does not vote.
    assert_eq!([catalog(1), znodes(1)], [&(vec![1], vec![2]); 2]);
    assert_eq!([catalog(2), znodes(2)], [&(vec![1, 2, 3], vec![]); 2]);
    assert_eq!(catalog(4), &(vec![1, 2, 3, 4, 5], vec![]));
    let zones: BTreeSet<u64> = znodes(4).0.iter().map(|id| (id - 1) / 2).collect();
    assert!(znodes(4).0.len() == 3 && zones.len() == 3, "{:?}", znodes(4));

    // Nodes without a vote serve clients too.
    assert_eq!(znodes(4).1.len(), 2);
    for node in &cluster.nodes {
        assert!(Session::can_open(node.zookeeper()), "{}", node.said());
    }

    // Two of the five nodes are cut off.
    cluster.proxy_network.part(&[0, 3], &[1, 2, 4]);
    let make = |node: usize, name: &str| {
        let replication = "{'class': 'SimpleStrategy', 'replication_factor': 1}";
        let text = format!("CREATE KEYSPACE IF NOT EXISTS {name} WITH replication = {replication}");
        RawCqlConnection::start(cluster.nodes[node].cql(), Duration::from_secs(3))
            .and_then(|mut conn| conn.query(&text))
    };
    eventually("the majority continues", LIMIT, || make(4, "most").ok()?.is_result().then_some(()));
    assert!(
        !make(0, "least").is_ok_and(|answer| answer.is_result()),
        "a minority has committed a definition"
    );
    cluster.proxy_network.heal();
    for node in &cluster.nodes {
        eventually("every node knows the keyspace", LIMIT, || {
            RawCqlConnection::open(node.cql()).query("USE most").ok()?.is_result().then_some(())
        });
    }
}
