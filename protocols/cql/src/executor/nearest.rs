//! Ranks the rows of a SELECT with `ORDER BY … ANN OF`.

use bytes::Bytes;

use super::row_projection::RowParts;
use crate::{
    cql_error::CqlError,
    planner::{Evaluated, EvaluationContext, NearestPlan, evaluate},
    sai::{Similarity, floats},
    table_metadata::TableMetadata,
};

/// Maximum LIMIT of such a query, as in Cassandra.
const MAX_ROWS: u64 = 1000;

/// A [`NearestPlan`] whose vector is evaluated for one execution.
pub(super) struct NearestSearch {
    column: usize,
    similarity: Similarity,
    vector: Vec<f32>,
    pub(super) limit: usize,
}

impl NearestSearch {
    pub(super) fn new(
        plan: &NearestPlan,
        limit: Option<u64>,
        context: &EvaluationContext<'_>,
    ) -> Result<NearestSearch, CqlError> {
        let Some(rows) = limit.filter(|limit| *limit <= MAX_ROWS) else {
            let limit = limit.map_or("NO LIMIT".to_owned(), |limit| limit.to_string());
            return Err(CqlError::Invalid(format!(
                "Use of ANN OF in an ORDER BY clause requires a LIMIT that is not greater than {MAX_ROWS}. LIMIT was {limit}"
            )));
        };
        let Evaluated::Value(vector) = evaluate(&plan.vector, context)? else {
            return Err(CqlError::invalid("Unsupported null value for ANN OF"));
        };
        let vector = floats(&vector);
        plan.similarity.check(&vector).map_err(CqlError::invalid)?;
        Ok(NearestSearch { column: plan.column, similarity: plan.similarity, vector, limit: rows as usize })
    }

    /// Returns a sort key that is lower for a more similar row.
    /// Returns `None` if the row's vector is missing or its similarity is undefined.
    pub(super) fn rank(&self, metadata: &TableMetadata, row: &RowParts<'_>) -> Option<Bytes> {
        let stored = floats(&row.value(metadata, self.column)?);
        let similarity = self.similarity.of(&self.vector, &stored);
        let bits =
            if similarity < 0.0 { similarity.to_bits() } else { !similarity.to_bits() & i32::MAX as u32 };
        (stored.len() == self.vector.len() && !similarity.is_nan())
            .then(|| Bytes::copy_from_slice(&bits.to_be_bytes()))
    }
}
