//! Parses the options of sequences and of identity columns.

use sql_types::{SqlError, SqlResult, SqlState};

use crate::ast::{QualifiedName, SequenceOptions};
use crate::lexer::TokenKind;
use crate::parser::{Parser, invalid, set_once};

impl Parser<'_> {
    /// Parses options until none follows. With `is_required`, there must be at least one.
    pub(super) fn parse_sequence_options(&mut self, is_required: bool) -> SqlResult<SequenceOptions> {
        let mut options = SequenceOptions::default();
        while self.parse_sequence_option(&mut options)? {}
        if is_required && options == SequenceOptions::default() {
            return Err(self.syntax_error());
        }
        Ok(options)
    }

    pub(super) fn parse_sequence_option(&mut self, options: &mut SequenceOptions) -> SqlResult<bool> {
        if self.parse_spanner_sequence_option(options)? {
            return Ok(true);
        }
        let position = self.position();
        if self.eat_phrase("sequence name") {
            set_once(&mut options.name, self.parse_object_name()?, position)?;
        } else if self.eat("as") {
            set_once(&mut options.type_name, self.parse_type()?, position)?;
        } else if self.eat("increment") {
            self.eat("by");
            set_once(&mut options.increment, self.parse_bigint()?, position)?;
        } else if self.eat("minvalue") {
            set_once(&mut options.min_value, Some(self.parse_bigint()?), position)?;
        } else if self.eat("maxvalue") {
            set_once(&mut options.max_value, Some(self.parse_bigint()?), position)?;
        } else if self.eat("start") {
            self.eat("with");
            set_once(&mut options.start, self.parse_bigint()?, position)?;
        } else if self.eat("restart") {
            let has_value = self.eat("with")
                || matches!(self.kind(), TokenKind::Integer | TokenKind::Decimal | TokenKind::Operator);
            set_once(
                &mut options.restart,
                if has_value { Some(self.parse_bigint()?) } else { None },
                position,
            )?;
        } else if self.eat("cache") {
            set_once(&mut options.cache, self.parse_bigint()?, position)?;
        } else if self.eat("cycle") {
            set_once(&mut options.cycle, true, position)?;
        } else if self.eat_clause("owned", "by")? {
            let owner = if self.eat("none") { None } else { Some(self.parse_table_and_column()?) };
            set_once(&mut options.owned_by, owner, position)?;
        } else if self.eat_phrase("no minvalue") {
            set_once(&mut options.min_value, None, position)?;
        } else if self.eat_phrase("no maxvalue") {
            set_once(&mut options.max_value, None, position)?;
        } else if self.eat_clause("no", "cycle")? {
            set_once(&mut options.cycle, false, position)?;
        } else {
            return Ok(false);
        }
        Ok(true)
    }

    fn parse_bigint(&mut self) -> SqlResult<i64> {
        let is_decimal =
            self.token(usize::from(self.kind() == TokenKind::Operator)).kind == TokenKind::Decimal;
        let text = self.parse_signed_number()?;
        text.parse().map_err(|_| {
            if is_decimal {
                let message = format!("invalid input syntax for type bigint: \"{text}\"");
                return SqlError::new(SqlState::INVALID_TEXT_REPRESENTATION, message);
            }
            let message = format!("value \"{text}\" is out of range for type bigint");
            SqlError::new(SqlState::NUMERIC_VALUE_OUT_OF_RANGE, message)
        })
    }

    /// Parses `table.column` or `schema.table.column`.
    pub(super) fn parse_table_and_column(&mut self) -> SqlResult<(QualifiedName, String)> {
        let position = self.position();
        let first = self.parse_name()?;
        let mut parts = self.parse_dotted_after(first)?;
        match parts.pop() {
            Some(column) if !parts.is_empty() => Ok((self.build_object_name(parts, position)?, column)),
            _ => Err(invalid("column name must be qualified", position)),
        }
    }
}
