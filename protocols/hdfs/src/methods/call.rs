//! Gives a method its client, and describes files as HDFS does.

use api::{CallId, FileAttributes, FileChange, FileFault, FilePath, FileStatus, ObjectResult};
use core_types::MemoryReservation;
use protocol_common::Outbox;

use crate::{
    blocks::{self, Locator},
    exception::Outcome,
    login::MAX_NAME_BYTES,
    messages::{Mode, Status},
    server::Caller,
};

/// Number of unsent bytes up to which a method begins to build a large result.
const UNSENT_BYTES: usize = 1 << 20;

/// Kinds of a status.
pub(crate) const DIRECTORY: u32 = 1;
const FILE: u32 = 2;

/// One call in progress.
pub(crate) struct Call<'a> {
    pub(crate) caller: &'a Caller,
    /// The outbox that gets the result. WebHDFS has none.
    pub(crate) outbox: Option<&'a Outbox>,
    pub(crate) id: CallId,
    /// Memory for a large result, until that is in the outbox.
    pub(crate) memory: Option<MemoryReservation>,
}

impl Call<'_> {
    pub(crate) async fn change(&self, change: FileChange) -> ObjectResult<Option<FileStatus>> {
        self.caller.files.change(self.id, change).await
    }

    /// Returns the status of a file. Fails for a directory.
    pub(crate) async fn file(&self, path: &FilePath) -> Outcome<FileStatus> {
        match self.caller.files.status(path).await? {
            Some(status) if status.content.is_some() => Ok(status),
            Some(_) => Err(FileFault::NotFound.with(format!("Path is not a file: {path}")).into()),
            None => Err(FileFault::NotFound.with(format!("File does not exist: {path}")).into()),
        }
    }

    /// Works like [`Call::file`], and fails unless the file's mode lets the caller read it.
    pub(crate) async fn readable_file(&self, path: &FilePath) -> Outcome<FileStatus> {
        let file = self.file(path).await?;
        self.check_mode(path, &file, FileAttributes::READ).map(|()| file)
    }

    /// Fails unless the mode of a file or directory gives `bits` to the caller. The store checks the modes of all changes itself.
    pub(crate) fn check_mode(&self, path: &FilePath, status: &FileStatus, bits: u16) -> Outcome<()> {
        Ok(status.attributes.check(
            &self.caller.server.store.authorizer,
            &self.caller.principal,
            bits,
            path,
        )?)
    }

    pub(crate) async fn locator(&self) -> Outcome<Locator> {
        Locator::new(self.caller).await
    }

    /// Replaces the memory for the result. Waits for it, and for a client that has not read its earlier results.
    pub(crate) async fn reserve(&mut self, bytes: usize) -> Outcome<()> {
        self.memory = None;
        if let Some(outbox) = self.outbox {
            outbox.wait_for_room(UNSENT_BYTES).await;
        }
        self.memory = Some(self.caller.reserve_result(bytes).await?);
        Ok(())
    }

    pub(super) fn replication(&self) -> u32 {
        blocks::replication(&self.caller.server.store.catalog.cluster())
    }
}

/// Describes a file with `replication` copies, or a directory.
pub(super) fn describe(name: String, status: FileStatus, replication: u32) -> Status {
    let FileStatus { content, size, modified_us, attributes, lease } = status;
    Status {
        kind: if content.is_some() { FILE } else { DIRECTORY },
        name,
        size,
        mode: Mode { bits: attributes.mode.into() },
        owner: attributes.owner,
        group: attributes.group,
        modified_ms: modified_us / 1_000,
        accessed_ms: attributes.accessed_us / 1_000,
        replication: if content.is_some() { replication } else { 0 },
        block_bytes: attributes.block_bytes,
        locations: None,
        // A writer names its file by this id.
        file_id: lease.unwrap_or(content.unwrap_or_default() as u64 & (u64::MAX >> 1)),
    }
}

impl Mode {
    /// Returns the permission bits and the sticky bit. HDFS has no others.
    pub(super) fn stored(&self) -> u16 {
        (self.bits & 0o1777) as u16
    }
}

/// Returns the name of an owner, a group or a client, unless it is too long.
pub(super) fn short(name: String) -> Outcome<String> {
    if name.len() > MAX_NAME_BYTES {
        return Err(FileFault::InvalidArgument
            .with(format!("A name may have at most {MAX_NAME_BYTES} bytes"))
            .into());
    }
    Ok(name)
}
