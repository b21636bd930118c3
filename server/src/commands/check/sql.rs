//! Implements `holdfast check sql`, which finds out whether rows, indexes and foreign keys agree.
//!
//! The node checks its own replica at one snapshot, so the whole check is one request.

use std::time::Duration;

use serde::Deserialize;

use crate::{
    commands::common::{node_args::NodeArgs, node_client::NodeClient, output::table},
    exit::{ExitError, ExitReason},
    report,
};

/// Time limit for the response. The node gives up earlier, when its snapshot has become too old.
const LIMIT: Duration = Duration::from_secs(7 * 86_400);

#[derive(Deserialize)]
struct Report {
    tables: Vec<TableReport>,
}

#[derive(Default, Deserialize)]
struct TableReport {
    table: String,
    rows: u64,
    index_entries: u64,
    references: u64,
    faults: u64,
    first_faults: Vec<String>,
}

/// Asks a node for the check, and prints the result.
pub(crate) fn check_sql(options: &NodeArgs) -> Result<(), ExitError> {
    let response = NodeClient::new(options)?.post_json_within("/sql/check", LIMIT)?;
    let report = Report::deserialize(&response).map_err(|error| {
        ExitError::new(ExitReason::Unanswered, format!("the response is no report: {error}"))
    })?;
    report::record(response);
    report::show(report.describe());
    report.verdict()
}

impl Report {
    /// Describes the results in a table, followed by the first faults.
    fn describe(&self) -> String {
        let mut rows = vec![["table", "rows", "index entries", "references", "faults"].map(str::to_owned)];
        let mut faults = String::new();
        for checked in &self.tables {
            // Clients choose the names, so they may contain commands for a terminal.
            let name = checked.table.replace(char::is_control, "?");
            faults.extend(
                checked
                    .first_faults
                    .iter()
                    .map(|fault| format!("{name}: {}\n", fault.replace(char::is_control, "?"))),
            );
            let [count, entries, references, faults] =
                [checked.rows, checked.index_entries, checked.references, checked.faults]
                    .map(|number| number.to_string());
            rows.push([name, count, entries, references, faults]);
        }
        table(&rows) + &faults
    }

    fn verdict(&self) -> Result<(), ExitError> {
        if self.tables.iter().all(|checked| checked.faults == 0) {
            return Ok(());
        }
        Err(ExitError::new(ExitReason::Different, "rows, indexes and foreign keys do not agree on this node"))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn one_fault_is_shown_and_fails_the_check() {
        let sound = TableReport { table: "d/s/t".to_owned(), rows: 3, ..TableReport::default() };
        let mut report = Report { tables: vec![sound] };
        assert!(report.verdict().is_ok());
        let (table, first_faults) = ("d/s/u\x1b".to_owned(), vec!["row 01 cannot be decoded".to_owned()]);
        report.tables.push(TableReport { table, faults: 1, first_faults, ..TableReport::default() });
        assert!(report.verdict().is_err_and(|error| error.exit.code() == 1));
        assert!(report.describe().ends_with("\nd/s/u?: row 01 cannot be decoded\n"), "{}", report.describe());
    }
}
