//! Commits and rolls back read-write transactions.
//!
//! A client repeats its whole transaction after ABORTED. So a commit gets that code only if it has not happened and never will.

use std::sync::Arc;

use bytes::Bytes;
use prost::Message;
use protocol_common::grpc::{Code, Responses};
use runtime::task::{JoinHandle, spawn_for_client};
use sql::{ReadWriteMode, TimedTransaction};

use crate::{
    failure::{Failure, Outcome},
    messages::{BatchWriteResponse, CommitRequest, CommitResponse, CommitStats, RollbackRequest, Timestamp},
    mutations::{CommitMutations, MUTATIONS},
    service::SessionCall,
    session_pool::{PooledSession, on_threads},
    tokens::TransactionId,
    transactions::aborted,
    wire,
};

/// The field of a `BatchWriteRequest` that has its groups, and that of a group that has its mutations.
pub(crate) const GROUPS: u32 = 4;
const MUTATIONS_OF_GROUP: u32 = 1;
/// Number of times that a group is tried if concurrent transactions abort it.
const MAX_ATTEMPTS: usize = 10;

fn read_write_id(call: &SessionCall, id: &[u8]) -> Outcome<TimedTransaction> {
    match TransactionId::decode(id, call.scope)? {
        TransactionId::ReadWrite(id) => Ok(id),
        TransactionId::ReadOnly(_) | TransactionId::PartitionedDml => Err(Failure::new(
            Code::FailedPrecondition,
            "only a read-write transaction can commit or roll back",
        )),
    }
}

/// Removes a transaction, and returns its session as soon as no request uses it. Returns `None` if it has ended.
async fn take_session(call: &SessionCall, id: TimedTransaction) -> Option<PooledSession> {
    call.remove_transaction(id)?.state.lock().await.session.take()
}

/// Answers `Commit`. `encoded` is the whole request.
pub(crate) async fn commit(
    call: SessionCall,
    request: CommitRequest,
    encoded: Bytes,
) -> Outcome<CommitResponse> {
    let mutations = Arc::new(CommitMutations(encoded, MUTATIONS));
    let (timestamp, count) = match (&request.transaction_id, &request.single_use_transaction) {
        (Some(id), _) => {
            let id = read_write_id(&call, id)?;
            match take_session(&call, id).await {
                Some(session) => commit_in(&call, session, mutations).await.map_err(as_abort)?,
                None => (decide(&call, id).await?, None),
            }
        }
        (None, options) => {
            commit_alone(&call, call.read_write_mode(&options.clone().unwrap_or_default(), true)?, mutations)
                .await?
        }
    };
    call.service.sessions.replace_transaction(call.session, None);
    let count = count.filter(|_| request.return_commit_stats);
    Ok(CommitResponse {
        commit_timestamp: Timestamp::of_micros(timestamp),
        commit_stats: count.map(|count| CommitStats { mutation_count: count as i64 }),
    })
}

/// Commits mutations in a transaction of their own.
async fn commit_alone(
    call: &SessionCall,
    mode: ReadWriteMode,
    mutations: Arc<CommitMutations>,
) -> Outcome<(u64, Option<usize>)> {
    let own = call.clone();
    let begin = async move { own.service.begin_read_write(&own.caller, &own.database, mode).await };
    commit_in(call, on_threads(begin).await?.0, mutations).await
}

