//! Identity of a data directory: the file `IDENTITY`, and the file `JOINING` while the node joins a cluster.
//!
//! ```text
//! IDENTITY                          JOINING
//! holdfast <disk format>\n          holdfast <disk format>\n
//! cluster <uuid, 32 hex digits>\n   joining host <uuid, 32 hex digits>\n
//! node <id>\n                       checksum <crc-32c of the lines above, 8 hex digits>\n
//! host <uuid, 32 hex digits>\n
//! checksum <as in JOINING>\n
//! ```
//! `IDENTITY` is written before the log and the LSM trees, and shows that a directory belongs to Holdfast. Both files
//! are text, so that people can read them.
//!
//! The first node of a cluster chooses its identity at random. A joining node gets its id from the cluster. Its join
//! request contains its host UUID, which is stored in `JOINING` before the first request. So if the node crashes before
//! it gets an answer, it repeats the request with the same host UUID, and gets the same id.
//!
//! Read this module first. Each submodule keeps another text file with a checksum: [`incarnations`] counts the starts,
//! [`cluster_secret`] has the secret of the certificate authority, and [`saved_peers`] the addresses with which a
//! new node finds the others.

pub(crate) mod cluster_secret;
pub(crate) mod incarnations;
pub(crate) mod saved_peers;

use catalog::{FIRST_NODE, NodeIdentity};
use core_types::{Error, NodeId};
use runtime::{Disk, DiskError, Entropy};

/// Version of all file formats that this build writes into a data directory. See ADR 68.
pub const DISK_FORMAT: u32 = 21;
/// The formats that this build reads: those of all releases, as `archives.rs` tests. Earlier ones were never released.
pub const READABLE_DISK_FORMATS: std::ops::RangeInclusive<u32> = 21..=DISK_FORMAT;

pub(crate) const FILE: &str = "IDENTITY";
pub(crate) const SECRET_FILE: &str = "SECRET";
pub(crate) const PEERS_FILE: &str = "PEERS";
const JOINING: &str = "JOINING";
/// Name that [`disown_directory`] gives to the file with the identity.
const DISOWNED: &str = "IDENTITY.second-cluster";
/// Size limit for reading `IDENTITY` and similar files, in bytes. Valid files are much smaller.
pub(crate) const MAX_BYTES: u64 = 4096;

/// Reads the identity of a data directory. Returns `None` if the directory has no identity.
///
/// # Errors
/// `Corrupt` if the file is damaged, `Invalid` if the data has another disk format, otherwise an error of the disk.
pub fn load_identity(disk: &Disk) -> Result<Option<NodeIdentity>, Error> {
    read(disk, FILE, parse_identity)
}

/// Reads the identity of a data directory. If the directory is empty, creates a new cluster with this node as its
/// first node.
pub(crate) fn load_or_create_identity(disk: &Disk, entropy: &Entropy) -> Result<NodeIdentity, Error> {
    if let Some(identity) = load_identity(disk)? {
        return Ok(identity);
    }
    reject_unknown_directory(disk)?;
    if read(disk, JOINING, parse_joining)?.is_some() {
        return Err(Error::invalid(format!(
            "{} belongs to a node that has not finished joining a cluster: start it with --join \
             again, or empty the directory",
            disk.describe()
        )));
    }
    let identity = NodeIdentity { cluster: entropy.uuid(), node: FIRST_NODE, host_uuid: entropy.uuid() };
    write(disk, &identity)?;
    Ok(identity)
}

fn write(disk: &Disk, identity: &NodeIdentity) -> Result<(), Error> {
    disk.replace_atomically(FILE, print_identity(identity).as_bytes()).map_err(unusable)
}

fn print_identity(identity: &NodeIdentity) -> String {
    let NodeIdentity { cluster, node, host_uuid } = identity;
    with_checksum(format!(
        "holdfast {DISK_FORMAT}\ncluster {cluster:032x}\nnode {node}\nhost {host_uuid:032x}\n"
    ))
}

pub(crate) fn parse_identity(bytes: &[u8]) -> Result<NodeIdentity, Error> {
    let mut lines = lines_of(bytes)?;
    let cluster = uuid(field(lines.next(), "cluster")?)?;
    let node = field(lines.next(), "node")?.parse().map_err(|_| damaged())?;
    let host_uuid = uuid(field(lines.next(), "host")?)?;
    let identity = NodeIdentity { cluster, node: NodeId(node), host_uuid };
    if print_identity(&identity).as_bytes() == bytes { Ok(identity) } else { Err(damaged()) }
}

/// Creates a new cluster in a directory that was prepared for joining a cluster ([`join_host_uuid`]). Called if it
/// turns out that no cluster exists yet.
///
/// # Errors
/// If the disk fails.
pub fn create_cluster(disk: &Disk, entropy: &Entropy, host_uuid: u128) -> Result<(), Error> {
    save_identity(disk, NodeIdentity { cluster: entropy.uuid(), node: FIRST_NODE, host_uuid })
}

