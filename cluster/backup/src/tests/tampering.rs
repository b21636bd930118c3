//! Tests that readers notice forged and lost objects, and tell lost points from expired and unfinished ones.

use core_types::{ErrorKind, NodeId};
use node::FIRST_NODE;
use runtime::{Disk, Entropy, MasterKey};

use super::{TestNode, new_target, now, open};
use crate::{
    RestorePoint, Target, Trust, cleanup,
    index::{INDEX, IndexWriter},
    list_points,
    listing::path_of,
    part::Part,
    signature::seal,
    tests::verify,
};

/// A target with made-up points of two nodes.
struct TwoNodes {
    objects: Disk,
    target: Target,
    template: Part,
    trust: Trust,
    index_writer: IndexWriter,
}

impl TwoNodes {
    fn new() -> TwoNodes {
        let (disk, (objects, target)) = (open(&Disk::in_memory(), true).0, new_target());
        TestNode::start(&disk).back_up(&target);
        let path = format!("points/{}", objects.list("points").unwrap()[0]);
        let mut template = now(Part::read(&target, &path)).unwrap();
        objects.remove(&path).unwrap();
        template.point.nodes.insert(NodeId(2), None);
        let trust = Trust { master_keys: Vec::from_iter(disk.master_key()), ..Trust::default() };
        let index_writer = IndexWriter::new(template.cluster, disk.master_key());
        TwoNodes { objects, target, template, trust, index_writer }
    }

    /// Returns a part of a point whose time is a multiple of 10. Node 2 has no files.
    fn part(&self, time_ms: u64, node: u64) -> Part {
        let mut part = Part { node: NodeId(node), previous_ms: Some(time_ms - 10), ..self.template.clone() };
        part.point.time_ms = time_ms;
        part.files.retain(|_| node == 1);
        part
    }

    fn put(&self, part: &Part, key: Option<&MasterKey>) {
        now(self.target.put(&path_of(part), seal(&path_of(part), part, key))).unwrap();
    }

    fn upload(&mut self, time_ms: u64, nodes: &[u64]) {
        nodes.iter().for_each(|node| self.put(&self.part(time_ms, *node), self.trust.master_keys.first()));
        now(self.index_writer.add(&self.target, &now(list_points(&self.target)).unwrap())).unwrap();
    }

    fn lose(&self, time_ms: u64, nodes: &[u64]) {
        nodes.iter().for_each(|node| self.objects.remove(&path_of(&self.part(time_ms, *node))).unwrap());
    }

    fn losses(&self, at_ms: Option<u64>) -> Vec<String> {
        now(verify(&self.target, at_ms, &self.trust)).unwrap().losses
    }
}

#[test]
fn lost_points_are_reported_until_they_expire_and_unfinished_ones_never() {
    let mut backup = TwoNodes::new();
    [10, 20, 30].into_iter().for_each(|time_ms| backup.upload(time_ms, &[1, 2]));
    backup.upload(40, &[1]);
    assert_eq!(backup.losses(None), [""; 0]);
    backup.lose(20, &[2]);
    backup.lose(30, &[1, 2]);
    // Another node, with another key, becomes the leader.
    let other = MasterKey::random(&Entropy::seeded(2));
    backup.index_writer = IndexWriter::new(backup.template.cluster, Some(other.clone()));
    backup.trust.master_keys.push(other);
    backup.upload(50, &[1, 2]);
    assert_eq!([19, 20, 45, 50].map(|at_ms| backup.losses(Some(at_ms)).len()), [0, 1, 2, 0]);
    for (keep_ms, lost) in [(45, 2), (35, 2), (25, 1), (15, 0)] {
        let listed = now(list_points(&backup.target)).unwrap();
        let expired = now(backup.index_writer.expire(&backup.target, &listed, 50, keep_ms)).unwrap();
        now(cleanup::remove_points(&backup.target, &expired)).unwrap();
        assert_eq!(backup.losses(None).len(), lost, "{keep_ms}");
    }
}

#[test]
fn an_old_forged_or_missing_index_hides_no_loss() {
    let mut backup = TwoNodes::new();
    backup.upload(10, &[1, 2]);
    let old = backup.objects.read(INDEX, 1 << 20).unwrap();
    [20, 30].into_iter().for_each(|time_ms| backup.upload(time_ms, &[1, 2]));
    backup.objects.replace_atomically(INDEX, &old).unwrap();
    assert_eq!(backup.losses(None), [""; 0]);
    backup.lose(20, &[1, 2]);
    let check = |expected: &str| {
        for losses in [None, Some(25)].map(|at_ms| backup.losses(at_ms)) {
            assert!(losses.concat().contains(expected), "{losses:?}");
        }
    };
    check("INDEX is an old copy");
    backup.objects.remove(INDEX).unwrap();
    check("INDEX is missing");
    let listed = now(list_points(&backup.target)).unwrap();
    now(IndexWriter::new(backup.template.cluster, None).add(&backup.target, &listed)).unwrap();
    check("INDEX is not signed");
    backup.upload(40, &[1, 2]);
    assert!(backup.losses(None).concat().contains("00.020Z is lost"));
}

#[test]
fn each_restored_node_needs_its_signature_and_each_piece_its_whole_hash() {
    let mut backup = TwoNodes::new();
    backup.upload(10, &[1, 2]);
    let find = |only_node| {
        now(RestorePoint::find(&backup.target, None, &Trust { only_node, ..backup.trust.clone() }))
    };
    let other = MasterKey::random(&Entropy::seeded(2));
    for (key, kind) in [(None, ErrorKind::Corrupt), (Some(&other), ErrorKind::Conflict)] {
        backup.put(&backup.part(10, 2), key);
        assert_eq!([None, Some(NodeId(2))].map(|only| find(only).err().unwrap().kind), [kind; 2]);
        assert!(now(find(Some(FIRST_NODE)).unwrap().download(NodeId(2), &Disk::in_memory())).is_err());
    }
    let download = || now(find(Some(FIRST_NODE)).unwrap().download(FIRST_NODE, &Disk::in_memory()));
    assert_eq!(download(), Ok(()));
    let mut part = backup.part(10, 1);
    part.files[0].hashes[0].replace_range(48.., &"0".repeat(16));
    backup.put(&part, backup.trust.master_keys.first());
    assert_eq!(download().unwrap_err().kind, ErrorKind::Corrupt);
}
