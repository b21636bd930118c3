//! Tracks the *comparison* of this node's chunk files with the index, which finds the files that have vanished.
//!
//! The passes of the [repairer](crate::repairer) do the work. A comparison is due after a start, after another program
//! has changed the folder of the chunks, and when the operator checks the files. Until a volume is compared, no restore
//! point relies on it.

use std::collections::BTreeSet;

use chunks::ChunkId;

/// Maximum length of [`ComparisonProgress::vanished`].
const MAX_VANISHED: usize = 100;

/// The state of the latest comparison.
#[derive(Default)]
pub(crate) struct Comparison {
    /// The volumes that are not compared yet. `None` until the repairer has begun.
    remaining: Option<BTreeSet<u32>>,
    /// `true` while all volumes count as compared, because no chunk was missing just before the process restarted.
    is_inherited: bool,
    steps: u64,
    vanished: Vec<ChunkId>,
}

/// Says how far a node has compared its chunks with the index.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ComparisonProgress {
    /// `true` once all volumes are compared.
    pub is_complete: bool,
    /// Rises while the comparison advances.
    pub steps: u64,
    /// The first chunks that were found to have vanished from this node. The node may have fetched them again since.
    pub vanished: Vec<ChunkId>,
}

impl Comparison {
    /// Asks for another comparison, which adds to the findings of this one.
    pub(crate) fn repeat(&mut self) {
        self.remaining = None;
        self.is_inherited = false;
    }

    /// Treats all volumes as compared until [`Comparison::repeat`]. The passes still run, and report missing chunks.
    pub(crate) fn inherit(&mut self) {
        self.is_inherited = true;
    }

    /// Returns whether the repairer must begin new passes over all volumes.
    pub(crate) fn is_due(&self) -> bool {
        self.remaining.is_none()
    }

    /// Updates the volumes that remain to be compared. `volumes` are those for which the repairer has a pass. A due
    /// comparison begins only if `are_new` is true, which means that all these passes start from their beginning.
    pub(crate) fn follow_passes(&mut self, volumes: BTreeSet<u32>, are_new: bool) {
        match &mut self.remaining {
            Some(remaining) => remaining.retain(|volume| volumes.contains(volume)),
            None => self.remaining = are_new.then_some(volumes),
        }
    }

    /// Notes that a pass has checked a page of chunks, which may be the last one of its volume.
    pub(crate) fn on_page(&mut self, volume: u32, is_last: bool) {
        self.steps += 1;
        if let Some(remaining) = self.remaining.as_mut().filter(|_| is_last) {
            remaining.remove(&volume);
        }
    }

    pub(crate) fn add_vanished(&mut self, chunk: ChunkId) {
        if self.vanished.len() < MAX_VANISHED && !self.vanished.contains(&chunk) {
            self.vanished.push(chunk);
        }
    }

    pub(crate) fn has_compared(&self, volume: u32) -> bool {
        self.is_inherited || self.remaining.as_ref().is_some_and(|remaining| !remaining.contains(&volume))
    }

    pub(crate) fn progress(&self) -> ComparisonProgress {
        let is_complete = self.is_inherited || self.remaining.as_ref().is_some_and(BTreeSet::is_empty);
        ComparisonProgress { is_complete, steps: self.steps, vanished: self.vanished.clone() }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_inherited_result_stands_until_the_folder_is_in_doubt() {
        let mut comparison = Comparison::default();
        let is_trusted =
            |comparison: &Comparison| [comparison.has_compared(0), comparison.progress().is_complete];
        assert_eq!(is_trusted(&comparison), [false; 2]);

        comparison.inherit();
        assert!(comparison.is_due(), "the passes still run");
        comparison.follow_passes([0].into(), true);
        assert_eq!(is_trusted(&comparison), [true; 2]);

        comparison.repeat();
        assert_eq!(is_trusted(&comparison), [false; 2]);
    }
}