/// Returns the host UUID that a new node sends in its requests to join a cluster. The first call chooses a random UUID
/// and stores it durably. Later calls return the same UUID.
///
/// # Errors
/// If the directory is not empty, or if the disk fails.
pub fn join_host_uuid(disk: &Disk, entropy: &Entropy) -> Result<u128, Error> {
    if let Some(host_uuid) = read(disk, JOINING, parse_joining)? {
        return Ok(host_uuid);
    }
    reject_unknown_directory(disk)?;
    let host_uuid = entropy.uuid();
    disk.replace_atomically(JOINING, print_joining(host_uuid).as_bytes()).map_err(unusable)?;
    Ok(host_uuid)
}

/// Stores the identity that a node got from its cluster, or the identity of the first node of a new cluster. From then
/// on, the directory belongs to this node.
///
/// # Errors
/// If the disk fails.
pub fn save_identity(disk: &Disk, identity: NodeIdentity) -> Result<(), Error> {
    write(disk, &identity)?;
    match disk.remove(JOINING) {
        Ok(()) | Err(DiskError::NotFound { .. }) => Ok(()),
        Err(error) => Err(unusable(error)),
    }
}

fn print_joining(host_uuid: u128) -> String {
    with_checksum(format!("holdfast {DISK_FORMAT}\njoining host {host_uuid:032x}\n"))
}

fn parse_joining(bytes: &[u8]) -> Result<u128, Error> {
    let host_uuid = uuid(field(lines_of(bytes)?.next(), "joining host")?)?;
    if print_joining(host_uuid).as_bytes() == bytes { Ok(host_uuid) } else { Err(damaged()) }
}

/// Fails if the directory contains files that an interrupted first start of Holdfast cannot have left. Called only for
/// a directory without an identity.
pub(crate) fn reject_unknown_directory(disk: &Disk) -> Result<(), Error> {
    let logs = match disk.list("log") {
        Err(DiskError::NotFound { .. }) => Vec::new(),
        listed => listed.map_err(unusable)?.into_iter().map(|name| format!("log/{name}")).collect(),
    };
    let files = disk.list("").map_err(unusable)?;
    if files.iter().any(|name| name == DISOWNED) {
        let why = "a second cluster was founded here, at the address of a member of another cluster";
        return Err(Error::invalid(format!("{}: {why}. {}", disk.describe(), advice_after_disowning())));
    }
    let Some(foreign) = files.into_iter().find(|name| !is_leftover(name)).or(logs.into_iter().next()) else {
        return Ok(());
    };
    Err(Error::invalid(format!(
        "{} is not a data directory of Holdfast: it contains {foreign}, but no file {FILE}; \
         use an empty directory",
        disk.describe()
    )))
}

/// Keeps all later starts from opening a directory in which a second cluster was founded by mistake. Returns advice for
/// the operator.
///
/// # Errors
/// If the disk fails.
pub fn disown_directory(disk: &Disk) -> Result<String, Error> {
    disk.rename(FILE, DISOWNED).and_then(|()| disk.sync_folder("")).map_err(unusable)?;
    Ok(advice_after_disowning())
}

fn advice_after_disowning() -> String {
    format!(
        "Check that the disk of this node is mounted. If the disk is lost, {REPLACEMENT_ADVICE}. To keep the new cluster \
         instead, rename the file {DISOWNED} to {FILE}"
    )
}

/// Returns whether this file may be left over from an interrupted first start.
fn is_leftover(name: &str) -> bool {
    let own = [FILE, JOINING, PEERS_FILE, SECRET_FILE];
    let written = name.trim_end_matches(".new");
    own.contains(&written) || runtime::KEY_FILES.contains(&written) || name == runtime::LOCK_FILE
}

/// Reads a small text file of the data directory. Returns `None` if the file does not exist.
pub(crate) fn read<T>(
    disk: &Disk,
    file: &str,
    parse: impl FnOnce(&[u8]) -> Result<T, Error>,
) -> Result<Option<T>, Error> {
    match disk.read(file, MAX_BYTES) {
        Ok(bytes) => parse(&bytes)
            .map(Some)
            .map_err(|cause| Error::new(cause.kind, format!("{}/{file}: {cause}", disk.describe()))),
        Err(DiskError::NotFound { .. }) => Ok(None),
        Err(error) => Err(unusable(error)),
    }
}

