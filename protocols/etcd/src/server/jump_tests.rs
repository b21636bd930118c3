//! Tests the jump of the revision in a cluster that was restored or forked.
#![allow(clippy::unwrap_used)]

use std::{net::SocketAddr, sync::Arc, time::Duration};

use api::{Cluster, Principal, Restoration};
use core_types::Error;
use prost::Message;
use protocol_common::ProtocolServer;
use replicated_state::testing::RoleCatalog;
use runtime::time::{sleep, timeout};
use tokio::io::{AsyncReadExt, AsyncWriteExt};

use crate::{
    GROUP, Settings,
    entry::{Command, JumpAhead, RestoreStep, SnapshotPart},
    errors::COMPACTED,
    key_store::{MAX_REVISION, Revisions},
    messages::{
        AlarmRequest, AlarmType, LeaseGrantRequest, PutRequest, RangeRequest, alarm_request::AlarmAction,
    },
    restore::restore,
    service::EtcdService,
    testing::{TestControls, block_on, host_of, save_snapshot, test_service, test_service_with},
};

const BILLION: i64 = 1_000_000_000;

async fn execute(service: &EtcdService, command: Command) -> i64 {
    service.propose_as_leader(command).await.unwrap().0
}

fn put(value: &'static str) -> Command {
    Command::Put(PutRequest { key: "a".into(), value: value.into(), ..PutRequest::default() })
}

fn jump(restoration: u64, distance: u64) -> Command {
    Command::JumpAhead(JumpAhead { restoration, distance })
}

fn read_at(revision: i64) -> RangeRequest {
    RangeRequest { key: "a".into(), revision, ..RangeRequest::default() }
}

/// Returns a service of the same server, in a cluster that was restored from a point of 7 microseconds ago.
fn restored(service: &EtcdService, test: &TestControls) -> Arc<EtcdService> {
    let mut store = service.store.clone();
    let restoration = Some(Restoration { id: 9, point_us: test.clock.wall_micros() - 7 });
    store.catalog =
        Arc::new(RoleCatalog::new(Cluster { restoration, ..Cluster::clone(&store.catalog.cluster()) }));
    test.server.service(store, service.authenticator.clone(), service.shutdown.clone())
}

async fn ask_for_version(address: SocketAddr) {
    let mut stream = runtime::net::connect(address).await.unwrap();
    stream.write_all(b"GET /version HTTP/1.1\r\nHost: localhost\r\n\r\n").await.unwrap();
    assert_eq!(stream.read_u8().await.unwrap(), b'H');
}

#[test]
fn keys_remain_and_all_earlier_revisions_are_compacted() {
    let (service, test) = test_service();
    block_on(async {
        execute(&service, Command::LeaseGrant(LeaseGrantRequest { id: 7, ttl: 60 })).await;
        execute(&service, put("old")).await;
        execute(&service, put("new")).await;
        let keys = &service.keys;
        let (before, hash) = (keys.range(&read_at(0)).await.unwrap().1, keys.hash_at(0).await.unwrap().0);

        let now = execute(&service, jump(9, 1 << 50)).await;
        assert_eq!(now, 3 + (1 << 50));
        assert_eq!(keys.range(&read_at(0)).await, Ok((now, before.clone())));
        assert_eq!(keys.range(&read_at(now)).await, Ok((now, before)));
        for revision in [2, 3, 4, BILLION, now - 1] {
            assert_eq!(keys.range(&read_at(revision)).await, Err(COMPACTED));
            assert_eq!(keys.events(revision, 1).await, Err(COMPACTED));
        }
        assert_eq!(keys.hash_at(0).await, Ok((hash, now, now)));
        assert_eq!(service.hub.take_events(&Default::default()).revision, now, "new watches begin here");
        assert_eq!(keys.leases(), [7]);
        assert!(!save_snapshot(&service).await.is_empty());

        let records = test.state.records().len();
        execute(&service, Command::RemoveObsolete(keys.obsolete_keys(1000).await.unwrap().unwrap())).await;
        assert_eq!(test.state.records().len(), records - 3, "two changes and the old version");
        assert!(keys.obsolete_keys(1000).await.unwrap().is_none());
        assert_eq!(execute(&service, put("newer")).await, now + 1);
        assert_eq!(keys.events(now, 1000).await.unwrap().events.len(), 1);
    });
}

