//! Checks the six laws of [`MergeOperator`] for any merge operator. The caller provides a generator of valid values,
//! and a function that returns what a reader sees of a value.

use std::fmt::Debug;

use bytes::Bytes;
use core_types::Cell;
use proptest::{
    prelude::*,
    test_runner::{Config, TestRunner},
};

use crate::tree::{
    GcHorizon, LastWriteWins, MergeOperator, Overwrite, decode_cell, decode_overwrite, encode_cell,
    encode_overwrite,
};

/// Function that returns what a reader sees of a value at a given time in seconds, or `None` if the value is not live.
type Seen<T> = fn(&[u8], u32) -> Option<T>;

/// Checks the laws of a merge operator with random values and keys, which `values` and `keys` generate. Timestamps of
/// deletions range from -2 to 11, and times from 0 to 22 seconds. The values should have timestamps and expiry times in
/// the same ranges, so that deletions and expiry affect them.
pub(crate) fn check_laws<T: PartialEq + Debug>(
    operator: &dyn MergeOperator,
    values: impl Strategy<Value = Vec<u8>> + Clone,
    keys: impl Strategy<Value = Vec<u8>>,
    visible: Seen<T>,
) {
    let mut runner = TestRunner::new(Config { cases: 4_000, ..Config::default() });
    let three = (values.clone(), values.clone(), values);
    let drawn = (three, (-2i64..12, -2i64..12), (0u32..12, 0u32..12, 0u32..14), keys, any::<Vec<u8>>());
    runner
        .run(&drawn, |((a, b, c), (t, u), (now, later, died_before), key, rest)| {
            merge_is_associative(operator, [&a, &b, &c])?;
            deletions_distribute_over_merge(operator, &a, &b, t, u)?;
            purging_changes_no_answer(operator, &a, &b, (t, died_before), (now, now + later), visible)?;
            purging_after_the_lifetime_leaves_nothing(operator, &a, now)?;
            keys_with_a_common_prefix_share_it(operator, &key, &rest)?;
            min_timestamp_rejects_invalid_values(operator, &[&a, &b, &c, &key, &rest])
        })
        .unwrap();
}

type Checked = Result<(), TestCaseError>;

fn merged(operator: &dyn MergeOperator, older: &[u8], newer: &[u8]) -> Vec<u8> {
    operator.merge(older, newer).unwrap()
}

fn after_deletion(operator: &dyn MergeOperator, value: Option<Vec<u8>>, at: i64) -> Option<Vec<u8>> {
    value.and_then(|value| operator.apply_deletion(&value, at).unwrap().map(std::borrow::Cow::into_owned))
}

/// Merges two values, either of which may have been removed.
fn merge_options(
    operator: &dyn MergeOperator,
    older: Option<Vec<u8>>,
    newer: Option<Vec<u8>>,
) -> Option<Vec<u8>> {
    match (older, newer) {
        (Some(older), Some(newer)) => Some(merged(operator, &older, &newer)),
        (one, other) => one.or(other),
    }
}

fn merge_is_associative(operator: &dyn MergeOperator, [a, b, c]: [&[u8]; 3]) -> Checked {
    let left = merged(operator, &merged(operator, a, b), c);
    prop_assert_eq!(left, merged(operator, a, &merged(operator, b, c)));
    Ok(())
}

fn deletions_distribute_over_merge(
    operator: &dyn MergeOperator,
    a: &[u8],
    b: &[u8],
    t: i64,
    u: i64,
) -> Checked {
    let delete = |value: &[u8]| after_deletion(operator, Some(value.to_vec()), t);
    prop_assert_eq!(delete(&merged(operator, a, b)), merge_options(operator, delete(a), delete(b)));
    let both = after_deletion(operator, Some(a.to_vec()), t.max(u));
    prop_assert_eq!(after_deletion(operator, delete(a), u), both.clone());
    if operator.newest_replaces_all() {
        prop_assert_eq!(
            both,
            Some(a.to_vec()),
            "operators that replace all older values must ignore deletions of ranges"
        );
        return Ok(());
    }
    if operator.min_timestamp(a).unwrap() > t {
        prop_assert_eq!(delete(a), Some(a.to_vec()), "a deletion must not change a value that is newer");
    }
    if let Some(left) = delete(a) {
        prop_assert!(
            operator.min_timestamp(&left).unwrap() > t,
            "the deletion must remove everything at or before its timestamp"
        );
    }
    Ok(())
}

