//! Compares the rows in a range of tokens on all their owners.
//!
//! The range is compared in pieces of a few megabytes, one after the other. So the owners read a piece at about the
//! same time, and few rows are written in between. If the digests of a piece differ, the owners compute digests of 64
//! parts of it. Only the rows in parts that still differ have to be exchanged.

use std::{collections::BTreeSet, sync::Arc, time::Duration};

use api::CompletionFuture;
use bytes::Bytes;
use core_types::{DecodeError, Decoder, Error, Hlc, Mutation, NodeId, TableId, Token, is_injected};
use lsm::{MergedAnswer, RawPage, ReadSpec, merge_answers};
use multi_raft::settings::InjectedBug;
use tables::background_task::sleep;

use super::message::RequestContent;
use super::{
    Repairer,
    decree_search::DecreeSearch,
    file_load::RemainingRows,
    survey::{SurveyRequest, TableSurvey},
};
use crate::{
    range_digest::{PARTS_MAX, RangeDigest, differing_ranges},
    table_range::TableRange,
};

const PIECE_BYTES: u64 = 4 << 20;
/// Time between two attempts to send a request.
const RETRY_PAUSE: Duration = Duration::from_millis(500);

/// A comparison of the rows in one range.
pub(super) struct Comparison {
    pub(super) repairer: Arc<Repairer>,
    range: TableRange,
    /// Time that decides which cells have expired, in seconds since 1970.
    now_seconds: u32,
    /// Time before which an owner may have purged deletions, in seconds since 1970.
    purged_before_seconds: u32,
    /// Time at which the last page was read.
    read_at: Hlc,
    /// Maximum number of times that a request is sent to an owner.
    attempts: u32,
    /// Owners that take part, ascending.
    pub(super) owners: Vec<NodeId>,
    /// Owners that do not take part, because they have not answered.
    pub(super) absent: BTreeSet<NodeId>,
}

/// Result of comparing a piece of a range.
pub(super) struct ComparedPiece {
    pub(super) last: Token,
    /// Size of the piece on the owner that stores the most, in bytes.
    pub(super) bytes: u64,
    /// Ranges of tokens in which the owners differ, ascending.
    pub(super) differing: Vec<(Token, Token)>,
}

/// A request to an owner. All requests may be repeated.
enum OwnerRequest {
    Message(RequestContent),
    /// Stores rows that the owner lacks. They were read from storage at the given time.
    Store(Vec<Mutation>, Hlc),
}

impl Comparison {
    pub(super) fn new(repairer: &Arc<Repairer>, range: &TableRange, attempts: u32) -> Comparison {
        let now_seconds = repairer.context.clock.wall_micros() / 1_000_000;
        Comparison {
            repairer: repairer.clone(),
            range: range.clone(),
            now_seconds: u32::try_from(now_seconds).unwrap_or(u32::MAX),
            purged_before_seconds: 0,
            read_at: Hlc(0),
            attempts,
            owners: range.owners.clone(),
            absent: BTreeSet::new(),
        }
    }

    /// Asks all owners to take part. Returns when everything that they had accepted before can be read.
    pub(super) async fn begin(&mut self) {
        let answers = self.ask(self.to_all(&RequestContent::Begin)).await;
        let purged = self.decode(answers, |reader| reader.u32("time of the purge"));
        self.purged_before_seconds = purged.into_iter().map(|(_, seconds)| seconds).max().unwrap_or(0);
        if is_injected!(self.repairer.context.settings.injected_bug, InjectedBug::DeletionsNotCompared) {
            self.purged_before_seconds = self.now_seconds;
        }
    }

    /// Works like [`Comparison::begin`], and returns what each owner stores of each of these tables, in their order.
    pub(super) async fn survey(&mut self, tables: &[TableId]) -> Vec<(NodeId, Vec<TableSurvey>)> {
        let empty_digest = RangeDigest::of_parts((self.range.first, self.range.last), 1, self.now_seconds);
        let request = RequestContent::Survey(SurveyRequest { tables: tables.to_vec(), empty_digest });
        let answers = self.ask(self.to_all(&request)).await;
        self.decode(answers, |reader| {
            let surveys = TableSurvey::decode_all(reader)?;
            if surveys.len() == tables.len() { Ok(surveys) } else { Err(DecodeError("number of surveys")) }
        })
    }

    /// Returns the table that is compared.
    pub(super) fn table(&self) -> TableId {
        self.range.table
    }

