//! Selects parts of values: elements and slices of collections, and fields of user-defined types.

use std::ops::Range;

use bytes::Bytes;

use super::{Projector, RowParts, collection::Entries};
use crate::{
    cql_error::CqlError,
    planner::{Evaluated, SelectedColumn, Value, evaluate},
    types::composite::split_tuple,
};

impl Projector<'_> {
    /// Returns the value of an element, a slice or a field.
    pub(super) fn part(
        &self,
        selected: &SelectedColumn,
        key: &Bytes,
        row: Option<&RowParts<'_>>,
    ) -> Result<Option<Bytes>, CqlError> {
        let (SelectedColumn::Element { collection: whole, .. }
        | SelectedColumn::Slice { collection: whole, .. }
        | SelectedColumn::Field(whole, _)) = selected
        else {
            return Ok(None);
        };
        let Some(whole) = self.value(whole, key, row)? else {
            return Ok(None);
        };
        Ok(match selected {
            SelectedColumn::Element { ty, .. } => {
                let entries = Entries::split(ty, &whole);
                let positions = self.positions(selected, &entries)?;
                entries.value(positions.start).filter(|_| !positions.is_empty()).cloned()
            }
            SelectedColumn::Slice { ty, .. } => {
                let entries = Entries::split(ty, &whole);
                let positions = self.positions(selected, &entries)?;
                // Only a frozen collection can be empty. Otherwise, a collection without elements is null.
                let is_null = positions.is_empty() && ty.is_multi_cell();
                (!is_null).then(|| entries.join(positions).into())
            }
            SelectedColumn::Field(_, index) => {
                split_tuple(&whole).and_then(|fields| fields.into_iter().nth(*index)).flatten()
            }
            _ => None,
        })
    }

    /// Returns the positions of the entries that an element or a slice selects from a collection.
    ///
    /// # Errors
    /// Fails if a key is null, or if the key of an element is unset. An unset bound of a slice means that there is no
    /// bound.
    pub(super) fn positions(
        &self,
        selected: &SelectedColumn,
        entries: &Entries<'_>,
    ) -> Result<Range<usize>, CqlError> {
        match selected {
            SelectedColumn::Element { key, .. } => match self.selected_key(key, "element", selected)? {
                Some(key) => Ok(entries.position(&key).map_or(0..0, |position| position..position + 1)),
                None => Err(CqlError::Invalid(format!(
                    "Invalid unset value for element selection on {}",
                    self.column_of(selected)
                ))),
            },
            SelectedColumn::Slice { from, to, .. } => {
                let bound = |bound: &Option<Value>| match bound {
                    Some(bound) => self.selected_key(bound, "slice", selected),
                    None => Ok(None),
                };
                Ok(entries.between(bound(from)?.as_deref(), bound(to)?.as_deref()))
            }
            _ => Ok(0..0),
        }
    }

    /// Evaluates a key in the SELECT clause. Returns `None` if it is unset.
    fn selected_key(
        &self,
        key: &Value,
        part: &str,
        selected: &SelectedColumn,
    ) -> Result<Option<Bytes>, CqlError> {
        match evaluate(key, &self.execution.executor.evaluation_context(self.execution.values()))? {
            Evaluated::Value(bytes) => Ok(Some(bytes)),
            Evaluated::Unset => Ok(None),
            Evaluated::Null => Err(CqlError::Invalid(format!(
                "Invalid null value for {part} selection on {}",
                self.column_of(selected)
            ))),
        }
    }

    /// Returns the name of the column from which a part is selected.
    fn column_of(&self, selected: &SelectedColumn) -> &str {
        match selected {
            SelectedColumn::Column(index) => &self.plan.table.columns[*index].name,
            SelectedColumn::Element { collection: whole, .. }
            | SelectedColumn::Slice { collection: whole, .. }
            | SelectedColumn::Field(whole, _) => self.column_of(whole),
            _ => "a value",
        }
    }
}
