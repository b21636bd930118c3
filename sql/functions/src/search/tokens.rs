//! Splits a text into tokens, as PostgreSQL's default parser does. Source: the section "Parsers" of its manual.
//!
//! Each function that measures a token returns its number of bytes, if the text begins with such a token.

use sql_types::{SqlResult, check_value_size, count_bytes};

use crate::text::characters::CharacterClass;

#[derive(Clone, Copy, Debug, PartialEq)]
pub(super) enum Class {
    /// Has only letters, and maybe hyphens. Only this class has stems and stop words.
    Word,
    Number,
    /// A word with digits, an address, a host or a path.
    Name,
    /// An entity of XML, or the protocol of a URL.
    Markup,
    Tag,
    Blank,
}

#[derive(Clone, Copy, Debug)]
pub(super) struct Token<'a> {
    pub(super) text: &'a str,
    pub(super) class: Class,
    /// Marks a URL or a word with hyphens. The next tokens repeat its text in parts.
    pub(super) has_parts: bool,
}

fn token(text: &str, class: Class) -> Token<'_> {
    Token { text, class, has_parts: false }
}

pub(super) fn tokenize(mut text: &str) -> SqlResult<Vec<Token<'_>>> {
    let mut tokens = Vec::new();
    while !text.is_empty() {
        check_value_size(tokens.len() * size_of::<Token<'_>>())?;
        text = &text[add_next(text, &mut tokens)..];
    }
    Ok(tokens)
}

/// Adds the tokens for the start of the text, and returns their number of bytes.
fn add_next<'a>(text: &'a str, tokens: &mut Vec<Token<'a>>) -> usize {
    let (word, first_run) =
        (run(text, is_alphanumeric), run(text, |character| character.is_ascii_alphanumeric()));
    let is_ascii_word = word > 0 && run(text, |character| character.is_ascii_alphabetic()) == word;
    let digits = run(text, |character| character.is_ascii_digit());
    let name = |length: usize| (length, Class::Name);
    let (length, class) = if word == 0 {
        without_word(text)
    } else if let Some(length) = number(text).filter(|length| text[digits..*length].starts_with(['e', 'E'])) {
        (length, Class::Number)
    } else if let Some(length) = email(text) {
        name(length)
    } else if let Some(length) = host(text) {
        return add_host(text, length, tokens);
    } else if let Some(length) = number(text).filter(|_| digits == word).filter(|length| *length > word) {
        (length, Class::Number)
    } else if is_ascii_word && text[word..].starts_with("://") {
        (word + 3, Class::Markup)
    } else if let Some(length) = path_after(text, word)
        .filter(|_| first_run == word || text[..word].contains(|digit: char| digit.is_ascii_digit()))
        .filter(|_| digits < word || text[word..].starts_with('/'))
    {
        name(length)
    } else if digits < word {
        return add_word(text, tokens);
    } else {
        (word, Class::Number)
    };
    tokens.push(token(&text[..length], class));
    length
}

fn is_alphanumeric(character: char) -> bool {
    // Combining marks belong to the letter before them.
    CharacterClass::Alnum.contains(character) || ('\u{300}'..='\u{36f}').contains(&character)
}

/// Measures the characters at the start that pass the test.
fn run(text: &str, test: impl Fn(char) -> bool) -> usize {
    let length = text.find(|character| !test(character)).unwrap_or(text.len());
    // After a stop, the caller's next check fails.
    count_bytes(4 * length).map_or(length, |()| length)
}

/// Measures a token that begins with neither a letter nor a digit.
fn without_word(text: &str) -> (usize, Class) {
    let signed =
        || number(text.strip_prefix(['+', '-'])?).filter(|length| text[..=*length].matches('.').count() < 2);
    let first = text.chars().next().map_or(0, char::len_utf8);
    let blank =
        first + run(&text[first..], |character| !is_alphanumeric(character) && !"<-+&/".contains(character));
    (tag(text).map(|length| (length, Class::Tag)))
        .or_else(|| entity(text).map(|length| (length, Class::Markup)))
        .or_else(|| signed().map(|length| (length + 1, Class::Number)))
        .or_else(|| path_alone(text).map(|length| (length, Class::Name)))
        .unwrap_or((blank, Class::Blank))
}

