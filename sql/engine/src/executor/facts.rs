//! Gives the optimizer the statistics of tables and the values of expressions, as the planning statement sees them.

use core_types::ReadTier;
use kv::KvError;
use sql_types::{Datum, SqlResult, count_long_work};

use super::Executor;
use crate::{
    interruption::sql_error,
    optimizer::Facts,
    plan::Scalar,
    privileges::Protected,
    schema::{Privilege, Table},
    statistics::TableStatistics,
};

impl Facts for Executor<'_> {
    fn statistics(&self, table: &Table) -> SqlResult<Option<TableStatistics>> {
        let schema = &self.state.schema;
        let read =
            |tier| self.services.statistics.of(self.transaction, (&schema.database, table.storage), tier);
        let found = match read(ReadTier::Memory) {
            Err(KvError::WouldBlock) => count_long_work().map(|()| read(ReadTier::Disk))?,
            found => found,
        };
        // The optimizer tests conditions on the values of a summary, and the time for that could reveal them.
        let may_read = || self.state.rights.has(schema, Protected::table(table), Privilege::Select);
        let restricted =
            |all: TableStatistics| TableStatistics { summary: all.summary.filter(|_| may_read()), ..all };
        Ok(found.map_err(sql_error)?.map(restricted))
    }

    fn value(&self, scalar: &Scalar, row: &[Datum]) -> Option<Datum> {
        let lacks_parameter = self.attempts.parameters.is_empty()
            && scalar.any(&mut |part| matches!(part, Scalar::Parameter(_)));
        if lacks_parameter { None } else { self.evaluate(scalar, row).ok() }
    }
}
