//! Chooses the rule for a statement by its first word, and parses the statements that wrap or name others.

use sql_types::{SqlError, SqlResult, SqlState};

use crate::ast::{ExplainOptions, FetchDirection, QualifiedName, Statement, TableLockMode};
use crate::lexer::TokenKind;
use crate::parser::Parser;

/// Lists the first words of the unsupported statements.
#[rustfmt::skip]
const MISSING_STATEMENTS: &[&str] = &[
    "checkpoint", "cluster", "import foreign schema", "load", "reassign owned", "security label",
];

/// The modes of `LOCK TABLE`. A phrase comes before those with which it begins.
const LOCK_MODES: [(&str, TableLockMode); 8] = [
    ("access share", TableLockMode::AccessShare),
    ("row share", TableLockMode::RowShare),
    ("row exclusive", TableLockMode::RowExclusive),
    ("share update exclusive", TableLockMode::ShareUpdateExclusive),
    ("share row exclusive", TableLockMode::ShareRowExclusive),
    ("share", TableLockMode::Share),
    ("exclusive", TableLockMode::Exclusive),
    ("access exclusive", TableLockMode::AccessExclusive),
];

impl Parser<'_> {
    pub(crate) fn parse_statements(&mut self) -> SqlResult<Vec<Statement>> {
        let mut statements = Vec::new();
        loop {
            if !self.is_at_statement_end() {
                statements.push(self.parse_statement().map_err(|error| self.prefer_lexer_error(error))?);
            }
            if !self.eat(";") {
                return Ok(statements);
            }
        }
    }

    fn parse_channel_statement(&mut self) -> SqlResult<Statement> {
        match self.advance() {
            "listen" => self.parse_name().map(Statement::Listen),
            "unlisten" => (!self.eat("*")).then(|| self.parse_name()).transpose().map(Statement::Unlisten),
            _ => {
                let channel = self.parse_name()?;
                Ok(Statement::Notify {
                    channel,
                    payload: self.eat(",").then(|| self.parse_string()).transpose()?.unwrap_or_default(),
                })
            }
        }
    }

    fn parse_statement(&mut self) -> SqlResult<Statement> {
        if let Some(statement) = self.parse_spanner_definition()? {
            return Ok(Statement::Schema(Box::new(statement)));
        }
        match self.peek() {
            "select" | "insert" | "update" | "delete" | "with" | "values" | "table" | "(" | "merge" => {
                self.parse_query_or_change().map(super::query::create_selected_table)
            }
            "begin" | "start" => self.parse_begin(),
            "commit" | "end" | "rollback" | "abort" => self.parse_transaction_end(),
            "savepoint" | "release" => self.parse_savepoint(),
            "set" => self.parse_set(),
            "show" if self.peek_at(1) == "ranges" && self.peek_at(2) != "." => self.parse_show_ranges(),
            "alter" if self.is_split() => self.parse_split(),
            "reset" | "show" => self.parse_reset_or_show(),
            "discard" => self.parse_discard(),
            "create" | "alter" | "drop" if self.is_role_statement() => self.parse_role_statement(),
            "create" | "alter" | "drop" | "truncate" | "refresh" | "comment" => {
                self.parse_schema_statement().map(|statement| Statement::Schema(Box::new(statement)))
            }
            "grant" | "revoke" if self.is_membership() => self.parse_membership(),
            "grant" | "revoke" => self.parse_grant().map(|statement| Statement::Schema(Box::new(statement))),
            "do" => self.parse_do(),
            "call" => self.parse_procedure_call(),
            "prepare" => self.parse_prepare(),
            "execute" => self.parse_execute(),
            "deallocate" | "close" => self.parse_deallocate_or_close(),
            "declare" => self.parse_declare(),
            "fetch" | "move" => self.parse_fetch(),
            "copy" => self.parse_copy(),
            "explain" => self.parse_explain(),
            "lock" => self.parse_lock(),
            "vacuum" | "analyze" | "analyse" => self.parse_maintenance(),
            "reindex" => self.parse_reindex(),
            "listen" | "unlisten" | "notify" => self.parse_channel_statement(),
            _ => {
                self.refuse_any("", MISSING_STATEMENTS)?;
                Err(self.syntax_error())
            }
        }
    }

    fn parse_prepare(&mut self) -> SqlResult<Statement> {
        let start = self.position();
        if self.is_string_at(2) {
            self.refuse("prepare transaction", "PREPARE TRANSACTION")?;
        }
        self.expect("prepare")?;
        let name = self.parse_name()?;
        let parameter_types =
            if self.peek() == "(" { self.parse_enclosed_list(Self::parse_type)? } else { Vec::new() };
        self.expect("as")?;
        let statement = Box::new(self.parse_query_or_change()?);
        Ok(Statement::Prepare { name, parameter_types, statement, text: self.text_since(start) })
    }

    fn parse_execute(&mut self) -> SqlResult<Statement> {
        self.expect("execute")?;
        let name = self.parse_name()?;
        let arguments =
            if self.peek() == "(" { self.parse_enclosed_list(Self::parse_expr)? } else { Vec::new() };
        Ok(Statement::Execute { name, arguments })
    }

    fn parse_deallocate_or_close(&mut self) -> SqlResult<Statement> {
        let is_close = self.advance() == "close";
        if !is_close && !matches!(self.peek_at(1), ";" | "") {
            self.eat("prepare");
        }
        let name = if self.eat("all") { None } else { Some(self.parse_name()?) };
        Ok(if is_close { Statement::Close(name) } else { Statement::Deallocate(name) })
    }

    fn parse_declare(&mut self) -> SqlResult<Statement> {
        self.expect("declare")?;
        let name = self.parse_name()?;
        let mut can_scroll = false;
        while self.eat_clause("no", "scroll")?
            || self.eat("insensitive")
            || self.eat("asensitive")
            || self.peek() == "scroll"
        {
            can_scroll |= self.eat("scroll");
        }
        self.refuse("binary", "a cursor with BINARY")?;
        self.expect("cursor")?;
        let with_hold = !self.eat_clause("without", "hold")? && self.eat_clause("with", "hold")?;
        self.expect("for")?;
        Ok(Statement::Declare { name, query: self.parse_query()?, with_hold, can_scroll })
    }

    fn parse_fetch(&mut self) -> SqlResult<Statement> {
        let is_move = self.advance() == "move";
        let (direction, mut count) = self.parse_fetch_direction();
        if count.is_none() && (matches!(self.peek(), "+" | "-") || self.kind() == TokenKind::Integer) {
            count = Some(self.parse_signed_number()?.parse().map_err(|_| self.syntax_error())?);
        }
        if !self.eat("from") {
            self.eat("in");
        }
        Ok(Statement::Fetch { cursor: self.parse_name()?, direction, count: count.unwrap_or(1), is_move })
    }

    /// Parses the words after `FETCH` or `MOVE`. Also returns the count that they stand for, unless a number may follow.
    pub(crate) fn parse_fetch_direction(&mut self) -> (FetchDirection, Option<i64>) {
        use FetchDirection::{Absolute, Backward, Forward, Relative};
        // A single word is the cursor's name, even if it is also a direction.
        if matches!(self.peek_at(1), ";" | "" | "into") {
            return (Forward, Some(1));
        }
        let all = Some(i64::MAX);
        #[rustfmt::skip]
        let directions = [
            ("next", Forward, Some(1)), ("prior", Backward, Some(1)), ("first", Absolute, Some(1)), ("last", Absolute, Some(-1)),
            ("all", Forward, all), ("forward all", Forward, all), ("backward all", Backward, all), ("forward", Forward, None),
            ("backward", Backward, None), ("absolute", Absolute, None), ("relative", Relative, None),
        ];
        let found = directions.into_iter().find(|(words, ..)| self.eat_phrase(words));
        found.map_or((Forward, None), |(_, direction, count)| (direction, count))
    }

    fn parse_explain(&mut self) -> SqlResult<Statement> {
        self.expect("explain")?;
        let mut options = ExplainOptions {
            analyzes: false,
            shows_costs: true,
            shows_times: true,
            shows_summary: true,
            is_json: false,
        };
        if self.peek() == "(" && self.peek_at(1) != "(" && !self.is_query_keyword_at(1) {
            self.parse_enclosed_list(|parser| parser.parse_explain_option(&mut options))?;
        } else {
            options.analyzes = self.eat("analyze") || self.eat("analyse");
            self.eat("verbose");
        }
        self.refuse_any("EXPLAIN ", &["create", "declare", "execute", "refresh"])?;
        Ok(Statement::Explain(Box::new(self.parse_query_or_change()?), options))
    }

    fn parse_explain_option(&mut self, options: &mut ExplainOptions) -> SqlResult<()> {
        let (position, name) = (self.position(), self.parse_label()?);
        let value = if matches!(self.peek(), "," | ")") { "on".into() } else { self.parse_option_value()? };
        let error = |code, message: String| Err(SqlError::new(code, message).at(position));
        let flag = match (name.as_str(), value.as_str()) {
            ("analyze" | "analyse", _) => &mut options.analyzes,
            ("costs", _) => &mut options.shows_costs,
            ("timing", _) => &mut options.shows_times,
            ("summary", _) => &mut options.shows_summary,
            // These only ask for further details, which no plan has.
            ("verbose" | "buffers" | "settings" | "wal", _) => &mut false,
            ("format", "text" | "json") => {
                options.is_json = value == "json";
                return Ok(());
            }
            ("format", "xml" | "yaml") => return Err(self.unsupported("EXPLAIN in XML or YAML")),
            ("format", _) => {
                let message = format!("unrecognized value for EXPLAIN option \"format\": \"{value}\"");
                return error(SqlState::INVALID_PARAMETER_VALUE, message);
            }
            _ => return error(SqlState::SYNTAX_ERROR, format!("unrecognized EXPLAIN option \"{name}\"")),
        };
        let Some(is_on) = super::schema::boolean_option(&value) else {
            return error(SqlState::SYNTAX_ERROR, format!("{name} requires a Boolean value"));
        };
        *flag = is_on;
        Ok(())
    }

    fn parse_lock(&mut self) -> SqlResult<Statement> {
        self.expect("lock")?;
        self.eat("table");
        let (tables, mut mode) = (self.parse_list(Self::parse_table_name)?, TableLockMode::AccessExclusive);
        if self.eat("in") {
            let found = LOCK_MODES.into_iter().find(|(phrase, _)| self.eat_phrase(phrase));
            (_, mode) = found.ok_or_else(|| self.syntax_error())?;
            self.expect("mode")?;
        }
        Ok(Statement::Lock { tables, mode, waits: !self.eat("nowait") })
    }

    /// Parses `VACUUM` or `ANALYZE`. The accepted options only say how thoroughly PostgreSQL would work.
    fn parse_maintenance(&mut self) -> SqlResult<Statement> {
        let is_vacuum = self.advance() == "vacuum";
        let prefix = if is_vacuum { "VACUUM " } else { "ANALYZE " };
        let mut analyzes = false;
        if self.peek() == "(" {
            self.parse_enclosed_list(|parser| {
                if !(is_vacuum && matches!(parser.peek(), "full" | "freeze" | "analyze" | "analyse")) {
                    let option = parser.parse_label()?.to_ascii_uppercase();
                    return Err(parser.unsupported(format_args!("{prefix}{option}")));
                }
                analyzes |= parser.advance().starts_with("analy");
                if !matches!(parser.peek(), "," | ")") {
                    parser.parse_option_value()?;
                }
                Ok(())
            })?;
        } else {
            if is_vacuum {
                self.eat("full");
                self.eat("freeze");
            }
            self.refuse_any(prefix, &["verbose"])?;
            analyzes = is_vacuum && (self.eat("analyze") || self.eat("analyse"));
        }
        let tables = if self.is_at_statement_end() {
            Vec::new()
        } else {
            self.parse_list(Self::parse_maintained_table)?
        };
        Ok(if is_vacuum { Statement::Vacuum { tables, analyzes } } else { Statement::Analyze(tables) })
    }

    fn parse_reindex(&mut self) -> SqlResult<Statement> {
        self.expect("reindex")?;
        self.refuse("(", "REINDEX with options")?;
        self.refuse_any("REINDEX ", &["system", "schema"])?;
        let is_database = self.eat("database");
        let is_index = !is_database && (self.eat("index") || self.expect("table").map(|()| false)?);
        let is_concurrent = self.eat("concurrently");
        let name = self.parse_object_name()?;
        Ok(Statement::Reindex { name: (!is_database).then_some(name), is_index, is_concurrent })
    }

    fn parse_maintained_table(&mut self) -> SqlResult<QualifiedName> {
        let table = self.parse_object_name()?;
        self.refuse("(", "ANALYZE of single columns")?;
        Ok(table)
    }
}
