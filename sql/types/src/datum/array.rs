//! Holds an array as one list of elements, in which the last subscript changes fastest, and the bounds of its dimensions.

use std::cmp::Ordering;
use std::ops::Deref;
use std::sync::Arc;

use crate::datum::Datum;
use crate::error::{SqlError, SqlResult};
use crate::sql_state::SqlState;
use crate::supervision::{check_value_size, count_steps};

/// Limits the dimensions of an array, as in PostgreSQL.
const MAX_DIMENSIONS: usize = 6;
/// Limits the elements that dimensions may announce, as in PostgreSQL. The size of a value is a tighter limit.
const MAX_ELEMENTS: usize = (1 << 27) - 1;

/// Gives the subscripts of one dimension.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Dimension {
    pub lower: i32,
    pub length: usize,
}

impl Dimension {
    pub fn from_one(length: usize) -> Self {
        Self { lower: 1, length }
    }

    pub fn upper(self) -> i64 {
        i64::from(self.lower) + self.length as i64 - 1
    }
}

/// Fails if an array cannot have so many dimensions.
pub fn check_dimension_count(count: usize) -> SqlResult<()> {
    if count > MAX_DIMENSIONS {
        let message =
            format!("number of array dimensions ({count}) exceeds the maximum allowed ({MAX_DIMENSIONS})");
        return Err(SqlError::new(SqlState::PROGRAM_LIMIT_EXCEEDED, message));
    }
    Ok(())
}

/// Returns the number of elements in these dimensions, and fails if no array can have the dimensions.
pub fn element_count(dimensions: &[Dimension]) -> SqlResult<usize> {
    check_dimension_count(dimensions.len())?;
    let exceeded = |message| Err(SqlError::new(SqlState::PROGRAM_LIMIT_EXCEEDED, message));
    let mut count = usize::from(!dimensions.is_empty());
    for dimension in dimensions {
        count = count.saturating_mul(dimension.length);
        if count.max(dimension.length) > MAX_ELEMENTS {
            return exceeded(format!("array size exceeds the maximum allowed ({MAX_ELEMENTS})"));
        }
        if dimension.upper() >= i32::MAX.into() {
            return exceeded(format!("array lower bound is too large: {}", dimension.lower));
        }
    }
    Ok(count)
}

/// Returns the position of an element in the list of all elements.
fn position_of(dimensions: &[Dimension], subscripts: &[i64]) -> Option<usize> {
    let start = (subscripts.len() == dimensions.len()).then_some(0)?;
    dimensions.iter().zip(subscripts).try_fold(start, |position, (dimension, subscript)| {
        let offset = usize::try_from(subscript - i64::from(dimension.lower)).ok();
        Some(position * dimension.length + offset.filter(|offset| *offset < dimension.length)?)
    })
}

/// Holds an array, an `int2vector` or an `oidvector`. An array without elements has no dimensions.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SqlArray(Arc<Content>);

#[derive(Debug, PartialEq, Eq)]
struct Content {
    elements: Box<[Datum]>,
    dimensions: Box<[Dimension]>,
}

impl SqlArray {
    /// Builds an array whose elements must fill the dimensions.
    pub fn new(dimensions: &[Dimension], elements: Vec<Datum>) -> SqlResult<Self> {
        if element_count(dimensions)? != elements.len() {
            return Err(SqlError::internal("the elements of an array do not fill its dimensions"));
        }
        Ok(Self::unchecked(dimensions, elements))
    }

    pub(crate) fn unchecked(dimensions: &[Dimension], elements: Vec<Datum>) -> Self {
        let dimensions = if elements.is_empty() { &[] } else { dimensions };
        Self(Arc::new(Content { elements: elements.into(), dimensions: dimensions.into() }))
    }

    /// Makes arrays the items of a new first dimension, as `ARRAY[a, b]` does. NULL counts as an empty array.
    pub fn nest(arrays: &[Datum]) -> SqlResult<Self> {
        let inner = arrays.first().map_or(&[][..], Datum::dimensions);
        let (mut elements, mut total_bytes) = (Vec::new(), 0);
        for array in arrays {
            if array.dimensions() != inner {
                let message = "multidimensional arrays must have array expressions with matching dimensions";
                return Err(SqlError::new(SqlState::ARRAY_SUBSCRIPT_ERROR, message));
            }
            let more = array.as_array().unwrap_or_default();
            count_steps(more.len())?;
            total_bytes += array.memory_bytes();
            check_value_size(total_bytes)?;
            elements.extend_from_slice(more);
        }
        let outer = (!inner.is_empty()).then_some(Dimension::from_one(arrays.len()));
        Self::new(&[outer.as_slice(), inner].concat(), elements)
    }

