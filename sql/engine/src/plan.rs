//! Plans: statements whose names and types are resolved. The binder, the rewrite rules and the optimizer share this form.
//!
//! A running statement has one array of values, its *slots*. Every column that it reads or computes has a slot of its
//! own. A step of the plan produces a row by filling its slots. An expression therefore means the same wherever it is
//! evaluated, and a subquery reads the columns of the outer query like its own.

mod access_path;
mod bound_index;
mod explain;
mod node;
mod scalar;
mod slots;
mod walk;

use std::{
    collections::{BTreeMap, BTreeSet},
    ops::Range,
    sync::Arc,
};

use sql_syntax::ast::{LockWait, TriggerEvent};
use sql_types::{RecordField, SqlResult, SqlType};

pub(crate) use self::{
    access_path::*,
    bound_index::BoundIndex,
    explain::{Measurement, Measurements, explain},
    node::*,
    scalar::*,
    slots::Slots,
};
use crate::{
    access::{Holder, Privilege},
    results::ResultColumn,
    schema::Table,
};

/// Plans with a higher estimated cost start on a statement thread. A worker thread gives up after about half as many rows.
const LONG_COST: f64 = 8_000.0;

/// The plan of one statement. It is valid only for the version of the schema that it was made for.
#[derive(Debug)]
pub(crate) struct Plan {
    pub(crate) action: Action,
    pub(crate) layout: Layout,
    pub(crate) parameter_types: Vec<SqlType>,
    /// `None` if the statement returns no rows.
    pub(crate) columns: Option<Arc<[ResultColumn]>>,
    /// Estimated memory of the parts that a short text can make large: slots, copied expressions and the rules of tables.
    pub(crate) expanded_bytes: usize,
}

/// Describes the slots, subplans and tables that all steps of a plan share.
#[derive(Debug, Default)]
pub(crate) struct Layout {
    pub(crate) slot_count: usize,
    /// The statement fails unless it changes this number of rows.
    pub(crate) asserted_rows: Option<Scalar>,
    /// Subqueries and common tables. Expressions and steps name them by position.
    pub(crate) subplans: Vec<Subplan>,
    /// The tables that the statement names, each with a privilege that it needs.
    pub(crate) accesses: Vec<(Arc<Table>, Privilege)>,
    pub(crate) view_accesses: Vec<ViewAccess>,
    /// The tables with row level security that the statement uses, with the policies that the plan applies.
    pub(crate) secured_tables: Vec<SecuredTable>,
    /// The partitions that the statement reads through a partitioned table, by the first slot of their scans. Each has its OID,
    /// and the conditions that all its rows meet.
    pub(crate) partitions: BTreeMap<usize, (u32, Vec<Scalar>)>,
    /// The OIDs of the view through which the statement changes rows, and of the views that it reads.
    pub(crate) changed_views: Vec<u32>,
    /// The rules of each table that the statement may change, by OID.
    pub(crate) rules: BTreeMap<u32, TableRules>,
    /// The OIDs of the tables whose rows a clause such as `FOR UPDATE` locks.
    pub(crate) locked_tables: BTreeSet<u32>,
    /// The OIDs of the tables from which the statement reads a column of commit timestamps.
    pub(crate) read_commit_timestamps: BTreeSet<u32>,
    /// `true` if expressions may call functions of users, which may change anything.
    pub(crate) has_calls: bool,
    /// The OIDs of the namespaces in which names of functions were found. The client needs `USAGE` on them.
    pub(crate) used_namespaces: BTreeSet<u32>,
    /// `true` if the value of a literal depends on the session's zone or styles.
    pub(crate) has_time_literals: bool,
    /// The OIDs of the tables whose primary keys let a grouped query of the outermost view read their other columns.
    pub(crate) grouping_keys: BTreeSet<u32>,
    /// `CALL`, `DO` or `NOTIFY`, if the query stands for such a statement.
    pub(crate) routine_command: Option<&'static str>,
}

