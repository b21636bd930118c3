//! Keeps a failed node in the list of brokers for some seconds, as Kafka does.
//!
//! Clients find the new leaders and coordinators meanwhile. A transactional producer of librdkafka 2.16 hangs if its
//! group coordinator vanishes from the list (librdkafka's issue 5511). This delay makes that rare.

use std::{collections::BTreeMap, time::Duration};

use core_types::NodeId;
use runtime::sync::Mutex;

/// Time for which a failed node is listed. This is the default of Kafka's `broker.session.timeout.ms`.
const GRACE: Duration = Duration::from_secs(9);

/// The nodes that are down, each with the time at which a request has first found it so.
#[derive(Default)]
pub(crate) struct ListedNodes(Mutex<BTreeMap<NodeId, Duration>>);

impl ListedNodes {
    /// Returns whether clients are told of a node. `now` is the time since the boot.
    pub(crate) fn contains(&self, node: NodeId, is_live: bool, now: Duration) -> bool {
        let mut nodes = self.0.lock();
        if is_live {
            nodes.remove(&node);
            return true;
        }
        now < *nodes.entry(node).or_insert(now) + GRACE
    }
}
