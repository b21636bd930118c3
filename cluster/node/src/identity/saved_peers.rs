//! Addresses of the other nodes at the time when this node joined its cluster: the file `PEERS`.
//!
//! ```text
//! node <id> <address>\n ...
//! checksum <crc-32c of the lines above, 8 hex digits>\n
//! ```
//! The file is durable before the node has its identity, and is needed until the node has received the catalog, which
//! contains the current addresses. If the node crashes before then, it uses the file to connect to the other nodes
//! again and receive the catalog from them.

use std::{collections::BTreeMap, net::SocketAddr};

use core_types::{Error, NodeId};
use runtime::Disk;

use crate::identity::{self, PEERS_FILE, damaged, field, unusable, with_checksum};

/// Maximum number of addresses in the file. It is enough if one of these nodes responds.
const PEERS_MAX: usize = 32;

/// Stores the addresses of other nodes. Must be called before [`crate::save_identity`].
///
/// # Errors
/// If the disk fails.
pub fn save_peers(disk: &Disk, peers: &BTreeMap<NodeId, SocketAddr>) -> Result<(), Error> {
    let some = peers.iter().take(PEERS_MAX).map(|(node, address)| (*node, *address)).collect();
    disk.replace_atomically(PEERS_FILE, print(&some).as_bytes()).map_err(unusable)
}

/// Reads the stored addresses of other nodes. Returns an empty map if this node has never joined a cluster.
///
/// # Errors
/// `Corrupt` if the file is damaged, otherwise an error of the disk.
pub fn load_peers(disk: &Disk) -> Result<BTreeMap<NodeId, SocketAddr>, Error> {
    Ok(identity::read(disk, PEERS_FILE, parse)?.unwrap_or_default())
}

fn print(peers: &BTreeMap<NodeId, SocketAddr>) -> String {
    with_checksum(peers.iter().map(|(node, address)| format!("node {node} {address}\n")).collect())
}

pub(crate) fn parse(bytes: &[u8]) -> Result<BTreeMap<NodeId, SocketAddr>, Error> {
    let text = std::str::from_utf8(bytes).map_err(|_| damaged())?;
    let mut peers = BTreeMap::new();
    for line in text.lines().take_while(|line| !line.starts_with("checksum ")) {
        let (node, address) = field(Some(line), "node")?.split_once(' ').ok_or_else(damaged)?;
        let node = NodeId(node.parse().map_err(|_| damaged())?);
        peers.insert(node, address.parse().map_err(|_| damaged())?);
    }
    if print(&peers).as_bytes() == bytes { Ok(peers) } else { Err(damaged()) }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn addresses_survive_a_restart_and_damage_is_detected() {
        let disk = Disk::in_memory();
        assert_eq!(load_peers(&disk), Ok(BTreeMap::new()));
        let addresses = ["127.0.0.1:7071", "[::1]:7071"].map(|address| address.parse().expect("an address"));
        let peers = (1..).map(NodeId).zip(addresses).collect();
        save_peers(&disk, &peers).expect("enough space");
        assert_eq!(load_peers(&disk), Ok(peers.clone()));
        let text = print(&peers);
        for offset in 0..text.len() {
            let mut bytes = text.clone().into_bytes();
            bytes[offset] ^= 1;
            assert!(parse(&bytes).is_err(), "bit flipped at {offset}");
        }
    }
}
