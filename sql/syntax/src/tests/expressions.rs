//! Tests constants, names, precedence, special syntax and the names of types.

use super::print_shape;
use crate::ast::{ExprKind, Literal};
use crate::{parse_expression, parse_object_name, parse_type_name};

fn parse_kind(text: &str) -> ExprKind {
    parse_expression(text).unwrap_or_else(|error| panic!("{text}: {error:?}")).kind
}

fn assert_same(pairs: &[(&str, &str)]) {
    for (left, right) in pairs {
        assert_eq!(print_shape(&parse_kind(left)), print_shape(&parse_kind(right)), "{left}");
    }
}

#[test]
fn every_form_of_string_is_decoded() {
    for (text, value) in [
        (r"'It''s \n'", r"It's \n"),
        ("'a' -- comment\n  'B'", "aB"),
        (r"E'\t\x41\101\q\'\\\xz'", "\tAAq'\\xz"),
        ("e'a'\n'\\n'", "a\n"),
        (r"E'\u00e9\U0001F600\ud83d\ude00\303\251'", "é😀😀é"),
        ("$$'A'$$", "'A'"),
        ("$Tag$ $tag$ $$ $Tag$", " $tag$ $$ "),
        (r"U&'\0041\+01F600\\'", "A😀\\"),
        (r"u&'!0041\' /* c */ UESCAPE '!'", "A\\"),
        ("/* a /* b */ c */ '--'", "--"),
    ] {
        assert_eq!(parse_kind(text), ExprKind::Literal(Literal::String(value.to_owned())), "{text}");
    }
}

#[test]
fn a_minus_becomes_part_of_its_number() {
    let integer = |digits: &str| ExprKind::Literal(Literal::Integer(digits.to_owned()));
    assert_eq!(parse_kind("-9223372036854775808"), integer("-9223372036854775808"));
    assert_eq!(parse_kind("- (-1)"), integer("1"));
    assert_eq!(parse_kind("-.5E+3"), ExprKind::Literal(Literal::Decimal("-.5e+3".to_owned())));
    assert!(matches!(parse_kind("-1::int"), ExprKind::Operator { left: None, .. }));
}

#[test]
fn names_are_folded_and_cut_between_characters() {
    let parts = ["Äb", "Se\"l", "from"].map(str::to_owned).to_vec();
    assert_eq!(parse_kind(r#"ÄB."Se""l".FROM"#), ExprKind::Column(parts));
    assert_eq!(parse_kind(&"é".repeat(40)), ExprKind::Column(vec!["é".repeat(31)]));
    let name = parse_object_name(r#"Public . "User""#, "here").unwrap();
    assert_eq!((name.schema.as_deref(), name.name.as_str()), (Some("public"), "User"));
    assert_eq!(parse_object_name("user", "here").unwrap().name, "user");
}

#[test]
fn operators_bind_as_in_postgresql() {
    assert_same(&[
        ("a or b and not c = d", "a or (b and (not (c = d)))"),
        ("not a is null", "not (a is null)"),
        ("a = b is not true", "(a = b) is not true"),
        ("a = b like c || d", "a = (b like (c || d))"),
        ("a || b + c * d ^ e", "a || (b + (c * (d ^ e)))"),
        ("a - b - c", "(a - b) - c"),
        ("-a ^ b ^ c", "((-a) ^ b) ^ c"),
        ("~ a + b || c", "(~ (a + b)) || c"),
        ("a between b and c and d", "(a between b and c) and d"),
        ("a is distinct from b = c and d", "(a is distinct from (b = c)) and d"),
        ("a + b at time zone c::text", "a + (b at time zone (c::text))"),
        ("a = any (b) = c", "(a = any (b)) = c"),
        ("a + b operator(public.*) c", "(a + b) * c"),
        ("a = not b and c", "(a = (not b)) and c"),
        ("a[1]::text", "(a[1])::text"),
        ("a<=-+b", "a <= (-(+b))"),
        ("a*/* c */b", "a * b"),
    ]);
    assert!(matches!(parse_kind("(a or b) or c or d"), ExprKind::Or(operands) if operands.len() == 4));
    assert!(matches!(parse_kind("a @- b"), ExprKind::Operator { symbol, .. } if symbol == "@-"));
}

#[test]
fn special_syntax_becomes_calls_and_operators() {
    assert_same(&[
        ("a != b", "a <> b"),
        ("a notnull", "a is not null"),
        ("a not ilike b escape c", "a !~~* like_escape(b, c)"),
        ("a like any (b)", "a ~~ some (b)"),
        ("a not similar to b", "a !~ similar_to_escape(b)"),
        ("a not in (select 1)", "not a = any (select 1)"),
        ("a in ((select 1))", "a = any (select 1)"),
        ("a at time zone b", "timezone(b, a)"),
        ("a collate pg_catalog.default || b", "(a collate \"default\") || b"),
        ("extract(YEAR from a)", r#""extract"('year', a)"#),
        ("position(a in b)", r#""position"(b, a)"#),
        ("substring(a for c from b)", "substring(a, b, c)"),
        ("substring(a for c)", "substring(a, 1, c::int)"),
        ("overlay(a placing b from c for d)", "overlay(a, b, c, d)"),
        ("trim(leading a from b)", "ltrim(b, a)"),
        ("trim(from a)", "btrim(a)"),
        ("current_catalog", "current_database()"),
        ("current_timestamp(3)", "current_timestamp::timestamptz(3)"),
        ("timestamp(3) with time zone 'a'", "cast('a' as timestamptz(3))"),
        ("pg_catalog.date 'a'", "'a'::date"),
        ("char 'ab'", "N'ab'"),
        ("interval '-2' day", "'-2 day'::interval"),
        ("(a, b)", "row(a, b)"),
        ("time + interval", r#""time" + "interval""#),
    ]);
}

#[test]
fn parentheses_around_a_subquery_are_told_from_those_around_an_expression() {
    assert!(matches!(parse_kind("(((select 1)) union (select (2)))"), ExprKind::Subquery(_)));
    assert!(matches!(parse_kind("(((select 1) limit 1) + 1)"), ExprKind::Operator { .. }));
    assert!(matches!(parse_kind("((select 1), 2)"), ExprKind::Row(_)));
    assert!(matches!(parse_kind("a in ((select 1), 2)"), ExprKind::InList { .. }));
    assert!(matches!(parse_kind("a = any ((select b)::int[])"), ExprKind::QuantifiedArray { .. }));
}

#[test]
fn types_get_the_names_of_the_catalog() {
    for (text, name, modifiers, is_array) in [
        ("INTEGER", "int4", &[][..], false),
        ("double precision[3][]", "float8", &[], true),
        ("float(24)", "float4", &[], false),
        ("decimal(5, -2) array", "numeric", &[5, -2], true),
        ("char", "bpchar", &[1], false),
        ("\"char\"", "char", &[], false),
        ("national character varying(7)", "varchar", &[7], false),
        ("time(2) without time zone", "time", &[2], false),
        ("pg_catalog.int2[]", "int2", &[], true),
        ("serial8", "bigserial", &[], false),
        ("other.int4", "other.int4", &[], false),
    ] {
        let parsed = parse_type_name(text, "here").unwrap();
        assert_eq!(
            (&*parsed.name, &*parsed.modifiers, parsed.is_array),
            (name, modifiers, is_array),
            "{text}"
        );
    }
}
