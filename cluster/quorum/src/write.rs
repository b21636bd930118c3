//! Implements a quorum write, which is sent to all replicas of a partition. The write completes when as many replicas
//! have acknowledged it as the consistency level requires.
//!
//! The write goes to all live replicas at once and cannot be undone. A write that too few replicas have acknowledged is
//! therefore *uncertain*, unless every replica has rejected it.
//!
//! The caller must deliver the write later to each replica that has not acknowledged it, or was dead from the start.

use core_types::NodeId;

use crate::{
    replicas::{ReplicaMask, Replicas, Unavailable},
    requirement::Requirement,
};

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum WriteOutcome {
    /// Enough replicas have the write on disk.
    Done,
    /// Every replica rejected the write, so it has not happened and never will.
    Rejected,
    /// Some replicas may have the write, or may still receive it.
    Uncertain {
        /// Number of replicas that acknowledged the write.
        received: u32,
        /// Number of replicas that had to acknowledge the write.
        required: u32,
    },
}

/// A quorum write in progress. Any input may complete the write. The outcome is returned once.
#[derive(Clone, Copy, Debug)]
pub struct WriteRound {
    replicas: Replicas,
    requirement: Requirement,
    acknowledged: ReplicaMask,
    rejected: ReplicaMask,
    failed: ReplicaMask,
    settled: bool,
}

impl WriteRound {
    /// Starts a write that as many replicas must acknowledge as `requirement` says. The caller sends the write to
    /// [`Self::targets`].
    pub fn begin(replicas: Replicas, requirement: Requirement) -> Result<WriteRound, Unavailable> {
        requirement.unavailable(replicas.alive())?;
        Ok(WriteRound {
            replicas,
            requirement,
            acknowledged: ReplicaMask::default(),
            rejected: ReplicaMask::default(),
            failed: ReplicaMask::default(),
            settled: false,
        })
    }

