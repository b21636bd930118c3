//! Formats results as tables and JSON, and stores them.

use std::{fmt::Write as _, fs};

use serde_json::{Value, json};

use crate::{
    BenchResult,
    load::{Load, Targets},
    measured_server::ServerKind,
    options::{Options, Suite},
    paths, peers,
    process::{cores, first_line},
    results::{Measurement, Summary, figure},
    startup::Start,
};

/// Target for the idle memory, in MB (millions of bytes).
pub const IDLE_MB_BAR: f64 = 40.0;
/// Target for the time until a server on an empty folder is ready, in milliseconds.
pub const READY_MS_BAR: f64 = 300.0;

/// Formats the tables of a suite that compares servers: ratios first, then the results of each server, then its
/// threads.
pub fn load_tables<L: Load>(runs: &[Measurement], kinds: &[ServerKind]) -> String {
    let of = |kind: ServerKind| L::CELLS.iter().filter_map(move |cell| figure(runs, kind, *cell));
    let mut text = String::new();
    let peers: Vec<ServerKind> = kinds.iter().copied().filter(|kind| !kind.is_ours()).collect();
    if let Some(own) = kinds.iter().copied().find(|kind| kind.is_ours())
        && !peers.is_empty()
    {
        text.push_str(
            "| Holdfast ÷ peer | in flight | peer | server CPU per op | op/s | p50 | p99 | fdatasync p50 | targets |\n\
             |---|--:|---|--:|--:|--:|--:|--:|---|\n",
        );
        for ours in of(own) {
            for theirs in peers.iter().filter_map(|peer| figure(runs, *peer, ours.cell)) {
                text.push_str(&ratio_row(
                    L::work_name(ours.cell.work),
                    L::bars(ours.cell.work),
                    &ours,
                    &theirs,
                ));
            }
        }
        text.push('\n');
    }
    text.push_str(
        "| work | in flight | server | op/s (low–high) | p50 µs | p99 µs | server CPU µs/op | client CPU µs/op \
         | fsyncs/op | resident MB | errors | fdatasync p50 µs |\n\
         |---|--:|---|--:|--:|--:|--:|--:|--:|--:|--:|--:|\n",
    );
    for &cell in L::CELLS {
        for figure in kinds.iter().filter_map(|kind| figure(runs, *kind, cell)) {
            text.push_str(&figure_row(L::work_name(cell.work), &figure));
        }
    }
    text + &threads_table::<L>(runs, kinds)
}

/// Formats the processor time of each server by thread, in the last round.
fn threads_table<L: Load>(runs: &[Measurement], kinds: &[ServerKind]) -> String {
    let mut text = String::from(
        "\n| server CPU by thread, last round | in flight | server | in the kernel | µs/op by thread name |\n\
         |---|--:|---|--:|---|\n",
    );
    for &cell in L::CELLS {
        let last = |kind: &ServerKind| runs.iter().rev().find(|run| run.server == *kind && run.cell == cell);
        for run in kinds.iter().filter_map(last) {
            text.push_str(&threads_row(L::work_name(cell.work), run));
        }
    }
    text
}

/// Maximum number of thread names in a row.
const MAX_THREADS: usize = 5;

fn threads_row(work: &str, run: &Measurement) -> String {
    let cpu = run.sample.server_cpu;
    let mut threads: Vec<(&String, &u64)> = run.sample.server_threads_us.iter().collect();
    threads.sort_by_key(|(_, used_us)| std::cmp::Reverse(**used_us));
    let shown: Vec<String> = threads
        .iter()
        .take(MAX_THREADS)
        .map(|(name, used_us)| format!("{name} {:.1}", run.each(**used_us)))
        .collect();
    format!(
        "| {work} | {} | {} | {:.0} % | {} |\n",
        run.cell.in_flight,
        run.server.name(),
        100.0 * cpu.system_us as f64 / cpu.total_us().max(1) as f64,
        shown.join(", "),
    )
}

