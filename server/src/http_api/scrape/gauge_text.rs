//! Writes gauges in the text format of Prometheus, with a limited number of series.

use std::{cmp::Reverse, fmt::Display};

const MAX_SERIES: usize = 1000;

/// The labels of a series in braces, and its value.
type Series = (String, u64);

/// Returns a series for each of the [`MAX_SERIES`] largest values. The name of a value becomes the last of `labels`.
pub(super) fn largest<N: Display>(labels: &str, values: impl IntoIterator<Item = (N, u64)>) -> Vec<Series> {
    let mut values = Vec::from_iter(values);
    values.sort_by_key(|(_, value)| Reverse(*value));
    let escape = |name: N| protocol_common::escape_label(&name.to_string());
    values
        .into_iter()
        .take(MAX_SERIES)
        .map(|(name, value)| (format!("{{{labels}=\"{}\"}}", escape(name)), value))
        .collect()
}

pub(super) fn gauge(name: &str, series: impl IntoIterator<Item = Series>) -> String {
    let mut text = format!("# TYPE {name} gauge\n");
    text.extend(series.into_iter().map(|(labels, value)| format!("{name}{labels} {value}\n")));
    text
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn names_are_escaped_and_only_the_largest_values_remain() {
        let text = gauge("size", largest("name", (0..5000).map(|value| (format!("\"\\\n{value}"), value))));
        assert_eq!(text.lines().count(), 1 + MAX_SERIES);
        assert_eq!(text.lines().last(), Some(r#"size{name="\"\\\n4000"} 4000"#));
    }
}
