//! Selects the function that fits the name and the arguments of a call, with the rules and error texts of Cassandra.

use super::{Aggregate, Function, collections, json, masking, operators, overloads::overloads, vectors};
use crate::{
    cql_error::CqlError,
    planner::{select::Operand, value::is_assignable},
    syntax::{Arithmetic, NEGATION, Term},
    types::{CqlType, Native, common_type_of, preferred_type},
};

/// A function with the types of its arguments and of its result.
#[derive(Clone, Debug)]
pub(in crate::planner) struct Signature {
    pub(in crate::planner) function: Callee,
    pub(in crate::planner) arguments: Vec<CqlType>,
    pub(in crate::planner) result: CqlType,
}

/// The function that a call invokes: a scalar function or an aggregate.
#[derive(Clone, Debug)]
pub(in crate::planner) enum Callee {
    Scalar(Function),
    Aggregate(Aggregate),
}

impl From<Function> for Callee {
    fn from(function: Function) -> Callee {
        Callee::Scalar(function)
    }
}

impl From<Aggregate> for Callee {
    fn from(aggregate: Aggregate) -> Callee {
        Callee::Aggregate(aggregate)
    }
}

/// The degree to which an argument fits the type of a parameter.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Fit {
    /// The argument cannot be passed.
    None,
    /// The argument can be converted to the type.
    Weak,
    /// The argument has exactly this type.
    Exact,
}

pub(in crate::planner) enum Argument<'t> {
    Typed(CqlType),
    /// The result of arithmetic such as `1 + 2`, with its preferred type. The result can also have another type,
    /// because the literals in it can. The type is `None` if the term is ambiguous or invalid. Planning such a term
    /// returns an error.
    Calculated(Option<CqlType>),
    /// A literal, a bind marker or another term whose type depends on the function to which it is passed.
    Term(&'t Term),
    /// A part of the SELECT clause whose type depends on the function to which it is passed.
    Operand(&'t Operand<'t>),
}

impl Signature {
    pub(super) fn new(function: impl Into<Callee>, arguments: &[Native], result: Native) -> Signature {
        let arguments = arguments.iter().copied().map(CqlType::Native).collect();
        Signature { function: function.into(), arguments, result: CqlType::Native(result) }
    }

