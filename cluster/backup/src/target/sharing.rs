//! Decides which other users may use the files of a directory with backups.
//!
//! The nodes may have different user ids, and a network file system compares ids. The permissions of the directory say
//! whom the operator trusts, and its files and folders follow them:
//!
//! | the directory | lists, index and fences | pieces, which contain the data |
//! |---|---|---|
//! | is writable for its group, and has the bit setgid (2770) | the group | the group |
//! | is writable for all, and not sticky (777) | all, who could replace them anyway | only the node's user |
//! | otherwise | only the node's user | only the node's user |

/// Start of the name of each folder with pieces.
pub(crate) const PIECES_PREFIX: &str = "node-";

const SETGID: u32 = 0o2000;
const STICKY: u32 = 0o1000;

/// Says which other users of the machine may read and write a backup directory. By default, only its owner may.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Sharing {
    with_group: bool,
    with_all: bool,
}

impl Sharing {
    /// Reads the permissions of a directory, in the bits of `chmod`.
    pub(super) fn of_mode(mode: u32) -> Sharing {
        Sharing {
            // Without setgid, a new file would belong to the group of its writer, which may contain anybody.
            with_group: mode & (SETGID | 0o020) == SETGID | 0o020,
            with_all: mode & (STICKY | 0o002) == 0o002,
        }
    }

    /// Returns the permissions of a new folder, or `None` if the directory is not shared and the default permissions
    /// suffice.
    pub(super) fn folder_mode(self, folder: &str) -> Option<u32> {
        let for_group = if self.with_group { SETGID | 0o070 } else { 0 };
        let for_all = if self.with_all && !folder.starts_with(PIECES_PREFIX) { 0o077 } else { 0 };
        (self.with_group || self.with_all).then_some(0o700 | for_group | for_all)
    }

    /// Returns the permissions of a new file in `folder`. Other users need no permission to write, because they only
    /// replace whole files.
    pub(super) fn file_mode(self, folder: &str) -> Option<u32> {
        self.folder_mode(folder).map(|mode| mode & 0o644)
    }
}
