//! Tests of the key store: random commands against a model, and properties that the model does not have.
#![allow(clippy::unwrap_used)]

mod model;

use std::{
    pin::pin,
    task::{Context, Poll, Waker},
};

use core_types::ErrorKind;
use proptest::{prelude::*, sample::select};
use runtime::Clock;

use self::model::{Model, contains};
use super::{
    records::{EarlierVersion, MAX_KEY_BYTES, decode, revision_of},
    *,
};
use crate::{
    Settings,
    entry::{Condition, Decide, DecisionRequest},
    errors::{COMPACTED, NO_SPACE, REQUEST_TOO_LARGE},
    messages::{
        AlarmRequest, AlarmType, CompactionRequest, Compare, DeleteRangeRequest, KeyValue, LeaseGrantRequest,
        LeaseRevokeRequest, PutRequest, RequestOp,
        alarm_request::AlarmAction,
        compare::{CompareTarget, TargetUnion},
        request_op::Request,
    },
    testing::{MemoryState, caller},
};

/// Returns the output of a future that does not have to wait.
fn ready<T>(future: impl Future<Output = T>) -> T {
    match pin!(future).poll(&mut Context::from_waker(Waker::noop())) {
        Poll::Ready(output) => output,
        Poll::Pending => panic!("the state store of the tests answers at once"),
    }
}

/// A key store whose state store is one batch behind, as late as the cluster may write the changes.
struct Replica {
    keys: KeyStore,
    state: Arc<MemoryState>,
    unwritten: StateChanges,
}

impl Replica {
    fn new(state: Arc<MemoryState>) -> Replica {
        let deadlines = LeaseDeadlines::new(Clock::simulated(0));
        let keys = KeyStore::new(Arc::new(WatchHub::new(&Settings::default())), Arc::new(deadlines));
        keys.restore(state.clone()).unwrap();
        Replica { keys, state, unwritten: StateChanges::new() }
    }

    /// Loads the keys of a command and applies it, as the node that proposes it does.
    fn apply(&self, command: &Command) -> Outcome {
        let _ = ready(self.keys.load(command, usize::MAX));
        let entry = Entry::from(command.clone()).encode_to_vec();
        Outcome::decode(self.keys.apply(&entry).unwrap()).unwrap()
    }

    fn put(&self, key: &[u8], value: &[u8]) -> Outcome {
        let (key, value) = (Bytes::copy_from_slice(key), Bytes::copy_from_slice(value));
        self.apply(&Command::Put(PutRequest { key, value, ..PutRequest::default() }))
    }

    fn compact(&self, revision: i64) -> Outcome {
        self.apply(&Command::Compact(CompactionRequest { revision, physical: false }))
    }

    fn finish_batch(&mut self) {
        self.state.write(&mut self.unwritten);
        self.keys.finish_batch(&mut self.unwritten);
    }

    fn restart(mut self) -> Replica {
        self.finish_batch();
        self.state.write(&mut self.unwritten);
        Replica::new(self.state)
    }

    /// Reads the history in pages.
    fn events(&self, mut from: i64, max_bytes: usize) -> Result<Vec<RevisionEvents>, EtcdError> {
        let mut events = Vec::new();
        loop {
            let page = ready(self.keys.events(from, max_bytes))?;
            events.extend(page.events.iter().map(|events| RevisionEvents::clone(events)));
            if page.next > page.current {
                return Ok(events);
            }
            from = page.next;
        }
    }
}

#[derive(Clone, Debug)]
enum Step {
    Apply(Command),
    Range(RangeRequest),
    ReadTxn(TxnRequest),
    Events { from: i64, max_bytes: usize },
    RemoveObsolete { max_bytes: usize },
    FinishBatch,
    Restart,
}

fn key() -> impl Strategy<Value = Bytes> {
    select(vec![&b"a"[..], b"a\0", b"a\0\xff", b"b", b"ba", b"\xff"]).prop_map(Bytes::from_static)
}

fn range_end() -> impl Strategy<Value = Bytes> {
    prop_oneof![2 => Just(Bytes::new()), 1 => Just(Bytes::from_static(b"\0")), 2 => key()]
}

