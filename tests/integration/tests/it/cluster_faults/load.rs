//! Load on every node of a cluster, on znodes and on the catalog, and the check of all answers at the end.

use std::{
    net::SocketAddr,
    sync::{
        Arc,
        atomic::{AtomicBool, AtomicUsize, Ordering},
    },
    thread::JoinHandle,
    time::{Duration, Instant},
};

use super::definitions::{self, DefinitionAnswers};
use crate::{
    harness::{
        cluster::{Cluster, LIMIT},
        eventually,
    },
    zookeeper::linearizability::{
        checker::{Summary, check_cluster},
        client::{Client, TestedTree},
        history::Op,
        porcupine_checker::search,
    },
};

/// Number of ZooKeeper clients for each node.
const CLIENTS: usize = 2;
/// Session timeout. The timeout is longer than any test, because these tests do not check what happens when a session
/// expires.
const SESSION: Duration = Duration::from_secs(1800);

/// Clients that send requests until they are stopped.
pub(crate) struct Load {
    tree: Arc<TestedTree>,
    stop: Arc<AtomicBool>,
    clients: Vec<JoinHandle<Vec<Op>>>,
    definers: Vec<JoinHandle<DefinitionAnswers>>,
}

impl Load {
    /// Starts the clients of all nodes, and waits until each ZooKeeper client has got an answer.
    pub(crate) fn start(cluster: &Cluster) -> Load {
        let mut load = Load::on_znodes(cluster, Duration::ZERO);
        let definer = |(node, server): (usize, &crate::harness::Server)| {
            let (address, stop) = (server.cql(), load.stop.clone());
            std::thread::spawn(move || definitions::define(node, address, &stop))
        };
        load.definers = cluster.nodes.iter().enumerate().map(definer).collect();
        load
    }

    /// Starts only the ZooKeeper clients, and waits until each of them has got an answer. They pause between their
    /// requests.
    pub(crate) fn on_znodes(cluster: &Cluster, pause: Duration) -> Load {
        let addresses: Vec<SocketAddr> = cluster.nodes.iter().map(|node| node.zookeeper()).collect();
        let tree = Arc::new(TestedTree::new(&addresses, Instant::now()));
        tree.plant();
        let stop = Arc::new(AtomicBool::new(false));
        let busy = Arc::new(AtomicUsize::new(0));
        let client = |seed: usize| {
            let (tree, stop, busy) = (tree.clone(), stop.clone(), busy.clone());
            std::thread::spawn(move || {
                let mut client = Client::new(tree, seed as u64, SESSION);
                while !stop.load(Ordering::Relaxed) {
                    client.step_without_session();
                    busy.fetch_add(usize::from(client.ops.len() == 1), Ordering::Relaxed);
                    std::thread::sleep(pause);
                }
                client.ops
            })
        };
        let clients: Vec<_> = (0..CLIENTS * addresses.len()).map(client).collect();
        eventually("every client has been answered", LIMIT, || {
            (busy.load(Ordering::Relaxed) >= clients.len()).then_some(())
        });
        Load { tree, stop, clients, definers: Vec::new() }
    }

    /// Waits until the cluster is complete again, stops the clients, reads every replica, and checks all answers.
    pub(crate) fn judge(self, cluster: &mut Cluster) -> Summary {
        cluster.proxy_network.heal();
        cluster.settle();
        // The clients use the healed cluster for a moment.
        std::thread::sleep(Duration::from_millis(500));
        self.stop.store(true, Ordering::Relaxed);
        let definition_answers: Vec<DefinitionAnswers> =
            self.definers.into_iter().map(|definer| definer.join().unwrap()).collect();
        let mut ops: Vec<Op> = self
            .clients
            .into_iter()
            .flat_map(|client| client.join().expect("a client thread does not panic"))
            .collect();
        // Reads through every node, because each node answers from its own replica.
        for node in 0..cluster.nodes.len() {
            let mut client =
                Client::new(self.tree.clone(), (1000 * cluster.nodes.len() + node) as u64, SESSION);
            client.look_at_everything();
            ops.extend(client.ops);
        }

        let keyspaces = definitions::judge(&cluster.nodes, &definition_answers);
        let unknown: usize = definition_answers.iter().map(|answers| answers.unknown).sum();
        let (began, verdict, found) = (Instant::now(), check_cluster(&ops), search(&ops));
        let summary = verdict
            .unwrap_or_else(|reason| panic!("no order explains the answers: {reason}; search: {found:?}"));
        assert_eq!(
            found.unsound,
            Vec::<String>::new(),
            "the search rejects histories that the checker accepted"
        );
        println!(
            "{summary:?}; search: {} correct histories, {} undecided; {keyspaces} keyspaces, {unknown} \
             definitions with an unknown outcome; checked in {:?}",
            found.sound,
            found.unclear,
            began.elapsed()
        );
        assert!(found.sound > 0, "the search checked no history");
        summary
    }
}
