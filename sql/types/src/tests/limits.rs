//! Tests of limits, and of behavior that a comparison with PostgreSQL does not cover.

use super::session::{TestSession, named, value};
use crate::*;

fn code<T: std::fmt::Debug>(result: SqlResult<T>) -> String {
    result.unwrap_err().code.to_string()
}

#[test]
fn deep_json_is_refused() {
    let nested = |depth| format!("{}1{}", "{\"a\":".repeat(depth), "}".repeat(depth));
    let deepest = value("jsonb", &nested(MAX_JSON_DEPTH)).unwrap();
    let mut bytes = Vec::new();
    write_stored(&deepest, &mut bytes);
    assert_eq!(read_stored(&mut &bytes[..]).unwrap(), deepest);
    for type_name in ["json", "jsonb"] {
        assert_eq!(code(value(type_name, &nested(MAX_JSON_DEPTH + 1))), "54001");
        assert_eq!(code(value(type_name, &"[".repeat(100_000))), "54001");
    }
    let tree = Jsonb::parse(&nested(MAX_JSON_DEPTH)).unwrap();
    assert!(Datum::jsonb(tree.clone()).is_ok());
    assert_eq!(code(Datum::jsonb(Jsonb::array(vec![tree]))), "54001");
}

#[test]
fn short_text_cannot_become_a_huge_value() {
    let numbers = ["1e-16000"; 5000].join(",");
    assert_eq!(code(value("jsonb", &format!("[{numbers}]"))), "54000");
    assert_eq!(code(value("_numeric", &format!("{{{numbers}}}"))), "54000");
    let shared = Jsonb::String("x".repeat(1 << 20).into());
    assert_eq!(code(Datum::jsonb(Jsonb::array(vec![shared; 65]))), "54000");
}

#[test]
fn dimensions_are_bounded_before_elements_are_read() {
    for text in ["{".repeat(100_000), "[1]".repeat(100_000), "[2147483647:2147483647]={1}".into()] {
        assert_eq!(code(value("_int4", &text)), "54000");
    }
    let binary = |words: &[i32]| {
        let bytes: Vec<u8> = words.iter().flat_map(|word| word.to_be_bytes()).collect();
        code(parse_binary(named("_int4"), &bytes))
    };
    assert_eq!(binary(&[i32::MAX, 0, 23]), "54000");
    assert_eq!(binary(&[1, 0, 23, -1, 1]), "54000");
    assert_eq!(binary(&[2, 0, 23, 1 << 16, 1, 1 << 16, 1]), "54000");
    assert_eq!(binary(&[2, 0, 23, 1 << 13, 1, 1 << 13, 1]), "08P01");
}

#[test]
fn a_binary_tsvector_cannot_have_a_position_that_its_text_lacks() {
    assert_eq!(code(parse_binary(SqlType::TSVECTOR, b"\0\0\0\x01a\0\0\x01\0\0")), "22P03");
}

#[test]
fn rows_nest_only_while_their_text_fits_into_a_value() {
    let field = RecordField { name: "f1".into(), sql_type: SqlType::RECORD, modifier: -1, collation: None };
    let wrap =
        |inner: &Datum| SqlRecord::new([field.clone()].into(), vec![inner.clone()]).ok().map(Datum::from);
    let nested: Vec<_> = std::iter::successors(wrap(&Datum::Null), wrap).take(100).collect();
    assert_eq!(nested.len(), 23);
    let mut stored = Vec::new();
    write_stored(&nested[22], &mut stored);
    assert_eq!(read_stored(&mut &stored[..]).unwrap(), nested[22]);
}

#[test]
fn text_must_be_utf8_without_nul() {
    assert_eq!(code(value("text", "a\0b")), "22021");
    let error = parse_binary(SqlType::TEXT, b"a\xc3(b").unwrap_err();
    assert_eq!(error.to_string(), "22021: invalid byte sequence for encoding \"UTF8\": 0xc3 0x28");
}

