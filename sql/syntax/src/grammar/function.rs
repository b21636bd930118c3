//! Parses the statements that define and call functions and procedures.

use sql_types::{SqlError, SqlResult, SqlState, WordClass};

use super::type_name::build_named_type;
use crate::{
    ast::{
        CreateFunction, ExprKind, FunctionName, FunctionOptions, FunctionParameter, FunctionStatement,
        NamedDefinition, ParameterMode, QualifiedName, RoutineWord, SchemaStatement, SettingChange,
        Statement, TypeSource,
    },
    lexer::TokenKind,
    parser::{Parser, set_once},
};

pub(super) fn invalid_definition(message: &str) -> SqlError {
    SqlError::new(SqlState::INVALID_FUNCTION_DEFINITION, message)
}

impl Parser<'_> {
    pub(super) fn is_at_routine_word(&self) -> bool {
        matches!(self.peek(), "function" | "procedure" | "routine" | "aggregate")
    }

    pub(super) fn parse_routine_word(&mut self) -> RoutineWord {
        match self.advance() {
            "function" => RoutineWord::Function,
            "procedure" => RoutineWord::Procedure,
            "aggregate" => RoutineWord::Aggregate,
            _ => RoutineWord::Routine,
        }
    }

    /// Parses the name of a function, which may be a word such as `is` that cannot name a table.
    pub(super) fn parse_routine_name(&mut self) -> SqlResult<QualifiedName> {
        let position = self.position();
        let first = if self.kind() == TokenKind::Word(WordClass::FunctionName) {
            self.parse_label()
        } else {
            self.parse_name()
        }?;
        self.parse_object_name_after(first, position)
    }

    pub(super) fn parse_function_name(&mut self, word: RoutineWord) -> SqlResult<FunctionName> {
        let name = self.parse_routine_name()?;
        let parameters = (self.peek() == "(").then(|| self.parse_parameters()).transpose()?;
        Ok(FunctionName { word, name, parameters })
    }

    pub(super) fn parse_create_function(&mut self, may_replace: bool) -> SqlResult<SchemaStatement> {
        let (is_procedure, name) = (self.advance() == "procedure", self.parse_routine_name()?);
        let (mut parameters, mut result, mut returns_set) = (self.parse_parameters()?, None, false);
        if !is_procedure && self.eat_phrase("returns table") {
            returns_set = true;
            parameters.extend(self.parse_enclosed_list(|parser| {
                let (name, source) = (Some(parser.parse_label()?), parser.parse_type_source()?);
                Ok(FunctionParameter { name, mode: ParameterMode::Table, source, default: None })
            })?);
        } else if !is_procedure && !self.is_at("returns null on") && self.eat("returns") {
            returns_set = self.eat("setof");
            result = Some(self.parse_type_source()?);
        }
        let (mut is_plpgsql, mut body, mut options) = (None, None, FunctionOptions::default());
        let mut is_inline = false;
        while !self.is_at_statement_end() {
            let position = self.position();
            if self.eat("language") {
                set_once(&mut is_plpgsql, self.parse_language()?, position)?;
            } else if self.eat("as") {
                set_once(&mut body, self.parse_string()?, position)?;
                self.refuse(",", "a function in the language C")?;
            } else if matches!(self.peek(), "return" | "begin") && is_plpgsql != Some(true) {
                set_once(&mut body, self.parse_inline_body()?, position)?;
                (is_plpgsql, is_inline) = (Some(false), true);
            } else {
                self.parse_function_option(&mut options)?;
            }
        }
        let is_plpgsql = is_plpgsql.ok_or_else(|| invalid_definition("no language specified"))?;
        let body = body.ok_or_else(|| invalid_definition("no function body specified"))?;
        let create = CreateFunction {
            may_replace,
            is_procedure,
            name,
            parameters,
            result,
            returns_set,
            is_plpgsql,
            body,
            is_inline,
            options,
            aggregate: None,
        };
        Ok(SchemaStatement::Function(FunctionStatement::Create(Box::new(create))))
    }

    /// Returns `true` for PL/pgSQL, and `false` for SQL.
    fn parse_language(&mut self) -> SqlResult<bool> {
        let position = self.position();
        match self.parse_option_value()?.as_str() {
            "plpgsql" => Ok(true),
            "sql" => Ok(false),
            other => Err(SqlError::unsupported(format_args!("the language \"{other}\"")).at(position)),
        }
    }

    /// Parses `RETURN value` or `BEGIN ATOMIC .. END`, and returns the text of equal statements.
    fn parse_inline_body(&mut self) -> SqlResult<String> {
        let is_block = self.eat_clause("begin", "atomic")?;
        let mut texts = Vec::new();
        while !(is_block && self.eat("end")) {
            let (is_value, start) = (self.eat("return"), self.position());
            if is_value { self.parse_expr().map(drop) } else { self.parse_query_or_change().map(drop) }?;
            texts.push(format!("{}{}", if is_value { "SELECT " } else { "" }, self.text_since(start)));
            if !is_block {
                break;
            }
            self.expect(";")?;
        }
        Ok(texts.join(";\n"))
    }

    pub(super) fn parse_parameters(&mut self) -> SqlResult<Vec<FunctionParameter>> {
        if self.eat_phrase("( )") || self.eat_phrase("( * )") {
            Ok(Vec::new())
        } else {
            self.parse_enclosed_list(Self::parse_function_parameter)
        }
    }

    fn parse_function_parameter(&mut self) -> SqlResult<FunctionParameter> {
        let mode = self.parse_parameter_mode();
        // A name is followed by a further word, which the names of types are only in these cases.
        let is_type = self.is_at("double precision")
            || self.is_at("national character")
            || matches!(self.peek_at(1), "default" | "array" | "varying" | "with" | "without");
        let has_name = !is_type && matches!(self.token(1).kind, TokenKind::Word(_) | TokenKind::Quoted(_));
        let name = has_name.then(|| self.parse_label()).transpose()?;
        let mode = mode.or_else(|| self.parse_parameter_mode()).unwrap_or(ParameterMode::In);
        let source = self.parse_type_source()?;
        let default = (self.eat("default") || self.eat("=")).then(|| self.parse_expr()).transpose()?;
        Ok(FunctionParameter { name, mode, source, default })
    }

    fn parse_parameter_mode(&mut self) -> Option<ParameterMode> {
        use ParameterMode::{In, InOut, Out, Variadic};
        let modes = [("in out", InOut), ("inout", InOut), ("in", In), ("out", Out), ("variadic", Variadic)];
        modes.into_iter().find(|(words, _)| self.eat_phrase(words)).map(|(_, mode)| mode)
    }

    pub(crate) fn parse_type_source(&mut self) -> SqlResult<TypeSource> {
        let dots = (0..).take_while(|dot| self.peek_at(2 * dot + 1) == ".").count();
        if self.peek_at(2 * dots + 1) != "%" {
            return self.parse_type().map(TypeSource::Named);
        }
        let (position, first) = (
            self.position(),
            if self.kind() == TokenKind::Parameter { self.advance().to_owned() } else { self.parse_label()? },
        );
        let path = self.parse_dotted_after(first)?;
        self.skip(1);
        if self.eat("rowtype") {
            return Ok(TypeSource::Named(build_named_type(
                self.build_object_name(path, position)?,
                Vec::new(),
            )));
        }
        self.expect("type").map(|()| TypeSource::Like(path))
    }

    fn parse_function_option(&mut self, options: &mut FunctionOptions) -> SqlResult<()> {
        let position = self.position();
        self.refuse_any("a function with ", &["support", "transform", "window", "depends on"])?;
        self.eat("external");
        let switches = [
            (&mut options.is_strict, &["strict", "returns null on null input"][..], "called on null input"),
            (&mut options.is_security_definer, &["security definer"], "security invoker"),
            (&mut options.is_leakproof, &["leakproof"], "not leakproof"),
        ];
        for (option, on, off) in switches {
            if let Some(words) = on.iter().chain([&off]).find(|words| self.eat_phrase(words)) {
                return set_once(option, *words != off, position);
            }
        }
        let letter = |word: &str| char::from(word.as_bytes()[0]);
        match (self.peek(), self.peek_at(1)) {
            ("immutable" | "stable" | "volatile", _) => {
                set_once(&mut options.volatility, letter(self.advance()), position)
            }
            ("parallel", word @ ("safe" | "restricted" | "unsafe")) => {
                self.skip(2);
                set_once(&mut options.parallel, letter(word), position)
            }
            ("cost" | "rows", _) => {
                let option = if self.advance() == "cost" { &mut options.cost } else { &mut options.rows };
                let number = self
                    .parse_signed_number()?
                    .parse()
                    .ok()
                    .filter(|number: &f32| *number > 0.0 && number.is_finite());
                let invalid =
                    || SqlError::new(SqlState::INVALID_PARAMETER_VALUE, "COST and ROWS must be positive");
                set_once(option, number.ok_or_else(invalid)?, position)
            }
            ("set" | "reset", _) => self.parse_setting_change().map(|change| options.settings.push(change)),
            _ => Err(self.syntax_error()),
        }
    }

    pub(super) fn parse_setting_change(&mut self) -> SqlResult<SettingChange> {
        if self.peek_at(2) == "from" && self.eat("set") {
            let name = self.parse_setting_name()?;
            return self.expect_phrase("from current").map(|()| SettingChange::Set(name, Vec::new()));
        }
        match if self.peek() == "set" { self.parse_set()? } else { self.parse_reset_or_show()? } {
            Statement::Set { name, values, .. } if values.is_empty() => Ok(SettingChange::Reset(Some(name))),
            Statement::Set { name, values, .. } => Ok(SettingChange::Set(name, values)),
            Statement::Reset(name) => Ok(SettingChange::Reset(name)),
            _ => Err(self.syntax_error()),
        }
    }

    pub(super) fn parse_alter_function(&mut self) -> SqlResult<SchemaStatement> {
        let word = self.parse_routine_word();
        let name = self.parse_function_name(word)?;
        if let Some(statement) = self.parse_move(&NamedDefinition::Function(name.clone()), false)? {
            return Ok(statement);
        } else if self.eat_phrase("rename to") {
            return Ok(SchemaStatement::Function(FunctionStatement::Rename(name, self.parse_name()?)));
        }
        let mut options = FunctionOptions::default();
        self.parse_function_option(&mut options)?;
        while !self.eat("restrict") && !self.is_at_statement_end() {
            self.parse_function_option(&mut options)?;
        }
        Ok(SchemaStatement::Function(FunctionStatement::Alter(name, options)))
    }

    pub(super) fn parse_drop_function(&mut self) -> SqlResult<SchemaStatement> {
        let (word, if_exists) = (self.parse_routine_word(), self.eat_phrase("if exists"));
        let names = self.parse_list(|parser| parser.parse_function_name(word))?;
        Ok(SchemaStatement::Function(FunctionStatement::Drop {
            names,
            if_exists,
            cascade: self.parse_cascade(),
        }))
    }

    pub(super) fn parse_do(&mut self) -> SqlResult<Statement> {
        self.expect("do")?;
        let check_language = |parser: &mut Self| match parser.eat("language") && !parser.parse_language()? {
            true => Err(SqlError::unsupported("DO in the language SQL")),
            false => Ok(()),
        };
        check_language(self)?;
        let body = self.parse_string()?;
        check_language(self).map(|()| Statement::Do(body))
    }

    pub(super) fn parse_procedure_call(&mut self) -> SqlResult<Statement> {
        self.expect("call")?;
        let name = self.parse_object_name()?;
        match self.parse_call(name)?.kind {
            ExprKind::Call(call) => Ok(Statement::Call(call)),
            _ => Err(self.syntax_error()),
        }
    }
}
