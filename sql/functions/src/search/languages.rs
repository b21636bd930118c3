//! Reduces the words of a language to their stems, with the algorithms and the stop words of the Snowball project.

use std::collections::BTreeSet;
use std::sync::OnceLock;

use rust_stemmers::{Algorithm, Stemmer};
use sql_types::search::SearchConfig;

/// Longer words are not reduced to a stem.
const MAX_STEMMED_BYTES: usize = 1000;

/// The name, the algorithm and the code of each language. The last text has the words that are stop words either in
/// PostgreSQL or in the crate `stop-words`, but not in both.
#[rustfmt::skip]
const LANGUAGES: [(&str, Algorithm, &str, &str); 13] = [
    ("danish", Algorithm::Danish, "da", ""),
    ("dutch", Algorithm::Dutch, "nl", ""),
    ("english", Algorithm::English, "en", "ain aren couldn d didn doesn hadn hasn haven isn ll m ma mightn mustn needn o re shan shouldn ve wasn weren won wouldn y"),
    ("finnish", Algorithm::Finnish, "fi", ""),
    ("french", Algorithm::French, "fr", "ils les"),
    ("german", Algorithm::German, "de", "dass unse unsem unsen unses unsere unserem unseren unseres"),
    ("hungarian", Algorithm::Hungarian, "hu", "első elsõ elő elõ először elõször előtt elõtt ő õ ők õk őket õket"),
    ("italian", Algorithm::Italian, "it", ""),
    ("norwegian", Algorithm::Norwegian, "no", ""),
    ("portuguese", Algorithm::Portuguese, "pt", "estar haver ser é"),
    ("russian", Algorithm::Russian, "ru", ""),
    ("spanish", Algorithm::Spanish, "es", "vosostras vosostros vosotras vosotros"),
    ("swedish", Algorithm::Swedish, "sv", ""),
];

static STOP_WORDS: [OnceLock<BTreeSet<&str>>; LANGUAGES.len()] = [const { OnceLock::new() }; LANGUAGES.len()];

/// Returns the stem of a word in lower case. It is empty if the word is too common to be searched.
pub(super) fn stem(config: SearchConfig, word: String) -> String {
    // In a language with another alphabet, words in ASCII letters count as English.
    let language = if config.name() == "russian" && word.is_ascii() { "english" } else { config.name() };
    let Some(position) = LANGUAGES.iter().position(|(name, ..)| *name == language) else { return word };
    let (_, algorithm, code, differing) = LANGUAGES[position];
    let stop_words = STOP_WORDS[position].get_or_init(|| {
        let listed = BTreeSet::from_iter(stop_words::lookup(code).unwrap_or_default().iter().copied());
        &listed ^ &differing.split_whitespace().collect()
    });
    match word {
        _ if stop_words.contains(word.as_str()) => String::new(),
        _ if word.len() > MAX_STEMMED_BYTES => word,
        // Later versions of the algorithm for Russian treat these two letters alike.
        _ if algorithm == Algorithm::Russian => {
            Stemmer::create(algorithm).stem(&word.replace('ё', "е")).into_owned()
        }
        _ => Stemmer::create(algorithm).stem(&word).into_owned(),
    }
}
