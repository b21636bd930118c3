//! Writes a database file of bbolt, the storage library of etcd, as a stream. [`reader`] reads such files.
//!
//! The file consists of pages. Each bucket is a B+ tree: its leaves contain the entries, and its branches the first key
//! of each child. A node of the tree takes one page, or several in a row. The buckets are the entries of one more leaf,
//! the root.
//!
//! The first two pages contain the number of pages and the page of the root. When they are written, only the number and
//! the size of the entries are known. So the writer reserves as many pages as the entries can take, and the root comes
//! last. When bbolt opens the file, it finds the pages that have remained free.
//!
//! This is version 2 of the format, as in the folder `internal/common` of bbolt 1.5. All integers are little-endian.

#[cfg(test)]
pub(crate) mod checker;
pub(crate) mod reader;
#[cfg(test)]
mod tests;

use std::{iter, mem};

use core_types::{Encoder, Error};

/// Marks a database of bbolt.
const MAGIC: u32 = 0xED0C_DAED;
const VERSION: u32 = 2;
/// Stands for the page of the list of free pages if there is no such list.
const NO_FREE_LIST: u64 = u64::MAX;

const PAGE_BYTES: usize = 4096;
/// Size of the header of a node, in bytes.
const HEADER_BYTES: usize = 16;
/// Size of an entry or a child without its key and value, in bytes.
const ELEMENT_BYTES: usize = 16;
/// Size at which a leaf is complete, in bytes. bbolt writes smaller ones. But each leaf may leave almost a page unused,
/// and this space has to be reserved.
const LEAF_BYTES: usize = 256 << 10;
/// Maximum number of children of a branch.
const MAX_CHILDREN: usize = 64;
/// Maximum length of a key, in bytes. A branch with such keys still fits into one page.
const MAX_KEY_BYTES: usize = (PAGE_BYTES - HEADER_BYTES) / MAX_CHILDREN - ELEMENT_BYTES;

// Types of pages.
const BRANCH: u32 = 1;
const LEAF: u32 = 2;
const META: u32 = 4;

/// Flag of an entry that is a bucket.
const BUCKET: u32 = 1;

/// Number and size of the entries in a bucket.
#[derive(Clone, Copy, Debug)]
pub(crate) struct BucketSize {
    pub(crate) name: &'static str,
    pub(crate) entries: u64,
    /// Size of all keys and values, in bytes.
    pub(crate) bytes: u64,
}

impl BucketSize {
    /// Returns the maximum number of pages that the bucket takes.
    fn max_pages(&self) -> u64 {
        let bytes = self.bytes + self.entries * ELEMENT_BYTES as u64;
        let leaves = bytes / (LEAF_BYTES - HEADER_BYTES) as u64 + 1;
        // Each leaf has a header, and uses at least one byte of its last page.
        let leaf_pages = (bytes + leaves * (HEADER_BYTES + PAGE_BYTES - 1) as u64) / PAGE_BYTES as u64;
        let parents = |nodes: &u64| (*nodes > 1).then(|| nodes.div_ceil(MAX_CHILDREN as u64));
        leaf_pages + iter::successors(parents(&leaves), parents).sum::<u64>()
    }
}

/// A leaf or a branch.
struct Node {
    page_type: u32,
    /// The entries or children, each as the four integers that the file contains.
    ///
    /// - Entry of a leaf: flags, position of the key, lengths of the key and of the value.
    /// - Child of a branch: position and length of its first key, lower and upper half of its page.
    ///
    /// Positions are offsets in `data`.
    elements: Vec<[u32; 4]>,
    /// All keys and values.
    data: Vec<u8>,
}

/// A complete node.
struct Child {
    first_key: Vec<u8>,
    page: u64,
}

impl Node {
    fn new(page_type: u32) -> Node {
        Node { page_type, elements: Vec::new(), data: Vec::new() }
    }

