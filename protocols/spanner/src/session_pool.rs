//! Keeps unused sessions of the engine, so that the next transaction of their user finds its plans.

use api::Principal;
use protocol_common::grpc::Code;
use runtime::sync::Mutex;
use sql::{SqlSession, with_statement_threads};

use crate::{
    failure::{Failure, Outcome},
    names::DatabaseName,
};

/// Maximum number of unused sessions of a node.
const MAX_IDLE_SESSIONS: usize = 128;
/// A session of the engine, with its user and its database.
pub(crate) struct PooledSession {
    pub(crate) sql: Box<SqlSession>,
    pub(crate) principal: Principal,
    pub(crate) database: String,
}

/// The unused sessions. The most recently used one is last.
#[derive(Default)]
pub(crate) struct SessionPool(Mutex<Vec<PooledSession>>);

impl SessionPool {
    pub(crate) fn take(&self, principal: &Principal, database: &DatabaseName) -> Option<PooledSession> {
        let mut idle = self.0.lock();
        let position = idle
            .iter()
            .rposition(|session| session.principal == *principal && session.database == database.in_sql)?;
        Some(idle.remove(position))
    }

    /// Adds a session that was [reset](SqlSession::reset). The call of [`on_threads`] that has used it must have returned.
    pub(crate) fn put(&self, session: PooledSession) {
        let mut idle = self.0.lock();
        idle.push(session);
        let oldest = (idle.len() > MAX_IDLE_SESSIONS).then(|| idle.remove(0));
        drop((idle, oldest));
    }

    /// Closes the sessions of users who may no longer log in.
    pub(crate) fn retain(&self, is_valid: impl Fn(&Principal) -> bool) {
        let closed = Vec::from_iter(self.0.lock().extract_if(.., |session| !is_valid(&session.principal)));
        drop(closed);
    }
}

/// Runs work with a session, which moves to a compute thread when it is long. Dropping the future stops the work, and closes
/// the session.
pub(crate) fn on_threads<T: Send + 'static>(
    work: impl Future<Output = Outcome<T>> + Send + 'static,
) -> impl Future<Output = Outcome<T>> {
    // The work is large, and would otherwise be part of the caller's future.
    let work = Box::pin(work);
    async {
        with_statement_threads(work)
            .await
            .unwrap_or_else(|| Err(Failure::new(Code::Internal, "the thread of the request has failed")))
    }
}
