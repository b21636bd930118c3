//! Collects the bytes of an upload into batches, and gives most of its memory back while its client is slow.

use std::{future::poll_fn, pin::pin, task::Poll, time::Duration};

use bytes::Bytes;
use core_types::{Error, MemoryPool, MemoryReservation};
use futures_util::FutureExt;

use super::transfer::{BATCH, transfer_memory};
use crate::deadline::{Deadline, after};

/// Time within which a fast client fills a batch, in milliseconds.
const FAST_MS: u64 = 200;
/// Size of a batch of a slow client, in bytes. A paused writer keeps up to the same amount.
const SLOW_BATCH_BYTES: usize = 64 << 10;
/// Time between two attempts to get the memory again, and the number of attempts.
const ATTEMPTS: (Duration, u32) = (Duration::from_millis(20), 3_000);

/// Number of writers for which [`Uploads`] has spare memory.
const SPARE_WRITERS: usize = 4;

/// Lends spare memory to the uploads of one listener, for one batch at a time.
/// Paused uploads can thus finish even if they fill their user's memory pool.
#[derive(Clone)]
pub struct Uploads {
    spare: MemoryPool,
}

impl Default for Uploads {
    fn default() -> Uploads {
        Uploads { spare: MemoryPool::new(SPARE_WRITERS * transfer_memory(u64::MAX)) }
    }
}

/// Holds the received bytes of an upload until they are passed to its writer.
pub struct UploadBatch {
    memory: MemoryReservation,
    /// Size of `memory` while the writer works, in bytes.
    working_bytes: usize,
    uploads: Uploads,
    /// Spare memory that the writer uses if `memory` could not grow.
    borrowed: Option<MemoryReservation>,
    pieces: Vec<Bytes>,
    bytes: usize,
    /// Time at which the client counts as slow. `None` until the batch first waits for bytes.
    deadline: Option<Deadline>,
    /// `true` once the deadline has passed. Keeps its value until the next batch begins.
    is_late: bool,
    has_ended: bool,
}

impl UploadBatch {
    /// Creates the batch of an upload that has reserved its [`transfer_memory`].
    pub fn new(memory: MemoryReservation, uploads: &Uploads) -> UploadBatch {
        UploadBatch {
            working_bytes: memory.bytes(),
            memory,
            uploads: uploads.clone(),
            borrowed: None,
            pieces: Vec::new(),
            bytes: 0,
            deadline: None,
            is_late: false,
            has_ended: false,
        }
    }

    /// Adds the bytes that `next` receives, and returns whether the batch needs more. `next` returns `None` at the end.
    /// An empty piece ends the batch.
    /// If the client is slow, runs `pause` meanwhile, which must [free the writer's buffers](api::ContentWriter::pause).
    ///
    /// # Errors
    /// Those of `next` and `pause`.
    pub async fn gather<E: From<P>, P>(
        &mut self,
        next: impl Future<Output = Result<Option<Bytes>, E>>,
        pause: impl Future<Output = Result<(), P>>,
    ) -> Result<bool, E> {
        if self.has_ended {
            return Ok(false);
        }
        let mut next = pin!(next);
        let was_late = self.deadline.is_none() && std::mem::take(&mut self.is_late);
        let deadline = self.deadline.get_or_insert_with(|| after(FAST_MS));
        let in_time = poll_fn(|context| match next.as_mut().poll(context) {
            Poll::Pending if was_late => Poll::Ready(None),
            Poll::Pending => deadline.poll_unpin(context).map(|()| {
                self.is_late = true;
                None
            }),
            received => received.map(Some),
        });
        let in_time = if self.borrowed.is_some() { None } else { in_time.await };
        let received = match in_time {
            Some(received) => received,
            None => {
                pause.await?;
                self.borrowed = None;
                // Copy the pieces, because each piece keeps its whole receive buffer alive.
                self.pieces = Vec::from_iter((self.bytes > 0).then(|| self.pieces.concat().into()));
                self.memory
                    .resize(self.memory.bytes().min(SLOW_BATCH_BYTES + self.bytes.max(SLOW_BATCH_BYTES)));
                next.await
            }
        };
        let Some(piece) = received? else {
            self.has_ended = true;
            return Ok(false);
        };
        let is_idle = piece.is_empty();
        self.bytes += piece.len();
        self.pieces.push(piece);
        let max_bytes = if self.memory.bytes() < self.working_bytes { SLOW_BATCH_BYTES } else { BATCH.0 };
        Ok(!self.is_late && !is_idle && self.bytes < max_bytes && self.pieces.len() < BATCH.1)
    }

    /// Returns the gathered bytes, as soon as the writer has memory for them. Returns `None` at the end of the upload.
    ///
    /// # Errors
    /// `Busy` if other transfers have kept the memory for a minute.
    pub async fn take(&mut self) -> Result<Option<Vec<Bytes>>, Error> {
        for _ in 0..ATTEMPTS.1 {
            if self.borrowed.is_none() && !self.memory.try_resize(self.working_bytes) {
                self.borrowed = self.uploads.spare.try_reserve(self.working_bytes);
            }
            if self.borrowed.is_some() || self.memory.bytes() == self.working_bytes {
                self.bytes = 0;
                self.deadline = None;
                return Ok(Some(std::mem::take(&mut self.pieces)).filter(|pieces| !pieces.is_empty()));
            }
            runtime::time::sleep(ATTEMPTS.0).await;
        }
        Err(Error::busy("the node has too many transfers in progress"))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::serve::tests::run;

    #[test]
    fn a_paused_upload_ends_although_other_transfers_have_taken_its_memory() {
        run(async {
            let working_bytes = transfer_memory(u64::MAX);
            let (pool, uploads) = (MemoryPool::new(working_bytes), Uploads::default());
            let mut batch = UploadBatch::new(pool.reserve(working_bytes), &uploads);
            let pause = || async { Ok::<(), Error>(()) };
            let slowly = async {
                runtime::time::sleep(Duration::from_millis(FAST_MS + 50)).await;
                Ok::<_, Error>(Some(Bytes::from("abc")))
            };
            assert_eq!(batch.gather(slowly, pause()).await.ok(), Some(false));
            assert_eq!(pool.used(), 2 * SLOW_BATCH_BYTES);
            let _others = pool.reserve(working_bytes - pool.used());
            assert_eq!(batch.take().await.ok(), Some(Some(vec![Bytes::from("abc")])));
            assert_eq!(uploads.spare.used(), working_bytes);
            // The spare memory returns before the upload waits for its client again.
            let end = async { Ok::<_, Error>(None).inspect(|_| assert_eq!(uploads.spare.used(), 0)) };
            assert_eq!(batch.gather(end, pause()).await.ok(), Some(false));
            assert_eq!(batch.take().await.ok(), Some(None));
        });
    }
}
