//! Runs statements and reads in the transaction that a request selects.
//!
//! A read-only transaction sends its rows while the query runs. To resume, it runs the query again on the same snapshot, and
//! skips rows. A read-write transaction keeps the whole result first, so that a client which stops reading does not abort it.

mod change_streams;
mod partitions;
mod statements;
mod work;

use std::sync::Arc;

use bytes::Bytes;
use protocol_common::grpc::Responses;

use self::work::{Destination, Framing, Work};
pub(crate) use self::{
    partitions::change_all,
    statements::{Statement, parse_one},
    work::Request,
};
use crate::{
    failure::{Failure, Outcome},
    messages::{ReadOnly, ResultSetStats, Timestamp, TransactionOptions, TransactionSelector},
    open_transactions::{KeptResult, OpenTransaction, TransactionState},
    results::ResultMessage,
    service::{SessionCall, out_of_memory},
    session_pool::on_threads,
    tokens::{ResumePoint, TransactionId},
    transactions::aborted,
};

/// Number of results with resume tokens that a read-write transaction keeps.
const MAX_RESUMABLE: usize = 8;
/// Approximate memory use of the answer to a request with DML, without its messages, in bytes.
const REPLAY_BYTES: usize = 1 << 10;

/// Runs a request. With `responses`, it sends a stream of messages. Otherwise it returns the only one.
pub(crate) async fn run(call: SessionCall, request: Request, responses: Option<Responses>) -> Outcome<Bytes> {
    let resumed_at = ResumePoint::decode(&request.resume_token, request.checksum ^ call.scope)?;
    let selector = request.selector.clone();
    let (open, is_new) = match &selector {
        TransactionSelector { id: Some(id), .. } => match TransactionId::decode(id, call.scope)? {
            TransactionId::ReadWrite(id) => (call.find_transaction(id).ok_or_else(aborted)?, false),
            TransactionId::PartitionedDml => {
                return Box::pin(run_partitioned(call, request, responses)).await;
            }
            TransactionId::ReadOnly(timestamp) => {
                let bound =
                    ReadOnly { read_timestamp: Timestamp::of_micros(timestamp), ..ReadOnly::default() };
                return run_read_only(call, request, (&bound, true), resumed_at, responses).await;
            }
        },
        TransactionSelector { begin: Some(TransactionOptions { read_only: Some(bound), .. }), .. } => {
            return run_read_only(call, request, (bound, false), resumed_at, responses).await;
        }
        TransactionSelector { begin: Some(options), .. } => {
            (call.open_transaction(call.read_write_mode(options, true)?).await?, true)
        }
        TransactionSelector { single_use: Some(TransactionOptions { read_only: None, .. }), .. } => {
            return Err(Failure::invalid(
                "a statement or a read needs a single-use transaction that is read-only",
            ));
        }
        TransactionSelector { single_use, .. } => {
            let bound = single_use.as_ref().and_then(|options| options.read_only.clone()).unwrap_or_default();
            if let Work::Statement(statement, _) = &request.work
                && responses.is_some()
                && statement.may_read_change_stream()
                && let Some(query) = Box::pin(change_streams::recognize(&call, statement)).await?
                && let Some(responses) = responses.clone()
            {
                let framing = Framing {
                    is_stream: true,
                    scope: request.checksum ^ call.scope,
                    resumed_at,
                    ..Framing::default()
                };
                return Box::pin(change_streams::follow(call, query, framing, responses))
                    .await
                    .map(|()| Bytes::new());
            }
            return run_read_only(call, request, (&bound, true), resumed_at, responses).await;
        }
    };
    let result = run_read_write(&call, &open, is_new, request, resumed_at, responses.is_some()).await?;
    let mut messages = result.messages.iter();
    if resumed_at.is_some() && !messages.any(|message| message.point == resumed_at) {
        return Err(aborted());
    }
    let Some(responses) = responses else { return Ok(only_message(messages.as_slice())) };
    for message in messages {
        responses.send(message.encoded.clone()).await?;
    }
    Ok(Bytes::new())
}

fn only_message(messages: &[ResultMessage]) -> Bytes {
    messages.first().map(|message| message.encoded.clone()).unwrap_or_default()
}

/// Runs partitioned DML, and answers with the number of changed rows.
async fn run_partitioned(
    call: SessionCall,
    request: Request,
    responses: Option<Responses>,
) -> Outcome<Bytes> {
    let Work::Statement(statement, 0) = request.work else {
        return Err(Failure::invalid("a transaction for partitioned DML can only run one statement"));
    };
    let mut encoder =
        Framing { is_stream: responses.is_some(), ..Framing::default() }.begin_with(Vec::new(), None);
    let mut destination = Destination::new(responses, call.reserve(0)?);
    let changed = change_all(call.service, call.caller, call.database, statement).await?;
    encoder.finish(Some(ResultSetStats {
        row_count_lower_bound: Some(changed.cast_signed()),
        ..ResultSetStats::default()
    }))?;
    destination.take(&mut encoder).await.map(|()| only_message(&destination.into_kept().messages))
}

