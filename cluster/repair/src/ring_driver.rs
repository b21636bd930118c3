//! Lets the nodes that store the keyspaces change, one step at a time.
//!
//! [`catalog::ring_change`] decides what the next step is. This module takes it on the
//! node that leads the catalog's group. The leader stores nothing between the steps, so another one can continue at any
//! time.
//!
//! Each step raises the version of a ring by one, and a node accepts only requests that were planned with its own
//! version or the one before. So the leader first waits until all live nodes know the previous step, and then for a
//! pause. Requests that are running can end in this time. The pause runs while rows are copied, and for all keyspaces at
//! the same time.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
    time::Duration,
};

use api::{Cluster, Keyspace, NodeState, Schema};
use catalog::{
    CatalogCommand, CommandProposer,
    ring_change::{Observed, RingStep, blocks_writes, has_steps_left},
};
use core_types::{KeyspaceId, NodeId};
use tables::{TablesContext, background_task, schema_agreement::answer_after_agreement};

use crate::settings::RepairSettings;

/// Number of checks for the next steps in the time of one pause.
const CHECKS_PER_PAUSE: u32 = 5;
/// Maximum length of a pause, as a multiple of the configured one.
const LONGEST_PAUSE: u32 = 5;
/// Number of pauses for which no change begins after nodes have joined or left. Nodes that are started together do not
/// join at exactly the same time.
const SETTLING_PAUSES: u32 = 2;
/// Time for which no change begins while a node is about to join. If several nodes are added, rows then move only once.
const JOIN_LIMIT: Duration = Duration::from_secs(300);
/// Minimum and maximum time after which a change is withdrawn that prevents writes. It may prevent them for as long as it
/// had taken before, because a withdrawn change has to copy all rows again.
const BLOCKED_LIMITS: (Duration, Duration) = (Duration::from_secs(60), Duration::from_secs(600));

/// Takes the steps of all changes from now on, whenever this node leads the catalog's group. Must not be called if
/// there are no other nodes, because its timer would wake an idle node.
pub fn start(context: &Arc<TablesContext>, catalog: &Arc<dyn CommandProposer>, settings: &RepairSettings) {
    if let Some(pause) = settings.ring_step_pause {
        let (context, catalog) = (context.clone(), catalog.clone());
        let (observations, pause_ends) = (Observations::default(), BTreeMap::new());
        RingDriver { context, catalog, pause, observations, pause_ends, settled: None }.check_later();
    }
}

/// Takes the steps of all changes.
struct RingDriver {
    context: Arc<TablesContext>,
    catalog: Arc<dyn CommandProposer>,
    /// Minimum time between two steps.
    pause: Duration,
    observations: Observations,
    /// Ring version that all live nodes know, and the time since the start of the computer at which its pause ends. Only
    /// keyspaces that have steps left are included.
    pause_ends: BTreeMap<KeyspaceId, (u64, Duration)>,
    /// State of the catalog in which no keyspace had steps left. Until it changes, a check has nothing to do.
    settled: Option<(Arc<Cluster>, Arc<Schema>)>,
}

impl RingDriver {
    /// Takes the next steps after a while, and so on.
    fn check_later(mut self) {
        let (rpc, delay) = (self.context.rpc.clone(), self.pause / CHECKS_PER_PAUSE);
        let check = move || {
            let context = self.context.clone();
            let (cluster, schema) = (context.published.cluster(), context.published.schema());
            let is_same = |(one, other): &(_, _)| Arc::ptr_eq(one, &cluster) && Arc::ptr_eq(other, &schema);
            if self.settled.as_ref().is_some_and(is_same) {
                return self.check_later();
            }
            let task = async move {
                self.take_steps(cluster, schema).await;
                self.check_later();
            };
            background_task::run(context, Box::pin(task));
        };
        rpc.after(delay, Box::new(check));
    }