fn ratio_row(work: &str, targets: Targets, ours: &Summary, theirs: &Summary) -> String {
    let in_flight = ours.cell.in_flight;
    let share = ours.server_cpu_us / theirs.server_cpu_us;
    let (p50, p99) = (ours.p50_us / theirs.p50_us, ours.p99_us / theirs.p99_us);
    let bar = |name: &str, bar: f64, share: f64| format!("{name} ≤ {bar} {}", verdict(share <= bar));
    let mut results = vec![bar("CPU", targets.cpu, share)];
    results.extend(targets.p50_at_one.filter(|_| in_flight == 1).map(|most| bar("p50", most, p50)));
    results.extend(targets.p99_at.filter(|at| in_flight == at.0).map(|at| bar("p99", at.1, p99)));
    format!(
        "| {work} | {in_flight} | {} | **{share:.2}** | {:.2} | {p50:.2} | {p99:.2} | {:.0} µs | {} |\n",
        theirs.server.name(),
        ours.rate / theirs.rate,
        f64::midpoint(ours.fdatasync_p50_us, theirs.fdatasync_p50_us),
        results.join(", "),
    )
}

fn figure_row(work: &str, figure: &Summary) -> String {
    format!(
        "| {work} | {} | {} | {:.0} ({:.0}–{:.0}) | {:.0} | {:.0} | {:.1} | {:.1} | {} | {:.0} | {} | {:.0} |\n",
        figure.cell.in_flight,
        figure.server.name(),
        figure.rate,
        figure.rate_low,
        figure.rate_high,
        figure.p50_us,
        figure.p99_us,
        figure.server_cpu_us,
        figure.client_cpu_us,
        figure.fsyncs.map_or("–".to_owned(), |fsyncs| format!("{fsyncs:.3}")),
        megabytes(figure.resident_bytes),
        figure.errors,
        figure.fdatasync_p50_us,
    )
}

/// Formats the table of the suite `start`.
pub fn start_table(starts: &[Start]) -> String {
    let mut text = String::from(
        "| server | ready after ms, median (slowest; starts) | idle resident MB | idle CPU ms/s | threads \
         | targets | fdatasync p50 µs |\n|---|--:|--:|--:|--:|---|--:|\n",
    );
    for start in starts {
        let ready_ms = crate::results::median(start.ready_after_ms.clone());
        let slowest_ms = start.ready_after_ms.iter().copied().fold(0.0, f64::max);
        let resident_mb = megabytes(start.idle.resident_bytes);
        let bars = match start.server {
            ServerKind::Holdfast => format!(
                "ready ≤ {READY_MS_BAR:.0} ms {}, memory ≤ {IDLE_MB_BAR:.0} MB {}",
                verdict(ready_ms <= READY_MS_BAR),
                verdict(resident_mb <= IDLE_MB_BAR)
            ),
            _ => String::new(),
        };
        let _ = writeln!(
            text,
            "| {} | {ready_ms:.0} ({slowest_ms:.0}; {}) | {resident_mb:.1} | {:.1} | {} | {bars} | {:.0} |",
            start.server.name(),
            start.ready_after_ms.len(),
            start.idle_cpu_us_per_second / 1000.0,
            start.idle.threads,
            start.fdatasync_p50_us,
        );
    }
    text
}

/// Returns the word with which tables show whether a target was met.
pub(crate) fn verdict(passed: bool) -> &'static str {
    if passed { "pass" } else { "**missed**" }
}

fn megabytes(bytes: u64) -> f64 {
    bytes as f64 / 1e6
}

/// Describes the machine, the software versions and the options. The description is stored with each result.
pub fn circumstances(suite: Suite, options: &Options) -> Value {
    let cpu = fs::read_to_string("/proc/cpuinfo").unwrap_or_default();
    let model = cpu.lines().find_map(|line| line.strip_prefix("model name")?.split_once(": "));
    let memory = fs::read_to_string("/proc/meminfo").unwrap_or_default();
    json!({
        "taken_at": first_line("date", &["-u", "+%FT%TZ"]),
        "commit": first_line("git", &["describe", "--always", "--dirty"]),
        "cpu": model.map_or("", |(_, name)| name),
        "cores": cores(),
        "memory": memory.lines().next().unwrap_or_default(),
        "kernel": first_line("uname", &["-sr"]),
        "load_before": fs::read_to_string("/proc/loadavg").unwrap_or_default().trim(),
        "rustc": first_line("rustc", &["--version"]),
        "java": peers::runtime(),
        "rounds": options.rounds_of(suite),
        "quick": options.quick,
        "seconds": suite.is_timed().then_some(options.seconds),
        "warm_up_seconds": options.warm_up_seconds,
        "first_warm_up_seconds": options.first_warm_up_seconds,
        "pinned": options.pin,
    })
}

