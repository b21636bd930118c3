//! Runs random programs of CQL statements on random tables. Their outcomes are compared with those of a plain model
//! ([`TableModel`]), which follows CQL's rules and shares no code with the implementation.
//!
//! If an outcome differs, the test prints the program as a script for [`StatementRunner::run_script`]. Building indexes
//! is not part of the script.

mod query;
mod rows;
mod schema;
mod table_model;
mod values;
mod write;

use node::Node;
use proptest::{collection::vec, prelude::*};
use runtime::{Clock, Disk, Entropy, Env};

use self::{
    query::{Query, query},
    schema::{Schema, schema},
    table_model::TableModel,
    values::{Index, index},
    write::{Condition, Effect, Planner, Write, condition, timestamp, using_clause, write},
};
use super::{SCRIPTS, check, runner, start_node, story::StatementRunner};
use crate::executor::index_builder;

/// Time at which the clock of a real node begins: 100 s after 1970. The timestamps in the programs are then recent.
/// Otherwise the node would purge deletions, because they would be older than `gc_grace_seconds`.
const NODE_MICROS: u64 = 100_000_000;

#[derive(Clone, Debug)]
enum Step {
    Write(Write),
    Batch { writes: Vec<Write>, timestamp: Option<i64> },
    Conditional { write: Write, condition: Condition },
    Select(Query),
    Advance { seconds: u64 },
    CreateIndex(Index),
    DropIndex(Index),
    BuildIndexes,
}

fn step() -> impl Strategy<Value = Step> {
    let batch = (vec(write(), 1..4), timestamp());
    let conditional = (write(), condition()).prop_map(|(mut write, condition)| {
        // A conditional DELETE must select a single row.
        write.rows.equal = 2;
        Step::Conditional { write, condition }
    });
    prop_oneof![
        9 => write().prop_map(Step::Write),
        2 => batch.prop_map(|(writes, timestamp)| Step::Batch { writes, timestamp }),
        1 => conditional,
        5 => query().prop_map(Step::Select),
        2 => (1u64..4).prop_map(|seconds| Step::Advance { seconds }),
        1 => index().prop_map(Step::CreateIndex),
        1 => Just(Step::BuildIndexes),
        1 => index().prop_map(Step::DropIndex),
    ]
}

/// Adds the entries for existing rows to all indexes.
fn build_indexes(runner: &StatementRunner) {
    let tasks = runtime::task::runtime(1).unwrap();
    assert!(tasks.block_on(index_builder::build_all(&runner.executor().store)));
}

/// A running program, and the model of its table.
struct Program {
    schema: Schema,
    table: TableModel,
    /// Executes the statements. This field is `None` while the node restarts.
    runner: Option<StatementRunner>,
    /// All statements so far, with their outcomes.
    script: String,
}

impl Program {
    fn new(schema: Schema, runner: StatementRunner) -> Program {
        let definition = schema.definition();
        let (table, script) = (TableModel::default(), String::new());
        let mut program = Program { schema, table, runner: Some(runner), script };
        let outcome = program.run(&definition);
        assert_eq!(outcome.last().unwrap(), "  created test.t", "{}", program.script);
        program
    }

    /// Runs lines of a script, and returns the lines of their outcomes.
    fn run(&mut self, lines: &str) -> Vec<String> {
        let output = self.runner.as_mut().unwrap().run_script(lines);
        self.script.push_str(&output);
        output.lines().filter(|line| line.starts_with("  ")).map(str::to_owned).collect()
    }

    fn advance(&mut self, seconds: u64) {
        self.run(&format!("@ advance {seconds}"));
        self.table.now_seconds += seconds;
    }

    fn step(&mut self, step: &Step) -> Result<(), TestCaseError> {
        match step {
            Step::Write(write) => {
                let mut planner = Planner::new(&self.schema, &self.table, write.timestamp);
                let statement = planner.plan(write, write.timestamp, "");
                let effect = planner.effect;
                self.write(&statement, effect, "  ok")
            }
            Step::Batch { writes, timestamp } => {
                let mut planner = Planner::new(&self.schema, &self.table, *timestamp);
                let statements: Vec<String> =
                    writes.iter().map(|write| planner.plan(write, None, "")).collect();
                let (statements, using) = (statements.join("; "), using_clause(*timestamp, None));
                let effect = planner.effect;
                self.write(&format!("BEGIN BATCH{using} {statements} APPLY BATCH"), effect, "  ok")
            }
            Step::Conditional { write, condition } => {
                // The store can choose any timestamp within the current second, so no other write may happen in this
                // second.
                self.advance(1);
                let mut planner = Planner::new(&self.schema, &self.table, None);
                let (condition, is_met) = planner.condition(write, *condition);
                let statement = planner.plan(write, None, &condition);
                let (effect, outcome) = match is_met {
                    true => (planner.effect, "    true"),
                    false => (Effect::default(), "    false"),
                };
                self.write(&statement, effect, outcome)?;
                self.advance(1);
                Ok(())
            }
            Step::Select(query) => self.select(query),
            Step::Advance { seconds } => {
                self.advance(*seconds);
                Ok(())
            }
            Step::CreateIndex(index) => match index.definition(&self.schema) {
                Some(definition) => self.change_indexes(&definition),
                None => Ok(()),
            },
            Step::DropIndex(index) => self.change_indexes(&index.removal(&self.schema)),
            Step::BuildIndexes => {
                build_indexes(self.runner.as_ref().unwrap());
                Ok(())
            }
        }
    }

