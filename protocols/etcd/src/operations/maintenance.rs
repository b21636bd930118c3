//! Executes the operations of the service `Maintenance`.

mod downgrade;
pub(crate) mod snapshot;

use std::sync::Arc;

use api::completion;
use bytes::Bytes;
use core_types::ErrorKind;
use protocol_common::BoxFuture;

use super::decode;
use crate::{
    GROUP,
    entry::Command,
    errors::{self, EtcdError},
    messages::{
        AlarmMember, AlarmRequest, AlarmResponse, AlarmType, DowngradeInfo, HashKvRequest, HashKvResponse,
        HashResponse, MoveLeaderRequest, StatusResponse, alarm_request::AlarmAction,
    },
    service::{Caller, EtcdService, member_id},
};

pub(crate) use downgrade::downgrade;
pub(crate) use snapshot::snapshot;

/// Release of etcd whose protocol the server speaks. Clients use new features only if the release has them.
pub(crate) const VERSION: &str = "3.7.3";
/// Version of the cluster and of the storage that belongs to [`VERSION`].
pub(crate) const CLUSTER_VERSION: &str = "3.7.0";
/// [`CLUSTER_VERSION`] without the patch version.
pub(crate) const CLUSTER_MINOR_VERSION: &str = "3.7";

/// Lists, activates or deactivates alarms. While there is an alarm, the server rejects some requests.
pub(crate) fn alarm(
    service: Arc<EtcdService>,
    caller: Caller,
    request: Bytes,
) -> BoxFuture<Result<Bytes, EtcdError>> {
    Box::pin(async move {
        let request: AlarmRequest = decode(request)?;
        if request.action() == AlarmAction::Get {
            service.barrier(&caller).await?;
            let mut alarms = service.keys.alarms();
            alarms.retain(|alarm| request.alarm() == AlarmType::None || alarm.alarm == request.alarm);
            let revision = service.keys.revisions().current;
            return Ok(service.answer(revision, &AlarmResponse { header: None, alarms }));
        }
        service.check_admin(&caller)?;
        let (revision, response) = service.propose(&caller, Command::Alarm(request)).await?;
        Ok(service.respond(revision, &response))
    })
}

pub(crate) fn alarm_name(alarm: &AlarmMember) -> &'static str {
    match alarm.alarm() {
        AlarmType::Nospace => "NOSPACE",
        AlarmType::Corrupt => "CORRUPT",
        AlarmType::None => "UNKNOWN",
    }
}

/// Returns the status of this node.
pub(crate) fn status(service: Arc<EtcdService>, _: Caller, _: Bytes) -> BoxFuture<Result<Bytes, EtcdError>> {
    Box::pin(async move {
        let status = service.group.status();
        let cluster = service.store.catalog.cluster();
        let no_leader = status.leader.is_none().then(|| errors::NO_LEADER.message.into_owned());
        let alarms = service.keys.alarms();
        let alarms = alarms.iter().map(|alarm| {
            let AlarmMember { member_id, .. } = alarm;
            format!("memberID:{member_id} alarm:{}", alarm_name(alarm))
        });
        // `etcdctl endpoint status` divides by the size.
        let bytes = (service.keys.stats().bytes as i64).max(1);
        let response = StatusResponse {
            header: None,
            version: VERSION.to_owned(),
            db_size: bytes,
            leader: status.leader.map_or(0, |leader| member_id(&cluster, leader)),
            raft_index: status.committed_index,
            raft_term: status.term,
            raft_applied_index: status.applied_index,
            errors: no_leader.into_iter().chain(alarms).collect(),
            db_size_in_use: bytes,
            is_learner: false,
            storage_version: CLUSTER_VERSION.to_owned(),
            db_size_quota: 0,
            downgrade_info: Some(DowngradeInfo::default()),
        };
        Ok(service.answer(service.keys.revisions().current, &response))
    })
}

/// Succeeds without doing anything, because the store frees space by itself.
pub(crate) fn defragment(
    service: Arc<EtcdService>,
    caller: Caller,
    _: Bytes,
) -> BoxFuture<Result<Bytes, EtcdError>> {
    Box::pin(async move {
        service.check_admin(&caller)?;
        // In etcd, too, this response has no header.
        Ok(Bytes::new())
    })
}

/// Returns the hash of all keys and their history.
pub(crate) fn hash(
    service: Arc<EtcdService>,
    caller: Caller,
    _: Bytes,
) -> BoxFuture<Result<Bytes, EtcdError>> {
    Box::pin(async move {
        service.check_admin(&caller)?;
        let (hash, _, revision) = service.keys.hash_at(0).await?;
        Ok(service.answer(revision, &HashResponse { header: None, hash }))
    })
}

/// Returns the hash of all keys and their history up to a revision. Nodes with the same keys have the same hash.
pub(crate) fn hash_kv(
    service: Arc<EtcdService>,
    caller: Caller,
    request: Bytes,
) -> BoxFuture<Result<Bytes, EtcdError>> {
    Box::pin(async move {
        let request: HashKvRequest = decode(request)?;
        service.check_admin(&caller)?;
        let (hash, compact_revision, hash_revision) = service.keys.hash_at(request.revision).await?;
        let response = HashKvResponse { header: None, hash, compact_revision, hash_revision };
        Ok(service.answer(service.keys.revisions().current, &response))
    })
}

/// Makes another node the leader of the keys. As in etcd, only the current leader accepts the request.
pub(crate) fn move_leader(
    service: Arc<EtcdService>,
    caller: Caller,
    request: Bytes,
) -> BoxFuture<Result<Bytes, EtcdError>> {
    Box::pin(async move {
        let MoveLeaderRequest { target_id } = decode(request)?;
        let permit = service.authorize_cluster_change(&caller)?;
        if !service.is_leader() {
            return Err(errors::NOT_LEADER);
        }
        let cluster = service.store.catalog.cluster();
        let target = cluster.members().find(|node| member_id(&cluster, node.id) == target_id);
        let target = target.ok_or(errors::BAD_LEADER_TRANSFEREE)?.id;
        let (completion, moved) = completion();
        service.store.state_machines.transfer_leadership(permit, GROUP, target, completion);
        match moved.await {
            Ok(()) => Ok(Bytes::new()),
            Err(error) if error.kind == ErrorKind::Invalid => Err(errors::BAD_LEADER_TRANSFEREE),
            Err(error) => Err(error.into()),
        }
    })
}
