//! Properties that hold for all values, and for all input.

use proptest::collection::vec;
use proptest::prelude::*;
use proptest::sample::select;

use super::session::TestSession;
use crate::calendar::{CivilDate, MICROS_PER_DAY, add_interval, check_date, check_timestamp};
use crate::*;

/// Gives integers of all lengths, and small ones often enough to find equal pairs.
fn integers() -> impl Strategy<Value = i64> {
    prop_oneof![
        (any::<i64>(), 0..64).prop_map(|(bits, shift)| bits >> shift),
        -2..3i64,
        select(&[i64::MIN, i64::MAX])
    ]
}

fn numerics() -> impl Strategy<Value = Numeric> {
    let finite = "-?[019]{1,3}(\\.[019]{1,2})?(e-?[0-9]{1,2})?|-?[0-9]{15,25}\\.[0-9]{0,25}";
    prop_oneof![9 => finite, 1 => "nan|-?inf"].prop_map(|text| Numeric::parse(&text).unwrap())
}

fn strings() -> impl Strategy<Value = String> {
    "[ab \"\\\\{},\n\x01ä]{0,4}|null"
}

fn intervals() -> impl Strategy<Value = Interval> {
    (integers(), integers(), integers()).prop_map(|(months, days, micros)| Interval {
        months: months as i32,
        days: days as i32,
        micros: micros.max(-i64::MAX),
    })
}

fn documents() -> impl Strategy<Value = Jsonb> {
    let scalars = prop_oneof![
        Just(Jsonb::Null),
        any::<bool>().prop_map(Jsonb::Bool),
        strings().prop_map(|text| Jsonb::String(text.into())),
        numerics().prop_filter("finite", Numeric::is_finite).prop_map(Jsonb::Number),
    ];
    scalars.prop_recursive(3, 8, 3, |inner| {
        let members = vec(("[ab]{0,2}".prop_map(Into::into), inner.clone()), 0..3);
        prop_oneof![vec(inner, 0..3).prop_map(Jsonb::array), members.prop_map(Jsonb::object)]
    })
}

/// Gives a type and several values of it.
fn typed_values() -> impl Strategy<Value = (SqlType, Vec<Datum>)> {
    fn of(
        sql_type: SqlType,
        values: impl Strategy<Value = Datum> + 'static,
    ) -> BoxedStrategy<(SqlType, Vec<Datum>)> {
        let values = prop_oneof![9 => values, 1 => Just(Datum::Null)].boxed();
        // Arrays often share their elements, so that their shapes decide the order.
        let shapes = vec(vec((-1..3, 1..3usize), 0..4), 8);
        let arrays =
            (vec(values.clone(), 9), shapes, vec(0..2usize, 8)).prop_map(|(elements, shapes, starts)| {
                let array = |(shape, start): (Vec<(i32, usize)>, usize)| {
                    let dimensions: Vec<_> =
                        shape.into_iter().map(|(lower, length)| Dimension { lower, length }).collect();
                    let elements = elements[start..][..element_count(&dimensions).unwrap()].to_vec();
                    SqlArray::new(&dimensions, elements).unwrap().into()
                };
                shapes.into_iter().zip(starts).map(array).collect()
            });
        prop_oneof![(Just(sql_type), vec(values, 8)), (Just(sql_type.array()), arrays)].boxed()
    }
    let timestamps =
        || integers().prop_map(|micros| Datum::Timestamp(check_timestamp(micros.into()).unwrap_or(i64::MAX)));
    let floats =
        prop_oneof![any::<u64>().prop_map(f64::from_bits), select(&[0.0, -0.0, f64::NAN, f64::INFINITY])];
    prop_oneof![
        of(SqlType::BOOL, any::<bool>().prop_map(Datum::Bool)),
        of(SqlType::INT8, integers().prop_map(Datum::Int)),
        of(SqlType::INT4, integers().prop_map(|integer| (integer as i32).into())),
        of(SqlType::FLOAT4, any::<u32>().prop_map(|bits| Datum::Float(f32::from_bits(bits).into()))),
        of(SqlType::FLOAT8, floats.prop_map(Datum::Float)),
        of(SqlType::NUMERIC, numerics().prop_map(Datum::Numeric)),
        of(SqlType::TEXT, strings().prop_map(Datum::text)),
        of(SqlType::BYTEA, vec(select(&[0, 1, 0xffu8]), 0..4).prop_map(Datum::bytes)),
        of(SqlType::DATE, integers().prop_map(|days| Datum::Date(check_date(days).unwrap_or(i32::MIN)))),
        of(SqlType::TIME, (0..=MICROS_PER_DAY).prop_map(Datum::Time)),
        of(SqlType::TIMESTAMP, timestamps()),
        of(SqlType::TIMESTAMPTZ, timestamps()),
        of(SqlType::INTERVAL, intervals().prop_map(Datum::Interval)),
        of(SqlType::UUID, any::<[u8; 16]>().prop_map(Datum::Uuid)),
        of(SqlType::JSONB, documents().prop_map(|tree| Datum::jsonb(tree).unwrap())),
    ]
}

/// Gives rows of two fields, whose first field is often the same.
fn rows() -> impl Strategy<Value = Vec<Datum>> {
    (typed_values(), typed_values()).prop_map(|((first_type, first), (second_type, second))| {
        let fields = [first_type, second_type].map(|sql_type| RecordField {
            name: "ä".into(),
            sql_type,
            modifier: -1,
            collation: None,
        });
        let row = |(index, second): (usize, Datum)| {
            SqlRecord::new(fields.clone().into(), vec![first[index % 2].clone(), second]).unwrap().into()
        };
        second.into_iter().enumerate().map(row).collect()
    })
}

