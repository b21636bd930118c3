//! Keeps the content that a file had at a restore point, while the node continues to write.

use std::{fmt, sync::Arc};

use chunks::{ChunkId, ChunkPin};
use core_types::Error;
use objects::LocalObjects;
use runtime::{BACKUP_FOLDER, Disk, DiskError, File, FileId};

/// Maximum size of a file that is kept in memory, in bytes. The largest one is the manifest.
const COPY_BYTES_MAX: u64 = 1 << 30;

/// A file of a restore point, as the disk stores it: the files of an encrypted node stay encrypted.
///
/// The file consists of its *body*, its [tail](CapturedFile::tail), and zeros up to its length.
#[derive(Debug)]
pub struct CapturedFile {
    name: String,
    content: Content,
}

#[derive(Debug)]
enum Content {
    /// A copy of a file that the node replaces when it changes.
    Copy(Vec<u8>),
    /// A hard link to a file that never changes. There may be too many such files to keep them open.
    Link(Disk, String),
    /// A chunk, which stays under its own name as long as the pin exists.
    Chunk(PinnedChunk),
    /// A segment of the WAL, which may be on another device than the links. For the active segment, `end` contains
    /// the length of the body, and the bytes of the tail.
    Segment { file: File, end: Option<(u64, Vec<u8>)> },
}

struct PinnedChunk {
    id: ChunkId,
    objects: Arc<LocalObjects>,
    generation: u64,
    _pin: Arc<ChunkPin>,
}

impl PinnedChunk {
    fn open(&self) -> Result<File, DiskError> {
        self.objects.folder().disk().below().open(&self.id.path())
    }
}

impl fmt::Debug for PinnedChunk {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "chunk {}", self.id)
    }
}

impl CapturedFile {
    /// Copies a small file into memory.
    pub(super) fn copy(disk: &Disk, name: &str) -> Result<CapturedFile, DiskError> {
        let content = Content::Copy(disk.read(name, COPY_BYTES_MAX)?);
        Ok(CapturedFile { name: name.to_owned(), content })
    }

    /// Links a file that never changes. The link's name contains `attempt`, so that two points can have the same file.
    pub(super) fn link(disk: &Disk, name: &str, attempt: u64) -> Result<CapturedFile, DiskError> {
        let link = format!("{BACKUP_FOLDER}/{attempt:016x}.{}", name.replace('/', "."));
        disk.link(name, &link)?;
        Ok(CapturedFile { name: name.to_owned(), content: Content::Link(disk.clone(), link) })
    }

    /// Refers to a chunk that `pin` keeps unchanged.
    pub(super) fn chunk(objects: &Arc<LocalObjects>, id: ChunkId, pin: Arc<ChunkPin>) -> CapturedFile {
        let chunk = PinnedChunk { id, objects: objects.clone(), generation: pin.generation(), _pin: pin };
        CapturedFile { name: id.path(), content: Content::Chunk(chunk) }
    }

    /// Removes the links of all attempts. Other files in their folder are the operator's.
    pub(super) fn remove_all_links(disk: &Disk) -> Result<(), DiskError> {
        let is_attempt = |text: &str| text.len() == 16 && u64::from_str_radix(text, 16).is_ok();
        let mut names = match disk.list(BACKUP_FOLDER) {
            Err(DiskError::NotFound { .. }) => return Ok(()),
            listed => listed?,
        };
        names.retain(|name| name.split_once('.').is_some_and(|(attempt, _)| is_attempt(attempt)));
        names.iter().try_for_each(|name| disk.remove(&format!("{BACKUP_FOLDER}/{name}")))
    }

    /// Opens a segment of the paused WAL. For the active segment, `used_bytes` is the length of its used part.
    pub(super) fn segment(
        disk: &Disk,
        name: &str,
        used_bytes: Option<u64>,
    ) -> Result<CapturedFile, DiskError> {
        let file = disk.open(name)?;
        let end = used_bytes.map(|bytes| file.stored_prefix(bytes)).transpose()?;
        Ok(CapturedFile { name: name.to_owned(), content: Content::Segment { file, end } })
    }

    /// Returns the path of the file in the data directory.
    pub fn name(&self) -> &str {
        &self.name
    }