    fn fit(&self, args: &[Argument<'_>]) -> Result<Fit, CqlError> {
        if args.len() != self.arguments.len() {
            return Ok(Fit::None);
        }
        let mut worst = Fit::Exact;
        for (arg, ty) in args.iter().zip(&self.arguments) {
            worst = worst.min(arg.fit(ty)?);
        }
        Ok(worst)
    }

    fn text(&self, name: &str) -> String {
        let arguments: Vec<String> = self.arguments.iter().map(CqlType::to_string).collect();
        format!("system.{name} : ({}) -> {}", arguments.join(", "), self.result)
    }
}

impl<'t> Argument<'t> {
    pub(in crate::planner) fn of(term: &'t Term) -> Argument<'t> {
        match term {
            Term::Call { name, args } => match result_type(name, args) {
                Some(ty) if !name.starts_with('_') => Argument::Typed(ty),
                ty => Argument::Calculated(ty),
            },
            // A tuple with one element is a term in parentheses.
            Term::Tuple(items) if items.len() == 1 => Argument::of(&items[0]),
            Term::TypeHint { ty, .. } => CqlType::from_expr(ty).map_or(Argument::Term(term), Argument::Typed),
            term => Argument::Term(term),
        }
    }

    /// Returns true if the argument can be passed as a value of the type `ty`.
    pub(in crate::planner) fn fits(&self, ty: &CqlType) -> Result<bool, CqlError> {
        Ok(self.fit(ty)? != Fit::None)
    }

    fn fit(&self, ty: &CqlType) -> Result<Fit, CqlError> {
        let is_exact = self.known_type().is_some_and(|own| own.unfrozen() == ty.unfrozen());
        let can_be_passed = match self {
            _ if is_exact => return Ok(Fit::Exact),
            Argument::Typed(own) => ty.accepts(own),
            Argument::Calculated(_) => true,
            Argument::Term(term) => is_assignable(term, ty)?,
            Argument::Operand(operand) => operand.is_assignable(ty)?,
        };
        Ok(if can_be_passed { Fit::Weak } else { Fit::None })
    }

    /// Returns the type that the argument has or prefers. Returns `None` if any type is as good as another, as for a
    /// bind marker.
    pub(in crate::planner) fn known_type(&self) -> Option<CqlType> {
        let boxed = |ty| Box::new(ty);
        let common =
            |terms: &[Term]| common_type_of(terms.iter().filter_map(|term| Argument::of(term).known_type()));
        match self {
            Argument::Typed(ty) => Some(ty.clone()),
            Argument::Calculated(ty) => ty.clone(),
            Argument::Operand(operand) => operand.known_type(),
            Argument::Term(Term::Literal(literal)) => preferred_type(literal).map(CqlType::Native),
            Argument::Term(Term::List(items)) => {
                common(items).map(|element| CqlType::Frozen(boxed(CqlType::List(boxed(element)))))
            }
            Argument::Term(Term::Set(items)) => {
                common(items).map(|element| CqlType::Frozen(boxed(CqlType::Set(boxed(element)))))
            }
            Argument::Term(_) => None,
        }
    }

    /// Returns the number of elements if the argument is a literal of a list or vector.
    pub(super) fn list_len(&self) -> Option<usize> {
        match self {
            Argument::Term(Term::List(items)) => Some(items.len()),
            Argument::Operand(operand) => operand.list_len(),
            _ => None,
        }
    }

    pub(super) fn is_marker(&self) -> bool {
        matches!(self, Argument::Term(Term::Marker(_)))
    }
}

/// Returns the type of the result of a function call. Returns `None` if the type depends on where the result is used,
/// or if the call is invalid.
fn result_type(name: &str, args: &[Term]) -> Option<CqlType> {
    let arguments: Vec<Argument<'_>> = args.iter().map(Argument::of).collect();
    Some(resolve(name, &arguments, None, &|_| String::new()).ok()??.result)
}

/// Selects the function `name` that accepts these arguments. `receiver` is the type to which the result is assigned, if
/// it is known. `shown` returns the text of an argument for error messages. Returns `None` if no function has this
/// name.
///
/// # Errors
/// Fails if the arguments match no function of this name, or more than one.
pub(in crate::planner) fn resolve(
    name: &str,
    args: &[Argument<'_>],
    receiver: Option<&CqlType>,
    shown: &dyn Fn(usize) -> String,
) -> Result<Option<Signature>, CqlError> {
    if let (Some(operator), [left, right]) = (Arithmetic::named(name), args) {
        return operators::resolve(operator, left, right, receiver, shown).map(Some);
    }
    for resolve in [collections::resolve, json::resolve, masking::resolve, vectors::resolve] {
        if let Some(signature) = resolve(name, args, receiver, shown)? {
            return Ok(Some(signature));
        }
    }
    let mut known = overloads(name);
    if known.len() > 1 {
        return pick(name, &known, args, receiver).map(Some);
    }
    let Some(only) = known.pop() else {
        return Ok(None);
    };
    check_arity(name, only.arguments.len(), args.len())?;
    for (i, (arg, ty)) in args.iter().zip(&only.arguments).enumerate() {
        if !arg.fits(ty)? {
            return Err(wrong_argument(name, i, &shown(i), ty));
        }
    }
    Ok(Some(only))
}

/// Selects one of several functions with the same name.
fn pick(
    name: &str,
    known: &[Signature],
    args: &[Argument<'_>],
    receiver: Option<&CqlType>,
) -> Result<Signature, CqlError> {
    let mut fitting = Vec::new();
    for signature in known {
        if receiver.is_some_and(|receiver| !receiver.accepts(&signature.result)) {
            continue;
        }
        match signature.fit(args)? {
            Fit::Exact => return Ok(signature.clone()),
            Fit::Weak => fitting.push(signature),
            Fit::None => {}
        }
    }
    let texts = |signatures: &[&Signature]| {
        signatures.iter().map(|signature| signature.text(name)).collect::<Vec<_>>().join(", ")
    };
    let keyspace = if name.starts_with("cast_as_") { "system." } else { "" };
    Err(CqlError::Invalid(match fitting.as_slice() {
        [one] => return Ok((*one).clone()),
        [] => format!(
            "Invalid call to function {keyspace}{name}, none of its type signatures match (known type signatures: {})",
            texts(&known.iter().collect::<Vec<_>>())
        ),
        _ if name == NEGATION => "Ambiguous negation: use type casts to disambiguate".to_owned(),
        several => format!(
            "Ambiguous call to function {name} (can be matched by following signatures: {}): use type casts to \
             disambiguate",
            texts(several)
        ),
    }))
}

/// Checks the number of arguments in a function call.
///
/// # Errors
/// Fails if `given` differs from `required`.
pub(in crate::planner) fn check_arity(name: &str, required: usize, given: usize) -> Result<(), CqlError> {
    if required == given {
        return Ok(());
    }
    Err(CqlError::Invalid(format!(
        "Invalid number of arguments in call to function system.{name}: {required} required but {given} provided"
    )))
}

pub(in crate::planner) fn wrong_argument(name: &str, position: usize, shown: &str, ty: &CqlType) -> CqlError {
    CqlError::Invalid(format!(
        "Type error: {shown} cannot be passed as argument {position} of function system.{name} of type {ty}"
    ))
}
