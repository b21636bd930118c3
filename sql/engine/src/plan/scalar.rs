//! Expressions whose names and types are resolved.

use std::{cmp::Ordering, mem::discriminant, ops::Range, sync::Arc};

use sql_functions::ResolvedFunction;
use sql_types::{BaseType, Datum, SqlType, count_bytes, write_stored};

use crate::{schema::Sequence, system::SystemFunction};

/// Estimated memory of an expression without its operands.
pub(crate) const EXPRESSION_BYTES: usize = 128;

/// An expression that yields one value. Both sides of a comparison have the same type.
#[derive(Clone, Debug)]
pub(crate) enum Scalar {
    Constant(Datum),
    Slot(usize),
    /// A parameter of the statement, counted from 0.
    Parameter(usize),
    /// Evaluates the first expression once, and then the second, which reads that value as [`Scalar::Operand`].
    Let(Box<[Scalar; 2]>),
    Operand,
    Call(Box<Call>),
    System(CatalogFunction, Vec<Scalar>),
    Special(SpecialFunction, Vec<Scalar>),
    NextValue(Arc<Sequence>),
    Cast {
        operand: Box<Scalar>,
        from: SqlType,
        to: SqlType,
    },
    /// Enforces a length or precision.
    Fit {
        operand: Box<Scalar>,
        sql_type: SqlType,
        modifier: i32,
        is_explicit: bool,
    },
    Compare(Comparison, Box<[Scalar; 2]>),
    /// Compares two rows by the first pair of values that differ.
    CompareRows(Comparison, Vec<[Scalar; 2]>),
    IsDistinct(Box<[Scalar; 2]>),
    IsNull(Box<Scalar>),
    Not(Box<Scalar>),
    And(Vec<Scalar>),
    Or(Vec<Scalar>),
    /// Pairs of condition and result, and the result if no condition is true.
    Case(Vec<[Scalar; 2]>, Box<Scalar>),
    Coalesce(Vec<Scalar>),
    Quantified(Box<Quantified>),
    Subquery(Box<Subquery>),
}

/// Equal expressions give the same value. Constants must have the same stored form, because `1 month` equals `30 days`
/// in SQL.
impl PartialEq for Scalar {
    fn eq(&self, other: &Scalar) -> bool {
        use Scalar::*;
        let stored = |value| {
            let mut stored = Vec::new();
            write_stored(value, &mut stored);
            stored
        };
        let is_same_kind = match (self, other) {
            (Constant(one), Constant(other)) => {
                discriminant(one) == discriminant(other)
                    && count_bytes(one.memory_bytes() + other.memory_bytes()).is_ok()
                    && stored(one) == stored(other)
            }
            (Slot(one), Slot(other)) | (Parameter(one), Parameter(other)) => one == other,
            (Call(one), Call(other)) => return one == other,
            (Quantified(one), Quantified(other)) => return one == other,
            (Subquery(one), Subquery(other)) => return one == other,
            (System(one, _), System(other, _)) => one == other,
            (Special(one, _), Special(other, _)) => one == other,
            (NextValue(one), NextValue(other)) => one == other,
            (Cast { from, to, .. }, Cast { from: other_from, to: other_to, .. }) => {
                (from, to) == (other_from, other_to)
            }
            (
                Fit { modifier, is_explicit, .. },
                Fit { modifier: other, is_explicit: other_is_explicit, .. },
            ) => (modifier, is_explicit) == (other, other_is_explicit),
            (Compare(one, _), Compare(other, _)) | (CompareRows(one, _), CompareRows(other, _)) => {
                one == other
            }
            _ => discriminant(self) == discriminant(other),
        };
        is_same_kind && self.children() == other.children()
    }
}

#[derive(Clone, Debug)]
pub(crate) struct Call {
    pub(crate) function: ResolvedFunction,
    pub(crate) arguments: Vec<Scalar>,
}

impl PartialEq for Call {
    fn eq(&self, other: &Call) -> bool {
        let (own, others) = (&self.function, &other.function);
        own.name == others.name && own.arguments == others.arguments && self.arguments == other.arguments
    }
}

