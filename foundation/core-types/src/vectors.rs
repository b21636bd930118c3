//! Compares vectors of floats, for SQL and CQL. Both vectors must have the same length. Sums have single precision.

/// Number of independent partial sums, which lets the compiler use SIMD instructions.
const LANES: usize = 8;

fn sum(left: &[f32], right: &[f32], term: impl Fn(f32, f32) -> f32) -> f32 {
    let ((left, left_rest), (right, right_rest)) = (left.as_chunks::<LANES>(), right.as_chunks::<LANES>());
    let mut sums = [0.0; LANES];
    for (left, right) in left.iter().zip(right) {
        (0..LANES).for_each(|lane| sums[lane] += term(left[lane], right[lane]));
    }
    let rest = left_rest.iter().zip(right_rest).map(|(left, right)| term(*left, *right));
    sums.into_iter().chain(rest).fold(0.0, |sum, part| sum + part)
}

/// Returns the sum of the products of the elements.
pub fn dot_product(left: &[f32], right: &[f32]) -> f32 {
    sum(left, right, |left, right| left * right)
}

/// Returns the square of the Euclidean distance.
pub fn squared_distance(left: &[f32], right: &[f32]) -> f32 {
    sum(left, right, |left, right| (left - right) * (left - right))
}

/// Returns the sum of the absolute differences of the elements.
pub fn manhattan_distance(left: &[f32], right: &[f32]) -> f32 {
    sum(left, right, |left, right| (left - right).abs())
}

/// Returns the cosine of the angle between two vectors. It is NaN if one of them is zero.
pub fn cosine(left: &[f32], right: &[f32]) -> f64 {
    let norms = f64::from(dot_product(left, left)) * f64::from(dot_product(right, right));
    f64::from(dot_product(left, right)) / norms.sqrt()
}
