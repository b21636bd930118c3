//! Parses `CREATE`, `ALTER` and `DROP` of roles and users.

use sql_types::SqlResult;

use crate::ast::{RoleAction, RoleOptions, Statement};
use crate::parser::{Parser, set_once};

/// Lists the options that roles lack here.
#[rustfmt::skip]
const MISSING_OPTIONS: &[&str] = &[
    "admin", "bypassrls", "connection limit", "createdb", "createrole", "in database", "in group", "in role",
    "noinherit", "rename to", "replication", "reset", "role", "set", "sysid", "user", "valid until",
];

impl Parser<'_> {
    pub(super) fn is_role_statement(&self) -> bool {
        let is_mapping = self.peek_at(2) == "mapping" && matches!(self.peek_at(3), "for" | "if");
        self.peek_at(1) == "role" || (self.peek_at(1) == "user" && !is_mapping)
    }

    pub(super) fn parse_role_statement(&mut self) -> SqlResult<Statement> {
        let (verb, is_user) = (self.advance(), self.advance() == "user");
        let if_exists = verb == "drop" && self.eat_phrase("if exists");
        self.refuse("all", "a setting for all roles")?;
        let is_own = verb == "alter" && self.eat_current_user();
        let name = if is_own { None } else { Some(self.parse_name()?) };
        let action = match verb {
            "create" => {
                let options = self.parse_role_options("CREATE ROLE .. ")?;
                RoleAction::Create(RoleOptions { can_login: options.can_login.or(Some(is_user)), ..options })
            }
            "alter" => RoleAction::Alter(self.parse_role_options("ALTER ROLE .. ")?),
            _ => {
                self.refuse(",", "DROP ROLE of several roles")?;
                RoleAction::Drop { if_exists }
            }
        };
        Ok(Statement::Role { name, action })
    }

    /// Parses `GRANT` or `REVOKE` of one role for one member.
    pub(super) fn parse_membership(&mut self) -> SqlResult<Statement> {
        let (is_member, name) = (self.advance() == "grant", self.parse_name()?);
        self.expect(if is_member { "to" } else { "from" })?;
        self.refuse_any("a membership of ", &["current_user", "current_role", "session_user"])?;
        let member = self.parse_name()?;
        self.refuse(",", "a membership of several roles at once")?;
        self.refuse_any("a membership ", &["with admin option", "granted by"])?;
        Ok(Statement::Role { name: Some(name), action: RoleAction::SetMember { member, is_member } })
    }

    pub(super) fn eat_current_user(&mut self) -> bool {
        self.eat("current_user") || self.eat("session_user") || self.eat("current_role")
    }

    fn parse_role_options(&mut self, prefix: &str) -> SqlResult<RoleOptions> {
        let mut options = RoleOptions::default();
        self.eat("with");
        loop {
            self.refuse_any(prefix, MISSING_OPTIONS)?;
            let position = self.position();
            match self.peek() {
                "superuser" | "nosuperuser" => {
                    set_once(&mut options.is_superuser, self.advance() == "superuser", position)?;
                }
                "login" | "nologin" => set_once(&mut options.can_login, self.advance() == "login", position)?,
                "encrypted" | "password" => {
                    self.eat("encrypted");
                    self.expect("password")?;
                    let password = if self.eat("null") { String::new() } else { self.parse_string()? };
                    set_once(&mut options.password, password, position)?;
                }
                // These options hold for every role, so they are ignored.
                "inherit" | "nobypassrls" | "nocreatedb" | "nocreaterole" | "noreplication" => self.skip(1),
                _ => return Ok(options),
            }
        }
    }
}
