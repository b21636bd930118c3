//! Makes restore points: the files that the disks of all nodes contain at one moment.
//!
//! ```text
//! coordinator          every node of the point
//! prepare ---------->  pauses maintenance, links its SSTs and batch files, pins its chunks, copies the manifest
//! mark    ---------->  pauses its WAL after the current batch, and notes the WAL's end     | writes wait for
//! resume  ---------->  lets the WAL and maintenance continue                               | about one round trip
//!         <----------  says whether WAL and manifest were unchanged all the time
//! keep    ---------->  passes its files to the uploader
//! ```
//! After the last answer to `mark` and before the first `resume`, no disk changes. The point is therefore what a power
//! cut at this moment would have left, and restoring it is an ordinary start. The steps do not compare clocks.
//!
//! Only two things decide what a start finds: the WAL and the manifest of the LSM trees. Other files never change, and
//! count only when one of these two names them. Ingested SSTs change the manifest without maintenance. The point then
//! fails, and the caller tries again.
//!
//! A node takes no part in a point while a file that the WAL or the manifest names is missing or cut short. In its
//! answer to `resume`, a node lists the data of which it has no whole copy. For that data, the node counts as absent.

mod capture;
mod captured_file;
mod coordinator;
mod gaps;
mod message;
mod participant;

pub use capture::{POINT_FOLDERS, is_point_file};
pub use captured_file::CapturedFile;
pub use coordinator::{PointCoordinator, PointFailure};
pub use message::{FollowerReport, PointDescription, StandbyStatus, UploadFailure, UploadStatus};
pub(crate) use participant::Participant;
pub use participant::{CapturedPoint, PointReceiver};
