//! Appends to a preallocated file past the page cache, so that each append is one request to the device.
//!
//! Such a write must cover whole pages. So the writer repeats the bytes that the first page already has, and
//! fills the last page with zeros. The page cache would send the same pages to the device.

use super::{DiskError, File, FileKind, real::ZEROS};
use crate::buffer_pool::ALIGNMENT;

/// Capacity to which the buffer shrinks after a larger append.
const KEPT_BYTES: usize = 4 << 20;

/// Appends bytes that are synced at once, and probably never read, to one file.
#[derive(Debug)]
pub struct PageWriter {
    file_bytes: u64,
    buffer: Vec<u8>,
    /// Offset after the last successful append.
    end: u64,
    /// The bytes before `end` that are in the same page.
    last_page: Vec<u8>,
}

impl PageWriter {
    /// Creates a writer for a file with a length of `file_bytes`.
    pub fn new(file_bytes: u64) -> PageWriter {
        PageWriter { file_bytes, buffer: Vec::new(), end: 0, last_page: Vec::new() }
    }

    /// Writes `parts` at `offset`, one after the other. The rest of the last page may become zeros.
    ///
    /// No other thread may use the handle `file` meanwhile, and only this writer may change the bytes that it has appended.
    ///
    /// # Errors
    /// Those of [`File::write_at`].
    pub fn append(&mut self, file: &File, parts: &[&[u8]], offset: u64) -> Result<(), DiskError> {
        let bytes: usize = parts.iter().map(|part| part.len()).sum();
        let end = offset + bytes as u64;
        self.buffer.clear();
        let written = match &file.kind {
            FileKind::Real(real) if end.next_multiple_of(ALIGNMENT as u64) <= self.file_bytes => {
                self.read_last_page(file, offset)?;
                let start = offset - self.last_page.len() as u64;
                let first = self.fill_pages(parts, bytes);
                let pages = &self.buffer[first..];
                if !real.write_direct(pages, start)? {
                    real.write_at(pages, start)?;
                }
                let used = &pages[..(end - start) as usize];
                used[used.len() - used.len() % ALIGNMENT..].clone_into(&mut self.last_page);
                self.end = end;
                Ok(())
            }
            _ => {
                parts.iter().for_each(|part| self.buffer.extend_from_slice(part));
                file.write_at(&self.buffer, offset)
            }
        };
        self.buffer.clear();
        self.buffer.shrink_to(KEPT_BYTES);
        written
    }

    /// Works like [`File::write_zeros`] past the page cache, and leaves out the partial pages at both ends.
    ///
    /// # Errors
    /// Those of [`File::write_at`].
    pub fn write_zeros(file: &File, offset: u64, len: u64) -> Result<(), DiskError> {
        let FileKind::Real(real) = &file.kind else { return file.write_zeros(offset, len) };
        let page = ALIGNMENT as u64;
        let end = (offset + len) / page * page;
        for start in (offset.next_multiple_of(page)..end).step_by(ZEROS.0.len()) {
            let zeros = &ZEROS.0[..ZEROS.0.len().min((end - start) as usize)];
            if !real.write_direct(zeros, start)? {
                return file.write_zeros(start, end - start);
            }
        }
        Ok(())
    }

    /// Reads the bytes of the page before `offset`, unless the last append has ended there.
    fn read_last_page(&mut self, file: &File, offset: u64) -> Result<(), DiskError> {
        if offset != self.end {
            let mut page = vec![0; offset as usize % ALIGNMENT];
            let start = offset - page.len() as u64;
            file.read_at(&mut page, start)?;
            (self.end, self.last_page) = (offset, page);
        }
        Ok(())
    }

    /// Puts the pages into the empty buffer, at an aligned address. Returns their position in the buffer.
    fn fill_pages(&mut self, parts: &[&[u8]], bytes: usize) -> usize {
        let page_bytes = (self.last_page.len() + bytes).next_multiple_of(ALIGNMENT);
        self.buffer.reserve(ALIGNMENT + page_bytes);
        let first = self.buffer.as_ptr().addr().wrapping_neg() % ALIGNMENT;
        self.buffer.resize(first, 0);
        self.buffer.extend_from_slice(&self.last_page);
        parts.iter().for_each(|part| self.buffer.extend_from_slice(part));
        self.buffer.resize(first + page_bytes, 0);
        first
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]

    use super::*;
    use crate::{Disk, Entropy, temp_dir::TempDir};

    #[test]
    fn appends_of_all_sizes_keep_the_earlier_bytes_and_the_length_of_the_file() {
        const FILE_BYTES: usize = 100 * ALIGNMENT + 77;
        let folder = TempDir::new("page-writer").unwrap();
        for disk in [Disk::real(folder.path()).unwrap(), Disk::in_memory()] {
            let (file, entropy) = (disk.create("file", FILE_BYTES as u64).unwrap(), Entropy::seeded(1));
            let (mut writer, mut expected, mut end) =
                (PageWriter::new(FILE_BYTES as u64), vec![0; FILE_BYTES], 0);
            while end < FILE_BYTES {
                let random = entropy.u64() as usize;
                let sizes = [1 + random % 99, ALIGNMENT - end % ALIGNMENT, 1 + random % (6 * ALIGNMENT)];
                let bytes = sizes[entropy.u64() as usize % sizes.len()].min(FILE_BYTES - end);
                // A restarted process has a new writer.
                if random.is_multiple_of(5) {
                    writer = PageWriter::new(FILE_BYTES as u64);
                }
                expected[end..end + bytes].fill_with(|| entropy.u64() as u8);
                if random.is_multiple_of(3) {
                    let zeros = (entropy.u64() as usize % (3 * ALIGNMENT)).min(FILE_BYTES - end);
                    PageWriter::write_zeros(&file, end as u64, zeros as u64).unwrap();
                }
                let (head, body) = expected[end..end + bytes].split_at(bytes / 3);
                writer.append(&file, &[head, body], end as u64).unwrap();
                end += bytes;
                assert!(disk.read("file", u64::MAX).unwrap() == expected, "after {end} bytes");
            }
        }
    }
}
