//! Revokes the leases that have expired, and those of dropped users.

use std::sync::Arc;

use protocol_common::wait_for_revoked;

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

/// Revokes the leases of users that may not log in any more, while this node is the leader. Never returns.
pub(crate) async fn end_leases_of_revoked_users(service: Arc<EtcdService>) {
    let owners = || if service.is_leader() { service.keys.lease_owners() } else { Vec::new() };
    let revoke = |id| {
        let (service, command) = (service.clone(), Command::LeaseRevoke(LeaseRevokeRequest { id }));
        runtime::task::spawn(async move {
            service.keys.load_lease(id).await;
            if let Err(error) = service.propose_as_leader(command).await {
                tracing::debug!(id, ?error, "could not revoke a lease of a dropped user, will try again");
            }
        })
    };
    loop {
        let ids = wait_for_revoked(&service.store, owners).await;
        // The next check waits for these entries. A second entry for an id could end a new lease with that id.
        for revocation in Vec::from_iter(ids.into_iter().map(revoke)) {
            let _ = revocation.await;
        }
    }
}
