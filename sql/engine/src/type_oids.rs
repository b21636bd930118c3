//! Converts between the OIDs of definitions and those of their types.

use sql_types::{BaseType, COMPOSITE_OIDS, SqlType};

/// Number of the OIDs for permanent objects, and of those for temporary ones. Each has a [row type](row_type_of).
pub(crate) const OID_COUNT: u32 = 1 << 28;
/// OID of the namespace of a session's temporary objects. These have the higher OIDs, and only the session knows them.
pub(crate) const PG_TEMP: u32 = 2_000_000_000;

/// Returns the type of the rows of a table, or of the values of a composite type, from the OID of that definition.
pub(crate) fn row_type_of(oid: u32) -> SqlType {
    let number = oid.checked_sub(PG_TEMP).map_or(oid, |temporary| OID_COUNT + temporary);
    BaseType::Composite(COMPOSITE_OIDS.start + 2 * number).into()
}

/// Returns the OID of the definition of a type or of its elements, unless it is built in.
pub(crate) fn definition_of(sql_type: SqlType) -> Option<u32> {
    let BaseType::Composite(oid) = sql_type.base else { return sql_type.enum_oid() };
    let number = (oid - COMPOSITE_OIDS.start) / 2;
    Some(number.checked_sub(OID_COUNT).map_or(number, |temporary| PG_TEMP + temporary))
}