fn revision() -> impl Strategy<Value = i64> {
    prop_oneof![3 => Just(0_i64), 2 => 1..20_i64]
}

fn range() -> impl Strategy<Value = RangeRequest> {
    let filter = || prop_oneof![9 => Just(0_i64), 1 => 1..15_i64];
    let filters = [filter(), filter(), filter(), filter()];
    let order = (0..3_i32, 0..5_i32);
    (key(), range_end(), 0..4_i64, revision(), order, any::<(bool, bool)>(), filters).prop_map(
        |(key, range_end, limit, revision, (sort_order, sort_target), (keys_only, count_only), filters)| {
            let [min_mod_revision, max_mod_revision, min_create_revision, max_create_revision] = filters;
            RangeRequest {
                key,
                range_end,
                limit,
                revision,
                sort_order,
                sort_target,
                serializable: false,
                keys_only,
                count_only,
                min_mod_revision,
                max_mod_revision,
                min_create_revision,
                max_create_revision,
            }
        },
    )
}

fn put() -> impl Strategy<Value = PutRequest> {
    let rarely = || prop::bool::weighted(0.1);
    (key(), select(vec!["", "x", "y"]), 0..3_i64, any::<bool>(), rarely(), rarely()).prop_map(
        |(key, value, lease, prev_kv, ignore_value, ignore_lease)| PutRequest {
            key,
            value: value.into(),
            lease,
            prev_kv,
            ignore_value,
            ignore_lease,
        },
    )
}

fn delete_range() -> impl Strategy<Value = DeleteRangeRequest> {
    (key(), range_end(), any::<bool>()).prop_map(|(key, range_end, prev_kv)| DeleteRangeRequest {
        key,
        range_end,
        prev_kv,
    })
}

fn compare() -> impl Strategy<Value = Compare> {
    let operand = prop_oneof![
        (0..3_i64).prop_map(|number| (CompareTarget::Version, TargetUnion::Version(number))),
        (0..15_i64).prop_map(|number| (CompareTarget::Create, TargetUnion::CreateRevision(number))),
        (0..15_i64).prop_map(|number| (CompareTarget::Mod, TargetUnion::ModRevision(number))),
        (0..3_i64).prop_map(|number| (CompareTarget::Lease, TargetUnion::Lease(number))),
        select(vec!["", "x"]).prop_map(|value| (CompareTarget::Value, TargetUnion::Value(value.into()))),
    ];
    (0..4_i32, key(), range_end(), operand).prop_map(|(result, key, range_end, (target, operand))| Compare {
        result,
        target: target as i32,
        key,
        range_end,
        target_union: Some(operand),
    })
}

/// Returns transactions with these operations.
fn txn_of(operation: impl Strategy<Value = Request> + Clone) -> impl Strategy<Value = TxnRequest> {
    let operation = operation.prop_map(|request| RequestOp { request: Some(request) });
    let operations = prop::collection::vec(operation, 0..4);
    (prop::collection::vec(compare(), 0..3), operations.clone(), operations)
        .prop_map(|(compare, success, failure)| TxnRequest { compare, success, failure })
}

fn txn() -> impl Strategy<Value = TxnRequest> {
    let simple = prop_oneof![
        range().prop_map(Request::RequestRange),
        put().prop_map(Request::RequestPut),
        delete_range().prop_map(Request::RequestDeleteRange),
    ]
    .boxed();
    txn_of(prop_oneof![4 => simple.clone(), 1 => txn_of(simple).prop_map(Request::RequestTxn)].boxed())
}

