//! Records the changes of watched tables in their change streams, as part of the same transaction.

use sql_types::Datum;

use super::Executor;
use crate::{
    change_records::{KEY_COLUMNS, NEW_VALUES, OLD_VALUES, TABLE_NAME, WRITTEN, describe, pack},
    index_entries::index_prefix,
    interruption::RunResult,
    keys::STORAGE_PREFIX_BYTES,
    rows::{StoredRow, encode},
    schema::{PUBLIC, Table},
};

impl Executor<'_> {
    /// Records that the row with this key has changed. A later change in the same transaction replaces the new values.
    /// The `assigned` columns count as modified even if they keep their values.
    pub(super) fn record_change(
        &self,
        table: &Table,
        key: &[u8],
        old: Option<&[Datum]>,
        new: Option<&[Datum]>,
        assigned: &[usize],
    ) -> RunResult<()> {
        let schema = &self.state.schema;
        for records in table.watchers.iter().filter_map(|oid| schema.tables.get(oid)) {
            let Some((stream, index)) = records.change_stream.as_ref().zip(records.primary_key()) else {
                continue;
            };
            let columns = stream.recorded_columns(table);
            let name = match table.namespace {
                PUBLIC => table.name.clone(),
                namespace => format!("{}.{}", schema.namespace_name(namespace), table.name),
            };
            let mut row = vec![
                self.writer().placeholder(),
                table.oid.into(),
                Datum::bytes(&key[STORAGE_PREFIX_BYTES..]),
            ];
            row.extend(
                describe(stream, name, table, &columns)
                    .into_iter()
                    .chain([old, new].map(|values| pack(values, &columns.0))),
            );
            let is_written = |position| old.is_none() || assigned.contains(position);
            let mut written = Vec::from_iter(columns.0.iter().map(is_written));
            let record_key = index_prefix(records, index, &row[..KEY_COLUMNS]);
            let earlier = self
                .transaction()
                .written_value(&record_key)
                .map(|stored| StoredRow::decode(schema, records, Default::default(), stored));
            let has_earlier = earlier.is_some();
            let mut is_replaced = false;
            if let Some(earlier) = earlier {
                let mut earlier = earlier?.values;
                let flags = earlier[WRITTEN].as_array().unwrap_or_default();
                let was_deleted = earlier[NEW_VALUES].is_null() || flags.len() == written.len() + 2;
                is_replaced = was_deleted && new.is_some();
                written
                    .iter_mut()
                    .zip(flags)
                    .for_each(|(own, earlier)| *own |= earlier.as_bool() == Some(true));
                row[OLD_VALUES] = earlier.swap_remove(OLD_VALUES);
            }
            let is_rewritten = !row[NEW_VALUES].is_null() && written[columns.1..].contains(&true);
            let is_excluded = |option: &str| stream.option(option) == Some("true");
            let is_hidden_expiry = self.state.rights.is_node() && is_excluded("exclude_ttl_deletes");
            let shows_deletion = !is_excluded("exclude_delete") && !is_hidden_expiry;
            let is_shown = match (row[OLD_VALUES].is_null(), row[NEW_VALUES].is_null()) {
                _ if is_replaced => shows_deletion || !is_excluded("exclude_insert"),
                (true, _) => !is_excluded("exclude_insert"),
                (_, true) => shows_deletion,
                _ => !is_excluded("exclude_update"),
            };
            if is_replaced {
                written.extend([shows_deletion, !is_excluded("exclude_insert")]);
            }
            row.push(Datum::array(written.into_iter().map(Datum::Bool).collect()));
            // A later change of the row still needs the old values of an excluded record.
            if !is_shown {
                row[TABLE_NAME] = Datum::Null;
            }
            if row[OLD_VALUES] != row[NEW_VALUES] || is_rewritten || is_replaced {
                self.note_commit_timestamps(records, &record_key, &row)?;
                self.write(record_key, Some(encode(&row)?))?;
            } else if has_earlier {
                self.write(record_key, None)?;
            }
        }
        Ok(())
    }
}
