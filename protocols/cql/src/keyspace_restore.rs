//! Copies a keyspace from one store to another under a new name, for `holdfast restore --keyspace`.
//!
//! The command reads the [`definitions`] and [`scan`]s the tables in the first store. It sends both as [`step`]s to a
//! node of the second store, which [`execution`] runs. Each step has a bounded size and may be repeated, because
//! definitions are created only if they are missing, and cells keep their timestamps. The node keeps no state between
//! steps, except for the [`marker`] in the new keyspace.
//!
//! The node trusts no step. Definitions are CQL statements, which pass the planner. Rows pass [`row_check`].
//!
//! The copy contains what clients can read. It lacks deletions, expired cells, and the names of dropped columns. Its
//! tables have new ids, because the old tables may still exist.

mod definitions;
mod execution;
#[cfg(any(test, feature = "fuzzing"))]
pub(crate) mod fuzzing;
mod levels;
mod marker;
mod row_check;
mod row_parts;
mod scan;
mod step;

pub use definitions::{KeyspaceDefinitions, check_keyspace_name};
pub use execution::execute_keyspace_step;
pub use scan::RowPartScan;
pub use step::{KeyspaceStep, KeyspaceStepOutcome, MAX_KEYSPACE_STEP_BYTES};
