//! Types that all crates share: identifiers, hybrid logical time, order-preserving keys, cells with the rule that
//! merges them, mutations, reservations of memory, and [`Error`].
//!
//! Nothing here does I/O, reads a clock or draws random numbers.

#![warn(missing_docs)]

pub mod bloom_filter;
mod bug_injection;
pub mod calendar;
mod cell;
mod checksum;
mod codec;
mod deletions;
mod error;
mod hex;
mod hlc;
mod ids;
pub mod key_encoding;
mod md5_hash;
mod memory_pool;
mod memory_shares;
mod mutation;
mod page_codec;
mod read_tier;
mod rows;
mod scan_direction;
mod size_text;
mod token;
pub mod vectors;

pub use cell::{Cell, CellView, Element, MIN_TIMESTAMP};
pub use checksum::checksum;
pub use codec::{DecodeError, Decoder, Encoder, put_varint};
pub use deletions::Deletions;
pub use error::{Error, ErrorKind, ReplicaFailures};
pub use hex::{from_hex, hex_digits, to_hex};
pub use hlc::Hlc;
pub use ids::{ColumnId, GroupId, KeyspaceId, Lsn, NodeId, RoleId, StreamId, TableId};
pub use md5_hash::update_md5;
pub use memory_pool::{MemoryPool, MemoryReservation};
pub use memory_shares::MemoryShares;
pub use mutation::{MAX_CLUSTERING_KEY_BYTES, MAX_PARTITION_KEY_BYTES, Mutation, PartitionChange, RangeEnd};
pub use read_tier::ReadTier;
pub use rows::{Page, PagePosition, PartitionRows, Row, Selection, Slice, TableSize};
pub use scan_direction::ScanDirection;
pub use size_text::size_text;
pub use token::{MAX_TOKEN, MIN_TOKEN, Token, token_of};
