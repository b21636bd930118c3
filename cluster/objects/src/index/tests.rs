//! Tests the transactions of the index on one replica in memory, with a simulated clock.
#![allow(clippy::unwrap_used)]

use std::collections::{BTreeMap, BTreeSet};

use api::{
    BucketChange, BucketLock, ExpiryRule, ListQuery, ListedItem, ObjectContent, ObjectDeletion, ObjectName,
    ObjectWrite, ReadTier, ResourceName, RetentionMode, RetentionPeriod, VersionId,
};
use bytes::Bytes;
use core_types::{GroupId, NodeId};
use kv::{KvError, KvStore};
use replicated_state::GroupClient;
use runtime::{Clock, Entropy, TimeSource};

use super::{
    Freshness, Index, buckets, contents, copies,
    expiry::{self, Position},
    listing::{self, Shown},
    metadata,
    transaction::{IndexResult, IndexTransaction},
    uploads, versions,
};
use crate::records;

const BUCKET: &str = "bucket";
pub(super) const DAY_US: u64 = 86_400_000_000;

/// An index with one bucket.
pub(super) struct Fixture {
    pub(super) index: Index,
    pub(super) clock: Clock,
}

impl Fixture {
    pub(super) async fn new() -> Fixture {
        Fixture::with_clock(Clock::simulated(100 * DAY_US + 1)).await
    }

    /// Creates the index of a single node, which deletes by a clock that has jumped only after an hour.
    pub(super) async fn of_single_node() -> Fixture {
        let clock = Clock::simulated(100 * DAY_US).for_node();
        clock.set_source(TimeSource::System);
        Fixture::with_clock(clock).await
    }

    async fn with_clock(clock: Clock) -> Fixture {
        let entropy = Entropy::seeded(1);
        let kv = KvStore::new(clock.clone(), entropy.clone(), kv::Settings::default());
        let store = kv::testing::store_of(kv.state_machine());
        let client = kv.client(GroupClient::new(&store, GroupId(5), || ResourceName::Cluster));
        let fixture = Fixture { index: Index::new(client, clock.clone(), entropy), clock };
        fixture.run(|it| buckets::create(it, BUCKET, &[])).await;
        fixture
    }

    pub(super) async fn run<T: Send + 'static>(
        &self,
        body: impl Fn(&mut IndexTransaction) -> IndexResult<T> + Send + Sync + 'static,
    ) -> T {
        self.index.run(Freshness::Current, body).await.unwrap()
    }

    async fn change(&self, change: BucketChange) {
        self.run(move |it| buckets::change(it, BUCKET, std::slice::from_ref(&change))).await;
    }

    pub(super) async fn put(&self, key: &str) -> VersionId {
        let name = ObjectName { bucket: BUCKET.to_owned(), key: key.to_owned() };
        let write = ObjectWrite { name, ..ObjectWrite::default() };
        let put = move |it: &mut IndexTransaction| {
            let content = contents::share(it, &ObjectContent::Inline(Bytes::from_static(b"x")))?;
            versions::put(it, &write, (content, 1), api::EventKind::Put)
        };
        self.run(put).await.id
    }

    async fn delete(&self, key: &str, version: Option<VersionId>) {
        let deletion = ObjectDeletion { key: key.to_owned(), version, ..ObjectDeletion::default() };
        let delete = move |it: &mut IndexTransaction| {
            buckets::find(it, BUCKET).and_then(|bucket| versions::delete(it, &bucket, &deletion))
        };
        self.run(delete).await.unwrap();
    }

    /// Returns the names in all pages. A delete marker has an exclamation mark after its name.
    async fn list(&self, prefix: &str, delimiter: &str, limit: usize, mut shown: Shown) -> Vec<String> {
        let [bucket, prefix, delimiter, after] = [BUCKET, prefix, delimiter, ""].map(str::to_owned);
        let (mut query, mut names) =
            (ListQuery { bucket, prefix, delimiter, after, limit, ..ListQuery::default() }, Vec::new());
        loop {
            let asked = query.clone();
            let page = self.run(move |it| listing::objects(it, &asked, shown)).await;
            for item in &page.items {
                let version = match item {
                    ListedItem::Key(_, object) => Some(&object.version),
                    ListedItem::Prefix(_) => None,
                };
                query.after = item.name().to_owned();
                if let Shown::Versions { after } = &mut shown {
                    *after = version.map(|version| version.id);
                }
                let mark = if version.is_some_and(|version| version.is_delete_marker) { "!" } else { "" };
                names.push(format!("{}{mark}", item.name()));
            }
            if !page.is_truncated {
                return names;
            }
        }
    }

    async fn versions(&self) -> Vec<String> {
        self.list("", "", 2, Shown::Versions { after: None }).await
    }

    /// Applies all rules, at the beginning of a day.
    async fn expire_on(&self, day: u64) {
        self.clock.set_wall_time(day * DAY_US);
        let mut next = Some((0, Position::Objects(String::new())));
        while let Some(step) = next {
            next = self.run(move |it| expiry::step(it, BUCKET, &step)).await;
        }
    }

    /// Deletes the bucket, and checks that no record of its objects is left.
    async fn check_nothing_is_left(&self) {
        assert!(self.run(|it| buckets::delete(it, BUCKET)).await);
        while self.run(|it| contents::release_due(it, u64::MAX, &Vec::new())).await {}
        for kind in b"begloupcxrk" {
            assert_eq!(self.run(|it| Ok(it.scan(&[*kind], &[])?.count())).await, 0, "{}", *kind as char);
        }
    }
}

