//! A disk in memory. Without an [`UnsyncedState`], this is the disk of a server with `--in-memory`. With an
//! `UnsyncedState`, it is the simulated disk of the tests, which also records the changes that a power cut may undo.
//!
//! Every file has two versions of its content: `now`, which reads return, and `durable`. The list `pending` contains
//! the writes since the last sync. In the same way, the disk has its current names, its durable names, and the changes
//! between them. A power cut (see [`super::simulated`]) builds the new disk from the durable part and any subset of the
//! pending changes.

use std::{
    collections::{BTreeMap, BTreeSet},
    mem,
    sync::Arc,
};

use super::{
    DiskError, DiskFault, DiskOperation, FaultEffect, FaultOccurrence, FileId,
    fault::DiskOperation::{
        Create, Link, List, MakeFolder, Open, Read, Remove, Rename, Sync, SyncFolder, Write,
    },
    folder_of,
    pages::Pages,
};
use crate::{
    Entropy,
    sync::{Mutex, MutexGuard},
};

/// A disk in memory, shared by its handles.
#[derive(Clone, Debug)]
pub(super) struct SharedMemoryDisk(Arc<Mutex<MemoryDisk>>);

#[derive(Debug)]
pub(super) struct MemoryFile {
    shared: SharedMemoryDisk,
    inode: u64,
    boot: u64,
    /// See [`MemoryFile::write_whole_units_of`].
    unit: usize,
}

#[derive(Debug)]
pub(super) struct MemoryLock {
    shared: SharedMemoryDisk,
    boot: u64,
}

#[derive(Clone, Debug)]
pub(super) struct MemoryDisk {
    pub(super) names: BTreeMap<String, u64>,
    folders: BTreeSet<String>,
    pub(super) inodes: BTreeMap<u64, Inode>,
    next_inode: u64,
    pub(super) capacity_bytes: u64,
    locked: bool,
    /// Number of restarts. Handles and locks from before a restart are invalid.
    boot: u64,
    pub(super) journal: Option<Box<UnsyncedState>>,
}

#[derive(Clone, Debug, Default)]
pub(super) struct Inode {
    pub(super) now: Pages,
    pub(super) durable: Pages,
    pub(super) pending: Vec<UnsyncedWrite>,
    /// Number of open handles. A removed file exists until the last one is closed.
    pub(super) handles: u64,
}

/// An unsynced change to the content of a file.
#[derive(Clone, Debug)]
pub(super) enum UnsyncedWrite {
    Len(u64),
    /// A power cut may leave any part of the bytes that consists of whole units.
    Write {
        offset: u64,
        bytes: Arc<[u8]>,
        unit: usize,
    },
}

/// An unsynced change to the names in a folder.
#[derive(Clone, Debug)]
pub(super) enum UnsyncedNameChange {
    Create { name: String, inode: u64 },
    Rename { from: String, to: String, inode: u64 },
    Remove { name: String, inode: u64 },
}

/// State that only a simulated disk needs: durable names, unsynced changes and faults.
#[derive(Clone, Debug)]
pub(super) struct UnsyncedState {
    pub(super) durable_names: BTreeMap<String, u64>,
    pub(super) name_changes: Vec<UnsyncedNameChange>,
    pub(super) random: Entropy,
    pub(super) ops: u64,
    pub(super) powered: bool,
    /// Injected faults, each with the number of operations that have matched it.
    pub(super) faults: Vec<(DiskFault, u64)>,
    /// Number of operations that a fault has affected.
    pub(super) injected: u64,
    /// Recorded operations, if recording is on.
    pub(super) trace: Option<Vec<(DiskOperation, String)>>,
    /// Percentage of non-blocking reads that return no data, as if the file were not in the page cache.
    pub(super) waits_percent: u64,
    /// Copies of the disk, each made just before a change, if recording is on.
    pub(super) crash_points: Option<Vec<MemoryDisk>>,
}

impl SharedMemoryDisk {
    pub(super) fn new(seed: Option<u64>) -> SharedMemoryDisk {
        SharedMemoryDisk::of(MemoryDisk {
            names: BTreeMap::new(),
            folders: BTreeSet::from([String::new()]),
            inodes: BTreeMap::new(),
            next_inode: 0,
            capacity_bytes: u64::MAX,
            locked: false,
            boot: 0,
            journal: seed.map(|seed| Box::new(UnsyncedState::new(seed))),
        })
    }

    pub(super) fn of(disk: MemoryDisk) -> SharedMemoryDisk {
        SharedMemoryDisk(Arc::new(Mutex::new(disk)))
    }

