//! The definition of a sequence.

use serde::{Deserialize, Serialize};
use sql_types::SqlType;

use super::{PG_CATALOG, StorageId};
use crate::access::Access;

/// The definition of a sequence. Its current number is stored apart, because that number never rolls back.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub(crate) struct Sequence {
    pub(crate) oid: u32,
    pub(crate) namespace: u32,
    pub(crate) name: String,
    /// A restart gives the sequence a new storage id.
    pub(crate) storage: StorageId,
    pub(crate) sql_type: SqlType,
    pub(crate) start: i64,
    /// The first number with this storage id: `start`, or the number of `RESTART WITH`.
    pub(crate) first: i64,
    pub(crate) increment: i64,
    pub(crate) min: i64,
    pub(crate) max: i64,
    pub(crate) cycles: bool,
    /// The number of `CACHE`. Above 1, it allows nodes to give their numbers out of order.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) cache: Option<i64>,
    /// `true` if the sequence gives its numbers with their 63 bits in reverse order.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub(crate) is_bit_reversed: bool,
    /// The first and the last of the reversed numbers that the sequence leaves out.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) skipped: Option<[i64; 2]>,
    /// The table's OID and the column's position, if the sequence is dropped with a column.
    pub(crate) owner: Option<(u32, usize)>,
    pub(crate) comment: Option<String>,
    #[serde(default, skip_serializing_if = "Access::is_default")]
    pub(crate) access: Access,
}

impl Sequence {
    /// Returns whether the numbers must be in the order of time, whichever node gives them.
    pub(crate) fn is_ordered(&self) -> bool {
        self.cache.unwrap_or(1) == 1 && !self.cycles && !self.is_bit_reversed
    }

    /// Returns the sequence that numbers the transactions and the large objects of a database. The catalog does not list it.
    pub(crate) fn of_transactions(database: u32) -> Sequence {
        let (storage, first) = (StorageId { database, ..StorageId::default() }, 1000);
        let (name, access) = Default::default();
        Sequence {
            oid: 0,
            namespace: PG_CATALOG,
            name,
            storage,
            sql_type: SqlType::INT8,
            start: first,
            first,
            increment: 1,
            min: first,
            max: i64::MAX,
            cycles: false,
            cache: None,
            is_bit_reversed: false,
            skipped: None,
            owner: None,
            comment: None,
            access,
        }
    }

    /// Returns the number that the sequence gives for a value of its counter, or `None` if it leaves that number out.
    pub(crate) fn number_of(&self, counter: i64) -> Option<i64> {
        let number = if self.is_bit_reversed {
            (counter.cast_unsigned().reverse_bits() >> 1).cast_signed()
        } else {
            counter
        };
        self.skipped.is_none_or(|[first, last]| !(first..=last).contains(&number)).then_some(number)
    }
}
