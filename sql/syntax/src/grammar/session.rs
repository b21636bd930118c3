//! Parses the statements that control transactions and settings.

use sql_types::calendar::{MICROS_PER_HOUR, MICROS_PER_MINUTE, MICROS_PER_SECOND};
use sql_types::{SqlResult, parse_zone_interval};

use crate::ast::{DiscardTarget, IsolationLevel, Statement, TransactionModes};
use crate::parser::Parser;

impl Parser<'_> {
    pub(super) fn parse_begin(&mut self) -> SqlResult<Statement> {
        let is_start = self.advance() == "start";
        if is_start {
            self.expect("transaction")?;
        } else {
            self.skip_transaction_word();
        }
        let modes = if self.is_at_statement_end() {
            TransactionModes::default()
        } else {
            self.parse_transaction_modes()?
        };
        Ok(Statement::Begin { modes, is_start })
    }

    fn skip_transaction_word(&mut self) {
        if !self.eat("work") {
            self.eat("transaction");
        }
    }

    fn parse_transaction_modes(&mut self) -> SqlResult<TransactionModes> {
        let mut modes = TransactionModes::default();
        loop {
            if self.eat_clause("isolation", "level")? {
                modes.isolation = Some(self.parse_isolation_level()?);
            } else if self.eat("read") {
                let is_read_only = self.eat("only");
                if !is_read_only {
                    self.expect("write")?;
                }
                modes.is_read_only = Some(is_read_only);
            } else {
                modes.is_deferrable = Some(!self.eat("not"));
                self.expect("deferrable")?;
            }
            if !self.eat(",") && self.is_at_statement_end() {
                return Ok(modes);
            }
        }
    }

    fn parse_isolation_level(&mut self) -> SqlResult<IsolationLevel> {
        if self.eat("serializable") {
            return Ok(IsolationLevel::Serializable);
        }
        if self.eat_clause("repeatable", "read")? {
            return Ok(IsolationLevel::RepeatableRead);
        }
        self.expect("read")?;
        if self.eat("committed") {
            return Ok(IsolationLevel::ReadCommitted);
        }
        self.expect("uncommitted")?;
        Ok(IsolationLevel::ReadUncommitted)
    }

    pub(super) fn parse_transaction_end(&mut self) -> SqlResult<Statement> {
        self.refuse_any("", &["commit prepared", "rollback prepared"])?;
        let word = self.advance();
        self.skip_transaction_word();
        if word == "rollback" && self.eat("to") {
            return self.parse_savepoint_name().map(Statement::RollbackTo);
        }
        let commits = matches!(word, "commit" | "end");
        if self.eat_phrase("and chain") {
            return Ok(Statement::Chain { commits });
        }
        self.eat_clause("and", "no chain")?;
        Ok(if commits { Statement::Commit } else { Statement::Rollback })
    }

    pub(super) fn parse_savepoint(&mut self) -> SqlResult<Statement> {
        match self.advance() {
            "savepoint" => self.parse_name().map(Statement::Savepoint),
            _ => self.parse_savepoint_name().map(Statement::Release),
        }
    }

    fn parse_savepoint_name(&mut self) -> SqlResult<String> {
        if self.is_name_at(1) {
            self.eat("savepoint");
        }
        self.parse_name()
    }

    pub(super) fn parse_set(&mut self) -> SqlResult<Statement> {
        self.expect("set")?;
        let has_scope = matches!(self.peek(), "local" | "session")
            && !matches!(self.peek_at(1), "=" | "to" | "." | "characteristics" | "authorization");
        let is_local = has_scope && self.advance() == "local";
        if !matches!(self.peek_at(1), "=" | "to" | ".") {
            self.refuse_any("SET ", &["catalog", "xml option"])?;
            if self.eat("constraints") {
                let names =
                    if self.eat("all") { Vec::new() } else { self.parse_list(Self::parse_object_name)? };
                return Ok(Statement::SetConstraints { names, are_deferred: self.parse_is_deferred()? });
            }
            if self.eat_phrase("transaction snapshot") {
                return self.parse_string().map(Statement::SetSnapshot);
            }
            if self.eat("transaction") {
                return self.parse_transaction_modes().map(Statement::SetTransaction);
            }
            if self.eat_phrase("session characteristics") {
                self.expect_phrase("as transaction")?;
                return self.parse_transaction_modes().map(Statement::SetSessionCharacteristics);
            }
            if let Some((name, value)) = self.parse_special_setting()? {
                return Ok(Statement::Set { name: name.to_owned(), values: Vec::from_iter(value), is_local });
            }
        }
        let name = self.parse_setting_name()?;
        self.refuse("from current", "SET FROM CURRENT")?;
        if !self.eat("to") {
            self.expect("=")?;
        }
        let values =
            if self.eat("default") { Vec::new() } else { self.parse_list(Self::parse_option_value)? };
        Ok(Statement::Set { name, values, is_local })
    }

    /// Parses a setting that has its own syntax. Returns its name, and its value unless that is the default.
    fn parse_special_setting(&mut self) -> SqlResult<Option<(&'static str, Option<String>)>> {
        Ok(Some(if self.eat_clause("time", "zone")? {
            let is_default = self.eat("default") || self.eat("local");
            ("timezone", if is_default { None } else { Some(self.parse_zone()?) })
        } else if self.eat("names") {
            let is_default = self.eat("default") || self.is_at_statement_end();
            ("client_encoding", if is_default { None } else { Some(self.parse_string()?) })
        } else if self.eat("schema") {
            ("search_path", Some(self.parse_string()?))
        } else if self.eat("role") {
            ("role", Some(self.parse_option_value()?))
        } else if self.eat_phrase("session authorization") {
            ("session_authorization", (!self.eat("default")).then(|| self.parse_option_value()).transpose()?)
        } else {
            return Ok(None);
        }))
    }

    /// Parses the value of `SET TIME ZONE`. An interval becomes the name of the zone with this offset.
    fn parse_zone(&mut self) -> SqlResult<String> {
        if !self.eat("interval") {
            return self.parse_option_value();
        }
        let has_precision = !self.parse_precision()?.is_empty();
        let text = self.parse_string()?;
        let unit_micros = if has_precision {
            MICROS_PER_SECOND
        } else if self.eat_phrase("hour to minute") || self.eat("minute") {
            MICROS_PER_MINUTE
        } else if self.eat("hour") {
            MICROS_PER_HOUR
        } else {
            MICROS_PER_SECOND
        };
        Ok(parse_zone_interval(&text, unit_micros)?.name().to_owned())
    }

    pub(super) fn parse_setting_name(&mut self) -> SqlResult<String> {
        let mut name = self.parse_name()?;
        while self.eat(".") {
            name.push('.');
            name.push_str(&self.parse_name()?);
        }
        name.make_ascii_lowercase();
        Ok(name)
    }

    pub(super) fn parse_reset_or_show(&mut self) -> SqlResult<Statement> {
        let is_show = self.advance() == "show";
        let name = if self.eat("all") {
            None
        } else if self.eat_phrase("time zone") {
            Some("timezone".to_owned())
        } else if self.eat_phrase("transaction isolation") {
            self.expect("level")?;
            Some("transaction_isolation".to_owned())
        } else if self.eat_phrase("session authorization") {
            Some("session_authorization".to_owned())
        } else {
            Some(self.parse_setting_name()?)
        };
        Ok(if is_show { Statement::Show(name) } else { Statement::Reset(name) })
    }

    pub(super) fn parse_discard(&mut self) -> SqlResult<Statement> {
        self.expect("discard")?;
        let target = match self.peek() {
            "all" => DiscardTarget::All,
            "plans" => DiscardTarget::Plans,
            "sequences" => DiscardTarget::Sequences,
            "temp" | "temporary" => DiscardTarget::Temporary,
            _ => return Err(self.syntax_error()),
        };
        self.skip(1);
        Ok(Statement::Discard(target))
    }
}
