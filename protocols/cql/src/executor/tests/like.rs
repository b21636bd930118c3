//! Tests LIKE queries with SASI indexes. The results of random queries are compared with a simple evaluation of the
//! pattern for every row.

use proptest::{collection::vec, prelude::*, sample::select};

use super::{all_pages, runner, story::StatementRunner};
use crate::{
    executor::index_builder,
    messages::{ResultBody, StatementRequest},
};

const ANALYZERS: &str = "org.apache.cassandra.index.sasi.analyzer.";

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Analyzer {
    None,
    IgnoresCase,
    SplitsAtCommas,
}

impl Analyzer {
    fn options(self) -> String {
        match self {
            Analyzer::None => String::new(),
            Analyzer::IgnoresCase => {
                format!(", 'analyzer_class': '{ANALYZERS}NonTokenizingAnalyzer', 'case_sensitive': 'false'")
            }
            Analyzer::SplitsAtCommas => format!(", 'analyzer_class': '{ANALYZERS}DelimiterAnalyzer'"),
        }
    }

    fn terms(self, text: &str) -> Vec<String> {
        match self {
            Analyzer::None => vec![text.to_owned()],
            Analyzer::IgnoresCase => vec![text.to_lowercase()],
            Analyzer::SplitsAtCommas => {
                text.split(',').filter(|term| !term.is_empty()).map(str::to_owned).collect()
            }
        }
    }
}

/// A pattern. The flags are true if it begins or ends with a wildcard.
#[derive(Clone, Debug)]
struct Pattern {
    begins: bool,
    text: String,
    ends: bool,
}

impl Pattern {
    fn holds(&self, analyzer: Analyzer, text: &str) -> bool {
        let holds = |term: &String, wanted: &String| match (self.begins, self.ends) {
            (false, false) => term == wanted,
            (false, true) => term.starts_with(wanted),
            (true, false) => term.ends_with(wanted),
            (true, true) => term.contains(wanted),
        };
        let (terms, wanted) = (analyzer.terms(text), analyzer.terms(&self.text));
        !wanted.is_empty() && wanted.iter().all(|wanted| terms.iter().any(|term| holds(term, wanted)))
    }
}

/// Returns short texts of few letters. Some of them are longer than what an index entry contains.
fn text() -> impl Strategy<Value = String> {
    let short = "[aAb,]{1,4}";
    prop_oneof![4 => short, 1 => short.prop_map(|end| "a".repeat(1_022) + &end)]
}

fn build_indexes(runner: &StatementRunner) {
    let tasks = runtime::task::runtime(1).unwrap();
    assert!(tasks.block_on(index_builder::build_all(&runner.executor().store)));
}

#[test]
fn a_text_with_too_many_terms_is_rejected() {
    let mut runner = runner(usize::MAX);
    let words: Vec<String> = (0..70_000).map(|number| number.to_string()).collect();
    let options = format!("{{'analyzer_class': '{ANALYZERS}StandardAnalyzer'}}");
    runner.run_script(&format!(
        "CREATE KEYSPACE test WITH replication = {{'class': 'SimpleStrategy', 'replication_factor': 1}}
USE test
CREATE TABLE t (k int PRIMARY KEY, v text)
CREATE CUSTOM INDEX i ON t (v) USING 'org.apache.cassandra.index.sasi.SASIIndex' WITH OPTIONS = {options}
"
    ));
    let insert = format!("INSERT INTO t (k, v) VALUES (1, '{}')", words.join(" "));
    let error = runner.execute(&insert, StatementRequest::default()).unwrap_err();
    assert!(format!("{error:?}").contains("has too many terms for index i"), "{error:?}");
}

