//! Divides a commit into one entry for each of its ranges, and chooses the range that decides.

use api::Proposal;
use core_types::key_encoding::after_prefix;

use crate::{
    entry::{Commit, Entry, Span},
    ranges::{Range, Ranges},
    records::RangeId,
};

/// Size up to which a commit that drops a prefix is accepted although memory or disk are full, in bytes.
const MAX_DROP_BYTES: usize = 64 << 10;

pub(crate) struct AttemptEntries {
    pub(crate) prepares: Vec<(RangeId, Proposal)>,
    pub(crate) decision: (RangeId, Proposal),
}

impl AttemptEntries {
    /// `has_new_keys` says that the transaction has keys under new prefixes, in `commit` or in earlier entries.
    pub(crate) fn new(ranges: &Ranges, commit: Commit<'_>, has_new_keys: bool) -> AttemptEntries {
        let only_deletes = !has_new_keys
            && commit.enqueued.is_empty()
            && commit.writes.iter().all(|(_, value)| value.is_none());
        let drops_prefix = !commit.dropped.is_empty();
        let propose = |entry: Entry<'_>| {
            let entry = entry.encode();
            Proposal {
                frees_memory: only_deletes || (drops_prefix && entry.len() <= MAX_DROP_BYTES),
                ..entry.into()
            }
        };
        if let [only] = ranges.all() {
            return AttemptEntries {
                prepares: Vec::new(),
                decision: (only.id, propose(Entry::Commit(commit))),
            };
        }
        let mut parts = Vec::from_iter(ranges.all().iter().map(|range| (range.id, part_in(range, &commit))));
        // The writes of the deciding range are never prepared, so no reader has to ask about them. All queues are in
        // the first range, which decides whenever it has changes. So their values arrive in the order of their timestamps.
        let (decider, own) = parts.remove(parts.iter().position(|(_, part)| has_changes(part)).unwrap_or(0));
        parts.retain(|(_, part)| {
            has_changes(part) || !(part.unchanged.is_empty() && part.not_deleted.is_empty())
        });
        let participants = parts.iter().map(|(range, _)| *range).collect();
        AttemptEntries {
            prepares: parts
                .into_iter()
                .map(|(range, part)| (range, propose(Entry::Prepare { decider, part })))
                .collect(),
            decision: (decider, propose(Entry::Commit(Commit { participants, ..own }))),
        }
    }
}

fn has_changes(part: &Commit<'_>) -> bool {
    !(part.writes.is_empty()
        && part.created.is_empty()
        && part.dropped.is_empty()
        && part.enqueued.is_empty())
}

/// Returns the checks and changes that concern `range`. The new keys must have been loaded before.
fn part_in<'a>(range: &Range, commit: &Commit<'a>) -> Commit<'a> {
    let spans = |all: &[Span<&'a [u8]>]| all.iter().copied().filter(|span| range.overlaps(span)).collect();
    let has_keys_under = |prefix: &&[u8]| range.overlaps(&Span { from: prefix, to: &after_prefix(prefix) });
    Commit {
        unchanged: spans(&commit.unchanged),
        not_deleted: spans(&commit.not_deleted),
        writes: commit.writes.iter().copied().filter(|(key, _)| range.contains(key)).collect(),
        created: commit.created.iter().copied().filter(|(prefix, _)| range.contains(prefix)).collect(),
        dropped: commit.dropped.iter().copied().filter(has_keys_under).collect(),
        enqueued: if range.id == RangeId::FIRST { commit.enqueued.clone() } else { Vec::new() },
        new_keys: Vec::new(),
        participants: Vec::new(),
        ..*commit
    }
}
