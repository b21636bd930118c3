//! Records traces: what the server did for a single request, and when.
//!
//! A client asks for a trace with a flag in the header of its request. The response contains the id of the trace, with
//! which the client reads `system_traces.sessions` and `system_traces.events`.
//!
//! A trace is only in the memory of the node that has answered the request. A restart deletes it. The id of the trace
//! tells the other nodes where it is ([`may_be_on`]), so that clients can read it through every node.

use std::{collections::VecDeque, net::IpAddr, sync::Arc, time::Duration};

use core_types::NodeId;
use runtime::{
    Clock, Entropy,
    sync::{Mutex, MutexGuard},
};

use crate::types::uuid::TimeUuids;

/// Maximum number of traces. A new trace then replaces the oldest one.
const TRACES: usize = 1000;
/// Number of events after which a trace only counts further events.
const EVENTS: usize = 100;
/// Maximum size of the texts that describe the request of a trace, in bytes. Longer texts are cut off.
const REQUEST_BYTES: usize = 8 << 10;
/// Size of all texts of events after which a trace only counts further events, in bytes. A longer text is cut off.
const EVENTS_BYTES: usize = 16 << 10;
/// Time for which traces are kept, the same as in Cassandra.
const LIFETIME: Duration = Duration::from_secs(24 * 60 * 60);

/// The latest traces of a server.
#[derive(Debug)]
pub(crate) struct Traces {
    clock: Clock,
    time_uuids: Arc<TimeUuids>,
    /// Oldest first.
    traces: Mutex<VecDeque<Trace>>,
}

/// Describes the request that a trace is about, in Cassandra's words.
#[derive(Debug)]
pub(crate) struct TraceRequest {
    pub(crate) client: IpAddr,
    /// Description of the request, such as `Execute CQL3 query`.
    pub(crate) request: String,
    /// Parameters by name, such as the text of the query.
    pub(crate) parameters: Vec<(&'static str, String)>,
}

/// The trace of one request. Clones add events to the same trace.
#[derive(Clone, Debug)]
pub(crate) struct Trace(Arc<Recording>);

#[derive(Debug)]
struct Recording {
    id: u128,
    request: TraceRequest,
    /// Time when the trace began, in microseconds since 1970.
    started_at_micros: i64,
    /// The same time on the boot clock, which never jumps.
    began: Duration,
    clock: Clock,
    time_uuids: Arc<TimeUuids>,
    progress: Mutex<Progress>,
}

#[derive(Debug, Default)]
struct Progress {
    events: Vec<TraceEvent>,
    /// Total length of the texts that [`Trace::event`] has added, in bytes.
    text_bytes: usize,
    /// Number of events that were not recorded, because there were too many.
    omitted: usize,
    /// `None` until the response is ready.
    duration_micros: Option<i32>,
}

#[derive(Debug)]
pub(crate) struct TraceEvent {
    /// Time-based UUID of the event.
    pub(crate) id: u128,
    pub(crate) activity: String,
    /// Time from the beginning of the trace to the event, in microseconds.
    pub(crate) elapsed_micros: i32,
    /// Name of the thread on which the event happened.
    pub(crate) thread: String,
}

/// Returns the last 16 bits of the ids of all traces on a node.
fn id_suffix(node: NodeId) -> u16 {
    node.0 as u16
}

/// Returns false if a node cannot have the trace with this id. Trace ids contain only the last 16 bits of the node id.
/// So in rare cases, several nodes may have the trace.
pub(crate) fn may_be_on(node: NodeId, trace_id: &[u8]) -> bool {
    trace_id.ends_with(&id_suffix(node).to_be_bytes())
}

impl Traces {
    pub(crate) fn new(clock: Clock, entropy: &Entropy, local: NodeId) -> Traces {
        let time_uuids = Arc::new(TimeUuids::with_suffix(entropy, id_suffix(local)));
        Traces { clock, time_uuids, traces: Mutex::default() }
    }

    pub(crate) fn begin(&self, mut request: TraceRequest) -> Trace {
        let mut left = REQUEST_BYTES;
        let values = request.parameters.iter_mut().map(|(_, value)| value);
        for text in std::iter::once(&mut request.request).chain(values) {
            cut_off(text, left);
            left -= text.len();
        }
        let trace = Trace(Arc::new(Recording {
            id: self.time_uuids.next(&self.clock),
            request,
            started_at_micros: self.clock.wall_micros() as i64,
            began: self.clock.time_since_boot(),
            clock: self.clock.clone(),
            time_uuids: self.time_uuids.clone(),
            progress: Mutex::default(),
        }));
        let mut traces = self.current();
        if traces.len() == TRACES {
            traces.pop_front();
        }
        traces.push_back(trace.clone());
        trace
    }

    /// Returns all traces, oldest first.
    pub(crate) fn list(&self) -> Vec<Trace> {
        self.current().iter().cloned().collect()
    }

    /// Locks the traces, and removes those that have expired.
    fn current(&self) -> MutexGuard<'_, VecDeque<Trace>> {
        let mut traces = self.traces.lock();
        let now = self.clock.time_since_boot();
        while traces.front().is_some_and(|trace| now.saturating_sub(trace.0.began) >= LIFETIME) {
            traces.pop_front();
        }
        traces
    }
}

impl Trace {
    /// Returns the id of the trace, a time-based UUID.
    pub(crate) fn id(&self) -> u128 {
        self.0.id
    }

    pub(crate) fn request(&self) -> &TraceRequest {
        &self.0.request
    }

    /// Returns the time when the trace began, in microseconds since 1970.
    pub(crate) fn started_at_micros(&self) -> i64 {
        self.0.started_at_micros
    }

