//! Checks the values of variables, and converts between their stored and their shown spelling.

use sql_types::{DateStyle, MAX_NAME_BYTES, SessionZone, SqlError, SqlResult, SqlState, count_steps};

use super::definitions::{Definition, Domain};

/// Units with their sizes, the largest first.
type Units = &'static [(&'static str, i64)];
const TIME_UNITS: Units = &[("d", 86_400_000), ("h", 3_600_000), ("min", 60_000), ("s", 1000), ("ms", 1)];
const MEMORY_UNITS: Units = &[("TB", 1 << 30), ("GB", 1 << 20), ("MB", 1 << 10), ("kB", 1)];

impl Definition {
    fn units(&self) -> Units {
        match self.domain {
            Domain::Milliseconds => TIME_UNITS,
            Domain::Kilobytes | Domain::Pages => MEMORY_UNITS,
            _ => &[],
        }
    }

    /// Returns the unit of the stored value.
    pub(crate) fn unit(&self) -> Option<&'static str> {
        if self.domain == Domain::Pages { Some("8kB") } else { self.units().last().map(|(unit, _)| *unit) }
    }

    /// Returns the size of the stored unit, in the smallest of [`Definition::units`].
    fn scale(&self) -> i64 {
        if self.domain == Domain::Pages { 8 } else { 1 }
    }

    /// Spells a stored value for `SHOW`: a quantity gets the largest unit that divides it.
    pub(super) fn display(&self, value: &str) -> String {
        let with_unit = value.parse::<i64>().ok().filter(|number| *number > 0).and_then(|number| {
            let number = number * self.scale();
            let (unit, size) = self.units().iter().find(|(_, size)| number % size == 0)?;
            Some(format!("{}{unit}", number / size))
        });
        with_unit.unwrap_or_else(|| value.to_owned())
    }

    /// Checks a new value and returns its stored spelling. `initial` is the value at the session's start.
    /// `style` is the current `DateStyle`, which supplies the parts that a new `DateStyle` omits.
    pub(super) fn normalize(&self, value: &str, initial: &str, style: DateStyle) -> SqlResult<String> {
        let only_if = |is_supported: bool, stored: &str| {
            if is_supported { Ok(stored.to_owned()) } else { Err(self.unsupported(value)) }
        };
        match self.domain {
            Domain::Constant => {
                let message = format!("parameter \"{}\" cannot be changed", self.name);
                Err(SqlError::new(SqlState::CANT_CHANGE_RUNTIME_PARAM, message))
            }
            Domain::Bool | Domain::DefaultBool => {
                let message = || format!("parameter \"{}\" requires a Boolean value", self.name);
                let stored = parse_switch(value).ok_or_else(|| invalid_parameter(message()))?;
                only_if(self.domain == Domain::Bool || stored == initial, stored)
            }
            Domain::Words(supported, others) => {
                let find =
                    |text: &str| supported.iter().chain(others).find(|word| word.eq_ignore_ascii_case(text));
                let word = find(value).or_else(|| find(parse_switch(value)?)).ok_or_else(|| {
                    self.invalid(value).with_hint(format!("Available values: {}.", supported.join(", ")))
                })?;
                only_if(supported.contains(word), word)
            }
            Domain::DefaultText => only_if(value == initial, value),
            Domain::Text => {
                let printable = |byte: u8| if matches!(byte, b' '..=b'~') { char::from(byte) } else { '?' };
                Ok(truncate_name(value).bytes().map(printable).collect())
            }
            Domain::Milliseconds | Domain::Pages => Ok(self.parse_number(value, 0, i32::MAX)?.to_string()),
            Domain::Kilobytes => Ok(self.parse_number(value, 64, i32::MAX)?.to_string()),
            Domain::FloatDigits => {
                let digits = self.parse_number(value, -15, 3)?;
                only_if(digits > 0, &digits.to_string())
            }
            Domain::Encoding => {
                let letters: String = value.chars().filter(char::is_ascii_alphanumeric).collect();
                match letters.to_ascii_lowercase().as_str() {
                    "utf8" | "unicode" => Ok("UTF8".to_owned()),
                    other => only_if(other == "sqlascii", "SQL_ASCII"),
                }
            }
            Domain::DateStyle => Ok(style.changed_by(value).ok_or_else(|| self.invalid(value))?.to_string()),
            Domain::TimeZone => match SessionZone::parse(value) {
                Ok(zone) => Ok(zone.name().to_owned()),
                Err(error) if error.code == SqlState::FEATURE_NOT_SUPPORTED => Err(error),
                Err(_) => Err(self.invalid(value)),
            },
            Domain::Path => match split_identifiers(value, ',') {
                Some(_) => Ok(value.to_owned()),
                None => Err(self.invalid(value).with_detail("List syntax is invalid.")),
            },
        }
    }

    /// Parses a number with an optional unit, and rounds it to the stored unit.
    fn parse_number(&self, value: &str, min: i32, max: i32) -> SqlResult<i32> {
        let digits = value.trim().trim_end_matches(|last: char| last.is_ascii_alphabetic());
        let size = match (&value.trim()[digits.len()..], self.domain) {
            ("", _) => Some(self.scale() as f64),
            ("us", Domain::Milliseconds) => Some(0.001),
            ("B", Domain::Kilobytes | Domain::Pages) => Some(1.0 / 1024.0),
            (unit, _) => self.units().iter().find(|(name, _)| *name == unit).map(|(_, size)| *size as f64),
        };
        let number = digits
            .trim()
            .parse::<f64>()
            .ok()
            .zip(size)
            .map(|(number, size)| number * size / self.scale() as f64);
        let number = number.map(f64::round_ties_even).filter(|number| number.abs() <= f64::from(i32::MAX));
        let number = number.ok_or_else(|| self.invalid(value))? as i32;
        if !(min..=max).contains(&number) {
            let unit = self.unit().map_or(String::new(), |unit| format!(" {unit}"));
            return Err(invalid_parameter(format!(
                "{number}{unit} is outside the valid range for parameter \"{}\" ({min} .. {max})",
                self.name
            )));
        }
        Ok(number)
    }

    fn invalid(&self, value: &str) -> SqlError {
        invalid_parameter(format!("invalid value for parameter \"{}\": \"{value}\"", self.name))
    }

    fn unsupported(&self, value: &str) -> SqlError {
        SqlError::unsupported(format_args!("the value \"{value}\" for parameter \"{}\"", self.name))
    }
}

