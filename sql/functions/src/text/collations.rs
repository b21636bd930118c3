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

/// The locale suffix that turns on numeric ordering, in which `a2` sorts before `a10`.
const NUMERIC: &str = "-u-kn";

/// Holds the collator of a locale, or `None` if ICU has none.
type LazyCollator = OnceLock<Option<CollatorBorrowed<'static>>>;

/// The language tags for which PostgreSQL 15 has collations.
/// Each tag has a plain and a numeric collator, created on first use.
static LOCALES: LazyLock<Vec<(&str, [LazyCollator; 2])>> = LazyLock::new(|| {
    include_str!("locales.txt").split_whitespace().map(|tag| (tag, Default::default())).collect()
});

/// A sort order for text. Schema definitions store the collation's name.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Collation {
    /// Index into [`BYTE_ORDERS`] followed by [`LOCALES`]. The index is valid only in this process.
    number: u16,
    is_numeric: bool,
    /// The OID of a collation that a user has created, or 0.
    created_oid: u32,
}

impl Collation {
    fn built_in(number: usize) -> Collation {
        Collation { number: number as u16, ..Collation::default() }
    }

    /// Lists the built-in collations.
    pub fn all() -> impl Iterator<Item = Collation> {
        (0..BYTE_ORDERS.len() + LOCALES.len()).map(Collation::built_in)
    }

    /// Returns the collation that a user creates for a locale such as `de-AT`, `de_AT.utf8` or `und-u-kn-true`.
    pub fn created(oid: u32, locale: &str) -> Option<Collation> {
        let endings = ["-u-kn-true", NUMERIC, "@colNumeric=yes"];
        let plain = endings.iter().find_map(|ending| locale.strip_suffix(ending));
        let name = plain.unwrap_or(locale);
        let found =
            Collation::from_name(name).or_else(|| Collation::from_name(&format!("{name}{ICU_SUFFIX}")))?;
        found.language_tag()?;
        Some(Collation { is_numeric: plain.is_some(), created_oid: oid, ..found })
    }

    /// Finds a collation by its [name](Collation::name).
    /// A C library locale such as `de_DE.utf8` maps to the ICU locale.
    pub fn from_name(name: &str) -> Option<Collation> {
        if let Some((oid, locale)) = name.split_once(':') {
            return Collation::created(
                oid.parse().ok()?,
                locale.strip_suffix(ICU_SUFFIX).filter(|rest| !rest.contains(':'))?,
            );
        }
        let locale =
            [".utf8", ".UTF-8"].iter().find_map(|encoding| name.strip_suffix(encoding)).unwrap_or(name);
        if let Some(number) = BYTE_ORDERS.iter().position(|(own, _)| *own == locale) {
            return Some(Collation::built_in(number));
        }
        let tag = name
            .strip_suffix(ICU_SUFFIX)
            .map(str::to_owned)
            .or_else(|| locale.contains('_').then(|| locale.replace('_', "-")))?;
        LOCALES
            .iter()
            .position(|(own, _)| *own == tag)
            .map(|position| Collation::built_in(BYTE_ORDERS.len() + position))
    }

    /// Returns the name that definitions store.
    /// The name of a user-defined collation contains its OID and its locale.
    pub fn name(self) -> String {
        match self.locale() {
            None => BYTE_ORDERS[usize::from(self.number)].0.to_owned(),
            Some(locale) if self.created_oid == 0 => format!("{locale}{ICU_SUFFIX}"),
            Some(locale) => format!("{}:{locale}{ICU_SUFFIX}", self.created_oid),
        }
    }

    /// Returns the language tag with its options.
    pub fn locale(self) -> Option<String> {
        self.language_tag().map(|tag| format!("{tag}{}", if self.is_numeric { NUMERIC } else { "" }))
    }

    pub fn oid(self) -> u32 {
        match BYTE_ORDERS.get(usize::from(self.number)) {
            _ if self.created_oid != 0 => self.created_oid,
            Some((_, oid)) => *oid,
            None => FIRST_LOCALE_OID + u32::from(self.number),
        }
    }

    /// Returns the locale, such as `de-AT`. A collation without one orders text by its bytes.
    pub fn language_tag(self) -> Option<&'static str> {
        Some(LOCALES[usize::from(self.number).checked_sub(BYTE_ORDERS.len())?].0)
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