    fn add_entry(&mut self, flags: u32, key: &[u8], value: &[u8]) {
        self.elements.push([flags, self.data.len() as u32, key.len() as u32, value.len() as u32]);
        self.data.extend_from_slice(key);
        self.data.extend_from_slice(value);
    }

    /// Adds a bucket whose tree begins on this page.
    fn add_bucket(&mut self, name: &str, root_page: u64) {
        // The second integer is a counter that etcd does not use.
        self.add_entry(BUCKET, name.as_bytes(), &[root_page.to_le_bytes(), [0; 8]].concat());
    }

    fn add_child(&mut self, Child { first_key, page }: &Child) {
        let (lower, upper) = (*page as u32, (*page >> 32) as u32);
        self.elements.push([self.data.len() as u32, first_key.len() as u32, lower, upper]);
        self.data.extend_from_slice(first_key);
    }

    /// Returns the index of the position in each element. The length of the key follows it.
    fn position_index(&self) -> usize {
        usize::from(self.page_type == LEAF)
    }

    fn first_key(&self) -> Vec<u8> {
        let length = self.elements.first().map_or(0, |first| first[self.position_index() + 1]);
        self.data[..length as usize].to_vec()
    }

    fn bytes(&self) -> usize {
        HEADER_BYTES + self.elements.len() * ELEMENT_BYTES + self.data.len()
    }
}

/// Writes the buckets of a database, one after the other; see the [module](self).
pub(crate) struct DatabaseWriter {
    /// Number of pages in the file.
    pages: u64,
    root_page: u64,
    /// The root, with all complete buckets.
    root: Node,
    /// Complete leaves of the current bucket.
    leaves: Vec<Child>,
    /// The leaf to which entries are added.
    leaf: Node,
    /// Page of the next node.
    next_page: u64,
    /// Complete pages that were not taken yet.
    out: Encoder,
}

impl DatabaseWriter {
    /// Begins a database with these buckets.
    pub(crate) fn new(buckets: &[BucketSize]) -> DatabaseWriter {
        let root_page = 2 + buckets.iter().map(BucketSize::max_pages).sum::<u64>();
        let mut root = Node::new(LEAF);
        buckets.iter().for_each(|bucket| root.add_bucket(bucket.name, 0));
        let mut writer = DatabaseWriter {
            pages: root_page + root.bytes().div_ceil(PAGE_BYTES) as u64,
            root_page,
            root: Node::new(LEAF),
            leaves: Vec::new(),
            leaf: Node::new(LEAF),
            next_page: 2,
            out: Encoder::new(),
        };
        // bbolt uses the page with the later transaction. Its next one replaces the other page.
        (0..2).for_each(|transaction| writer.write_meta(transaction));
        writer
    }

    /// Returns the size of the whole file, in bytes.
    pub(crate) fn file_bytes(&self) -> u64 {
        self.pages * PAGE_BYTES as u64
    }

    /// Adds an entry to the current bucket. Keys must ascend, and have 1 to 47 bytes.
    pub(crate) fn put(&mut self, key: &[u8], value: &[u8]) {
        debug_assert!((1..=MAX_KEY_BYTES).contains(&key.len()));
        self.leaf.add_entry(0, key, value);
        if self.leaf.bytes() >= LEAF_BYTES {
            self.end_leaf();
        }
    }

    /// Ends the current bucket, and gives it a name. The next entry belongs to another bucket. Names must ascend too.
    pub(crate) fn end_bucket(&mut self, name: &str) {
        if self.leaves.is_empty() || !self.leaf.elements.is_empty() {
            self.end_leaf();
        }
        let mut nodes = mem::take(&mut self.leaves);
        while nodes.len() > 1 {
            nodes = self.write_branches(&nodes);
        }
        self.root.add_bucket(name, nodes[0].page);
    }

    /// Returns the part of the file that is complete since the last call.
    pub(crate) fn take(&mut self) -> Vec<u8> {
        mem::take(&mut self.out).into_vec()
    }

