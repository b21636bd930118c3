//! Tests the file system on one replica in memory, with a simulated clock.
#![allow(clippy::unwrap_used)]

use std::{collections::BTreeMap, time::Duration};

use api::{
    CallId, FileCaller, FileChange, FileFault, FileLease, FilePath, FileStatus, NewFile, ObjectDeletion,
    ObjectError, ObjectWrite, RenameMode,
};
use bytes::Bytes;
use runtime::Entropy;

use super::{calls, leases, purge, reads, writes};
use crate::{
    index::{
        Freshness,
        access::Need,
        buckets, contents, listing,
        tests::{DAY_US, Fixture},
        versions,
    },
    records::Layout,
};

fn caller() -> FileCaller {
    FileCaller { access: api::ObjectCaller::node(), owner: "ann".to_owned() }
}

fn path(key: &str) -> FilePath {
    FilePath::parse(&format!("/bucket/{key}")).unwrap()
}

fn create(key: &str) -> FileChange {
    FileChange::Create(new_file(key))
}

fn new_file(key: &str) -> NewFile {
    let (holder, block_bytes) = ("writer".to_owned(), 1 << 20);
    NewFile {
        path: path(key),
        holder,
        block_bytes,
        overwrites: true,
        makes_parents: true,
        ..NewFile::default()
    }
}

fn fault_of(error: ObjectError) -> FileFault {
    let ObjectError::File(fault, _) = error else { panic!("{error:?}") };
    fault
}

impl Fixture {
    async fn call(&self, call: CallId, change: FileChange) -> Result<Option<FileStatus>, FileFault> {
        self.index
            .run(Freshness::Current, move |it| super::change(it, &caller(), call, &change))
            .await
            .map_err(fault_of)
    }

    async fn apply(&self, change: FileChange) -> Result<Option<FileStatus>, FileFault> {
        self.call(CallId { client: self.run(|it| Ok(it.new_id())).await.to_be_bytes(), number: 0 }, change)
            .await
    }

    async fn open(&self, change: FileChange) -> FileLease {
        FileLease {
            holder: "writer".to_owned(),
            id: self.apply(change).await.unwrap().unwrap().lease.unwrap(),
        }
    }

    async fn flush(&self, lease: &FileLease, bytes: &[u8]) -> Result<(), FileFault> {
        let (lease, bytes) = (lease.clone(), Bytes::copy_from_slice(bytes));
        let flush = self.index.run(Freshness::Current, move |it| {
            let state = writes::append_state(it, &caller(), &lease)?;
            writes::append(
                it,
                &caller(),
                (&lease, &state),
                (Layout::Inline(bytes.clone()), bytes.len() as u64),
                String::new(),
            )
        });
        flush.await.map(drop).map_err(fault_of)
    }

    async fn status(&self, key: &str) -> Option<FileStatus> {
        let path = path(key);
        self.run(move |it| reads::status(it, &caller(), &path)).await
    }

    async fn read(&self, key: &str) -> Vec<u8> {
        let FileStatus { content, size, .. } = self.status(key).await.unwrap();
        self.run(move |it| {
            let mut read = Vec::new();
            while (read.len() as u64) < size {
                let (range, Layout::Inline(bytes)) =
                    contents::locate(it, content.unwrap(), read.len() as u64)?
                else {
                    panic!()
                };
                assert_eq!(range.start, read.len() as u64);
                read.extend(&bytes[..(range.end.min(size) - range.start) as usize]);
            }
            Ok(read)
        })
        .await
    }

    /// Does the work of the leader, until none is left.
    async fn clean_up(&self) {
        while self.run(|it| Ok(purge::step(it)? || contents::release_due(it, u64::MAX, &Vec::new())?)).await {
        }
        for key in self.run(|it| leases::search(it, &[])).await {
            self.run(move |it| leases::expire(it, &key)).await;
        }
    }
}

