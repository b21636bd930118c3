//! Turns the tree of an expression into its stored form, spelled as PostgreSQL shows definitions.
//!
//! The expression is bound already. The binder's notes have the meaning of each name, the type of each literal, and the added casts.

mod queries;

use sql_functions::extension_of_function;
use sql_syntax::ast::{CallExpr, Expr, ExprKind, IsTest, Literal, Quantifier, Query, Subscript};
use sql_types::{Datum, SqlError, SqlResult, SqlType, cast, count_steps, quote_identifier, write_stored};

use super::{
    Binder, Typed,
    comparison::is_row,
    definitions::TRIGGER_ROWS,
    notes::{NotedRelation, Notes, POLICY_ROW},
    resolve_type,
};
use crate::{
    plan::Scalar,
    stored_expression::{Piece, StoredExpression},
};

/// The functions that are written without parentheses.
const SESSION_VALUES: [&str; 8] = [
    "current_date",
    "current_schema",
    "current_time",
    "current_timestamp",
    "current_user",
    "localtime",
    "localtimestamp",
    "session_user",
];

/// The place of an expression, which decides whether it needs parentheses.
#[derive(Clone, Copy, PartialEq)]
enum Place<'a> {
    /// The whole expression, or an item of a list.
    Free,
    /// An operand of `OR`, `AND` or `NOT`, with the [`boolean_level`] of that.
    Condition(u8),
    /// An operand of this operator, with `true` on its left side.
    Operand(&'a str, bool),
    Other,
}

struct Printer<'a> {
    binder: &'a Binder<'a>,
    notes: &'a Notes,
    pieces: Vec<Piece>,
    /// `true` once the query has had a common table, which could hide a relation.
    has_common_tables: bool,
    /// The number of queries around the current expression.
    query_depth: usize,
}

pub(super) fn print_expression(
    binder: &Binder<'_>,
    notes: &Notes,
    expr: &Expr,
) -> SqlResult<StoredExpression> {
    let mut printer = Printer { binder, notes, pieces: Vec::new(), has_common_tables: false, query_depth: 0 };
    printer.bare(expr, Place::Free).map(|()| StoredExpression(printer.pieces))
}

/// Prints the query of a view. Its outputs get the names of the view's columns.
pub(super) fn print_query(binder: &Binder<'_>, notes: &Notes, query: &Query) -> SqlResult<StoredExpression> {
    let mut printer = Printer { binder, notes, pieces: Vec::new(), has_common_tables: false, query_depth: 0 };
    printer.query(query, true).map(|()| StoredExpression(printer.pieces))
}

/// Prints a query of a function.
pub(super) fn print_statement(
    binder: &Binder<'_>,
    notes: &Notes,
    query: &Query,
) -> SqlResult<StoredExpression> {
    let mut printer = Printer { binder, notes, pieces: Vec::new(), has_common_tables: false, query_depth: 0 };
    printer.query(query, false).map(|()| StoredExpression(printer.pieces))
}

fn lacks_note() -> SqlError {
    SqlError::internal("the binder has not seen a part of the definition")
}

/// Returns a higher number for a condition that binds more tightly.
fn boolean_level(kind: &ExprKind) -> u8 {
    match kind {
        ExprKind::Or(_) => 0,
        ExprKind::And(_) | ExprKind::Between { .. } => 1,
        _ => 2,
    }
}

fn arithmetic_level(symbol: &str) -> Option<u8> {
    match symbol {
        "+" | "-" => Some(0),
        "*" | "/" | "%" => Some(1),
        _ => None,
    }
}

/// Returns whether an expression with an operator needs parentheses at its place.
fn needs_parentheses(kind: &ExprKind, place: Place<'_>) -> bool {
    match (place, kind) {
        (Place::Free, _) => false,
        (_, ExprKind::QuantifiedArray { .. } | ExprKind::QuantifiedQuery { .. }) => true,
        (_, ExprKind::InList { list, .. }) if list.len() > 1 => true,
        (Place::Condition(level), _) => boolean_level(kind) < level,
        (Place::Operand(outer, is_left), ExprKind::Operator { symbol, left: Some(_), .. }) => {
            let levels = arithmetic_level(symbol).zip(arithmetic_level(outer));
            levels.is_none_or(|(own, outer)| own < outer || (own == outer && !is_left))
        }
        _ => true,
    }
}