/// Answers `BatchWrite`. Each group commits alone, and gets a response of its own.
pub(crate) async fn write_groups(
    call: SessionCall,
    request: Bytes,
    responses: Option<Responses>,
) -> Outcome<()> {
    wire::repeated(&request, GROUPS)
        .next()
        .ok_or_else(|| Failure::invalid("the request has no mutation groups"))??;
    for (index, group) in (0..).zip(wire::repeated(&request, GROUPS)) {
        let mutations = Arc::new(CommitMutations(request.slice_ref(group?), MUTATIONS_OF_GROUP));

        // This future pauses while its client reads nothing, but other sessions may wait for a transaction's requests.
        let mut task = AbortOnDrop(spawn_for_client(commit_group(call.clone(), mutations)));
        let failed = |_| Failure::new(Code::Unknown, "the task of the request has failed");
        let committed = (&mut task.0).await.map_err(failed)?;

        let status = Some(committed.as_ref().err().map(Failure::to_message).unwrap_or_default());
        let commit_timestamp = committed.ok().and_then(|(timestamp, _)| Timestamp::of_micros(timestamp));
        if let Some(responses) = &responses {
            responses
                .send(
                    BatchWriteResponse { indexes: vec![index], status, commit_timestamp }
                        .encode_to_vec()
                        .into(),
                )
                .await?;
        }
    }
    Ok(())
}

/// Commits one group of a `BatchWrite`, and repeats it if concurrent transactions abort it.
async fn commit_group(call: SessionCall, mutations: Arc<CommitMutations>) -> Outcome<(u64, Option<usize>)> {
    let mut attempts = 0..MAX_ATTEMPTS;
    loop {
        let locks_reads = attempts.next() != Some(0);
        let mode = ReadWriteMode { is_serializable: true, locks_reads, is_used_at_once: true };
        match commit_alone(&call, mode, mutations.clone()).await {
            Err(failure) if failure.code == Code::Aborted && !attempts.is_empty() => {}
            committed => return committed,
        }
    }
}

/// Ends a task when its request is dropped.
struct AbortOnDrop<T>(JoinHandle<T>);

impl<T> Drop for AbortOnDrop<T> {
    fn drop(&mut self) {
        self.0.abort();
    }
}

/// Applies the mutations and commits. Returns the timestamp, and the number of mutations.
async fn commit_in(
    call: &SessionCall,
    mut session: PooledSession,
    mutations: Arc<CommitMutations>,
) -> Outcome<(u64, Option<usize>)> {
    let commit = async move {
        let sql = &mut session.sql;
        sql.begin_request();
        let committed = async {
            let earlier = sql.mutations_of_statements() as usize;
            let count = sql.supervisor().run(|| mutations.count(earlier)).await?;
            if count > earlier {
                sql.apply_mutations(mutations).await?;
            }
            sql.commit_timed().await.map(|timestamp| (timestamp, Some(count)))
        };
        let committed = committed.await;
        sql.reset().await;
        Ok((session, committed))
    };
    let unknown = |cause: Failure| Failure::new(Code::Unknown, cause.message);
    let (session, committed) = on_threads(commit).await.map_err(unknown)?;
    call.service.pool.put(session);
    Ok(committed?)
}

/// Tells the client to repeat its transaction. After UNAVAILABLE, it would only repeat the commit.
fn as_abort(failure: Failure) -> Failure {
    if failure.code == Code::Unavailable { Failure::new(Code::Aborted, failure.message) } else { failure }
}

/// Returns the timestamp of a transaction that is not open on this node. The commit may be a repetition, whose first answer
/// was lost.
async fn decide(call: &SessionCall, id: TimedTransaction) -> Outcome<u64> {
    let _turn = call.service.decision_turn.lock().await;
    let unknown = |cause: sql_types::SqlError| {
        Failure::new(Code::Unknown, format!("the outcome of the transaction is unknown: {}", cause.message))
    };
    call.service.records.decide(id).await.map_err(unknown)?.ok_or_else(aborted)
}

/// Answers `Rollback`. It also succeeds for a transaction that has ended.
pub(crate) async fn roll_back(call: SessionCall, request: RollbackRequest) -> Outcome<()> {
    let Some(mut session) = take_session(&call, read_write_id(&call, &request.transaction_id)?).await else {
        return Ok(());
    };
    call.service.sessions.replace_transaction(call.session, None);
    session.sql.reset().await;
    call.service.pool.put(session);
    Ok(())
}
