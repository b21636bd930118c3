//! Finds out with one request which tables of a range have anything to copy.
//!
//! A keyspace may have hundreds of tables, and a change of its owners has at least 64 ranges. Most of these
//! combinations are empty or small in a small store, and a session for each of them would take minutes.

use std::sync::Arc;

use api::Completion;
use core_types::{DecodeError, Decoder, Encoder, Error, TableId};
use lsm::{ReadSpec, tree::ReadTier};
use tables::TablesContext;

use super::decree_search::DecreeSearch;
use crate::range_digest::RangeDigest;

/// Maximum number of tables in one survey. An owner reads two pages for each of them.
pub(super) const TABLES_MAX: usize = 64;

/// Asks an owner what some tables contain in a range of tokens.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct SurveyRequest {
    pub(super) tables: Vec<TableId>,
    /// Digest of the range to which no rows were added yet.
    pub(super) empty_digest: RangeDigest,
}

/// Describes what one owner stores of one table in a range of tokens.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct TableSurvey {
    /// Digest of the first page of rows. It is complete if there are no further rows.
    pub(super) digest: RangeDigest,
    /// `true` if the owner has states of Paxos acceptors in the range.
    pub(super) has_acceptors: bool,
}

impl SurveyRequest {
    pub(super) fn encode(&self, out: &mut Encoder) {
        out.list(&self.tables, |out, table| out.u64(table.0));
        self.empty_digest.encode(out);
    }

    pub(super) fn decode(reader: &mut Decoder<'_>) -> Result<SurveyRequest, DecodeError> {
        let tables = reader.list("tables", |reader| reader.u64("table").map(TableId))?;
        if tables.len() > TABLES_MAX {
            return Err(DecodeError("number of tables"));
        }
        Ok(SurveyRequest { tables, empty_digest: RangeDigest::decode(reader)? })
    }

    /// Surveys the tables that follow those in `done`. Each table waits for its turn on a thread that may wait for the
    /// disk, so that the reads of clients run in between.
    pub(super) fn answer(
        self,
        context: Arc<TablesContext>,
        mut done: Vec<TableSurvey>,
        completion: Completion<Vec<TableSurvey>>,
    ) {
        let Some(table) = self.tables.get(done.len()).copied() else { return completion.complete(Ok(done)) };
        let read_pool = context.read_pool.clone();
        read_pool.submit_background(Box::new(move |turn| {
            match turn.and_then(|()| self.survey(&context, table)) {
                Ok(survey) => {
                    done.push(survey);
                    self.answer(context, done, completion);
                }
                Err(cause) => completion.complete(Err(cause)),
            }
        }));
    }

    fn survey(&self, context: &TablesContext, table: TableId) -> Result<TableSurvey, Error> {
        let mut digest = self.empty_digest.clone();
        let first_acceptor =
            ReadSpec { limit_rows: 1, ..DecreeSearch::new((digest.first, digest.last)).next_page(table) };
        let acceptors = context.store.read(&first_acceptor, ReadTier::Disk)?;
        digest.add_page(context.store.read_raw(&digest.next_page(table), ReadTier::Disk)?);
        let has_acceptors = !acceptors.partitions.is_empty() || acceptors.resume_from.is_some();
        Ok(TableSurvey { digest, has_acceptors })
    }
}

impl TableSurvey {
    pub(super) fn encode_all(surveys: &[TableSurvey], out: &mut Encoder) {
        out.list(surveys, |out, survey| {
            survey.digest.encode(out);
            out.u8(u8::from(survey.has_acceptors));
        });
    }

    pub(super) fn decode_all(reader: &mut Decoder<'_>) -> Result<Vec<TableSurvey>, DecodeError> {
        reader.list("surveys", |reader| {
            Ok(TableSurvey {
                digest: RangeDigest::decode(reader)?,
                has_acceptors: reader.u8("acceptors")? != 0,
            })
        })
    }
}
