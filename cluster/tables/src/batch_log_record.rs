//! Stores the records of logged batches in a hidden table, [`BATCH_LOG`].
//!
//! Every node has this table, but a record is stored only on some of them. All records are rows of one partition:
//!
//! ```text
//! clustering key = time of the batch u64 | coordinator u64 | node with the record u64...     big-endian
//! elements       = number of the part u32, big-endian -> mutation
//! ```
//! A *part* is the mutation of one partition. Its element is deleted when the part is written. The time of the batch is
//! the timestamp of everything in the record, even of deletions. So a record that arrives after its deletion has no
//! effect.

use bytes::Bytes;
use core_types::{
    Cell, ColumnId, DecodeError, Decoder, Element, Encoder, Hlc, Mutation, NodeId, PartitionChange, Row,
};

use crate::table_info::BATCH_LOG;

/// Column with the parts of a batch.
const PARTS: ColumnId = ColumnId(1);
/// Identifies a logged batch, and says where its record is.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct BatchId {
    /// Time at which the coordinator has accepted the batch, in microseconds since 1970. A node issues each time only
    /// once.
    pub time: i64,
    pub coordinator: NodeId,
    /// Nodes that store the record.
    pub owners: Vec<NodeId>,
}

/// The record of a batch, without the parts that are written.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct BatchRecord {
    pub(crate) id: BatchId,
    /// Parts of the batch, each with the key of its element.
    pub parts: Vec<(Bytes, Mutation)>,
}

impl BatchId {
    /// Returns the time at which the coordinator has accepted the batch.
    pub(crate) fn accepted_at(&self) -> Hlc {
        Hlc(self.time as u64)
    }

    /// Returns the mutation that stores the record of a batch with these parts.
    pub fn record_of(&self, parts: &[Mutation]) -> Mutation {
        let element = |(number, part): (u32, &Mutation)| {
            let mut value = Encoder::with_capacity(part.memory_bytes());
            part.encode(&mut value);
            let key = Bytes::copy_from_slice(&number.to_be_bytes());
            Element { column: PARTS, key, cell: Cell::live(self.time, value.into_vec().into()) }
        };
        self.row(Vec::new(), (0..).zip(parts).map(element).collect())
    }

    /// Returns the mutation that deletes the whole record.
    pub fn deletion(&self) -> Mutation {
        self.row(vec![(PARTS, self.tombstone())], Vec::new())
    }

    /// Returns the mutation that deletes one part of the record. `part` is the key of its element.
    pub(crate) fn part_deletion(&self, part: Bytes) -> Mutation {
        self.row(Vec::new(), vec![Element { column: PARTS, key: part, cell: self.tombstone() }])
    }

    fn tombstone(&self) -> Cell {
        let died_at_seconds = u32::try_from(self.time / 1_000_000).unwrap_or(u32::MAX);
        Cell { expires_at_seconds: died_at_seconds, ..Cell::tombstone(self.time) }
    }

    fn row(&self, cells: Vec<(ColumnId, Cell)>, elements: Vec<Element>) -> Mutation {
        let change = PartitionChange::Row { clustering: self.encode(), cells, elements };
        Mutation { table: BATCH_LOG, key: Bytes::new(), changes: vec![change] }
    }

    /// Returns a clustering key that precedes those of all batches from this time on. The time is in microseconds since
    /// 1970.
    pub fn first_key(time: i64) -> Bytes {
        Bytes::copy_from_slice(&time.to_be_bytes())
    }

    /// Returns the clustering key of the record.
    pub(crate) fn encode(&self) -> Bytes {
        let owners = self.owners.iter().map(|owner| owner.0);
        let numbers = [self.time as u64, self.coordinator.0].into_iter().chain(owners);
        numbers.flat_map(u64::to_be_bytes).collect()
    }

    fn decode(mut key: &[u8]) -> Result<BatchId, DecodeError> {
        let mut numbers = Vec::with_capacity(key.len() / 8);
        while let Some((number, rest)) = key.split_first_chunk::<8>() {
            numbers.push(u64::from_be_bytes(*number));
            key = rest;
        }
        match &numbers[..] {
            [time, coordinator, owners @ ..] if key.is_empty() => Ok(BatchId {
                time: *time as i64,
                coordinator: NodeId(*coordinator),
                owners: owners.iter().copied().map(NodeId).collect(),
            }),
            _ => Err(DecodeError("id of a batch")),
        }
    }
}

impl BatchRecord {
    /// Decodes a row of the table [`BATCH_LOG`].
    pub fn decode(row: &Row) -> Result<BatchRecord, DecodeError> {
        let part = |element: &Element| -> Result<(Bytes, Mutation), DecodeError> {
            let mut reader = Decoder::new(element.cell.value.as_deref().unwrap_or_default());
            let part = Mutation::decode(&mut reader)?;
            reader.end("part of a batch")?;
            Ok((element.key.clone(), part))
        };
        let parts = row.elements.iter().map(part).collect::<Result<_, _>>()?;
        Ok(BatchRecord { id: BatchId::decode(&row.clustering)?, parts })
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]

    use core_types::TableId;
    use lsm::{MemoryTableStore, ReadSpec};
    use proptest::prelude::*;

    use super::*;

    fn part(number: u8) -> Mutation {
        let cells = vec![(ColumnId(7), Cell::live(5, Bytes::copy_from_slice(&[number; 3])))];
        let change = PartitionChange::Row { clustering: Bytes::new(), cells, elements: Vec::new() };
        Mutation { table: TableId(number.into()), key: Bytes::from_static(b"k"), changes: vec![change] }
    }

    /// Returns the records that are left after these changes.
    fn records(changes: &[Mutation]) -> Vec<BatchRecord> {
        let mut store = MemoryTableStore::new();
        changes.iter().for_each(|change| store.apply(change));
        let page = store.read(&ReadSpec::partition(BATCH_LOG, Bytes::new(), 0));
        let rows = page.partitions.iter().flat_map(|partition| &partition.rows);
        rows.map(|row| BatchRecord::decode(row).unwrap()).collect()
    }

    #[test]
    fn a_record_lasts_until_all_its_parts_are_deleted() {
        let id = BatchId { time: 1 << 50, coordinator: NodeId(3), owners: vec![NodeId(1), NodeId(300)] };
        let record = id.record_of(&[part(1), part(2)]);
        let found = records(std::slice::from_ref(&record));
        assert_eq!((found.len(), &found[0].id), (1, &id));
        let [(first, one), (second, two)] = &found[0].parts[..] else { panic!("two parts were stored") };
        assert_eq!((one, two), (&part(1), &part(2)));

        let deletions = [first, second].map(|key| id.part_deletion(key.clone()));
        let left = records(&[record.clone(), deletions[0].clone()]);
        assert_eq!(left[0].parts, [(second.clone(), part(2))]);
        assert!(records(&[deletions[0].clone(), record.clone(), deletions[1].clone()]).is_empty());
        assert!(records(&[id.deletion(), record]).is_empty(), "the record arrives after its deletion");
    }

    proptest! {
        #[test]
        fn ids_are_ordered_by_time(time in 0..i64::MAX, coordinator: u64, owners: Vec<u64>) {
            let owners = owners.into_iter().map(NodeId).collect();
            let id = BatchId { time, coordinator: NodeId(coordinator), owners };
            let key = id.encode();
            prop_assert!(BatchId::first_key(time) < key && key < BatchId::first_key(time + 1));
            prop_assert!(BatchId::decode(&key[..key.len() - 1]).is_err());
            prop_assert_eq!(BatchId::decode(&key), Ok(id));
        }
    }
}
