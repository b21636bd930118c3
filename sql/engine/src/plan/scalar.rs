//! Expressions whose names and types are resolved.

use std::{cmp::Ordering, mem::discriminant, sync::Arc};

use sql_functions::ResolvedFunction;
use sql_types::{BaseType, Datum, RecordField, SqlType, count_bytes, write_stored};

use super::slots::Slots;
use crate::large_objects::LargeObjectCall;
use crate::{
    schema::{DeclaredType, Sequence},
    system::SystemFunction,
};

/// Estimated memory of an expression without its operands.
pub(crate) const EXPRESSION_BYTES: usize = 128;

/// An expression that yields one value. Both sides of a comparison have the same type.
#[derive(Clone, Debug)]
pub(crate) enum Scalar {
    Constant(Datum),
    Slot(usize),
    /// A parameter of the statement, counted from 0.
    Parameter(usize),
    /// Evaluates the expressions in order, and gives the last value. Each reads the one before as [`Scalar::Operand`].
    Let(Vec<Scalar>),
    Operand,
    /// An expression whose value is the same for all rows, with a number of its own. It is evaluated when it is first needed.
    Once(usize, Box<Scalar>),
    Call(Box<Call>),
    System(CatalogFunction, Vec<Scalar>),
    Special(SpecialFunction, Vec<Scalar>),
    /// Builds a row as one value.
    Row(Arc<[RecordField]>, Vec<Scalar>),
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
            (Row(one, _), Row(other, _)) => one == other,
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
        own.name == others.name
            && own.defined_oid() == others.defined_oid()
            && own.arguments == others.arguments
            && own.collation == others.collation
            && self.arguments == other.arguments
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
    /// Sorts the elements of an array.
    Sort,
    /// Turns an array whose elements are arrays into one array with more dimensions.
    Nest,
    /// Works like `Nest`, but refuses elements that are NULL or empty.
    Accumulate,
    /// Takes an array, and one subscript for each dimension.
    Subscript,
    /// Takes an array, and pairs of a first and a last subscript.
    Slice,
    /// Selects the field of a row at this position.
    Field(usize),
    /// Tests whether all fields of a row are NULL, or if negated whether none is.
    RowIsNull {
        is_negated: bool,
    },
    /// Takes a call, and gives NULL if its function fails for the values of the arguments.
    Safe,
    Sleep,
    /// Returns the placeholder for the commit timestamp of the transaction.
    CommitTimestamp,
    NextValue,
    CurrentValue,
    LastValue,
    SetValue,
    ExportSnapshot,
    /// Returns its argument, unless that violates the domains of this type.
    CheckType(DeclaredType),
    /// Takes a row, and gives it the fields of a second one.
    Reshape,
    /// `pg_relation_is_updatable`.
    UpdatableEvents,
    LargeObject(LargeObjectCall),
    TriggerDepth,
    /// `txid_current`. An optional call gives NULL for a transaction that has no number and no changes.
    TransactionNumber {
        is_optional: bool,
    },
    Notify,
    /// Runs the text of `DO`.
    RunBlock,
    Advisory(AdvisoryCall),
    Stored(StoredFunction),
}

/// A function of the catalog that reads stored data.
#[derive(Clone, Copy, Debug, PartialEq)]
pub(crate) enum StoredFunction {
    RelationSize,
    IndexesSize,
    TotalSize,
    DatabaseSize,
    DatabaseComment,
    LastValue,
    /// The last number of a sequence, or its next one if it has given none.
    Position,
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
    /// `true` if the subquery runs for each outer row, and two runs may differ or have an effect.
    pub(crate) is_volatile: bool,
}

#[derive(Clone, Debug, PartialEq)]
pub(crate) enum SubqueryKind {
    Value,
    Exists,
    Array,
    SortedArray,
    /// Stores each value in its slot, and tests whether the subquery's only output is true for any row.
    Any(Vec<(usize, Scalar)>),
}

