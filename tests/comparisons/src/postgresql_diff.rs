//! Compares Holdfast's SQL with PostgreSQL 15: `cargo xtask diff postgresql`.
//!
//! Each seed yields a *program*: random tables, and random statements for them ([`program`]). Both servers execute it
//! in a new database. Their answers must be equal: names and types of the columns, rows, command tags and SQLSTATEs.
//! Each other answer is printed, unless [`known_reason`] explains it.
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
mod peer;
mod program;
mod query;
mod script;

use std::{collections::BTreeMap, fmt::Write, fs, net::SocketAddr};

use bench::{BenchResult, holdfast, measured_server::Server, paths};

use self::{
    connection::{Answer, Connection},
    peer::Peer,
};

/// Folder with the scripts that the tests of the SQL engine replay.
const SCRIPTS: &str = "sql/engine/tests/golden";
/// Number of programs in the script `random.sql`.
const RECORDED_PROGRAMS: usize = 2;

#[derive(Clone, Copy, Debug)]
pub(crate) struct PostgresqlDiffOptions {
    pub(crate) first_seed: u64,
    /// Number of programs.
    pub(crate) seeds: usize,
}

/// Counts of the compared statements.
#[derive(Default)]
struct Counts {
    compared: usize,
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
    let (peer, _server, address) = start().await?;
    let mut counts = Counts::default();
    for seed in (options.first_seed..).take(options.seeds) {
        compare(seed, address, peer.address, &mut counts).await?;
    }
    let Counts { compared, failed, with_rows, known, new } = counts;
    println!("{compared} statements ({with_rows} return rows, {failed} fail): {new} new differences");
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
pub(crate) async fn record(first_seed: u64) -> BenchResult<()> {
    let (peer, _server, address) = start().await?;
    let mut sample = format!(
        "-- Random statements, written by `cargo xtask diff postgresql --record --seed {first_seed}`.\n"
    );
    let mut counts = Counts::default();
    for seed in (first_seed..).take(RECORDED_PROGRAMS) {
        writeln!(sample, "\nCREATE SCHEMA seed_{seed};\nSET search_path = seed_{seed};")?;
        for statement in compare(seed, address, peer.address, &mut counts).await? {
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
            if recorded != script {
                fs::write(&path, recorded)?;
                println!("wrote {}", path.display());
            }
        }
    }
    Ok(())
}

/// Starts PostgreSQL and Holdfast. Also returns the address of Holdfast's listener.
async fn start() -> BenchResult<(Peer, Server, SocketAddr)> {
    let data = paths::data(&format!("postgresql-diff-holdfast-{}", std::process::id()));
    paths::emptied(&data)?;
    // One after the other, because our server takes any free ports, also the one that was chosen for PostgreSQL.
    let peer = Peer::start()?;
    let server = holdfast::start_on(data, &[]).await?;
    let address = server.addresses.postgresql.ok_or("the server has no listener for PostgreSQL")?;
    Ok((peer, server, address))
}

/// Executes a program on both servers, until their tables may differ. Returns the statements that a test can replay.
async fn compare(
    seed: u64,
    ours: SocketAddr,
    theirs: SocketAddr,
    counts: &mut Counts,
) -> BenchResult<Vec<String>> {
    let database = format!("seed_{seed}");
    let mut our_connection = Connection::to_new_database(ours, &database).await?;
    let mut their_connection = Connection::to_new_database(theirs, &database).await?;
    let (mut equal, mut changes) = (Vec::new(), String::new());
    for (number, statement) in program::statements(seed).into_iter().enumerate() {
        let place = format!("seed {seed}, statement {number}: {statement};");
        let (our_answer, their_answer) =
            tokio::try_join!(our_connection.execute(&statement), their_connection.execute(&statement))
                .map_err(|error| format!("{place}\n{error}"))?;
        counts.compared += 1;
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
        } else {
            counts.new += 1;
            let file = paths::log(&format!("postgresql-diff-{seed}-{number}")).with_extension("sql");
            fs::write(&file, &changes)?;
            println!("{place}\n  Holdfast:   {our_answer}\n  PostgreSQL: {their_answer}");
            println!("  earlier changes: {}\n", file.display());
        }
        if diverges {
            break;
        }
    }
    their_connection.drop_database().await?;
    Ok(equal)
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
        _ => None,
    }
}