    /// Takes the next step of each keyspace that needs one, if its pause has ended.
    async fn take_steps(&mut self, cluster: Arc<Cluster>, schema: Arc<Schema>) {
        let unsettled = schema.keyspaces.values().filter(|keyspace| has_steps_left(&cluster, keyspace));
        let versions: BTreeMap<KeyspaceId, u64> =
            unsettled.map(|keyspace| (keyspace.id, keyspace.ring.version)).collect();
        self.settled = versions.is_empty().then(|| (cluster, schema.clone()));
        if versions.is_empty() || !self.context.leads_catalog().await {
            (self.observations, self.pause_ends) = Default::default();
            return;
        }
        self.begin_pauses(schema, versions).await;
        let now = self.context.clock.time_since_boot();
        for (keyspace, version, step) in self.next_steps() {
            if self.pause_ends.get(&keyspace).is_some_and(|(known, end)| *known == version && *end <= now) {
                let command = CatalogCommand::StepRing { keyspace, version, step };
                let taken = api::future_of(|completion| self.catalog.propose_command(&command, completion));
                if let Err(cause) = taken.await {
                    tracing::info!("the nodes that store a keyspace could not be changed: {cause}");
                }
            }
        }
    }

    /// Begins the pause of each of these ring versions that has none yet, as soon as all live nodes know `schema`, which
    /// contains them.
    async fn begin_pauses(&mut self, schema: Arc<Schema>, mut versions: BTreeMap<KeyspaceId, u64>) {
        self.pause_ends.retain(|keyspace, (version, _)| versions.get(keyspace) == Some(version));
        versions.retain(|keyspace, _| !self.pause_ends.contains_key(keyspace));
        if versions.is_empty() {
            return;
        }
        let asked_at = self.context.clock.time_since_boot();
        let agreed = api::future_of(|completion| answer_after_agreement(&self.context, schema, completion));
        if agreed.await.is_ok() {
            // The question has waited in the same queues as requests do, and a request may need several round trips.
            let now = self.context.clock.time_since_boot();
            let end = now + ((now - asked_at) * 10).clamp(self.pause, self.pause * LONGEST_PAUSE);
            self.pause_ends
                .extend(versions.into_iter().map(|(keyspace, version)| (keyspace, (version, end))));
        }
    }

    /// Returns the next step of each keyspace that needs one, with the version of its ring.
    fn next_steps(&mut self) -> Vec<(KeyspaceId, u64, RingStep)> {
        let TablesContext { published, clock, .. } = &*self.context;
        let Ok(current) = published.current() else { return Vec::new() };
        let is_alive = |node: NodeId| self.context.is_alive(node);
        let times = (clock.time_since_boot(), self.pause * SETTLING_PAUSES);
        self.observations.next_steps(&current, &is_alive, times)
    }
}

/// Conditions that the leader observes, each with the time at which it began. All times count from the start of the
/// computer.
#[derive(Default)]
struct Observations {
    /// Active nodes, and the time since which they have been the same.
    active_since: (Vec<NodeId>, Duration),
    /// Time from which on there has always been a node that is about to join. A node that fails and tries again with
    /// another id does not count anew, because changes would then wait for ever.
    joining_since: Option<Duration>,
    /// Keyspaces whose owners change, each with the time at which this node has noticed it.
    changing_since: BTreeMap<KeyspaceId, Duration>,
    /// Keyspaces whose change prevents writes, each with the time from which on it has done so.
    blocked_since: BTreeMap<KeyspaceId, Duration>,
}

impl Observations {
    /// Updates the observations, and returns the next steps that follow from them. No change begins until the
    /// active nodes have been the same for the time `settling`.
    fn next_steps(
        &mut self,
        current: &catalog::CurrentCatalog,
        is_alive: &dyn Fn(NodeId) -> bool,
        (now, settling): (Duration, Duration),
    ) -> Vec<(KeyspaceId, u64, RingStep)> {
        let (cluster, schema) = (current.cluster(), current.schema());
        let active = cluster.nodes.iter().filter(|node| node.state == NodeState::Active);
        let active: Vec<NodeId> = active.map(|node| node.id).collect();
        if self.active_since.0 != active {
            self.active_since = (active, now);
        }
        let is_joining = cluster.nodes.iter().any(|node| node.state == NodeState::Joining);
        self.joining_since = is_joining.then(|| self.joining_since.unwrap_or(now));
        let ids = |is_included: &dyn Fn(&Keyspace) -> bool| {
            let keyspaces = schema.keyspaces.values().filter(|keyspace| is_included(keyspace));
            keyspaces.map(|keyspace| keyspace.id).collect::<BTreeSet<_>>()
        };
        note(&mut self.changing_since, &ids(&|keyspace| keyspace.ring.change.is_some()), now);
        note(&mut self.blocked_since, &ids(&|keyspace| blocks_writes(&keyspace.ring, is_alive)), now);

        let awaits_node = self.joining_since.is_some_and(|since| now.saturating_sub(since) < JOIN_LIMIT)
            || now.saturating_sub(self.active_since.1) < settling;
        let step_of = |keyspace: &Arc<Keyspace>| {
            let is_blocked = self.blocked_since.get(&keyspace.id).is_some_and(|since| {
                let changing_since = self.changing_since.get(&keyspace.id).unwrap_or(since);
                let (shortest, longest) = BLOCKED_LIMITS;
                let limit = since.saturating_sub(*changing_since).clamp(shortest, longest);
                now.saturating_sub(*since) >= limit
            });
            let step = current.next_ring_step(keyspace, &Observed { is_alive, awaits_node, is_blocked })?;
            Some((keyspace.id, keyspace.ring.version, step))
        };
        schema.keyspaces.values().filter_map(step_of).collect()
    }
}

