//! Goes through the states of Paxos acceptors, to find conditional writes that are not finished.
//!
//! A proposer may have died after an acceptor has accepted its decree. The next proposer of the partition finishes this
//! decree, even years later. So deletions that could hide its rows must be kept until then.

use core_types::{DecodeError, Decoder, Encoder, Error, Hlc, Page, PagePosition, TableId, Token};
use lsm::ReadSpec;
use tables::{PartitionId, paxos::unfinished_since, raw_pages::page_spec, table_info::acceptor_table};

/// A search among the acceptors of one owner. The owner searches in steps. Between these steps, the node that runs the
/// repair session keeps the intermediate result.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct DecreeSearch {
    first: Token,
    last: Token,
    /// Position at which the last page ended.
    after: Option<PagePosition>,
    /// Time at which the oldest unfinished decree that was found was accepted from its client.
    pub(super) oldest: Option<Hlc>,
    /// `true` if the whole range was searched.
    pub(super) is_complete: bool,
}

impl DecreeSearch {
    /// Begins a search among the partitions in a range of tokens.
    pub(super) fn new((first, last): (Token, Token)) -> DecreeSearch {
        DecreeSearch { first, last, after: None, oldest: None, is_complete: false }
    }

    /// Returns the request for the next page with the states of acceptors.
    pub(super) fn next_page(&self, table: TableId) -> ReadSpec {
        page_spec(acceptor_table(table), (self.first, self.last), self.after.clone())
    }

    /// Adds the answer to [`DecreeSearch::next_page`]. Returns the partitions whose decree was accepted before the time
    /// `before`.
    pub(super) fn add_page(
        &mut self,
        table: TableId,
        page: Page,
        before: Hlc,
    ) -> Result<Vec<PartitionId>, Error> {
        let mut old = Vec::new();
        for partition in page.partitions {
            if let Some(accepted_at) = unfinished_since(&partition)? {
                self.oldest = Some(self.oldest.map_or(accepted_at, |oldest| oldest.min(accepted_at)));
                if accepted_at < before {
                    old.push((table, partition.key));
                }
            }
        }
        self.continue_after(page.resume_from);
        Ok(old)
    }

    /// Continues after the position at which a page has ended. `None` means that it was the last page.
    pub(super) fn continue_after(&mut self, position: Option<PagePosition>) {
        self.is_complete = position.is_none();
        self.after = position;
    }

    pub(super) fn encode(&self, out: &mut Encoder) {
        out.i64(self.first);
        out.i64(self.last);
        out.option(self.after.as_ref(), |out, position| position.encode(out));
        out.option(self.oldest.as_ref(), |out, accepted_at| out.u64(accepted_at.0));
        out.u8(u8::from(self.is_complete));
    }

    /// Decodes a search that [`DecreeSearch::encode`] wrote.
    pub(super) fn decode(reader: &mut Decoder<'_>) -> Result<DecreeSearch, DecodeError> {
        Ok(DecreeSearch {
            first: reader.i64("first token")?,
            last: reader.i64("last token")?,
            after: reader.option("position", PagePosition::decode)?,
            oldest: reader.option("time of a decree", |reader| reader.u64("time of a decree").map(Hlc))?,
            is_complete: reader.u8("end of the search")? != 0,
        })
    }
}
