//! Compares the replicas of a table without changing them, for `holdfast check tables`.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
    time::Duration,
};

use api::CompletionFuture;
use bytes::Bytes;
use core_types::{Error, NodeId, TableId, Token};
use lsm::{MergedAnswer, ReadSpec};
use runtime::Clock;
use tables::{background_task, raw_pages::page_spec};

use super::{Repairer, comparison::Comparison};
use crate::table_range::{TableRange, ranges_of};

/// Time after which a check ends, so that the operator's connection does not time out. The operator continues it with
/// another request.
const LIMIT: Duration = Duration::from_secs(5);
/// Maximum number of times that a request is sent to an owner.
const ATTEMPTS: u32 = 2;
/// Maximum number of partition keys that are returned for each node.
const KEYS_MAX: usize = 10;

/// Result of comparing a part of a table on all its owners.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct TableCheck {
    /// First token that was not compared. `None` if the end of the table was reached.
    pub next: Option<Token>,
    /// Number of ranges that were compared up to their end. All rows of a range have the same owners.
    pub ranges: u64,
    /// Size of the rows that were compared, in bytes.
    pub bytes: u64,
    /// Owners that have not answered.
    pub absent: BTreeSet<NodeId>,
    /// Nodes that lack something that another owner stores, each with the first partition keys concerned.
    pub differences: BTreeMap<NodeId, Vec<Bytes>>,
}

impl Repairer {
    /// Compares the replicas of a table from the token `first` on, for a few seconds.
    pub fn begin_check(self: &Arc<Self>, table: TableId, first: Token) -> CompletionFuture<TableCheck> {
        let (completion, answer) = api::completion();
        let repairer = self.clone();
        let check = async move { completion.complete(repairer.check_table(table, first).await) };
        background_task::run(self.context.clone(), Box::pin(check));
        answer
    }

    async fn check_table(self: &Arc<Self>, table: TableId, mut first: Token) -> Result<TableCheck, Error> {
        let deadline = self.context.clock.time_since_boot() + LIMIT;
        let ring = self.context.table_info(table)?.ring.clone();
        // While owners change, the others may still lack rows.
        let of_readers = |range: TableRange| TableRange {
            owners: ring.readers(ring.range_of(range.last)).to_vec(),
            ..range
        };
        let ranges = ranges_of(table, &ring).filter(|range| range.last >= first);
        let ranges: Vec<TableRange> = ranges.map(of_readers).collect();
        let mut check = TableCheck::default();
        for range in ranges {
            let mut comparison = Comparison::new(self, &range, ATTEMPTS);
            first = first.max(range.first);
            while range.owners.len() > 1 {
                if self.context.clock.time_since_boot() >= deadline {
                    check.next = Some(first);
                    return Ok(check);
                }
                let piece = comparison.compare(first, range.last).await;
                check.bytes += piece.bytes;
                for tokens in piece.differing {
                    let until = (&self.context.clock, deadline);
                    find_differences(&mut comparison, table, tokens, &mut check.differences, until).await;
                }
                check.absent.extend(&comparison.absent);
                if piece.last >= range.last {
                    break;
                }
                first = piece.last + 1;
            }
            check.ranges += 1;
        }
        Ok(check)
    }
}

/// Finds the partitions of which an owner lacks something. After `deadline`, one difference suffices, because a single
/// partition may be very large.
async fn find_differences(
    comparison: &mut Comparison,
    table: TableId,
    tokens: (Token, Token),
    differences: &mut BTreeMap<NodeId, Vec<Bytes>>,
    (clock, deadline): (&Clock, Duration),
) {
    let mut next = Some(page_spec(table, tokens, None));
    while let Some(spec) = next.take() {
        let MergedAnswer { page, repairs } = comparison.read(&spec).await;
        for (node, mutations) in repairs {
            let keys = differences.entry(node).or_default();
            for mutation in mutations {
                if keys.len() < KEYS_MAX && keys.last() != Some(&mutation.key) {
                    keys.push(mutation.key);
                }
            }
        }
        let is_late = clock.time_since_boot() >= deadline;
        let resume_from = page.resume_from.filter(|_| differences.is_empty() || !is_late);
        next = resume_from.map(|position| ReadSpec { after: Some(position), ..spec });
    }
}
