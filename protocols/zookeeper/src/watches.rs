//! Watches, which notify a connection of the next change of a znode, or of every change.
//!
//! Watches belong to the connections of this node and are not part of the replicated state. As in ZooKeeper, there are
//! two tables: *data* watches (set by exists and getData) and *children* watches (set by getChildren). A standard watch
//! is removed when it is triggered. A persistent watch is not removed, and is in both tables. A recursive watch is
//! persistent too, but is only in the table of data watches. Recursive watches also report changes of all descendants
//! of their znode. Each event contains the path of the changed znode. If a connection's watch has several modes, the
//! connection still gets only one event.
//!
//! Ten thousand connections may watch one znode, and it takes a while to send the event to all of them.
//! [`Watches::trigger`] runs under the lock of the server state and therefore only collects the receivers.
//! [`PendingEvent::deliver`] then sends the event without that lock. During the delivery, only connections with pending
//! events have to wait.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::{
        Arc,
        atomic::{AtomicU32, Ordering},
    },
};

use protocol_common::Outbox;
use runtime::sync::Mutex;

use crate::{
    acl::{self, Acl},
    auth::ConnectionIds,
    errors::ErrorCode,
    path,
    wire::reply::{self, EventKind},
    znode_tree::ZnodeEvent,
};

/// Number of a connection on this node.
pub(crate) type ConnectionId = u64;

/// Part of a znode that a watch observes.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum WatchKind {
    /// The znode itself: it is created or deleted, or its data is set.
    Data,
    /// The znode's children: a child is created or deleted, or the znode itself is deleted.
    Children,
}

/// Lifetime and scope of a watch. A connection's watch on a path can have several modes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum WatchMode {
    /// The watch is removed when it is triggered.
    Standard = 1,
    /// The watch remains when it is triggered.
    Persistent = 2,
    /// The watch remains when it is triggered, and also observes all descendants of its znode.
    Recursive = 4,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
struct WatchModes(u8);

impl WatchModes {
    const NONE: WatchModes = WatchModes(0);

    fn has(self, mode: WatchMode) -> bool {
        self.0 & mode as u8 != 0
    }

    fn with(self, mode: WatchMode) -> WatchModes {
        WatchModes(self.0 | mode as u8)
    }

    /// Returns the set without `mode`, or the empty set if `mode` is `None`.
    fn without(self, mode: Option<WatchMode>) -> WatchModes {
        mode.map_or(WatchModes::NONE, |mode| WatchModes(self.0 & !(mode as u8)))
    }
}

/// Approximate memory use of a watch without its path, in bytes.
const WATCH_BYTES: usize = 160;

/// Connections that receive an event, in ascending order of their ids.
type Watchers = Vec<(ConnectionId, Arc<Watcher>)>;

/// The watch of one connection on a path.
struct Watch {
    modes: WatchModes,
    /// Stored with each watch, so that an event finds its receivers without another lookup.
    watcher: Arc<Watcher>,
}

type WatchTable = BTreeMap<Arc<str>, BTreeMap<ConnectionId, Watch>>;

/// Receiver of watch events: a connection's outbox and its current authentication ids.
pub(crate) struct Watcher {
    outbox: Arc<Outbox>,
    /// Number of triggered events that are not in the outbox yet. The number is only incremented under the lock of the
    /// server state.
    owed: AtomicU32,
    identity: Mutex<Arc<ConnectionIds>>,
}

impl Watcher {
    pub(crate) fn new(outbox: Arc<Outbox>, identity: ConnectionIds) -> Watcher {
        Watcher { outbox, owed: AtomicU32::new(0), identity: Mutex::new(Arc::new(identity)) }
    }

    /// Returns the current authentication ids of the connection.
    pub(crate) fn identity(&self) -> Arc<ConnectionIds> {
        self.identity.lock().clone()
    }

    /// Replaces the authentication ids, after the client has sent credentials.
    pub(crate) fn identify(&self, identity: ConnectionIds) {
        *self.identity.lock() = Arc::new(identity);
    }

    /// Returns true if triggered events are still missing in the outbox. A read must wait for these events. Otherwise,
    /// the client could see a change before it receives the event.
    pub(crate) fn has_pending_events(&self) -> bool {
        self.owed.load(Ordering::Acquire) > 0
    }

