//! Keeps two transactions from committing with the same lock, after one of them has lost it (ADR 72).
//!
//! The leader's table of locks gets a new *generation* whenever it forgets locks. A *fence* has a timestamp, and stops the
//! transactions whose first lock was granted up to then. Its keys begin with [`lock_fence`](crate::Settings::lock_fence):
//!
//! ```text
//! fence              the generation, and the timestamp
//! fence timestamp    never has a value; deleted with each change, so that only earlier holders conflict with it
//! ```

use std::sync::Arc;

use api::ReadTier;
use core_types::{Decoder, Encoder};
use replicated_state::read_blocking;

use crate::{
    commit::{Committer, footprint::Footprint},
    error::KvError,
    formats::records::prefix_limit,
    group_link::GroupLink,
    replica::versions::Versions,
};

#[derive(Clone, Copy, PartialEq)]
pub(crate) enum Fence {
    /// Stops the holders that rely on the lock of a row which they do not write. It rises before anyone uses a later lock.
    Lockers = 0,
    /// Stops all other holders. A locker raises it before its commit, because an unchanged row causes them no conflict.
    Writers = 1,
}

/// The value of a fence.
#[derive(Clone, Copy, PartialEq)]
struct Loss {
    generation: u64,
    /// The locks that were granted up to this timestamp may be lost.
    until: u64,
}

/// Reads and raises the two fences of a store.
pub(crate) struct LockFences<'a> {
    link: &'a Arc<GroupLink>,
    prefix: &'static [u8],
}

impl LockFences<'_> {
    pub(crate) fn of(link: &Arc<GroupLink>) -> Option<LockFences<'_>> {
        link.node.settings.lock_fence.map(|prefix| LockFences { link, prefix })
    }

    /// Tries to stop the lockers of other generations. The caller must then ask for its locks again, to get a later grant.
    pub(crate) async fn enter(&self, generation: u64) -> Result<(), KvError> {
        self.link.learn_latest().await?;
        let latest = self.link.node.latest();
        if self.read(Fence::Lockers, latest).await?.is_some_and(|loss| loss.generation == generation)
            || (self.raise(Fence::Lockers, Loss { generation, until: latest }, latest).await?
                && self.link.node.replica.newest() > latest)
        {
            self.link.node.locks.set_fenced(generation);
        }
        Ok(())
    }

    /// Prepares the commit of a holder. Returns the range of keys that it must check from the timestamp `snapshot` on.
    ///
    /// # Errors
    /// `Conflict` if the fence has passed `granted_at` already.
    pub(crate) async fn pass(
        &self,
        fence: Fence,
        granted_at: u64,
        snapshot: u64,
    ) -> Result<[Vec<u8>; 2], KvError> {
        if granted_at < snapshot
            && self.read(fence, snapshot).await?.is_some_and(|loss| granted_at <= loss.until)
        {
            return Err(KvError::Conflict);
        }
        if fence == Fence::Lockers {
            Box::pin(self.stop_writers()).await?;
        }
        Ok([self.marker(fence, granted_at), prefix_limit(&self.key(fence))])
    }

    /// Raises the fence of writers to that of lockers.
    pub(crate) async fn stop_writers(&self) -> Result<(), KvError> {
        loop {
            let latest = self.link.node.latest();
            let Some(loss) = self.read(Fence::Lockers, latest).await? else { return Ok(()) };
            if self.read(Fence::Writers, latest).await? == Some(loss)
                || self.raise(Fence::Writers, loss, latest).await?
            {
                return Ok(());
            }
            self.link.learn_latest().await?;
        }
    }

    fn key(&self, fence: Fence) -> Vec<u8> {
        [self.prefix, &[fence as u8]].concat()
    }

    fn marker(&self, fence: Fence, timestamp: u64) -> Vec<u8> {
        [&self.key(fence)[..], &timestamp.to_be_bytes()].concat()
    }

    async fn read(&self, fence: Fence, timestamp: u64) -> Result<Option<Loss>, KvError> {
        let replica = self.link.node.replica.clone();
        self.link.make_readable(&replica, timestamp).await?;
        let key = self.key(fence);
        let get = move |tier| Versions { replica: replica.clone(), timestamp, tier }.get(&key);
        let value = match get(ReadTier::Memory) {
            Err(KvError::WouldBlock) => {
                read_blocking(&self.link.node.replica.store(), move |_| get(ReadTier::Disk)).await?
            }
            value => value,
        };
        let Some(value) = value? else { return Ok(None) };
        let mut reader = Decoder::new(&value);
        Ok(Some(Loss { generation: reader.u64("fence of locks")?, until: reader.u64("fence of locks")? }))
    }

    /// Replaces the value that a fence has at `snapshot`. Returns `false` if the caller must read it again.
    async fn raise(&self, fence: Fence, loss: Loss, snapshot: u64) -> Result<bool, KvError> {
        let mut value = Encoder::new();
        value.u64(loss.generation);
        value.u64(loss.until);
        let mut footprint = Footprint::default();
        footprint.changes.set(&self.key(fence), Some(value.into_vec().into()))?;
        footprint.changes.set(&self.marker(fence, loss.until), None)?;
        match Committer::new(self.link, self.link.node.next_session(), &Arc::new(footprint), snapshot)
            .commit()
            .await
        {
            Err(KvError::Conflict | KvError::OutcomeUnknown(_)) => Ok(false),
            committed => committed.map(|_| true),
        }
    }
}