#[test]
#[ignore = "cargo xtask test --long models"]
fn random_changes_keep_the_bytes_of_all_files_and_leave_no_records() {
    runtime::simulation::run(async {
        for seed in 0..4 {
            let (fixture, entropy, mut model) =
                (Fixture::new().await, Entropy::seeded(seed), BTreeMap::<String, Vec<u8>>::new());
            for _ in 0..250 {
                let [key, other] = [(); 2].map(|()| format!("d/{}", entropy.below(4)));
                let (own, others) =
                    (model.get(&key).cloned(), model.get(&other).filter(|_| other != key).cloned());
                match (entropy.below(8), own, others) {
                    (0, Some(mut bytes), _) => {
                        bytes.truncate(entropy.below(bytes.len() as u64 + 1) as usize);
                        fixture.apply(FileChange::Truncate(path(&key), bytes.len() as u64)).await.unwrap();
                        model.insert(key, bytes);
                    }
                    (1, Some(bytes), Some(added)) if !added.is_empty() => {
                        fixture.apply(FileChange::Concat(path(&key), vec![path(&other)])).await.unwrap();
                        model.remove(&other);
                        model.insert(key, [bytes, added].concat());
                    }
                    // A copy of S3 shares the content.
                    (2, _, Some(bytes)) if bytes.len() < 100_000 => {
                        let (from, write) = (
                            path(&other).object(),
                            ObjectWrite { name: path(&key).object(), ..ObjectWrite::default() },
                        );
                        let copy = fixture.run(move |it| {
                            let found =
                                versions::find(it, Need::of(api::ObjectAction::GetObject, &from), None)?;
                            contents::share(it, &found.content).and_then(|id| {
                                versions::put(it, &write, (id, found.version.size), api::EventKind::Copy)
                            })
                        });
                        copy.await;
                        model.insert(key, bytes);
                    }
                    (3, _, Some(bytes)) => {
                        fixture
                            .apply(FileChange::Rename(path(&other), path(&key), RenameMode::Overwrite))
                            .await
                            .unwrap();
                        model.remove(&other);
                        model.insert(key, bytes);
                    }
                    (4, ..) => fixture.clean_up().await,
                    (_, own, _) => {
                        let change = if own.is_some() {
                            FileChange::Append(path(&key), "writer".to_owned())
                        } else {
                            create(&key)
                        };
                        let (lease, bytes) = (fixture.open(change).await, model.entry(key).or_default());
                        for _ in 0..entropy.below(4) {
                            let mut added = vec![0; 1 << entropy.below(15)];
                            entropy.fill(&mut added);
                            fixture.flush(&lease, &added).await.unwrap();
                            bytes.extend(added);
                        }
                        fixture.apply(FileChange::Close(lease, bytes.len() as u64)).await.unwrap();
                    }
                }
                for (key, bytes) in &model {
                    assert!(fixture.read(key).await == *bytes, "seed {seed}: {key}");
                }
            }
            fixture.open(create("d/e/open")).await;
            fixture.apply(FileChange::Delete { path: path(""), is_recursive: true }).await.unwrap();
            fixture.clean_up().await;
            for prefix in ["b", "c", "D", "e", "O", "P", "r", "x"] {
                assert_eq!(
                    fixture.run(move |it| Ok(it.scan(prefix.as_bytes(), &[])?.count())).await,
                    0,
                    "seed {seed}: {prefix}"
                );
            }
        }
    });
}

#[test]
fn pages_of_any_size_have_the_visible_names_in_their_order() {
    runtime::simulation::run(async {
        let fixture = Fixture::new().await;
        fixture.open(create("a")).await;
        for key in ["a/x", "a b/x", "a b c", "a-b", "a.txt", "a0", "b", "b.c/x", "b.c.d", "z/"] {
            fixture.put(key).await;
        }
        for limit in 1..5 {
            let (mut names, mut after) = (Vec::new(), String::new());
            loop {
                let from = after.clone();
                let page = fixture
                    .run(move |it| reads::list(it, &caller(), &path(""), (&from, limit), &[]))
                    .await
                    .break_value()
                    .flatten()
                    .unwrap();
                for (name, status) in page.entries {
                    names.push(format!("{name}{}", if status.content.is_none() { "/" } else { "" }));
                    after = name;
                }
                if !page.is_truncated {
                    break;
                }
            }
            assert_eq!(
                names,
                ["a/", "a b/", "a b c", "a-b", "a.txt", "a0", "b", "b.c/", "b.c.d", "z/"],
                "{limit}"
            );
        }
    });
}

