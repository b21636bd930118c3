//! Keeps the portals of a session. A portal is a prepared statement with its parameters, and later its unsent rows.

use std::{collections::BTreeMap, sync::Arc};

use core_types::MemoryReservation;
use sql::{CommandTag, PreparedSql, ResultRows, SqlSession};
use sql_types::{Datum, SqlError, SqlResult, SqlState};

use crate::frontend::Formats;

const MAX_PORTALS: usize = 1_000;

pub(crate) struct Portal {
    /// Numbers the portals and cursors of a session in the order of their creation, for `ROLLBACK TO`.
    pub(crate) number: u64,
    pub(crate) prepared: Arc<PreparedSql>,
    pub(crate) result_formats: Formats,
    pub(crate) state: PortalState,
    /// Memory of the name, the formats, the parameters and small results.
    pub(crate) reservation: MemoryReservation,
}

pub(crate) enum PortalState {
    /// The statement has not run yet. It will get these parameters.
    Bound(Vec<Datum>),
    /// The statement has begun, and the client may ask for further rows.
    Suspended(ResultRows),
    /// The client has got all rows. A further Execute gets only this tag.
    Exhausted(CommandTag),
    /// The statement has failed, or has run and returns no rows.
    Done,
}

/// The portals of the present transaction, by name.
#[derive(Default)]
pub(crate) struct Portals {
    transaction_number: u64,
    /// Most clients use only the portal with the empty name, which therefore needs no entry in the map.
    unnamed: Option<Portal>,
    named: BTreeMap<String, Portal>,
}

impl Portals {
    /// Removes the portals whose transaction has ended, or that are newer than a savepoint to which it has returned.
    pub(crate) fn remove_closed(&mut self, session: &mut SqlSession) {
        let transaction_number = session.transaction_number();
        if self.transaction_number != transaction_number {
            self.transaction_number = transaction_number;
            self.clear();
        }
        if let Some(first) = session.take_first_closed_portal() {
            self.unnamed.take_if(|portal| portal.number >= first);
            self.named.retain(|_, portal| portal.number < first);
        }
    }

    pub(crate) fn clear(&mut self) {
        self.unnamed = None;
        self.named.clear();
    }

    /// Fails unless a new portal may have this name.
    pub(crate) fn check_new(&self, name: &str) -> SqlResult<()> {
        if self.named.contains_key(name) {
            return Err(SqlError::new(
                SqlState::DUPLICATE_CURSOR,
                format!("cursor \"{name}\" already exists"),
            ));
        }
        if !name.is_empty() && self.named.len() >= MAX_PORTALS {
            let message = format!("a transaction can have at most {MAX_PORTALS} portals");
            return Err(SqlError::new(SqlState::PROGRAM_LIMIT_EXCEEDED, message));
        }
        Ok(())
    }

    pub(crate) fn insert(&mut self, name: &str, portal: Portal) {
        if name.is_empty() {
            self.unnamed = Some(portal);
        } else {
            self.named.insert(name.to_owned(), portal);
        }
    }

    pub(crate) fn get(&self, name: &str) -> Option<&Portal> {
        if name.is_empty() { self.unnamed.as_ref() } else { self.named.get(name) }
    }

    pub(crate) fn remove(&mut self, name: &str) -> Option<Portal> {
        if name.is_empty() { self.unnamed.take() } else { self.named.remove(name) }
    }
}

pub(crate) fn unknown_portal(name: &str) -> SqlError {
    SqlError::new(SqlState::INVALID_CURSOR_NAME, format!("portal \"{name}\" does not exist"))
}
