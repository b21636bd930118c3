//! Plans `ORDER BY … ANN OF`, which returns the rows whose vectors are most similar to a given one. The search is exact.

use super::Grouping;
use crate::{
    cql_error::CqlError,
    planner::{Value, value::MarkerBinder, where_clause::Restrictions},
    sai::Similarity,
    syntax::Select,
    table_metadata::{IndexKind, TableMetadata},
    types::CqlType,
};

#[derive(Clone, Debug)]
pub(crate) struct NearestPlan {
    /// Index of the column in [`TableMetadata::columns`].
    pub(crate) column: usize,
    pub(crate) similarity: Similarity,
    pub(crate) vector: Value,
}

pub(super) fn bind(
    select: &Select,
    (grouping, restrictions): (Grouping, &Restrictions),
    metadata: &TableMetadata,
    marker_binder: &mut MarkerBinder,
) -> Result<Option<NearestPlan>, CqlError> {
    let Some((name, vector)) = &select.nearest else { return Ok(None) };
    let column = metadata.column(name)?;
    let ty = &metadata.columns[column].ty;
    let similarity = metadata.indexes.iter().find_map(|index| match index.kind {
        IndexKind::Vectors(similarity) if index.column == column => Some(similarity),
        _ => None,
    });
    Err(CqlError::invalid(match similarity {
        _ if !matches!(ty, CqlType::Vector(..)) => "ANN ordering is only supported on float vector indexes",
        None => "ANN ordering by vector requires the column to be indexed",
        _ if restrictions.rejection.is_some() && !select.allow_filtering => {
            "ANN ordering by vector requires all restricted column(s) to be indexed"
        }
        _ if grouping != Grouping::None || select.distinct => "Top-K queries do not support aggregation.",
        _ if select.per_partition_limit.is_some() => "Top-K queries do not support per-partition limits.",
        Some(similarity) => {
            return Ok(Some(NearestPlan {
                column,
                similarity,
                vector: marker_binder.value(vector, name, ty)?,
            }));
        }
    }))
}
