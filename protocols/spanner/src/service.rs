//! Holds what the calls of a node share, and describes a call in a session.

use std::sync::Arc;

use api::Store;
use core_types::{MemoryReservation, MemoryShares};
use protocol_common::grpc::Code;
use runtime::{Clock, Entropy, compute::ComputeQueue};
use sql::{ProtocolRecords, SqlEngine};

use crate::{
    caller::Caller,
    failure::{Failure, Outcome, ResourceKind},
    known_sessions::KnownSessions,
    names::DatabaseName,
    open_transactions::OpenTransactions,
    session_pool::SessionPool,
    tokens::SessionId,
};

pub(crate) struct Service {
    pub(crate) engine: SqlEngine,
    pub(crate) records: ProtocolRecords,
    pub(crate) store: Store,
    pub(crate) clock: Clock,
    pub(crate) entropy: Entropy,
    /// Memory for the open transactions, the results that they keep, and the requests of REST.
    pub(crate) memory: MemoryShares,
    pub(crate) pool: SessionPool,
    pub(crate) sessions: KnownSessions,
    pub(crate) transactions: OpenTransactions,
    /// Lets one call at a time search the history for the outcome of a commit. That search may be long.
    pub(crate) decision_turn: tokio::sync::Mutex<()>,
    /// The threads that translate large messages to and from JSON.
    pub(crate) translations: ComputeQueue,
}

impl Service {
    /// Reserves memory from the share of a caller.
    pub(crate) fn reserve(&self, caller: &Caller, bytes: usize) -> Outcome<MemoryReservation> {
        self.memory.of(caller.principal.user_name()).try_reserve(bytes).ok_or_else(out_of_memory)
    }
}

/// Fails unless a database exists. Returns whether its dialect is GoogleSQL.
pub(crate) async fn require_database(service: &Service, database: &DatabaseName) -> Outcome<bool> {
    let is_googlesql = service.records.is_googlesql(database.in_sql.clone()).await?;
    is_googlesql.ok_or_else(|| Failure::not_found(ResourceKind::Database, &database.full))
}

/// A call in a session.
#[derive(Clone)]
pub(crate) struct SessionCall {
    pub(crate) service: Arc<Service>,
    pub(crate) caller: Caller,
    pub(crate) database: DatabaseName,
    pub(crate) session: SessionId,
    /// See [`Caller::scope`].
    pub(crate) scope: u64,
}

impl SessionCall {
    /// Checks the name of a session. Fails with NOT_FOUND if it is another user's, or if this node has deleted it.
    pub(crate) fn new(service: Arc<Service>, caller: Caller, name: &str) -> Outcome<SessionCall> {
        let (database, id) = DatabaseName::of_session(name)?;
        let scope = caller.scope(&database);
        let session = SessionId::decode(id, scope).filter(|id| !service.sessions.is_deleted(*id));
        let session = session.ok_or_else(|| Failure::not_found(ResourceKind::Session, name))?;
        Ok(SessionCall { service, caller, database, session, scope })
    }
}

pub(crate) fn out_of_memory() -> Failure {
    let message = "the open transactions, their results and the requests of REST exceed spanner.transaction_memory_bytes; read large results in a read-only transaction";
    Failure::new(Code::ResourceExhausted, message)
}
