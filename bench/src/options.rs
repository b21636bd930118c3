//! Parses the command line of `bench-run`.

use crate::{BenchResult, measured_server::ServerKind};

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Suite {
    /// Time until a server is ready, and its memory when idle.
    Start,
    /// Group commit of the write-ahead log, compared with bare writes and syncs.
    Wal,
    /// CQL, compared with Cassandra.
    Cql,
    /// ZooKeeper operations, compared with Apache ZooKeeper.
    ZooKeeper,
    /// Many rows over CQL: restarts, memory and reads. Runs only if named.
    Rows,
    /// Many ZooKeeper sessions, and many watches on one znode. Runs only if named.
    Sessions,
    /// Three nodes with many Raft groups, idle and under load. Runs only if named.
    Groups,
    /// A million znodes: memory and restarts. Runs only if named.
    Znodes,
    /// Batches, counters, indexes and maps of CQL, compared with Cassandra. Runs only if named.
    CqlFeatures,
    /// CQL on three Holdfast nodes, compared with three Cassandra nodes. Runs only if named.
    CqlThree,
    /// The outage of one of three nodes under a CQL load, compared with Cassandra. Runs only if named.
    CqlOutage,
    /// Rows that move to new nodes. Runs only if named.
    CqlMoves,
    /// Three Holdfast nodes, compared with three ZooKeeper servers. Runs only if named.
    Three,
    /// Time without writes when three nodes lose their leader. Runs only if named.
    Failover,
    /// Operations of etcd, compared with etcd. Runs only if named.
    Etcd,
    /// A million keys of etcd: memory and restarts, compared with etcd. Runs only if named.
    EtcdKeys,
    /// Records from Kafka's producer, compared with Kafka. Runs only if named.
    Kafka,
    /// Prepared batches of Kafka, compared with Kafka. Runs only if named.
    KafkaBatches,
    /// Objects, compared with MinIO. Runs only if named.
    S3,
    /// Many objects on a small cache, beside ZooKeeper. Runs only if named.
    S3Names,
    /// The first table of `docs/performance.md`. Runs only if named.
    Overview,
}

impl Suite {
    /// All suites, in the order in which they run.
    pub const ALL: [Suite; 21] = [
        Suite::Start,
        Suite::Wal,
        Suite::Cql,
        Suite::ZooKeeper,
        Suite::Rows,
        Suite::Sessions,
        Suite::Groups,
        Suite::Znodes,
        Suite::CqlFeatures,
        Suite::CqlThree,
        Suite::CqlOutage,
        Suite::CqlMoves,
        Suite::Three,
        Suite::Failover,
        Suite::Etcd,
        Suite::EtcdKeys,
        Suite::Kafka,
        Suite::KafkaBatches,
        Suite::S3,
        Suite::S3Names,
        Suite::Overview,
    ];

    /// Returns the name used on the command line and in file names.
    pub fn name(self) -> &'static str {
        match self {
            Suite::Start => "start",
            Suite::Wal => "wal",
            Suite::Cql => "cql",
            Suite::ZooKeeper => "zookeeper",
            Suite::Rows => "rows",
            Suite::Sessions => "zookeeper-sessions",
            Suite::Groups => "groups",
            Suite::Znodes => "zookeeper-znodes",
            Suite::CqlFeatures => "cql-features",
            Suite::CqlThree => "cql-three",
            Suite::CqlOutage => "cql-outage",
            Suite::CqlMoves => "cql-moves",
            Suite::Three => "zookeeper-three",
            Suite::Failover => "failover",
            Suite::Etcd => "etcd",
            Suite::EtcdKeys => "etcd-keys",
            Suite::Kafka => "kafka",
            Suite::S3 => "s3",
            Suite::S3Names => "s3-names",
            Suite::KafkaBatches => "kafka-batches",
            Suite::Overview => "overview",
        }
    }

    /// Returns whether the suite runs only if it is named, because it takes long or needs many resources.
    pub fn is_special(self) -> bool {
        use Suite::{Cql, Start, Wal, ZooKeeper};
        !matches!(self, Start | Wal | Cql | ZooKeeper)
    }

    /// Returns the default number of rounds. For the suite `failover`, this is the number of trials.
    pub fn usual_rounds(self) -> usize {
        match self {
            Suite::Rows | Suite::Sessions | Suite::Groups | Suite::Znodes | Suite::S3Names => 1,
            Suite::CqlOutage | Suite::CqlMoves | Suite::EtcdKeys | Suite::Kafka => 1,
            Suite::Failover => 100,
            _ => 3,
        }
    }

    /// Returns the number of turns into which a server's time in a round is divided.
    ///
    /// The speed of a virtual machine can halve for some seconds. With short turns, this affects all servers alike.
    pub fn turns(self) -> u64 {
        if self == Suite::Overview { 4 } else { 1 }
    }

    /// Returns whether the option `--seconds` is the measured time of the suite's runs.
    pub fn is_timed(self) -> bool {
        use Suite::{CqlMoves, CqlOutage, EtcdKeys, Failover, Kafka, Sessions, Wal, Znodes};
        !matches!(self, Wal | Sessions | Znodes | CqlOutage | CqlMoves | Failover | EtcdKeys | Kafka)
    }

    /// Returns the servers that the suite compares.
    pub fn servers(self) -> &'static [ServerKind] {
        match self {
            Suite::Start => ServerKind::ALONE,
            Suite::Wal | Suite::Groups => &[],
            Suite::Rows | Suite::CqlMoves | Suite::Znodes | Suite::S3Names => &[ServerKind::Holdfast],
            Suite::CqlThree | Suite::CqlOutage => &[ServerKind::HoldfastThree, ServerKind::CassandraThree],
            Suite::Three => &[ServerKind::HoldfastThree, ServerKind::ZooKeeperThree],
            Suite::Failover => &[ServerKind::HoldfastThree],
            Suite::Cql | Suite::CqlFeatures => {
                &[ServerKind::Holdfast, ServerKind::CassandraBatch, ServerKind::CassandraPeriodic]
            }
            Suite::ZooKeeper | Suite::Sessions => &[ServerKind::Holdfast, ServerKind::ZooKeeper],
            Suite::Etcd | Suite::EtcdKeys => &[ServerKind::Holdfast, ServerKind::Etcd],
            Suite::Kafka => &[
                ServerKind::Holdfast,
                ServerKind::Kafka,
                ServerKind::KafkaSync,
                ServerKind::HoldfastThree,
                ServerKind::KafkaThree,
            ],
            Suite::KafkaBatches => &[ServerKind::Holdfast, ServerKind::Kafka, ServerKind::KafkaSync],
            Suite::Overview => &[ServerKind::Holdfast],
            Suite::S3 => &[ServerKind::Holdfast, ServerKind::Minio],
        }
    }
}

