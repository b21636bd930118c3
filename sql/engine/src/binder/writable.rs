//! Resolves the table or the view whose rows a statement changes, and the columns that the statement names.

use std::sync::Arc;

use sql_syntax::ast::{ColumnName, QualifiedName, TriggerEvent, TriggerTiming};
use sql_types::{SqlError, SqlResult, SqlState};

use super::{Binder, error_at, from::Readable, scope::NamedRelation, view_changes::UpdatableView};
use crate::{
    access::Privilege,
    plan::{TableSlots, ViewAccess},
    schema::{Table, is_temporary},
    topic_table::topic_table,
};

/// The table whose rows a statement changes.
pub(super) struct Writable {
    pub(super) table: Arc<Table>,
    /// The view that the statement names instead of the table.
    pub(super) view: Option<UpdatableView>,
    ignores_case: bool,
}

impl Writable {
    /// Returns the position in the table of a column that the statement names.
    pub(super) fn position(&self, column: &ColumnName) -> SqlResult<usize> {
        match &self.view {
            Some(view) => view.position(column),
            None => match self
                .table
                .live_columns()
                .find(|(_, own)| self.ignores_case && own.name.eq_ignore_ascii_case(&column.name))
            {
                Some((position, _)) => Ok(position),
                None => self.table.column(&column.name).map_err(|error| error.at(column.position)),
            },
        }
    }

    /// Returns the positions of the named columns. If none is named, returns all up to the first that a view computes.
    pub(super) fn positions(&self, columns: &[ColumnName]) -> SqlResult<Vec<usize>> {
        let mut positions = Vec::new();
        for column in columns {
            let position = self.position(column)?;
            if positions.contains(&position) {
                let message = format!("column \"{}\" specified more than once", column.name);
                return Err(error_at(SqlState::DUPLICATE_COLUMN, message, column.position));
            }
            positions.push(position);
        }
        match &self.view {
            _ if !columns.is_empty() => {}
            None => {
                let visible = self.table.live_columns().filter(|(_, column)| !column.is_hidden);
                positions.extend(visible.map(|(position, _)| position))
            }
            Some(view) => {
                for position in view.columns.iter().map_while(|column| view.table_position(column)) {
                    if positions.contains(&position) {
                        break;
                    }
                    positions.push(position);
                }
            }
        }
        Ok(positions)
    }

    /// Returns the relation on which the client needs privileges. A temporary view gives none on its table.
    pub(super) fn protected(&self) -> &Arc<Table> {
        let view = self.view.as_ref().map(|view| &view.view).filter(|view| !is_temporary(view.oid));
        view.unwrap_or(&self.table)
    }
}

impl Binder<'_> {
    pub(super) fn writable(&mut self, name: &QualifiedName, privileges: &[Privilege]) -> SqlResult<Writable> {
        if self.state.schema.names_topic(name) && privileges == [Privilege::Insert] {
            return Ok(Writable {
                table: Arc::new(topic_table(&name.name)),
                view: None,
                ignores_case: self.is_googlesql(),
            });
        }
        let named = match self.readable(name)? {
            Readable::Table(named) if named.is_materialized_view() => {
                return Err(SqlError::new(
                    SqlState::WRONG_OBJECT_TYPE,
                    format!("cannot change materialized view \"{}\"", name.name),
                ));
            }
            Readable::Table(named) => named,
            Readable::Sequence(_) => {
                return Err(SqlError::new(
                    SqlState::WRONG_OBJECT_TYPE,
                    format!("cannot change sequence \"{}\"", name.name),
                ));
            }
            Readable::System(_) => {
                let message = format!("permission denied: \"{}\" is a system catalog", name.name);
                return Err(self.state.refusal(message).at(name.position));
            }
        };
        let event = match privileges[0] {
            Privilege::Insert => TriggerEvent::Insert,
            Privilege::Update => TriggerEvent::Update,
            _ => TriggerEvent::Delete,
        };
        let is_replaced = named
            .triggers
            .iter()
            .any(|trigger| trigger.timing == TriggerTiming::InsteadOf && trigger.events.contains(&event));
        let writable = if named.is_view() && !is_replaced {
            let view = self.updatable_view(&named)?.ok_or_else(|| {
                let message = format!("cannot change the rows of view \"{}\"", name.name);
                SqlError::new(SqlState::OBJECT_NOT_IN_PREREQUISITE_STATE, message)
                    .with_detail("Only views whose rows are rows of one table are updatable.")
            })?;
            let accesses = &mut self.layout.view_accesses;
            let inner = accesses.iter().map(|access| &access.table).filter(|inner| inner.is_view());
            if inner
                .clone()
                .any(|inner| inner.triggers.iter().any(|trigger| trigger.timing == TriggerTiming::InsteadOf))
            {
                return Err(SqlError::unsupported(
                    "changing rows through a view that reads a view with INSTEAD OF triggers",
                ));
            }
            self.layout.changed_views.extend(inner.chain([&named]).map(|view| view.oid));
            for access in
                accesses.clone().iter().filter(|access| access.slots.contains(&view.target.first_slot))
            {
                accesses
                    .extend(privileges.iter().map(|&privilege| ViewAccess { privilege, ..access.clone() }));
            }
            Writable { table: view.target.table.clone(), view: Some(view), ignores_case: self.is_googlesql() }
        } else {
            Writable { table: named, view: None, ignores_case: self.is_googlesql() }
        };
        self.layout
            .accesses
            .extend(privileges.iter().map(|privilege| (writable.protected().clone(), *privilege)));
        self.add_rules(&writable.table, privileges != [Privilege::Insert])?;
        Ok(writable)
    }

    /// Makes the columns of the table or the view that the statement changes visible.
    pub(super) fn add_target(&mut self, writable: &Writable, alias: Option<&str>) -> SqlResult<TableSlots> {
        let (target, relation) = match &writable.view {
            None => self.table_slots(writable.table.clone(), alias.unwrap_or(&writable.table.name))?,
            Some(UpdatableView { view, target, columns, .. }) => {
                let namespace =
                    alias.is_none().then(|| self.state.schema.namespace_name(view.namespace).to_owned());
                (
                    target.clone(),
                    NamedRelation {
                        namespace,
                        ..NamedRelation::new(alias.unwrap_or(&view.name), columns.clone())
                    },
                )
            }
        };
        self.add_relation(relation).map(|()| target)
    }
}
