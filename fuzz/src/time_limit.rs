//! Fails an input that needs seconds of CPU time.
//!
//! The timeout of libFuzzer uses the wall clock, so it would also fail fast inputs on a busy machine.

use std::{
    process,
    sync::atomic::{AtomicU64, Ordering::Relaxed},
    thread,
    time::Duration,
};

use runtime::process::cpu_time;

/// CPU time for one input. The instrumented code is several times slower than a release build.
const LIMIT: Duration = Duration::from_secs(3);
const CHECK_INTERVAL: Duration = Duration::from_millis(200);

/// Counts the starts and the ends of inputs, so it is odd while an input runs.
static EVENTS: AtomicU64 = AtomicU64::new(0);

/// Starts the thread that aborts the process if an input exceeds the limit.
pub fn watch() {
    thread::spawn(|| {
        let (mut seen, mut since) = (0, cpu_time());
        loop {
            thread::sleep(CHECK_INTERVAL);
            let (now, events) = (cpu_time(), EVENTS.load(Relaxed));
            if events != seen {
                (seen, since) = (events, now);
            } else if events % 2 == 1 && now - since > LIMIT {
                eprintln!("the input needs more than {LIMIT:?} of CPU time");
                process::abort();
            }
        }
    });
}

/// Runs `body` as one input.
pub fn enforce<T>(body: impl FnOnce() -> T) -> T {
    EVENTS.fetch_add(1, Relaxed);
    let output = body();
    EVENTS.fetch_add(1, Relaxed);
    output
}
