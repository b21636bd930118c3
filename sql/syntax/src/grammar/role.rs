//! Parses `CREATE`, `ALTER` and `DROP` of roles and users.

use sql_types::SqlResult;

use crate::ast::{RoleAction, RoleOptions, Statement};
use crate::parser::{Parser, set_once};

/// Lists the options that roles lack here.
#[rustfmt::skip]
const MISSING_OPTIONS: &[&str] = &[
    "admin", "connection limit", "in group", "rename to", "replication", "role", "sysid", "user", "valid until",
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
            "alter" if matches!(self.peek(), "set" | "reset") || self.is_at("in database") => {
                let database = self.eat_phrase("in database").then(|| self.parse_name()).transpose()?;
                RoleAction::SetDefault { database, change: self.parse_setting_change()? }
            }
            "alter" => RoleAction::Alter(self.parse_role_options("ALTER ROLE .. ")?),
            _ => {
                self.refuse(",", "DROP ROLE of several roles")?;
                RoleAction::Drop { if_exists }
            }
        };
        Ok(Statement::Role { name, action })
    }

    /// Returns whether the next statement is `GRANT` or `REVOKE` of roles, and not of privileges.
    pub(super) fn is_membership(&self) -> bool {
        let commas = (1..).take_while(|name| self.peek_at(2 * name) == ",").count();
        matches!(self.peek_at(2 * commas + 2), "to" | "from")
    }

    pub(super) fn parse_membership(&mut self) -> SqlResult<Statement> {
        let (is_member, roles) = (self.advance() == "grant", self.parse_list(Self::parse_name)?);
        self.expect(if is_member { "to" } else { "from" })?;
        let members = self.parse_list(Self::parse_role_name)?;
        self.refuse_any("a membership ", &["with admin option"])?;
        // `pg_dumpall` names the grantor, which has no effect in PostgreSQL 15.
        self.eat_phrase("granted by").then(|| self.parse_role_name()).transpose()?;
        Ok(Statement::Role { name: None, action: RoleAction::SetMembers { roles, members, is_member } })
    }

    pub(super) fn eat_current_user(&mut self) -> bool {
        self.eat("current_user") || self.eat("session_user") || self.eat("current_role")
    }

    fn parse_role_options(&mut self, prefix: &str) -> SqlResult<RoleOptions> {
        let mut options = RoleOptions::default();
        self.eat("with");
        loop {
            let (position, word) = (self.position(), self.peek());
            let switch = match word.strip_prefix("no").unwrap_or(word) {
                "superuser" => &mut options.is_superuser,
                "login" => &mut options.can_login,
                "inherit" => &mut options.inherits,
                "bypassrls" => &mut options.bypasses_policies,
                "createdb" => &mut options.creates_databases,
                "createrole" => &mut options.creates_roles,
                _ if self.eat("password") || self.eat_clause("encrypted", "password")? => {
                    let password = if self.eat("null") { String::new() } else { self.parse_string()? };
                    set_once(&mut options.password, password, position)?;
                    continue;
                }
                _ if prefix.starts_with("CREATE") && self.eat_phrase("in role") => {
                    options.member_of = self.parse_list(Self::parse_name)?;
                    continue;
                }
                // These options hold for every role, so they are ignored.
                _ if self.eat("noreplication") || self.eat_phrase("connection limit - 1") => continue,
                _ => return self.refuse_any(prefix, MISSING_OPTIONS).map(|()| options),
            };
            set_once(switch, !self.advance().starts_with("no"), position)?;
        }
    }
}