fn step() -> impl Strategy<Value = Step> {
    let lease = || 1..3_i64;
    let compact = |revision| Command::Compact(CompactionRequest { revision, physical: false });
    let command = prop_oneof![
        8 => put().prop_map(Command::Put),
        2 => delete_range().prop_map(Command::DeleteRange),
        6 => txn().prop_map(Command::Txn),
        1 => (0..20_i64).prop_map(compact),
        3 => lease().prop_map(|id| Command::LeaseGrant(LeaseGrantRequest { id, ttl: 60 })),
        1 => lease().prop_map(|id| Command::LeaseRevoke(LeaseRevokeRequest { id })),
    ];
    prop_oneof![
        20 => command.prop_map(Step::Apply),
        10 => range().prop_map(Step::Range),
        2 => txn_of(range().prop_map(Request::RequestRange).boxed()).prop_map(Step::ReadTxn),
        2 => (0..20_i64, 1..9_000_usize).prop_map(|(from, max_bytes)| Step::Events { from, max_bytes }),
        2 => (1..200_usize).prop_map(|max_bytes| Step::RemoveObsolete { max_bytes }),
        5 => Just(Step::FinishBatch),
        1 => Just(Step::Restart),
    ]
}

/// Returns whether a transaction changes a key twice. etcd rejects it before it reaches the log. This check is simpler,
/// and rejects some others too.
fn changes_key_twice(request: &TxnRequest) -> bool {
    fn collect(request: &TxnRequest, puts: &mut Vec<Bytes>, deletes: &mut Vec<DeleteRangeRequest>) {
        for operation in request.success.iter().chain(&request.failure) {
            match operation.request.as_ref().unwrap() {
                Request::RequestRange(_) => {}
                Request::RequestPut(put) => puts.push(put.key.clone()),
                Request::RequestDeleteRange(delete) => deletes.push(delete.clone()),
                Request::RequestTxn(nested) => collect(nested, puts, deletes),
            }
        }
    }
    let (mut puts, mut deletes) = (Vec::new(), Vec::new());
    collect(request, &mut puts, &mut deletes);
    let is_deleted =
        |key: &Bytes| deletes.iter().any(|delete| contains((&delete.key, &delete.range_end), key));
    let is_repeated = |key: &Bytes| puts.iter().filter(|put| *put == key).count() > 1;
    puts.iter().any(|key| is_deleted(key) || is_repeated(key))
}

/// Executes the steps, compares every answer with that of the model, and returns the log.
fn execute(steps: Vec<Step>, model: &mut Model, replica: &mut Replica) -> Vec<Command> {
    let mut log = Vec::new();
    for step in steps {
        match step {
            Step::Apply(Command::Txn(request)) if changes_key_twice(&request) => {}
            Step::Apply(command) => {
                let response = model.apply(&command).map(Bytes::from);
                let expected = Outcome { revision: model.current(), response };
                assert_eq!(replica.apply(&command), expected, "{command:?}");
                log.push(command);
            }
            Step::Range(request) => {
                let expected = model.range(&request).map(|response| (model.current(), response));
                assert_eq!(ready(replica.keys.range(&request)), expected, "{request:?}");
            }
            Step::ReadTxn(request) => {
                let before = model.keys().clone();
                let expected = model.check(&request, &before).map(|()| model.txn(&request, &before));
                let expected = expected.map(|response| (model.current(), response));
                let response = ready(replica.keys.read_txn(&caller().client, &request));
                assert_eq!(response, expected, "{request:?}");
            }
            Step::Events { from, max_bytes } => {
                let expected =
                    if from < model.compacted { Err(COMPACTED) } else { Ok(model.events_since(from)) };
                assert_eq!(replica.events(from, max_bytes), expected);
            }
            Step::RemoveObsolete { max_bytes } => {
                if let Some(obsolete) = ready(replica.keys.obsolete_keys(max_bytes)).unwrap() {
                    log.push(Command::RemoveObsolete(obsolete));
                    replica.apply(&log[log.len() - 1]);
                }
            }
            Step::FinishBatch => replica.finish_batch(),
            Step::Restart => {
                let stopped = std::mem::replace(replica, Replica::new(Arc::default()));
                *replica = stopped.restart();
            }
        }
    }
    log
}

/// Removes the history that the last compaction has made useless, in small steps.
fn remove_history(replica: &Replica, log: &mut Vec<Command>) {
    while let Some(obsolete) = ready(replica.keys.obsolete_keys(100)).unwrap() {
        log.push(Command::RemoveObsolete(obsolete));
        replica.apply(&log[log.len() - 1]);
    }
}

