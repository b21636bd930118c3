//! Installs frameworks and tools for PostgreSQL, and runs the projects in `tests/applications/sql-frameworks` with them.

use std::{
    error::Error,
    fs,
    path::{Path, PathBuf},
    process::Command,
    time::Instant,
};

use super::{CQL, LIMIT, run_with_failures};
use crate::{
    cluster::{ClientProtocol, Cluster},
    java, node, python, run, target,
    test::programs,
};

const POSTGRESQL: ClientProtocol = ClientProtocol { name: "postgresql", port: 0, settings: &[] };
const PROJECTS: &str = "tests/applications/sql-frameworks";
const GOLANG_MIGRATE: &str = "github.com/golang-migrate/migrate/v4/cmd/migrate@v4.20.1";

/// Finds or installs a program. Returns the path that `postgresql/frameworks.py` needs for it.
type Install = fn(root: &Path) -> Result<PathBuf, String>;

const PROGRAMS: [(&str, Install); 17] = [
    ("rails", |_| from_debian("rails", "ruby-railties ruby-activerecord ruby-pg")),
    ("flyway", flyway),
    ("golang-migrate", golang_migrate),
    ("typeorm", node_modules),
    ("sequelize", node_modules),
    ("airflow", |root| python::environment_with(root, "requirements/airflow.txt", "airflow")),
    ("dbt", |root| python::environment_with(root, "requirements/dbt.txt", "dbt")),
    ("procrastinate", python::procrastinate_environment),
    ("procrastinate-failover", python::procrastinate_environment),
    ("river", river),
    ("river-failover", river),
    ("mlflow", |root| python::environment_with(root, "requirements/mlflow.txt", "mlflow")),
    ("superset", |root| python::environment_with(root, "requirements/superset.txt", "superset")),
    ("langchain", |root| python::environment_with(root, "requirements/langchain.txt", "langchain")),
    ("postgraphile", node_modules),
    ("psql", |_| from_debian("psql", "postgresql-client")),
    ("postgres-exporter", |_| from_debian("prometheus-postgres-exporter", "prometheus-postgres-exporter")),
];

enum Server<'a> {
    /// Each program gets new nodes of this binary.
    Binary(PathBuf),
    /// A running Holdfast or PostgreSQL has this address.
    Running(&'a str),
}

/// Runs the programs with these names, or all of them. Builds the server, unless it gets a binary or an address.
pub(super) fn run(
    root: &Path,
    names: &[&str],
    binary: Option<&str>,
    address: Option<&str>,
) -> Result<(), Box<dyn Error>> {
    let server = binary.map(|binary| Server::Binary(binary.into())).or(address.map(Server::Running));
    let known = PROGRAMS.map(|(name, _)| name);
    if let Some(unknown) = names.iter().find(|name| !known.contains(name)) {
        return Err(format!("`{unknown}` is none of the programs: {}", known.join(", ")).into());
    }
    let server = server.map_or_else(|| programs::build_release(root).map(Server::Binary), Ok)?;
    let mut failed = Vec::new();
    for (name, install) in PROGRAMS.into_iter().filter(|(name, _)| names.is_empty() || names.contains(name)) {
        if let Err(why) = run_program(root, name, install, &server) {
            println!("{name} fails: {why}");
            failed.push(name);
        }
    }
    if failed.is_empty() { Ok(()) } else { Err(format!("failed: {}", failed.join(", ")).into()) }
}

fn run_program(root: &Path, name: &str, install: Install, server: &Server<'_>) -> Result<(), Box<dyn Error>> {
    let folder = target(root).join("applications/sql-frameworks").join(name);
    crate::empty_folder(&folder)?;
    let mut program = python::command(root, python::environment(root)?);
    let queue = name.strip_suffix("-failover");
    let script = if queue.is_some() { "postgresql/queues.py" } else { "postgresql/frameworks.py" };
    program.arg(root.join(python::PROGRAMS).join(script)).arg(queue.unwrap_or(name)).arg(install(root)?);
    program.env("HOLDFAST_PROGRAM_LIMIT_S", LIMIT.as_secs().to_string());
    let start = Instant::now();
    let succeeds = match (server, queue) {
        (Server::Binary(binary), Some(_)) => {
            let mut cluster = Cluster::start(binary, &folder, &POSTGRESQL, 3)?;
            run_with_failures(
                program.args(cluster.addresses()).env("HOLDFAST_FAILOVER", "1"),
                &mut cluster,
                "sql",
            )?
        }
        (Server::Binary(binary), None) => {
            let cluster = Cluster::start_with_protocols(binary, &folder, &[POSTGRESQL, CQL], 1)?;
            run::succeeds(program.arg(&folder).envs(cluster.variables_of_all_nodes()))
        }
        (Server::Running(address), Some(_)) => run::succeeds(program.arg(address)),
        (Server::Running(address), None) => {
            run::succeeds(program.arg(&folder).env("HOLDFAST_POSTGRESQL", address))
        }
    };
    if !succeeds {
        return Err(format!("see {}", folder.display()).into());
    }
    println!("{name} passes in {:.1?}", start.elapsed());
    Ok(())
}

/// Returns the name of a program that must already be installed.
fn from_debian(program: &str, packages: &str) -> Result<PathBuf, String> {
    run::can_run(program, "--version")
        .map_err(|why| format!("{why}; on Debian: apt-get install {packages}"))?;
    Ok(program.into())
}

fn flyway(root: &Path) -> Result<PathBuf, String> {
    let pom = fs::read_to_string(root.join(PROJECTS).join("flyway/pom.xml"));
    java::jars(&target(root).join("flyway"), &pom.map_err(|error| error.to_string())?)
}

fn golang_migrate(root: &Path) -> Result<PathBuf, String> {
    go_program(root, &["-tags=postgres", GOLANG_MIGRATE]).map(|folder| folder.join("migrate"))
}

fn river(root: &Path) -> Result<PathBuf, String> {
    go_program(root, &["-buildvcs=false", "."]).map(|folder| folder.join("river"))
}

/// Runs `go install` with River's project as the working directory. Returns the folder with the program.
fn go_program(root: &Path, args: &[&str]) -> Result<PathBuf, String> {
    let folder = target(root).join("go-programs");
    let mut go = Command::new("go");
    go.env("GOMODCACHE", target(root).join("go")).env("GOBIN", &folder).env("CGO_ENABLED", "0");
    go.current_dir(root.join(PROJECTS).join("river"));
    run::output(go.args(["install", "-modcacherw", "-trimpath"]).args(args)).map(|_| folder)
}

fn node_modules(root: &Path) -> Result<PathBuf, String> {
    node::modules(&root.join(PROJECTS).join("node"), &target(root).join("node-frameworks"))
}
