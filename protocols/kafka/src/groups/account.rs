//! Counts the memory of a group or a transaction in the share of a user, so that no user takes what others need.
//!
//! The whole memory counts for the last user who has enlarged it. If it stayed with its creator, another user could fill
//! the creator's share.

use core_types::{MemoryReservation, MemoryShares};
use serde::{Deserialize, Serialize};

/// The user of a group or a transaction, and its memory. Only the user is stored.
#[derive(Debug, Default, Serialize, Deserialize)]
pub(super) struct Account {
    /// `None` as long as only clients without a login have enlarged the memory.
    user: Option<String>,
    #[serde(skip)]
    memory: Option<MemoryReservation>,
}

impl Account {
    /// Returns an empty account of the same user.
    pub(super) fn of_same_user(&self) -> Account {
        Account { user: self.user.clone(), memory: None }
    }

    pub(super) fn user(&self) -> Option<&str> {
        self.user.as_deref()
    }

    /// Counts `bytes` after a change by `user`, even beyond the share. Returns true if the account has a new user.
    pub(super) fn set(&mut self, shares: &MemoryShares, user: Option<&str>, bytes: usize) -> bool {
        let has_grown = bytes > self.memory.as_ref().map_or(0, MemoryReservation::bytes);
        let has_new_user = has_grown && user.is_some() && user != self.user();
        if has_new_user {
            *self = Account { user: user.map(str::to_owned), memory: None };
        }
        self.memory.get_or_insert_with(|| shares.of(self.user.as_deref()).reserve(0)).resize(bytes);
        has_new_user
    }
}
