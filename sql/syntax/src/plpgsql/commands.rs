//! Compiles the statements that contain no others.

use sql_types::{SqlError, SqlResult, SqlState};

use super::{
    compiler::{BoundCursor, Compiler},
    condition_codes, parse_code,
    program::{AssignedPlace, Raise, Source, Step},
};
use crate::{ast::FetchDirection, parser::invalid};

const SEVERITIES: [&str; 5] = ["DEBUG", "LOG", "INFO", "NOTICE", "WARNING"];

const RAISE_OPTIONS: [&str; 9] =
    ["message", "detail", "hint", "errcode", "column", "constraint", "datatype", "table", "schema"];

const CURRENT_ITEMS: [&str; 2] = ["row_count", "pg_context"];

#[rustfmt::skip]
const STACKED_ITEMS: [&str; 10] = [
    "column_name", "constraint_name", "message_text", "pg_datatype_name", "pg_exception_context", "pg_exception_detail",
    "pg_exception_hint", "returned_sqlstate", "schema_name", "table_name",
];

impl Compiler<'_, '_> {
    pub(super) fn is_at_assignment(&self) -> bool {
        matches!(self.parser.peek_at(1), ":=" | "=" | "[" | ".")
    }

    pub(super) fn compile_assignment(&mut self) -> SqlResult<()> {
        let target = self.parse_target()?;
        self.expect_assignment()?;
        let value = self.expression(&[])?;
        self.add(Step::Assign(target, value));
        Ok(())
    }

    fn expect_assignment(&mut self) -> SqlResult<()> {
        if self.parser.eat(":=") { Ok(()) } else { self.parser.expect("=") }
    }

    pub(super) fn compile_command(&mut self) -> SqlResult<()> {
        let rule: fn(&mut Self) -> SqlResult<Step> = match self.parser.peek() {
            "null" => return self.parser.expect("null"),
            "assert" => return self.compile_assert(),
            "get" => return self.compile_diagnostics(),
            "perform" => Self::parse_perform,
            "execute" => Self::parse_execute,
            "return" => Self::parse_return,
            "raise" => Self::parse_raise,
            "open" => Self::parse_open,
            "fetch" | "move" => Self::parse_fetch,
            "close" => Self::parse_close,
            "commit" | "rollback" => Self::parse_transaction_end,
            _ => Self::parse_statement,
        };
        rule(self).map(|step| _ = self.add(step))
    }

    /// Parses a statement of SQL, and takes its `INTO` out.
    fn parse_statement(&mut self) -> SqlResult<Step> {
        let (start, mut previous, mut into, mut text) = (self.parser.position(), "", None, String::new());
        while !self.parser.is_at_statement_end() {
            if self.parser.peek() == "into"
                && !matches!(previous, "insert" | "merge" | "as" | ".")
                && into.is_none()
            {
                text = self.parser.text_since(start) + " ";
                into = Some((self.parse_into()?, self.parser.position()));
            } else {
                previous = self.parser.advance();
            }
        }
        let ((targets, is_strict), rest) = into.unwrap_or(((Vec::new(), false), start));
        text += &self.parser.text_since(rest);
        let limit = (!targets.is_empty()).then_some(1 + usize::from(is_strict));
        Ok(Step::Run { source: Source::Static(self.sql(&text, limit)?), targets, is_strict })
    }

    /// Parses `INTO`, and returns its targets and whether it is strict.
    fn parse_into(&mut self) -> SqlResult<(Vec<AssignedPlace>, bool)> {
        self.parser.expect("into")?;
        let is_strict = self.parser.eat("strict");
        Ok((self.parse_targets()?, is_strict))
    }

    fn parse_perform(&mut self) -> SqlResult<Step> {
        self.parser.skip(1);
        let text = self.take_text(&[])?;
        Ok(Step::Perform(Source::Static(self.sql(&format!("SELECT {text}"), None)?)))
    }

    fn parse_execute(&mut self) -> SqlResult<Step> {
        self.parser.skip(1);
        let text = self.expression(&["into", "using"])?;
        let first = self.expression_after("using", &["into"])?;
        let into = (self.parser.peek() == "into").then(|| self.parse_into()).transpose()?;
        let source = Source::Dynamic {
            text,
            parameters: if first.is_some() { first } else { self.expression_after("using", &[])? },
        };
        Ok(match into {
            Some((targets, is_strict)) => Step::Run { source, targets, is_strict },
            None => Step::Perform(source),
        })
    }

