//! Files of an encrypted disk.
//!
//! ```text
//!      0    8  magic "HOLDCRYP"
//!      8    4  version u32, 1
//!     12    4  number of the data key u32
//!     16   16  file id, random
//!     32   32  HMAC-SHA256 of bytes 0..32
//!     64       zeros
//!   4096    n  content, in encrypted blocks of 16 bytes; a block of zeros was never written
//! 4096+n   15  rest of the last block, and zeros
//! ```
//! Numbers are little-endian. The keys of the file are derived from the data key and the file id (HKDF-SHA256).
//!
//! A block can only be encrypted as a whole. A file therefore always has 15 bytes more than its header and its content,
//! so that the last block is complete. Its length still tells the length of the content, and grows with it.
//!
//! To write a part of a block, the whole block is read, changed and written. This has two consequences for callers:
//! - A file may have only one writer at a time. Meanwhile, others may not read the bytes next to the written ones.
//! - Bytes that were durable before the write stay durable only if a power cut never leaves a part of a block. This is
//!   true for all devices, because they write whole sectors of at least 512 bytes.

use std::{
    mem,
    sync::atomic::{AtomicBool, AtomicU64, Ordering},
};

use ring::{
    hkdf::{HKDF_SHA256, KeyType, Salt},
    hmac,
};

use super::{
    DiskError, DiskKeys, File, FileId, FileKind,
    file_cipher::{BLOCK, FileCipher},
};
use crate::{
    Entropy,
    sync::{Mutex, RwLock, RwLockReadGuard},
};

/// Offset of the content, in bytes. A page of the content is thus also a page of the file.
const HEADER: u64 = 4096;
/// Number of bytes after the content.
const TRAILER: u64 = BLOCK as u64 - 1;
const BLOCK_BYTES: u64 = BLOCK as u64;
/// Smallest size of a sector, in bytes. Devices write sectors as a whole.
const SECTOR: usize = 512;
/// Maximum number of bytes that are encrypted or decrypted at once. They fit into the cache of a processor.
const CHUNK: u64 = 64 << 10;

const MAGIC: [u8; 8] = *b"HOLDCRYP";
const VERSION: u32 = 1;
/// Length of the header without the zeros, and of the part that its HMAC covers.
const HEADER_FIELDS: usize = 64;
const SIGNED_FIELDS: usize = 32;

/// An open file of an encrypted disk. All handles of the file share it, so that a copy with another data key can
/// replace the stored file while it is open.
#[derive(Debug)]
pub(super) struct EncryptedFile {
    keys: DiskKeys,
    stored: RwLock<StoredFile>,
    /// `true` if the file was created or written since it was opened. Such a file is not replaced by a copy.
    is_written: AtomicBool,
    /// Locked while a copy replaces the stored file. `true` after an error that leaves it unknown which of the two has
    /// the name of the file.
    is_uncertain: Mutex<bool>,
}

/// A file as it is stored, and the cipher of its content.
#[derive(Debug)]
pub(super) struct StoredFile {
    below: File,
    id: FileId,
    /// `None` if the file is not encrypted, because it is older than the encryption of the directory.
    encryption: Option<Encryption>,
    /// Lower bound of the length of the content. A file never becomes shorter.
    known_len: AtomicU64,
}

#[derive(Debug)]
struct Encryption {
    key_number: u32,
    cipher: FileCipher,
}

/// The header of an encrypted file, without the zeros.
struct FileHeader([u8; HEADER_FIELDS]);

/// Length of the keys of a file: two keys of the cipher, and the key of the header's HMAC.
struct FileKeysLen;

impl KeyType for FileKeysLen {
    fn len(&self) -> usize {
        3 * 32
    }
}

impl FileHeader {
    fn new(key_number: u32, data_key: &[u8; 32], entropy: &Entropy) -> FileHeader {
        let mut fields = [0; HEADER_FIELDS];
        fields[..8].copy_from_slice(&MAGIC);
        fields[8..12].copy_from_slice(&VERSION.to_le_bytes());
        fields[12..16].copy_from_slice(&key_number.to_le_bytes());
        entropy.fill(&mut fields[16..SIGNED_FIELDS]);
        let mut header = FileHeader(fields);
        let tag = hmac::sign(&header.keys(data_key).1, &header.0[..SIGNED_FIELDS]);
        header.0[SIGNED_FIELDS..].copy_from_slice(tag.as_ref());
        header
    }

    /// Reads the header of a stored file. Returns `None` if the file is not encrypted.
    fn read(below: &File) -> Result<Option<FileHeader>, DiskError> {
        if below.len()? < HEADER {
            return Ok(None);
        }
        let mut fields = [0; HEADER_FIELDS];
        below.read_at(&mut fields, 0)?;
        Ok(fields.starts_with(&MAGIC).then_some(FileHeader(fields)))
    }

