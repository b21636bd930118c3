//! The suite `zookeeper-sessions`: many ZooKeeper sessions, most of which watch the same znode.
//!
//! ```text
//! idle       N idle sessions: by how much the server's memory grows
//! keepalive  two pings from each session: fsyncs, CPU time and growth of memory
//! fan-out    10,000 sessions watch a znode that is set repeatedly: time until the writer has its
//!            response, time until the last watcher has its event, latency of other reads meanwhile
//! ```
//!
//! All sessions are plain sockets of one thread, so that the client needs little CPU time. Another thread reads an
//! unrelated znode during the fan-out. The benchmark checks that each watcher receives exactly one event per change.
//! The memory of ZooKeeper has no target, because it depends on when the JVM collects garbage.

use std::{
    io::{Read, Write},
    net::{SocketAddr, TcpStream},
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering::Relaxed},
    },
    thread,
    time::{Duration, Instant},
};

use serde_json::{Value, json};
use zookeeper::script::requests;

use crate::{
    BenchResult, holdfast,
    latencies::Latencies,
    measured_server::{Server, ServerKind},
    paths, process,
    report::verdict,
};

/// Numbers of sessions, watchers and changes.
#[derive(Clone, Copy, Debug)]
pub struct SessionCounts {
    pub sessions: usize,
    /// Number of sessions that watch the znode.
    pub watchers: usize,
    /// Number of times that the znode is set.
    pub changes: usize,
}

impl SessionCounts {
    /// Numbers for a full run, to which the targets apply.
    pub const FULL: SessionCounts = SessionCounts { sessions: 15_000, watchers: 10_000, changes: 10 };
    /// Numbers for a quick run.
    pub const QUICK: SessionCounts = SessionCounts { sessions: 1_500, watchers: 1_000, changes: 2 };
}

/// Target for the memory of an idle session, in bytes.
const SESSION_BYTES_BAR: f64 = 4096.0;
/// Number of sessions opened before the first measurement of memory, so that one-time allocations are not counted as
/// memory of sessions.
const FIRST: usize = 200;
/// Time between a change of the load and a measurement of memory. This time exceeds the handshake timeout, because the
/// timers of handshakes use memory too.
const SETTLE: Duration = Duration::from_secs(12);
/// Pause between two changes of the znode.
const PAUSE: Duration = Duration::from_millis(500);
/// Timeout for connecting and for each read.
const LONGEST: Duration = Duration::from_secs(60);

const HOT: &str = "/hot";
const COLD: &str = "/cold";

// Opcodes of the ZooKeeper protocol.
const CREATE: i32 = 1;
const GET_DATA: i32 = 4;
const SET_DATA: i32 = 5;
const PING: i32 = 11;
const ADD_WATCH: i32 = 106;

/// A ZooKeeper session on a plain socket.
struct Session(TcpStream);

impl Session {
    fn open(address: SocketAddr) -> BenchResult<Session> {
        let stream = TcpStream::connect_timeout(&address, LONGEST)?;
        stream.set_nodelay(true)?;
        stream.set_read_timeout(Some(LONGEST))?;
        let mut session = Session(stream);
        // Protocol version, last zxid, timeout, session id, password, read-only flag.
        session
            .send(&[&[0; 12][..], &40_000_u32.to_be_bytes(), &[0; 8], &prefixed(&[0; 16]), &[0]].concat())?;
        let response = session.receive()?;
        match response.get(8..16) {
            Some(id) if id.iter().any(|byte| *byte != 0) => Ok(session),
            _ => Err("the server did not accept the session".into()),
        }
    }

    fn send(&mut self, frame: &[u8]) -> BenchResult<()> {
        Ok(self.0.write_all(&prefixed(frame))?)
    }

    fn ask(&mut self, opcode: i32, record: &[u8]) -> BenchResult<()> {
        let xid: i32 = if opcode == PING { -2 } else { 1 };
        self.send(&[&xid.to_be_bytes()[..], &opcode.to_be_bytes(), record].concat())
    }

    fn receive(&mut self) -> BenchResult<Vec<u8>> {
        let mut length = [0; 4];
        self.0.read_exact(&mut length)?;
        let mut frame = vec![0; u32::from_be_bytes(length).min(1 << 20) as usize];
        self.0.read_exact(&mut frame)?;
        Ok(frame)
    }

    /// Receives a response. Fails if the server sends an event or an error instead.
    fn response(&mut self) -> BenchResult<()> {
        let response = self.receive()?;
        let is_event = response.starts_with(&(-1_i32).to_be_bytes());
        if is_event || response.get(12..16) != Some(&[0; 4]) {
            return Err(format!("expected a successful response, got {response:?}").into());
        }
        Ok(())
    }

