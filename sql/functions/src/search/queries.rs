//! Builds queries from the words of users, and from other queries.

use std::collections::BTreeSet;

use sql_types::search::{QueryItem, SearchConfig, SearchOperand, SearchQuery};
use sql_types::{Datum, SqlResult, check_value_size};

use super::documents::lexemes_of;
use crate::call::FunctionCall;
use crate::signature::{BOOL, INT4, Signatures, TSQUERY};

pub(super) fn declare(table: &mut Signatures) {
    table.scalar("&&", &[TSQUERY, TSQUERY], TSQUERY, |call| join(call, QueryItem::And));
    table.scalar("||", &[TSQUERY, TSQUERY], TSQUERY, |call| join(call, QueryItem::Or));
    for (name, count) in [("<->", 2), ("tsquery_phrase", 2), ("tsquery_phrase", 3)] {
        table.scalar(name, &[TSQUERY, TSQUERY, INT4][..count], TSQUERY, |call| {
            join(call, QueryItem::phrase(call.optional_int(2).unwrap_or(1))?)
        });
    }
    table.scalar("!!", &[TSQUERY], TSQUERY, |call| {
        let mut query = call.search_query(0)?;
        query.items.extend((!query.items.is_empty()).then_some(QueryItem::Not));
        query.to_datum()
    });
    table
        .scalar("numnode", &[TSQUERY], INT4, |call| Ok(Datum::Int(call.search_query(0)?.items.len() as i64)));
    table.scalar("@>", &[TSQUERY, TSQUERY], BOOL, |call| {
        Ok(words(call, 0)?.is_superset(&words(call, 1)?).into())
    });
    table.scalar("<@", &[TSQUERY, TSQUERY], BOOL, |call| {
        Ok(words(call, 0)?.is_subset(&words(call, 1)?).into())
    });
}

fn words(call: &FunctionCall<'_>, index: usize) -> SqlResult<BTreeSet<String>> {
    Ok(call.search_query(index)?.operands().map(|operand| operand.word.clone()).collect())
}

fn join(call: &FunctionCall<'_>, operator: QueryItem) -> SqlResult<Datum> {
    let mut query = call.search_query(0)?;
    query.join(operator, call.search_query(1)?);
    query.to_datum()
}

/// Replaces the text of an operand by its lexemes, with the operator between them. The result still has its stop words.
fn expand(config: SearchConfig, operand: &SearchOperand, operator: &QueryItem) -> SqlResult<SearchQuery> {
    let mut words = lexemes_of(config, &operand.word)?;
    while words.pop_if(|last| last.is_empty()).is_some() {}
    let mut query = SearchQuery::default();
    for word in words.into_iter().skip_while(String::is_empty) {
        check_value_size(query.items.len() * size_of::<QueryItem>())?;
        query.join(operator.clone(), SearchQuery::of_lexeme(SearchOperand { word, ..*operand })?);
    }
    if query.items.is_empty() { SearchQuery::of_lexeme(SearchOperand::default()) } else { Ok(query) }
}

/// Reads a query with the operators of `tsquery`, whose operands are words.
pub(super) fn with_operators(config: SearchConfig, text: &str) -> SqlResult<Datum> {
    SearchQuery::parse(text, |operand| expand(config, &operand, &QueryItem::Phrase(1)))?
        .without_stop_words()
        .to_datum()
}

pub(super) fn of_words(config: SearchConfig, text: &str, operator: QueryItem) -> SqlResult<Datum> {
    expand(config, &SearchOperand { word: text.to_owned(), ..SearchOperand::default() }, &operator)?
        .without_stop_words()
        .to_datum()
}

/// Reads words, phrases in double quotes, `or`, and `-` for not. No text is an error.
pub(super) fn of_web_search(config: SearchConfig, mut text: &str) -> SqlResult<Datum> {
    let is_separator = |character: char| character.is_whitespace() || "!&|()<".contains(character);
    let (mut query, mut needs_operand) = (String::new(), true);
    loop {
        check_value_size(query.len())?;
        text = text.trim_start_matches(is_separator);
        if text.is_empty() {
            return with_operators(config, &if needs_operand { query + "' '" } else { query });
        } else if !needs_operand {
            let continues =
                |rest: &&str| !rest.starts_with(|next: char| next.is_alphanumeric() || "-_".contains(next));
            let after_or = text
                .split_at_checked(2)
                .filter(|(word, _)| word.eq_ignore_ascii_case("or"))
                .map(|(_, rest)| rest);
            let after_or = after_or
                .filter(continues)
                .filter(|rest| rest.chars().skip(1).any(|next| !next.is_whitespace()));
            query.push(if after_or.is_some() { '|' } else { '&' });
            (text, needs_operand) = (after_or.unwrap_or(text), true);
        } else if let Some(rest) = text.strip_prefix('-') {
            query.push('!');
            text = rest;
        } else {
            let operand;
            (operand, text) = match text.strip_prefix('"') {
                Some(quoted) => quoted.split_once('"').unwrap_or((quoted, "")),
                None => {
                    let mut later = text.char_indices().skip(1);
                    text.split_at(
                        later
                            .find(|(_, next)| is_separator(*next) || "\":".contains(*next))
                            .map_or(text.len(), |(end, _)| end),
                    )
                }
            };
            query += &format!("'{} '", operand.replace('\\', "\\\\").replace('\'', "''"));
            needs_operand = false;
        }
    }
}
