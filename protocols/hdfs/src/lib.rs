//! Serves the clients of Hadoop's HDFS, on [`api::FileClient`]. `docs/hdfs/compatibility.md` lists what is supported.
//!
//! Each node is a NameNode and a DataNode, on one port. `frames` tells the two protocols apart by their first byte.
//!
//! | modules | task |
//! |---|---|
//! | `calls`, `login`, `methods` | the NameNode: Hadoop's IPC, version 9, with the methods of `ClientProtocol` |
//! | `transfers`, `packet` | the DataNode: `DataTransferProtocol`, version 28 |
//! | `blocks`, `block_token` | what the first tells the client about the second |
//! | `web` | WebHDFS, on a port of its own. It calls the same `methods` |
//!
//! A *block* is only a range of a file, and nothing is stored for it. Any node serves any block. Sources: the `.proto`
//! files of Apache Hadoop 3.5, and its "FileSystem specification".

mod block_token;
mod blocks;
mod calls;
mod exception;
mod frames;
#[cfg(any(test, feature = "fuzzing"))]
#[doc(hidden)]
pub mod fuzzing;
mod login;
mod messages;
mod methods;
mod packet;
mod pieces;
mod protocol;
mod server;
pub mod simulator_access;
#[cfg(test)]
mod tests;
mod transfers;
mod web;

pub use protocol::{PROTOCOL, WEB_PROTOCOL};

/// Name of the protocol in settings, metrics, the audit log and the addresses of nodes.
const NAME: &str = "hdfs";

/// The same for WebHDFS.
const WEB_NAME: &str = "webhdfs";