    /// Creates or drops an index.
    fn change_indexes(&mut self, statement: &str) -> Result<(), TestCaseError> {
        let found = self.run(statement);
        prop_assert!(["  updated test.t", "  ok"].contains(&found[0].as_str()), "\n{}", self.script);
        Ok(())
    }

    /// Executes a write. The last line of its outcome must begin with `outcome`, unless the write is invalid.
    fn write(&mut self, statement: &str, effect: Effect, outcome: &str) -> Result<(), TestCaseError> {
        let found = self.run(statement).pop().unwrap_or_default();
        let Effect { changes, errors } = effect;
        if errors.is_empty() {
            prop_assert!(found.starts_with(outcome), "\n{}expected outcome: {outcome}\n", self.script);
            self.table.apply(changes);
        } else {
            let is_expected = errors.iter().any(|error| found == format!("  INVALID {error}"));
            prop_assert!(is_expected, "\n{}expected error: {}\n", self.script, errors.join(", or: "));
        }
        Ok(())
    }

    /// Executes a SELECT, and compares all its rows.
    fn select(&mut self, query: &Query) -> Result<(), TestCaseError> {
        self.run(&format!("@ page {}", query.page_size));
        let statement = query.text(&self.schema);
        let mut found = self.run(&statement);
        // Each page begins with the names of the columns.
        found.retain(|line| !line.starts_with("  k int") && line != "  -- next page");
        let expected = query.expected(&self.schema, &self.table);
        prop_assert!(found == expected, "\n{}expected rows:\n{}\n", self.script, expected.join("\n"));
        Ok(())
    }
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(250))]

    #[test]
    #[ignore = "cargo xtask test --more"]
    fn programs_have_the_outcomes_of_a_plain_model(
        schema in schema(),
        // In a pause of more than an hour, hints in indexes become so old that they are removed.
        steps in vec(prop_oneof![24 => step(), 1 => Just(Step::Advance { seconds: 4_000 })], 1..40),
        step_rows in 1usize..6,
    ) {
        let mut program = Program::new(schema, runner(step_rows));
        for step in &steps {
            program.step(step)?;
        }
        program.select(&Query::everything())?;
    }
}

/// Tests that queries have the same outcomes whether they use an index or scan the table because the index is not
/// ready.
#[test]
fn queries_have_the_same_outcomes_after_their_indexes_are_built() {
    let (name, script) = SCRIPTS.into_iter().find(|(name, _)| *name == "indexes").unwrap();
    for step_rows in [1, 2, usize::MAX] {
        let mut runner = runner(step_rows);
        let mut output = String::new();
        for line in script.lines().filter(|line| !line.starts_with("  ")) {
            output.push_str(&runner.run_script(&format!("{line}\n")));
            if line.starts_with("CREATE") && line.contains("INDEX") {
                build_indexes(&runner);
            }
        }
        check(name, script, &output);
    }
}

/// Starts a node whose memtables are so small that the cells of a row are spread over several files.
fn start_small_node(env: &Env) -> Node {
    let mut settings = node::Settings::default();
    settings.tree.memtable_bytes = 1_000;
    start_node(env, settings)
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(12))]

    #[test]
    #[ignore = "cargo xtask test --long models"]
    fn programs_have_the_same_outcomes_over_a_node_that_restarts(
        schema in schema(),
        before in vec(step(), 10..40),
        after in vec(step(), 1..20),
    ) {
        let clock = Clock::simulated(NODE_MICROS);
        let env = Env { clock: clock.clone(), entropy: Entropy::seeded(7), disk: Disk::in_memory() };
        let node = start_small_node(&env);
        let mut program = Program::new(schema, StatementRunner::new(node.store().clone(), clock.clone()));
        for step in &before {
            program.step(step)?;
        }
        program.runner = None;
        node.stop().unwrap();
        drop(node);

        let node = start_small_node(&env);
        program.runner = Some(StatementRunner::new(node.store().clone(), clock));
        program.run("USE test");
        program.select(&Query::everything())?;
        // After a restart, the timestamps of conditional writes may be a minute ahead of the clock.
        program.advance(100);
        for step in &after {
            program.step(step)?;
        }
        program.select(&Query::everything())?;
        node.stop().unwrap();
    }
}