fn purging_changes_no_answer<T: PartialEq + Debug>(
    operator: &dyn MergeOperator,
    value: &[u8],
    other: &[u8],
    (before, died_before): (i64, u32),
    (now, later): (u32, u32),
    visible: Seen<T>,
) -> Checked {
    let horizon = GcHorizon { died_before_seconds: died_before, ..GcHorizon::by_timestamp(before, now) };
    let left = operator.purge(value, horizon).unwrap().map(std::borrow::Cow::into_owned);
    let see = |value: Option<Vec<u8>>| value.and_then(|value| visible(&value, later));
    prop_assert_eq!(see(left.clone()), see(Some(value.to_vec())), "purged from {:?}", value);
    let (whole, other) = (Some(value.to_vec()), Some(other.to_vec()));
    let others_are_newer =
        operator.min_timestamp(other.as_ref().expect("it was just set")).unwrap() >= before;
    for (allowed, older) in
        [(others_are_newer || operator.newest_replaces_all(), false), (others_are_newer, true)]
    {
        if allowed {
            let with = |value: &Option<Vec<u8>>| match older {
                true => see(merge_options(operator, other.clone(), value.clone())),
                false => see(merge_options(operator, value.clone(), other.clone())),
            };
            prop_assert_eq!(with(&left), with(&whole), "merged with {:?}, which is older: {}", other, older);
        }
    }
    Ok(())
}

fn purging_after_the_lifetime_leaves_nothing(
    operator: &dyn MergeOperator,
    value: &[u8],
    now: u32,
) -> Checked {
    let lifetime = operator.lifetime(value).unwrap();
    prop_assert!(lifetime.max_timestamp >= operator.min_timestamp(value).unwrap());
    if let Some(expires_at) = lifetime.expires_at {
        let horizon = GcHorizon {
            before: lifetime.max_timestamp + 1,
            died_before_seconds: expires_at + 1,
            now_seconds: expires_at.max(now),
        };
        prop_assert_eq!(
            operator.purge(value, horizon).unwrap(),
            None,
            "nothing may be left after the expiry"
        );
    }
    Ok(())
}

fn keys_with_a_common_prefix_share_it(operator: &dyn MergeOperator, key: &[u8], rest: &[u8]) -> Checked {
    if let Some(prefix) = operator.filter_prefix(key) {
        prop_assert!(key.starts_with(prefix));
        let longer = [prefix, rest].concat();
        prop_assert_eq!(operator.filter_prefix(&longer), Some(prefix));
    }
    Ok(())
}

/// Checks that all other functions accept a value that `min_timestamp` accepts.
fn min_timestamp_rejects_invalid_values(operator: &dyn MergeOperator, values: &[&[u8]]) -> Checked {
    let valid = values.iter().filter(|value| operator.min_timestamp(value).is_ok());
    let valid: Vec<&&[u8]> = valid.collect();
    for a in &valid {
        prop_assert!(
            operator.apply_deletion(a, 5).is_ok()
                && operator.purge(a, GcHorizon::by_timestamp(5, 5)).is_ok()
                && operator.lifetime(a).is_ok()
        );
        for b in &valid {
            prop_assert!(operator.merge(a, b).is_ok_and(|merged| operator.min_timestamp(&merged).is_ok()));
        }
    }
    Ok(())
}

#[test]
fn last_write_wins_satisfies_the_laws() {
    let cell = (0i64..10, prop::option::of((1u32..3, 1u32..12)), prop::option::of(0u8..3));
    let values = cell.prop_map(|(timestamp, times, value)| {
        let (ttl_seconds, expires_at_seconds) = times.unwrap_or_default();
        let value = value.map(|value| Bytes::copy_from_slice(&[value]));
        encode_cell(&Cell { timestamp, ttl_seconds, expires_at_seconds, value }).to_vec()
    });
    check_laws(&LastWriteWins { prefix_bytes: 2 }, values, any::<Vec<u8>>(), |value, now| {
        let cell = decode_cell(value).unwrap();
        if cell.is_live(now) { cell.value } else { None }
    });
}

#[test]
fn overwrite_satisfies_the_laws() {
    let values = prop::option::of(any::<[u8; 2]>())
        .prop_map(|value| encode_overwrite(value.as_ref().map(|value| &value[..])).to_vec());
    check_laws(&Overwrite, values, any::<Vec<u8>>(), |value, _| {
        decode_overwrite(Bytes::copy_from_slice(value)).unwrap()
    });
}
