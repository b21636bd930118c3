//! Executes range requests, as etcd does: revision, filters, order, limit and count.

use std::cmp::Ordering;

use bytes::Bytes;

use super::{
    records::KeyRange,
    view::{QueryError, View, cost},
};
use crate::messages::{
    KeyValue, RangeRequest, RangeResponse,
    range_request::{SortOrder, SortTarget},
};

/// Size at which a page ends, in bytes. Such a page is small enough to be read from memory without another thread.
const PAGE_BYTES: usize = 512 << 10;

/// The part of a range that a response contains.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Extent {
    /// All keys that the request asks for, and the number of all keys in the range.
    Whole,
    /// At most one page. `count` is the number of keys in the response, because counting the others takes time.
    Page,
}

/// Executes a range request. The response has no header.
pub(super) fn range(
    view: &View<'_>,
    request: &RangeRequest,
    extent: Extent,
) -> Result<RangeResponse, QueryError> {
    let at = view.check_revision(request.revision)?;
    let keys = KeyRange::new(&request.key, &request.range_end);
    if request.count_only {
        return Ok(RangeResponse { count: view.count(keys, at)?, ..RangeResponse::default() });
    }
    let (order, target) = (request.sort_order(), request.sort_target());
    let limit = usize::try_from(request.limit).ok().filter(|limit| *limit > 0).unwrap_or(usize::MAX);
    // With a filter or another order, the limit applies only to the result. As in etcd, a sort target without a sort
    // order sorts only the first `limit + 1` keys.
    let is_ordered = order == SortOrder::None || (target == SortTarget::Key && order == SortOrder::Ascend);
    let limits_scan = is_ordered && !has_filter(request);
    let max_bytes = if extent == Extent::Page { PAGE_BYTES } else { usize::MAX };
    let (mut kvs, mut more, mut seen, mut bytes) = (Vec::new(), false, 0, 0);
    let mut added = Ok(());
    view.visit(keys, at, |version| {
        if bytes >= max_bytes {
            more = true;
            return false;
        }
        seen += 1;
        bytes += cost(&version);
        if is_selected(request, &version) {
            let needs_value = !request.keys_only || target == SortTarget::Value;
            let version = if needs_value { version } else { without_value(version) };
            added = view.add_to_response(&version);
            kvs.push(version);
        }
        added.is_ok() && (!limits_scan || kvs.len() <= limit)
    })?;
    added?;
    let is_cut_off = limits_scan && kvs.len() > limit;
    if target != SortTarget::Key || order == SortOrder::Descend {
        kvs.sort_by(|one, other| {
            let ascending = compare(target, one, other);
            if order == SortOrder::Descend { ascending.reverse() } else { ascending }
        });
    }
    if kvs.len() > limit {
        kvs.truncate(limit);
        more = true;
    }
    if request.keys_only {
        kvs.iter_mut().for_each(|version| version.value.clear());
    }
    let count = match extent {
        Extent::Page => kvs.len() as i64,
        Extent::Whole if is_cut_off => view.count(keys, at)?,
        Extent::Whole => seen,
    };
    Ok(RangeResponse { header: None, kvs, more, count })
}

/// Removes the value. The key gets memory of its own, because it shares that of the value.
///
/// The lease remains, although etcd omits it since version 3.7, because some clients recognize their locks by it.
fn without_value(version: KeyValue) -> KeyValue {
    KeyValue { key: Bytes::copy_from_slice(&version.key), value: Bytes::new(), ..version }
}

fn has_filter(request: &RangeRequest) -> bool {
    let has_mod_filter = request.min_mod_revision != 0 || request.max_mod_revision != 0;
    has_mod_filter || request.min_create_revision != 0 || request.max_create_revision != 0
}

/// Returns whether the filters of a request accept a version. 0 is no filter.
fn is_selected(request: &RangeRequest, version: &KeyValue) -> bool {
    let is_within =
        |revision: i64, min: i64, max: i64| (min == 0 || revision >= min) && (max == 0 || revision <= max);
    is_within(version.mod_revision, request.min_mod_revision, request.max_mod_revision)
        && is_within(version.create_revision, request.min_create_revision, request.max_create_revision)
}

fn compare(target: SortTarget, one: &KeyValue, other: &KeyValue) -> Ordering {
    match target {
        SortTarget::Key => one.key.cmp(&other.key),
        SortTarget::Version => one.version.cmp(&other.version),
        SortTarget::Create => one.create_revision.cmp(&other.create_revision),
        SortTarget::Mod => one.mod_revision.cmp(&other.mod_revision),
        SortTarget::Value => one.value.cmp(&other.value),
    }
}