/// Returns a short key, from characters that sort before and after the slash.
fn random_key(entropy: &Entropy, max_length: u64) -> String {
    let character = |_| ['-', '/', '/', 'a', 'é'][entropy.below(5) as usize];
    (0..=entropy.below(max_length)).map(character).collect()
}

#[test]
#[ignore = "cargo xtask test --more"]
fn lists_agree_with_a_sorted_set() {
    for seed in 0..12 {
        runtime::simulation::run(async {
            let (fixture, entropy) = (Fixture::new().await, Entropy::seeded(seed));
            let is_versioned = seed % 2 == 1;
            if is_versioned {
                fixture.change(BucketChange::Versioning(true)).await;
            }
            let mut exists = BTreeMap::new();
            for _ in 0..150 {
                let (key, is_put) = (random_key(&entropy, 5), entropy.below(3) > 0);
                if is_put {
                    fixture.put(&key).await;
                } else {
                    fixture.delete(&key, None).await;
                }
                exists.insert(key, is_put);
            }
            exists.retain(|_, exists| *exists);
            for round in 0..40 {
                let prefix = if round < 4 { String::new() } else { random_key(&entropy, 3) };
                let delimiter = ["", "/", "a", "/-"][round % 4];
                let shorten = |key: &String| {
                    let at = key.strip_prefix(&prefix)?.find(delimiter).filter(|_| !delimiter.is_empty());
                    Some(key[..at.map_or(key.len(), |at| prefix.len() + at + delimiter.len())].to_owned())
                };
                let wanted = Vec::from_iter(exists.keys().filter_map(shorten).collect::<BTreeSet<_>>());
                let listed =
                    fixture.list(&prefix, delimiter, 1 + entropy.below(9) as usize, Shown::Objects).await;
                assert_eq!(listed, wanted, "seed {seed}, prefix {prefix:?}, delimiter {delimiter:?}");
            }
            if !is_versioned {
                for key in exists.keys() {
                    fixture.delete(key, None).await;
                }
                fixture.check_nothing_is_left().await;
            }
        });
    }
}

