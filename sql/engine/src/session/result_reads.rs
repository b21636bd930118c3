//! Reads the rows of a result or a cursor, block by block.

use std::{collections::VecDeque, sync::Arc};

use sql_types::SqlResult;

use super::{Supervisor, boxing::boxed};
use crate::{
    results::{CommandTag, LaterRows, ResultRows},
    row_queue::RowBlock,
    spill::RowBuffer,
};

impl Supervisor {
    /// Loads the next rows of a result, unless it has some. Returns `false` at the end of the result.
    ///
    /// # Errors
    /// Those of the result's query, and 57014 after a cancellation or a timeout. All later calls then fail too.
    pub async fn load_rows(&self, rows: &mut ResultRows) -> SqlResult<bool> {
        while rows.rows.is_empty() && !rows.is_loaded() {
            boxed(|| self.load_block(rows)).await.inspect_err(|error| rows.fail(error))?;
        }
        Ok(!rows.rows.is_empty())
    }

    async fn load_block(&self, rows: &mut ResultRows) -> SqlResult<()> {
        self.share_worker().await;
        let memory = &self.services.memory;
        rows.memory = Arc::new(memory.reservation());
        let block = match &mut rows.later {
            LaterRows::None => None,
            LaterRows::Spilled(extents) => extents.next().map(RowBlock::File),
            LaterRows::Streamed(receiver) => self.wait_for(receiver.receive()).await??,
            LaterRows::Failed(error) => return Err(error.clone()),
        };
        let Some(block) = block else {
            rows.later = LaterRows::None;
            return Ok(());
        };
        let decode = || {
            let (mut loaded, mut memory) = (VecDeque::new(), memory.reservation());
            block.for_each_row(|row| memory.add_row(&row).map(|()| loaded.push_back(row)))?;
            SqlResult::Ok((loaded, Arc::new(memory)))
        };
        (rows.rows, rows.memory) = self.run(decode).await?;
        Ok(())
    }

    /// Drops up to `count` rows, or else all, and returns their number.
    ///
    /// # Errors
    /// Those of [`Supervisor::load_rows`].
    pub async fn skip_rows(&self, rows: &mut ResultRows, count: Option<u64>) -> SqlResult<u64> {
        let mut skipped = 0;
        while Some(skipped) != count && self.load_rows(rows).await? {
            rows.next_row();
            skipped += 1;
        }
        Ok(skipped)
    }

    /// Removes up to `count` rows from a cursor, or else all, and returns them as the result of `FETCH`.
    pub(super) async fn fetch(&self, cursor: &mut ResultRows, count: Option<u64>) -> SqlResult<ResultRows> {
        self.load_rows(cursor).await?;
        match count.map(|count| usize::try_from(count).unwrap_or(usize::MAX)) {
            Some(count) if count > cursor.rows.len() && !cursor.is_loaded() => {
                self.collect_rows(cursor, count).await
            }
            count => Ok(cursor.fetch(count)),
        }
    }

    async fn collect_rows(&self, rows: &mut ResultRows, count: usize) -> SqlResult<ResultRows> {
        let (mut buffer, mut missing) = (RowBuffer::new(&self.services.spill), count);
        while missing > 0 && self.load_rows(rows).await? {
            let taken = missing.min(rows.rows.len());
            missing -= taken;
            self.run_once(|| rows.rows.drain(..taken).try_for_each(|row| buffer.push(row))).await?;
        }
        let kept = self.run_once(|| buffer.finish()).await?;
        Ok(ResultRows::new(rows.columns.clone(), kept, CommandTag::Counted("FETCH")))
    }
}
