//! The audit log: who has logged in, what was refused, and who has changed roles, schemas and settings.
//!
//! The log consists of files with one JSON object per line, in the folder `audit` of the data directory. A thread of
//! its own writes them, so that no request waits for the disk. If more events arrive than the thread can write, or if
//! the disk is full, events are lost. A line in the log then says how many.

mod change_text;
mod repetitions;
mod writer;

use std::{
    io,
    net::IpAddr,
    sync::{
        Arc,
        atomic::{AtomicU64, Ordering},
        mpsc::{self, Receiver, RecvTimeoutError, SyncSender, TrySendError},
    },
    thread::JoinHandle,
};

use api::{AccessObserver, Login, Permission, Principal, ResourceName, SchemaChange};
use core_types::RoleId;
use runtime::{Clock, Disk, sync::Mutex};

use repetitions::Repetitions;
use writer::AuditWriter;

/// Maximum number of events that wait for the thread.
const QUEUE_LENGTH: usize = 1024;
/// Maximum number of characters of a user's name in the log. Clients can send longer names when they log in.
const WHO_MAX: usize = 100;
/// Maximum number of characters that describe an event.
const WHAT_MAX: usize = 500;
/// Description of a login.
const LOGIN: &str = "login";

/// Records events in the audit log.
pub(crate) struct AuditLog {
    queue: SyncSender<Message>,
    /// Number of events that were lost because the queue was full. The thread resets this counter when it reads it.
    lost: Arc<AtomicU64>,
    repetitions: Arc<Mutex<Repetitions>>,
    clock: Clock,
    thread: Mutex<Option<JoinHandle<()>>>,
}

enum Message {
    /// An event, and its time in microseconds since 1970.
    Event(u64, AuditEvent),
    Stop,
}

/// Something that a user has done or tried.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
struct AuditEvent {
    /// Name of the user; `node` for the node itself and its operator, and `None` for clients without a login.
    who: Option<String>,
    /// Id of the user, if it exists.
    role: Option<RoleId>,
    address: Option<IpAddr>,
    protocol: Option<&'static str>,
    what: String,
    outcome: Outcome,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Outcome {
    /// The client has logged in, or was allowed to do something.
    Allowed,
    Refused,
    /// Unknown, because the event was lost.
    Lost,
}

impl AuditEvent {
    fn new(principal: &Principal, what: &str, outcome: Outcome) -> AuditEvent {
        let (who, address, protocol) = match principal {
            Principal::Anonymous => (None, None, None),
            Principal::Node => (Some("node"), None, None),
            Principal::User(login) => (Some(&*login.name), Some(login.address), Some(login.protocol)),
        };
        let role = if let Principal::User(login) = principal { Some(login.role) } else { None };
        AuditEvent {
            role: role.filter(|role| *role != RoleId::default()),
            who: who.map(|name| name.chars().take(WHO_MAX).collect()),
            address,
            protocol,
            what: what.chars().take(WHAT_MAX).collect(),
            outcome,
        }
    }

    /// Returns an event that stands for several different ones.
    fn summary(outcome: Outcome) -> AuditEvent {
        AuditEvent::new(&Principal::Anonymous, "other events", outcome)
    }
}

impl AuditLog {
    /// Starts the thread that writes the log into the data directory `disk`. The files have at most `max_bytes`
    /// together.
    pub(crate) fn start(disk: Disk, clock: Clock, max_bytes: u64) -> io::Result<Arc<AuditLog>> {
        let (queue, receiver) = mpsc::sync_channel(QUEUE_LENGTH);
        let lost = Arc::<AtomicU64>::default();
        let (writer, counter) = (AuditWriter::new(disk, clock.clone(), max_bytes), lost.clone());
        let repetitions = writer.repetitions.clone();
        let thread = runtime::task::spawn_thread("holdfast-audit", move || run(writer, &receiver, &counter))?;
        Ok(Arc::new(AuditLog { queue, lost, repetitions, clock, thread: Mutex::new(Some(thread)) }))
    }

    /// Records a command that an operator has sent from `address` to the HTTP API.
    pub(crate) fn record_command(&self, principal: &Principal, address: IpAddr, command: &str) {
        let event = AuditEvent::new(principal, command, Outcome::Allowed);
        self.record(AuditEvent { address: Some(address), protocol: Some("http"), ..event });
    }

    fn record(&self, event: AuditEvent) {
        if !self.repetitions.lock().admit(&event, self.clock.time_since_boot()) {
            return;
        }
        let message = Message::Event(self.clock.wall_micros(), event);
        if let Err(TrySendError::Full(_)) = self.queue.try_send(message) {
            self.lost.fetch_add(1, Ordering::Relaxed);
        }
    }

    /// Writes all waiting events, and ends the thread.
    pub(crate) fn stop(&self) {
        let thread = self.thread.lock().take();
        // If the thread has ended already, both calls fail, and there is nothing to wait for.
        let _ = self.queue.send(Message::Stop);
        let _ = thread.map(JoinHandle::join);
    }
}

impl AccessObserver for AuditLog {
    fn on_login(&self, login: &Login, is_accepted: bool) {
        let outcome = if is_accepted { Outcome::Allowed } else { Outcome::Refused };
        self.record(AuditEvent::new(&Principal::User(Arc::new(login.clone())), LOGIN, outcome));
    }

    fn on_refused(&self, principal: &Principal, permission: Permission, resource: &ResourceName) {
        let what = format!("{} on {resource}", permission.name());
        self.record(AuditEvent::new(principal, &what, Outcome::Refused));
    }

    fn on_change(&self, principal: &Principal, change: &SchemaChange) {
        if let Some(what) = change_text::describe(change) {
            self.on_other_change(principal, &what);
        }
    }

    fn on_other_change(&self, principal: &Principal, description: &str) {
        self.record(AuditEvent::new(principal, description, Outcome::Allowed));
    }
}

/// Writes the events that arrive, until [`Message::Stop`].
fn run(mut writer: AuditWriter, receiver: &Receiver<Message>, lost: &AtomicU64) {
    loop {
        let received = match writer.time_until_summary() {
            Some(time) => receiver.recv_timeout(time),
            None => receiver.recv().map_err(|_| RecvTimeoutError::Disconnected),
        };
        writer.add_lost(lost.swap(0, Ordering::Relaxed));
        match received {
            Ok(Message::Event(time_us, event)) => writer.record(time_us, event),
            Err(RecvTimeoutError::Timeout) => writer.summarize(),
            Ok(Message::Stop) | Err(RecvTimeoutError::Disconnected) => return writer.summarize(),
        }
    }
}

#[cfg(test)]
mod tests;