#[test]
fn a_lease_follows_renames_and_ends_without_renewals() {
    runtime::simulation::run(async {
        let fixture = Fixture::new().await;
        let lease = fixture.open(create("a/b/file")).await;
        fixture.apply(FileChange::Rename(path("a/b/file"), path("a/log"), RenameMode::Keep)).await.unwrap();
        fixture.apply(FileChange::Rename(path("a"), path("c"), RenameMode::Keep)).await.unwrap();
        let take = || fixture.apply(FileChange::Append(path("c/log"), "writer".to_owned()));
        fixture.clock.advance(Duration::from_secs(50));
        fixture.apply(FileChange::Renew("writer".to_owned())).await.unwrap();
        fixture.clock.advance(Duration::from_secs(50));
        assert_eq!(take().await, Err(FileFault::BeingWritten));
        fixture.flush(&lease, b"kept").await.unwrap();
        fixture.clock.advance(Duration::from_secs(11));
        assert!(take().await.is_ok());
        assert_eq!(fixture.flush(&lease, b"late").await, Err(FileFault::LeaseLost));
        for (seconds, is_open) in [(1_199, true), (2, false)] {
            fixture.clock.advance(Duration::from_secs(seconds));
            fixture.clean_up().await;
            assert_eq!(fixture.status("c/log").await.unwrap().lease.is_some(), is_open);
        }
        assert_eq!(fixture.read("c/log").await, b"kept");
        assert!(fixture.run(|it| leases::search(it, &[])).await.is_empty());
    });
}

#[test]
fn a_clock_that_is_ahead_for_a_while_neither_closes_a_file_nor_keeps_it_open() {
    runtime::simulation::run(async {
        let fixture = Fixture::of_single_node().await;
        let (earlier, right_us) = (fixture.open(create("earlier")).await, fixture.clock.wall_micros());
        fixture.clock.set_wall_time(right_us + 40 * DAY_US);
        fixture.clean_up().await;
        fixture.flush(&earlier, b"kept").await.unwrap();
        fixture.open(create("later")).await;
        fixture.open(create("abandoned")).await;
        fixture.apply(FileChange::Renew("writer".to_owned())).await.unwrap();
        fixture.put("object").await;
        fixture.clock.set_wall_time(right_us);
        assert!(fixture.apply(FileChange::Append(path("later"), "other".to_owned())).await.is_ok());
        fixture.put("object").await;
        assert!(
            fixture.status("object").await.unwrap().modified_us <= right_us + runtime::CLOCK_TOLERANCE_US
        );
        for (seconds, is_open) in [(0, true), (1_201, false)] {
            fixture.clock.advance(Duration::from_secs(seconds));
            fixture.clean_up().await;
            assert_eq!(fixture.status("abandoned").await.unwrap().lease.is_some(), is_open);
        }
    });
}

#[test]
fn a_repeated_call_has_no_second_effect_for_ten_minutes() {
    runtime::simulation::run(async {
        let (fixture, call) = (Fixture::new().await, CallId::default());
        let delete = || fixture.call(call, FileChange::Delete { path: path("file"), is_recursive: false });
        fixture.put("file").await;
        delete().await.unwrap();
        fixture.put("file").await;
        fixture.clock.advance(Duration::from_secs(600));
        assert!(!fixture.run(calls::drop_old).await);
        delete().await.unwrap();
        assert!(fixture.status("file").await.is_some());
        fixture.clock.advance(Duration::from_secs(600));
        assert!(fixture.run(calls::drop_old).await && !fixture.run(calls::drop_old).await);
    });
}

#[test]
fn a_directory_outlives_its_files_only_if_the_file_system_has_used_it() {
    runtime::simulation::run(async {
        let fixture = Fixture::new().await;
        for key in ["implied/file", "used/file"] {
            fixture.put(key).await;
        }
        let before = fixture.status("used").await;
        fixture.apply(FileChange::Delete { path: path("used/file"), is_recursive: false }).await.unwrap();
        let deletion = ObjectDeletion { key: "implied/file".to_owned(), ..ObjectDeletion::default() };
        fixture
            .run(move |it| {
                buckets::find(it, "bucket").and_then(|bucket| versions::delete(it, &bucket, &deletion))
            })
            .await
            .unwrap();
        assert_eq!((fixture.status("implied").await, fixture.status("used").await), (None, before));
        assert_eq!(fixture.run(|it| Ok(it.scan(b"D", &[])?.count())).await, 2);
    });
}