/// A function that reads the schema or the session's variables.
#[derive(Clone, Copy, Debug)]
pub(crate) struct CatalogFunction(pub(crate) &'static SystemFunction);

impl PartialEq for CatalogFunction {
    fn eq(&self, other: &CatalogFunction) -> bool {
        std::ptr::eq(self.0, other.0)
    }
}

/// A function that the executor computes itself.
#[derive(Clone, Copy, Debug, PartialEq)]
pub(crate) enum SpecialFunction {
    Greatest,
    Least,
    Array,
    Subscript,
    Slice,
    Sleep,
    NextValue,
    CurrentValue,
    LastValue,
    SetValue,
    Advisory(AdvisoryCall),
}

/// Says what a function such as `pg_advisory_lock` does.
#[derive(Clone, Copy, Debug, PartialEq)]
pub(crate) enum AdvisoryCall {
    /// Takes a lock until the end of the transaction, or else until the session unlocks it.
    Lock {
        is_shared: bool,
        is_of_transaction: bool,
        waits: bool,
    },
    Unlock {
        is_shared: bool,
    },
    UnlockAll,
}

#[derive(Clone, Copy, Debug, PartialEq)]
pub(crate) enum Comparison {
    Equal,
    NotEqual,
    Less,
    LessOrEqual,
    Greater,
    GreaterOrEqual,
}

/// Tests a value against any or all elements of an array.
#[derive(Clone, Debug, PartialEq)]
pub(crate) struct Quantified {
    pub(crate) left: Scalar,
    pub(crate) test: ElementTest,
    pub(crate) array: Scalar,
    pub(crate) is_all: bool,
}

#[derive(Clone, Debug, PartialEq)]
pub(crate) enum ElementTest {
    Compare(Comparison),
    /// `= ANY` on an array that is sorted.
    Search,
    /// Another operator, as a call without arguments.
    Operator(Call),
}

#[derive(Clone, Debug, PartialEq)]
pub(crate) struct Subquery {
    /// Position in [`Layout::subplans`](super::Layout::subplans).
    pub(crate) subplan: usize,
    pub(crate) kind: SubqueryKind,
    /// The slots of outer queries that the subquery reads.
    pub(crate) outer_slots: Vec<usize>,
}

#[derive(Clone, Debug, PartialEq)]
pub(crate) enum SubqueryKind {
    Value,
    Exists,
    Array,
    SortedArray,
    /// Tests whether the condition holds for any row.
    Any(Scalar),
}

impl Comparison {
    pub(crate) fn from_symbol(symbol: &str) -> Option<Comparison> {
        Some(match symbol {
            "=" => Comparison::Equal,
            "<>" => Comparison::NotEqual,
            "<" => Comparison::Less,
            "<=" => Comparison::LessOrEqual,
            ">" => Comparison::Greater,
            ">=" => Comparison::GreaterOrEqual,
            _ => return None,
        })
    }

    /// Returns the comparison that gives the same result if the two sides are exchanged.
    pub(crate) fn mirrored(self) -> Comparison {
        match self {
            Comparison::Less => Comparison::Greater,
            Comparison::LessOrEqual => Comparison::GreaterOrEqual,
            Comparison::Greater => Comparison::Less,
            Comparison::GreaterOrEqual => Comparison::LessOrEqual,
            symmetric => symmetric,
        }
    }

    pub(crate) fn holds(self, ordering: Ordering) -> bool {
        match self {
            Comparison::Equal => ordering.is_eq(),
            Comparison::NotEqual => ordering.is_ne(),
            Comparison::Less => ordering.is_lt(),
            Comparison::LessOrEqual => ordering.is_le(),
            Comparison::Greater => ordering.is_gt(),
            Comparison::GreaterOrEqual => ordering.is_ge(),
        }
    }
}

impl Scalar {
    pub(crate) const NULL: Scalar = Scalar::Constant(Datum::Null);

    pub(crate) fn negated(self) -> Scalar {
        Scalar::Not(Box::new(self))
    }

    /// Returns whether evaluating the expression only copies a value.
    pub(crate) fn is_simple(&self) -> bool {
        matches!(self, Scalar::Constant(_) | Scalar::Slot(_) | Scalar::Parameter(_))
    }

    /// Returns the expressions directly inside this one.
    pub(crate) fn children(&self) -> Vec<&Scalar> {
        match self {
            Scalar::Constant(_) | Scalar::Slot(_) | Scalar::Parameter(_) => Vec::new(),
            Scalar::Operand | Scalar::NextValue(_) => Vec::new(),
            Scalar::Let(pair) | Scalar::Compare(_, pair) | Scalar::IsDistinct(pair) => pair.iter().collect(),
            Scalar::Call(call) => call.arguments.iter().collect(),
            Scalar::System(_, list) | Scalar::Special(_, list) => list.iter().collect(),
            Scalar::And(list) | Scalar::Or(list) | Scalar::Coalesce(list) => list.iter().collect(),
            Scalar::Cast { operand, .. } | Scalar::Fit { operand, .. } => vec![operand],
            Scalar::IsNull(operand) | Scalar::Not(operand) => vec![operand],
            Scalar::CompareRows(_, pairs) => pairs.iter().flatten().collect(),
            Scalar::Case(branches, otherwise) => branches.iter().flatten().chain([&**otherwise]).collect(),
            Scalar::Quantified(quantified) => vec![&quantified.left, &quantified.array],
            Scalar::Subquery(subquery) => match &subquery.kind {
                SubqueryKind::Any(condition) => vec![condition],
                _ => Vec::new(),
            },
        }
    }

    /// Returns the slots that this expression reads without its children.
    pub(crate) fn own_slots(&self) -> &[usize] {
        match self {
            Scalar::Slot(slot) => std::slice::from_ref(slot),
            Scalar::Subquery(subquery) => &subquery.outer_slots,
            _ => &[],
        }
    }

    fn any(&self, test: &mut impl FnMut(&Scalar) -> bool) -> bool {
        test(self) || self.children().into_iter().any(|child| child.any(test))
    }

    /// Returns the number of expressions that this one consists of.
    pub(crate) fn size(&self) -> usize {
        1 + self.own_slots().len() / 8 + self.children().into_iter().map(Scalar::size).sum::<usize>()
    }

    /// Estimates the memory of the expression and its constants.
    pub(crate) fn memory_bytes(&self) -> usize {
        let own = if let Scalar::Constant(value) = self { value.memory_bytes() } else { EXPRESSION_BYTES };
        own + self.children().into_iter().map(Scalar::memory_bytes).sum::<usize>()
    }

    /// Returns whether the expression reads any of these slots.
    pub(crate) fn reads(&self, slots: &Range<usize>) -> bool {
        self.any(&mut |part| part.own_slots().iter().any(|slot| slots.contains(slot)))
    }

    /// Returns the slots that the expression reads, in ascending order.
    pub(crate) fn columns(&self) -> Vec<usize> {
        let mut slots = Vec::new();
        self.any(&mut |part| {
            slots.extend_from_slice(part.own_slots());
            false
        });
        slots.sort_unstable();
        slots.dedup();
        slots
    }

    /// Returns whether two evaluations in one statement may differ, or have an effect.
    pub(crate) fn is_volatile(&self) -> bool {
        use SpecialFunction::{Advisory, CurrentValue, LastValue, NextValue, SetValue, Sleep};
        self.any(&mut |part| match part {
            Scalar::Call(call) => call.function.is_volatile,
            Scalar::NextValue(_) => true,
            Scalar::Special(function, _) => {
                matches!(function, Sleep | NextValue | CurrentValue | LastValue | SetValue | Advisory(_))
            }
            _ => false,
        })
    }

    /// Returns whether the value depends only on the slots, and not on the time, the schema or the session.
    pub(crate) fn is_immutable(&self) -> bool {
        let has_zone = |sql_type: &SqlType| sql_type.base == BaseType::TimestampTz;
        !self.is_volatile()
            && !self.any(&mut |part| match part {
                Scalar::Call(call) => !call.function.is_immutable,
                Scalar::Cast { from, to, .. } => has_zone(from) || has_zone(to),
                Scalar::System(..) | Scalar::Subquery(_) | Scalar::Parameter(_) => true,
                _ => false,
            })
    }
}
