//! Formats sizes for people, so that the commands and the messages of a node show the same units.

/// Returns a size with at most four digits, in decimal units.
pub fn size_text(bytes: u64) -> String {
    match bytes {
        0..10_000_000 => format!("{} kB", bytes / 1_000),
        10_000_000..10_000_000_000 => format!("{} MB", bytes / 1_000_000),
        _ => format!("{} GB", bytes / 1_000_000_000),
    }
}
