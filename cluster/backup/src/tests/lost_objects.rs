//! Tests a target that loses objects, or only seems to have lost them.

use std::collections::BTreeSet;

use core_types::{ErrorKind, NodeId};
use runtime::Disk;

use super::{TestNode, new_target, now, restore};
use crate::{ListedPoint, Trust, index::IndexWriter, list_points, tests::verify};

#[test]
fn no_piece_is_removed_while_a_listing_lacks_a_point_of_the_index() {
    let (mut node, (objects, target)) = (TestNode::start(&Disk::in_memory()), new_target());
    node.record(100);
    let first_ms = node.back_up(&target);
    node.record(200);
    node.back_up(&target);
    let points = now(list_points(&target)).unwrap();
    now(IndexWriter::new(node.node.identity().cluster, None).add(&target, &points)).unwrap();

    let part = &points[0].parts[&NodeId(1)];
    objects.rename(part, "hidden").unwrap();
    let cleaned = node.clean_up(&target);
    objects.rename("hidden", part).unwrap();

    assert_eq!(restore(&target, Some(first_ms)).unwrap().count(), 100);
    assert!(cleaned.unwrap_err().message.contains("is lost"));
}

#[test]
fn a_point_does_not_expire_because_a_listing_lacks_one_of_its_parts() {
    const HOUR_MS: u64 = 3_600_000;
    let point = |hour: u64, nodes: &[u64]| ListedPoint {
        node_count: 2,
        parts: nodes.iter().map(|node| (NodeId(*node), String::new())).collect(),
        ..ListedPoint::assumed(hour * HOUR_MS, true)
    };
    let (target, mut writer) = (new_target().1, IndexWriter::new(7, None));
    now(writer.add(&target, &[point(1, &[1, 2]), point(2, &[1]), point(3, &[1, 2])])).unwrap();

    let listed = [point(1, &[1]), point(2, &[1]), point(3, &[1, 2])];
    let mut expire = |keep_ms| now(writer.expire(&target, &listed, 3 * HOUR_MS, keep_ms)).unwrap();
    assert_eq!(expire(24 * HOUR_MS), [&listed[1]], "only this point was never whole");
    assert_eq!(expire(HOUR_MS), [&listed[0], &listed[1]]);
}

#[test]
fn points_become_whole_again_after_a_rule_has_removed_their_old_objects() {
    for loses_marker in [true, false] {
        let (mut node, (objects, target)) = (TestNode::start(&Disk::in_memory()), new_target());
        node.record(100);
        let first_ms = node.back_up(&target);
        let pieces = BTreeSet::from_iter(objects.list("node-1").unwrap());
        let lost =
            BTreeSet::from_iter(pieces.into_iter().filter(|name| loses_marker || !name.starts_with("LIST")));
        lost.iter().for_each(|name| objects.remove(&format!("node-1/{name}")).unwrap());

        // The next upload notices a lost marker. If only pieces are lost, the next cleanup notices them.
        match loses_marker {
            true => objects.remove("CLUSTER").unwrap(),
            false => assert_eq!(node.clean_up(&target).unwrap(), lost),
        }
        let point = node.capture();
        now(node.uploader.get_mut().upload(&target, point, &|| {})).unwrap();

        assert_eq!(node.clean_up(&target).unwrap(), BTreeSet::new());
        for at_ms in [Some(first_ms), None] {
            assert_eq!(restore(&target, at_ms).unwrap().count(), 100);
        }
    }
}

#[test]
fn a_piece_that_was_cut_short_is_uploaded_again() {
    for kind in ["tree.0", "LIST"] {
        let (mut node, (objects, target)) = (TestNode::start(&Disk::in_memory()), new_target());
        node.record(100);
        let first_ms = node.back_up(&target);
        let name = objects.list("node-1").unwrap().into_iter().find(|name| name.starts_with(kind)).unwrap();
        objects.replace_atomically(&format!("node-1/{name}"), b"").unwrap();

        // Without a list, the cleanup cannot go on.
        match node.clean_up(&target) {
            Ok(missing) => assert_eq!(missing, [name].into()),
            Err(fault) => assert!(kind == "LIST" && fault.message.contains(&name), "{fault}"),
        }
        let point = node.capture();
        now(node.uploader.get_mut().upload(&target, point, &|| {})).unwrap();
        assert_eq!(node.clean_up(&target).unwrap(), BTreeSet::new());
        assert_eq!(restore(&target, Some(first_ms)).unwrap().count(), 100);
    }
}

#[test]
fn only_the_cluster_of_the_parts_stores_a_lost_marker_again() {
    let (mut node, (objects, target)) = (TestNode::start(&Disk::in_memory()), new_target());
    let cluster = node.node.identity().cluster;
    assert_eq!(now(target.renew_claim(cluster)).unwrap_err().kind, ErrorKind::NotFound);

    node.back_up(&target);
    objects.remove("CLUSTER").unwrap();
    assert_eq!(now(target.claim(7)).unwrap_err().kind, ErrorKind::Invalid);
    now(target.claim(cluster)).unwrap();
    assert_eq!(now(verify(&target, None, &Trust::default())).unwrap().faults, []);
}
