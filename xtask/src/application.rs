//! `cargo xtask application`: runs applications that use etcd, Cassandra, Kafka, PostgreSQL, Spanner, S3 or HDFS on
//! Holdfast.
//!
//! The applications are unchanged. For each one, a Python program starts it, uses it, and checks the results. With
//! three nodes, programs that use etcd's protocol kill the leader in between.

mod gcs_go;
mod hbase;
pub(crate) mod hdfs;
pub(crate) mod kafka;
mod kubernetes;
mod patroni;
mod s3_tools;
mod several_protocols;
mod spanner_clients;
mod spark;
mod sql_comparisons;
mod sql_frameworks;
mod sql_speed;
mod zipkin;

use std::{
    error::Error,
    io::{self, Write},
    path::Path,
    process::{Command, ExitCode},
    time::Duration,
};

use clap::builder::PossibleValuesParser;

use crate::{
    args::{ApplicationArgs, Program, borrowed},
    cluster::{ClientProtocol, Cluster},
    exit_code, run, target,
    test::programs,
};

/// Time limit for the use of an application. It usually takes a minute or two.
const LIMIT: Duration = Duration::from_secs(30 * 60);

const ETCD: ClientProtocol = ClientProtocol { name: "etcd", port: 0, settings: &[] };
const CQL: ClientProtocol = ClientProtocol { name: "cql", port: 0, settings: &[] };
const KAFKA: ClientProtocol = ClientProtocol { name: "kafka", port: 0, settings: &[] };
const GCS: ClientProtocol = ClientProtocol { name: "gcs", port: 0, settings: &[] };
const HDFS: ClientProtocol = ClientProtocol { name: "hdfs", port: 0, settings: &[] };
const S3: ClientProtocol = ClientProtocol { name: "s3", port: 0, settings: &["s3.tls=optional"] };

/// Installs an application, and returns the program that uses it. The program keeps its files in the given folder. Its
/// last arguments, which are still missing, are the addresses of the servers.
type Prepare = fn(root: &Path, folder: &Path) -> Result<Command, Box<dyn Error>>;

struct Application {
    name: &'static str,
    protocol: ClientProtocol,
    prepare: Prepare,
}

const APPLICATIONS: [Application; 12] = [
    Application {
        name: "flink",
        protocol: ClientProtocol { settings: &["kafka.max_transaction_timeout_ms=3600000"], ..KAFKA },
        prepare: kafka::flink,
    },
    Application { name: "gcs-go", protocol: GCS, prepare: gcs_go::prepare },
    Application { name: "hdfs-differential", protocol: HDFS, prepare: hdfs::differential },
    Application { name: "hdfs-spark", protocol: HDFS, prepare: hdfs::spark },
    Application { name: "hdfs-speed", protocol: HDFS, prepare: hdfs::speed },
    Application { name: "kafka-tools", protocol: KAFKA, prepare: kafka::tools },
    Application { name: "kubernetes", protocol: ETCD, prepare: kubernetes::prepare },
    Application { name: "mirror-maker", protocol: KAFKA, prepare: kafka::mirror_maker },
    Application { name: "patroni", protocol: ETCD, prepare: patroni::prepare },
    Application { name: "s3-admin", protocol: S3, prepare: s3_tools::administration },
    Application { name: "s3-tools", protocol: S3, prepare: s3_tools::prepare },
    Application { name: "zipkin", protocol: CQL, prepare: zipkin::prepare },
];

/// The servers that an application uses.
enum Servers<'a> {
    /// A new Holdfast cluster with this number of nodes.
    Holdfast(u8),
    /// A running server of any kind, at this address.
    Other(&'a str),
}

/// Returns the parser that accepts the names of [`APPLICATIONS`].
pub(crate) fn names() -> PossibleValuesParser {
    PossibleValuesParser::new(APPLICATIONS.map(|application| application.name))
}

/// Runs the application that `args` names, on the servers that `args` describes.
pub(crate) fn run(root: &Path, args: ApplicationArgs) -> ExitCode {
    if let Some(program) = args.program {
        return exit_code(run_program(root, program));
    }

    let application = APPLICATIONS.iter().find(|known| Some(known.name) == args.name.as_deref());
    let application = application.expect("clap accepts only these names");
    let servers = args.server.as_deref().map_or(Servers::Holdfast(args.nodes.unwrap_or(1)), Servers::Other);
    exit_code(use_application(root, application, &servers))
}

fn run_program(root: &Path, program: Program) -> Result<(), Box<dyn Error>> {
    match program {
        Program::Hbase(server) => hbase::run(root, server.binary.as_deref()),
        Program::Spark(server) => spark::run(root, server.binary.as_deref()),
        Program::SpannerClients(passed) => spanner_clients::run(root, &borrowed(&passed.args)),
        Program::SpannerSpeed(passed) => spanner_clients::measure(root, &borrowed(&passed.args)),
        Program::SqlFrameworks { names, server, postgresql } => {
            sql_frameworks::run(root, &borrowed(&names), server.binary.as_deref(), postgresql.as_deref())
        }
        Program::SqlRegression(passed) => sql_comparisons::run_regression(root, &borrowed(&passed.args)),
        Program::SqlDump(passed) => {
            sql_comparisons::run(root, "postgresql/large_dump.py", &borrowed(&passed.args))
        }
        Program::SqlSpeed(passed) => sql_speed::run(root, &borrowed(&passed.args)),
    }
}

fn use_application(
    root: &Path,
    application: &Application,
    servers: &Servers<'_>,
) -> Result<(), Box<dyn Error>> {
    let Application { name, protocol, prepare } = application;
    let folder = target(root).join("applications").join(name);
    crate::empty_folder(&folder)?;
    let mut program = prepare(root, &folder)?;
    let succeeds = match servers {
        Servers::Other(address) => run::lines(program.arg(address), LIMIT, |line| println!("{line}")),
        Servers::Holdfast(nodes) => {
            let binary = programs::build_release(root)?;
            let mut cluster = Cluster::start(&binary, &folder, protocol, *nodes)?;
            program.args(cluster.addresses()).envs([cluster.pids_variable()]);
            if *nodes > 1 {
                program.env("HOLDFAST_FAILOVER", "1");
            }
            run_with_failures(&mut program, &mut cluster, ETCD.name)?
        }
    };
    if succeeds { Ok(()) } else { Err(format!("{name} fails; see {}", folder.display()).into()) }
}

/// Runs a program, and kills the leader of `group` or restarts it when the program asks for this. Returns whether the program succeeded.
fn run_with_failures(program: &mut Command, cluster: &mut Cluster, group: &str) -> io::Result<bool> {
    let (input, mut answers) = io::pipe()?;
    Ok(run::lines(program.stdin(input), LIMIT, |line| {
        println!("{line}");
        let change = match line {
            "kill the leader" => cluster.kill_leader(group),
            "restart the node" => cluster.restart_killed(),
            _ => return,
        };
        let answer = change.map_or_else(|why| why.to_string(), |()| "done".to_owned());
        // If the program has ended, it does not need the answer.
        let _ = writeln!(answers, "{answer}");
    }))
}
