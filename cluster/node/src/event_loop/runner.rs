//! Runs the event loop on the threads that bring events.
//!
//! The event loop is one value behind one lock. A thread that brings an event puts the event into the mailbox and tries
//! to take the lock. If the lock is free, the thread runs the event loop until the mailbox is empty. If another thread
//! holds the lock, the calling thread returns at once, because the holder checks the mailbox again *after* it has
//! released the lock. So an event wakes no other thread. For example, the thread of a client connection appends a
//! proposal to the log, and the log's thread then applies and answers the proposal. (With a separate thread for all
//! events, each write needed two more wake-ups, or 30 to 50 µs of CPU time on a virtual machine:
//! `docs/adr/0003-event-loop-on-calling-threads.md`. The technique is known as flat combining: Hendler et al., SPAA
//! 2010.)
//!
//! Some threads bring many events in one step, such as the log's thread after a batch. Such threads run the event loop
//! only once, at the end of the step ([`runtime::deferred_wakeups`]). So entries that became durable together are
//! applied together, and their changes are written in one batch.
//!
//! The event loop also has its own thread for timers and retries. No thread runs the event loop for long, because no
//! event handler waits for the disk.

use std::{sync::Arc, time::Duration};

use runtime::{
    deferred_wakeups::{self, DeferredWakeup},
    sync::{Condvar, Mutex},
};

use crate::{
    context::NodeContext,
    event_loop::{Event, EventLoop, mailbox::Mailbox},
};

/// Time after which a rejected append is tried again. Timers have the same resolution.
const RETRY_AFTER: Duration = Duration::from_millis(50);
/// Maximum number of passes that a calling thread runs for the events of other threads. Afterwards, the event loop's
/// own thread continues.
const BORROWED_TURNS_MAX: usize = 64;

/// Holds the event loop, and wakes the event loop's own thread.
pub(crate) struct EventLoopRunner {
    pub(crate) events: Mailbox<Event>,
    /// `None` before the event loop is installed, and after it was stopped.
    event_loop: Mutex<Option<EventLoop>>,
    state: Mutex<State>,
    wakeup: Condvar,
}

#[derive(Default)]
struct State {
    wanted: bool,
    /// `true` if the event loop's own thread waits with a timeout, and so will soon wake up without a signal.
    timed: bool,
    stopped: bool,
}

impl EventLoopRunner {
    pub(crate) fn new() -> EventLoopRunner {
        EventLoopRunner {
            events: Mailbox::new(),
            event_loop: Mutex::new(None),
            state: Mutex::default(),
            wakeup: Condvar::new(),
        }
    }

    /// Adds an event to the mailbox. The calling thread runs the event loop at the end of its current step
    /// ([`runtime::deferred_wakeups`]), unless another thread is running it.
    pub(crate) fn post(self: &Arc<Self>, event: Event) {
        self.events.push(event);
        deferred_wakeups::defer_wakeup(self.clone());
    }

    /// Installs the event loop, so that it can run.
    pub(crate) fn install(&self, event_loop: EventLoop) {
        *self.event_loop.lock() = Some(event_loop);
    }

    /// Runs the event loop, unless another thread is running it. Called after an event was added to the mailbox.
    fn run(&self) {
        for _ in 0..BORROWED_TURNS_MAX {
            let Some(mut slot) = self.event_loop.try_lock() else { return };
            let Some(event_loop) = slot.as_mut() else { return };
            event_loop.process_events();
            let needs_thread = event_loop.needs_own_thread();
            drop(slot);
            if needs_thread {
                self.ensure_timer();
            }
            if self.events.is_empty() {
                return;
            }
        }
        self.wake_thread();
    }

    /// Runs the event loop's own thread, until [`EventLoopRunner::stop`] is called.
    pub(crate) fn run_thread(&self) {
        let mut again = None;
        while self.wait(again) {
            match self.check_clock() {
                Some(needs_timer) => again = needs_timer.then_some(RETRY_AFTER),
                None => return,
            }
        }
    }

    /// Processes events, retries rejected appends and runs the ticks that are due. The event loop's own thread calls
    /// this method whenever it wakes up. Returns whether the thread must wake up again after a timeout, or `None` if
    /// the event loop was stopped.
    pub(crate) fn check_clock(&self) -> Option<bool> {
        deferred_wakeups::coalesce_wakeups(|| {
            let mut slot = self.event_loop.lock();
            let event_loop = slot.as_mut()?;
            event_loop.process_events();
            event_loop.retry_rejected_records();
            event_loop.advance_time();
            let needs_timer = event_loop.needs_own_thread();
            let rpcs = event_loop.all_rpcs();
            drop(slot);
            // Completions and timers may run for longer, so the event loop is free meanwhile.
            rpcs.iter().for_each(|rpc| rpc.tick());
            if !self.events.is_empty() {
                self.run();
            }
            Some(needs_timer)
        })
    }

    /// Stops the event loop. Unfinished requests get an uncertain outcome.
    pub(crate) fn stop(&self) {
        self.state.lock().stopped = true;
        self.wakeup.notify_all();
        let event_loop = self.event_loop.lock().take();
        drop(event_loop);
    }

    /// Makes sure that the event loop's own thread wakes up regularly.
    fn ensure_timer(&self) {
        let timed = self.state.lock().timed;
        if !timed {
            self.wake_thread();
        }
    }

    fn wake_thread(&self) {
        let mut state = self.state.lock();
        if !std::mem::replace(&mut state.wanted, true) {
            self.wakeup.notify_one();
        }
    }

    /// Waits until another thread wakes this one, or until the time `limit` has passed. Returns `false` if the event
    /// loop was stopped.
    fn wait(&self, limit: Option<Duration>) -> bool {
        let mut state = self.state.lock();
        state.timed = limit.is_some();
        let idle = |state: &mut State| !state.wanted && !state.stopped;
        let mut state = self.wakeup.wait_while(state, limit, idle);
        state.wanted = false;
        !state.stopped
    }
}

impl DeferredWakeup for EventLoopRunner {
    fn wake(self: Arc<Self>, _: bool) {
        // A compute thread has a low priority, so it could hold the event loop while it waits for a core.
        if runtime::compute::is_compute_thread() {
            return self.wake_thread();
        }
        deferred_wakeups::coalesce_wakeups(|| self.run());
    }
}

/// Starts the event loop's own thread and installs the event loop.
pub(crate) fn start(
    context: &Arc<NodeContext>,
    event_loop: EventLoop,
) -> std::io::Result<std::thread::JoinHandle<()>> {
    let runner = context.runner.clone();
    let woken = runner.clone();
    context.rpc.on_first_timer(Box::new(move || woken.wake_thread()));
    let thread = runtime::task::spawn_thread("holdfast-events", move || runner.run_thread())?;
    context.runner.install(event_loop);
    // Handle the events that arrived before the event loop was installed.
    context.runner.wake_thread();
    Ok(thread)
}
