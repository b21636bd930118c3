//! Defines the operations that use Paxos: conditional writes and serial reads. An operation says which replicas take
//! part, which rows it reads and what it writes, and answers the client.

use std::slice;

use api::{CasOutcome, CasRequest, Completion, Consistency, EntryOrigin, Page, ReadRequest, Selection};
use bytes::Bytes;
use core_types::{Encoder, Error, ErrorKind, Mutation, token_of};
use quorum::paxos::{OperationKind, Outcome, ProposerConfig};

use crate::{context::TablesContext, read::ROUND_ROWS_MAX, table_info::TableInfo};

/// Maximum number of ballots in a Paxos round. Rounds on one node run one after the other. So on a single node, a
/// second ballot is needed only to complete a decree that was unfinished when the process died. Between nodes, a round
/// loses a ballot only if another proposer has made progress.
const ATTEMPTS: u32 = 16;
/// Maximum size of a record of an acceptor without the decrees in it, in bytes.
const RECORD_OVERHEAD_BYTES: usize = 1024;

/// An operation, and the completion of the client's request.
pub(super) enum Operation {
    /// A conditional write.
    Write { cas: CasRequest, completion: Completion<CasOutcome> },
    /// A read that is linearizable with conditional writes.
    Read { read: ReadRequest, completion: Completion<Page> },
}

impl Operation {
    /// Returns the configuration of the proposer for the partition `key` of the table that `info` describes.
    ///
    /// All owners of the partition are replicas. At the level `LOCAL_SERIAL`, only those in the region of this node
    /// vote. While owners change, first the old and the new ones vote, and then only the new ones.
    pub(super) fn plan(
        &self,
        context: &TablesContext,
        info: &TableInfo,
        key: &[u8],
        seed: u64,
    ) -> Result<ProposerConfig, Error> {
        let (serial, commit, kind) = match self {
            Operation::Write { cas, .. } => (cas.serial, Some(cas.commit), OperationKind::Write),
            Operation::Read { read, .. } => (read.consistency, None, OperationKind::Read),
        };
        let range = info.ring.range_of(token_of(key));
        let region = &context.settings.region;
        let commit_level = commit.unwrap_or(Consistency::Quorum);
        let (replicas, commit_required) = context.plan_write(commit_level, info, range, region)?;
        Ok(ProposerConfig {
            replicas,
            majority: context.plan_votes(serial, info, range, &replicas, region)?,
            epoch: info.ring.version,
            kind,
            commit_required: commit.map(|_| commit_required),
            attempts: ATTEMPTS,
            seed,
        })
    }

    /// Returns the request for the rows that the operation needs. A majority must answer, because the newest commit may
    /// have reached only a majority.
    pub(super) fn read_request(&self) -> ReadRequest {
        match self {
            Operation::Write { cas, .. } => ReadRequest {
                table: cas.table,
                selection: Selection::Partition {
                    key: cas.key.clone(),
                    slices: cas.slices.clone(),
                    reversed: false,
                },
                after: None,
                columns: None,
                limit_rows: usize::MAX,
                limit_bytes: usize::MAX,
                now_seconds: cas.now_seconds,
                consistency: quorum_level(cas.serial),
            },
            Operation::Read { read, .. } => {
                ReadRequest { consistency: quorum_level(read.consistency), ..read.clone() }
            }
        }
    }

    /// Checks the rows that a round has read. Fails if the table was dropped since the round started, because a dropped
    /// table would otherwise look empty. Also rejects a condition that needs too many rows, because it would delay
    /// other rounds.
    pub(super) fn check(&self, context: &TablesContext, page: Page) -> Result<Page, Error> {
        let table = match self {
            Operation::Write { .. } if page.resume_from.is_some() => {
                return Err(Error::invalid(format!("a condition needs more than {ROUND_ROWS_MAX} rows")));
            }
            Operation::Write { cas, .. } => cas.table,
            Operation::Read { read, .. } => read.table,
        };
        context.check_table(table).map(|()| page)
    }

