//! `to_char` for numbers and `to_number`, which write and read a number by a pattern. The locale is always C.

use sql_types::{Datum, Numeric, SqlError, SqlResult, SqlState, SqlType, cast, count_steps};

use crate::call::FunctionCall;
use crate::dates::patterns::{match_case, ordinal_suffix, take_plain_text};
use crate::limits::checked_text;
use crate::signature::{FLOAT4, FLOAT8, INT4, INT8, NUMERIC, Signatures, TEXT};

const KEYWORDS: [&str; 19] =
    ["0", "9", ".", ",", "B", "C", "D", "EEEE", "FM", "G", "L", "MI", "PL", "PR", "RN", "SG", "S", "TH", "V"];
/// Limits the length of a pattern, in bytes.
const MAX_PATTERN_BYTES: usize = 16_000;
/// Width of a Roman number, in letters.
const ROMAN_WIDTH: usize = 15;

pub(crate) fn declare(table: &mut Signatures) {
    for number in [NUMERIC, INT4, INT8, FLOAT4, FLOAT8] {
        table.scalar("to_char", &[number, TEXT], TEXT, to_char).stable();
    }
    table.scalar("to_number", &[TEXT, TEXT], NUMERIC, to_number).stable();
}

enum Item<'a> {
    /// A keyword in capitals, and its spelling. `.` stands for `D` too, and `,` for `G`.
    Keyword(&'static str, &'a str),
    Text(String),
}

#[derive(Default)]
struct NumberPattern<'a> {
    items: Vec<Item<'a>>,
    /// For each digit before the point, whether it is `0` instead of `9`.
    integer: Vec<bool>,
    fraction: Vec<bool>,
    /// The number of digits after `V`.
    shift: i32,
    /// The number of digits before `S`.
    before_sign: usize,
    /// The number of digits after the point that a float can show.
    reliable_places: Option<usize>,
}

impl<'a> NumberPattern<'a> {
    fn parse(mut text: &'a str) -> SqlResult<Self> {
        if text.len() > MAX_PATTERN_BYTES {
            return Err(SqlError::new(SqlState::PROGRAM_LIMIT_EXCEEDED, "the pattern is too long"));
        }
        let (mut pattern, mut has_point, mut has_shift) = (Self::default(), false, false);
        while !text.is_empty() {
            let is_next =
                |keyword: &&str| text.starts_with(keyword) || text.starts_with(&keyword.to_ascii_lowercase());
            let Some(keyword) = KEYWORDS.into_iter().find(is_next) else {
                pattern.items.push(Item::Text(take_plain_text(&mut text)));
                continue;
            };
            let (spelling, rest) = text.split_at(keyword.len());
            text = rest;
            match keyword {
                "0" | "9" if has_point => pattern.fraction.push(keyword == "0"),
                "0" | "9" => {
                    pattern.integer.push(keyword == "0");
                    pattern.shift += i32::from(has_shift);
                }
                "." | "D" if has_point => {
                    return Err(SqlError::new(SqlState::SYNTAX_ERROR, "multiple decimal points"));
                }
                "." | "D" => has_point = true,
                "V" => has_shift = true,
                "S" => pattern.before_sign = pattern.integer.len() + usize::from(has_point),
                _ => {}
            }
            pattern.items.push(Item::Keyword(
                match keyword {
                    "D" => ".",
                    "G" => ",",
                    other => other,
                },
                spelling,
            ));
        }
        let exclusive = [
            ("V", "."),
            ("S", "MI"),
            ("S", "PL"),
            ("S", "SG"),
            ("S", "PR"),
            ("PR", "MI"),
            ("PR", "PL"),
            ("PR", "SG"),
            ("EEEE", "FM"),
            ("EEEE", "S"),
            ("EEEE", "V"),
        ];
        match exclusive.into_iter().find(|(one, other)| pattern.has(one) && pattern.has(other)) {
            Some((one, other)) => Err(SqlError::new(
                SqlState::SYNTAX_ERROR,
                format!("cannot use \"{one}\" and \"{other}\" together"),
            )),
            None => Ok(pattern),
        }
    }

    fn has(&self, wanted: &str) -> bool {
        self.items.iter().any(|item| matches!(item, Item::Keyword(keyword, _) if *keyword == wanted))
    }

