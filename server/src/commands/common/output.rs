//! Implements `holdfast nodes`, `groups` and `catalog`, and formats the output of all commands that ask a running node.

use std::path::Path;

use runtime::{Clock, Entropy, Env};
use serde_json::Value;

use super::node_client::{ANSWER_BYTES_MAX, NodeClient};
use crate::{
    cli::{CatalogCommand, QueryArgs},
    data_directory,
    exit::{ExitError, ExitReason},
};

/// Prints the nodes of the cluster.
pub(crate) fn nodes(query_args: &QueryArgs) -> Result<(), ExitError> {
    let response = NodeClient::new(&query_args.node_args)?.get_or_print("/nodes", query_args.json)?;
    let Some(response) = response else { return Ok(()) };
    println!(
        "cluster {} ({}), version {}\n",
        text(&response["name"]),
        text(&response["cluster"]),
        response["version"]
    );
    let mut rows = vec![["node", "state", "alive", "region", "zone", "address"].map(str::to_owned)];
    for node in response["nodes"].as_array().into_iter().flatten() {
        let alive = if node["alive"] == true { "yes" } else { "no" };
        rows.push([
            text(&node["id"]),
            text(&node["state"]),
            alive.to_owned(),
            text(&node["region"]),
            text(&node["zone"]),
            text(&node["addresses"]["node"]),
        ]);
    }
    print!("{}", table(&rows));
    Ok(())
}

/// Prints the Raft groups of the cluster.
pub(crate) fn groups(query_args: &QueryArgs) -> Result<(), ExitError> {
    let response = NodeClient::new(&query_args.node_args)?.get_or_print("/groups", query_args.json)?;
    let Some(response) = response else { return Ok(()) };
    let mut rows = vec![
        ["group", "name", "leader", "voters", "learners", "wanted", "applied", "state"].map(str::to_owned),
    ];
    for group in response["groups"].as_array().into_iter().flatten() {
        let wanted = [&group["wanted"]["voters"], &group["wanted"]["learners"]].map(list);
        rows.push([
            text(&group["id"]),
            text(&group["name"]),
            text(&group["leader"]),
            list(&group["voters"]),
            list(&group["learners"]),
            wanted.into_iter().filter(|nodes| nodes != "-").collect::<Vec<_>>().join(" + "),
            text(&group["applied"]),
            match &group["damaged"] {
                Value::Bool(true) => "damaged here, being replaced".to_owned(),
                Value::Bool(false) => "sound".to_owned(),
                _ => "-".to_owned(),
            },
        ]);
    }
    print!("{}", table(&rows));
    Ok(())
}

/// Saves the catalog to a backup file, or creates a cluster from such a file.
pub(crate) fn catalog(command: &CatalogCommand) -> Result<(), ExitError> {
    match command {
        CatalogCommand::Backup { file, node_args } => {
            let backup = NodeClient::new(node_args)?.get("/catalog")?;
            write_private_file(file, &backup)?;
            println!("wrote {} bytes to {}", backup.len(), file.display());
        }
        CatalogCommand::Restore { file, data_directory_args } => {
            let backup = read(file)?;
            let (disk, _lock) = data_directory::create(data_directory_args)?;
            let env = Env { clock: Clock::real(), entropy: Entropy::real(), disk };
            let settings = data_directory_args.settings()?.components()?.node;
            node::restore_catalog(&env, settings, &backup)
                .map_err(|cause| ExitError::in_file(file, cause))?;
            println!(
                "created a cluster in {} with the definitions from {}",
                data_directory_args.data_dir.display(),
                file.display()
            );
        }
    }
    Ok(())
}

/// Creates a file that only its owner may read. Backups contain the verifiers of passwords.
#[allow(
    clippy::disallowed_methods,
    clippy::disallowed_types,
    reason = "a file that the user names, outside any data directory"
)]
pub(crate) fn write_private_file(file: &Path, bytes: &[u8]) -> Result<(), ExitError> {
    use std::{io::Write, os::unix::fs::OpenOptionsExt};
    let mut options = std::fs::OpenOptions::new();
    let opened = options.write(true).create_new(true).mode(0o600).open(file);
    let written = opened.and_then(|mut out| {
        out.write_all(bytes)?;
        out.sync_all()?;
        // The name must be durable too: after a power cut, nobody could read encrypted data without its master key.
        let folder = file.parent().filter(|folder| !folder.as_os_str().is_empty());
        std::fs::OpenOptions::new().read(true).open(folder.unwrap_or(Path::new(".")))?.sync_all()
    });
    written.map_err(|error| ExitError::new(ExitReason::System, format!("{}: {error}", file.display())))
}

#[allow(clippy::disallowed_methods, reason = "a file that the user names, outside any data directory")]
fn read(file: &Path) -> Result<Vec<u8>, ExitError> {
    let read_error =
        |error: std::io::Error| ExitError::new(ExitReason::Data, format!("{}: {error}", file.display()));
    if std::fs::metadata(file).map_err(read_error)?.len() > ANSWER_BYTES_MAX {
        return Err(ExitError::new(
            ExitReason::Data,
            format!("{} is too large to be a backup", file.display()),
        ));
    }
    std::fs::read(file).map_err(read_error)
}

/// Formats a JSON value as text. A missing value becomes `-`. Control characters become spaces, because users choose
/// names, and must not control the terminal of an operator.
pub(crate) fn text(value: &Value) -> String {
    match value {
        Value::Null => "-".to_owned(),
        Value::String(text) => text.replace(char::is_control, " "),
        other => other.to_string(),
    }
}

/// Formats a JSON list as text. A missing or empty list becomes `-`.
pub(crate) fn list(value: &Value) -> String {
    let Some(items) = value.as_array().filter(|items| !items.is_empty()) else { return "-".to_owned() };
    items.iter().map(text).collect::<Vec<_>>().join(",")
}

/// Formats rows as a table. The first row contains the titles, and each column has the width of its longest cell.
pub(crate) fn table<const N: usize>(rows: &[[String; N]]) -> String {
    let width = |column: usize| rows.iter().map(|row| row[column].chars().count()).max().unwrap_or(0);
    let widths: Vec<usize> = (0..N).map(width).collect();
    let line = |row: &[String; N]| {
        let cells = row.iter().zip(&widths).map(|(cell, width)| format!("{cell:<width$}"));
        cells.collect::<Vec<_>>().join("  ").trim_end().to_owned() + "\n"
    };
    rows.iter().map(line).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn columns_have_the_width_of_their_longest_cell() {
        let rows = [["node", "state"], ["1", "member"], ["12", "-"]].map(|row| row.map(str::to_owned));
        assert_eq!(table(&rows), "node  state\n1     member\n12    -\n");
        assert_eq!(list(&serde_json::json!([1, 2])), "1,2");
        assert_eq!((list(&Value::Null), text(&Value::Null)), ("-".to_owned(), "-".to_owned()));
    }
}
