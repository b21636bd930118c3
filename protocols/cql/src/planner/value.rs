//! Defines [`Value`], a term that the executor evaluates at each execution, and [`MarkerBinder`], which collects the
//! metadata of bind markers.

mod json_row;
mod literals;

use std::sync::Arc;

use bytes::Bytes;

pub(super) use self::{json_row::JsonRow, literals::is_assignable};
use super::{
    functions::{self, EvaluationContext, Function},
    where_clause::token_of_values,
};
use crate::{
    cql_error::CqlError,
    table_metadata::{ColumnMetadata, TableMetadata},
};
use crate::{
    messages::{BoundValue, ColumnSpec, MarkerMetadata},
    syntax::{Marker, Term},
    types::{
        CqlType, Native,
        composite::{split_tuple, take_value},
        literal_value, partition_key,
        sorted::normalized,
        validate,
    },
};

/// A term in an execution plan, with a known data type. The value of the term may depend on data that is only available
/// at execution: values sent by the client, the clock or random numbers.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Value {
    /// A constant, as a serialized value. `None` means null.
    Constant(Option<Bytes>),
    Marker {
        index: usize,
        ty: CqlType,
    },
    /// The value of the column with this index in the JSON object that the client sends for a bind marker.
    JsonColumn {
        marker: usize,
        row: Arc<JsonRow>,
        column: usize,
    },
    /// A function call. `name` is the name of the function in the statement.
    Call {
        name: String,
        function: Function,
        args: Vec<Value>,
    },
    /// The token of a partition key with these components.
    Token(Vec<Value>),
    /// The component with this index of a tuple that the client sends as one value, as in `(a, b) = ?`. `name` is the
    /// name of the tuple.
    Component {
        tuple: Box<Value>,
        name: String,
        index: usize,
    },
    List(Vec<Value>),
    /// A set. `element` is the type of its elements.
    Set {
        element: CqlType,
        items: Vec<Value>,
    },
    /// A map. `key` is the type of its keys.
    Map {
        key: CqlType,
        entries: Vec<(Value, Value)>,
    },
    Tuple(Vec<Value>),
    /// A value of the user-defined type `name`: all its fields with their names.
    Udt {
        name: String,
        fields: Vec<(String, Value)>,
    },
    /// A vector. `element` is the type of its elements.
    Vector {
        element: CqlType,
        items: Vec<Value>,
    },
}

impl Value {
    /// Returns the values from which this value is computed.
    fn parts(&self) -> Vec<&Value> {
        match self {
            Value::Constant(_) | Value::Marker { .. } | Value::JsonColumn { .. } => Vec::new(),
            Value::Call { args: parts, .. }
            | Value::Token(parts)
            | Value::List(parts)
            | Value::Set { items: parts, .. }
            | Value::Tuple(parts)
            | Value::Vector { items: parts, .. } => parts.iter().collect(),
            Value::Map { entries, .. } => entries.iter().flat_map(|(key, value)| [key, value]).collect(),
            Value::Udt { fields, .. } => fields.iter().map(|(_, value)| value).collect(),
            Value::Component { tuple, .. } => vec![&**tuple],
        }
    }
}

/// The values of an IN relation.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum InList {
    Values(Vec<Value>),
    /// One bind marker for the whole list, as in `IN ?`.
    Marker {
        index: usize,
        element: CqlType,
    },
}

/// The result of evaluating a [`Value`].
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Evaluated {
    Null,
    Unset,
    Value(Bytes),
}