    /// Ends the file, and returns its last parts.
    ///
    /// # Errors
    /// If there were more or larger entries than announced.
    pub(crate) fn finish(mut self) -> Result<impl Iterator<Item = Vec<u8>>, Error> {
        let free_pages = self.root_page.checked_sub(self.next_page);
        let free_pages =
            free_pages.ok_or(Error::bug("the entries of a database are larger than announced"))?;
        let last_nodes = self.take();
        self.next_page = self.root_page;
        let root = mem::replace(&mut self.root, Node::new(LEAF));
        self.write_node(&root);
        let free = iter::repeat_n(vec![0; PAGE_BYTES], free_pages as usize);
        Ok(iter::once(last_nodes).chain(free).chain(iter::once(self.take())))
    }

    fn end_leaf(&mut self) {
        let leaf = mem::replace(&mut self.leaf, Node::new(LEAF));
        let leaf = self.write_node(&leaf);
        self.leaves.push(leaf);
    }

    /// Writes the parents of these nodes.
    fn write_branches(&mut self, nodes: &[Child]) -> Vec<Child> {
        let count = nodes.len().div_ceil(MAX_CHILDREN);
        let branches = (0..count).map(|nth| {
            // All branches have about the same size, because bbolt expects at least two children in each of them.
            let children = &nodes[nth * nodes.len() / count..(nth + 1) * nodes.len() / count];
            let mut branch = Node::new(BRANCH);
            children.iter().for_each(|child| branch.add_child(child));
            self.write_node(&branch)
        });
        branches.collect()
    }

    fn write_node(&mut self, node: &Node) -> Child {
        let (page, count) = (self.next_page, node.elements.len());
        let pages = node.bytes().div_ceil(PAGE_BYTES) as u32;
        self.write_header(page, node.page_type, count, pages - 1);
        for (nth, element) in node.elements.iter().enumerate() {
            let mut element = *element;
            // In the file, the position of the key is relative to that of the element.
            element[node.position_index()] += ((count - nth) * ELEMENT_BYTES) as u32;
            element.iter().for_each(|integer| self.out.u32(*integer));
        }
        self.out.raw(&node.data);
        self.fill_page();
        self.next_page += u64::from(pages);
        Child { first_key: node.first_key(), page }
    }

    /// Writes one of the two pages that describe the file.
    fn write_meta(&mut self, transaction: u64) {
        let mut meta = Encoder::new();
        let flags = 0;
        [MAGIC, VERSION, PAGE_BYTES as u32, flags].iter().for_each(|integer| meta.u32(*integer));
        let counter = 0;
        let integers = [self.root_page, counter, NO_FREE_LIST, self.pages, transaction];
        integers.iter().for_each(|integer| meta.u64(*integer));
        let meta = meta.into_vec();
        self.write_header(transaction, META, 0, 0);
        self.out.raw(&meta);
        self.out.u64(fnv_1a(&meta));
        self.fill_page();
    }

    /// Writes the header of a node. `more_pages` is the number of pages that it takes in addition to `page`.
    fn write_header(&mut self, page: u64, page_type: u32, elements: usize, more_pages: u32) {
        self.out.u64(page);
        self.out.u32(page_type | ((elements as u32) << 16));
        self.out.u32(more_pages);
    }

    /// Fills the rest of the last page with zeros.
    fn fill_page(&mut self) {
        let unused = self.out.len().next_multiple_of(PAGE_BYTES) - self.out.len();
        self.out.raw(&[0; PAGE_BYTES][..unused]);
    }
}

/// Returns the 64-bit hash FNV-1a.
fn fnv_1a(bytes: &[u8]) -> u64 {
    let add = |hash: u64, byte: &u8| (hash ^ u64::from(*byte)).wrapping_mul(0x100_0000_01b3);
    bytes.iter().fold(0xcbf2_9ce4_8422_2325, add)
}
