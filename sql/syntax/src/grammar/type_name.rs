//! Parses the names of types, and strings that follow such a name.

use sql_types::{INTERVAL_FIELDS, NO_PRECISION, SqlError, SqlResult, SqlState, WordClass};

use super::build::{build_cast, build_literal};
use crate::ast::{Expr, Literal, QualifiedName, TypeName};
use crate::lexer::TokenKind;
use crate::parser::{Parser, invalid};

/// Refuses the types that PostgreSQL has and `sql_types` lacks.
fn refuse_missing(type_name: TypeName) -> SqlResult<TypeName> {
    match type_name.name.as_str() {
        "anycompatiblemultirange"
        | "anycompatiblerange"
        | "anymultirange"
        | "anyrange"
        | "box"
        | "circle"
        | "event_trigger"
        | "unknown"
        | "line"
        | "lseg"
        | "money"
        | "path"
        | "pg_lsn"
        | "point"
        | "polygon"
        | "xml"
        | "aclitem"
        | "cid"
        | "pg_snapshot"
        | "regcollation"
        | "regdictionary"
        | "regoper"
        | "regoperator"
        | "txid_snapshot"
        | "xid" => Err(SqlError::unsupported(format_args!("type {}", type_name.name)).at(type_name.position)),
        _ => Ok(type_name),
    }
}

pub(super) fn build_named_type(name: QualifiedName, modifiers: Vec<i64>) -> TypeName {
    let position = name.position;
    let name = match (name.schema.filter(|schema| schema != "pg_catalog"), name.name.as_str()) {
        (Some(schema), name) => format!("{schema}.{name}"),
        (None, "serial2") => "smallserial".to_owned(),
        (None, "serial4") => "serial".to_owned(),
        (None, "serial8") => "bigserial".to_owned(),
        (None, _) => name.name,
    };
    TypeName { name, modifiers, is_array: false, position }
}

fn is_interval_field(word: &str) -> bool {
    matches!(word, "year" | "month" | "day" | "hour" | "minute" | "second")
}

