//! Identifiers of nodes, tables, groups and other objects.
//!
//! An id is a number that is never reused. A record on disk that refers to a deleted object is therefore recognised as
//! stale, even if a new object has the same name.

use std::fmt;

macro_rules! id {
    ($(#[$doc:meta])* $name:ident, $inner:ty) => {
        $(#[$doc])*
        #[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Default, serde::Serialize, serde::Deserialize)]
        pub struct $name(pub $inner);

        impl fmt::Debug for $name {
            fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                write!(f, "{}({})", stringify!($name), self.0)
            }
        }

        impl fmt::Display for $name {
            fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                self.0.fmt(f)
            }
        }
    };
}

id!(
    /// Identifies a node of the cluster. A node that lost its disk rejoins under a new id.
    NodeId,
    u64
);
id!(
    /// Identifies a keyspace: the unit of replication settings.
    KeyspaceId,
    u64
);
id!(
    /// Identifies a table. A table that was dropped and created again under the same name has a new id.
    TableId,
    u64
);
id!(
    /// Identifies a column within its table. The id of a dropped column is not reused. [`ColumnId::ROW_MARKER`]
    /// identifies the row marker.
    ColumnId,
    u32
);
id!(
    /// Identifies a role. A role that was dropped and created again under the same name has a new id.
    RoleId,
    u64
);
id!(
    /// Identifies a Raft group, which replicates one state machine.
    GroupId,
    u64
);
id!(
    /// Identifies a stream of the write-ahead log: the records of one owner, such as a Raft group.
    StreamId,
    u64
);
id!(
    /// Log sequence number (LSN): number of a record in a disk's write-ahead log. The first record has number 1.
    Lsn,
    u64
);

impl ColumnId {
    /// Column of the row marker: a cell with an empty value that says "this row was inserted". A row with a row marker
    /// exists even if all its other columns are null.
    pub const ROW_MARKER: ColumnId = ColumnId(0);

    /// The two highest bits of an annotation are `10`. Indexes store their hints under a higher id.
    const ANNOTATION_BIT: u32 = 1 << 31;

    /// Returns the hidden column whose cells describe those of this column. Its cells do not make a row live.
    #[must_use]
    pub const fn annotation(self) -> ColumnId {
        ColumnId(self.0 | ColumnId::ANNOTATION_BIT)
    }

    /// Reverses [`ColumnId::annotation`]. Returns `None` for an ordinary column.
    pub const fn annotated(self) -> Option<ColumnId> {
        if self.0 >> 30 == 0b10 { Some(ColumnId(self.0 - ColumnId::ANNOTATION_BIT)) } else { None }
    }
}
