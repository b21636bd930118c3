//! Compiles the statements that contain others or leave them: blocks, conditions and loops.

use std::sync::Arc;

use sql_types::{SqlError, SqlResult, SqlState};

use super::{
    compiler::{Compiler, Enclosing, built_in_type},
    program::{AssignedPlace, Handler, Raise, RowSource, Step},
};
use crate::{MAX_DEPTH, parser::invalid};

impl Compiler<'_, '_> {
    pub(super) fn compile_block(&mut self, label: Option<Arc<str>>) -> SqlResult<()> {
        let outer = self.scope;
        if self.parser.peek() == "declare" {
            self.compile_declarations(&label)?;
        }
        self.note_line();
        self.parser.expect("begin")?;
        self.enclosing.push(Enclosing { label, ..Enclosing::default() });
        // Only the end of the block tells whether it has handlers. Otherwise this jump stays, and has no effect.
        let (handler, start) = (self.program.handlers.len(), self.add(Step::Jump(self.next_position() + 1)));
        self.program.handlers.push(Handler::default());
        self.compile_statements()?;
        if self.parser.eat("exception") {
            self.program.instructions[start].step = Step::Protect(handler);
            self.program.handlers[handler].instructions = start + 1..self.next_position();
            self.compile_handlers(handler)?;
        }
        self.parser.expect("end")?;
        self.scope = outer;
        self.end_enclosing()
    }

    fn compile_handlers(&mut self, handler: usize) -> SqlResult<()> {
        self.program.handlers[handler].code_variable = self.declare("sqlstate".to_owned(), None);
        self.declare("sqlerrm".to_owned(), None);
        let (outer, mut ends) = (self.handler.replace(handler), Vec::new());
        while ends.is_empty() || self.parser.peek() == "when" {
            ends.push(self.add(Step::Jump(0)));
            self.parser.expect("when")?;
            let mut conditions = Vec::new();
            while conditions.is_empty() || self.parser.eat("or") {
                match self.parser.eat("others") {
                    true => conditions.push(None),
                    false => conditions.extend(self.parse_condition()?.1.into_iter().map(Some)),
                }
            }
            self.parser.expect("then")?;
            let first = self.next_position();
            self.program.handlers[handler].clauses.push((conditions, first));
            self.compile_statements()?;
        }
        self.handler = outer;
        self.land(ends);
        Ok(())
    }

    /// Parses the label after the end of a block or a loop, and lets its exits jump to the next instruction.
    fn end_enclosing(&mut self) -> SqlResult<()> {
        let Enclosing { label, exits, .. } = self.enclosing.pop().unwrap_or_default();
        let position = self.parser.position();
        if !self.parser.is_at_statement_end() && label.as_deref() != Some(&self.parser.parse_label()?) {
            return Err(invalid("the end label differs from the label of its block", position));
        }
        self.land(exits);
        Ok(())
    }

    /// Compiles statements up to a word that ends their list. All recursion passes through here.
    fn compile_statements(&mut self) -> SqlResult<()> {
        self.depth += 1;
        if self.depth > MAX_DEPTH {
            return Err(SqlError::new(SqlState::STATEMENT_TOO_COMPLEX, "the function is nested too deeply"));
        }
        while self.is_at_assignment()
            || !matches!(self.parser.peek(), "end" | "exception" | "when" | "else" | "elsif" | "elseif" | "")
        {
            let label = self.parse_label()?;
            self.note_line();
            match self.parser.peek() {
                "declare" | "begin" => self.compile_block(label),
                "loop" | "while" | "for" | "foreach" => self.compile_loop(label),
                _ if label.is_some() => Err(self.parser.syntax_error()),
                "if" => self.compile_if(),
                "case" => self.compile_case(),
                _ if self.is_at_assignment() => self.compile_assignment(),
                "exit" | "continue" => self.compile_exit(),
                _ => self.compile_command(),
            }?;
            self.parser.expect(";")?;
        }
        self.depth -= 1;
        Ok(())
    }

    /// Compiles `THEN` and the statements that run if the condition holds. Returns the jump to the end of all branches.
    fn compile_branch(&mut self, condition: &str) -> SqlResult<usize> {
        let condition = self.sql(&format!("SELECT {condition}"), Some(2))?;
        let skip = self.add(Step::JumpUnless(condition, 0));
        self.parser.expect("then")?;
        self.compile_statements()?;
        let end = self.add(Step::Jump(0));
        self.land([skip]);
        Ok(end)
    }

    fn compile_if(&mut self) -> SqlResult<()> {
        let mut ends = Vec::new();
        while ends.is_empty() || matches!(self.parser.peek(), "elsif" | "elseif") {
            self.parser.skip(1);
            let condition = self.take_text(&["then"])?;
            ends.push(self.compile_branch(&condition)?);
        }
        if self.parser.eat("else") {
            self.compile_statements()?;
        }
        self.land(ends);
        self.parser.expect_phrase("end if")
    }

