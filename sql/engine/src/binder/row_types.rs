//! Tracks the fields of values of the type `record`, which the type itself does not tell.
//!
//! The modifier of a row, or of an array of rows, is a position in [`Binder::row_types`]. It is -1 if the fields are not
//! known. Such rows can be shown, but neither compared nor taken apart.

use std::sync::Arc;

use sql_types::{BaseType, RecordField, SqlError, SqlResult, SqlState};

use super::{Binder, Typed, error_at};
use crate::plan::{Scalar, SpecialFunction};

pub(super) struct RowType {
    pub(super) fields: Arc<[RecordField]>,
    /// Identifies the list of field types, so row types with equal lists share it. `None` if an inner row has unknown fields.
    class: Option<usize>,
    is_comparable: bool,
}

/// Returns whether the value may be a row or contain one. NULL and an empty array fit all row types.
fn has_rows(value: &Typed) -> bool {
    let is_empty = matches!(&value.scalar, Scalar::Special(SpecialFunction::Array, list) if list.is_empty());
    value.sql_type.base == BaseType::Record && !is_empty && !matches!(value.scalar, Scalar::Constant(_))
}

impl Binder<'_> {
    pub(super) fn row_type(&self, modifier: i32) -> Option<&RowType> {
        self.row_types.get(usize::try_from(modifier).ok()?)
    }

    pub(super) fn class_of(&self, modifier: i32) -> Option<usize> {
        self.row_type(modifier)?.class
    }

    /// Returns the modifier of rows with these fields.
    pub(super) fn add_row_type(&mut self, fields: Arc<[RecordField]>) -> SqlResult<i32> {
        self.count_work(self.row_types.len() * (1 + fields.len() / 8))?;
        if let Some(position) = self.row_types.iter().position(|known| known.fields == fields) {
            return Ok(position as i32);
        }
        let is_row = |field: &&RecordField| field.sql_type.base == BaseType::Record;
        let kind =
            |field: &RecordField| (field.sql_type, self.class_of(field.modifier).filter(|_| is_row(&field)));
        let is_similar = |known: &RowType| known.fields.iter().map(kind).eq(fields.iter().map(kind));
        let mut inner = fields.iter().filter(is_row).map(|field| self.row_type(field.modifier));
        let position = self.row_types.len();
        let class = (inner.clone().all(|row| row.is_some_and(|row| row.class.is_some())))
            .then(|| self.row_types.iter().position(is_similar).unwrap_or(position));
        let is_comparable = fields.iter().all(|field| field.sql_type.is_comparable())
            && inner.all(|row| row.is_some_and(|row| row.is_comparable));
        self.row_types.push(RowType { fields, class, is_comparable });
        Ok(position as i32)
    }

    /// Returns the modifier of a value that may be any of the rows in `values`. The first row gives the names.
    pub(super) fn common_row_type(&mut self, values: &[Typed]) -> SqlResult<i32> {
        let mut modifiers = values.iter().filter(|value| has_rows(value)).map(|value| value.modifier);
        let first = modifiers.next().unwrap_or(-1);
        modifiers.try_fold(first, |common, next| match self.row_type(common).zip(self.row_type(next)) {
            _ if common == next => Ok(common),
            Some((one, other)) if one.class.is_some() && one.class == other.class => {
                let merge = |(one, other): (&RecordField, &RecordField)| RecordField {
                    modifier: if one.modifier == other.modifier { one.modifier } else { -1 },
                    collation: one.collation.clone().filter(|_| one.collation == other.collation),
                    ..one.clone()
                };
                self.add_row_type(one.fields.iter().zip(&*other.fields).map(merge).collect())
            }
            _ => Ok(-1),
        })
    }

    /// Fails unless the rows in `values` can be compared with each other. Other values pass.
    pub(super) fn require_similar_rows<'v>(
        &self,
        values: impl IntoIterator<Item = &'v Typed>,
    ) -> SqlResult<()> {
        let mut common = None;
        for value in values.into_iter().filter(|value| has_rows(value)) {
            let Some(class) = self.class_of(value.modifier) else {
                return Err(
                    SqlError::unsupported("comparing rows whose fields are not known").at(value.position)
                );
            };
            if !self.row_types[class].is_comparable {
                let message = "could not identify an equality operator for a field of the row";
                return Err(error_at(SqlState::UNDEFINED_FUNCTION, message, value.position));
            }
            if *common.get_or_insert(class) != class {
                let message = "cannot compare rows whose fields differ in number or type";
                return Err(error_at(SqlState::DATATYPE_MISMATCH, message, value.position));
            }
        }
        Ok(())
    }
}