/// A table or a view that a statement uses through a view. The owner of that view needs the privilege, and not the client.
#[derive(Clone, Debug)]
pub(crate) struct ViewAccess {
    /// `None` if the client itself needs the privilege.
    pub(crate) owner: Option<Holder>,
    pub(crate) table: Arc<Table>,
    pub(crate) privilege: Privilege,
    /// The slots of the table, or of everything that the view reads.
    pub(crate) slots: Range<usize>,
}

/// Records for whom the policies of a table were chosen. The plan is right only while the choice stays the same.
#[derive(Debug)]
pub(crate) struct SecuredTable {
    pub(crate) table: Arc<Table>,
    /// The owner of the view that reads the table, whose policies replace those of the client.
    pub(crate) owner: Option<Holder>,
    /// The positions of the policies for the roles, or `None` if these are exempt.
    pub(crate) policies: Option<Vec<usize>>,
}

/// The conditions of policies that a change must meet. Each comes with the message for its violation.
#[derive(Debug, Default)]
pub(crate) struct PolicyChecks {
    pub(crate) of_old_row: Vec<(String, Scalar)>,
    pub(crate) of_new_row: Vec<(String, Scalar)>,
}

impl PolicyChecks {
    fn conditions(&self) -> impl Iterator<Item = &Scalar> {
        self.of_old_row.iter().chain(&self.of_new_row).map(|(_, condition)| condition)
    }

    fn conditions_mut(&mut self) -> impl Iterator<Item = &mut Scalar> {
        self.of_old_row.iter_mut().chain(&mut self.of_new_row).map(|(_, condition)| condition)
    }
}

#[derive(Debug, Default)]
pub(crate) struct Subplan {
    pub(crate) rows: Rows,
    /// The statement whose `RETURNING` replaces `rows`. It runs once, before everything else.
    pub(crate) change: Option<Action>,
    /// `true` if the rows depend on an outer query. Otherwise they are computed only once.
    pub(crate) is_correlated: bool,
    /// `true` if the rows must be computed as they are written: with volatile functions, locks or `MATERIALIZED`.
    pub(crate) is_fixed: bool,
    /// `true` if only the first row matters, as for `EXISTS`.
    pub(crate) needs_one_row: bool,
    /// `true` if a common table may be computed only as far as its one reader takes rows, and again for the next run.
    pub(crate) is_lazy: bool,
    /// `true` if a [`NodeKind::Renew`] says when the rows of a correlated common table are outdated.
    pub(crate) is_renewed: bool,
    /// Number of steps that read the rows as a common table.
    pub(crate) readers: usize,
}

/// The expressions in a table's definition. Their slots are the positions of the table's columns.
#[derive(Debug)]
pub(crate) struct TableRules {
    pub(crate) table: Arc<Table>,
    pub(crate) defaults: Vec<Scalar>,
    pub(crate) generated: Vec<(usize, Scalar)>,
    /// The condition of each of the table's checks, with the name of the check.
    pub(crate) checks: Vec<(String, Scalar)>,
    /// The conditions that the rows of a partition must meet.
    pub(crate) bounds: Vec<Scalar>,
    /// Lists the OIDs of the leaf partitions, which store the rows of a partitioned table.
    pub(crate) leaves: Vec<u32>,
    /// The foreign keys that refer to the table, each as its own table and its position there.
    pub(crate) children: Vec<(Arc<Table>, usize)>,
    /// The condition of each trigger. Its slots are the columns of the old row, and then those of the new row.
    pub(crate) trigger_conditions: Vec<Option<Scalar>>,
    /// The fields of the rows that triggers get. Empty without triggers.
    pub(crate) fields: Arc<[RecordField]>,
    /// `true` if the table has triggers, domains, or expressions that [need rights](Scalar::needs_rights).
    pub(crate) needs_rights: bool,
}

#[derive(Debug)]
pub(crate) enum Action {
    Select(Rows),
    Insert(InsertPlan),
    /// `UPDATE`, or `DELETE` if there are no assignments.
    Change(ChangePlan),
    Merge(MergePlan),
}

