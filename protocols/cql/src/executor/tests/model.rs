//! Implements the store in memory, as a simple model for tests of the executor. Each page ends after a given number of
//! scanned rows, so tests can check that statements continue correctly after a page.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
};

use api::{
    Authorizer, BatchRequest, CasOutcome, CasRequest, Catalog, Cluster, Column, ColumnKind, Completion,
    Consistency, CounterRequest, DroppedColumn, EntryOrigin, Increment, Index, IndexEntryBuilder, Keyspace,
    NewTable, NodeDescriptor, Page, PagePosition, PartitionRows, Permit, RaftStatus, ReadRequest, Row,
    Schema, SchemaChange, SchemaEvent, Selection, SizeRequest, Slice, StateMachines, Store, Table,
    TableAlteration, TableSize, Tables, UserType, WriteRequest,
};
use bytes::Bytes;
use core_types::{
    Cell, ColumnId, Element, Error, ErrorKind, GroupId, Hlc, KeyspaceId, Mutation, NodeId, PartitionChange,
    RangeEnd, RoleId, TableId, Token, token_of,
};
use runtime::sync::Mutex;
use runtime::{Clock, HybridClock};
use tokio::sync::broadcast;

use crate::executor::index_entry_builder;

/// Key of a cell within a row: the cell's column, and for an element of a column also the key of the element.
type CellKey = (ColumnId, Option<Bytes>);

#[derive(Default)]
struct Partition {
    rows: BTreeMap<Bytes, BTreeMap<CellKey, Cell>>,
    deletes: Vec<(Bytes, RangeEnd, i64)>,
}

impl Partition {
    fn apply(&mut self, change: PartitionChange) {
        match change {
            PartitionChange::Row { clustering, cells, elements } => {
                let row = self.rows.entry(clustering).or_default();
                let cells = cells.into_iter().map(|(column, cell)| ((column, None), cell));
                let elements = elements.into_iter().map(|e| ((e.column, Some(e.key)), e.cell));
                for (key, cell) in cells.chain(elements) {
                    match row.get(&key) {
                        Some(old) if !cell.supersedes(old) => {}
                        _ => drop(row.insert(key, cell)),
                    }
                }
            }
            PartitionChange::DeleteRows { from, to, timestamp, .. } => {
                self.deletes.push((from, to, timestamp))
            }
            PartitionChange::DeletePartition { timestamp, .. } => {
                self.deletes.push((Bytes::new(), None, timestamp))
            }
        }
    }

    /// Adds to a counter. Only one node writes to this store, so each counter has only one element.
    fn add(&mut self, Increment { clustering, column, delta }: Increment) {
        let row = self.row(&clustering, 0, None, &[]);
        let element = row.and_then(|row| row.elements.into_iter().find(|element| element.column == column));
        let sum = element.map_or(0, |element| {
            i64::from_be_bytes(element.cell.value.unwrap().as_ref().try_into().unwrap())
        });
        let value = Bytes::copy_from_slice(&sum.wrapping_add(delta).to_be_bytes());
        let cells = self.rows.get(&clustering).into_iter().flat_map(BTreeMap::values);
        let timestamps = cells.map(|cell| cell.timestamp).chain(self.deletes.iter().map(|delete| delete.2));
        let cell = Cell::live(timestamps.max().unwrap_or(0) + 1, value);
        let element = Element { column, key: Bytes::copy_from_slice(&1u64.to_be_bytes()), cell };
        self.apply(PartitionChange::Row { clustering, cells: Vec::new(), elements: vec![element] });
    }

    /// Returns changes that write all cells of the partition again, even deleted ones.
    fn all_rows(&self) -> Vec<PartitionChange> {
        let rows = self.rows.iter().map(|(clustering, row)| {
            let (mut cells, mut elements) = (Vec::new(), Vec::new());
            for ((column, element), cell) in row {
                let (column, cell) = (*column, cell.clone());
                match element {
                    None => cells.push((column, cell)),
                    Some(key) => elements.push(Element { column, key: key.clone(), cell }),
                }
            }
            PartitionChange::Row { clustering: clustering.clone(), cells, elements }
        });
        rows.collect()
    }