proptest! {
    #[test]
    #[ignore = "cargo xtask test --more"]
    fn a_store_answers_like_a_model_with_all_revisions(
        steps in prop::collection::vec(step(), 0..80),
        compacts in any::<bool>(),
    ) {
        let (mut model, mut replica) = (Model::new(), Replica::new(Arc::default()));
        // Some reads have to wait for the disk.
        replica.state.set_cold(20);
        let mut log = execute(steps, &mut model, &mut replica);

        for id in 1..3 {
            prop_assert_eq!(ready(replica.keys.lease_keys(id)).unwrap(), model.attached(id));
        }
        let bytes = model.keys().values().map(|version| version.encoded_len() as u64).sum();
        prop_assert_eq!(replica.keys.stats(), StoreStats { keys: model.keys().len() as u64, bytes });

        // A snapshot sorts the keys by their last changes, even if it has memory for few keys. Meanwhile, the keys
        // change and their history is removed.
        let mut expected: Vec<KeyValue> = model.keys().values().cloned().collect();
        expected.sort_by_key(|version| version.mod_revision);
        let mut snapshot = ready(StoreSnapshot::take(&replica.keys));
        snapshot.order_bytes = 200;
        let (key, range_end) = (Bytes::from("a"), Bytes::from("b"));
        let delete = DeleteRangeRequest { key, range_end, ..DeleteRangeRequest::default() };
        let put = PutRequest { key: "b".into(), value: "new".into(), ..PutRequest::default() };
        let mut changes = [Command::DeleteRange(delete), Command::Put(put)].into_iter();
        let mut found = Vec::new();
        loop {
            if let Some(change) = changes.next() {
                prop_assert_eq!(replica.apply(&change).response, model.apply(&change).map(Bytes::from));
                log.push(change);
            }
            if compacts {
                let revision = model.current();
                let compact = Command::Compact(CompactionRequest { revision, physical: false });
                prop_assert_eq!(replica.apply(&compact).response, model.apply(&compact).map(Bytes::from));
                log.push(compact);
                remove_history(&replica, &mut log);
                replica.state.write(&mut replica.unwritten);
                replica.keys.finish_batch(&mut replica.unwritten);
            }
            let Some(page) = ready(snapshot.next_page()).unwrap() else { break };
            found.extend(page);
        }
        drop(snapshot);
        prop_assert_eq!(found, expected);

        // Only the history that can still be read remains.
        remove_history(&replica, &mut log);
        let replica = replica.restart();
        for (key, value) in replica.state.records() {
            let last_used = match key[0] {
                b'R' => revision_of(&key).unwrap(),
                b'V' => decode::<EarlierVersion>(value).unwrap().until,
                _ => continue,
            };
            prop_assert!(last_used >= model.compacted, "{key:?} should be removed");
        }

        // A replica that gets all entries in one batch has the same state.
        let other = Replica::new(Arc::default());
        log.iter().for_each(|command| drop(other.apply(command)));
        let other = other.restart();
        prop_assert_eq!(replica.state.records(), other.state.records());
        prop_assert_eq!(ready(replica.keys.hash_at(0)), ready(other.keys.hash_at(0)));
    }
}

#[test]
fn a_view_shows_one_revision_while_keys_change() {
    let mut replica = Replica::new(Arc::default());
    for key in [b"a", b"b", b"c"] {
        replica.put(key, b"old");
    }
    replica.finish_batch();
    let state = replica.keys.state.clone();
    let view = View::of_client(&state, ReadTier::Memory);
    assert_eq!(view.revisions().unwrap().current, 4);
    let delete = DeleteRangeRequest { key: "a".into(), ..DeleteRangeRequest::default() };
    replica.apply(&Command::DeleteRange(delete));
    replica.put(b"b", b"new");
    replica.put(b"d", b"new");

    let all = KeyRange::Many(&[], None);
    let mut found = Vec::new();
    view.visit(all, None, |version| {
        found.push((version.key, version.value));
        true
    })
    .unwrap();
    assert_eq!(found, ["a", "b", "c"].map(|key| (Bytes::from(key), Bytes::from("old"))));
    assert_eq!(view.count(all, None).unwrap(), 3);
    assert_eq!(view.version(b"b", None).unwrap().unwrap().value, "old");
    assert_eq!(view.version(b"d", None).unwrap(), None);

    replica.compact(7);
    let is_compacted = |result: Result<(), QueryError>| matches!(result, Err(QueryError::Rejected(error)) if error == COMPACTED);
    assert!(is_compacted(view.count(all, None).map(drop)));
    assert!(is_compacted(view.visit(all, None, |_| true)));
}