    fn parse_return(&mut self) -> SqlResult<Step> {
        self.parser.skip(1);
        let is_variable = self.parser.peek_at(1) == ";"
            && self.program.find(self.scope, &[self.parser.peek().to_owned()])?.is_some();
        if !is_variable && self.parser.eat("query") {
            return self.query().map(Step::ReturnQuery);
        }
        let step = if !is_variable && self.parser.eat("next") { Step::ReturnNext } else { Step::Return };
        Ok(step((!self.parser.is_at_statement_end()).then(|| self.expression(&[])).transpose()?))
    }

    /// Parses the name of a condition, or `SQLSTATE` and a code. Returns that name or code, and the codes that it stands for.
    pub(super) fn parse_condition(&mut self) -> SqlResult<(String, Vec<SqlState>)> {
        let position = self.parser.position();
        if self.parser.eat("sqlstate") {
            let text = self.parser.parse_string()?;
            let code = parse_code(&text).ok_or_else(|| invalid("invalid SQLSTATE code", position))?;
            return Ok((text, vec![code]));
        }
        let name = self.parser.parse_label()?;
        let codes = Vec::from_iter(condition_codes(&name));
        if codes.is_empty() {
            return Err(SqlError::new(
                SqlState::UNDEFINED_OBJECT,
                format!("unrecognized exception condition \"{name}\""),
            )
            .at(position));
        }
        Ok((name, codes))
    }

    fn parse_raise(&mut self) -> SqlResult<Step> {
        let position = self.parser.position();
        self.parser.skip(1);
        if self.parser.is_at_statement_end() {
            return Ok(Step::RaiseAgain(self.handler));
        }
        let severity = SEVERITIES.into_iter().find(|word| word.eq_ignore_ascii_case(self.parser.peek()));
        self.parser.skip((severity.is_some() || self.parser.peek() == "exception").into());
        let mut raise = Raise { severity, ..Raise::default() };
        if self.parser.is_string_at(0) {
            raise.format = self.parser.parse_string()?;
            let mut arguments = Vec::new();
            while self.parser.eat(",") {
                arguments.push(format!("({})", self.take_text(&[",", "using"])?));
            }
            let places = raise.format.replace("%%", "").matches('%').count();
            if places != arguments.len() {
                let amount = if places > arguments.len() { "few" } else { "many" };
                return Err(invalid(format!("too {amount} parameters specified for RAISE"), position));
            }
            raise.arguments = (places > 0)
                .then(|| self.sql(&format!("SELECT {}", arguments.join(", ")), None))
                .transpose()?;
        } else if self.parser.peek() != "using" {
            let (name, codes) = self.parse_condition()?;
            (raise.format, raise.code) = (name, codes.first().copied());
        }
        while self.parser.eat(if raise.options.is_empty() { "using" } else { "," }) {
            let name = RAISE_OPTIONS
                .into_iter()
                .find(|name| self.parser.eat(name))
                .ok_or_else(|| self.parser.syntax_error())?;
            self.expect_assignment()?;
            raise.options.push((name, self.expression(&[","])?));
        }
        Ok(Step::Raise(Box::new(raise)))
    }

    fn compile_assert(&mut self) -> SqlResult<()> {
        self.parser.skip(1);
        let condition = self.expression(&[","])?;
        let (fail, pass) = (self.add(Step::JumpUnless(condition, 0)), self.add(Step::Jump(0)));
        self.land([fail]);
        let options = Vec::from_iter(self.expression_after(",", &[])?.map(|message| ("message", message)));
        let (code, format) = (Some(SqlState::ASSERT_FAILURE), "assertion failed".to_owned());
        self.add(Step::Raise(Box::new(Raise { code, format, options, ..Raise::default() })));
        self.land([pass]);
        Ok(())
    }

