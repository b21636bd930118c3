//! Turns the words of texts and JSON documents into lexemes.

use sql_types::search::{Lexeme, MAX_LEXEME_BYTES, Occurrence, SearchConfig, SearchVector};
use sql_types::{Datum, JsonText, Jsonb, SqlResult, SqlType, check_value_size, count_steps};

use super::languages::stem;
use super::tokens::{Class, Token, tokenize};
use crate::call::FunctionCall;
use crate::errors::invalid_parameter;
use crate::text::strings::lower;

/// Returns the configuration of a call, and the index of the first other argument.
pub(super) fn config_of(call: &FunctionCall<'_>) -> SqlResult<(SearchConfig, usize)> {
    if call.types.first() == Some(&SqlType::REGCONFIG) {
        return Ok((SearchConfig::from_name(call.text(0)?)?, 1));
    }
    let name = call.environment.variable("default_text_search_config");
    Ok((SearchConfig::from_name(name.as_deref().unwrap_or("english"))?, 0))
}

/// Returns the lexeme of a token that has a position. It is empty for a stop word.
pub(super) fn lexeme_of(config: SearchConfig, token: Token<'_>) -> SqlResult<Option<String>> {
    if !matches!(token.class, Class::Word | Class::Number | Class::Name)
        || token.text.len() > MAX_LEXEME_BYTES
    {
        return Ok(None);
    }
    count_steps(20 * token.text.len())?;
    let word = lower(token.text)?;
    Ok(Some(if token.class == Class::Word { stem(config, word) } else { word }))
}

/// Lists the lexemes of a text by their positions. Those of stop words are empty.
pub(super) fn lexemes_of(config: SearchConfig, text: &str) -> SqlResult<Vec<String>> {
    tokenize(text)?.into_iter().filter_map(|token| lexeme_of(config, token).transpose()).collect()
}

/// Builds the vector of several texts. One position stays free between them, so that no phrase spans two.
pub(super) fn vector_of_texts(
    config: SearchConfig,
    texts: impl IntoIterator<Item = impl AsRef<str>>,
) -> SqlResult<SearchVector> {
    let (mut lexemes, mut position) = (Vec::new(), 0);
    for text in texts {
        let count = lexemes.len();
        for word in lexemes_of(config, text.as_ref())? {
            check_value_size(lexemes.len() * size_of::<Lexeme>())?;
            position += 1;
            lexemes.extend(
                (!word.is_empty()).then(|| Lexeme { word, occurrences: vec![Occurrence::at(position)] }),
            );
        }
        position += usize::from(lexemes.len() > count);
    }
    SearchVector::new(lexemes)
}

pub(super) fn from_text(call: &FunctionCall<'_>) -> SqlResult<Datum> {
    let (config, first) = config_of(call)?;
    vector_of_texts(config, [call.text(first)?])?.to_datum()
}

/// The kinds of items of a document that a filter can name.
const KINDS: [&str; 5] = ["all", "boolean", "key", "numeric", "string"];

/// Holds the items of a document that are of the wanted kinds.
struct Items {
    kinds: Vec<String>,
    texts: Vec<String>,
}

impl Items {
    fn add(&mut self, kind: &str, text: &str) {
        if self.kinds.iter().any(|wanted| wanted == kind || wanted == "all") {
            self.texts.push(text.to_owned());
        }
    }

    fn add_tree(&mut self, tree: &Jsonb) {
        match tree {
            Jsonb::Null => {}
            Jsonb::String(text) => self.add("string", text),
            Jsonb::Number(number) => self.add("numeric", &number.to_string()),
            Jsonb::Bool(value) => self.add("boolean", &value.to_string()),
            Jsonb::Array(elements) => elements.iter().for_each(|element| self.add_tree(element)),
            Jsonb::Object(members) => members.iter().for_each(|(key, value)| {
                self.add("key", key);
                self.add_tree(value);
            }),
        }
    }

    /// Adds the items of a `json`, whose members keep their order.
    fn add_text(&mut self, text: &str) -> SqlResult<()> {
        match JsonText::parse(text)?.without_nul()? {
            JsonText::Array(elements) => elements.into_iter().try_for_each(|element| self.add_text(element)),
            JsonText::Object(members) => members.into_iter().try_for_each(|(key, value)| {
                self.add("key", &key);
                self.add_text(value)
            }),
            _ => Jsonb::parse(text).map(|scalar| self.add_tree(&scalar)),
        }
    }
}

/// Builds the vector of a document's strings, or of the items that the last argument names.
pub(super) fn from_json(call: &FunctionCall<'_>) -> SqlResult<Datum> {
    let (config, first) = config_of(call)?;
    let kind = |flag: &Jsonb| match flag {
        Jsonb::String(name) if KINDS.contains(&name.to_ascii_lowercase().as_str()) => {
            Ok(name.to_ascii_lowercase())
        }
        _ => Err(invalid_parameter(format!("wrong flag in flag array: {flag}"))
            .with_hint(format!("The flags are {}.", KINDS.join(", ")))),
    };
    let mut kinds = match call.jsonb(first + 1) {
        Ok(Jsonb::Array(flags)) => flags.iter().map(kind).collect::<SqlResult<_>>()?,
        Ok(flag) => vec![kind(flag)?],
        Err(_) => vec!["string".to_owned()],
    };
    kinds.sort();
    kinds.dedup();
    let mut items = Items { kinds, texts: Vec::new() };
    match call.optional_text(first) {
        Some(text) => items.add_text(text)?,
        None => items.add_tree(call.jsonb(first)?),
    }
    vector_of_texts(config, items.texts)?.to_datum()
}