    /// Returns the replicas to send the write to: all that are alive.
    pub fn targets(&self) -> impl Iterator<Item = NodeId> + use<'_> {
        self.replicas.members(self.replicas.alive())
    }

    /// Returns how many replicas must acknowledge the write.
    pub fn required(&self) -> u32 {
        self.requirement.required()
    }

    /// Handles an acknowledgement: the replica has the write on disk.
    pub fn acknowledged(&mut self, by: NodeId) -> Option<WriteOutcome> {
        self.acknowledged.insert(self.replicas.number(by)?);
        self.settle()
    }

    /// Handles a rejection: the replica has not applied the write and never will.
    pub fn replica_rejected(&mut self, by: NodeId) -> Option<WriteOutcome> {
        self.rejected.insert(self.replicas.number(by)?);
        self.settle()
    }

    /// Handles the failure of a replica. It is unknown whether the replica has the write.
    pub fn replica_failed(&mut self, at: NodeId) -> Option<WriteOutcome> {
        self.failed.insert(self.replicas.number(at)?);
        self.settle()
    }

    /// Ends the write because its time is up.
    pub fn timeout(&mut self) -> Option<WriteOutcome> {
        let uncertain = self.uncertain();
        (!std::mem::replace(&mut self.settled, true)).then_some(uncertain)
    }

    fn uncertain(&self) -> WriteOutcome {
        WriteOutcome::Uncertain {
            received: self.requirement.received(self.acknowledged),
            required: self.requirement.required(),
        }
    }

    fn settle(&mut self) -> Option<WriteOutcome> {
        let asked = self.replicas.alive();
        // A replica whose connection failed may still acknowledge, so an acknowledgement overrides a failure.
        let lost = self.rejected.union(self.failed).difference(self.acknowledged);
        let possible = asked.difference(lost).union(self.acknowledged);
        let outcome = if self.requirement.is_met(self.acknowledged) {
            WriteOutcome::Done
        } else if self.has_only_rejections() && asked.difference(self.rejected).count() == 0 {
            WriteOutcome::Rejected
        } else if !self.requirement.can_be_met(possible) && !self.has_only_rejections() {
            self.uncertain()
        } else {
            return None;
        };
        (!std::mem::replace(&mut self.settled, true)).then_some(outcome)
    }

    /// Returns whether all answers so far are rejections. In this case, waiting is useful: if the remaining
    /// replicas reject the write too, it is certain that nothing was written.
    fn has_only_rejections(&self) -> bool {
        self.acknowledged.union(self.failed).count() == 0
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]
    use super::*;

    fn round(alive: &[bool], required: u32) -> Result<WriteRound, Unavailable> {
        let nodes = alive.iter().enumerate().map(|(number, alive)| (NodeId(number as u64 + 1), *alive));
        let replicas = Replicas::new(nodes).unwrap();
        WriteRound::begin(replicas, Requirement::of_all(&replicas, required))
    }

    #[test]
    fn a_write_completes_once_when_a_quorum_has_acknowledged() {
        let mut write = round(&[true, true, false], 2).unwrap();
        assert_eq!(write.targets().collect::<Vec<_>>(), [NodeId(1), NodeId(2)]);
        assert_eq!(write.acknowledged(NodeId(1)), None);
        assert_eq!(
            write.acknowledged(NodeId(1)),
            None,
            "a second acknowledgement of the same replica does not count"
        );
        assert_eq!(write.acknowledged(NodeId(9)), None, "a node that is not a replica does not count");
        assert_eq!(write.acknowledged(NodeId(2)), Some(WriteOutcome::Done));
        assert_eq!(write.timeout(), None);
    }

    #[test]
    fn a_write_fails_before_sending_when_too_few_replicas_are_alive() {
        assert_eq!(round(&[true, false, false], 2).unwrap_err(), Unavailable { required: 2, alive: 1 });
        assert!(round(&[true], 2).is_err());
    }

    #[test]
    fn a_write_is_rejected_only_if_all_replicas_rejected_it() {
        let mut write = round(&[true; 3], 2).unwrap();
        assert_eq!(write.replica_rejected(NodeId(1)), None);
        assert_eq!(write.replica_rejected(NodeId(2)), None, "the third replica may still reject it");
        assert_eq!(write.replica_rejected(NodeId(3)), Some(WriteOutcome::Rejected));

        let mut write = round(&[true; 3], 2).unwrap();
        assert_eq!(write.replica_rejected(NodeId(1)), None);
        assert_eq!(
            write.replica_failed(NodeId(2)),
            Some(WriteOutcome::Uncertain { received: 0, required: 2 })
        );

        let mut write = round(&[true], 1).unwrap();
        assert_eq!(write.replica_rejected(NodeId(1)), Some(WriteOutcome::Rejected));

        // The caller may also report the dead replica, or may have reached it nevertheless.
        let mut write = round(&[true, true, false], 2).unwrap();
        let mut reached = write;
        assert_eq!(write.replica_rejected(NodeId(3)), None);
        assert_eq!(write.replica_rejected(NodeId(1)), None);
        assert_eq!(write.replica_rejected(NodeId(2)), Some(WriteOutcome::Rejected));
        assert_eq!(reached.acknowledged(NodeId(3)), None);
        assert_eq!(reached.replica_rejected(NodeId(1)), None);
        assert_eq!(reached.acknowledged(NodeId(2)), Some(WriteOutcome::Done));
    }

    #[test]
    fn a_timeout_reports_the_acknowledgements_received() {
        let mut write = round(&[true; 3], 2).unwrap();
        write.acknowledged(NodeId(2));
        assert_eq!(write.timeout(), Some(WriteOutcome::Uncertain { received: 1, required: 2 }));
        assert_eq!(write.acknowledged(NodeId(1)), None, "the outcome is returned once");
    }

    /// Nodes 1 to 3 are in one region, and node 4 is the only replica in another one.
    #[test]
    fn a_write_needs_a_quorum_in_each_region() {
        let replicas = Replicas::new((1..=4).map(|node| (NodeId(node), true))).unwrap();
        let near = replicas.matching(|node| node != NodeId(4));
        let regions = [(near, 2), (replicas.all().difference(near), 1)];
        let mut write = WriteRound::begin(replicas, Requirement::of_groups(regions).unwrap()).unwrap();
        let mut later = write;
        assert_eq!(write.acknowledged(NodeId(1)), None);
        assert_eq!(write.acknowledged(NodeId(2)), None);
        assert_eq!(write.acknowledged(NodeId(3)), None, "the other region has not acknowledged");
        assert_eq!(write.acknowledged(NodeId(4)), Some(WriteOutcome::Done));

        assert_eq!(later.acknowledged(NodeId(1)), None);
        let uncertain = WriteOutcome::Uncertain { received: 1, required: 3 };
        assert_eq!(later.replica_failed(NodeId(4)), Some(uncertain), "the other region has failed");
    }
}