    fn number_at(&self, offset: usize) -> u32 {
        u32::from_le_bytes(self.0[offset..offset + 4].try_into().expect("a u32 has 4 bytes"))
    }

    fn key_number(&self) -> u32 {
        self.number_at(12)
    }

    /// Derives the cipher of the content, and the key of the header's HMAC.
    fn keys(&self, data_key: &[u8; 32]) -> (FileCipher, hmac::Key) {
        let mut bytes = [0; 3 * 32];
        let info = [&b"holdfast file"[..]];
        let source = Salt::new(HKDF_SHA256, &self.0[16..SIGNED_FIELDS]).extract(data_key);
        let filled = source.expand(&info, FileKeysLen).and_then(|keys| keys.fill(&mut bytes));
        filled.expect("HKDF-SHA256 can always produce 96 bytes");
        let key = |index: usize| -> [u8; 32] {
            bytes[index * 32..][..32].try_into().expect("each of the three keys has 32 bytes")
        };
        (FileCipher::new(key(0), key(1)), hmac::Key::new(hmac::HMAC_SHA256, &key(2)))
    }

    /// Checks the header, and returns the cipher of the content.
    ///
    /// # Errors
    /// Describes why the file cannot be decrypted.
    fn cipher(&self, keys: &DiskKeys) -> Result<FileCipher, String> {
        let (version, number) = (self.number_at(8), self.key_number());
        if version != VERSION {
            return Err(format!(
                "its encryption has version {version}, but this program reads only {VERSION}"
            ));
        }
        let data_key = keys.data_key(number);
        let data_key = data_key
            .ok_or_else(|| format!("it is encrypted with data key {number}, which does not exist"))?;
        let (cipher, header_key) = self.keys(&data_key);
        let (signed, tag) = self.0.split_at(SIGNED_FIELDS);
        hmac::verify(&header_key, signed, tag).map_err(|_| "the header of its encryption has changed")?;
        Ok(cipher)
    }
}

impl StoredFile {
    /// Returns the length of a stored file whose content has `len` bytes.
    pub(super) fn len_for(len: u64) -> u64 {
        len.saturating_add(HEADER + TRAILER)
    }

    /// Implements [`File::stored_prefix`]. An append to an encrypted file changes the whole last block.
    pub(super) fn prefix(below: &File, len: u64) -> Result<(u64, Vec<u8>), DiskError> {
        if FileHeader::read(below)?.is_none() {
            return Ok((len, Vec::new()));
        }
        let stable = HEADER + len / BLOCK_BYTES * BLOCK_BYTES;
        let mut last_block = vec![0; (HEADER + len.next_multiple_of(BLOCK_BYTES) - stable) as usize];
        below.read_at(&mut last_block, stable)?;
        Ok((stable, last_block))
    }

    /// Returns the number of the data key with which a stored file is encrypted, or `None` if the file is not
    /// encrypted.
    pub(super) fn key_number(below: &File) -> Result<Option<u32>, DiskError> {
        Ok(FileHeader::read(below)?.map(|header| header.key_number()))
    }

    /// Writes the header of a new file, which has the length [`StoredFile::len_for`] its content.
    pub(super) fn create(mut below: File, keys: &DiskKeys) -> Result<StoredFile, DiskError> {
        let (key_number, data_key) = keys.newest();
        let header = FileHeader::new(key_number, &data_key, keys.entropy());
        let mut page = vec![0; HEADER as usize];
        page[..HEADER_FIELDS].copy_from_slice(&header.0);
        write_whole_units(&mut below, SECTOR);
        below.write_at(&page, 0)?;
        StoredFile::new(below, Some(Encryption { key_number, cipher: header.keys(&data_key).0 }))
    }

    /// Reads the header of an existing file.
    ///
    /// # Errors
    /// [`DiskError::Corrupt`] if the header is damaged, or if its data key does not exist. Also if the file is not
    /// encrypted, unless the directory may contain such files.
    pub(super) fn open(below: File, keys: &DiskKeys) -> Result<StoredFile, DiskError> {
        let encryption = match FileHeader::read(&below)? {
            None if keys.allow_plaintext() => None,
            None => {
                let why = "it is not encrypted, although all files of this directory must be";
                return Err(DiskError::corrupt(below.location(), why));
            }
            Some(header) => {
                let cipher = header.cipher(keys).map_err(|why| DiskError::corrupt(below.location(), why))?;
                Some(Encryption { key_number: header.key_number(), cipher })
            }
        };
        StoredFile::new(below, encryption)
    }

    fn new(mut below: File, encryption: Option<Encryption>) -> Result<StoredFile, DiskError> {
        if encryption.is_some() {
            write_whole_units(&mut below, BLOCK);
        }
        Ok(StoredFile { id: below.id()?, below, encryption, known_len: AtomicU64::new(0) })
    }