/// Parsed command line.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Options {
    /// Suites to run. By default, these are all suites for which [`Suite::is_special`] returns false.
    pub suites: Vec<Suite>,
    /// Servers to measure. Suites leave out all other servers.
    pub servers: Vec<ServerKind>,
    /// Texts that select the rows of the suite `overview` by their labels. An empty list selects all rows.
    pub only: Vec<String>,
    /// Number of rounds, whose medians are reported. `None` selects the default of each suite.
    pub rounds: Option<usize>,
    /// True if this is only a short check that the suites work.
    pub quick: bool,
    /// Number of rows that the suites `rows` and `cql-moves` load.
    pub rows: u64,
    /// Measured time of each run, in seconds.
    pub seconds: u64,
    /// Length of the outage in the suite `cql-outage`, in seconds.
    pub outage_seconds: u64,
    /// Warm-up with the same load before each run, in seconds.
    pub warm_up_seconds: u64,
    /// Duration of the warm-up with each load before the first round, in seconds. For a JVM, the warm-up is repeated
    /// until the server no longer gets faster.
    pub first_warm_up_seconds: u64,
    /// True if servers are pinned to core 0 and the client to core 1.
    pub pin: bool,
    /// Share of all processors that servers and client may use together in the suites `cql`, `cql-features`,
    /// `cql-three`, `etcd`, `zookeeper` and `zookeeper-three`, in percent.
    pub share: u64,
    /// True if the suite `overview` writes its figures into `docs/performance.md` and the READMEs.
    pub record: bool,
    /// True if the binaries are built first.
    pub build: bool,
}

/// Printed after an error in the command line.
pub const USAGE: &str = "\
usage: cargo xtask bench [start] [wal] [cql] [zookeeper]   (all of these if none is named)
       cargo xtask bench rows | cql-features | cql-three | cql-outage | cql-moves | zookeeper-sessions |
                         zookeeper-znodes | groups | zookeeper-three | failover | etcd | etcd-keys | kafka |
                         kafka-batches | s3 | s3-names | overview
  --only TEXT       measure only the rows of the suite overview whose labels contain a text; may be repeated
  --servers A,B     measure only these: holdfast, cassandra-batch, cassandra-periodic, zookeeper, etcd, holdfast-three,
                    zookeeper-three, cassandra-three, kafka, kafka-sync, kafka-three, minio
  --rounds N        rounds, in each of which all servers are measured (default: 3; failover 100 trials; rows,
                    cql-outage, zookeeper-sessions, zookeeper-znodes, groups, etcd-keys, kafka and s3-names 1)
  --seconds N       measured time of each run (20), or length of the outage in the suite cql-outage (60)
  --warm-up N       warm-up before each run, in seconds (2)
  --first-warm-up N seconds of each load on each server before the first round (10); repeated for a JVM until it no
                    longer gets faster
  --quick           one round of 3 seconds, only to check that the suites work
  --rows N          rows of 1 KB that the suites rows and cql-moves load, or objects of the suite s3-names
                    (10000000; with --quick 100000)
  --share N         percent of the processors for servers and client together, in the suites cql, cql-features,
                    cql-three, etcd, zookeeper and zookeeper-three (90; bench/src/cpu_share.rs explains why)
  --pin             pin servers to core 0 and the client to core 1
  --record          write the figures of the suite overview into docs/performance.md and the READMEs
  --no-build        use the existing binaries, as target/release/bench-run does without cargo";