/// etcd returns the hash that it computed during the compaction.
#[test]
fn the_hash_at_the_compacted_revision_shows_the_compaction_before_the_last_one() {
    let replica = Replica::new(Arc::default());
    for _ in 0..4 {
        replica.put(b"a", b"1");
    }
    let compaction = |replica: &Replica, at| ready(replica.keys.hash_at(at)).unwrap().1;
    replica.compact(3);
    assert_eq!([3, 4, 0].map(|at| compaction(&replica, at)), [-1, 3, 3]);
    replica.compact(5);
    assert_eq!([5, 0].map(|at| compaction(&replica, at)), [3, 5]);
    assert_eq!(compaction(&replica.restart(), 5), 3);
}

#[test]
fn a_cancelled_read_ends_early() {
    let replica = Replica::new(Arc::default());
    replica.put(b"a", b"1");
    replica.put(b"b", b"1");
    let found = std::cell::Cell::new(0);
    let is_cancelled = || found.get() == 1;
    let view = View::of_client(&replica.keys.state, ReadTier::Disk).until(&is_cancelled);
    let result = view.visit(KeyRange::Many(&[], None), None, |_| {
        found.set(found.get() + 1);
        true
    });
    assert!(matches!(result, Err(QueryError::Store(ReadError::Failed(_)))));
    assert_eq!(found.get(), 1);
}

/// Loading the key and applying the entry share one read.
#[test]
fn a_put_reads_one_record_and_never_a_range() {
    let mut replica = Replica::new(Arc::default());
    for _ in 0..3 {
        let before = replica.state.reads();
        replica.put(b"a", b"1");
        assert_eq!(replica.state.reads(), (before.0 + 1, before.1));
        // After the next batch, the store has the record.
        replica = replica.restart();
    }
}

#[test]
fn an_entry_of_an_unknown_kind_is_an_outcome() {
    let replica = Replica::new(Arc::default());
    replica.put(b"a", b"1");
    for entry in [&b""[..], b"\xff", b"\xfa\x01\x00", b"\x0a\x05short"] {
        let outcome = Outcome::decode(replica.keys.apply(entry).unwrap()).unwrap();
        assert_eq!((outcome.revision, outcome.response.unwrap_err().code), (2, Code::Internal), "{entry:?}");
    }
}

#[test]
fn keys_up_to_the_maximum_length_fit_into_the_state_store() {
    let mut replica = Replica::new(Arc::default());
    // Zeros are the longest when they are escaped.
    let key = vec![0; MAX_KEY_BYTES];
    replica.put(&key, b"1");
    assert_eq!(replica.put(&key, b"2").revision, 3);
    let longer = vec![0; MAX_KEY_BYTES + 1];
    assert_eq!(replica.put(&longer, b"").response, Err(REQUEST_TOO_LARGE));
    assert_eq!(replica.put(b"a", &vec![0; StateChanges::MAX_VALUE_BYTES]).response, Err(REQUEST_TOO_LARGE));
    replica.finish_batch();
    replica = replica.restart();
    let request = RangeRequest { key: key.into(), revision: 2, ..RangeRequest::default() };
    assert_eq!(ready(replica.keys.range(&request)).unwrap().1.kvs[0].value, "1");
}

#[test]
fn without_space_keys_can_only_be_deleted() {
    let replica = Replica::new(Arc::default());
    replica.put(b"a", b"1");
    let alarm = |action: AlarmAction| {
        let (action, alarm) = (action as i32, AlarmType::Nospace as i32);
        replica.apply(&Command::Alarm(AlarmRequest { action, member_id: 1, alarm }))
    };
    alarm(AlarmAction::Activate);
    assert_eq!(replica.keys.alarms().len(), 1);
    assert_eq!(replica.put(b"a", b"2").response, Err(NO_SPACE));
    let delete = DeleteRangeRequest { key: "a".into(), ..DeleteRangeRequest::default() };
    assert_eq!(replica.apply(&Command::DeleteRange(delete)).revision, 3);
    alarm(AlarmAction::Deactivate);
    assert_eq!(replica.put(b"a", b"2").revision, 4);
}

