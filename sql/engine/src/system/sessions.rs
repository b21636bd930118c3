//! Computes the relations and the functions that show and end the sessions of this node.

use std::collections::BTreeMap;

use kv::{LockMode, ReportedLock, session_of};
use sql_types::{Datum, Inet, SqlResult, count_long_work};

use super::{
    layouts::{PG_NAMESPACE, Row, Rows},
    roles::VisibleRoles,
    session_state::SessionState,
};
use crate::{
    activity::SessionActivity,
    keys::{LockTarget, lock_target},
    progress::CommandProgress,
};

/// Returns the kind of a lock in `pg_locks`. Whoever waits for a row waits for the end of a transaction.
fn lock_type(lock: &ReportedLock) -> &'static str {
    match lock_target(&lock.key) {
        LockTarget::Definition { .. } => "relation",
        LockTarget::Advisory { .. } => "advisory",
        LockTarget::Other => "transactionid",
    }
}

/// Returns whether the client may see the statements of a session, and end it.
fn is_own(state: &SessionState, session: &SessionActivity) -> bool {
    state.rights.owns_session(session.login.as_deref(), session.database.oid == state.schema.database.oid)
}

pub(super) fn pg_stat_activity(state: &SessionState, rows: &mut Rows) {
    let awaited = state.activity.locks().into_iter().filter(|lock| lock.behind.is_some());
    let awaited = BTreeMap::from_iter(awaited.map(|lock| (session_of(lock.transaction), lock_type(&lock))));
    let roles = VisibleRoles::new(state);
    let role_oids = BTreeMap::from_iter(roles.summaries().map(|(oid, name, ..)| (name, oid)));
    for (id, session) in state.activity.sessions() {
        let (mut row, status) = (add_session(rows, &session), session.status.lock().clone());
        if !is_own(state, &session) {
            row.set("query", "<insufficient privilege>");
            continue;
        }
        let (text, began) = status.statement.unzip();
        row.set("usename", session.user.as_str())
            .set("usesysid", role_oids.get(session.user.as_str()).copied());
        row.set("application_name", Datum::Text(status.application)).set("backend_type", "client backend");
        row.set("state", status.state).set("query", Datum::Text(text.unwrap_or_default()));
        let times = [
            ("backend_start", Some(session.started_at)),
            ("xact_start", status.transaction_time),
            ("query_start", began),
            ("state_change", Some(status.changed_at)),
        ];
        for (column, time) in times {
            row.set(column, time.map(Datum::Timestamp));
        }
        if let Some(address) = session.address {
            row.set("client_addr", Inet::new(address.ip(), None).map(Inet::to_datum))
                .set("client_port", i32::from(address.port()));
        }
        let event = awaited
            .get(&id)
            .map(|kind| ("Lock", *kind))
            .or((status.state != "active").then_some(("Client", "ClientRead")));
        row.set("wait_event_type", event.map(|event| event.0)).set("wait_event", event.map(|event| event.1));
    }
}

pub(super) fn pg_stat_progress_copy(state: &SessionState, rows: &mut Rows) {
    add_progress(state, rows, "COPY", |row, progress| {
        row.set("type", "PIPE").set("bytes_total", 0).set("tuples_excluded", 0);
        row.set("bytes_processed", progress.bytes as i64).set("tuples_processed", progress.rows as i64);
    });
}

pub(super) fn pg_stat_progress_create_index(state: &SessionState, rows: &mut Rows) {
    add_progress(state, rows, "CREATE INDEX", |row, progress| {
        let (done, total) = (progress.rows as i64, progress.total_rows.max(progress.rows) as i64);
        let phase = if progress.is_storing {
            "building index: loading tuples in tree"
        } else {
            "building index: scanning table"
        };
        row.set("index_relid", progress.index).set("phase", phase);
        // Monitoring queries often divide `blocks_done` by `blocks_total`, so each row is reported as one block.
        row.set("tuples_done", done)
            .set("tuples_total", total)
            .set("blocks_done", done)
            .set("blocks_total", total);
        for column in
            ["lockers_total", "lockers_done", "current_locker_pid", "partitions_total", "partitions_done"]
        {
            row.set(column, 0);
        }
    });
}