    fn compile_case(&mut self) -> SqlResult<()> {
        const OPERAND: &str = "case operand";
        self.parser.skip(1);
        let (outer, mut ends, has_operand) = (self.scope, Vec::new(), self.parser.peek() != "when");
        if has_operand {
            let (value, variable) =
                (Some(self.expression(&["when"])?), self.declare(OPERAND.to_owned(), None));
            self.add(Step::Declare { variable, source: None, value });
        }
        while ends.is_empty() || self.parser.peek() == "when" {
            self.parser.expect("when")?;
            let text = self.take_text(&["then"])?;
            ends.push(self.compile_branch(&if has_operand {
                format!("\"{OPERAND}\" IN ({text})")
            } else {
                text
            })?);
        }
        if self.parser.eat("else") {
            self.compile_statements()?;
        } else {
            let raise = Raise {
                code: Some(SqlState::CASE_NOT_FOUND),
                format: "case not found".to_owned(),
                ..Raise::default()
            };
            self.add(Step::Raise(Box::new(raise)));
        }
        self.land(ends);
        self.scope = outer;
        self.parser.expect_phrase("end case")
    }

    fn compile_loop(&mut self, label: Option<Arc<str>>) -> SqlResult<()> {
        let (outer, mut start, mut exits, mut first) = (self.scope, self.next_position(), Vec::new(), None);
        if let Some(condition) = self.expression_after("while", &["loop"])? {
            exits.push(self.add(Step::JumpUnless(condition, 0)));
        } else if self.parser.peek() != "loop" {
            let (targets, rows) =
                if self.parser.advance() == "for" { self.parse_for(&label)? } else { self.parse_foreach()? };
            first = Some(self.add(Step::BeginLoop(rows)));
            start = self.add(Step::NextRow { targets, end: 0 });
            exits.push(start);
        }
        self.parser.expect("loop")?;
        self.enclosing.push(Enclosing { label, start: Some(start), exits });
        self.compile_statements()?;
        self.add(Step::Jump(start));
        self.parser.expect_phrase("end loop")?;
        self.end_enclosing()?;
        if let Some(first) = first {
            self.add(Step::EndLoop(first));
        }
        self.scope = outer;
        Ok(())
    }

    /// Parses what stands between `FOR` and `LOOP`. A loop over numbers or a bound cursor declares its own variable.
    fn parse_for(&mut self, label: &Option<Arc<str>>) -> SqlResult<(Vec<AssignedPlace>, RowSource)> {
        let mut words = (2..)
            .map(|ahead| self.parser.peek_at(ahead))
            .take_while(|word| !matches!(*word, "loop" | ";" | ""));
        let is_counting = words.any(|word| word == "..");
        let named = self
            .program
            .find(self.scope, &[self.parser.peek_at(2).trim_matches('"').to_owned()])?
            .map(|found| found.0);
        if !is_counting && !named.is_some_and(|variable| self.cursors.contains_key(&variable)) {
            let targets = self.parse_targets()?;
            self.parser.expect("in")?;
            return Ok((targets, RowSource::Query(self.query()?)));
        }
        let name = self.parser.parse_label()?;
        self.parser.expect("in")?;
        let rows = if is_counting {
            let (is_reverse, first) = (self.parser.eat("reverse"), self.expression(&[".."])?);
            self.parser.expect("..")?;
            let (last, step) = (self.expression(&["by", "loop"])?, self.expression_after("by", &["loop"])?);
            RowSource::Numbers { first, last, step, is_reverse }
        } else {
            RowSource::Query(self.compile_cursor_query()?.1)
        };
        let (variable, source) =
            (self.declare(name, label.clone()), built_in_type(if is_counting { "int4" } else { "record" }));
        self.add(Step::Declare { variable, source: Some(source), value: None });
        Ok((vec![AssignedPlace { variable, ..AssignedPlace::default() }], rows))
    }

    fn parse_foreach(&mut self) -> SqlResult<(Vec<AssignedPlace>, RowSource)> {
        let targets = self.parse_targets()?;
        let dimensions = if self.parser.eat("slice") { self.parser.parse_small_integer()? } else { 0 };
        self.parser.expect_phrase("in array")?;
        Ok((targets, RowSource::Elements(self.expression(&["loop"])?, dimensions as usize)))
    }

    /// Compiles `EXIT` or `CONTINUE`.
    fn compile_exit(&mut self) -> SqlResult<()> {
        let (position, is_exit) = (self.parser.position(), self.parser.advance() == "exit");
        let label =
            (!matches!(self.parser.peek(), ";" | "when")).then(|| self.parser.parse_label()).transpose()?;
        let is_meant = |own: &Enclosing| match &label {
            Some(label) => own.label.as_deref() == Some(label) && (is_exit || own.start.is_some()),
            None => own.start.is_some(),
        };
        let place = self
            .enclosing
            .iter()
            .rposition(is_meant)
            .ok_or_else(|| invalid("EXIT or CONTINUE is not inside such a loop", position))?;
        let skip =
            self.expression_after("when", &[])?.map(|condition| self.add(Step::JumpUnless(condition, 0)));
        let jump = self.add(Step::Jump(self.enclosing[place].start.unwrap_or(0)));
        self.enclosing[place].exits.extend(is_exit.then_some(jump));
        self.land(skip);
        Ok(())
    }
}
