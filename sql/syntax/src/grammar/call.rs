//! Parses calls, and turns the functions that have their own syntax into plain calls.

use sql_types::{SqlError, SqlResult, SqlState, WordClass};

use super::build::{build_call, build_cast, build_literal, build_plain_call};
use crate::ast::{CallExpr, Expr, ExprKind, Literal, QualifiedName, TypeName};
use crate::lexer::TokenKind;
use crate::parser::{Parser, invalid};

impl Parser<'_> {
    /// Parses the parentheses after a function's name, and the clauses that follow them.
    pub(super) fn parse_call(&mut self, name: QualifiedName) -> SqlResult<Expr> {
        let position = name.position;
        let mut call = build_plain_call(name, Vec::new());
        self.expect("(")?;
        call.is_star = self.eat("*");
        if call.name.name == "make_interval" && !call.is_star && self.peek() != ")" {
            call.arguments = self.parse_interval_fields(position)?;
        } else if !call.is_star && self.peek() != ")" {
            call.is_distinct = !self.eat("all") && self.eat("distinct");
            self.parse_list(|parser| parser.add_argument(&mut call))?;
            call.order_by = self.parse_order_by()?;
        }
        self.expect(")")?;
        if self.is_string_at(0) {
            return self.parse_string_after_call(*call);
        }
        self.parse_call_clauses(&mut call)?;
        Ok(Expr { kind: ExprKind::Call(call), position })
    }

    /// Parses an argument, which may have a name, or follow `VARIADIC`.
    fn add_argument(&mut self, call: &mut CallExpr) -> SqlResult<()> {
        let position = self.position();
        if std::mem::replace(&mut call.is_variadic, self.eat("variadic")) {
            return Err(invalid("VARIADIC must stand before the last argument", position));
        }
        if self.is_at_named_argument() {
            call.argument_names.push(self.parse_label()?);
            self.skip(1);
        } else if !call.argument_names.is_empty() {
            return Err(invalid("positional argument cannot follow named argument", position));
        }
        self.parse_expr().map(|value| call.arguments.push(value))
    }

    fn parse_argument(&mut self) -> SqlResult<Expr> {
        self.refuse("variadic", "VARIADIC")?;
        if self.is_at_named_argument() {
            return Err(self.unsupported("a named argument"));
        }
        self.parse_expr()
    }

    fn is_at_named_argument(&self) -> bool {
        matches!(self.peek_at(1), "=>" | ":=")
            && matches!(self.kind(), TokenKind::Word(_) | TokenKind::Quoted(_))
    }

    /// Parses the arguments of `make_interval`, which may have names. Those that are left out become zero.
    fn parse_interval_fields(&mut self, position: usize) -> SqlResult<Vec<Expr>> {
        const NAMES: [&str; 7] = ["years", "months", "weeks", "days", "hours", "mins", "secs"];
        let (mut fields, mut has_names) = (Vec::new(), false);
        self.parse_list(|parser| {
            let (start, mut place) = (parser.position(), fields.len());
            if parser.is_at_named_argument() {
                let name = parser.parse_label()?;
                parser.skip(1);
                place = NAMES.iter().position(|known| *known == name).ok_or_else(|| {
                    let message = format!("function make_interval has no argument \"{name}\"");
                    SqlError::new(SqlState::UNDEFINED_FUNCTION, message).at(start)
                })?;
                has_names = true;
            } else if has_names {
                return Err(invalid("positional argument cannot follow named argument", start));
            }
            fields.resize(fields.len().max(place + 1), None);
            match fields[place].replace(parser.parse_argument()?) {
                Some(_) => Err(invalid("an argument is given more than once", start)),
                None => Ok(()),
            }
        })?;
        let zero = || build_literal(Literal::Integer("0".to_owned()), position);
        Ok(fields.into_iter().map(|field| field.unwrap_or_else(zero)).collect())
    }

    /// Parses the string of `type(modifiers) 'text'`, whose beginning looked like a call.
    fn parse_string_after_call(&mut self, call: CallExpr) -> SqlResult<Expr> {
        if call.arguments.is_empty() || call.is_distinct || !call.order_by.is_empty() {
            return Err(self.syntax_error());
        }
        let modifiers = call.arguments.iter().map(|argument| {
            let value = match &argument.kind {
                ExprKind::Literal(Literal::Integer(digits)) => digits.parse().ok(),
                _ => None,
            };
            value.ok_or_else(|| invalid("type modifiers must be integers", argument.position))
        });
        let modifiers = modifiers.collect::<SqlResult<_>>()?;
        self.parse_string_of_type(call.name, modifiers)
    }

    fn parse_call_clauses(&mut self, call: &mut CallExpr) -> SqlResult<()> {
        if self.eat_clause("within", "group (")? {
            if call.is_distinct || call.is_variadic || !call.order_by.is_empty() || self.peek() != "order" {
                return Err(self.syntax_error());
            }
            (call.order_by, call.is_within_group) = (self.parse_order_by()?, true);
            self.expect(")")?;
        }
        if self.eat_clause("filter", "( where")? {
            call.filter = Some(self.parse_expr()?);
            self.expect(")")?;
        }
        if self.eat("over") {
            call.over = Some(self.parse_over()?);
        }
        Ok(())
    }

    /// Returns true if a function with its own syntax is next.
    pub(super) fn is_at_keyword_call(&self) -> bool {
        match self.peek() {
            "current_catalog" | "current_date" | "current_role" | "current_time" | "current_timestamp"
            | "current_user" | "localtime" | "localtimestamp" | "session_user" | "user" => true,
            "current_schema" => self.peek_at(1) != "(",
            "collation" => self.peek_at(1) == "for",
            "coalesce" | "extract" | "greatest" | "grouping" | "least" | "normalize" | "nullif"
            | "overlay" | "position" | "substring" | "treat" | "trim" | "xmlconcat" | "xmlelement"
            | "xmlexists" | "xmlforest" | "xmlparse" | "xmlpi" | "xmlroot" | "xmlserialize" => {
                self.peek_at(1) == "("
            }
            _ => false,
        }
    }

    pub(super) fn parse_keyword_call(&mut self) -> SqlResult<Expr> {
        let position = self.position();
        let mut name = self.peek();
        let rule: fn(&mut Self) -> SqlResult<Vec<Expr>> = match name {
            "coalesce" | "greatest" | "grouping" | "least" => |parser| parser.parse_list(Self::parse_expr),
            "nullif" => Self::parse_nullif_arguments,
            "extract" => Self::parse_extract_arguments,
            "overlay" => Self::parse_overlay_arguments,
            "position" => Self::parse_position_arguments,
            "substring" => Self::parse_substring_arguments,
            "trim" => {
                name = match self.peek_at(2) {
                    "leading" => "ltrim",
                    "trailing" => "rtrim",
                    _ => "btrim",
                };
                Self::parse_trim_arguments
            }
            _ => return self.parse_session_value(),
        };
        self.skip(2);
        let arguments = rule(self)?;
        self.expect(")")?;
        Ok(build_call(name, arguments, position))
    }

    /// Parses a keyword such as `CURRENT_DATE`, and refuses the other functions with their own syntax.
    fn parse_session_value(&mut self) -> SqlResult<Expr> {
        let position = self.position();
        let (name, result_type) = match self.peek() {
            "current_catalog" => ("current_database", None),
            "current_role" | "current_user" | "user" => ("current_user", None),
            word @ ("current_date" | "current_schema" | "session_user") => (word, None),
            word @ "current_timestamp" => (word, Some("timestamptz")),
            word @ "localtimestamp" => (word, Some("timestamp")),
            word @ "localtime" => (word, Some("time")),
            word @ "current_time" => (word, Some("timetz")),
            "collation" => return Err(self.unsupported("COLLATION FOR")),
            word => return Err(self.unsupported(word.to_ascii_uppercase())),
        };
        self.skip(1);
        let call = build_call(name, Vec::new(), position);
        let Some(result_type) = result_type.filter(|_| self.peek() == "(") else { return Ok(call) };
        let modifiers = self.parse_precision()?;
        self.push_down(1)?;
        let type_name = TypeName { name: result_type.to_owned(), modifiers, is_array: false, position };
        Ok(build_cast(call, type_name, position))
    }

    fn parse_nullif_arguments(&mut self) -> SqlResult<Vec<Expr>> {
        let first = self.parse_expr()?;
        self.expect(",")?;
        Ok(vec![first, self.parse_expr()?])
    }

    fn parse_extract_arguments(&mut self) -> SqlResult<Vec<Expr>> {
        let position = self.position();
        let field = match self.kind() {
            TokenKind::Word(WordClass::Plain) | TokenKind::Quoted(_) => self.parse_label()?,
            _ => self.parse_string()?,
        };
        self.expect("from")?;
        Ok(vec![build_literal(Literal::String(field), position), self.parse_expr()?])
    }

    fn parse_position_arguments(&mut self) -> SqlResult<Vec<Expr>> {
        let needle = self.parse_expr_before_keyword()?;
        self.expect("in")?;
        Ok(vec![self.parse_expr_before_keyword()?, needle])
    }

    fn parse_plain_arguments(&mut self) -> SqlResult<Vec<Expr>> {
        if self.peek() == ")" { Ok(Vec::new()) } else { self.parse_list(Self::parse_argument) }
    }

    fn parse_overlay_arguments(&mut self) -> SqlResult<Vec<Expr>> {
        let mut arguments = self.parse_plain_arguments()?;
        if arguments.len() == 1 && self.eat("placing") {
            arguments.push(self.parse_expr()?);
            self.expect("from")?;
            arguments.push(self.parse_expr()?);
            arguments.extend(self.parse_expr_after("for")?);
        }
        Ok(arguments)
    }

    fn parse_substring_arguments(&mut self) -> SqlResult<Vec<Expr>> {
        let mut arguments = self.parse_plain_arguments()?;
        if arguments.len() == 1 {
            self.parse_substring_range(&mut arguments)?;
        }
        Ok(arguments)
    }

    fn parse_substring_range(&mut self, arguments: &mut Vec<Expr>) -> SqlResult<()> {
        let position = self.position();
        if self.eat("from") {
            arguments.push(self.parse_expr()?);
            arguments.extend(self.parse_expr_after("for")?);
        } else if self.eat("similar") {
            arguments.push(self.parse_expr()?);
            self.expect("escape")?;
            arguments.push(self.parse_expr()?);
        } else if let Some(length) = self.parse_expr_after("for")? {
            if let Some(start) = self.parse_expr_after("from")? {
                arguments.extend([start, length]);
                return Ok(());
            }
            // The cast keeps a length of another type from selecting the function for patterns.
            self.push_down(1)?;
            let int4 = TypeName { name: "int4".to_owned(), modifiers: Vec::new(), is_array: false, position };
            arguments.push(build_literal(Literal::Integer("1".to_owned()), position));
            arguments.push(build_cast(length, int4, position));
        }
        Ok(())
    }

    fn parse_trim_arguments(&mut self) -> SqlResult<Vec<Expr>> {
        if matches!(self.peek(), "both" | "leading" | "trailing") {
            self.skip(1);
        }
        let has_from = self.eat("from");
        let mut arguments = self.parse_list(Self::parse_expr)?;
        if !has_from && arguments.len() == 1 && self.eat("from") {
            arguments.extend(self.parse_list(Self::parse_expr)?);
            arguments.rotate_left(1);
        }
        Ok(arguments)
    }
}
