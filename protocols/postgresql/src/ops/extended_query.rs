//! Executes Parse, Bind, Describe, Execute and Close.

use std::mem;

use sql::{ParsedStatement, StatementOutcome, TransactionStatus};
use sql_types::{SqlError, SqlResult, SqlState, SqlType};

use super::results::{complete_or_rows, send_rows};
use crate::{
    backend::{self, Signal},
    client::Client,
    failure::Failure,
    frontend::{Bind, Formats, Object},
    portal::{Portal, PortalState, unknown_portal},
    reservation::resize_reservation,
    values,
};

pub(super) async fn parse(
    client: &mut Client<'_>,
    name: &str,
    query: &str,
    type_oids: &[u32],
) -> Result<(), Failure> {
    if name.is_empty() {
        client.session.remove_prepared(name);
    }
    let mut statements = client.session.parse(query).await?;
    if statements.len() > 1 {
        let message = "cannot insert multiple commands into a prepared statement";
        return Err(Failure::new(SqlState::SYNTAX_ERROR, message));
    }
    let types = type_oids.iter().map(|oid| parameter_type(*oid)).collect::<SqlResult<Vec<_>>>()?;
    let prepared =
        client.session.prepare(statements.pop().unwrap_or_else(ParsedStatement::empty), &types).await?;
    client.session.add_prepared(name, prepared)?;
    client.put_notices();
    backend::signal(&mut client.output.buffer, Signal::ParseComplete);
    Ok(())
}

/// Returns `None` if the client leaves the choice of the type to the server.
fn parameter_type(oid: u32) -> SqlResult<Option<SqlType>> {
    if oid == 0 || oid == SqlType::UNKNOWN.oid() {
        return Ok(None);
    }
    let known = SqlType::try_from(oid).map_err(|_| SqlError::unsupported(format!("the type with OID {oid}")));
    known.map(Some)
}

pub(super) async fn bind(client: &mut Client<'_>, bind: Bind<'_>) -> Result<(), Failure> {
    let prepared = client.session.prepared(bind.statement)?;
    let (types, result_formats) = (prepared.parameter_types(), bind.result_formats);
    // The message itself is valid in these two cases. Drivers pass on such mistakes, so the connection stays.
    if bind.parameters.len() != types.len() {
        let message = format!(
            "bind message supplies {} parameters, but prepared statement \"{}\" requires {}",
            bind.parameters.len(),
            bind.statement,
            types.len()
        );
        return Err(Failure::new(SqlState::PROTOCOL_VIOLATION, message));
    }
    if let Some(columns) = prepared.columns().map(<[_]>::len).filter(|columns| !result_formats.fits(*columns))
    {
        let message = format!(
            "bind message has {} result formats but query has {columns} columns",
            result_formats.count()
        );
        return Err(Failure::new(SqlState::PROTOCOL_VIOLATION, message));
    }
    client.portals.check_new(bind.portal)?;

    let (mut reservation, environment) = (client.budget.pool().reserve(0), client.session.environment());
    let parse_all = || {
        let mut bytes = bind.portal.len() + result_formats.count();
        resize_reservation(&mut reservation, bytes)?;
        let mut parameters = Vec::with_capacity(types.len());
        for (index, (value, sql_type)) in bind.parameters.iter().zip(types).enumerate() {
            let is_binary = bind.parameter_formats.is_binary(index);
            let datum = values::parse_parameter(value, *sql_type, is_binary, environment)
                .map_err(|error| Failure::from(error).with_context(format!("parameter ${}", index + 1)))?;
            bytes += datum.memory_bytes();
            resize_reservation(&mut reservation, bytes)?;
            parameters.push(datum);
        }
        Ok::<_, Failure>(parameters)
    };
    let state = PortalState::Bound(client.session.supervisor().run(parse_all).await?);
    let number = client.session.next_cursor_number();
    let mut portal = Portal { number, prepared, result_formats, state, reservation };
    // Other statements may run before the first Execute of a named portal. Its query must not see their changes.
    if !bind.portal.is_empty()
        && client.session.status() == TransactionStatus::InTransaction
        && portal.prepared.is_plain_query()
        && let StatementOutcome::Rows(rows) =
            Box::pin(take_outcome(client, bind.portal, &mut portal, false)).await?
    {
        portal.state = PortalState::Suspended(rows);
    }
    client.portals.insert(bind.portal, portal);
    backend::signal(&mut client.output.buffer, Signal::BindComplete);
    Ok(())
}

