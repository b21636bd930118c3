//! Defines the vector similarity functions, such as `similarity_cosine`.

use bytes::Bytes;

use super::{
    Function, cannot_infer,
    resolution::{Argument, Signature},
    wrong_count,
};
use crate::{
    cql_error::CqlError,
    sai::{Similarity, floats},
    types::{CqlType, Native},
};

/// The parameters of each function, in error messages.
const PARAMETERS: &str = "vector<float, n>, vector<float, n>";

/// Selects a function for the types of its arguments. Returns `None` if the function `name` is not defined in this
/// file. The arguments are those of [`super::resolve`].
pub(super) fn resolve(
    name: &str,
    args: &[Argument<'_>],
    receiver: Option<&CqlType>,
    shown: &dyn Fn(usize) -> String,
) -> Result<Option<Signature>, CqlError> {
    let Some(similarity) = name.strip_prefix("similarity_").and_then(Similarity::named) else {
        return Ok(None);
    };
    let [left, right] = args else {
        return Err(wrong_count(name, PARAMETERS));
    };
    let float = CqlType::Native(Native::Float);
    let own_type = |argument: &Argument<'_>| match argument.list_len().map(u32::try_from) {
        Some(Ok(len)) => Some(CqlType::Vector(Box::new(float.clone()), len)),
        _ => argument.known_type().or_else(|| receiver.cloned()),
    };
    // An argument without a type, such as a bind marker, has the type of the other argument.
    let (left, right) = (own_type(left), own_type(right));
    let types = [left.clone().or_else(|| right.clone()), right.or(left)];
    let mut arguments = Vec::with_capacity(types.len());
    for (i, ty) in types.into_iter().enumerate() {
        let ty = ty.ok_or_else(|| cannot_infer(name, PARAMETERS, &shown(i)))?;
        if !matches!(&ty, CqlType::Vector(element, _) if **element == float) {
            return Err(CqlError::Invalid(format!(
                "Function system.{name} requires a float vector argument, but found argument {} of type {ty}",
                shown(i)
            )));
        }
        arguments.push(ty);
    }
    if arguments[0] != arguments[1] {
        return Err(CqlError::invalid("All arguments must have the same vector dimensions"));
    }
    Ok(Some(Signature { function: Function::Similarity(similarity).into(), arguments, result: float }))
}

/// Evaluates a function for two vectors of floats.
pub(super) fn call(similarity: Similarity, args: &[Option<Bytes>]) -> Result<Option<Bytes>, CqlError> {
    let [Some(left), Some(right)] = args else {
        return Ok(None);
    };
    let (left, right) = (floats(left), floats(right));
    if !similarity.accepts(&left) || !similarity.accepts(&right) {
        return Err(CqlError::invalid("Function system.similarity_cosine doesn't support all-zero vectors."));
    }
    Ok(Some(Bytes::copy_from_slice(&similarity.of(&left, &right).to_be_bytes())))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn equal_vectors_have_the_highest_similarity() {
        let vector = |elements: [f32; 2]| Some(Bytes::from(elements.map(f32::to_be_bytes).concat()));
        let of = |similarity: Similarity, left: [f32; 2], right: [f32; 2]| {
            let result = call(similarity, &[vector(left), vector(right)]).ok().flatten()?;
            Some(f32::from_be_bytes(result.as_ref().try_into().ok()?))
        };
        assert_eq!(of(Similarity::Cosine, [1.0, 0.0], [3.0, 0.0]), Some(1.0));
        assert_eq!(of(Similarity::Cosine, [1.0, 0.0], [0.0, 2.0]), Some(0.5));
        assert_eq!(of(Similarity::Cosine, [1.0, 0.0], [0.0, 0.0]), None);
        assert_eq!(of(Similarity::DotProduct, [1.0, 2.0], [3.0, 4.0]), Some(6.0));
        assert_eq!(of(Similarity::Euclidean, [1.0, 2.0], [1.0, 2.0]), Some(1.0));
        assert_eq!(of(Similarity::Euclidean, [1.0, 2.0], [2.0, 4.0]), Some(1.0 / 6.0));
    }
}
