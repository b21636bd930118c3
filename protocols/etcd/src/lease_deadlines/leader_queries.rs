//! Asks the leader how long leases still live, and renews them.
//!
//! Thousands of clients may renew their leases every few seconds. So all queries that arrive while a notification is on
//! its way are sent together in the next one.
//!
//! ```text
//! notification = (renews u8, lease i64)...
//! answer       = (granted_s i64, remaining_ms i64)...
//! ```

use std::{mem, sync::Arc};

use api::future_of;
use core_types::{DecodeError, Decoder, Encoder, Error};
use replicated_state::GroupClient;
use runtime::sync::MutexGuard;
use tokio::sync::oneshot;

use super::LeaseDeadlines;
use crate::errors::{self, EtcdError};

/// Maximum number of queries in a notification.
const MAX_QUERIES: usize = 1000;

#[derive(Clone, Copy)]
pub(crate) struct LeaseQuery {
    pub(crate) lease: i64,
    /// `true` if the lease is renewed first.
    pub(crate) renews: bool,
}

/// The leader's answer to a query. Both times are 0 if the lease does not exist.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct RemainingTime {
    /// Time to live that the lease has after each renewal, in seconds.
    pub(crate) granted_s: i64,
    /// Time until the lease expires, in milliseconds. Not positive if it has expired and is not revoked yet.
    pub(crate) remaining_ms: i64,
}

impl LeaseQuery {
    fn encode(self, out: &mut Encoder) {
        out.u8(u8::from(self.renews));
        out.i64(self.lease);
    }

    pub(super) fn decode(encoded: &mut Decoder<'_>) -> Result<LeaseQuery, DecodeError> {
        Ok(LeaseQuery { renews: encoded.u8("renewal")? != 0, lease: encoded.i64("lease")? })
    }
}

impl RemainingTime {
    pub(super) fn encode(self, out: &mut Encoder) {
        out.i64(self.granted_s);
        out.i64(self.remaining_ms);
    }

    fn decode(encoded: &mut Decoder<'_>) -> Result<RemainingTime, DecodeError> {
        let (granted_s, remaining_ms) = (encoded.i64("granted time")?, encoded.i64("remaining time")?);
        Ok(RemainingTime { granted_s, remaining_ms })
    }
}

/// Queries that were not sent yet.
#[derive(Default)]
pub(super) struct QueryQueue {
    waiting: Vec<PendingQuery>,
    /// `true` while a task sends the queries.
    is_sending: bool,
}

type PendingQuery = (LeaseQuery, oneshot::Sender<Result<RemainingTime, EtcdError>>);

impl LeaseDeadlines {
    fn lock_queries(&self) -> MutexGuard<'_, QueryQueue> {
        self.queries.lock()
    }
}

/// Sends a query to the leader, and returns the answer.
pub(crate) async fn ask_leader(
    deadlines: &Arc<LeaseDeadlines>,
    group: &GroupClient,
    query: LeaseQuery,
) -> Result<RemainingTime, EtcdError> {
    let (sender, answer) = oneshot::channel();
    let is_sending = {
        let mut queue = deadlines.lock_queries();
        queue.waiting.push((query, sender));
        mem::replace(&mut queue.is_sending, true)
    };
    if !is_sending {
        runtime::task::spawn(send_queries(deadlines.clone(), group.clone()));
    }
    answer.await.unwrap_or(Err(errors::STOPPED))
}

/// Sends queries until none is left.
async fn send_queries(deadlines: Arc<LeaseDeadlines>, group: GroupClient) {
    loop {
        let queries: Vec<_> = {
            let mut queue = deadlines.lock_queries();
            let count = queue.waiting.len().min(MAX_QUERIES);
            queue.is_sending = count > 0;
            queue.waiting.drain(..count).collect()
        };
        if queries.is_empty() {
            return;
        }
        let mut notification = Encoder::new();
        queries.iter().for_each(|(query, _)| query.encode(&mut notification));
        let answers = future_of(|completion| group.notify_leader(notification.into_vec().into(), completion));
        let answers = answers.await.map_err(EtcdError::from);
        let mut answers = answers.as_deref().map(Decoder::new);
        for (_, sender) in queries {
            let answer = match &mut answers {
                Ok(answers) => RemainingTime::decode(answers).map_err(|error| Error::from(error).into()),
                Err(error) => Err(error.clone()),
            };
            // An error means that the client has disconnected.
            let _ = sender.send(answer);
        }
    }
}