#[test]
fn a_staged_file_replaces_the_old_one_only_when_it_is_published() {
    runtime::simulation::run(async {
        let fixture = Fixture::new().await;
        fixture.put("file").await;
        let mut leases = Vec::new();
        for bytes in [b"closed", b"silent", b"stored"] {
            let lease = fixture.open(FileChange::Stage(new_file("file"))).await;
            fixture.flush(&lease, bytes).await.unwrap();
            leases.push(lease);
        }
        fixture.apply(FileChange::Close(leases[0].clone(), 0)).await.unwrap();
        let exclusive = NewFile { overwrites: false, ..new_file("file") };
        for change in
            [FileChange::Stage(exclusive.clone()), FileChange::Publish(leases[2].clone(), exclusive)]
        {
            assert_eq!(fixture.apply(change).await, Err(FileFault::Exists));
        }
        fixture.clean_up().await;
        assert_eq!(fixture.read("file").await, b"x");
        fixture.apply(FileChange::Publish(leases[2].clone(), new_file("file"))).await.unwrap();
        fixture.clock.advance(Duration::from_secs(1_201));
        for _ in 0..2 {
            fixture.clean_up().await;
        }
        assert_eq!(fixture.read("file").await, b"stored");
        let counts = fixture.run(|it| Ok([b"s", b"O", b"c"].map(|kind| it.scan(kind, &[]).unwrap().count())));
        assert_eq!(counts.await, [0, 0, 1]);
    });
}

/// Returns a key below `directory` whose path has `bytes` bytes.
fn long_key(directory: &str, bytes: usize) -> String {
    let rest = bytes - format!("/bucket/{directory}/").len();
    format!("{directory}/{}", String::from_iter((0..rest).map(|at| if at % 250 == 1 { '/' } else { 'x' })))
}

#[test]
fn a_rename_fails_exactly_if_it_makes_a_path_too_long() {
    runtime::simulation::run(async {
        let fixture = Fixture::new().await;
        let rename = |from: &str, to: &str| {
            fixture.apply(FileChange::Rename(path(from), path(to), RenameMode::IntoDirectory))
        };
        let delete = |key: &str| fixture.apply(FileChange::Delete { path: path(key), is_recursive: true });
        // Only short keys are written. Each rename adds 900 bytes.
        fixture.put("0/file").await;
        for step in 1..=9 {
            let below = long_key(&step.to_string(), 907);
            fixture.put(&format!("{below}/")).await;
            let moved = rename(&(step - 1).to_string(), &below).await;
            assert_eq!(moved, if step < 9 { Ok(None) } else { Err(FileFault::InvalidPath) }, "{step}");
        }
        fixture.open(create(&long_key("a/deep", FilePath::MAX_BYTES - 1))).await;
        assert_eq!(rename("a", "abc").await, Err(FileFault::InvalidPath));
        rename("a", "ab").await.unwrap();
        assert_eq!(rename("ab/deep", "ab/deeps").await, Err(FileFault::InvalidPath));
        delete("ab/deep").await.unwrap();
        rename("ab", "abc").await.unwrap();
        delete("").await.unwrap();
        fixture.clean_up().await;
        assert!(!fixture.run(|it| it.has_any(b"L", &[])).await);
    });
}

#[test]
fn a_rename_reads_none_of_its_keys_and_a_page_of_long_keys_ends_early() {
    runtime::simulation::run(async {
        let fixture = Fixture::new().await;
        let below = long_key("long", 6_000);
        for key in (0..300).map(|number| format!("many/{number}")).chain([format!("{below}/")]) {
            fixture.put(&key).await;
        }
        let rename = FileChange::Rename(path("many"), path(&below), RenameMode::IntoDirectory);
        let work = fixture.run(move |it| super::apply(it, &caller(), &rename).map(|_| it.work())).await;
        assert!(work < 200, "{work} records");
        let query = api::ListQuery { bucket: "bucket".to_owned(), limit: 1_000, ..Default::default() };
        let page = fixture.run(move |it| listing::objects(it, &query, listing::Shown::Objects)).await;
        assert_eq!((page.items.len(), page.is_truncated), (175, true));
    });
}
