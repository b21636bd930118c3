//! Fuzz targets for the decoders of the LSM store's file format. Tests run them too.
//!
//! If the input contains a checksum, the target corrects the checksum first, so that the decoder behind it is tested
//! too. This decoder must also cope with arbitrary bytes, because a bug in Holdfast could write wrong bytes with a
//! correct checksum.

use bytes::Bytes;
use core_types::{bloom_filter, checksum};
use runtime::fuzz_inputs::FuzzTarget;

use super::{
    GcHorizon, TreeId,
    block::{Block, BlockBuilder, BlockCursor},
    block_codec::{BlockEncoder, Compression, decode_block, fix_checksum},
    format::{BlockHandle, BlockTreeRoot, FOOTER, FilterHandle, Footer},
    last_write_wins::{LastWriteWins, decode_cell, encode_cell},
    manifest::Manifest,
    merge_operator::MergeOperator,
    range_tombstones::decode_versions,
};

/// Fuzz targets of this module.
pub const TARGETS: [FuzzTarget; 6] = [
    FuzzTarget { name: "lsm_block", samples: blocks, read: block },
    FuzzTarget { name: "lsm_stored_block", samples: stored_blocks, read: stored_block },
    FuzzTarget { name: "lsm_footer", samples: footers, read: footer },
    FuzzTarget { name: "lsm_manifest", samples: manifests, read: manifest },
    FuzzTarget { name: "lsm_parts", samples: parts, read: part },
    FuzzTarget { name: "lsm_cell", samples: cells, read: cell },
];

/// Encodes a block whose keys share prefixes and have two values each.
fn payload(interval: usize) -> Vec<u8> {
    let mut builder = BlockBuilder::new(interval);
    for n in 0..20 {
        let key = format!("key-{:03}", n / 2);
        builder.push(key.as_bytes(), 100 - n % 2, &vec![b'v'; n as usize * 3]);
    }
    builder.finish(<[u8]>::to_vec)
}

fn blocks() -> Vec<Vec<u8>> {
    vec![payload(1), payload(16), BlockBuilder::new(16).finish(<[u8]>::to_vec)]
}

/// Decodes the payload of a block. Searches must terminate, and so must iterations in both directions.
fn block(bytes: &[u8]) -> bool {
    let Ok(block) = Block::parse(Bytes::copy_from_slice(bytes)) else { return false };
    for (key, sequence) in [(&b""[..], u64::MAX), (b"key-004", 99), (b"\xff", 0)] {
        let _ = block.find(key, sequence);
        let _ = block.collect(key, sequence, &mut Default::default());
        let mut cursor = BlockCursor::new(block.clone());
        let _ = cursor.seek(key, sequence);
    }
    let mut cursor = BlockCursor::new(block.clone());
    let mut forward = 0;
    let mut at = cursor.first();
    while at.is_ok() && cursor.key().is_some() {
        assert!(cursor.value().is_some());
        forward += 1;
        at = cursor.next();
    }
    // An entry takes at least four bytes.
    assert!(forward <= bytes.len() / 4);
    let is_good = at.is_ok();
    let mut cursor = BlockCursor::new(block);
    let mut backward = 0;
    let mut at = cursor.last();
    while at.is_ok() && cursor.key().is_some() {
        backward += 1;
        assert!(backward <= bytes.len() / 4, "moving backward does not end");
        at = cursor.prev();
    }
    is_good && at.is_ok() && forward == backward
}

fn stored_blocks() -> Vec<Vec<u8>> {
    let kinds = [Compression::None, Compression::Lz4, Compression::Zstd { level: 3 }];
    let stored = |compression| {
        let mut out = Vec::new();
        BlockEncoder::new(compression).encode(&payload(16), (7, 100), &mut out);
        out
    };
    kinds.into_iter().map(stored).collect()
}

/// Decodes a stored block after correcting its checksum.
fn stored_block(bytes: &[u8]) -> bool {
    let mut bytes = bytes.to_vec();
    fix_checksum(&mut bytes, (7, 100));
    decode_block(&bytes.into(), 7, 100).is_ok_and(|payload| block(&payload))
}

