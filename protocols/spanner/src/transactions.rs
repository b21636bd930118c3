//! Begins transactions, and keeps the read-write ones between their requests.
//!
//! A read-write transaction lives on the node that has begun it. Its requests take turns. Any other node answers them with
//! ABORTED, and so does this one after an abort. A read-only transaction is only its timestamp.

use std::{
    collections::{BTreeMap, VecDeque},
    sync::Arc,
    time::Duration,
};

use core_types::MemoryReservation;
use protocol_common::grpc::Code;
use sql::{ReadWriteMode, TimedTransaction};

use crate::{
    failure::{Failure, Outcome},
    messages::{
        BeginTransactionRequest, PrecommitToken, ReadOnly, Timestamp, Transaction, TransactionOptions,
    },
    open_transactions::{OpenTransaction, TransactionState},
    service::{Service, SessionCall, require_database},
    session_pool::on_threads,
    tokens::TransactionId,
};

/// Time without a request after which a read-write transaction is aborted, as in Spanner.
const IDLE_LIMIT: Duration = Duration::from_secs(10);
/// Time between two searches for such transactions.
const SWEEP_INTERVAL: Duration = Duration::from_secs(1);
/// Approximate memory use of an open transaction without its changes and results, in bytes.
const TRANSACTION_BYTES: usize = 16 << 10;
/// Age up to which the timestamp of the last commit is shown as that of a strong read, in microseconds.
const SHOWN_AGE_US: u64 = 1_000_000;
/// Time in the future beyond which a read does not wait for its timestamp, in microseconds.
const MAX_WAIT_US: u64 = 3_600_000_000;

// Values of `TransactionOptions.isolation_level` and of `ReadWrite.read_lock_mode`.
const REPEATABLE_READ: i32 = 2;
const OPTIMISTIC: i32 = 2;

pub(crate) fn aborted() -> Failure {
    Failure::new(
        Code::Aborted,
        "the transaction was aborted: it has ended, was idle for ten seconds, or is open on another node",
    )
}

impl Service {
    /// Aborts the transactions that are idle, or whose users may no longer log in. Never returns.
    pub(crate) async fn abort_idle_transactions(&self) {
        loop {
            runtime::time::sleep(SWEEP_INTERVAL).await;
            let (now, authorizer) = (self.clock.time_since_boot(), &self.store.authorizer);
            let is_over = |_: &_, (open, used_at): &mut (Arc<OpenTransaction>, Duration)| {
                if Arc::strong_count(open) > 1 {
                    *used_at = now + SWEEP_INTERVAL;
                }
                now > *used_at + IDLE_LIMIT || !authorizer.is_valid(&open.caller.principal)
            };
            let ended = Vec::from_iter(self.transactions.0.lock().extract_if(.., is_over));
            drop(ended);
            self.pool.retain(|principal| authorizer.is_valid(principal));
            metrics::gauge!("holdfast_spanner_transactions").set(self.transactions.0.lock().len() as f64);
        }
    }
}

impl SessionCall {
    /// Returns an open transaction of this client.
    pub(crate) fn find_transaction(&self, id: TimedTransaction) -> Option<Arc<OpenTransaction>> {
        let mut all = self.service.transactions.0.lock();
        let is_own = |open: &OpenTransaction| {
            open.scope == self.scope && open.caller.principal.user_name() == self.caller.principal.user_name()
        };
        let (open, used_at) = all.get_mut(&id).filter(|(open, _)| is_own(open))?;
        *used_at = self.service.clock.time_since_boot();
        Some(open.clone())
    }

    /// Works like [`SessionCall::find_transaction`], and lets no later request find the transaction.
    pub(crate) fn remove_transaction(&self, id: TimedTransaction) -> Option<Arc<OpenTransaction>> {
        self.find_transaction(id).inspect(|_| drop(self.service.transactions.0.lock().remove(&id)))
    }

    /// Rolls back the transaction that a regular session has not ended. Returns whether there was one.
    pub(crate) fn abandon_transaction(&self) -> bool {
        let earlier = self.service.sessions.replace_transaction(self.session, None);
        earlier.map(|id| self.remove_transaction(id)).is_some()
    }

    /// Returns the mode of a new read-write transaction. An attempt after an aborted one locks what it reads, so that no
    /// transaction is aborted for ever.
    pub(crate) fn read_write_mode(
        &self,
        options: &TransactionOptions,
        is_used_at_once: bool,
    ) -> Outcome<ReadWriteMode> {
        let read_write = options
            .read_write
            .as_ref()
            .ok_or_else(|| Failure::invalid("the options of the transaction need the mode read_write"))?;
        let is_repeated =
            self.abandon_transaction() || !read_write.multiplexed_session_previous_transaction_id.is_empty();
        let locks_reads = is_repeated && read_write.read_lock_mode != OPTIMISTIC;
        Ok(ReadWriteMode {
            is_serializable: options.isolation_level != REPEATABLE_READ,
            locks_reads,
            is_used_at_once,
        })
    }

