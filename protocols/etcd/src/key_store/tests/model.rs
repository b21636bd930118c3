//! A plain model of etcd's keys, which keeps a map for every revision.

use std::{
    cmp::Reverse,
    collections::{BTreeMap, BTreeSet},
};

use bytes::Bytes;
use prost::Message;

use crate::{
    entry::Command,
    errors::{COMPACTED, EtcdError, FUTURE_REV, KEY_NOT_FOUND, LEASE_EXIST, LEASE_NOT_FOUND},
    key_store::RevisionEvents,
    messages::{
        Compare, DeleteRangeRequest, DeleteRangeResponse, Event, KeyValue, LeaseGrantResponse, PutRequest,
        PutResponse, RangeRequest, RangeResponse, RequestOp, ResponseHeader, ResponseOp, TxnRequest,
        TxnResponse,
        compare::{CompareResult, TargetUnion},
        event::EventType,
        range_request::{SortOrder, SortTarget},
        request_op::Request,
        response_op::Response,
    },
};

type Keys = BTreeMap<Bytes, KeyValue>;

/// The model; see the [module](self).
pub(super) struct Model {
    /// The keys at each revision. The last one is the current revision.
    pub(super) revisions: Vec<Keys>,
    events: Vec<RevisionEvents>,
    pub(super) compacted: i64,
    pub(super) leases: BTreeSet<i64>,
    has_changed: bool,
}

pub(super) fn contains((from, end): (&Bytes, &Bytes), key: &Bytes) -> bool {
    match &end[..] {
        [] => key == from,
        [0] => key >= from,
        _ => key >= from && key < end,
    }
}

fn find<'a>(keys: &'a Keys, from: &'a Bytes, end: &'a Bytes) -> impl Iterator<Item = &'a KeyValue> {
    keys.values().filter(move |version| contains((from, end), &version.key))
}

impl Model {
    pub(super) fn new() -> Model {
        let (events, leases) = (Vec::new(), BTreeSet::new());
        Model { revisions: vec![Keys::new(); 2], events, compacted: -1, leases, has_changed: false }
    }

    pub(super) fn current(&self) -> i64 {
        self.revisions.len() as i64 - 1
    }

    pub(super) fn keys(&self) -> &Keys {
        &self.revisions[self.revisions.len() - 1]
    }

    /// Executes a command, and returns the encoded response.
    pub(super) fn apply(&mut self, command: &Command) -> Result<Vec<u8>, EtcdError> {
        self.has_changed = false;
        match command {
            Command::Put(request) => {
                self.check_put(request)?;
                Ok(self.put(request).encode_to_vec())
            }
            Command::DeleteRange(request) => Ok(self.delete(request).encode_to_vec()),
            Command::Txn(request) => {
                let before = self.keys().clone();
                self.check(request, &before)?;
                Ok(self.txn(request, &before).encode_to_vec())
            }
            Command::Compact(request) if request.revision <= self.compacted => Err(COMPACTED),
            Command::Compact(request) if request.revision > self.current() => Err(FUTURE_REV),
            Command::Compact(request) => {
                self.compacted = request.revision;
                Ok(Vec::new())
            }
            Command::LeaseGrant(request) if !self.leases.insert(request.id) => Err(LEASE_EXIST),
            Command::LeaseGrant(request) => {
                let (id, ttl) = (request.id, request.ttl);
                Ok(LeaseGrantResponse { id, ttl, ..LeaseGrantResponse::default() }.encode_to_vec())
            }
            Command::LeaseRevoke(request) if !self.leases.remove(&request.id) => Err(LEASE_NOT_FOUND),
            Command::LeaseRevoke(request) => {
                for key in self.attached(request.id) {
                    self.change(&key, None);
                }
                Ok(Vec::new())
            }
            Command::Alarm(_)
            | Command::RemoveObsolete(_)
            | Command::Restore(_)
            | Command::JumpAhead(_)
            | Command::Decide(_) => Ok(Vec::new()),
        }
    }

    /// Returns the events from a revision on. Those of the compacted revision have no previous versions.
    pub(super) fn events_since(&self, from: i64) -> Vec<RevisionEvents> {
        let mut later: Vec<_> =
            self.events.iter().filter(|events| events.revision >= from).cloned().collect();
        let compacted = later.iter_mut().filter(|events| events.revision == self.compacted);
        compacted.flat_map(|events| &mut events.events).for_each(|event| event.prev_kv = None);
        later
    }

