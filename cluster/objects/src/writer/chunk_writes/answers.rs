//! Waits for the answers to the overlapping requests about one chunk, and gives up on nodes that are slow.

use std::{collections::BTreeSet, time::Duration};

use api::ReplicaSet;
use core_types::{Error, NodeId};
use futures_util::{FutureExt, StreamExt, stream::FuturesUnordered};
use runtime::sync::Mutex;

/// Time for which a request waits for the other nodes after a majority has answered.
const STRAGGLER_LIMIT: Duration = Duration::from_secs(1);

pub(super) struct Answers {
    volume: ReplicaSet,
    /// The nodes on which a request has given up. They may still answer later requests, but will never finish the chunk.
    given_up: Mutex<BTreeSet<NodeId>>,
}

impl Answers {
    pub(super) fn of(volume: ReplicaSet) -> Answers {
        Answers { volume, given_up: Mutex::default() }
    }

    /// Calls each of `nodes`, and returns those that have succeeded in time. Fails as busy without a majority.
    pub(super) async fn collect<F: Future<Output = Result<(), Error>>>(
        &self,
        nodes: &[NodeId],
        mut call: impl FnMut(NodeId) -> F,
    ) -> Result<Vec<NodeId>, Error> {
        let mut calls: FuturesUnordered<_> =
            nodes.iter().map(|&node| call(node).map(move |answer| answer.map(|()| node))).collect();
        let counts = |node: &NodeId| !self.given_up.lock().contains(node);
        let (mut done, mut failure) = (Vec::new(), "too few nodes store the upload".into());
        while !self.volume.has_majority(|node| done.contains(&node)) {
            match calls.next().await {
                Some(Ok(node)) => done.extend(Some(node).filter(counts)),
                Some(Err(cause)) => failure = cause.message,
                None => return Err(Error::busy(failure)),
            }
        }
        let stragglers = async {
            while let Some(answer) = calls.next().await {
                done.extend(answer.ok().filter(counts));
            }
        };
        runtime::time::timeout(STRAGGLER_LIMIT, stragglers).await;
        self.given_up.lock().extend(nodes.iter().filter(|node| !done.contains(node)));
        Ok(done)
    }
}

#[cfg(test)]
mod tests {
    use core_types::GroupId;

    use super::*;

    #[test]
    fn a_node_that_was_too_slow_counts_for_no_later_majority() {
        let nodes = [1, 2, 3].map(NodeId);
        let answers =
            Answers::of(ReplicaSet { group: GroupId(0), replicas: nodes.into(), moves: Default::default() });
        let request = |delays_ms: [u64; 3]| {
            answers.collect(&nodes, move |node| {
                runtime::time::sleep(Duration::from_millis(delays_ms[node.0 as usize - 1])).map(Ok)
            })
        };
        let done = runtime::simulation::run(futures_util::future::join(
            request([0, 1, 1_500]),
            request([0, 3_000, 1_500]),
        ));
        assert_eq!(done, (Ok(nodes[..2].to_vec()), Ok(nodes[..2].to_vec())));
    }
}
