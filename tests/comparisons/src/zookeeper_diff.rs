//! Compares Holdfast's ZooKeeper protocol with Apache ZooKeeper: `cargo xtask diff zookeeper`.
//!
//! Both servers receive the same random programs of eight clients ([`mod@program`]) over sockets, at the same time. The
//! clients of [`zookeeper::script`] record all responses, which must then be equal: results, errors, every field of
//! every Stat, the position of events among responses, and zxids. Each block of requests is sent before its first
//! response is read. A dozen requests thus share a round trip and an fsync, and a million requests take only minutes.
//!
//! With `--three`, each side consists of three servers, and the clients are spread over them ([`sockets`]).
//!
//! After each program, the znodes that it has left are deleted ([`sweep`]), and the next program uses the same servers.
//! A difference is printed with its seed. The program is then reduced to the requests that cause the difference
//! ([`shrink`]).
//!
//! Two kinds of differences are accepted. Where ZooKeeper's order depends on its hash tables, both responses are sorted
//! ([`zookeeper::script::ReplyNames::sorts`]). [`is_known_difference`] recognizes the others.

pub(crate) mod program;
pub(crate) mod shrink;
mod sockets;
mod sweep;

use std::{
    io,
    time::{Duration, Instant},
};

use bench::{
    BenchResult, cluster, holdfast,
    measured_server::{Server, ServerKind},
    paths,
    peers::zookeeper_server,
};
use zookeeper::script::{PlayedBlock, ScriptBlock, ScriptRunner, has_hung_up, is_known_difference};

use self::{
    program::{count, for_several, program},
    sockets::Sockets,
};

/// Number of requests in a program. The number is small, so that a difference is found near its cause.
const PROGRAM_OPERATIONS: usize = 2_000;
/// Interval between progress messages.
const PROGRESS_INTERVAL: Duration = Duration::from_secs(10);
/// Number of differences after which a run ends.
const MAX_DIFFERENCES: usize = 5;

/// Maximum number of times that a program is repeated because ZooKeeper closed a connection ([`has_hung_up`]).
const MAX_REPETITIONS: usize = 3;

/// Options of a comparison that runs random programs, also of [`etcd_diff`](crate::etcd_diff).
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct DiffOptions {
    /// Total number of requests.
    pub(crate) operations: usize,
    /// Seed of the first program. Each following program uses the next seed.
    pub(crate) seed: u64,
    /// True if a program with a difference is reduced, which takes minutes.
    pub(crate) shrinks: bool,
}

#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct DiffResult {
    /// Number of compared requests.
    pub(crate) operations: usize,
    pub(crate) programs: usize,
    /// Number of programs with a difference.
    pub(crate) differences: usize,
    /// Number of blocks with a known difference ([`is_known_difference`]).
    pub(crate) explained: usize,
    /// Number of times that a program was repeated because ZooKeeper closed a connection.
    pub(crate) again: usize,
}

/// Holdfast and ZooKeeper, with their clients.
pub(crate) struct ServerPair {
    ours: Side,
    theirs: Side,
}

struct Side {
    script_runner: ScriptRunner<Sockets>,
    /// The server process, which stops when this value is dropped.
    server: Server,
}

impl Side {
    fn new(server: Server) -> BenchResult<Side> {
        let all = std::iter::once(&server).chain(&server.others);
        let addresses: Option<Vec<_>> = all.map(|server| server.addresses.zookeeper).collect();
        let (wire, origin) = Sockets::new(addresses.ok_or("a server does not support ZooKeeper")?)?;
        Ok(Side { script_runner: ScriptRunner::new(wire, origin), server })
    }

    /// Runs a program, then deletes the znodes that it has left.
    fn perform(&mut self, program: &[ScriptBlock]) -> io::Result<Vec<PlayedBlock>> {
        let mut played_blocks = Vec::with_capacity(program.len());
        for block in program {
            let responses = self.script_runner.play(block)?;
            played_blocks.push(PlayedBlock { block: block.clone(), output: responses });
        }
        // With several servers, `/zookeeper/config` is not compared; see [`program::for_several`].
        let count = SYSTEM.len() - usize::from(!self.server.others.is_empty());
        sweep::sweep(&mut self.script_runner, &SYSTEM[..count], &mut played_blocks)?;
        Ok(played_blocks)
    }
}

/// Responses of both sides to the same program.
pub(crate) struct Both {
    ours: Vec<PlayedBlock>,
    theirs: Vec<PlayedBlock>,
}

