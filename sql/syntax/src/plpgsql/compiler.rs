//! Holds the state of compiling one body, and cuts the pieces of SQL out of it.

use std::{collections::BTreeMap, sync::Arc};

use sql_types::{SqlError, SqlResult, SqlState};

use super::{
    BodyHeader, limit_rows,
    program::{
        AssignedPlace, Instruction, NameConflict, PlacePart, Program, Scope, Source, Sql, Step, Variable,
    },
};
use crate::{
    ast::{Statement, TypeName, TypeSource},
    lexer::TokenKind,
    parser::{Parser, invalid},
};

pub(super) fn built_in_type(name: &str) -> TypeSource {
    TypeSource::Named(TypeName { name: name.to_owned(), modifiers: Vec::new(), is_array: false, position: 0 })
}

/// A block or a loop around the current place.
#[derive(Default)]
pub(super) struct Enclosing {
    pub(super) label: Option<Arc<str>>,
    /// The instruction to which `CONTINUE` jumps. A block has none.
    pub(super) start: Option<usize>,
    /// The jumps of `EXIT`.
    pub(super) exits: Vec<usize>,
}

/// A cursor that was declared with its query.
#[derive(Clone)]
pub(super) struct BoundCursor {
    pub(super) parameters: Vec<(usize, TypeSource)>,
    pub(super) query: Sql,
}

pub(super) struct Compiler<'p, 'a> {
    pub(super) parser: &'p mut Parser<'a>,
    pub(super) program: Program,
    pub(super) scope: Scope,
    pub(super) enclosing: Vec<Enclosing>,
    /// The innermost handler in whose clauses the current place lies.
    pub(super) handler: Option<usize>,
    pub(super) cursors: BTreeMap<usize, BoundCursor>,
    /// Number of the lists of statements around the current place.
    pub(super) depth: usize,
    header: &'p BodyHeader<'p>,
    text: &'p str,
    /// The line of the current statement, and the offset up to which lines are counted.
    line: (usize, usize),
    statements: usize,
}

impl<'p, 'a> Compiler<'p, 'a> {
    pub(super) fn new(parser: &'p mut Parser<'a>, header: &'p BodyHeader<'p>, text: &'p str) -> Self {
        let (program, scope) = (Program::new(header), header.variables.len().checked_sub(1));
        let (enclosing, cursors) = Default::default();
        Compiler {
            parser,
            program,
            scope,
            enclosing,
            handler: None,
            cursors,
            depth: 0,
            header,
            text,
            line: (1, 0),
            statements: 0,
        }
    }

    pub(super) fn compile_body(mut self) -> SqlResult<Program> {
        if self.parser.eat_phrase("# variable_conflict") {
            self.program.conflict = match self.parser.peek() {
                "error" => NameConflict::Error,
                "use_variable" => NameConflict::UseVariable,
                "use_column" => NameConflict::UseColumn,
                _ => return Err(self.parser.syntax_error()),
            };
            self.parser.skip(1);
        }
        // That option only adds the parameters to the detail of an error.
        if self.parser.eat_phrase("# print_strict_params") {
            self.parser.skip(1);
        }
        self.declare("found".to_owned(), Some(self.header.label.into()));
        let label = self.parse_label()?;
        self.compile_block(label)?;
        self.parser.eat(";");
        Ok(self.program)
    }

    /// Gives the next instructions the line of the next token.
    pub(super) fn note_line(&mut self) {
        let position = self.parser.position();
        self.line = (self.line.0 + self.text[self.line.1..position].matches('\n').count(), position);
    }

    pub(super) fn next_position(&self) -> usize {
        self.program.instructions.len()
    }

    /// Adds an instruction, and returns its position.
    pub(super) fn add(&mut self, step: Step) -> usize {
        self.program.instructions.push(Instruction { line: self.line.0, step });
        self.next_position() - 1
    }

    /// Lets earlier instructions jump to the next one.
    pub(super) fn land(&mut self, jumps: impl IntoIterator<Item = usize>) {
        let next = self.next_position();
        for jump in jumps {
            if let Step::Jump(end) | Step::JumpUnless(_, end) | Step::NextRow { end, .. } =
                &mut self.program.instructions[jump].step
            {
                *end = next;
            }
        }
    }

    /// Adds a variable that the following places see.
    pub(super) fn declare(&mut self, name: String, label: Option<Arc<str>>) -> usize {
        self.program.variables.push(Variable { name, label, previous: self.scope, ..Variable::default() });
        *self.scope.insert(self.program.variables.len() - 1)
    }

    /// Parses `<<label>>`, if one is next.
    pub(super) fn parse_label(&mut self) -> SqlResult<Option<Arc<str>>> {
        if !self.parser.eat("<<") {
            return Ok(None);
        }
        let label = self.parser.parse_label()?;
        self.parser.expect(">>").map(|()| Some(label.into()))
    }

