//! Compresses and decompresses records outside of the worker threads, whose other connections would have to wait.

use std::sync::Arc;

use tokio::sync::Semaphore;

use crate::errors::ErrorCode;

/// Maximum number of jobs at a time. This bounds their memory: a job holds up to 64 MiB of records, and copies of them.
const MAX_JOBS: usize = 2;

/// Runs jobs on blocking threads, in the order of their arrival.
pub(crate) struct CodecThreads(Arc<Semaphore>);

impl Default for CodecThreads {
    fn default() -> CodecThreads {
        CodecThreads(Arc::new(Semaphore::new(MAX_JOBS)))
    }
}

impl CodecThreads {
    /// Returns the result of `job`. Fails if the runtime shuts down meanwhile.
    pub(crate) async fn run<T: Send + 'static>(
        &self,
        job: impl FnOnce() -> T + Send + 'static,
    ) -> Result<T, ErrorCode> {
        let permit = self.0.clone().acquire_owned().await;
        let running = runtime::task::spawn_blocking(move || {
            // The job counts until it ends, even if its client has left.
            let _permit = permit;
            job()
        });
        running.await.map_err(|_| ErrorCode::KafkaStorageError)
    }
}
