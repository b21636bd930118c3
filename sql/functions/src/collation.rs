//! Defines the collations, with their names and their rules for case.

use std::sync::{LazyLock, OnceLock};

use icu_collator::CollatorBorrowed;

/// The collations that order text by its bytes, with their OIDs.
pub(crate) const BYTE_ORDERS: [(&str, u32); 4] =
    [("default", 100), ("C", 950), ("POSIX", 951), ("ucs_basic", 962)];

const FIRST_LOCALE_OID: u32 = 14_000;
const ICU_SUFFIX: &str = "-x-icu";

/// The locale suffix that turns on numeric ordering, in which `a2` sorts before `a10`.
pub(crate) const NUMERIC: &str = "-u-kn";

/// Holds the collator of a locale, or `None` if ICU has none.
type LazyCollator = OnceLock<Option<CollatorBorrowed<'static>>>;

/// The language tags for which PostgreSQL 15 has collations.
/// Each tag has a plain and a numeric collator, created on first use.
pub(crate) static LOCALES: LazyLock<Vec<(&str, [LazyCollator; 2])>> = LazyLock::new(|| {
    include_str!("text/locales.txt").split_whitespace().map(|tag| (tag, Default::default())).collect()
});

/// A sort order for text. Schema definitions store the collation's name.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Collation {
    /// Index into [`BYTE_ORDERS`] followed by [`LOCALES`]. The index is valid only in this process.
    pub(crate) number: u16,
    pub(crate) is_numeric: bool,
    /// `true` for a locale of the C library. It has the order of ICU's locale, but its own rules for case.
    is_of_libc: bool,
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
    pub fn created(oid: u32, locale: &str, is_of_icu: bool) -> Option<Collation> {
        let endings = ["-u-kn-true", NUMERIC, "@colNumeric=yes"];
        let plain = endings.iter().find_map(|ending| locale.strip_suffix(ending));
        let name = plain.unwrap_or(locale);
        let found =
            Collation::from_name(name).or_else(|| Collation::from_name(&format!("{name}{ICU_SUFFIX}")))?;
        found.language_tag()?;
        let is_of_libc = found.is_of_libc && !is_of_icu && plain.is_none();
        Some(Collation { is_numeric: plain.is_some(), created_oid: oid, is_of_libc, ..found })
    }

    /// Finds a collation by its [name](Collation::name).
    pub fn from_name(name: &str) -> Option<Collation> {
        if let Some((oid, locale)) = name.split_once(':') {
            let of_icu = locale.strip_suffix(ICU_SUFFIX);
            let locale = Some(of_icu.unwrap_or(locale)).filter(|rest| !rest.contains(':'))?;
            return Collation::created(oid.parse().ok()?, locale, of_icu.is_some());
        }
        let locale =
            [".utf8", ".UTF-8"].iter().find_map(|encoding| name.strip_suffix(encoding)).unwrap_or(name);
        // `C.utf8` sorts like `C`, but it knows all letters, as the default collation does.
        let locale = if locale == "C" && locale != name { "default" } else { locale };
        if let Some(number) = BYTE_ORDERS.iter().position(|(own, _)| *own == locale) {
            return Some(Collation::built_in(number));
        }
        let is_of_libc = !name.ends_with(ICU_SUFFIX);
        let tag = name
            .strip_suffix(ICU_SUFFIX)
            .map(str::to_owned)
            .or_else(|| locale.contains('_').then(|| locale.replace('_', "-")))?;
        LOCALES
            .iter()
            .position(|(own, _)| *own == tag)
            .map(|position| Collation { is_of_libc, ..Collation::built_in(BYTE_ORDERS.len() + position) })
    }

    /// Returns the name that definitions store.
    /// The name of a user-defined collation contains its OID and its locale.
    pub fn name(self) -> String {
        let Some(locale) = self.locale() else { return BYTE_ORDERS[usize::from(self.number)].0.to_owned() };
        let name = self.libc_locale().unwrap_or_else(|| format!("{locale}{ICU_SUFFIX}"));
        if self.created_oid == 0 { name } else { format!("{}:{name}", self.created_oid) }
    }

    /// Returns the name of the locale if it is one of the C library, such as `de_DE.utf8`.
    pub fn libc_locale(self) -> Option<String> {
        self.language_tag().filter(|_| self.is_of_libc).map(|tag| format!("{}.utf8", tag.replace('-', "_")))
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

    /// Returns whether this is a locale of the C library, such as `de_DE.utf8`.
    pub fn is_of_libc(self) -> bool {
        self.is_of_libc
    }

    pub(crate) fn case_rules(self) -> CaseRules {
        match self.language_tag() {
            None if self == Collation::default() => CaseRules::Simple,
            None => CaseRules::Ascii,
            Some(tag) if !self.is_of_libc => CaseRules::Full(tag),
            Some(tag) if is_turkish(tag) => CaseRules::SimpleTurkish,
            Some(_) => CaseRules::Simple,
        }
    }
}

/// Says which characters are letters, and what their other case is.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum CaseRules {
    /// Only the letters of ASCII count, as in the locale `C`.
    Ascii,
    /// Each letter becomes one letter, as in the other locales of the C library.
    Simple,
    /// Works like `Simple`, but the dot of an `i` stays in both cases.
    SimpleTurkish,
    /// The rules of ICU for this language tag, by which `ß` becomes `SS`.
    Full(&'static str),
}

pub(crate) fn is_turkish(tag: &str) -> bool {
    matches!(tag.split('-').next(), Some("tr" | "az"))
}
