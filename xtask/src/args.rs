//! Defines the command line. The comments are the text of `cargo xtask help`.
//!
//! A task that only starts another program passes its arguments on, so that only that program must know them.

use clap::{Args, Parser, Subcommand, value_parser};

use crate::application;

/// Runs the project's automation. Developers and CI use the same commands.
#[derive(Debug, Parser)]
#[command(bin_name = "cargo xtask")]
pub(crate) enum Task {
    /// Installs the Python clients and runs the quick tests; see docs/testing.md
    Test(TestArgs),
    /// Runs the tests that the changes since a commit can have broken
    Check {
        /// By default, the last commit that is pushed
        commit: Option<String>,
    },
    /// Repeats the tests of the promises with each protocol alone and 100 MB of its data, on a release build
    Promises {
        /// By default, all protocols
        protocols: Vec<String>,
    },
    /// Runs the fuzz targets; see fuzz/README.md
    Fuzz {
        /// Runs only the targets whose names contain this text
        filter: Option<String>,
        /// Time for each target
        #[arg(long, default_value_t = 120, value_parser = value_parser!(u32).range(1..))]
        seconds: u32,
    },
    /// Builds a static binary and its packages in target/dist; see deploy/README.md
    Dist {
        /// Installs and starts the built packages
        #[arg(long)]
        check: bool,
        /// Checks only some of archive, wheel, debian, image, compose, docker and helm
        #[arg(requires = "check")]
        packages: Vec<String>,
    },
    /// Upgrades a cluster under load, node by node, from an earlier build to the release build
    Upgrade {
        /// A commit, or the path of a server's binary
        earlier: String,
    },
    /// Checks project rules that the compiler does not check
    Tidy,
    /// Formats the sources of the web console and builds console/dist; needs Node.js
    Console,
    /// Installs a tool of the tests, and prints its path
    Install {
        /// A tool such as python, java or minio. Without a name, the tools are listed
        name: Option<String>,
    },
    /// Measures the release build next to its peers; see bench/README.md
    #[command(disable_help_flag = true)]
    Bench(PassedArgs),
    /// Sends the same requests to Holdfast and to its peer, and compares the answers
    #[command(subcommand)]
    Diff(Comparison),
    /// Runs the public tests of a client or of an application, from their Git repository
    Suite {
        /// Without a name, the suites are listed
        name: Option<String>,
        /// Uses this checkout of the repository
        #[arg(long, value_name = "FOLDER")]
        source: Option<String>,
        /// Writes the list of the tests that do not pass
        #[arg(long)]
        record: bool,
    },
    /// Runs an unchanged application on Holdfast
    Application(ApplicationArgs),
    /// Runs whole nodes under random faults; see docs/sim.md
    #[command(disable_help_flag = true, after_help = SIM_HELP)]
    Sim(PassedArgs),
}

const SIM_HELP: &str = "\
cargo xtask sim [--transactions | --kafka | --sql] [--seeds N | --hours N | --seed N [--explain] | --table]
cargo xtask sim --servers [--objects | --files | --regions] [--seeds N | --hours N | --seed N]
cargo xtask sim --commits [--seeds N | --omissions | --without RULE | --lesson]

--table searches seeds for each injected bug and writes docs/sim.md.
--servers runs whole servers with simulated sockets, and --commits the model of two-phase commit.";

#[derive(Debug, Args)]
pub(crate) struct TestArgs {
    /// Runs the checks and tests that CI adds
    #[arg(long, conflicts_with_all = ["long", "name"])]
    pub(crate) more: bool,
    /// Runs the remaining tests, or their part NAME
    #[arg(long)]
    pub(crate) long: bool,
    /// Notes the times of the tests
    #[arg(long)]
    pub(crate) record: bool,
    /// A kind of tests (unit, sim, it), or a check (fmt, clippy, tidy, console, ruff, mypy, doc, deny)
    pub(crate) name: Option<String>,
    /// Runs only the tests whose names contain one of these texts
    pub(crate) filters: Vec<String>,
}

#[derive(Debug, Subcommand)]
pub(crate) enum Comparison {
    /// Sends random requests to Apache ZooKeeper: --three, --operations N, --seed N, --record
    Zookeeper(PassedArgs),
    /// Sends scripts to Apache Cassandra: --record FOLDER, FILES
    Cql(PassedArgs),
    /// Sends random requests to etcd: --operations N, --seed N, --record
    Etcd(PassedArgs),
    /// Sends random statements to PostgreSQL: --seeds N, --seed N, --binary FILE, --record
    Postgresql(PassedArgs),
    /// Sends the golden transcripts to Apache Kafka
    Kafka(TranscriptArgs),
    /// Sends the golden transcripts to HDFS
    Hdfs(TranscriptArgs),
    /// Sends the golden transcripts to the emulator of Spanner
    Spanner(TranscriptArgs),
}

