//! Parses what stands between operators: constants, columns, parentheses, `CASE`, `ARRAY`, subscripts and fields.

use sql_types::{SqlError, SqlResult, SqlState, WordClass};

use super::build::{build_call, build_cast, build_literal};
use crate::ast::{Expr, ExprKind, Literal, Subscript};
use crate::lexer::TokenKind;
use crate::parser::{Parser, invalid};

impl Parser<'_> {
    pub(super) fn parse_operand(&mut self) -> SqlResult<Expr> {
        let position = self.position();
        let literal = match self.kind() {
            TokenKind::Word(WordClass::Plain) if self.is_at("double precision") => {
                return self.parse_typed_literal();
            }
            TokenKind::Word(WordClass::Plain) | TokenKind::Quoted(_) => return self.parse_named(),
            TokenKind::Word(_) => return self.parse_keyword_operand(),
            TokenKind::Parameter => return self.parse_parameter(),
            TokenKind::Integer => Literal::Integer(self.advance().to_owned()),
            TokenKind::Decimal => Literal::Decimal(self.advance().to_owned()),
            TokenKind::String(_) => Literal::String(self.parse_string()?),
            _ => return self.parse_parenthesized(),
        };
        Ok(build_literal(literal, position))
    }

    fn parse_parameter(&mut self) -> SqlResult<Expr> {
        let position = self.position();
        let text = self.advance();
        match text[1..].parse::<u16>() {
            Ok(number @ 1..) => {
                self.parse_selectors(Expr { kind: ExprKind::Parameter(number.into()), position })
            }
            _ => {
                let message = format!("there is no parameter {text}");
                Err(SqlError::new(SqlState::UNDEFINED_PARAMETER, message).at(position))
            }
        }
    }

    /// Parses a subquery, a row or an expression in parentheses.
    fn parse_parenthesized(&mut self) -> SqlResult<Expr> {
        let position = self.position();
        if self.is_at_enclosed_query() {
            let kind = ExprKind::Subquery(self.parse_enclosed_query()?);
            return self.parse_selectors(Expr { kind, position });
        }
        self.expect("(")?;
        let first = self.parse_expr()?;
        if self.eat(",") {
            let mut fields = self.parse_list(Self::parse_expr)?;
            fields.insert(0, first);
            return self.finish_row(fields).map(|kind| Expr { kind, position });
        }
        self.expect(")")?;
        self.pull_up();
        self.parse_selectors(first)
    }

    /// Parses the end of a row. With `OVERLAPS` and a second row, it becomes a call.
    fn finish_row(&mut self, mut fields: Vec<Expr>) -> SqlResult<ExprKind> {
        self.expect(")")?;
        let position = self.position();
        if !self.eat("overlaps") {
            return Ok(ExprKind::Row(fields));
        }
        self.eat("row");
        let right = self.parse_enclosed_list(Self::parse_expr)?;
        if [fields.len(), right.len()] != [2; 2] {
            return Err(invalid("each side of OVERLAPS needs two values", position));
        }
        fields.extend(right);
        Ok(build_call("overlaps", fields, position).kind)
    }

    /// Parses the subscripts and the names of fields that follow an operand.
    fn parse_selectors(&mut self, mut operand: Expr) -> SqlResult<Expr> {
        while matches!(self.peek(), "[" | ".") && !matches!(operand.kind, ExprKind::Field { name: None, .. })
        {
            self.push_down(1)?;
            let (position, inner) = (operand.position, Box::new(operand));
            let kind = if self.eat(".") {
                ExprKind::Field {
                    row: inner,
                    name: if self.eat("*") { None } else { Some(self.parse_label()?) },
                }
            } else {
                ExprKind::Subscript { array: inner, subscripts: self.parse_subscripts()? }
            };
            operand = Expr { kind, position };
        }
        Ok(operand)
    }

    pub(super) fn parse_subscripts(&mut self) -> SqlResult<Vec<Subscript>> {
        let mut subscripts = Vec::new();
        while self.eat("[") {
            subscripts.push(match self.parse_expr_unless(":")? {
                Some(index) if self.peek() != ":" => Subscript::Index(*index),
                lower => {
                    self.expect(":")?;
                    Subscript::Slice(
                        [lower, self.parse_expr_unless("]")?].map(|bound| bound.map(|bound| *bound)),
                    )
                }
            });
            self.expect("]")?;
        }
        Ok(subscripts)
    }

    /// Parses an expression unless the token `end` is next.
    fn parse_expr_unless(&mut self, end: &str) -> SqlResult<Option<Box<Expr>>> {
        if self.peek() == end { Ok(None) } else { self.parse_expr().map(|expr| Some(Box::new(expr))) }
    }

    /// Parses what begins with a name: a column, `table.*`, a call, or a string with its type.
    fn parse_named(&mut self) -> SqlResult<Expr> {
        let position = self.position();
        let mut parts = vec![self.parse_label()?];
        let mut is_star = false;
        while !is_star && self.eat(".") {
            is_star = self.eat("*");
            if !is_star {
                parts.push(self.parse_label()?);
            }
        }
        if !is_star && self.peek() == "(" {
            return self.parse_call(self.build_object_name(parts, position)?);
        }
        self.finish_named(parts, is_star, position)
    }

    fn finish_named(&mut self, parts: Vec<String>, is_star: bool, position: usize) -> SqlResult<Expr> {
        if !is_star && self.is_string_at(0) {
            return self.parse_string_of_type(self.build_object_name(parts, position)?, Vec::new());
        }
        let parts = self.without_database(parts, 3 - usize::from(is_star), position)?;
        if is_star {
            return Ok(Expr { kind: ExprKind::Star(parts), position });
        }
        self.parse_selectors(Expr { kind: ExprKind::Column(parts), position })
    }

    fn parse_keyword_operand(&mut self) -> SqlResult<Expr> {
        let position = self.position();
        let kind = match (self.peek(), self.peek_at(1)) {
            ("null" | "true" | "false" | "default", _) => Ok(match self.advance() {
                "null" => ExprKind::Literal(Literal::Null),
                "default" => ExprKind::Default,
                word => ExprKind::Literal(Literal::Bool(word == "true")),
            }),
            ("case", _) => self.parse_case(),
            ("cast", _) => self.parse_cast(),
            ("array", _) => self.parse_array(),
            ("row", "(") => self.parse_row(),
            ("exists", "(") => {
                self.skip(1);
                self.parse_enclosed_query().map(ExprKind::Exists)
            }
            _ => return self.parse_keyword_name(),
        };
        kind.map(|kind| Expr { kind, position })
    }

    /// Parses what begins with a keyword that names a function, a type or a column.
    fn parse_keyword_name(&mut self) -> SqlResult<Expr> {
        if self.is_at_keyword_call() {
            return self.parse_keyword_call();
        }
        if self.is_at_typed_literal() {
            return self.parse_typed_literal();
        }
        let is_called = self.peek_at(1) == "(" || self.is_string_at(1);
        match self.kind() {
            TokenKind::Word(WordClass::ColumnName) if !is_called => return self.parse_named(),
            TokenKind::Word(WordClass::FunctionName) if is_called => return self.parse_named(),
            TokenKind::Word(WordClass::Reserved) => {}
            _ => self.skip(1),
        }
        Err(self.syntax_error())
    }

    fn parse_case(&mut self) -> SqlResult<ExprKind> {
        self.expect("case")?;
        let operand = self.parse_expr_unless("when")?;
        let mut branches = Vec::new();
        while branches.is_empty() || self.peek() == "when" {
            self.expect("when")?;
            let condition = self.parse_expr()?;
            self.expect("then")?;
            branches.push((condition, self.parse_expr()?));
        }
        let otherwise = self.parse_expr_after("else")?.map(Box::new);
        self.expect("end")?;
        Ok(ExprKind::Case { operand, branches, otherwise })
    }

    fn parse_cast(&mut self) -> SqlResult<ExprKind> {
        let position = self.position();
        self.expect_phrase("cast (")?;
        let operand = self.parse_expr()?;
        self.expect("as")?;
        let type_name = self.parse_type()?;
        self.expect(")")?;
        Ok(build_cast(operand, type_name, position).kind)
    }

    fn parse_array(&mut self) -> SqlResult<ExprKind> {
        self.expect("array")?;
        if self.peek() == "[" {
            self.parse_elements()
        } else {
            self.parse_enclosed_query().map(ExprKind::ArrayQuery)
        }
    }

    /// Parses brackets around expressions, or around further such brackets.
    fn parse_elements(&mut self) -> SqlResult<ExprKind> {
        self.expect("[")?;
        let elements = match self.peek() {
            "]" => Vec::new(),
            "[" => self.parse_list(|parser| {
                let position = parser.position();
                parser.nest(1, Self::parse_elements).map(|kind| Expr { kind, position })
            })?,
            _ => self.parse_list(Self::parse_expr)?,
        };
        self.expect("]")?;
        Ok(ExprKind::Array(elements))
    }

    fn parse_row(&mut self) -> SqlResult<ExprKind> {
        self.expect_phrase("row (")?;
        let fields = if self.peek() == ")" { Vec::new() } else { self.parse_list(Self::parse_expr)? };
        self.finish_row(fields)
    }
}
