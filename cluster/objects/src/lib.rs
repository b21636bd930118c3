//! Implements [`api::Objects`] with an index in ranges, and chunks on three nodes (`docs/adr/0047-objects.md`).
//!
//! ```text
//! writer --blocks--> chunk files on the nodes of a volume     a majority syncs them
//!    |
//!    +--one transaction--> index: a store of `kv`, whose ranges split and move
//! ```
//!
//! | modules | task |
//! |---|---|
//! | `records`, `index` | the records of the index, and the transactions on them. They know neither files nor other nodes |
//! | `policy` | reads and evaluates bucket policies. `index/access.rs` combines them with the grants |
//! | `message`, `chunk_service`, `local` | requests about chunks, and the state of this node |
//! | `client`, `writer`, `registration`, `reader` | the operations of clients |
//! | `files` | the operations of clients that see a file system (`docs/adr/0048-files.md`) |
//! | `repairer` | work of each node: fetches missing and damaged chunks, removes garbage |
//! | `comparison`, `stored_chunks` | find the chunks whose files have vanished, on a running node and on a stopped one |
//! | `leader` | work of the index's leader: moves volumes, releases deleted content, ends leases, applies expiry rules |
//!
//! # Invariants
//!
//! 1. The bytes of a chunk never change, and its id is never used again.
//! 2. The index names a chunk only after a majority of its volume has synced it.
//! 3. A node removes a chunk only if no commit can name it any more, or if its volume has moved away.
//! 4. Every byte that a client gets has passed its checksum.
//! 5. After an answer, the reads and lists of every node show the change.

#![warn(missing_docs)]

mod chunk_service;
mod client;
mod comparison;
mod context;
mod files;
#[cfg(any(test, feature = "fuzzing"))]
#[doc(hidden)]
pub mod fuzzing;
mod index;
mod leader;
mod local;
mod message;
mod policy;
mod reader;
mod records;
mod registration;
mod release_clock;
mod repairer;
mod settings;
mod store;
mod stored_chunks;
mod writer;

pub use comparison::ComparisonProgress;
pub use context::ObjectsHost;
pub use kv::MAX_WINDOW_BYTES as INDEX_MEMORY_BYTES;
pub use local::{ChunkStatus, LocalObjects};
pub use settings::{InjectedObjectBug, Settings};
pub use store::ObjectStore;
pub use stored_chunks::find_missing_chunks;
