//! Reads keys as they were at one revision, while later entries may be applied.
//!
//! A view holds the lock of the state only while it opens a scan. Keys that have changed since the view's revision are
//! read from the history.

use std::cell::Cell;

use api::{ReadError, ReadTier};
use bytes::Bytes;
use replicated_state::{Merge, Overlay};
use runtime::{request_memory, sync::Mutex};

use super::{
    Revisions,
    records::{self, Bounds, Change, EarlierVersion, KeyRange, decode},
    replaced_versions::replaced_versions,
    state::State,
};
use crate::{
    errors::{COMPACTED, EtcdError, FUTURE_REV, RESPONSE_TOO_LARGE, RESTORING},
    messages::KeyValue,
};

/// Work that a read may do on a thread that other clients need too. A longer read starts again on a compute thread.
const SHORT_WORK_BYTES: usize = 1 << 20;

/// Maximum size of the keys and values in a response that is not large.
const SMALL_RESPONSE_BYTES: usize = 1 << 20;

/// Number of bytes that each record counts in addition to its key and value. Small records take time too.
const RECORD_BYTES: usize = 1 << 10;

/// Key and value of a record, or the error that ends a scan.
type Record = Result<(Bytes, Bytes), ReadError>;

#[derive(Debug)]
pub(super) enum QueryError {
    /// The state store has failed, or the data is not in memory.
    Store(ReadError),
    /// The request is rejected. All nodes reject it in the same state.
    Rejected(EtcdError),
}

impl From<ReadError> for QueryError {
    fn from(error: ReadError) -> QueryError {
        QueryError::Store(error)
    }
}

impl From<EtcdError> for QueryError {
    fn from(error: EtcdError) -> QueryError {
        QueryError::Rejected(error)
    }
}

impl From<QueryError> for EtcdError {
    fn from(error: QueryError) -> EtcdError {
        match error {
            QueryError::Store(error) => core_types::Error::from(error).into(),
            QueryError::Rejected(error) => error,
        }
    }
}

/// Returns how much a version counts towards the limits of a read.
pub(super) fn cost(version: &KeyValue) -> usize {
    RECORD_BYTES + version.key.len() + version.value.len()
}

/// The keys at one revision; see the [module](self).
pub(super) struct View<'a> {
    source: Source<'a>,
    tier: ReadTier,
    /// Size of the records that were read, each with [`RECORD_BYTES`] more.
    work_bytes: Cell<usize>,
    max_work_bytes: usize,
    /// Size of the response so far.
    response_bytes: Cell<usize>,
    max_response_bytes: Cell<usize>,
    /// The store's revisions at the first read. Later reads of the view use them too.
    revisions: Cell<Option<Revisions>>,
    /// Returns true if nobody waits for the result any more. Scans then fail.
    is_cancelled: Option<&'a dyn Fn() -> bool>,
}

