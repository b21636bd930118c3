//! Defines the functions that accept many types of arguments: `min`, `max` and `to_json` accept any type, and functions
//! such as `map_keys` accept any collection of a kind.

use bytes::Bytes;

use super::{
    Aggregate, AggregateState, Function, cannot_infer,
    resolution::{Argument, Callee, Signature},
    wrong_count,
};
use crate::{
    cql_error::CqlError,
    types::{
        CqlType, Native,
        composite::{join_collection, split_collection, split_map},
        number::NUMERIC,
    },
};

#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum CollectionFunction {
    /// The keys of a map, as a set.
    Keys,
    /// The values of a map, as a list.
    Values,
    /// The number of elements.
    Count,
    /// An aggregate of the elements of a list or set.
    Aggregate(Aggregate),
}

/// Selects a function for the type of its argument. Returns `None` if the function `name` is not defined in this file.
/// The arguments are those of [`super::resolve`].
pub(super) fn resolve(
    name: &str,
    args: &[Argument<'_>],
    receiver: Option<&CqlType>,
    shown: &dyn Fn(usize) -> String,
) -> Result<Option<Signature>, CqlError> {
    let parameter = match name {
        "min" | "max" | "to_json" | "tojson" => "any",
        "map_keys" | "map_values" => "map",
        "collection_count" => "collection",
        "collection_min" | "collection_max" | "collection_sum" | "collection_avg" => "numeric_set_or_list",
        _ => return Ok(None),
    };
    let [argument] = args else {
        return Err(wrong_count(name, parameter));
    };
    let assumed = || receiver.filter(|_| matches!(name, "min" | "max")).cloned();
    let Some(ty) = argument.known_type().or_else(assumed) else {
        return Err(cannot_infer(name, parameter, &shown(0)));
    };
    let wrong = |wanted: &str| {
        Err(CqlError::Invalid(format!(
            "Function system.{name} requires a {wanted} argument, but found argument {} of type {ty}",
            shown(0)
        )))
    };
    let frozen = |ty| CqlType::Frozen(Box::new(ty));
    let (function, result): (Callee, CqlType) = match (name, ty.unfrozen()) {
        ("min", _) => (Aggregate::Min(ty.clone()).into(), ty.clone()),
        ("max", _) => (Aggregate::Max(ty.clone()).into(), ty.clone()),
        ("to_json" | "tojson", _) => (Function::ToJson(ty.clone()).into(), CqlType::Native(Native::Text)),
        ("map_keys", CqlType::Map(key, _)) => {
            (of_collection(CollectionFunction::Keys), frozen(CqlType::Set(key.clone())))
        }
        ("map_values", CqlType::Map(_, value)) => {
            (of_collection(CollectionFunction::Values), frozen(CqlType::List(value.clone())))
        }
        ("map_keys" | "map_values", _) => return wrong("map"),
        ("collection_count", _) if ty.is_collection() => {
            (of_collection(CollectionFunction::Count), CqlType::INT)
        }
        ("collection_count", _) => return wrong("collection"),
        (name, CqlType::List(element) | CqlType::Set(element)) => match element_aggregate(name, element) {
            Some(aggregate) => (of_collection(CollectionFunction::Aggregate(aggregate)), (**element).clone()),
            None => return wrong("numeric set/list"),
        },
        ("collection_min" | "collection_max", _) => return wrong("set or list"),
        _ => return wrong("numeric set/list"),
    };
    Ok(Some(Signature { function, arguments: vec![ty], result }))
}

fn of_collection(function: CollectionFunction) -> Callee {
    Function::Collection(function).into()
}

/// Returns the aggregate that a function such as `collection_sum` applies to elements of the type `ty`. Returns `None`
/// if the elements must be numbers but are not.
fn element_aggregate(name: &str, ty: &CqlType) -> Option<Aggregate> {
    let number = || ty.native().filter(|ty| NUMERIC.contains(ty));
    match name {
        "collection_min" => Some(Aggregate::Min(ty.clone())),
        "collection_max" => Some(Aggregate::Max(ty.clone())),
        "collection_sum" => number().map(Aggregate::Sum),
        _ => number().map(Aggregate::Average),
    }
}

/// Evaluates a function on a serialized collection.
pub(super) fn call(function: &CollectionFunction, collection: &Bytes) -> Result<Option<Bytes>, CqlError> {
    let entries = || split_map(collection).unwrap_or_default().into_iter();
    Ok(match function {
        CollectionFunction::Keys => {
            Some(join_collection(&entries().map(|(key, _)| key).collect::<Vec<_>>()).into())
        }
        CollectionFunction::Values => {
            Some(join_collection(&entries().map(|(_, value)| value).collect::<Vec<_>>()).into())
        }
        // A serialized collection begins with the number of its elements.
        CollectionFunction::Count => collection.get(..4).map(Bytes::copy_from_slice),
        CollectionFunction::Aggregate(aggregate) => {
            let mut state = AggregateState::new(aggregate);
            for element in split_collection(collection).unwrap_or_default() {
                state.add(Some(&element))?;
            }
            state.result()?
        }
    })
}
