//! Describes a plan for `EXPLAIN`, as lines of text or as JSON. Steps have PostgreSQL's names where they do the same.

use std::{collections::BTreeMap, fmt::Write, time::Duration};

use core_types::ScanDirection;
use sql_syntax::ast::ExplainOptions;
use sql_types::write_json_string;

use super::{AccessPath, Action, Estimate, JoinKind, Node, NodeKind, Plan, Scan};

/// Counts the runs of a step, with their rows and their time.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Measurement {
    pub(crate) runs: u64,
    pub(crate) rows: u64,
    /// The time of all runs, including the inputs but not the consumers.
    pub(crate) time: Duration,
}

/// The measurements of one run of a plan.
#[derive(Debug, Default)]
pub(crate) struct Measurements {
    /// Maps the address of each step to its measurement.
    by_step: BTreeMap<usize, Measurement>,
    pub(crate) time: Duration,
    /// `true` if a step without a measurement may have run.
    is_partial: bool,
}

impl Measurements {
    /// Removes the measurements of all steps but the last one that `EXPLAIN` shows for this tree.
    pub(crate) fn keep_only(&mut self, mut node: &Node) {
        while let NodeKind::Compute { input, .. } | NodeKind::Renew { input, .. } = &node.kind {
            node = input;
        }
        self.by_step.retain(|step, _| *step == std::ptr::from_ref(node).addr());
        self.is_partial = true;
    }

    pub(crate) fn of(&mut self, node: &Node) -> &mut Measurement {
        self.by_step.entry(std::ptr::from_ref(node).addr()).or_default()
    }
}

/// A line of the description, with the lines below it.
struct Entry {
    title: String,
    estimate: Estimate,
    measurement: Option<Measurement>,
    inputs: Vec<Entry>,
}

