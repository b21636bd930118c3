//! Computes and formats the figures of the overview's table.

use crate::{
    BenchResult,
    results::{Measurement, median},
};

const HEADING: &str =
    "| operation | per second | CPU µs | CPU ratio (rounds) | p99 ms (at a rate) |\n|---|--:|--:|--:|--:|\n";

/// The figures of one row. Each pair has Holdfast's figure, and then that of the original.
pub(super) struct Figures {
    label: &'static str,
    per_second: [f64; 2],
    cpu_us: [f64; 2],
    /// Holdfast's CPU time for an operation divided by the original's, in each round.
    ratios: Vec<f64>,
    /// The fixed rate, and the 99th percentiles at it in milliseconds.
    p99_ms: Option<(u32, [f64; 2])>,
}

impl Figures {
    /// Summarizes the runs of Holdfast and of one original, which are in the order of their rounds.
    pub(super) fn of(label: &'static str, runs: &[&Measurement]) -> Figures {
        let select = |is_paced: bool| {
            [true, false].map(|is_ours| {
                let is_selected = |run: &&Measurement| {
                    run.server.is_ours() == is_ours && run.cell.per_second.is_some() == is_paced
                };
                Vec::from_iter(runs.iter().copied().filter(is_selected))
            })
        };
        let medians = |is_paced: bool, value: fn(&Measurement) -> f64| {
            select(is_paced).map(|runs| median(runs.into_iter().map(value).collect()))
        };
        let cpu_us = select(false)
            .map(|runs| Vec::from_iter(runs.chunk_by(|a, b| a.round == b.round).map(cpu_us_of_round)));
        let rate = runs.iter().find_map(|run| run.cell.per_second);
        Figures {
            label,
            per_second: medians(false, Measurement::rate),
            ratios: cpu_us[0].iter().zip(&cpu_us[1]).map(|(ours, theirs)| ours / theirs).collect(),
            cpu_us: cpu_us.map(median),
            p99_ms: rate.map(|rate| (rate, medians(true, |run| run.sample.p99_us / 1000.0))),
        }
    }

    /// Returns whether `table` has a row with this label.
    pub(super) fn is_in(&self, table: &str) -> bool {
        table.lines().any(|row| cell(row, 0) == self.label)
    }

    /// Formats the line of the table.
    pub(super) fn row(&self) -> String {
        format!("| {} {}", self.label, self.cells())
    }

    /// Formats the cells after the label.
    fn cells(&self) -> String {
        let pair = |values: [f64; 2]| values.map(rounded).join(" / ");
        let lowest = self.ratios.iter().copied().fold(f64::INFINITY, f64::min);
        let highest = self.ratios.iter().copied().fold(0.0, f64::max);
        let p99 = self
            .p99_ms
            .map_or("–".to_owned(), |(rate, ms)| format!("{} ({})", pair(ms), rounded(rate.into())));
        let ratio = format!("**{:.2}** ({lowest:.2}–{highest:.2})", median(self.ratios.clone()));
        format!("| {} | {} | {ratio} | {p99} |\n", pair(self.per_second), pair(self.cpu_us))
    }
}

/// Returns a server's CPU time for an operation, over all its turns in a round.
fn cpu_us_of_round(turns: &[&Measurement]) -> f64 {
    let cpu_us: u64 = turns.iter().map(|run| run.sample.steady_server_cpu_us()).sum();
    let operations: u64 = turns.iter().map(|run| run.sample.operations).sum();
    cpu_us as f64 / operations.max(1) as f64
}

pub(super) fn format(all: &[Figures]) -> String {
    HEADING.to_owned() + &String::from_iter(all.iter().map(Figures::row))
}

/// Replaces the figures in the measured rows of `table`. `english` has the same rows, with the labels of `all`.
pub(super) fn refill(table: &str, english: &str, all: &[Figures]) -> BenchResult<String> {
    let mut lines = Vec::from_iter(table.lines().map(|line| format!("{line}\n")));
    for figures in all {
        let position = english.lines().position(|row| cell(row, 0) == figures.label);
        let line = position.and_then(|at| lines.get_mut(at));
        let line = line.ok_or_else(|| format!("a page lacks the row {}", figures.label))?;
        *line = format!("| {} {}", cell(line, 0), figures.cells());
    }
    Ok(lines.concat())
}

/// Returns the label and the ratio of each row that has figures.
pub(super) fn ratios(table: &str) -> Vec<(&str, f64)> {
    let ratio = |row| cell(row, 3).split("**").nth(1)?.parse().ok();
    table.lines().filter_map(|row| Some((cell(row, 0), ratio(row)?))).collect()
}

fn cell(row: &str, column: usize) -> &str {
    row.split('|').nth(column + 1).unwrap_or_default().trim()
}

/// Formats a number with two significant digits, and with commas between its thousands.
fn rounded(value: f64) -> String {
    let digits = value.max(0.01).log10().floor() as i32;
    let unit = 10_f64.powi(digits - 1);
    let mut text = format!("{:.*}", (1 - digits).max(0) as usize, (value / unit).round() * unit);
    let mut at = if digits >= 2 { text.len() } else { 0 };
    while at > 3 {
        at -= 3;
        text.insert(at, ',');
    }
    text
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]

    use super::*;
    use crate::{
        load::{LoadPoint, Work},
        measured_server::ServerKind::{Etcd, Holdfast},
        results::tests::run,
    };

    #[test]
    fn a_row_keeps_its_label_and_gets_the_medians_and_the_spread() {
        let cell = LoadPoint::new(Work::Write, 1);
        let paced = LoadPoint { per_second: Some(2_000), ..cell };
        let runs = [
            run(Holdfast, cell, 0, 1_234_000, 10),
            run(Etcd, cell, 0, 996, 40),
            run(Etcd, cell, 1, 996, 40),
            run(Holdfast, cell, 1, 1_234_000, 12),
            run(Holdfast, cell, 1, 1_234_000, 16),
            run(Holdfast, paced, 1, 2_000, 90),
            run(Etcd, paced, 1, 2_000, 90),
        ];
        let figures = [Figures::of("put", &Vec::from_iter(&runs))];
        let row = "| own name | 1,200,000 / 1,000 | 12 / 40 | **0.30** (0.25–0.35) | 2.0 / 2.0 (2,000) |\n";
        let refilled = refill("| other |\n| own name | 1 |\n", "| get |\n| put |\n", &figures).unwrap();
        assert_eq!(refilled, format!("| other |\n{row}"));
        assert_eq!(ratios(&refilled), [("own name", 0.3)]);
        assert!(refill("| other |\n", "| get |\n", &figures).is_err());
        assert!(figures[0].is_in("| get |\n| put |\n") && !figures[0].is_in("| get |\n"));
    }
}