#[test]
fn a_key_has_one_null_version_while_versioning_is_suspended() {
    runtime::simulation::run(async {
        let fixture = Fixture::new().await;
        fixture.put("a").await;
        fixture.change(BucketChange::Versioning(true)).await;
        let kept = fixture.put("a").await;
        assert_eq!(fixture.versions().await, ["a", "a"]);
        fixture.change(BucketChange::Versioning(false)).await;
        assert_eq!(fixture.put("a").await, VersionId::NULL);
        assert_eq!(fixture.versions().await, ["a", "a"]);
        fixture.delete("a", None).await;
        assert_eq!(fixture.versions().await, ["a!", "a"]);
        for version in [kept, VersionId::NULL] {
            fixture.delete("a", Some(version)).await;
        }
        fixture.check_nothing_is_left().await;
    });
}

#[test]
fn a_write_replaces_the_newest_version_after_gcs_has_switched_versioning_off() {
    runtime::simulation::run(async {
        let fixture = Fixture::new().await;
        fixture.change(BucketChange::Versioning(true)).await;
        let [older, _, live] = [fixture.put("a").await, fixture.put("a").await, fixture.put("b").await];
        fixture.change(BucketChange::Versioning(false)).await;
        fixture.change(BucketChange::KeepOlderVersions).await;
        fixture.put("a").await;
        assert_eq!(fixture.versions().await, ["a", "a", "b"]);

        let deletion = ObjectDeletion {
            key: "b".to_owned(),
            version: Some(live),
            hides_older: true,
            ..ObjectDeletion::default()
        };
        let delete = move |it: &mut IndexTransaction| {
            buckets::find(it, BUCKET).and_then(|bucket| versions::delete(it, &bucket, &deletion))
        };
        fixture.run(delete).await.unwrap();
        assert_eq!(fixture.versions().await, ["a", "a", "b!"]);
        for (key, version) in [("a", older), ("a", VersionId::NULL), ("b", VersionId::NULL)] {
            fixture.delete(key, Some(version)).await;
        }
        fixture.check_nothing_is_left().await;
    });
}

#[test]
fn objects_and_uploads_expire_at_the_midnight_after_their_days() {
    runtime::simulation::run(async {
        let fixture = Fixture::new().await;
        for key in (0..120).map(|number| format!("logs/{number}")).chain(["logs".into(), "z".into()]) {
            fixture.put(&key).await;
        }
        let begin = |it: &mut IndexTransaction| {
            buckets::find(it, BUCKET)
                .and_then(|bucket| uploads::create(it, &bucket, "logs/a", Default::default(), None))
        };
        fixture.run(begin).await;
        let rule = ExpiryRule {
            prefix: "logs/".into(),
            days: Some(2),
            upload_days: Some(2),
            ..ExpiryRule::default()
        };
        fixture.change(BucketChange::Expiry(vec![rule])).await;
        fixture.expire_on(102).await;
        assert_eq!(fixture.versions().await.len(), 122);
        fixture.expire_on(103).await;
        assert_eq!(fixture.versions().await, ["logs", "z"]);
        for key in ["logs", "z"] {
            fixture.delete(key, None).await;
        }
        fixture.check_nothing_is_left().await;
    });
}

#[test]
fn older_versions_expire_after_their_replacement_and_then_their_delete_marker() {
    runtime::simulation::run(async {
        let fixture = Fixture::new().await;
        fixture.change(BucketChange::Versioning(true)).await;
        for key in ["deleted", "kept", "kept", "kept"] {
            fixture.put(key).await;
        }
        fixture.clock.set_wall_time(110 * DAY_US);
        fixture.delete("deleted", None).await;
        let rule = ExpiryRule { noncurrent_days: Some(1), removes_markers: true, ..ExpiryRule::default() };
        fixture.change(BucketChange::Expiry(vec![ExpiryRule { kept_versions: 1, ..rule.clone() }])).await;
        fixture.expire_on(111).await;
        assert_eq!(fixture.versions().await, ["deleted!", "deleted", "kept", "kept"]);
        // Google's condition `numNewerVersions` keeps the last version of a deleted object.
        let newer =
            ExpiryRule { kept_versions: 1, counts_current: true, noncurrent_days: Some(0), ..rule.clone() };
        fixture.change(BucketChange::Expiry(vec![newer])).await;
        fixture.expire_on(111).await;
        assert_eq!(fixture.versions().await, ["deleted!", "deleted", "kept"]);
        fixture.change(BucketChange::Expiry(vec![rule])).await;
        fixture.expire_on(111).await;
        assert_eq!(fixture.versions().await, ["deleted!", "deleted", "kept"]);
        for day in [112, 113] {
            fixture.expire_on(day).await;
        }
        assert_eq!(fixture.versions().await, ["kept"]);
    });
}

