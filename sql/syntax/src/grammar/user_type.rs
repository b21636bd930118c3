//! Parses `CREATE` and `ALTER` of enum types, composite types and domains.

use sql_types::SqlResult;

use crate::ast::{
    AlterTableAction, ColumnDefinition, DefaultClause, NamedDefinition, SchemaStatement, TableConstraintKind,
};
use crate::parser::{Parser, invalid};

impl Parser<'_> {
    pub(super) fn parse_create_type(&mut self) -> SqlResult<SchemaStatement> {
        self.expect("type")?;
        let name = self.parse_object_name()?;
        if self.is_at("as (") {
            self.skip(1);
            let attributes = if self.eat_phrase("( )") {
                Vec::new()
            } else {
                self.parse_enclosed_list(Self::parse_attribute)?
            };
            return Ok(SchemaStatement::CreateComposite { name, attributes });
        } else if !self.eat_phrase("as enum") {
            return Err(self.unsupported("a range type or a base type"));
        }
        let labels =
            if self.eat_phrase("( )") { Vec::new() } else { self.parse_enclosed_list(Self::parse_string)? };
        Ok(SchemaStatement::CreateEnum { name, labels })
    }

    fn parse_attribute(&mut self) -> SqlResult<ColumnDefinition> {
        self.parse_name().and_then(|name| self.parse_attribute_type(name))
    }

    fn parse_attribute_type(&mut self, name: String) -> SqlResult<ColumnDefinition> {
        let type_name = self.parse_type()?;
        let collation = (self.peek() == "collate").then(|| self.parse_collation()).transpose()?;
        Ok(ColumnDefinition {
            name,
            type_name,
            collation,
            is_not_null: false,
            is_hidden: false,
            default: None,
        })
    }

    pub(super) fn parse_create_domain(&mut self) -> SqlResult<SchemaStatement> {
        self.expect("domain")?;
        let (name, mut checks) = (self.parse_object_name()?, Vec::new());
        self.eat("as");
        let value = self.parse_column_after("value".to_owned(), &name.name, &mut checks)?;
        if checks.iter().any(|check| !matches!(check.kind, TableConstraintKind::Check(_)))
            || !matches!(value.default, None | Some(DefaultClause::Expression(_)))
        {
            return Err(invalid("a domain can only have a default, NOT NULL and checks", name.position));
        }
        Ok(SchemaStatement::CreateDomain { name, value, checks })
    }

    fn parse_domain_action(&mut self) -> SqlResult<AlterTableAction> {
        if self.eat("rename") {
            self.parse_rename_action()
        } else if matches!(self.peek(), "set" | "drop") && self.peek_at(1) != "constraint" {
            self.parse_column_action("value".to_owned())
        } else {
            self.parse_table_action("")
        }
    }

    /// Parses `ALTER TYPE` or `ALTER DOMAIN`.
    pub(super) fn parse_alter_type(&mut self) -> SqlResult<SchemaStatement> {
        let is_domain = self.advance() == "domain";
        let name = self.parse_object_name()?;
        if let Some(statement) = self.parse_move(&NamedDefinition::Type(name.clone()), false)? {
            return Ok(statement);
        }
        if self.eat_phrase("rename to") {
            return Ok(SchemaStatement::RenameType { name, new_name: self.parse_name()? });
        }
        if is_domain {
            return Ok(SchemaStatement::AlterDomain { name, action: self.parse_domain_action()? });
        } else if self.eat_phrase("add attribute") {
            let attribute = self.parse_attribute()?;
            self.parse_cascade();
            return Ok(SchemaStatement::AddAttribute { name, attribute });
        } else if self.peek_at(1) == "attribute" && matches!(self.peek(), "alter" | "drop") {
            let is_drop = self.advance() == "drop";
            self.skip(1);
            let (if_exists, attribute) = (is_drop && self.eat_phrase("if exists"), self.parse_name()?);
            self.eat_phrase("set data");
            let definition = (!is_drop)
                .then(|| self.expect("type").and_then(|()| self.parse_attribute_type(attribute.clone())))
                .transpose()?;
            self.parse_cascade();
            self.refuse(",", "ALTER TYPE with several actions")?;
            return Ok(SchemaStatement::ReplaceAttribute { name, attribute, definition, if_exists });
        } else if self.eat_phrase("rename attribute") {
            let attribute = self.parse_name()?;
            self.expect("to")?;
            return Ok(SchemaStatement::RenameAttribute { name, attribute, new_name: self.parse_name()? });
        }
        if self.eat_phrase("rename value") {
            let label = self.parse_string()?;
            self.expect("to")?;
            return Ok(SchemaStatement::RenameEnumLabel { name, label, new_label: self.parse_string()? });
        }
        self.refuse_any("ALTER TYPE with ", &["set"])?;
        self.expect("add")?;
        self.expect("value")?;
        let if_not_exists = self.parse_if_not_exists()?;
        let label = self.parse_string()?;
        let is_before = self.eat("before");
        let neighbor = if is_before || self.eat("after") { Some(self.parse_string()?) } else { None };
        Ok(SchemaStatement::AddEnumLabel { name, label, if_not_exists, neighbor, is_before })
    }
}