#[derive(Debug)]
pub(crate) struct InsertPlan {
    pub(crate) target: TableSlots,
    /// Has one output for each column of the table.
    pub(crate) source: Rows,
    pub(crate) on_conflict: Option<ConflictPlan>,
    pub(crate) checks: PolicyChecks,
    pub(crate) returning: Option<Vec<Scalar>>,
}

#[derive(Debug)]
pub(crate) struct ConflictPlan {
    /// Positions of the unique indexes in which a conflict is handled, by the OID of the table or its partition.
    pub(crate) indexes: BTreeMap<u32, Vec<usize>>,
    /// `None` stands for `DO NOTHING`.
    pub(crate) update: Option<ConflictUpdate>,
}

#[derive(Debug)]
pub(crate) struct ConflictUpdate {
    /// The slots of the row that could not be inserted.
    pub(crate) excluded: Range<usize>,
    pub(crate) assignments: Vec<(usize, Scalar)>,
    pub(crate) condition: Option<Scalar>,
    pub(crate) checks: PolicyChecks,
}

#[derive(Debug)]
pub(crate) struct ChangePlan {
    pub(crate) target: TableSlots,
    pub(crate) source: Node,
    pub(crate) assignments: Option<Vec<(usize, Scalar)>>,
    pub(crate) checks: PolicyChecks,
    pub(crate) returning: Option<Vec<Scalar>>,
}

#[derive(Debug)]
pub(crate) struct MergePlan {
    pub(crate) target: TableSlots,
    /// Produces each row of the source with its match. Without one, the key of the target is NULL.
    pub(crate) source: Node,
    pub(crate) branches: Vec<MergeBranch>,
}

/// One `WHEN` of `MERGE`.
#[derive(Debug)]
pub(crate) struct MergeBranch {
    pub(crate) is_matched: bool,
    pub(crate) condition: Option<Scalar>,
    /// `None` stands for `DO NOTHING`.
    pub(crate) event: Option<TriggerEvent>,
    /// An insert assigns all columns.
    pub(crate) assignments: Vec<(usize, Scalar)>,
    pub(crate) checks: PolicyChecks,
}

/// The expressions outside the steps of a tree: the outputs of a query, assignments or `RETURNING`.
type Outputs<'a> = Vec<&'a mut Scalar>;

impl Layout {
    /// Lists the OIDs of the tables that the statement uses, directly or through views.
    pub(crate) fn used_tables(&self) -> impl Iterator<Item = u32> {
        self.accesses
            .iter()
            .map(|(table, _)| table.oid)
            .chain(self.view_accesses.iter().map(|access| access.table.oid))
            .chain(self.partitions.values().map(|(oid, _)| *oid))
    }

    /// Lists the OIDs of the users' permanent tables that the statement reads, and does not lock for changes or `FOR UPDATE`.
    pub(crate) fn read_tables(&self) -> impl Iterator<Item = u32> {
        let is_locked = |oid: &u32| self.rules.contains_key(oid) || self.locked_tables.contains(oid);
        let is_lockable =
            |oid: &u32| *oid >= crate::schema::FIRST_USER_OID && !crate::schema::is_temporary(*oid);
        self.used_tables().filter(move |oid| is_lockable(oid) && !is_locked(oid))
    }
}

impl Action {
    /// Returns the table that the action changes, and the step that produces its rows.
    pub(crate) fn parts(&self) -> (Option<&TableSlots>, &Node) {
        match self {
            Action::Select(rows) => (None, &rows.node),
            Action::Insert(insert) => (Some(&insert.target), &insert.source.node),
            Action::Change(ChangePlan { target, source, .. })
            | Action::Merge(MergePlan { target, source, .. }) => (Some(target), source),
        }
    }

