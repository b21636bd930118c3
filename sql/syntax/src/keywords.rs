//! Lists the keywords that need `AS` to name a result column.

/// Returns true if the word can name a result column only after `AS`.
#[rustfmt::skip]
pub(crate) fn needs_as(word: &str) -> bool {
    matches!(
        word,
        "array" | "as" | "char" | "character" | "create" | "day" | "except" | "fetch" | "filter" | "for"
        | "from" | "grant" | "group" | "having" | "hour" | "intersect" | "into" | "isnull" | "limit"
        | "minute" | "month" | "notnull" | "offset" | "on" | "order" | "over" | "overlaps" | "precision"
        | "returning" | "second" | "to" | "union" | "varying" | "where" | "window" | "with" | "within"
        | "without" | "year"
    )
}