/// Tests a search like those of Zipkin: for a rare annotation of a service with many spans, or the other way round.
#[test]
fn the_rarest_value_finds_the_rows() {
    let mut runner = runner(usize::MAX);
    let mut script =
        "CREATE KEYSPACE test WITH replication = {'class': 'SimpleStrategy', 'replication_factor': 1}
USE test
CREATE TABLE span (id int PRIMARY KEY, service text, note text)
CREATE CUSTOM INDEX ON span (service) USING 'org.apache.cassandra.index.sasi.SASIIndex'
CREATE CUSTOM INDEX ON span (note) USING 'org.apache.cassandra.index.sasi.SASIIndex'
"
        .to_owned();
    for id in 0..2_000 {
        let service = if id % 400 == 7 { "small" } else { "large" };
        let note = if id % 400 == 9 { "rare" } else { "frequent" };
        script += &format!("INSERT INTO span (id, service, note) VALUES ({id}, '{service}', '{note}')\n");
    }
    runner.run_script(&script);
    build_indexes(&runner);
    for clause in ["service = 'large' AND note LIKE 'rare'", "service = 'small' AND note LIKE 'frequent'"] {
        let select = format!("SELECT id FROM span WHERE {clause}");
        let answered = runner.execute(&select, StatementRequest::default()).unwrap();
        let ResultBody::Rows(rows) = answered.body else { panic!() };
        assert_eq!(rows.count, 5, "{clause}");
        // The five rows and their entries were read.
        assert!(answered.warnings[0].contains("it read 10 rows"), "{clause}: {:?}", answered.warnings);
    }
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(200))]

    #[test]
    fn indexes_find_the_texts_that_match_a_pattern(
        rows in vec((0..8, proptest::option::of(text())), 0..16),
        (begins, text, ends) in (any::<bool>(), text(), any::<bool>()),
        analyzer in select(vec![Analyzer::None, Analyzer::IgnoresCase, Analyzer::SplitsAtCommas]),
        created_after in 0usize..16,
        step_rows in 1usize..9,
        page_size in 0u32..4,
    ) {
        // A pattern with several terms is refused.
        let text = if analyzer.terms(&text).len() > 1 { text.replace(',', "") } else { text };
        let pattern = Pattern { begins, text, ends };
        let mut runner = runner(step_rows);
        let mode = if begins { "CONTAINS" } else { "PREFIX" };
        let index = format!(
            "CREATE CUSTOM INDEX ON t (v) USING 'org.apache.cassandra.index.sasi.SASIIndex' WITH OPTIONS = \
             {{'mode': '{mode}'{}}}",
            analyzer.options()
        );
        let mut script = vec![
            "CREATE KEYSPACE test WITH replication = {'class': 'SimpleStrategy', 'replication_factor': 1}".to_owned(),
            "USE test".to_owned(),
            "CREATE TABLE t (k int PRIMARY KEY, v text)".to_owned(),
        ];
        let before = script.len();
        script.extend(rows.iter().map(|(k, v)| {
            let v = v.as_ref().map_or("null".to_owned(), |v| format!("'{v}'"));
            format!("INSERT INTO t (k, v) VALUES ({k}, {v})")
        }));
        script.insert((before + created_after).min(script.len()), index);
        let output = runner.run_script(&script.join("\n"));
        prop_assert!(!output.contains("INVALID") && !output.contains("CONFIG"), "{}", output);
        build_indexes(&runner);

        // A later row replaces an earlier row with the same key.
        let is_last = |at: usize| rows[at + 1..].iter().all(|(k, _)| *k != rows[at].0);
        let last = rows.iter().enumerate().filter(|(at, _)| is_last(*at)).map(|(_, row)| row);
        let matches = |v: &Option<String>| v.as_ref().is_some_and(|v| pattern.holds(analyzer, v));
        let mut expected: Vec<i32> = last.filter(|(_, v)| matches(v)).map(|(k, _)| *k).collect();
        expected.sort_by_key(|k| core_types::token_of(&k.to_be_bytes()));
        let expected: Vec<Vec<String>> = expected.iter().map(|k| vec![k.to_string()]).collect();

        let wildcard = |has: bool| if has { "%" } else { "" };
        let clause = format!("v LIKE '{}{}{}'", wildcard(begins), pattern.text, wildcard(ends));
        // The first query removes outdated entries.
        for _ in 0..2 {
            let found = all_pages(&runner, &format!("SELECT k FROM t WHERE {clause}"), page_size);
            prop_assert_eq!(&found, &expected, "{}", output);
        }
        if analyzer == Analyzer::IgnoresCase && !begins && !ends {
            let found = all_pages(&runner, &format!("SELECT k FROM t WHERE v = '{}'", pattern.text), page_size);
            prop_assert_eq!(&found, &expected, "{}", output);
        }
    }
}
