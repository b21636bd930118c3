//! Tests the scheduler and the uploads beside a node with threads, whose disk is in memory.

use std::{sync::Arc, time::Duration};

use api::BackupSchedule;
use core_types::{Error, ErrorKind};
use node::{CapturedPoint, Node, PointReceiver, UploadStatus};
use runtime::{BACKUP_FOLDER, Clock, Disk, Entropy, Env};

use super::{machines, propose, tiny_files};
use crate::{
    ListedPoint, scheduler,
    session::{LastPoint, Session},
    uploads::until_disk_is_full,
};

/// Time limit for a test, on a busy machine.
const LIMIT: Duration = Duration::from_secs(120);

fn start(disk: &Disk) -> Node {
    let env = Env { clock: Clock::real(), entropy: Entropy::real(), disk: disk.clone() };
    Node::start(&env, tiny_files(), machines(), [].into()).unwrap()
}

fn run<T>(test: impl Future<Output = T>) -> T {
    runtime::task::runtime(1).unwrap().block_on(runtime::time::timeout(LIMIT, test)).unwrap()
}

/// Passes the points of any schedule to one session.
struct OnlySession(Arc<Session>);

impl PointReceiver for OnlySession {
    fn status(&self, _: u64) -> UploadStatus {
        self.0.status()
    }

    fn receive(&self, _: u64, point: CapturedPoint) {
        self.0.receive(point);
    }
}

#[test]
fn a_lost_point_is_repeated_at_once() {
    let node = start(&Disk::in_memory());
    let schedule = BackupSchedule {
        url: "/b".to_owned(),
        every_s: 60,
        keep_s: 600,
        allows_plaintext: true,
        has_standby: false,
        started_us: 1,
    };
    // This clock stands still, so the interval never passes.
    let session = Arc::new(Session::new(schedule, Clock::simulated(1 << 50), Arc::default()));
    node.restore_points().set_receiver(Arc::new(OnlySession(session.clone())));
    let uploads = async {
        session.set_ready();
        let lost_ms = session.next_point().await.description.time_ms;
        session.on_upload_failed(&Error::busy("the bucket is down"));
        session.set_ready();
        let time_ms = session.next_point().await.description.time_ms;
        assert_ne!(time_ms, lost_ms);
        assert_ne!(session.last_point(), LastPoint::Uploaded);
        // Attempts that fail get different times, although the clock is behind.
        let now_ms = session.clock.wall_millis();
        let times_ms = [(); 2].map(|()| session.begin_attempt([now_ms + 500].into_iter()));
        assert_eq!(times_ms, [now_ms + 500, now_ms + 501]);
        session.on_listed(&[ListedPoint { time_ms, ..ListedPoint::default() }]);
        // The node is not ready again, so no further point can replace this one.
        session.last_point()
    };
    let last_point = run(async {
        runtime::select! {
            last_point = uploads => last_point,
            () = scheduler::run(&node, &session) => unreachable!("the scheduler never ends"),
        }
    });
    assert_eq!(last_point, LastPoint::Uploaded);
}

#[test]
fn a_full_disk_drops_the_waiting_point_before_writes_are_rejected() {
    let (disk, sim) = Disk::simulated(1);
    let node = start(&disk);
    let mut numbers = 0_u64..;
    let mut write = || propose(node.store(), &numbers.next().unwrap().to_le_bytes());
    let links = || disk.list(BACKUP_FOLDER).unwrap();
    run(async {
        let has_sst = |point: &CapturedPoint| point.files.iter().any(|file| file.name().ends_with(".tree"));
        let point = loop {
            write().await.unwrap();
            // An attempt fails if a flush ends meanwhile.
            if let Some(point) = node.restore_points().capture_alone().await.ok().filter(has_sst) {
                break point;
            }
        };
        let hanging_upload = async move {
            let _point = point;
            std::future::pending().await
        };
        let mut upload = Box::pin(until_disk_is_full(&node, hanging_upload));
        assert_eq!(runtime::time::timeout(Duration::ZERO, &mut upload).await, None);
        assert_ne!(links(), [""; 0]);

        // A sixth of the disk stays free.
        disk.create("other", 5 << 20).unwrap();
        sim.set_capacity(sim.used_bytes() / 5 * 6);
        while node.has_room_for_restore_points() {
            write().await.unwrap();
        }
        assert_eq!(upload.await.unwrap_err().kind, ErrorKind::Busy);
        write().await.unwrap();
        // Another thread removes the links of the attempts that have failed.
        while !links().is_empty() {
            runtime::time::sleep(Duration::from_millis(10)).await;
        }
    });
}
