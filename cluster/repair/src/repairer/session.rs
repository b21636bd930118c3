//! Runs a repair session, which makes the owners of one range equal.

use std::{collections::BTreeSet, sync::Arc};

use core_types::{Hlc, NodeId, Token, is_injected};
use lsm::{MergedAnswer, ReadSpec};
use multi_raft::settings::InjectedBug;
use tables::{background_task::sleep, raw_pages::page_spec};

use super::{Repairer, comparison::Comparison};
use crate::table_range::TableRange;

/// Maximum number of times that a request is sent to an owner. An owner that is busy for a few seconds does not miss
/// the session.
pub(super) const ATTEMPTS: u32 = 10;
/// Maximum number of times that the rows of a piece are exchanged. If the owners still differ afterwards, clients are
/// writing these rows.
const EXCHANGES_MAX: u32 = 3;

pub(super) struct SessionOutcome {
    /// Owners that did not take part in all of it.
    pub(super) absent: BTreeSet<NodeId>,
    /// New purge floor of the range (`purge_floors` in the crate `tables`), or 0 if an owner was absent.
    pub(super) purge_floor: Hlc,
}

/// Runs the session of a range.
///
/// # Errors
/// Returns the id of another owner if that owner is alive and has a smaller id than this node. It must run the session,
/// so that no two nodes do the same work.
pub(super) async fn run(repairer: &Arc<Repairer>, range: &TableRange) -> Result<SessionOutcome, NodeId> {
    let mut comparison = Comparison::new(repairer, range, ATTEMPTS);
    let begun_at = repairer.context.hybrid_now();
    comparison.begin().await;
    if let Some(runner) = comparison.owners.first().filter(|owner| **owner < repairer.local) {
        return Err(*runner);
    }
    let (mut first, mut exchanges) = (range.first, 0);
    while comparison.owners.len() > 1 {
        let piece = comparison.compare(first, range.last).await;
        if !piece.differing.is_empty() && exchanges < EXCHANGES_MAX {
            exchanges += 1;
            for tokens in piece.differing {
                exchange(&mut comparison, tokens).await;
            }
            // The same piece is compared again.
            continue;
        }
        if piece.last >= range.last {
            break;
        }
        (first, exchanges) = (piece.last + 1, 0);
        sleep(&repairer.context, repairer.settings.pause).await;
    }
    let purge_floor = purge_floor(&mut comparison, begun_at).await;
    Ok(SessionOutcome { absent: comparison.absent, purge_floor })
}

/// Returns the purge floor that follows from a session. Searches for unfinished decrees last, so that none is missed
/// that was accepted meanwhile.
async fn purge_floor(comparison: &mut Comparison, begun_at: Hlc) -> Hlc {
    let settings = &comparison.repairer.context.settings;
    let ignores_absence = is_injected!(settings.injected_bug, InjectedBug::AbsentOwnerIgnored);
    let has_margin = !is_injected!(settings.injected_bug, InjectedBug::FloorWithoutMargin);
    let margin = if has_margin { settings.row_age_max.as_micros() as u64 } else { 0 };
    let oldest_message = Hlc(begun_at.0.saturating_sub(margin));
    if !comparison.absent.is_empty() && !ignores_absence {
        return Hlc(0);
    }
    let oldest_decree = comparison.oldest_decree().await;
    // An owner may have become absent during the search.
    if !comparison.absent.is_empty() && !ignores_absence {
        return Hlc(0);
    }
    oldest_decree.map_or(oldest_message, |accepted_at| accepted_at.min(oldest_message))
}

/// Reads the rows in a range of tokens from all owners, and stores on each owner what it lacks.
pub(super) async fn exchange(comparison: &mut Comparison, tokens: (Token, Token)) {
    let mut next = Some(page_spec(comparison.table(), tokens, None));
    while let Some(spec) = next.take() {
        let MergedAnswer { page, repairs } = comparison.read(&spec).await;
        comparison.store(repairs).await;
        next = page.resume_from.map(|position| ReadSpec { after: Some(position), ..spec });
    }
}
