//! The queue of clients that want the same lock, or to lead the same election.
//!
//! Each client has a key, which consists of the queue's name, a slash, and the id of the client's lease. The client
//! whose key was created first has the lock, or is the leader. The next one follows when this key is deleted, for
//! example because the lease has ended. Programs that use the package `concurrency` of etcd's client library create the
//! same keys, so they wait in the same queue.

use bytes::Bytes;
use tokio::sync::oneshot;

use super::local_client::{LocalClient, client_error, operations};
use crate::{
    errors::{self, EtcdError},
    messages::{
        Compare, KeyValue, LeaseGrantRequest, LeaseGrantResponse, PutRequest, RangeRequest, RangeResponse,
        ResponseHeader, TxnRequest, TxnResponse, WatchCreateRequest,
        compare::{CompareResult, CompareTarget, TargetUnion},
        range_request::{SortOrder, SortTarget},
        request_op::Request,
        response_op::Response,
        watch_create_request::FilterType,
    },
    operations::{kv, lease},
};

/// Time to live of the lease that a client without a lease gets, in seconds.
const LEASE_TTL_S: i64 = 60;
/// Text of the error if the client's key was deleted while the client waited.
const SESSION_EXPIRED: &str = "mutex: session is expired";

/// The place of a client in a queue.
pub(crate) struct Place {
    /// Key of the client.
    pub(crate) key: Bytes,
    /// Revision at which the key was created.
    pub(crate) create_revision: i64,
    /// Lease to which the key is attached.
    pub(crate) lease: i64,
    /// Revision at which the client was the first in the queue.
    pub(crate) revision: i64,
    /// True if the client was the first before its request.
    was_first: bool,
}

/// Enters a queue, and waits until the client is the first. `value` is the value of the client's key. If the client
/// disconnects before that, or if the request fails, the key is deleted.
pub(crate) async fn enter(
    client: LocalClient,
    name: Bytes,
    lease: i64,
    value: Bytes,
) -> Result<Place, EtcdError> {
    let (mut answer, place) = oneshot::channel();
    // This task continues if the client disconnects. Otherwise, the key could be created after it was deleted.
    runtime::task::spawn_for_client(async move {
        let (mut place, is_first) = match create_key(&client, &name, lease, value).await {
            Ok(created) => created,
            Err(error) => {
                let _ = answer.send(Err(error));
                return;
            }
        };
        let waited = if is_first {
            Ok(())
        } else {
            runtime::select! {
                waited = wait_for_turn(&client, &name, &mut place) => waited,
                () = answer.closed() => Err(errors::STOPPED),
            }
        };
        // If a deletion fails, the key exists until its lease ends.
        if let Err(error) = waited {
            let _ = client.delete(place.key, place.create_revision).await;
            let _ = answer.send(Err(error));
        } else if let Err(Ok(place)) = answer.send(Ok(place))
            && !place.was_first
        {
            let _ = client.delete(place.key, place.create_revision).await;
        }
    });
    place.await.unwrap_or(Err(errors::STOPPED))
}

/// Creates the client's key. If an earlier request has done so, only sets the value. Also returns whether the client is
/// the first in the queue.
async fn create_key(
    client: &LocalClient,
    name: &[u8],
    mut lease: i64,
    value: Bytes,
) -> Result<(Place, bool), EtcdError> {
    if lease == 0 {
        let request = LeaseGrantRequest { ttl: LEASE_TTL_S, id: 0 };
        lease = client.call::<LeaseGrantResponse>(lease::lease_grant, &request).await?.id;
    }
    let key = Bytes::from([name, format!("/{lease:x}").as_bytes()].concat());
    let create = PutRequest { key: key.clone(), value: value.clone(), lease, ..PutRequest::default() };
    let change = PutRequest { lease: 0, ignore_lease: true, ..create.clone() };
    let has_value = Compare {
        result: CompareResult::Equal as i32,
        target: CompareTarget::Value as i32,
        key: key.clone(),
        target_union: Some(TargetUnion::Value(value)),
        range_end: Bytes::new(),
    };
    let change_value = TxnRequest {
        compare: vec![has_value],
        success: Vec::new(),
        failure: operations(vec![Request::RequestPut(change)]),
    };
    let then_read = |request| {
        let own = RangeRequest { key: key.clone(), ..RangeRequest::default() };
        vec![request, Request::RequestRange(own), Request::RequestRange(first_of(name))]
    };
    let (success, failure) =
        (then_read(Request::RequestPut(create)), then_read(Request::RequestTxn(change_value)));
    let response = client.txn(&key, 0, success, failure).await?;
    let own = found_by(&response, 1).ok_or_else(|| client_error(SESSION_EXPIRED))?;
    let is_first = found_by(&response, 2).is_some_and(|first| first.key == own.key);
    let place = Place {
        key,
        create_revision: own.create_revision,
        lease,
        revision: revision_of(response.header.as_ref()),
        was_first: is_first && !response.succeeded,
    };
    Ok((place, is_first))
}

/// Returns the key that an operation of a transaction has found.
fn found_by(response: &TxnResponse, operation: usize) -> Option<&KeyValue> {
    match response.responses.get(operation)?.response.as_ref()? {
        Response::ResponseRange(range) => range.kvs.first(),
        _ => None,
    }
}

/// Waits until no older key is in the queue. Each client waits only for the one before it, so that a deletion wakes one
/// client.
async fn wait_for_turn(client: &LocalClient, name: &[u8], place: &mut Place) -> Result<(), EtcdError> {
    let own_and_previous = RangeRequest {
        limit: 2,
        sort_order: SortOrder::Descend as i32,
        max_create_revision: place.create_revision,
        ..first_of(name)
    };
    loop {
        let found: RangeResponse = client.call(kv::range, &own_and_previous).await?;
        let revision = revision_of(found.header.as_ref());
        match &found.kvs[..] {
            [own] if own.key == place.key => {
                place.revision = revision;
                return Ok(());
            }
            [own, previous] if own.key == place.key => {
                let deletion = WatchCreateRequest {
                    key: previous.key.clone(),
                    start_revision: revision + 1,
                    filters: vec![FilterType::Noput as i32],
                    ..WatchCreateRequest::default()
                };
                client.watch(deletion).next().await?;
            }
            _ => return Err(client_error(SESSION_EXPIRED)),
        }
    }
}

/// Returns a request for the oldest key of a queue.
pub(crate) fn first_of(name: &[u8]) -> RangeRequest {
    RangeRequest {
        key: [name, b"/"].concat().into(),
        // In ASCII, `0` follows `/`, so this is the end of all keys with the prefix.
        range_end: [name, b"0"].concat().into(),
        limit: 1,
        sort_order: SortOrder::Ascend as i32,
        sort_target: SortTarget::Create as i32,
        ..RangeRequest::default()
    }
}

pub(crate) fn revision_of(header: Option<&ResponseHeader>) -> i64 {
    header.map_or(0, |header| header.revision)
}
