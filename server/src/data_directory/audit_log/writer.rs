//! Writes the files of the audit log, and limits their size.
//!
//! The log begins a new file when the current one is full, and removes the oldest file.

use std::{mem, net::IpAddr, sync::Arc, time::Duration};

use runtime::{Clock, Disk, DiskError, File, sync::Mutex};
use serde::Serialize;

use super::{AuditEvent, Outcome, repetitions::Repetitions};

const FOLDER: &str = "audit";
/// Maximum number of files.
pub(super) const FILES: u64 = 8;

/// Writes events to the files of the audit log.
pub(super) struct AuditWriter {
    disk: Disk,
    clock: Clock,
    /// Size at which the next file begins, in bytes.
    file_bytes: u64,
    /// The current file. `None` before the first event and after an error.
    current: Option<CurrentFile>,
    /// Counts the events that get no lines of their own. The threads that cause the events share it.
    pub(super) repetitions: Arc<Mutex<Repetitions>>,
    /// Number of events that are missing in the log.
    lost: u64,
    has_failed: bool,
}

struct CurrentFile {
    file: File,
    length: u64,
}

#[derive(Serialize)]
struct Line<'a> {
    time: String,
    who: Option<&'a str>,
    address: Option<IpAddr>,
    protocol: Option<&'a str>,
    what: &'a str,
    outcome: &'a str,
    /// Number of events, if the line stands for several.
    #[serde(skip_serializing_if = "Option::is_none")]
    times: Option<u64>,
}

impl AuditWriter {
    pub(super) fn new(disk: Disk, clock: Clock, max_bytes: u64) -> AuditWriter {
        AuditWriter {
            disk,
            clock,
            file_bytes: max_bytes / FILES,
            current: None,
            repetitions: Arc::default(),
            lost: 0,
            has_failed: false,
        }
    }

    /// Records that events were lost before they reached the writer.
    pub(super) fn add_lost(&mut self, events: u64) {
        self.lost += events;
    }

    /// Returns the time until [`AuditWriter::summarize`] must be called, if it must.
    pub(super) fn time_until_summary(&self) -> Option<Duration> {
        self.repetitions.lock().summary_at.map(|deadline| self.clock.time_until(deadline))
    }

    /// Writes an event that [`Repetitions::admit`] has admitted. `time_us` is its time in microseconds since 1970.
    pub(super) fn record(&mut self, time_us: u64, event: AuditEvent) {
        self.write(time_us, &event, None);
        // The thread's wait for the summary never ends while events keep arriving.
        if self.time_until_summary() == Some(Duration::ZERO) {
            self.summarize();
        }
    }

    /// Writes how often events were repeated, and starts to count again.
    pub(super) fn summarize(&mut self) {
        let (time_us, counted) = (self.clock.wall_micros(), self.repetitions.lock().take_summary());
        for (event, times) in counted {
            self.write(time_us, &event, Some(times));
        }
        if self.lost > 0 {
            let lost = mem::take(&mut self.lost);
            self.write(time_us, &AuditEvent::summary(Outcome::Lost), Some(lost));
        }
    }

    fn write(&mut self, time_us: u64, event: &AuditEvent, times: Option<u64>) {
        let mut text = String::new();
        if self.lost > 0 {
            text += &line(time_us, &AuditEvent::summary(Outcome::Lost), Some(self.lost));
        }
        text += &line(time_us, event, times);
        match self.append(text.as_bytes()) {
            Ok(()) => (self.lost, self.has_failed) = (0, false),
            Err(error) => {
                self.lost += times.unwrap_or(1);
                if !mem::replace(&mut self.has_failed, true) {
                    tracing::warn!(%error, "the audit log cannot be written");
                }
            }
        }
    }

    /// Appends lines to the current file, or to the next one if it would become too long.
    fn append(&mut self, text: &[u8]) -> Result<(), DiskError> {
        // After an error, the file is opened again, because a part of the text may have been written.
        let mut current = match self.current.take() {
            Some(current) => current,
            None => CurrentFile::find_or_create(&self.disk)?,
        };
        if current.length > 0 && current.length + text.len() as u64 > self.file_bytes {
            rotate(&self.disk)?;
            current = CurrentFile::find_or_create(&self.disk)?;
        }
        current.file.write_at(text, current.length)?;
        current.length += text.len() as u64;
        self.current = Some(current);
        Ok(())
    }
}

impl CurrentFile {
    fn find_or_create(disk: &Disk) -> Result<CurrentFile, DiskError> {
        let name = file_name(0);
        let file = match disk.open(&name) {
            Err(DiskError::NotFound { .. }) => {
                disk.make_folder(FOLDER)?;
                disk.create(&name, 0)?
            }
            opened => opened?,
        };
        let mut length = file.len()?;
        let mut last = *b"\n";
        if length > 0 {
            file.read_at(&mut last, length - 1)?;
        }
        if last != *b"\n" {
            // A crash or a full disk has left an incomplete line.
            file.write_at(b"\n", length)?;
            length += 1;
        }
        Ok(CurrentFile { file, length })
    }
}

/// Returns the name of a file. The current file has the number 0, and older files have higher numbers.
pub(super) fn file_name(number: u64) -> String {
    match number {
        0 => format!("{FOLDER}/audit.jsonl"),
        _ => format!("{FOLDER}/audit-{number}.jsonl"),
    }
}

/// Gives each file the next higher number. This removes the oldest file.
fn rotate(disk: &Disk) -> Result<(), DiskError> {
    for number in (0..FILES - 1).rev() {
        match disk.rename(&file_name(number), &file_name(number + 1)) {
            Ok(()) | Err(DiskError::NotFound { .. }) => {}
            Err(error) => return Err(error),
        }
    }
    Ok(())
}

fn line(time_us: u64, event: &AuditEvent, times: Option<u64>) -> String {
    let line = Line {
        time: backup::format_time(time_us / 1_000),
        who: event.who.as_deref(),
        address: event.address,
        protocol: event.protocol,
        what: &event.what,
        outcome: match event.outcome {
            Outcome::Allowed => "allowed",
            Outcome::Refused => "refused",
            Outcome::Lost => "lost",
        },
        times,
    };
    serde_json::to_string(&line).expect("texts and numbers can always be serialized") + "\n"
}
