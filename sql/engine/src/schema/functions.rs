//! The definition of a function or a procedure. A quoted body is text, whose names are resolved when it runs.

use std::sync::Arc;

use serde::{Deserialize, Serialize};
use sql_functions::Declared;
use sql_syntax::ast::{ParameterMode, QualifiedName};
use sql_types::{RecordField, SqlType};

use super::{DatabaseSchema, DeclaredType, PG_TEMP};
use crate::{access::Access, stored_expression::StoredExpression};

/// OID of the type `trigger`, which has no values.
pub(crate) const TRIGGER_TYPE: u32 = 2279;

/// The types that only parameters and results can have, each with its OID and the arguments that it accepts.
pub(crate) const PSEUDO_TYPES: [(&str, u32, Declared); 7] = [
    ("trigger", TRIGGER_TYPE, Declared::Type(SqlType::VOID)),
    ("anyelement", 2283, Declared::AnyElement),
    ("anyarray", 2277, Declared::AnyArray),
    ("anynonarray", 2776, Declared::AnyNonArray),
    ("anyenum", 3500, Declared::AnyEnum),
    ("anycompatible", 5077, Declared::Compatible),
    ("anycompatiblearray", 5078, Declared::CompatibleArray),
];

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub(crate) struct Function {
    pub(crate) oid: u32,
    pub(crate) namespace: u32,
    pub(crate) name: String,
    pub(crate) is_procedure: bool,
    pub(crate) parameters: Vec<Parameter>,
    /// The type of the result, or of each value in the set. It is `record` for several outputs.
    pub(crate) result: ParameterType,
    pub(crate) returns_set: bool,
    /// `false` for the language SQL.
    pub(crate) is_plpgsql: bool,
    pub(crate) body: String,
    /// The search path at the creation, if the body follows `RETURN` or `BEGIN ATOMIC`. The caller's path does not apply to its names.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) body_path: Option<String>,
    /// The statements of such a body with the objects that they name. It is [written](StoredExpression::written) unless all are queries.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) stored_body: Option<StoredExpression>,
    /// Replaces the body of an aggregate.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) aggregate: Option<AggregateSteps>,
    /// Immutable (`i`), stable (`s`) or volatile (`v`).
    pub(crate) volatility: char,
    pub(crate) is_strict: bool,
    pub(crate) is_security_definer: bool,
    /// The names and values of the variables that are set while the function runs.
    pub(crate) settings: Vec<(String, String)>,
    /// Only the catalog shows this and the next three properties.
    pub(crate) is_leakproof: bool,
    pub(crate) parallel: char,
    pub(crate) cost: f32,
    pub(crate) rows: f32,
    pub(crate) comment: Option<String>,
    pub(crate) access: Access,
}

/// Says how an aggregate computes its result.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub(crate) struct AggregateSteps {
    /// Gets the state and the arguments of a row, and returns the next state.
    pub(crate) transition: Callee,
    pub(crate) state: ParameterType,
    /// The text of the first state.
    pub(crate) initial: Option<String>,
    /// Turns the last state into the result.
    pub(crate) finisher: Option<Callee>,
}

/// Names a function of a user by its OID, or a built-in one by its name.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub(crate) enum Callee {
    Defined(u32),
    BuiltIn(String),
}

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub(crate) struct Parameter {
    /// Empty if the parameter has no name.
    pub(crate) name: String,
    pub(crate) mode: ParameterMode,
    pub(crate) declared: ParameterType,
    pub(crate) default: Option<StoredExpression>,
}

#[derive(Clone, Copy, Debug, PartialEq, Serialize, Deserialize)]
pub(crate) enum ParameterType {
    Known(DeclaredType),
    /// The OID of one of the [`PSEUDO_TYPES`].
    Pseudo(u32),
}

impl ParameterType {
    pub(crate) const TRIGGER: ParameterType = ParameterType::Pseudo(TRIGGER_TYPE);

    pub(crate) fn oid(self) -> u32 {
        match self {
            ParameterType::Known(declared) => declared.shown().0.oid(),
            ParameterType::Pseudo(oid) => oid,
        }
    }

    /// Returns the form in which the choice among overloads needs the type.
    pub(crate) fn accepted(self) -> Declared {
        match self {
            ParameterType::Known(declared) => Declared::Type(declared.sql_type),
            ParameterType::Pseudo(oid) => {
                PSEUDO_TYPES.iter().find(|own| own.1 == oid).map_or(Declared::Any, |own| own.2)
            }
        }
    }

    pub(crate) fn is_polymorphic(self) -> bool {
        !matches!(self.accepted(), Declared::Type(_))
    }

    /// Returns whether both types are polymorphic, and have the same element in each call.
    pub(crate) fn is_in_family_of(self, other: ParameterType) -> bool {
        let is_compatible =
            |own: ParameterType| matches!(own.accepted(), Declared::Compatible | Declared::CompatibleArray);
        self.is_polymorphic() && other.is_polymorphic() && is_compatible(self) == is_compatible(other)
    }

    /// Returns the type in a call whose polymorphic types have this `element`.
    pub(crate) fn in_call(self, element: SqlType) -> DeclaredType {
        match (self, self.accepted()) {
            (ParameterType::Known(declared), _) => declared,
            (_, Declared::AnyArray | Declared::CompatibleArray) => element.array().into(),
            _ => element.into(),
        }
    }
}

impl Parameter {
    pub(crate) fn is_input(&self) -> bool {
        !matches!(self.mode, ParameterMode::Out | ParameterMode::Table)
    }

    pub(crate) fn is_output(&self) -> bool {
        !matches!(self.mode, ParameterMode::In | ParameterMode::Variadic)
    }
}

