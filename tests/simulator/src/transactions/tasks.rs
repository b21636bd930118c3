//! Keeps the async tasks of all hosts. The scheduler decides when a task that was woken is polled.

use std::{
    collections::{BTreeMap, BTreeSet},
    mem,
    pin::Pin,
    sync::Arc,
    task::{Context, Wake, Waker},
};

use runtime::sync::Mutex;

pub(crate) type TaskId = u64;

type WokenTasks = Arc<Mutex<BTreeSet<TaskId>>>;

struct TaskWaker(TaskId, WokenTasks);

impl Wake for TaskWaker {
    fn wake(self: Arc<Self>) {
        self.1.lock().insert(self.0);
    }
}

struct Task {
    host: usize,
    future: Pin<Box<dyn Future<Output = ()>>>,
    waker: Waker,
}

#[derive(Default)]
pub(crate) struct Tasks {
    running: BTreeMap<TaskId, Task>,
    woken: WokenTasks,
    last_id: TaskId,
}

impl Tasks {
    pub(crate) fn spawn(&mut self, host: usize, future: impl Future<Output = ()> + 'static) -> TaskId {
        self.last_id += 1;
        let waker = Waker::from(Arc::new(TaskWaker(self.last_id, self.woken.clone())));
        waker.wake_by_ref();
        self.running.insert(self.last_id, Task { host, future: Box::pin(future), waker });
        self.last_id
    }

    /// Returns the host of a task, or `None` if the task has ended.
    pub(crate) fn host_of(&self, id: TaskId) -> Option<usize> {
        self.running.get(&id).map(|task| task.host)
    }

    /// Returns the tasks that were woken since the last call.
    pub(crate) fn take_woken(&self) -> BTreeSet<TaskId> {
        mem::take(&mut *self.woken.lock())
    }

    pub(crate) fn poll(&mut self, id: TaskId) {
        if let Some(task) = self.running.get_mut(&id)
            && task.future.as_mut().poll(&mut Context::from_waker(&task.waker)).is_ready()
        {
            self.running.remove(&id);
        }
    }

    pub(crate) fn kill_all_of(&mut self, host: usize) {
        self.running.retain(|_, task| task.host != host);
    }
}
