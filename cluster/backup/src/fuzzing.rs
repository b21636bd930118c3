//! Defines the fuzz target for the parts of restore points, which anybody with access to a target can change.

use core_types::NodeId;
use node::PointDescription;
use runtime::fuzz_inputs::FuzzTarget;

use crate::{
    listing,
    part::{Part, StandbyPart},
    piece::{PIECE_BYTES, PartFile, Piece},
    signature::{seal, with_checksum},
};

pub const TARGETS: [FuzzTarget; 1] = [FuzzTarget { name: "backup_part", samples: lines, read: part }];

/// Returns the sample input: the JSON of a valid part, without its checksum.
fn lines() -> Vec<Vec<u8>> {
    let point = PointDescription {
        time_ms: 1_797_922_800_123,
        nodes: [(NodeId(1), Some(([10, 0, 0, 1], 7071).into())), (NodeId(2), None)].into(),
        absent_nodes: vec![NodeId(3)],
        gaps: vec!["keyspace shop".to_owned()],
    };
    let file = |name: &str, len, pieces, tail| PartFile {
        name: name.to_owned(),
        len,
        pieces,
        hashes: vec!["00".to_owned()],
        tail,
        stamp: Some(len),
    };
    let files = vec![
        file("IDENTITY", 90, vec![(90, u64::MAX)], Vec::new()),
        file("log/00000001.seg", 2 * PIECE_BYTES, vec![(PIECE_BYTES, 5), (16, 6)], vec![1, 2]),
    ];
    let part = Part {
        lists: Vec::new(),
        disk_format: node::DISK_FORMAT,
        cluster: u128::MAX,
        node: NodeId(2),
        point,
        previous_ms: Some(1),
        files,
        standby: Some(StandbyPart { fence: Some(1), localities: [(NodeId(1), Default::default())].into() }),
    };
    serde_json::to_vec(&part).into_iter().collect()
}

/// Decodes a part with this first line and a valid checksum. Its pieces must be inside their files, and encoding and
/// decoding the part again must not change it.
fn part(line: &[u8]) -> bool {
    let decode = |bytes: &[u8]| Part::decode("part", bytes).map(|(part, _)| part);
    let Ok(part) = decode(&with_checksum(line)) else { return false };
    assert_eq!(decode(&seal("part", &part, None)).as_ref(), Ok(&part));
    for file in &part.files {
        for piece in file.pieces() {
            assert!(piece.len <= PIECE_BYTES && piece.offset + piece.len <= file.len);
            assert!(Piece::is_name(&piece.name) && !piece.name.contains('/'));
        }
    }
    assert_eq!(listing::path_of(&part).matches('/').count(), 1);
    true
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn parts_are_decoded_or_rejected() {
        TARGETS[0].run(3, 10_000);
    }
}
