//! Parses `GRANT` and `REVOKE`.

use sql_types::SqlResult;

use crate::ast::{GrantStatement, GrantTarget, Grantee, RelationKind, SchemaStatement};
use crate::parser::Parser;

/// Lists the kinds of objects that have no privileges here.
#[rustfmt::skip]
const MISSING_TARGETS: &[&str] = &[
    "all functions", "all procedures", "all routines", "database", "domain", "foreign data wrapper",
    "foreign server", "function", "language", "large object", "parameter", "procedure", "routine", "schema",
    "tablespace", "type",
];

impl Parser<'_> {
    pub(super) fn parse_grant(&mut self) -> SqlResult<SchemaStatement> {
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
            let privileges = self.parse_list(Self::parse_privilege)?;
            self.refuse(preposition, &format!("{command} of a role"))?;
            privileges
        };
        self.expect("on")?;
        let (kind, target) = self.parse_grant_target(command, preposition)?;
        self.expect(preposition)?;
        let grantees = self.parse_list(Self::parse_grantee)?;
        self.refuse_any(&format!("{command} .. "), &["with grant option", "granted by"])?;
        // No grant depends on another, so `CASCADE` and `RESTRICT` mean the same.
        if is_revoke && !self.eat("cascade") {
            self.eat("restrict");
        }
        Ok(SchemaStatement::Grant(GrantStatement { is_revoke, privileges, kind, target, grantees }))
    }

    fn parse_privilege(&mut self) -> SqlResult<String> {
        let name = match self.peek() {
            "select" | "references" | "create" => self.parse_label()?,
            _ => self.parse_name()?,
        };
        self.refuse("(", "a privilege on single columns")?;
        Ok(name)
    }

    fn parse_grant_target(
        &mut self,
        command: &str,
        preposition: &str,
    ) -> SqlResult<(RelationKind, GrantTarget)> {
        for (words, kind) in [("all tables", RelationKind::Table), ("all sequences", RelationKind::Sequence)]
        {
            if self.eat_phrase(words) {
                self.expect_phrase("in schema")?;
                return Ok((kind, GrantTarget::AllIn(self.parse_list(Self::parse_name)?)));
            }
        }
        // A single word names a table, even if it is also a kind of object.
        let mut kind = RelationKind::Table;
        if ![preposition, ",", "."].contains(&self.peek_at(1)) {
            self.refuse_any(&format!("{command} ON "), MISSING_TARGETS)?;
            if !self.eat("table") && self.eat("sequence") {
                kind = RelationKind::Sequence;
            }
        }
        Ok((kind, GrantTarget::Named(self.parse_list(Self::parse_object_name)?)))
    }

    fn parse_grantee(&mut self) -> SqlResult<Grantee> {
        self.eat("group");
        if self.eat_current_user() {
            return Ok(Grantee::CurrentUser);
        }
        let name = self.parse_name()?;
        Ok(if name == "public" { Grantee::Public } else { Grantee::Role(name) })
    }
}
