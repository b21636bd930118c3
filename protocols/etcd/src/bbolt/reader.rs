//! Reads the buckets of a database file, also of one that etcd has written. Such a file has free pages, a
//! freelist, and inline buckets, which are small and have no pages of their own.
//!
//! The file may be damaged, or somebody may have made it to do harm. So each position is checked before it is used. The
//! reader has one node in memory at a time, and reads no more pages than the file has.

use std::{
    io::{self, Read, Seek, SeekFrom},
    ops::RangeInclusive,
};

use bytes::Bytes;
use core_types::{Decoder, Error};

use super::{BRANCH, BUCKET, ELEMENT_BYTES, HEADER_BYTES, LEAF, MAGIC, PAGE_BYTES, VERSION, fnv_1a};

/// Size of the description of the file without its checksum, in bytes.
const META_BYTES: usize = 56;
/// Sizes that a page may have, in bytes. bbolt uses the page size of the machine.
const PAGE_SIZES: RangeInclusive<u64> = 1 << 10..=1 << 16;
/// Maximum size of a node, in bytes. bbolt may put a few entries of any size into one node.
const MAX_NODE_BYTES: u64 = 64 << 20;
/// Maximum number of nodes that wait to be read. Each level of a tree adds at most the children of one branch.
const MAX_WAITING_NODES: usize = 1 << 20;

/// Parts of the file, for errors.
const META: &str = "description of the database";
const NODE: &str = "page of the database";

pub(crate) struct DatabaseReader<F> {
    file: F,
    meta: Meta,
}

/// A meta page, which describes the file. The first two pages are meta pages.
struct Meta {
    page_bytes: u64,
    /// Page of the root, which contains the buckets.
    root_page: u64,
    /// Number of pages in the file.
    pages: u64,
    /// Number of the transaction that has written the description.
    transaction: u64,
}

impl Meta {
    /// Reads the description on the page at `offset`.
    fn read(file: &mut (impl Read + Seek), offset: u64) -> Result<Meta, Error> {
        let page = read_at(file, offset, HEADER_BYTES + META_BYTES + size_of::<u64>())?;
        let (description, checksum) = page[HEADER_BYTES..].split_at(META_BYTES);
        let mut fields = Decoder::new(description);
        if [fields.u32(META)?, fields.u32(META)?] != [MAGIC, VERSION] {
            return Err(Error::invalid("the file is not a database of etcd"));
        }
        if *checksum != fnv_1a(description).to_le_bytes() {
            return Err(damaged("its description fails the checksum"));
        }
        let [page_bytes, _flags] = [fields.u32(META)?, fields.u32(META)?];
        let [root_page, _counter, _free_list] = [fields.u64(META)?, fields.u64(META)?, fields.u64(META)?];
        let [pages, transaction] = [fields.u64(META)?, fields.u64(META)?];
        let page_bytes = u64::from(page_bytes);
        if !PAGE_SIZES.contains(&page_bytes) {
            return Err(damaged("its pages have an unknown size"));
        }
        Ok(Meta { page_bytes, root_page, pages, transaction })
    }
}

impl<F: Read + Seek> DatabaseReader<F> {
    /// Opens the database at the start of `file`. Other data may follow it.
    pub(crate) fn open(mut file: F) -> Result<DatabaseReader<F>, Error> {
        let first = Meta::read(&mut file, 0);
        let second_page = first.as_ref().map_or(PAGE_BYTES as u64, |meta| meta.page_bytes);
        let second = Meta::read(&mut file, second_page);
        // bbolt writes the two descriptions in turn. If it was interrupted, the earlier one is complete.
        let meta = match (first, second) {
            (Ok(first), Ok(second)) if second.transaction > first.transaction => second,
            (Ok(first), _) => first,
            (Err(error), second) => second.map_err(|_| error)?,
        };
        if meta.pages.saturating_mul(meta.page_bytes) > length(&mut file)? {
            return Err(damaged("its end is missing"));
        }
        Ok(DatabaseReader { file, meta })
    }