fn sample_footer() -> Footer {
    let root = |offset, height| BlockTreeRoot { handle: BlockHandle { offset, len: 20 }, height };
    let filter = |offset| FilterHandle { offset, pages: 2, page_len: 300 };
    Footer {
        file_id: 3,
        tree: TreeId(9),
        data: root(1, 3),
        range_tombstones: root(2, 1),
        key_filter: filter(1000),
        prefix_filter: filter(2000),
        entries: 8,
        min_timestamp: -5,
    }
}

fn footers() -> Vec<Vec<u8>> {
    vec![sample_footer().encode().to_vec()]
}

/// Decodes a footer after correcting its checksum. An accepted footer must survive encoding.
fn footer(bytes: &[u8]) -> bool {
    let Some(mut bytes) = bytes.first_chunk::<FOOTER>().copied() else { return false };
    let check = checksum(&[&bytes[..FOOTER - 8]]);
    bytes[FOOTER - 8..].copy_from_slice(&check.to_le_bytes());
    let Ok(footer) = Footer::decode(&bytes) else { return false };
    assert_eq!(Footer::decode(&footer.encode()), Ok(footer));
    let _ = (footer.key_filter.page(u32::MAX), footer.prefix_filter.page(1));
    true
}

fn manifests() -> Vec<Vec<u8>> {
    vec![Manifest::new().encode(), Manifest::example().encode()]
}

/// Decodes a manifest after correcting its checksum. An accepted manifest must survive encoding.
fn manifest(bytes: &[u8]) -> bool {
    let Some(body) = bytes.len().checked_sub(8) else { return false };
    let check = checksum(&[&bytes[..body]]).to_le_bytes();
    let Ok(manifest) = Manifest::decode(&[&bytes[..body], &check].concat()) else { return false };
    assert!(matches!(Manifest::decode(&manifest.encode()), Ok(again) if again == manifest));
    true
}

fn parts() -> Vec<Vec<u8>> {
    let version = |sequence, timestamp| [&[sequence, timestamp][..], &[0; 11]].concat();
    let versions = [version(5, 9), version(6, 10)].concat();
    let page = bloom_filter::pages(&[1, 1 << 40, u64::MAX]).remove(0);
    vec![versions, page, BlockHandle { offset: 7, len: 20 }.encode().to_vec()]
}

/// Decodes the input as each of three things that blocks contain: versions of range tombstones, a page of a filter, and
/// a block handle.
fn part(bytes: &[u8]) -> bool {
    let versions = decode_versions(bytes);
    if let Ok(versions) = &versions {
        assert!(versions.len() <= bytes.len() / 13, "a version takes at least thirteen bytes");
    }
    let page = bloom_filter::may_hold(bytes, bloom_filter::hash(bytes));
    let handle = BlockHandle::decode(bytes);
    if let Ok(decoded) = handle {
        assert_eq!(decoded.encode(), bytes);
    }
    versions.is_ok() || page.is_ok() || handle.is_ok()
}

fn cells() -> Vec<Vec<u8>> {
    let live = core_types::Cell::live(5, "value".into());
    let brief = core_types::Cell { ttl_seconds: 9, expires_at_seconds: 1000, ..live.clone() };
    [live, brief].iter().map(|cell| encode_cell(cell).to_vec()).collect()
}

/// Decodes a cell with every function of its merge operator. All these functions must accept the same bytes.
fn cell(bytes: &[u8]) -> bool {
    let rule = LastWriteWins { prefix_bytes: 3 };
    let is_cell = rule.min_timestamp(bytes).is_ok();
    assert_eq!(
        decode_cell(bytes).is_ok(),
        is_cell,
        "`decode_cell` accepts the same bytes as `min_timestamp`"
    );
    let others = [
        rule.merge(bytes, bytes).is_ok(),
        rule.apply_deletion(bytes, 0).is_ok(),
        rule.purge(bytes, GcHorizon::by_timestamp(0, 0)).is_ok(),
        rule.lifetime(bytes).is_ok(),
    ];
    assert_eq!(others, [is_cell; 4]);
    is_cell
}