pub(super) fn invalid_parameter(message: String) -> SqlError {
    SqlError::new(SqlState::INVALID_PARAMETER_VALUE, message)
}

/// Returns `on` or `off` for any spelling of a boolean.
fn parse_switch(value: &str) -> Option<&'static str> {
    match value.to_ascii_lowercase().as_str() {
        "on" | "1" | "t" | "tr" | "tru" | "true" | "y" | "ye" | "yes" => Some("on"),
        "of" | "off" | "0" | "f" | "fa" | "fal" | "fals" | "false" | "n" | "no" => Some("off"),
        _ => None,
    }
}

fn truncate_name(name: &str) -> &str {
    &name[..name.floor_char_boundary(MAX_NAME_BYTES)]
}

/// Splits a list of names, or returns `None` if it is malformed. Names without quotes become lowercase.
///
/// Unlike the parser of statements, it accepts keywords and special characters without quotes.
pub(crate) fn split_identifiers(text: &str, separator: char) -> Option<Vec<String>> {
    let mut names = Vec::new();
    let mut rest = text.trim_ascii();
    while !rest.is_empty() {
        count_steps(8).ok()?;
        if !names.is_empty() {
            rest = rest.strip_prefix(separator)?.trim_ascii_start();
        }
        let mut name = String::new();
        if rest.starts_with('"') {
            while let Some(quoted) = rest.strip_prefix('"') {
                let (part, after) = quoted.split_once('"')?;
                name.push_str(part);
                name.extend(after.starts_with('"').then_some('"'));
                rest = after;
            }
        } else {
            let end = rest.find(|next: char| next == separator || next.is_ascii_whitespace());
            let (word, after) = rest.split_at(end.unwrap_or(rest.len()));
            if word.is_empty() {
                return None;
            }
            (name, rest) = (word.to_ascii_lowercase(), after);
        }
        names.push(truncate_name(&name).to_owned());
        rest = rest.trim_ascii_start();
    }
    Some(names)
}