    /// Compares another table of the same keyspace from now on, with the same owners.
    pub(super) fn continue_with(&mut self, table: TableId) {
        (self.range.table, self.purged_before_seconds) = (table, 0);
    }

    /// Compares the first piece of the tokens `first..=last`.
    pub(super) async fn compare(&mut self, first: Token, last: Token) -> ComparedPiece {
        let digests = self.digest_piece(first, last).await;
        self.find_differences((first, last), &digests).await
    }

    /// Returns each owner's digest of the first piece of the tokens `first..=last`.
    pub(super) async fn digest_piece(&mut self, first: Token, last: Token) -> Vec<(NodeId, RangeDigest)> {
        self.digests(RangeDigest::of_beginning((first, last), PIECE_BYTES, self.now_seconds)).await
    }

    /// Finds out where the owners differ in a piece. `digests` is the result of [`Comparison::digest_piece`] for the
    /// same tokens.
    pub(super) async fn find_differences(
        &mut self,
        (first, last): (Token, Token),
        digests: &[(NodeId, RangeDigest)],
    ) -> ComparedPiece {
        let last = digests.iter().map(|(_, digest)| digest.last).min().unwrap_or(last).max(first);
        let bytes = digests.iter().map(|(_, digest)| digest.bytes).max().unwrap_or(0);
        if digests.windows(2).all(|pair| pair[0].1.matches(&pair[1].1)) {
            return ComparedPiece { last, bytes, differing: Vec::new() };
        }
        let parts = self.digests(RangeDigest::of_parts((first, last), PARTS_MAX, self.now_seconds)).await;
        let parts: Vec<RangeDigest> = parts.into_iter().map(|(_, digest)| digest).collect();
        ComparedPiece { last, bytes, differing: differing_ranges(&parts) }
    }

    /// Lets each of some new owners load a file. A request contains the new owner, its source, and the rows that it has
    /// not loaded yet. Returns the rows that remain afterwards.
    pub(super) async fn load_files(
        &mut self,
        loads: Vec<(NodeId, NodeId, RemainingRows)>,
    ) -> Vec<(NodeId, Option<RemainingRows>)> {
        let request =
            |(owner, source, rows)| (owner, OwnerRequest::Message(RequestContent::Load(source, rows)));
        let answers = self.ask(loads.into_iter().map(request).collect()).await;
        self.decode(answers, |reader| reader.option("remaining rows", RemainingRows::decode))
    }

    /// Completes the same digests on all owners.
    async fn digests(&mut self, mut digest: RangeDigest) -> Vec<(NodeId, RangeDigest)> {
        digest.purged_before_seconds = self.purged_before_seconds;
        let begun = self.owners.iter().map(|owner| (*owner, digest.clone())).collect();
        self.complete(begun, RequestContent::Digest, RangeDigest::decode, |digest| digest.is_complete).await
    }