#[test]
fn a_chunk_of_a_large_range_ends_early() {
    let mut replica = Replica::new(Arc::default());
    for number in 0..100_u8 {
        replica.put(&[number], &[7; 10_000]);
    }
    replica.finish_batch();
    let mut request = RangeRequest { key: "\0".into(), range_end: "\0".into(), ..RangeRequest::default() };
    let mut sizes = Vec::new();
    loop {
        let (_, chunk) = ready(replica.keys.range_chunk(&request)).unwrap();
        assert_eq!(chunk.count, chunk.kvs.len() as i64);
        sizes.push(chunk.kvs.len());
        if !chunk.more {
            break;
        }
        request.key = [&chunk.kvs[chunk.kvs.len() - 1].key[..], &[0]].concat().into();
    }
    assert_eq!(sizes, [48, 48, 4]);
}

#[test]
fn a_state_without_its_counters_is_corrupt() {
    let replica = Replica::new(Arc::default());
    replica.put(b"a", b"1");
    let mut records = replica.restart().state.records();
    records.remove(&b"M"[..]).unwrap();
    let error = State::restore(Arc::new(MemoryState::of(records))).err().unwrap();
    assert_eq!(error.kind, ErrorKind::Corrupt);
}

#[test]
fn a_decision_is_made_once_and_in_the_order_of_the_timestamps() {
    let mut replica = Replica::new(Arc::default());
    let decide = |replica: &Replica, timestamp, oldest_pending, count| {
        let conditions =
            vec![Condition { key: "a".into(), range_end: Bytes::new(), revision: i64::MAX, count }];
        let puts = vec![PutRequest { key: "a".into(), ..PutRequest::default() }];
        let request = Some(DecisionRequest { conditions, puts, deleted: Vec::new() });
        let outcome = replica.apply(&Command::Decide(Decide { timestamp, oldest_pending, request }));
        (outcome.response.unwrap()[..] == [1], outcome.revision)
    };
    assert_eq!(decide(&replica, 10, 10, 1), (false, 1));
    assert_eq!(decide(&replica, 30, 10, 0), (true, 2));
    (0..2).for_each(|_| replica.finish_batch());
    let replica = Replica::new(replica.state);

    // The conditions would now give the opposite answers.
    assert_eq!([decide(&replica, 10, 10, 1), decide(&replica, 30, 10, 0)], [(false, 2), (true, 2)]);
    assert_eq!(decide(&replica, 20, 10, 1), (false, 2));
    let (action, alarm) = (AlarmAction::Activate.into(), AlarmType::Nospace.into());
    replica.apply(&Command::Alarm(AlarmRequest { action, member_id: 1, alarm }));
    assert_eq!([decide(&replica, 40, 30, 1), decide(&replica, 30, 30, 0)], [(false, 2), (true, 2)]);
    assert_eq!(replica.keys.lock().counters.outcomes.len(), 2);
}

#[test]
fn a_read_of_a_recent_revision_does_not_depend_on_the_length_of_the_history() {
    let replica = Replica::new(Arc::default());
    let [short, long] = [10, 100].map(|rounds| {
        for _ in 0..rounds {
            for key in [b"a", b"b", b"c"] {
                replica.put(key, b"old");
            }
        }
        replica.put(b"a", b"new");
        replica.put(b"c", b"new");
        let state = replica.keys.state.lock();
        let (view, mut values) = (View::of_entry(&state), Vec::new());
        let collect = |version: KeyValue| {
            values.push(version.value);
            true
        };
        view.visit(records::KeyRange::Many(b"a", None), Some(state.revisions().current - 2), collect)
            .unwrap();
        assert_eq!(values, ["old"; 3]);
        view.work_bytes()
    });
    assert!(long < short + 1_000, "{short} and {long} bytes");
}
