//! Tests of the rules of a consumer group.
#![allow(clippy::unwrap_used)]

use bytes::Bytes;

use super::*;
use crate::messages::SyncGroupRequestAssignment;

const SESSION_MS: u64 = 100;
const REBALANCE_MS: u64 = 1000;

fn request(id: &str, is_known: bool, protocols: &[&str]) -> Join {
    let protocols = protocols.iter().map(|name| ((*name).to_owned(), Bytes::new())).collect();
    Join {
        member_id: if is_known { id.to_owned() } else { String::new() },
        new_id: id.to_owned(),
        protocol_type: "test".to_owned(),
        member: MemberRecord {
            session_timeout_ms: SESSION_MS,
            rebalance_timeout_ms: REBALANCE_MS,
            protocols,
            ..Default::default()
        },
        asks_for_id: false,
        can_skip_assignment: true,
        initial_delay_ms: 0,
    }
}

fn name(id: &str) -> MemberName<'_> {
    MemberName { id, instance_id: None }
}

/// Sends a SyncGroup request that assigns each member its own id.
fn sync(group: &mut ClassicGroup, id: &str) -> Answer<SyncGroupResponse> {
    let assign =
        |id: &String| SyncGroupRequestAssignment { member_id: id.clone(), assignment: id.clone().into() };
    let assignments = group.members.keys().map(assign).collect();
    let request = SyncGroupRequest {
        member_id: id.to_owned(),
        generation_id: group.generation,
        assignments,
        ..Default::default()
    };
    group.sync(request, 0).unwrap()
}

fn store(group: &mut ClassicGroup) -> Generation {
    let generation = group.take_generation(0).unwrap();
    group.on_stored(true, 0);
    generation
}

/// Returns a group in generation 1 whose only member is `a`.
fn stable(join: Join) -> ClassicGroup {
    let mut group = ClassicGroup::new(Generation::default(), 0);
    group.join(join, 0).unwrap();
    sync(&mut group, "a");
    store(&mut group);
    group
}

#[test]
fn a_new_member_gets_its_assignment_when_all_have_joined_and_it_is_stored() {
    let mut group = stable(request("a", false, &["x", "y"]));
    assert_eq!(group.join(request("b", false, &["z"]), 0).unwrap_err(), ErrorCode::InconsistentGroupProtocol);
    let mut second = group.join(request("b", false, &["z", "y"]), 0).unwrap();
    assert!(second.try_recv().is_err());
    assert_eq!(group.heartbeat(name("a"), 1, 0), Err(ErrorCode::RebalanceInProgress));
    assert_eq!(group.check_commit(name("a"), 1, 0), Ok(1), "it commits before it gives up its partitions");
    let first = group.join(request("a", true, &["x", "y"]), 0).unwrap().try_recv().unwrap().unwrap();
    assert_eq!((first.generation_id, first.protocol_name.as_deref(), first.members.len()), (2, Some("y"), 2));
    assert!(second.try_recv().unwrap().unwrap().members.is_empty());
    assert_eq!(group.check_commit(name("a"), 1, 0), Err(ErrorCode::IllegalGeneration));
    assert_eq!(group.check_commit(name(""), -1, 0), Err(ErrorCode::UnknownMemberId));

    let mut assigned = sync(&mut group, "b");
    sync(&mut group, "a");
    assert!(assigned.try_recv().is_err(), "it is not stored yet");
    let mut next_coordinator = ClassicGroup::new(store(&mut group), 5000);
    assert_eq!(assigned.try_recv().unwrap().unwrap().assignment, "b");
    next_coordinator.tick(5000 + SESSION_MS - 1);
    assert_eq!(next_coordinator.heartbeat(name("b"), 2, 5000), Ok(()));
}

#[test]
fn members_that_are_silent_or_do_not_join_again_are_removed() {
    let mut group = stable(request("a", false, &["x"]));
    let mut second = group.join(request("b", false, &["x"]), 0).unwrap();
    for now in (0..REBALANCE_MS).step_by(50) {
        assert_eq!(group.heartbeat(name("a"), 1, now), Err(ErrorCode::RebalanceInProgress));
        group.tick(now);
    }
    group.tick(REBALANCE_MS);
    assert_eq!(second.try_recv().unwrap().unwrap().leader, "b");
    assert_eq!(group.heartbeat(name("a"), 1, REBALANCE_MS), Err(ErrorCode::UnknownMemberId));
    group.tick(REBALANCE_MS + SESSION_MS);
    assert_eq!(store(&mut group).number, 3);
    assert!(group.is_idle());
}

#[test]
fn a_static_member_keeps_its_assignment_and_fences_its_predecessor() {
    let of_instance = |id| {
        let mut join = request(id, false, &["x"]);
        join.member.instance_id = Some("i".to_owned());
        join
    };
    let mut group = stable(of_instance("a"));
    let mut joined = group.join(of_instance("b"), 0).unwrap();
    assert!(joined.try_recv().is_err(), "its id is not stored yet");
    store(&mut group);
    let joined = joined.try_recv().unwrap().unwrap();
    assert!(joined.generation_id == 1 && joined.skip_assignment && joined.leader == "b");
    assert_eq!(sync(&mut group, "b").try_recv().unwrap().unwrap().assignment, "a");
    assert_eq!(
        group.heartbeat(MemberName { id: "a", instance_id: Some("i") }, 1, 0),
        Err(ErrorCode::FencedInstanceId)
    );
    assert_eq!(group.leave(MemberName { id: "", instance_id: Some("i") }, 0), Ok(()));
    assert_eq!(group.state(), "Empty");
}

#[test]
fn nobody_gets_an_assignment_that_could_not_be_stored() {
    let mut group = ClassicGroup::new(Generation::default(), 0);
    let first = Join { asks_for_id: true, initial_delay_ms: 10, ..request("a", false, &["x"]) };
    let told = group.join(first.clone(), 0).unwrap().try_recv().unwrap().unwrap();
    assert_eq!(told.error_code, ErrorCode::MemberIdRequired);
    let mut joined = group.join(Join { member_id: told.member_id, ..first }, 0).unwrap();
    assert!(joined.try_recv().is_err(), "the group waits for further members");
    group.tick(10);
    let mut assigned = sync(&mut group, "a");
    group.take_generation(0).unwrap();
    group.on_stored(false, 10);
    assert_eq!(assigned.try_recv().unwrap().unwrap_err(), ErrorCode::RebalanceInProgress);
}

#[test]
fn restarts_of_a_static_member_need_no_memory_and_share_their_writes() {
    let mut group = ClassicGroup::new(Generation::default(), 0);
    let start = |id: &str| {
        let mut join = request(id, false, &["p"]);
        join.member.instance_id = Some("static".to_owned());
        join
    };
    assert!(group.growth_by_join(&start("a")) > 0);
    group.join(start("a"), 0).unwrap();
    sync(&mut group, "a");
    store(&mut group);

    assert_eq!(group.growth_by_join(&start("b")), 0);
    group.join(start("b"), 0).unwrap();
    assert!(group.take_generation(0).is_some());
    let mut last = ["c", "d"].map(|id| group.join(start(id), 0).unwrap()).into_iter().next_back().unwrap();
    assert_eq!(group.take_generation(0), None);
    group.on_stored(true, 0);
    assert!(last.try_recv().is_err(), "the id of the member is not stored yet");
    assert!(store(&mut group).members.keys().eq(["d"]));
    assert_eq!(last.try_recv().unwrap().unwrap().member_id, "d");
}