    pub(super) fn state(&self) -> MutexGuard<'_, MemoryDisk> {
        // The data is valid even if another thread has panicked while it held the lock.
        self.0.lock()
    }

    pub(super) fn make_folder(&self, name: &str) -> Result<(), DiskError> {
        let mut ram = self.state();
        ram.begin(MakeFolder, name)?;
        ram.folders.insert(name.to_owned());
        Ok(())
    }

    pub(super) fn create(&self, name: &str, len: u64) -> Result<MemoryFile, DiskError> {
        let mut ram = self.state();
        let failing = ram.begin(Create, name)?;
        if !ram.folders.contains(folder_of(name)) {
            return Err(DiskError::NotFound { path: name.to_owned() });
        }
        if ram.names.contains_key(name) {
            return Err(DiskError::AlreadyExists { path: name.to_owned() });
        }
        if len > ram.free_bytes() {
            return Err(DiskError::Full { path: name.to_owned() });
        }
        let inode = ram.next_inode;
        ram.next_inode += 1;
        let mut file = Inode { handles: u64::from(failing.is_none()), ..Inode::default() };
        file.now.set_len(len);
        if ram.change_names(|| UnsyncedNameChange::Create { name: name.to_owned(), inode }) {
            file.pending.push(UnsyncedWrite::Len(len));
        }
        ram.inodes.insert(inode, file);
        ram.names.insert(name.to_owned(), inode);
        finish(failing)?;
        Ok(MemoryFile { shared: self.clone(), inode, boot: ram.boot, unit: 1 })
    }

    pub(super) fn open(&self, name: &str) -> Result<MemoryFile, DiskError> {
        let mut ram = self.state();
        ram.begin(Open, name)?;
        let inode = ram.find(name)?;
        ram.inodes.get_mut(&inode).expect("every name refers to an inode").handles += 1;
        Ok(MemoryFile { shared: self.clone(), inode, boot: ram.boot, unit: 1 })
    }

    pub(super) fn rename(&self, from: &str, to: &str) -> Result<(), DiskError> {
        let mut ram = self.state();
        let failing = ram.begin_between(Rename, from, to)?;
        let inode = ram.find(from)?;
        if !ram.folders.contains(folder_of(to)) {
            return Err(DiskError::NotFound { path: to.to_owned() });
        }
        ram.names.remove(from);
        let replaced = ram.names.insert(to.to_owned(), inode);
        ram.change_names(|| UnsyncedNameChange::Rename { from: from.to_owned(), to: to.to_owned(), inode });
        if let Some(replaced) = replaced {
            ram.release(replaced);
        }
        finish(failing)
    }

    pub(super) fn link(&self, from: &str, to: &str) -> Result<(), DiskError> {
        let mut ram = self.state();
        let failing = ram.begin_between(Link, from, to)?;
        let inode = ram.find(from)?;
        if !ram.folders.contains(folder_of(to)) {
            return Err(DiskError::NotFound { path: to.to_owned() });
        }
        if ram.names.contains_key(to) {
            return Err(DiskError::AlreadyExists { path: to.to_owned() });
        }
        ram.names.insert(to.to_owned(), inode);
        ram.change_names(|| UnsyncedNameChange::Create { name: to.to_owned(), inode });
        finish(failing)
    }

    pub(super) fn remove(&self, name: &str) -> Result<(), DiskError> {
        let mut ram = self.state();
        let failing = ram.begin(Remove, name)?;
        let inode = ram.find(name)?;
        ram.names.remove(name);
        ram.change_names(|| UnsyncedNameChange::Remove { name: name.to_owned(), inode });
        ram.release(inode);
        finish(failing)
    }

    pub(super) fn list(&self, folder: &str) -> Result<Vec<String>, DiskError> {
        let mut ram = self.state();
        ram.begin(List, folder)?;
        if !ram.folders.contains(folder) {
            return Err(DiskError::NotFound { path: folder.to_owned() });
        }
        let inside = ram.names.keys().filter(|name| folder_of(name) == folder);
        Ok(inside.map(|name| name.rsplit('/').next().unwrap_or(name).to_owned()).collect())
    }

    /// Returns the names of all folders, including `""` for the root.
    pub(super) fn folders(&self) -> Result<Vec<String>, DiskError> {
        let mut ram = self.state();
        ram.begin(List, "")?;
        Ok(ram.folders.iter().cloned().collect())
    }

    pub(super) fn sync_folder(&self, folder: &str) -> Result<(), DiskError> {
        let mut ram = self.state();
        let failing = ram.begin(SyncFolder, folder)?;
        let Some(journal) = &mut ram.journal else { return Ok(()) };
        for change in mem::take(&mut journal.name_changes) {
            // If a file system cannot write names to the device, it writes them again at the next sync. File content is
            // different: after a failed sync, the page cache treats it as written.
            if change.folder() != folder || failing.is_some() && journal.random.below(2) == 0 {
                journal.name_changes.push(change);
            } else {
                change.apply(&mut journal.durable_names);
            }
        }
        ram.release_unreachable();
        finish(failing)
    }

    pub(super) fn lock(&self) -> Result<MemoryLock, DiskError> {
        let mut ram = self.state();
        ram.powered("lock", super::LOCK_FILE)?;
        if mem::replace(&mut ram.locked, true) {
            return Err(DiskError::Locked {
                path: super::LOCK_FILE.to_owned(),
                holder: Some(std::process::id()),
            });
        }
        Ok(MemoryLock { shared: self.clone(), boot: ram.boot })
    }
}

