//! Prints the clauses of a view's query.
//!
//! The stored form does not depend on names that may change. It qualifies each column, expands each `*`, names outputs by
//! their numbers, and has `ON` in place of `USING` and `NATURAL`.

use sql_functions::{comparison_type, extension_of_overload};
use sql_syntax::ast::{
    CallExpr, Distinct, Expr, ExprKind, FrameClause, FromItem, GroupingKind, Join, JoinCondition, JoinKind,
    OrderItem, Query, QueryBody, Select, SetOperation, WindowSpec, WithClause,
};
use sql_types::{SqlError, SqlResult, SqlType, quote_identifier};

use super::{Place, Printer, lacks_note, resolve_type};
use crate::{
    binder::{Output, expression::column_name},
    stored_expression::{Piece, order_text},
};

/// A value of a select list or of `ROW(..)`, with its name.
pub(super) enum Item<'a> {
    Expression(&'a Expr, &'a str),
    /// A column of `*` or `t.*`.
    Column(&'a Output),
    /// A field of `(row).*`.
    Field(&'a Expr, &'a str),
}

fn name_list(names: &[String]) -> String {
    let quoted: Vec<String> = names.iter().map(|name| quote_identifier(name)).collect();
    if quoted.is_empty() { String::new() } else { format!("({})", quoted.join(", ")) }
}

impl<'a> Printer<'a> {
    /// Prints a query. With `names_view`, its outputs are the columns of the view.
    pub(super) fn query(&mut self, query: &Query, names_view: bool) -> SqlResult<()> {
        self.binder.stack.check()?;
        if !query.locking.is_empty() {
            return Err(SqlError::unsupported("FOR UPDATE in a view"));
        }
        if !matches!(query.body, QueryBody::Select(_))
            && query.order_by.iter().any(|item| self.named_output(&item.expr).is_none())
        {
            return Err(SqlError::unsupported(
                "ordering VALUES or a set operation by an expression in a view",
            ));
        }
        query.with.iter().try_for_each(|with| self.with_clause(with))?;
        match &query.body {
            QueryBody::Select(select) => self.select(select, names_view)?,
            QueryBody::Values(rows) => {
                for (place, row) in rows.iter().enumerate() {
                    self.arguments(if place == 0 { "VALUES (" } else { ", (" }, row, ")")?;
                }
            }
            QueryBody::Change(_) => return Err(lacks_note()),
            QueryBody::SetOperations { first, rest } => self.set_operations(first, rest, names_view)?,
        }
        self.order("\n  ORDER BY ", &query.order_by)?;
        self.clause("\n OFFSET ", query.offset.as_ref())?;
        match &query.limit {
            Some(count) if query.has_ties => {
                self.arguments("\n FETCH FIRST (", std::slice::from_ref(count), ") ROWS WITH TIES")
            }
            count => self.clause("\n LIMIT ", count.as_ref()),
        }
    }

    /// Prints `start`, which ends with a parenthesis, then a query, and the closing parenthesis.
    pub(super) fn subquery(&mut self, start: &str, query: &Query) -> SqlResult<()> {
        self.text(&format!("{start} "));
        self.query_depth += 1;
        self.query(query, false)?;
        self.query_depth -= 1;
        self.text(")");
        Ok(())
    }

    fn clause(&mut self, start: &str, value: Option<&Expr>) -> SqlResult<()> {
        value.into_iter().try_for_each(|value| {
            self.text(start);
            self.bare(value, Place::Free)
        })
    }

    fn with_clause(&mut self, with: &WithClause) -> SqlResult<()> {
        self.has_common_tables = true;
        self.text(if with.is_recursive { "WITH RECURSIVE " } else { "WITH " });
        for (place, table) in with.tables.iter().enumerate() {
            let (separator, kind) = (
                if place == 0 { "" } else { ", " },
                if table.is_materialized { "MATERIALIZED " } else { "" },
            );
            let start = format!(
                "{separator}{}{} AS {kind}(",
                quote_identifier(&table.name),
                name_list(&table.columns)
            );
            self.subquery(&start, &table.query)?;
        }
        self.text("\n ");
        Ok(())
    }

