//! Checks a run against the order of its commits' timestamps.

use crate::{
    coordinator::Ending,
    workload::{FIRST_RANGE, KEYS, Key, Timestamp, Value},
    world::World,
};

/// Checks a run, lets it come to rest, and checks it again.
pub(crate) fn judge(world: &mut World) -> Result<(), String> {
    check(world)?;
    world.settle();
    check_settled(world)
}

/// Returns the value that `key` has after all commits up to `timestamp`.
fn replayed_value(world: &World, key: Key, timestamp: Timestamp) -> Value {
    let commits = world.cluster.commits.iter();
    let writes =
        commits.filter(|(at, footprint)| *at <= timestamp && footprint.program.writes.contains(&key));
    Value(writes.max_by_key(|(at, _)| *at).map(|(_, footprint)| footprint.attempt.transaction))
}

/// Checks the invariants that must hold after each step.
fn check(world: &World) -> Result<(), String> {
    if let Some((id, missed)) = world.stale_begin {
        return Err(format!("{id} began after {missed} was acknowledged, but has an older snapshot"));
    }
    for coordinator in &world.coordinators {
        let id = coordinator.id();
        let mut commits =
            world.cluster.commits.iter().filter(|(_, footprint)| footprint.attempt.transaction == id);
        let committed_at = commits.next().map(|(timestamp, _)| *timestamp);
        if commits.next().is_some() {
            return Err(format!("{id} has committed twice"));
        }
        match (coordinator.ending(), committed_at) {
            (None | Some(Ending::Unknown), _) | (Some(Ending::Unchanged), None) => {}
            (Some(Ending::Committed(told)), Some(timestamp)) if told == timestamp => {}
            _ => return Err(format!("the client of {id} got a wrong answer")),
        }
        for &(key, snapshot, value) in &coordinator.reads {
            let before_commit = committed_at.map(|timestamp| (timestamp - 1, "before its commit"));
            for (timestamp, when) in [(snapshot, "in its snapshot")].into_iter().chain(before_commit) {
                let replayed = replayed_value(world, key, timestamp);
                if value != replayed {
                    return Err(format!("{id} has read {value} in {key}, which has {replayed} {when}"));
                }
            }
        }
    }
    Ok(())
}

/// Checks the invariants that must hold once the ranges have no further step.
pub(crate) fn check_settled(world: &World) -> Result<(), String> {
    check(world)?;
    let cluster = &world.cluster;
    if !world.is_at_rest() {
        return Err("a range keeps locks or a decision for ever".to_owned());
    }
    for key in KEYS {
        let stored = cluster.range(key.range()).state().value_at(key, Timestamp::MAX);
        let replayed = replayed_value(world, key, Timestamp::MAX);
        if stored != replayed {
            return Err(format!("{key} ends with {stored} instead of {replayed}"));
        }
    }
    let with_records = cluster.commits.iter().filter(|(_, footprint)| footprint.program.has_record);
    let mut records =
        Vec::from_iter(with_records.map(|(at, footprint)| (*at, footprint.attempt.transaction)));
    records.sort_unstable();
    if cluster.range(FIRST_RANGE).state().outbox != records {
        return Err("the outbox has not got exactly the committed records".to_owned());
    }
    if cluster.partition != records {
        return Err("the partition lacks a committed record".to_owned());
    }
    Ok(())
}
