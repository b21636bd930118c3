//! Tests the types that etcd's messages lack. `protocols/etcd` tests the others.

#![allow(clippy::unwrap_used)]

use super::*;

const fn field(name: &'static str, number: u32, kind: Kind) -> FieldType {
    FieldType { name, number, kind, in_oneof: false }
}

static SAMPLE: MessageType = MessageType {
    name: "Sample",
    style: JsonStyle::Google,
    fields: &[
        field("read_time", 1, Kind::Timestamp),
        field("delay", 2, Kind::Duration),
        field("mask", 3, Kind::FieldMask),
        field("params", 4, Kind::Struct),
        field("labels", 5, Kind::Map(&Kind::String)),
        field("indexes", 6, Kind::List(&Kind::Int32)),
        field("state", 7, Kind::Enum(&[("READY", 2)])),
        field("detail", 8, Kind::Any(&[|| &SAMPLE])),
        field("tag", 9, Kind::Ignored),
    ],
    oneof: &[],
};

#[test]
fn the_bytes_follow_from_the_proto_files() {
    let cases: [(&str, &[u8]); 8] = [
        (r#"{"readTime":"1970-01-01T00:00:02.000000003Z"}"#, b"\x0a\x04\x08\x02\x10\x03"),
        (r#"{"delay":"1.000001s"}"#, b"\x12\x05\x08\x01\x10\xe8\x07"),
        (r#"{"mask":"aB,c"}"#, b"\x1a\x08\x0a\x03a_b\x0a\x01c"),
        (r#"{"params":{"a":[null]}}"#, b"\x22\x0d\x0a\x0b\x0a\x01a\x12\x06\x32\x04\x0a\x02\x08\0"),
        (r#"{"params":{"a":2.0}}"#, b"\x22\x10\x0a\x0e\x0a\x01a\x12\x09\x11\0\0\0\0\0\0\0\x40"),
        (r#"{"labels":{"a":"b"}}"#, b"\x2a\x06\x0a\x01a\x12\x01b"),
        (r#"{"indexes":[1,300]}"#, b"\x30\x01\x30\xac\x02"),
        (r#"{"state":"READY"}"#, b"\x38\x02"),
    ];
    for (json, message) in cases {
        assert_eq!(SAMPLE.from_json(json.as_bytes()).unwrap(), message, "{json}");
        assert_eq!(SAMPLE.to_json(message).unwrap(), json);
    }
    assert_eq!(SAMPLE.to_json(b"\x32\x03\x01\xac\x02").unwrap(), r#"{"indexes":[1,300]}"#);
    let any = SAMPLE.to_json(b"\x42\x10\x0a\x0at/p.Sample\x12\x02\x38\x02").unwrap();
    assert_eq!(any, r#"{"detail":{"@type":"t/p.Sample","state":"READY"}}"#);
    assert_eq!(SAMPLE.from_json(br#"{"tag": [{"x": 1}]}"#).unwrap(), b"");
}

#[test]
fn texts_survive_the_way_through_protocol_buffers() {
    let long = format!(r#"{{"params":{{"a":[["{}"],{{"b":true}},[],""]}}}}"#, "é".repeat(20_000));
    let times = [r#"{"readTime":"0001-01-01T00:00:00Z"}"#, r#"{"readTime":"1969-12-31T23:59:59.500Z"}"#];
    for json in [&long, times[0], times[1], r#"{"delay":"-0.250s"}"#, r#"{"delay":"0s"}"#] {
        assert_eq!(SAMPLE.to_json(&SAMPLE.from_json(json.as_bytes()).unwrap()).unwrap(), json);
    }
}

#[test]
fn the_style_of_google_refuses_what_it_does_not_know() {
    let deep = format!(r#"{{"params":{{"a":{}{}}}}}"#, "[".repeat(200), "]".repeat(200));
    let bad = [
        r#"{"x":1}"#,
        r#"{"state":"X"}"#,
        r#"{"delay":"1m1s"}"#,
        r#"{"readTime":"2020-01-01"}"#,
        r#"{"detail":{}}"#,
        &deep,
    ];
    for json in bad {
        assert!(SAMPLE.from_json(json.as_bytes()).is_err(), "{json}");
    }
}
