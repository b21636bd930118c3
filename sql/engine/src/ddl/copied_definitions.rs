//! Copies columns, checks and indexes from one relation to a new table, for `LIKE`.

use std::sync::Arc;

use sql_syntax::ast::{CopiedPart, LikeClause, RelationKind, SequenceOptions};

use super::{
    change::{Change, RelationId, wrong_kind},
    columns::push_column,
    indexes::{add_primary_key, add_secondary_index},
    names::{NamedObject, check_constraint_name, default_name},
    sequences::create_owned_sequence,
};
use crate::{
    access::Privilege,
    interruption::RunResult,
    schema::{Check, Column, ColumnDefault, Index, IndexKind, Table},
};

/// Holds the relation that a `LIKE` clause copies.
pub(super) struct Model<'a> {
    table: Arc<Table>,
    /// The position in the new table of each column.
    moved: Vec<usize>,
    included: &'a [CopiedPart],
}

/// Appends the columns of the clause's relation to a table.
pub(super) fn copy_columns<'a>(
    change: &mut Change<'_, '_>,
    oid: u32,
    clause: &'a LikeClause,
) -> RunResult<Model<'a>> {
    let table = match change.require_with(&clause.model, Privilege::Select)? {
        RelationId::Index { .. } | RelationId::Sequence(_) => {
            return Err(wrong_kind(&clause.model, RelationKind::Table).into());
        }
        found => change.table(found.definition())?,
    };
    change.require_privilege(table.oid, Privilege::Select)?;
    let first = change.table(oid)?.columns.len();
    let mut moved = vec![usize::MAX; table.columns.len()];
    table.live_columns().zip(first..).for_each(|((position, _), new)| moved[position] = new);
    let model = Model { moved, table: table.clone(), included: &clause.included };
    for (position, column) in table.live_columns() {
        let copy = Column {
            default: ColumnDefault::Null,
            missing_value: None,
            comment: model.comment(&column.comment),
            ..column.clone()
        };
        push_column(change.table_mut(oid)?, copy)?;
        change.column_mut(oid, model.moved[position])?.default = model.copy_default(change, oid, position)?;
    }
    Ok(model)
}

impl Model<'_> {
    fn includes(&self, part: CopiedPart) -> bool {
        self.included.contains(&part)
    }

    fn comment(&self, comment: &Option<String>) -> Option<String> {
        comment.clone().filter(|_| self.includes(CopiedPart::Comments))
    }

    fn copy_default(
        &self,
        change: &mut Change<'_, '_>,
        oid: u32,
        position: usize,
    ) -> RunResult<ColumnDefault> {
        Ok(match &self.table.columns[position].default {
            // A column's default calls `nextval` without a check, so copying it needs the privilege.
            ColumnDefault::Sequence(sequence) if self.includes(CopiedPart::Defaults) => change
                .require_privilege(*sequence, Privilege::Usage)
                .map(|()| ColumnDefault::Sequence(*sequence))?,
            default @ ColumnDefault::Expression(_) if self.includes(CopiedPart::Defaults) => default.clone(),
            ColumnDefault::Generated(stored) if self.includes(CopiedPart::Generated) => {
                ColumnDefault::Generated(stored.with_positions(&self.moved))
            }
            ColumnDefault::Identity { sequence, is_always } if self.includes(CopiedPart::Identity) => {
                let model = change.sequence(*sequence)?;
                let options = SequenceOptions {
                    increment: Some(model.increment),
                    min_value: Some(Some(model.min)),
                    max_value: Some(Some(model.max)),
                    start: Some(model.start),
                    cache: model.cache,
                    cycle: Some(model.cycles),
                    ..SequenceOptions::default()
                };
                let sequence =
                    create_owned_sequence(change, &*change.table(oid)?, self.moved[position], &options)?;
                ColumnDefault::Identity { sequence, is_always: *is_always }
            }
            _ => ColumnDefault::Null,
        })
    }

    /// Gives the new table the checks and the indexes that the clause includes.
    pub(super) fn add_constraints(&self, change: &mut Change<'_, '_>, oid: u32) -> RunResult<()> {
        for check in self.table.checks.iter().filter(|_| self.includes(CopiedPart::Constraints)) {
            check_constraint_name(&*change.table(oid)?, &check.name)?;
            let expression = check.expression.with_positions(&self.moved);
            let copy = Check {
                oid: change.new_oid(oid)?,
                name: check.name.clone(),
                expression,
                is_not_valid: false,
                comment: self.comment(&check.comment),
            };
            change.table_mut(oid)?.checks.push(copy);
        }
        for index in self.table.indexes.iter().filter(|_| self.includes(CopiedPart::Indexes)) {
            let (comment, constraint_comment) =
                (self.comment(&index.comment), self.comment(&index.constraint_comment));
            copy_index(
                change,
                oid,
                Index { comment, constraint_comment, ..index.with_positions(&self.moved) },
            )?;
        }
        Ok(())
    }
}

/// Gives a table an index like one of another table, with a new name. Returns its OID.
pub(super) fn copy_index(change: &mut Change<'_, '_>, oid: u32, mut index: Index) -> RunResult<u32> {
    let (table, copy, is_primary) = (change.table(oid)?, change.new_oid(oid)?, index.storage.is_none());
    let object;
    (index.kind, object) = match index.kind {
        IndexKind::PrimaryKey(_) => (IndexKind::PrimaryKey(change.new_oid(oid)?), NamedObject::PrimaryKey),
        IndexKind::UniqueConstraint(_) => {
            (IndexKind::UniqueConstraint(change.new_oid(oid)?), NamedObject::UniqueConstraint)
        }
        IndexKind::Exclusion(_) => (IndexKind::Exclusion(change.new_oid(oid)?), NamedObject::Exclusion),
        kind => (kind, NamedObject::Index),
    };
    let keys = index
        .columns
        .iter()
        .map(|key| key.position().map_or("expr", |position| &table.columns[position].name));
    let names = Vec::from_iter(
        keys.chain(index.included.iter().map(|position| &*table.columns[*position].name))
            .filter(|_| !is_primary),
    );
    index.name = default_name(&change.schema, &table, &names, object);
    (index.oid, index.is_building) = (copy, false);
    if is_primary { add_primary_key(change, oid, index) } else { add_secondary_index(change, oid, index) }
        .map(|()| copy)
}
