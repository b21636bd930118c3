//! Tests of the rules of a group with the consumer protocol.
#![allow(clippy::unwrap_used)]

use runtime::Entropy;

use super::*;

const SESSION_MS: u64 = 1000;
const REBALANCE_MS: u64 = 500;

/// Returns the heartbeat of a member that subscribes to the topic 1.
fn beat(id: &str, epoch: i32, owned: &Partitions) -> Heartbeat {
    Heartbeat {
        member_id: id.to_owned(),
        epoch,
        profile: Profile {
            session_timeout_ms: SESSION_MS,
            rebalance_timeout_ms: REBALANCE_MS,
            ..Profile::default()
        },
        subscription: Subscription { topics: [1].into(), ..Subscription::default() },
        owned: Some(owned.clone()),
    }
}

fn send(group: &mut ConsumerGroup, beat: Heartbeat, now: Now) -> Result<Progress, ErrorCode> {
    group.heartbeat(beat, |_| Some(2), now)
}

/// Members come and go, answers are lost, the topic grows, and the coordinator changes.
#[test]
#[ignore = "cargo xtask test --more"]
fn no_partition_has_two_users_and_all_get_one_in_the_end() {
    for seed in 0..200 {
        let (random, mut group) = (Entropy::seeded(seed), ConsumerGroup::new(0, [].into(), 0));
        let (mut clients, mut stored) = (vec![(JOINING, Partitions::new()); 4], Generation::default());
        for step in 0..230 {
            let (is_calm, count) = (step >= 200, 5 + step.min(200) / 50);
            let nth = if is_calm { step as usize % 4 } else { random.below(4) as usize };
            let fault = if is_calm { u64::MAX } else { random.below(12) };
            if fault == 0 {
                clients[nth] = (JOINING, Partitions::new());
            }
            let sent =
                beat(&nth.to_string(), if fault == 0 { LEAVING } else { clients[nth].0 }, &clients[nth].1);
            let answer = group.heartbeat(sent, |_| Some(count), 0);
            if fault == 1 {
                group = ConsumerGroup::new(stored.number, stored.consumers.clone().unwrap_or_default(), 0);
                continue;
            }
            let mut waiter = group.stored();
            if let Some(generation) = group.take_generation(0) {
                assert!(waiter.try_recv().is_err());
                stored = generation;
                group.on_stored(true);
            }
            waiter.try_recv().unwrap();
            match answer {
                _ if matches!(fault, 0 | 2) => {}
                Ok(progress) => clients[nth] = (progress.epoch, progress.assigned),
                Err(_) => clients[nth] = (JOINING, Partitions::new()),
            }
            let used: Vec<_> = clients.iter().flat_map(|(_, owned)| owned).collect();
            assert_eq!(used.len(), used.iter().collect::<BTreeSet<_>>().len(), "seed {seed}, step {step}");
        }
        let mut sizes: Vec<_> = clients.iter().map(|(_, owned)| owned.len()).collect();
        sizes.sort_unstable();
        assert_eq!((sizes, group.state()), (vec![2, 2, 2, 3], "Stable"), "seed {seed}");
    }
}

#[test]
fn a_member_that_keeps_a_partition_is_removed_and_one_that_gives_it_up_cannot_commit_for_it() {
    for gives_up in [false, true] {
        let (mut group, none) = (ConsumerGroup::new(0, [].into(), 0), Partitions::new());
        let both = send(&mut group, beat("a", JOINING, &none), 0).unwrap().assigned;
        assert!(send(&mut group, beat("b", JOINING, &none), 0).unwrap().is_waiting);
        let kept = send(&mut group, beat("a", 1, &both), 100).unwrap().assigned;
        assert_eq!((kept.len(), group.check_commit("a", 1)), (1, Ok(2)));
        send(&mut group, beat("a", 1, if gives_up { &kept } else { &both }), 200).unwrap();
        group.tick(100 + REBALANCE_MS);
        let error = if gives_up { ErrorCode::StaleMemberEpoch } else { ErrorCode::UnknownMemberId };
        assert_eq!(group.check_commit("a", 1), Err(error));
        assert_eq!(
            send(&mut group, beat("b", 2, &none), 700).unwrap().assigned.len(),
            2 - usize::from(gives_up)
        );
        group.tick(700 + SESSION_MS);
        assert_eq!(group.state(), "Empty");
    }
}