    /// Returns the cells of a row that are neither deleted nor expired. Returns `None` if there are none. `dropped`
    /// contains the columns that were removed from the table.
    fn row(
        &self,
        clustering: &Bytes,
        now: u32,
        columns: Option<&[ColumnId]>,
        dropped: &[ColumnId],
    ) -> Option<Row> {
        let covers = |(from, to, timestamp): &(Bytes, RangeEnd, i64)| {
            let slice = Slice { from: from.clone(), to: to.clone() };
            slice.contains(clustering).then_some(*timestamp)
        };
        let deleted_at = self.deletes.iter().filter_map(covers).max().unwrap_or(i64::MIN);
        let cells = self.rows.get(clustering)?;
        let is_live = |column: ColumnId, element: &Option<Bytes>, cell: &Cell| {
            // A tombstone of the column also removes its elements.
            let tombstone = cells.get(&(column, None)).filter(|_| element.is_some());
            let deleted_at = tombstone.map_or(deleted_at, |tombstone| deleted_at.max(tombstone.timestamp));
            cell.timestamp > deleted_at
                && cell.is_live(now)
                && !dropped.contains(&column.annotated().unwrap_or(column))
        };
        let live = cells.iter().filter(|((column, element), cell)| is_live(*column, element, cell));
        live.clone().find(|((column, _), _)| column.annotated().is_none())?;
        let mut row = Row { clustering: clustering.clone(), cells: Vec::new(), elements: Vec::new() };
        for ((column, element), cell) in live {
            if columns.is_some_and(|columns| !columns.contains(column)) {
                continue;
            }
            let (column, cell) = (*column, cell.clone());
            match element {
                None => row.cells.push((column, cell)),
                Some(key) => row.elements.push(Element { column, key: key.clone(), cell }),
            }
        }
        Some(row)
    }
}

type Ring = BTreeMap<(Token, Bytes), Partition>;

pub(super) struct Model {
    schema: Mutex<Arc<Schema>>,
    tables: Mutex<BTreeMap<TableId, Ring>>,
    events: broadcast::Sender<SchemaEvent>,
    /// Maximum number of rows that are scanned for one page of a read.
    step_rows: usize,
    hybrid_clock: HybridClock,
    index_entry_builder: Arc<dyn IndexEntryBuilder>,
}

impl Model {
    pub(super) fn store(step_rows: usize, clock: &Clock) -> Store {
        let model = Arc::new(Model {
            schema: Mutex::default(),
            tables: Mutex::default(),
            events: broadcast::channel(16).0,
            step_rows,
            hybrid_clock: HybridClock::new(clock.clone(), Hlc(0)),
            index_entry_builder: index_entry_builder(clock.clone()),
        });
        Store {
            authorizer: Arc::new(Authorizer::allow_all()),
            catalog: model.clone(),
            tables: model.clone(),
            state_machines: model,
            logs: Arc::new(replicated_state::testing::NoLogs),
            objects: None,
            deciding_keys: None,
        }
    }

    /// Returns an error if the table does not exist, or if the consistency level needs more than one replica.
    fn rejection(&self, table: TableId, consistency: Consistency) -> Option<Error> {
        let schema = self.schema();
        let has_data = |owner: &Arc<Table>| owner.data_ids().any(|id| id == table);
        let keyspace = schema.keyspaces.values().find(|keyspace| keyspace.tables.values().any(has_data));
        let Some(keyspace) = keyspace else {
            return Some(Error::not_found("the table does not exist any more"));
        };
        let required = match consistency {
            Consistency::Quorum | Consistency::All => keyspace.required_replicas(consistency, ""),
            _ => 1,
        };
        let error_kind = ErrorKind::Unavailable { required, alive: 1 };
        (required > 1).then(|| Error::new(error_kind, "Cannot achieve consistency level"))
    }

    fn dropped_columns(&self, id: TableId) -> Vec<ColumnId> {
        let schema = self.schema();
        let table = schema.tables().find(|table| table.id == id);
        let dropped = table.map_or(&[][..], |table| &table.dropped_columns);
        dropped.iter().map(|dropped| dropped.column.id).collect()
    }

