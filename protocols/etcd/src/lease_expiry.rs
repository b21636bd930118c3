//! Revokes the leases that have expired.

use std::sync::Arc;

use crate::{entry::Command, messages::LeaseRevokeRequest, service::EtcdService};

/// Revokes expired leases while this node is the leader. Never returns.
pub(crate) async fn run_lease_expiry(service: Arc<EtcdService>) {
    let deadlines = service.deadlines.clone();
    loop {
        for id in deadlines.take_expired() {
            runtime::task::spawn(revoke_expired(service.clone(), id));
        }
        runtime::time::sleep(deadlines.time_to_next_search()).await;
    }
}

async fn revoke_expired(service: Arc<EtcdService>, id: i64) {
    let command = Command::LeaseRevoke(LeaseRevokeRequest { id });
    // This may take a while. In the meantime, another node may have become the leader and renewed the lease.
    service.keys.load_lease(id).await;
    let deadlines = &service.deadlines;
    if deadlines.is_expired(id) {
        tracing::debug!(id, "revoking an expired lease");
        if let Err(error) = service.propose_as_leader(command).await {
            tracing::debug!(id, ?error, "could not revoke an expired lease, will try again");
        }
    }
    deadlines.retry_later(id);
}