enum Source<'a> {
    /// The state of which the caller holds the lock, or a snapshot, which never changes.
    Locked(&'a State),
    Shared(&'a Mutex<State>),
}

impl<'a> View<'a> {
    /// Creates a view of a snapshot, or for an entry that is being applied. It shows the changes that the entry has
    /// made so far, and may wait for the disk.
    pub(super) fn of_entry(state: &'a State) -> View<'a> {
        let view = View::new(Source::Locked(state), ReadTier::Disk);
        view.revisions.set(Some(state.revisions()));
        view
    }

    /// Creates a view for a client.
    pub(super) fn of_client(state: &'a Mutex<State>, tier: ReadTier) -> View<'a> {
        View::new(Source::Shared(state), tier)
    }

    fn new(source: Source<'a>, tier: ReadTier) -> View<'a> {
        let (work_bytes, response_bytes, revisions) = Default::default();
        let (max_work_bytes, max_response_bytes) = (usize::MAX, Cell::new(usize::MAX));
        View {
            source,
            tier,
            work_bytes,
            max_work_bytes,
            response_bytes,
            max_response_bytes,
            revisions,
            is_cancelled: None,
        }
    }

    /// Lets long reads fail with [`ReadError::WouldBlock`].
    pub(super) fn short(self) -> View<'a> {
        View { max_work_bytes: SHORT_WORK_BYTES, ..self }
    }

    /// Returns true if the reads of a [short](View::short) view are too long for it.
    pub(super) fn is_exhausted(&self) -> bool {
        self.work_bytes.get() > self.max_work_bytes
    }

    /// Returns the cost of all reads so far.
    pub(super) fn work_bytes(&self) -> usize {
        self.work_bytes.get()
    }

    fn add_work(&self, bytes: usize) {
        self.work_bytes.set(self.work_bytes.get() + RECORD_BYTES + bytes);
    }

    /// Lets reads fail with [`ReadError::WouldBlock`] if the response becomes large.
    pub(super) fn forbid_large_response(&self) {
        self.max_response_bytes.set(SMALL_RESPONSE_BYTES);
    }

    /// Counts a version that becomes part of the response. Fails if a client's response has no memory for its encoding.
    pub(super) fn add_to_response(&self, version: &KeyValue) -> Result<(), QueryError> {
        let bytes = self.response_bytes.get() + version.key.len() + version.value.len();
        self.response_bytes.set(bytes);
        match self.source {
            // An entry must have the same result on all nodes.
            Source::Locked(_) => Ok(()),
            Source::Shared(_) if bytes > self.max_response_bytes.get() => Err(ReadError::WouldBlock.into()),
            Source::Shared(_) => request_memory::check_room(bytes).map_err(|_| RESPONSE_TOO_LARGE.into()),
        }
    }

    /// Lets scans fail as soon as `is_cancelled` returns true.
    pub(super) fn until(self, is_cancelled: &'a dyn Fn() -> bool) -> View<'a> {
        View { is_cancelled: Some(is_cancelled), ..self }
    }

    /// Calls `read` with the records as they are now. Also returns the revisions to which they belong.
    fn open<T>(&self, read: impl Fn(&Overlay) -> Result<T, ReadError>) -> Result<(T, Revisions), ReadError> {
        let state = match self.source {
            Source::Locked(state) => return Ok((read(&state.records)?, state.revisions())),
            Source::Shared(state) => state,
        };
        if self.tier == ReadTier::Disk {
            // Loads the data into memory, so that nobody has to wait for the lock while the disk is read.
            let stored = Overlay::new(state.lock().records.store().clone());
            drop(read(&stored)?);
        }
        let state = state.lock();
        if state.is_restoring() {
            return Err(ReadError::Failed(core_types::Error::busy(RESTORING.message)));
        }
        let now = state.revisions();
        self.revisions.set(self.revisions.get().or(Some(now)));
        Ok((read(&state.records)?, now))
    }

    pub(super) fn revisions(&self) -> Result<Revisions, ReadError> {
        match self.revisions.get() {
            Some(revisions) => Ok(revisions),
            None => self.open(|_| Ok(())).map(|((), now)| now),
        }
    }

    /// Checks the revision at which a client wants to read. Returns `None` for the revision of the view.
    pub(super) fn check_revision(&self, requested: i64) -> Result<Option<i64>, QueryError> {
        if requested <= 0 {
            return Ok(None);
        }
        let Revisions { current, compacted } = self.revisions()?;
        if requested > current {
            return Err(FUTURE_REV.into());
        }
        if requested < compacted { Err(COMPACTED.into()) } else { Ok(Some(requested)) }
    }

    /// Returns a record, and the revisions to which it belongs.
    pub(super) fn get(&self, key: &[u8]) -> Result<(Option<Bytes>, Revisions), ReadError> {
        if self.is_exhausted() {
            return Err(ReadError::WouldBlock);
        }
        let (record, now) = self.open(|records| records.get(key, self.tier))?;
        self.add_work(key.len() + record.as_ref().map_or(0, Bytes::len));
        Ok((record, now))
    }

    /// Returns the records within `bounds`, and the revisions to which they belong.
    pub(super) fn scan(
        &self,
        bounds: Bounds,
    ) -> Result<(impl Iterator<Item = Record>, Revisions), ReadError> {
        let (records, now) = self.open(|records| records.scan(&bounds.0, &bounds.1, self.tier))?;
        let counted = records.map(move |record| {
            let (key, value) = record?;
            if self.is_cancelled.is_some_and(|is_cancelled| is_cancelled()) {
                return Err(ReadError::Failed(core_types::Error::busy("the read was cancelled")));
            }
            self.add_work(key.len() + value.len());
            if self.is_exhausted() { Err(ReadError::WouldBlock) } else { Ok((key, value)) }
        });
        Ok((counted, now))
    }

    /// Like [`View::scan`], for records of the history that a read at the revision `at` needs.
    pub(super) fn scan_history(
        &self,
        bounds: Bounds,
        at: i64,
    ) -> Result<impl Iterator<Item = Record>, QueryError> {
        let (records, now) = self.scan(bounds)?;
        // A compaction since the start of the read may have removed some of the records.
        if at < now.compacted { Err(COMPACTED.into()) } else { Ok(records) }
    }

    /// Returns the version of a key at the revision `at`. `None` stands for the revision of the view.
    pub(super) fn version(&self, key: &[u8], at: Option<i64>) -> Result<Option<KeyValue>, QueryError> {
        let (record, now) = self.get(&records::of_key(records::CURRENT, key))?;
        let current = record.map(decode::<KeyValue>).transpose()?;
        let at = at.unwrap_or(self.revisions()?.current);
        if now.current <= at || current.as_ref().is_some_and(|version| version.mod_revision <= at) {
            return Ok(current);
        }
        let newest = self.scan_history(records::earlier_until(key, at), at)?.next().transpose()?;
        let earlier = newest.map(|(_, value)| decode::<EarlierVersion>(value)).transpose()?;
        Ok(earlier.filter(|earlier| at < earlier.until).and_then(|earlier| earlier.version))
    }

    /// Calls `visit` with each key of a range at the revision `at`, in ascending order, until it returns `false`.
    /// `None` stands for the revision of the view.
    pub(super) fn visit(
        &self,
        keys: KeyRange<'_>,
        at: Option<i64>,
        mut visit: impl FnMut(KeyValue) -> bool,
    ) -> Result<(), QueryError> {
        let (from, to) = match keys {
            KeyRange::One(key) => {
                if let Some(version) = self.version(key, at)? {
                    visit(version);
                }
                return Ok(());
            }
            KeyRange::Many(from, to) => (from, to),
        };
        let (current, now) = self.scan(records::of_keys(records::CURRENT, from, to))?;
        let current = current.map(|record| decode::<KeyValue>(record?.1));
        let at = at.unwrap_or(self.revisions()?.current);
        if now.current <= at {
            for version in current {
                if !visit(version?) {
                    break;
                }
            }
            return Ok(());
        }
        // At most one version of a key is valid at the revision. It may be found twice if it was replaced between the
        // two scans.
        let current = current.filter_map(|version| {
            let valid =
                |version: KeyValue| (version.mod_revision <= at).then(|| (version.key.clone(), version));
            version.map(valid).map_err(QueryError::Store).transpose()
        });
        let earlier = replaced_versions(self, (from, to), at, now.current)?;
        for version in Merge::new(current, earlier) {
            if !visit(version?.1) {
                break;
            }
        }
        Ok(())
    }

    /// Returns the number of keys in a range at the revision `at`. `None` stands for the revision of the view.
    pub(super) fn count(&self, keys: KeyRange<'_>, at: Option<i64>) -> Result<i64, QueryError> {
        let (from, to) = match keys {
            KeyRange::One(key) => return Ok(i64::from(self.version(key, at)?.is_some())),
            KeyRange::Many(from, to) => (from, to),
        };
        let (names, now) = self.scan(records::of_keys(records::NAME, from, to))?;
        let mut count = 0;
        for name in names {
            name?;
            count += 1;
        }
        let at = at.unwrap_or(self.revisions()?.current);
        if now.current > at {
            // Undoes the changes since the revision.
            for change in self.scan_history(records::changes(at + 1, now.current + 1), at)? {
                let change: Change = decode(change?.1)?;
                if keys.contains(&change.key) {
                    count += i64::from(change.is_delete) - i64::from(change.previous == 0);
                }
            }
        }
        Ok(count)
    }
}
