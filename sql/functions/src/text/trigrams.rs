//! The functions and operators of the extension `pg_trgm`, which measure how similar texts are.
//!
//! A trigram is three characters in a row of a word in lower case. Two spaces come before each word, and one after it.

use sql_types::{Datum, SqlResult, check_value_size, count_steps, sort_in_steps};

use crate::call::{FunctionCall, ScalarBody};
use crate::limits::collect_array;
use crate::signature::{BOOL, FLOAT4, Signatures, TEXT, TEXT_ARRAY};
use crate::text::characters::{CharacterClass, to_lower};

type Trigram = [char; 3];

/// Says with which parts of the second text the first one is compared.
#[derive(Clone, Copy, PartialEq)]
enum Extent {
    Whole,
    AnyRun,
    WholeWords,
}

const MEASURES: [(&str, ScalarBody); 8] = [
    ("similarity", |call| Ok(real(measure(call, Extent::Whole, 0)?))),
    ("word_similarity", |call| Ok(real(measure(call, Extent::AnyRun, 0)?))),
    ("strict_word_similarity", |call| Ok(real(measure(call, Extent::WholeWords, 0)?))),
    ("<->", |call| Ok(real(1.0 - measure(call, Extent::Whole, 0)?))),
    ("<<->", |call| Ok(real(1.0 - measure(call, Extent::AnyRun, 0)?))),
    ("<->>", |call| Ok(real(1.0 - measure(call, Extent::AnyRun, 1)?))),
    ("<<<->", |call| Ok(real(1.0 - measure(call, Extent::WholeWords, 0)?))),
    ("<->>>", |call| Ok(real(1.0 - measure(call, Extent::WholeWords, 1)?))),
];

const TESTS: [(&str, ScalarBody); 5] = [
    ("%", |call| is_similar(call, Extent::Whole, 0)),
    ("<%", |call| is_similar(call, Extent::AnyRun, 0)),
    ("%>", |call| is_similar(call, Extent::AnyRun, 1)),
    ("<<%", |call| is_similar(call, Extent::WholeWords, 0)),
    ("%>>", |call| is_similar(call, Extent::WholeWords, 1)),
];

pub(crate) fn declare(table: &mut Signatures) {
    for (name, body) in MEASURES {
        table.scalar(name, &[TEXT, TEXT], FLOAT4, body);
    }
    for (symbol, body) in TESTS {
        table.scalar(symbol, &[TEXT, TEXT], BOOL, body).stable();
    }
    table.scalar("show_limit", &[], FLOAT4, |call| Ok(real(threshold(call, Extent::Whole) as f32))).stable();
    table.scalar("show_trgm", &[TEXT], TEXT_ARRAY, |call| {
        collect_array(
            distinct(trigrams(call.text(0)?)?)?.into_iter().map(|trigram| String::from_iter(trigram).into()),
        )
    });
}

/// Returns whether the extension has this function or operator for two texts.
pub(crate) fn compares_texts(name: &str) -> bool {
    MEASURES.iter().chain(&TESTS).any(|(own, _)| *own == name)
}

fn real(number: f32) -> Datum {
    Datum::Float(number.into())
}

fn threshold(call: &FunctionCall<'_>, extent: Extent) -> f64 {
    let (variable, default) = match extent {
        Extent::Whole => ("pg_trgm.similarity_threshold", 0.3),
        Extent::AnyRun => ("pg_trgm.word_similarity_threshold", 0.6),
        Extent::WholeWords => ("pg_trgm.strict_word_similarity_threshold", 0.5),
    };
    call.environment.variable(variable).and_then(|text| text.parse().ok()).unwrap_or(default)
}

fn is_similar(call: &FunctionCall<'_>, extent: Extent, sought: usize) -> SqlResult<Datum> {
    Ok((f64::from(measure(call, extent, sought)?) >= threshold(call, extent)).into())
}

/// Lists the trigrams of a text in their order.
fn trigrams(text: &str) -> SqlResult<Vec<Trigram>> {
    check_value_size(2 * text.len() * size_of::<Trigram>())?;
    let mut all = Vec::new();
    for word in
        text.split(|character| !CharacterClass::Alnum.contains(character)).filter(|word| !word.is_empty())
    {
        count_steps(word.len())?;
        let mut last = [' '; 3];
        all.extend(word.chars().map(to_lower).chain([' ']).map(|character| {
            last = [last[1], last[2], character];
            last
        }));
    }
    Ok(all)
}

fn distinct(mut trigrams: Vec<Trigram>) -> SqlResult<Vec<Trigram>> {
    sort_in_steps(&mut trigrams, Ord::cmp)?;
    trigrams.dedup();
    Ok(trigrams)
}

/// Counts the distinct trigrams of a part of the searched text, and those of them that the sought text has too.
#[derive(Clone, Copy, Default)]
struct Counts {
    own: usize,
    shared: usize,
}

impl Counts {
    fn similarity(self, sought: usize) -> f32 {
        if self.shared == 0 { 0.0 } else { self.shared as f32 / (sought + self.own - self.shared) as f32 }
    }
}

/// Returns the similarity of the argument `sought` with the other argument, from 0 to 1.
fn measure(call: &FunctionCall<'_>, extent: Extent, sought: usize) -> SqlResult<f32> {
    let (sought, searched) = (distinct(trigrams(call.text(sought)?)?)?, trigrams(call.text(1 - sought)?)?);
    let kinds = distinct(searched.clone())?;
    let is_shared = Vec::from_iter(kinds.iter().map(|trigram| sought.binary_search(trigram).is_ok()));
    if extent == Extent::Whole {
        return Ok(Counts { own: kinds.len(), shared: is_shared.iter().filter(|is| **is).count() }
            .similarity(sought.len()));
    }
    let kind_at = Vec::from_iter(searched.iter().map(|trigram| kinds.partition_point(|kind| kind < trigram)));

    // The run grows to the right. After each possible end, its start moves to the place that gives the best result.
    let mut last_places: Vec<Option<usize>> = vec![None; kinds.len()];
    let (mut start, mut counts, mut best) = (0, Counts::default(), 0.0_f32);
    for (end, &kind) in kind_at.iter().enumerate() {
        if last_places[kind].replace(end).is_none_or(|place| place < start) {
            counts = Counts { own: counts.own + 1, shared: counts.shared + usize::from(is_shared[kind]) };
        }
        if !if extent == Extent::AnyRun { is_shared[kind] } else { searched[end][2] == ' ' } {
            continue;
        }
        count_steps(end - start)?;
        let (mut shorter, first) = (counts, start);
        for place in first..=end {
            let can_start = extent == Extent::AnyRun || searched[place][1] == ' ';
            if can_start && shorter.similarity(sought.len()) > counts.similarity(sought.len()) {
                (start, counts) = (place, shorter);
            }
            if last_places[kind_at[place]] == Some(place) {
                shorter = Counts {
                    own: shorter.own - 1,
                    shared: shorter.shared - usize::from(is_shared[kind_at[place]]),
                };
            }
        }
        best = best.max(counts.similarity(sought.len()));
    }
    Ok(best)
}
