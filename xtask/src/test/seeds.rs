//! Lists the batches of seeds that the simulators run among the tests.

use std::{
    path::Path,
    process::Command,
    time::{SystemTime, UNIX_EPOCH},
};

use super::{
    job::{Job, Kind},
    size::{BUGS, MODELS, NEW_SEEDS, Size},
};

/// Names of the packages and programs that run the batches.
pub(crate) const SIMULATORS: [&str; 2] = ["simulator", "simulated-servers"];

/// The command line of each batch, and its numbers of seeds in the three sizes. A long batch continues until it has
/// reached all of its coverage points. No batch has a time limit, because a busy machine would then test less.
const BATCHES: [(&str, [u64; 3]); 9] = [
    ("simulator", [4, 4, 125]),
    ("simulator --transactions", [2, 2, 40]),
    ("simulator --kafka", [1, 1, 30]),
    ("simulator --sql", [1, 2, 30]),
    ("simulator --restores", [2, 2, 60]),
    ("simulated-servers", [1, 1, 10]),
    ("simulated-servers --objects", [0, 0, 16]),
    ("simulated-servers --files", [0, 0, 4]),
    ("simulated-servers --regions", [0, 0, 9]),
];

/// Factor by which the part `new-seeds` tries more seeds.
const NEW_SEEDS_FACTOR: u64 = 6;

/// Returns the batches of all sizes. Only those of `new-seeds` differ from run to run. `folder` has the simulators.
pub(crate) fn jobs(folder: &Path) -> Vec<Job> {
    let now_s = SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or_default().as_secs();
    let mut jobs = Vec::new();
    for (command, [quick, more, long]) in BATCHES {
        // The samples begin with seed 1, because the simulators run seed 0 twice.
        for (size, first, seeds) in [(Size::Quick, 1, quick), (Size::More, 1 + quick, more)] {
            if seeds > 0 {
                jobs.push(job(folder, size, format!("{command} --sample {seeds} --first {first}")));
            }
        }
        jobs.push(job(folder, Size::Long(MODELS), format!("{command} --at-least {long}")));
        let mut new =
            job(folder, Size::Long(NEW_SEEDS), format!("{command} --at-least {}", NEW_SEEDS_FACTOR * long));
        new.command.args(["--first", &now_s.to_string()]);
        jobs.push(new);
    }
    for flags in ["--bugs", "--objects --bugs"] {
        jobs.push(job(folder, Size::Long(BUGS), format!("simulated-servers {flags}")));
    }
    // In the single seed, a leader once reduced the voters of its groups to two, and the loss of one node stopped them.
    for flags in ["--scale 6 16", "--objects --seed 1799164455"] {
        jobs.push(job(folder, Size::Long(MODELS), format!("simulated-servers {flags}")));
    }
    jobs
}

fn job(folder: &Path, size: Size, command_line: String) -> Job {
    let mut words = command_line.split(' ');
    let mut command = Command::new(folder.join(words.next().unwrap_or_default()));
    command.args(words);
    Job { name: command_line, kind: Kind::Simulation, size, command }
}
