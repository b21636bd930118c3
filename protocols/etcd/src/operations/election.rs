//! Executes the operations on elections.
//!
//! An election is a [queue] of candidates, and the first of them is the leader. The value of the
//! leader's key is what it proclaims.

#[cfg(test)]
mod tests;

use std::sync::Arc;

use bytes::Bytes;
use protocol_common::{
    BoxFuture,
    grpc::{Requests, Responses},
};

use super::{
    decode, kv,
    lock::{
        local_client::{LocalClient, client_error},
        queue::{self, first_of, revision_of},
    },
    only_request,
};
use crate::{
    errors::EtcdError,
    messages::{
        CampaignRequest, CampaignResponse, KeyValue, LeaderKey, LeaderRequest, LeaderResponse,
        ProclaimRequest, ProclaimResponse, PutRequest, RangeResponse, ResignRequest, ResignResponse,
        WatchCreateRequest, event::EventType, request_op::Request,
    },
    service::{Caller, EtcdService},
};

/// Text of the error if a request does not contain the leader's key.
const NO_LEADER_KEY: &str = "\"leader\" field must be provided";

/// Waits until the client is the leader.
pub(crate) fn campaign(
    service: Arc<EtcdService>,
    caller: Caller,
    request: Bytes,
) -> BoxFuture<Result<Bytes, EtcdError>> {
    Box::pin(async move {
        let CampaignRequest { name, lease, value } = decode(request)?;
        let client = LocalClient::new(service.clone(), caller);
        let place = queue::enter(client, name.clone(), lease, value).await?;
        let leader = LeaderKey { name, key: place.key, rev: place.create_revision, lease: place.lease };
        Ok(service.answer(place.revision, &CampaignResponse { header: None, leader: Some(leader) }))
    })
}

/// Changes the value of the leader's key.
pub(crate) fn proclaim(
    service: Arc<EtcdService>,
    caller: Caller,
    request: Bytes,
) -> BoxFuture<Result<Bytes, EtcdError>> {
    Box::pin(async move {
        let ProclaimRequest { leader, value } = decode(request)?;
        let LeaderKey { key, rev, .. } = leader.ok_or_else(|| client_error(NO_LEADER_KEY))?;
        let client = LocalClient::new(service.clone(), caller);
        let put = PutRequest { key: key.clone(), value, ignore_lease: true, ..PutRequest::default() };
        let response = client.txn(&key, rev, vec![Request::RequestPut(put)], Vec::new()).await?;
        if !response.succeeded {
            return Err(client_error("election: not leader"));
        }
        Ok(service.answer(revision_of(response.header.as_ref()), &ProclaimResponse::default()))
    })
}

/// Ends the leadership of a client, or its candidacy.
pub(crate) fn resign(
    service: Arc<EtcdService>,
    caller: Caller,
    request: Bytes,
) -> BoxFuture<Result<Bytes, EtcdError>> {
    Box::pin(async move {
        let ResignRequest { leader } = decode(request)?;
        let LeaderKey { key, rev, .. } = leader.ok_or_else(|| client_error(NO_LEADER_KEY))?;
        let response = LocalClient::new(service.clone(), caller).delete(key, rev).await?;
        Ok(service.answer(revision_of(response.header.as_ref()), &ResignResponse::default()))
    })
}

/// Returns the leader's key.
pub(crate) fn leader(
    service: Arc<EtcdService>,
    caller: Caller,
    request: Bytes,
) -> BoxFuture<Result<Bytes, EtcdError>> {
    Box::pin(async move {
        let LeaderRequest { name } = decode(request)?;
        let (revision, leader) = find_leader(&LocalClient::new(service.clone(), caller), &name).await?;
        let leader = leader.ok_or_else(|| client_error("election: no leader"))?;
        Ok(service.answer(revision, &LeaderResponse { header: None, kv: Some(leader) }))
    })
}

/// Returns the current revision and the leader's key, if there is a leader.
async fn find_leader(client: &LocalClient, name: &[u8]) -> Result<(i64, Option<KeyValue>), EtcdError> {
    let found: RangeResponse = client.call(kv::range, &first_of(name)).await?;
    Ok((revision_of(found.header.as_ref()), found.kvs.into_iter().next()))
}

/// Sends the leader's key whenever the leader or the value has changed. Does not send all values of former leaders.
pub(crate) fn observe(
    service: Arc<EtcdService>,
    caller: Caller,
    requests: Requests,
    responses: Responses,
) -> BoxFuture<Result<(), EtcdError>> {
    Box::pin(async move {
        let LeaderRequest { name } = only_request(requests).await?;
        let client = LocalClient::new(service.clone(), caller);
        let encode = |revision, kv| service.answer(revision, &LeaderResponse { header: None, kv });
        loop {
            let (revision, leader) = find_leader(&client, &name).await?;
            let start_revision = revision + 1;
            let Some(leader) = leader else {
                // Waits for a candidate, who becomes the leader at once.
                let queue = first_of(&name);
                let (key, range_end) = (queue.key, queue.range_end);
                let change = WatchCreateRequest { key, range_end, start_revision, ..Default::default() };
                client.watch(change).next().await?;
                continue;
            };
            let key = leader.key.clone();
            responses.send(encode(revision, Some(leader))).await?;
            let mut changes = client.watch(WatchCreateRequest { key, start_revision, ..Default::default() });
            'leader: while let Some(response) = changes.next().await? {
                for event in response.events {
                    if event.r#type() == EventType::Delete {
                        break 'leader;
                    }
                    let revision = revision_of(response.header.as_ref());
                    responses.send(encode(revision, event.kv)).await?;
                }
            }
        }
    })
}
