//! The operators and functions of the extension `vector`, as pgvector has them.

use core_types::vectors::{cosine, dot_product, manhattan_distance, squared_distance};
use sql_types::{Datum, SqlError, SqlResult, SqlState, vector};

use crate::call::{Accumulator, FunctionCall, ScalarBody};
use crate::errors::out_of_range;
use crate::signature::{FLOAT8, INT4, Signatures, VECTOR};

const DISTANCES: [(&[&str], ScalarBody); 5] = [
    (&["<->", "l2_distance"], |call| {
        distance(call, |left, right| f64::from(squared_distance(left, right)).sqrt())
    }),
    (&["<=>", "cosine_distance"], |call| {
        distance(call, |left, right| 1.0 - cosine(left, right).clamp(-1.0, 1.0))
    }),
    (&["<+>", "l1_distance"], |call| distance(call, |left, right| manhattan_distance(left, right).into())),
    (&["<#>"], |call| distance(call, |left, right| (-dot_product(left, right)).into())),
    (&["inner_product"], |call| distance(call, |left, right| dot_product(left, right).into())),
];

pub(crate) fn declare(table: &mut Signatures) {
    for (names, body) in DISTANCES {
        names.iter().for_each(|name| _ = table.scalar(name, &[VECTOR, VECTOR], FLOAT8, body));
    }
    table.scalar("+", &[VECTOR, VECTOR], VECTOR, |call| combine(call, |left, right| left + right));
    table.scalar("-", &[VECTOR, VECTOR], VECTOR, |call| combine(call, |left, right| left - right));
    table.scalar("*", &[VECTOR, VECTOR], VECTOR, |call| combine(call, |left, right| left * right));
    table.scalar("vector_dims", &[VECTOR], INT4, |call| Ok(Datum::Int(elements(call, 0)?.len() as i64)));
    table.scalar("vector_norm", &[VECTOR], FLOAT8, |call| Ok(norm(&elements(call, 0)?).into()));
    table.scalar("l2_normalize", &[VECTOR], VECTOR, |call| {
        let elements = elements(call, 0)?;
        let norm = Some(norm(&elements)).filter(|norm| *norm > 0.0).unwrap_or(1.0);
        computed(elements.into_iter().map(|element| (f64::from(element) / norm) as f32))
    });
    table.aggregate::<Sums<false>>("sum", &[VECTOR], VECTOR);
    table.aggregate::<Sums<true>>("avg", &[VECTOR], VECTOR);
}

fn elements(call: &FunctionCall<'_>, index: usize) -> SqlResult<Vec<f32>> {
    call.bytes(index).map(vector::elements)
}

fn check_lengths(left: usize, right: usize) -> SqlResult<()> {
    let message = || format!("different vector dimensions {left} and {right}");
    if left == right { Ok(()) } else { Err(SqlError::new(SqlState::DATA_EXCEPTION, message())) }
}

fn pair(call: &FunctionCall<'_>) -> SqlResult<[Vec<f32>; 2]> {
    let (left, right) = (elements(call, 0)?, elements(call, 1)?);
    check_lengths(left.len(), right.len()).map(|()| [left, right])
}

fn distance(call: &FunctionCall<'_>, measure: fn(&[f32], &[f32]) -> f64) -> SqlResult<Datum> {
    pair(call).map(|[left, right]| measure(&left, &right).into())
}

fn combine(call: &FunctionCall<'_>, operator: fn(f32, f32) -> f32) -> SqlResult<Datum> {
    let [left, right] = pair(call)?;
    computed(left.into_iter().zip(right).map(|(left, right)| operator(left, right)))
}

fn computed(elements: impl Iterator<Item = f32>) -> SqlResult<Datum> {
    let overflow = || out_of_range("value out of range: overflow");
    vector::from_elements(
        elements.map(|element| Some(element).filter(|it| it.is_finite()).ok_or_else(overflow)),
    )
}

fn norm(elements: &[f32]) -> f64 {
    elements.iter().map(|element| f64::from(*element).powi(2)).sum::<f64>().sqrt()
}

/// Adds vectors up, for their sum or their average.
#[derive(Default)]
struct Sums<const IS_AVERAGE: bool> {
    sums: Vec<f64>,
    count: u64,
}

impl<const IS_AVERAGE: bool> Accumulator for Sums<IS_AVERAGE> {
    fn add(&mut self, call: &FunctionCall<'_>) -> SqlResult<()> {
        let elements = elements(call, 0)?;
        self.sums.resize(if self.count == 0 { elements.len() } else { self.sums.len() }, 0.0);
        check_lengths(self.sums.len(), elements.len())?;
        self.sums.iter_mut().zip(elements).for_each(|(sum, element)| *sum += f64::from(element));
        self.count += 1;
        Ok(())
    }

    fn finish(&mut self, _: &FunctionCall<'_>) -> SqlResult<Datum> {
        let divisor = if IS_AVERAGE { self.count as f64 } else { 1.0 };
        if self.count == 0 {
            Ok(Datum::Null)
        } else {
            computed(self.sums.iter().map(|sum| (sum / divisor) as f32))
        }
    }

    fn memory_bytes(&self) -> usize {
        size_of::<Self>() + size_of_val(&self.sums[..])
    }
}
