//! Compares calls with the answers of PostgreSQL 15, and calls every overload with extreme values.
//!
//! A line in `cases/` has one call, `=>`, and PostgreSQL's answer in the zone Europe/Berlin: the type and the
//! rows, or the error. The arguments of an aggregate are arrays that hold its rows.

#![allow(clippy::unwrap_used)]

use regex_lite::Regex;
use sql_types::{
    BaseType, Datum, Environment, IntervalStyle, SessionZone, SqlError, SqlResult, SqlState, SqlType,
    WorkStop, cast, parse_text, supervise, to_text,
};

use crate::call::{FunctionBody, FunctionCall, ResolvedFunction};
use crate::comparison::comparison_type;
use crate::resolve::{SIGNATURES, is_aggregate, resolve_function, resolve_operator};
use crate::signature::Declared;

const MAX_ROWS: usize = 10;

pub(crate) struct Session(SessionZone);

impl Session {
    pub(crate) fn new() -> Self {
        Self(SessionZone::parse("Europe/Berlin").unwrap())
    }
}

impl Environment for Session {
    fn time_zone(&self) -> &SessionZone {
        &self.0
    }

    fn interval_style(&self) -> IntervalStyle {
        IntervalStyle::Postgres
    }

    fn transaction_time(&self) -> i64 {
        -1_000_000
    }

    fn statement_time(&self) -> i64 {
        0
    }

    fn current_time(&self) -> i64 {
        1_000_000
    }

    fn fill_random(&self, bytes: &mut [u8]) {
        bytes.fill(0xff);
    }

    fn object_name(&self, _: BaseType, _: u32) -> Option<String> {
        None
    }

    fn object_oid(&self, _: BaseType, name: &str) -> SqlResult<u32> {
        Err(SqlError::unsupported(name))
    }
}

/// Calls a function as the engine does. Only an aggregate takes more or fewer than one row of arguments.
pub(crate) fn run(
    function: &ResolvedFunction,
    rows: &[Vec<Datum>],
    session: &Session,
) -> SqlResult<Vec<Vec<Datum>>> {
    let call = |values| FunctionCall {
        values,
        types: &function.arguments,
        result: function.result,
        collation: function.collation,
        environment: session,
    };
    let mut rows = rows.iter().filter(|row| !function.is_strict || !row.iter().any(Datum::is_null));
    Ok(match function.body {
        FunctionBody::Scalar(body) => {
            vec![vec![rows.next().map_or(Ok(Datum::Null), |row| body(&call(row)))?]]
        }
        FunctionBody::Set(body) => match rows.next() {
            Some(row) => body(&call(row))?.take(MAX_ROWS).collect(),
            None => Vec::new(),
        },
        FunctionBody::Defined(_) => unreachable!("no built-in function has such a body"),
        FunctionBody::Aggregate(start) => {
            let mut accumulator = start();
            rows.try_for_each(|row| accumulator.add(&call(row)))?;
            vec![vec![accumulator.finish(&call(&[]))?]]
        }
    })
}

fn parse_literal(token: &str, session: &Session) -> (Datum, SqlType) {
    let (text, name) = match token.rsplit_once("::") {
        Some(typed) if !token.ends_with('\'') => typed,
        _ if token.starts_with(['\'', 'N']) => (token, "unknown"),
        _ if token.starts_with(['t', 'f']) => (token, "bool"),
        _ if token.parse::<i32>().is_ok() => (token, "int4"),
        _ => (token, if token.contains('.') { "numeric" } else { "int8" }),
    };
    let base = SqlType::from_name(name.trim_end_matches("[]")).unwrap();
    let of = if name.ends_with("[]") { base.array() } else { base };
    let unquoted = text.strip_prefix('\'').and_then(|text| text.strip_suffix('\'')).unwrap_or(text);
    (
        if text == "NULL" {
            Datum::Null
        } else {
            parse_text(of, &unquoted.replace("''", "'"), session).unwrap()
        },
        of,
    )
}