    /// Evaluates the condition on the current rows. Returns the encoded mutation to write, or `None` if the condition
    /// is not met. A record of an acceptor may contain `decrees_in_record` such mutations.
    pub(super) fn decide(
        &mut self,
        context: &TablesContext,
        timestamp: i64,
        rows: &Page,
        decrees_in_record: usize,
    ) -> Result<Option<Bytes>, Error> {
        let Operation::Write { cas, .. } = self else { return Ok(None) };
        let Some(mut mutation) = (cas.condition)(timestamp, rows)? else { return Ok(None) };
        context.date_deletions(slice::from_mut(&mut mutation));
        if mutation.table != cas.table || mutation.key != cas.key {
            return Err(Error::bug("a conditional write returned a mutation for another partition"));
        }
        // Each acceptor adds the index entries to the record of the commit. Only now can they still be rejected.
        let entries = context.index_entries_of(slice::from_ref(&mutation), EntryOrigin::NewWrite)?;
        let entry_bytes: usize = entries.iter().map(Mutation::memory_bytes).sum();
        let mut out = Encoder::with_capacity(mutation.memory_bytes());
        mutation.encode(&mut out);
        let value = out.into_vec();
        let limit = context.settings.max_record_bytes as usize;
        let limit = limit.saturating_sub(RECORD_OVERHEAD_BYTES) / decrees_in_record;
        let bytes = value.len() + entry_bytes;
        if bytes > limit {
            return Err(Error::invalid(format!(
                "a conditional write has {bytes} bytes, but at most {limit} are allowed"
            )));
        }
        Ok(Some(value.into()))
    }

    /// Answers the client with an error.
    pub(crate) fn fail(self, error: Error) {
        match self {
            Operation::Write { completion, .. } => completion.complete(Err(error)),
            Operation::Read { completion, .. } => completion.complete(Err(error)),
        }
    }

    /// Answers the client with the outcome of the Paxos round, in which `quorum` acceptors had to agree. `cause` is the
    /// reason why an acceptor did not handle a request, if it explains why too few have answered.
    pub(super) fn finish(self, outcome: Outcome<Page>, quorum: usize, cause: Option<Error>) {
        match (self, outcome) {
            (Operation::Write { completion, .. }, Outcome::Applied { rows }) => {
                completion.complete(Ok(CasOutcome { applied: true, page: rows }));
            }
            (Operation::Write { completion, .. }, Outcome::NotMet { rows }) => {
                completion.complete(Ok(CasOutcome { applied: false, page: rows }));
            }
            (Operation::Read { completion, .. }, Outcome::Read { rows }) => completion.complete(Ok(rows)),
            (operation, outcome) => operation.fail(error_of(outcome, quorum, cause)),
        }
    }
}

/// Returns the level at which a serial operation reads rows.
fn quorum_level(serial: Consistency) -> Consistency {
    if serial == Consistency::LocalSerial { Consistency::LocalQuorum } else { Consistency::Quorum }
}

/// Returns the error for a client whose operation has always lost against others. It had no effect. `quorum` acceptors
/// had to agree.
pub(super) fn contended(quorum: usize) -> Error {
    let message = "other conditional writes to the partition were always faster; try again";
    Error::new(ErrorKind::Undecided { received: 0, required: quorum as u32 }, message)
}

fn error_of(outcome: Outcome<Page>, quorum: usize, cause: Option<Error>) -> Error {
    match outcome {
        Outcome::Uncertain { received, required } => Error::new(
            ErrorKind::Uncertain { received, required },
            "the outcome of the conditional write is unknown",
        ),
        Outcome::Contended => contended(quorum),
        // Enough replicas were alive when the round began. Clients must get a timeout, as from Cassandra.
        Outcome::TooFewAnswers { received, required } => cause.unwrap_or_else(|| {
            let message = "too few replicas have answered in time; nothing was written";
            Error::new(ErrorKind::Undecided { received, required }, message)
        }),
        Outcome::ElectorateChanged => {
            Error::new(ErrorKind::Moved, "the replicas of the partition have changed")
        }
        // Too few replicas have returned the rows. For a conditional write, an uncertain error would mean that it may
        // have happened.
        Outcome::Failed(Error { kind: ErrorKind::Uncertain { received, required }, message, .. }) => {
            Error::new(ErrorKind::Unavailable { required, alive: received }, message)
        }
        Outcome::Failed(cause) => cause,
        Outcome::Applied { .. } | Outcome::NotMet { .. } | Outcome::Read { .. } => {
            Error::bug("the outcome does not match the operation")
        }
    }
}
