//! Lets all probes write and delete at a constant size, with default settings and for longer than the history of SQL.

use std::{
    fs,
    process::Command,
    slice, thread,
    time::{Duration, Instant},
};

use serde_json::json;

use crate::{
    harness::{
        Server, ServerOptions, http,
        probes::{Probes, SMALL, selected_protocols},
        root,
        users::text,
    },
    need_python,
};

const MINUTES: usize = 25;
/// Each probe keeps this many items, and replaces them in each round.
const ITEMS: usize = 10;
const ROUND: Duration = Duration::from_secs(1);
/// Objects of the first size are in the index, and those of the second have chunks.
const SIZES: [usize; 2] = [12_000, 24_000];
const MEASURES: [&str; 5] =
    ["CPU for an item, µs", "memory, MB", "without caches, MB", "open files", "disk, MB"];
/// Maximum growth of a measure, from the first five minutes with a full history to the last five minutes. A measure
/// that rises steadily from 0 would grow by a factor of 1.6.
const MAX_GROWTH: f64 = 1.3;

fn cpu_us(node: &Server) -> f64 {
    let stat = fs::read_to_string(format!("/proc/{}/stat", node.pid())).unwrap();
    stat.split(' ').skip(13).take(2).map(|ticks| ticks.parse::<f64>().unwrap() * 10_000.0).sum()
}

fn disk_megabytes(node: &Server) -> f64 {
    let usage = text(&Command::new("du").arg("-sm").arg(node.data()).output().unwrap());
    usage.split_whitespace().next().unwrap().parse().unwrap()
}

/// Returns a line with one bar for each value, and the values themselves.
fn plot(name: &str, values: &[f64]) -> String {
    let highest = values.iter().copied().fold(1.0, f64::max);
    let bar =
        |value: &f64| ['▁', '▂', '▃', '▄', '▅', '▆', '▇', '█'][(value / highest * 7.0).round() as usize];
    format!("{name:20} {} {values:.0?}\n", String::from_iter(values.iter().map(bar)))
}

#[test]
#[ignore = "cargo xtask test --long soak"]
fn nothing_keeps_rising_while_all_protocols_write_and_delete() {
    need_python!();
    let (node, protocols) = (ServerOptions::new("promise-soak").start(), selected_protocols());
    let mut probes = Probes::start(&protocols, slice::from_ref(&node), None);
    probes.write_megabytes(0);
    probes.run(json!(["write_items", vec![SMALL; ITEMS]]));
    let minutes = [(); MINUTES].map(|()| {
        let (began, cpu_before, mut rounds) = (Instant::now(), cpu_us(&node), 0);
        while began.elapsed() < Duration::from_mins(1) {
            probes.run(json!(["turn_over", ITEMS, SIZES[rounds % SIZES.len()]]));
            rounds += 1;
            thread::sleep((ROUND * rounds as u32).saturating_sub(began.elapsed()));
        }
        let cpu = (cpu_us(&node) - cpu_before) / (rounds * ITEMS * protocols.len()) as f64;
        let files = fs::read_dir(format!("/proc/{}/fd", node.pid())).unwrap().count();
        let memory = node.resident_bytes() as f64;
        // The block cache and the memtables grow until they reach their budgets.
        let caches: f64 = ["cache", "memtables"]
            .iter()
            .map(|name| http::metric(node.http(), &format!("holdfast_memory_{name}_bytes")))
            .sum();
        [cpu, memory / 1e6, (memory - caches) / 1e6, files as f64, disk_megabytes(&node)]
    });
    let series = [0, 1, 2, 3, 4].map(|at| (MEASURES[at], minutes.map(|minute| minute[at])));
    let plots = String::from_iter(series.iter().map(|(name, values)| plot(name, values)));
    fs::write(root().join("target/soak.txt"), &plots).unwrap();
    for (name, values) in series {
        let [early, late] = [11, MINUTES - 5].map(|first| values[first..first + 5].iter().sum::<f64>());
        assert!(late <= early * MAX_GROWTH, "{name} keeps rising:\n{plots}");
    }
}
