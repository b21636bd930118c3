//! Lists the batches of seeds that the simulators run among the tests.

use std::{
    path::Path,
    process::Command,
    time::{SystemTime, UNIX_EPOCH},
};

use super::job::{Job, Part};

/// The command line of each batch, and its minimum number of seeds. A batch continues until it has reached all of its
/// coverage points. It has no time limit, because a busy machine would then test less.
const BATCHES: [(&str, u64); 7] = [
    ("simulator", 125),
    ("simulator --transactions", 40),
    ("simulator --kafka", 30),
    ("simulator --restores", 60),
    ("simulated-servers", 10),
    ("simulated-servers --objects", 10),
    ("simulated-servers --files", 4),
];

/// Factor by which the long run tries more seeds.
const LONG_FACTOR: u64 = 6;

/// Returns the batches that begin with seed 0, and so give the same result in each run. `folder` has the simulators.
pub(crate) fn usual_seeds(folder: &Path) -> Vec<Job> {
    BATCHES.iter().map(|(command, seeds)| job(folder, format!("{command} --at-least {seeds}"))).collect()
}

/// Returns the runs which check that the simulator of whole servers finds the injected bugs.
pub(crate) fn injected_bugs(folder: &Path) -> [Job; 2] {
    ["--bugs", "--objects --bugs"].map(|flags| job(folder, format!("simulated-servers {flags}")))
}

/// Returns larger batches whose first seed depends on the time.
pub(crate) fn new_seeds(folder: &Path) -> impl Iterator<Item = Job> {
    let first = SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or_default().as_secs();
    BATCHES.iter().map(move |(command, seeds)| {
        job(folder, format!("{command} --at-least {} --first {first}", LONG_FACTOR * seeds))
    })
}

fn job(folder: &Path, command_line: String) -> Job {
    let mut words = command_line.split(' ');
    let mut command = Command::new(folder.join(words.next().unwrap_or_default()));
    command.args(words);
    Job { name: command_line, part: Part::Simulation, command }
}
