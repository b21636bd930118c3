//! Keeps what a transaction has done until its commit, on its own node.
//!
//! Nobody else sees this state, so a rollback needs no log entry. *Changes* are the writes. *Checks* name the keys that
//! others must not have changed. The caller chooses its isolation level by the checks that it adds.
//!
//! For example, a serializable withdrawal sums the accounts from `a` to `c`, and lowers `a`. It has one change, and a
//! check of that whole interval. If another transaction lowers `b` first, the commit fails.
//!
//! Read [`changes`] and [`write_map`] first, then [`checks`]. The others are special cases: [`run`] has changes in a file,
//! [`read_set`] reads that are validated once, [`sorted_keys`] the keys of a new index, and [`private_keys`] those of temporary tables.

pub(crate) mod changes;
pub(crate) mod checks;
pub(crate) mod private_keys;
pub(crate) mod read_set;
pub(crate) mod run;
pub(crate) mod sorted_keys;
pub(crate) mod write_map;