impl Drop for MemoryLock {
    fn drop(&mut self) {
        let mut ram = self.shared.state();
        if ram.boot == self.boot {
            ram.locked = false;
        }
    }
}

impl MemoryFile {
    /// Sets the number of bytes that a power cut or a fault writes either all or not at all. The offsets of all writes
    /// must be multiples of this number.
    pub(super) fn write_whole_units_of(&mut self, bytes: usize) {
        self.unit = bytes;
    }

    pub(super) fn id(&self) -> FileId {
        [Arc::as_ptr(&self.shared.0).addr() as u64, self.boot, self.inode]
    }

    pub(super) fn len(&self, name: &str) -> Result<u64, DiskError> {
        let mut ram = self.shared.state();
        finish(ram.begin(Read, name)?)?;
        Ok(self.inode(&mut ram, name)?.now.len())
    }

    pub(super) fn read_at(&self, name: &str, buffer: &mut [u8], offset: u64) -> Result<(), DiskError> {
        let mut ram = self.shared.state();
        let failing = ram.begin(Read, name)?;
        let part = if failing.is_some() { buffer.len() / 2 } else { buffer.len() };
        if self.inode(&mut ram, name)?.now.read(&mut buffer[..part], offset) {
            finish(failing)
        } else {
            Err(DiskError::failed("read", name, "the file ends earlier"))
        }
    }

    pub(super) fn read_now(&self, name: &str, buffer: &mut [u8], offset: u64) -> Result<bool, DiskError> {
        let mut ram = self.shared.state();
        if let Some(journal) = &ram.journal
            && journal.waits_percent > 0
            && journal.random.below(100) < journal.waits_percent
        {
            return Ok(false);
        }
        finish(ram.begin(Read, name)?)?;
        Ok(self.inode(&mut ram, name)?.now.read(buffer, offset))
    }

    pub(super) fn write_at(&self, name: &str, bytes: &[u8], offset: u64) -> Result<(), DiskError> {
        let mut ram = self.shared.state();
        let failing = ram.begin(Write, name)?;
        let end = offset.checked_add(bytes.len() as u64);
        let grows = end.map(|end| end.saturating_sub(self.inode(&mut ram, name).map_or(0, |i| i.now.len())));
        if grows.is_none_or(|grows| grows > ram.free_bytes()) {
            return Err(DiskError::Full { path: name.to_owned() });
        }
        // If a fault is injected, only part of the bytes is written.
        let bytes = match (&ram.journal, &failing) {
            (Some(journal), Some(_)) => {
                let written = journal.random.below(bytes.len() as u64 + 1) as usize;
                &bytes[..written - written % self.unit]
            }
            _ => bytes,
        };
        let journaled = ram.journal.is_some();
        let inode = self.inode(&mut ram, name)?;
        inode.now.write(bytes, offset);
        if journaled {
            inode.pending.push(UnsyncedWrite::Write { offset, bytes: bytes.into(), unit: self.unit });
        }
        finish(failing)
    }

    pub(super) fn sync_data(&self, name: &str) -> Result<(), DiskError> {
        let mut ram = self.shared.state();
        let failing = ram.begin(Sync, name)?;
        let random = ram.journal.as_ref().map(|journal| journal.random.clone());
        let inode = self.inode(&mut ram, name)?;
        for change in mem::take(&mut inode.pending) {
            // After a failed sync, the page cache marks pages as clean that never reached the device. Reads still
            // return their content, but no later sync writes them.
            let lost = failing.is_some() && random.as_ref().is_some_and(|random| random.below(2) == 0);
            if !lost {
                change.apply(&mut inode.durable);
            }
        }
        finish(failing)
    }