/// Updates the times from which on some keyspaces have had a property. `present` has it now.
fn note(since: &mut BTreeMap<KeyspaceId, Duration>, present: &BTreeSet<KeyspaceId>, now: Duration) {
    since.retain(|keyspace, _| present.contains(keyspace));
    for keyspace in present {
        since.entry(*keyspace).or_insert(now);
    }
}

#[cfg(test)]
mod tests {
    use api::{
        ChangeStage, Locality,
        NodeState::{Active, Joining, Removed},
        OwnerChange, Ring, RingChange, RingRange,
    };
    use catalog::testing::{cluster, schema};
    use core_types::MAX_TOKEN;

    use super::*;

    /// Returns the steps that the leader would take at this time.
    fn steps(
        observations: &mut Observations,
        (cluster, schema): (&Cluster, &Schema),
        alive: &[u64],
        seconds: u64,
    ) -> Vec<RingStep> {
        let is_alive = |node: NodeId| alive.contains(&node.0);
        let next = observations.next_steps(
            &catalog::testing::current(cluster, schema),
            &is_alive,
            (Duration::from_secs(seconds), Duration::from_secs(2)),
        );
        next.into_iter().map(|(_, _, step)| step).collect()
    }

    #[test]
    fn a_change_is_withdrawn_if_it_prevents_writes_for_too_long() {
        let change = OwnerChange { old: vec![NodeId(1)], new: vec![NodeId(2)], is_copied: false };
        let both = RingRange::new(MAX_TOKEN, vec![NodeId(1), NodeId(2)]);
        let replication = BTreeMap::new();
        let ring = Ring {
            ranges: vec![RingRange { change: Some(change), ..both }],
            change: Some(RingChange::new(ChangeStage::Copying, replication)),
            ..Ring::of_one(NodeId(1), String::new())
        };
        let (cluster, schema) = (cluster(&[Active, Active]), schema(ring));
        let mut observations = Observations::default();
        let mut steps =
            |alive: &[u64], seconds| steps(&mut observations, (&cluster, &schema), alive, seconds);
        assert_eq!(steps(&[1, 2], 0), []);
        assert_eq!(steps(&[1], 20), [], "the new owner has just died");
        assert_eq!(steps(&[1, 2], 79), [], "it has returned");
        assert_eq!(steps(&[1], 100), []);
        assert_eq!(steps(&[1], 199), [], "copying has taken 100 s");
        assert_eq!(steps(&[1], 200), [RingStep::Withdraw]);
    }

    #[test]
    fn a_change_waits_for_a_node_that_is_about_to_join() {
        let schema = schema(Ring::of_one(NodeId(1), Locality::default().region));
        let mut observations = Observations::default();
        let complete = cluster(&[Active, Active]);
        assert_eq!(steps(&mut observations, (&complete, &schema), &[1, 2], 0), [], "another node may follow");
        assert_eq!(steps(&mut observations, (&complete, &schema), &[1, 2], 2), [RingStep::Begin]);
        let growing = cluster(&[Active, Active, Joining]);
        let mut steps =
            |cluster: &Cluster, seconds| steps(&mut observations, (cluster, &schema), &[1, 2], seconds);
        assert_eq!((steps(&growing, 10), steps(&growing, 200)), (Vec::new(), Vec::new()));
        // The node has lost its disk, and tries again with another id.
        let growing = cluster(&[Active, Active, Removed, Joining]);
        assert_eq!(steps(&growing, 309), []);
        assert_eq!(steps(&growing, 310), [RingStep::Begin], "the node may never come");
    }
}
