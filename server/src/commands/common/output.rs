//! Formats the JSON responses of a node as text and tables.

use serde_json::Value;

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
