//! Reads the parameter `matchGlob` of a list. Source: "List objects and prefixes using glob" in Google's JSON API.

use regex_lite::{Regex, escape};

use crate::failure::{Outcome, invalid};

/// Maximum length of a pattern, in bytes.
const MAX_BYTES: usize = 1_024;
/// The characters with a special meaning in a pattern.
const SPECIAL: [char; 5] = ['*', '?', '[', '{', '\\'];

/// Returns the literal prefix of a pattern. Each matching name begins with this prefix.
pub(crate) fn literal_start(glob: &str) -> &str {
    glob.split(SPECIAL).next().unwrap_or_default()
}

/// Returns the regular expression that matches the same names as a pattern.
pub(crate) fn parse(glob: &str) -> Outcome<Regex> {
    let expression = translate(glob).filter(|_| glob.len() <= MAX_BYTES);
    let regex = expression.and_then(|expression| Regex::new(&format!("(?s)^(?:{expression})$")).ok());
    regex.ok_or_else(|| {
        invalid(format!("The value of matchGlob is no valid pattern of at most {MAX_BYTES} bytes."))
    })
}

/// Translates a pattern into a regular expression. Returns `None` for an unclosed `[` or a final backslash.
/// An unclosed brace gives an invalid expression.
fn translate(glob: &str) -> Option<String> {
    let literal = |character: char| escape(character.encode_utf8(&mut [0; 4]));
    let mut characters = glob.chars().peekable();
    let mut expression = String::new();
    let mut braces = 0;
    while let Some(character) = characters.next() {
        match character {
            '*' if characters.next_if_eq(&'*').is_none() => expression += "[^/]*",
            '*' if characters.next_if_eq(&'/').is_some() => expression += "(?:.*/)?",
            '*' => expression += ".*",
            '?' => expression += "[^/]",
            '{' => {
                braces += 1;
                expression += "(?:";
            }
            ',' if braces > 0 => expression += "|",
            '}' if braces > 0 => {
                braces -= 1;
                expression += ")";
            }
            '[' => {
                expression += if characters.next_if(|it| "!^".contains(*it)).is_some() { "[^" } else { "[" };
                loop {
                    match characters.next()? {
                        ']' => break expression += "]",
                        '-' => expression += "-",
                        '\\' => expression += &literal(characters.next()?),
                        other => expression += &literal(other),
                    }
                }
            }
            '\\' => expression += &literal(characters.next()?),
            other => expression += &literal(other),
        }
    }
    Some(expression)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_pattern_matches_whole_names() {
        for (glob, matched, others) in [
            ("a/*.txt", "a/.txt a/b.txt", "a/b/c.txt a/btxt xa/b.txt"),
            ("**/b", "b a/b a/a/b", "ab a/b/c"),
            ("a**z", "az a/b/z", "a/z/"),
            ("?[b-d][!x]", "äby acz", "/by aay abx"),
            ("{a,b{c,d}}.(x)", "a.(x) bd.(x)", "b.(x) a.x"),
            (r"\*,}[\]^]", "*,}] *,}^", "a,}]"),
        ] {
            let regex = parse(glob).expect("a valid pattern");
            assert!(
                matched.split(' ').all(|name| regex.is_match(name) && name.starts_with(literal_start(glob))),
                "{glob}"
            );
            assert!(!others.split(' ').any(|name| regex.is_match(name)), "{glob}");
        }
        for glob in ["[a", "{a", "a\\", "[z-a]", &"a".repeat(MAX_BYTES + 1)] {
            assert!(parse(glob).is_err(), "{glob}");
        }
    }
}
