//! Reads the types `ltree` and `lquery`: a path of labels with dots between them, and a pattern for such paths.
//!
//! A datum holds their text. A dot sorts before each character of a label, so the texts have the order of the paths.

use std::fmt;

use crate::datum::Datum;
use crate::error::{SqlError, SqlResult};
use crate::sql_state::SqlState;
use crate::supervision::{check_value_size, count_bytes};

/// Maximum number of labels in a path, and of items in a pattern.
const MAX_LABELS: usize = 65_535;
const MAX_LABEL_CHARACTERS: usize = 255;

fn check_label(label: &str, type_name: &str) -> SqlResult<()> {
    if label.is_empty() || !label.chars().all(|next| next.is_alphanumeric() || next == '_') {
        return Err(syntax_error(type_name));
    } else if label.chars().count() > MAX_LABEL_CHARACTERS {
        return Err(SqlError::new(SqlState::NAME_TOO_LONG, "label string is too long"));
    }
    Ok(())
}

fn syntax_error(type_name: &str) -> SqlError {
    SqlError::new(SqlState::SYNTAX_ERROR, format!("{type_name} syntax error"))
        .with_hint("A label has only letters, digits and underscores.")
}

fn check_count(count: usize) -> SqlResult<()> {
    let message = || format!("number of labels ({count}) exceeds the maximum allowed ({MAX_LABELS})");
    if count > MAX_LABELS { Err(SqlError::new(SqlState::PROGRAM_LIMIT_EXCEEDED, message())) } else { Ok(()) }
}

/// Lists the labels of a valid path.
pub fn labels(path: &str) -> impl Iterator<Item = &str> + Clone {
    path.split_terminator('.')
}

/// Checks a path.
pub fn parse(text: &str) -> SqlResult<Datum> {
    check_count(labels(text).count())?;
    text.split('.').filter(|_| !text.is_empty()).try_for_each(|label| check_label(label, "ltree"))?;
    Ok(text.into())
}

/// A value of the type `lquery`.
pub struct PathPattern<'a>(Vec<Item<'a>>);

/// Matches `least` to `most` labels.
struct Item<'a> {
    is_negated: bool,
    /// The alternatives for a label. A star has no alternatives, and matches any label.
    variants: Vec<Variant<'a>>,
    least: usize,
    most: usize,
    has_count: bool,
}

struct Variant<'a> {
    label: &'a str,
    /// Has any of `%` (match words), `@` (ignore case) and `*` (match a prefix).
    flags: &'a str,
}

impl<'a> PathPattern<'a> {
    pub fn parse(text: &'a str) -> SqlResult<PathPattern<'a>> {
        check_count(text.split('.').count())?;
        check_value_size(text.len().saturating_mul(size_of::<Item<'_>>()))?;
        text.split('.').map(Item::parse).collect::<SqlResult<_>>().map(PathPattern)
    }

    pub fn matches(&self, path: &str) -> SqlResult<bool> {
        let labels = Vec::from_iter(labels(path));
        // The numbers of labels that the items so far can match.
        let mut reached = vec![0];
        for item in &self.0 {
            let (mut next, mut run_end) = (Vec::new(), 0);
            for start in reached {
                // All labels from `start` up to `run_end` match the item.
                run_end = run_end.max(start);
                while run_end < labels.len().min(start + item.most) && item.accepts(labels[run_end])? {
                    run_end += 1;
                }
                next.extend((start + item.least).max(next.last().map_or(0, |last| last + 1))..=run_end);
            }
            count_bytes(8 * next.len())?;
            reached = next;
        }
        Ok(reached.last() == Some(&labels.len()))
    }
}

impl<'a> Item<'a> {
    fn parse(text: &'a str) -> SqlResult<Item<'a>> {
        let counted = text.strip_suffix('}').and_then(|rest| rest.split_once('{'));
        let (body, count) = counted.map_or((text, None), |(body, count)| (body, Some(count)));
        let number = |digits: &str, missing: usize| match digits.parse::<u16>() {
            _ if digits.is_empty() => Ok(missing),
            Ok(number) if !digits.starts_with('+') => Ok(number.into()),
            _ => Err(syntax_error("lquery")),
        };
        let (least, most) = match count.map(|count| count.split_once(',').ok_or(count)) {
            None if body == "*" => (0, MAX_LABELS),
            None => (1, 1),
            Some(Ok((least, most))) => (number(least, 0)?, number(most, MAX_LABELS)?),
            Some(Err(exact)) => (number(exact, 1)?, number(exact, 0)?),
        };
        if least > most {
            return Err(syntax_error("lquery"));
        }
        let variants =
            body.strip_prefix('!').unwrap_or(body).split('|').filter(|_| body != "*").map(|variant| {
                let (label, flags) = variant.split_at(variant.trim_end_matches(['%', '@', '*']).len());
                check_label(label, "lquery").map(|()| Variant { label, flags })
            });
        let (is_negated, variants) = (body.starts_with('!'), variants.collect::<SqlResult<_>>()?);
        Ok(Item { is_negated, variants, least, most, has_count: count.is_some() })
    }

    fn accepts(&self, label: &str) -> SqlResult<bool> {
        for variant in &self.variants {
            count_bytes(variant.flags.len() + variant.label.len() * label.len())?;
            if variant.accepts(label) {
                return Ok(!self.is_negated);
            }
        }
        Ok(self.is_negated || self.variants.is_empty())
    }
}

impl Variant<'_> {
    fn accepts(&self, label: &str) -> bool {
        let fold = |text: &str| if self.flags.contains('@') { text.to_lowercase() } else { text.to_owned() };
        let (wanted, label) = (fold(self.label), fold(label));
        let fits = |wanted: &str, found: &str| {
            found == wanted || (self.flags.contains('*') && found.starts_with(wanted))
        };
        if self.flags.contains('%') {
            wanted.split('_').all(|word| word.is_empty() || label.split('_').any(|found| fits(word, found)))
        } else {
            fits(&wanted, &label)
        }
    }
}

impl fmt::Display for PathPattern<'_> {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        out.write_str(&Vec::from_iter(self.0.iter().map(Item::to_string)).join("."))
    }
}

impl fmt::Display for Item<'_> {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        let spell = |variant: &Variant<'_>| {
            String::from_iter(
                variant.label.chars().chain("%@*".chars().filter(|flag| variant.flags.contains(*flag))),
            )
        };
        let (is_star, variants) = (self.variants.is_empty(), Vec::from_iter(self.variants.iter().map(spell)));
        write!(
            out,
            "{}{}",
            if is_star {
                "*"
            } else if self.is_negated {
                "!"
            } else {
                ""
            },
            variants.join("|")
        )?;
        match (self.least, self.most) {
            _ if !self.has_count => Ok(()),
            (least, most) if least == most => write!(out, "{{{least}}}"),
            (0, MAX_LABELS) => out.write_str(if is_star { "" } else { "{,}" }),
            (0, most) => write!(out, "{{,{most}}}"),
            (least, MAX_LABELS) => write!(out, "{{{least},}}"),
            (least, most) => write!(out, "{{{least},{most}}}"),
        }
    }
}