    pub(super) fn id(&self) -> FileId {
        self.id
    }

    /// Returns the length of the content.
    fn len(&self) -> Result<u64, DiskError> {
        let len = self.below.len()?;
        Ok(if self.encryption.is_some() { len.saturating_sub(HEADER + TRAILER) } else { len })
    }

    /// Returns whether the content has at least `len` bytes. If not, `known_len` is the current length.
    fn has(&self, len: u64) -> Result<bool, DiskError> {
        if len <= self.known_len.load(Ordering::Relaxed) {
            return Ok(true);
        }
        let current = self.len()?;
        self.known_len.fetch_max(current, Ordering::Relaxed);
        Ok(len <= current)
    }

    /// Fills `buffer` with the content at `offset`. Returns `false` if the content ends earlier, or if `read` does.
    fn read(
        &self,
        buffer: &mut [u8],
        offset: u64,
        read: impl Fn(&File, &mut [u8], u64) -> Result<bool, DiskError>,
    ) -> Result<bool, DiskError> {
        let Some(Encryption { cipher, .. }) = &self.encryption else {
            return read(&self.below, buffer, offset);
        };
        let Some(end) = offset.checked_add(buffer.len() as u64) else { return Ok(false) };
        if !self.has(end)? {
            return Ok(false);
        }
        if offset.is_multiple_of(BLOCK_BYTES) && end.is_multiple_of(BLOCK_BYTES) {
            if !read(&self.below, buffer, HEADER + offset)? {
                return Ok(false);
            }
            cipher.decrypt(buffer, offset / BLOCK_BYTES);
            return Ok(true);
        }
        let mut start = offset - offset % BLOCK_BYTES;
        let mut blocks = vec![0_u8; (end.next_multiple_of(BLOCK_BYTES) - start).min(CHUNK) as usize];
        while start < end {
            blocks.truncate((end.next_multiple_of(BLOCK_BYTES) - start) as usize);
            if !read(&self.below, &mut blocks, HEADER + start)? {
                return Ok(false);
            }
            cipher.decrypt(&mut blocks, start / BLOCK_BYTES);
            let next = start + blocks.len() as u64;
            let (from, to) = (offset.max(start), end.min(next));
            buffer[(from - offset) as usize..(to - offset) as usize]
                .copy_from_slice(&blocks[(from - start) as usize..(to - start) as usize]);
            start = next;
        }
        Ok(true)
    }

    fn write(&self, bytes: &[u8], offset: u64) -> Result<(), DiskError> {
        let Some(Encryption { cipher, .. }) = &self.encryption else {
            return self.below.write_at(bytes, offset);
        };
        if bytes.is_empty() {
            return Ok(());
        }
        // No file system has files of this length.
        let end = offset.checked_add(bytes.len() as u64).filter(|end| *end < 1 << 63);
        let Some(end) = end else {
            return Err(DiskError::failed("write", self.below.location(), "the offset is too large"));
        };
        let grows = !self.has(end)?;
        let mut start = offset - offset % BLOCK_BYTES;
        let all_blocks = (end.next_multiple_of(BLOCK_BYTES) - start).min(CHUNK);
        let mut buffer: Vec<u8> = Vec::with_capacity((all_blocks + TRAILER) as usize);
        while start < end {
            let next = end.next_multiple_of(BLOCK_BYTES).min(start + CHUNK);
            let (from, to) = (offset.max(start), end.min(next));
            buffer.clear();
            buffer.resize((next - start) as usize, 0);
            // Blocks that are written only in part keep the rest of their content.
            if from > start {
                self.read_block(cipher, &mut buffer[..BLOCK], start)?;
            }
            if to < next && (from == start || next - start > BLOCK_BYTES) {
                let last = buffer.len() - BLOCK;
                self.read_block(cipher, &mut buffer[last..], next - BLOCK_BYTES)?;
            }
            buffer[(from - start) as usize..(to - start) as usize]
                .copy_from_slice(&bytes[(from - offset) as usize..(to - offset) as usize]);
            cipher.encrypt(&mut buffer, start / BLOCK_BYTES);
            if grows && to == end {
                buffer.resize((end + TRAILER - start) as usize, 0);
            }
            self.below.write_at(&buffer, HEADER + start)?;
            start = next;
        }
        self.known_len.fetch_max(end, Ordering::Relaxed);
        Ok(())
    }

