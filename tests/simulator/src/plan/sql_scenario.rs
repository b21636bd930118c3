//! Derives from a seed what the clients of SQL do.

use std::collections::BTreeSet;

use runtime::Entropy;

use super::{FaultKind, Scenario, Workload};

/// A kind of transactions that clients of SQL run.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum SqlActivity {
    /// Reads and transfers between accounts, which a trigger books.
    Transfers,
    /// Producers and workers of a queue.
    Queue,
    /// Parents and children with foreign keys.
    References,
    /// Numbers that statements, functions and triggers draw under a lock.
    Tickets,
    /// Changes of indexed rows.
    Items,
    /// Index builds and other schema changes.
    SchemaChanges,
    /// The planned splits of ranges.
    Splits,
}

/// Configures the SQL clients of a scenario. Runs without SQL ignore it.
#[derive(Clone, Debug, Default)]
pub struct SqlScenario {
    /// The activities among which the usual clients choose. One that is listed twice runs twice as often.
    pub activities: Vec<SqlActivity>,
    /// True if further clients change the schema.
    pub changes_schema: bool,
    /// The statements with which further clients split ranges.
    pub splits: Vec<&'static str>,
    /// Memory beyond which a step of a statement, or the changes of a transaction, spill to a file.
    pub step_bytes: usize,
}

impl Scenario {
    /// Lets the clients use SQL instead. Odd seeds split ranges, some also by size. Faults are rarer, because a transaction needs many round trips.
    pub fn with_sql(self) -> Scenario {
        use SqlActivity::{Items, Queue, References, Tickets, Transfers};
        const SPLITS: [&str; 5] = [
            "ALTER TABLE accounts SPLIT AT VALUES (2)",
            "ALTER TABLE jobs SPLIT AT VALUES (5)",
            "ALTER TABLE parents SPLIT AT VALUES (0)",
            "ALTER TABLE tickets SPLIT AT VALUES (0)",
            "ALTER TABLE items SPLIT AT VALUES (8)",
        ];
        let entropy = Entropy::seeded(self.seed ^ 0x73_716c);

        // Few activities meet each other more often. Transfers are always among them, and show that a node serves.
        let changes_schema = entropy.below(3) > 0;
        let mut activities = vec![Transfers];
        activities.extend([Queue, References, Tickets].into_iter().filter(|_| entropy.below(2) == 0));
        activities.extend(changes_schema.then_some(Items));

        let split_count = if self.seed % 2 == 1 { 1 + entropy.below(3) } else { 0 };
        let split = |_| SPLITS[entropy.below(SPLITS.len() as u64) as usize];
        let splits = Vec::from_iter(BTreeSet::from_iter((0..split_count).map(split)));
        let step_bytes = [300, 1 << 20, 1 << 20][entropy.below(3) as usize];

        // Further ranges may have all their replicas outside the core, so only runs without them take nodes away.
        let scenario = Scenario {
            workload: Workload::Sql,
            takes_nodes_away: splits.is_empty(),
            storm_us: 12_000_000,
            calm_us: 2 * self.calm_us,
            think_us: self.think_us.max(20_000),
            part_keys: [5, usize::MAX, usize::MAX][entropy.below(3) as usize],
            range_bytes: if !splits.is_empty() && self.seed % 8 == 7 { 4_000 } else { u64::MAX },
            sql: SqlScenario { activities, changes_schema, splits, step_bytes },
            ..self.with_topic(&entropy)
        };
        if scenario.nodes > 1 && scenario.seed % 7 == 2 { scenario.with_lost_locks() } else { scenario }
    }

    /// Lets most transactions draw tickets while the leader changes often. Among many other faults, a lock is hardly ever
    /// lost while its holder lives and a rival is waiting.
    fn with_lost_locks(mut self) -> Scenario {
        self.faults
            .retain(|fault| matches!(fault, FaultKind::Duplicate | FaultKind::Reorder | FaultKind::Rival));
        self.faults.insert(FaultKind::Transfer);
        self.sql.activities.extend([SqlActivity::Tickets; 8]);
        Scenario {
            clients: 6,
            think_us: 20_000,
            calm_us: 150_000,
            support_ms: 400,
            storm_us: 8_000_000,
            ..self
        }
    }
}
