//! Tests of the messages: the bytes follow from the .proto files, and the JSON was recorded from etcd 3.7.3.

#![allow(clippy::unwrap_used)]

use std::fmt::Debug;

use base64ct::{Base64, Encoding};
use proptest::prelude::*;
use prost::{Message, encoding};
use serde_json::{Map, Value, json};

use super::{
    compare::{CompareResult, CompareTarget},
    range_request::{SortOrder, SortTarget},
    watch_create_request::FilterType,
    *,
};

fn check_bytes<M: Message + Default + PartialEq + Debug>(message: &M, bytes: &[u8]) {
    assert_eq!(message.encode_to_vec(), bytes);
    assert_eq!(M::decode(bytes).unwrap(), *message);
}

#[test]
fn fields_have_the_numbers_and_types_of_the_proto_files() {
    let compare = Compare {
        result: CompareResult::Greater as i32,
        target: CompareTarget::Mod as i32,
        key: "a".into(),
        target_union: Some(TargetUnion::ModRevision(300)),
        range_end: "b".into(),
    };
    let put =
        PutRequest { key: "a".into(), value: "v".into(), lease: 7, prev_kv: true, ..Default::default() };
    let txn = TxnRequest {
        compare: vec![compare],
        success: vec![RequestOp { request: Some(Request::RequestPut(put)) }],
        failure: vec![RequestOp { request: Some(Request::RequestTxn(TxnRequest::default())) }],
    };
    let compare = b"\x0a\x0e\x08\x01\x10\x02\x1a\x01a\x30\xac\x02\x82\x04\x01b";
    let success = b"\x12\x0c\x12\x0a\x0a\x01a\x12\x01v\x18\x07\x20\x01";
    let failure = b"\x1a\x02\x22\x00";
    check_bytes(&txn, &[&compare[..], success, failure].concat());

    let create = WatchCreateRequest {
        key: "a".into(),
        start_revision: 5,
        filters: vec![FilterType::Noput as i32, FilterType::Nodelete as i32],
        watch_id: -1,
        ..Default::default()
    };
    let watch = WatchRequest { request_union: Some(RequestUnion::CreateRequest(create)) };
    let watch_id = b"\x38\xff\xff\xff\xff\xff\xff\xff\xff\xff\x01";
    check_bytes(&watch, &[&b"\x0a\x14\x0a\x01a\x18\x05\x2a\x02\x00\x01"[..], watch_id].concat());

    let deleted = KeyValue { key: "a".into(), mod_revision: 3, ..Default::default() };
    let event = Event { r#type: event::EventType::Delete as i32, kv: Some(deleted), prev_kv: None };
    let response = WatchResponse { watch_id: 1, events: vec![event], ..Default::default() };
    check_bytes(&response, b"\x10\x01\x5a\x09\x08\x01\x12\x05\x0a\x01a\x18\x03");
}

fn check_json<M: Described + Message + Default + PartialEq + Debug>(message: &M, json: Value) {
    assert_eq!(M::TYPE.to_json(&message.encode_to_vec()).unwrap().parse::<Value>().unwrap(), json);
    let bytes = M::TYPE.from_json(json.to_string().as_bytes()).unwrap();
    assert_eq!(M::decode(&bytes[..]).unwrap(), *message);
}

#[test]
fn etcd_sends_the_same_json() {
    let (cluster_id, member_id) = (12101053776118486841, 15985099378392235387);
    let header = Some(ResponseHeader { cluster_id, member_id, revision: 2, raft_term: 2 });
    let header_json = json!({
        "cluster_id": "12101053776118486841", "member_id": "15985099378392235387",
        "revision": "2", "raft_term": "2",
    });
    check_json(&PutResponse { header: header.clone(), prev_kv: None }, json!({ "header": header_json }));

    let pair = KeyValue {
        key: "foo".into(),
        create_revision: 2,
        mod_revision: 2,
        version: 1,
        value: "bar".into(),
        lease: 0,
    };
    let pair_json = json!({
        "key": "Zm9v", "create_revision": "2", "mod_revision": "2", "version": "1", "value": "YmFy",
    });
    check_json(
        &RangeResponse { header: header.clone(), kvs: vec![pair], more: false, count: 1 },
        json!({ "header": header_json, "kvs": [pair_json], "count": "1" }),
    );

    let status = StatusResponse {
        header: header.clone(),
        version: "3.7.3".into(),
        db_size: 24576,
        leader: member_id,
        raft_index: 5,
        raft_term: 2,
        raft_applied_index: 5,
        db_size_in_use: 16384,
        storage_version: "3.7.0".into(),
        db_size_quota: 2147483648,
        downgrade_info: Some(DowngradeInfo::default()),
        ..Default::default()
    };
    let status_json = json!({
        "header": header_json, "version": "3.7.3", "dbSize": "24576", "leader": "15985099378392235387",
        "raftIndex": "5", "raftTerm": "2", "raftAppliedIndex": "5", "dbSizeInUse": "16384",
        "storageVersion": "3.7.0", "dbSizeQuota": "2147483648", "downgradeInfo": {},
    });
    check_json(&status, status_json);

    let member = Member {
        id: member_id,
        name: "default".into(),
        peer_ur_ls: vec!["http://127.0.0.1:12380".into()],
        client_ur_ls: vec!["http://127.0.0.1:12379".into()],
        is_learner: false,
    };
    let member_json = json!({
        "ID": "15985099378392235387", "name": "default",
        "peerURLs": ["http://127.0.0.1:12380"], "clientURLs": ["http://127.0.0.1:12379"],
    });
    let without_revision = ResponseHeader { cluster_id, member_id, revision: 0, raft_term: 2 };
    let without_revision_json = json!({
        "cluster_id": "12101053776118486841", "member_id": "15985099378392235387", "raft_term": "2",
    });
    check_json(
        &MemberListResponse { header: Some(without_revision), members: vec![member] },
        json!({ "header": without_revision_json, "members": [member_json] }),
    );

    check_json(
        &LeaseGrantResponse { header, id: 9041998850263741703, ttl: 60, error: String::new() },
        json!({ "header": header_json, "ID": "9041998850263741703", "TTL": "60" }),
    );
}

#[test]
fn the_input_may_have_other_forms_than_the_output() {
    let json = r#" {
        "key": "_-8", "rangeEnd": "Zg", "limit": 3, "revision": 4.0, "sort_order": 2, "sortTarget": "MOD",
        "serializable": null, "keys_only": true, "field_of_a_newer_version": [{}]
    } "#;
    let expected = RangeRequest {
        key: Bytes::from_static(&[0xff, 0xef]),
        range_end: "f".into(),
        limit: 3,
        revision: 4,
        sort_order: SortOrder::Descend as i32,
        sort_target: SortTarget::Mod as i32,
        keys_only: true,
        ..Default::default()
    };
    let bytes = RangeRequest::TYPE.from_json(json.as_bytes()).unwrap();
    assert_eq!(RangeRequest::decode(&bytes[..]).unwrap(), expected);
    assert!(RangeRequest::TYPE.from_json(b" \n").unwrap().is_empty());
}