#[test]
fn a_static_member_is_succeeded_without_a_new_epoch() {
    let mut group = ConsumerGroup::new(0, [].into(), 0);
    let mut send = |id, epoch| {
        let mut beat = beat(id, epoch, &Partitions::new());
        beat.profile.instance_id = Some("one".to_owned());
        send(&mut group, beat, 0).map(|progress| (progress.epoch, progress.assigned.len()))
    };
    assert_eq!([send("a", JOINING), send("b", JOINING)], [Ok((1, 2)), Err(ErrorCode::UnreleasedInstanceId)]);
    assert_eq!([send("a", AWAY), send("b", JOINING)], [Ok((AWAY, 0)), Ok((1, 2))]);
    assert_eq!(send("a", 1), Err(ErrorCode::FencedInstanceId));
}

#[test]
fn the_growth_of_a_group_includes_the_partitions_of_its_topics() {
    let (mut group, none) = (ConsumerGroup::new(0, [].into(), 0), Partitions::new());
    for id in ["a", "b"] {
        let (before, growth) = (group.memory_bytes(), group.growth(&beat(id, JOINING, &none), |_| Some(2)));
        let epoch = send(&mut group, beat(id, JOINING, &none), 0).unwrap().epoch;
        assert_eq!(group.memory_bytes(), before + growth);
        assert_eq!(group.growth(&beat(id, epoch, &none), |_| Some(2)), 0);
    }
}

fn classic_join(
    group: &mut ConsumerGroup,
    id: &str,
    is_new: bool,
    owned: &Partitions,
) -> Result<i32, ErrorCode> {
    let mut beat = beat(id, JOINING, owned);
    (beat.profile.protocols, beat.profile.instance_id) =
        (vec![("range".to_owned(), Default::default())], Some("one".to_owned()));
    group.classic_join((beat, is_new), |_| Some(2), 0)
}

#[test]
fn a_classic_member_joins_again_to_give_up_a_partition_and_its_successor_fences_it() {
    let (mut group, none) = (ConsumerGroup::new(0, [].into(), 0), Partitions::new());
    let name = MemberName { id: "old", instance_id: Some("one") };
    assert_eq!(classic_join(&mut group, "old", true, &none), Ok(1));
    let both = group.classic_sync(name, 1, 0).unwrap();
    assert_eq!((both.len(), group.classic_heartbeat(name, 1, |_| false, 0)), (2, Ok(())));
    assert!(send(&mut group, beat("b", JOINING, &none), 0).unwrap().is_waiting);
    assert_eq!(group.classic_heartbeat(name, 1, |_| false, 0), Err(ErrorCode::RebalanceInProgress));
    assert_eq!(classic_join(&mut group, "old", false, &both), Ok(1));
    assert!(send(&mut group, beat("b", 2, &none), 0).unwrap().is_waiting);
    let kept = group.classic_sync(name, 1, 0).unwrap();
    assert_eq!(classic_join(&mut group, "old", false, &kept), Ok(2));
    assert_eq!(send(&mut group, beat("b", 2, &none), 0).unwrap().assigned, &both - &kept);
    assert_eq!(group.check_commit("old", 1), Err(ErrorCode::IllegalGeneration));

    assert_eq!(classic_join(&mut group, "new", true, &none), Ok(2));
    assert_eq!(group.classic_heartbeat(name, 2, |_| false, 0), Err(ErrorCode::FencedInstanceId));
    assert_eq!(classic_join(&mut group, "old", false, &none), Err(ErrorCode::FencedInstanceId));
    assert_eq!(group.classic_sync(MemberName { id: "new", ..name }, 2, 0).unwrap(), kept);
}

#[test]
fn a_classic_member_joins_again_if_a_late_join_has_given_it_a_partition() {
    let (mut group, none) = (ConsumerGroup::new(0, [].into(), 0), Partitions::new());
    let name = MemberName { id: "a", instance_id: Some("one") };
    let both = send(&mut group, beat("b", JOINING, &none), 0).unwrap().assigned;
    assert_eq!(classic_join(&mut group, "a", true, &none), Ok(2));
    assert_eq!(group.classic_sync(name, 2, 0), Ok(none.clone()));
    let kept = send(&mut group, beat("b", 1, &both), 0).unwrap().assigned;
    send(&mut group, beat("b", 1, &kept), 0).unwrap();
    // The member no longer waits for the answer to this request, and the coordinator changes.
    assert_eq!(classic_join(&mut group, "a", false, &none), Ok(2));
    let stored = group.take_generation(0).unwrap();
    let mut group = ConsumerGroup::new(stored.number, stored.consumers.unwrap(), 0);
    assert_eq!(group.classic_heartbeat(name, 2, |_| false, 0), Err(ErrorCode::RebalanceInProgress));
    assert_eq!(classic_join(&mut group, "a", false, &none), Ok(2));
    assert_eq!(group.classic_sync(name, 2, 0), Ok(&both - &kept));
    assert_eq!(group.classic_heartbeat(name, 2, |_| false, 0), Ok(()));
}