    /// Returns the command's keyword, such as `UPDATE`.
    pub(crate) fn command(&self) -> &'static str {
        match self {
            Action::Select(_) => "SELECT",
            Action::Insert(_) => "INSERT",
            Action::Change(ChangePlan { assignments: Some(_), .. }) => "UPDATE",
            Action::Change(_) => "DELETE",
            Action::Merge(_) => "MERGE",
        }
    }

    /// Returns whether a subquery may run after the action has changed a row.
    fn has_late_subquery(&self) -> bool {
        match self {
            Action::Select(_) => false,
            Action::Merge(merge) => {
                merge.branches.iter().flat_map(|branch| branch.checks.conditions()).any(Scalar::has_subquery)
            }
            Action::Insert(InsertPlan { on_conflict, checks, returning, .. }) => {
                let updates = on_conflict.iter().flat_map(|conflict| &conflict.update);
                let scalars = updates.flat_map(|update| {
                    update
                        .assignments
                        .iter()
                        .map(|(_, value)| value)
                        .chain(&update.condition)
                        .chain(update.checks.conditions())
                });
                scalars.chain(checks.conditions()).chain(returning.iter().flatten()).any(Scalar::has_subquery)
            }
            Action::Change(change) => {
                change.returning.iter().flatten().chain(change.checks.conditions()).any(Scalar::has_subquery)
            }
        }
    }

    /// Returns the step that produces the statement's rows, and the expressions that are evaluated for each of them.
    fn root(&mut self) -> (&mut Node, Outputs<'_>) {
        fn assigned(assignments: &mut [(usize, Scalar)]) -> impl Iterator<Item = &mut Scalar> {
            assignments.iter_mut().map(|(_, value)| value)
        }
        match self {
            Action::Select(rows) => rows.root(),
            Action::Insert(InsertPlan { source, on_conflict, checks, returning, .. }) => {
                let (node, mut outputs) = source.root();
                for update in on_conflict.iter_mut().flat_map(|conflict| &mut conflict.update) {
                    outputs.extend(
                        assigned(&mut update.assignments)
                            .chain(&mut update.condition)
                            .chain(update.checks.conditions_mut()),
                    );
                }
                outputs.extend(returning.iter_mut().flatten().chain(checks.conditions_mut()));
                (node, outputs)
            }
            Action::Change(ChangePlan { source, assignments, checks, returning, .. }) => {
                let values = assignments.iter_mut().flat_map(|list| assigned(list));
                (
                    source,
                    values.chain(returning.iter_mut().flatten()).chain(checks.conditions_mut()).collect(),
                )
            }
            Action::Merge(MergePlan { source, branches, .. }) => (
                source,
                branches
                    .iter_mut()
                    .flat_map(|branch| {
                        assigned(&mut branch.assignments)
                            .chain(&mut branch.condition)
                            .chain(branch.checks.conditions_mut())
                    })
                    .collect(),
            ),
        }
    }
}

impl Rows {
    fn root(&mut self) -> (&mut Node, Outputs<'_>) {
        (&mut self.node, self.outputs.iter_mut().collect())
    }
}

impl Plan {
    /// Returns the number of trees. Each subplan has one, and the last one belongs to the statement itself. A tree
    /// refers only to earlier ones.
    pub(crate) fn tree_count(&self) -> usize {
        self.layout.subplans.len() + 1
    }

    /// Returns the last step of a tree, and the expressions that are evaluated for each of its rows.
    pub(crate) fn tree(&mut self, position: usize) -> (&mut Node, Outputs<'_>) {
        match self.layout.subplans.get_mut(position) {
            Some(Subplan { change: Some(action), .. }) => action.root(),
            Some(subplan) => subplan.rows.root(),
            None => self.action.root(),
        }
    }

    /// Replaces each tree with what `change` makes of it, from the first to the last. `change` also gets the tree's
    /// position and the other subplans.
    pub(crate) fn replace_trees(
        &mut self,
        mut change: impl FnMut(Node, usize, &mut [Subplan]) -> SqlResult<Node>,
    ) -> SqlResult<()> {
        for position in 0..self.tree_count() {
            let node = std::mem::take(self.tree(position).0);
            *self.tree(position).0 = change(node, position, &mut self.layout.subplans)?;
        }
        Ok(())
    }

