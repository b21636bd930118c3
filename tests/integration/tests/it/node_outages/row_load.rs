//! Load on rows through every node of a cluster, and the check of all answers at the end.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::{
        Arc,
        atomic::{AtomicBool, AtomicUsize, Ordering},
    },
    thread::JoinHandle,
    time::Duration,
};

use super::{
    register::RegisterRequest,
    row_client::{RowClient, TestedRows},
};
use crate::{
    cql::replicated_tables::{ask, wait_until_equal},
    harness::{
        cluster::{Cluster, LIMIT},
        eventually,
        raw_cql::ONE,
    },
    zookeeper::linearizability::porcupine_checker::search_each,
};

/// Number of clients for each node.
const CLIENTS: usize = 2;
/// Number of answers after which a client counts as served.
const FURTHER_ANSWERS: usize = 20;
/// Time limit until all nodes store the same rows. After a change of the owners, they compare all ranges of all tables
/// again, one after the other. On a busy machine, this takes more than a minute.
const EQUAL_LIMIT: Duration = Duration::from_secs(300);

/// Clients that send requests until they are stopped.
pub(crate) struct RowLoad {
    tested_rows: Arc<TestedRows>,
    stop: Arc<AtomicBool>,
    /// Number of successful requests of each client.
    answered: Vec<Arc<AtomicUsize>>,
    clients: Vec<JoinHandle<RowClient>>,
}

impl RowLoad {
    /// Creates the tables, starts the clients, and waits until they are served. They pause between their requests.
    pub(crate) fn start(cluster: &Cluster, pause: Duration) -> RowLoad {
        let tested_rows = Arc::new(TestedRows::create(cluster));
        let mut load = RowLoad {
            tested_rows: tested_rows.clone(),
            stop: Arc::default(),
            answered: Vec::new(),
            clients: Vec::new(),
        };
        for number in 0..CLIENTS * cluster.nodes.len() {
            let (stop, answered) = (load.stop.clone(), Arc::new(AtomicUsize::new(0)));
            load.answered.push(answered.clone());
            let mut client = RowClient::new(tested_rows.clone(), number as u64);
            load.clients.push(std::thread::spawn(move || {
                while !stop.load(Ordering::Relaxed) {
                    client.step();
                    answered.store(client.answered, Ordering::Relaxed);
                    std::thread::sleep(pause);
                }
                client
            }));
        }
        load.wait_for_answers();
        load
    }

    /// Waits until every client has got further answers.
    pub(crate) fn wait_for_answers(&self) {
        let count = |answered: &Arc<AtomicUsize>| answered.load(Ordering::Relaxed);
        let before: Vec<usize> = self.answered.iter().map(count).collect();
        eventually("every CQL client has got further answers", LIMIT, || {
            let mut counts = self.answered.iter().map(count).zip(&before);
            counts.all(|(now, before)| now >= before + FURTHER_ANSWERS).then_some(())
        });
    }

    /// Stops the clients, reads all registers, waits until all nodes store the same rows, and checks all answers.
    pub(crate) fn judge(self, cluster: &Cluster) {
        self.stop.store(true, Ordering::Relaxed);
        let clients = self.clients.into_iter();
        let mut clients: Vec<RowClient> =
            clients.map(|client| client.join().expect("a client thread does not panic")).collect();
        // These reads also complete the conditional writes that are unfinished.
        let mut reader = RowClient::new(self.tested_rows.clone(), clients.len() as u64);
        for register in 0..self.tested_rows.registers() {
            eventually("a register is read", LIMIT, || {
                reader.ask_register(register, RegisterRequest::Read).then_some(())
            });
        }
        clients.push(reader);

        wait_until_equal(cluster, EQUAL_LIMIT);
        let mut plain_rows = 0;
        for node in &cluster.nodes {
            let found = eventually("the node returns all rows", LIMIT, || {
                ask(node, ONE, "SELECT id FROM outages.plain").ok()?.texts()
            });
            let found: BTreeSet<String> = found.into_iter().collect();
            clients.iter().for_each(|client| client.check_plain_rows(&found));
            plain_rows = found.len();
        }

        let mut histories: BTreeMap<u64, Vec<_>> = BTreeMap::new();
        for (register, operation) in clients.into_iter().flat_map(|client| client.register_history) {
            histories.entry(register).or_default().push(operation);
        }
        let found = search_each(histories);
        println!(
            "{plain_rows} plain rows; registers: {} correct histories, {} undecided",
            found.sound, found.unclear
        );
        assert_eq!(found.unsound, Vec::<String>::new(), "conditional writes are not linearizable");
        assert!(found.sound > 0, "the search checked no history");
    }
}