    /// Sends each owner its intermediate result again and again, until the owner has completed it. `request` creates the
    /// requests. Returns the complete results.
    async fn complete<T>(
        &mut self,
        mut incomplete: Vec<(NodeId, T)>,
        request: fn(T) -> RequestContent,
        decode: fn(&mut Decoder<'_>) -> Result<T, DecodeError>,
        is_complete: fn(&T) -> bool,
    ) -> Vec<(NodeId, T)> {
        let mut complete = Vec::new();
        while !incomplete.is_empty() {
            let requests = incomplete.into_iter();
            let requests = requests.map(|(owner, result)| (owner, OwnerRequest::Message(request(result))));
            let answers = self.ask(requests.collect()).await;
            incomplete = Vec::new();
            for (owner, result) in self.decode(answers, decode) {
                if is_complete(&result) {
                    complete.push((owner, result));
                } else {
                    incomplete.push((owner, result));
                }
            }
        }
        complete
    }

    /// Searches all owners for unfinished conditional writes. Returns the time at which the oldest one was accepted
    /// from its client.
    pub(super) async fn oldest_decree(&mut self) -> Option<Hlc> {
        let searches = self.search_decrees(self.owners.clone(), RequestContent::FindDecrees).await;
        searches.into_iter().filter_map(|(_, search)| search.oldest).min()
    }

    /// Lets these owners finish the conditional writes of the range, as far as they take part. An owner that cannot
    /// finish them no longer takes part.
    pub(super) async fn settle_decrees(&mut self, owners: &[NodeId]) {
        let owners = self.owners.iter().copied().filter(|owner| owners.contains(owner)).collect();
        self.search_decrees(owners, RequestContent::SettleDecrees).await;
    }

    /// Lets these owners go through their acceptors in the range. `request` creates the requests for that. Returns the
    /// complete searches.
    async fn search_decrees(
        &mut self,
        owners: Vec<NodeId>,
        request: fn(DecreeSearch) -> RequestContent,
    ) -> Vec<(NodeId, DecreeSearch)> {
        let search = DecreeSearch::new((self.range.first, self.range.last));
        let begun = owners.into_iter().map(|owner| (owner, search.clone())).collect();
        self.complete(begun, request, DecreeSearch::decode, |search| search.is_complete).await
    }

    /// Reads a page from all owners, and finds out what each of them lacks.
    pub(super) async fn read(&mut self, spec: &ReadSpec) -> MergedAnswer {
        self.read_at = self.repairer.context.hybrid_now();
        let answers = self.ask(self.to_all(&RequestContent::Read(spec.clone()))).await;
        merge_answers(spec, self.decode(answers, RawPage::decode))
    }

    /// Stores on each owner what it lacks, according to the last page that was read.
    pub(super) async fn store(&mut self, repairs: Vec<(NodeId, Vec<Mutation>)>) {
        let partitions: usize = repairs.iter().map(|(_, mutations)| mutations.len()).sum();
        metrics::counter!("holdfast_repaired_partitions_total").increment(partitions as u64);
        let read_at = self.read_at;
        let request = |(owner, mutations)| (owner, OwnerRequest::Store(mutations, read_at));
        self.ask(repairs.into_iter().map(request).collect()).await;
    }

    /// Returns the same request to each owner.
    fn to_all(&self, content: &RequestContent) -> Vec<(NodeId, OwnerRequest)> {
        self.owners.iter().map(|owner| (*owner, OwnerRequest::Message(content.clone()))).collect()
    }

    /// Sends all requests at the same time, and returns the answers. Requests that fail for a passing reason are
    /// repeated. An owner that does not answer no longer takes part.
    async fn ask(&mut self, mut requests: Vec<(NodeId, OwnerRequest)>) -> Vec<(NodeId, Bytes)> {
        let mut answers = Vec::new();
        for attempt in 1..=self.attempts {
            let mut calls = Vec::new();
            for (owner, request) in requests {
                calls.push((self.send(owner, &request), owner, request));
            }
            requests = Vec::new();
            for (call, owner, request) in calls {
                match call.await {
                    Ok(answer) => answers.push((owner, answer)),
                    Err(cause) if attempt < self.attempts && self.may_repeat(owner, &cause) => {
                        requests.push((owner, request));
                    }
                    Err(cause) => self.leave_out(owner, &cause),
                }
            }
            if requests.is_empty() {
                break;
            }
            sleep(&self.repairer.context, RETRY_PAUSE).await;
        }
        answers
    }

    fn send(&self, owner: NodeId, request: &OwnerRequest) -> CompletionFuture<Bytes> {
        match request {
            OwnerRequest::Message(content) => {
                self.repairer.send(owner, self.range.table_version(), content.clone())
            }
            OwnerRequest::Store(mutations, read_at) => {
                self.repairer.store(owner, &self.range, mutations, *read_at)
            }
        }
    }

    fn may_repeat(&self, owner: NodeId, cause: &Error) -> bool {
        cause.kind.is_transient() && self.repairer.context.is_alive(owner)
    }

    fn leave_out(&mut self, owner: NodeId, cause: &Error) {
        let table = self.range.table;
        tracing::info!("node {owner} does not take part in comparing the replicas of table {table}: {cause}");
        self.owners.retain(|other| *other != owner);
        self.absent.insert(owner);
    }

    /// Decodes answers. Owners whose answers cannot be decoded no longer take part.
    fn decode<T>(
        &mut self,
        answers: Vec<(NodeId, Bytes)>,
        decode: impl Fn(&mut Decoder<'_>) -> Result<T, DecodeError>,
    ) -> Vec<(NodeId, T)> {
        let mut decoded = Vec::new();
        for (owner, answer) in answers {
            match decode(&mut Decoder::new(&answer)) {
                Ok(answer) => decoded.push((owner, answer)),
                Err(error) => self.leave_out(owner, &error.into()),
            }
        }
        decoded
    }
}