impl Quantified {
    /// Returns whether this is `= ANY` or `IN`.
    pub(crate) fn is_equal_to_any(&self) -> bool {
        !self.is_all && matches!(self.test, ElementTest::Search | ElementTest::Compare(Comparison::Equal))
    }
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

/// Defines the method that lists the parts of an expression, once for shared and once for mutable references.
macro_rules! children {
    ($name:ident, $iter:ident $(, $mut:tt)?) => {
        /// Returns the expressions directly inside this one.
        pub(crate) fn $name(&$($mut)? self) -> Vec<&$($mut)? Scalar> {
            use Scalar::*;
            match self {
                Constant(_) | Slot(_) | Parameter(_) | Operand | NextValue(_) => Vec::new(),
                Let(steps) => steps.$iter().collect(),
                Compare(_, pair) | IsDistinct(pair) => pair.$iter().collect(),
                Call(call) => call.arguments.$iter().collect(),
                System(_, list) | Special(_, list) | Row(_, list) => list.$iter().collect(),
                And(list) | Or(list) | Coalesce(list) => list.$iter().collect(),
                Cast { operand, .. } | Fit { operand, .. } => vec![operand],
                IsNull(operand) | Not(operand) | Once(_, operand) => vec![operand],
                CompareRows(_, pairs) => pairs.$iter().flatten().collect(),
                Case(branches, otherwise) => branches.$iter().flatten().chain([&$($mut)? **otherwise]).collect(),
                Quantified(quantified) => vec![&$($mut)? quantified.left, &$($mut)? quantified.array],
                Subquery(subquery) => match &$($mut)? subquery.kind {
                    SubqueryKind::Any(values) => values.$iter().map(|(_, value)| value).collect(),
                    _ => Vec::new(),
                },
            }
        }
    };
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

    children!(children, iter);
    children!(children_mut, iter_mut, mut);

    /// Returns the slots that this expression reads without its children.
    pub(crate) fn own_slots(&self) -> &[usize] {
        match self {
            Scalar::Slot(slot) => std::slice::from_ref(slot),
            Scalar::Subquery(subquery) => &subquery.outer_slots,
            _ => &[],
        }
    }

    /// Returns whether `test` holds for this expression or for one inside it.
    pub(crate) fn any(&self, test: &mut impl FnMut(&Scalar) -> bool) -> bool {
        test(self) || self.children().into_iter().any(|child| child.any(test))
    }

    /// Returns the number of expressions that this one consists of.
    pub(crate) fn size(&self) -> usize {
        1 + self.own_slots().len() / 8 + self.children().into_iter().map(Scalar::size).sum::<usize>()
    }

    /// Returns the number of expressions in the longest chain of operands.
    pub(crate) fn height(&self) -> usize {
        1 + self.children().into_iter().map(Scalar::height).max().unwrap_or(0)
    }

    /// Estimates the memory of the expression and its constants.
    pub(crate) fn memory_bytes(&self) -> usize {
        let own = if let Scalar::Constant(value) = self { value.memory_bytes() } else { EXPRESSION_BYTES };
        own + self.children().into_iter().map(Scalar::memory_bytes).sum::<usize>()
    }

    /// Returns whether the expression reads any of these slots.
    pub(crate) fn reads(&self, slots: &Slots) -> bool {
        self.any(&mut |part| part.own_slots().iter().any(|slot| slots.contains(*slot)))
    }

    /// Returns whether the expression reads any slot.
    pub(crate) fn reads_slots(&self) -> bool {
        self.any(&mut |part| !part.own_slots().is_empty())
    }

    /// Calls `visit` for each reference to a slot.
    pub(crate) fn for_each_slot(&self, visit: &mut impl FnMut(usize)) {
        self.any(&mut |part| {
            part.own_slots().iter().for_each(|slot| visit(*slot));
            false
        });
    }

    /// Returns a slot that passes `test`, and that the expression reads outside of all `keys`.
    pub(crate) fn slot_outside(&self, keys: &[Scalar], test: &impl Fn(usize) -> bool) -> Option<usize> {
        if keys.contains(self) {
            return None;
        }
        let own = self.own_slots().iter().copied().find(|slot| test(*slot));
        own.or_else(|| self.children().into_iter().find_map(|child| child.slot_outside(keys, test)))
    }

    /// Replaces each slot for which `value_of` has an expression. Where a subquery reads the slot, that must be a slot too.
    pub(crate) fn substitute<'a>(&mut self, value_of: &impl Fn(usize) -> Option<&'a Scalar>) {
        match self {
            Scalar::Slot(slot) => {
                if let Some(value) = value_of(*slot) {
                    *self = value.clone();
                }
                return;
            }
            Scalar::Subquery(subquery) => rename_slots(&mut subquery.outer_slots, value_of),
            _ => {}
        }
        self.children_mut().into_iter().for_each(|child| child.substitute(value_of));
    }

    /// Returns whether the expression may call a function of a user, or one of large objects. Both may write.
    pub(crate) fn has_call(&self) -> bool {
        self.any(&mut |part| match part {
            Scalar::Call(call) => call.function.defined_oid().is_some(),
            other => matches!(
                other,
                Scalar::Special(SpecialFunction::CheckType(_) | SpecialFunction::LargeObject(_), _)
            ),
        })
    }

    /// Returns whether the value or the effect of the expression may depend on who is acting.
    pub(crate) fn needs_rights(&self) -> bool {
        use SpecialFunction::{Advisory, NextValue, SetValue, Stored};
        self.has_call()
            || self.any(&mut |part| {
                matches!(
                    part,
                    Scalar::System(..) | Scalar::Special(Advisory(_) | NextValue | SetValue | Stored(_), _)
                )
            })
    }