/// Returns the rows of `EXPLAIN`. Only `EXPLAIN ANALYZE` has `measurements`.
pub(crate) fn explain(
    plan: &Plan,
    options: ExplainOptions,
    mut measurements: Option<Measurements>,
) -> Vec<String> {
    let above = |title, entry: Entry| Entry {
        title,
        estimate: entry.estimate,
        measurement: entry.measurement,
        inputs: vec![entry],
    };
    let of_action = |action: &Action, measurements: &mut _| match action.parts() {
        (None, node) => entry(node, measurements),
        (Some(target), node) => {
            let (first, rest) = action.command().split_at(1);
            above(
                format!("{first}{} on {}", rest.to_lowercase(), target.table.name),
                entry(node, measurements),
            )
        }
    };
    let mut root = of_action(&plan.action, &mut measurements);
    for (number, subplan) in plan.layout.subplans.iter().enumerate() {
        root.inputs.extend(subplan.change.iter().map(|action| of_action(action, &mut measurements)));
        // A rule that merges a subplan into its reader leaves an empty one.
        if !matches!(subplan.rows.node.kind, NodeKind::OneRow) {
            let title =
                format!("{} {}", if subplan.is_correlated { "SubPlan" } else { "InitPlan" }, number + 1);
            root.inputs.push(above(title, entry(&subplan.rows.node, &mut measurements)));
        }
    }
    let time = measurements.filter(|_| options.shows_summary).map(|all| milliseconds(all.time));
    if options.is_json {
        let mut json = r#"[{"Plan": "#.to_owned();
        root.write_json(options, &mut json);
        json.extend(time.map(|time| format!(r#", "Execution Time": {time:.3}"#)));
        return vec![json + "}]"];
    }
    let mut lines = Vec::new();
    root.add_lines(options, 0, &mut lines);
    lines.extend(time.map(|time| format!("Execution Time: {time:.3} ms")));
    lines
}

fn milliseconds(time: Duration) -> f64 {
    time.as_secs_f64() * 1000.0
}

fn entry(node: &Node, measurements: &mut Option<Measurements>) -> Entry {
    let title = match &node.kind {
        NodeKind::Compute { input, .. } | NodeKind::Renew { input, .. } => return entry(input, measurements),
        NodeKind::OneRow => "Result".into(),
        NodeKind::Values { .. } | NodeKind::Input { .. } => "Values Scan".into(),
        NodeKind::Scan(scan) => scan_title(scan),
        NodeKind::System { relation, .. } => format!("Seq Scan on {}", relation.name),
        NodeKind::Common { subplan, .. } => format!("CTE Scan on plan {}", subplan + 1),
        NodeKind::Working { .. } => "WorkTable Scan".into(),
        NodeKind::Filter { .. } => "Filter".into(),
        NodeKind::Expand(_) => "Function Scan".into(),
        NodeKind::Join(join) => match (matches!(join.right.kind, NodeKind::Hash(_)), join.kind) {
            (true, JoinKind::Inner) => "Hash Join".into(),
            (false, JoinKind::Inner) => "Nested Loop".into(),
            (true, kind) => format!("Hash {kind:?} Join"),
            (false, kind) => format!("Nested Loop {kind:?} Join"),
        },
        NodeKind::Hash(_) => "Hash".into(),
        NodeKind::Group(group) if group.keys.is_empty() => "Aggregate".into(),
        NodeKind::Group(group) if group.sorted_by.is_some() => "GroupAggregate".into(),
        NodeKind::Group(_) => "HashAggregate".into(),
        NodeKind::Window(_) => "WindowAgg".into(),
        NodeKind::Sort(sort) if sort.presorted_keys > 0 => "Incremental Sort".into(),
        NodeKind::Sort(_) => "Sort".into(),
        NodeKind::Distinct { .. } => "Unique".into(),
        NodeKind::Lock { .. } => "LockRows".into(),
        NodeKind::Limit { .. } => "Limit".into(),
        NodeKind::Combine(combine) => format!("{:?}", combine.operator),
        NodeKind::Recursive(_) => "Recursive Union".into(),
    };
    let measurement = measurements
        .as_mut()
        .and_then(|all| Some(*all.of(node)).filter(|own| own.runs > 0 || !all.is_partial));
    let inputs = node.inputs().into_iter().map(|input| entry(input, measurements)).collect();
    Entry { title, estimate: node.estimate, measurement, inputs }
}

fn scan_title(scan: &Scan) -> String {
    let table = &scan.target.table;
    let index_of = |path: &AccessPath| path.index.map(|index| table.indexes[index].name.as_str());
    let mut names: Vec<&str> = scan.paths.iter().filter_map(index_of).collect();
    names.sort_unstable();
    names.dedup();
    let direction = if scan.paths[0].direction == ScanDirection::Backward { " Backward" } else { "" };
    let method = match &scan.paths[..] {
        _ if names.is_empty() => return format!("Seq Scan{direction} on {}", table.name),
        [path] if path.is_index_only => "Index Only Scan",
        [_] => "Index Scan",
        _ => "Index Union",
    };
    format!("{method}{direction} using {} on {}", names.join(", "), table.name)
}

impl Measurement {
    /// Returns the milliseconds and the rows of an average run.
    fn averages(&self) -> (f64, f64) {
        let runs = self.runs.max(1) as f64;
        (milliseconds(self.time) / runs, self.rows as f64 / runs)
    }
}

impl Entry {
    fn add_lines(&self, options: ExplainOptions, depth: usize, lines: &mut Vec<String>) {
        let arrow = if depth == 0 { String::new() } else { format!("{}->  ", " ".repeat(6 * depth - 4)) };
        let (mut line, Estimate { rows, startup_cost, total_cost }) = (arrow + &self.title, self.estimate);
        if options.shows_costs {
            let _ = write!(line, "  (cost={startup_cost:.2}..{total_cost:.2} rows={:.0})", rows.max(1.0));
        }
        match self.measurement {
            Some(Measurement { runs: 0, .. }) => line.push_str(" (never executed)"),
            Some(measurement) => {
                let (time, rows) = measurement.averages();
                let time = if options.shows_times { format!(" time={time:.3}") } else { String::new() };
                let _ = write!(line, " (actual{time} rows={rows:.0} loops={})", measurement.runs);
            }
            None => {}
        }
        lines.push(line);
        self.inputs.iter().for_each(|input| input.add_lines(options, depth + 1, lines));
    }

    fn write_json(&self, options: ExplainOptions, out: &mut String) {
        let (rest, relation) =
            self.title.split_once(" on ").map_or((&*self.title, None), |(a, b)| (a, Some(b)));
        let (kind, index) = rest.split_once(" using ").map_or((rest, None), |(a, b)| (a, Some(b)));
        out.push_str(r#"{"Node Type": "#);
        write_json_string(kind, out);
        for (name, text) in [("Index Name", index), ("Relation Name", relation)] {
            if let Some(text) = text {
                let _ = write!(out, r#", "{name}": "#);
                write_json_string(text, out);
            }
        }
        let mut number =
            |name: &str, decimals: usize, value: f64| _ = write!(out, r#", "{name}": {value:.decimals$}"#);
        if options.shows_costs {
            number("Startup Cost", 2, self.estimate.startup_cost);
            number("Total Cost", 2, self.estimate.total_cost);
            number("Plan Rows", 0, self.estimate.rows.max(1.0));
        }
        if let Some(measurement) = self.measurement {
            let (time, rows) = measurement.averages();
            if options.shows_times {
                number("Actual Total Time", 3, time);
            }
            number("Actual Rows", 0, rows);
            number("Actual Loops", 0, measurement.runs as f64);
        }
        for (position, input) in self.inputs.iter().enumerate() {
            out.push_str(if position == 0 { r#", "Plans": ["# } else { ", " });
            input.write_json(options, out);
        }
        out.push_str(if self.inputs.is_empty() { "}" } else { "]}" });
    }
}