    /// Reads the block at `start`. Bytes after the end of the content are zeros.
    fn read_block(&self, cipher: &FileCipher, block: &mut [u8], start: u64) -> Result<(), DiskError> {
        let end = start + BLOCK_BYTES;
        let content_end = if self.has(end)? { end } else { self.known_len.load(Ordering::Relaxed) };
        if content_end > start {
            self.below.read_at(block, HEADER + start)?;
            cipher.decrypt(block, start / BLOCK_BYTES);
            block[(content_end - start) as usize..].fill(0);
        }
        Ok(())
    }
}

/// On a simulated disk, sets the number of bytes that are written either all or not at all.
fn write_whole_units(below: &mut File, bytes: usize) {
    if let FileKind::Ram(file) = &mut below.kind {
        file.write_whole_units_of(bytes);
    }
}

impl EncryptedFile {
    pub(super) fn new(keys: DiskKeys, stored: StoredFile, is_new: bool) -> EncryptedFile {
        EncryptedFile {
            keys,
            stored: RwLock::new(stored),
            is_written: AtomicBool::new(is_new),
            is_uncertain: Mutex::new(false),
        }
    }

    fn stored(&self) -> RwLockReadGuard<'_, StoredFile> {
        self.stored.read()
    }

    pub(super) fn id(&self) -> FileId {
        self.stored().id
    }

    pub(super) fn is_written(&self) -> bool {
        self.is_written.load(Ordering::Acquire)
    }

    /// Returns whether the file is not encrypted with the newest data key.
    pub(super) fn is_outdated(&self) -> bool {
        let key_number = self.stored().encryption.as_ref().map(|encryption| encryption.key_number);
        key_number != Some(self.keys.newest().0)
    }

    pub(super) fn len(&self) -> Result<u64, DiskError> {
        self.stored().len()
    }

    pub(super) fn read_at(&self, buffer: &mut [u8], offset: u64) -> Result<(), DiskError> {
        let stored = self.stored();
        let read = |below: &File, part: &mut [u8], at: u64| below.read_at(part, at).map(|()| true);
        if stored.read(buffer, offset, read)? {
            Ok(())
        } else {
            Err(DiskError::failed("read", stored.below.location(), "the file ends earlier"))
        }
    }

    pub(super) fn read_nowait(&self, buffer: &mut [u8], offset: u64) -> Result<bool, DiskError> {
        self.stored().read(buffer, offset, File::read_nowait)
    }

    pub(super) fn write_at(&self, bytes: &[u8], offset: u64) -> Result<(), DiskError> {
        self.begin_writing()?;
        self.stored().write(bytes, offset)
    }

    /// Implements [`File::write_zeros`]. Leaves out the blocks at both ends if they also contain other bytes.
    pub(super) fn write_zeros(&self, offset: u64, len: u64) -> Result<(), DiskError> {
        self.begin_writing()?;
        let stored = self.stored();
        if stored.encryption.is_none() {
            return stored.below.write_zeros(offset, len);
        }
        let (from, end) = (offset.next_multiple_of(BLOCK_BYTES), offset + len);
        let to = end - end % BLOCK_BYTES;
        if from < to { stored.below.write_zeros(HEADER + from, to - from) } else { Ok(()) }
    }

    pub(super) fn write_back(&self, offset: u64, len: u64) -> Result<(), DiskError> {
        let stored = self.stored();
        let begin = if stored.encryption.is_some() { HEADER } else { 0 };
        stored.below.write_back(begin + offset, len)
    }

    pub(super) fn sync_data(&self) -> Result<(), DiskError> {
        self.stored().below.sync_data()
    }

    /// Makes sure that no copy replaces the file from now on.
    fn begin_writing(&self) -> Result<(), DiskError> {
        if self.is_written() {
            return Ok(());
        }
        let is_uncertain = self.is_uncertain.lock();
        if *is_uncertain {
            let why = "an error has interrupted the replacement of this file by a copy with a newer data key";
            return Err(DiskError::failed("write", self.stored().below.location(), why));
        }
        self.is_written.store(true, Ordering::Release);
        Ok(())
    }

    /// Replaces the stored file by the one that `replace` returns. `replace` must durably give the name of the file to
    /// a copy with the same content. Returns `false`, and does not call `replace`, if the file was written since it was
    /// opened.
    pub(super) fn replace(
        &self,
        replace: impl FnOnce() -> Result<StoredFile, DiskError>,
    ) -> Result<bool, DiskError> {
        let mut is_uncertain = self.is_uncertain.lock();
        if self.is_written() {
            return Ok(false);
        }
        let copy = replace().inspect_err(|_| *is_uncertain = true)?;
        let old = mem::replace(&mut *self.stored.write(), copy);
        // Closing the old file frees its space. This takes time, so readers must not wait for it.
        drop(old);
        *is_uncertain = false;
        Ok(true)
    }
}

impl Drop for EncryptedFile {
    fn drop(&mut self) {
        let stored = self.stored.get_mut();
        self.keys.forget_open_file(stored.id);
    }
}