    /// Returns the entries of a bucket. There are none if the bucket does not exist.
    pub(crate) fn bucket(&mut self, name: &str) -> Result<EntryReader<'_, F>, Error> {
        let Some(value) = self.find_bucket(name)? else {
            return Ok(self.read_entries(StoredNode::default(), Vec::new()));
        };
        let mut bucket = Decoder::new(&value);
        let [root_page, _counter] = [bucket.u64(NODE)?, bucket.u64(NODE)?];
        if root_page > 0 {
            return Ok(self.read_entries(StoredNode::default(), vec![root_page]));
        }
        // This is an inline bucket: the rest of the value is its only leaf.
        let leaf = StoredNode::parse(bucket.rest().to_vec())?;
        if !leaf.is_leaf {
            return Err(damaged("a bucket without pages has a branch"));
        }
        Ok(self.read_entries(leaf, Vec::new()))
    }

    /// Returns the value of a bucket's entry in the root.
    fn find_bucket(&mut self, name: &str) -> Result<Option<Bytes>, Error> {
        let root_page = self.meta.root_page;
        let mut buckets = self.read_entries(StoredNode::default(), vec![root_page]);
        while let Some(entry) = buckets.next_entry()? {
            if entry.is_bucket && entry.key == name {
                return Ok(Some(entry.value));
            }
        }
        Ok(None)
    }

    /// Returns the entries of `leaf`, and those of the trees that begin on `next_pages`, the last one first.
    fn read_entries(&mut self, leaf: StoredNode, next_pages: Vec<u64>) -> EntryReader<'_, F> {
        let unread_pages = self.meta.pages;
        EntryReader { database: self, leaf, returned: 0, next_pages, unread_pages }
    }

    pub(super) fn read_node(&mut self, page: u64) -> Result<StoredNode, Error> {
        let Meta { page_bytes, pages, .. } = self.meta;
        if page >= pages {
            return Err(damaged("a page is missing"));
        }
        let header = read_at(&mut self.file, page * page_bytes, HEADER_BYTES)?;
        let mut header = Decoder::new(&header);
        let (own_page, _, more_pages) = (header.u64(NODE)?, header.u32(NODE)?, header.u32(NODE)?);
        let node_pages = 1 + u64::from(more_pages);
        if own_page != page || node_pages > pages - page || node_pages * page_bytes > MAX_NODE_BYTES {
            return Err(damaged("a page has a wrong number or length"));
        }
        StoredNode::parse(read_at(&mut self.file, page * page_bytes, (node_pages * page_bytes) as usize)?)
    }
}

/// An entry of a bucket, or a bucket in the root. It does not keep its node in memory.
#[derive(Debug, PartialEq)]
pub(crate) struct DatabaseEntry {
    pub(super) is_bucket: bool,
    pub(crate) key: Bytes,
    pub(crate) value: Bytes,
}

/// Reads the entries of a bucket, in ascending order.
pub(crate) struct EntryReader<'d, F> {
    database: &'d mut DatabaseReader<F>,
    leaf: StoredNode,
    /// Number of entries of `leaf` that were returned.
    returned: usize,
    /// Pages of the nodes that follow `leaf`, the next one last.
    next_pages: Vec<u64>,
    /// Number of pages that may still be read. If a damaged tree contains itself, they run out.
    unread_pages: u64,
}