impl Parser<'_> {
    pub(super) fn parse_type(&mut self) -> SqlResult<TypeName> {
        refuse_missing(self.parse_any_type().map(|type_name| self.widen_integer(type_name))?)
    }

    /// Parses a type's name, even if the type is not supported.
    pub(crate) fn parse_any_type(&mut self) -> SqlResult<TypeName> {
        self.refuse("setof", "SETOF")?;
        let mut type_name = self.parse_element_type(true)?;
        // As in PostgreSQL, the declared sizes and dimensions of an array mean nothing.
        if self.eat("array") {
            type_name.is_array = true;
            if self.eat("[") {
                self.parse_small_integer()?;
                self.expect("]")?;
            }
            return Ok(type_name);
        }
        while self.eat("[") {
            type_name.is_array = true;
            if self.kind() == TokenKind::Integer {
                self.parse_small_integer()?;
            }
            self.expect("]")?;
        }
        Ok(type_name)
    }

    /// Parses a type without brackets. `CHAR` and `BIT` have the length 1 only with `has_default_length`.
    fn parse_element_type(&mut self, has_default_length: bool) -> SqlResult<TypeName> {
        let position = self.position();
        let (name, modifiers) = match self.kind() {
            TokenKind::Word(WordClass::Plain) if self.eat_phrase("double precision") => {
                ("float8", Vec::new())
            }
            TokenKind::Word(WordClass::Plain | WordClass::FunctionName) | TokenKind::Quoted(_) => {
                let first = self.parse_label()?;
                let name = self.parse_object_name_after(first, position)?;
                return Ok(build_named_type(name, self.parse_modifiers()?));
            }
            _ => self.parse_keyword_type(has_default_length)?,
        };
        Ok(TypeName { name: name.to_owned(), modifiers, is_array: false, position })
    }

    fn is_at_keyword_type(&self) -> bool {
        match self.peek() {
            "bigint" | "bit" | "boolean" | "char" | "character" | "dec" | "decimal" | "float" | "int"
            | "integer" | "interval" | "national" | "nchar" | "numeric" | "real" | "smallint" | "time"
            | "timestamp" | "varchar" => self.kind() == TokenKind::Word(WordClass::ColumnName),
            _ => false,
        }
    }

    fn parse_keyword_type(&mut self, has_default_length: bool) -> SqlResult<(&'static str, Vec<i64>)> {
        if !self.is_at_keyword_type() {
            return Err(self.syntax_error());
        }
        Ok(match self.advance() {
            "int" | "integer" => ("int4", Vec::new()),
            "smallint" => ("int2", Vec::new()),
            "bigint" => ("int8", Vec::new()),
            "real" => ("float4", Vec::new()),
            "boolean" => ("bool", Vec::new()),
            "float" => (self.parse_float_precision()?, Vec::new()),
            "dec" | "decimal" | "numeric" => ("numeric", self.parse_modifiers()?),
            "bit" if self.eat("varying") => ("varbit", self.parse_modifiers()?),
            "bit" if has_default_length && self.peek() != "(" => ("bit", vec![1]),
            "bit" => ("bit", self.parse_modifiers()?),
            "interval" if is_interval_field(self.peek()) => {
                let found = INTERVAL_FIELDS.into_iter().find(|(words, _)| self.eat_phrase(words));
                let (_, fields) =
                    found.ok_or_else(|| self.unsupported("an interval type with these fields"))?;
                ("interval", vec![fields, self.parse_precision()?.pop().unwrap_or(NO_PRECISION)])
            }
            "interval" => ("interval", self.parse_precision()?),
            word @ ("time" | "timestamp") => {
                let modifiers = self.parse_precision()?;
                let has_zone = self.is_at("with time");
                if has_zone || self.peek() == "without" {
                    self.skip(1);
                    self.expect_phrase("time zone")?;
                }
                let names = if word == "time" { ["time", "timetz"] } else { ["timestamp", "timestamptz"] };
                (names[usize::from(has_zone)], modifiers)
            }
            word => {
                if word == "national" && !self.eat("character") {
                    self.expect("char")?;
                }
                if word == "varchar" || self.eat("varying") {
                    ("varchar", self.parse_precision()?)
                } else if has_default_length && self.peek() != "(" {
                    ("bpchar", vec![1])
                } else {
                    ("bpchar", self.parse_precision()?)
                }
            }
        })
    }

    fn parse_float_precision(&mut self) -> SqlResult<&'static str> {
        let position = self.token(1).start;
        let message = match self.parse_precision()?[..] {
            [0] => "precision for type float must be at least 1 bit",
            [1..=24] => return Ok("float4"),
            [54..=i64::MAX] => "precision for type float must be less than 54 bits",
            _ => return Ok("float8"),
        };
        Err(SqlError::new(SqlState::INVALID_PARAMETER_VALUE, message).at(position))
    }

    /// Parses `(n)` if a parenthesis is next.
    pub(super) fn parse_precision(&mut self) -> SqlResult<Vec<i64>> {
        if !self.eat("(") {
            return Ok(Vec::new());
        }
        let precision = self.parse_small_integer()?;
        self.expect(")")?;
        Ok(vec![precision])
    }

    fn parse_modifiers(&mut self) -> SqlResult<Vec<i64>> {
        if self.peek() != "(" {
            return Ok(Vec::new());
        }
        self.parse_enclosed_list(|parser| {
            let position = parser.position();
            let value = parser.parse_option_value()?;
            value.parse().map_err(|_| invalid("type modifiers must be integers", position))
        })
    }

    /// Returns true if the next keyword begins a type, and does not name a column.
    pub(super) fn is_at_typed_literal(&self) -> bool {
        self.is_at_keyword_type()
            && match (self.peek(), self.peek_at(1)) {
                ("time" | "timestamp", "with" | "without") => self.peek_at(2) == "time",
                ("national", "char" | "character") | (_, "(" | "varying") => true,
                _ => self.is_string_at(1),
            }
    }

    /// Parses a string after a type that consists of keywords, as in `TIMESTAMP '2000-01-01'`.
    pub(super) fn parse_typed_literal(&mut self) -> SqlResult<Expr> {
        let type_name = self.parse_element_type(false)?;
        let has_fields = type_name.name == "interval" && type_name.modifiers.is_empty();
        let position = self.position();
        let mut text = self.parse_string()?;
        if has_fields && is_interval_field(self.peek()) {
            // A whole number with one field equals the text with that unit. Other forms also round the value.
            if text.parse::<i64>().is_err() || matches!(self.peek_at(1), "to" | "(") {
                return Err(self.unsupported("an interval type with fields"));
            }
            text = format!("{text} {}", self.advance());
        }
        self.build_typed_literal(type_name, text, position)
    }

    /// Parses a string after the name of its type. A single letter directly before the quote is a prefix.
    pub(super) fn parse_string_of_type(
        &mut self,
        mut name: QualifiedName,
        modifiers: Vec<i64>,
    ) -> SqlResult<Expr> {
        let position = self.position();
        if position == name.position + 1 {
            match name.name.as_str() {
                "n" => "bpchar".clone_into(&mut name.name),
                "b" | "x" => {
                    return Ok(build_literal(
                        Literal::Bits(name.name + &self.parse_string()?),
                        name.position,
                    ));
                }
                _ => {}
            }
        }
        let text = self.parse_string()?;
        self.build_typed_literal(build_named_type(name, modifiers), text, position)
    }

    fn build_typed_literal(&mut self, type_name: TypeName, text: String, position: usize) -> SqlResult<Expr> {
        self.push_down(1)?;
        let start = type_name.position;
        Ok(build_cast(build_literal(Literal::String(text), position), refuse_missing(type_name)?, start))
    }
}
