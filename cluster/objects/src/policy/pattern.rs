//! Compares texts with patterns in which a star stands for any characters.

/// The parts of a pattern between its stars. There is at least one.
#[derive(Debug)]
pub(super) struct Pattern(Vec<String>);

impl Pattern {
    /// Creates a pattern that only `text` matches.
    pub(super) fn exact(text: &str) -> Pattern {
        Pattern(vec![text.to_owned()])
    }

    pub(super) fn with_stars(text: &str) -> Pattern {
        Pattern(text.split('*').map(str::to_owned).collect())
    }

    /// Returns whether `text` matches.
    /// Needs no backtracking, because the earliest match of each part is enough.
    pub(super) fn matches(&self, text: &str) -> bool {
        let [first, middle @ .., last] = &self.0[..] else { return self.0[0] == text };
        let rest = text.strip_prefix(first.as_str()).and_then(|rest| rest.strip_suffix(last.as_str()));
        rest.and_then(|rest| {
            middle.iter().try_fold(rest, |rest, part| Some(rest.split_once(part.as_str())?.1))
        })
        .is_some()
    }

    /// Returns whether every text with this prefix matches.
    pub(super) fn covers(&self, prefix: &str) -> bool {
        matches!(&self.0[..], [_, .., last] if last.is_empty()) && self.matches(prefix)
    }

    /// Returns whether each text that matches has this prefix.
    pub(super) fn starts_with(&self, prefix: &str) -> bool {
        self.0[0].starts_with(prefix)
    }

    /// Returns whether any text with this prefix matches.
    pub(super) fn overlaps(&self, prefix: &str) -> bool {
        self.starts_with(prefix) || (self.0.len() > 1 && prefix.starts_with(&self.0[0]))
    }
}
