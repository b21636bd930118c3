//! Reads lists before a write that refers to their elements, as in `l[1] = x` and `l = l - [x]`.

use std::collections::BTreeSet;

use api::{Consistency, Principal, ReadRequest, Row, Selection, Slice};
use bytes::Bytes;

use super::{Executor, failed};
use crate::{
    cql_error::{CqlError, StoreOperation},
    messages::Caller,
    planner::WritePlan,
};

/// Maximum total size of the lists that a statement may read from one partition, in bytes.
const MAX_BYTES: u64 = 64 << 20;
/// Maximum size of the rows that the store returns for one request, in bytes.
const PAGE_BYTES: usize = 1 << 20;

/// Returns the clustering keys of the rows whose lists a statement needs. `written_rows` are the rows that it changes.
pub(super) fn rows_to_read(write_plan: &WritePlan, written_rows: &[Bytes]) -> BTreeSet<Bytes> {
    let lists = &write_plan.lists_to_read;
    let is_static = |column: &usize| write_plan.table.is_static(*column);
    let rows: &[Bytes] = if lists.iter().all(is_static) { &[] } else { written_rows };
    let static_row = lists.iter().any(is_static).then(Bytes::new);
    rows.iter().cloned().chain(static_row).collect()
}

/// Reads the lists that a statement needs from one partition. Returns the rows in ascending order. As in Cassandra, the
/// client needs the permission for the write, but not for this read.
///
/// # Errors
/// Fails if the store fails, or if the lists are too large.
pub(super) async fn read(
    executor: &Executor,
    write_plan: &WritePlan,
    key: &Bytes,
    written_rows: &[Bytes],
    consistency: Consistency,
    now_seconds: u32,
    caller: &Caller,
) -> Result<Vec<Row>, CqlError> {
    if consistency == Consistency::Any {
        return Err(CqlError::invalid(
            "Write operation require a read but consistency ANY is not supported on reads",
        ));
    }
    let failed = |cause| failed(cause, StoreOperation::Read, consistency);
    let slices = rows_to_read(write_plan, written_rows).into_iter().map(Slice::row).collect();
    let mut columns: Vec<_> =
        write_plan.lists_to_read.iter().map(|column| write_plan.table.columns[*column].id).collect();
    columns.sort_unstable();
    let mut read = ReadRequest {
        table: write_plan.table_id,
        selection: Selection::Partition { key: key.clone(), slices, reversed: false },
        after: None,
        columns: Some(columns),
        limit_rows: usize::MAX,
        limit_bytes: PAGE_BYTES,
        now_seconds,
        consistency,
    };
    let reader = Caller { principal: Principal::Node, ..caller.clone() };
    let (mut rows, mut bytes) = (Vec::new(), 0);
    loop {
        let page = executor.read_page(read.clone(), &write_plan.table, &reader).await.map_err(failed)?;
        bytes += page.scanned_bytes;
        if bytes > MAX_BYTES {
            return Err(CqlError::Invalid(format!(
                "The write needs to read lists of more than {MAX_BYTES} bytes"
            )));
        }
        rows.extend(page.partitions.into_iter().flat_map(|partition| partition.rows));
        if page.resume_from.is_none() {
            return Ok(rows);
        }
        read.after = page.resume_from;
    }
}