    /// Prints a chain of set operations. `INTERSECT` comes only before the others in a chain, so it needs no parentheses.
    fn set_operations(&mut self, first: &Query, rest: &[SetOperation], names_view: bool) -> SqlResult<()> {
        let side = |printer: &mut Self, query: &Query, names_view| {
            let has_clauses = query.with.is_some()
                || !query.order_by.is_empty()
                || query.limit.is_some()
                || query.offset.is_some();
            match has_clauses || matches!(query.body, QueryBody::SetOperations { .. }) {
                true => printer.enclosed(true, |printer| printer.query(query, names_view)),
                false => printer.query(query, names_view),
            }
        };
        side(self, first, names_view)?;
        rest.iter().try_for_each(|SetOperation { operator, is_all, right }| {
            self.text(&format!("\n{operator:?}{}\n ", if *is_all { " ALL" } else { "" }).to_uppercase());
            side(self, right, false)
        })
    }

    fn select(&mut self, select: &Select, names_view: bool) -> SqlResult<()> {
        self.text(if select.distinct == Distinct::No { "SELECT" } else { "SELECT DISTINCT" });
        if let Distinct::On(keys) = &select.distinct {
            self.keys(" ON (", keys).map(|()| self.text(")"))?;
        }
        let items = self.items(select.items.iter().map(|item| (&item.expr, item.alias.as_deref())))?;
        for (place, item) in items.iter().enumerate() {
            self.text(if place == 0 { " " } else { ",\n    " });
            self.item(item)?;
            let name = match item {
                _ if names_view => Piece::Column(place),
                Item::Expression(_, name) | Item::Field(_, name) => Piece::Text(quote_identifier(name)),
                Item::Column(column) => Piece::Text(quote_identifier(&column.name)),
            };
            self.pieces.push(Piece::Alias(Box::new(name)));
        }
        for (place, item) in select.from.iter().enumerate() {
            self.text(if place == 0 { "\n   FROM " } else { ",\n    " });
            self.source(item, false)?;
        }
        self.clause("\n  WHERE ", select.filter.as_ref())?;
        self.grouping_entries("\n  GROUP BY ", &select.group_by)?;
        self.clause("\n HAVING ", select.having.as_ref())?;
        select.windows.iter().enumerate().try_for_each(|(place, (name, window))| {
            self.text(&format!(
                "{}{} AS ",
                if place == 0 { "\n  WINDOW " } else { ", " },
                quote_identifier(name)
            ));
            self.window(window)
        })
    }

