//! Runs work that waits for a disk, without holding up the tasks that serve clients.

use core_types::Error;
use runtime::Disk;

/// Runs `work` on a thread for blocking work. For a disk in memory, runs it at once, so that simulations need no async
/// runtime.
pub async fn on_disk<T: Send + 'static>(
    disk: &Disk,
    work: impl FnOnce() -> Result<T, Error> + Send + 'static,
) -> Result<T, Error> {
    if !disk.is_real() {
        return work();
    }
    runtime::task::spawn_blocking(work).await.unwrap_or_else(|_| Err(Error::busy("the process is stopping")))
}
