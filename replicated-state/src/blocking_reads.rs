//! Reads the durable state on a thread that may wait for the disk.

use std::sync::Arc;

use api::StateStore;
use core_types::Error;
use tokio::sync::oneshot;

/// Runs `job` on a thread that may wait for the disk. The job gets the store, or an error if no thread can take it.
pub fn run_blocking(
    store: &Arc<dyn StateStore>,
    job: impl FnOnce(Result<&dyn StateStore, Error>) + Send + 'static,
) {
    let own = store.clone();
    store.spawn_blocking(Box::new(move |ready| job(ready.map(|()| &*own))));
}

/// Returns the result of `query`, which runs on a thread that may wait for the disk. `query` gets a function that
/// returns true once the returned future was dropped, so that it can end early.
///
/// # Errors
/// If no thread can take the query.
pub async fn read_blocking<T: Send + 'static>(
    store: &Arc<dyn StateStore>,
    query: impl FnOnce(&dyn Fn() -> bool) -> T + Send + 'static,
) -> Result<T, Error> {
    let (sender, receiver) = oneshot::channel();
    run_blocking(store, move |ready| {
        let result = ready.map(|_| query(&|| sender.is_closed()));
        // An error means that the request was cancelled.
        let _ = sender.send(result);
    });
    receiver.await.unwrap_or_else(|_| Err(Error::busy("the node is stopping")))
}
