//! Writes the catalog to a backup file and reads such files.
//!
//! ```text
//! "holdfast catalog" | version u32 | count varint | (key | value)... | crc-32c u32 of all before
//! ```
//!
//! Keys and values are those of the durable state ([`durable_state`]), each preceded by its length. The file contains
//! the schema with its ids, the roles, the cluster-wide settings and the name of the cluster. The file must be kept
//! secret, because somebody with the verifiers of the roles may be able to log in. The file does not contain rows,
//! nodes or groups: the new cluster keeps its own nodes and groups. So if a node of the old cluster starts later, the
//! new cluster does not accept it as a member.
//!
//! A single log entry restores the whole file, so that a crash cannot leave a part of the backup. So the file must fit
//! into a log entry.

use std::sync::Arc;

use api::{Cluster, Index, Keyspace, Schema, StateChanges, Table};
use bytes::Bytes;
use core_types::{DecodeError, Decoder, Encoder, Error};

use crate::{durable_state, ring_placement, state::CatalogState};

const MAGIC: &[u8; 16] = b"holdfast catalog";
const VERSION: u32 = 2;

/// Encodes the catalog, as last applied on this node, as a backup file.
pub fn write(schema: &Schema, cluster: &Cluster) -> Vec<u8> {
    let mut changes = StateChanges::new();
    let counters = CatalogState {
        epoch: schema.epoch,
        // The new cluster has no data of dropped keyspaces and tables, and no clients with a dropped role. So their ids
        // may be reused.
        last_keyspace: schema.keyspaces.values().map(|keyspace| keyspace.id.0).max().unwrap_or(0),
        last_table: schema.tables().flat_map(|table| table.data_ids()).map(|id| id.0).max().unwrap_or(0),
        last_role: schema.access.roles.values().map(|role| role.id.0).max().unwrap_or(0),
        cluster: cluster.id,
        cluster_name: cluster.name.clone(),
        version: cluster.version,
        ..CatalogState::default()
    };
    durable_state::put_counters(&counters, &mut changes);
    cluster.settings.iter().for_each(|(name, value)| durable_state::put_setting(name, value, &mut changes));
    schema.access.roles.values().for_each(|role| durable_state::put_role(role, &mut changes));
    durable_state::put_acl(&schema.access, &mut changes);
    let protocols = schema.access.protocols_with_login.iter();
    protocols.for_each(|protocol| durable_state::put_login_requirement(protocol, &mut changes));
    for keyspace in schema.keyspaces.values() {
        durable_state::put_keyspace(&without_owners(keyspace), &mut changes);
        for table in keyspace.tables.values() {
            durable_state::put_table(keyspace.id, &without_rows(table), &mut changes);
        }
        let types = keyspace.types.values();
        types.for_each(|user_type| durable_state::put_type(keyspace.id, user_type, &mut changes));
    }
    let mut records: Vec<_> = changes.drain().filter_map(|(key, value)| Some((key, value?))).collect();
    records.sort_unstable();
    let mut out = Encoder::new();
    out.raw(MAGIC);
    out.u32(VERSION);
    out.varint(records.len() as u64);
    for (key, value) in records {
        out.bytes(&key);
        out.bytes(&value);
    }
    let mut bytes = out.into_vec();
    bytes.extend_from_slice(&crc_fast::crc32_iscsi(&bytes).to_le_bytes());
    bytes
}

/// Returns a keyspace with a ring of one node. The new cluster chooses its own owners.
fn without_owners(keyspace: &Keyspace) -> Keyspace {
    let ring = ring_placement::ring_of_first_node(&[], &keyspace.replication);
    Keyspace { ring: Arc::new(ring), ..keyspace.clone() }
}

/// Returns the definition of a table that has no rows. Its indexes are ready, because they need no entries.
fn without_rows(table: &Table) -> Table {
    let mut empty = table.clone();
    empty.indexes.iter_mut().for_each(Index::set_ready);
    empty
}

/// Decodes a backup file and returns its records.
///
/// # Errors
/// `Invalid` if the file is not a backup or has another version, `Corrupt` if it is damaged.
pub fn read(file: &[u8]) -> Result<Vec<(Bytes, Bytes)>, Error> {
    if !file.starts_with(MAGIC) {
        return Err(Error::invalid("the file is not a backup of a catalog"));
    }
    let (body, check) = file.split_last_chunk::<4>().ok_or(DecodeError("backup"))?;
    let mut reader = Decoder::new(body);
    reader.take(MAGIC.len(), "backup")?;
    let version = reader.u32("backup")?;
    if version != VERSION {
        return Err(Error::invalid(format!(
            "the backup has version {version}, but this build only reads version {VERSION}"
        )));
    }
    if crc_fast::crc32_iscsi(body) != u32::from_le_bytes(*check) {
        return Err(Error::corrupt("the backup is damaged: it fails its checksum"));
    }
    let count = reader.count("backup")?;
    let mut records = Vec::new();
    for _ in 0..count {
        let key = Bytes::copy_from_slice(reader.bytes("backup")?);
        records.push((key, Bytes::copy_from_slice(reader.bytes("backup")?)));
    }
    reader.end("backup")?;
    Ok(records)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_damaged_or_truncated_backup_is_rejected() {
        let cluster = Cluster { name: "c".to_owned(), ..Cluster::default() };
        let file = write(&Schema::default(), &cluster);
        assert_eq!(read(&file).map(|records| records.len()), Ok(1));
        assert!((0..file.len()).all(|cut| read(&file[..cut]).is_err()));
        for offset in 0..file.len() {
            let mut flipped = file.clone();
            flipped[offset] ^= 1;
            assert!(read(&flipped).is_err(), "bit flipped at {offset}");
        }
    }
}