    /// Returns whether a run will probably be too long for a worker thread, so that an attempt there would be wasted.
    pub(crate) fn is_long(&self) -> bool {
        self.action.parts().1.estimate.total_cost > LONG_COST
    }

    /// Returns whether the plan is a query that locks nothing, never waits, and has no effects.
    pub(crate) fn is_plain_query(&self) -> bool {
        let Action::Select(rows) = &self.action else { return false };
        // A read of etcd waits, and adds a condition to its transaction.
        let reads_etcd = self.layout.accesses.iter().any(|(table, _)| table.is_etcd());
        self.layout.locked_tables.is_empty()
            && self.layout.rules.is_empty()
            && !self.layout.has_calls
            && !self.writes_topic()
            && !reads_etcd
            && !rows.is_volatile()
            && !self.has_volatile_subplans()
    }

    /// Returns the table, if the plan treats each of its rows alone, and reads nothing else. It can then run in partitions.
    pub(crate) fn partitioned_table(&self) -> Option<&Arc<Table>> {
        let mut node = match &self.action {
            _ if !self.layout.subplans.is_empty() || self.layout.has_calls => return None,
            Action::Select(Rows { node, .. }) | Action::Change(ChangePlan { source: node, .. }) => node,
            Action::Insert(_) | Action::Merge(_) => return None,
        };
        loop {
            node = match &node.kind {
                NodeKind::Filter { input, .. } | NodeKind::Compute { input, .. } => input,
                NodeKind::Scan(scan) => return Some(&scan.target.table).filter(|table| !table.is_etcd()),
                _ => return None,
            };
        }
    }

    /// Returns the input, the outputs and the locks of a query whose last step is `SKIP LOCKED`, if nothing else has effects.
    pub(crate) fn skipping_locks(&self) -> Option<(&Node, &[Scalar], &[RowLock])> {
        let Action::Select(Rows { node, outputs }) = &self.action else { return None };
        let NodeKind::Lock { input, locks } = &node.kind else { return None };
        let is_volatile =
            input.is_volatile() || outputs.iter().any(Scalar::is_volatile) || self.has_volatile_subplans();
        (!is_volatile && locks.iter().all(|lock| lock.wait == LockWait::SkipLocked))
            .then_some((input, outputs, locks))
    }

    fn has_volatile_subplans(&self) -> bool {
        self.layout.has_calls
            || self
                .layout
                .subplans
                .iter()
                .any(|subplan| subplan.change.is_some() || subplan.rows.is_volatile())
    }

    /// Lists the changes inside `WITH`, and then the statement's own action.
    pub(crate) fn actions(&self) -> impl Iterator<Item = &Action> {
        self.layout.subplans.iter().flat_map(|subplan| &subplan.change).chain([&self.action])
    }

    pub(crate) fn writes_topic(&self) -> bool {
        self.actions().any(|action| action.parts().0.is_some_and(|target| target.table.is_topic()))
    }

    /// Returns whether the statement may read a table after it or one of its functions has changed a row.
    pub(crate) fn reads_after_changes(&self) -> bool {
        let Layout { has_calls, accesses, subplans, .. } = &self.layout;
        (*has_calls && accesses.iter().any(|(_, privilege)| *privilege != Privilege::Insert))
            || (!subplans.is_empty() && (self.actions().count() > 1 || self.action.has_late_subquery()))
    }

    /// Returns the name of a command in the plan that changes or locks rows. It ignores tables for whose OID `is_exempt` holds.
    pub(crate) fn writing_command(&self, is_exempt: fn(u32) -> bool) -> Option<&'static str> {
        let writes = |action: &&Action| action.parts().0.is_some_and(|target| !is_exempt(target.table.oid));
        let locks = self.layout.locked_tables.iter().any(|oid| !is_exempt(*oid));
        self.actions().find(writes).map(Action::command).or(locks.then_some("SELECT FOR UPDATE"))
    }
}
