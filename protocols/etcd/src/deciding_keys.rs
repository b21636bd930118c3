//! Lets transactions of SQL read the keys, and decides these transactions (ADR 57).

use api::{
    DecidingGroup, DecidingKeys, KeyInterval, KeyVersion, KeyWrite, KeysCondition, Permission, Principal,
    Proposal, ReadError, ReadTier, ResourceName, future_of,
};
use async_trait::async_trait;
use bytes::Bytes;
use core_types::{Error, ErrorKind};
use prost::Message;
use protocol_common::grpc::Code;

use crate::{
    entry::{Command, Condition, Decide, DecisionRequest, Entry, Outcome},
    errors::{self, EtcdError},
    key_store::is_storable,
    messages::{KeyValue, PutRequest},
    service::EtcdService,
};

#[async_trait]
impl DecidingGroup for EtcdService {
    async fn decide(&self, timestamp: u64, oldest_pending: u64, request: Bytes) -> Result<bool, Error> {
        let decide = Decide { timestamp, oldest_pending, request: DecisionRequest::decode(request).ok() };
        let entry = Bytes::from(Entry::from(Command::Decide(decide)).encode_to_vec());
        // The transaction holds locks until it is decided, so a full disk must not stop the entry.
        let proposal = Proposal { frees_memory: true, ..entry.into() };
        let result = future_of(|completion| self.group.propose(&Principal::Node, proposal, completion));
        let outcome = Outcome::decode(self.proposals.count(result).await?)?;
        Ok(outcome.response.map_err(store_error)?[..] == [1])
    }
}

#[async_trait]
impl DecidingKeys for EtcdService {
    async fn barrier(&self) -> Result<(), Error> {
        future_of(|completion| self.group.barrier(&Principal::Node, completion)).await
    }

    fn revision(&self) -> i64 {
        self.keys.revisions().current
    }

    fn authorize(
        &self,
        principal: &Principal,
        permission: Permission,
        keys: KeyInterval,
    ) -> Result<(), Error> {
        self.store.authorizer.check(principal, permission, &ResourceName::Keys(keys))
    }

    fn authorize_lease(&self, principal: &Principal, lease: i64, tier: ReadTier) -> Result<(), ReadError> {
        if !self.keys.has_lease(lease) {
            return Err(ReadError::Failed(Error::new(ErrorKind::NotFound, errors::LEASE_NOT_FOUND.message)));
        } else if self.store.authorizer.is_superuser(principal) {
            return Ok(());
        }
        let may_write = |key: &Bytes| self.authorize(principal, Permission::Write, KeyInterval::single(key));
        self.keys.lease_keys_in(lease, tier)?.iter().try_for_each(may_write).map_err(ReadError::Failed)
    }

    fn visit(
        &self,
        keys: &KeyInterval,
        revision: i64,
        tier: ReadTier,
        visit: &mut dyn FnMut(KeyVersion) -> bool,
    ) -> Result<(), ReadError> {
        self.keys.visit((&keys.start, range_end(keys)), revision, tier, |found| {
            let KeyValue { key, value, lease, create_revision, mod_revision, version } = found;
            visit(KeyVersion { key, value, lease, create_revision, mod_revision, version })
        })
    }

    async fn request(&self, conditions: Vec<KeysCondition>, writes: Vec<KeyWrite>) -> Result<Bytes, Error> {
        if writes.len() > self.settings.max_txn_ops {
            return Err(store_error(errors::TOO_MANY_OPS));
        }
        let request = decision_request(conditions, writes);
        if request.encoded_len() > self.settings.max_request_bytes
            || !request.puts.iter().all(|put| is_storable(&put.key, &put.value))
        {
            return Err(store_error(errors::REQUEST_TOO_LARGE));
        }
        let encoded = request.encode_to_vec().into();
        let command = Command::Decide(Decide { request: Some(request), ..Decide::default() });
        self.keys.check_allowed(&command).map_err(store_error)?;
        self.keys.load(&command, self.settings.max_change_bytes).await.map_err(store_error)?;
        Ok(encoded)
    }
}

/// Returns the `range_end` with which a request names `keys`.
fn range_end(keys: &KeyInterval) -> &[u8] {
    match &keys.end {
        None => &[0],
        Some(end) if end.strip_prefix(&keys.start[..]) == Some(&[0]) => &[],
        Some(end) => end,
    }
}

fn decision_request(conditions: Vec<KeysCondition>, writes: Vec<KeyWrite>) -> DecisionRequest {
    let mut request = DecisionRequest::default();
    for KeysCondition { keys, revision, count } in conditions {
        let range_end = Bytes::copy_from_slice(range_end(&keys));
        request.conditions.push(Condition { key: keys.start.into(), range_end, revision, count });
    }
    for KeyWrite { key, value, lease } in writes {
        match value {
            Some(value) => request.puts.push(PutRequest { key, value, lease, ..PutRequest::default() }),
            None => request.deleted.push(key),
        }
    }
    request
}

fn store_error(error: EtcdError) -> Error {
    if error.code == Code::Unavailable { Error::busy(error.message) } else { Error::invalid(error.message) }
}
