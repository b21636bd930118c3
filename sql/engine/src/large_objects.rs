//! Lists the functions of large objects, and says where these objects are stored. `executor/large_objects.rs` runs them.
//!
//! ```text
//! storage of the objects   OID        a `LargeObject`
//! storage of the pages     OID page   up to `PAGE_BYTES` bytes; missing bytes are zeros
//! ```

use serde::{Deserialize, Serialize};
use sql_types::SqlType;

use crate::{access::Holder, schema::StorageId};

/// Size of the pages in which an object is stored, in bytes. This size is part of the disk format.
pub(crate) const PAGE_BYTES: u64 = 8 << 10;

/// The OID of `pg_largeobject_metadata`. Writers lock it like the definition of a table, so `DROP DATABASE` waits for them.
pub(crate) const OBJECTS_OID: u32 = 2995;

#[derive(Serialize, Deserialize)]
pub(crate) struct LargeObject {
    pub(crate) owner: Holder,
    pub(crate) size: u64,
    /// Each change adds the id of its transaction. So a new object with the same OID has other versions.
    pub(crate) version: u64,
}

/// Returns the storages of the objects of a database, and of their pages. They have the OIDs of PostgreSQL's two tables.
pub(crate) fn large_object_storages(database: u32) -> [StorageId; 2] {
    [OBJECTS_OID, 2613].map(|owner| StorageId { database, owner, number: 0 })
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum LargeObjectCall {
    /// Creates an object with a new OID, and ignores its argument.
    CreateAny,
    Create,
    Unlink,
    Get,
    Put,
    Open,
    Close,
    Read,
    Write,
    Seek {
        is_wide: bool,
    },
    Truncate,
}

pub(crate) struct LargeObjectFunction {
    /// Drivers call the function by this OID.
    pub(crate) oid: u32,
    pub(crate) name: &'static str,
    pub(crate) arguments: &'static [SqlType],
    pub(crate) result: SqlType,
    pub(crate) call: LargeObjectCall,
}

macro_rules! functions {
    ($($oid:literal $name:ident($($argument:ident),*) -> $result:ident = $call:expr;)*) => {{
        use LargeObjectCall::*;
        &[$(LargeObjectFunction {
            oid: $oid,
            name: stringify!($name),
            arguments: &[$(SqlType::$argument),*],
            result: SqlType::$result,
            call: $call,
        },)*]
    }};
}

pub(crate) const LARGE_OBJECT_FUNCTIONS: &[LargeObjectFunction] = functions! {
    957 lo_creat(INT4) -> OID = CreateAny;
    715 lo_create(OID) -> OID = Create;
    3457 lo_from_bytea(OID, BYTEA) -> OID = Create;
    964 lo_unlink(OID) -> INT4 = Unlink;
    3458 lo_get(OID) -> BYTEA = Get;
    3459 lo_get(OID, INT8, INT4) -> BYTEA = Get;
    3460 lo_put(OID, INT8, BYTEA) -> VOID = Put;
    952 lo_open(OID, INT4) -> INT4 = Open;
    953 lo_close(INT4) -> INT4 = Close;
    954 loread(INT4, INT4) -> BYTEA = Read;
    955 lowrite(INT4, BYTEA) -> INT4 = Write;
    956 lo_lseek(INT4, INT4, INT4) -> INT4 = Seek { is_wide: false };
    3170 lo_lseek64(INT4, INT8, INT4) -> INT8 = Seek { is_wide: true };
    958 lo_tell(INT4) -> INT4 = Seek { is_wide: false };
    3171 lo_tell64(INT4) -> INT8 = Seek { is_wide: true };
    1004 lo_truncate(INT4, INT4) -> INT4 = Truncate;
    3172 lo_truncate64(INT4, INT8) -> INT4 = Truncate;
};

/// Returns the query that the message FunctionCall stands for, if `oid` names a function of large objects.
pub fn query_for_function(oid: u32) -> Option<String> {
    let function = LARGE_OBJECT_FUNCTIONS.iter().find(|function| function.oid == oid)?;
    let arguments = (1..).zip(function.arguments).map(|(number, sql_type)| format!("${number}::{sql_type}"));
    Some(format!("SELECT pg_catalog.{}({})", function.name, Vec::from_iter(arguments).join(", ")))
}
