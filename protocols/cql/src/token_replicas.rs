//! Lists the nodes that store the token ranges of a keyspace, in Cassandra's form.

use api::{Cluster, NodeDescriptor, Ring};
use core_types::Token;

/// Returns the last token of each range, ascending, with the nodes that have all rows of the range. As in Cassandra,
/// each token of a node ends a range, and the replicas are in the order of the ring, beginning with this token. The
/// token's own node is not among them as long as the rows are still being copied to it.
pub(crate) fn replicas_by_token<'c>(
    cluster: &'c Cluster,
    ring: &Ring,
) -> Vec<(Token, Vec<&'c NodeDescriptor>)> {
    let tokens = cluster.members().flat_map(|node| node.tokens.iter().map(move |token| (*token, node)));
    let mut tokens: Vec<(Token, &NodeDescriptor)> = tokens.collect();
    tokens.sort_unstable_by_key(|(token, node)| (*token, node.id));
    let replicas = |at: usize| {
        let (token, owners) = (tokens[at].0, ring.readers(ring.range_of(tokens[at].0)));
        let mut replicas: Vec<&NodeDescriptor> = Vec::with_capacity(owners.len());
        for (_, node) in tokens[at..].iter().chain(&tokens[..at]) {
            if replicas.len() == owners.len() {
                break;
            }
            if owners.contains(&node.id) && replicas.iter().all(|replica| replica.id != node.id) {
                replicas.push(*node);
            }
        }
        (token, replicas)
    };
    (0..tokens.len()).map(replicas).collect()
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;

    use api::{Catalog, ChangeStage, OwnerChange, RingChange, RingRange};
    use core_types::{MAX_TOKEN, NodeId};

    use super::*;
    use crate::tests::StubStore;

    #[test]
    fn replicas_follow_the_order_of_the_ring() {
        // Node 1 has the tokens -5 and 300, and node 2 the token 7.
        let cluster = StubStore::with_options(&[]).cluster();
        let list = |ring: &Ring| -> Vec<(Token, Vec<u64>)> {
            let ids = |nodes: Vec<&NodeDescriptor>| nodes.iter().map(|node| node.id.0).collect();
            replicas_by_token(&cluster, ring).into_iter().map(|(token, nodes)| (token, ids(nodes))).collect()
        };
        let mut ring = Ring::of_one(NodeId(1), String::new());
        assert_eq!(list(&ring), [(-5, vec![1]), (7, vec![1]), (300, vec![1])]);
        ring.ranges = vec![RingRange::new(MAX_TOKEN, vec![NodeId(1), NodeId(2)])];
        assert_eq!(list(&ring), [(-5, vec![1, 2]), (7, vec![2, 1]), (300, vec![1, 2])]);

        // Node 2 takes over the rows of node 1.
        let change = OwnerChange { old: vec![NodeId(1)], new: vec![NodeId(2)], is_copied: true };
        ring.ranges[0].change = Some(change);
        for (stage, replica) in [(ChangeStage::Copying, 1), (ChangeStage::Switching, 2)] {
            ring.change = Some(RingChange::new(stage, BTreeMap::new()));
            assert_eq!(list(&ring)[0], (-5, vec![replica]));
        }
    }
}