    fn inode<'a>(&self, disk: &'a mut MemoryDisk, name: &str) -> Result<&'a mut Inode, DiskError> {
        if disk.boot != self.boot {
            return Err(DiskError::failed("use", name, "the file was opened before the last restart"));
        }
        Ok(disk.inodes.get_mut(&self.inode).expect("an open file keeps its inode"))
    }
}

impl Drop for MemoryFile {
    fn drop(&mut self) {
        let mut ram = self.shared.state();
        if ram.boot == self.boot {
            if let Some(inode) = ram.inodes.get_mut(&self.inode) {
                inode.handles -= 1;
            }
            ram.release(self.inode);
        }
    }
}

/// Returns the result of an operation that has done its work: the injected error, if there is one.
fn finish(failing: Option<DiskError>) -> Result<(), DiskError> {
    failing.map_or(Ok(()), Err)
}

impl MemoryDisk {
    fn find(&self, name: &str) -> Result<u64, DiskError> {
        self.names.get(name).copied().ok_or_else(|| DiskError::NotFound { path: name.to_owned() })
    }

    pub(super) fn free_bytes(&self) -> u64 {
        if self.capacity_bytes == u64::MAX {
            return u64::MAX;
        }
        self.capacity_bytes.saturating_sub(self.used_bytes())
    }

    /// Returns the sum of all file lengths. Removed files count only while they are open, even if a power cut could
    /// bring them back.
    pub(super) fn used_bytes(&self) -> u64 {
        let named: BTreeSet<u64> = self.names.values().copied().collect();
        let existing = self.inodes.iter().filter(|(id, inode)| inode.handles > 0 || named.contains(id));
        existing.map(|(_, inode)| inode.now.len()).sum()
    }

    fn powered(&self, op: &'static str, name: &str) -> Result<(), DiskError> {
        match &self.journal {
            Some(journal) if !journal.powered => Err(DiskError::failed(op, name, "the power is off")),
            _ => Ok(()),
        }
    }

    /// Calls [`MemoryDisk::begin_between`] for an operation on one name.
    fn begin(&mut self, operation: DiskOperation, name: &str) -> Result<Option<DiskError>, DiskError> {
        self.begin_between(operation, name, name)
    }

    /// Begins an operation: counts it, records a crash point, and checks for injected faults.
    ///
    /// Returns `Err` if the operation must fail without any effect. Returns `Some(error)` if the operation must do part
    /// of its work (or all of it, if it is indivisible) and then fail with this error.
    fn begin_between(
        &mut self,
        operation: DiskOperation,
        name: &str,
        other: &str,
    ) -> Result<Option<DiskError>, DiskError> {
        self.powered(operation.word(), name)?;
        if operation.changes() && self.journal.as_ref().is_some_and(|journal| journal.crash_points.is_some())
        {
            let crash_point = self.crash_point();
            if let Some(crash_points) =
                self.journal.as_mut().and_then(|journal| journal.crash_points.as_mut())
            {
                crash_points.push(crash_point);
            }
        }
        let Some(journal) = &mut self.journal else { return Ok(None) };
        if let Some(trace) = &mut journal.trace {
            trace.push((operation, name.to_owned()));
        }
        let effect = journal.next_effect(operation, name, other);
        let failed = || DiskError::failed(operation.word(), name, "the device failed (injected)");
        let full = || DiskError::Full { path: name.to_owned() };
        if effect != Some(FaultEffect::PowerLoss) {
            journal.ops += u64::from(operation.changes());
        }
        match effect {
            None => Ok(None),
            Some(FaultEffect::Fail) if matches!(operation, Sync | SyncFolder) => Ok(Some(failed())),
            Some(FaultEffect::Fail) => Err(failed()),
            Some(FaultEffect::Partial) => Ok(Some(failed())),
            Some(FaultEffect::Full) if matches!(operation, Write | Sync | SyncFolder) => Ok(Some(full())),
            Some(FaultEffect::Full) => Err(full()),
            Some(FaultEffect::PowerLoss) => {
                journal.powered = false;
                self.powered(operation.word(), name).map(|()| None)
            }
        }
    }

    /// Simulates the start of a new process, with the power on and without faults. Earlier handles and locks become
    /// invalid.
    pub(super) fn restart(&mut self) {
        self.locked = false;
        self.boot += 1;
        for inode in self.inodes.values_mut() {
            inode.handles = 0;
        }
        if let Some(journal) = &mut self.journal {
            journal.powered = true;
            journal.faults.clear();
        }
    }

