//! Shows the records of a partition to the console, as a consumer with `read_committed` gets them.

use std::sync::Arc;

use api::{FoundBatches, Topic};
use core_types::Error;
use protocol_common::{DataCell, DataPage};
use record_batch::{
    RecordBatchHeader,
    records::{self, RecordView},
};

use super::{Reader, store_error};
use crate::{
    codec_threads::Allowance,
    deliverable::is_deliverable,
    errors::{ErrorCode, KafkaError},
};

const COLUMNS: [(&str, &str); 5] =
    [("offset", "number"), ("time", "time"), ("key", "text"), ("value", "text"), ("headers", "text")];

impl Reader {
    /// Returns the records from the offset in the cursor on, or else the last ones. Even the last page has a cursor.
    pub(super) async fn records(&self, topic: &Arc<Topic>, index: i32) -> Result<DataPage, Error> {
        let (bounds, limit) = (self.bounds(topic, index).await?, self.request.limit);
        let wanted = self.request.parse_cursor(|cursor| cursor.parse().ok())?;
        let offset = wanted.unwrap_or(bounds.stable_end - limit as i64).max(bounds.offsets.start);
        let batches = Arc::new(self.read(topic, index, offset).await?);
        let decode = move |allowance: &mut Allowance| page_of(&batches.found, offset, limit, allowance);
        let page = self.client.service.codec_threads.run(|| self.client.user(), decode).await;
        page.flatten().map_err(store_error)
    }
}

fn page_of(
    found: &FoundBatches,
    mut next: i64,
    limit: usize,
    allowance: &mut Allowance,
) -> Result<DataPage, KafkaError> {
    let (mut page, mut aborted) = (DataPage::new(limit, COLUMNS), found.aborted.iter().copied().collect());
    for (header, batch) in found.pieces.iter().cloned().flat_map(RecordBatchHeader::split) {
        if is_deliverable(&header, &mut aborted) {
            let opened = allowance.open(&header, &batch)?;
            let add = |record: RecordView<'_>| {
                if record.offset >= next && !page.is_full() {
                    page.push(cells(&record), &[]);
                    next = record.offset + 1;
                }
            };
            records::visit(&header, &opened, add).map_err(|_| ErrorCode::CorruptMessage)?;
            page.count_read(opened.len());
        }
        if page.is_full() {
            break;
        }
        next = header.end_offset();
    }
    page.next = Some(next.to_string());
    Ok(page)
}

fn cells(record: &RecordView<'_>) -> Vec<DataCell> {
    let mut headers = Vec::new();
    for (name, value) in record.headers() {
        [b"\n", name, b"=", value.unwrap_or_default()]
            .into_iter()
            .for_each(|part| headers.extend_from_slice(part));
    }
    let fields = [record.key, record.value, headers.get(1..)]
        .map(|field| field.map_or(DataCell::Null, DataCell::bytes));
    [DataCell::of(record.offset), DataCell::time(record.timestamp)].into_iter().chain(fields).collect()
}