    fn may_read(&self, acl: &Acl) -> bool {
        acl.allows(acl::READ, self.identity().ids())
    }
}

/// A triggered event and its receivers.
pub(crate) struct PendingEvent {
    frame: Vec<u8>,
    acl: Acl,
    watchers: Watchers,
}

impl PendingEvent {
    /// Sends the event to all receivers that may read the znode.
    pub(crate) fn deliver(self) {
        for (_, watcher) in self.watchers {
            if watcher.may_read(&self.acl) {
                watcher.outbox.push(&self.frame);
            }
            watcher.owed.fetch_sub(1, Ordering::Release);
        }
    }
}

/// Kind and path of each watch of a connection.
type Watched = BTreeSet<(WatchKind, Arc<str>)>;

pub(crate) struct Watches {
    data: WatchTable,
    children: WatchTable,
    watchers: BTreeMap<ConnectionId, Watched>,
    count: usize,
    /// Number of recursive watches. If there are none, a trigger does not have to search the ancestors of the changed
    /// znode.
    recursive: usize,
    bytes: usize,
    limit_bytes: usize,
    /// Triggered events that were not taken yet, in order.
    pending_events: Vec<PendingEvent>,
}

impl Watches {
    /// Creates an empty table. All watches in the table together may take `limit_bytes` of memory.
    pub(crate) fn new(limit_bytes: usize) -> Watches {
        Watches {
            data: WatchTable::new(),
            children: WatchTable::new(),
            watchers: BTreeMap::new(),
            count: 0,
            recursive: 0,
            bytes: 0,
            limit_bytes,
            pending_events: Vec::new(),
        }
    }

    /// Returns the number of watches.
    pub(crate) fn len(&self) -> usize {
        self.count
    }

    /// Returns the connections with data watches, by path. ZooKeeper's four-letter words list only data watches.
    pub(crate) fn paths(&self) -> impl ExactSizeIterator<Item = (&str, impl Iterator<Item = ConnectionId>)> {
        self.data.iter().map(|(path, connections)| (&**path, connections.keys().copied()))
    }

