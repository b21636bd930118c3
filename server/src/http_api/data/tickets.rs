//! Keeps the tickets for downloads. A browser can save a large file only through a link, and a link has no credentials.

use std::{collections::BTreeMap, time::Duration};

use api::Principal;
use core_types::Error;
use credentials::token_verifier;
use runtime::{Env, sync::Mutex};

const LIFETIME: Duration = Duration::from_secs(30);
/// Maximum number of unused tickets of one user.
const TICKETS_MAX: usize = 32;

/// Allows one download with the permissions of a user.
pub(super) struct Ticket {
    pub(super) principal: Principal,
    pub(super) model: &'static str,
    pub(super) path: Vec<String>,
}

pub(super) struct Tickets {
    env: Env,
    /// Each ticket with the time since boot at which it expires, by the hash of its secret.
    unused: Mutex<BTreeMap<String, (Ticket, Duration)>>,
}

impl Tickets {
    pub(super) fn new(env: Env) -> Tickets {
        Tickets { env, unused: Mutex::default() }
    }

    /// Returns the secret of a new ticket.
    pub(super) fn issue(&self, ticket: Ticket) -> Result<String, Error> {
        let (now, mut unused) = (self.env.clock.time_since_boot(), self.unused.lock());
        unused.retain(|_, (_, until)| now < *until);
        let own =
            unused.values().filter(|(other, _)| other.principal.user_name() == ticket.principal.user_name());
        if own.count() >= TICKETS_MAX {
            return Err(Error::busy("too many downloads have not begun yet"));
        }
        let secret = core_types::to_hex(&self.env.entropy.bytes::<32>());
        unused.insert(token_verifier(&secret), (ticket, now + LIFETIME));
        Ok(secret)
    }

    pub(super) fn take(&self, secret: &str) -> Result<Ticket, Error> {
        match self.unused.lock().remove(&token_verifier(secret)) {
            Some((ticket, until)) if self.env.clock.time_since_boot() < until => Ok(ticket),
            _ => Err(Error::not_found("this ticket was used, or has expired")),
        }
    }
}
