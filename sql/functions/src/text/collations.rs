//! The collations, and the sort keys with which the engine orders text by them.
//!
//! All collations are deterministic: only texts with equal bytes are equal. So only comparisons of order need a key.

use std::sync::{LazyLock, OnceLock};

use icu_collator::{CollatorBorrowed, options::CollatorOptions};
use icu_locale_core::Locale;
use sql_types::{Datum, SqlError, SqlResult, SqlState, SqlType, check_value_size, count_bytes};

use crate::call::{FunctionBody, FunctionCall, ResolvedFunction, ScalarBody};

/// The collations that order text by its bytes, with their OIDs.
const BYTE_ORDERS: [(&str, u32); 4] = [("default", 100), ("C", 950), ("POSIX", 951), ("ucs_basic", 962)];

const FIRST_LOCALE_OID: u32 = 14_000;
const ICU_SUFFIX: &str = "-x-icu";

/// Work of computing the key of one byte, in comparison with copying it.
const KEY_WORK: usize = 64;

/// Holds the collator of a locale, or `None` if ICU has none.
type LazyCollator = OnceLock<Option<CollatorBorrowed<'static>>>;

/// The language tags for which PostgreSQL 15 has collations, each with its collator once that is needed.
static LOCALES: LazyLock<Vec<(&str, LazyCollator)>> = LazyLock::new(|| {
    include_str!("locales.txt").split_whitespace().map(|tag| (tag, OnceLock::new())).collect()
});

/// An order of text. Its number is valid only in this process, so definitions store its name.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Collation(u16);

impl Collation {
    pub fn all() -> impl Iterator<Item = Collation> {
        (0..(BYTE_ORDERS.len() + LOCALES.len()) as u16).map(Collation)
    }

    /// Finds a collation. A locale of the C library, such as `de_DE.utf8`, stands for the one of ICU.
    pub fn from_name(name: &str) -> Option<Collation> {
        let locale =
            [".utf8", ".UTF-8"].iter().find_map(|encoding| name.strip_suffix(encoding)).unwrap_or(name);
        if let Some(number) = BYTE_ORDERS.iter().position(|(own, _)| *own == locale) {
            return Some(Collation(number as u16));
        }
        let tag = name
            .strip_suffix(ICU_SUFFIX)
            .map(str::to_owned)
            .or_else(|| locale.contains('_').then(|| locale.replace('_', "-")))?;
        LOCALES
            .iter()
            .position(|(own, _)| *own == tag)
            .map(|position| Collation((BYTE_ORDERS.len() + position) as u16))
    }

    pub fn name(self) -> String {
        self.language_tag()
            .map_or_else(|| BYTE_ORDERS[usize::from(self.0)].0.to_owned(), |tag| format!("{tag}{ICU_SUFFIX}"))
    }

    pub fn oid(self) -> u32 {
        BYTE_ORDERS.get(usize::from(self.0)).map_or(FIRST_LOCALE_OID + u32::from(self.0), |(_, oid)| *oid)
    }

    /// Returns the locale, such as `de-AT`. A collation without one orders text by its bytes.
    pub fn language_tag(self) -> Option<&'static str> {
        Some(LOCALES[usize::from(self.0).checked_sub(BYTE_ORDERS.len())?].0)
    }

    /// Returns the function that turns a text, or each text of an array, into bytes with this order. It also returns the
    /// function's second argument.
    pub fn key_function(self, text_type: SqlType) -> (ResolvedFunction, Datum) {
        let key_type = SqlType { base: SqlType::BYTEA.base, ..text_type };
        (
            internal_function("sort_key", vec![text_type, SqlType::INT4], key_type, sort_key),
            Datum::Int(self.0.into()),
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
        columns,
        body,
    }
}

fn each_value(value: &Datum, mut change: impl FnMut(Datum) -> SqlResult<Datum>) -> SqlResult<Datum> {
    if value.as_array().is_some() { value.clone().map_elements(change) } else { change(value.clone()) }
}

/// Returns ICU's key, a zero, and the text, which decides between texts with equal keys. Neither contains a zero.
fn sort_key(call: &FunctionCall<'_>) -> SqlResult<Datum> {
    let (tag, collator) = &LOCALES[call.int(1)? as usize - BYTE_ORDERS.len()];
    let create =
        || CollatorBorrowed::try_new(tag.parse::<Locale>().ok()?.into(), CollatorOptions::default()).ok();
    let Some(collator) = collator.get_or_init(create) else {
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