    /// Fails unless there is memory for one more watch on each of `paths`. A request must call this function before it
    /// changes anything, so that no response confirms a watch that was not set.
    pub(crate) fn check_room<'a>(&self, paths: impl IntoIterator<Item = &'a str>) -> Result<(), ErrorCode> {
        let more: usize = paths.into_iter().map(|path| WATCH_BYTES + path.len()).sum();
        if self.bytes + more > self.limit_bytes { Err(ErrorCode::THROTTLED) } else { Ok(()) }
    }

    fn table(&mut self, kind: WatchKind) -> &mut WatchTable {
        match kind {
            WatchKind::Data => &mut self.data,
            WatchKind::Children => &mut self.children,
        }
    }

    pub(crate) fn add(
        &mut self,
        kind: WatchKind,
        mode: WatchMode,
        path: &str,
        connection: ConnectionId,
        watcher: &Arc<Watcher>,
    ) {
        let table = self.table(kind);
        let path = match table.get_key_value(path) {
            Some((path, _)) => path.clone(),
            None => Arc::from(path),
        };
        let watch = table
            .entry(path.clone())
            .or_default()
            .entry(connection)
            .or_insert_with(|| Watch { modes: WatchModes::NONE, watcher: watcher.clone() });
        let before = watch.modes;
        watch.modes = before.with(mode);
        self.recursive += usize::from(mode == WatchMode::Recursive && !before.has(mode));
        if before == WatchModes::NONE {
            self.count += 1;
            self.bytes += WATCH_BYTES + path.len();
            self.watchers.entry(connection).or_default().insert((kind, path));
        }
    }

    /// Returns true if the connection has a watch of this kind on `path` with this mode, or with any mode if `mode` is
    /// `None`.
    pub(crate) fn contains(
        &self,
        kind: WatchKind,
        mode: Option<WatchMode>,
        path: &str,
        connection: ConnectionId,
    ) -> bool {
        let table = match kind {
            WatchKind::Data => &self.data,
            WatchKind::Children => &self.children,
        };
        let watch = table.get(path).and_then(|connections| connections.get(&connection));
        watch.is_some_and(|watch| mode.is_none_or(|mode| watch.modes.has(mode)))
    }

    /// Removes one mode, or all modes if `mode` is `None`, from the connection's watch on `path`. Returns true if the
    /// watch had such a mode.
    pub(crate) fn remove(
        &mut self,
        kind: WatchKind,
        mode: Option<WatchMode>,
        path: &str,
        connection: ConnectionId,
    ) -> bool {
        let Some((key, connections)) = self.table(kind).get_key_value(path) else { return false };
        let Some(before) = connections.get(&connection).map(|watch| watch.modes) else { return false };
        let key = key.clone();
        let after = before.without(mode);
        self.set(kind, &key, connection, before, after);
        before != after
    }

    pub(crate) fn remove_all(&mut self, connection: ConnectionId) {
        let Some(watched) = self.watchers.remove(&connection) else { return };
        for (kind, path) in watched {
            let connections = self.table(kind).get(&path);
            let before =
                connections.and_then(|connections| connections.get(&connection)).map(|watch| watch.modes);
            self.set(kind, &path, connection, before.unwrap_or_default(), WatchModes::NONE);
        }
    }

    /// Replaces the modes of a connection's watch on `path`. A watch without modes is removed.
    fn set(
        &mut self,
        kind: WatchKind,
        path: &Arc<str>,
        connection: ConnectionId,
        before: WatchModes,
        after: WatchModes,
    ) {
        self.recursive -= usize::from(before.has(WatchMode::Recursive) && !after.has(WatchMode::Recursive));
        let table = self.table(kind);
        let Some(connections) = table.get_mut(path) else { return };
        if after != WatchModes::NONE {
            if let Some(watch) = connections.get_mut(&connection) {
                watch.modes = after;
            }
            return;
        }
        connections.remove(&connection);
        if connections.is_empty() {
            table.remove(path);
        }
        self.count -= 1;
        self.bytes -= WATCH_BYTES + path.len();
        self.unlist(kind, path, connection);
    }

    /// Finds the watches that `event` triggers, and records the event as pending. `zxid` belongs to the transaction
    /// that caused the event.
    pub(crate) fn trigger(&mut self, event: &ZnodeEvent<'_>, zxid: i64) {
        if self.count == 0 {
            return;
        }
        let path = &*event.path;
        let mut watchers = self.take(WatchKind::Data, path);
        if self.recursive > 0 {
            self.add_above(path, &mut watchers);
        }
        let others = match event.kind {
            EventKind::Deleted => {
                // A connection with a data watch and a children watch gets only one event.
                let mut others = self.take(WatchKind::Children, path);
                others.retain(|(connection, _)| {
                    watchers.binary_search_by_key(connection, |(connection, _)| *connection).is_err()
                });
                others
            }
            _ => Watchers::new(),
        };
        self.add_pending(watchers, &event.acl, event.kind, path, zxid);
        self.add_pending(others, &event.acl, EventKind::Deleted, path, zxid);
        if let Some(acl) = &event.parent_acl {
            let parent = path::parent(path);
            let watchers = self.take(WatchKind::Children, parent);
            self.add_pending(watchers, acl, EventKind::ChildrenChanged, parent, zxid);
        }
    }

    /// Returns the events triggered since the last call, in order. The caller must deliver them.
    pub(crate) fn take_pending_events(&mut self) -> Vec<PendingEvent> {
        std::mem::take(&mut self.pending_events)
    }

    fn add_pending(&mut self, watchers: Watchers, acl: &Acl, kind: EventKind, path: &str, zxid: i64) {
        if watchers.is_empty() {
            return;
        }
        for (_, watcher) in &watchers {
            watcher.owed.fetch_add(1, Ordering::Relaxed);
        }
        let mut frame = Vec::with_capacity(path.len() + 32);
        reply::event(&mut frame, kind, path, zxid);
        self.pending_events.push(PendingEvent { frame, acl: acl.clone(), watchers });
    }

    /// Returns the connections that watch `path`, and removes their standard watches.
    fn take(&mut self, kind: WatchKind, path: &str) -> Watchers {
        let table = self.table(kind);
        let Some(connections) = table.get(path) else { return Watchers::new() };
        let watchers =
            connections.iter().map(|(connection, watch)| (*connection, watch.watcher.clone())).collect();
        if !connections.values().any(|watch| watch.modes.has(WatchMode::Standard)) {
            return watchers;
        }
        let Some((key, connections)) = table.remove_entry(path) else { return watchers };
        let mut remaining = BTreeMap::new();
        for (connection, mut watch) in connections {
            watch.modes = watch.modes.without(Some(WatchMode::Standard));
            if watch.modes != WatchModes::NONE {
                remaining.insert(connection, watch);
                continue;
            }
            self.unlist(kind, &key, connection);
            self.count -= 1;
            self.bytes -= WATCH_BYTES + path.len();
        }
        if !remaining.is_empty() {
            self.table(kind).insert(key, remaining);
        }
        watchers
    }

    /// Removes `path` from the paths that the connection watches.
    fn unlist(&mut self, kind: WatchKind, path: &Arc<str>, connection: ConnectionId) {
        if let Some(watched) = self.watchers.get_mut(&connection) {
            watched.remove(&(kind, path.clone()));
            if watched.is_empty() {
                self.watchers.remove(&connection);
            }
        }
    }

    /// Adds the connections with a recursive watch on a znode above `path`.
    fn add_above(&self, path: &str, watchers: &mut Watchers) {
        let mut at = path;
        while at != "/" {
            at = path::parent(at);
            for (connection, watch) in self.data.get(at).into_iter().flatten() {
                if watch.modes.has(WatchMode::Recursive) {
                    watchers.push((*connection, watch.watcher.clone()));
                }
            }
        }
        watchers.sort_unstable_by_key(|(connection, _)| *connection);
        watchers.dedup_by_key(|(connection, _)| *connection);
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::wire::request::Ace;

    fn event(kind: EventKind, path: &str) -> ZnodeEvent<'_> {
        let parent_acl = (kind != EventKind::DataChanged).then(Acl::open);
        ZnodeEvent { kind, path: path.into(), acl: Acl::open(), parent_acl }
    }

    fn watcher() -> Arc<Watcher> {
        let identity = ConnectionIds::of("127.0.0.1".parse().expect("an address"), None);
        Arc::new(Watcher::new(Arc::new(Outbox::detached()), identity))
    }

    /// Triggers an event and delivers it at once.
    fn fire(watches: &mut Watches, event: &ZnodeEvent<'_>, zxid: i64) {
        watches.trigger(event, zxid);
        watches.take_pending_events().into_iter().for_each(PendingEvent::deliver);
    }

    /// Returns the kinds and paths of the events received since the last call.
    fn received(watcher: &Watcher) -> Vec<(u8, String)> {
        let bytes = watcher.outbox.drain();
        let mut rest = &bytes[..];
        let mut received = Vec::new();
        while let crate::wire::Frame::Whole(frame) = crate::wire::frame(rest, 1000) {
            received.push((frame[19], String::from_utf8_lossy(&frame[28..]).into_owned()));
            rest = &rest[4 + frame.len()..];
        }
        received
    }

    fn watches() -> Watches {
        Watches::new(1 << 20)
    }

    /// Sets a standard watch.
    fn watch_once(
        watches: &mut Watches,
        kind: WatchKind,
        path: &str,
        connection: ConnectionId,
        watcher: &Arc<Watcher>,
    ) {
        watches.add(kind, WatchMode::Standard, path, connection, watcher);
    }

    fn assert_empty(watches: &Watches) {
        assert_eq!((watches.count, watches.recursive, watches.bytes), (0, 0, 0));
        assert!(watches.data.is_empty() && watches.children.is_empty() && watches.watchers.is_empty());
    }

    #[test]
    fn a_standard_watch_is_triggered_once() {
        let (a, b) = (watcher(), watcher());
        let mut watches = watches();
        watch_once(&mut watches, WatchKind::Data, "/x", 1, &a);
        watch_once(&mut watches, WatchKind::Data, "/x", 1, &a);
        watch_once(&mut watches, WatchKind::Children, "/", 2, &b);
        fire(&mut watches, &event(EventKind::Created, "/x"), 1);
        fire(&mut watches, &event(EventKind::DataChanged, "/x"), 2);
        assert_eq!(received(&a), [(1, "/x".to_owned())]);
        assert_eq!(received(&b), [(4, "/".to_owned())]);
        assert_empty(&watches);
    }

    #[test]
    fn a_connection_that_watches_data_and_children_gets_one_event_for_a_deletion() {
        let a = watcher();
        let mut watches = watches();
        watch_once(&mut watches, WatchKind::Data, "/x", 1, &a);
        watch_once(&mut watches, WatchKind::Children, "/x", 1, &a);
        fire(&mut watches, &event(EventKind::Deleted, "/x"), 1);
        assert_eq!(received(&a), [(2, "/x".to_owned())]);
    }

    #[test]
    fn a_persistent_watch_stays_and_a_recursive_one_reports_all_descendants() {
        let (a, b) = (watcher(), watcher());
        let mut watches = watches();
        for kind in [WatchKind::Data, WatchKind::Children] {
            watches.add(kind, WatchMode::Persistent, "/x", 1, &a);
        }
        watch_once(&mut watches, WatchKind::Data, "/x", 1, &a);
        watches.add(WatchKind::Data, WatchMode::Recursive, "/", 2, &b);
        for round in 0..2 {
            fire(&mut watches, &event(EventKind::Created, "/x"), round);
            fire(&mut watches, &event(EventKind::Created, "/x/y"), round);
            fire(&mut watches, &event(EventKind::DataChanged, "/x/y"), round);
            fire(&mut watches, &event(EventKind::Deleted, "/x/y"), round);
            fire(&mut watches, &event(EventKind::Deleted, "/x"), round);
            let kinds = |list: &[(u8, &str)]| {
                list.iter().map(|(kind, path)| (*kind, (*path).to_owned())).collect::<Vec<_>>()
            };
            assert_eq!(received(&a), kinds(&[(1, "/x"), (4, "/x"), (4, "/x"), (2, "/x")]));
            let all = kinds(&[(1, "/x"), (1, "/x/y"), (3, "/x/y"), (2, "/x/y"), (2, "/x")]);
            assert_eq!(received(&b), all);
        }
        assert!(!watches.contains(WatchKind::Data, Some(WatchMode::Standard), "/x", 1));
        assert!(watches.contains(WatchKind::Data, Some(WatchMode::Persistent), "/x", 1));
        assert!(
            watches.contains(WatchKind::Data, None, "/", 2)
                && !watches.contains(WatchKind::Children, None, "/", 2)
        );
        assert!(!watches.remove(WatchKind::Data, Some(WatchMode::Standard), "/x", 1));
        assert!(watches.remove(WatchKind::Data, Some(WatchMode::Persistent), "/x", 1));
        assert!(
            watches.remove(WatchKind::Children, None, "/x", 1)
                && !watches.remove(WatchKind::Children, None, "/x", 1)
        );
        watches.remove_all(2);
        assert_empty(&watches);
    }

    #[test]
    fn a_connection_without_read_permission_gets_no_event() {
        let a = watcher();
        let mut watches = watches();
        let pat = Ace { perms: acl::READ, scheme: "digest", id: "pat:WHGn0d6WM4lGFEKDvqymXAwzUzA=" };
        let acl = Acl::from_entries(&[pat], &[]).expect("a valid list");
        let closed = || ZnodeEvent { acl: acl.clone(), ..event(EventKind::Created, "/x") };
        watch_once(&mut watches, WatchKind::Data, "/x", 1, &a);
        fire(&mut watches, &closed(), 1);
        assert_eq!((received(&a), watches.len()), (vec![], 0));
        watch_once(&mut watches, WatchKind::Data, "/x", 1, &a);
        a.identify(a.identity().with("digest", Some(b"pat:pass"), None).expect("good credentials"));
        fire(&mut watches, &closed(), 2);
        assert_eq!(received(&a), [(1, "/x".to_owned())]);
    }

    #[test]
    fn removing_a_connection_frees_the_memory_of_its_watches() {
        let a = watcher();
        let mut watches = Watches::new(2 * WATCH_BYTES + 4);
        watch_once(&mut watches, WatchKind::Data, "/x", 1, &a);
        watch_once(&mut watches, WatchKind::Children, "/y", 1, &a);
        assert_eq!(watches.check_room(["/z"]), Err(ErrorCode::THROTTLED));
        watches.remove_all(1);
        assert_eq!(watches.check_room(["/x", "/y"]), Ok(()));
        assert_eq!(watches.check_room(["/x", "/y", "/z"]), Err(ErrorCode::THROTTLED));
        assert_empty(&watches);
    }
}