pub(super) fn describe(client: &mut Client<'_>, object: Object<'_>) -> Result<(), Failure> {
    let out = &mut client.output.buffer;
    match object {
        Object::Statement(name) => {
            let prepared = client.session.prepared(name)?;
            backend::parameter_description(out, prepared.parameter_types());
            backend::row_description(out, prepared.columns(), &Formats::default());
        }
        Object::Portal(name) => match client.portals.get(name) {
            Some(portal) => backend::row_description(out, portal.prepared.columns(), &portal.result_formats),
            None => {
                let columns = client.session.cursor_columns(name).ok_or_else(|| unknown_portal(name))?;
                backend::row_description(out, Some(&columns), &Formats::default());
            }
        },
    }
    Ok(())
}

pub(super) async fn execute(client: &mut Client<'_>, name: &str, max_rows: u64) -> Result<(), Failure> {
    let Some(mut portal) = client.portals.remove(name) else {
        return Err(match client.session.cursor_columns(name) {
            Some(_) => SqlError::unsupported("the message Execute for a cursor of DECLARE").into(),
            None => unknown_portal(name).into(),
        });
    };
    let result = run_portal(client, name, &mut portal, max_rows).await;
    client.portals.insert(name, portal);
    result
}

async fn run_portal(
    client: &mut Client<'_>,
    name: &str,
    portal: &mut Portal,
    max_rows: u64,
) -> Result<(), Failure> {
    let is_last = client.input.is_sync_next();
    let outcome = take_outcome(client, name, portal, is_last).await?;
    // A Sync that arrives during COPY is ignored, so it says nothing about the end of the transaction.
    let Some(mut rows) = complete_or_rows(client, outcome, false).await? else { return Ok(()) };
    let is_complete = send_rows(client, &mut rows, &portal.result_formats, max_rows).await?;
    portal.state =
        if is_complete { PortalState::Exhausted(rows.into_tag()) } else { PortalState::Suspended(rows) };
    Ok(())
}

/// Executes the statement `MOVE` on a portal that returns rows. Returns false if there is no such portal.
pub(super) async fn skip_rows(client: &mut Client<'_>, name: &str, count: Option<u64>) -> SqlResult<bool> {
    client.portals.remove_closed(&mut client.session);
    let has_rows = client.portals.get(name).is_some_and(|portal| portal.prepared.columns().is_some());
    let Some(mut portal) = has_rows.then(|| client.portals.remove(name)).flatten() else { return Ok(false) };
    let mut skipped = 0;
    if let StatementOutcome::Rows(mut rows) = take_outcome(client, name, &mut portal, false).await? {
        skipped = client.session.supervisor().skip_rows(&mut rows, count).await?;
        portal.state = PortalState::Suspended(rows);
    }
    client.portals.insert(name, portal);
    backend::command_complete(&mut client.output.buffer, format_args!("MOVE {skipped}"));
    Ok(true)
}

/// Runs the statement of a portal, or takes the rows that are left of its run.
async fn take_outcome(
    client: &mut Client<'_>,
    name: &str,
    portal: &mut Portal,
    is_last: bool,
) -> SqlResult<StatementOutcome> {
    let has_failed = client.session.status() == TransactionStatus::Failed;
    if has_failed && !matches!(portal.state, PortalState::Bound(_)) {
        let message = "current transaction is aborted, commands ignored until end of transaction block";
        return Err(SqlError::new(SqlState::IN_FAILED_SQL_TRANSACTION, message));
    }
    match mem::replace(&mut portal.state, PortalState::Done) {
        PortalState::Bound(parameters) => {
            let outcome = client.session.execute(&portal.prepared, parameters, is_last).await?;
            // A transaction has many named portals, and each may keep its rows.
            if let StatementOutcome::Rows(rows) = &outcome
                && !name.is_empty()
                && !rows.has_committed()
            {
                let bytes = portal.reservation.bytes() + rows.unreserved_bytes();
                resize_reservation(&mut portal.reservation, bytes)?;
            }
            Ok(outcome)
        }
        PortalState::Suspended(rows) => Ok(StatementOutcome::Rows(rows)),
        PortalState::Exhausted(tag) => {
            let outcome = StatementOutcome::Done { tag: tag.text(0).to_string() };
            portal.state = PortalState::Exhausted(tag);
            Ok(outcome)
        }
        PortalState::Done => {
            let message = format!("portal \"{name}\" cannot be run");
            Err(SqlError::new(SqlState::OBJECT_NOT_IN_PREREQUISITE_STATE, message))
        }
    }
}

/// Closes a statement or a portal. An unknown name is not an error.
pub(super) fn close(client: &mut Client<'_>, object: Object<'_>) {
    match object {
        Object::Statement(name) => client.session.remove_prepared(name),
        Object::Portal(name) => {
            if client.portals.remove(name).is_none() {
                client.session.close_cursor(name);
            }
        }
    }
    backend::signal(&mut client.output.buffer, Signal::CloseComplete);
}
