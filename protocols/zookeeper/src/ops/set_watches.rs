//! setWatches (101) and setWatches2 (105) restore the watches of a client that has reconnected. setWatches2 also
//! restores persistent watches.
//!
//! The request contains the last zxid that the client has seen. If a watched znode has changed after this zxid, the
//! server sends the missed event before the response, instead of setting the watch. There is no log of old changes, so
//! the server detects a change by the zxids in the znode's Stat.
//!
//! As in ZooKeeper, missed events contain no zxid, and the server sends them without checking access control lists.

use std::borrow::Cow;

use core_types::is_injected;

use super::{OperationError, ReadContext};
use crate::{
    InjectedSessionBug,
    access::ZnodeAccess,
    errors::ErrorCode,
    watches::{WatchKind, WatchMode},
    wire::{
        jute::{JuteReader, put_i64},
        reply::{self, EventKind, Stat},
        request,
    },
};

/// Stands for "no zxid" in the header of a missed event.
const NO_ZXID: i64 = -1;

pub(super) fn read(
    read_context: &mut ReadContext<'_>,
    record: JuteReader<'_>,
    _: &mut Vec<u8>,
) -> Result<(), OperationError> {
    set(read_context, record, false)
}

pub(super) fn read_all(
    read_context: &mut ReadContext<'_>,
    record: JuteReader<'_>,
    _: &mut Vec<u8>,
) -> Result<(), OperationError> {
    set(read_context, record, true)
}

/// Checks the permissions for setWatches, which has three lists of paths.
pub(super) fn check<'a>(
    record: JuteReader<'a>,
    znode_access: &ZnodeAccess<'_>,
) -> Result<Cow<'a, [u8]>, ErrorCode> {
    readable(record, znode_access, 3)
}

/// Checks the permissions for setWatches2, which has five lists of paths.
pub(super) fn check_all<'a>(
    record: JuteReader<'a>,
    znode_access: &ZnodeAccess<'_>,
) -> Result<Cow<'a, [u8]>, ErrorCode> {
    readable(record, znode_access, 5)
}

/// Returns the record without the znodes that the client may not read. Fails if there are no others.
///
/// A client restores all its watches with this request, and ignores errors. If the whole request failed because of one
/// znode that the client may no longer read, the client would wait forever for the events of the others.
fn readable<'a>(
    mut record: JuteReader<'a>,
    znode_access: &ZnodeAccess<'_>,
    lists: usize,
) -> Result<Cow<'a, [u8]>, ErrorCode> {
    let mut out = Vec::with_capacity(record.rest().len());
    put_i64(&mut out, record.i64()?);
    let (mut asked, mut allowed) = (0, 0);
    for _ in 0..lists {
        let mut paths = request::texts(&mut record)?;
        asked += paths.len();
        paths.retain(|path| znode_access.check_read(path).is_ok());
        allowed += paths.len();
        reply::strings(&mut out, paths.into_iter());
    }
    if asked > 0 && allowed == 0 { Err(ErrorCode::NO_AUTH) } else { Ok(Cow::Owned(out)) }
}

fn set(
    read_context: &mut ReadContext<'_>,
    mut record: JuteReader<'_>,
    with_lasting: bool,
) -> Result<(), OperationError> {
    let mut seen = record.i64()?;
    if read_context.state.replica.lost_zxids.contains(seen) {
        // The client has seen changes that a restoration has undone, so any znode may differ from its view.
        seen = NO_ZXID;
    }
    if is_injected!(read_context.state.replica.injected_bug, InjectedSessionBug::ForgetMissedEvents) {
        seen = i64::MAX;
    }
    let mut next = || request::texts(&mut record);
    let (data, exist, children) = (next()?, next()?, next()?);
    let (persistent, recursive) = if with_lasting { (next()?, next()?) } else { (vec![], vec![]) };
    let all = [&data, &exist, &children, &persistent, &persistent, &recursive];
    read_context.state.watches.check_room(all.into_iter().flatten().copied())?;
    let mut stats = Vec::new();
    for path in [&data, &exist, &children].into_iter().flatten().copied() {
        match read_context.find(path) {
            Ok(slot_index) => stats.push(slot_index.map(|slot_index| read_context.node(slot_index).stat())),
            // Continue after a znode that is not in memory, so that all missing znodes are loaded together.
            Err(OperationError::WouldBlock) => {}
            Err(error) => return Err(error),
        }
    }
    if !read_context.wants.is_empty() {
        return Err(OperationError::WouldBlock);
    }
    let mut stats = stats.into_iter();
    let mut stat = || stats.next().flatten();

    for path in data {
        let changed = |stat: Stat| (stat.mzxid > seen).then_some(EventKind::DataChanged);
        again(read_context, WatchKind::Data, path, stat().map_or(Some(EventKind::Deleted), changed));
    }
    for path in exist {
        again(read_context, WatchKind::Data, path, stat().map(|_| EventKind::Created));
    }
    for path in children {
        let changed = |stat: Stat| (stat.pzxid > seen).then_some(EventKind::ChildrenChanged);
        again(read_context, WatchKind::Children, path, stat().map_or(Some(EventKind::Deleted), changed));
    }
    for path in persistent {
        read_context.add_watch(WatchKind::Children, WatchMode::Persistent, path);
        read_context.add_watch(WatchKind::Data, WatchMode::Persistent, path);
    }
    for path in recursive {
        read_context.add_watch(WatchKind::Data, WatchMode::Recursive, path);
    }
    Ok(())
}

/// Sends the event that the client has missed. If the client has missed no event, sets the watch.
fn again(read_context: &mut ReadContext<'_>, kind: WatchKind, path: &str, missed: Option<EventKind>) {
    match missed {
        Some(event) => reply::event(read_context.events, event, path, NO_ZXID),
        None => read_context.watch(kind, path),
    }
}