    /// Returns how long the request took, in microseconds. Returns `None` until the response is ready.
    pub(crate) fn duration_micros(&self) -> Option<i32> {
        self.progress().duration_micros
    }

    /// Converts all events with `convert`, in the order in which they were added.
    pub(crate) fn events<T>(&self, convert: impl FnMut(&TraceEvent) -> T) -> Vec<T> {
        self.progress().events.iter().map(convert).collect()
    }

    /// Adds an event that has just happened on this thread.
    pub(crate) fn event(&self, activity: impl Into<String>) {
        let mut event = self.new_event(activity.into());
        let mut progress = self.progress();
        if progress.events.len() == EVENTS || progress.text_bytes == EVENTS_BYTES {
            progress.omitted += 1;
            return;
        }
        cut_off(&mut event.activity, EVENTS_BYTES - progress.text_bytes);
        progress.text_bytes += event.activity.len();
        progress.events.push(event);
    }

    /// Ends the trace, because the response is ready. Clients read the events when the trace has ended.
    pub(crate) fn finish(&self) {
        let mut progress = self.progress();
        if progress.omitted > 0 {
            let omitted = format!("{} further events were not recorded", progress.omitted);
            progress.events.push(self.new_event(omitted));
        }
        let last = self.new_event("Encoded the response".to_owned());
        // Clients wait until a trace has a duration. For cqlsh, a duration of 0 is none.
        progress.duration_micros = Some(last.elapsed_micros.max(1));
        progress.events.push(last);
    }

    fn new_event(&self, activity: String) -> TraceEvent {
        let elapsed = self.0.clock.time_since_boot().saturating_sub(self.0.began);
        TraceEvent {
            id: self.0.time_uuids.next(&self.0.clock),
            activity,
            elapsed_micros: i32::try_from(elapsed.as_micros()).unwrap_or(i32::MAX),
            thread: std::thread::current().name().unwrap_or_default().to_owned(),
        }
    }

    fn progress(&self) -> MutexGuard<'_, Progress> {
        self.0.progress.lock()
    }
}

/// Cuts off a text after at most `max_bytes`, and frees the memory of the rest.
fn cut_off(text: &mut String, max_bytes: usize) {
    if text.len() > max_bytes {
        text.truncate(text.floor_char_boundary(max_bytes));
        text.shrink_to_fit();
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn traces() -> (Traces, Clock) {
        let clock = Clock::simulated(1_700_000_000_000_000);
        (Traces::new(clock.clone(), &Entropy::seeded(1), NodeId(0x1_0003)), clock)
    }

    fn request(query: &str) -> TraceRequest {
        TraceRequest {
            client: IpAddr::from([127, 0, 0, 1]),
            request: "Execute CQL3 query".to_owned(),
            parameters: vec![("query", query.to_owned())],
        }
    }

    #[test]
    fn events_have_their_time_and_the_trace_its_duration() {
        let (traces, clock) = traces();
        let trace = traces.begin(request("SELECT 1"));
        clock.advance(Duration::from_micros(30));
        trace.clone().event("Parsed");
        clock.advance(Duration::from_micros(12));
        assert_eq!(trace.duration_micros(), None);
        trace.finish();
        assert_eq!(trace.duration_micros(), Some(42));
        let events = traces.list()[0].events(|event| (event.activity.clone(), event.elapsed_micros));
        assert_eq!(events, [("Parsed".to_owned(), 30), ("Encoded the response".to_owned(), 42)]);
    }

    #[test]
    fn the_id_of_a_trace_names_its_node() {
        let id = traces().0.begin(request("SELECT 1")).id().to_be_bytes();
        assert!(may_be_on(NodeId(0x1_0003), &id) && may_be_on(NodeId(3), &id));
        assert!(!may_be_on(NodeId(0x1_0002), &id) && !may_be_on(NodeId(0x103), &id));
    }

    #[test]
    fn the_duration_is_never_zero() {
        let (traces, _) = traces();
        let trace = traces.begin(request("SELECT 1"));
        trace.finish();
        assert_eq!(trace.duration_micros(), Some(1));
    }

    #[test]
    fn the_oldest_traces_are_removed_and_all_after_a_day() {
        let (traces, clock) = traces();
        let first = traces.begin(request("")).id();
        for _ in 0..TRACES {
            clock.advance(Duration::from_secs(1));
            traces.begin(request(""));
        }
        assert_eq!(traces.list().len(), TRACES);
        assert!(traces.list().iter().all(|trace| trace.id() != first));
        clock.advance(LIFETIME - Duration::from_secs(1));
        assert_eq!(traces.list().len(), 1);
        clock.advance(Duration::from_secs(1));
        assert!(traces.list().is_empty());
    }

    #[test]
    fn the_size_of_a_trace_is_limited() {
        let (traces, _) = traces();
        let trace = traces.begin(request(&"ä".repeat(REQUEST_BYTES)));
        let length = trace.request().parameters[0].1.len();
        assert!(length < REQUEST_BYTES && length > REQUEST_BYTES - 100);
        for (text, recorded) in [("x".repeat(EVENTS_BYTES / 2 + 1), 2), ("x".to_owned(), EVENTS)] {
            let trace = traces.begin(request(""));
            for _ in 0..EVENTS + 7 {
                trace.event(text.clone());
            }
            trace.finish();
            let events = trace.events(|event| event.activity.clone());
            assert_eq!(events.len(), recorded + 2);
            let omitted = EVENTS + 7 - recorded;
            assert_eq!(events[recorded], format!("{omitted} further events were not recorded"));
        }
    }
}
