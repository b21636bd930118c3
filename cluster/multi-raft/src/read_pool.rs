//! Thread pool for reads that must wait for the disk.
//!
//! Most reads find their data in memory. Such reads run on the calling thread, because waking another thread costs more
//! than the read. A read that would have to wait for the disk must not block the calling thread, which may be an async
//! worker, the WAL's thread or the event loop. So this read fails on the calling thread, and is then repeated in this
//! pool. (Running every read in the pool would cost two thread wake-ups per read. These wake-ups would take about as
//! long as all the rest of the request.)
//!
//! Repairs and moves read much at once. They may take only half of the threads, so that requests do not wait for them.

use std::{collections::VecDeque, sync::Arc, thread::JoinHandle};

use api::BlockingTask;
use core_types::Error;
use runtime::sync::{Condvar, Mutex};

/// Maximum number of reads that wait for a thread. Further reads are rejected as busy.
const WAITING_MAX: usize = 16_384;

/// Threads for blocking reads, and the queue of waiting reads.
#[derive(Default)]
pub struct ReadPool {
    queue: Mutex<Queue>,
    wakeup: Condvar,
}

#[derive(Default)]
struct Queue {
    /// The waiting jobs of requests, and those of background work.
    jobs: [VecDeque<BlockingTask>; 2],
    /// Number of the threads that do background work now.
    in_background: usize,
    /// The worker threads. Manual nodes, which tests drive step by step, have none. If there are no threads,
    /// [`ReadPool::submit`] runs each job on the calling thread.
    threads: Vec<JoinHandle<()>>,
    closed: bool,
}

impl ReadPool {
    /// Starts this number of threads. Disks have a higher throughput with several concurrent reads.
    pub fn start(self: &Arc<Self>, threads: usize) -> std::io::Result<()> {
        for _ in 0..threads {
            let own = self.clone();
            let thread = runtime::task::spawn_thread("holdfast-read", move || own.serve())?;
            self.lock().threads.push(thread);
        }
        Ok(())
    }

    /// Returns `false` if jobs run on the thread that submits them, or if the pool has stopped.
    pub fn has_threads(&self) -> bool {
        !self.lock().threads.is_empty()
    }

    /// Queues `job` for one of the threads. If the queue is full or the pool has stopped, calls `job` with an error
    /// instead.
    pub fn submit(&self, job: BlockingTask) {
        self.enqueue(job, false);
    }

    /// Works like [`ReadPool::submit`], for work that no client waits for.
    pub fn submit_background(&self, job: BlockingTask) {
        self.enqueue(job, true);
    }

    fn enqueue(&self, job: BlockingTask, is_background: bool) {
        let mut queue = self.lock();
        if queue.closed || queue.threads.is_empty() {
            let outcome = if queue.closed { Err(stopping()) } else { Ok(()) };
            drop(queue);
            return job(outcome);
        }
        let jobs = &mut queue.jobs[usize::from(is_background)];
        if jobs.len() >= WAITING_MAX {
            drop(queue);
            metrics::counter!("holdfast_refused_total", "why" => "reads").increment(1);
            return job(Err(Error::busy("too many reads wait for the disk")));
        }
        jobs.push_back(job);
        drop(queue);
        self.wakeup.notify_one();
    }

    /// Stops the threads. Calls all jobs that are still queued with an error.
    pub fn stop(&self) {
        let (jobs, threads) = {
            let mut queue = self.lock();
            queue.closed = true;
            (std::mem::take(&mut queue.jobs), std::mem::take(&mut queue.threads))
        };
        self.wakeup.notify_all();
        for job in jobs.into_iter().flatten() {
            job(Err(stopping()));
        }
        for thread in threads {
            // If the thread has panicked, the panic was already reported.
            let _ = thread.join();
        }
    }

    fn serve(&self) {
        let mut queue = self.lock();
        loop {
            let has_turn = queue.in_background < queue.threads.len().div_ceil(2);
            if let Some(job) = queue.jobs[1].pop_front_if(|_| has_turn) {
                queue.in_background += 1;
                drop(queue);
                job(Ok(()));
                queue = self.lock();
                queue.in_background -= 1;
            } else if let Some(job) = queue.jobs[0].pop_front() {
                drop(queue);
                job(Ok(()));
                queue = self.lock();
            } else if queue.closed {
                return;
            } else {
                queue = self.wakeup.wait(queue);
            }
        }
    }

    fn lock(&self) -> runtime::sync::MutexGuard<'_, Queue> {
        self.queue.lock()
    }
}

fn stopping() -> Error {
    Error::busy("the node is stopping")
}

#[cfg(test)]
mod tests {
    use std::sync::mpsc::channel;

    use super::*;

    #[test]
    fn background_work_leaves_half_of_the_threads_to_requests() {
        let pool = Arc::new(ReadPool::default());
        pool.start(2).expect("the threads start");
        let (begun, begins) = channel();
        let releases = ["first", "second"].map(|name| {
            let (release, released) = channel::<()>();
            let begun = begun.clone();
            pool.submit_background(Box::new(move |_| _ = (begun.send(name), released.recv())));
            release
        });
        assert_eq!(begins.recv(), Ok("first"));
        pool.submit(Box::new(move |_| _ = begun.send("request")));
        assert_eq!(begins.recv(), Ok("request"));
        drop(releases);
        assert_eq!(begins.recv(), Ok("second"));
        pool.stop();
    }
}