    pub(crate) fn has_subquery(&self) -> bool {
        self.any(&mut |part| matches!(part, Scalar::Subquery(_)))
    }

    /// Returns the condition that holds if all `conditions` do.
    pub(crate) fn all_of(mut conditions: Vec<Scalar>) -> Scalar {
        if conditions.len() == 1 { conditions.remove(0) } else { Scalar::And(conditions) }
    }

    /// Splits a condition into the conditions that must all hold.
    pub(crate) fn into_conjuncts(self) -> Vec<Scalar> {
        match self {
            Scalar::And(list) => list.into_iter().flat_map(Scalar::into_conjuncts).collect(),
            other => vec![other],
        }
    }

    /// Works like [`Scalar::into_conjuncts`], on references.
    pub(crate) fn conjuncts(&self) -> Vec<&Scalar> {
        match self {
            Scalar::And(list) => list.iter().flat_map(Scalar::conjuncts).collect(),
            other => vec![other],
        }
    }

    /// Returns both sides if the expression tests two values for equality.
    pub(crate) fn as_equality(&self) -> Option<&[Scalar; 2]> {
        if let Scalar::Compare(Comparison::Equal, pair) = self { Some(pair) } else { None }
    }

    /// Returns whether the expression only compares the values of slots. It then has no error and no effect that could reveal them.
    pub(crate) fn is_leakproof(&self) -> bool {
        use Scalar::*;
        let only_compares = match self {
            Compare(..) | IsDistinct(_) | IsNull(_) | Not(_) | And(_) | Or(_) => true,
            Quantified(quantified) => !matches!(quantified.test, ElementTest::Operator(_)),
            _ => self.is_simple(),
        };
        if only_compares {
            self.children().into_iter().all(Scalar::is_leakproof)
        } else {
            !self.reads_slots()
        }
    }

    /// Returns whether two evaluations in one statement may differ, or have an effect.
    pub(crate) fn is_volatile(&self) -> bool {
        use SpecialFunction::{
            Advisory, CommitTimestamp, CurrentValue, ExportSnapshot, LargeObject, LastValue, NextValue,
            Notify, RunBlock, SetValue, Sleep, Stored, TransactionNumber, TriggerDepth, UpdatableEvents,
        };
        self.any(&mut |part| match part {
            Scalar::Call(call) => call.function.is_volatile,
            Scalar::NextValue(_) => true,
            Scalar::System(function, _) => {
                matches!(function.0.name, "set_config" | "pg_cancel_backend" | "pg_terminate_backend")
            }
            Scalar::Subquery(subquery) => subquery.is_volatile,
            Scalar::Special(function, _) => {
                matches!(
                    function,
                    Sleep
                        | CommitTimestamp
                        | NextValue
                        | CurrentValue
                        | LastValue
                        | SetValue
                        | RunBlock
                        | TriggerDepth
                        | Notify
                        | ExportSnapshot
                        | TransactionNumber { .. }
                        | Advisory(_)
                        | Stored(_)
                        | LargeObject(_)
                        | UpdatableEvents
                )
            }
            _ => false,
        })
    }

    /// Returns whether the value depends only on the slots, and not on the time, the schema or the session.
    pub(crate) fn is_immutable(&self) -> bool {
        use BaseType::{Interval, Record, TimeTz, TimestampTz};
        // The texts of these types depend on the session, the time or the schema.
        let varies = |one: &SqlType, other: &SqlType| {
            let has_text = matches!(one.base, Interval | Record) || one.base.depends_on_session();
            matches!(one.base, TimestampTz | TimeTz)
                || one.base.is_user_defined()
                || (has_text && other.base.is_string())
        };
        !self.is_volatile()
            && !self.any(&mut |part| match part {
                // Concatenation casts a value of another type to text.
                Scalar::Call(call) if (call.function.name, call.function.result) == ("||", SqlType::TEXT) => {
                    call.function.arguments.iter().any(|argument| varies(argument, &SqlType::TEXT))
                }
                Scalar::Call(call) => !call.function.is_immutable,
                Scalar::Cast { from, to, .. } => varies(from, to) || varies(to, from),
                Scalar::System(..) | Scalar::Subquery(_) | Scalar::Parameter(_) => true,
                _ => false,
            })
    }
}

/// Replaces each of `slots` for which `value_of` has another slot.
pub(crate) fn rename_slots<'a>(slots: &mut [usize], value_of: &impl Fn(usize) -> Option<&'a Scalar>) {
    for slot in slots {
        if let Some(Scalar::Slot(other)) = value_of(*slot) {
            *slot = *other;
        }
    }
}
