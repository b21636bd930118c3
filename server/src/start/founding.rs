//! Keeps a node that has lost its disk from founding a second cluster.
//!
//! A node with an empty directory founds a cluster, unless `--join` leads it to one. The first node of an existing
//! cluster does the same if its disk is not mounted. Only the calls of its former peers tell the two cases apart. So a
//! founder listens for such calls before it serves clients, and stops if one arrives.
//!
//! The founder cannot check who calls, because it has lost the certificates too. A stranger must not be able to stop a
//! node for good, so calls count only during the first minutes of a cluster, and only until a second node joins.

use std::{
    net::{IpAddr, Ipv4Addr, SocketAddr},
    time::Duration,
};

use node::Node;
use runtime::Disk;
use tokio::sync::SetOnce;

use crate::exit::{ExitError, ExitReason};

/// Time for which a founder waits for calls, on an address that other machines reach. It exceeds their longest pause.
const NETWORK_WAIT: Duration = Duration::from_millis(2_500);
/// The same on a loopback address, which peers check ten times a second.
const LOOPBACK_WAIT: Duration = Duration::from_millis(300);
/// Time after the start in which a call stops the founder. Peers that lost power together with it may boot later.
const DOUBT: Duration = Duration::from_secs(15 * 60);

/// The start of a node that founds a cluster because its directory was empty.
pub(crate) struct Founding {
    /// Address of the listener `node`.
    address: SocketAddr,
    /// Address of the first caller that has expected a member of its cluster here.
    caller: SetOnce<IpAddr>,
}

impl Founding {
    pub(super) fn at(address: SocketAddr) -> Founding {
        Founding { address, caller: SetOnce::new() }
    }

    pub(super) fn on_foreign_member(&self, caller: SocketAddr) {
        // Only the first caller is named.
        let _ = self.caller.set(caller.ip());
    }

    /// Waits until former peers must have called. On the default address it does not wait, because each store on a laptop
    /// starts there.
    pub(super) async fn wait_for_callers(&self) {
        let ip = self.address.ip();
        if ip != Ipv4Addr::LOCALHOST {
            runtime::time::sleep(if ip.is_loopback() { LOOPBACK_WAIT } else { NETWORK_WAIT }).await;
        }
    }

    /// Returns the reason to stop if a cluster expects its member at this address. No later start opens the directory then.
    pub(super) async fn wait_for_older_cluster(&self, node: &Node, disk: &Disk) -> ExitError {
        let caller = runtime::time::timeout(DOUBT, self.caller.wait()).await;
        let Some(caller) = caller.filter(|_| node.store().catalog.cluster().nodes.len() <= 1) else {
            return std::future::pending().await;
        };

        // A supervisor would restart the node, which would then no longer count as a founder.
        let advice = node::disown_directory(disk).unwrap_or_else(|cause| cause.to_string());
        let why = format!(
            "this node has founded a cluster in an empty directory, but a node at {caller} expects a member of its own \
             cluster at {}. {advice}",
            self.address
        );
        ExitError::new(ExitReason::Data, why)
    }
}
