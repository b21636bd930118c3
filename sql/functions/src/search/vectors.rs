//! Functions that change or read a `tsvector`.

use std::collections::BTreeSet;

use sql_types::search::{Lexeme, Occurrence, SearchVector, weight_of_letter};
use sql_types::{Datum, SqlError, SqlResult, SqlState, SqlType};

use crate::call::{FunctionCall, Rows};
use crate::errors::invalid_parameter;
use crate::limits::collect_array;
use crate::signature::{CHAR, Declared, INT4, Signatures, TEXT, TEXT_ARRAY, TSVECTOR};

pub(super) fn declare(table: &mut Signatures) {
    table.scalar("||", &[TSVECTOR, TSVECTOR], TSVECTOR, concatenate);
    table.scalar("length", &[TSVECTOR], INT4, |call| {
        Ok(Datum::Int(call.search_vector(0)?.lexemes.len() as i64))
    });
    table.scalar("strip", &[TSVECTOR], TSVECTOR, |call| {
        keep_changed(call, |lexeme| {
            lexeme.occurrences.clear();
            true
        })
    });
    table.scalar("setweight", &[TSVECTOR, CHAR], TSVECTOR, set_weight);
    table.scalar("setweight", &[TSVECTOR, CHAR, TEXT_ARRAY], TSVECTOR, set_weight);
    table.scalar("ts_delete", &[TSVECTOR, TEXT], TSVECTOR, |call| {
        let word = call.text(1)?;
        keep_changed(call, |lexeme| lexeme.word != word)
    });
    table.scalar("ts_delete", &[TSVECTOR, TEXT_ARRAY], TSVECTOR, |call| {
        let words = words(call.array(1)?);
        keep_changed(call, |lexeme| !words.contains(lexeme.word.as_str()))
    });
    table.scalar("ts_filter", &[TSVECTOR, Declared::Type(SqlType::CHAR.array())], TSVECTOR, |call| {
        let weights = call.array(1)?.iter().map(weight).collect::<SqlResult<BTreeSet<u8>>>()?;
        keep_changed(call, |lexeme| {
            lexeme.occurrences.retain(|occurrence| weights.contains(&occurrence.weight));
            !lexeme.occurrences.is_empty()
        })
    });
    table.scalar("tsvector_to_array", &[TSVECTOR], TEXT_ARRAY, |call| {
        collect_array(call.search_vector(0)?.lexemes.into_iter().map(|lexeme| lexeme.word.into()))
    });
    table.scalar("array_to_tsvector", &[TEXT_ARRAY], TSVECTOR, from_array);
    let columns =
        [("lexeme", SqlType::TEXT), ("positions", SqlType::INT2.array()), ("weights", SqlType::TEXT.array())];
    table.set("unnest", &[TSVECTOR], Declared::Type(SqlType::RECORD), rows).columns(&columns);
}

/// Changes each lexeme of the first argument, and keeps it if `change` returns true.
fn keep_changed(call: &FunctionCall<'_>, change: impl FnMut(&mut Lexeme) -> bool) -> SqlResult<Datum> {
    let mut vector = call.search_vector(0)?;
    vector.lexemes.retain_mut(change);
    vector.to_datum()
}

fn words(elements: &[Datum]) -> BTreeSet<&str> {
    elements.iter().filter_map(Datum::as_str).collect()
}

fn weight(letter: &Datum) -> SqlResult<u8> {
    let letter = letter.as_str().ok_or_else(|| {
        SqlError::new(SqlState::NULL_VALUE_NOT_ALLOWED, "weight array may not contain nulls")
    })?;
    letter
        .chars()
        .next()
        .and_then(weight_of_letter)
        .ok_or_else(|| invalid_parameter(format!("unrecognized weight: \"{letter}\"")))
}

fn set_weight(call: &FunctionCall<'_>) -> SqlResult<Datum> {
    let (weight, chosen) = (weight(call.value(1))?, call.value(2).as_array().map(words));
    keep_changed(call, |lexeme| {
        if chosen.as_ref().is_none_or(|chosen| chosen.contains(lexeme.word.as_str())) {
            lexeme.occurrences.iter_mut().for_each(|occurrence| occurrence.weight = weight);
        }
        true
    })
}

/// Joins two vectors. The positions of the second one move behind those of the first one.
fn concatenate(call: &FunctionCall<'_>) -> SqlResult<Datum> {
    let (mut lexemes, mut later) = (call.search_vector(0)?.lexemes, call.search_vector(1)?.lexemes);
    let last = lexemes
        .iter()
        .filter_map(|lexeme| lexeme.occurrences.last())
        .map(|last| last.position)
        .max()
        .unwrap_or(0);
    for occurrence in later.iter_mut().flat_map(|lexeme| &mut lexeme.occurrences) {
        occurrence.position = Occurrence::at((occurrence.position + last).into()).position;
    }
    lexemes.append(&mut later);
    SearchVector::new(lexemes)?.to_datum()
}

fn from_array(call: &FunctionCall<'_>) -> SqlResult<Datum> {
    let lexeme = |element: &Datum| match element.as_str() {
        None => Err(SqlError::new(SqlState::NULL_VALUE_NOT_ALLOWED, "lexeme array may not contain nulls")),
        Some("") => Err(SqlError::new(
            SqlState::ZERO_LENGTH_CHARACTER_STRING,
            "lexeme array may not contain empty strings",
        )),
        Some(word) => Ok(Lexeme { word: word.to_owned(), occurrences: Vec::new() }),
    };
    SearchVector::new(call.array(0)?.iter().map(lexeme).collect::<SqlResult<_>>()?)?.to_datum()
}

fn rows(call: &FunctionCall<'_>) -> SqlResult<Rows> {
    Ok(Box::new(call.search_vector(0)?.lexemes.into_iter().map(|Lexeme { word, occurrences }| {
        let list = |item: fn(&Occurrence) -> Datum| {
            (!occurrences.is_empty()).then(|| Datum::array(occurrences.iter().map(item).collect())).into()
        };
        vec![
            word.into(),
            list(|at| i64::from(at.position).into()),
            list(|at| ["D", "C", "B", "A"][usize::from(at.weight)].into()),
        ]
    })))
}