    /// Reads a page. At most `scan_rows` rows are scanned for the page.
    fn page(&self, read: &ReadRequest, scan_rows: usize) -> Page {
        let dropped = self.dropped_columns(read.table);
        let tables = self.tables.lock();
        let mut page = Page::default();
        let Some(ring) = tables.get(&read.table) else {
            return page;
        };
        let mut candidates: Vec<(&Bytes, &Partition, Vec<&Bytes>)> = Vec::new();
        match &read.selection {
            Selection::Tokens { first, last } => {
                for ((token, key), partition) in ring {
                    let passed =
                        read.after.as_ref().is_some_and(|p| (*token, key) < (token_of(&p.key), &p.key));
                    if (*first..=*last).contains(token) && !passed {
                        candidates.push((key, partition, partition.rows.keys().collect()));
                    }
                }
            }
            Selection::Partition { key, slices, reversed } => {
                if let Some((stored, partition)) = ring.get_key_value(&(token_of(key), key.clone())) {
                    let within = |row: &&Bytes| slices.iter().any(|slice| slice.contains(row));
                    let mut rows: Vec<&Bytes> = partition.rows.keys().filter(within).collect();
                    if *reversed {
                        rows.reverse();
                    }
                    candidates.push((&stored.1, partition, rows));
                }
            }
        }
        let reversed = matches!(read.selection, Selection::Partition { reversed: true, .. });
        let mut returned = 0;
        for (key, partition, rows) in candidates {
            for clustering in rows {
                if let Some(position) = read.after.as_ref().filter(|position| position.key == *key) {
                    let passed = position
                        .clustering
                        .as_ref()
                        .is_none_or(|last| if reversed { clustering >= last } else { clustering <= last });
                    if passed {
                        continue;
                    }
                }
                if returned == read.limit_rows || page.scanned_rows as usize == scan_rows {
                    return page;
                }
                page.scanned_rows += 1;
                page.resume_from =
                    Some(PagePosition { key: key.clone(), clustering: Some(clustering.clone()) });
                let columns = read.columns.as_deref();
                let Some(row) = partition.row(clustering, read.now_seconds, columns, &dropped) else {
                    continue;
                };
                let values = row.cells.iter().filter_map(|(_, cell)| cell.value.as_ref());
                page.scanned_bytes += values.map(|value| value.len() as u64).sum::<u64>();
                returned += 1;
                match page.partitions.last_mut().filter(|last| last.key == *key) {
                    Some(last) => last.rows.push(row),
                    None => page.partitions.push(PartitionRows { key: key.clone(), rows: vec![row] }),
                }
            }
        }
        page.resume_from = None;
        page
    }

    /// Returns the index entries for a mutation.
    fn entries(&self, mutation: &Mutation, origin: EntryOrigin) -> Result<Vec<Mutation>, Error> {
        let schema = self.schema();
        match schema.tables().any(|table| table.id == mutation.table && !table.indexes.is_empty()) {
            true => self.index_entry_builder.entries(&schema, mutation, origin),
            false => Ok(Vec::new()),
        }
    }

    /// Applies mutations together with their index entries. Applies nothing if an index cannot contain a value.
    fn write_with_entries(&self, mut mutations: Vec<Mutation>) -> Result<(), Error> {
        let entries = mutations.iter().map(|mutation| self.entries(mutation, EntryOrigin::NewWrite));
        let entries = entries.collect::<Result<Vec<_>, _>>()?;
        mutations.extend(entries.into_iter().flatten());
        mutations.into_iter().for_each(|mutation| self.apply(mutation));
        Ok(())
    }

    fn apply(&self, mutation: Mutation) {
        let mut tables = self.tables.lock();
        let ring = tables.entry(mutation.table).or_default();
        let partition = ring.entry((token_of(&mutation.key), mutation.key)).or_default();
        mutation.changes.into_iter().for_each(|change| partition.apply(change));
    }