    /// Returns what each digit and the point of the pattern show of an unsigned number. A space stands for padding.
    fn cells(&self, number: &str) -> Vec<Option<char>> {
        let (integer, fraction) = number.split_once('.').unwrap_or((number, ""));
        let Some(padding) = self.integer.len().checked_sub(integer.len()) else {
            let is_reliable = |place| self.reliable_places.is_none_or(|places| place < places);
            return std::iter::repeat_n(Some('#'), self.integer.len())
                .chain(self.has(".").then_some(Some('.')))
                .chain((0..self.fraction.len()).map(|place| is_reliable(place).then_some('#')))
                .collect();
        };
        let point = self.has(".").then_some(number.contains('.').then_some('.'));
        let needed = self.fraction.iter().rposition(|is_zero| *is_zero).map_or(0, |last| last + 1);
        let shown =
            if self.has("FM") { fraction.trim_end_matches('0').len().max(needed) } else { fraction.len() };
        let first_zero = self.integer.iter().position(|is_zero| *is_zero);
        let mut cells = Vec::from_iter(
            (0..padding)
                .map(|place| Some(if first_zero.is_some_and(|first| first <= place) { '0' } else { ' ' })),
        );
        let hides_zero = integer == "0" && first_zero.is_none() && shown > 0;
        cells.extend(integer.chars().map(|digit| Some(if hides_zero { ' ' } else { digit })).chain(point));
        cells.extend((0..self.fraction.len()).map(|place| {
            fraction.as_bytes().get(place).filter(|_| place < shown).map(|digit| char::from(*digit))
        }));
        cells
    }

    /// Returns the texts that stand directly before and after the digits.
    fn signs(&self, is_negative: bool) -> [&'static str; 2] {
        let (sign, space) = (if is_negative { "-" } else { "+" }, if self.has("FM") { "" } else { " " });
        match is_negative {
            _ if self.has("MI") || self.has("SG") => ["", ""],
            _ if self.has("S") && self.before_sign >= self.integer.len() => ["", sign],
            _ if self.has("S") => [sign, ""],
            true if self.has("PR") => ["<", ">"],
            false if self.has("PR") => [space, space],
            true => ["-", ""],
            false => [space, ""],
        }
    }

    fn write(&self, number: &str) -> String {
        let (is_negative, number) = (number.starts_with('-'), number.trim_start_matches('-'));
        let (cells, [before, after], is_padded) =
            (self.cells(number), self.signs(is_negative), !self.has("FM"));
        let is_shown = |cell: &Option<char>| cell.is_some_and(|character| character != ' ');
        let (first, last) = (cells.iter().position(is_shown), cells.iter().rposition(is_shown));
        let has_ordinal = !(is_negative || self.has(".") || self.has("RN") || cells.contains(&Some('#')));
        let (mut text, mut place, space) = (String::new(), 0, if is_padded { " " } else { "" });
        for item in &self.items {
            match item {
                Item::Text(plain) => text.push_str(plain),
                Item::Keyword("0" | "9" | ".", _) => {
                    text.push_str(if first == Some(place) { before } else { "" });
                    text.extend(cells[place].filter(|character| is_padded || *character != ' '));
                    text.push_str(if last == Some(place) { after } else { "" });
                    place += 1;
                }
                Item::Keyword(",", _) => text.push_str(
                    if place > 0 && is_shown(&cells[place - 1]) && cells[place - 1] != Some('.') {
                        ","
                    } else {
                        space
                    },
                ),
                Item::Keyword("L", _) => text.push(' '),
                Item::Keyword("MI" | "SG", _) if is_negative => text.push('-'),
                Item::Keyword("PL" | "SG", _) if !is_negative => text.push('+'),
                Item::Keyword("MI" | "PL", _) => text.push_str(space),
                Item::Keyword("TH", spelling) if has_ordinal => {
                    let last_digits = number[number.len().saturating_sub(2)..].parse().unwrap_or(0);
                    text.push_str(&match_case(ordinal_suffix(last_digits), spelling));
                }
                Item::Keyword("RN", spelling) => {
                    let letters = match_case(&roman(number.parse().ok().filter(|_| !is_negative)), spelling);
                    text.push_str(&format!("{letters:>0$}", if is_padded { ROMAN_WIDTH } else { 0 }));
                }
                Item::Keyword(..) => {}
            }
        }
        text
    }
}

fn roman(number: Option<usize>) -> String {
    let Some(number @ 1..4000) = number else { return "#".repeat(ROMAN_WIDTH) };
    let digit = |(unit, [one, five, ten]): (usize, [&str; 3])| match number / unit % 10 {
        4 => [one, five].concat(),
        9 => [one, ten].concat(),
        digit => five.repeat(digit / 5) + &one.repeat(digit % 5),
    };
    [(1000, ["M", "", ""]), (100, ["C", "D", "M"]), (10, ["X", "L", "C"]), (1, ["I", "V", "X"])]
        .map(digit)
        .concat()
}

fn power_of_ten(exponent: i32) -> SqlResult<Numeric> {
    Numeric::parse(&format!("1e{exponent}"))
}

