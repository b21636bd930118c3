//! Cuts the power of a node many times in a row, and changes its wall clock between the starts. Each start uses the
//! disk that the previous power cut has left.

use api::{
    Action, Resource, completion,
    conformance::{SeededRng, TALLY_GROUP, decode_tally},
};
use bytes::Bytes;
use runtime::{Clock, Disk, Entropy, Env, SimDisk};

use super::{power_cut::*, tally, tiny};
use crate::{AdvertisedAddresses, ManualNode};

/// Returns an environment for the next start. Its clock shows a random time, which may be earlier than before the power
/// cut.
fn env_for_restart(disk: Disk, rng: &mut SeededRng) -> Env {
    let wall_micros = 1_700_000_000_000_000 + rng.below(200_000_000);
    Env { clock: Clock::simulated(wall_micros), entropy: Entropy::seeded(rng.below(1 << 40)), disk }
}

/// Data that must survive further power cuts, because it was acknowledged, or was found after an earlier start.
/// `count_least` and `count_most` are the limits for the counter that conditional writes increase.
#[derive(Default)]
struct Known {
    writes: Vec<u64>,
    entries: Vec<u64>,
    count_least: u64,
    count_most: u64,
}

impl Known {
    /// Checks a node that has just started. All data that the node contains now must survive further power cuts.
    fn check(&mut self, node: &mut ManualNode, table: core_types::TableId, incarnation: u64) {
        for number in &self.writes {
            let page = read(node.store(), table, Bytes::copy_from_slice(&number.to_le_bytes()));
            assert_eq!(page.partitions.len(), 1, "the write {number} is lost");
        }
        let (done, answer) = completion();
        let probe = incarnation * 1_000;
        let permit = permit(node.store(), Action::Write, Resource::StateMachine(TALLY_GROUP));
        let entry = Bytes::copy_from_slice(&probe.to_le_bytes());
        node.store().state_machines.propose(permit, TALLY_GROUP, entry.into(), done);
        let (counted, count_answer) = completion();
        count(node.store(), table, counted);
        node.run_until_idle().unwrap();

        let recorded = decode_tally(&answer.block().unwrap()).unwrap();
        assert!(
            recorded.is_sorted_by(|a, b| a < b),
            "each entry must be there once, in the order of the proposals: {recorded:?}"
        );
        assert!(
            self.entries.iter().all(|number| recorded.contains(number)),
            "entries are lost: {:?} were acknowledged, {recorded:?} are there",
            self.entries
        );
        self.entries = recorded;

        let before = count_of(&count_answer.block().unwrap().page);
        let possible = self.count_least..=self.count_most;
        assert!(possible.contains(&before), "the counter is {before}, not in {possible:?}");
        (self.count_least, self.count_most) = (before + 1, before + 1);
    }

    fn add(&mut self, acknowledged: &Acknowledged, counts: u64, ops: u64) {
        self.writes.extend(until(&acknowledged.writes, ops));
        self.entries.extend(until(&acknowledged.entries, ops));
        self.count_least = self.count_least.max(until(&acknowledged.counts, ops).max().unwrap_or(0));
        self.count_most += counts;
    }
}

/// Runs a random program, and cuts the power at a random disk operation.
fn run_until_power_cut(
    node: &mut ManualNode,
    sim: &SimDisk,
    table: core_types::TableId,
    incarnation: u64,
    known: &mut Known,
    rng: &mut SeededRng,
) -> (Disk, SimDisk) {
    let before = sim.change_count();
    sim.record_crash_points();
    let History { acknowledged, counts, .. } = run(node, sim, table, incarnation * 1_000 + 1, rng);
    let boundaries = sim.take_crash_points();
    let cut = rng.below(boundaries.len() as u64);
    known.add(&acknowledged, counts, before + cut);
    boundaries[cut as usize].crash(rng.below(1 << 40))
}

#[test]
#[ignore = "cargo xtask test --long models"]
fn acknowledged_work_survives_many_power_cuts_in_a_row() {
    for seed in 0..150 {
        let mut rng = SeededRng(seed);
        let (mut disk, mut sim) = Disk::simulated(seed);
        let mut known = Known::default();
        let (mut table, mut timestamp) = (None, 0);
        for incarnation in 1..=6 {
            let env = env_for_restart(disk, &mut rng);
            let mut node = ManualNode::start(&env, tiny(), tally(), AdvertisedAddresses::new())
                .unwrap_or_else(|error| panic!("seed {seed}, start {incarnation}: {error}"));
            let table = *table.get_or_insert_with(|| define(&mut node));
            let next_timestamp = node.store().tables.next_timestamp();
            assert!(next_timestamp > timestamp, "seed {seed}, start {incarnation}");
            timestamp = next_timestamp;
            known.check(&mut node, table, incarnation);
            (disk, sim) = run_until_power_cut(&mut node, &sim, table, incarnation, &mut known, &mut rng);
        }
    }
}
