//! Tests the codes, messages and positions of errors.

use sql_types::SqlState;

use super::parse_error;

#[test]
fn a_syntax_error_points_at_the_first_token_that_cannot_follow() {
    // The sign § marks where PostgreSQL reports the error.
    for (marked, message) in [
        ("§SELEC 1", "syntax error at or near \"SELEC\""),
        ("select 'é' from§", "syntax error at end of input"),
        ("select 1 < 2 §< 3", "syntax error at or near \"<\""),
        ("select a like b §like c", "syntax error at or near \"like\""),
        ("select 'a' §'b'", "syntax error at or near \"'b'\""),
        ("select 1 §day", "syntax error at or near \"day\""),
        ("select top §1 a from t", "syntax error at or near \"1\""),
        ("select a from t qualify §b", "syntax error at or near \"b\""),
        ("select from (t§)", "syntax error at or near \")\""),
        ("create table §user (a int)", "syntax error at or near \"user\""),
        ("create table t (a int §auto_increment)", "syntax error at or near \"auto_increment\""),
        ("select 1; select §, 'open", "syntax error at or near \",\""),
        ("select §'open", "unterminated quoted string at or near \"'open\""),
        ("select 1 §/* /* */", "unterminated /* comment at or near \"/* /* */\""),
        ("select §\"\"", "zero-length delimited identifier at or near \"\"\"\""),
        ("select §12ab", "trailing junk after numeric literal at or near \"12ab\""),
        ("select from §(select 1)", "subquery in FROM must have an alias"),
        ("(select 1 limit 1) limit §2", "multiple LIMIT clauses not allowed"),
        ("create sequence s cycle §no cycle", "conflicting or redundant options"),
    ] {
        let error = parse_error(&marked.replace('§', ""));
        assert_eq!(error.code, SqlState::SYNTAX_ERROR, "{marked}");
        assert_eq!((error.message.as_str(), error.position), (message, marked.find('§')), "{marked}");
    }
}

#[test]
fn a_missing_feature_is_refused_by_name() {
    for (text, feature) in [
        ("create or replace rule r", "CREATE RULE"),
        ("create temp recursive view v (a) as select 1", "CREATE TEMPORARY RECURSIVE VIEW"),
        ("grant select (a) on t to u", "a privilege on single columns"),
        ("grant all on t to u granted by v", "GRANT .. GRANTED BY"),
        ("revoke grant option for all on t from u", "REVOKE GRANT OPTION FOR"),
        ("create table t (a int primary key deferrable)", "a deferrable primary key"),
        ("create table t (a money)", "type money"),
        ("select interval '1.5' day", "an interval type with fields"),
        ("explain (format xml) select 1", "EXPLAIN in XML or YAML"),
        ("copy t from '/file'", "COPY with a file or a program on the server"),
    ] {
        let error = parse_error(text);
        assert_eq!(error.code, SqlState::FEATURE_NOT_SUPPORTED, "{text}");
        assert_eq!(error.message, format!("{feature} is not supported"));
    }
}

#[test]
fn bad_values_get_their_own_codes() {
    for (text, code) in [
        (r"select E'\0'", SqlState::CHARACTER_NOT_IN_REPERTOIRE),
        (r"select E'\xff'", SqlState::CHARACTER_NOT_IN_REPERTOIRE),
        (r"select E'\u12'", SqlState::INVALID_ESCAPE_SEQUENCE),
        ("select $0", SqlState::UNDEFINED_PARAMETER),
        ("select $99999999999999999999", SqlState::UNDEFINED_PARAMETER),
        ("select 1::float(54)", SqlState::INVALID_PARAMETER_VALUE),
        ("create sequence s start 9223372036854775808", SqlState::NUMERIC_VALUE_OUT_OF_RANGE),
        ("copy t from stdin (format csv, quote ',')", SqlState::INVALID_PARAMETER_VALUE),
    ] {
        assert_eq!(parse_error(text).code, code, "{text}");
    }
}
