//! Compares Holdfast's SQL with PostgreSQL 15: `cargo xtask diff postgresql`.
//!
//! Each seed yields a *program*: random tables, and random statements for them ([`program`]). Both servers execute it
//! in a new database. Their answers must be equal: names and types of the columns, rows, command tags and SQLSTATEs.
//! Each other answer is printed, unless [`known_reason`] explains it.
//!
//! Holdfast also executes each query and each change with other settings of its planner, and both servers execute it
//! with parameters ([`variant`]).
//!
//! SQL leaves some answers open, so the programs avoid the following.
//!
//! - Expressions that fail for some rows, because a server need not evaluate them for every row.
//! - `LIMIT`, `DISTINCT ON` and collecting aggregates without a complete order.
//! - Equal values with different texts, such as 1.0 and 1.00, where a server chooses one of them.
//! - Changes whose outcome depends on the order of the rows, such as `SET key = key + 1` for many rows.
//!
//! They also avoid what Holdfast refuses with the SQLSTATE 0A000. In the script `differences.sql`, lines with `~` show
//! further known differences.

mod catalog;
mod connection;
mod expression;
mod optimizer;
mod parameters;
mod program;
mod query;
mod script;
mod variant;

use std::{collections::BTreeMap, fmt::Write, fs, net::SocketAddr, path::PathBuf};

use bench::{BenchResult, holdfast, load::Random, measured_server::Server, paths, peers};

use self::{
    connection::{Answer, Connection},
    program::Mix,
    variant::Variant,
};

/// Folder with the scripts that the tests of the SQL engine replay.
const SCRIPTS: &str = "sql/engine/tests/golden";
/// Number of programs in the script `random.sql`.
const RECORDED_PROGRAMS: usize = 2;
/// Limits a statement's time, because a few random joins produce very many rows.
const SET_TIMEOUT: &str = "SET statement_timeout = '20s'";

#[derive(Clone, Debug)]
pub(crate) struct PostgresqlDiffOptions {
    pub(crate) first_seed: u64,
    /// Number of programs.
    pub(crate) seeds: usize,
    /// The binary of the server.
    pub(crate) binary: PathBuf,
}

/// A running PostgreSQL.
struct Peer {
    address: SocketAddr,
    _server: Server,
}

/// Counts of the compared statements.
#[derive(Default)]
struct Counts {
    compared: usize,
    /// Number of further executions on Holdfast, with other settings or with parameters.
    variants: usize,
    /// Number of statements that fail on both servers with the same SQLSTATE.
    failed: usize,
    /// Number of statements for which both servers return the same rows, and at least one.
    with_rows: usize,
    /// Number of known differences, by their reason.
    known: BTreeMap<&'static str, usize>,
    new: usize,
}

/// Compares programs, and prints the new differences. Returns their number.
///
/// # Errors
/// Fails if a server cannot be started or does not respond.
pub(crate) async fn run(options: PostgresqlDiffOptions) -> BenchResult<usize> {
    let (peer, _server, address) = start(options.binary).await?;
    let mut counts = Counts::default();
    for seed in (options.first_seed..).take(options.seeds) {
        // A panic closes only its connection, so the next program can run.
        if let Err(error) = compare(seed, Mix::WithOptimizer, address, peer.address, &mut counts).await {
            println!("{error}\n");
            counts.new += 1;
            Connection::open(address, "postgres").await?;
        }
    }
    let Counts { compared, variants, failed, with_rows, known, new } = counts;
    println!(
        "{compared} statements ({with_rows} return rows, {failed} fail), {variants} variants: {new} new differences"
    );
    for (reason, count) in known {
        println!("{count:6}  {reason}");
    }
    Ok(new)
}

