//! Compares Holdfast's etcd protocol with etcd: `cargo xtask diff etcd`.
//!
//! Both servers execute the same random operations of a few clients, one after the other ([`etcd::script`]). After each
//! operation, the answers must be equal: all fields of the response, with the revision in its header, or the code and
//! the text of the error. The events of all watchers are compared from time to time.
//!
//! A difference is printed with the seed of the program and the number of the operation. The program is then reduced to
//! the operations that cause the difference. Every program begins with empty servers.
//!
//! The following differences are known. The first three are removed from the answers, and the requests for the others
//! are not generated.
//!
//! - The ids of cluster and member, the Raft term, and the ids of leases that a server chooses belong to one cluster.
//! - The remaining time of a lease depends on the clock.
//! - etcd returns leases in the order in which they expire, and the keys of a lease in random order. Holdfast sorts
//!   both.
//! - etcd accepts some transactions that change a key twice: if a nested transaction deletes what an earlier nested one
//!   has put, or if the deleted range has no end.
//! - A watcher may begin at the revision of the last compaction. etcd has then lost the previous values of these keys.
//! - If more than 12 keys are sorted by something else than the key, etcd returns equal ones in any order.

use std::{collections::BTreeMap, time::Instant};

use bench::{BenchResult, holdfast, measured_server::Server, paths, peers};
use etcd::script::{ScriptClients, ScriptGenerator, ScriptStep, find_difference};

use crate::zookeeper_diff::{DiffOptions, shrink::reduced};

/// Number of operations in a program. The number is small, so that a difference is found near its cause.
const PROGRAM_OPERATIONS: usize = 2_000;
const RECORDED_PROGRAMS: usize = 3;
/// Number of differences after which a run ends.
const MAX_DIFFERENCES: usize = 5;
/// Maximum number of attempts to reduce a program. Each takes about two seconds.
const ATTEMPTS: usize = 100;

/// The operations of a program that were executed.
#[derive(Default)]
struct PlayedProgram {
    steps: Vec<ScriptStep>,
    /// The answers of etcd.
    answers: Vec<String>,
    /// Difference between the answers to the last operation.
    difference: Option<String>,
}

impl PlayedProgram {
    /// Describes the difference, if there is one, with the operation that caused it.
    fn describe_difference(&self, seed: u64) -> Option<String> {
        let (step, difference) = (self.steps.last()?, self.difference.as_ref()?);
        Some(format!("seed {seed}, operation {}:\n{step}\n{difference}", self.steps.len()))
    }
}

/// Compares programs until the requested number of operations is reached, or until too many programs differ. Returns
/// the number of programs with a difference.
///
/// # Errors
/// Fails if a server cannot be started.
pub(crate) async fn run(options: DiffOptions) -> BenchResult<usize> {
    let began = Instant::now();
    let (mut operations, mut differences, mut seed) = (0, 0, options.seed);
    while operations < options.operations && differences < MAX_DIFFERENCES {
        let played = play_seed(seed, PROGRAM_OPERATIONS.min(options.operations - operations)).await?;
        operations += played.steps.len();
        if let Some(difference) = played.describe_difference(seed) {
            differences += 1;
            println!("{difference}");
            if options.shrinks {
                shrink(played.steps).await?;
            }
        }
        let seconds = began.elapsed().as_secs();
        println!("seed {seed}: {operations} operations in {seconds} s, {differences} programs differ");
        seed += 1;
    }
    Ok(differences)
}

/// Records etcd's answers for the tests of the etcd protocol, which execute the same operations. Returns the answers to
/// each program, by its seed. `first_seed` is the lowest of these seeds.
///
/// # Errors
/// Fails if a server cannot be started, or if the answers of both servers differ.
pub(crate) async fn record(first_seed: u64) -> BenchResult<BTreeMap<u64, Vec<String>>> {
    let mut programs = BTreeMap::new();
    for seed in (first_seed..).take(RECORDED_PROGRAMS) {
        let played = play_seed(seed, PROGRAM_OPERATIONS).await?;
        if let Some(difference) = played.describe_difference(seed) {
            return Err(format!("there is a difference, so nothing is recorded:\n{difference}").into());
        }
        programs.insert(seed, played.answers);
    }
    Ok(programs)
}

/// Executes the program with this seed.
async fn play_seed(seed: u64, operations: usize) -> BenchResult<PlayedProgram> {
    let mut generator = ScriptGenerator::new(seed, operations);
    play(|clients| generator.next_step(clients)).await
}

/// Executes operations on new servers until the answers differ, or until `next` returns `None`. `next` gets the clients
/// of etcd.
async fn play(mut next: impl FnMut(&ScriptClients) -> Option<ScriptStep>) -> BenchResult<PlayedProgram> {
    let data = paths::data("etcd-diff-holdfast");
    paths::emptied(&data)?;
    // One after the other, because our server takes any free ports, also those that were chosen for etcd.
    let their_server = peers::etcd::start_in("etcd-diff-etcd").await?;
    let our_server = holdfast::start_on(data, &[]).await?;
    let (mut ours, mut theirs) = tokio::try_join!(connect(&our_server), connect(&their_server))?;
    let mut played = PlayedProgram::default();
    while played.difference.is_none()
        && let Some(step) = next(&theirs)
    {
        let (our_answer, their_answer) = tokio::join!(ours.execute(&step), theirs.execute(&step));
        played.difference = find_difference(&our_answer, &their_answer);
        played.steps.push(step);
        played.answers.push(their_answer);
    }
    Ok(played)
}

async fn connect(server: &Server) -> BenchResult<ScriptClients> {
    let address = server.addresses.etcd.ok_or("a server does not support etcd v3")?;
    Ok(ScriptClients::connect(address).await?)
}

/// Prints the shortest program found that still shows a difference.
async fn shrink(steps: Vec<ScriptStep>) -> BenchResult<()> {
    let mut attempts = ATTEMPTS;
    let differs = async |steps: &[ScriptStep]| {
        let mut steps = steps.iter().cloned();
        BenchResult::Ok(play(|_| steps.next()).await?.difference)
    };
    match reduced(steps, differs, &mut attempts).await? {
        (steps, Some(difference)) => {
            let lines: String = steps.iter().map(|step| format!("{step}\n")).collect();
            println!("reduced to:\n{lines}{difference}");
        }
        (_, None) => println!("no shorter program differs"),
    }
    Ok(())
}