    /// Returns a copy of the disk without the crash points recorded so far.
    pub(super) fn crash_point(&mut self) -> MemoryDisk {
        let crash_points = self.journal.as_mut().and_then(|journal| journal.crash_points.take());
        let copy = self.clone();
        if let Some(journal) = &mut self.journal {
            journal.crash_points = crash_points;
        }
        copy
    }

    /// Records an unsynced change of names. Returns `false`, and records nothing, if the disk is not a simulated one.
    fn change_names(&mut self, change: impl FnOnce() -> UnsyncedNameChange) -> bool {
        match &mut self.journal {
            Some(journal) => {
                journal.name_changes.push(change());
                true
            }
            None => false,
        }
    }

    /// Returns the inodes of all names, also of those that a power cut could bring back. An inode may occur repeatedly.
    fn named_inodes(&self) -> impl Iterator<Item = u64> {
        let after_power_cut = self.journal.iter().flat_map(|journal| {
            let changed = journal.name_changes.iter().map(UnsyncedNameChange::inode);
            journal.durable_names.values().copied().chain(changed)
        });
        self.names.values().copied().chain(after_power_cut)
    }

    /// Frees an inode unless a name or a handle refers to it, or a power cut could bring back its name.
    fn release(&mut self, inode: u64) {
        let held = self.inodes.get(&inode).is_some_and(|inode| inode.handles > 0);
        if !held && self.named_inodes().all(|named| named != inode) {
            self.inodes.remove(&inode);
        }
    }

    /// Frees all inodes that [`MemoryDisk::release`] would free, but visits all names only once.
    pub(super) fn release_unreachable(&mut self) {
        let named: BTreeSet<u64> = self.named_inodes().collect();
        self.inodes.retain(|id, inode| inode.handles > 0 || named.contains(id));
    }
}

impl UnsyncedState {
    fn new(seed: u64) -> UnsyncedState {
        UnsyncedState {
            durable_names: BTreeMap::new(),
            name_changes: Vec::new(),
            random: Entropy::seeded(seed),
            ops: 0,
            powered: true,
            faults: Vec::new(),
            injected: 0,
            trace: None,
            waits_percent: 0,
            crash_points: None,
        }
    }
}

impl UnsyncedState {
    /// Returns the effect of the first fault that applies to this operation.
    fn next_effect(&mut self, operation: DiskOperation, name: &str, other: &str) -> Option<FaultEffect> {
        let mut outcome = None;
        for (fault, seen) in &mut self.faults {
            if !fault.matches(operation, name) && !fault.matches(operation, other) {
                continue;
            }
            *seen += 1;
            let happens = match fault.occurrence {
                FaultOccurrence::Nth(n) => *seen == n,
                FaultOccurrence::Every => true,
                FaultOccurrence::OneIn(n) => self.random.below(n) == 0,
            };
            if happens {
                outcome = outcome.or(Some(fault.effect));
            }
        }
        self.injected += u64::from(outcome.is_some());
        outcome
    }
}

impl UnsyncedWrite {
    pub(super) fn apply(&self, pages: &mut Pages) {
        match self {
            UnsyncedWrite::Len(len) => pages.set_len(*len),
            UnsyncedWrite::Write { offset, bytes, .. } => pages.write(bytes, *offset),
        }
    }
}

impl UnsyncedNameChange {
    fn folder(&self) -> &str {
        match self {
            UnsyncedNameChange::Create { name, .. } | UnsyncedNameChange::Remove { name, .. } => {
                folder_of(name)
            }
            UnsyncedNameChange::Rename { to, .. } => folder_of(to),
        }
    }

    fn inode(&self) -> u64 {
        match self {
            UnsyncedNameChange::Create { inode, .. }
            | UnsyncedNameChange::Rename { inode, .. }
            | UnsyncedNameChange::Remove { inode, .. } => *inode,
        }
    }

    /// Applies the change to a set of durable names, which may lack earlier changes.
    pub(super) fn apply(&self, names: &mut BTreeMap<String, u64>) {
        match self {
            UnsyncedNameChange::Create { name, inode } => {
                names.insert(name.clone(), *inode);
            }
            UnsyncedNameChange::Rename { from, to, inode } => {
                if names.get(from) == Some(inode) {
                    names.remove(from);
                }
                names.insert(to.clone(), *inode);
            }
            UnsyncedNameChange::Remove { name, inode } => {
                if names.get(name) == Some(inode) {
                    names.remove(name);
                }
            }
        }
    }
}
