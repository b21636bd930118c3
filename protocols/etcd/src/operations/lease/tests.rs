//! Tests the operations on leases with a simulated clock.
#![allow(clippy::unwrap_used)]

use api::{AccessChange, KeyInterval};
use core_types::Error;
use prost::Message;

use super::*;
use crate::{
    Settings,
    lease_expiry::run_lease_expiry,
    messages::{
        LeaseGrantResponse, LeaseRevokeResponse, PutRequest, PutResponse, RangeRequest, RangeResponse,
    },
    operations::kv,
    testing::{block_on, call, call_as, caller, change_access, log_in_ann, test_service, test_service_with},
};

async fn grant(service: &Arc<EtcdService>, id: i64, ttl: i64) -> Result<LeaseGrantResponse, EtcdError> {
    call(service, lease_grant, &LeaseGrantRequest { ttl, id }).await
}

/// Sets the key `a`, and attaches it to a lease.
async fn attach_key(service: &Arc<EtcdService>, lease: i64) {
    let request = PutRequest { key: "a".into(), lease, ..PutRequest::default() };
    call::<PutResponse>(service, kv::put, &request).await.unwrap();
}

async fn count_keys(service: &Arc<EtcdService>) -> i64 {
    let request = RangeRequest { key: "a".into(), ..RangeRequest::default() };
    call::<RangeResponse>(service, kv::range, &request).await.unwrap().count
}

/// Returns the remaining time, the granted time, and the number of keys.
async fn time_to_live(service: &Arc<EtcdService>, id: i64) -> (i64, i64, usize) {
    let request = LeaseTimeToLiveRequest { id, keys: true };
    let response: LeaseTimeToLiveResponse = call(service, lease_time_to_live, &request).await.unwrap();
    (response.ttl, response.granted_ttl, response.keys.len())
}

/// Renews leases on one stream, and returns the times to live in the responses.
async fn keep_alive<const N: usize>(service: &Arc<EtcdService>, ids: [i64; N]) -> Vec<i64> {
    let requests = ids.map(|id| Bytes::from(LeaseKeepAliveRequest { id }.encode_to_vec()));
    let (responses, mut received) = Responses::channel(N);
    lease_keep_alive(service.clone(), caller(), Requests::of(requests.to_vec()), responses).await.unwrap();
    let mut ttls = Vec::new();
    while let Some(response) = received.recv().await {
        ttls.push(LeaseKeepAliveResponse::decode(response).unwrap().ttl);
    }
    ttls
}

#[test]
fn a_lease_lives_as_long_as_it_is_renewed() {
    let (service, test) = test_service();
    block_on(async {
        let short = grant(&service, 0, 1).await.unwrap();
        assert!(short.id > 0);
        assert_eq!(short.ttl, 2, "the shortest time to live");
        assert_eq!(grant(&service, 7, 60).await.unwrap().id, 7);
        assert_eq!(grant(&service, 7, 60).await, Err(errors::LEASE_EXIST));
        assert_eq!(grant(&service, 8, 9_000_000_001).await, Err(errors::LEASE_TTL_TOO_LARGE));
        attach_key(&service, 7).await;
        test.clock.advance(Duration::from_millis(1500));
        assert_eq!(time_to_live(&service, 7).await, (58, 60, 1));
        assert_eq!(keep_alive(&service, [7, 8]).await, [60, 0], "there is no lease 8");
        assert_eq!(time_to_live(&service, 7).await, (60, 60, 1));
        assert_eq!(time_to_live(&service, 8).await, (-1, 0, 0));
        let leases: LeaseLeasesResponse = call(&service, lease_leases, &LeaseLeasesRequest {}).await.unwrap();
        assert_eq!(leases.leases, [short.id, 7].map(|id| LeaseStatus { id }), "ordered by expiry");

        let request = LeaseRevokeRequest { id: 7 };
        call::<LeaseRevokeResponse>(&service, lease_revoke, &request).await.unwrap();
        assert_eq!(count_keys(&service).await, 0);
        let again = call::<LeaseRevokeResponse>(&service, lease_revoke, &request).await;
        assert_eq!(again, Err(errors::LEASE_NOT_FOUND));
    });
}

#[test]
fn an_expired_lease_is_revoked_with_its_keys_and_cannot_be_renewed() {
    let (service, test) = test_service();
    block_on(async {
        grant(&service, 7, 2).await.unwrap();
        attach_key(&service, 7).await;
        runtime::task::spawn(run_lease_expiry(service.clone()));
        assert_eq!(count_keys(&service).await, 1);
        test.clock.advance(Duration::from_secs(2));
        // The renewal waits until the lease is revoked.
        assert_eq!(keep_alive(&service, [7]).await, [0]);
        assert_eq!(count_keys(&service).await, 0);
    });
}

#[test]
fn a_renewal_waits_for_a_leader() {
    let (service, test) = test_service();
    block_on(async {
        grant(&service, 7, 60).await.unwrap();
        test.store.fail_with(Some(Error::busy("the group has no leader")));
        let renewing_service = service.clone();
        let renewal = runtime::task::spawn(async move { keep_alive(&renewing_service, [7]).await });
        runtime::time::sleep(Duration::from_millis(20)).await;
        test.store.fail_with(None);
        assert_eq!(renewal.await.unwrap(), [60]);
    });
}

#[test]
fn a_stream_without_a_login_renews_no_lease_after_auth_was_enabled() {
    let (service, _test) = test_service();
    block_on(async {
        grant(&service, 7, 60).await.unwrap();
        let ((sender, requests), (responses, mut received)) = (Requests::channel(1), Responses::channel(1));
        let stream = lease_keep_alive(service.clone(), caller(), requests, responses);
        let stream = runtime::task::spawn(stream);
        let renewal = Bytes::from(LeaseKeepAliveRequest { id: 7 }.encode_to_vec());
        sender.send(renewal.clone()).await.unwrap();
        assert!(received.recv().await.is_some());
        let (protocol, is_required) = ("etcd".to_owned(), true);
        change_access(&service, AccessChange::RequireLogin { protocol, is_required }).await;
        sender.send(renewal).await.unwrap();
        assert_eq!(stream.await.unwrap(), Err(errors::USER_EMPTY));
    });
}

#[test]
fn users_list_leases_after_one_barrier_and_only_if_they_may_read_all_keys() {
    let (service, test) = test_service_with(Settings::default(), true, Arc::default());
    block_on(async {
        let ann = log_in_ann(&service, Permission::Read, KeyInterval::single(b"a")).await;
        let grant = |id| Command::LeaseGrant(LeaseGrantRequest { ttl: 60, id });
        let put = |key: &'static str, lease| {
            Command::Put(PutRequest { key: key.into(), lease, ..PutRequest::default() })
        };
        for command in [grant(1), grant(2), put("a", 1)] {
            service.propose_as_leader(command).await.unwrap();
        }
        let list = async || {
            let request = LeaseLeasesRequest {};
            let response = call_as::<LeaseLeasesResponse>(&service, ann.clone(), lease_leases, &request);
            response.await.map(|response| response.leases.len())
        };
        let barriers = test.store.barriers();
        assert_eq!(list().await, Ok(2));
        assert_eq!(test.store.barriers(), barriers + 1);
        service.propose_as_leader(put("b", 2)).await.unwrap();
        assert_eq!(list().await, Err(errors::PERMISSION_DENIED));
    });
}