/// Writes a number with one digit before the point, and with an exponent.
fn scientific(number: &Numeric, pattern: &NumberPattern<'_>) -> SqlResult<String> {
    let places = pattern.fraction.len();
    if !number.is_finite() {
        return Ok(format!(" {}.{}", "#".repeat(pattern.integer.len()), "#".repeat(places + 4)));
    }
    let digits = number.abs().to_string();
    let point = digits.find('.').unwrap_or(digits.len()) as i32;
    let exponent = digits
        .find(|digit| ('1'..='9').contains(&digit))
        .map_or(0, |first| point - first as i32 - i32::from((first as i32) < point));
    let significant = digits.replace('.', "");
    let (first, rest) = significant.trim_start_matches('0').split_at_checked(1).unwrap_or(("0", ""));
    let sign = if number.is_negative() { "-" } else { "" };
    let mantissa = Numeric::parse(&format!("{sign}{first}.{}", &rest[..rest.len().min(places + 1)]))?
        .round(places as i32)?;
    Ok(format!("{}{mantissa}e{exponent:+03}", if number.is_negative() { "" } else { " " }))
}

fn to_char(call: &FunctionCall<'_>) -> SqlResult<Datum> {
    let (mut pattern, of) = (NumberPattern::parse(call.text(1)?)?, call.argument_type(0)?);
    count_steps(8 * pattern.items.len())?;
    let number = cast(call.value(0).clone(), of, SqlType::NUMERIC, call.environment)?;
    let number = call.pass_on(&[number], &[], |converted| converted.numeric(0).cloned())?;
    if pattern.has("EEEE") {
        return checked_text(scientific(&number, &pattern)?);
    }
    let (number, places) = (number.multiply(&power_of_ten(pattern.shift)?)?, pattern.fraction.len());
    let text = match *call.value(0) {
        // A float shows only its reliable digits.
        Datum::Float(float) => {
            let float = float * 10_f64.powi(pattern.shift);
            let whole =
                if float.is_finite() { format!("{:.0}", float.abs()) } else { number.abs().to_string() };
            let reliable = if of == SqlType::FLOAT4 { 6_usize } else { 15 }.saturating_sub(whole.len());
            pattern.reliable_places = Some(reliable);
            if float.is_finite() { format!("{float:.0$}", places.min(reliable)) } else { number.to_string() }
        }
        _ => number.round(places as i32)?.to_string(),
    };
    checked_text(pattern.write(&text))
}

fn to_number(call: &FunctionCall<'_>) -> SqlResult<Datum> {
    let (pattern, mut input) = (NumberPattern::parse(call.text(1)?)?, call.text(0)?.chars().peekable());
    count_steps(8 * pattern.items.len())?;
    if pattern.items.is_empty() {
        return Ok(Datum::Null);
    } else if pattern.has("RN") || pattern.has("EEEE") {
        return Err(SqlError::unsupported("RN or EEEE for input"));
    }
    let (has_point, has_brackets, has_sign) =
        (pattern.has("."), pattern.has("PR"), ["S", "MI", "PL", "SG"].iter().any(|sign| pattern.has(sign)));
    let has_anchored_sign = pattern.has("S");
    let (mut digits, mut is_negative, mut places) = (String::new(), false, None);
    let is_noise = |character: &char| !"0123456789.,+-".contains(*character);
    for item in &pattern.items {
        match item {
            Item::Text(plain) => plain.chars().for_each(|_| _ = input.next()),
            Item::Keyword("0" | "9" | ".", _) => {
                input.next_if_eq(&' ');
                let is_sign = |character: &char| {
                    digits.is_empty()
                        && (matches!(character, '+' | '-') || (has_brackets && *character == '<'))
                };
                is_negative |= input.next_if(is_sign).is_some_and(|sign| sign != '+');
                match input.next() {
                    Some(digit @ '0'..='9') if places != Some(pattern.fraction.len()) => {
                        digits.push(digit);
                        places = places.map(|places| places + 1);
                    }
                    Some('.') if has_point && places.is_none() => {
                        digits.push('.');
                        places = Some(0);
                    }
                    Some('-') => is_negative |= has_sign,
                    _ => {}
                }
                is_negative |=
                    has_anchored_sign && input.next_if(|sign| matches!(sign, '+' | '-')) == Some('-');
            }
            Item::Keyword(",", _) => _ = input.next_if_eq(&','),
            Item::Keyword("MI" | "PL" | "SG", _) => {
                is_negative |= input.next_if(|next| is_noise(next) || matches!(next, '+' | '-')) == Some('-')
            }
            Item::Keyword(keyword @ ("L" | "TH"), _) => {
                keyword.chars().for_each(|_| _ = input.next_if(is_noise))
            }
            Item::Keyword(..) => {}
        }
    }
    if digits.split('.').next().unwrap_or_default().trim_start_matches('0').len() > pattern.integer.len() {
        return Err(crate::errors::out_of_range("numeric field overflow"));
    }
    let number =
        Numeric::parse(&format!("{}{}", if is_negative { "-" } else { " " }, digits.trim_end_matches('.')))?;
    Ok(Datum::Numeric(if pattern.shift > 0 {
        number.multiply(&Numeric::from(10_i64).power(&i64::from(-pattern.shift).into())?)?
    } else {
        number
    }))
}