/// Runs a request at the timestamp that a bound chooses. The flag after the bound is `false` if the client needs an id.
async fn run_read_only(
    call: SessionCall,
    request: Request,
    (bound, is_single_use): (&ReadOnly, bool),
    resumed_at: Option<ResumePoint>,
    responses: Option<Responses>,
) -> Outcome<Bytes> {
    let bound = match resumed_at {
        Some(point) => ReadOnly { read_timestamp: Timestamp::of_micros(point.source), ..ReadOnly::default() },
        None => bound.clone(),
    };
    let (timestamp, service) = (call.read_timestamp(&bound, is_single_use).await?, call.service.clone());
    let run = async move {
        let (mut session, timestamp) =
            call.service.begin_read_only(&call.caller, &call.database, timestamp).await?;
        let framing = Framing {
            is_stream: responses.is_some(),
            scope: request.checksum ^ call.scope,
            source: timestamp,
            resumed_at,
            transaction: call.describe_read_only(&bound, timestamp, is_single_use),
            precommit_token: None,
        };
        let mut destination = Destination::new(responses, call.reserve(0)?);
        let outcome = request.execute(&mut session.sql, false, framing, &mut destination).await;
        session.sql.reset().await;
        Ok((session, outcome.map(|_| destination.into_kept())))
    };
    let (session, kept) = on_threads(run).await?;
    service.pool.put(session);
    Ok(only_message(&kept?.messages))
}

/// Returns the result of a request in a read-write transaction, from its first execution if it is a repetition.
async fn run_read_write(
    call: &SessionCall,
    open: &OpenTransaction,
    is_new: bool,
    request: Request,
    resumed_at: Option<ResumePoint>,
    is_stream: bool,
) -> Outcome<Arc<KeptResult>> {
    let mut state = open.state.lock().await;
    let (seqno, checksum) = (request.seqno, request.checksum ^ u64::from(is_stream));
    let mut session = state.session.take().ok_or_else(aborted)?;
    if let Some(known) = find_known(&state, seqno, checksum, resumed_at) {
        state.session = Some(session);
        return known;
    }
    state.requests += 1;
    let framing = Framing {
        is_stream,
        scope: request.checksum ^ call.scope,
        source: state.requests,
        resumed_at: None,
        transaction: is_new.then(|| call.describe_read_write(open.id)),
        precommit_token: call.precommit_token(state.requests),
    };
    let (mut destination, is_seqno_used) =
        (Destination::new(None, call.reserve(0)?), state.replays.contains_key(&seqno));
    let run = async move {
        destination.is_seqno_used = is_seqno_used;
        let outcome = request.execute(&mut session.sql, true, framing, &mut destination).await;
        Ok((session, outcome, destination))
    };
    let (mut session, outcome, destination) = on_threads(run).await?;
    let (has_dml, has_changed) = (destination.has_dml, destination.has_changed);
    let knows_id = !is_new || outcome == Ok(true);
    let mut result = outcome.map(|_| Arc::new(destination.into_kept()));
    let bytes = state.memory.bytes() + REPLAY_BYTES;
    if has_dml && !state.memory.try_resize(bytes) {
        result = Err(out_of_memory());
    }
    // The client must not commit changes of a request for which it has got an error.
    let ends_transaction = |failure: &Failure| has_changed || failure.ends_transaction();
    if !knows_id || result.as_ref().is_err_and(ends_transaction) {
        call.remove_transaction(open.id);
        session.sql.reset().await;
        call.service.pool.put(session);
        return result;
    }
    state.session = Some(session);
    if has_dml {
        state.replays.insert(seqno, (checksum, result.clone()));
    }
    if let Some(kept) = result.as_ref().ok().filter(|kept| kept.messages.len() > 1) {
        state.resumable.push_front(kept.clone());
        state.resumable.truncate(MAX_RESUMABLE);
    }
    result
}

/// Returns the earlier answer to a request that is resumed, or whose DML is repeated.
fn find_known(
    state: &TransactionState,
    seqno: i64,
    checksum: u64,
    resumed_at: Option<ResumePoint>,
) -> Option<Outcome<Arc<KeptResult>>> {
    if resumed_at.is_some() {
        let has_point =
            |kept: &&Arc<KeptResult>| kept.messages.iter().any(|message| message.point == resumed_at);
        return Some(state.resumable.iter().find(has_point).cloned().ok_or_else(aborted));
    }
    state.replays.get(&seqno).filter(|(known, _)| *known == checksum).map(|(_, result)| result.clone())
}