    /// Adds the entries of an index for all rows.
    fn add_entries(&self, index: TableId) -> Result<(), Error> {
        let schema = self.schema();
        let table = schema.tables().find(|table| table.indexes.iter().any(|existing| existing.id == index));
        let table = table.ok_or_else(|| Error::not_found("the index does not exist any more"))?.id;
        let rows = |((_, key), partition): (&(Token, Bytes), &Partition)| Mutation {
            table,
            key: key.clone(),
            changes: partition.all_rows(),
        };
        let stored: Vec<Mutation> = self.tables.lock().get(&table).into_iter().flatten().map(rows).collect();
        for mutation in stored {
            let entries = self.entries(&mutation, EntryOrigin::Accepted)?;
            entries.into_iter().filter(|entry| entry.table == index).for_each(|entry| self.apply(entry));
        }
        Ok(())
    }
}

impl Tables for Model {
    fn next_timestamp(&self) -> i64 {
        self.hybrid_clock.next().unwrap_or_else(|| self.hybrid_clock.now()).0 as i64
    }

    fn write(&self, _: Permit, write: WriteRequest, completion: Completion<()>) {
        completion.complete(match self.rejection(write.mutation.table, write.consistency) {
            Some(cause) => Err(cause),
            None => self.write_with_entries(vec![write.mutation]),
        });
    }

    fn write_batch(&self, _: Vec<Permit>, batch: BatchRequest, completion: Completion<()>) {
        let rejection = |mutation: &Mutation| self.rejection(mutation.table, batch.consistency);
        let rejection = batch.mutations.iter().find_map(rejection);
        completion.complete(match rejection {
            Some(cause) => Err(cause),
            None => self.write_with_entries(batch.mutations),
        });
    }

    fn add_to_counters(&self, _: Permit, counters: CounterRequest, completion: Completion<()>) {
        if let Some(cause) = self.rejection(counters.table, counters.consistency) {
            return completion.complete(Err(cause));
        }
        let mut tables = self.tables.lock();
        let ring = tables.entry(counters.table).or_default();
        let partition = ring.entry((token_of(&counters.key), counters.key)).or_default();
        counters.increments.into_iter().for_each(|increment| partition.add(increment));
        drop(tables);
        completion.complete(Ok(()));
    }

    fn read(&self, _: Permit, read: ReadRequest, completion: Completion<Page>) {
        completion.complete(match self.rejection(read.table, read.consistency) {
            Some(cause) => Err(cause),
            None => Ok(self.page(&read, self.step_rows)),
        });
    }

    fn compare_and_set(&self, _: Permit, mut cas: CasRequest, completion: Completion<CasOutcome>) {
        if let Some(cause) = self.rejection(cas.table, cas.serial) {
            return completion.complete(Err(cause));
        }
        let read = ReadRequest {
            table: cas.table,
            selection: Selection::Partition {
                key: cas.key.clone(),
                slices: cas.slices.clone(),
                reversed: false,
            },
            after: None,
            columns: None,
            limit_rows: usize::MAX,
            limit_bytes: usize::MAX,
            now_seconds: cas.now_seconds,
            consistency: Consistency::One,
        };
        let page = self.page(&read, usize::MAX);
        let decided = (cas.condition)(i64::from(cas.now_seconds) * 1_000_000 + 999_999, &page);
        completion.complete(decided.and_then(|mutation| {
            let applied = mutation.is_some();
            self.write_with_entries(mutation.into_iter().collect())?;
            Ok(CasOutcome { applied, page })
        }));
    }

    fn estimate_size(&self, _: Permit, _: SizeRequest, completion: Completion<TableSize>) {
        completion.complete(Err(Error::unsupported("this model has no statistics")));
    }

    fn build_index(&self, _: Permit, index: TableId, completion: Completion<()>) {
        completion.complete(self.add_entries(index));
    }
}

impl Catalog for Model {
    fn schema(&self) -> Arc<Schema> {
        self.schema.lock().clone()
    }

    fn cluster(&self) -> Arc<Cluster> {
        let node = NodeDescriptor {
            id: NodeId(1),
            host_uuid: 1,
            locality: api::Locality::default(),
            state: api::NodeState::Active,
            version_range: api::VersionRange::BUILD,
            tokens: vec![0],
            addresses: BTreeMap::new(),
            security: None,
        };
        Arc::new(Cluster {
            name: "test".to_owned(),
            local: NodeId(1),
            nodes: vec![node],
            version: api::VersionRange::BUILD.max,
            ..Cluster::default()
        })
    }

