//! Values of the type `tsvector`: the lexemes of a document, with their positions.

use std::fmt;

use super::lexemes::{
    MAX_TOTAL_BYTES, check_length, malformed, syntax_error, take_bytes, take_text, too_long, write_quoted,
};
use crate::datum::Datum;
use crate::error::SqlResult;
use crate::scan::{check_consumed, is_space, take_array, take_prefix, take_while};
use crate::supervision::{check_value_size, count_steps, sort_in_steps};

/// Limits the position of a lexeme. A larger position is reduced to it.
pub const MAX_POSITION: u16 = (1 << 14) - 1;
const MAX_OCCURRENCES: usize = 256;

/// One position of a lexeme. The weights 0 to 3 have the letters D to A.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Occurrence {
    pub position: u16,
    pub weight: u8,
}

impl Occurrence {
    pub fn at(position: usize) -> Self {
        Self { position: position.min(MAX_POSITION.into()) as u16, weight: 0 }
    }
}

#[derive(Clone, Debug)]
pub struct Lexeme {
    pub word: String,
    /// Is empty if the positions are unknown.
    pub occurrences: Vec<Occurrence>,
}

/// Holds lexemes in the order of their bytes, each once and with ascending positions.
#[derive(Clone, Debug)]
pub struct SearchVector {
    pub lexemes: Vec<Lexeme>,
}

/// Returns the weight for a letter from A to D.
pub fn weight_of_letter(letter: char) -> Option<u8> {
    "dcba".find(letter.to_ascii_lowercase()).map(|weight| weight as u8)
}

impl SearchVector {
    /// Sorts lexemes and merges equal ones. A repeated position keeps its highest weight.
    pub fn new(mut lexemes: Vec<Lexeme>) -> SqlResult<Self> {
        sort_in_steps(&mut lexemes, |left, right| left.word.cmp(&right.word))?;
        lexemes.dedup_by(|later, earlier| {
            let is_same = later.word == earlier.word;
            if is_same {
                earlier.occurrences.append(&mut later.occurrences);
            }
            is_same
        });
        for Lexeme { word, occurrences } in &mut lexemes {
            check_length(word)?;
            sort_in_steps(occurrences, |left, right| {
                (left.position, right.weight).cmp(&(right.position, left.weight))
            })?;
            occurrences.dedup_by_key(|occurrence| occurrence.position);
            occurrences.truncate(MAX_OCCURRENCES);
        }
        Ok(Self { lexemes })
    }

    pub(crate) fn parse(text: &str) -> SqlResult<Self> {
        let (mut rest, mut lexemes) = (text.trim_start_matches(is_space), Vec::new());
        while !rest.is_empty() {
            check_value_size(lexemes.len() * size_of::<Lexeme>())?;
            lexemes.push(take_lexeme(&mut rest).ok_or_else(|| syntax_error("tsvector", text))?);
            rest = rest.trim_start_matches(is_space);
        }
        Self::new(lexemes)
    }

    pub fn to_datum(&self) -> SqlResult<Datum> {
        let mut bytes = (self.lexemes.len() as u32).to_be_bytes().to_vec();
        for Lexeme { word, occurrences } in &self.lexemes {
            bytes.extend(word.bytes().chain([0]).chain((occurrences.len() as u16).to_be_bytes()));
            bytes.extend(
                occurrences.iter().flat_map(|at| (u16::from(at.weight) << 14 | at.position).to_be_bytes()),
            );
        }
        if bytes.len() > MAX_TOTAL_BYTES {
            return Err(too_long("tsvector", bytes.len(), MAX_TOTAL_BYTES));
        }
        Ok(Datum::bytes(bytes))
    }

    /// Reads the binary format. The lexemes keep the order that they have there.
    pub fn decode(mut bytes: &[u8]) -> SqlResult<Self> {
        if bytes.len() > MAX_TOTAL_BYTES {
            return Err(malformed("tsvector"));
        }
        count_steps(bytes.len())?;
        let mut lexemes = Vec::new();
        for _ in 0..u32::from_be_bytes(take_array(&mut bytes)?) {
            let word = take_bytes(&mut bytes, "tsvector")?;
            let count = u16::from_be_bytes(take_array(&mut bytes)?);
            let occurrences = (0..count).map(|_| {
                let bits = u16::from_be_bytes(take_array(&mut bytes)?);
                match bits & MAX_POSITION {
                    0 => Err(malformed("tsvector")),
                    position => Ok(Occurrence { position, weight: (bits >> 14) as u8 }),
                }
            });
            lexemes.push(Lexeme { word, occurrences: occurrences.collect::<SqlResult<_>>()? });
        }
        check_consumed(bytes).map(|()| Self { lexemes })
    }
}

/// Removes a lexeme with its optional positions, such as `fat:2,4A`, from the text.
fn take_lexeme(text: &mut &str) -> Option<Lexeme> {
    // A colon at the start belongs to the lexeme.
    let word = match take_prefix(text, ":") {
        true => format!(":{}", take_while(text, |character| !is_space(character) && character != ':')),
        false => take_text(text, ":")?,
    };
    let mut occurrences = Vec::new();
    while take_prefix(text, if occurrences.is_empty() { ":" } else { "," }) {
        let position =
            take_while(text, |digit| digit.is_ascii_digit()).parse().ok().filter(|position| *position > 0)?;
        let weight = match take_while(text, |character| !is_space(character) && character != ',').as_bytes() {
            [] => 0,
            [b'*'] => 3,
            [letter] | [b'd' | b'D', letter] => weight_of_letter((*letter).into())?,
            _ => return None,
        };
        occurrences.push(Occurrence { weight, ..Occurrence::at(position) });
    }
    Some(Lexeme { word, occurrences })
}

impl fmt::Display for SearchVector {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        for (index, Lexeme { word, occurrences }) in self.lexemes.iter().enumerate() {
            formatter.write_str(if index > 0 { " " } else { "" })?;
            write_quoted(word, formatter)?;
            for (index, Occurrence { position, weight }) in occurrences.iter().enumerate() {
                let letter = ["", "C", "B", "A"][usize::from(*weight)];
                write!(formatter, "{}{position}{letter}", if index > 0 { ',' } else { ':' })?;
            }
        }
        Ok(())
    }
}