impl Both {
    /// Returns whether the first difference is a connection that ZooKeeper closed ([`has_hung_up`]).
    fn has_hung_up(&self) -> bool {
        let (Some(at), _) = self.difference() else { return false };
        self.ours.get(at).zip(self.theirs.get(at)).is_some_and(|(ours, theirs)| has_hung_up(ours, theirs))
    }

    /// Returns the index of the first block with an unexpected difference. If the first difference is only a connection
    /// that ZooKeeper closed, the result is `None`.
    fn fault(&self) -> Option<usize> {
        if self.has_hung_up() { None } else { self.difference().0 }
    }

    /// Returns the index of the first block with an unexpected difference, and the number of known differences before
    /// it.
    fn difference(&self) -> (Option<usize>, usize) {
        let mut explained = 0;
        for (at, (ours, theirs)) in self.ours.iter().zip(&self.theirs).enumerate() {
            if ours == theirs {
                continue;
            }
            if !is_known_difference(ours, theirs) {
                return (Some(at), explained);
            }
            explained += 1;
        }
        let shorter = self.ours.len().min(self.theirs.len());
        ((self.ours.len() != self.theirs.len()).then_some(shorter), explained)
    }
}

impl ServerPair {
    /// Starts new servers: one for each side, or three for each side.
    ///
    /// # Errors
    /// Fails if a server does not start or Apache ZooKeeper cannot be downloaded.
    pub(crate) async fn start(three: bool) -> BenchResult<ServerPair> {
        let settings = [
            format!("zookeeper.super_digest={SUPER}"),
            // Disables the deletion of empty containers, because its time is not predictable.
            "zookeeper.expiry_check_ms=86400000".to_owned(),
            "zookeeper.enforce_quota=true".to_owned(),
        ];
        let properties = [
            format!("-Dzookeeper.DigestAuthenticationProvider.superDigest={SUPER}"),
            "-Dznode.container.checkIntervalMs=86400000".to_owned(),
            "-Dzookeeper.enforceQuota=true".to_owned(),
        ];
        let (ours, theirs) = if three {
            let settings: Vec<&str> = settings.iter().flat_map(|setting| ["--set", setting]).collect();
            let ours = cluster::start(&cluster::plans(holdfast::binary(), &settings)?).await?;
            (cluster::joined(ours), cluster::joined(zookeeper_server::start_three(&properties).await?))
        } else {
            let data = paths::data("diff-holdfast");
            paths::emptied(&data)?;
            let ours = holdfast::start_on(data, &settings).await?;
            (ours, zookeeper_server::start_with("diff-zookeeper", &properties).await?)
        };
        Ok(ServerPair { ours: Side::new(ours)?, theirs: Side::new(theirs)? })
    }

    /// Runs a program on both sides. Starts new servers if `pair` has none, and also repeats the program on new servers
    /// if ZooKeeper closes a connection. Returns the responses of the last attempt and the number of repetitions.
    ///
    /// # Errors
    /// The outer result is an error if servers do not start. The inner result is an error if a client failed.
    async fn play(
        pair: &mut Option<ServerPair>,
        three: bool,
        program: &[ScriptBlock],
    ) -> BenchResult<BenchResult<(Both, usize)>> {
        let mut repetitions = 0;
        loop {
            let servers = match pair {
                Some(servers) => servers,
                None => pair.insert(ServerPair::start(three).await?),
            };
            match servers.perform(program) {
                Ok(both) if both.has_hung_up() && repetitions < MAX_REPETITIONS => *pair = None,
                played => return Ok(played.map(|both| (both, repetitions))),
            }
            repetitions += 1;
        }
    }

    /// Runs a program on both sides at the same time.
    fn perform(&mut self, program: &[ScriptBlock]) -> BenchResult<Both> {
        let ServerPair { ours, theirs } = self;
        let (ours, theirs) = std::thread::scope(|scope| {
            let theirs = scope.spawn(|| theirs.perform(program));
            (ours.perform(program), theirs.join())
        });
        let theirs = theirs.map_err(|_| "a client of the peer panicked")?;
        let named = |kind: ServerKind, error| format!("{}: {error}", kind.name());
        Ok(Both {
            ours: ours.map_err(|error| named(ServerKind::Holdfast, error))?,
            theirs: theirs.map_err(|error| named(ServerKind::ZooKeeper, error))?,
        })
    }
}