    fn call(&mut self, opcode: i32, record: &[u8]) -> BenchResult<()> {
        self.ask(opcode, record)?;
        self.response()
    }

    /// Receives a watch event and returns its zxid.
    fn event(&mut self) -> BenchResult<i64> {
        let event = self.receive()?;
        match (event.starts_with(&(-1_i32).to_be_bytes()), event.get(4..12)) {
            (true, Some(zxid)) => Ok(i64::from_be_bytes(zxid.try_into()?)),
            _ => Err(format!("expected a watch event, got {event:?}").into()),
        }
    }

    fn create(&mut self, path: &str) -> BenchResult<()> {
        self.call(CREATE, &requests::create(path, Some(b""), &requests::EVERYONE, 0))
    }
}

fn prefixed(bytes: &[u8]) -> Vec<u8> {
    [&(bytes.len() as u32).to_be_bytes(), bytes].concat()
}

/// Measures each of `kinds`.
pub async fn run(kinds: &[ServerKind], session_counts: SessionCounts) -> BenchResult<Value> {
    runtime::process::raise_descriptor_limit()?;
    let mut results = Vec::new();
    for &kind in kinds {
        eprintln!("zookeeper-sessions: {}", kind.name());
        let server = match kind {
            ServerKind::Holdfast => {
                let data = paths::data(kind.name());
                paths::emptied(&data)?;
                let setting = format!("zookeeper.connections={}", 2 * session_counts.sessions);
                holdfast::start_on(data, &[setting]).await?
            }
            _ => kind.start().await?,
        };
        let (server, measured) = tokio::task::spawn_blocking(move || {
            let measured = measure(&server, session_counts);
            (server, measured)
        })
        .await?;
        results.push(measured?);
        server.stop().await?;
    }
    Ok(results.into())
}

fn measure(server: &Server, session_counts: SessionCounts) -> BenchResult<Value> {
    let address = server.addresses.zookeeper.ok_or("this server does not support ZooKeeper")?;
    let resident =
        || Ok::<_, Box<dyn std::error::Error + Send + Sync>>(process::size(server.pid())?.resident_bytes);
    let mut sessions = Vec::new();
    let open = |sessions: &mut Vec<Session>, count| {
        while sessions.len() < count {
            sessions.push(Session::open(address)?);
        }
        BenchResult::Ok(())
    };
    open(&mut sessions, FIRST)?;
    thread::sleep(SETTLE);
    let before = resident()?;
    let begun = Instant::now();
    open(&mut sessions, session_counts.sessions)?;
    let open_seconds = begun.elapsed().as_secs_f64();
    thread::sleep(SETTLE);
    let idle = resident()?;

    let used_before_pings = server.used()?;
    for _ in 0..2 {
        sessions.iter_mut().try_for_each(|session| session.ask(PING, &[]))?;
        sessions.iter_mut().try_for_each(Session::response)?;
    }
    let used_after_pings = server.used()?;
    let after_pings = resident()?;
    let more = (sessions.len() - FIRST) as f64;
    let mut result = json!({
        "server": server.kind.name(),
        "sessions": sessions.len(),
        "resident_bytes_of_first": before,
        "resident_bytes": idle,
        "bytes_each": (idle as f64 - before as f64) / more,
        "bytes_each_after_pings": (after_pings as f64 - before as f64) / more,
        "open_seconds": open_seconds,
        "ping_cpu_us": used_after_pings.cpu.since(used_before_pings.cpu).total_us() as f64 / (2.0 * sessions.len() as f64),
        "fsyncs_of_pings": used_after_pings.fsyncs.zip(used_before_pings.fsyncs).map(|(after, before)| after - before),
        "watchers": session_counts.watchers,
    });
    result["fan_out"] = fan_out(address, &mut sessions[..session_counts.watchers], session_counts.changes)?;
    result["resident_bytes_after_fan_out"] = resident()?.into();
    Ok(result)
}