/// Refuses a construct that cannot name its operator's namespace. PostgreSQL would restore it from a dump with another operator.
fn lacks_namespace(construct: &str, extension: &str, at: usize) -> SqlError {
    SqlError::unsupported(format_args!("{construct} with {extension} in a definition"))
        .with_hint("Compare each value by an operator of its own.")
        .at(at)
}

fn has_operator(kind: &ExprKind) -> bool {
    use ExprKind::*;
    matches!(kind, Operator { .. } | Chain { .. } | And(_) | Or(_) | Not(_) | Is { .. } | IsDistinct { .. })
        || matches!(kind, Between { .. } | InList { .. } | QuantifiedArray { .. } | QuantifiedQuery { .. })
}

impl Printer<'_> {
    fn text(&mut self, text: &str) {
        match self.pieces.last_mut() {
            Some(Piece::Text(last)) => last.push_str(text),
            _ => self.pieces.push(Piece::Text(text.to_owned())),
        }
    }

    fn enclosed(&mut self, is_needed: bool, body: impl FnOnce(&mut Self) -> SqlResult<()>) -> SqlResult<()> {
        let add = |printer: &mut Self, parenthesis: char| match is_needed {
            true => printer.text(&parenthesis.to_string()),
            false => printer.pieces.push(Piece::Optional(parenthesis)),
        };
        add(self, '(');
        body(self).map(|()| add(self, ')'))
    }

    fn list(&mut self, list: &[Expr], separator: &str, place: Place<'_>) -> SqlResult<()> {
        list.iter().enumerate().try_for_each(|(position, item)| {
            self.text(if position == 0 { "" } else { separator });
            self.operand(item, place)
        })
    }

    fn arguments(&mut self, start: &str, list: &[Expr], end: &str) -> SqlResult<()> {
        self.text(start);
        self.list(list, ", ", Place::Free).map(|()| self.text(end))
    }

    /// Returns the only type to which the binder has converted the value of this type at this position.
    fn converted(&self, position: usize, from: SqlType) -> Option<SqlType> {
        let mut targets =
            self.notes.conversions.get(&position)?.iter().filter(|pair| pair.0 == from).map(|pair| pair.1);
        targets.next().filter(|first| targets.all(|other| other == *first))
    }

    /// Prints an expression with the cast that the binder has added, if PostgreSQL shows that cast.
    fn operand(&mut self, expr: &Expr, place: Place<'_>) -> SqlResult<()> {
        let from = match &expr.kind {
            ExprKind::Column(_) => self.notes.columns.get(&expr.position).map(|column| column.sql_type),
            ExprKind::Literal(literal) => Some(self.binder.literal(literal, expr.position)?.sql_type),
            _ => None,
        };
        let is_shown = |(from, to): &(SqlType, SqlType)| match *from {
            SqlType::VARCHAR => *to == SqlType::TEXT,
            SqlType::INT2 | SqlType::INT4 | SqlType::INT8 | SqlType::NUMERIC => {
                matches!(*to, SqlType::NUMERIC | SqlType::FLOAT4 | SqlType::FLOAT8)
            }
            _ => false,
        };
        match from.and_then(|from| Some((from, self.converted(expr.position, from)?))).filter(is_shown) {
            Some((_, to)) => self.cast(expr, (to, -1)),
            None => self.bare(expr, place),
        }
    }

    /// Prints a column of a relation, or the value that `USING` has merged from such columns.
    fn column(&mut self, value: &Scalar, sql_type: SqlType) -> SqlResult<()> {
        match value {
            Scalar::Parameter(position) => self.text(&format!("${}", position + 1)),
            Scalar::Slot(position) if self.notes.relations.is_empty() => {
                self.pieces.push(Piece::Column(*position))
            }
            Scalar::Slot(slot) => {
                let column = self.notes.slots.get(slot).ok_or_else(lacks_note)?;
                if column.relation != POLICY_ROW || self.query_depth > 0 {
                    self.qualifier(column.relation)?;
                }
                self.pieces.push(column.name.clone());
                if column.sql_type != sql_type {
                    self.type_after_value(sql_type, -1);
                }
            }
            _ if let Some(column) = super::padding::before_kept_padding(value) => {
                self.column(column, sql_type)?
            }
            Scalar::Cast { operand, from, to } => {
                self.column(operand, *from)?;
                [to, &sql_type]
                    .into_iter()
                    .skip((*to == sql_type).into())
                    .for_each(|to| self.type_after_value(*to, -1));
            }
            Scalar::Coalesce(values) => {
                for (value, start) in values.iter().zip(["COALESCE(", ", "]) {
                    self.text(start);
                    self.column(value, sql_type)?;
                }
                self.text(")");
            }
            _ => return Err(lacks_note()),
        }
        Ok(())
    }

    /// Prints the alias of the relation at this position, and a dot.
    fn qualifier(&mut self, position: usize) -> SqlResult<()> {
        let relation = self.notes.relations.get(&position).ok_or_else(lacks_note)?;
        match position {
            POLICY_ROW => self.pieces.push(Piece::OwnTable),
            _ => self.text(&quote_identifier(&relation.alias)),
        }
        self.text(".");
        Ok(())
    }

    /// Prints a name or a star. The cast keeps a list from expanding a whole row.
    fn reference(&mut self, position: usize) -> SqlResult<()> {
        let Some(relation) = self.notes.whole_rows.get(&position) else {
            let column = self.notes.columns.get(&position).ok_or_else(lacks_note)?;
            return self.column(&column.scalar, column.sql_type);
        };
        self.qualifier(*relation)?;
        match self.notes.relations.get(relation) {
            Some(NotedRelation { is_scalar: true, column_names, .. }) => {
                self.text(&quote_identifier(&column_names[0]))
            }
            _ if TRIGGER_ROWS.iter().any(|(own, _)| own == relation) => self.text("*"),
            _ => self.text("*::record"),
        }
        Ok(())
    }

    fn type_after_value(&mut self, sql_type: SqlType, modifier: i32) {
        self.text("::");
        self.pieces.push(Piece::Type(sql_type, modifier));
    }

    fn cast(&mut self, operand: &Expr, (sql_type, modifier): (SqlType, i32)) -> SqlResult<()> {
        let is_domain = sql_type.enum_oid().is_some_and(|oid| self.binder.state.schema.domain(oid).is_some());
        // A string and NULL have got the type already.
        let has_type = |expr: &Expr, sql_type| match &expr.kind {
            ExprKind::Literal(literal) if !is_domain => self
                .binder
                .literal(literal, expr.position)
                .is_ok_and(|value| [SqlType::UNKNOWN, sql_type].contains(&value.sql_type)),
            _ => false,
        };
        let is_typed = match &operand.kind {
            ExprKind::Array(elements) => {
                !elements.is_empty()
                    && sql_type
                        .element()
                        .is_some_and(|to| elements.iter().all(|element| has_type(element, to)))
            }
            _ => has_type(operand, sql_type),
        };
        match &operand.kind {
            _ if is_typed && modifier < 0 => return self.bare(operand, Place::Other),
            ExprKind::Literal(Literal::String(text)) if sql_type.base.is_string() => {
                self.value(SqlType::UNKNOWN, &text.as_str().into())
            }
            ExprKind::Array(elements) if elements.is_empty() => self.text("ARRAY[]"),
            _ => self.enclosed(false, |printer| printer.bare(operand, Place::Other))?,
        }
        self.type_after_value(sql_type, modifier);
        Ok(())
    }

    /// Prints an expression without a cast that the binder has added to it.
    fn bare(&mut self, expr: &Expr, place: Place<'_>) -> SqlResult<()> {
        self.binder.stack.check()?;
        count_steps(32)?;
        match &expr.kind {
            kind if has_operator(kind) => self
                .enclosed(needs_parentheses(kind, place), |printer| printer.operation(kind, expr.position))?,
            ExprKind::BuiltIn(operation) => self.bare(operation, place)?,
            ExprKind::Literal(literal) => self.literal(literal, expr.position)?,
            ExprKind::Parameter(number) if self.binder.locals.is_some() => self.text(&format!("${number}")),
            ExprKind::Column(_) | ExprKind::Star(_) => self.reference(expr.position)?,
            ExprKind::Array(elements) => self.arguments("ARRAY[", elements, "]")?,
            ExprKind::Row(values) => self.row(values)?,
            ExprKind::Field { row, name: Some(name) } => self.field(row, name)?,
            ExprKind::Collate { operand, name } => self.enclosed(place != Place::Free, |printer| {
                let state = printer.binder.state;
                let found = state.schema.find_collation(name, state.search_path());
                printer.bare(operand, Place::Other)?;
                printer.text(" COLLATE ");
                match found.filter(|_| sql_functions::Collation::from_name(name).is_none()) {
                    Some(created) => printer.pieces.push(Piece::Collation(created.name())),
                    None => printer.text(&quote_identifier(name)),
                }
                Ok(())
            })?,
            ExprKind::Exists(query) => self.subquery("EXISTS (", query)?,
            ExprKind::Subquery(query) => self.subquery("(", query)?,
            ExprKind::ArrayQuery(query) => self.subquery("ARRAY(", query)?,
            ExprKind::Call(call) => self.call(call)?,
            ExprKind::Case { operand, branches, otherwise } => {
                self.case(operand.as_deref(), branches, otherwise.as_deref())?
            }
            ExprKind::Cast { operand, type_name } => match (&operand.kind, &type_name.modifiers[..]) {
                // The parser turns `CURRENT_TIMESTAMP(3)` into a cast.
                (ExprKind::Call(call), [precision]) if operand.position == type_name.position => {
                    self.call(call).map(|()| self.text(&format!("({precision})")))?;
                }
                _ => self.cast(operand, resolve_type(self.binder.state, type_name)?.shown())?,
            },
            ExprKind::Subscript { array, subscripts } => self.subscript(array, subscripts)?,
            _ => {
                return Err(
                    SqlError::unsupported("this kind of expression in a definition").at(expr.position)
                );
            }
        }
        Ok(())
    }

    fn row(&mut self, values: &[Expr]) -> SqlResult<()> {
        self.text("ROW(");
        let items = self.items(values.iter().map(|value| (value, None)))?;
        for (place, item) in items.iter().enumerate() {
            self.text(if place == 0 { "" } else { ", " });
            self.item(item)?;
        }
        self.text(")");
        Ok(())
    }

    fn field(&mut self, row: &Expr, name: &str) -> SqlResult<()> {
        // The name would not follow the renaming of a column.
        let is_table = |position| self.notes.relations.get(position).is_some_and(|found| found.oid.is_some());
        if self.notes.whole_rows.values().any(is_table) {
            return Err(SqlError::unsupported("a field of a table's whole row in a view"));
        }
        self.enclosed(true, |printer| printer.bare(row, Place::Free))?;
        self.text(&format!(".{}", quote_identifier(name)));
        Ok(())
    }

    /// Stores the value that a literal has in this session.
    fn literal(&mut self, literal: &Literal, position: usize) -> SqlResult<()> {
        let Typed { scalar: Scalar::Constant(mut value), mut sql_type, .. } =
            self.binder.literal(literal, position)?
        else {
            return Err(SqlError::internal("a literal is no constant"));
        };
        if let Some(to) = self.converted(position, sql_type).filter(|_| sql_type == SqlType::UNKNOWN) {
            (value, sql_type) = (cast(value, sql_type, to, self.binder.state)?, to);
        }
        self.value(sql_type, &value);
        Ok(())
    }

    fn value(&mut self, sql_type: SqlType, value: &Datum) {
        let mut stored = Vec::new();
        write_stored(&self.binder.state.storable(value.clone()), &mut stored);
        self.pieces.push(Piece::Value(sql_type, stored));
    }

    /// Prints an operator between spaces.
    fn symbol(&mut self, symbol: &str, extension: Option<&str>) {
        self.text(" ");
        match extension {
            Some(name) => {
                self.pieces.push(Piece::Operator { extension: name.to_owned(), symbol: symbol.to_owned() })
            }
            None => self.text(symbol),
        }
        self.text(" ");
    }

    /// Returns the extension of the operator at a position. The fields of a row may need operators of several namespaces.
    fn extension(&self, left: &Expr, symbol: &str, at: usize) -> SqlResult<Option<&'static str>> {
        match self.notes.extension(symbol, at) {
            Some(extension) if is_row(left) => Err(lacks_namespace("a comparison of rows", extension, at)),
            other => Ok(other),
        }
    }

    fn infix(&mut self, left: &Expr, symbol: &str, extension: Option<&str>, right: &Expr) -> SqlResult<()> {
        self.operand(left, Place::Operand(symbol, true))?;
        self.symbol(symbol, extension);
        self.operand(right, Place::Operand(symbol, false))
    }

    fn operation(&mut self, kind: &ExprKind, at: usize) -> SqlResult<()> {
        let not = |is_negated: &bool| if *is_negated { "NOT " } else { "" };
        match kind {
            ExprKind::Operator { symbol, left: Some(left), right } => {
                self.infix(left, symbol, self.extension(left, symbol, at)?, right)
            }
            ExprKind::Operator { symbol, right, .. } => {
                self.text(&format!("{symbol} "));
                self.operand(right, Place::Other)
            }
            ExprKind::Chain { first, links } => {
                self.operand(first, Place::Other)?;
                links.iter().try_for_each(|link| {
                    self.symbol(&link.symbol, self.notes.extension(&link.symbol, link.position));
                    self.operand(&link.right, Place::Other)
                })
            }
            ExprKind::And(list) => self.list(list, " AND ", Place::Condition(1)),
            ExprKind::Or(list) => self.list(list, " OR ", Place::Condition(0)),
            ExprKind::Not(operand) => {
                self.text("NOT ");
                self.operand(operand, Place::Condition(2))
            }
            ExprKind::Is { operand, test, is_negated } => {
                let word = match test {
                    IsTest::Null => "NULL",
                    IsTest::True => "TRUE",
                    IsTest::False => "FALSE",
                    IsTest::Unknown => "UNKNOWN",
                };
                self.operand(operand, Place::Other)
                    .map(|()| self.text(&format!(" IS {}{word}", not(is_negated))))
            }
            ExprKind::IsDistinct { left, right, is_negated } => {
                self.infix(left, &format!("IS {}DISTINCT FROM", not(is_negated)), None, right)
            }
            ExprKind::Between { operand, low, high, is_negated: false, is_symmetric: false }
                if matches!(operand.kind, ExprKind::Column(_)) =>
            {
                self.enclosed(false, |printer| {
                    printer.infix(operand, ">=", printer.notes.extension(">=", at), low)
                })?;
                self.text(" AND ");
                self.enclosed(false, |printer| {
                    printer.infix(operand, "<=", printer.notes.extension("<=", at), high)
                })
            }
            ExprKind::Between { .. } if let Some(extension) = self.notes.extension(">=", at) => {
                Err(lacks_namespace("this form of BETWEEN", extension, at))
            }
            ExprKind::Between { operand, low, high, is_negated, is_symmetric } => {
                self.infix(
                    operand,
                    &format!("{}BETWEEN{}", not(is_negated), if *is_symmetric { " SYMMETRIC" } else { "" }),
                    None,
                    low,
                )?;
                self.text(" AND ");
                self.operand(high, Place::Other)
            }
            ExprKind::InList { operand, list, is_negated } => self.in_list(operand, list, *is_negated, at),
            ExprKind::QuantifiedArray { left, symbol, quantifier, array } => {
                self.operand(left, Place::Other)?;
                self.symbol(symbol, self.extension(left, symbol, at)?);
                self.arguments(
                    if *quantifier == Quantifier::All { "ALL (" } else { "ANY (" },
                    std::slice::from_ref(array),
                    ")",
                )
            }
            ExprKind::QuantifiedQuery { left, symbol, quantifier, query } => {
                self.operand(left, Place::Other)?;
                let extension = self.extension(left, symbol, at)?;
                if (symbol.as_str(), *quantifier, extension) == ("=", Quantifier::Any, None) {
                    return self.subquery(" IN (", query);
                }
                self.symbol(symbol, extension);
                self.subquery(if *quantifier == Quantifier::All { "ALL (" } else { "ANY (" }, query)
            }
            _ => Err(SqlError::internal("the expression has no operator")),
        }
    }

    fn in_list(&mut self, operand: &Expr, list: &[Expr], is_negated: bool, at: usize) -> SqlResult<()> {
        let extension = self.extension(operand, "=", at)?;
        let symbol = if is_negated { "<>" } else { "=" };
        if let [only] = list {
            return self.infix(operand, symbol, extension, only);
        }
        self.operand(operand, Place::Other)?;
        // An array cannot have rows or arrays as its elements, and all need one type.
        let is_element = |item: &Expr| match &item.kind {
            ExprKind::Literal(_) => {
                self.converted(item.position, SqlType::UNKNOWN).is_none_or(|to| !to.is_array)
            }
            _ => false,
        };
        if extension.is_none() && !list.iter().all(is_element) {
            return self.arguments(if is_negated { " NOT IN (" } else { " IN (" }, list, ")");
        }
        self.symbol(symbol, extension);
        self.arguments(if is_negated { "ALL (ARRAY[" } else { "ANY (ARRAY[" }, list, "])")
    }

    fn call(&mut self, call: &CallExpr) -> SqlResult<()> {
        match (call.name.name.as_str(), &call.arguments[..]) {
            _ if let Some(oid) = self.notes.functions.get(&call.name.position) => {
                self.pieces.push(Piece::Function(*oid));
                self.call_arguments(call)
            }
            (name, []) if SESSION_VALUES.contains(&name) => {
                self.text(&name.to_uppercase());
                Ok(())
            }
            ("extract", [Expr { kind: ExprKind::Literal(Literal::String(field)), .. }, source])
                if quote_identifier(field) == *field =>
            {
                self.arguments(&format!("EXTRACT({field} FROM "), std::slice::from_ref(source), ")")
            }
            (name @ ("coalesce" | "grouping" | "nullif" | "greatest" | "least"), list) => {
                self.arguments(&format!("{}(", name.to_uppercase()), list, ")")
            }
            (name, _) => {
                let extension =
                    extension_of_function(name).or(self.notes.extension(name, call.name.position));
                self.pieces.extend(extension.map(|extension| Piece::Extension(extension.to_owned())));
                let schema = if super::spanner::is_shared_function(call) { "spanner." } else { "" };
                self.text(&format!("{schema}{}", quote_identifier(name)));
                self.call_arguments(call)
            }
        }
    }

    /// Prints all that follows the name of a function in a call.
    fn call_arguments(&mut self, call: &CallExpr) -> SqlResult<()> {
        self.text(match (call.is_star, call.is_distinct) {
            (true, _) => "(*",
            (_, true) => "(DISTINCT ",
            _ => "(",
        });
        let list = &call.arguments;
        for (place, argument) in list.iter().enumerate() {
            self.text(if place == 0 { "" } else { ", " });
            self.text(if call.is_variadic && place + 1 == list.len() { "VARIADIC " } else { "" });
            let name = (place + call.argument_names.len())
                .checked_sub(list.len())
                .map(|own| &call.argument_names[own]);
            self.text(&name.map_or(String::new(), |name| format!("{} => ", quote_identifier(name))));
            self.operand(argument, Place::Free)?;
        }
        self.call_clauses(call)
    }

    fn case(
        &mut self,
        operand: Option<&Expr>,
        branches: &[(Expr, Expr)],
        otherwise: Option<&Expr>,
    ) -> SqlResult<()> {
        self.text("\nCASE");
        let branches = branches.iter().flat_map(|(when, then)| [("\n    WHEN ", when), (" THEN ", then)]);
        let parts = operand.map(|operand| (" ", operand)).into_iter().chain(branches);
        for (word, part) in parts.chain(otherwise.map(|result| ("\n    ELSE ", result))) {
            self.arguments(word, std::slice::from_ref(part), "")?;
        }
        self.text("\nEND");
        Ok(())
    }

    fn subscript(&mut self, array: &Expr, subscripts: &[Subscript]) -> SqlResult<()> {
        match array.kind {
            ExprKind::Column(_) => self.bare(array, Place::Free)?,
            _ => self.enclosed(true, |printer| printer.bare(array, Place::Free))?,
        }
        for subscript in subscripts {
            let bounds = match subscript {
                Subscript::Index(index) => vec![Some(index)],
                Subscript::Slice(bounds) => bounds.iter().map(Option::as_ref).collect(),
            };
            for (bound, start) in bounds.iter().zip(["[", ":"]) {
                self.text(start);
                bound.iter().try_for_each(|bound| self.bare(bound, Place::Free))?;
            }
            self.text("]");
        }
        Ok(())
    }
}