/// Joins pieces of valid input of all types, which gets further into the readers than random characters do.
fn garbage() -> impl Strategy<Value = String> {
    const PIECES: &str = "0;1;12;99;2020;123456;2147483647;9223372036854775807;\
        2020-01-02;03:04;-;+;:;.;/; ; ;,;{;};[;];=;\
        \";\\;\\u;d800;\\x;e;T;P;Y;D;J;z;jan;bc;pm;ago;day;mil;utc;<;>;null;inf;ä;€";
    vec(select(PIECES.split(';').collect::<Vec<_>>()), 0..8).prop_map(|pieces| pieces.concat())
}

fn key(datum: &Datum) -> Vec<u8> {
    let mut bytes = Vec::new();
    write_key(datum, &mut bytes);
    bytes
}

proptest! {
    #![proptest_config(ProptestConfig { failure_persistence: None, ..ProptestConfig::default() })]

    #[test]
    fn keys_have_the_order_of_values(values in prop_oneof![3 => typed_values().prop_map(|pair| pair.1), 1 => rows()]) {
        for left in &values {
            for right in &values {
                prop_assert_eq!(key(left).cmp(&key(right)), left.cmp(right));
                prop_assert_eq!(key(left).starts_with(&key(right)), left == right);
            }
        }
    }

    #[test]
    fn readable_keys_are_read_back((sql_type, values) in typed_values()) {
        let all: Vec<u8> = values.iter().flat_map(key).collect();
        let mut rest = &all[..];
        for datum in values.iter().filter(|_| crate::is_key_readable(sql_type)) {
            prop_assert_eq!(format!("{:?}", crate::read_key(&mut rest).unwrap()), format!("{datum:?}"));
        }
    }

    #[test]
    fn all_formats_are_read_back((sql_type, values) in typed_values()) {
        let session = TestSession::new();
        let text = |datum: &Datum| to_text(datum, sql_type, &session);
        for datum in values.iter().filter(|datum| !datum.is_null()) {
            let (mut binary, mut stored) = (Vec::new(), Vec::new());
            write_binary(datum, sql_type, &mut binary);
            write_stored(datum, &mut stored);
            stored.push(42);
            let (mut after_read, mut after_skip) = (&stored[..], &stored[..]);
            skip_stored(&mut after_skip)?;
            let from_text = parse_text(sql_type, &text(datum), &session)?;
            for copy in [from_text, parse_binary(sql_type, &binary)?, read_stored(&mut after_read)?] {
                prop_assert_eq!((text(&copy), &copy), (text(datum), datum));
            }
            prop_assert_eq!([after_read, after_skip], [[42]; 2]);
        }
    }

    #[test]
    fn stored_rows_are_read_back(rows in rows(), place: usize, byte: u8) {
        let session = TestSession::new();
        let text = |datum: &Datum| to_text(datum, SqlType::RECORD.array(), &session);
        let (array, mut stored) = (Datum::array(rows), Vec::new());
        write_stored(&array, &mut stored);
        let copy = read_stored(&mut &stored[..])?;
        prop_assert_eq!((text(&copy), &copy), (text(&array), &array));
        let place = place % stored.len();
        stored[place] = byte;
        let _ = read_stored(&mut &stored[..]);
    }

    #[test]
    fn casts_and_modifiers_never_panic((from, values) in typed_values(), modifier in integers()) {
        let session = TestSession::new();
        for to in SqlType::all() {
            let result = cast(values[0].clone(), from, to, &session);
            let is_refused = result.as_ref().is_err_and(|error| error.code == SqlState::CANNOT_COERCE);
            prop_assert_eq!(is_refused, cast_context(from, to).is_none() && !values[0].is_null());
            prop_assert!(!cast_keeps_value(from, to) || cast_context(from, to).is_some());
        }
        let _ = apply_modifier(values[0].clone(), from, modifier as i32, true);
    }

    #[test]
    fn malformed_text_never_panics(texts in vec(garbage(), 8)) {
        let session = TestSession::new();
        for text in &texts {
            let _ = (SessionZone::parse(text), JsonText::parse(text));
            for sql_type in SqlType::all() {
                let _ = parse_text(sql_type, text, &session).map(|datum| to_text(&datum, sql_type, &session));
            }
        }
    }

    #[test]
    fn damaged_bytes_never_panic((sql_type, values) in typed_values(), place: usize, byte: u8) {
        let (mut binary, mut stored) = (Vec::new(), Vec::new());
        write_binary(&values[0], sql_type, &mut binary);
        write_stored(&values[0], &mut stored);
        for mut bytes in [binary, stored] {
            let place = place % bytes.len().max(1);
            bytes.splice(place..bytes.len().min(place + 1), [byte]);
            let _ = (read_stored(&mut &bytes[..]), skip_stored(&mut &bytes[..]));
            for sql_type in SqlType::all() {
                let _ = parse_binary(sql_type, &bytes).map(|datum| key(&datum));
            }
        }
    }

    #[test]
    fn arithmetic_never_panics(
        left in numerics(), right in numerics(), whole in integers(), interval in intervals(),
    ) {
        let _ = (left.multiply(&right), left.divide(&right), left.remainder(&right), left.sqrt());
        let _ = (left.power(&right), left.log(&right), left.exp(), left.round((whole as i16).into()));
        let _ = (interval.multiply(left.to_f64()), interval.divide(left.to_f64()), interval.negate());
        let _ = add_interval(whole, interval, Some(TestSession::new().time_zone()));
    }

    #[test]
    fn days_are_valid_dates(days: i32) {
        let date = CivilDate::from_days(days);
        prop_assert!(date.is_valid());
        prop_assert_eq!(date.to_days(), i64::from(days));
    }
}