    /// Returns the length of the file and that of its body, in bytes.
    ///
    /// # Errors
    /// [`DiskError::Corrupt`] if a chunk turns out to be cut short. Chunks are checked only here, because there are too
    /// many to check them while the point is made. The next point then counts this chunk as missing.
    pub fn lengths(&self) -> Result<(u64, u64), DiskError> {
        let (len, body_len) = match &self.content {
            Content::Copy(bytes) => (bytes.len() as u64, None),
            Content::Link(disk, link) => (disk.open(link)?.len()?, None),
            Content::Chunk(chunk) => {
                let damaged =
                    |cause: Error| DiskError::Corrupt { path: self.name.clone(), why: cause.to_string() };
                chunk.objects.check_end_of(chunk.id).map_err(damaged)?;
                (chunk.open()?.len()?, None)
            }
            Content::Segment { file, end } => (file.len()?, end.as_ref().map(|(body_len, _)| *body_len)),
        };
        Ok((len, body_len.unwrap_or(len)))
    }

    /// Returns [`ChunkPin::generation`] for a chunk, and `None` for all other files. Does not wait for the disk.
    pub fn chunk_generation(&self) -> Option<u64> {
        let Content::Chunk(chunk) = &self.content else { return None };
        Some(chunk.generation)
    }

    /// Returns a value that changes when a chunk is replaced by a good copy. Returns `None` for all other files.
    pub fn version(&self) -> Result<Option<FileId>, DiskError> {
        let Content::Chunk(chunk) = &self.content else { return Ok(None) };
        chunk.open()?.id().map(Some)
    }

    /// Returns [`File::stamp`] for a file that no longer changes, and `None` for all other files.
    pub fn stamp(&self) -> Result<Option<[u64; 2]>, DiskError> {
        match &self.content {
            Content::Link(disk, link) => disk.open(link)?.stamp().map(Some),
            Content::Chunk(chunk) => chunk.open()?.stamp().map(Some),
            Content::Segment { file, end: None } => file.stamp().map(Some),
            Content::Copy(_) | Content::Segment { .. } => Ok(None),
        }
    }

    /// Returns whether this is an SST, a batch file or a chunk. A node has many of these, and writes each once.
    pub fn is_immutable(&self) -> bool {
        matches!(self.content, Content::Link(..) | Content::Chunk(_))
    }

    /// Returns the bytes after the body. These are at most the 16 bytes of an encrypted block.
    pub fn tail(&self) -> &[u8] {
        match &self.content {
            Content::Segment { end: Some((_, tail)), .. } => tail,
            _ => &[],
        }
    }

    /// Returns whether the file may have other bytes in the next point. The bodies of all other files only grow.
    pub fn is_replaceable(&self) -> bool {
        matches!(self.content, Content::Copy(_))
    }

    /// Returns the path of the hard link, the chunk or the closed WAL segment that holds this content. Returns `None` for files
    /// that still change. The node may have removed the segment since the restore point.
    pub fn unchanging_path(&self) -> Option<&str> {
        match &self.content {
            Content::Link(_, link) => Some(link),
            Content::Chunk(_) | Content::Segment { end: None, .. } => Some(&self.name),
            Content::Copy(_) | Content::Segment { .. } => None,
        }
    }

    /// Reads `len` bytes of the body.
    ///
    /// # Panics
    /// May panic if the body ends earlier.
    pub fn read(&self, offset: u64, len: u64) -> Result<Vec<u8>, DiskError> {
        let mut bytes = vec![0; len as usize];
        match &self.content {
            Content::Copy(copy) => bytes.copy_from_slice(&copy[offset as usize..][..len as usize]),
            Content::Link(disk, link) => disk.open(link)?.read_at(&mut bytes, offset)?,
            Content::Chunk(chunk) => chunk.open()?.read_at(&mut bytes, offset)?,
            Content::Segment { file, .. } => file.read_at(&mut bytes, offset)?,
        }
        Ok(bytes)
    }

    /// Returns whether this is a copy of a file that the disk still contains unchanged.
    pub fn is_current(&self, disk: &Disk) -> bool {
        let Content::Copy(copy) = &self.content else { return false };
        disk.below().read(&self.name, COPY_BYTES_MAX).is_ok_and(|bytes| bytes == *copy)
    }
}

impl Drop for CapturedFile {
    fn drop(&mut self) {
        if let Content::Link(disk, link) = &self.content {
            // The next start removes a link that remains.
            let _ = disk.remove(link);
        }
    }
}
