//! Random programs for a log, checked against a model of what the log must contain.
//!
//! The simulated disk keeps a copy of itself before each operation, and the test cuts the power at each of these
//! copies. After every power cut, the log must open and contain a prefix of the accepted appends. No append may be
//! there only in part. Every acknowledged append must be there, except for trimmed records.

use std::{collections::BTreeMap, sync::Arc};

use core_types::{Lsn, StreamId};
use runtime::sync::Mutex;
use runtime::{CrashPoint, Disk, DiskKeys, Entropy, SimDisk};

use super::{Seen, batch::RecordBatch, open, tiny};
use crate::{LogError, LogSettings, LogWorker, LogWriter, settings::InjectedBug};

/// One step of a program.
#[derive(Debug)]
enum Action {
    /// One append of records with these payload sizes.
    Append { stream: u64, sizes: Vec<usize> },
    /// One step of the log's worker.
    Step,
    /// Trims these streams, but keeps the last `keep` acknowledged records of the log.
    Trim { streams: Vec<u64>, keep: u64 },
    /// Closes the log cleanly and opens it again.
    Stop,
    /// Kills the process and opens the log again. The page cache keeps unsynced data.
    Kill,
    /// Cuts the power and opens the log again.
    PowerCut,
    /// Makes the nth sync (of a file or of the folder) in a step of the worker fail. Then the test kills the process
    /// and opens the log again.
    FailSync { folder: bool, nth: u64 },
}

fn draw_action(random: &Entropy) -> Action {
    // Two thirds of the appends are for stream 1.
    let stream = 1 + random.below(6).saturating_sub(3);
    match random.below(32) {
        0..14 => {
            let count = if random.below(4) == 0 { 1 + random.below(3) } else { 1 };
            let sizes = (0..count).map(|_| random.below(120) as usize).collect();
            Action::Append { stream, sizes }
        }
        14..24 => Action::Step,
        24..26 => Action::Trim { streams: vec![stream], keep: random.below(4) },
        26..28 => Action::Trim { streams: vec![1, 2, 3], keep: random.below(4) },
        28 => Action::Stop,
        29 => Action::Kill,
        30 => Action::PowerCut,
        _ => Action::FailSync { folder: random.below(4) == 0, nth: 1 + random.below(3) },
    }
}

/// Records of one accepted call of [`LogWriter::append_many`].
struct Call {
    records: Vec<Seen>,
}

/// Records that the log must contain, and records that it may contain.
#[derive(Default)]
struct Model {
    /// Accepted appends in order, except those that were lost at a restart.
    calls: Vec<Call>,
    /// LSN after the last record that the log contained at its last start. All records before it must survive, unless
    /// they are trimmed.
    durable_before: Lsn,
    /// Requested trim points.
    trims: BTreeMap<StreamId, Lsn>,
}

/// Counts how often programs reached interesting situations.
#[derive(Clone, Copy, Default, Debug)]
pub(super) struct Tally {
    /// Number of power cuts.
    pub(super) cuts: u64,
    /// Number of power cuts that lost a record which was accepted but not acknowledged.
    pub(super) lost_a_tail: u64,
    /// Number of segments created after the first one.
    pub(super) began_a_segment: u64,
    /// Number of removed segments.
    pub(super) dropped_a_segment: u64,
}

impl Tally {
    pub(super) fn add(&mut self, other: Tally) {
        self.cuts += other.cuts;
        self.lost_a_tail += other.lost_a_tail;
        self.began_a_segment += other.began_a_segment;
        self.dropped_a_segment += other.dropped_a_segment;
    }
}

/// Error: the log violates the model after a restart.
#[derive(Debug)]
pub(super) struct Violation(pub(super) String);

fn violated(message: String) -> Result<(), Violation> {
    Err(Violation(message))
}

impl Model {
    fn next(&self) -> Lsn {
        self.calls.last().map_or(self.durable_before, after)
    }

    /// Checks the records that the log returned, and `next`, the LSN of its next record.
    fn check(&self, seen: &[Seen], next: Lsn, acknowledged: Lsn) -> Result<(), Violation> {
        if next < acknowledged {
            return violated(format!(
                "records before {acknowledged} were acknowledged, but the log ends before {next}"
            ));
        }
        if next != self.durable_before && !self.calls.iter().any(|call| after(call) == next) {
            return violated(format!("the log ends before {next}, in the middle of an append"));
        }
        let held: BTreeMap<Lsn, &Seen> = seen.iter().map(|record| (record.0, record)).collect();
        if held.len() != seen.len() || !seen.is_sorted_by_key(|record| record.0) {
            return violated("records are not in order".to_owned());
        }
        let mut expected = 0;
        // For each stream, whether a record was found. The log must then contain all later records of this stream.
        let mut begun: BTreeMap<StreamId, bool> = BTreeMap::new();
        for record in self.calls.iter().flat_map(|call| &call.records).filter(|record| record.0 < next) {
            let (lsn, stream) = (record.0, record.1);
            let begun = begun.entry(stream).or_default();
            match held.get(&lsn) {
                Some(held) if *held != record => return violated(format!("record {lsn} has changed")),
                Some(_) => {
                    expected += 1;
                    *begun = true;
                }
                None if *begun => {
                    return violated(format!("record {lsn} of stream {stream} is missing between others"));
                }
                None if self.trims.get(&stream).is_some_and(|up_to| lsn <= *up_to) => {}
                None => return violated(format!("record {lsn} of stream {stream} is lost")),
            }
        }
        if expected != seen.len() {
            violated("the log contains records that were never accepted".to_owned())
        } else {
            Ok(())
        }
    }
}

