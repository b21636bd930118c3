//! Text search: turns texts into vectors and queries, matches them, ranks them and shows the matches.

mod documents;
mod headlines;
mod languages;
mod matching;
mod queries;
mod ranks;
mod tokens;
mod vectors;

use sql_types::search::QueryItem;
use sql_types::{Datum, SqlResult, SqlType};

use self::documents::{config_of, vector_of_texts};
use self::matching::matches;
use crate::call::{FunctionCall, ScalarBody};
use crate::signature::{
    BOOL, Declared, FLOAT4, INT4, JSON, JSONB, REGCONFIG, Signatures, TEXT, TSQUERY, TSVECTOR,
};

/// The functions whose first argument is an optional configuration, with their other arguments.
const CONFIGURED: [(&str, &[Declared], Declared, ScalarBody); 11] = [
    ("to_tsvector", &[TEXT], TSVECTOR, documents::from_text),
    ("to_tsvector", &[JSON], TSVECTOR, documents::from_json),
    ("to_tsvector", &[JSONB], TSVECTOR, documents::from_json),
    ("json_to_tsvector", &[JSON, JSONB], TSVECTOR, documents::from_json),
    ("jsonb_to_tsvector", &[JSONB, JSONB], TSVECTOR, documents::from_json),
    ("to_tsquery", &[TEXT], TSQUERY, |call| {
        config_of(call).and_then(|(config, first)| queries::with_operators(config, call.text(first)?))
    }),
    ("plainto_tsquery", &[TEXT], TSQUERY, |call| {
        config_of(call)
            .and_then(|(config, first)| queries::of_words(config, call.text(first)?, QueryItem::And))
    }),
    ("phraseto_tsquery", &[TEXT], TSQUERY, |call| {
        config_of(call)
            .and_then(|(config, first)| queries::of_words(config, call.text(first)?, QueryItem::Phrase(1)))
    }),
    ("websearch_to_tsquery", &[TEXT], TSQUERY, |call| {
        config_of(call).and_then(|(config, first)| queries::of_web_search(config, call.text(first)?))
    }),
    ("ts_headline", &[TEXT, TSQUERY], TEXT, headlines::headline),
    ("ts_headline", &[TEXT, TSQUERY, TEXT], TEXT, headlines::headline),
];

pub(crate) fn declare(table: &mut Signatures) {
    for (name, parameters, result, body) in CONFIGURED {
        table.scalar(name, parameters, result, body).stable();
        table.scalar(name, &[&[REGCONFIG], parameters].concat(), result, body);
    }
    table
        .scalar("get_current_ts_config", &[], REGCONFIG, |call| Ok(config_of(call)?.0.name().into()))
        .stable();
    for symbol in ["@@", "@@@"] {
        table.scalar(symbol, &[TSVECTOR, TSQUERY], BOOL, |call| {
            matches(&call.search_vector(0)?, &call.search_query(1)?).map(Datum::Bool)
        });
        table.scalar(symbol, &[TSQUERY, TSVECTOR], BOOL, |call| {
            matches(&call.search_vector(1)?, &call.search_query(0)?).map(Datum::Bool)
        });
    }
    table.scalar("@@", &[TEXT, TSQUERY], BOOL, text_matches).stable();
    table.scalar("@@", &[TEXT, TEXT], BOOL, text_matches).stable();
    let with_weights = [Declared::Type(SqlType::FLOAT4.array()), TSVECTOR, TSQUERY, INT4];
    for parameters in [&with_weights[..], &with_weights[1..], &with_weights[..3], &with_weights[1..3]] {
        table.scalar("ts_rank", parameters, FLOAT4, ranks::by_frequency);
        table.scalar("ts_rank_cd", parameters, FLOAT4, ranks::by_cover_density);
    }
    queries::declare(table);
    vectors::declare(table);
}

/// Matches a text with a query, or with all words of another text.
fn text_matches(call: &FunctionCall<'_>) -> SqlResult<Datum> {
    let (config, _) = config_of(call)?;
    let query = match call.optional_text(1) {
        Some(words) => queries::of_words(config, words, QueryItem::And)?,
        None => call.value(1).clone(),
    };
    let query = call.pass_on(&[query], &[SqlType::TSQUERY], |call| call.search_query(0))?;
    matches(&vector_of_texts(config, [call.text(0)?])?, &query).map(Datum::Bool)
}