/// Znodes that exist on a new server.
const SYSTEM: [&str; 4] = ["/", "/zookeeper", "/zookeeper/quota", "/zookeeper/config"];

/// Digest of the user `super` with the password `secret`.
const SUPER: &str = "super:lK75jTNcA+U9vtVEw5vB51mj/w4=";

/// Compares programs until the requested number of requests is reached, or until too many programs differ. With
/// `three`, each side consists of three servers.
///
/// # Errors
/// Fails if a server cannot be started or does not respond.
pub(crate) async fn run(options: DiffOptions, three: bool) -> BenchResult<DiffResult> {
    let mut pair = None;
    let mut diff_result = DiffResult::default();
    let (began, mut last_progress) = (Instant::now(), Instant::now());
    let mut seed = options.seed;
    while diff_result.operations < options.operations && diff_result.differences < MAX_DIFFERENCES {
        let program = program(seed, PROGRAM_OPERATIONS.min(options.operations - diff_result.operations));
        let program = if three { for_several(program) } else { program };
        let played = ServerPair::play(&mut pair, three, &program).await?;
        let (both, repetitions) = played.map_err(|error| format!("seed {seed}: {error}"))?;
        diff_result.again += repetitions;
        diff_result.operations += both
            .ours
            .iter()
            .map(|played_block| count(std::slice::from_ref(&played_block.block)))
            .sum::<usize>();
        diff_result.programs += 1;
        let (difference, explained) = both.difference();
        diff_result.explained += explained;
        if let Some(at) = difference {
            diff_result.differences += 1;
            println!("seed {seed} differs:\n{}", shrink::describe_difference(&both, at));
            pair = None;
            if options.shrinks {
                shrink::shrink(three, &program[..program.len().min(at + 1)]).await?;
            }
        }
        if last_progress.elapsed() > PROGRESS_INTERVAL {
            last_progress = Instant::now();
            println!(
                "{} requests in {:.0} s: {diff_result:?}",
                diff_result.operations,
                began.elapsed().as_secs_f64()
            );
        }
        seed += 1;
    }
    println!(
        "{} requests in {:.0} s: {diff_result:?}",
        diff_result.operations,
        began.elapsed().as_secs_f64()
    );
    Ok(diff_result)
}

/// Records ZooKeeper's responses for the tests of the ZooKeeper protocol, which replay them. `seed` is that of the
/// first program, and `requests` the total number of requests. With `three`, each side consists of three servers.
///
/// # Errors
/// Fails if a server does not respond, or if the responses of both sides differ.
pub(crate) async fn record(mut seed: u64, requests: usize, three: bool) -> BenchResult<Vec<PlayedBlock>> {
    let mut pair = ServerPair::start(three).await?;
    let mut played_blocks: Vec<PlayedBlock> = Vec::new();
    let mut operations = 0;
    while operations < requests {
        let program = program(seed, PROGRAM_OPERATIONS.min(requests - operations));
        operations += program::count(&program);
        let both = pair.perform(&program).map_err(|error| format!("seed {seed}: {error}"))?;
        if let (Some(at), _) = both.difference() {
            return Err(format!(
                "seed {seed} differs, so nothing is recorded:\n{}",
                shrink::describe_difference(&both, at)
            )
            .into());
        }
        played_blocks.extend(both.theirs);
        seed += 1;
    }
    Ok(played_blocks)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn both(ours: &str, theirs: &str) -> Both {
        Both { ours: zookeeper::script::parse(ours), theirs: zookeeper::script::parse(theirs) }
    }

    #[test]
    fn a_connection_closed_by_the_peer_is_ignored_but_other_differences_are_found() {
        let same = "c0> ping\nc0< -2: ok zxid=9\n\n";
        let answered = format!("{same}x1> ping\nx1< -2: ok zxid=9\n");
        let hung_up = format!("{same}x1> ping\nx1< connection closed\n");
        assert_eq!(both(&answered, &answered).fault(), None);
        assert!(both(&answered, &hung_up).has_hung_up());
        assert_eq!(both(&answered, &hung_up).fault(), None);
        assert_eq!(both(&hung_up, &answered).fault(), Some(1), "Holdfast must not close the connection");
        let before = answered.replace("zxid=9\n\n", "zxid=8\n\n");
        assert_eq!(both(&before, &hung_up).fault(), Some(0), "an earlier difference counts");
    }
}
