//! Executes a statement in other ways that must not change its answer: with other plans, or with parameters.

use std::fmt;

use bench::{BenchResult, load::Random};

use super::{
    connection::{Answer, Connection},
    parameters, program,
};

/// The rewrite rules that the setting `holdfast.disabled_rules` accepts.
const RULES: [&str; 8] = [
    "inline_common_tables",
    "merge_subqueries",
    "subqueries_to_joins",
    "factor_or",
    "simplify_outer_joins",
    "push_filters",
    "min_max",
    "evaluate_once",
];

const SWITCHES: [&str; 6] = [
    "enable_seqscan",
    "enable_indexscan",
    "enable_indexonlyscan",
    "enable_hashjoin",
    "enable_nestloop",
    "enable_sort",
];

/// Settings of the planner, and a protocol.
#[derive(Clone, Default)]
pub(super) struct Variant {
    disabled_rules: Vec<&'static str>,
    disabled_switches: Vec<&'static str>,
    pub(super) is_extended: bool,
}

impl Variant {
    /// Returns the variants for one statement.
    pub(super) fn choose(random: &mut Random) -> Vec<Variant> {
        let mut some =
            |of: &[&'static str]| of.iter().copied().filter(|_| random.rarely(3)).collect::<Vec<_>>();
        let (rules, switches, other_switches) = (some(&RULES), some(&SWITCHES), some(&SWITCHES));
        // The tables are small, so the planner may use their indexes only if it must.
        let indexes =
            if random.rarely(2) { vec!["enable_seqscan"] } else { vec!["enable_seqscan", "enable_sort"] };
        let variant = |disabled_rules, disabled_switches, is_extended| Variant {
            disabled_rules,
            disabled_switches,
            is_extended,
        };
        vec![
            variant(RULES.to_vec(), Vec::new(), false),
            variant(vec![random.choose(&RULES)], Vec::new(), false),
            variant(Vec::new(), vec![random.choose(&SWITCHES[1..])], false),
            variant(Vec::new(), indexes.clone(), false),
            variant(Vec::new(), [indexes.as_slice(), &["enable_hashjoin"]].concat(), false),
            variant(rules, switches, false),
            variant(Vec::new(), random.choose(&[&[][..], &indexes, &other_switches]).to_vec(), true),
        ]
    }

    /// Returns the variant that only uses the extended protocol.
    pub(super) fn extended() -> Variant {
        Variant { is_extended: true, ..Variant::default() }
    }

    fn settings(&self) -> Vec<(&'static str, String)> {
        let mut settings: Vec<_> =
            self.disabled_switches.iter().map(|name| (*name, "off".to_owned())).collect();
        if !self.disabled_rules.is_empty() {
            settings.push(("holdfast.disabled_rules", format!("'{}'", self.disabled_rules.join(","))));
        }
        settings
    }

    /// Executes a query or a change of rows. Leaves the data, the settings and an open transaction as they were.
    pub(super) async fn execute(&self, connection: &mut Connection, statement: &str) -> BenchResult<Answer> {
        let is_query = program::is_query(statement);
        let (mut before, mut after) = match (connection.is_in_transaction(), is_query) {
            (true, _) => {
                ("SAVEPOINT variant;".to_owned(), "ROLLBACK TO variant; RELEASE variant;".to_owned())
            }
            (false, false) => ("BEGIN;".to_owned(), "ROLLBACK;".to_owned()),
            (false, true) => (String::new(), String::new()),
        };
        for (name, value) in self.settings() {
            before += &format!("SET {name} = {value};");
            after += &format!("RESET {name};");
        }
        connection.require(&before).await?;
        let answer = if self.is_extended {
            let (text, parameters) = parameters::extract(statement);
            connection.execute_extended(&text, &parameters, is_query).await?
        } else {
            connection.execute(statement).await?
        };
        connection.require(&after).await?;
        Ok(answer)
    }
}

impl fmt::Display for Variant {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        for (name, value) in self.settings() {
            write!(f, "SET {name} = {value}; ")?;
        }
        f.write_str(if self.is_extended { "-- with parameters" } else { "" })
    }
}
