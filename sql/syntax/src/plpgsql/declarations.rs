//! Compiles the section `DECLARE` of a block.

use std::{collections::BTreeSet, sync::Arc};

use sql_types::{SqlResult, quote_literal};

use super::{
    compiler::{BoundCursor, Compiler, built_in_type},
    program::Step,
};
use crate::parser::invalid;

impl Compiler<'_, '_> {
    pub(super) fn compile_declarations(&mut self, label: &Option<Arc<str>>) -> SqlResult<()> {
        let mut names = BTreeSet::new();
        while self.parser.peek() != "begin" {
            if self.parser.eat("declare") {
                continue;
            }
            self.note_line();
            let (position, name) = (self.parser.position(), self.parser.parse_label()?);
            if !names.insert(name.clone()) {
                return Err(invalid(format!("duplicate declaration at or near \"{name}\""), position));
            }
            self.compile_declaration(name, label.clone())?;
            self.parser.expect(";")?;
        }
        Ok(())
    }

    fn compile_declaration(&mut self, name: String, label: Option<Arc<str>>) -> SqlResult<()> {
        if self.parser.eat_phrase("alias for") {
            let (original, _) = self.parse_variable()?;
            let alias = self.declare(name, label);
            self.program.variables[alias].alias_of = Some(original);
            return Ok(());
        }
        if ["no scroll cursor", "scroll cursor", "cursor"].iter().any(|words| self.parser.eat_phrase(words)) {
            let cursor = self.parse_bound_cursor()?;
            let value = Some(self.sql(&format!("SELECT {}", quote_literal(&name)), None)?);
            let variable = self.declare(name, label);
            self.cursors.insert(variable, cursor);
            self.add(Step::Declare { variable, source: Some(built_in_type("refcursor")), value });
            return Ok(());
        }
        let is_constant = self.parser.eat("constant");
        let source = Some(self.parser.parse_type_source()?);
        if self.parser.peek() == "collate"
            && !matches!(&*self.parser.parse_collation()?, "C" | "POSIX" | "default")
        {
            return Err(self.parser.unsupported("a variable with the collation of a locale"));
        }
        let is_not_null = self.parser.eat_clause("not", "null")?;
        let has_value = [":=", "=", "default"].iter().any(|word| self.parser.eat(word));
        let value = has_value.then(|| self.expression(&[])).transpose()?;
        let variable = self.declare(name, label);
        let declared = &mut self.program.variables[variable];
        (declared.is_constant, declared.is_not_null) = (is_constant, is_not_null);
        self.add(Step::Declare { variable, source, value });
        Ok(())
    }

    /// Parses what follows `CURSOR`. Only the query sees the parameters.
    fn parse_bound_cursor(&mut self) -> SqlResult<BoundCursor> {
        let (outer, mut parameters) = (self.scope, Vec::new());
        if self.parser.peek() == "(" {
            for (name, source) in self
                .parser
                .parse_enclosed_list(|parser| Ok((parser.parse_label()?, parser.parse_type_source()?)))?
            {
                parameters.push((self.declare(name, None), source));
            }
        }
        if !self.parser.eat("is") {
            self.parser.expect("for")?;
        }
        let query = self.take_text(&[]).and_then(|text| self.sql(&text, None))?;
        self.scope = outer;
        Ok(BoundCursor { parameters, query })
    }
}
