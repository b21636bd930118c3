//! Describes the client of a call.

use std::net::SocketAddr;

use api::Principal;

use crate::{names::DatabaseName, tokens::checksum};

#[derive(Clone)]
pub(crate) struct Caller {
    pub(crate) principal: Principal,
    pub(crate) address: SocketAddr,
}

impl Caller {
    /// Returns the scope of the ids that this client gets in a database.
    pub(crate) fn scope(&self, database: &DatabaseName) -> u64 {
        checksum(&[database.full.as_bytes(), self.principal.user_name().unwrap_or_default().as_bytes()])
    }
}
