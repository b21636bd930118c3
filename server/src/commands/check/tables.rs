//! Implements `holdfast check tables`, which finds out whether the replicas of tables are equal.
//!
//! The node compares the replicas for a few seconds per request, and says where the next request continues. So the
//! check of a large table needs no long connection.

use std::collections::{BTreeMap, BTreeSet};

use serde_json::{Value, json};

use crate::{
    commands::common::{
        node_args::NodeArgs,
        node_client::NodeClient,
        output::{list, table, text},
    },
    exit::{ExitError, ExitReason},
    report,
};

/// Maximum number of partition keys that are shown for each node.
const KEYS_MAX: usize = 10;

/// Arguments of `holdfast check tables`.
#[derive(Debug, clap::Args)]
pub(crate) struct CheckTablesArgs {
    /// Tables or keyspaces to check, such as `shop.orders` or `shop`. Without names, all tables are checked.
    #[arg(value_name = "KEYSPACE[.TABLE]")]
    names: Vec<String>,
    #[command(flatten)]
    node_args: NodeArgs,
}

/// Result of the check of one table.
#[derive(Debug, Default)]
struct CheckedTable {
    name: String,
    /// Number of token ranges. All rows of a range have the same owners.
    ranges: u64,
    bytes: u64,
    /// Nodes that have not answered.
    absent: BTreeSet<u64>,
    /// Nodes that lack something, each with the first partition keys concerned, in hexadecimal.
    lacking: BTreeMap<u64, Vec<String>>,
}

/// Compares the replicas of tables, and prints the result.
pub(crate) fn check_tables(options: &CheckTablesArgs) -> Result<(), ExitError> {
    let client = NodeClient::new(&options.node_args)?;
    let mut checked = Vec::new();
    for (name, id) in choose(&client.get_json("/tables")?, &options.names)? {
        checked.push(check(&client, name, id)?);
    }
    let tables: Vec<Value> = checked.iter().map(CheckedTable::to_json).collect();
    report::record(json!({ "tables": tables }));
    report::show(describe(&checked));
    verdict(&checked)
}

/// Returns the names and ids of the tables to check. `names` contains tables and keyspaces; if it is empty, all tables
/// are checked.
fn choose(response: &Value, names: &[String]) -> Result<BTreeMap<String, u64>, ExitError> {
    let mut tables = BTreeMap::new();
    let mut unknown: BTreeSet<&str> = names.iter().map(String::as_str).collect();
    for known in response["tables"].as_array().into_iter().flatten() {
        let Some(id) = known["id"].as_u64() else { continue };
        let keyspace = text(&known["keyspace"]);
        let name = format!("{keyspace}.{}", text(&known["name"]));
        if names.is_empty() || names.contains(&keyspace) || names.contains(&name) {
            unknown.remove(keyspace.as_str());
            unknown.remove(name.as_str());
            tables.insert(name, id);
        }
    }
    match unknown.first() {
        Some(name) => {
            let why = format!("there is no table or keyspace {name:?}");
            Err(ExitError::new(ExitReason::Data, why))
        }
        None => Ok(tables),
    }
}

fn check(client: &NodeClient, name: String, id: u64) -> Result<CheckedTable, ExitError> {
    let mut checked = CheckedTable { name, ..CheckedTable::default() };
    let mut next = Some(i64::MIN);
    while let Some(first) = next {
        let part = client.post_json(&format!("/tables/{id}/check/{first}"), &[])?;
        checked.add(&part);
        next = part["next"].as_i64();
    }
    Ok(checked)
}

impl CheckedTable {
    /// Adds the result of a part of the table.
    fn add(&mut self, part: &Value) {
        let items = |value: &Value| value.as_array().cloned().unwrap_or_default();
        self.ranges += part["ranges"].as_u64().unwrap_or(0);
        self.bytes += part["bytes"].as_u64().unwrap_or(0);
        self.absent.extend(items(&part["absent"]).iter().filter_map(Value::as_u64));
        for node in items(&part["lacking"]) {
            let Some(id) = node["node"].as_u64() else { continue };
            let keys = self.lacking.entry(id).or_default();
            let space = KEYS_MAX.saturating_sub(keys.len());
            keys.extend(items(&node["keys"]).iter().take(space).map(text));
        }
    }

