//! Divides the file descriptors of the process between its clients and the node itself.
//!
//! The node needs descriptors for its write-ahead log, its SSTs and other nodes. A node that cannot open a file of the
//! log must stop, so clients never get the last descriptors.

use protocol_common::ConnectionQuota;

use crate::settings::ComponentSettings;

/// Number of descriptors that clients do not get. The node needs up to 512 for SSTs and 1,024 for other nodes. Of a low
/// limit, it gets one half.
const OWN_MAX: usize = 2_048;
/// Maximum number of connections to the HTTP API. They count towards the node's own descriptors, so that operators can
/// connect when clients use all of theirs.
const HTTP_MAX: usize = 256;
/// Number of descriptors for each other node: three connections in each direction.
const PER_PEER: usize = 6;

/// Limits the files and connections of all components, so that the process never needs more than `limit` descriptors.
pub(crate) fn divide(limit: u64, components: &mut ComponentSettings) {
    let limit = usize::try_from(limit).unwrap_or(usize::MAX).min(1 << 30);
    let own = OWN_MAX.min(limit / 2);
    // An upload or download of an object needs a file in addition to its connection.
    let chunk_files = (limit - own) / 8;
    components.node.objects.iter_mut().for_each(|objects| objects.max_open_files = chunk_files);
    components.max_temporary_files = (limit - own) / 8;
    let memory = components.client_quota.memory().clone();
    let quota = |max| ConnectionQuota::new(max).with_memory(memory.clone());
    components.client_quota = quota(limit - own - chunk_files - components.max_temporary_files);
    components.http.quota = quota(HTTP_MAX.min(own / 8));
    let tree = &mut components.node.tree;
    tree.max_open_files = tree.max_open_files.min(own / 4).max(1);
    let peers = &mut components.transport.max_inbound_connections;
    *peers = (*peers).min(own as u32 / 2).max(1);
    components.node.max_peers = Some(own / 2 / PER_PEER);
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::settings::Settings;

    #[test]
    fn the_shares_never_exceed_the_limit() {
        for (limit, open_files, peers) in [(1 << 20, 512, 1_024), (4_096, 512, 1_024), (1_024, 128, 256)] {
            let settings = Settings::read(None, &[]).and_then(|settings| settings.components());
            let Ok(mut components) = settings else { panic!("the defaults are valid") };
            divide(limit, &mut components);
            assert_eq!(components.node.tree.max_open_files, open_files, "{limit}");
            assert_eq!(components.transport.max_inbound_connections, peers, "{limit}");
        }
    }
}