    /// Begins a read-write transaction, which later requests can find.
    pub(crate) async fn open_transaction(&self, mode: ReadWriteMode) -> Outcome<Arc<OpenTransaction>> {
        let (call, memory) = (self.clone(), self.reserve(TRANSACTION_BYTES)?);
        let (session, id) =
            on_threads(
                async move { call.service.begin_read_write(&call.caller, &call.database, mode).await },
            )
            .await?;
        let state = TransactionState {
            session: Some(session),
            requests: 0,
            replays: BTreeMap::new(),
            resumable: VecDeque::new(),
            memory,
        };
        let open = Arc::new(OpenTransaction {
            id,
            state: state.into(),
            caller: self.caller.clone(),
            scope: self.scope,
        });
        self.service.transactions.0.lock().insert(id, (open.clone(), self.service.clock.time_since_boot()));
        self.service.sessions.replace_transaction(self.session, Some(id));
        Ok(open)
    }

    /// Reserves memory from the share of the caller.
    pub(crate) fn reserve(&self, bytes: usize) -> Outcome<MemoryReservation> {
        self.service.reserve(&self.caller, bytes)
    }

    /// Returns the token that clients of a multiplexed session send with their commit. This server does not need it.
    pub(crate) fn precommit_token(&self, number: u64) -> Option<PrecommitToken> {
        let token = || PrecommitToken {
            precommit_token: number.to_be_bytes().to_vec().into(),
            seq_num: number as i32,
        };
        self.session.is_multiplexed().then(token)
    }

    /// Returns the timestamp that a bound chooses, once it can be read. `None` stands for a strong read.
    pub(crate) async fn read_timestamp(&self, bound: &ReadOnly, is_single_use: bool) -> Outcome<Option<u64>> {
        let (records, now) = (&self.service.records, self.service.clock.wall_micros());
        let micros = |time: &Timestamp| {
            time.micros()
                .ok_or_else(|| Failure::invalid("a staleness or a timestamp is negative or malformed"))
        };
        let time_of = |timestamp: &Option<_>, staleness: &Option<_>| match (timestamp, staleness) {
            (Some(timestamp), _) => micros(timestamp).map(Some),
            (None, staleness) => {
                staleness.as_ref().map(|age| Ok(now.saturating_sub(micros(age)?))).transpose()
            }
        };
        let exact = time_of(&bound.read_timestamp, &bound.exact_staleness)?;
        let earliest = time_of(&bound.min_read_timestamp, &bound.max_staleness)?;
        if earliest.is_some() && !is_single_use {
            return Err(Failure::invalid(
                "min_read_timestamp and max_staleness are only for single-use transactions",
            ));
        }
        let has_staleness = bound.exact_staleness.is_some() || bound.max_staleness.is_some();
        if has_staleness && records.is_ahead_of_clock() {
            return Ok(None);
        }
        // Without commits, the timestamp of the newest snapshot would stay in the past.
        let recent = bound.return_read_timestamp.then(|| now.saturating_sub(SHOWN_AGE_US));
        match exact.or(earliest).or(recent) {
            Some(needed) if needed > now.max(records.latest()) + MAX_WAIT_US => {
                return Err(Failure::new(
                    Code::DeadlineExceeded,
                    "the timestamp of the read is more than an hour in the future",
                ));
            }
            Some(needed) => records.advance_to(needed).await?,
            None => {}
        }
        Ok(exact.or(earliest.map(|_| records.latest())))
    }

    /// Describes a read-only transaction. Only one for several requests has an id.
    pub(crate) fn describe_read_only(
        &self,
        bound: &ReadOnly,
        timestamp: u64,
        is_single_use: bool,
    ) -> Option<Transaction> {
        let id = (!is_single_use).then(|| TransactionId::ReadOnly(timestamp).encode(self.scope));
        let read_timestamp = Timestamp::of_micros(timestamp).filter(|_| bound.return_read_timestamp);
        (id.is_some() || read_timestamp.is_some()).then(|| Transaction {
            id: id.unwrap_or_default(),
            read_timestamp,
            precommit_token: None,
        })
    }

    pub(crate) fn describe_read_write(&self, id: TimedTransaction) -> Transaction {
        Transaction {
            id: TransactionId::ReadWrite(id).encode(self.scope),
            read_timestamp: None,
            precommit_token: self.precommit_token(0),
        }
    }
}

/// Answers `BeginTransaction`.
pub(crate) async fn begin(call: SessionCall, request: BeginTransactionRequest) -> Outcome<Transaction> {
    let options = request.options.unwrap_or_default();
    if options.partitioned_dml.is_some() {
        require_database(&call.service, &call.database).await?;
        return Ok(Transaction {
            id: TransactionId::PartitionedDml.encode(call.scope),
            ..Transaction::default()
        });
    }
    let Some(bound) = &options.read_only else {
        let open = call.open_transaction(call.read_write_mode(&options, false)?).await?;
        return Ok(call.describe_read_write(open.id));
    };
    let (timestamp, own) = (call.read_timestamp(bound, false).await?, call.clone());
    let begin = async move {
        let (mut session, timestamp) =
            own.service.begin_read_only(&own.caller, &own.database, timestamp).await?;
        session.sql.reset().await;
        Ok((session, timestamp))
    };
    let (session, timestamp) = on_threads(begin).await?;
    call.service.pool.put(session);
    Ok(call.describe_read_only(bound, timestamp, false).unwrap_or_default())
}
