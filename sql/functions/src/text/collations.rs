//! Computes the sort keys with which the engine orders text by a collation.
//!
//! All collations are deterministic: only texts with equal bytes are equal. So only comparisons of order need a key.

use icu_collator::{CollatorBorrowed, options::CollatorOptions};
use icu_locale_core::Locale;
use sql_types::{Datum, SqlError, SqlResult, SqlState, SqlType, check_value_size, count_bytes};

use crate::call::{FunctionBody, FunctionCall, ResolvedFunction, ScalarBody};
use crate::collation::{BYTE_ORDERS, Collation, LOCALES, NUMERIC};

/// Work of computing the key of one byte, in comparison with copying it.
const KEY_WORK: usize = 64;

impl Collation {
    /// Returns this collation if it can change the result of `function`, and otherwise the default one. So calls that differ only in a
    /// collation without effect are equal, and can use the same index.
    pub fn for_function(self, function: &ResolvedFunction) -> Collation {
        let has_pattern = matches!(function.name, "~" | "~*" | "!~" | "!~*" | "substring")
            || function.name.starts_with("regexp_");
        let has_effect = match function.name {
            _ if function.defined_oid().is_some() => {
                function.arguments.iter().any(|own| own.base.is_string())
            }
            "lower" | "upper" | "initcap" | "~~*" | "!~~*" => true,
            _ => has_pattern && function.arguments.get(1) == Some(&SqlType::TEXT),
        };
        if has_effect { self } else { Collation::default() }
    }

    /// Returns the function that turns a text, or each text of an array, into bytes with this order. It also returns the
    /// function's second argument.
    pub fn key_function(self, text_type: SqlType) -> (ResolvedFunction, Datum) {
        let key_type = SqlType { base: SqlType::BYTEA.base, ..text_type };
        (
            internal_function("sort_key", vec![text_type, SqlType::INT4], key_type, sort_key),
            Datum::Int(2 * i64::from(self.number) + i64::from(self.is_numeric)),
        )
    }
}

/// Returns the function that undoes a [`Collation::key_function`].
pub fn text_of_key_function(text_type: SqlType) -> ResolvedFunction {
    let key_type = SqlType { base: SqlType::BYTEA.base, ..text_type };
    internal_function("text_of_sort_key", vec![key_type], text_type, |call| {
        each_value(call.value(0), |key| {
            let Datum::Bytes(key) = key else { return Err(SqlError::internal("a sort key has no bytes")) };
            Ok(sql_types::decode_utf8(key.rsplit(|byte| *byte == 0).next().unwrap_or_default())?.into())
        })
    })
}

fn internal_function(
    name: &'static str,
    arguments: Vec<SqlType>,
    result: SqlType,
    body: ScalarBody,
) -> ResolvedFunction {
    let (columns, body) = (Vec::new(), FunctionBody::Scalar(body));
    ResolvedFunction {
        name,
        arguments,
        result,
        is_strict: true,
        is_volatile: false,
        is_immutable: true,
        is_cheap: true,
        spreads_last: false,
        collation: Collation::default(),
        columns,
        body,
    }
}

fn each_value(value: &Datum, mut change: impl FnMut(Datum) -> SqlResult<Datum>) -> SqlResult<Datum> {
    if value.as_array().is_some() { value.clone().map_elements(change) } else { change(value.clone()) }
}

/// Returns ICU's key, a zero, and the text, which decides between texts with equal keys. Neither contains a zero.
fn sort_key(call: &FunctionCall<'_>) -> SqlResult<Datum> {
    let (number, variant) = (call.int(1)? as usize / 2, call.int(1)? as usize % 2);
    let (tag, collators) = &LOCALES[number - BYTE_ORDERS.len()];
    let create = || {
        let locale = format!("{tag}{}", ["", NUMERIC][variant]).parse::<Locale>().ok()?;
        CollatorBorrowed::try_new(locale.into(), CollatorOptions::default()).ok()
    };
    let Some(collator) = collators[variant].get_or_init(create) else {
        return Err(SqlError::new(
            SqlState::FEATURE_NOT_SUPPORTED,
            format!("the locale \"{tag}\" has no collation"),
        ));
    };
    each_value(call.value(0), |value| {
        let text = value.as_str().unwrap_or_default();
        // One character can have 18 elements in its key.
        check_value_size(32 * text.len())?;
        count_bytes(KEY_WORK * text.len())?;
        let mut key = Vec::with_capacity(3 * text.len() + 8);
        let Ok(()) = collator.write_sort_key_to(text, &mut key);
        key.push(0);
        key.extend_from_slice(text.as_bytes());
        Ok(Datum::bytes(key))
    })
}