fn class_of_word(word: &str) -> Class {
    if word.contains(|digit: char| digit.is_ascii_digit()) { Class::Name } else { Class::Word }
}

/// Adds a word. One with hyphens also gets its parts, each of which must have a letter.
fn add_word<'a>(text: &'a str, tokens: &mut Vec<Token<'a>>) -> usize {
    let part = |rest: &str| {
        Some(run(rest, is_alphanumeric)).filter(|length| *length > run(rest, |digit| digit.is_ascii_digit()))
    };
    let (start, mut end) = (tokens.len(), run(text, is_alphanumeric));
    tokens.push(token(&text[..end], class_of_word(&text[..end])));
    while let Some(length) = text[end..]
        .strip_prefix('-')
        .and_then(part)
        .filter(|_| check_value_size(tokens.len() * size_of::<Token<'_>>()).is_ok())
    {
        let word = &text[end + 1..][..length];
        tokens.extend([token("-", Class::Blank), token(word, class_of_word(word))]);
        end += 1 + length;
    }
    if tokens.len() > start + 1 {
        tokens.insert(start, Token { has_parts: true, ..token(&text[..end], class_of_word(&text[..end])) });
        // A hyphen after such a word is not the sign of a number.
        if text[end..].strip_prefix('-').is_some_and(|rest| rest.starts_with(is_alphanumeric)) {
            tokens.push(token("-", Class::Blank));
            end += 1;
        }
    }
    end
}

/// Adds a host, or a URL with its host and its path.
fn add_host<'a>(text: &'a str, host: usize, tokens: &mut Vec<Token<'a>>) -> usize {
    let path =
        run(&text[host..], |character| character.is_ascii_graphic() && !"\"<>\\^`{|}".contains(character));
    if path < 2 || !text[host..].starts_with('/') {
        tokens.push(token(&text[..host], Class::Name));
        return host;
    }
    let url = Token { has_parts: true, ..token(&text[..host + path], Class::Name) };
    tokens.extend([url, token(&text[..host], Class::Name), token(&url.text[host..], Class::Name)]);
    url.text.len()
}

/// Measures an integer, a decimal number with an optional exponent, or a version such as `1.2.3`.
fn number(text: &str) -> Option<usize> {
    let digits_after = |start: usize| {
        Some(start + run(&text[start..], |digit| digit.is_ascii_digit())).filter(|end| *end > start)
    };
    let (mut end, mut points) = (digits_after(0)?, 0);
    while let Some(next) = text[end..].starts_with('.').then(|| digits_after(end + 1)).flatten() {
        (end, points) = (next, points + 1);
    }
    let exponent = text[end..].strip_prefix(['e', 'E']).filter(|_| points < 2);
    Some(
        exponent
            .and_then(|rest| digits_after(end + 1 + usize::from(rest.starts_with(['+', '-']))))
            .unwrap_or(end),
    )
}

/// Lists the start and the end of each label. Labels have letters and digits of ASCII, with one of `-_.` between them.
fn labels(text: &str) -> impl Iterator<Item = (usize, usize)> {
    let label = |start: usize| {
        Some((start, start + run(&text[start..], |character| character.is_ascii_alphanumeric())))
            .filter(|(_, end)| *end > start)
    };
    std::iter::successors(label(0), move |(_, end)| {
        label(end + usize::from(text[*end..].starts_with(['-', '_', '.'])))
    })
}

/// Measures a host with an optional port. Its last label follows a point, and has at least two letters and no digit.
fn host(text: &str) -> Option<usize> {
    let is_last = |&(start, end): &(usize, usize)| {
        text[..start].ends_with('.')
            && end - start > 1
            && text[start..end].bytes().all(|byte| byte.is_ascii_alphabetic())
    };
    let (_, end) = labels(text).filter(is_last).last()?;
    let port = text[end..].strip_prefix(':').map_or(0, |rest| run(rest, |digit| digit.is_ascii_digit()));
    Some(if port > 0 { end + 1 + port } else { end })
}

