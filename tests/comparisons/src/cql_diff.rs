//! Compares Holdfast's CQL protocol with Apache Cassandra: `cargo xtask diff cql`.
//!
//! Both servers receive the statements of scripts ([`script`]) over connections without a driver ([`connection`]).
//! Their responses must then be equal: results, metadata, errors with their texts, warnings, and the borders of pages
//! ([`response`]). Each statement with a difference is printed with both answers, unless the difference is known
//! ([`known_differences`]).
//!
//! The default scripts are the *stories* of the CQL executor: tests that also contain the expected outcome of each
//! statement. The comparison ignores these outcomes, but `--record` writes the scripts again with Cassandra's outcomes,
//! as a draft for a story.
//!
//! Every script begins with empty servers. Holdfast runs with `cql.filtering=strict`, because Cassandra has no other
//! mode.

mod bind_value;
mod connection;
mod data_type;
mod known_differences;
mod reader;
mod response;
mod script;

use std::{collections::BTreeMap, fmt, fs, io, net::SocketAddr, path::PathBuf};

use bench::{
    BenchResult, holdfast,
    measured_server::{Server, ServerKind},
    paths,
    peers::cassandra,
};

use self::{
    connection::Connection,
    known_differences::known_reason,
    response::{Answer, Outcome, Response},
    script::{RequestOptions, Script, Statement},
};

/// Folder with the stories of the CQL executor.
const STORIES: &str = "protocols/cql/src/executor/stories";

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct CqlDiffOptions {
    /// Scripts to compare. If there are none, the stories of the CQL executor are compared.
    pub(crate) scripts: Vec<PathBuf>,
    /// Folder for copies of the scripts with Cassandra's outcomes.
    pub(crate) record: Option<PathBuf>,
}

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct CqlDiffResult {
    /// Number of compared statements.
    pub(crate) compared: usize,
    /// Number of statements with equal answers.
    pub(crate) equal: usize,
    /// Number of statements with a known difference, by the reason for the difference.
    pub(crate) known: BTreeMap<&'static str, usize>,
    /// Number of statements with a new difference.
    pub(crate) new: usize,
}

impl fmt::Display for CqlDiffResult {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let CqlDiffResult { compared, equal, known, new } = self;
        let known_count: usize = known.values().sum();
        write!(f, "{compared} statements: {equal} equal, ")?;
        write!(f, "{known_count} known differences, {new} new differences")?;
        for (reason, count) in known {
            write!(f, "\n{count:6}  {reason}")?;
        }
        Ok(())
    }
}

/// Compares all statements of the scripts, and prints those with a new difference.
///
/// # Errors
/// Fails if a script is invalid, or if a server cannot be started or does not respond.
pub(crate) async fn run(options: &CqlDiffOptions) -> BenchResult<CqlDiffResult> {
    let paths = if options.scripts.is_empty() { stories()? } else { options.scripts.clone() };
    // All scripts are read before the servers start, so that an invalid one is reported at once.
    let scripts = paths.iter().map(|path| Script::read(path)).collect::<BenchResult<Vec<Script>>>()?;
    let (ours, theirs) = start().await?;
    let mut diff_result = CqlDiffResult::default();
    for script in &scripts {
        let mut connections = Connections::open(&ours, &theirs).await?;
        let mut outcomes = Vec::new();
        for statement in &script.statements {
            let place = format!("{}:{}: {}", script.name, statement.line, statement.text);
            let (ours, theirs) =
                connections.execute(statement).await.map_err(|error| format!("{place}: {error}"))?;
            if !diff_result.count(&statement.text, &ours, &theirs) {
                println!("{place}\n{}", describe_difference(&ours, &theirs));
            }
            outcomes.push(theirs.to_string());
        }
        if let Some(folder) = &options.record {
            fs::create_dir_all(folder)?;
            fs::write(folder.join(&script.name), script.with_outcomes(&outcomes))?;
        }
    }
    println!("{diff_result}");
    Ok(diff_result)
}

fn stories() -> io::Result<Vec<PathBuf>> {
    let entries = fs::read_dir(paths::root().join(STORIES))?;
    let mut stories = entries.map(|entry| entry.map(|entry| entry.path())).collect::<io::Result<Vec<_>>>()?;
    stories.sort();
    Ok(stories)
}