#[test]
fn expiry_waits_for_the_end_of_a_retention() {
    runtime::simulation::run(async {
        let fixture = Fixture::new().await;
        let default_retention = Some((RetentionMode::Compliance, RetentionPeriod::Days(10)));
        fixture.change(BucketChange::Versioning(true)).await;
        fixture.change(BucketChange::Lock(BucketLock { default_retention })).await;
        let rule = ExpiryRule { days: Some(1), noncurrent_days: Some(1), ..ExpiryRule::default() };
        fixture.change(BucketChange::Expiry(vec![rule])).await;
        fixture.put("a").await;
        for (day, versions) in [(102, &["a!", "a"][..]), (110, &["a!", "a"]), (111, &["a!"]), (112, &[])] {
            fixture.expire_on(day).await;
            assert_eq!(fixture.versions().await, versions, "day {day}");
        }
        fixture.check_nothing_is_left().await;
    });
}

#[test]
fn a_node_that_does_not_know_the_time_makes_only_changes_that_need_none() {
    runtime::simulation::run(async {
        let fixture = Fixture::of_single_node().await;
        fixture.put("key").await;
        fixture.clock.set_source(TimeSource::Unconfirmed);
        assert_eq!(fixture.versions().await, ["key"]);
        let created = fixture.index.run(Freshness::Current, |it| buckets::create(it, "other", &[])).await;
        assert!(format!("{created:?}").contains("does not know the time"), "{created:?}");
        let node = core_types::NodeId(1);
        fixture
            .index
            .run_task(Freshness::Current, move |it| super::copies::open_writer(it, 7, node))
            .await
            .unwrap();
    });
}

#[test]
fn the_migration_keeps_all_answers_and_stops_the_transactions_that_began_before() {
    runtime::simulation::run(async {
        let fixture = Fixture::new().await;
        fixture.put("a/b").await;
        fixture
            .change(BucketChange::Document(api::BucketDocument::Cors, Some(Bytes::from_static(b"rules"))))
            .await;
        let answers = async || {
            let read = |it: &mut IndexTransaction| {
                Ok((
                    buckets::list(it)?.len(),
                    buckets::document(it, BUCKET, api::BucketDocument::Cors)?,
                    it.get_or_put(records::SIGNING_KEY, it.new_id())?,
                ))
            };
            (fixture.run(read).await, fixture.list("", "", 10, Shown::Objects).await)
        };
        let before = answers().await;

        // This transaction writes a new key in the old place, and reads no metadata.
        let mut late =
            IndexTransaction::new(fixture.index.kv.begin_local(), ReadTier::Disk, fixture.index.inputs());
        late.find_metadata().unwrap();
        copies::open_writer(&mut late, 7, NodeId(1)).unwrap();
        assert_eq!(
            [fixture.run(metadata::migrate).await, fixture.run(metadata::migrate).await],
            [true, false]
        );
        assert_eq!(late.kv.commit().await, Err(KvError::Conflict));

        assert_eq!(answers().await, before);
        let stored = fixture.index.kv.begin_local();
        let kinds =
            stored.scan(metadata::END, &[0x80], ReadTier::Disk).unwrap().map(|found| found.unwrap().0[0]);
        assert_eq!(BTreeSet::from_iter(kinds), BTreeSet::from(*b"Dce"));
    });
}