/// Sets a znode that all `watchers` watch, and measures the time until every watcher has received its event.
fn fan_out(address: SocketAddr, watchers: &mut [Session], changes: usize) -> BenchResult<Value> {
    let mut writer = Session::open(address)?;
    writer.create(HOT)?;
    writer.create(COLD)?;
    let watch = requests::versioned(HOT, 0);
    watchers.iter_mut().try_for_each(|watcher| watcher.ask(ADD_WATCH, &watch))?;
    watchers.iter_mut().try_for_each(Session::response)?;
    let quiet = read_during(address, || {
        thread::sleep(PAUSE);
        Ok(())
    })?;
    let set = requests::set_data(HOT, Some(b"x"), -1);
    let (mut answered, mut all_notified) = (Latencies::default(), Latencies::default());
    let (mut busy, mut longest) = (Latencies::default(), Vec::new());
    for _ in 0..changes {
        thread::sleep(PAUSE);
        let during = read_during(address, || {
            let begun = Instant::now();
            writer.call(SET_DATA, &set)?;
            answered.record(begun.elapsed());
            let mut zxids = watchers.iter_mut().map(Session::event);
            let first = zxids.next().ok_or("no watchers")??;
            for zxid in zxids {
                if zxid? != first {
                    return Err("the watchers received events of different changes".into());
                }
            }
            all_notified.record(begun.elapsed());
            Ok(())
        })?;
        busy.add(&during);
        longest.push(during.json()["max_us"].clone());
    }
    Ok(json!({
        "changes": changes,
        "writer_answered": answered.json(),
        "all_told": all_notified.json(),
        "reads_of_others_quiet": quiet.json(),
        "reads_of_others": busy.json(),
        "longest_read_of_each_us": longest,
    }))
}

/// Reads an unrelated znode continuously while `work` runs, and returns the latencies of these reads.
fn read_during(address: SocketAddr, work: impl FnOnce() -> BenchResult<()>) -> BenchResult<Latencies> {
    let mut other = Session::open(address)?;
    let done = Arc::new(AtomicBool::new(false));
    let reading = {
        let done = Arc::clone(&done);
        thread::spawn(move || {
            let mut latencies = Latencies::default();
            let read = requests::look(COLD, false);
            while !done.load(Relaxed) {
                let begun = Instant::now();
                other.call(GET_DATA, &read)?;
                latencies.record(begun.elapsed());
            }
            BenchResult::Ok(latencies)
        })
    };
    let worked = work();
    done.store(true, Relaxed);
    let latencies = reading.join().map_err(|_| "the reader panicked")??;
    worked.map(|()| latencies)
}

/// Formats the result of [`run`] as a table.
pub fn table(result: &Value) -> String {
    let mut text = String::from(
        "| server | idle sessions | resident MB | bytes per session | target ≤ 4096 | fsyncs for pings | CPU µs per ping \
         | watchers | response to set ms p50 | last event ms p50 | other reads µs: p50 when idle | p99 during events \
         | longest during events |\n\
         |---|--:|--:|--:|---|--:|--:|--:|--:|--:|--:|--:|--:|\n",
    );
    for row in result.as_array().into_iter().flatten() {
        let number = |path: &str| row.pointer(path).and_then(Value::as_f64).unwrap_or(f64::NAN);
        let server = row["server"].as_str().unwrap_or_default();
        let both = ["/bytes_each_after_pings", "/bytes_each"].map(number);
        let each = both[0].max(both[1]);
        let target_met = match server {
            // A missing value (NaN) counts as a missed target.
            "holdfast" => verdict(both.iter().all(|each| *each <= SESSION_BYTES_BAR)),
            _ => "",
        };
        text.push_str(&format!(
            "| {server} | {} | {:.1} | {each:.0} | {target_met} | {} | {:.1} | {} | {:.1} | {:.1} | {:.0} | {:.0} | {:.0} |\n",
            number("/sessions"),
            number("/resident_bytes") / 1e6,
            number("/fsyncs_of_pings"),
            number("/ping_cpu_us"),
            number("/watchers"),
            number("/fan_out/writer_answered/p50_us") / 1000.0,
            number("/fan_out/all_told/p50_us") / 1000.0,
            number("/fan_out/reads_of_others_quiet/p50_us"),
            number("/fan_out/reads_of_others/p99_us"),
            number("/fan_out/reads_of_others/max_us"),
        ));
    }
    text
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_result_that_exceeds_the_target_or_is_missing_counts_as_missed() {
        let row =
            |server, each| json!({ "server": server, "bytes_each": each, "bytes_each_after_pings": 1.0 });
        let text = table(&json!([
            row("holdfast", json!(4000.4)),
            row("holdfast", json!(4097)),
            row("zookeeper", json!(9000)),
            row("holdfast", Value::Null)
        ]));
        let rows: Vec<&str> = text.lines().skip(2).collect();
        assert!(rows[0].contains("| 4000 | pass |"), "{text}");
        assert!(rows[1].contains("| 4097 | **missed** |"), "{text}");
        assert!(rows[2].contains("| 9000 |  |"), "{text}");
        assert!(rows[3].contains("| 1 | **missed** |"), "{text}");
    }
}