impl<F: Read + Seek> EntryReader<'_, F> {
    /// Returns the next entry, or `None` after the last one.
    pub(crate) fn next_entry(&mut self) -> Result<Option<DatabaseEntry>, Error> {
        while self.returned == self.leaf.elements {
            let Some(page) = self.next_pages.pop() else { return Ok(None) };
            let node = self.database.read_node(page)?;
            let node_pages = node.bytes.len() as u64 / self.database.meta.page_bytes;
            let unread_pages = self.unread_pages.checked_sub(node_pages);
            self.unread_pages = unread_pages.ok_or_else(|| damaged("two branches have the same child"))?;
            if node.is_leaf {
                (self.leaf, self.returned) = (node, 0);
                continue;
            }
            for nth in (0..node.elements).rev() {
                self.next_pages.push(node.child(nth)?);
            }
            if self.next_pages.len() > MAX_WAITING_NODES {
                return Err(damaged("its branches have too many children"));
            }
        }
        self.returned += 1;
        self.leaf.entry(self.returned - 1).map(Some)
    }
}

/// A leaf or a branch, as the file contains it.
#[derive(Default)]
pub(super) struct StoredNode {
    pub(super) is_leaf: bool,
    /// Number of entries or children.
    pub(super) elements: usize,
    pub(super) bytes: Vec<u8>,
}

impl StoredNode {
    fn parse(bytes: Vec<u8>) -> Result<StoredNode, Error> {
        let mut header = Decoder::new(&bytes);
        let (_page, type_and_count) = (header.u64(NODE)?, header.u32(NODE)?);
        let is_leaf = match type_and_count & 0xffff {
            LEAF => true,
            BRANCH => false,
            _ => return Err(damaged("a page has the wrong type")),
        };
        Ok(StoredNode { is_leaf, elements: (type_and_count >> 16) as usize, bytes })
    }

    /// Returns an entry of a leaf.
    pub(super) fn entry(&self, nth: usize) -> Result<DatabaseEntry, Error> {
        let [flags, position, key_length, value_length] = self.element(nth)?;
        let key = self.slice(nth, position as usize, key_length)?;
        let value = self.slice(nth, position as usize + key.len(), value_length)?;
        let [key, value] = [key, value].map(Bytes::copy_from_slice);
        Ok(DatabaseEntry { is_bucket: flags & BUCKET != 0, key, value })
    }

    /// Returns the page of a branch's child.
    pub(super) fn child(&self, nth: usize) -> Result<u64, Error> {
        let [_position, _key_length, lower, upper] = self.element(nth)?;
        Ok(u64::from(lower) | (u64::from(upper) << 32))
    }

    /// Returns the four integers of an entry or a child. [`super::Node`] explains them.
    pub(super) fn element(&self, nth: usize) -> Result<[u32; 4], Error> {
        let mut element = Decoder::new(self.bytes.get(element_position(nth)..).unwrap_or_default());
        Ok([element.u32(NODE)?, element.u32(NODE)?, element.u32(NODE)?, element.u32(NODE)?])
    }

    /// Returns a key or a value. Its position is relative to that of its element.
    pub(super) fn slice(&self, nth: usize, position: usize, length: u32) -> Result<&[u8], Error> {
        let start = element_position(nth) + position;
        let slice = self.bytes.get(start..start + length as usize);
        slice.ok_or_else(|| damaged("a key or a value is longer than its page"))
    }
}

fn element_position(nth: usize) -> usize {
    HEADER_BYTES + nth * ELEMENT_BYTES
}

/// Returns the length of a file, in bytes.
pub(crate) fn length(file: &mut impl Seek) -> Result<u64, Error> {
    file.seek(SeekFrom::End(0)).map_err(|error| unreadable(&error))
}

/// Reads `length` bytes of a file.
pub(crate) fn read_at(file: &mut (impl Read + Seek), offset: u64, length: usize) -> Result<Vec<u8>, Error> {
    let mut bytes = vec![0; length];
    let read = file.seek(SeekFrom::Start(offset)).and_then(|_| file.read_exact(&mut bytes));
    read.map_err(|error| unreadable(&error))?;
    Ok(bytes)
}

pub(crate) fn damaged(why: &str) -> Error {
    Error::corrupt(format!("the file is damaged: {why}"))
}

fn unreadable(error: &io::Error) -> Error {
    Error::corrupt(format!("the file cannot be read: {error}"))
}
