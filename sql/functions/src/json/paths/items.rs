//! The values that a `jsonpath` works with, their methods and their order.

use std::cmp::Ordering;

use sql_types::{Datum, Environment, Jsonb, SqlError, SqlResult, SqlState, SqlType, cast, parse_text};

use crate::json::builders::scalar_text;

#[derive(Clone)]
pub(super) enum Item {
    Json(Jsonb),
    /// The result of `datetime()`, with its text.
    Datetime(Datum, SqlType, Jsonb),
}

impl Item {
    pub(super) fn into_json(self) -> Jsonb {
        let (Item::Json(tree) | Item::Datetime(.., tree)) = self;
        tree
    }

    pub(super) fn as_str(&self) -> Option<&str> {
        if let Item::Json(Jsonb::String(text)) = self { Some(text) } else { None }
    }
}

/// Applies a method that gives one item.
pub(super) fn apply_method(name: &str, item: &Item, environment: &dyn Environment) -> SqlResult<Item> {
    let code = match name {
        "keyvalue" => SqlState::SQL_JSON_OBJECT_NOT_FOUND,
        "datetime" => SqlState::INVALID_ARGUMENT_FOR_SQL_JSON_DATETIME_FUNCTION,
        _ => SqlState::NON_NUMERIC_SQL_JSON_ITEM,
    };
    let unfit =
        || SqlError::new(code, format!("jsonpath item method .{name}() cannot be applied to this value"));
    let float = |text: &str| {
        let value = parse_text(SqlType::FLOAT8, text, environment).ok();
        value.filter(|value| matches!(value, Datum::Float(float) if float.is_finite())).ok_or_else(unfit)
    };
    Ok(Item::Json(match (name, item) {
        ("type", Item::Json(tree)) => Jsonb::String(tree.type_name().into()),
        ("type", Item::Datetime(_, sql_type, _)) => Jsonb::String(sql_type.to_string().into()),
        ("abs", Item::Json(Jsonb::Number(number))) => Jsonb::Number(number.abs()),
        ("floor", Item::Json(Jsonb::Number(number))) => Jsonb::Number(number.floor()?),
        ("ceiling", Item::Json(Jsonb::Number(number))) => Jsonb::Number(number.ceil()?),
        ("double", Item::Json(tree @ Jsonb::Number(number))) => {
            float(&number.to_string()).map(|_| tree.clone())?
        }
        ("double", Item::Json(Jsonb::String(text))) => {
            match cast(float(text)?, SqlType::FLOAT8, SqlType::NUMERIC, environment)? {
                Datum::Numeric(number) => Jsonb::Number(number),
                _ => return Err(unfit()),
            }
        }
        ("datetime", Item::Json(Jsonb::String(text))) => {
            return datetime(text, environment).ok_or_else(unfit);
        }
        _ => return Err(unfit()),
    }))
}

/// Reads a date, a time or a timestamp in the format of ISO 8601.
fn datetime(text: &str, environment: &dyn Environment) -> Option<Item> {
    let separators = String::from_iter(
        text.chars().filter(|character| !character.is_ascii_digit() && *character != '.').take(9),
    );
    let (has_date, time) = match separators.strip_prefix("--") {
        Some("") => (true, None),
        Some(rest) => (true, Some(rest.strip_prefix([' ', 'T'])?)),
        None => (false, Some(&*separators)),
    };
    let sql_type = match (has_date, time) {
        (_, None) => SqlType::DATE,
        (true, Some("::")) => SqlType::TIMESTAMP,
        (false, Some("::")) => SqlType::TIME,
        (true, Some("::+" | "::-" | "::+:" | "::-:")) => SqlType::TIMESTAMPTZ,
        (false, Some("::+" | "::-" | "::+:" | "::-:")) => SqlType::TIMETZ,
        _ => return None,
    };
    // The input of dates would guess the order of the fields, and that of times allows 24:00 and leap seconds.
    let is_beyond_range =
        text.starts_with("24:") || [" 24:", "T24:", ":60"].iter().any(|part| text.contains(part));
    let year_digits = if has_date { text.find('-')? } else { 4 };
    let text = &format!("{}{text}", "0".repeat(4usize.saturating_sub(year_digits)));
    let value = parse_text(sql_type, text, environment).ok().filter(|_| !is_beyond_range)?;
    let shown = if sql_type == SqlType::TIMESTAMPTZ || sql_type == SqlType::TIMETZ {
        // The text keeps the offset that it was given with.
        let (local, offset) = text.split_at(text.rfind(['+', '-'])?);
        let (hours, minutes) = offset[1..].split_once(':').unwrap_or((&offset[1..], "0"));
        format!(
            "{}{}{hours:0>2}:{minutes:0>2}",
            datetime(local, environment)?.into_json().to_string().trim_matches('"'),
            &offset[..1]
        )
    } else {
        scalar_text(&value, sql_type, environment)
    };
    Some(Item::Datetime(value, sql_type, Jsonb::String(shown.into())))
}

/// Returns the order of two items, unless they cannot be compared.
pub(super) fn compare(
    left: &Item,
    right: &Item,
    uses_zone: bool,
    environment: &dyn Environment,
) -> SqlResult<Option<Ordering>> {
    let (pair, types) = match (left, right) {
        (Item::Json(Jsonb::Array(_) | Jsonb::Object(_)), _) => return Ok(None),
        (Item::Json(left), Item::Json(right)) => {
            return Ok((left.type_name() == right.type_name()).then(|| left.cmp(right)));
        }
        (Item::Datetime(left, one, _), Item::Datetime(right, other, _)) => ([left, right], [*one, *other]),
        _ => return Ok(None),
    };
    let Ok(common) = sql_types::common_type(&types, "jsonpath") else { return Ok(None) };
    if types[0] != types[1] && common != SqlType::TIMESTAMP && !uses_zone {
        let message = format!("cannot compare {} with {} without time zone usage", types[0], types[1]);
        return Err(SqlError::new(SqlState::FEATURE_NOT_SUPPORTED, message)
            .with_hint("Use *_tz() function for time zone support."));
    }
    let [left, right] = [0, 1].map(|side| cast(pair[side].clone(), types[side], common, environment));
    Ok(Some(left?.cmp(&right?)))
}
