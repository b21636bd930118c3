//! Parses `GRANT`, `REVOKE` and `ALTER DEFAULT PRIVILEGES`.

use sql_types::SqlResult;

use crate::ast::{
    GrantStatement, GrantTarget, NamedDefinition, ObjectKind, RelationKind, RoleName, SchemaStatement,
};
use crate::parser::{Parser, set_once};

/// Lists the kinds of objects that have no privileges here.
#[rustfmt::skip]
const MISSING_TARGETS: &[&str] = &[
    "foreign data wrapper", "foreign server", "language", "large object", "parameter", "tablespace",
];

/// The word for one object of each kind.
const SINGULARS: [(&str, ObjectKind); 6] = [
    ("domain", ObjectKind::Type),
    ("database", ObjectKind::Database),
    ("schema", ObjectKind::Schema),
    ("sequence", ObjectKind::Sequence),
    ("table", ObjectKind::Table),
    ("type", ObjectKind::Type),
];

/// The word for all objects of each kind.
const PLURALS: [(&str, ObjectKind); 6] = [
    ("functions", ObjectKind::Function),
    ("routines", ObjectKind::Function),
    ("schemas", ObjectKind::Schema),
    ("sequences", ObjectKind::Sequence),
    ("tables", ObjectKind::Table),
    ("types", ObjectKind::Type),
];

impl Parser<'_> {
    pub(super) fn parse_grant(&mut self) -> SqlResult<SchemaStatement> {
        self.parse_grant_with(Self::parse_grant_target)
    }

    /// Parses what follows `ALTER DEFAULT PRIVILEGES`.
    pub(super) fn parse_default_privileges(&mut self) -> SqlResult<SchemaStatement> {
        let (mut creators, mut schemas) = (None, None);
        while !matches!(self.peek(), "grant" | "revoke") {
            let position = self.position();
            if self.eat_phrase("for role") || self.eat_phrase("for user") {
                set_once(&mut creators, self.parse_list(Self::parse_role_name)?, position)?;
            } else {
                self.expect_phrase("in schema")?;
                set_once(&mut schemas, self.parse_list(Self::parse_name)?, position)?;
            }
        }
        let creators = creators.unwrap_or_else(|| vec![RoleName::CurrentUser]);
        let target = GrantTarget::Later { creators, schemas: schemas.unwrap_or_default() };
        self.parse_grant_with(|parser| {
            Ok((parser.parse_kind(&PLURALS).ok_or_else(|| parser.syntax_error())?, target))
        })
    }

    /// Parses `GRANT` or `REVOKE`. The rule `target` parses what follows `ON`.
    fn parse_grant_with(
        &mut self,
        target: impl FnOnce(&mut Self) -> SqlResult<(ObjectKind, GrantTarget)>,
    ) -> SqlResult<SchemaStatement> {
        let is_revoke = self.advance() == "revoke";
        let (command, preposition) = if is_revoke { ("REVOKE", "from") } else { ("GRANT", "to") };
        if is_revoke {
            self.refuse_any("REVOKE ", &["grant option for", "admin option for"])?;
        }
        let privileges = if self.eat("all") {
            self.eat("privileges");
            self.refuse("(", "a privilege on single columns")?;
            Vec::new()
        } else {
            self.parse_list(Self::parse_privilege)?
        };
        self.expect("on")?;
        let (kind, target) = target(self)?;
        self.expect(preposition)?;
        let grantees = self.parse_list(|parser| {
            parser.eat("group");
            parser.parse_role_name()
        })?;
        let has_grant_option = !is_revoke && self.eat_phrase("with grant option");
        self.refuse_any(&format!("{command} .. "), &["granted by"])?;
        // No grant depends on another, so `CASCADE` and `RESTRICT` mean the same.
        if is_revoke {
            self.parse_cascade();
        }
        Ok(SchemaStatement::Grant(GrantStatement {
            is_revoke,
            privileges,
            kind,
            target,
            grantees,
            has_grant_option,
        }))
    }

    fn parse_privilege(&mut self) -> SqlResult<String> {
        let name = match self.peek() {
            "select" | "references" | "create" => self.parse_label()?,
            _ => self.parse_name()?,
        };
        self.refuse("(", "a privilege on single columns")?;
        Ok(name)
    }

    fn parse_kind(&mut self, words: &[(&str, ObjectKind)]) -> Option<ObjectKind> {
        words.iter().find(|(word, _)| self.eat(word)).map(|(_, kind)| *kind)
    }

    fn parse_grant_target(&mut self) -> SqlResult<(ObjectKind, GrantTarget)> {
        let is_procedure = ["all functions", "all procedures"]
            .iter()
            .position(|words| self.is_at(words))
            .map(|place| place == 1);
        if self.eat("all") {
            let kind =
                if self.eat("procedures") { Some(ObjectKind::Function) } else { self.parse_kind(&PLURALS) };
            let kind = kind
                .filter(|kind| !matches!(kind, ObjectKind::Schema | ObjectKind::Type))
                .ok_or_else(|| self.syntax_error())?;
            self.expect_phrase("in schema")?;
            return Ok((
                kind,
                GrantTarget::AllIn { schemas: self.parse_list(Self::parse_name)?, is_procedure },
            ));
        }
        // A single word names a table, even if it is also a kind of object.
        let mut kind = ObjectKind::Table;
        if !["to", "from", ",", "."].contains(&self.peek_at(1)) {
            self.refuse_any("a privilege ON ", MISSING_TARGETS)?;
            if self.is_at_routine_word() {
                let word = self.parse_routine_word();
                let names = self
                    .parse_list(|parser| parser.parse_function_name(word).map(NamedDefinition::Function))?;
                return Ok((ObjectKind::Function, GrantTarget::Named(names)));
            }
            kind = self.parse_kind(&SINGULARS).unwrap_or(kind);
        }
        let name = |parser: &mut Self| {
            Ok(match kind {
                ObjectKind::Database => NamedDefinition::Database(parser.parse_name()?),
                ObjectKind::Schema => NamedDefinition::Schema(parser.parse_name()?),
                ObjectKind::Type => NamedDefinition::Type(parser.parse_object_name()?),
                ObjectKind::Sequence => {
                    NamedDefinition::Relation(RelationKind::Sequence, parser.parse_object_name()?)
                }
                _ => NamedDefinition::Relation(RelationKind::Table, parser.parse_object_name()?),
            })
        };
        Ok((kind, GrantTarget::Named(self.parse_list(name)?)))
    }

    pub(super) fn parse_role_name(&mut self) -> SqlResult<RoleName> {
        if self.eat("session_user") {
            return Ok(RoleName::SessionUser);
        } else if self.eat_current_user() {
            return Ok(RoleName::CurrentUser);
        }
        let name = self.parse_name()?;
        Ok(if name == "public" { RoleName::Public } else { RoleName::Named(name) })
    }
}
