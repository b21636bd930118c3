//! Changes the case of texts, by the rules of a call's collation.

use icu_casemap::CaseMapper;
use icu_locale_core::LanguageIdentifier;
use sql_types::{Datum, SqlError, SqlResult, count_steps};

use crate::call::FunctionCall;
use crate::collation::{CaseRules, is_turkish};
use crate::limits::checked_text;
use crate::signature::{Signatures, TEXT};
use crate::text::characters::{CharacterClass, to_lower, to_upper};

pub(crate) fn declare(table: &mut Signatures) {
    table
        .scalar("lower", &[TEXT], TEXT, |call| checked_text(call.case_rules().change(call.text(0)?, false)?));
    table.scalar("upper", &[TEXT], TEXT, |call| checked_text(call.case_rules().change(call.text(0)?, true)?));
    table.scalar("initcap", &[TEXT], TEXT, capitalize_words);
}

impl CaseRules {
    /// Returns whether the letters of ASCII have their usual other case.
    pub(crate) fn keeps_ascii(self) -> bool {
        self != CaseRules::SimpleTurkish && !matches!(self, CaseRules::Full(tag) if is_turkish(tag))
    }

    /// Returns the text in upper case, or else in lower case.
    pub(crate) fn change(self, text: &str, is_upper: bool) -> SqlResult<String> {
        if self == CaseRules::Ascii || (text.is_ascii() && self.keeps_ascii()) {
            return Ok(if is_upper { text.to_ascii_uppercase() } else { text.to_ascii_lowercase() });
        }
        let CaseRules::Full(tag) = self else {
            return text
                .chars()
                .map(|letter| count_steps(2).map(|()| self.letter(letter, is_upper)))
                .collect();
        };
        count_steps(4 * text.len())?;
        let (mapper, language) = (CaseMapper::new(), tag.parse().unwrap_or(LanguageIdentifier::UNKNOWN));
        Ok(match is_upper {
            true => mapper.uppercase_to_string(text, &language).into_owned(),
            false => mapper.lowercase_to_string(text, &language).into_owned(),
        })
    }

    /// Changes the case of one letter, to which only its neighbors could give another meaning.
    fn letter(self, letter: char, is_upper: bool) -> char {
        match (letter, is_upper) {
            _ if self == CaseRules::Ascii && !letter.is_ascii() => letter,
            ('i', true) if !self.keeps_ascii() => 'İ',
            ('I', false) if !self.keeps_ascii() => 'ı',
            (_, true) => to_upper(letter),
            (_, false) => to_lower(letter),
        }
    }
}

fn capitalize_words(call: &FunctionCall<'_>) -> SqlResult<Datum> {
    let (text, rules) = (call.text(0)?, call.case_rules());
    if let CaseRules::Full(tag) = rules {
        return capitalize_by_icu(text, tag);
    }
    let mut is_in_word = false;
    let convert = |letter: char| {
        let converted = rules.letter(letter, !is_in_word);
        is_in_word =
            CharacterClass::Alnum.contains(letter) && (letter.is_ascii() || rules != CaseRules::Ascii);
        count_steps(2).map(|()| converted)
    };
    checked_text(text.chars().map(convert).collect::<SqlResult<String>>()?)
}

/// Capitalizes the words of a text in which their ends are certain. ICU has long rules for signs such as `'`, `.` and `_`.
fn capitalize_by_icu(text: &str, tag: &str) -> SqlResult<Datum> {
    let ends_word = |sign: char| sign.is_whitespace() || "-,!?()/".contains(sign);
    if text.contains(|sign: char| !ends_word(sign) && !sign.is_alphabetic()) {
        return Err(SqlError::unsupported(
            "initcap of a text with digits or signs, with a collation of ICU,",
        ));
    }
    count_steps(8 * text.len())?;
    let (mapper, language) = (CaseMapper::new(), tag.parse().unwrap_or(LanguageIdentifier::UNKNOWN));
    let capitalize =
        |word| mapper.titlecase_segment_with_only_case_data_to_string(word, &language, Default::default());
    checked_text(text.split_inclusive(ends_word).map(capitalize).collect::<String>())
}
