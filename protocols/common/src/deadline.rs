//! Defines the timers that end the waits of a connection.

use std::{future::pending, pin::Pin, time::Duration};

pub(crate) type Deadline = Pin<Box<dyn Future<Output = ()> + Send>>;

pub(crate) fn after(ms: u64) -> Deadline {
    Box::pin(runtime::time::sleep(Duration::from_millis(ms)))
}

pub(crate) async fn expiry(deadline: &mut Option<Deadline>) {
    match deadline {
        Some(deadline) => deadline.await,
        None => pending().await,
    }
}