#[test]
fn the_store_jumps_once_for_each_restoration() {
    let (service, test) = test_service();
    block_on(async {
        assert_eq!(execute(&service, jump(0, 100)).await, 101);
        execute(&service, put("v")).await;
        let (restarted, _test) = test_service_with(Settings::default(), false, test.state.clone());
        execute(&restarted, jump(0, 200)).await;
        assert_eq!(restarted.keys.revisions(), Revisions { current: 102, compacted: 101 });
        assert_eq!(execute(&restarted, jump(1, 200)).await, 302);
        let highest = execute(&restarted, jump(2, u64::MAX)).await;
        assert!(highest > MAX_REVISION);
        assert_eq!(execute(&restarted, put("v")).await, highest + 1);
    });
}

#[test]
fn an_alarm_does_not_prevent_the_jump() {
    let (service, _test) = test_service();
    block_on(async {
        for alarm in [AlarmType::Nospace as i32, AlarmType::Corrupt as i32] {
            let action = AlarmAction::Activate as i32;
            execute(&service, Command::Alarm(AlarmRequest { action, member_id: 1, alarm })).await;
        }
        assert_eq!(execute(&service, jump(9, 100)).await, 101);
    });
}

#[test]
fn a_half_restored_snapshot_ends_after_the_jump() {
    let (service, _test) = test_service();
    let send = async |number, part: SnapshotPart| {
        let step = RestoreStep { restoration: 1, number, part: part.encode_to_vec().into() };
        restore(&service.store, &Principal::Node, GROUP, step).await.unwrap();
    };
    block_on(async {
        send(0, SnapshotPart { revision: 5 * BILLION, ..SnapshotPart::default() }).await;
        execute(&service, jump(9, BILLION as u64)).await;
        assert!(service.keys.is_restoring());
        send(1, SnapshotPart { is_last: true, ..SnapshotPart::default() }).await;
        assert!(service.keys.revisions().compacted > 6 * BILLION);
        assert!(service.keys.has_jumped(9));
    });
}

#[test]
fn clients_wait_for_the_jump_but_not_after_a_restart() {
    let (service, test) = test_service();
    block_on(async {
        test.store.fail_with(Some(Error::busy("no majority")));
        let address = test.listen(&restored(&service, &test)).await;
        assert!(timeout(Duration::from_millis(100), ask_for_version(address)).await.is_none());
        test.store.fail_with(None);
        ask_for_version(address).await;
        assert_eq!(service.keys.revisions().current, 1 + BILLION + 7);

        let (service, test) = test_service_with(Settings::default(), false, test.state.clone());
        test.store.set_leader(None);
        ask_for_version(test.listen(&restored(&service, &test)).await).await;
    });
}

#[test]
fn a_node_without_a_listener_jumps_and_leases_get_their_full_time() {
    let (service, test) = test_service();
    block_on(async {
        execute(&service, Command::LeaseGrant(LeaseGrantRequest { id: 7, ttl: 60 })).await;
        test.clock.advance(Duration::from_secs(3600));
        let host = host_of(&restored(&service, &test));
        runtime::task::spawn(Arc::new(test.server.clone()).run_background(host, service.shutdown.clone()));
        while !service.keys.has_jumped(9) {
            sleep(Duration::from_millis(5)).await;
        }
        sleep(Duration::from_millis(50)).await;
        assert_eq!(service.keys.leases(), [7]);
    });
}

#[test]
fn waiting_for_the_jump_ends_at_shutdown() {
    let (service, test) = test_service();
    block_on(async {
        test.store.hold();
        let (server, host) = (Arc::new(test.server.clone()), host_of(&restored(&service, &test)));
        let listener = runtime::net::listen("127.0.0.1:0".parse().unwrap()).await.unwrap();
        let serving = server.clone().serve(listener, host.clone(), service.shutdown.clone());
        let background = server.run_background(host, service.shutdown.clone());
        tokio::join!(serving, background, async {
            sleep(Duration::from_millis(10)).await;
            test.shutdown.trigger();
        });
        assert!(!service.keys.has_jumped(9));
    });
}