/// Checks the disk format in the first line, and returns the other lines.
fn lines_of(bytes: &[u8]) -> Result<std::str::Lines<'_>, Error> {
    let text = std::str::from_utf8(bytes).map_err(|_| damaged())?;
    let mut lines = text.lines();
    let format: u32 = field(lines.next(), "holdfast")?.parse().map_err(|_| damaged())?;
    if !READABLE_DISK_FORMATS.contains(&format) {
        // If the checksum fits the format of this build, only the number of the format is damaged.
        let ours = format!("holdfast {DISK_FORMAT}\n{}", text.split_once('\n').unwrap_or_default().1);
        if ours.rfind("checksum ").is_some_and(|end| with_checksum(ours[..end].to_owned()) == ours) {
            return Err(damaged());
        }
        return Err(Error::invalid(format!(
            "the data has disk format {format}, but this build reads only released formats up to {DISK_FORMAT}; \
             use the version of Holdfast that has written the data"
        )));
    }
    Ok(lines)
}

/// Returns the value that follows `name` in a line.
pub(crate) fn field<'a>(line: Option<&'a str>, name: &str) -> Result<&'a str, Error> {
    let value = line.and_then(|line| line.strip_prefix(name)).and_then(|rest| rest.strip_prefix(' '));
    value.ok_or_else(damaged)
}

fn uuid(digits: &str) -> Result<u128, Error> {
    u128::from_str_radix(digits, 16).map_err(|_| damaged())
}

pub(crate) fn damaged() -> Error {
    Error::corrupt("the content or the checksum is wrong")
}

pub(crate) fn unusable(error: DiskError) -> Error {
    match error {
        DiskError::Full { .. } => Error::busy(error.to_string()),
        DiskError::Corrupt { .. } => Error::corrupt(error.to_string()),
        DiskError::Failed { .. } => error.into(),
        _ => Error::invalid(error.to_string()),
    }
}

/// Appends a line with the checksum of `body`.
pub(crate) fn with_checksum(body: String) -> String {
    // CRC-32C is 32 bits wide; the crate returns every width as a u64.
    let checksum = crc_fast::crc32_iscsi(body.as_bytes());
    format!("{body}checksum {checksum:08x}\n")
}

/// Tells the operator how to replace a node whose disk has lost data.
pub const REPLACEMENT_ADVICE: &str =
    "run `holdfast start --join` with an empty data directory: the node then replaces itself, under a new id";

/// Returns the error of a node that its cluster rejects, because its disk has lost data.
pub(crate) fn outdated_disk(reason: &str) -> Error {
    Error::corrupt(format!("{reason}; {REPLACEMENT_ADVICE}"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_identity_is_created_only_once() {
        let disk = Disk::in_memory();
        let created = load_or_create_identity(&disk, &Entropy::seeded(1)).expect("an empty disk");
        let found = load_or_create_identity(&disk, &Entropy::seeded(2)).expect("an identity");
        assert_eq!(created, found);
    }

    #[test]
    fn another_disk_format_and_damage_have_different_errors() {
        let identity = NodeIdentity { cluster: 3, node: NodeId(1), host_uuid: 5 };
        let text = print_identity(&identity);
        assert_eq!(parse_identity(text.as_bytes()), Ok(identity));
        let older = with_checksum("holdfast 3\ncluster 3\nnode 1\nhost 5\n".to_owned());
        let other = parse_identity(older.as_bytes()).expect_err("format 3");
        assert!(other.message.contains("disk format 3"), "{other}");
        for bit in 0..8 * text.len() {
            let mut bytes = text.clone().into_bytes();
            bytes[bit / 8] ^= 1 << (bit % 8);
            assert_eq!(parse_identity(&bytes), Err(damaged()), "bit {bit}");
        }
    }

    #[test]
    fn a_directory_with_unknown_files_is_rejected() {
        let disk = Disk::in_memory();
        disk.create("thesis.tex", 10).expect("enough space");
        let error = load_or_create_identity(&disk, &Entropy::seeded(1)).expect_err("an unknown file");
        assert!(error.message.contains("thesis.tex"), "{error}");
    }

    #[test]
    fn a_joining_node_keeps_its_host_uuid_until_it_has_an_identity() {
        let disk = Disk::in_memory();
        let host_uuid = join_host_uuid(&disk, &Entropy::seeded(1)).expect("an empty disk");
        assert_eq!(join_host_uuid(&disk, &Entropy::seeded(2)), Ok(host_uuid));
        let error =
            load_or_create_identity(&disk, &Entropy::seeded(3)).expect_err("the directory is for joining");
        assert!(error.message.contains("--join"), "{error}");

        let identity = NodeIdentity { cluster: 3, node: NodeId(7), host_uuid };
        save_identity(&disk, identity).expect("enough space");
        assert_eq!(load_identity(&disk), Ok(Some(identity)));
        assert_eq!(load_or_create_identity(&disk, &Entropy::seeded(4)), Ok(identity));
        assert_eq!(disk.read(JOINING, MAX_BYTES).map_err(|_| ()), Err(()));

        let disk = Disk::in_memory();
        disk.create("thesis.tex", 10).expect("enough space");
        assert!(join_host_uuid(&disk, &Entropy::seeded(1)).is_err(), "a directory with unknown files");
    }
}
