//! Gives the optimizer the statistics of tables and the values of expressions, as the planning statement sees them.

use core_types::ReadTier;
use kv::KvError;
use sql_types::{Datum, SqlResult, count_long_work};

use super::Executor;
use crate::{
    interruption::sql_error,
    optimizer::{DEFAULT_ROWS, Facts},
    plan::Scalar,
    schema::Table,
    statistics::TableStatistics,
};

/// The optimizer ignores a table's summary once the table has grown by this factor.
const MAX_GROWTH: f64 = 20.0;

impl Facts for Executor<'_> {
    fn statistics(&self, table: &Table) -> SqlResult<Option<TableStatistics>> {
        let schema = &self.state.schema;
        let read =
            |tier| self.services.statistics.of(&self.transaction(), (&schema.database, table.storage), tier);
        let found = match read(ReadTier::Memory) {
            Err(KvError::WouldBlock) => count_long_work().map(|()| read(ReadTier::Disk))?,
            found => found,
        };
        let own = self
            .writer()
            .rare
            .get()
            .and_then(|rare| rare.summaries.get(&table.storage))
            .map(|own| TableStatistics { rows: own.rows, summary: Some(own.clone()) });
        let known = own.or(found.map_err(sql_error)?).unwrap_or(TableStatistics { rows: 0.0, summary: None });
        let rows = known.rows
            + self.writer().row_changes.get(&table.storage).map_or(0.0, |changes| changes.growth as f64);
        let Some(summary) =
            known.summary.filter(|summary| summary.rows > 0.0 && rows <= MAX_GROWTH * summary.rows)
        else {
            return Ok((rows > DEFAULT_ROWS).then_some(TableStatistics { rows, summary: None }));
        };
        // The optimizer tests conditions on the values of a summary, and its estimates would reveal them.
        let may_read = self.state.rights.may_see_all(schema, table);
        Ok(Some(TableStatistics { rows, summary: may_read.then_some(summary) }))
    }

    fn value(&self, scalar: &Scalar, row: &[Datum]) -> Option<Datum> {
        let lacks_parameter =
            self.parameters.is_empty() && scalar.any(&mut |part| matches!(part, Scalar::Parameter(_)));
        if lacks_parameter { None } else { self.evaluate(scalar, row).ok() }
    }
}
