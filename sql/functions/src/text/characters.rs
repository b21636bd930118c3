//! Gives characters their case and their classes, as the locale `C.UTF-8` of the GNU C library does.
//!
//! The tables are those of Rust's standard library, so all nodes of one version agree on them.

use std::sync::LazyLock;

/// No character after this one has an upper or a lower case.
const LAST_WITH_CASE: char = '\u{1e95f}';

/// Lists the zeros of the decimal digits beyond ASCII. The locale counts these digits as letters.
#[rustfmt::skip]
const ZEROS: &[u32] = &[
    0x660, 0x6f0, 0x7c0, 0x966, 0x9e6, 0xa66, 0xae6, 0xb66, 0xbe6, 0xc66, 0xce6, 0xd66, 0xde6, 0xe50, 0xed0,
    0xf20, 0x1040, 0x1090, 0x17e0, 0x1810, 0x1946, 0x19d0, 0x1a80, 0x1a90, 0x1b50, 0x1bb0, 0x1c40, 0x1c50,
    0xa620, 0xa8d0, 0xa900, 0xa9d0, 0xa9f0, 0xaa50, 0xabf0, 0xff10, 0x104a0, 0x10d30, 0x11066, 0x110f0,
    0x11136, 0x111d0, 0x112f0, 0x11450, 0x114d0, 0x11650, 0x116c0, 0x11730, 0x118e0, 0x11950, 0x11c50,
    0x11d50, 0x11da0, 0x16a60, 0x16ac0, 0x16b50, 0x1d7ce, 0x1d7d8, 0x1d7e2, 0x1d7ec, 0x1d7f6, 0x1e140,
    0x1e2f0, 0x1e950, 0x1fbf0,
];

/// Holds each change of case as its result and its source, in sorted order.
static CASE_CHANGES: LazyLock<Vec<(char, char)>> = LazyLock::new(|| {
    let changes =
        ('A'..=LAST_WITH_CASE).flat_map(|source| [(to_lower(source), source), (to_upper(source), source)]);
    let mut changes: Vec<_> = changes.filter(|(result, source)| result != source).collect();
    changes.sort_unstable();
    changes
});

/// Maps one character to one character, so `İ` becomes a plain `i`.
pub(crate) fn to_lower(character: char) -> char {
    character.to_lowercase().next().unwrap_or(character)
}

/// Maps one character to one character, so `ß` stays.
pub(crate) fn to_upper(character: char) -> char {
    let (mut upper, code) = (character.to_uppercase(), u32::from(character));
    let single = match code {
        _ if upper.len() == 1 => upper.next(),
        // Rust expands Greek letters with an iota below, although they have capitals of one character.
        0x1f80..=0x1faf => char::from_u32(code | 8),
        0x1fb3 | 0x1fc3 | 0x1ff3 => char::from_u32(code + 9),
        _ => None,
    };
    single.unwrap_or(character)
}

/// Returns the other characters that a change of case turns into this character.
pub(crate) fn case_sources(character: char) -> impl Iterator<Item = char> {
    let changes = &CASE_CHANGES[CASE_CHANGES.partition_point(|(result, _)| *result < character)..];
    changes.iter().take_while(move |(result, _)| *result == character).map(|(_, source)| *source)
}

/// Names a class of characters, such as `[:alpha:]`.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum CharacterClass {
    Alnum,
    Alpha,
    Ascii,
    Blank,
    Cntrl,
    Digit,
    Graph,
    Lower,
    Print,
    Punct,
    Space,
    Upper,
    Word,
    Xdigit,
}

impl CharacterClass {
    pub(crate) fn from_name(name: &str) -> Option<Self> {
        Some(match name {
            "alnum" => Self::Alnum,
            "alpha" => Self::Alpha,
            "ascii" => Self::Ascii,
            "blank" => Self::Blank,
            "cntrl" => Self::Cntrl,
            "digit" => Self::Digit,
            "graph" => Self::Graph,
            "lower" => Self::Lower,
            "print" => Self::Print,
            "punct" => Self::Punct,
            "space" => Self::Space,
            "upper" => Self::Upper,
            "word" => Self::Word,
            "xdigit" => Self::Xdigit,
            _ => return None,
        })
    }

    pub(crate) fn contains(self, character: char) -> bool {
        match self {
            Self::Alnum => character.is_ascii_digit() || Self::Alpha.contains(character),
            Self::Alpha => character.is_alphabetic() || is_digit_beyond_ascii(character),
            Self::Ascii => character.is_ascii(),
            Self::Blank => matches!(character, ' ' | '\t'),
            Self::Cntrl => character.is_control(),
            Self::Digit => character.is_ascii_digit(),
            Self::Graph => Self::Print.contains(character) && !Self::Space.contains(character),
            Self::Lower => character.is_lowercase() || to_upper(character) != character,
            Self::Print => !character.is_control() && !matches!(character, '\u{2028}' | '\u{2029}'),
            Self::Punct => Self::Graph.contains(character) && !Self::Alnum.contains(character),
            // The locale leaves out the control character "next line", and the spaces that forbid a line break.
            Self::Space => {
                character.is_whitespace()
                    && !matches!(character, '\u{85}' | '\u{a0}' | '\u{2007}' | '\u{202f}')
            }
            Self::Upper => character.is_uppercase() || to_lower(character) != character,
            Self::Word => character == '_' || Self::Alnum.contains(character),
            Self::Xdigit => character.is_ascii_hexdigit(),
        }
    }
}

fn is_digit_beyond_ascii(character: char) -> bool {
    let code = u32::from(character);
    !character.is_ascii()
        && ZEROS[..ZEROS.partition_point(|zero| *zero <= code)].last().is_some_and(|zero| code < zero + 10)
}
