//! Compares results with those in `cases`, which PostgreSQL 15 gave in the zone America/New_York.
//!
//! A line is `operation | arguments | result`. The result of a failure is `!`, its SQLSTATE and its message.

use core_types::to_hex;

use super::session::{TestSession, named, value};
use crate::calendar::{add_interval, subtract_timestamps};
use crate::*;

fn check(cases: &str, run: impl Fn(&str, &[&str]) -> SqlResult<String>) {
    let mut failures = String::new();
    for line in cases.lines() {
        let columns: Vec<&str> =
            line.split(" |").map(|column| column.strip_prefix(' ').unwrap_or(column)).collect();
        let [operation, arguments @ .., expected] = &columns[..] else { panic!("malformed case: {line}") };
        let found = run(operation, arguments).unwrap_or_else(|error| format!("!{error}"));
        if found.trim_end() != *expected {
            failures += &format!("{line}\n    found {found}\n");
        }
    }
    assert!(failures.is_empty(), "{failures}");
}

fn show(datum: &Datum, sql_type: SqlType) -> String {
    if datum.is_null() { "NULL".into() } else { to_text(datum, sql_type, &TestSession::new()) }
}

/// Reads a type such as `numeric(5,2)`.
fn type_and_modifier(text: &str) -> SqlResult<(SqlType, i32)> {
    let mut words = text.split_terminator(['(', ',', ')']);
    let sql_type = named(words.next().unwrap());
    Ok((sql_type, sql_type.modifier(&words.map(|word| word.parse().unwrap()).collect::<Vec<_>>())?))
}

/// Casts a literal to each of the types in turn.
fn convert(types: &str, arguments: &[&str]) -> SqlResult<String> {
    let (mut datum, mut from) = (Datum::text(arguments[0]), SqlType::UNKNOWN);
    for name in types.split("::") {
        let (to, modifier) = type_and_modifier(name)?;
        datum = apply_modifier(cast(datum, from, to, &TestSession::new())?, to, modifier, true)?;
        from = to;
    }
    Ok(show(&datum, from))
}

#[test]
fn text_is_read_and_written() {
    check(include_str!("cases/text.txt"), convert);
}

#[test]
fn dates_and_times_are_read_and_written() {
    check(include_str!("cases/calendar.txt"), convert);
}

#[test]
fn intervals_are_read_and_written_in_each_style() {
    check(include_str!("cases/interval_styles.txt"), |style, arguments| {
        let session = TestSession::with_style(IntervalStyle::from_name(style).unwrap());
        Ok(to_text(&parse_text(SqlType::INTERVAL, arguments[0], &session)?, SqlType::INTERVAL, &session))
    });
}

#[test]
fn values_are_cast() {
    check(include_str!("cases/casts.txt"), convert);
}

#[test]
fn binary_values_are_written_and_read() {
    check(include_str!("cases/binary.txt"), |name, arguments| {
        let (datum, mut bytes) = (value(name, arguments[0])?, Vec::new());
        write_binary(&datum, named(name), &mut bytes);
        assert_eq!(show(&parse_binary(named(name), &bytes)?, named(name)), show(&datum, named(name)));
        Ok(to_hex(&bytes))
    });
}

#[test]
fn numbers_are_calculated() {
    check(include_str!("cases/numeric.txt"), |operation, arguments| {
        let (left, right) = (Numeric::parse(arguments[0])?, Numeric::parse(arguments[arguments.len() - 1])?);
        let result = match operation {
            "+" => left.add(&right),
            "-" => left.subtract(&right),
            "*" => left.multiply(&right),
            "/" => left.divide(&right),
            "%" => left.remainder(&right),
            "^" => left.power(&right),
            "div" => left.divide_truncated(&right),
            "log" => right.log(&left),
            "round" => left.round(arguments[1].parse().unwrap()),
            "trunc" => left.truncate(arguments[1].parse().unwrap()),
            "floor" => left.floor(),
            "ceil" => left.ceil(),
            "sqrt" => left.sqrt(),
            "exp" => left.exp(),
            "ln" => left.ln(),
            _ => panic!("unknown operation {operation}"),
        };
        Ok(result?.to_string())
    });
}

#[test]
fn times_are_calculated() {
    check(include_str!("cases/calendar_arithmetic.txt"), |operation, arguments| {
        let [left, symbol, right] = operation.split(' ').collect::<Vec<_>>()[..] else {
            panic!("{operation}")
        };
        let session = TestSession::new();
        let interval = match (value(left, arguments[0])?, symbol, value(right, arguments[1])?) {
            (Datum::Timestamp(timestamp), "+", Datum::Interval(interval)) => {
                let zone = (left == "timestamptz").then(|| session.time_zone());
                return Ok(show(&Datum::Timestamp(add_interval(timestamp, interval, zone)?), named(left)));
            }
            (Datum::Timestamp(later), "-", Datum::Timestamp(earlier)) => subtract_timestamps(later, earlier),
            (Datum::Interval(left), "+", Datum::Interval(right)) => left.plus(right),
            (Datum::Interval(left), "-", Datum::Interval(right)) => left.minus(right),
            (Datum::Interval(interval), "*", Datum::Float(factor)) => interval.multiply(factor),
            (Datum::Interval(interval), "/", Datum::Float(divisor)) => interval.divide(divisor),
            _ => panic!("unknown operation {operation}"),
        };
        Ok(show(&interval?.into(), SqlType::INTERVAL))
    });
}

#[test]
fn types_and_settings_are_described() {
    check(include_str!("cases/types.txt"), |operation, arguments| match operation {
        "describe" => {
            let (found, modifier) = type_and_modifier(arguments[0])?;
            let (oid, length, category) = (found.oid(), found.length(), char::from(found.category()));
            Ok(format!(
                "{oid} {length} {category} {} {modifier} {}",
                found.is_preferred(),
                found.display(modifier)
            ))
        }
        "common" => {
            let types: Vec<SqlType> = arguments.iter().map(|name| named(name)).collect();
            Ok(common_type(&types, "COALESCE")?.to_string())
        }
        "zone" => {
            let zone = SessionZone::parse(arguments[0])?;
            Ok(format!("{} {}", zone.name(), zone.offset_seconds(0)))
        }
        "identifier" => Ok(quote_identifier(arguments[0])),
        "literal" => Ok(quote_literal(arguments[0])),
        "sort" => {
            let mut values: Vec<Datum> =
                arguments[1].split(';').map(|text| value(arguments[0], text).unwrap()).collect();
            values.sort();
            Ok(values.iter().map(|datum| show(datum, named(arguments[0]))).collect::<Vec<_>>().join(";"))
        }
        _ => panic!("unknown operation {operation}"),
    });
}

#[test]
fn rows_are_written_in_binary() {
    let types = [(SqlType::INT2, -1), (SqlType::TEXT, -1), type_and_modifier("bpchar(2)").unwrap()];
    let fields = types.map(|(sql_type, modifier)| RecordField {
        name: String::new(),
        sql_type,
        modifier,
        collation: None,
    });
    let row = SqlRecord::new(fields.into(), vec![1.into(), Datum::Null, "a".into()]).unwrap();
    let mut bytes = Vec::new();
    write_binary(&row.into(), SqlType::RECORD, &mut bytes);
    assert_eq!(to_hex(&bytes), "000000030000001500000002000100000019ffffffff00000412000000026120");
}
