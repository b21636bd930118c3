//! Describes changes of the nodes that store rows, for operators. The input of all functions is from the response to
//! `/tables`.

use core_types::size_text;
use serde_json::Value;

use super::output::{list, table, text};
use crate::units::duration_text;

/// Returns a table of the keyspaces whose owners change, or an empty text if there are none.
pub(crate) fn describe(tables: &Value) -> String {
    let titles = ["keyspace", "owners change", "to node", "copied", "speed", "time left", "waits for node"];
    let mut rows = vec![titles.map(str::to_owned)];
    rows.extend(keyspaces(tables).filter_map(|keyspace| {
        let number = |field: &str, describe: fn(u64) -> String| {
            keyspace[field].as_u64().map_or("-".to_owned(), describe)
        };
        Some([
            text(&keyspace["name"]),
            progress(keyspace)?,
            list(&keyspace["gaining"]),
            number("copied_bytes", size_text),
            number("bytes_per_second", |bytes| format!("{}/s", size_text(bytes))),
            number("seconds_left", duration_text),
            list(&keyspace["waits_for"]),
        ])
    }));
    if rows.len() == 1 { String::new() } else { table(&rows) }
}

/// Returns the entries of all keyspaces with tables.
pub(crate) fn keyspaces(tables: &Value) -> impl Iterator<Item = &Value> {
    tables["keyspaces"].as_array().into_iter().flatten()
}

/// Returns how far the change of a keyspace's owners is, or `None` if there is no change.
pub(crate) fn progress(keyspace: &Value) -> Option<String> {
    match keyspace["stage"].as_str() {
        Some("copying") => {
            Some(format!("copying, {} of {} ranges done", keyspace["copied"], keyspace["ranges"]))
        }
        Some(stage) => Some(stage.to_owned()),
        None if keyspace["removing"].as_array().is_some_and(|nodes| !nodes.is_empty()) => {
            Some("removing old rows".to_owned())
        }
        None => None,
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn only_keyspaces_that_change_are_listed() {
        let keyspace = |name: &str, stage: Option<&str>, removing: &[u64], waits_for: &[u64]| {
            json!({
                "name": name,
                "stage": stage,
                "copied": 12,
                "ranges": 64,
                "gaining": waits_for,
                "copied_bytes": (name == "shop").then_some(18_800_000_000u64),
                "bytes_per_second": (name == "shop").then_some(85_000_000),
                "seconds_left": (name == "shop").then_some(960),
                "removing": removing,
                "waits_for": waits_for,
            })
        };
        let tables = json!({ "keyspaces": [
            keyspace("shop", Some("copying"), &[], &[4]),
            keyspace("stable", None, &[], &[]),
            keyspace("stock", Some("waiting"), &[3], &[]),
            keyspace("users", None, &[3, 4], &[4]),
        ] });
        let expected = "keyspace  owners change                  to node  copied  speed    time left  waits for node\n\
                        shop      copying, 12 of 64 ranges done  4        18 GB   85 MB/s  16 min     4\n\
                        stock     waiting                        -        -       -        -          -\n\
                        users     removing old rows              4        -       -        -          4\n";
        assert_eq!(describe(&tables), expected);
        assert_eq!(describe(&json!({ "keyspaces": [keyspace("stable", None, &[], &[])] })), "");
    }
}
