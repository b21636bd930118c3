//! Parses the statements about ranges. PostgreSQL has none; they follow those of CockroachDB.

use sql_types::SqlResult;

use crate::{ast::Statement, parser::Parser};

impl Parser<'_> {
    /// Returns whether `SPLIT AT` follows `ALTER TABLE` or `ALTER INDEX` and a name.
    pub(super) fn is_split(&self) -> bool {
        let after_name = [3, 5, 7].into_iter().find(|ahead| self.peek_at(*ahead) != ".");
        matches!(self.peek_at(1), "table" | "index")
            && after_name
                .is_some_and(|ahead| (self.peek_at(ahead), self.peek_at(ahead + 1)) == ("split", "at"))
    }

    pub(super) fn parse_split(&mut self) -> SqlResult<Statement> {
        self.expect("alter")?;
        let (is_index, name) = (self.advance() == "index", self.parse_object_name()?);
        self.expect_phrase("split at values")?;
        let keys = self.parse_list(|parser| parser.parse_enclosed_list(Self::parse_expr))?;
        Ok(Statement::Split { name, is_index, keys })
    }

    pub(super) fn parse_show_ranges(&mut self) -> SqlResult<Statement> {
        self.expect_phrase("show ranges")?;
        let name = if self.eat_clause("from", "table")? { Some(self.parse_object_name()?) } else { None };
        Ok(Statement::ShowRanges(name))
    }
}
