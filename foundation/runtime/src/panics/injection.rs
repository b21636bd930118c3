//! Lets tests cause a panic at a named place of a debug build.

use std::{
    collections::BTreeMap,
    sync::{
        LazyLock,
        atomic::{AtomicBool, Ordering},
    },
};

/// The places that `HOLDFAST_INJECT_PANICS` names, each with `true` until it has panicked.
static ARMED: LazyLock<BTreeMap<String, AtomicBool>> = LazyLock::new(|| {
    let places = std::env::var("HOLDFAST_INJECT_PANICS").unwrap_or_default();
    places.split_terminator(',').map(|place| (place.to_owned(), AtomicBool::new(true))).collect()
});

/// Panics once, if the comma-separated environment variable `HOLDFAST_INJECT_PANICS` names `place`. A release build
/// contains no code for this call.
#[inline(always)]
#[track_caller]
pub fn inject(place: &str) {
    inject_if(place, || true);
}

/// Works like [`inject`], but panics only if `is_due` returns true. Calls `is_due` only if the variable names `place`.
#[inline(always)]
#[track_caller]
pub fn inject_if(place: &str, is_due: impl FnOnce() -> bool) {
    if cfg!(debug_assertions)
        && ARMED.get(place).is_some_and(|is_armed| is_due() && is_armed.swap(false, Ordering::Relaxed))
    {
        panic!("injected at {place}");
    }
}