/// Writes PostgreSQL's answers into all scripts of the SQL engine. The script `random.sql` gets new statements: those
/// of the programs from `first_seed` on.
///
/// # Errors
/// Fails if a server cannot be started, or if a program shows a new difference.
pub(crate) async fn record(options: PostgresqlDiffOptions) -> BenchResult<()> {
    let PostgresqlDiffOptions { first_seed, binary, .. } = options;
    let (peer, _server, address) = start(binary).await?;
    let mut sample = format!(
        "-- Random statements, written by `cargo xtask diff postgresql --record --seed {first_seed}`.\n"
    );
    let mut counts = Counts::default();
    for seed in (first_seed..).take(RECORDED_PROGRAMS) {
        writeln!(sample, "\nCREATE SCHEMA seed_{seed};\nSET search_path = seed_{seed};")?;
        for statement in compare(seed, Mix::Basic, address, peer.address, &mut counts).await? {
            writeln!(sample, "{statement};")?;
        }
    }
    if counts.new > 0 {
        return Err("there is a difference, so nothing is recorded".into());
    }
    let folder = paths::root().join(SCRIPTS);
    fs::write(folder.join("random.sql"), sample)?;
    for (number, entry) in fs::read_dir(folder)?.enumerate() {
        let path = entry?.path();
        if path.extension().is_some_and(|extension| extension == "sql") {
            let mut connection =
                Connection::to_new_database(peer.address, &format!("script_{number}")).await?;
            let script = fs::read_to_string(&path)?;
            let recorded = script::with_answers(&script, &mut connection).await?;
            if recorded.contains("CREATE EXTENSION vector;\n> ERROR") {
                println!("kept {}, because this PostgreSQL lacks pgvector", path.display());
            } else if recorded != script {
                fs::write(&path, recorded)?;
                println!("wrote {}", path.display());
            }
        }
    }
    Ok(())
}

/// Starts PostgreSQL and Holdfast. Also returns the address of Holdfast's listener.
async fn start(binary: PathBuf) -> BenchResult<(Peer, Server, SocketAddr)> {
    let data = paths::data(&format!("postgresql-diff-holdfast-{}", std::process::id()));
    paths::emptied(&data)?;
    // One after the other, because our server takes any free ports, also the one that was chosen for PostgreSQL.
    let server = peers::postgresql::start(&["timezone=UTC", "fsync=off", "jit=off"]).await?;
    let peer =
        Peer { address: server.addresses.postgresql.ok_or("PostgreSQL has no address")?, _server: server };
    let server = holdfast::start_binary_on(binary, data).await?;
    let address = server.addresses.postgresql.ok_or("the server has no listener for PostgreSQL")?;
    Ok((peer, server, address))
}

/// Executes a program on both servers, until their tables may differ. Returns the statements that a test can replay.
async fn compare(
    seed: u64,
    mix: Mix,
    ours: SocketAddr,
    theirs: SocketAddr,
    counts: &mut Counts,
) -> BenchResult<Vec<String>> {
    let database = format!("seed_{seed}");
    let mut our_connection = Connection::to_new_database(ours, &database).await?;
    let mut their_connection = Connection::to_new_database(theirs, &database).await?;
    let (mut equal, mut changes) = (Vec::new(), String::new());
    let mut random = Random::new(!seed);
    tokio::try_join!(our_connection.require(SET_TIMEOUT), their_connection.require(SET_TIMEOUT))?;
    for (number, statement) in program::statements(seed, mix).into_iter().enumerate() {
        let report = |details: &str| -> BenchResult<String> {
            let file = paths::log(&format!("postgresql-diff-{seed}-{number}")).with_extension("sql");
            fs::write(&file, &changes)?;
            Ok(format!(
                "seed {seed}, statement {number}: {statement};\n{details}  earlier changes: {}",
                file.display()
            ))
        };
        let answers = match execute(&statement, &mut our_connection, &mut their_connection, &mut random).await
        {
            Ok(answers) => answers,
            Err(error) => return Err(report(&format!("  {error}\n"))?.into()),
        };
        if let Some(details) = answers.new_difference(&statement)? {
            counts.new += 1;
            println!("{}\n", report(&details)?);
        }
        let Answers { ours: our_answer, theirs: their_answer, variants, .. } = answers;
        counts.compared += 1;
        counts.variants += variants.len();
        let is_query = program::is_query(&statement);
        let fails = [&our_answer, &their_answer].map(|answer| answer.state().is_some());
        // An error also aborts the transaction, so both servers must agree on it.
        let is_in_transaction = our_connection.is_in_transaction();
        let diverges =
            if fails[0] == fails[1] { !fails[0] && !is_query } else { !is_query || is_in_transaction };
        if !is_query && (!fails[1] || is_in_transaction) {
            writeln!(changes, "{statement};")?;
        }
        if our_answer.lines == their_answer.lines {
            counts.failed += usize::from(fails[0]);
            counts.with_rows += usize::from(our_answer.lines.len() > 1);
            equal.push(statement);
            continue;
        }
        if let Some(reason) = known_reason(&our_answer, &their_answer) {
            *counts.known.entry(reason).or_default() += 1;
            // The replay leaves the statement out, so another one must abort its transaction.
            if is_in_transaction {
                equal.push("SELECT 1 / 0".to_owned());
            }
        }
        if diverges {
            break;
        }
    }
    their_connection.drop_database().await?;
    Ok(equal)
}