    /// Consumes the tokens before the first of `ends` that is outside of brackets, or before a semicolon. Returns their text.
    pub(super) fn take_text(&mut self, ends: &[&str]) -> SqlResult<String> {
        let (start, mut depth) = (self.parser.position(), 0_usize);
        while !self.parser.is_at_statement_end() && (depth > 0 || !ends.contains(&self.parser.peek())) {
            match self.parser.advance() {
                "." => self.parser.skip(1),
                "(" | "[" | "case" => depth += 1,
                ")" | "]" | "end" => depth = depth.saturating_sub(1),
                _ => {}
            }
        }
        if self.parser.position() == start {
            Err(self.parser.syntax_error())
        } else {
            Ok(self.parser.text_since(start))
        }
    }

    /// Parses a statement of SQL. `limit` is the number of its rows that matter.
    pub(super) fn sql(&mut self, text: &str, limit: Option<usize>) -> SqlResult<Sql> {
        let only = |mut statements: Vec<Statement>| {
            let mut statement = statements.pop().ok_or_else(|| invalid("missing SQL statement", 0))?;
            limit.into_iter().for_each(|count| limit_rows(&mut statement, count));
            Ok(Arc::new(statement))
        };
        let statement =
            crate::parse(text, self.header.database).and_then(only).map_err(SqlError::without_position);
        if let Err(error) = &statement
            && error.code != SqlState::FEATURE_NOT_SUPPORTED
        {
            return Err(error.clone().at(self.line.1));
        }
        self.statements += 1;
        Ok(Sql { number: self.statements, scope: self.scope, text_bytes: text.len(), statement })
    }

    /// Parses an expression, or a list of them, up to one of `ends`.
    pub(super) fn expression(&mut self, ends: &[&str]) -> SqlResult<Sql> {
        let text = self.take_text(ends)?;
        self.sql(&format!("SELECT {text}"), Some(2))
    }

    /// Parses an expression if the word `start` is next.
    pub(super) fn expression_after(&mut self, start: &str, ends: &[&str]) -> SqlResult<Option<Sql>> {
        self.parser.eat(start).then(|| self.expression(ends)).transpose()
    }

    /// Parses a query, or `EXECUTE` with its `USING`, up to a semicolon or `LOOP`.
    pub(super) fn query(&mut self) -> SqlResult<Source> {
        match self.expression_after("execute", &["using", "loop"])? {
            Some(text) => {
                Ok(Source::Dynamic { text, parameters: self.expression_after("using", &["loop"])? })
            }
            None => self.take_text(&["loop"]).and_then(|text| self.sql(&text, None)).map(Source::Static),
        }
    }

    /// Parses a dotted name that begins with a variable, and returns the variable and the other parts.
    pub(super) fn parse_variable(&mut self) -> SqlResult<(usize, Vec<String>)> {
        let (position, is_number) = (self.parser.position(), self.parser.kind() == TokenKind::Parameter);
        let first = if is_number { self.parser.advance().to_owned() } else { self.parser.parse_label()? };
        let path = self.parser.parse_dotted_after(first)?;
        let unknown = || invalid(format!("\"{}\" is not a known variable", path.join(".")), position);
        self.program
            .find(self.scope, &path)?
            .map(|(variable, rest)| (variable, rest.to_vec()))
            .ok_or_else(unknown)
    }

    pub(super) fn parse_target(&mut self) -> SqlResult<AssignedPlace> {
        let (position, (variable, fields)) = (self.parser.position(), self.parse_variable()?);
        let Variable { name, is_constant, .. } = &self.program.variables[variable];
        if *is_constant {
            return Err(SqlError::new(
                SqlState::ERROR_IN_ASSIGNMENT,
                format!("variable \"{name}\" is declared CONSTANT"),
            )
            .at(position));
        }
        let mut path = Vec::from_iter(fields.into_iter().map(PlacePart::Field));
        while matches!(self.parser.peek(), "[" | ".") && path.len() < crate::MAX_DEPTH {
            let Some(subscript) = self.expression_after("[", &["]", ":"])? else {
                self.parser.skip(1);
                path.push(PlacePart::Field(self.parser.parse_label()?));
                continue;
            };
            self.parser.refuse(":", "assigning to a slice of an array")?;
            self.parser.expect("]")?;
            match path.last_mut() {
                Some(PlacePart::Subscripts(earlier)) => earlier.push(subscript),
                _ => path.push(PlacePart::Subscripts(vec![subscript])),
            }
        }
        Ok(AssignedPlace { variable, path })
    }

    pub(super) fn parse_targets(&mut self) -> SqlResult<Vec<AssignedPlace>> {
        let mut targets = vec![self.parse_target()?];
        while self.parser.eat(",") {
            targets.push(self.parse_target()?);
        }
        Ok(targets)
    }
}
