//! Parses `INSERT`, `UPDATE`, `DELETE` and `MERGE`.

use sql_types::{SqlError, SqlResult};

use crate::ast::{
    AssignedValue, Assignment, ColumnName, ConflictAction, ConflictTarget, Delete, Expr, ExprKind, Insert,
    MergeAction, MergeClause, MergeStatement, OnConflict, Overriding, SelectItem, Statement, Subscript,
    Update, WithClause,
};
use crate::parser::{Parser, QUERY_LEVELS, invalid};

impl Parser<'_> {
    /// Parses a query, an `INSERT`, an `UPDATE` or a `DELETE`.
    pub(super) fn parse_query_or_change(&mut self) -> SqlResult<Statement> {
        self.nest(QUERY_LEVELS, |parser| {
            let with = parser.parse_with()?;
            match parser.peek() {
                "insert" => parser.parse_insert(with),
                "update" => parser.parse_update(with),
                "delete" => parser.parse_delete(with),
                "merge" => parser.parse_merge(with),
                _ => parser.parse_query_after(with).map(Statement::Query),
            }
        })
    }

    fn parse_insert(&mut self, with: Option<WithClause>) -> SqlResult<Statement> {
        self.expect("insert")?;
        self.expect("into")?;
        let table = self.parse_table_or_topic()?;
        let alias = if self.eat("as") { Some(self.parse_name()?) } else { None };
        let has_columns = self.peek() == "(" && self.peek_at(1) != "(" && !self.is_query_keyword_at(1);
        let columns = if has_columns { self.parse_enclosed_list(Self::parse_target)? } else { Vec::new() };
        let overriding = self.parse_overriding()?;
        let is_default = !has_columns && overriding.is_none() && self.eat_clause("default", "values")?;
        let source = if is_default { None } else { Some(self.parse_query()?) };
        let on_conflict = if self.peek() == "on" { Some(self.parse_on_conflict()?) } else { None };
        let returning = self.parse_returning()?;
        let insert = Insert {
            with,
            table,
            alias,
            columns,
            overriding,
            source,
            on_conflict,
            asserted_rows: None,
            returning,
        };
        Ok(Statement::Insert(Box::new(insert)))
    }

    fn parse_overriding(&mut self) -> SqlResult<Option<Overriding>> {
        if !self.eat("overriding") {
            Ok(None)
        } else if self.eat_clause("user", "value")? {
            Ok(Some(Overriding::UserValue))
        } else {
            self.expect_phrase("system value").map(|()| Some(Overriding::SystemValue))
        }
    }

    fn parse_merge(&mut self, with: Option<WithClause>) -> SqlResult<Statement> {
        self.expect_phrase("merge into")?;
        let (table, alias, position) =
            (self.parse_table_name()?, self.parse_target_alias()?, self.position());
        let Ok([source]) = <[_; 1]>::try_from(self.parse_from_list("using")?) else {
            return Err(invalid("MERGE needs one source after USING", position));
        };
        self.expect("on")?;
        let (condition, mut clauses) = (self.parse_expr()?, Vec::<MergeClause>::new());
        while clauses.is_empty() || self.peek() == "when" {
            let (position, clause) = (self.position(), self.parse_merge_clause()?);
            if clauses
                .iter()
                .rfind(|earlier| earlier.is_matched == clause.is_matched)
                .is_some_and(|earlier| earlier.condition.is_none())
            {
                return Err(invalid(
                    "unreachable WHEN clause specified after unconditional WHEN clause",
                    position,
                ));
            }
            clauses.push(clause);
        }
        self.refuse("returning", "MERGE with RETURNING")?;
        Ok(Statement::Merge(Box::new(MergeStatement { with, table, alias, source, condition, clauses })))
    }

    fn parse_merge_clause(&mut self) -> SqlResult<MergeClause> {
        self.expect("when")?;
        let is_matched = !self.eat("not");
        self.expect("matched")?;
        self.refuse("by", "WHEN NOT MATCHED BY")?;
        let condition = self.parse_expr_after("and")?;
        self.expect("then")?;
        let action = if self.eat_clause("do", "nothing")? {
            MergeAction::Nothing
        } else if is_matched && self.eat("delete") {
            MergeAction::Delete
        } else if is_matched {
            self.expect("update")?;
            MergeAction::Update(self.parse_assignments()?)
        } else {
            self.expect("insert")?;
            let columns =
                if self.peek() == "(" { self.parse_enclosed_list(Self::parse_target)? } else { Vec::new() };
            let (overriding, mut values) = (self.parse_overriding()?, Vec::new());
            if !self.eat_clause("default", "values")? {
                self.expect("values")?;
                values = self.parse_enclosed_list(Self::parse_expr)?;
            }
            MergeAction::Insert { columns, overriding, values }
        };
        Ok(MergeClause { is_matched, condition, action })
    }

    /// Parses a column that the statement writes.
    fn parse_target(&mut self) -> SqlResult<ColumnName> {
        let position = self.position();
        let name = self.parse_name()?;
        self.refuse_part().map(|()| ColumnName { name, position })
    }

    fn refuse_part(&self) -> SqlResult<()> {
        match self.peek() {
            "[" => Err(self.unsupported("a part of an array in a list of columns")),
            "." => {
                Err(self.unsupported("a field in this place").with_hint("Name the column without its table."))
            }
            _ => Ok(()),
        }
    }

    fn parse_on_conflict(&mut self) -> SqlResult<OnConflict> {
        let position = self.position();
        self.expect_phrase("on conflict")?;
        let target = if self.eat_clause("on", "constraint")? {
            Some(ConflictTarget::Constraint(self.parse_name()?))
        } else if self.peek() == "(" {
            let keys = self.parse_enclosed_list(|parser| Ok(parser.parse_index_key()?.0))?;
            Some(ConflictTarget::Index { keys, predicate: self.parse_expr_after("where")? })
        } else {
            None
        };
        self.expect("do")?;
        if self.eat("nothing") {
            return Ok(OnConflict { target, action: ConflictAction::Nothing });
        }
        self.expect("update")?;
        let assignments = self.parse_assignments()?;
        let filter = self.parse_expr_after("where")?;
        if target.is_none() {
            let message = "ON CONFLICT DO UPDATE requires inference specification or constraint name";
            return Err(invalid(message, position));
        }
        Ok(OnConflict { target, action: ConflictAction::Update { assignments, filter } })
    }

    fn parse_assignments(&mut self) -> SqlResult<Vec<Assignment>> {
        self.expect("set")?;
        let mut assignments = Vec::new();
        self.parse_list(|parser| {
            if parser.peek() == "(" {
                return parser.parse_row_assignment(&mut assignments);
            }
            let (position, name) = (parser.position(), parser.parse_name()?);
            let subscripts = if parser.peek() == "[" { parser.parse_subscripts()? } else { Vec::new() };
            if subscripts.is_empty() && parser.eat(".") {
                let field = ColumnName { position: parser.position(), name: parser.parse_label()? };
                let value = parser
                    .refuse_part()
                    .and_then(|()| parser.expect("="))
                    .and_then(|()| parser.parse_expr())?;
                assignments.push(Assignment {
                    column: ColumnName { name, position },
                    value: AssignedValue::Field(field, value),
                });
                return Ok(());
            }
            parser.refuse_part()?;
            let index = |subscript| match subscript {
                Subscript::Index(index) => Ok(index),
                Subscript::Slice(_) => {
                    Err(SqlError::unsupported("assigning to a slice of an array").at(position))
                }
            };
            let subscripts = subscripts.into_iter().map(index).collect::<SqlResult<Vec<_>>>()?;
            let value = parser.expect("=").and_then(|()| parser.parse_expr())?;
            let value = if subscripts.is_empty() {
                AssignedValue::Whole(value)
            } else {
                AssignedValue::Element(subscripts, value)
            };
            assignments.push(Assignment { column: ColumnName { name, position }, value });
            Ok(())
        })?;
        Ok(assignments)
    }

    fn parse_row_assignment(&mut self, assignments: &mut Vec<Assignment>) -> SqlResult<()> {
        let columns = self.parse_enclosed_list(Self::parse_target)?;
        self.expect("=")?;
        let Expr { kind, position } = self.parse_expr()?;
        let is_star =
            |value: &Expr| matches!(value.kind, ExprKind::Star(_) | ExprKind::Field { name: None, .. });
        let values: Vec<_> = match kind {
            ExprKind::Row(values) if !values.iter().any(is_star) => {
                values.into_iter().map(AssignedValue::Whole).collect()
            }
            ExprKind::Subquery(query) => {
                let (query, width) = (std::sync::Arc::from(query), columns.len());
                (0..width)
                    .map(|place| AssignedValue::Output { query: std::sync::Arc::clone(&query), place, width })
                    .collect()
            }
            _ => {
                let feature = "assigning anything but a list of values or a subquery to several columns";
                return Err(SqlError::unsupported(feature).at(position));
            }
        };
        if values.len() != columns.len() {
            return Err(invalid("number of columns does not match number of values", position));
        }
        assignments
            .extend(columns.into_iter().zip(values).map(|(column, value)| Assignment { column, value }));
        Ok(())
    }

    fn parse_update(&mut self, with: Option<WithClause>) -> SqlResult<Statement> {
        self.expect("update")?;
        let table = self.parse_table_name()?;
        let alias = self.parse_target_alias()?;
        let assignments = self.parse_assignments()?;
        let from = self.parse_from_list("from")?;
        let filter = self.parse_target_filter()?;
        let returning = self.parse_returning()?;
        Ok(Statement::Update(Box::new(Update {
            with,
            table,
            alias,
            assignments,
            from,
            filter,
            asserted_rows: None,
            returning,
        })))
    }

    fn parse_delete(&mut self, with: Option<WithClause>) -> SqlResult<Statement> {
        self.expect("delete")?;
        self.expect("from")?;
        let table = self.parse_table_name()?;
        let alias = self.parse_target_alias()?;
        let using = self.parse_from_list("using")?;
        let filter = self.parse_target_filter()?;
        let returning = self.parse_returning()?;
        Ok(Statement::Delete(Box::new(Delete {
            with,
            table,
            alias,
            using,
            filter,
            asserted_rows: None,
            returning,
        })))
    }

    fn parse_target_alias(&mut self) -> SqlResult<Option<String>> {
        let has_alias = self.eat("as") || (self.is_name_at(0) && self.peek() != "set");
        if has_alias { self.parse_name().map(Some) } else { Ok(None) }
    }

    fn parse_target_filter(&mut self) -> SqlResult<Option<Expr>> {
        if self.peek_at(1) == "current" {
            self.refuse("where current of", "WHERE CURRENT OF")?;
        }
        self.parse_expr_after("where")
    }

    fn parse_returning(&mut self) -> SqlResult<Vec<SelectItem>> {
        if self.eat("returning") { self.parse_list(Self::parse_select_item) } else { Ok(Vec::new()) }
    }
}
