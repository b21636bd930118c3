//! Distributes partitions among the members of a group with the consumer protocol.

use std::collections::{BTreeMap, BTreeSet};

/// Partitions, each with the id of its topic.
pub(crate) type Partitions = BTreeSet<(u128, i32)>;

/// Names of the assignors. The first one is the default.
pub(crate) const ASSIGNORS: [&str; 2] = [UNIFORM, RANGE];
const UNIFORM: &str = "uniform";
const RANGE: &str = "range";

/// A topic's partitions, and the members that can get them. A member is an index.
struct Shared {
    subscribers: Vec<usize>,
    owners: Vec<Option<usize>>,
}

/// Returns the new partitions of each member. A member has the ids of its topics, and its partitions so far.
pub(super) fn assign(
    assignor: &str,
    counts: &BTreeMap<u128, i32>,
    members: &[(&BTreeSet<u128>, &Partitions)],
) -> Vec<Partitions> {
    let mut topics: BTreeMap<u128, Shared> = counts
        .iter()
        .map(|(id, count)| (*id, Shared { subscribers: Vec::new(), owners: vec![None; *count as usize] }))
        .collect();
    for (member, (ids, partitions)) in members.iter().enumerate() {
        for id in *ids {
            let Some(topic) = topics.get_mut(id) else { continue };
            topic.subscribers.push(member);
            for (_, index) in partitions.range((*id, 0)..(*id, counts[id])) {
                topic.owners[*index as usize] = Some(member);
            }
        }
    }
    topics.retain(|_, topic| !topic.subscribers.is_empty());
    if assignor == RANGE {
        topics.values_mut().for_each(assign_ranges);
    } else {
        balance(topics.values_mut().collect(), members.len());
    }
    let mut assigned = vec![Partitions::new(); members.len()];
    for (id, topic) in topics {
        for (index, owner) in (0..).zip(topic.owners) {
            owner.into_iter().for_each(|owner| _ = assigned[owner].insert((id, index)));
        }
    }
    assigned
}

/// Gives each subscriber consecutive partitions. Topics of the same size are divided alike, which joins need.
fn assign_ranges(Shared { subscribers, owners }: &mut Shared) {
    let (share, rest) = (owners.len() / subscribers.len(), owners.len() % subscribers.len());
    let ranges = subscribers
        .iter()
        .enumerate()
        .flat_map(|(nth, member)| std::iter::repeat_n(Some(*member), share + usize::from(nth < rest)));
    *owners = ranges.collect();
}

/// Gives all members about the same number of partitions, and moves few of them.
fn balance(mut topics: Vec<&mut Shared>, members: usize) {
    let mut loads = vec![0; members];
    topics.iter().flat_map(|topic| &topic.owners).flatten().for_each(|owner| loads[*owner] += 1);
    let total: usize = topics.iter().map(|topic| topic.owners.len()).sum();
    // First the free partitions get owners. Then members give up partitions, those with most of them first.
    for kept in [usize::MAX, total.div_ceil(members.max(1)), total / members.max(1), 0] {
        while topics.iter_mut().map(|topic| move_partitions(topic, &mut loads, kept)).sum::<usize>() > 0 {}
    }
}

/// Moves partitions to the subscribers that have fewest. Members keep at least `kept`. Returns the number of moves.
fn move_partitions(topic: &mut Shared, loads: &mut [usize], kept: usize) -> usize {
    let mut by_load: BTreeSet<_> = topic.subscribers.iter().map(|member| (loads[*member], *member)).collect();
    let mut moves = 0;
    for owner in &mut topic.owners {
        let Some(&(least, receiver)) = by_load.first() else { break };
        if owner.is_some_and(|owner| loads[owner] <= kept.max(least + 1)) {
            continue;
        }
        for (member, change) in
            owner.replace(receiver).map(|giver| (giver, -1)).into_iter().chain([(receiver, 1)])
        {
            by_load.remove(&(loads[member], member));
            loads[member] = loads[member].wrapping_add_signed(change);
            by_load.insert((loads[member], member));
        }
        moves += 1;
    }
    moves
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_new_member_gets_its_share_and_nothing_else_moves() {
        let (counts, ids) = (BTreeMap::from([(1, 7), (2, 20), (3, 1)]), BTreeSet::from([1, 2, 3]));
        let mut before = Vec::new();
        for count in 1..32 {
            before.push(Partitions::new());
            let after = assign(
                UNIFORM,
                &counts,
                &before.iter().map(|partitions| (&ids, partitions)).collect::<Vec<_>>(),
            );
            assert_eq!(after.iter().flatten().collect::<BTreeSet<_>>().len(), 28);
            assert!(
                after
                    .iter()
                    .all(|partitions| (28 / count..=28_usize.div_ceil(count)).contains(&partitions.len()))
            );
            assert!(after.iter().zip(&before[..count - 1]).all(|(after, before)| after.is_subset(before)));
            before = after;
        }
    }

    #[test]
    fn members_get_only_their_topics() {
        let (counts, none) = (BTreeMap::from([(1, 3), (2, 3), (4, 9)]), Partitions::new());
        let (one, both) = (BTreeSet::from([1]), BTreeSet::from([1, 2, 3]));
        let run = |assignor| assign(assignor, &counts, &[(&both, &none), (&one, &none)]);
        assert_eq!(run(UNIFORM), [[(2, 0), (2, 1), (2, 2)].into(), [(1, 0), (1, 1), (1, 2)].into()]);
        assert_eq!(run(RANGE), [[(1, 0), (1, 1), (2, 0), (2, 1), (2, 2)].into(), [(1, 2)].into()]);
    }
}