/// Evaluates a value for one execution. Sets and maps are sorted and have no duplicates, whether they are literals or
/// were sent by the client.
///
/// # Errors
/// Fails if a value sent by the client is invalid for its data type, or if a part of a literal or an argument of a
/// function is null or unset but must not be.
pub(crate) fn evaluate(value: &Value, context: &EvaluationContext<'_>) -> Result<Evaluated, CqlError> {
    runtime::request_memory::check()?;
    match value {
        Value::Constant(None) => Ok(Evaluated::Null),
        Value::Constant(Some(bytes)) => Ok(Evaluated::Value(bytes.clone())),
        Value::Marker { index, ty } => match context.bound(*index)? {
            BoundValue::Null => Ok(Evaluated::Null),
            BoundValue::Unset => Ok(Evaluated::Unset),
            BoundValue::Value(bytes) => {
                validate(ty, bytes)?;
                Ok(Evaluated::Value(normalized(ty, bytes)))
            }
        },
        Value::JsonColumn { marker, row, column } => row.sent_value(*marker, *column, context),
        Value::Token(components) => {
            let mut key = Vec::with_capacity(components.len());
            for component in components {
                match evaluate(component, context)? {
                    Evaluated::Value(bytes) => key.push(bytes),
                    Evaluated::Null => return Ok(Evaluated::Null),
                    Evaluated::Unset => return Ok(Evaluated::Unset),
                }
            }
            let token = partition_key::partition_token(&partition_key::partition_key(&key)?);
            Ok(Evaluated::Value(Bytes::copy_from_slice(&token.to_be_bytes())))
        }
        Value::Component { tuple, name, index } => {
            let problem = match evaluate(tuple, context)? {
                Evaluated::Value(bytes) => {
                    let component = split_tuple(&bytes).and_then(|parts| parts.into_iter().nth(*index));
                    return Ok(component.flatten().map_or(Evaluated::Null, Evaluated::Value));
                }
                Evaluated::Null => "null",
                Evaluated::Unset => "unset",
            };
            Err(CqlError::Invalid(format!("Invalid {problem} value for tuple {name}")))
        }
        Value::Call { name, function, args } => {
            let mut evaluated = Vec::with_capacity(args.len());
            for arg in args {
                evaluated.push(match evaluate(arg, context)? {
                    Evaluated::Value(bytes) => Some(bytes),
                    Evaluated::Null => None,
                    Evaluated::Unset => {
                        return Err(CqlError::Invalid(format!(
                            "Invalid unset value for argument in call to function {name}"
                        )));
                    }
                });
            }
            Ok(functions::call(function, &evaluated, context)?.map_or(Evaluated::Null, Evaluated::Value))
        }
        Value::List(_)
        | Value::Set { .. }
        | Value::Map { .. }
        | Value::Tuple(_)
        | Value::Udt { .. }
        | Value::Vector { .. } => literals::evaluate(value, &|part| evaluate(part, context)),
    }
}

/// Evaluates the values of an IN relation on `column`. If the client sent the whole list as one value, this value is
/// split into its elements.
///
/// # Errors
/// Fails like [`evaluate`], and also if the list itself is null or unset.
pub(crate) fn evaluate_list(
    list: &InList,
    column: &str,
    context: &EvaluationContext<'_>,
) -> Result<Vec<Evaluated>, CqlError> {
    match list {
        InList::Values(values) => values.iter().map(|value| evaluate(value, context)).collect(),
        InList::Marker { index, element } => match context.bound(*index)? {
            BoundValue::Null => {
                Err(CqlError::Invalid(format!("Invalid null value for column {column} in an IN condition")))
            }
            BoundValue::Unset => Err(CqlError::Invalid(format!("Invalid unset value for column {column}"))),
            BoundValue::Value(bytes) => list_elements(bytes, element),
        },
    }
}

/// Evaluates the bind marker `index` for a list of tuples, and returns the components of each tuple. The tuples have
/// the type `tuple`.
///
/// # Errors
/// Fails like [`evaluate_list`], and also if a tuple is null.
pub(crate) fn evaluate_tuples(
    index: usize,
    tuple: &CqlType,
    context: &EvaluationContext<'_>,
) -> Result<Vec<Vec<Evaluated>>, CqlError> {
    let list = InList::Marker { index, element: tuple.clone() };
    let components = |evaluated: Evaluated| -> Result<Vec<Evaluated>, CqlError> {
        let Evaluated::Value(bytes) = evaluated else {
            return Err(CqlError::invalid("Invalid null value for a tuple in an IN condition"));
        };
        let mut components = split_tuple(&bytes).unwrap_or_default();
        // Components at the end of a tuple may be missing.
        components.resize(tuple.parts().len(), None);
        let components = components.into_iter();
        Ok(components.map(|component| component.map_or(Evaluated::Null, Evaluated::Value)).collect())
    };
    evaluate_list(&list, "tuple", context)?.into_iter().map(components).collect()
}

/// Splits a serialized list into its elements. Null elements are allowed, because an IF condition may compare a column
/// with null.
fn list_elements(bytes: &Bytes, element: &CqlType) -> Result<Vec<Evaluated>, CqlError> {
    let too_short = || CqlError::invalid("Not enough bytes to read a list");
    let (count, mut rest) = bytes.split_first_chunk::<4>().ok_or_else(too_short)?;
    let count = usize::try_from(i32::from_be_bytes(*count)).map_err(|_| too_short())?;
    // Each element has at least 4 bytes, for its length.
    if count > rest.len() / 4 {
        return Err(too_short());
    }
    let mut elements = Vec::with_capacity(count);
    for _ in 0..count {
        elements.push(match take_value(&mut rest).ok_or_else(too_short)? {
            Some(value) => {
                validate(element, value)?;
                Evaluated::Value(normalized(element, &bytes.slice_ref(value)))
            }
            None => Evaluated::Null,
        });
    }
    if rest.is_empty() {
        Ok(elements)
    } else {
        Err(CqlError::invalid("Unexpected extraneous bytes after list value"))
    }
}