#[test]
fn a_zero_in_a_oneof_is_a_value() {
    let compare = Compare { target_union: Some(TargetUnion::CreateRevision(0)), ..Default::default() };
    check_json(&compare, json!({ "create_revision": "0" }));
}

#[test]
fn json_that_does_not_fit_the_message_is_an_error() {
    let bad = [
        r#"{"limit": "x"}"#,
        r#"{"limit": 1.5}"#,
        r#"{"limit": 9223372036854775808}"#,
        r#"{"limit": [1]}"#,
        r#"{"key": "*"}"#,
        r#"{"keys_only": "true"}"#,
        r#"{"limit": 1, "limit": 2}"#,
        r#"{"limit": 1"#,
        r#"{} {}"#,
        r#"[]"#,
    ];
    for json in bad {
        assert!(RangeRequest::TYPE.from_json(json.as_bytes()).is_err(), "{json}");
    }
    let error = RequestOp::TYPE.from_json(br#"{"request_range": {}, "request_put": {}}"#).unwrap_err();
    assert!(error.to_string().contains("`request_put` contradicts"), "{error}");
}

#[test]
fn the_nesting_of_messages_is_limited() {
    let json = [r#"{"success":[{"request_txn":"#.repeat(100), "{}".into(), "}]}".repeat(100)].concat();
    assert!(TxnRequest::TYPE.from_json(json.as_bytes()).is_err());

    let mut txn = Vec::new();
    for _ in 0..100 {
        let (mut operation, mut outer) = (Vec::new(), Vec::new());
        encoding::bytes::encode(4, &txn, &mut operation);
        encoding::bytes::encode(2, &operation, &mut outer);
        txn = outer;
    }
    assert!(TxnRequest::TYPE.to_json(&txn).is_err());
    assert!(TxnRequest::decode(&txn[..]).is_err());
}

/// Makes up a message in JSON. Each choice takes a number from `choices`, and nothing more is added after the last one.
fn any_message(message_type: &MessageType, choices: &mut dyn Iterator<Item = u8>) -> Value {
    let mut object = Map::new();
    let mut has_oneof = false;
    for field in message_type.fields() {
        if choices.next().unwrap_or(0) % 2 == 1 && !(field.in_oneof && has_oneof) {
            has_oneof |= field.in_oneof;
            object.insert(field.name.into(), any_value(field.kind, choices));
        }
    }
    object.into()
}

/// Makes up a value other than zero, because zeros are left out.
fn any_value(kind: Kind, choices: &mut dyn Iterator<Item = u8>) -> Value {
    let number = choices.next().unwrap_or(0);
    match kind {
        Kind::Bool => true.into(),
        Kind::Int64 => (-1 - i64::from(number)).to_string().into(),
        Kind::Uint64 => (u64::MAX - u64::from(number)).to_string().into(),
        Kind::Uint32 => (u32::MAX - u32::from(number)).into(),
        Kind::String => format!("é\"{number}").into(),
        Kind::Bytes => Base64::encode_string(&vec![number; usize::from(number % 4) + 1]).into(),
        Kind::Enum(values) => values[1 + usize::from(number) % (values.len() - 1)].0.into(),
        Kind::Message(message_type) => any_message(message_type(), choices),
        Kind::List(element) => (0..=number % 3).map(|_| any_value(*element, choices)).collect(),
        _ => unreachable!("etcd has no {kind:?}"),
    }
}

proptest! {
    #[test]
    fn json_survives_the_way_through_protocol_buffers(choices: Vec<u8>) {
        for (message_type, reencode) in ALL {
            let json = any_message(message_type, &mut choices.iter().copied());
            let message = reencode(&message_type.from_json(json.to_string().as_bytes()).unwrap()).unwrap();
            prop_assert_eq!(message_type.to_json(&message).unwrap().parse::<Value>().unwrap(), json, "{}", message_type.name);
        }
    }

    #[test]
    fn arbitrary_bytes_never_panic(bytes: Vec<u8>) {
        for (message_type, _) in ALL {
            let _ = message_type.to_json(&bytes);
        }
    }
}