impl Function {
    pub(crate) fn inputs(&self) -> impl Iterator<Item = &Parameter> {
        self.parameters.iter().filter(|parameter| parameter.is_input())
    }

    /// Returns the OIDs of the types of the inputs. Together with the name, they identify the function in its namespace.
    pub(crate) fn input_types(&self) -> Vec<u32> {
        self.inputs().map(|parameter| parameter.declared.oid()).collect()
    }

    /// Returns the word by which messages call the function.
    pub(crate) fn noun(&self) -> &'static str {
        if self.is_procedure { "procedure" } else { "function" }
    }

    /// Returns what a declared type stands for in a call whose first inputs have the types `arguments`.
    pub(crate) fn type_in_call(&self, declared: ParameterType, arguments: &[SqlType]) -> DeclaredType {
        let found = self.inputs().zip(arguments).find(|(input, _)| input.declared.is_in_family_of(declared));
        declared.in_call(found.map_or(SqlType::TEXT, |(input, given)| match input.declared.accepted() {
            Declared::AnyArray | Declared::CompatibleArray => given.element().unwrap_or(*given),
            _ => *given,
        }))
    }

    /// Describes the output parameters as the fields of a row, in a call whose inputs have the types `arguments`.
    pub(crate) fn output_fields(&self, arguments: &[SqlType]) -> Arc<[RecordField]> {
        let field = |(parameter, number): (&Parameter, usize)| RecordField {
            name: if parameter.name.is_empty() { format!("column{number}") } else { parameter.name.clone() },
            sql_type: self.type_in_call(parameter.declared, arguments).sql_type,
            modifier: -1,
            collation: None,
        };
        self.parameters.iter().filter(|parameter| parameter.is_output()).zip(1..).map(field).collect()
    }

    /// Returns whether the result is a row of the output parameters.
    pub(crate) fn returns_outputs(&self) -> bool {
        self.parameters.iter().filter(|parameter| parameter.is_output()).count()
            > usize::from(!self.is_procedure)
    }

    /// Returns whether the result is `void`, as it is for a procedure without outputs.
    pub(crate) fn returns_nothing(&self) -> bool {
        self.result == ParameterType::Known(SqlType::VOID.into())
    }

    /// Returns whether the default of a parameter calls a function of a user. Such calls must not form a cycle.
    pub(crate) fn has_calls_in_defaults(&self, schema: &DatabaseSchema) -> bool {
        self.objects_of_signature().any(|oid| schema.functions.contains_key(&oid))
    }

    /// Returns the stored body, if it replaces the text.
    pub(crate) fn printed_body(&self) -> Option<&StoredExpression> {
        self.stored_body.as_ref().filter(|body| body.written().is_none())
    }

    /// Lists the OIDs of the other definitions that the function needs.
    pub(crate) fn objects(&self) -> impl Iterator<Item = u32> {
        let of_body =
            self.stored_body.iter().flat_map(StoredExpression::objects).filter(|oid| *oid != self.oid);
        self.objects_of_signature().chain(of_body)
    }

    /// Lists the OIDs of the definitions that the parameters, the result and the steps of an aggregate name.
    pub(crate) fn objects_of_signature(&self) -> impl Iterator<Item = u32> {
        let types = self
            .parameters
            .iter()
            .map(|parameter| parameter.declared)
            .chain([self.result])
            .chain(self.aggregate.iter().map(|steps| steps.state));
        let callees =
            self.aggregate.iter().flat_map(|steps| steps.finisher.iter().chain([&steps.transition]));
        let callees =
            callees.filter_map(|callee| if let Callee::Defined(oid) = callee { Some(*oid) } else { None });
        let defaults = self
            .parameters
            .iter()
            .flat_map(|parameter| &parameter.default)
            .flat_map(StoredExpression::objects);
        types
            .filter_map(|declared| declared.in_call(SqlType::TEXT).definition())
            .chain(defaults)
            .chain(callees)
    }
}

/// Returns whether a text in lower case has `name` as a word. With `may_be_qualified`, a word after a dot counts too.
pub(crate) fn mentions(text: &str, name: &str, may_be_qualified: bool) -> bool {
    let is_of_name = |character: char| character.is_alphanumeric() || character == '_';
    text.match_indices(&name.to_lowercase()).any(|(at, found)| {
        let (before, after) = (&text[..at], &text[at + found.len()..]);
        let is_qualified = before.trim_end_matches('"').ends_with('.');
        !before.ends_with(is_of_name) && !after.starts_with(is_of_name) && (may_be_qualified || !is_qualified)
    })
}

impl DatabaseSchema {
    /// Lists the functions and procedures with this name along the search path. An earlier one hides those with equal inputs.
    pub(crate) fn functions_named(
        &self,
        name: &QualifiedName,
        search_path: &[String],
    ) -> Vec<&Arc<Function>> {
        let named = Vec::from_iter(self.functions.values().filter(|function| function.name == name.name));
        let mut found: Vec<&Arc<Function>> = Vec::new();
        let namespaces = if named.is_empty() { Vec::new() } else { self.namespaces_for(name, search_path) };
        // Everyone may create temporary functions, so these could otherwise replace those that others call.
        for namespace in namespaces.into_iter().filter(|oid| *oid != PG_TEMP || name.schema.is_some()) {
            let is_visible = |function: &&&Arc<Function>| {
                function.namespace == namespace
                    && found.iter().all(|earlier| earlier.input_types() != function.input_types())
            };
            found.extend(Vec::from_iter(named.iter().filter(is_visible).copied()));
        }
        found
    }
}
