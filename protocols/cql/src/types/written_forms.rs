//! Keeps the scale of a `decimal` that is part of a key.
//!
//! `1.50` and `1.5` are the same key, so they have the same [encoding](super::keys). Clients still expect the scale that they have
//! written. So a row also stores the *written form* of such a value, as an element of an [annotation](ColumnId::annotation):
//!
//! | written form of | column | key of the element | value |
//! |---|---|---|---|
//! | an element of a set, or a key of a map | the annotation of its column | as in that column | the form |
//! | the clustering key | [`CLUSTERING_FORMS`] | the time to live u32 | a tuple, with null for each value that needs no form |
//!
//! The annotation of a collection gets each deletion of that collection too. The form of a clustering key must last as long as any
//! cell that was written with it, so each time to live has its own element.

use bytes::Bytes;
use core_types::{ColumnId, Element};

use super::{CqlType, Native, keys};

/// Column of the written forms of the clustering key.
pub(crate) const CLUSTERING_FORMS: ColumnId = ColumnId::ROW_MARKER.annotation();

/// Returns whether a value of this type can contain a `decimal`.
pub(crate) fn has_decimals(ty: &CqlType) -> bool {
    match ty {
        CqlType::Native(native) => *native == Native::Decimal,
        CqlType::List(inner) | CqlType::Set(inner) | CqlType::Vector(inner, _) | CqlType::Frozen(inner) => {
            has_decimals(inner)
        }
        CqlType::Map(key, value) => has_decimals(key) || has_decimals(value),
        CqlType::Tuple(parts) => parts.iter().any(has_decimals),
        CqlType::Udt(udt) => udt.fields.iter().any(|(_, ty)| has_decimals(ty)),
        CqlType::Custom(_) => false,
    }
}

/// Returns the type of the elements or keys of a set or map that is not frozen, if they can need a written form.
pub(crate) fn annotated_key_type(ty: &CqlType) -> Option<&CqlType> {
    match ty {
        CqlType::Set(key) | CqlType::Map(key, _) => has_decimals(key).then_some(key),
        _ => None,
    }
}

/// Returns `value` if its encoding as a key would lose a scale.
pub(crate) fn written_form(ty: &CqlType, value: &Bytes) -> Option<Bytes> {
    let is_restored =
        || keys::take(ty, false, &keys::encoded(ty, value)).is_some_and(|(back, _)| back == *value);
    (has_decimals(ty) && !is_restored()).then(|| value.clone())
}

/// Returns the live written forms in the annotation `column`, with their keys. `elements` are those of a row, in ascending order.
pub(crate) fn forms_in(
    elements: &[Element],
    column: ColumnId,
    now_seconds: u32,
) -> impl Iterator<Item = (&Bytes, &Bytes)> {
    debug_assert!(column.annotated().is_some(), "only annotations have written forms");
    let start = elements.partition_point(|element| element.column < column);
    let own = elements[start..].iter().take_while(move |element| element.column == column);
    own.filter(move |element| element.cell.is_live(now_seconds))
        .filter_map(|element| Some((&element.key, element.cell.value.as_ref()?)))
}