/// Collects the metadata of bind markers while a statement is planned.
pub(super) struct MarkerBinder {
    specs: Vec<Option<ColumnSpec>>,
    partition_key: Vec<u16>,
    /// The table of the current statement, for the function `token`.
    pub(super) table: Option<Arc<TableMetadata>>,
}

impl MarkerBinder {
    pub(super) fn new(count: usize) -> MarkerBinder {
        MarkerBinder { specs: vec![None; count], partition_key: Vec::new(), table: None }
    }

    /// Records the name and type of a marker, and returns the marker's index. `name` is the name of the column or
    /// parameter for which the marker supplies the value. Clients see `name` if the statement itself does not name the
    /// marker.
    pub(super) fn declare(&mut self, marker: &Marker, name: &str, ty: &CqlType) -> usize {
        let name: Arc<str> = marker.name.as_deref().unwrap_or(name).into();
        if let Some(spec) = self.specs.get_mut(marker.index) {
            *spec = Some(ColumnSpec { name, ty: ty.clone() });
        }
        marker.index
    }

    /// Plans a term that is the value of `column`.
    pub(super) fn column_value(&mut self, term: &Term, column: &ColumnMetadata) -> Result<Value, CqlError> {
        self.value(term, &column.name, &column.ty)
    }

    /// Plans a term that must have the type `ty`. `name` is the name of the column or parameter that receives the
    /// value, for error messages and marker metadata.
    pub(super) fn value(&mut self, term: &Term, name: &str, ty: &CqlType) -> Result<Value, CqlError> {
        match term {
            Term::Null if ty.native() == Some(Native::Counter) => {
                Err(CqlError::invalid("Invalid null value for counter increment/decrement"))
            }
            Term::Null => Ok(Value::Constant(None)),
            Term::Literal(literal) => Ok(Value::Constant(Some(literal_value(ty, literal, name)?))),
            Term::Marker(marker) => {
                Ok(Value::Marker { index: self.declare(marker, name, ty), ty: ty.clone() })
            }
            Term::Call { name: function, args } => match self.table.clone() {
                Some(table) if function == "token" => {
                    functions::check_result(function, &CqlType::BIGINT, name, ty)?;
                    token_of_values(&table, args, self)
                }
                _ => functions::bind_call(function, args, ty, name, self),
            },
            Term::TypeHint { ty: hint, term: hinted } => {
                let hinted_type = CqlType::from_expr(hint)?;
                if !literals::is_assignable(hinted, &hinted_type)? {
                    return Err(CqlError::Invalid(format!("Cannot cast value {hinted} to type {hint}")));
                }
                if !ty.accepts(&hinted_type) {
                    return Err(CqlError::Invalid(format!(
                        "Cannot assign value {term} to {name} of type {ty}"
                    )));
                }
                self.value(hinted, name, ty)
            }
            Term::List(_) | Term::Set(_) | Term::Map(_) | Term::Tuple(_) | Term::Udt(_) => {
                self.literal(term, name, ty)
            }
        }
    }

    /// Records which markers supply the partition key, so that drivers can find a replica. `values` has the index of
    /// the marker for each key component. If a component has no marker, no indexes are recorded.
    pub(super) fn route_by(&mut self, values: impl IntoIterator<Item = Option<usize>>) {
        let indexes: Option<Vec<u16>> =
            values.into_iter().map(|index| index.and_then(|index| u16::try_from(index).ok())).collect();
        self.partition_key = indexes.unwrap_or_default();
    }

    /// Returns the metadata of all markers. `metadata` is the table that the statement uses, if any.
    ///
    /// # Errors
    /// Fails if the statement has a marker in a position that does not support markers.
    pub(super) fn finish(self, metadata: Option<&TableMetadata>) -> Result<MarkerMetadata, CqlError> {
        let markers = self.specs.into_iter().collect::<Option<Vec<_>>>();
        let markers = markers.ok_or_else(|| CqlError::unsupported("a bind marker in this place"))?;
        let (keyspace, table) = match metadata {
            Some(metadata) => (metadata.keyspace.clone(), metadata.name.clone()),
            None => Default::default(),
        };
        Ok(MarkerMetadata { keyspace, table, markers, partition_key_markers: self.partition_key })
    }
}
