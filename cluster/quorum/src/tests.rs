//! Tests writes and reads together: a read must see every acknowledged write if the quorums overlap.

#![allow(clippy::unwrap_used)]

use core_types::NodeId;
use proptest::prelude::*;

use crate::{ReadRound, ReadStep, ReplicaMask, Replicas, Requirement, WriteOutcome, WriteRound};

/// Answer of a test replica: the version that it holds.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
struct Version(u64);

/// One operation: a write or a read, the order in which it reaches the replicas, and bit masks of the replicas that are
/// dead, do not receive the request, or whose reply is lost.
#[derive(Clone, Debug)]
struct Operation {
    writes: bool,
    order: Vec<usize>,
    dead: u8,
    request_lost: u8,
    reply_lost: u8,
}

fn operations(replicas: usize) -> impl Strategy<Value = Vec<Operation>> {
    let masks = || prop_oneof![Just(0u8), any::<u8>()];
    let order = Just((0..replicas).collect::<Vec<_>>()).prop_shuffle();
    let operation = (any::<bool>(), order, masks(), masks(), masks()).prop_map(
        |(writes, order, dead, request_lost, reply_lost)| Operation {
            writes,
            order,
            dead,
            request_lost,
            reply_lost,
        },
    );
    prop::collection::vec(operation, 1..40)
}

fn has(mask: u8, number: usize) -> bool {
    mask >> number & 1 == 1
}

/// Lists this number of replicas, all of them alive.
fn all_alive(replicas: usize) -> Replicas {
    Replicas::new((0..replicas).map(|number| (NodeId(number as u64), true))).unwrap()
}

/// Runs operations one after the other. If `overlap` is true, checks each read against the last acknowledged write.
fn run(
    operations: &[Operation],
    replicas: usize,
    write: Requirement,
    read: Requirement,
    overlap: bool,
) -> Result<(), TestCaseError> {
    let mut held = vec![Version(0); replicas];
    let mut acknowledged = Version(0);
    for (time, operation) in operations.iter().enumerate() {
        let alive = |number: usize| !has(operation.dead, number);
        let members =
            Replicas::new((0..replicas).map(|number| (NodeId(number as u64), alive(number)))).unwrap();
        if operation.writes {
            let version = Version(time as u64 + 1);
            let Ok(mut round) = WriteRound::begin(members, write) else { continue };
            let mut outcome = None;
            let asked: Vec<_> = round.targets().collect();
            for &number in operation.order.iter().filter(|number| asked.contains(&NodeId(**number as u64))) {
                if has(operation.request_lost, number) {
                    continue;
                }
                held[number] = held[number].max(version);
                if !has(operation.reply_lost, number) {
                    outcome = outcome.or(round.acknowledged(NodeId(number as u64)));
                }
            }
            match outcome.or_else(|| round.timeout()) {
                Some(WriteOutcome::Done) => {
                    let having = members.matching(|node| held[node.0 as usize] >= version);
                    prop_assert!(
                        write.is_met(having),
                        "the write was acknowledged, but only {having:?} have it"
                    );
                    acknowledged = version;
                }
                Some(WriteOutcome::Uncertain { received, required }) => prop_assert!(received < required),
                other => prop_assert!(false, "{other:?}, although no replica rejected the write"),
            }
        } else {
            let Ok(mut round) = ReadRound::<Version>::begin(members, read) else { continue };
            let mut asked: Vec<_> = round.targets().collect();
            let others = |other: NodeId| members.matching(|node| node != other && asked.contains(&node));
            prop_assert!(
                asked.iter().all(|node| !read.is_met(others(*node))),
                "the read asks only as many replicas as it needs"
            );
            let mut step = ReadStep::Wait;
            while let (ReadStep::Wait, Some(node)) = (&step, asked.pop()) {
                let number = node.0 as usize;
                step = match has(operation.request_lost | operation.reply_lost, number) {
                    true => round.replica_failed(node),
                    false => round.answered(node, held[number]),
                };
                if let ReadStep::Ask(next) = step {
                    asked.push(next);
                    step = ReadStep::Wait;
                }
            }
            if let ReadStep::Done(answers) = step {
                let newest = answers.iter().map(|(_, version)| *version).max().unwrap();
                prop_assert!(!overlap || newest >= acknowledged, "read {newest:?} after {acknowledged:?}");
                // The stale replicas are repaired.
                answers.iter().for_each(|(node, _)| held[node.0 as usize] = newest);
            } else {
                let ReadStep::Failed { received, required } = step else {
                    return Err(TestCaseError::fail(format!("{step:?}, although no replica is left to ask")));
                };
                prop_assert!(received < required);
            }
        }
    }
    Ok(())
}

fn majorities(groups: &[ReplicaMask]) -> Requirement {
    let majority = |group: &ReplicaMask| crate::majority(group.count()) as u32;
    Requirement::of_groups(groups.iter().map(|group| (*group, majority(group)))).unwrap()
}

proptest! {
    #[test]
    fn reads_see_acknowledged_writes_if_the_quorums_overlap(
        (replicas, operations) in (1usize..6).prop_flat_map(|replicas| (Just(replicas), operations(replicas))),
        write in 1u32..6,
        read in 1u32..6,
    ) {
        let all = all_alive(replicas);
        let (write, read) = (write.min(replicas as u32), read.min(replicas as u32));
        let requirement = |needed| Requirement::of_all(&all, needed);
        let overlap = (write + read) as usize > replicas;
        run(&operations, replicas, requirement(write), requirement(read), overlap)?;
    }

    /// A write that has a quorum in each region is visible to a quorum of one region, and the other way round.
    #[test]
    fn quorums_of_regions_overlap_with_quorums_of_each_region(
        (near, replicas, operations) in (1usize..5, 1usize..4).prop_flat_map(|(near, far)| {
            (Just(near), Just(near + far), operations(near + far))
        }),
        is_local_read: bool,
    ) {
        let all = all_alive(replicas);
        let near = all.matching(|node| node.0 < near as u64);
        let (local, each) = (majorities(&[near]), majorities(&[near, all.all().difference(near)]));
        let (write, read) = if is_local_read { (each, local) } else { (local, each) };
        run(&operations, replicas, write, read, true)?;
    }

    /// While the owners change, one request may need the old or the new owners, and the next one both.
    #[test]
    fn quorums_of_one_side_overlap_with_joint_quorums(
        (old, new, replicas, operations) in (1usize..4, 1usize..4, 0usize..4).prop_flat_map(|(old, new, kept)| {
            let replicas = old + new - kept.min(old).min(new);
            (Just(old), Just(new), Just(replicas), operations(replicas))
        }),
        is_joint_write: bool,
        is_joint_read: bool,
        is_new: bool,
    ) {
        let all = all_alive(replicas);
        let old = majorities(&[all.matching(|node| node.0 < old as u64)]);
        let new = majorities(&[all.matching(|node| node.0 >= (replicas - new) as u64)]);
        let (joint, side) = (old.joint(new).unwrap(), if is_new { new } else { old });
        let requirement = |is_joint| if is_joint { joint } else { side };
        run(&operations, replicas, requirement(is_joint_write), requirement(is_joint_read), true)?;
    }
}
