//! Converts values from and to the bytes that clients exchange, as text or binary.

use bytes::BufMut;
use protocol_common::MemoryBudget;
use sql::ResultColumn;
use sql_types::{Datum, Environment, SqlResult, SqlType};

use crate::{reservation::out_of_memory, wire};

/// Size from which an unsent row must fit into the free part of the memory budget.
const LARGE_ROW_BYTES: usize = 1 << 20;

pub(crate) fn parse(
    bytes: Option<&[u8]>,
    sql_type: SqlType,
    is_binary: bool,
    environment: &dyn Environment,
) -> SqlResult<Datum> {
    match bytes {
        None => Ok(Datum::Null),
        Some(bytes) if is_binary && sql_type == SqlType::TID => {
            sql_types::parse_binary_tuple_id(bytes, environment)
        }
        Some(bytes) if is_binary => {
            sql_types::resolve_user_type(sql_types::parse_binary(sql_type, bytes)?, sql_type, environment)
        }
        Some(bytes) => sql_types::parse_text(sql_type, sql_types::decode_utf8(bytes)?, environment),
    }
}

/// Parses a parameter. Values of users' types stay incomplete, because only the statement's snapshot has their schema.
pub(crate) fn parse_parameter(
    bytes: Option<&[u8]>,
    sql_type: SqlType,
    is_binary: bool,
    environment: &dyn Environment,
) -> SqlResult<Datum> {
    match bytes {
        _ if !sql_type.base.is_user_defined() => parse(bytes, sql_type, is_binary, environment),
        Some(bytes) if is_binary => sql_types::parse_binary(sql_type, bytes),
        _ => parse(bytes, SqlType { is_array: sql_type.is_array, ..SqlType::TEXT }, false, environment),
    }
}

/// Encodes the rows of one result.
pub(crate) struct RowEncoder<'a> {
    pub(crate) columns: &'a [ResultColumn],
    pub(crate) environment: &'a dyn Environment,
    pub(crate) budget: &'a MemoryBudget,
}

impl RowEncoder<'_> {
    /// Appends the number of values, and each value after its length. DataRow and binary COPY have this form.
    pub(crate) fn put_row(
        &self,
        out: &mut Vec<u8>,
        row: &[Datum],
        is_binary: impl Fn(usize) -> bool,
    ) -> SqlResult<()> {
        out.put_u16(self.columns.len() as u16);
        self.put_values(out, row, is_binary)
    }

    /// Appends each value with a length prefix.
    pub(crate) fn put_values(
        &self,
        out: &mut Vec<u8>,
        row: &[Datum],
        is_binary: impl Fn(usize) -> bool,
    ) -> SqlResult<()> {
        for (index, (datum, column)) in row.iter().zip(self.columns).enumerate() {
            sql_types::check_room(datum.string_bytes())?;
            if datum.is_null() {
                out.put_i32(-1);
            } else if is_binary(index) && column.sql_type.base == SqlType::TID.base {
                let id = sql_types::numbered_tuple_id(datum, self.environment)?;
                wire::put_value(out, |out| sql_types::write_binary(&id, column.sql_type, out));
            } else if is_binary(index) {
                wire::put_value(out, |out| sql_types::write_binary(datum, column.sql_type, out));
            } else {
                wire::put_value(out, |out| {
                    sql_types::write_text(datum, column.sql_type, self.environment, out)
                });
            }
            self.check_size(out)?;
        }
        Ok(())
    }

    /// Fails if the unsent bytes are too many. A row that needs little memory can be very long when it is encoded,
    /// because its columns may share one value.
    pub(crate) fn check_size(&self, out: &[u8]) -> SqlResult<()> {
        if out.len() < LARGE_ROW_BYTES || self.budget.has_room(out.len()) {
            Ok(())
        } else {
            Err(out_of_memory())
        }
    }
}