fn evaluate(case: &str, tokens: &Regex, session: &Session) -> SqlResult<String> {
    let call = case.strip_suffix(')').and_then(|call| call.split_once('('));
    let mut tokens: Vec<&str> =
        tokens.find_iter(call.map_or(case, |call| call.1)).map(|token| token.as_str()).collect();
    let name = call.map_or_else(|| tokens.remove(tokens.len() - 2), |call| call.0);
    let (values, mut types): (Vec<_>, Vec<_>) =
        tokens.iter().map(|token| parse_literal(token, session)).unzip();
    let mut rows = vec![values.clone()];
    if is_aggregate(name) {
        types = types.iter().map(|array| array.element().unwrap()).collect();
        let row = |index| values.iter().map(|column| column.as_array()?.get(index).cloned()).collect();
        rows = (0..).map_while(|index: usize| row(index)).collect();
    }
    let function = match types[..] {
        [right] if call.is_none() => resolve_operator(name, None, right)?,
        [left, right] if call.is_none() => resolve_operator(name, Some(left), right)?,
        _ => resolve_function(name, &types)?,
    };
    for row in &mut rows {
        for (index, value) in row.iter_mut().enumerate() {
            *value = cast(value.clone(), types[index], function.arguments[index], session)?;
        }
    }
    let rows = run(&function, &rows, session)?;
    let show = |(index, value): (usize, &Datum)| match value {
        Datum::Null => "NULL".to_owned(),
        _ => to_text(value, function.columns.get(index).map_or(function.result, |column| column.1), session),
    };
    let show_row = |row: &Vec<Datum>| row.iter().enumerate().map(show).collect::<Vec<_>>().join(" | ");
    let shown: Vec<String> = rows.iter().map(show_row).collect();
    Ok(if shown.is_empty() {
        "no rows".into()
    } else {
        format!("{} [{}]", function.result, shown.join("] ["))
    })
}

fn tokenizer() -> Regex {
    Regex::new(r"'(?:[^']|'')*'[^\s,]*|[^\s,]+").unwrap()
}

fn check(cases: &str) {
    let (tokens, session) = (tokenizer(), Session::new());
    let mut differences = String::new();
    for line in cases.lines() {
        let (case, expected) = line.split_once(" => ").unwrap();
        let found = evaluate(case, &tokens, &session)
            .unwrap_or_else(|error| format!("{} {}", error.code, error.message));
        let found = found.replace('\n', "\\n");
        if found != expected {
            differences += &format!("{line}\n    but found {found}\n");
        }
    }
    assert!(differences.is_empty(), "{differences}");
}

#[test]
fn numbers_match_postgresql() {
    check(include_str!("cases/numbers.txt"));
}

#[test]
fn strings_match_postgresql() {
    check(include_str!("cases/strings.txt"));
}

#[test]
fn groups_of_regular_expressions_match_postgresql() {
    check(include_str!("cases/regex_groups.txt"));
}

#[test]
fn arrays_match_postgresql() {
    check(include_str!("cases/arrays.txt"));
}

#[test]
fn dates_and_times_match_postgresql() {
    check(include_str!("cases/datetimes.txt"));
}

#[test]
fn json_matches_postgresql() {
    check(include_str!("cases/json.txt"));
}

#[test]
fn aggregates_match_postgresql() {
    check(include_str!("cases/aggregates.txt"));
}

#[test]
fn clocks_and_random_numbers_come_from_the_session() {
    check(
        "now() => timestamp with time zone [2000-01-01 00:59:59+01]\n\
         statement_timestamp() => timestamp with time zone [2000-01-01 01:00:00+01]\n\
         clock_timestamp() => timestamp with time zone [2000-01-01 01:00:01+01]\n\
         current_date() => date [2000-01-01]\n\
         localtime() => time without time zone [00:59:59]\n\
         age('1999-11-30'::date) => interval [1 mon 1 day]\n\
         random() => double precision [0.9999999999999999]\n\
         gen_random_uuid() => uuid [ffffffff-ffff-4fff-bfff-ffffffffffff]",
    );
}

#[test]
fn missing_features_are_refused_by_name() {
    check(
        "'aa' ~ '(a)\\1' => 0A000 a back reference in a regular expression is not supported\n\
         'a' ~ 'a(?!b)' => 0A000 lookahead or lookbehind in a regular expression is not supported\n\
         to_ascii('a') => 0A000 function to_ascii is not supported",
    );
}

#[test]
fn large_results_are_refused() {
    let (tokens, session) = (tokenizer(), Session::new());
    for case in ["repeat('ab', 2147483647)", "lpad('a', 2147483647)", "format('%2147483647s', 'a')"] {
        assert_eq!(evaluate(case, &tokens, &session).unwrap_err().code, SqlState::PROGRAM_LIMIT_EXCEEDED);
    }
}

#[test]
fn patterns_take_no_exponential_time() {
    let text = "a".repeat(500);
    check(&format!("'{text}' ~~ '{}b' => boolean [f]", "%a".repeat(100)));
    check(&format!("'{text}' ~ '^(a*)*(a|aa)+b' => boolean [f]"));
    let nested = format!("{}a{}", "(".repeat(10_000), ")".repeat(10_000));
    for pattern in [&nested, "((a{255}){255}){255}"] {
        check(&format!(
            "'a' ~ '{pattern}' => 2201B invalid regular expression: regular expression is too complex"
        ));
    }
}