#[test]
fn assignments_cut_off_only_spaces() {
    let modifier = SqlType::VARCHAR.modifier(&[2]).unwrap();
    let assign = |text: &str| apply_modifier(text.into(), SqlType::VARCHAR, modifier, false);
    assert_eq!(assign("ä   ").unwrap(), "ä ".into());
    assert_eq!(assign("abc").unwrap_err().message, "value too long for type character varying(2)");
    assert_eq!(
        pad(value("_bpchar", "{ä,NULL}").unwrap(), modifier),
        value("_text", "{\"ä \",NULL}").unwrap()
    );
}

#[test]
fn input_uses_the_session() {
    for (type_name, text, expected) in [
        ("timestamptz", "now", "2019-12-31 22:00:00-05"),
        ("timestamp", "NOW", "2019-12-31 22:00:00"),
        ("timestamptz", "tomorrow 10:00", "2020-01-01 10:00:00-05"),
        ("date", "today", "2019-12-31"),
        ("time", "now", "22:00:00"),
        ("_regclass", "{thing,7,8,-}", "{thing,thing,8,-}"),
    ] {
        assert_eq!(
            to_text(&value(type_name, text).unwrap(), named(type_name), &TestSession::new()),
            expected
        );
    }
}

#[test]
fn json_text_keeps_its_spelling() {
    let members = vec![("a".into(), "[1,  2]"), ("a".into(), "1e1")];
    assert_eq!(JsonText::parse(r#" {"a": [1,  2] , "\u0061":1e1}"#).unwrap(), JsonText::Object(members));
    assert_eq!(JsonText::parse(r#"[ "x" ,{ }]"#).unwrap(), JsonText::Array(vec!["\"x\"", "{ }"]));
    assert_eq!(JsonText::parse(r#""\n""#).unwrap(), JsonText::String("\n".into()));
    assert_eq!(JsonText::parse(" 1.0 ").unwrap(), JsonText::Literal("1.0"));
}

#[test]
fn a_number_with_a_large_exponent_is_short_work() {
    let until_long = |steps| if steps < LONG_WORK_STEPS { Ok(()) } else { Err(WorkStop::NeedsThread) };
    let store_and_compare = || {
        let (document, mut bytes) =
            (value("jsonb", &format!("[{}1]", "1e131000,".repeat(1000))).unwrap(), Vec::new());
        write_stored(&document, &mut bytes);
        bytes.len() < 10_000 && read_stored(&mut &bytes[..]).unwrap() == document
    };
    assert_eq!(supervise(until_long, store_and_compare), Ok(true));
    let large = Numeric::parse("1e131000").unwrap();
    assert_eq!(supervise(until_long, || large.add(&Numeric::ONE)), Err(WorkStop::NeedsThread));
}

#[test]
fn a_number_with_a_large_exponent_behaves_like_its_digits() {
    let number = |text: &str| Numeric::parse(text).unwrap();
    let digits = format!("-15{}", "0".repeat(1999));
    let (short, long) = (number("-1.5e2000"), number(&digits));
    let forms = |number: &Numeric| {
        let (datum, mut key, mut binary) = (Datum::Numeric(number.clone()), Vec::new(), Vec::new());
        write_key(&datum, &mut key);
        write_binary(&datum, SqlType::NUMERIC, &mut binary);
        assert_eq!(parse_binary(SqlType::NUMERIC, &binary).unwrap(), datum);
        let results = [
            number.add(&number.abs()),
            number.multiply(number),
            number.divide(&7_i64.into()),
            number.round(2),
        ];
        (number.to_string(), key, binary, results.map(|result| result.unwrap().to_string()))
    };
    assert_eq!(forms(&short), forms(&long));
    let ascending = [
        "-1e2001",
        &format!("{digits}.1"),
        "-1.5e2000",
        "-1e2000",
        "-1",
        "0e-99",
        "1e-99",
        "9e1999",
        "1e2000",
    ];
    for pair in ascending.map(number).windows(2) {
        assert_eq!(
            (pair[0].cmp(&pair[1]), pair[1].cmp(&pair[0])),
            (std::cmp::Ordering::Less, std::cmp::Ordering::Greater)
        );
        assert_eq!(short, long);
    }
}