    fn change_schema(
        &self,
        _: Permit,
        change: SchemaChange,
        _: &Schema,
        completion: Completion<Arc<Schema>>,
    ) {
        let mut current = self.schema.lock();
        let mut schema = Schema::clone(&current);
        schema.epoch += 1;
        let id = schema.epoch;
        let event_change = change.clone();
        match change {
            SchemaChange::CreateKeyspace { name, replication, durable_writes } => {
                let ring = api::Ring::of_one(NodeId(1), "datacenter1".to_owned());
                let keyspace = Keyspace {
                    id: KeyspaceId(id),
                    name: name.clone(),
                    replication: replication.clone(),
                    durable_writes,
                    ring: Arc::new(api::Ring { replication, ..ring }),
                    tables: BTreeMap::new(),
                    types: BTreeMap::new(),
                };
                schema.keyspaces.insert(name, Arc::new(keyspace));
            }
            SchemaChange::DropKeyspace { name } => drop(schema.keyspaces.remove(&name)),
            SchemaChange::CreateTable(draft) => {
                let table = new_table(draft, TableId(id));
                let tables = &mut keyspace_mut(&mut schema, &table.keyspace).tables;
                tables.insert(table.name.clone(), Arc::new(table));
            }
            SchemaChange::AlterKeyspace { name, replication, durable_writes } => {
                let keyspace = keyspace_mut(&mut schema, &name);
                if let Some(replication) = replication {
                    keyspace.replication.clone_from(&replication);
                    keyspace.ring = Arc::new(api::Ring { replication, ..api::Ring::clone(&keyspace.ring) });
                }
                keyspace.durable_writes = durable_writes.unwrap_or(keyspace.durable_writes);
            }
            SchemaChange::AlterTable { keyspace, name, alteration } => {
                alter(table_mut(&mut schema, &keyspace, &name), alteration);
            }
            SchemaChange::CreateType { keyspace, user_type } => {
                let types = &mut keyspace_mut(&mut schema, &keyspace).types;
                types.insert(user_type.name.clone(), Arc::new(user_type));
            }
            SchemaChange::AlterType { keyspace, before: UserType { name, .. }, fields } => {
                let types = &mut keyspace_mut(&mut schema, &keyspace).types;
                types.insert(name.clone(), Arc::new(UserType { name, fields }));
            }
            SchemaChange::DropType { keyspace, name } => {
                keyspace_mut(&mut schema, &keyspace).types.remove(&name);
            }
            SchemaChange::DropTable { keyspace, name } => {
                keyspace_mut(&mut schema, &keyspace).tables.remove(&name);
            }
            SchemaChange::TruncateTable { keyspace, name } => {
                let table = table_mut(&mut schema, &keyspace, &name);
                table.id = TableId(id);
                for (index, id) in table.indexes.iter_mut().zip(id + 1..) {
                    index.id = TableId(id);
                    index.set_ready();
                }
                let index_count = table.indexes.len() as u64;
                schema.epoch += index_count;
            }
            SchemaChange::CreateIndex { keyspace, table, name, target, options } => {
                let indexes = &mut table_mut(&mut schema, &keyspace, &table).indexes;
                let built_on = BTreeSet::new();
                indexes.push(Index { id: TableId(id), name, target, options, is_ready: false, built_on });
                indexes.sort_by(|a, b| a.name.cmp(&b.name));
            }
            SchemaChange::SetIndexReady { keyspace, table, index, .. } => {
                let exists = |table: &Arc<Table>| table.indexes.iter().any(|existing| existing.id == index);
                if !schema.table(&keyspace, &table).is_some_and(exists) {
                    drop(current);
                    return completion.complete(Err(Error::not_found("the index does not exist any more")));
                }
                let mut indexes = table_mut(&mut schema, &keyspace, &table).indexes.iter_mut();
                indexes.find(|existing| existing.id == index).unwrap().set_ready();
            }
            SchemaChange::DropIndex { keyspace, name } => {
                for table in keyspace_mut(&mut schema, &keyspace).tables.values_mut() {
                    Arc::make_mut(table).indexes.retain(|index| index.name != name);
                }
            }
            SchemaChange::ChangeAccess(change) => match schema.access.after(&change, RoleId(schema.epoch)) {
                Ok(access) => schema.access = Arc::new(access),
                Err(cause) => {
                    drop(current);
                    return completion.complete(Err(cause));
                }
            },
        }
        if schema.keyspaces != current.keyspaces {
            schema.definitions_epoch = schema.epoch;
        }
        let schema = Arc::new(schema);
        *current = schema.clone();
        drop(current);
        // Sending fails if nobody has subscribed.
        let _ = self.events.send(SchemaEvent { change: event_change, schema: schema.clone() });
        completion.complete(Ok(schema));
    }

