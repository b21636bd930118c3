//! Declares `pg_get_keywords`, which lists the keywords of PostgreSQL 15 and where they need quotes.

use sql_types::{Datum, SqlType, WordClass, classify_word, needs_as};

use crate::signature::{Declared, Signatures};

/// All keywords in alphabetical order, with white space between them.
const KEYWORDS: &str = include_str!("keywords.txt");

pub(crate) fn declare(table: &mut Signatures) {
    table
        .set("pg_get_keywords", &[], Declared::Type(SqlType::RECORD), |_| {
            Ok(Box::new(KEYWORDS.split_whitespace().map(describe)))
        })
        .columns(&[
            ("word", SqlType::TEXT),
            ("catcode", SqlType::CHAR),
            ("barelabel", SqlType::BOOL),
            ("catdesc", SqlType::TEXT),
            ("baredesc", SqlType::TEXT),
        ])
        .stable();
}

fn describe(word: &str) -> Vec<Datum> {
    let (code, class) = match classify_word(word) {
        WordClass::Plain => ("U", "unreserved"),
        WordClass::ColumnName => ("C", "unreserved (cannot be function or type name)"),
        WordClass::FunctionName => ("T", "reserved (can be function or type name)"),
        WordClass::Reserved => ("R", "reserved"),
    };
    let is_bare = !needs_as(word);
    let label = if is_bare { "can be bare label" } else { "requires AS" };
    vec![word.into(), code.into(), is_bare.into(), class.into(), label.into()]
}
