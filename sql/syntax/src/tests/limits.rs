//! Tests that no text overflows the stack, takes unbounded memory or causes a panic.

use sql_types::SqlState;

use super::statements::SAMPLES;
use super::{parse, parse_error, parse_one};
use crate::{MAX_DEPTH, MAX_TOKENS};

/// Each shape is a start, a part that is repeated, a middle, and a second part that is repeated as often.
const SHAPES: &[[&str; 4]] = &[
    ["select ", "(", "1", ")"],
    ["select ", "not ", "a", ""],
    ["select ", "- ", "a", ""],
    ["select ", "", "1", " operator(pg_catalog.+) 1"],
    ["select ", "1+1+1+1+1+1+1+1+1+1+1+1+1+1+1+1+1+(", "1", ") is null"],
    ["select ", "", "1", "::int"],
    ["select ", "", "1", " is null"],
    ["select ", "", "1", " at time zone 'a'"],
    ["select ", "", "1", " not in (select 1)"],
    ["select ", "(", "a", ")[1]"],
    ["select ", "a[", "1", "]"],
    ["select ", "f(", "1", ")"],
    ["select ", "left(", "1", ")"],
    ["select ", "f(1 order by ", "1", ")"],
    ["select ", "f() over (order by ", "1", ")"],
    ["select ", "f() filter (where ", "1", ")"],
    ["select ", "substring(", "1", ")"],
    ["select ", "substring(a for ", "1", ")"],
    ["select ", "cast(", "1", " as int)"],
    ["select ", "case when ", "1", " then 1 end"],
    ["select ", "array[", "1", "]"],
    ["select array", "[", "1", "]"],
    ["select ", "(", "a", ").b"],
    ["select ", "(1, ", "1", ")"],
    ["select ", "a in (", "1", ")"],
    ["select ", "a like any (", "1", ")"],
    ["select ", "a like b escape (", "1", ")"],
    ["select ", "a or b and (", "1", ")"],
    ["select ", "(select ", "1", ")"],
    ["select ", "exists (select where ", "1", ")"],
    ["", "(", "select", ")"],
    ["", "(", "select", " union select)"],
    ["", "select intersect (", "select", ")"],
    ["", "with w as (", "select", ") select"],
    ["select from ", "(select from ", "t", ") t"],
    ["select from ", "", "t", ", t"],
    ["select from ", "", "t", " cross join t"],
    ["select from ", "t join ", "t", " on true"],
    ["select from ", "(", "t cross join t", ")"],
];

#[test]
fn the_highest_trees_need_at_most_half_of_a_stack() {
    let check = || {
        for [start, before, middle, after] in SHAPES {
            let build = |count| [start, &*before.repeat(count), middle, &*after.repeat(count)].concat();
            let refused = (1..=MAX_DEPTH).find(|count| parse(&build(*count)).is_err()).expect(before);
            assert!(refused >= MAX_DEPTH / 7, "{}", build(refused));
            let highest = parse_one(&build(refused - 1));
            assert_eq!(highest.clone(), highest);
            for count in [refused, 2000] {
                assert_eq!(parse_error(&build(count)).code, SqlState::STATEMENT_TOO_COMPLEX, "{}", build(2));
            }
        }
    };
    std::thread::Builder::new().stack_size(1 << 20).spawn(check).unwrap().join().unwrap();
}

#[test]
fn the_heights_of_chains_add_up() {
    let chain = "::int".repeat(MAX_DEPTH * 2 / 3);
    parse_one(&format!("select (1{chain}) * (1{chain}), 1{chain}"));
    for text in [
        format!("select (1{chain}){chain}"),
        format!("select f(1{chain}, 1){chain}"),
        format!("select (select from t where 1{chain}){chain}"),
        format!("{}select 1{chain}{}", "(".repeat(MAX_DEPTH / 5), " union select)".repeat(MAX_DEPTH / 5)),
    ] {
        assert_eq!(parse_error(&text).code, SqlState::STATEMENT_TOO_COMPLEX);
    }
}

#[test]
fn flat_lists_are_limited_only_by_the_number_of_tokens() {
    parse_one(&format!("select where a{}", " or a = 1 and b".repeat(5000)));
    parse_one(&format!("select 1{}", " + 1 || a * 2".repeat(5000)));
    parse_one(&format!("select{}", " union all select".repeat(5000)));
    parse_one(&format!("insert into t values (1){}", ", (1)".repeat(5000)));
    assert_eq!(parse_error(&";".repeat(MAX_TOKENS + 1)).code, SqlState::PROGRAM_LIMIT_EXCEEDED);
    // The lexer must not read the run again for each sign.
    assert_eq!(parse_error(&format!("select {}", "+".repeat(200_000))).code, SqlState::STATEMENT_TOO_COMPLEX);
}

#[test]
fn mutated_statements_never_panic() {
    const PIECES: &[&str] =
        &["'", "\"", "e'\\", "u&'\\", "u&\"", "$", "$é$", "/*", "--", "\n", "é", "\0", "(", ")", "[", "1e"];
    let mut state = 36_u64;
    let mut below = |limit: usize| {
        state = state.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1_442_695_040_888_963_407);
        (state >> 33) as usize % limit
    };
    let words: Vec<&str> = SAMPLES.iter().flat_map(|text| text.split_inclusive(' ')).collect();
    let mut accepted = 0;
    for _ in 0..20_000 {
        let mut text = SAMPLES[below(SAMPLES.len())].to_owned();
        for _ in 0..=below(3) {
            let start = text.floor_char_boundary(below(text.len() + 1));
            let end = text.floor_char_boundary(start + [0, 1, below(20), text.len()][below(4)]);
            let piece = [PIECES[below(PIECES.len())], words[below(words.len())], ""][below(3)];
            text.replace_range(start..end, piece);
        }
        match parse(&text) {
            Ok(_) => accepted += 1,
            Err(error) => assert!(text.is_char_boundary(error.position.unwrap_or(0)), "{text}"),
        }
    }
    assert!(accepted > 1000, "only {accepted} texts reached the end of the grammar");
}
