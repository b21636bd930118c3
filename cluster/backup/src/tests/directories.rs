//! Tests the behavior that is specific to a directory target: failed reads, large folders, and permissions.

#![allow(clippy::disallowed_methods, reason = "tests may use the system directly")]

use std::{fs, os::unix::fs::PermissionsExt};

use core_types::ErrorKind;
use runtime::{Disk, Entropy};

use super::{TestNode, new_target, now};
use crate::{Target, Trust, tests::verify};

#[test]
fn a_failed_read_is_no_damage() {
    let ((objects, sim), mut node) = (Disk::simulated(1), TestNode::start(&Disk::in_memory()));
    let target = Target::of_disk(objects);
    node.back_up(&target);
    for objects in ["points/*", "node-1/*"] {
        sim.inject(format!(r#"fail read on "{objects}""#).parse().unwrap());
        let error = now(verify(&target, None, &Trust::default())).unwrap_err();
        assert!(matches!(error.kind, ErrorKind::Unavailable { .. }), "{error:?}");
    }
}

#[test]
fn the_pieces_of_chunks_are_spread_over_folders_and_older_ones_stay_usable() {
    let (objects, target) = new_target();
    let names = Vec::from_iter((0..512).map(|number| format!("chunks.a_0_1_{number:016x}")));
    let path_of = |name: &String| format!("node-1/{name}");
    let (old, new) = names.split_first().unwrap();
    objects.make_folder("node-1").unwrap();
    objects.replace_atomically(&path_of(old), old.as_bytes()).unwrap();
    new.iter().for_each(|name| now(target.put(&path_of(name), name.clone().into())).unwrap());
    now(target.put(&format!("node-10/{old}"), "of another node".into())).unwrap();

    let counts = || objects.folders().unwrap().into_iter().map(|folder| objects.list(&folder).unwrap().len());
    assert_eq!(counts().max(), Some(2));
    assert_eq!(now(target.list("node-1")).unwrap(), names);
    for name in &names {
        assert_eq!(now(target.get(&path_of(name), 99)).unwrap(), name.as_bytes());
        now(target.delete(&path_of(name))).unwrap();
    }
    assert_eq!(counts().sum::<usize>(), 1);
}

#[test]
fn files_are_shared_as_the_parent_of_the_directory_is_but_data_never_with_strangers() {
    let runtime = runtime::task::runtime(1).unwrap();
    // Each row has the mode of the parent, and the expected modes of a part, of a piece, and of their two folders.
    for (of_parent, of_part, of_piece, of_points, of_pieces) in [
        (0o755, 0o600, 0o600, 0o700, 0o700),
        (0o775, 0o600, 0o600, 0o700, 0o700),
        (0o1777, 0o600, 0o600, 0o700, 0o700),
        (0o777, 0o644, 0o600, 0o777, 0o700),
        (0o2770, 0o640, 0o640, 0o2770, 0o2770),
        (0o2777, 0o644, 0o640, 0o2777, 0o2770),
    ] {
        let parent = std::env::temp_dir().join(format!("holdfast-sharing-{:x}", Entropy::real().u64()));
        fs::create_dir(&parent).unwrap();
        fs::set_permissions(&parent, fs::Permissions::from_mode(of_parent)).unwrap();
        let root = parent.join("backups/prod");
        runtime.block_on(async {
            let target = Target::create(root.to_str().unwrap()).await.unwrap();
            target.claim(7).await.unwrap();
            for name in ["points/part", "node-1/piece"] {
                target.put(name, "x".into()).await.unwrap();
            }
        });

        let mode = |name: &str| fs::metadata(root.join(name)).unwrap().permissions().mode() & 0o7777;
        let files = ["CLUSTER", "points/part", "node-1/piece"].map(mode);
        let folders = [mode("") & of_points, mode("points") & of_points, mode("node-1") & of_pieces];
        fs::remove_dir_all(&parent).unwrap();
        assert_eq!(files, [of_part, of_part, of_piece], "{of_parent:o}");
        assert_eq!(folders, [of_points, of_points, of_pieces], "{of_parent:o}");
    }
}
