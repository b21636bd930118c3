//! Parses queries: `WITH`, `SELECT`, `VALUES`, set operations, and the clauses for the whole result.

use sql_types::{SqlError, SqlResult, needs_as};

use super::build::{build_literal, build_query, build_table_query};
use crate::Dialect;
use crate::ast::{
    CommonTable, CreateTableAs, Distinct, Expr, ExprKind, GroupingKind, Literal, LockStrength, LockWait,
    LockingClause, OrderItem, QualifiedName, Query, QueryBody, SchemaStatement, Select, SelectItem,
    SetOperation, SetOperator, Statement, TableSource, WithClause,
};
use crate::lexer::TokenKind;
use crate::parser::{Parser, QUERY_LEVELS, SET_OPERATION_LEVELS, invalid};

/// Returns true for the words that can follow a query in parentheses inside a larger query.
fn continues_query(word: &str) -> bool {
    matches!(word, ")" | "union" | "intersect" | "except" | "order" | "limit" | "offset" | "fetch" | "for")
}

/// Turns `SELECT INTO` into `CREATE TABLE AS`, and leaves other statements as they are.
pub(super) fn create_selected_table(statement: Statement) -> Statement {
    let Statement::Query(mut query) = statement else { return statement };
    let mut body = &mut query.body;
    while let QueryBody::SetOperations { first, .. } = body {
        body = &mut first.body;
    }
    let Some(name) = (if let QueryBody::Select(select) = body { select.into.take() } else { None }) else {
        return Statement::Query(query);
    };
    let create = CreateTableAs {
        name,
        if_not_exists: false,
        columns: Vec::new(),
        source: TableSource::Query(query),
        with_data: true,
        on_commit: None,
        is_materialized_view: false,
    };
    Statement::Schema(Box::new(SchemaStatement::CreateTableAs(create)))
}

fn repeated(clause: &str, position: usize) -> SqlError {
    invalid(format!("multiple {clause} clauses not allowed"), position)
}

