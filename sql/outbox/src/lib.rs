//! The outbox: adds records to topics exactly when a transaction commits (`docs/adr/0053-outbox.md`).
//! SQL has one, and the index of objects has one for the events of buckets.
//!
//! ```text
//! TopicWriter --> the transaction --commit--> a queue of `kv` for each partition --Deliverer--> the partition
//! ```
//!
//! Each record in a queue has a position, in the order of the commits. A partition remembers the last position that it has
//! taken, and ignores a batch that begins earlier. So the [`Deliverer`] can repeat a batch until it gets an answer. Only
//! then does it remove the records from their queue.
//!
//! | module | task |
//! |---|---|
//! | `writer`, `partitioner` | check a record, choose its partition, and add it to a transaction |
//! | `format` | names of queues, their values, and the batches that are made of them |
//! | `deliverer`, `partition_delivery` | choose the queues that are delivered next, and deliver one batch |

#![warn(missing_docs)]
#![cfg_attr(test, allow(clippy::unwrap_used))]

mod deliverer;
mod format;
mod partition_delivery;
mod partitioner;
mod writer;

pub use deliverer::Deliverer;
pub use partition_delivery::InjectedOutboxBug;
pub use writer::{NewRecord, RecordError, TopicWriter, add_keyed_record};