    /// Lists the values of expressions with optional names. A star becomes the columns that it has now.
    pub(super) fn items<'e>(
        &self,
        list: impl Iterator<Item = (&'e Expr, Option<&'e str>)>,
    ) -> SqlResult<Vec<Item<'e>>>
    where
        'a: 'e,
    {
        let mut items = Vec::new();
        for (expr, alias) in list {
            let columns = || self.notes.expansions.get(&expr.position).ok_or_else(lacks_note);
            match &expr.kind {
                ExprKind::Star(_) => items.extend(columns()?.iter().map(Item::Column)),
                ExprKind::Field { row, name: None } => {
                    items.extend(columns()?.iter().map(|field| Item::Field(row, &field.name)))
                }
                _ => items.push(Item::Expression(expr, alias.unwrap_or_else(|| column_name(expr)))),
            }
        }
        Ok(items)
    }

    pub(super) fn item(&mut self, item: &Item<'_>) -> SqlResult<()> {
        match item {
            Item::Expression(expr, _) => self.bare(expr, Place::Free),
            Item::Column(Output { value, .. }) => self.column(&value.scalar, value.sql_type),
            Item::Field(row, name) => self.field(row, name),
        }
    }

    fn keys(&mut self, start: &str, keys: &[Expr]) -> SqlResult<()> {
        keys.iter()
            .enumerate()
            .try_for_each(|(place, key)| self.key(if place == 0 { start } else { ", " }, key))
    }

    /// Returns the place of the output that a key names.
    fn named_output(&self, key: &Expr) -> Option<usize> {
        let is_simple = matches!(key.kind, ExprKind::Column(_) | ExprKind::Literal(_));
        self.notes.outputs.get(&key.position).copied().filter(|_| is_simple)
    }

    /// Prints an entry of `GROUP BY`. There, a list in parentheses is no row.
    fn grouping_entry(&mut self, start: &str, entry: &Expr) -> SqlResult<()> {
        let (opening, items, closing) = match &entry.kind {
            ExprKind::GroupingSets { kind: GroupingKind::Distinct, items } => ("DISTINCT ", items, ""),
            ExprKind::GroupingSets { kind: GroupingKind::Rollup, items } => ("ROLLUP(", items, ")"),
            ExprKind::GroupingSets { kind: GroupingKind::Cube, items } => ("CUBE(", items, ")"),
            ExprKind::GroupingSets { kind: GroupingKind::Listed, items } => ("GROUPING SETS (", items, ")"),
            ExprKind::Row(items) => ("(", items, ")"),
            _ => return self.key(start, entry),
        };
        self.text(&format!("{start}{opening}"));
        self.grouping_entries("", items).map(|()| self.text(closing))
    }

    fn grouping_entries(&mut self, start: &str, entries: &[Expr]) -> SqlResult<()> {
        entries
            .iter()
            .enumerate()
            .try_for_each(|(place, entry)| self.grouping_entry(if place == 0 { start } else { ", " }, entry))
    }

    fn key(&mut self, start: &str, key: &Expr) -> SqlResult<()> {
        match self.named_output(key) {
            Some(place) => self.text(&format!("{start}{}", place + 1)),
            None => self.clause(start, Some(key))?,
        }
        // Without its cast, the shown number would name an output.
        if let (ExprKind::Cast { .. }, Some(Piece::Value(SqlType::INT4, _))) = (&key.kind, self.pieces.last())
        {
            self.type_after_value(SqlType::INT4, -1);
        }
        Ok(())
    }

    fn order(&mut self, start: &str, items: &[OrderItem]) -> SqlResult<()> {
        for (place, item) in items.iter().enumerate() {
            self.key(if place == 0 { start } else { ", " }, &item.expr)?;
            self.text(order_text(item.is_descending, item.nulls_first));
        }
        Ok(())
    }

    /// Prints what follows the arguments of a call.
    pub(super) fn call_clauses(&mut self, call: &CallExpr) -> SqlResult<()> {
        self.order(
            if call.is_within_group { ") WITHIN GROUP (ORDER BY " } else { " ORDER BY " },
            &call.order_by,
        )?;
        self.clause(") FILTER (WHERE ", call.filter.as_ref())?;
        self.text(if call.over.is_some() { ") OVER " } else { ")" });
        call.over.iter().try_for_each(|window| self.window(window))
    }

    fn window(&mut self, window: &WindowSpec) -> SqlResult<()> {
        let base = window.base.as_deref().map_or(String::new(), quote_identifier);
        if window.is_reference {
            self.text(&base);
            return Ok(());
        }
        self.text(&format!("({base}"));
        let mut is_first = base.is_empty();
        let mut start = |words: &str, is_there: bool| {
            format!("{}{words}", if is_there && std::mem::take(&mut is_first) { "" } else { " " })
        };
        self.keys(&start("PARTITION BY ", !window.partition_by.is_empty()), &window.partition_by)?;
        self.order(&start("ORDER BY ", !window.order_by.is_empty()), &window.order_by)?;
        if let Some(FrameClause { shape, offsets }) = window.frame.as_deref() {
            let first = start(&format!("{:?} BETWEEN ", shape.unit).to_uppercase(), true);
            for ((before, edge), offset) in [&first, " AND "].into_iter().zip(shape.edges).zip(offsets) {
                self.text(before);
                self.clause("", offset.as_ref())?;
                self.text(
                    ["UNBOUNDED PRECEDING", " PRECEDING", "CURRENT ROW", " FOLLOWING", "UNBOUNDED FOLLOWING"]
                        [edge as usize],
                );
            }
            self.text(shape.exclusion.map_or("", |rows| {
                [" EXCLUDE CURRENT ROW", " EXCLUDE GROUP", " EXCLUDE TIES"][rows as usize]
            }));
        }
        self.text(")");
        Ok(())
    }

    /// Prints an item of `FROM`. `is_right` says that it is the right side of a join.
    fn source(&mut self, item: &FromItem, is_right: bool) -> SqlResult<()> {
        let relation = self.notes.relations.get(&item.position()).ok_or_else(lacks_note)?;
        let alias = |names: &[String]| format!(" {}{}", quote_identifier(&relation.alias), name_list(names));
        match (item, relation.oid) {
            (FromItem::Join(join), _) => self.enclosed(is_right, |printer| printer.join(join))?,
            (FromItem::Table { .. }, Some(oid)) => self.pieces.push(Piece::Relation {
                oid,
                alias: relation.alias.clone(),
                is_qualified: self.has_common_tables,
            }),
            (FromItem::Table { name, alias: given, .. }, None) => {
                self.text(&quote_identifier(&name.name));
                if given.is_some() || relation.alias != name.name {
                    self.text(&alias(given.as_ref().map_or(&[], |given| &given.columns)));
                }
            }
            (FromItem::Subquery { query, alias: given, is_lateral }, _) => {
                self.subquery(if *is_lateral { "LATERAL (" } else { "(" }, query)?;
                self.text(&alias(&given.columns));
            }
            (FromItem::Function { call, alias: Some(given), with_ordinality: false }, _)
                if !given.types.is_empty() =>
            {
                self.call(call)?;
                self.text(&format!(" {}(", quote_identifier(&relation.alias)));
                for (place, (name, type_name)) in given.columns.iter().zip(&given.types).enumerate() {
                    self.text(&format!("{}{} ", if place == 0 { "" } else { ", " }, quote_identifier(name)));
                    let (sql_type, modifier) = resolve_type(self.binder.state, type_name)?.shown();
                    self.pieces.push(Piece::Type(sql_type, modifier));
                }
                self.text(")");
            }
            (FromItem::Function { alias: Some(given), .. }, _) if !given.types.is_empty() => {
                return Err(SqlError::unsupported("a column definition list with WITH ORDINALITY in a view"));
            }
            (FromItem::Function { call, with_ordinality, .. }, _) => {
                self.call(call)?;
                self.text(if *with_ordinality { " WITH ORDINALITY" } else { "" });
                self.text(&alias(&relation.column_names));
            }
        }
        Ok(())
    }

    fn join(&mut self, join: &Join) -> SqlResult<()> {
        self.source(&join.left, false)?;
        self.text(match join.kind {
            _ if join.condition == JoinCondition::Cross => "\n     CROSS JOIN ",
            JoinKind::Inner => "\n     JOIN ",
            JoinKind::Left => "\n     LEFT JOIN ",
            JoinKind::Right => "\n     RIGHT JOIN ",
            JoinKind::Full => "\n     FULL JOIN ",
        });
        self.source(&join.right, true)?;
        match (&join.condition, self.notes.merged_columns.get(&join.right.position())) {
            (JoinCondition::Cross, _) => {}
            (JoinCondition::On(condition), _) => {
                self.text(" ON ");
                self.enclosed(false, |printer| printer.bare(condition, Place::Free))?;
            }
            (_, None) => self.text(" ON true"),
            (_, Some(pairs)) => {
                self.text(" ON ");
                self.enclosed(false, |printer| printer.equalities(pairs))?;
            }
        }
        Ok(())
    }

    /// Prints `USING` as the same text as the equivalent `ON`, so that a dump does not change when it is restored.
    fn equalities(&mut self, pairs: &[[crate::binder::Typed; 2]]) -> SqlResult<()> {
        if let [only] = pairs {
            return self.equality(only);
        }
        self.enclosed(false, |printer| {
            pairs.iter().enumerate().try_for_each(|(place, pair)| {
                printer.text(if place == 0 { "" } else { " AND " });
                printer.equality(pair)
            })
        })
    }

    fn equality(&mut self, [left, right]: &[crate::binder::Typed; 2]) -> SqlResult<()> {
        let compared = comparison_type("=", left.sql_type, right.sql_type)?;
        self.enclosed(false, |printer| {
            printer.column(&left.scalar, left.sql_type)?;
            printer.symbol("=", extension_of_overload("=", &[compared; 2]));
            printer.column(&right.scalar, right.sql_type)
        })
    }
}
