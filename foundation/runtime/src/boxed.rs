//! Gives all tasks with the same result one type. Otherwise, tokio's code for tasks is compiled again for each caller.

use std::pin::Pin;

/// The future of a task.
pub(crate) type BoxFuture<T> = Pin<Box<dyn Future<Output = T> + Send>>;

/// The work of a thread.
pub(crate) type BoxJob<T> = Box<dyn FnOnce() -> T + Send>;