    pub(super) fn attached(&self, lease: i64) -> Vec<Bytes> {
        let attached = self.keys().values().filter(|version| version.lease == lease);
        attached.map(|version| version.key.clone()).collect()
    }

    /// Sets value and lease of a key, or deletes it.
    fn change(&mut self, key: &Bytes, new: Option<(&Bytes, i64)>) -> Option<KeyValue> {
        if !self.has_changed {
            self.has_changed = true;
            self.revisions.push(self.keys().clone());
            self.events.push(RevisionEvents { revision: self.current(), events: Vec::new() });
        }
        let mod_revision = self.current();
        let keys = self.revisions.last_mut().unwrap();
        let prev_kv = keys.remove(key);
        let mut kv = KeyValue { key: key.clone(), mod_revision, ..KeyValue::default() };
        if let Some((value, lease)) = new {
            (kv.value, kv.lease) = (value.clone(), lease);
            kv.create_revision = prev_kv.as_ref().map_or(mod_revision, |prev_kv| prev_kv.create_revision);
            kv.version = prev_kv.as_ref().map_or(1, |prev_kv| prev_kv.version + 1);
            keys.insert(key.clone(), kv.clone());
        }
        let event_type = if new.is_some() { EventType::Put } else { EventType::Delete };
        let event = Event { r#type: event_type as i32, kv: Some(kv), prev_kv: prev_kv.clone() };
        self.events.last_mut().unwrap().events.push(event);
        prev_kv
    }

    fn check_put(&self, request: &PutRequest) -> Result<(), EtcdError> {
        if request.lease != 0 && !self.leases.contains(&request.lease) {
            return Err(LEASE_NOT_FOUND);
        }
        let needs_key = request.ignore_value || request.ignore_lease;
        if needs_key && !self.keys().contains_key(&request.key) { Err(KEY_NOT_FOUND) } else { Ok(()) }
    }

    fn put(&mut self, request: &PutRequest) -> PutResponse {
        let old = self.keys().get(&request.key).cloned().unwrap_or_default();
        let value = if request.ignore_value { &old.value } else { &request.value };
        let lease = if request.ignore_lease { old.lease } else { request.lease };
        let prev_kv = self.change(&request.key, Some((value, lease)));
        PutResponse { header: None, prev_kv: prev_kv.filter(|_| request.prev_kv) }
    }

    fn delete(&mut self, request: &DeleteRangeRequest) -> DeleteRangeResponse {
        let found: Vec<KeyValue> = find(self.keys(), &request.key, &request.range_end).cloned().collect();
        for version in &found {
            self.change(&version.key, None);
        }
        let deleted = found.len() as i64;
        DeleteRangeResponse { header: None, deleted, prev_kvs: if request.prev_kv { found } else { vec![] } }
    }

    /// Checks the operations that `txn` will execute. `before` are the keys before the transaction.
    pub(super) fn check(&self, request: &TxnRequest, before: &Keys) -> Result<(), EtcdError> {
        for operation in choose(request, before).1 {
            match operation.request.as_ref().unwrap() {
                Request::RequestRange(range) => self.check_revision(range.revision).map(drop)?,
                Request::RequestPut(put) => self.check_put(put)?,
                Request::RequestDeleteRange(_) => {}
                Request::RequestTxn(nested) => self.check(nested, before)?,
            }
        }
        Ok(())
    }

    pub(super) fn txn(&mut self, request: &TxnRequest, before: &Keys) -> TxnResponse {
        let (succeeded, operations) = choose(request, before);
        let mut responses = Vec::new();
        for operation in operations {
            let mut response = match operation.request.as_ref().unwrap() {
                Request::RequestRange(range) => Response::ResponseRange(self.range(range).unwrap()),
                Request::RequestPut(put) => Response::ResponsePut(self.put(put)),
                Request::RequestDeleteRange(delete) => Response::ResponseDeleteRange(self.delete(delete)),
                Request::RequestTxn(nested) => Response::ResponseTxn(self.txn(nested, before)),
            };
            let header = Some(ResponseHeader { revision: self.current(), ..ResponseHeader::default() });
            match &mut response {
                Response::ResponseRange(response) => response.header = header,
                Response::ResponsePut(response) => response.header = header,
                Response::ResponseDeleteRange(response) => response.header = header,
                Response::ResponseTxn(response) => response.header = Some(ResponseHeader::default()),
            }
            responses.push(ResponseOp { response: Some(response) });
        }
        TxnResponse { header: None, succeeded, responses }
    }

    pub(super) fn check_revision(&self, revision: i64) -> Result<i64, EtcdError> {
        match revision {
            ..=0 => Ok(self.current()),
            _ if revision > self.current() => Err(FUTURE_REV),
            _ if revision < self.compacted => Err(COMPACTED),
            _ => Ok(revision),
        }
    }

    /// Follows the steps of etcd's `executeRange`.
    pub(super) fn range(&self, request: &RangeRequest) -> Result<RangeResponse, EtcdError> {
        let keys = &self.revisions[self.check_revision(request.revision)? as usize];
        let mut kvs: Vec<KeyValue> = find(keys, &request.key, &request.range_end).cloned().collect();
        let count = kvs.len() as i64;
        if request.count_only {
            return Ok(RangeResponse { count, ..RangeResponse::default() });
        }
        let (order, target) = (request.sort_order(), request.sort_target());
        let filter = [
            request.min_mod_revision,
            request.max_mod_revision,
            request.min_create_revision,
            request.max_create_revision,
        ];
        let limit = request.limit as usize;
        let has_default_order =
            order == SortOrder::None || (order == SortOrder::Ascend && target == SortTarget::Key);
        if limit > 0 && has_default_order && filter == [0; 4] {
            kvs.truncate(limit + 1);
        }
        let is_at_most = |revision: i64, max: i64| max == 0 || revision <= max;
        kvs.retain(|version| {
            version.mod_revision >= filter[0]
                && is_at_most(version.mod_revision, filter[1])
                && version.create_revision >= filter[2]
                && is_at_most(version.create_revision, filter[3])
        });
        let sorted_by = |version: &KeyValue| match target {
            SortTarget::Key => version.key.to_vec(),
            SortTarget::Version => version.version.to_be_bytes().to_vec(),
            SortTarget::Create => version.create_revision.to_be_bytes().to_vec(),
            SortTarget::Mod => version.mod_revision.to_be_bytes().to_vec(),
            SortTarget::Value => version.value.to_vec(),
        };
        match order {
            SortOrder::Descend => kvs.sort_by_key(|version| Reverse(sorted_by(version))),
            SortOrder::None | SortOrder::Ascend => kvs.sort_by_key(sorted_by),
        }
        let more = limit > 0 && kvs.len() > limit;
        if more {
            kvs.truncate(limit);
        }
        if request.keys_only {
            kvs.iter_mut().for_each(|version| version.value.clear());
        }
        Ok(RangeResponse { header: None, kvs, more, count })
    }
}

/// Returns whether all comparisons hold, and the operations to execute.
fn choose<'a>(request: &'a TxnRequest, before: &Keys) -> (bool, &'a [RequestOp]) {
    let succeeded = request.compare.iter().all(|compare| holds(compare, before));
    (succeeded, if succeeded { &request.success } else { &request.failure })
}

fn holds(compare: &Compare, keys: &Keys) -> bool {
    let operand = compare.target_union.as_ref().unwrap();
    let is_true = |version: &KeyValue| {
        let ordering = match operand {
            TargetUnion::Version(number) => version.version.cmp(number),
            TargetUnion::CreateRevision(number) => version.create_revision.cmp(number),
            TargetUnion::ModRevision(number) => version.mod_revision.cmp(number),
            TargetUnion::Value(value) => version.value.cmp(value),
            TargetUnion::Lease(number) => version.lease.cmp(number),
        };
        match compare.result() {
            CompareResult::Equal => ordering.is_eq(),
            CompareResult::Greater => ordering.is_gt(),
            CompareResult::Less => ordering.is_lt(),
            CompareResult::NotEqual => ordering.is_ne(),
        }
    };
    let mut found = find(keys, &compare.key, &compare.range_end).peekable();
    match found.peek() {
        Some(_) => found.all(is_true),
        None => !matches!(operand, TargetUnion::Value(_)) && is_true(&KeyValue::default()),
    }
}