impl Parser<'_> {
    pub(crate) fn is_query_keyword_at(&self, ahead: usize) -> bool {
        match self.peek_at(ahead) {
            "select" | "with" => true,
            _ if self.dialect == Dialect::GoogleSql => false,
            "table" => true,
            "values" => self.peek_at(ahead + 1) == "(",
            _ => false,
        }
    }

    /// Returns true if the next token is a parenthesis that encloses a query and nothing else.
    ///
    /// `((SELECT 1) UNION ..)` and `((SELECT 1) + 1)` differ only after the inner parentheses. Looking there
    /// avoids backtracking. `MAX_DEPTH` limits how often a token is looked at.
    pub(crate) fn is_at_enclosed_query(&self) -> bool {
        let mut leading = (0..).take_while(|ahead| self.peek_at(*ahead) == "(").count();
        if leading == 0 || !self.is_query_keyword_at(leading) {
            return false;
        }
        let (mut ahead, mut open) = (leading, leading);
        while leading > 1 {
            match self.peek_at(ahead) {
                "(" => open += 1,
                ")" if open > leading => open -= 1,
                ")" if continues_query(self.peek_at(ahead + 1)) => (open, leading) = (open - 1, leading - 1),
                ")" => return false,
                "" => break,
                _ => {}
            }
            ahead += 1;
        }
        true
    }

    pub(super) fn parse_enclosed_query(&mut self) -> SqlResult<Box<Query>> {
        self.expect("(")?;
        let query = self.parse_query()?;
        self.expect(")")?;
        Ok(query)
    }

    pub(crate) fn parse_query(&mut self) -> SqlResult<Box<Query>> {
        self.nest(QUERY_LEVELS, |parser| {
            let with = parser.parse_with()?;
            parser.parse_query_after(with)
        })
    }

    pub(super) fn parse_query_after(&mut self, with: Option<WithClause>) -> SqlResult<Box<Query>> {
        let position = self.position();
        let mut query = self.parse_set_operations(0, false)?;
        if with.is_some() {
            if query.with.is_some() {
                return Err(repeated("WITH", position));
            }
            query.with = with;
        }
        if self.peek() == "order" {
            let position = self.token(2).start;
            let order_by = self.parse_order_by()?;
            if !query.order_by.is_empty() {
                return Err(repeated("ORDER BY", position));
            }
            query.order_by = order_by;
        }
        let is_locking_first = self.peek() == "for";
        self.parse_locking(&mut query.locking)?;
        self.parse_limits(&mut query)?;
        if !is_locking_first {
            self.parse_locking(&mut query.locking)?;
        }
        Ok(query)
    }

    pub(super) fn parse_with(&mut self) -> SqlResult<Option<WithClause>> {
        if !self.eat("with") {
            return Ok(None);
        }
        let is_recursive = !matches!(self.peek_at(1), "as" | "(") && self.eat("recursive");
        Ok(Some(WithClause { is_recursive, tables: self.parse_list(Self::parse_common_table)? }))
    }

    fn parse_common_table(&mut self) -> SqlResult<CommonTable> {
        let position = self.position();
        let name = self.parse_name()?;
        let columns = self.parse_optional_names()?;
        self.expect("as")?;
        let is_materialized = !self.eat_clause("not", "materialized")? && self.eat("materialized");
        self.expect("(")?;
        let query = match self.parse_query_or_change()? {
            Statement::Query(query) => query,
            change => build_query(QueryBody::Change(Box::new(change))),
        };
        self.expect(")")?;
        self.refuse_any("WITH with ", &["search", "cycle"])?;
        Ok(CommonTable { name, columns, query, is_materialized, position })
    }

    /// Parses a chain of set operations, or with `is_intersection` only of the stronger `INTERSECT`.
    fn parse_set_operations(&mut self, levels: usize, is_intersection: bool) -> SqlResult<Box<Query>> {
        self.nest(levels, |parser| {
            let (first, mut rest) = (parser.parse_simple_query()?, Vec::new());
            loop {
                let operator = match parser.peek() {
                    "intersect" => SetOperator::Intersect,
                    "union" if !is_intersection => SetOperator::Union,
                    "except" if !is_intersection => SetOperator::Except,
                    _ if rest.is_empty() => return Ok(first),
                    _ => return Ok(build_query(QueryBody::SetOperations { first, rest })),
                };
                if rest.is_empty() {
                    parser.push_down(SET_OPERATION_LEVELS)?;
                }
                parser.skip(1);
                let is_all = !parser.eat("distinct") && parser.eat("all");
                let right = if operator == SetOperator::Intersect {
                    parser.nest(SET_OPERATION_LEVELS, Self::parse_simple_query)?
                } else {
                    parser.parse_set_operations(SET_OPERATION_LEVELS, true)?
                };
                rest.push(SetOperation { operator, is_all, right });
            }
        })
    }

    fn parse_simple_query(&mut self) -> SqlResult<Box<Query>> {
        if self.eat("select") {
            Ok(build_query(QueryBody::Select(self.parse_select()?)))
        } else if self.eat("values") {
            let rows = self.parse_list(|parser| parser.parse_enclosed_list(Self::parse_expr))?;
            Ok(build_query(QueryBody::Values(rows)))
        } else if self.eat("table") {
            Ok(build_table_query(self.parse_table_name()?, Vec::new()))
        } else {
            self.parse_enclosed_query()
        }
    }

    fn parse_created_table(&mut self) -> SqlResult<QualifiedName> {
        let is_temporary = ["local temporary", "local temp", "temporary", "temp"]
            .iter()
            .any(|phrase| self.eat_phrase(phrase));
        self.eat("unlogged");
        self.eat("table");
        self.parse_new_name(is_temporary)
    }

    fn parse_select(&mut self) -> SqlResult<Box<Select>> {
        let distinct = if self.eat("all") || !self.eat("distinct") {
            Distinct::No
        } else if self.eat("on") {
            Distinct::On(self.parse_enclosed_list(Self::parse_expr)?)
        } else {
            Distinct::Rows
        };
        let is_empty = matches!(distinct, Distinct::No) && self.is_select_item_end_at(0);
        let items = if is_empty { Vec::new() } else { self.parse_list(Self::parse_select_item)? };
        let into = self.eat("into").then(|| self.parse_created_table()).transpose()?;
        let from = self.parse_from_list("from")?;
        let filter = self.parse_expr_after("where")?;
        let group_by = self.parse_group_by()?;
        let having = self.parse_expr_after("having")?;
        let windows = self.parse_named_windows()?;
        Ok(Box::new(Select { distinct, items, into, from, filter, group_by, having, windows }))
    }

    pub(super) fn is_select_item_end_at(&self, ahead: usize) -> bool {
        match self.peek_at(ahead) {
            "" | ";" | "," | "from" | "into" | "where" | "group" | "having" | "window" | "on"
            | "returning" | "with" => true,
            word => continues_query(word),
        }
    }

    pub(super) fn parse_select_item(&mut self) -> SqlResult<SelectItem> {
        let position = self.position();
        if self.eat("*") {
            return Ok(SelectItem { expr: Expr { kind: ExprKind::Star(Vec::new()), position }, alias: None });
        }
        let expr = self.parse_select_item_expr()?;
        let has_alias = match self.kind() {
            TokenKind::Word(_) => self.eat("as") || !needs_as(self.peek()),
            kind => matches!(kind, TokenKind::Quoted(_)),
        };
        Ok(SelectItem { expr, alias: if has_alias { Some(self.parse_label()?) } else { None } })
    }

    fn parse_group_by(&mut self) -> SqlResult<Vec<Expr>> {
        let mut keys = Vec::new();
        if !self.eat_clause("group", "by")? {
            return Ok(keys);
        }
        let (position, is_distinct) = (self.position(), !self.eat("all") && self.eat("distinct"));
        for entry in self.parse_list(Self::parse_grouping_entry)? {
            match entry.kind {
                ExprKind::Row(fields) if !fields.is_empty() => keys.extend(fields),
                _ => keys.push(entry),
            }
        }
        Ok(if is_distinct {
            vec![Expr {
                kind: ExprKind::GroupingSets { kind: GroupingKind::Distinct, items: keys },
                position,
            }]
        } else {
            keys
        })
    }

    /// Parses a key, a list of keys in parentheses, or a clause that makes several grouping sets.
    fn parse_grouping_entry(&mut self) -> SqlResult<Expr> {
        let position = self.position();
        let kind = match (self.peek(), self.peek_at(1)) {
            ("rollup", "(") => GroupingKind::Rollup,
            ("cube", "(") => GroupingKind::Cube,
            ("grouping", "sets") => GroupingKind::Listed,
            ("(", ")") => {
                return self
                    .expect_phrase("( )")
                    .map(|()| Expr { kind: ExprKind::Row(Vec::new()), position });
            }
            // A row with its keyword is one key.
            ("row", "(") => return Ok(Expr { kind: ExprKind::Row(vec![self.parse_expr()?]), position }),
            _ => return self.parse_expr(),
        };
        self.skip(1 + usize::from(kind == GroupingKind::Listed));
        let item = if kind == GroupingKind::Listed { Self::parse_grouping_entry } else { Self::parse_expr };
        let items = self.nest(1, |parser| parser.parse_enclosed_list(item))?;
        Ok(Expr { kind: ExprKind::GroupingSets { kind, items }, position })
    }

    pub(super) fn parse_order_by(&mut self) -> SqlResult<Vec<OrderItem>> {
        if !self.eat_clause("order", "by")? {
            return Ok(Vec::new());
        }
        self.parse_list(|parser| {
            let expr = parser.parse_expr()?;
            let is_descending = parser.eat_phrase("using >")
                || (!parser.eat_phrase("using <") && parser.parse_is_descending());
            parser.refuse("using", "ORDER BY with USING and this operator")?;
            let nulls_first = parser.parse_nulls_first(is_descending);
            Ok(OrderItem { expr, is_descending, nulls_first })
        })
    }

    /// Parses an optional `ASC` or `DESC`.
    pub(super) fn parse_is_descending(&mut self) -> bool {
        !self.eat("asc") && self.eat("desc")
    }

    /// Parses an optional `NULLS FIRST` or `NULLS LAST`.
    pub(super) fn parse_nulls_first(&mut self, is_descending: bool) -> bool {
        self.eat_phrase("nulls first") || (!self.eat_phrase("nulls last") && is_descending)
    }

    /// Parses `LIMIT` or `FETCH`, and `OFFSET`, in either order.
    fn parse_limits(&mut self, query: &mut Query) -> SqlResult<()> {
        let (mut has_limit, mut has_offset) = (false, false);
        loop {
            let (clause, target, value) = match self.peek() {
                "limit" | "fetch" if !has_limit => {
                    has_limit = true;
                    let limit = self.parse_limit(&mut query.has_ties)?;
                    ("LIMIT", &mut query.limit, limit)
                }
                "offset" if !has_offset => {
                    has_offset = true;
                    self.skip(1);
                    let offset = self.parse_expr()?;
                    self.eat_rows();
                    ("OFFSET", &mut query.offset, offset)
                }
                _ => return Ok(()),
            };
            let position = value.position;
            if target.replace(value).is_some() {
                return Err(repeated(clause, position));
            }
        }
    }

    fn eat_rows(&mut self) -> bool {
        self.eat("row") || self.eat("rows")
    }

    fn parse_limit(&mut self, has_ties: &mut bool) -> SqlResult<Expr> {
        let position = self.position();
        if self.eat("limit") {
            let limit =
                if self.eat("all") { build_literal(Literal::Null, position) } else { self.parse_expr()? };
            if self.peek() == "," {
                return Err(invalid("LIMIT #,# syntax is not supported", position));
            }
            return Ok(limit);
        }
        self.expect("fetch")?;
        if !self.eat("next") {
            self.expect("first")?;
        }
        let limit = if matches!(self.peek(), "row" | "rows") {
            build_literal(Literal::Integer("1".to_owned()), position)
        } else {
            self.parse_expr_before_keyword()?
        };
        if !self.eat_rows() {
            return Err(self.syntax_error());
        }
        *has_ties = self.eat_phrase("with ties");
        if *has_ties { Ok(limit) } else { self.expect("only").map(|()| limit) }
    }

    fn parse_locking(&mut self, clauses: &mut Vec<LockingClause>) -> SqlResult<()> {
        if self.eat_phrase("for read only") {
            return Ok(());
        }
        while self.eat("for") {
            let strength = if self.eat("update") {
                LockStrength::Update
            } else if self.eat_clause("no", "key update")? {
                LockStrength::NoKeyUpdate
            } else if self.eat_clause("key", "share")? {
                LockStrength::KeyShare
            } else {
                self.expect("share")?;
                LockStrength::Share
            };
            let tables = if self.eat("of") { self.parse_list(Self::parse_locked_table)? } else { Vec::new() };
            let wait = if self.eat("nowait") {
                LockWait::NoWait
            } else if self.eat_clause("skip", "locked")? {
                LockWait::SkipLocked
            } else {
                LockWait::Wait
            };
            clauses.push(LockingClause { strength, tables, wait });
        }
        Ok(())
    }

    fn parse_locked_table(&mut self) -> SqlResult<String> {
        let table = self.parse_object_name()?;
        match table.schema {
            None => Ok(table.name),
            Some(_) => Err(invalid("FOR UPDATE must specify unqualified relation names", table.position)),
        }
    }
}