    fn compile_diagnostics(&mut self) -> SqlResult<()> {
        self.parser.skip(1);
        let is_stacked = !self.parser.eat("current") && self.parser.eat("stacked");
        if is_stacked && self.handler.is_none() {
            let message = "GET STACKED DIAGNOSTICS cannot be used outside an exception handler";
            return Err(SqlError::new(
                SqlState::STACKED_DIAGNOSTICS_ACCESSED_WITHOUT_ACTIVE_HANDLER,
                message,
            ));
        }
        self.parser.expect("diagnostics")?;
        loop {
            let target = self.parse_target()?;
            self.expect_assignment()?;
            let known = if is_stacked { &STACKED_ITEMS[..] } else { &CURRENT_ITEMS };
            let item =
                known.iter().find(|item| self.parser.eat(item)).ok_or_else(|| self.parser.syntax_error())?;
            self.add(Step::Diagnostics { target, item, handler: self.handler.filter(|_| is_stacked) });
            if !self.parser.eat(",") {
                return Ok(());
            }
        }
    }

    fn parse_open(&mut self) -> SqlResult<Step> {
        self.parser.skip(1);
        let (cursor, source) = self.compile_cursor_query()?;
        Ok(Step::Open(cursor, source))
    }

    /// Parses a cursor with its arguments or with `FOR`, and returns it with its query.
    pub(super) fn compile_cursor_query(&mut self) -> SqlResult<(usize, Source)> {
        let (cursor, _) = self.parse_variable()?;
        let Some(BoundCursor { parameters, query }) = self.cursors.get(&cursor).cloned() else {
            if !self.parser.eat("scroll") {
                self.parser.eat_phrase("no scroll");
            }
            self.parser.expect("for")?;
            return Ok((cursor, self.query()?));
        };
        let (count, mut missing) = (parameters.len(), Vec::from_iter(parameters.into_iter().map(Some)));
        for place in 0..count {
            self.parser.expect(if place == 0 { "(" } else { "," })?;
            let position = self.parser.position();
            let name = (self.parser.peek_at(1) == ":=").then(|| self.parser.parse_label()).transpose()?;
            self.parser.skip(name.iter().count());
            let is_named = |own: &&mut Option<(usize, _)>| {
                own.as_ref().map(|own| &self.program.variables[own.0].name) == name.as_ref()
            };
            let found =
                if name.is_some() { missing.iter_mut().find(is_named) } else { missing.get_mut(place) };
            let (variable, source) = found
                .and_then(Option::take)
                .ok_or_else(|| invalid("the cursor has no further parameter for this argument", position))?;
            let value = Some(self.expression(&[",", ")"])?);
            self.add(Step::Declare { variable, source: Some(source), value });
        }
        if count > 0 {
            self.parser.expect(")")?;
        }
        Ok((cursor, Source::Static(query)))
    }

    fn parse_fetch(&mut self) -> SqlResult<Step> {
        let is_move = self.parser.advance() == "move";
        let (direction, implied) = self.parser.parse_fetch_direction();
        let known = implied.or(matches!(self.parser.peek(), "from" | "in").then_some(1));
        if !is_move
            && known != Some(1)
            && matches!(direction, FetchDirection::Forward | FetchDirection::Backward)
        {
            return Err(SqlError::new(
                SqlState::FEATURE_NOT_SUPPORTED,
                "FETCH statement cannot return multiple rows",
            ));
        }
        let count = match known {
            Some(count) => self.sql(&format!("SELECT {count}"), None)?,
            None => self.expression(&["from", "in"])?,
        };
        if !self.parser.eat("from") {
            self.parser.eat("in");
        }
        let (cursor, _) = self.parse_variable()?;
        Ok(Step::Fetch {
            cursor,
            direction,
            count,
            targets: if is_move { Vec::new() } else { self.parse_into()?.0 },
        })
    }

    fn parse_close(&mut self) -> SqlResult<Step> {
        self.parser.skip(1);
        Ok(Step::Close(self.parse_variable()?.0))
    }

    fn parse_transaction_end(&mut self) -> SqlResult<Step> {
        let is_commit = self.parser.advance() == "commit";
        // All transactions of a procedure have the same modes anyway.
        if !self.parser.eat_phrase("and chain") {
            self.parser.eat_phrase("and no chain");
        }
        Ok(Step::EndTransaction(is_commit))
    }
}