#[test]
fn nested_counts_take_few_steps_for_each_character() {
    let limit = |steps| if steps < 3_000_000 { Ok(()) } else { Err(WorkStop::NeedsThread) };
    let text = "a".repeat(400_000);
    let (function, session) =
        (resolve_operator("~", Some(SqlType::TEXT), SqlType::TEXT).unwrap(), Session::new());
    for (end, expected) in [("", false), ("b", true)] {
        let row = vec![format!("{text}{end}").into(), "(a{1,100}){1,50}b".into()];
        assert_eq!(
            supervise(limit, || run(&function, &[row], &session)),
            Ok(Ok(vec![vec![expected.into()]]))
        );
    }
}

#[test]
fn groups_take_few_steps_for_each_character() {
    let limit = |steps| if steps < 3_000_000 { Ok(()) } else { Err(WorkStop::NeedsThread) };
    let case = format!("regexp_match('{}c', '(a|b)*(.+?)$')", "ab".repeat(10_000));
    let result = supervise(limit, || evaluate(&case, &tokenizer(), &Session::new()));
    assert_eq!(result, Ok(Ok("text[] [{b,c}]".to_owned())));
}

#[test]
fn the_longest_match_wins() {
    check(
        "substring('x.tar.gz', '\\w+(?:\\.tar)?(?:\\.tar\\.gz)?') => text [x.tar.gz]\n\
         substring('abcd', 'bcd|a|abc') => text [abc]",
    );
}

#[test]
fn long_searches_and_calculations_stop() {
    let limit = |steps| if steps < 200_000 { Ok(()) } else { Err(WorkStop::NeedsThread) };
    let (tokens, session, long, numbers) = (tokenizer(), Session::new(), "a".repeat(5000), "1,".repeat(1000));
    for case in [
        format!("'{long}{long}' ~~ '%{long}b'"),
        format!("'{long}' ~ '(a{{100}}){{50}}b'"),
        format!("regexp_count('{long}', 'a.*b|a')"),
        format!("position('{long}{long}'::bytea, '{long}b'::bytea)"),
        format!("'[{numbers}2]'::jsonb @> '[{}2]'::jsonb", "2,".repeat(1000)),
        format!("'[{numbers}2]'::jsonb ?| '{{{numbers}2}}'::text[]"),
        "ln(2.5)".to_owned(),
        "'1e131000'::numeric / 7.0".to_owned(),
    ] {
        let result = supervise(limit, || evaluate(&case, &tokens, &session));
        assert_eq!(result, Err(WorkStop::NeedsThread), "{}", &case[case.len() - 7..]);
    }
}

#[test]
fn comparisons_choose_a_type_for_both_sides() {
    let cases = "int2 int8 int8, int4 numeric numeric, int4 float4 float8, float4 unknown float4, \
        unknown unknown text, varchar varchar text, name text text, name unknown name, \
        bpchar varchar bpchar, bpchar text text, char unknown char, char text text, regclass int4 oid, \
        oid int8 oid, regtype unknown oid, date timestamptz timestamptz, _int4 unknown _int4, \
        _int4 _int8 none, json json none, int4 text none, uuid varchar none, oid numeric none";
    for case in cases.split(", ") {
        let types: Vec<_> = case.split(' ').map(SqlType::from_name).collect();
        let (left, right) = (types[0].unwrap(), types[1].unwrap());
        assert_eq!(comparison_type("=", left, right).ok(), types[2], "{case}");
        assert_eq!(comparison_type("=", right, left).ok(), types[2], "{case}");
    }
}

