//! Chooses the tokens of a new node, so that all nodes of a region own similar parts of the ring.
//!
//! Each token of the new node takes a part of the largest range of the node that owns the most. The other nodes keep
//! their tokens. Only nodes of the same region are considered, because `NetworkTopologyStrategy` distributes the
//! replicas of each region separately.

use std::collections::{BTreeMap, BTreeSet};

use api::{NodeDescriptor, NodeState};
use core_types::{MIN_TOKEN, NodeId, Token};

/// Number of tokens of a node. This is Cassandra's default. With several tokens, a new node takes parts from many other
/// nodes.
const TOKENS_PER_NODE: u128 = 16;
/// Number of tokens in the whole ring.
const RING: u128 = 1 << 64;

/// Returns the tokens for a new node in `region`, ascending. `nodes` contains all other nodes.
pub(crate) fn place(nodes: &[NodeDescriptor], region: &str) -> Vec<Token> {
    let remaining = || nodes.iter().filter(|node| node.state != NodeState::Removed);
    let mut taken: BTreeSet<Token> = remaining().flat_map(|node| &node.tokens).copied().collect();
    let members: Vec<&NodeDescriptor> =
        remaining().filter(|node| node.locality.region == region && !node.tokens.is_empty()).collect();
    let mut ring: BTreeMap<Token, Option<NodeId>> =
        members.iter().flat_map(|node| node.tokens.iter().map(|token| (*token, Some(node.id)))).collect();
    let share = RING / (TOKENS_PER_NODE * (members.len() as u128 + 1));
    let mut placed = Vec::new();
    for nth in 0..TOKENS_PER_NODE {
        let wanted = match largest_range(&ring) {
            Some((start, length)) => after(start, share.min(length - 1)),
            None => after(MIN_TOKEN, share * (nth + 1) - 1),
        };
        let mut token = wanted;
        while !taken.insert(token) {
            token = token.wrapping_sub(1);
        }
        if !members.is_empty() {
            ring.insert(token, None);
        }
        placed.push(token);
    }
    placed.sort_unstable();
    placed
}

fn after(token: Token, distance: u128) -> Token {
    token.wrapping_add(distance as i64)
}

/// Returns the largest range of the node that owns the most: the token before it, and its length. Ranges of the new
/// node, whose id is `None`, are left out. Returns `None` if there are no other ranges.
fn largest_range(ring: &BTreeMap<Token, Option<NodeId>>) -> Option<(Token, u128)> {
    let mut previous = *ring.keys().next_back()?;
    let mut owned: BTreeMap<NodeId, (u128, u128, Token)> = BTreeMap::new();
    for (token, node) in ring {
        let length = match token.wrapping_sub(previous) as u64 {
            0 => RING,
            length => u128::from(length),
        };
        if let Some(node) = node {
            let (total, longest, start) = owned.entry(*node).or_default();
            *total += length;
            if length > *longest {
                (*longest, *start) = (length, previous);
            }
        }
        previous = *token;
    }
    owned.into_values().max().map(|(_, longest, start)| (start, longest))
}

#[cfg(test)]
mod tests {
    use api::Locality;

    use super::*;
    use crate::placement::tests::node;

    /// Returns the share of the ring that each node of a region owns, in percent.
    fn shares(nodes: &[NodeDescriptor], region: &str) -> Vec<u128> {
        let members = nodes.iter().filter(|node| node.locality.region == region);
        let ring: BTreeMap<Token, NodeId> =
            members.flat_map(|node| node.tokens.iter().map(|token| (*token, node.id))).collect();
        let mut previous = *ring.keys().next_back().expect("the nodes have tokens");
        let mut owned: BTreeMap<NodeId, u128> = BTreeMap::new();
        for (token, node) in ring {
            *owned.entry(node).or_default() += u128::from(token.wrapping_sub(previous) as u64);
            previous = token;
        }
        owned.into_values().map(|owned| owned * 100 / RING).collect()
    }

    #[test]
    fn nodes_own_similar_parts_of_the_ring_and_all_tokens_differ() {
        let mut nodes: Vec<NodeDescriptor> = Vec::new();
        for id in 1..=12 {
            let region = if id % 4 == 0 { "q" } else { "r" };
            let locality = Locality::new(region, "a");
            let tokens = place(&nodes, region);
            assert_eq!(tokens.len() as u128, TOKENS_PER_NODE);
            nodes.push(NodeDescriptor { locality, tokens, ..node(id, "a", NodeState::Active) });
            for region in ["r", "q"].iter().take(if id < 4 { 1 } else { 2 }) {
                let shares = shares(&nodes, region);
                let (least, most) = (shares.iter().min().unwrap_or(&0), shares.iter().max().unwrap_or(&0));
                assert!(*most <= *least * 2 + 1, "node {id}: {shares:?}");
            }
        }
        let all: BTreeSet<Token> = nodes.iter().flat_map(|node| &node.tokens).copied().collect();
        assert_eq!(all.len(), 12 * TOKENS_PER_NODE as usize);
    }
}