fn after(call: &Call) -> Lsn {
    Lsn(call.records.last().expect("a call has records").0.0 + 1)
}

/// State of a running program.
struct Run {
    disk: Disk,
    sim: SimDisk,
    /// `None` if the disk is not encrypted.
    keys: Option<DiskKeys>,
    settings: LogSettings,
    running: Option<(LogWriter, LogWorker)>,
    model: Model,
    /// Acknowledgements: the number of disk operations at that time, and the LSN after the append.
    acks: Arc<Mutex<Vec<(u64, Lsn)>>>,
    seed: u64,
    tally: Tally,
}

/// Runs the program drawn from `seed`, and cuts the power at every crash point.
pub(super) fn run(seed: u64, injected_bug: Option<InjectedBug>) -> Result<Tally, Violation> {
    run_on_disk(seed, None, injected_bug)
}

/// Does the same as [`run`] on an encrypted disk, which gets another data key at each start.
pub(super) fn run_encrypted(seed: u64) -> Result<Tally, Violation> {
    run_on_disk(seed, Some(DiskKeys::for_tests(&Entropy::seeded(seed))), None)
}

fn run_on_disk(
    seed: u64,
    keys: Option<DiskKeys>,
    injected_bug: Option<InjectedBug>,
) -> Result<Tally, Violation> {
    let random = Entropy::seeded(seed);
    let (disk, sim) = Disk::simulated(seed);
    let settings = LogSettings { injected_bug, ..tiny() };
    let model = Model { durable_before: Lsn(1), ..Model::default() };
    let mut run = Run {
        disk: encrypted(disk, &keys),
        sim,
        keys,
        settings,
        running: None,
        model,
        acks: Arc::default(),
        seed,
        tally: Tally::default(),
    };
    run.restart()?;
    for _ in 0..4 + random.below(32) {
        let action = draw_action(&random);
        run.perform(action, &random)
            .map_err(|violation| Violation(format!("program {seed}: {}", violation.0)))?;
    }
    let newest = super::segments(&run.disk).last().and_then(|name| name[4..12].parse().ok()).unwrap_or(1);
    run.tally.began_a_segment = newest - 1;
    run.tally.dropped_a_segment = newest - super::segments(&run.disk).len() as u64;
    Ok(run.tally)
}

fn encrypted(disk: Disk, keys: &Option<DiskKeys>) -> Disk {
    match keys {
        Some(keys) => disk.encrypted(keys.clone()),
        None => disk,
    }
}

impl Run {
    fn perform(&mut self, action: Action, random: &Entropy) -> Result<(), Violation> {
        match action {
            Action::Append { stream, sizes } => self.append(StreamId(stream), &sizes, random),
            Action::Step => self.act(|run| run.step()),
            Action::Trim { streams, keep } => {
                let durable = self.acks.lock().iter().map(|ack| ack.1).max();
                let durable = durable.unwrap_or(self.model.durable_before).max(self.model.durable_before);
                let up_to = Lsn((durable.0 - 1).saturating_sub(keep));
                for stream in streams.into_iter().map(StreamId) {
                    let point = self.model.trims.entry(stream).or_insert(up_to);
                    *point = up_to.max(*point);
                    self.running.as_ref().unwrap().0.trim(stream, up_to);
                }
                self.act(|run| run.step())
            }
            Action::Stop => {
                self.act(|run| {
                    let (_, worker) = run.running.take().unwrap();
                    worker.close().map_err(|error| Violation(format!("close: {error}")))
                })?;
                self.restart()
            }
            Action::Kill => {
                self.running = None;
                self.sim.kill_process();
                self.restart()
            }
            Action::PowerCut => {
                self.running = None;
                self.sim.crash();
                self.restart()
            }
            Action::FailSync { folder, nth } => {
                let sync = if folder { "sync-folder" } else { "sync" };
                self.sim.inject(format!("fail nth({nth}) {sync}").parse().unwrap());
                self.act(|run| match run.running.as_mut().unwrap().1.step() {
                    Ok(_) | Err(LogError::Fatal(_)) => Ok(()),
                    Err(error) => violated(format!("a step after a failed sync: {error}")),
                })?;
                self.running = None;
                self.sim.kill_process();
                self.restart()
            }
        }
    }