fn email(text: &str) -> Option<usize> {
    let (_, end) = labels(text).last()?;
    Some(end + 1 + host(text[end..].strip_prefix('@')?)?)
}

/// Measures a path whose first `start` bytes are known, if it is longer than these.
fn path_after(text: &str, start: usize) -> Option<usize> {
    let mut end = start;
    loop {
        let rest = &text[end..];
        // A point comes before an extension, and a slash also before the names `.`, `..` and `~`.
        let separator =
            if rest.starts_with('/') { relative_steps(rest) } else { usize::from(rest.starts_with('.')) };
        match file_name(&rest[separator..]).filter(|_| separator > 0) {
            Some(length) => end += separator + length,
            None => return (end > start).then_some(end),
        }
    }
}

/// Measures what leads to the name of a file, such as `/../` or `~/.`.
fn relative_steps(text: &str) -> usize {
    let mut rest = text.strip_prefix('/').unwrap_or(text);
    while let Some(after) =
        ["../", "./", "~/"].iter().find_map(|step| rest.strip_prefix(step)).filter(|_| count_bytes(8).is_ok())
    {
        rest = after;
    }
    text.len() - rest.len()
        + usize::from(rest.starts_with('~') || (rest.starts_with('.') && rest.len() < text.len()))
}

fn file_name(text: &str) -> Option<usize> {
    let length = run(text, |character| character.is_ascii_alphanumeric() || matches!(character, '_' | '-'));
    (length > 0 && !text.starts_with('-')).then_some(length)
}

/// Measures a path that does not begin with a word.
fn path_alone(text: &str) -> Option<usize> {
    let steps = Some(relative_steps(text)).filter(|steps| *steps > 0)?;
    let end = steps + file_name(&text[steps..])?;
    Some(path_after(text, end).unwrap_or(end))
}

fn entity(text: &str) -> Option<usize> {
    let body = text.strip_prefix('&')?;
    let length = match body.as_bytes() {
        [b'#', b'x' | b'X', first, ..] if first.is_ascii_hexdigit() => {
            2 + run(&body[2..], |digit| digit.is_ascii_hexdigit())
        }
        [b'#', b'0'..=b'9', ..] => 1 + run(&body[1..], |digit| digit.is_ascii_digit()),
        _ => xml_name(body)?,
    };
    body[length..].starts_with(';').then_some(length + 2)
}

fn xml_name(text: &str) -> Option<usize> {
    let has_start = text.starts_with(|first: char| first.is_ascii_alphabetic() || matches!(first, ':' | '_'));
    has_start.then(|| run(text, |character| is_alphanumeric(character) || ":_.-".contains(character)))
}

/// Measures a comment or a tag. The tags `script` and `style` include their content.
fn tag(text: &str) -> Option<usize> {
    let find = |start: usize, wanted: &str| {
        let place = text.as_bytes()[start..]
            .windows(wanted.len())
            .position(|bytes| bytes.eq_ignore_ascii_case(wanted.as_bytes()));
        count_bytes(4 * place.unwrap_or(text.len())).ok().and(place).map(|place| start + place)
    };
    let mut end = match text.strip_prefix('<')?.as_bytes() {
        [b'!', b'-', b'-', ..] => return Some(find(4, "-->")? + 3),
        [b'!', b'D' | b'd', ..] | [b'?', b'x', ..] => 2,
        [first, ..] => {
            let start = 1 + usize::from(*first == b'/');
            Some(start + xml_name(&text[start..])?).filter(|end| {
                text[*end..].starts_with(['>', ' ', '\t', '\n', '\r']) || text[*end..].starts_with("/>")
            })?
        }
        [] => return None,
    };
    let name = text[1..end].to_ascii_lowercase();
    loop {
        end += run(&text[end..], |character| {
            character.is_ascii_alphanumeric()
                || character.is_ascii_whitespace()
                || "=-_#/:.&?%~".contains(character)
        });
        match text.get(end..=end)? {
            quote @ ("'" | "\"") => end = find(end + 1, quote)? + 1,
            ">" if name == "script" || name == "style" => {
                return Some(find(end, &format!("</{name}")).unwrap_or(text.len()));
            }
            other => return (other == ">").then_some(end + 1),
        }
    }
}