    /// Works like [`SqlArray::nest`] for the rows of a query, which must be neither NULL nor empty.
    pub fn accumulate(arrays: &[Datum]) -> SqlResult<Self> {
        for array in arrays {
            let (code, problem) = match array.dimensions() {
                _ if array.is_null() => (SqlState::NULL_VALUE_NOT_ALLOWED, "null arrays"),
                own if own != arrays[0].dimensions() => {
                    (SqlState::ARRAY_SUBSCRIPT_ERROR, "arrays of different dimensionality")
                }
                [] => (SqlState::ARRAY_SUBSCRIPT_ERROR, "empty arrays"),
                _ => continue,
            };
            return Err(SqlError::new(code, format!("cannot accumulate {problem}")));
        }
        Self::nest(arrays)
    }

    pub fn dimensions(&self) -> &[Dimension] {
        &self.0.dimensions
    }

    /// Finds an element by one subscript for each dimension.
    pub fn element(&self, subscripts: &[i64]) -> Option<&Datum> {
        self.get(position_of(self.dimensions(), subscripts)?)
    }

    /// Returns a copy of an array, which may be NULL, that has `value` at the subscripts.
    ///
    /// An array of one dimension grows at either end, and new elements between are NULL.
    pub fn with_element(array: &Datum, subscripts: &[i64], value: Datum) -> SqlResult<Self> {
        let wrong = |message| SqlError::new(SqlState::ARRAY_SUBSCRIPT_ERROR, message);
        let old = array.as_array().unwrap_or_default();
        let (dimensions, skipped) = match (array.dimensions(), subscripts) {
            ([], _) => (
                Vec::from_iter(subscripts.iter().map(|lower| Dimension { lower: *lower as i32, length: 1 })),
                0,
            ),
            ([only], &[subscript]) => {
                let first = subscript.min(only.lower.into());
                let length = (only.upper().max(subscript) + 1 - first) as usize;
                (vec![Dimension { lower: first as i32, length }], (i64::from(only.lower) - first) as usize)
            }
            (all, _) if all.len() == subscripts.len() => (all.to_vec(), 0),
            _ => return Err(wrong("wrong number of array subscripts")),
        };
        let (count, position) = (element_count(&dimensions)?, position_of(&dimensions, subscripts));
        check_value_size(count * size_of::<Datum>())?;
        count_steps(count)?;
        let mut elements = vec![Datum::Null; count];
        elements[skipped..][..old.len()].clone_from_slice(old);
        elements[position.ok_or_else(|| wrong("array subscript out of range"))?] = value;
        check_value_size(elements.iter().map(Datum::memory_bytes).sum())?;
        Self::new(&dimensions, elements)
    }

    /// Copies the elements between pairs of a first and a last subscript. Dimensions without a pair stay whole.
    pub fn slice(&self, bounds: &[[i64; 2]]) -> SqlResult<Self> {
        let mut parts = if bounds.len() > self.dimensions().len() { Vec::new() } else { vec![&**self] };
        let mut dimensions = Vec::new();
        for (index, dimension) in self.dimensions().iter().enumerate() {
            let [first, last] = bounds.get(index).copied().unwrap_or([i32::MIN.into(), i32::MAX.into()]);
            let offset = |subscript: i64| {
                usize::try_from(subscript - i64::from(dimension.lower)).unwrap_or(0).min(dimension.length)
            };
            let (skipped, length) = (offset(first), offset(last + 1).saturating_sub(offset(first)));
            count_steps(parts.len() * length)?;
            let items = parts.into_iter().map(|part| part.chunks(part.len() / dimension.length));
            parts = items.flat_map(|items| items.skip(skipped).take(length)).collect();
            dimensions.push(Dimension::from_one(length));
        }
        Ok(Self::unchecked(&dimensions, parts.concat()))
    }

    pub(crate) fn memory_bytes(&self) -> usize {
        size_of::<Content>()
            + size_of_val(self.dimensions())
            + self.iter().map(Datum::memory_bytes).sum::<usize>()
    }

    pub(crate) fn is_sole_owner(&self) -> bool {
        Arc::strong_count(&self.0) == 1
    }

    /// Lists the numbers that order arrays with equal elements: the count of dimensions, their lengths, their lower bounds.
    pub(crate) fn shape(&self) -> impl Iterator<Item = i64> {
        let lengths = self.dimensions().iter().map(|dimension| dimension.length as i64);
        let lower_bounds = self.dimensions().iter().map(|dimension| dimension.lower.into());
        [self.dimensions().len() as i64].into_iter().chain(lengths).chain(lower_bounds)
    }
}

impl Deref for SqlArray {
    type Target = [Datum];

    fn deref(&self) -> &[Datum] {
        &self.0.elements
    }
}

impl Ord for SqlArray {
    fn cmp(&self, other: &Self) -> Ordering {
        self.0.elements.cmp(&other.0.elements).then_with(|| self.shape().cmp(other.shape()))
    }
}

impl PartialOrd for SqlArray {
    fn partial_cmp(&self, other: &Self) -> Option<Ordering> {
        Some(self.cmp(other))
    }
}
