//! Parses the statements of row level security.

use sql_types::SqlResult;

use crate::ast::{
    AlterTableAction, PolicyAction, PolicyClauses, PolicyCommand, PolicyStatement, SchemaStatement,
};
use crate::parser::Parser;

impl Parser<'_> {
    pub(super) fn parse_create_policy(&mut self) -> SqlResult<SchemaStatement> {
        self.expect("policy")?;
        self.parse_policy(|parser| {
            let is_restrictive =
                !parser.eat_phrase("as permissive") && parser.eat_clause("as", "restrictive")?;
            let commands = [
                ("for all", PolicyCommand::All),
                ("for select", PolicyCommand::Select),
                ("for insert", PolicyCommand::Insert),
                ("for update", PolicyCommand::Update),
                ("for delete", PolicyCommand::Delete),
            ];
            let command = commands
                .into_iter()
                .find(|(phrase, _)| parser.eat_phrase(phrase))
                .map_or(PolicyCommand::All, |(_, command)| command);
            Ok(PolicyAction::Create { is_restrictive, command, clauses: parser.parse_policy_clauses()? })
        })
    }

    pub(super) fn parse_alter_policy(&mut self) -> SqlResult<SchemaStatement> {
        self.expect("policy")?;
        self.parse_policy(|parser| match parser.eat_clause("rename", "to")? {
            true => parser.parse_name().map(PolicyAction::Rename),
            false => parser.parse_policy_clauses().map(PolicyAction::Alter),
        })
    }

    pub(super) fn parse_drop_policy(&mut self) -> SqlResult<SchemaStatement> {
        self.expect("policy")?;
        let if_exists = self.eat_phrase("if exists");
        self.parse_policy(|parser| {
            parser.parse_cascade();
            Ok(PolicyAction::Drop { if_exists })
        })
    }

    /// Parses `name ON table`, and then the rest of the statement with `action`.
    fn parse_policy(
        &mut self,
        action: impl FnOnce(&mut Self) -> SqlResult<PolicyAction>,
    ) -> SqlResult<SchemaStatement> {
        let name = self.parse_name()?;
        self.expect("on")?;
        Ok(SchemaStatement::Policy(PolicyStatement {
            name,
            table: self.parse_object_name()?,
            action: action(self)?,
        }))
    }

    fn parse_policy_clauses(&mut self) -> SqlResult<PolicyClauses> {
        Ok(PolicyClauses {
            roles: if self.eat("to") { self.parse_list(Self::parse_role_name)? } else { Vec::new() },
            using: self.eat("using").then(|| self.parse_enclosed_expr()).transpose()?,
            check: self.eat_clause("with", "check")?.then(|| self.parse_enclosed_expr()).transpose()?,
        })
    }

    /// Parses an action of `ALTER TABLE` that switches row level security, if one is next.
    pub(super) fn parse_row_security_switch(&mut self) -> Option<AlterTableAction> {
        let switches = [
            ("enable row level security", AlterTableAction::EnableRowSecurity(true)),
            ("disable row level security", AlterTableAction::EnableRowSecurity(false)),
            ("force row level security", AlterTableAction::ForceRowSecurity(true)),
            ("no force row level security", AlterTableAction::ForceRowSecurity(false)),
        ];
        switches.into_iter().find(|(phrase, _)| self.eat_phrase(phrase)).map(|(_, action)| action)
    }
}
