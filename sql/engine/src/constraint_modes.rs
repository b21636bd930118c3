//! Remembers which constraints `SET CONSTRAINTS` has deferred in the current transaction.

use std::collections::BTreeMap;

use crate::schema::Deferral;

#[derive(Clone, Default)]
pub(crate) struct ConstraintModes {
    /// The mode of the last `SET CONSTRAINTS ALL`. `true` stands for `DEFERRED`.
    all: Option<bool>,
    /// The modes that were set since then, by the OID of a foreign key or of the index of a unique constraint.
    named: BTreeMap<u32, bool>,
}

impl ConstraintModes {
    pub(crate) fn set_all(&mut self, are_deferred: bool) {
        *self = ConstraintModes { all: Some(are_deferred), named: BTreeMap::new() };
    }

    pub(crate) fn set(&mut self, constraint: u32, is_deferred: bool) {
        self.named.insert(constraint, is_deferred);
    }

    /// Returns whether the checks of a constraint now wait for the commit.
    pub(crate) fn defers(&self, constraint: u32, deferral: Option<Deferral>) -> bool {
        deferral.is_some_and(|deferral| {
            self.named
                .get(&constraint)
                .copied()
                .or(self.all)
                .unwrap_or(deferral == Deferral::InitiallyDeferred)
        })
    }

    pub(crate) fn memory_bytes(&self) -> usize {
        16 * self.named.len()
    }
}
