//! Translates the lost and the withheld keys of a tree into the tokens of a table. Repairs concern whole partitions.

use std::ops::RangeInclusive;

use core_types::{MAX_TOKEN, TableId, Token};

use super::{
    TableStore,
    row_key::{key_range, token_of_key},
};
use crate::tree::{KeyRange, TreeError, joined};

impl TableStore {
    /// Returns the tokens that a table withholds, or that [`check_sst`](crate::tree::LsmStore::check_sst) has found lost.
    /// The ranges ascend, and do not overlap.
    pub fn lost_tokens(&self, table: TableId) -> Vec<RangeInclusive<Token>> {
        let keys = self.lsm().lost_keys(TableStore::table_tree(table));
        joined(keys.iter().map(|keys| key_range(&tokens_of(keys))).collect()).iter().map(tokens_of).collect()
    }

    /// Returns the tokens that a table withholds. Reads of them fail with [`TreeError::Withheld`].
    pub fn withheld_tokens(&self, table: TableId) -> Vec<RangeInclusive<Token>> {
        self.lsm().withheld_keys(TableStore::table_tree(table)).iter().map(tokens_of).collect()
    }

    /// Replaces the tokens that a table withholds, until the next start.
    pub fn withhold_tokens(&self, table: TableId, ranges: &[RangeInclusive<Token>]) {
        self.lsm()
            .withhold_keys(TableStore::table_tree(table), &Vec::from_iter(ranges.iter().map(key_range)));
    }

    /// Replaces the tokens that a table withholds, durably.
    ///
    /// # Errors
    /// [`TreeError::DiskFull`], or [`TreeError::Fatal`] if the disk has failed. Nothing has changed then.
    pub fn withhold_tokens_durably(
        &self,
        table: TableId,
        ranges: &[RangeInclusive<Token>],
    ) -> Result<(), TreeError> {
        self.lsm()
            .withhold_keys_durably(TableStore::table_tree(table), ranges.iter().map(key_range).collect())
    }

    /// Returns the tables that withhold tokens.
    pub fn withholding_tables(&self) -> Vec<TableId> {
        self.lsm().withholding_trees().into_iter().filter_map(TableStore::table_of).collect()
    }
}

/// Returns the tokens of all keys in a range, which must not be empty.
fn tokens_of((from, to): &KeyRange) -> RangeInclusive<Token> {
    // No row has a key that consists of a token alone.
    let last = |to: &[u8]| token_of_key(to).saturating_sub((to.len() <= size_of::<Token>()).into());
    token_of_key(from)..=to.as_deref().map_or(MAX_TOKEN, last)
}