fn extreme_values(of: SqlType, session: &Session) -> Vec<Datum> {
    let texts = match (of.base, of.is_array) {
        (BaseType::Text, true) => "{};{NULL};{a,0};{-2147483648};{2147483647,ä}",
        (_, true) => "{};{NULL};{1,NULL,1}",
        (BaseType::Bool, _) => "t;f",
        (BaseType::Int2, _) => "0;-1;1;-32768;32767",
        (BaseType::Int4, _) => "0;-1;1;2;-2147483648;2147483647",
        (BaseType::Int8, _) => "0;-1;1;-9223372036854775808;9223372036854775807",
        (BaseType::Oid | BaseType::RegClass | BaseType::Xid8, _) => "0;4294967295",
        (BaseType::Float4, _) => "0;-1;3e38;1e-45;NaN;-Infinity",
        (BaseType::Float8, _) => "0;-1;0.5;1.7e308;-1.7e308;5e-324;NaN;Infinity;-Infinity",
        (BaseType::Numeric, _) => "0;-1;1;0.5;1e40;-1e-40;NaN;Infinity;-Infinity",
        (BaseType::Inet, _) => "0.0.0.0/0;255.255.255.255;::/127",
        (BaseType::Cidr, _) => "0.0.0.0/0;255.255.255.255;::/127",
        (BaseType::Macaddr, _) => "00:00:00:00:00:00;ff:ff:ff:ff:ff:ff",
        (BaseType::Macaddr8, _) => "00:00:00:00:00:00:00:00;ff:ff:ff:ff:ff:ff:ff:ff",
        (BaseType::Tid, _) => "(0,0);(4294967295,65535)",
        (BaseType::Ltree, _) => ";a;a.b_c.a",
        (BaseType::Lquery, _) => "*;a;*{0,65535}.!a|b*@.*{2}",
        (BaseType::Vector, _) => "[0];[1e-45];[3e38];[0,0];[-3e38,3e38]",
        (BaseType::Bit | BaseType::Varbit, _) => ";1;101010101",
        (BaseType::TimeTz, _) => "00:00+15:59;24:00-15:59",
        (BaseType::TsVector, _) => ";ä;a:1A,16383 b:2",
        (BaseType::TsQuery, _) => ";ä:*;!a <16384> (b | !c:A)",
        (BaseType::RegConfig, _) => "simple;english",
        (BaseType::JsonPath, _) => "$;strict -$.**[last].keyvalue();$ ? (@ == $x)",
        (base, _) if base.range_of_multirange().is_some() => "{};{(,)}",
        _ if of.category() == b'R' => "empty;(,)",
        (BaseType::Uuid, _) => "00000000-0000-0000-0000-000000000000",
        (BaseType::Bytea, _) => ";\\x00;\\xff5c25",
        (BaseType::Date, _) => "4714-11-24 BC;2000-02-29;5874897-12-31;infinity;-infinity",
        (BaseType::Time, _) => "00:00;24:00",
        (BaseType::Timestamp | BaseType::TimestampTz, _) => {
            "4714-11-24 00:00+00 BC;2000-02-29;294276-12-31 23:59:59.999999+00;infinity;-infinity"
        }
        (BaseType::Interval, _) => {
            let extremes = [(0, 0), (1, -1), (i32::MAX, i64::MAX), (i32::MIN, i64::MIN), (0, i64::MIN)];
            let interval =
                |(days, micros)| Datum::Interval(sql_types::Interval { months: days, days, micros });
            return extremes.map(interval).into_iter().chain([Datum::Null]).collect();
        }
        (BaseType::Record, _) => {
            return vec![sql_types::SqlRecord::new([].into(), Vec::new()).unwrap().into(), Datum::Null];
        }
        (BaseType::Enum(_), _) => return vec![Datum::enum_value(0, ""), Datum::Null],
        (BaseType::Json | BaseType::Jsonb, _) => r#"null;"ä";[];{};[1,[null]];{"a":[{"a":1e40}]}"#,
        _ => {
            ";äö€;\\;%_;(ä|)*;%2$*s%;g;UTF8;base64;epoch;week;millennium;julian;+15;\
             S0,9.9PRth;9.9EEEE;-2147483648 99 99;IYYY IDDD J Y,YYYth HH DD\"\\"
        }
    };
    texts.split(';').map(|text| parse_text(of, text, session).unwrap()).chain([Datum::Null]).collect()
}

#[test]
#[ignore = "cargo xtask test --long models"]
fn extreme_values_cause_no_panic() {
    const MAX_CALLS: usize = 2000;
    let session = Session::new();
    for overload in SIGNATURES.functions.values().chain(SIGNATURES.operators.values()).flatten() {
        let concrete = |index| match overload.parameter(index) {
            Declared::Type(declared) => declared,
            Declared::AnyEnum => BaseType::Enum(16_384).into(),
            Declared::AnyArray | Declared::CompatibleArray => SqlType::INT4.array(),
            _ => SqlType::INT4,
        };
        let types: Vec<_> =
            (0..overload.parameters.len() + usize::from(overload.is_variadic)).map(concrete).collect();
        let function = crate::overloads::instantiate(overload, &types).unwrap();
        let choices: Vec<_> = types.iter().map(|&of| extreme_values(of, &session)).collect();
        let combinations: usize = choices.iter().map(Vec::len).product();
        // A prime stride visits all combinations of a few arguments, and a mixed sample of many.
        for mut number in (0..combinations.min(MAX_CALLS)).map(|call| call * 7919) {
            let mut pick = |values: &Vec<Datum>| {
                let value = values[number % values.len()].clone();
                number /= values.len();
                value
            };
            let row: Vec<Datum> = choices.iter().map(&mut pick).collect();
            let outcome = run(&function, &[row.clone(), row.clone()], &session);
            let is_internal = outcome.is_err_and(|error| error.code == SqlState::INTERNAL_ERROR);
            assert!(!is_internal, "{} {row:?}", overload.name);
        }
    }
}
