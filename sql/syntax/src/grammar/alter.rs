//! Parses `ALTER` of tables, views, indexes, sequences, schemas and databases.

use sql_types::SqlResult;

use crate::parser::Parser;
use crate::{
    ast::{AlterTableAction, DefaultClause, NamedDefinition, RelationKind, SchemaStatement, SequenceOptions},
    parser::set_once,
};

/// Lists the first words of the unsupported actions on a whole relation.
#[rustfmt::skip]
const MISSING_ACTIONS: &[&str] = &[
    "depends on", "disable",
    "enable", "inherit", "no depends on",
    "no inherit", "not of", "of", "owner to", "reset", "set schema", "set tablespace",
    "set",
];

/// Lists the actions that only say how PostgreSQL keeps a table in its files and its log.
#[rustfmt::skip]
const WITHOUT_EFFECT: &[&str] = &[
    "replica identity default", "replica identity full", "replica identity nothing", "set logged", "set unlogged",
    "set without cluster", "set without oids",
];

/// Lists the first words of the actions on an identity column.
#[rustfmt::skip]
const IDENTITY_ACTIONS: &[&str] = &[
    "restart", "set cache", "set cycle", "set generated", "set increment", "set maxvalue", "set minvalue", "set no",
    "set start",
];

impl Parser<'_> {
    pub(super) fn parse_alter(&mut self) -> SqlResult<SchemaStatement> {
        self.refuse_any("ALTER ", &["table all in tablespace", "index all in tablespace"])?;
        if self.is_at_routine_word() {
            return self.parse_alter_function();
        } else if self.peek() == "trigger" {
            return self.parse_alter_trigger();
        } else if self.eat_phrase("large object") {
            let oid = self.peek().parse().map_err(|_| self.syntax_error())?;
            self.skip(1);
            self.expect_phrase("owner to")?;
            return Ok(SchemaStatement::SetOwnerOfLargeObject { oid, owner: self.parse_role_name()? });
        } else if self.eat("collation") {
            let name = self.parse_object_name()?;
            if !self.eat_phrase("owner to") {
                return Err(self.unsupported("this form of ALTER COLLATION"));
            }
            return Ok(SchemaStatement::SetOwnerOfCollation { name, owner: self.parse_role_name()? });
        } else if self.eat_phrase("default privileges") {
            return self.parse_default_privileges();
        } else if self.eat("database") {
            let name = self.parse_name()?;
            if matches!(self.peek(), "set" | "reset") && !self.is_at("set tablespace") {
                return Ok(SchemaStatement::SetDatabaseDefault {
                    name,
                    change: self.parse_setting_change()?,
                });
            }
            let object = NamedDefinition::Database(name);
            return self
                .parse_move(&object, false)?
                .ok_or_else(|| self.unsupported("this form of ALTER DATABASE"));
        } else if self.eat("schema") {
            let name = self.parse_name()?;
            if self.eat_phrase("rename to") {
                return Ok(SchemaStatement::RenameSchema { name, new_name: self.parse_name()? });
            }
            return self
                .parse_move(&NamedDefinition::Schema(name), false)?
                .ok_or_else(|| self.syntax_error());
        }
        let Some(kind) = self.parse_relation_kind() else { return Err(self.unknown_object("ALTER ")) };
        let if_exists = self.eat_phrase("if exists");
        let name =
            if kind == RelationKind::Table { self.parse_table_name() } else { self.parse_object_name() }?;
        if self.eat_phrase("rename to") {
            return Ok(SchemaStatement::Rename { kind, name, if_exists, new_name: self.parse_name()? });
        }
        if let Some(statement) = self.parse_move(&NamedDefinition::Relation(kind, name.clone()), if_exists)? {
            return Ok(statement);
        }
        match kind {
            RelationKind::Table => {
                let actions = if self.eat("rename") {
                    vec![self.parse_rename_action()?]
                } else {
                    self.parse_list(|parser| parser.parse_table_action(&name.name))?
                };
                Ok(SchemaStatement::AlterTable { kind, name, if_exists, actions })
            }
            RelationKind::View if self.is_at("set (") || self.is_at("reset (") => {
                let default = self.advance() == "set";
                Ok(SchemaStatement::SetViewOptions {
                    name,
                    if_exists,
                    options: self.parse_view_options(default)?,
                })
            }
            RelationKind::View | RelationKind::MaterializedView => {
                self.refuse_any("ALTER VIEW with ", MISSING_ACTIONS)?;
                self.refuse("alter", "a default for a column of a view")?;
                self.expect("rename")?;
                Ok(SchemaStatement::AlterTable {
                    kind,
                    name,
                    if_exists,
                    actions: vec![self.parse_rename_action()?],
                })
            }
            RelationKind::Sequence => {
                self.refuse_any("ALTER SEQUENCE with ", MISSING_ACTIONS)?;
                Ok(SchemaStatement::AlterSequence {
                    name,
                    if_exists,
                    options: self.parse_sequence_options(true)?,
                })
            }
            RelationKind::Index if self.eat_clause("attach", "partition")? => {
                Ok(SchemaStatement::AttachIndex { name, partition: self.parse_object_name()? })
            }
            RelationKind::Index => {
                self.refuse_any("ALTER INDEX with ", MISSING_ACTIONS)?;
                self.refuse("alter", "ALTER INDEX with ALTER COLUMN")?;
                self.eat("rename");
                Err(self.syntax_error())
            }
        }
    }

    /// Parses `OWNER TO` or `SET SCHEMA`, if one of them is next.
    pub(super) fn parse_move(
        &mut self,
        object: &NamedDefinition,
        if_exists: bool,
    ) -> SqlResult<Option<SchemaStatement>> {
        let (has_schema, object) =
            (!matches!(object, NamedDefinition::Database(_) | NamedDefinition::Schema(_)), object.clone());
        Ok(if self.eat_phrase("owner to") {
            let owner = self.parse_role_name()?;
            self.refuse(",", "OWNER TO together with other actions")?;
            Some(SchemaStatement::SetOwner { object, if_exists, owner })
        } else if has_schema && self.eat_phrase("set schema") {
            Some(SchemaStatement::SetSchema { object, if_exists, schema: self.parse_name()? })
        } else {
            None
        })
    }

    pub(super) fn parse_rename_action(&mut self) -> SqlResult<AlterTableAction> {
        let is_constraint = !self.eat("column") && self.eat("constraint");
        let name = self.parse_name()?;
        self.expect("to")?;
        let new_name = self.parse_name()?;
        Ok(if is_constraint {
            AlterTableAction::RenameConstraint { name, new_name }
        } else {
            AlterTableAction::RenameColumn { name, new_name }
        })
    }

    pub(super) fn parse_table_action(&mut self, table: &str) -> SqlResult<AlterTableAction> {
        if let Some(action) = self.parse_spanner_action()? {
            return Ok(action);
        }
        if let Some(action) = self.parse_partition_action()? {
            return Ok(action);
        }
        if let Some(action) = self.parse_row_security_switch() {
            return Ok(action);
        }
        if let Some(action) = self.parse_trigger_switch()? {
            return Ok(action);
        }
        if self.eat_phrase("cluster on") || self.eat_phrase("replica identity using index") {
            return self.parse_name().map(|_| AlterTableAction::Tune { column: None });
        }
        if WITHOUT_EFFECT.iter().any(|phrase| self.eat_phrase(phrase)) || self.parse_tuning()? {
            return Ok(AlterTableAction::Tune { column: None });
        }
        if self.eat_phrase("validate constraint") {
            return self.parse_name().map(AlterTableAction::ValidateConstraint);
        }
        self.refuse_any("ALTER TABLE with ", MISSING_ACTIONS)?;
        if self.eat_phrase("alter constraint") {
            return Ok(AlterTableAction::SetDeferral {
                constraint: self.parse_name()?,
                deferral: self.parse_deferral()?,
            });
        }
        if self.eat("add") {
            if self.is_at_table_constraint() {
                return self.parse_table_constraint().map(AlterTableAction::AddConstraint);
            }
            self.eat("column");
            let if_not_exists = self.parse_if_not_exists()?;
            let mut constraints = Vec::new();
            let column = self.parse_column(table, &mut constraints)?;
            return Ok(AlterTableAction::AddColumn { column, constraints, if_not_exists });
        }
        if self.eat("drop") {
            let is_constraint = !self.eat("column") && self.eat("constraint");
            let if_exists = self.eat_phrase("if exists");
            let name = self.parse_name()?;
            let cascade = self.parse_cascade();
            return Ok(if is_constraint {
                AlterTableAction::DropConstraint { name, if_exists, cascade }
            } else {
                AlterTableAction::DropColumn { name, if_exists, cascade }
            });
        }
        self.expect("alter")?;
        self.eat("column");
        let column = self.parse_name()?;
        self.parse_column_action(column)
    }

    /// Parses `SET (..)` or `RESET (..)`, and returns whether one of them was there.
    fn parse_tuning(&mut self) -> SqlResult<bool> {
        let is_there = self.is_at("set (") || self.is_at("reset (");
        if is_there {
            self.skip(1);
            self.parse_tuning_parameters()?;
        }
        Ok(is_there)
    }

    fn parse_identity_actions(&mut self, column: String) -> SqlResult<AlterTableAction> {
        let (mut is_always, mut options) = (None, SequenceOptions::default());
        while IDENTITY_ACTIONS.iter().any(|action| self.is_at(action)) {
            let position = self.position();
            if self.eat_phrase("set generated always") {
                set_once(&mut is_always, true, position)?;
            } else if self.eat_phrase("set generated by default") {
                set_once(&mut is_always, false, position)?;
            } else {
                self.eat("set");
                if !self.parse_sequence_option(&mut options)? {
                    return Err(self.syntax_error());
                }
            }
        }
        Ok(AlterTableAction::AlterIdentity { column, is_always, options })
    }

    pub(super) fn parse_column_action(&mut self, column: String) -> SqlResult<AlterTableAction> {
        self.refuse_any("ALTER COLUMN with ", &["drop expression", "options"])?;
        if IDENTITY_ACTIONS.iter().any(|action| self.is_at(action)) {
            return self.parse_identity_actions(column);
        }
        if self.eat_phrase("set compression") || self.eat_phrase("set storage") {
            return self.parse_label().map(|_| AlterTableAction::Tune { column: Some(column) });
        }
        if self.eat_phrase("set statistics") {
            return self.parse_signed_number().map(|_| AlterTableAction::Tune { column: Some(column) });
        }
        if self.parse_tuning()? {
            return Ok(AlterTableAction::Tune { column: Some(column) });
        }
        if self.eat_phrase("drop identity") {
            return Ok(AlterTableAction::DropIdentity { column, if_exists: self.eat_phrase("if exists") });
        }
        if self.is_at("add generated") {
            self.skip(1);
            let DefaultClause::Identity { is_always, options } = self.parse_default_clause()? else {
                return Err(self.syntax_error());
            };
            return Ok(AlterTableAction::AddIdentity { column, is_always, options: *options });
        }
        if matches!(self.peek(), "set" | "drop") && !self.eat_phrase("set data") {
            let is_set = self.advance() == "set";
            if self.eat_clause("not", "null")? {
                return Ok(AlterTableAction::SetNotNull { column, is_not_null: is_set });
            }
            self.expect("default")?;
            let default = if is_set { Some(self.parse_expr()?) } else { None };
            return Ok(AlterTableAction::SetDefault { column, default });
        }
        self.expect("type")?;
        let type_name = self.parse_type()?;
        let collation = if self.peek() == "collate" { Some(self.parse_collation()?) } else { None };
        let using = self.parse_expr_after("using")?;
        Ok(AlterTableAction::SetType { column, type_name, collation, using })
    }
}
