//! Tests that all checks of files use the index of objects, and so notice chunks that are missing or cut short.

use std::{sync::Arc, time::Duration};

use api::{
    Action, CATALOG_GROUP, OBJECTS, OBJECTS_GROUP, ObjectCaller, ObjectClient, ObjectDeletion, ObjectName,
    ObjectWrite, Resource,
};
use core_types::{ErrorKind, Lsn};
use runtime::{Clock, Disk, Entropy, Env, SimDisk, task::spawn, time::sleep};

use super::{LOSSES, cut_short, delete, power_cut::permit};
use crate::{CHUNK_FOLDER, FileCheck, Finding, Node, ObjectSettings, Settings, verify};

const BUCKET: &str = "bucket";
const STEP: Duration = Duration::from_millis(20);

/// A single node with objects, in a simulation.
struct Fixture {
    node: Arc<Node>,
    client: Arc<dyn ObjectClient>,
    disk: Disk,
    sim: SimDisk,
}

impl Fixture {
    /// Starts a node, and writes the objects `a` and `b`, each with one chunk.
    async fn start() -> Fixture {
        let (disk, sim) = Disk::simulated(1);
        let clock = Clock::of_simulation(1_700_000_000_000_000);
        let env = Env { clock, entropy: Entropy::seeded(1), disk: disk.clone() };
        let objects = ObjectSettings { release_delay: Duration::ZERO, ..ObjectSettings::default() };
        let mut settings = Settings { objects: Some(objects), ..Settings::default() };
        (settings.log.segment_bytes, settings.log.max_record_bytes) = (256 << 10, 64 << 10);
        let (node, mut driver) =
            Node::start_manual(&env, settings, Vec::new(), [].into(), Default::default()).unwrap();
        let node = Arc::new(node);

        spawn(async move {
            loop {
                driver.check_clock();
                driver.sync().and_then(|_| driver.run_maintenance()).unwrap();
                sleep(STEP).await;
            }
        });
        let running = node.clone();
        spawn(async move { running.run_objects(false).await });
        let groups = [(CATALOG_GROUP, "catalog"), (OBJECTS_GROUP, OBJECTS)].into();
        node.reconcile(&groups).await.unwrap();

        let client = node.store().objects.as_ref().unwrap().client(ObjectCaller::node());
        client.create_bucket(BUCKET, Vec::new()).await.unwrap();
        let fixture = Fixture { node, client, disk, sim };
        for key in ["a", "b"] {
            fixture.put(key, 100_000).await.unwrap();
        }
        fixture
    }

    async fn put(&self, key: &str, bytes: usize) -> api::ObjectResult<()> {
        let name = ObjectName { bucket: BUCKET.to_owned(), key: key.to_owned() };
        let mut writer = self.client.write(&name, bytes as u64).await?;
        writer.write(&vec![7; bytes]).await?;
        writer.put_object(ObjectWrite { name, ..ObjectWrite::default() }).await.map(drop)
    }

    /// Deletes the objects, and waits until their chunks are gone.
    async fn delete_all(&self) {
        let deletions =
            ["a", "b"].map(|key| ObjectDeletion { key: key.to_owned(), ..ObjectDeletion::default() });
        assert!(self.client.delete(BUCKET, deletions.into()).await.unwrap().iter().all(Result::is_ok));
        sleep(Duration::from_secs(10)).await;
        assert_eq!(self.disk.list(CHUNK_FOLDER).unwrap(), [""; 0]);
    }

    fn first_chunk(&self) -> String {
        format!("{CHUNK_FOLDER}/{}", self.disk.list(CHUNK_FOLDER).unwrap()[0])
    }

    async fn check_files(&self, id: u64) -> FileCheck {
        loop {
            let operator = permit(self.node.store(), Action::Alter, Resource::Cluster);
            let check = self.node.check_files(operator, id).await.unwrap().nodes.remove(0);
            if !check.is_running {
                return check;
            }
            sleep(STEP).await;
        }
    }

