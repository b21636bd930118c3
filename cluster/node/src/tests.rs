//! Tests of whole nodes. This file runs the store's conformance tests ([`api::conformance`]) on nodes with and without
//! threads.
//!
//! Tests of one node:
//!
//! - `power_cut` runs random programs (sequences of requests and steps of the node), and cuts the power at every disk
//!   operation. `injected_bugs` checks that `power_cut` finds bugs.
//! - `incarnations` cuts the power many times in a row, and changes the wall clock between the starts.
//! - `kills` kills the process of a node that uses real files.
//! - `faults` makes each disk operation fail once.
//! - `damage` flips bits on the disk. `missing_files` and `missing_chunks` delete files, or cut them short.
//! - `full_disk` covers the deletions and starts on a disk that data has filled.
//! - `rejections` covers rejected requests.
//! - `counters` checks that counters are exact.
//! - `truncate` covers tables that are truncated while requests are in progress.
//! - `cold_streams` checks that an idle state machine does not make the WAL grow.
//! - `partitions` covers the partitions of topics.
//! - `stories` covers single situations that no other module covers.
//!
//! Tests of several nodes:
//!
//! - `cluster` has one test for each feature, and `chaos` runs random programs with many faults.

#![allow(clippy::unwrap_used)]

mod chaos;
mod cluster;
mod cold_streams;
mod counters;
mod damage;
mod faults;
mod full_disk;
mod incarnations;
mod injected_bugs;
mod kills;
mod missing_chunks;
mod missing_files;
mod partitions;
mod power_cut;
mod rejections;
mod shares;
mod stories;
mod truncate;

use std::sync::Arc;

use api::{
    StateMachine, Store,
    conformance::{self, RecordingStateMachine, TALLY_GROUP, TestedStore, ValueIndex},
};
use lsm::tree::TreeSettings;
use runtime::{Clock, Disk, Entropy, Env};

use crate::{AdvertisedAddresses, ManualNode, Node, Settings};

/// Returns the state machine of these tests. It records the number in each entry, and answers with all numbers so far.
fn tally() -> Vec<(core_types::GroupId, Box<dyn StateMachine>)> {
    vec![(TALLY_GROUP, Box::new(RecordingStateMachine::default()))]
}

/// Returns an environment with a simulated clock.
pub(crate) fn simulated_env(disk: Disk, seed: u64) -> Env {
    Env { clock: Clock::simulated(1_700_000_000_000_000), entropy: Entropy::seeded(seed), disk }
}

/// Returns an environment with a real clock, which nodes with threads need.
fn real_time_env(disk: Disk, seed: u64) -> Env {
    Env { clock: Clock::real(), ..simulated_env(disk, seed) }
}

/// Returns settings with very small limits, so that even a short program fills log segments, writes SSTs and compacts
/// them. Rows do not move to other nodes.
pub(crate) fn tiny() -> Settings {
    let tree = TreeSettings {
        empty_interval_keys: 2,
        block_bytes: 128,
        memtable_bytes: 1_000,
        all_memtables_bytes: 1 << 20,
        file_bytes: 1_000,
        level0_merge_runs: 2,
        base_level_bytes: 4_000,
        cache_bytes: 4_000,
        ..TreeSettings::default()
    };
    let mut settings = Settings { log_retained_bytes: 16 << 10, tree, ..Settings::default() };
    settings.repair.ring_step_pause = None;
    settings.log.segment_bytes = 8 << 10;
    settings.log.max_record_bytes = 3 << 10;
    settings.log.queue_bytes = 7 << 10;
    settings
}

/// Replaces a file by its first half.
fn cut_short(disk: &Disk, file: &str) {
    let bytes = disk.read(file, 1 << 30).unwrap();
    disk.replace_atomically(file, &bytes[..bytes.len() / 2]).unwrap();
}

fn delete(disk: &Disk, file: &str) {
    disk.remove(file).unwrap();
}

/// The ways in which a file loses content without a flipped bit.
const LOSSES: [fn(&Disk, &str); 2] = [delete, cut_short];

/// A directory for real files, which is deleted if the test passes.
struct Scratch(std::path::PathBuf);

impl Scratch {
    fn new(name: &str) -> Scratch {
        let name = format!("holdfast-{name}-{}-{:x}", std::process::id(), Entropy::real().u64());
        Scratch(std::env::temp_dir().join(name))
    }
}

impl Drop for Scratch {
    #[allow(clippy::disallowed_methods, reason = "tests may use real files")]
    fn drop(&mut self) {
        if !std::thread::panicking() {
            let _ = std::fs::remove_dir_all(&self.0);
        }
    }
}

struct ManualStore {
    env: Env,
    node: Option<ManualNode>,
}

impl ManualStore {
    fn start(env: &Env) -> ManualNode {
        let node = ManualNode::start(env, tiny(), tally(), AdvertisedAddresses::new()).unwrap();
        create_index_entries(&node);
        node
    }
}

/// Lets a node create index entries as the conformance tests expect.
fn create_index_entries(node: &ManualNode) {
    assert!(node.shared().tables.index_entry_builder.set(Arc::new(ValueIndex)).is_ok());
}

impl TestedStore for ManualStore {
    fn store(&self) -> &Store {
        self.node.as_ref().unwrap().store()
    }

    fn run_until_idle(&mut self) {
        self.node.as_mut().unwrap().run_until_idle().unwrap();
    }

    fn restart(&mut self) {
        self.node.take().unwrap().stop().unwrap();
        self.node = Some(ManualStore::start(&self.env));
    }
}

#[test]
#[ignore = "cargo xtask test --long models"]
fn a_manual_node_passes_the_conformance_tests() {
    for seed in 0..150 {
        let env = simulated_env(Disk::in_memory(), seed);
        let node = Some(ManualStore::start(&env));
        conformance::run(&mut ManualStore { env, node }, seed, 60);
    }
}

struct ThreadedStore {
    env: Env,
    node: Option<Node>,
}

impl ThreadedStore {
    fn start(env: &Env) -> Node {
        let node = Node::start(env, tiny(), tally(), AdvertisedAddresses::new()).unwrap();
        node.set_index_entry_builder(Arc::new(ValueIndex));
        node
    }
}

impl TestedStore for ThreadedStore {
    fn store(&self) -> &Store {
        self.node.as_ref().unwrap().store()
    }

    fn run_until_idle(&mut self) {}

    fn restart(&mut self) {
        self.node.take().unwrap().stop().unwrap();
        self.node = Some(ThreadedStore::start(&self.env));
    }
}

#[test]
fn a_node_with_threads_passes_the_conformance_tests() {
    for seed in 0..10 {
        let env = real_time_env(Disk::in_memory(), seed);
        let node = Some(ThreadedStore::start(&env));
        conformance::run(&mut ThreadedStore { env, node }, seed, 60);
    }
}