impl Options {
    /// Parses `arguments`, which exclude the program's name.
    pub fn parse(arguments: impl IntoIterator<Item = String>) -> BenchResult<Options> {
        let mut options = Options {
            suites: Vec::new(),
            servers: ServerKind::ALL.to_vec(),
            only: Vec::new(),
            rounds: None,
            quick: false,
            rows: 10_000_000,
            seconds: 20,
            outage_seconds: 60,
            warm_up_seconds: 2,
            first_warm_up_seconds: 10,
            pin: false,
            share: 90,
            record: false,
            build: true,
        };
        let mut arguments = arguments.into_iter();
        while let Some(argument) = arguments.next() {
            let mut value = || arguments.next().ok_or_else(|| format!("{argument} needs a value"));
            match argument.as_str() {
                "--servers" => options.servers = value()?.split(',').map(kind).collect::<BenchResult<_>>()?,
                "--only" => options.only.push(value()?),
                "--rounds" => options.rounds = Some(value()?.parse::<usize>()?.max(1)),
                "--rows" => options.rows = value()?.parse::<u64>()?.max(1),
                "--seconds" => {
                    options.seconds = value()?.parse::<u64>()?.max(1);
                    options.outage_seconds = options.seconds;
                }
                "--warm-up" => options.warm_up_seconds = value()?.parse()?,
                "--first-warm-up" => options.first_warm_up_seconds = value()?.parse()?,
                "--quick" => {
                    (options.quick, options.rounds) = (true, Some(1));
                    (options.seconds, options.outage_seconds) = (3, 3);
                    options.rows = options.rows.min(100_000);
                    (options.warm_up_seconds, options.first_warm_up_seconds) = (1, 2);
                }
                "--share" => options.share = value()?.parse::<u64>()?.clamp(10, 100),
                "--pin" => options.pin = true,
                "--record" => options.record = true,
                "--no-build" => options.build = false,
                name => options.suites.push(suite(name)?),
            }
        }
        if options.suites.is_empty() {
            options.suites = Suite::ALL.into_iter().filter(|suite| !suite.is_special()).collect();
        }
        if options.record && !options.suites.contains(&Suite::Overview) {
            return Err("--record needs the suite overview".into());
        }
        Ok(options)
    }

    pub fn rounds_of(&self, suite: Suite) -> usize {
        self.rounds.unwrap_or(suite.usual_rounds())
    }

    /// Returns whether the row of the suite `overview` with this label is measured.
    pub fn selects(&self, label: &str) -> bool {
        self.only.is_empty() || self.only.iter().any(|text| label.contains(text))
    }

    /// Returns the selected servers of `suite`.
    pub fn servers_of(&self, suite: Suite) -> Vec<ServerKind> {
        suite.servers().iter().copied().filter(|kind| self.servers.contains(kind)).collect()
    }
}

fn kind(name: &str) -> BenchResult<ServerKind> {
    let kind = ServerKind::ALL.into_iter().find(|kind| kind.name() == name);
    kind.ok_or_else(|| format!("unknown server {name:?}").into())
}

fn suite(name: &str) -> BenchResult<Suite> {
    let suite = Suite::ALL.into_iter().find(|suite| suite.name() == name);
    suite.ok_or_else(|| format!("unknown suite or option {name:?}").into())
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]

    use super::*;

    fn parse(line: &str) -> BenchResult<Options> {
        Options::parse(line.split_ascii_whitespace().map(str::to_owned))
    }

    #[test]
    fn without_arguments_all_regular_suites_run() {
        let options = parse("").unwrap();
        assert_eq!(options.suites, Suite::ALL[..4], "all suites that do not have to be named");
        assert_eq!((options.rounds_of(Suite::Failover), options.outage_seconds), (100, 60));
        assert_eq!(options.servers_of(Suite::ZooKeeper), [ServerKind::Holdfast, ServerKind::ZooKeeper]);
    }

    #[test]
    fn named_suites_and_options_are_used() {
        let options = parse("cql --servers cassandra-batch,zookeeper --seconds 4 --pin --share 100").unwrap();
        assert_eq!(options.suites, [Suite::Cql]);
        assert_eq!(options.servers_of(Suite::Cql), [ServerKind::CassandraBatch]);
        assert_eq!((options.seconds, options.rounds_of(Suite::Cql), options.pin), (4, 3, true));
        assert_eq!((options.share, options.record), (100, false));
        assert!(parse("overview --record").unwrap().record);
        assert_eq!(options.outage_seconds, 4);
    }

    #[test]
    fn unknown_names_and_invalid_values_are_rejected() {
        for line in ["redis", "--servers redis", "--seconds", "--seconds x", "--rows many", "cql --record"] {
            assert!(parse(line).is_err(), "{line}");
        }
    }
}
