//! Defines the modes of locks, and which of them conflict. Source: PostgreSQL's chapter "Explicit Locking".

/// Mode of a lock. A key has modes of rows and modes of tables, and the two kinds never conflict.
///
/// The number of a variant is its code in notifications.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum LockMode {
    /// `FOR KEY SHARE` of a row.
    KeyShare,
    /// `FOR SHARE` of a row.
    Share,
    /// `FOR NO KEY UPDATE` of a row.
    NoKeyUpdate,
    /// `FOR UPDATE` of a row.
    Update,
    /// Conflicts with all modes of rows. Its holder deletes the key.
    Removal,
    /// Waits while another transaction holds `Removal`. The lock is not kept, so nobody waits for it.
    Presence,
    /// `ACCESS SHARE` of a table.
    AccessShare,
    /// `ROW SHARE` of a table.
    RowShare,
    /// `ROW EXCLUSIVE` of a table.
    RowExclusive,
    /// `SHARE UPDATE EXCLUSIVE` of a table.
    ShareUpdateExclusive,
    /// `SHARE` of a table.
    TableShare,
    /// `SHARE ROW EXCLUSIVE` of a table.
    ShareRowExclusive,
    /// `EXCLUSIVE` of a table.
    Exclusive,
    /// `ACCESS EXCLUSIVE` of a table.
    AccessExclusive,
    /// The key describes a [`LockInterval`](crate::LockInterval), which also conflicts with the locks of its rows.
    Interval,
}

use LockMode::*;

impl LockMode {
    /// All modes, each at the position of its code.
    #[rustfmt::skip]
    pub(crate) const ALL: [LockMode; 15] = [
        KeyShare, Share, NoKeyUpdate, Update, Removal, Presence,
        AccessShare, RowShare, RowExclusive, ShareUpdateExclusive, TableShare, ShareRowExclusive, Exclusive, AccessExclusive,
        Interval,
    ];

    /// Returns whether this is a mode of tables. Later requests do not overtake a transaction that waits for such a mode.
    pub fn is_of_table(self) -> bool {
        (AccessShare..=AccessExclusive).contains(&self)
    }

    /// Returns whether two transactions cannot hold these modes at the same time.
    pub fn conflicts_with(self, other: LockMode) -> bool {
        Conflicts::of(self).contains(other)
    }
}

/// Has one bit for each mode that conflicts with a holder's locks.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct Conflicts(u16);

impl Conflicts {
    fn of(mode: LockMode) -> Conflicts {
        let range = |first: LockMode, last: LockMode| (2 << last as u16) - (1 << first as u16);
        let from = |first| range(first, AccessExclusive);
        Conflicts(match mode {
            Presence => range(Removal, Removal),
            KeyShare => range(Update, Removal),
            Share => range(NoKeyUpdate, Removal),
            NoKeyUpdate => range(Share, Removal),
            Update => range(KeyShare, Removal),
            Removal => range(KeyShare, Presence),
            AccessShare => from(AccessExclusive),
            RowShare => from(Exclusive),
            RowExclusive => from(TableShare),
            ShareUpdateExclusive => from(ShareUpdateExclusive),
            TableShare => range(RowExclusive, ShareUpdateExclusive) | from(ShareRowExclusive),
            ShareRowExclusive => from(RowExclusive),
            Exclusive => from(RowShare),
            AccessExclusive => from(AccessShare),
            Interval => range(Interval, Interval),
        })
    }

    pub(crate) fn contains(self, mode: LockMode) -> bool {
        self.0 & 1 << mode as u16 != 0
    }

    /// Returns the conflicts after the holder has also taken `mode`.
    pub(crate) fn with(self, mode: LockMode) -> Conflicts {
        Conflicts(self.0 | Conflicts::of(mode).0)
    }

    /// Returns whether a lock of `mode` would add nothing.
    pub(crate) fn covers(self, mode: LockMode) -> bool {
        self.with(mode) == self
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn conflicts_are_symmetric_and_as_many_as_in_postgresql() {
        let mut of_tables = 0;
        for (code, one) in LockMode::ALL.into_iter().enumerate() {
            assert_eq!(one as usize, code);
            for other in LockMode::ALL {
                assert_eq!(one.conflicts_with(other), other.conflicts_with(one), "{one:?}, {other:?}");
                of_tables += usize::from(one.is_of_table() && one.conflicts_with(other));
            }
        }
        assert_eq!(of_tables, 38);
    }
}
