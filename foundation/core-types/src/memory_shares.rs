//! Divides a [`MemoryPool`] among users, so that no user can take all of it.

#![allow(clippy::disallowed_types, reason = "the locks of `runtime` are above this crate")]

use std::{
    collections::BTreeMap,
    sync::{Arc, Mutex, PoisonError},
};

use crate::MemoryPool;

/// Gives each user a [share](MemoryPool::share) of one pool. Clones have the same shares.
#[derive(Clone, Debug)]
pub struct MemoryShares {
    pool: MemoryPool,
    shares: Arc<Mutex<BTreeMap<String, MemoryPool>>>,
}

impl MemoryShares {
    /// Creates the shares of `pool`.
    pub fn new(pool: MemoryPool) -> MemoryShares {
        MemoryShares { pool, shares: Arc::default() }
    }

    /// Returns the share of `user`. Clients without a login, and the node itself, get the whole pool.
    pub fn of(&self, user: Option<&str>) -> MemoryPool {
        let Some(user) = user else { return self.pool.clone() };
        let mut shares = self.shares.lock().unwrap_or_else(PoisonError::into_inner);
        if let Some(share) = shares.get(user) {
            return share.clone();
        }
        shares.retain(|_, share| !share.is_abandoned());
        shares.entry(user.to_owned()).or_insert_with(|| self.pool.share()).clone()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_user_leaves_a_quarter_of_the_free_memory_to_the_others() {
        let shares = MemoryShares::new(MemoryPool::new(1600));
        let first = shares.of(Some("first")).try_reserve(1200);
        assert!(first.is_some() && shares.of(Some("first")).try_reserve(1).is_none());
        let second = shares.of(Some("second")).try_reserve(300);
        assert!(second.is_some() && shares.of(Some("second")).try_reserve(1).is_none());
        assert!(shares.of(Some("first")).try_reserve(1).is_none());
        assert!(shares.of(None).try_reserve(100).is_some());
        drop(first);
        assert!(shares.of(Some("second")).try_reserve(900).is_some());
    }
}
