//! Parses the statements for change streams, in both dialects of Spanner.

use sql_types::SqlResult;

use crate::{
    ast::{ChangeStreamAction, ChangeStreamStatement, SchemaStatement, Watched},
    parser::Parser,
};

impl Parser<'_> {
    /// Parses a statement for a change stream, if one is next.
    pub(super) fn parse_change_stream(&mut self) -> SqlResult<Option<SchemaStatement>> {
        let action = match (self.peek(), self.peek_at(1), self.peek_at(2)) {
            ("create", "change", "stream") => ChangeStreamAction::Create,
            ("alter", "change", "stream") => ChangeStreamAction::Alter,
            ("drop", "change", "stream") => ChangeStreamAction::Drop,
            _ => return Ok(None),
        };
        self.skip(3);
        let may_skip = if action == ChangeStreamAction::Create {
            self.parse_if_not_exists()?
        } else {
            self.eat_phrase("if exists")
        };
        let mut statement = ChangeStreamStatement {
            name: self.parse_object_name()?,
            action,
            may_skip,
            watched: None,
            options: Vec::new(),
        };
        match action {
            ChangeStreamAction::Drop => {}
            ChangeStreamAction::Alter if self.eat_clause("drop", "for all")? => {
                statement.watched = Some(Watched::Tables(Vec::new()))
            }
            ChangeStreamAction::Alter if self.eat("reset") => {
                statement.options = self.parse_enclosed_list(|parser| Ok((parser.parse_name()?, None)))?;
            }
            ChangeStreamAction::Alter => {
                self.expect("set").and_then(|()| self.parse_stream_clauses(&mut statement))?
            }
            ChangeStreamAction::Create => self.parse_stream_clauses(&mut statement)?,
        }
        Ok(Some(SchemaStatement::ChangeStream(statement)))
    }

    fn parse_stream_clauses(&mut self, statement: &mut ChangeStreamStatement) -> SqlResult<()> {
        if self.eat_phrase("for all") {
            statement.watched = Some(Watched::All);
        } else if self.eat("for") {
            let table = |parser: &mut Self| {
                let name = parser.parse_object_name()?;
                let has_list = parser.peek() == "(";
                let columns =
                    if parser.eat_phrase("( )") { Vec::new() } else { parser.parse_optional_names()? };
                Ok((name, has_list.then_some(columns)))
            };
            statement.watched = Some(Watched::Tables(self.parse_list(table)?));
        }
        if self.eat("options") || self.eat("with") || self.peek() == "(" {
            statement.options = self.parse_enclosed_list(Self::parse_named_option)?;
        }
        Ok(())
    }
}
