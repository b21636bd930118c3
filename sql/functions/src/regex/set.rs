//! Holds the characters that one position of a regular expression accepts.

use crate::regex::syntax::Flags;
use crate::text::characters::{CharacterClass, case_sources};

/// Stands for the characters of a class, or for all others.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) struct ClassItem {
    pub(crate) class: CharacterClass,
    pub(crate) is_negated: bool,
}

impl ClassItem {
    fn contains(self, character: char) -> bool {
        self.class.contains(character) != self.is_negated
    }
}

#[derive(Default)]
pub(crate) struct CharacterSet {
    /// One bit for each ASCII character.
    ascii: u128,
    /// The first and last characters of the ranges beyond ASCII. In a complete set, both ascend.
    ranges: Vec<(char, char)>,
    /// Holds each class once, so a test takes a bounded time.
    classes: Vec<ClassItem>,
    ignores_case: bool,
    knows_only_ascii: bool,
    is_negated: bool,
}

impl CharacterSet {
    /// Returns the negated set that `.` stands for.
    pub(crate) fn all(stops_at_newline: bool) -> Self {
        Self { ascii: u128::from(stops_at_newline) << b'\n', is_negated: true, ..Self::default() }
    }

    pub(crate) fn contains(&self, character: char) -> bool {
        if self.knows_only_ascii && !character.is_ascii() {
            return (self.is_listed(character) || self.classes.iter().any(|class| class.is_negated))
                != self.is_negated;
        }
        let is_included = self.is_listed(character)
            || self.classes.iter().any(|class| class.contains(character))
            || (self.ignores_case && case_sources(character).any(|source| self.is_listed(source)));
        is_included != self.is_negated
    }

    fn is_listed(&self, character: char) -> bool {
        if character.is_ascii() {
            return self.ascii >> u32::from(character) & 1 == 1;
        }
        let begun = self.ranges.partition_point(|range| range.0 <= character);
        self.ranges[..begun].last().is_some_and(|range| character <= range.1)
    }

    pub(crate) fn add_range(&mut self, first: char, last: char) {
        (first..=last.min('\x7f')).for_each(|character| self.ascii |= 1 << u32::from(character));
        self.ranges.extend((!last.is_ascii()).then_some((first, last)));
    }

    pub(crate) fn add_class(&mut self, item: ClassItem) {
        if !self.classes.contains(&item) {
            self.classes.push(item);
        }
    }

    pub(crate) fn complete(&mut self, Flags { ignores_case, knows_only_ascii, .. }: Flags) {
        (self.ignores_case, self.knows_only_ascii) = (ignores_case, knows_only_ascii);
        for item in &mut self.classes {
            if ignores_case && matches!(item.class, CharacterClass::Lower | CharacterClass::Upper) {
                item.class = CharacterClass::Alpha;
            }
        }
        self.ranges.sort_unstable();
        for index in 1..self.ranges.len() {
            self.ranges[index].1 = self.ranges[index].1.max(self.ranges[index - 1].1);
        }
    }
}