/// Formats the line above a table. The line says when, on which machine and with which options the results were
/// measured.
fn caption(circumstances: &Value) -> String {
    let text = |name: &str| circumstances[name].as_str().unwrap_or_default().to_owned();
    format!(
        "Taken {} at {}; {} × {}, {}, {}; load before {}; {} round(s){}{}{}{}.\n\n",
        text("taken_at"),
        text("commit"),
        circumstances["cores"],
        text("cpu"),
        text("kernel"),
        text("memory").split_ascii_whitespace().collect::<Vec<_>>().join(" "),
        text("load_before").split(' ').next().unwrap_or_default(),
        circumstances["rounds"],
        circumstances["seconds"].as_u64().map(|seconds| format!(" of {seconds} s")).unwrap_or_default(),
        circumstances["share"]
            .as_u64()
            .map(|share| format!(", in {share} % of the processors"))
            .unwrap_or_default(),
        if circumstances["quick"] == true { ", quick run, only to check that it works" } else { "" },
        if circumstances["pinned"] == true { ", server and client pinned to a core each" } else { "" },
    )
}

/// Prints `table` and stores it with the raw results in `target/bench/results/`.
pub fn keep(suite: Suite, circumstances: &Value, raw: Value, table: &str) -> BenchResult<()> {
    let text = caption(circumstances) + table;
    println!("\n## {}\n\n{text}", suite.name());
    let folder = paths::root().join("target/bench/results");
    fs::create_dir_all(&folder)?;
    let whole = json!({ "suite": suite.name(), "circumstances": circumstances, "results": raw });
    fs::write(folder.join(format!("{}.json", suite.name())), serde_json::to_string_pretty(&whole)? + "\n")?;
    fs::write(folder.join(format!("{}.md", suite.name())), text)?;
    Ok(())
}

/// Returns `page` with a new text between the markers of `section`. `replace` receives the old text.
pub(crate) fn replace_section(
    page: &str,
    section: &str,
    replace: impl FnOnce(&str) -> BenchResult<String>,
) -> BenchResult<String> {
    let (begin, end) = (format!("<!-- begin {section} -->\n"), format!("<!-- end {section} -->"));
    let parts = page.split_once(&begin).and_then(|(before, rest)| {
        let (old, after) = rest.split_once(&end)?;
        Some((before, old, after))
    });
    let (before, old, after) =
        parts.ok_or_else(|| format!("the page has no markers for the section {section}"))?;
    Ok(format!("{before}{begin}{}{end}{after}", replace(old)?))
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]

    use super::*;
    use crate::{cql_load::Cql, results::tests::run};

    #[test]
    fn a_table_shows_ratios_and_whether_targets_are_met() {
        let cell = Cql::CELLS[0];
        let runs = [
            run(ServerKind::Holdfast, cell, 0, 200, 10),
            run(ServerKind::CassandraBatch, cell, 0, 100, 40),
            run(ServerKind::CassandraPeriodic, cell, 0, 400, 16),
        ];
        let table = load_tables::<Cql>(
            &runs,
            &[ServerKind::Holdfast, ServerKind::CassandraBatch, ServerKind::CassandraPeriodic],
        );
        let row = |server: &str, first: &str| {
            let marked = format!("| {server} |");
            table.lines().find(|line| line.starts_with(first) && line.contains(&marked)).unwrap().to_owned()
        };
        assert!(
            row("cassandra-batch", "| write")
                .contains("**0.25** | 2.00 | 1.00 | 1.00 | 120 µs | CPU ≤ 0.5 pass |")
        );
        assert!(
            row("cassandra-periodic", "| write")
                .contains("**0.62** | 0.50 | 1.00 | 1.00 | 120 µs | CPU ≤ 0.5 **missed** |")
        );
        assert!(
            row("holdfast", "| write")
                .contains("200 (200–200) | 1000 | 2000 | 10.0 | 7.0 | 0.500 | 31 | 1 | 120")
        );
        assert!(table.contains("| write 1 KB | 1 | holdfast | 75 % | worker 10.0, wal 1.0 |"));
        let peers_only = load_tables::<Cql>(&runs, &[ServerKind::CassandraBatch]);
        assert!(!peers_only.contains("÷") && peers_only.contains("| – |"));
    }

    #[test]
    fn replacing_a_section_keeps_the_rest_of_the_page() {
        let page = "a\n<!-- begin cql -->\nold\n<!-- end cql -->\nb\n<!-- begin wal -->\n<!-- end wal -->\n";
        let replaced = replace_section(page, "cql", |old| Ok(old.replace("old", "new"))).unwrap();
        assert_eq!(replaced, page.replace("old", "new"));
        assert!(replace_section(page, "api", |old| Ok(old.to_owned())).is_err());
    }
}
