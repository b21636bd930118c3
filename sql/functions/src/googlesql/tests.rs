//! Checks the choice of overloads and the formats of texts. The integration tests compare functions with Google's emulator.

#![allow(clippy::unwrap_used)]

use sql_types::{Datum, SqlType};

use super::{
    MISSING, SIGNATURES, cast_function, json_text::normalize_json, resolve_function, resolve_operator,
};
use crate::resolve::is_listed;
use crate::tests::{Session, run};

#[test]
fn overloads_need_the_smallest_conversions() {
    use SqlType as T;
    let operator =
        |symbol, left, right| resolve_operator(symbol, Some(left), right).ok().map(|found| found.result);
    assert_eq!(operator("/", T::INT8, T::INT8), Some(T::FLOAT8));
    assert_eq!(operator("+", T::INT8, T::NUMERIC), Some(T::NUMERIC));
    assert_eq!(operator("+", T::UNKNOWN, T::UNKNOWN), Some(T::INT8));
    assert_eq!(operator("||", T::UNKNOWN, T::UNKNOWN), Some(T::TEXT));
    assert_eq!(operator("||", T::TEXT.array(), T::TEXT.array()), Some(T::TEXT.array()));
    assert_eq!(operator("||", T::TEXT, T::INT8), None);
    assert_eq!(resolve_function("round", &[T::INT8]).unwrap().result, T::FLOAT8);
    assert_eq!(resolve_function("unnest", &[T::RECORD.array()]).unwrap().result, T::RECORD);
}

#[test]
fn texts_return_from_a_cast_in_canonical_form() {
    let cast = |value, from, to| {
        run(&cast_function(from, to).unwrap(), &[vec![value]], &Session::new()).unwrap().remove(0).remove(0)
    };
    for (text, through, expected) in [
        ("-0x1F", SqlType::INT8, "-31"),
        ("1e15", SqlType::FLOAT8, "1e+15"),
        ("1.4999999995", SqlType::NUMERIC, "1.5"),
        ("2020-1-2", SqlType::DATE, "2020-01-02"),
        ("2020-01-02T03:04:05.1234567Z", SqlType::TIMESTAMPTZ, "2020-01-02 04:04:05.123456700+01"),
        ("2020-10-25 02:30:00", SqlType::TIMESTAMPTZ, "2020-10-25 02:30:00+02"),
    ] {
        let value = cast(text.into(), SqlType::TEXT, through);
        assert_eq!(cast(value, through, SqlType::TEXT), Datum::from(expected));
    }
}

#[test]
fn json_has_a_normal_form() {
    assert_eq!(
        normalize_json(r#"{"b": [-0, 1e15], "a": 1e2, "a": 2}"#).unwrap(),
        r#"{"a":100.0,"b":[0,1e+15]}"#
    );
    assert!(normalize_json("18446744073709551616").is_err());
}

#[test]
fn no_function_is_listed_as_missing() {
    assert_eq!(SIGNATURES.functions.keys().find(|name| is_listed(MISSING, name)), None);
}
