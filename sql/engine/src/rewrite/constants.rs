//! Lets a statement evaluate an expression only once if its value is the same for all rows.
//!
//! The value is computed when it is first needed, and not while planning. So it may depend on parameters, on the time
//! and on the session, and an error in a branch that is never taken stays unnoticed.

use sql_types::SqlResult;

use crate::plan::{Comparison, ElementTest, NodeKind, Plan, Scalar, SpecialFunction};

pub(super) fn evaluate_once(plan: &mut Plan) -> SqlResult<()> {
    let mut count = 0;
    let mut change_all = |scalars: Vec<&mut Scalar>| {
        for scalar in scalars {
            if mark_parts(scalar, &mut count) {
                mark(scalar, &mut count);
            }
        }
    };
    for position in 0..plan.tree_count() {
        let (tree, outputs) = plan.tree(position);
        change_all(outputs);
        tree.change_steps(|step| {
            if !matches!(step.kind, NodeKind::Values { .. }) {
                change_all(step.scalars_mut());
            }
            Ok(())
        })?;
    }
    Ok(())
}

fn mark(scalar: &mut Scalar, count: &mut usize) {
    if !scalar.is_simple() {
        *scalar = Scalar::Once(*count, Box::new(std::mem::replace(scalar, Scalar::NULL)));
        *count += 1;
    }
}

/// Returns `true` if the whole expression is the same for all rows. Otherwise marks its largest parts that are.
fn mark_parts(scalar: &mut Scalar, count: &mut usize) -> bool {
    use SpecialFunction::{Array, Greatest, Least, Nest, Safe, Slice, Subscript};
    let is_pure = match scalar {
        Scalar::Slot(_)
        | Scalar::Operand
        | Scalar::Subquery(_)
        | Scalar::System(..)
        | Scalar::NextValue(_) => false,
        Scalar::Call(call) => !call.function.is_volatile,
        Scalar::Special(function, _) => {
            matches!(function, Array | Greatest | Least | Nest | Safe | Slice | Subscript)
        }
        _ => true,
    };
    let are_same: Vec<bool> =
        scalar.children_mut().into_iter().map(|child| mark_parts(child, count)).collect();
    if is_pure && !are_same.contains(&false) {
        return true;
    }
    if are_same == [false, true] {
        sort_array(scalar);
    }
    let children = scalar.children_mut().into_iter().zip(are_same);
    children.filter(|(_, is_same)| *is_same).for_each(|(child, _)| mark(child, count));
    false
}

/// Lets `= ANY` search a sorted array, instead of comparing each element.
fn sort_array(scalar: &mut Scalar) {
    if let Scalar::Quantified(any) = scalar
        && (any.is_all, &any.test) == (false, &ElementTest::Compare(Comparison::Equal))
    {
        let array = std::mem::replace(&mut any.array, Scalar::NULL);
        (any.test, any.array) = (ElementTest::Search, Scalar::Special(SpecialFunction::Sort, vec![array]));
    }
}