/// Adds a row for each session whose command begins with `kind`. Only the client's own sessions get the details.
fn add_progress(
    state: &SessionState,
    rows: &mut Rows,
    kind: &str,
    set_details: impl Fn(&mut Row<'_>, CommandProgress),
) {
    for session in state.activity.sessions().values() {
        let Some(progress) = session.progress.get().filter(|it| it.command.starts_with(kind)) else {
            continue;
        };
        let mut row = add_session(rows, session);
        if is_own(state, session) {
            row.set("relid", progress.table).set("command", progress.command);
            set_details(&mut row, progress);
        }
    }
}

/// Adds a row with the columns that everybody may see.
fn add_session<'r>(rows: &'r mut Rows, session: &SessionActivity) -> Row<'r> {
    let mut row = rows.add();
    row.set("pid", session.process_id)
        .set("datid", session.database.oid)
        .set("datname", session.database.name.as_str());
    row
}

pub(super) fn pg_locks(state: &SessionState, rows: &mut Rows) {
    let sessions = state.activity.sessions();
    for lock in state.activity.locks() {
        let Some(session) = sessions.get(&session_of(lock.transaction)) else { continue };
        let mut row = rows.add();
        row.set("locktype", lock_type(&lock)).set("pid", session.process_id);
        row.set("mode", mode_name(lock.mode)).set("granted", lock.behind.is_none());
        set_target(&mut row, state, lock_target(&lock.key));
    }
}

fn set_target(row: &mut Row<'_>, state: &SessionState, target: LockTarget) {
    match target {
        LockTarget::Definition { database, oid }
            if database == state.schema.database.oid && state.schema.namespaces.contains_key(&oid) =>
        {
            row.set("locktype", "object").set("database", database);
            row.set("classid", PG_NAMESPACE).set("objid", oid).set("objsubid", 0);
        }
        LockTarget::Definition { database, oid } => _ = row.set("database", database).set("relation", oid),
        LockTarget::Advisory { database, numbers } => {
            let (first, last) = (numbers[0], numbers[numbers.len() - 1]);
            let high = if numbers.len() == 1 { first >> 32 } else { first };
            row.set("database", database).set("objsubid", numbers.len() as i64);
            row.set("classid", high as u32).set("objid", last as u32);
        }
        LockTarget::Other => {}
    }
}

fn mode_name(mode: LockMode) -> String {
    if mode.is_of_table() && mode != LockMode::TableShare {
        format!("{mode:?}Lock")
    } else {
        "ShareLock".to_owned()
    }
}

/// Returns the process ids of this node's sessions for which a session waits.
pub(super) fn blocking_process_ids(state: &SessionState, process_id: i64) -> SqlResult<Datum> {
    count_long_work()?;
    let sessions = state.activity.sessions();
    let id_of =
        |transaction| sessions.get(&session_of(transaction)).map(|session| i64::from(session.process_id));
    let own = state.activity.locks().into_iter().filter(|lock| id_of(lock.transaction) == Some(process_id));
    Ok(Datum::array(own.filter_map(|lock| id_of(lock.behind?)).map(Datum::Int).collect()))
}

/// Cancels the statement of a session, or closes its connection. Returns `false` if this node has no such session.
pub(super) fn signal(state: &SessionState, process_id: i64, terminates: bool) -> SqlResult<Datum> {
    state.rights.require_unrestricted(if terminates {
        "pg_terminate_backend"
    } else {
        "pg_cancel_backend"
    })?;
    // A short run could be abandoned after the effect.
    count_long_work()?;
    let mut sessions = state.activity.sessions().into_values();
    let Some(session) = sessions.find(|session| i64::from(session.process_id) == process_id) else {
        return Ok(false.into());
    };
    if !is_own(state, &session) {
        return Err(state.rights.refused_role(
            &session.user,
            "must be a superuser or the same user to end a session or its statement",
        ));
    }
    if terminates {
        session.termination.notify_one()
    } else {
        session.canceller.cancel()
    }
    Ok(true.into())
}
