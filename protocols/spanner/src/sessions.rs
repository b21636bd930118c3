//! Creates, lists and deletes sessions.
//!
//! A session is only a name, which every node accepts, also after a restart. Each node remembers the newest sessions that it has
//! created, deleted or begun a transaction in. That serves their labels, lists, and the one transaction of a regular session.

use std::{collections::BTreeMap, sync::Arc};

use prost::Message;

use crate::{
    admin::page_of,
    caller::Caller,
    failure::{Failure, Outcome},
    known_sessions::KnownSession,
    messages::{CreateSessionsRequest, ListRequest, ListResponse, Session, Timestamp},
    names::DatabaseName,
    service::{Service, SessionCall, require_database},
    tokens::SessionId,
};

/// Maximum size of the labels of a session, in bytes. Each counts [`LABEL_BYTES`] more.
const MAX_LABELS_BYTES: usize = 4 << 10;
const LABEL_BYTES: usize = 32;
/// Maximum number of sessions that one call creates. Clients ask again for the others.
const MAX_BATCH: i32 = 100;

fn describe(
    database: &DatabaseName,
    scope: u64,
    id: SessionId,
    labels: &BTreeMap<String, String>,
) -> Session {
    Session {
        name: format!("{}/sessions/{}", database.full, id.encode(scope)),
        labels: labels.clone(),
        create_time: Timestamp::of_micros(id.created_at),
        approximate_last_use_time: Timestamp::of_micros(id.created_at),
        creator_role: String::new(),
        multiplexed: id.is_multiplexed(),
    }
}

/// Creates the sessions of `CreateSession` or of `BatchCreateSessions`.
pub(crate) async fn create(
    service: &Service,
    caller: &Caller,
    request: CreateSessionsRequest,
    is_batch: bool,
) -> Outcome<Vec<Session>> {
    let (database, template) = (DatabaseName::parse(&request.database)?, request.session.unwrap_or_default());
    let count = if is_batch { request.session_count.min(MAX_BATCH) } else { 1 };
    if count < 1 || (is_batch && template.multiplexed) {
        return Err(Failure::invalid(
            "a batch needs a positive session_count, and cannot have multiplexed sessions",
        ));
    } else if template.labels.iter().map(|(key, value)| LABEL_BYTES + key.len() + value.len()).sum::<usize>()
        > MAX_LABELS_BYTES
    {
        return Err(Failure::invalid(format!(
            "the labels of a session have more than {MAX_LABELS_BYTES} bytes"
        )));
    } else if !template.creator_role.is_empty() {
        return Err(Failure::unsupported("a database role"));
    }
    require_database(service, &database).await?;
    let (labels, scope) = (Arc::new(template.labels), caller.scope(&database));
    let create = |_| {
        let id = SessionId::new(service.clock.wall_micros(), service.entropy.u64(), template.multiplexed);
        service
            .sessions
            .change(id, |session| (session.scope, session.labels) = (Some(scope), labels.clone()));
        describe(&database, scope, id, &labels)
    };
    Ok((0..count).map(create).collect())
}

pub(crate) async fn get(call: SessionCall) -> Outcome<Session> {
    require_database(&call.service, &call.database).await?;
    let labels = call.service.sessions.0.lock().get(&call.session).map(|session| session.labels.clone());
    Ok(describe(&call.database, call.scope, call.session, &labels.unwrap_or_default()))
}

/// Lists the regular sessions that this node has created for the caller.
pub(crate) async fn list(service: &Service, caller: &Caller, request: ListRequest) -> Outcome<ListResponse> {
    let database = DatabaseName::parse(&request.parent)?;
    require_database(service, &database).await?;
    let scope = caller.scope(&database);
    let is_listed = |(id, session): &(&SessionId, &KnownSession)| {
        session.scope == Some(scope) && !session.is_deleted && !id.is_multiplexed()
    };
    let listed: Vec<_> = service
        .sessions
        .0
        .lock()
        .iter()
        .filter(is_listed)
        .map(|(id, session)| (*id, session.labels.clone()))
        .collect();
    let by_name = listed.into_iter().map(|(id, labels)| (id.encode(scope), (id, labels))).collect();
    let (page, next_page_token) = page_of(by_name, &request)?;
    let items = page
        .iter()
        .map(|(id, labels)| describe(&database, scope, *id, labels).encode_to_vec().into())
        .collect();
    Ok(ListResponse { items, next_page_token })
}

/// Deletes a regular session, and rolls its transaction back.
pub(crate) fn delete(call: &SessionCall) -> Outcome<()> {
    if call.session.is_multiplexed() {
        return Err(Failure::invalid("a multiplexed session cannot be deleted"));
    }
    call.abandon_transaction();
    call.service.sessions.change(call.session, |session| {
        *session = KnownSession { is_deleted: true, ..KnownSession::default() }
    });
    Ok(())
}