    fn to_json(&self) -> Value {
        let lacking = self.lacking.iter().map(|(node, keys)| json!({ "node": node, "keys": keys }));
        json!({
            "table": self.name,
            "ranges": self.ranges,
            "bytes": self.bytes,
            "equal": self.lacking.is_empty(),
            "absent": self.absent,
            "lacking": lacking.collect::<Vec<Value>>(),
        })
    }
}

/// Describes the results in a table, followed by the partitions in which replicas differ.
fn describe(checked: &[CheckedTable]) -> String {
    let mut rows = vec![["table", "ranges", "bytes", "replicas", "absent nodes"].map(str::to_owned)];
    let mut differences = String::new();
    for table in checked {
        let replicas = if table.lacking.is_empty() { "equal" } else { "different" };
        rows.push([
            table.name.clone(),
            table.ranges.to_string(),
            table.bytes.to_string(),
            replicas.to_owned(),
            list(&json!(table.absent)),
        ]);
        for (node, keys) in &table.lacking {
            let (name, keys) = (&table.name, keys.join(", "));
            differences += &format!("{name}: node {node} lacks rows or deletions of the partitions {keys}\n");
        }
    }
    table(&rows) + &differences
}

/// Returns an error unless all replicas were compared and are equal.
fn verdict(checked: &[CheckedTable]) -> Result<(), ExitError> {
    let absent: BTreeSet<u64> = checked.iter().flat_map(|table| &table.absent).copied().collect();
    if !absent.is_empty() {
        let nodes = list(&json!(absent));
        let why = format!("not all replicas were compared, because these nodes do not answer: {nodes}");
        return Err(ExitError::new(ExitReason::Unanswered, why));
    }
    if checked.iter().any(|table| !table.lacking.is_empty()) {
        let why = "replicas differ. If clients are writing, some writes may only have been on their way";
        return Err(ExitError::new(ExitReason::Different, why));
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]

    use super::*;

    #[test]
    fn tables_are_chosen_by_their_name_or_keyspace() {
        let known =
            |id: u64, keyspace: &str, name: &str| json!({ "id": id, "keyspace": keyspace, "name": name });
        let response = json!({ "tables": [known(1, "a", "t"), known(2, "a", "u"), known(3, "b", "t")] });
        let ids = |names: &[&str]| {
            let names: Vec<String> = names.iter().map(|name| (*name).to_owned()).collect();
            choose(&response, &names).map(|tables| tables.into_values().collect::<Vec<u64>>())
        };
        assert_eq!(ids(&[]).unwrap(), [1, 2, 3]);
        assert_eq!(ids(&["a"]).unwrap(), [1, 2]);
        assert_eq!(ids(&["b.t", "a.u"]).unwrap(), [2, 3]);
        assert!(ids(&["a", "c"]).is_err() && ids(&["t"]).is_err());
    }

    #[test]
    fn the_parts_of_a_check_add_up() {
        let mut checked = CheckedTable { name: "a.t".to_owned(), ..CheckedTable::default() };
        let keys: Vec<String> = (0..8).map(|key| format!("0{key}")).collect();
        let part = |absent: &[u64], lacking: Value| {
            let mut part = json!({ "next": 5, "ranges": 2, "bytes": 100, "absent": absent });
            part["lacking"] = lacking;
            part
        };
        checked.add(&part(&[], json!([])));
        assert!(verdict(std::slice::from_ref(&checked)).is_ok());
        (0..2).for_each(|_| checked.add(&part(&[], json!([{ "node": 2, "keys": keys }]))));
        assert_eq!((checked.ranges, checked.bytes, checked.lacking[&2].len()), (6, 300, KEYS_MAX));
        assert_eq!(verdict(std::slice::from_ref(&checked)).unwrap_err().exit, ExitReason::Different);
        let described = describe(std::slice::from_ref(&checked));
        assert!(described.contains("a.t    6       300    different  -"), "{described}");
        assert!(described.contains("node 2 lacks"), "{described}");
        checked.add(&part(&[3], json!([])));
        assert_eq!(verdict(&[checked]).unwrap_err().exit, ExitReason::Unanswered);
    }
}