    fn append(&mut self, stream: StreamId, sizes: &[usize], random: &Entropy) -> Result<(), Violation> {
        let payloads: Vec<Vec<u8>> = sizes
            .iter()
            .map(|&size| {
                let mut payload = vec![0; size];
                random.fill(&mut payload);
                payload
            })
            .collect();
        let records: Vec<(StreamId, &[u8])> = payloads.iter().map(|payload| (stream, &payload[..])).collect();
        let (acks, sim) = (self.acks.clone(), self.sim.clone());
        let next = self.model.next();
        let end = Lsn(next.0 + sizes.len() as u64);
        let done = move |outcome: Result<Lsn, core_types::Error>| {
            if outcome.is_ok() {
                acks.lock().push((sim.change_count(), end));
            }
        };
        match self.running.as_ref().unwrap().0.append_many(&records, Box::new(done)) {
            Ok(lsn) if lsn != next => violated(format!("accepted at {lsn}, not at {next}")),
            Ok(_) => {
                let records = (next.0..).zip(payloads).map(|(at, payload)| (Lsn(at), stream, payload));
                self.model.calls.push(Call { records: records.collect() });
                Ok(())
            }
            // The queue is small, so this happens often.
            Err(rejected) if rejected.error.kind == core_types::ErrorKind::Busy => self.act(|run| run.step()),
            Err(rejected) => violated(format!("an append was rejected: {}", rejected.error)),
        }
    }

    fn step(&mut self) -> Result<(), Violation> {
        let stepped = self.running.as_mut().unwrap().1.step();
        stepped.map(drop).map_err(|error| Violation(format!("step: {error}")))
    }

    /// Performs `action`, and then cuts the power at every crash point that was recorded during the action.
    fn act(&mut self, action: impl FnOnce(&mut Run) -> Result<(), Violation>) -> Result<(), Violation> {
        let begun = self.sim.change_count();
        self.sim.record_crash_points();
        let done = action(self);
        let crash_points = self.sim.take_crash_points();
        done?;
        let acks = self.acks.lock().clone();
        for (index, crash_point) in crash_points.iter().enumerate() {
            let ops = begun + index as u64;
            let acknowledged = acks.iter().filter(|ack| ack.0 <= ops).map(|ack| ack.1).max();
            let acknowledged = acknowledged.unwrap_or_default().max(self.model.durable_before);
            self.tally.cuts += 1;
            let next = self.cut(crash_point, acknowledged, self.seed ^ ops << 20)?;
            self.tally.lost_a_tail += u64::from(next < self.model.next());
        }
        Ok(())
    }

    /// Cuts the power at `crash_point`, opens the log and checks it. Returns the LSN of the next record.
    fn cut(&self, crash_point: &CrashPoint, acknowledged: Lsn, seed: u64) -> Result<Lsn, Violation> {
        let failed = |when: &str, error: LogError| Violation(format!("{when}: {error}"));
        let without_bug = LogSettings { injected_bug: None, ..self.settings.clone() };
        let (disk, sim) = crash_point.crash(seed);
        let disk = encrypted(disk, &self.keys);
        let (mut log, seen) =
            open(&disk, without_bug.clone()).map_err(|error| failed("open after a power cut", error))?;
        let next = log.next_lsn();
        self.model.check(&seen, next, acknowledged)?;
        // To save time, only some cases also check that the returned records are durable, or that the log accepts
        // appends.
        match seed >> 20 & 3 {
            0 => {
                sim.crash();
                let (log, again) = open(&disk, without_bug).map_err(|error| failed("open again", error))?;
                self.model.check(&again, log.next_lsn(), acknowledged)?;
                if again != seen {
                    violated("a second power cut lost records that recovery had returned".to_owned())?;
                }
            }
            1 => {
                let first = log
                    .append(&RecordBatch::single(StreamId(9), b"on"))
                    .map_err(|error| failed("append after recovery", error))?;
                drop(log);
                sim.crash();
                let (_, again) =
                    open(&disk, without_bug).map_err(|error| failed("open after another append", error))?;
                let last = again.last();
                if last != Some(&(first, StreamId(9), b"on".to_vec())) || again.len() != seen.len() + 1 {
                    violated("a record appended after recovery was lost".to_owned())?;
                }
            }
            _ => {}
        }
        Ok(next)
    }

    /// Opens the log after a restart. The records that the log returns count as durable from then on.
    fn restart(&mut self) -> Result<(), Violation> {
        self.act(|run| run.start())?;
        let next = self.running.as_ref().unwrap().1.log.next_lsn();
        self.model.calls.retain(|call| after(call) <= next);
        self.model.durable_before = next;
        self.acks.lock().clear();
        Ok(())
    }

    fn start(&mut self) -> Result<(), Violation> {
        if let Some(keys) = &self.keys {
            // Copies a segment, and adds a data key. The next append must then begin a new segment.
            let copied = keys.reencrypt_next(&self.disk, "log").and_then(|_| keys.rotate());
            copied.map_err(|error| Violation(format!("another data key: {error}")))?;
        }
        let opened = open(&self.disk, self.settings.clone());
        let (log, seen) = opened.map_err(|error| Violation(format!("start: {error}")))?;
        let acknowledged = self.acks.lock().iter().map(|ack| ack.1).max().unwrap_or_default();
        self.model.check(&seen, log.next_lsn(), acknowledged.max(self.model.durable_before))?;
        self.running = Some(LogWriter::manual(log));
        Ok(())
    }
}