/// Starts Holdfast and Cassandra on empty folders.
async fn start() -> BenchResult<(Server, Server)> {
    let data = paths::data("cql-diff-holdfast");
    paths::emptied(&data)?;
    let settings = ["cql.filtering=strict".to_owned()];
    let ours = holdfast::start_on(data, &settings).await?;
    let kind = ServerKind::CassandraPeriodic;
    Ok((ours, cassandra::start_in("cql-diff-cassandra", kind, cassandra::PERIODIC).await?))
}

impl CqlDiffResult {
    /// Counts a statement. Returns `false` if it has a new difference.
    fn count(&mut self, statement: &str, ours: &Answer, theirs: &Answer) -> bool {
        self.compared += 1;
        if ours == theirs {
            self.equal += 1;
        } else if let Some(reason) = known_reason(statement, ours, theirs) {
            *self.known.entry(reason).or_default() += 1;
        } else {
            self.new += 1;
            return false;
        }
        true
    }
}

/// Returns the text of both answers. If they differ only in details that stories do not contain, the text shows all
/// details.
fn describe_difference(ours: &Answer, theirs: &Answer) -> String {
    let (mut our_text, mut their_text) = (ours.to_string(), theirs.to_string());
    if our_text == their_text {
        (our_text, their_text) = (format!("  {ours:?}\n"), format!("  {theirs:?}\n"));
    }
    format!("Cassandra:\n{their_text}Holdfast:\n{our_text}")
}

/// A connection to each server.
struct Connections {
    ours: Connection,
    theirs: Connection,
}

impl Connections {
    /// Connects to the servers and deletes what earlier scripts have left.
    async fn open(ours: &Server, theirs: &Server) -> BenchResult<Connections> {
        let address = |server: &Server| server.addresses.cql.ok_or("a server does not support CQL");
        let (ours, theirs) = tokio::try_join!(open_emptied(address(ours)?), open_emptied(address(theirs)?))?;
        Ok(Connections { ours, theirs })
    }

    /// Executes a statement on both servers at the same time. Returns the answers of Holdfast and Cassandra.
    async fn execute(&mut self, statement: &Statement) -> BenchResult<(Answer, Answer)> {
        let Statement { text, values, options, .. } = statement;
        let Some(values) = values else {
            return tokio::try_join!(self.ours.query(text, options), self.theirs.query(text, options));
        };
        let (ours, theirs) = tokio::try_join!(self.ours.prepare(text), self.theirs.prepare(text))?;
        let types: Vec<_> = match &theirs.outcome {
            Outcome::Prepared { markers, .. } => markers.iter().map(|marker| &marker.ty).collect(),
            _ => Vec::new(),
        };
        let values = bind_value::encode(values, &types);
        tokio::try_join!(
            self.ours.execute(ours, &values, options),
            self.theirs.execute(theirs, &values, options)
        )
    }
}

/// Connects to a server and drops all keyspaces except its own.
async fn open_emptied(address: SocketAddr) -> BenchResult<Connection> {
    let mut connection = Connection::open(address).await?;
    let options = RequestOptions::default();
    let keyspaces = connection.query("SELECT keyspace_name FROM system_schema.keyspaces", &options).await?;
    let [Response { outcome: Outcome::Rows { rows, .. }, .. }] = &keyspaces.pages[..] else {
        return Err(format!("cannot list the keyspaces:\n{keyspaces}").into());
    };
    for name in rows.iter().flatten().flatten() {
        let name = String::from_utf8_lossy(name);
        if name == "system" || name.starts_with("system_") {
            continue;
        }
        let dropped = connection.query(&format!("DROP KEYSPACE \"{name}\""), &options).await?;
        if dropped.error().is_some() {
            return Err(format!("cannot drop the keyspace {name}:\n{dropped}").into());
        }
    }
    Ok(connection)
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]

    use super::*;

    #[test]
    fn all_stories_can_be_read() {
        let stories = stories().unwrap();
        assert!(!stories.is_empty());
        for story in stories {
            assert!(!Script::read(&story).unwrap().statements.is_empty(), "{}", story.display());
        }
    }
}
