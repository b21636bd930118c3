//! Pins the bytes of keys and stored values. A change here makes existing data unreadable.

use core_types::to_hex;

use super::session::value;
use crate::{Datum, write_key, write_stored};

/// Each case is a type, a value, its key and its stored bytes.
#[rustfmt::skip]
const CASES: &[(&str, &str, &str, &str)] = &[
    ("bool", "f", "0800", "01"),
    ("bool", "t", "0801", "02"),
    ("int4", "0", "20", "1000"),
    ("int4", "-1", "1f", "1001"),
    ("int4", "300", "22012c", "10d804"),
    ("int4", "-300", "1dfed4", "10d704"),
    ("float8", "1.5", "30bff8000000000000", "403ff8000000000000"),
    ("float8", "-0", "308000000000000000", "408000000000000000"),
    ("numeric", "1.50", "380321011000", "2004ac02"),
    ("numeric", "-1.5", "3801defeefff", "20021d"),
    ("numeric", "0.00", "3802", "200400"),
    ("numeric", "1e19", "380321140b00", "620b0000008ac7230489e80000"),
    ("numeric", "1e2000", "38032207d10b00", "6705fffff83001"),
    ("numeric", "-inf", "3800", "05"),
    ("numeric", "inf", "3804", "04"),
    ("numeric", "NaN", "3805", "03"),
    ("text", "ab", "4061620001", "60026162"),
    ("bytea", "\\x0001", "4800ff010001", "61020001"),
    ("date", "2000-01-02", "502101", "1102"),
    ("time", "00:00:00.000002", "582102", "1204"),
    ("timestamp", "2000-01-01 00:00:00.000003", "60800000000000000320", "418000000000000003"),
    ("interval", "1 mon -30 days 5 us", "6880000000000000000000000000000005", "30023b0a"),
    ("uuid", "000102030405060708090a0b0c0d0e0f",
        "70000102030405060708090a0b0c0d0e0f", "50000102030405060708090a0b0c0d0e0f"),
    ("jsonb", "[]", "7800", "63027000"),
    ("jsonb", r#"{"a":[null,true,0,"b"]}"#,
        "78062101610001052104010401030202620001", "630e7101016170040002200000600162"),
    ("_int4", "{1,NULL}", "802101f00001", "6403100200"),
    ("int2vector", "1", "802101000020", "65021002"),
    ("_int4", "[2:2]={1}", "80210100022102", "68050104021002"),
    ("_int4", "{{1},{2}}", "80210121020021022102210121012101", "6809020204020210021004"),
];

fn encode(datum: &Datum) -> (String, String) {
    let (mut key, mut stored) = (Vec::new(), Vec::new());
    write_key(datum, &mut key);
    write_stored(datum, &mut stored);
    (to_hex(&key), to_hex(&stored))
}

#[test]
fn bytes_stay_the_same() {
    assert_eq!(encode(&Datum::Null), ("f0".into(), "00".into()));
    assert_eq!(encode(&Datum::enum_value(1, "a")), ("882101".into(), "6609000000000000000161".into()));
    for &(type_name, text, key, stored) in CASES {
        assert_eq!(encode(&value(type_name, text).unwrap()), (key.into(), stored.into()), "{text}");
    }
}
