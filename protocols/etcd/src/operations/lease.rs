//! Executes the operations on leases.

#[cfg(test)]
mod tests;

use std::{pin::pin, sync::Arc, time::Duration};

use api::Permission;
use bytes::Bytes;
use futures_util::{StreamExt, TryStreamExt, stream};
use protocol_common::{
    BoxFuture,
    grpc::{Requests, Responses},
};

use super::decode;
use crate::{
    entry::Command,
    errors::{self, EtcdError},
    lease_deadlines::leader_queries::{LeaseQuery, RemainingTime, ask_leader},
    messages::{
        LeaseGrantRequest, LeaseKeepAliveRequest, LeaseKeepAliveResponse, LeaseLeasesRequest,
        LeaseLeasesResponse, LeaseRevokeRequest, LeaseStatus, LeaseTimeToLiveRequest,
        LeaseTimeToLiveResponse,
    },
    service::{Caller, EtcdService},
};

/// Maximum number of renewals of one stream that wait for the leader together.
const RENEWALS_AT_ONCE: usize = 256;
/// Time after which a request fails if no leader answers, as in etcd.
const LEADER_TIMEOUT: Duration = Duration::from_secs(7);
/// Time between two attempts to get an answer from the leader.
const RETRY_DELAY: Duration = Duration::from_millis(50);

pub(crate) fn lease_grant(
    service: Arc<EtcdService>,
    caller: Caller,
    request: Bytes,
) -> BoxFuture<Result<Bytes, EtcdError>> {
    Box::pin(async move {
        let mut request: LeaseGrantRequest = decode(request)?;
        while request.id == 0 {
            request.id = (service.entropy.id() >> 1) as i64;
        }
        request.ttl = request.ttl.max(service.settings.min_lease_ttl_s);
        let (revision, response) = service.propose(&caller, Command::LeaseGrant(request)).await?;
        Ok(service.respond(revision, &response))
    })
}

/// Deletes a lease and all keys that are attached to it.
pub(crate) fn lease_revoke(
    service: Arc<EtcdService>,
    caller: Caller,
    request: Bytes,
) -> BoxFuture<Result<Bytes, EtcdError>> {
    Box::pin(async move {
        let request: LeaseRevokeRequest = decode(request)?;
        service.check_lease_changes(&caller, &[request.id]).await?;
        let (revision, response) = service.propose(&caller, Command::LeaseRevoke(request)).await?;
        Ok(service.respond(revision, &response))
    })
}

/// Renews leases, one for each request. The time to live in the response is 0 if the lease does not exist.
pub(crate) fn lease_keep_alive(
    service: Arc<EtcdService>,
    caller: Caller,
    requests: Requests,
    responses: Responses,
) -> BoxFuture<Result<(), EtcdError>> {
    Box::pin(async move {
        let (service, caller) = (&service, &caller);
        let renew = |request: Result<Bytes, EtcdError>| async move {
            let request = request?;
            let LeaseKeepAliveRequest { id } = decode(request)?;
            // The revision is read first, so that the response shows one at which the lease still existed.
            let revision = service.keys.revisions().current;
            service.check_lease_changes(caller, &[id]).await?;
            let ttl = query_lease(service, LeaseQuery { lease: id, renews: true }).await?.granted_s;
            let response = LeaseKeepAliveResponse { header: None, id, ttl };
            Ok::<_, EtcdError>(service.answer(revision, &response))
        };

        // Renewals run concurrently, so that they share one round trip from the leader to the majority. One at a time,
        // they could take so long that the leases expire.
        let requests = stream::try_unfold(requests, |mut requests| async move {
            Ok(requests.next().await?.map(|request| (request, requests)))
        });
        let mut answers = pin!(requests.map(renew).buffered(RENEWALS_AT_ONCE));
        while let Some(answer) = answers.try_next().await? {
            responses.send(answer).await?;
        }
        Ok(())
    })
}

/// Returns how long a lease still lives, and the keys that are attached to it.
pub(crate) fn lease_time_to_live(
    service: Arc<EtcdService>,
    caller: Caller,
    request: Bytes,
) -> BoxFuture<Result<Bytes, EtcdError>> {
    Box::pin(async move {
        let LeaseTimeToLiveRequest { id, keys: wants_keys } = decode(request)?;
        let mut keys = Vec::new();
        if wants_keys {
            service.barrier(&caller).await?;
            keys = service.lease_keys(&caller, Permission::Read, id).await?;
        }
        let lease = query_lease(&service, LeaseQuery { lease: id, renews: false }).await?;
        let response = if lease == RemainingTime::default() {
            LeaseTimeToLiveResponse { id, ttl: -1, ..LeaseTimeToLiveResponse::default() }
        } else {
            let (ttl, granted_ttl) = (lease.remaining_ms / 1000, lease.granted_s);
            LeaseTimeToLiveResponse { header: None, id, ttl, granted_ttl, keys }
        };
        Ok(service.answer(service.keys.revisions().current, &response))
    })
}

/// Lists all leases. Those that expire first come first.
pub(crate) fn lease_leases(
    service: Arc<EtcdService>,
    caller: Caller,
    request: Bytes,
) -> BoxFuture<Result<Bytes, EtcdError>> {
    Box::pin(async move {
        let LeaseLeasesRequest {} = decode(request)?;
        service.barrier(&caller).await?;
        let mut ids = service.keys.leases();
        service.deadlines.sort_by_expiry(&mut ids);
        // A superuser may see all leases, so their keys need not be read.
        if !service.store.authorizer.is_superuser(&caller.principal) {
            for id in &ids {
                service.lease_keys(&caller, Permission::Read, *id).await?;
            }
        }
        let leases = ids.into_iter().map(|id| LeaseStatus { id }).collect();
        let response = LeaseLeasesResponse { header: None, leases };
        Ok(service.answer(service.keys.revisions().current, &response))
    })
}

/// Asks the leader about a lease until the answer is certain.
async fn query_lease(service: &Arc<EtcdService>, query: LeaseQuery) -> Result<RemainingTime, EtcdError> {
    let answer = async {
        loop {
            match ask_leader(&service.deadlines, &service.group, query).await {
                // The lease is being revoked. But if this fails because there is a new leader, the lease lives on.
                Ok(lease) if query.renews && lease.granted_s > 0 && lease.remaining_ms <= 0 => {}
                Ok(lease) => return lease,
                Err(error) => tracing::debug!(?error, "no leader has answered a query about a lease"),
            }
            runtime::time::sleep(RETRY_DELAY).await;
        }
    };
    runtime::time::timeout(LEADER_TIMEOUT, answer).await.ok_or(errors::TIMEOUT)
}