/// The answers of both servers to one statement.
struct Answers {
    ours: Answer,
    theirs: Answer,
    /// Holdfast's answers to the variants.
    variants: Vec<(Variant, Answer)>,
    /// PostgreSQL's answer to the statement with parameters.
    theirs_extended: Answer,
}

impl Answers {
    /// Describes the answers that differ without a known reason, and names the variants that agree with PostgreSQL.
    fn new_difference(&self, statement: &str) -> BenchResult<Option<String>> {
        let differs = |ours: &Answer, theirs: &Answer| {
            ours.lines != theirs.lines && known_reason(ours, theirs).is_none()
        };
        let mut first = differs(&self.ours, &self.theirs).then_some((&self.ours, &self.theirs, false));
        let mut list = format!("  {} default settings\n", if first.is_some() { "wrong:" } else { "right:" });
        for (variant, ours) in &self.variants {
            let theirs = if variant.is_extended { &self.theirs_extended } else { &self.theirs };
            let is_wrong = differs(ours, theirs);
            writeln!(list, "  {} {variant}", if is_wrong { "wrong:" } else { "right:" })?;
            first = first.or(is_wrong.then_some((ours, theirs, variant.is_extended)));
        }
        let Some((ours, theirs, is_extended)) = first else { return Ok(None) };
        if is_extended {
            let (text, parameters) = parameters::extract(statement);
            let values: Vec<_> = parameters.iter().map(|parameter| &parameter.value).collect();
            writeln!(list, "  with parameters: {text}; {values:?}")?;
        }
        Ok(Some(format!("  Holdfast:   {ours}\n  PostgreSQL: {theirs}\n{list}")))
    }
}

/// Executes a statement on both servers. Its variants go first, because they must see the same rows.
async fn execute(
    statement: &str,
    ours: &mut Connection,
    theirs: &mut Connection,
    random: &mut Random,
) -> BenchResult<Answers> {
    let (mut variants, mut theirs_extended) = (Vec::new(), Answer::default());
    if (program::is_query(statement) || program::is_change(statement)) && !ours.is_in_failed_transaction() {
        theirs_extended = Variant::extended().execute(theirs, statement).await?;
        for variant in Variant::choose(random) {
            let answer = variant
                .execute(ours, statement)
                .await
                .map_err(|error| format!("{error}, after: {variant}"))?;
            variants.push((variant, answer));
        }
    }
    let (ours, theirs) = tokio::try_join!(ours.execute(statement), theirs.execute(statement))?;
    Ok(Answers { ours, theirs, variants, theirs_extended })
}

/// Returns the reason why two answers may differ.
fn known_reason(ours: &Answer, theirs: &Answer) -> Option<&'static str> {
    let is_violation = |state: &str| state.starts_with("23") || ["22001", "21000"].contains(&state);
    match (ours.state(), theirs.state()) {
        (Some(our_state), Some(their_state)) if is_violation(our_state) && is_violation(their_state) => {
            Some("a statement violates several constraints, and each server reports the first that it finds")
        }
        (None, Some("0A000")) if theirs.message.starts_with("FULL JOIN") => {
            Some("PostgreSQL refuses a FULL JOIN if it finds no equality between the sides")
        }
        (_, Some("57014")) => Some("PostgreSQL does not answer in time"),
        _ => None,
    }
}
