//! Parses `CREATE TYPE` and `ALTER TYPE`, which exist only for enum types.

use sql_types::SqlResult;

use crate::ast::{ObjectName, SchemaStatement};
use crate::parser::Parser;

/// Lists the first words of the unsupported actions on a type.
#[rustfmt::skip]
const MISSING_ACTIONS: &[&str] = &[
    "add attribute", "alter attribute", "drop attribute", "rename attribute",
    "set",
];

impl Parser<'_> {
    pub(super) fn parse_create_type(&mut self) -> SqlResult<SchemaStatement> {
        self.expect("type")?;
        let name = self.parse_object_name()?;
        if !self.eat_phrase("as enum") {
            return Err(self.unsupported("CREATE TYPE without AS ENUM"));
        }
        let labels =
            if self.eat_phrase("( )") { Vec::new() } else { self.parse_enclosed_list(Self::parse_string)? };
        Ok(SchemaStatement::CreateEnum { name, labels })
    }

    pub(super) fn parse_alter_type(&mut self) -> SqlResult<SchemaStatement> {
        self.expect("type")?;
        let name = self.parse_object_name()?;
        if let Some(statement) = self.parse_move(&ObjectName::Type(name.clone()), false)? {
            return Ok(statement);
        }
        if self.eat_phrase("rename to") {
            return Ok(SchemaStatement::RenameType { name, new_name: self.parse_name()? });
        }
        if self.eat_phrase("rename value") {
            let label = self.parse_string()?;
            self.expect("to")?;
            return Ok(SchemaStatement::RenameEnumLabel { name, label, new_label: self.parse_string()? });
        }
        self.refuse_any("ALTER TYPE with ", MISSING_ACTIONS)?;
        self.expect("add")?;
        self.expect("value")?;
        let if_not_exists = self.parse_if_not_exists()?;
        let label = self.parse_string()?;
        let is_before = self.eat("before");
        let neighbor = if is_before || self.eat("after") { Some(self.parse_string()?) } else { None };
        Ok(SchemaStatement::AddEnumLabel { name, label, if_not_exists, neighbor, is_before })
    }
}