    /// Returns the files in which `verify` finds faults. Asserts that `verify` could check everything, and has changed
    /// nothing.
    fn verify(&self) -> Vec<String> {
        let changes = self.sim.change_count();
        let mut files = Vec::new();
        let mut note = |finding| match finding {
            Finding::Fault { file, .. } => files.push(file),
            other => panic!("{other}"),
        };
        let faults = verify(&self.disk, &mut note).unwrap().faults;
        assert_eq!((faults, self.sim.change_count()), (files.len() as u64, changes));
        files
    }
}

#[test]
fn the_scrubber_names_a_lost_chunk_until_its_object_is_deleted() {
    for lose in LOSSES {
        runtime::simulation::run(async move {
            let fixture = Fixture::start().await;
            assert_eq!(fixture.check_files(1).await.damaged, []);
            let chunk = fixture.first_chunk();
            lose(&fixture.disk, &chunk);

            let check = fixture.check_files(2).await;
            assert_eq!((check.found_files, &check.damaged[0].file), (1, &chunk));
            fixture.delete_all().await;
            assert_eq!(fixture.check_files(3).await.damaged, []);
        });
    }
}

#[test]
fn verify_finds_a_missing_chunk_whether_the_wal_or_an_sst_names_it() {
    for is_flushed in [false, true] {
        runtime::simulation::run(async move {
            let fixture = Fixture::start().await;
            if is_flushed {
                fixture.node.shared().tables.store.lsm().request_flush(Lsn(u64::MAX));
                sleep(Duration::from_secs(1)).await;
            }
            assert_eq!(fixture.verify(), [""; 0]);
            let chunk = fixture.first_chunk();
            delete(&fixture.disk, &chunk);
            assert_eq!(fixture.verify(), [chunk]);

            // Only the WAL knows of this deletion.
            fixture.delete_all().await;
            assert_eq!(fixture.verify(), [""; 0]);
        });
    }
}

#[test]
fn a_restore_point_is_not_whole_while_a_named_chunk_is_missing() {
    runtime::simulation::run(async {
        let fixture = Fixture::start().await;
        let coordinator = fixture.node.restore_points();
        drop(coordinator.capture_alone().await.unwrap());
        delete(&fixture.disk, &fixture.first_chunk());

        let error = coordinator.capture_alone().await.unwrap_err();
        assert!(error.kind == ErrorKind::Corrupt && error.message.contains("(objects)"), "{error}");
        fixture.delete_all().await;
        drop(coordinator.capture_alone().await.unwrap());
    });
}

#[test]
fn a_chunk_that_is_cut_short_is_not_uploaded_as_part_of_a_whole_point() {
    runtime::simulation::run(async {
        let fixture = Fixture::start().await;
        let coordinator = fixture.node.restore_points();
        let chunk = fixture.first_chunk();
        cut_short(&fixture.disk, &chunk);

        let point = coordinator.capture_alone().await.unwrap();
        let unreadable = point.files.iter().filter(|file| file.lengths().is_err());
        assert_eq!(Vec::from_iter(unreadable.map(|file| file.name())), [chunk]);
        drop(point);
        assert!(coordinator.capture_alone().await.unwrap_err().message.contains("(objects)"));
    });
}

#[test]
fn objects_are_deleted_from_a_full_disk() {
    runtime::simulation::run(async {
        let fixture = Fixture::start().await;
        fixture.disk.create("foreign", 10 << 20).unwrap();
        fixture.sim.set_capacity(fixture.sim.used_bytes());
        fixture.node.node_core.log.measure_room();
        sleep(2 * STEP).await;

        assert!(fixture.put("small", 1).await.is_err());
        fixture.delete_all().await;
        fixture.client.delete_bucket(BUCKET).await.unwrap();
        assert!(fixture.node.is_disk_full());
    });
}