#[derive(Debug, Args)]
pub(crate) struct TranscriptArgs {
    /// Keeps the answers for the tests
    #[arg(long)]
    pub(crate) record: bool,
}

#[derive(Debug, Args)]
#[command(args_conflicts_with_subcommands = true, subcommand_negates_reqs = true)]
pub(crate) struct ApplicationArgs {
    #[command(subcommand)]
    pub(crate) program: Option<Program>,
    /// An application that uses one protocol
    #[arg(required = true, value_parser = application::names())]
    pub(crate) name: Option<String>,
    /// Starts three nodes instead of one
    #[arg(long, value_name = "3", value_parser = value_parser!(u8).range(3..=3))]
    pub(crate) nodes: Option<u8>,
    /// Uses a running server instead of new nodes
    #[arg(long, value_name = "HOST:PORT", conflicts_with = "nodes")]
    #[arg(visible_aliases = ["etcd", "cql", "kafka", "s3", "gcs", "hdfs"])]
    pub(crate) server: Option<String>,
}

// The applications that have options of their own.
#[derive(Debug, Subcommand)]
pub(crate) enum Program {
    /// Runs HBase on HDFS and ZooKeeper while servers are killed
    Hbase(BinaryArgs),
    /// Runs Spark
    Spark(BinaryArgs),
    /// Runs the clients of Spanner: --binary FILE or --spanner HOST:PORT, --nodes N, --only NAMES
    SpannerClients(PassedArgs),
    /// Measures Spanner's requests next to its emulator: --binary FILE, --emulator FILE
    SpannerSpeed(PassedArgs),
    /// Runs Rails, Airflow, dbt and other programs that use PostgreSQL
    SqlFrameworks {
        /// By default, all programs
        names: Vec<String>,
        #[command(flatten)]
        server: BinaryArgs,
        /// Uses a running server instead of new nodes
        #[arg(long, value_name = "HOST:PORT", conflicts_with = "binary")]
        postgresql: Option<String>,
    },
    /// Compares the results of PostgreSQL's regression scripts: --source FOLDER, SCRIPTS, --binary FILE, --record
    #[command(disable_help_flag = true)]
    SqlRegression(PassedArgs),
    /// Moves a table of 2 GB from PostgreSQL and back: --megabytes N, --binary FILE
    #[command(disable_help_flag = true)]
    SqlDump(PassedArgs),
    /// Measures the CPU time of statements next to PostgreSQL 15; --help lists the options
    #[command(disable_help_flag = true)]
    SqlSpeed(PassedArgs),
}

#[derive(Debug, Args)]
pub(crate) struct BinaryArgs {
    /// Starts this server instead of a new release build
    #[arg(long, value_name = "FILE")]
    pub(crate) binary: Option<String>,
}

#[derive(Debug, Args)]
pub(crate) struct PassedArgs {
    /// Arguments for the program that this task starts
    #[arg(trailing_var_arg = true, allow_hyphen_values = true)]
    pub(crate) args: Vec<String>,
}

/// Returns the values of an argument in the form that slice patterns can match.
pub(crate) fn borrowed(values: &[String]) -> Vec<&str> {
    values.iter().map(String::as_str).collect()
}

#[cfg(test)]
mod tests {
    use clap::CommandFactory;

    use super::*;

    fn parse(line: &str) -> Result<Task, clap::Error> {
        Task::try_parse_from(["xtask"].into_iter().chain(line.split(' ')))
    }

    #[test]
    fn the_documented_lines_are_accepted_and_contradictions_are_not() {
        Task::command().debug_assert();
        for line in [
            "test",
            "test --more --record",
            "test --long delays floods",
            "test it kafka:: s3:: --record",
            "fuzz sql_ --seconds 1200",
            "dist --check debian helm",
            "install",
            "bench --help",
            "diff etcd --record --seed 1",
            "diff kafka --record",
            "suite moto --source folder --record",
            "application kubernetes --nodes 3",
            "application zipkin --cql localhost:9042",
            "application hbase --binary holdfast",
            "application sql-frameworks rails dbt --postgresql localhost:5432",
            "application sql-speed --help",
            "sim",
        ] {
            assert_eq!(parse(line).err().map(|error| error.to_string()), None, "{line}");
        }
        for line in [
            "test --more --long",
            "fuzz --seconds 0",
            "dist debian",
            "application",
            "application unknown",
            "application zipkin --nodes 3 --cql localhost:9042",
        ] {
            assert!(parse(line).is_err(), "{line}");
        }
    }

    #[test]
    fn the_flags_of_another_program_are_passed_on() {
        let Ok(Task::Sim(passed)) = parse("sim --servers --seed 8") else { panic!("the line is valid") };
        assert_eq!(passed.args, ["--servers", "--seed", "8"]);
    }
}