    fn events(&self) -> broadcast::Receiver<SchemaEvent> {
        self.events.subscribe()
    }

    fn cluster_changes(&self) -> broadcast::Receiver<Arc<Cluster>> {
        broadcast::channel(1).1
    }
}

/// Creates a table, and numbers its columns.
fn new_table(draft: NewTable, id: TableId) -> Table {
    let NewTable { keyspace, name, mut columns, options, uuid } = draft;
    for (i, column) in columns.iter_mut().enumerate() {
        column.id = ColumnId(i as u32 + 1);
    }
    Table { id, uuid, keyspace, name, columns, options, dropped_columns: Vec::new(), indexes: Vec::new() }
}

fn keyspace_mut<'s>(schema: &'s mut Schema, name: &str) -> &'s mut Keyspace {
    Arc::make_mut(schema.keyspaces.get_mut(name).unwrap())
}

fn table_mut<'s>(schema: &'s mut Schema, keyspace: &str, name: &str) -> &'s mut Table {
    Arc::make_mut(keyspace_mut(schema, keyspace).tables.get_mut(name).unwrap())
}

fn alter(table: &mut Table, alteration: TableAlteration) {
    match alteration {
        TableAlteration::AddColumns(columns) => {
            let last = table.columns.len() + table.dropped_columns.len();
            let ids = (last as u32 + 1..).map(ColumnId);
            table.columns.extend(columns.into_iter().zip(ids).map(|(column, id)| Column { id, ..column }));
        }
        TableAlteration::DropColumns { names, dropped_at_micros } => {
            let columns = std::mem::take(&mut table.columns).into_iter();
            let (dropped, kept): (Vec<_>, _) = columns.partition(|column| names.contains(&column.name));
            table.columns = kept;
            let dropped = dropped.into_iter().map(|column| DroppedColumn { column, dropped_at_micros });
            table.dropped_columns.extend(dropped);
        }
        TableAlteration::RenameColumns(renames) => {
            for (old, new) in renames {
                table.columns.iter_mut().find(|column| column.name == old).unwrap().name = new;
            }
        }
        TableAlteration::SetOptions(options) => table.options.extend(options),
    }
    // The columns of the primary key stay in front, in their order.
    let name = |column: &Column| {
        matches!(column.kind, ColumnKind::Static | ColumnKind::Regular).then(|| column.name.clone())
    };
    table.columns.sort_by_key(name);
}

impl StateMachines for Model {
    fn propose(&self, _: Permit, _: GroupId, _: api::Proposal, completion: Completion<Bytes>) {
        completion.complete(Err(Error::unsupported("this model has no state machines")));
    }

    fn barrier(&self, _: Permit, _: GroupId, completion: Completion<()>) {
        completion.complete(Ok(()));
    }

    fn notify_leader(&self, _: Permit, _: GroupId, _: Bytes, completion: Completion<Bytes>) {
        completion.complete(Err(Error::unsupported("this model has no state machines")));
    }

    fn raft_status(&self, _: GroupId) -> Result<RaftStatus, Error> {
        Err(Error::unsupported("this model has no state machines"))
    }

    fn transfer_leadership(&self, _: Permit, _: GroupId, _: NodeId, completion: Completion<()>) {
        completion.complete(Err(Error::unsupported("this model has no state machines")));
    }
}
