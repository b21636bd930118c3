//! Writes and reads `listen.json`, in which scripts and commands find the addresses of a running node.

use std::{collections::BTreeMap, net::SocketAddr};

use runtime::Disk;

use super::remove_if_present;
use crate::protocols::Protocol;

const FILE: &str = "listen.json";
/// Upper bound for the size of `listen.json`, in bytes.
const BYTES_MAX: u64 = 4096;

/// Writes the addresses of the node to `listen.json`, for scripts: `{"listeners": {"cql": "127.0.0.1:9042", ...}, "pid":
/// N, "run": "..."}`. A script must check the process id, because the file may be left over from an earlier run. `run` is
/// a random text, with which commands check the node ([`crate::http_api::proof_of_run`]).
pub(crate) fn write(
    disk: &Disk,
    open: &[(Protocol, SocketAddr)],
    run: &str,
) -> Result<(), runtime::DiskError> {
    let listeners: BTreeMap<_, _> =
        open.iter().map(|(protocol, address)| (protocol.name(), address.to_string())).collect();
    let listen = serde_json::json!({ "listeners": listeners, "pid": std::process::id(), "run": run });
    disk.replace_atomically(FILE, (listen.to_string() + "\n").as_bytes())
}

/// The HTTP API of a node that uses a data directory.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct RunningNode {
    pub(crate) http: SocketAddr,
    /// Random text that identifies the run of the node.
    pub(crate) run: String,
}

/// Reads the address of the HTTP API from the `listen.json` in the data directory `disk`. The file may be left over from
/// an earlier run, so the caller has to check `run`.
pub(crate) fn running_node(disk: &Disk) -> Option<RunningNode> {
    let run = read(disk)?["run"].as_str()?.to_owned();
    Some(RunningNode { http: listen_address(disk, Protocol::Http)?, run })
}

/// Reads the address of a protocol from the `listen.json` in the data directory `disk`.
pub(crate) fn listen_address(disk: &Disk, protocol: Protocol) -> Option<SocketAddr> {
    read(disk)?["listeners"][protocol.name()].as_str()?.parse().ok()
}

fn read(disk: &Disk) -> Option<serde_json::Value> {
    serde_json::from_slice(&disk.read(FILE, BYTES_MAX).ok()?).ok()
}

/// Removes `listen.json` when the node stops.
pub(crate) fn remove(disk: &Disk) -> Result<(), runtime::DiskError> {
    remove_if_present(disk, FILE)
}
