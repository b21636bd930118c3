//! Finds the znodes that have expired.

use super::{OperationError, ZnodeTree, expiring_znodes::NEVER};

/// Result of a search for expired znodes.
#[derive(Debug, Default, PartialEq, Eq)]
pub(crate) struct ExpiredZnodes {
    pub(crate) paths: Vec<String>,
    /// Znodes that must be read from the disk before the server knows whether they have expired.
    pub(crate) not_in_memory: Vec<String>,
    /// The last path that was checked, if more znodes may follow.
    pub(crate) last: Option<String>,
}

impl ZnodeTree {
    /// Checks the next `count` containers and znodes with a time to live, in the order of their paths. The search
    /// begins after the path `previous`.
    pub(crate) fn find_expired(
        &mut self,
        now: runtime::ExpiryTime,
        previous: &str,
        count: usize,
    ) -> ExpiredZnodes {
        let time_ms = now.millis() as i64;
        let checked = self.expiring_znodes.reaped(previous, count);
        let last = checked.last().filter(|_| checked.len() == count);
        let mut expired_znodes =
            ExpiredZnodes { last: last.map(|(path, _)| (**path).to_owned()), ..ExpiredZnodes::default() };
        for (path, _) in checked.into_iter().filter(|(_, at_ms)| *at_ms <= time_ms) {
            match self.check_expired(&path, time_ms) {
                Ok(true) => expired_znodes.paths.push(path.into()),
                Err(OperationError::WouldBlock) => expired_znodes.not_in_memory.push(path.into()),
                // A read error is ignored here. The next operation that needs the znode reports the error.
                Ok(false) | Err(_) => {}
            }
        }
        self.cache.trim(&mut self.acls);
        expired_znodes
    }

    /// Returns true if the znode at `path` has expired. Returns false if the znode cannot be read without waiting.
    pub(crate) fn is_expired(&mut self, path: &str, time_ms: i64) -> bool {
        self.check_expired(path, time_ms) == Ok(true)
    }

    fn check_expired(&mut self, path: &str, time_ms: i64) -> Result<bool, OperationError> {
        let Some(slot_index) = self.find(path)? else { return Ok(false) };
        let is_expired = self.node(slot_index).is_expired(time_ms);
        if !is_expired {
            let next_check_ms = self.node(slot_index).due_after().unwrap_or(NEVER);
            self.expiring_znodes.look_at(path, next_check_ms);
        }
        Ok(is_expired)
    }
}
