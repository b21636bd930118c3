//! Spells a stored expression with the names and the formats of one session.

use sql_types::{BaseType, Datum, SqlType, quote_identifier, to_text};

use super::{names::Names, session_state::SessionState};
use crate::{
    rows::read_value,
    schema::{IndexValue, IndexedColumn, Table},
    stored_expression::{FUNCTION_BY_OID, OWN_TABLE, Piece, StoredExpression},
};

impl SessionState {
    /// Spells an expression of a table's definition. `is_pretty` leaves out the optional parentheses.
    pub(crate) fn expression_text(
        &self,
        table: &Table,
        expression: &StoredExpression,
        is_pretty: bool,
    ) -> String {
        self.spell(table, expression, is_pretty, None)
    }

    /// Spells a column of an index, without its order.
    pub(crate) fn index_column_text(&self, table: &Table, column: &IndexedColumn, is_pretty: bool) -> String {
        match &column.value {
            IndexValue::Column(position) => quote_identifier(&table.columns[*position].name),
            IndexValue::Expression(expression, _) if expression.is_call() => {
                self.expression_text(table, expression, is_pretty)
            }
            IndexValue::Expression(expression, _) => {
                format!("({})", self.expression_text(table, expression, is_pretty))
            }
        }
    }

    /// Works like [`SessionState::expression_text`], or for the binder if there is a list for the `constants`. These then become parameters.
    pub(crate) fn spell(
        &self,
        table: &Table,
        expression: &StoredExpression,
        is_pretty: bool,
        mut constants: Option<&mut Vec<(SqlType, Datum)>>,
    ) -> String {
        if let Some(text) = expression.written() {
            return text.to_owned();
        }
        let (mut text, mut last_start) = (String::new(), 0);
        for piece in &expression.0 {
            let spelled = match piece {
                Piece::Optional(_) if is_pretty => continue,
                Piece::Value(sql_type, stored) => {
                    let value = read_value(&self.schema, *sql_type, &mut &stored[..]).unwrap_or_default();
                    match &mut constants {
                        Some(list) => {
                            list.push((*sql_type, value));
                            format!("${}", list.len())
                        }
                        None => self.literal(*sql_type, &value),
                    }
                }
                Piece::Function(oid) if constants.is_some() => format!("{FUNCTION_BY_OID}.\"{oid}\""),
                Piece::Collation(stored) if constants.is_some() => quote_identifier(stored),
                Piece::OwnTable if constants.is_some() => quote_identifier(OWN_TABLE),
                Piece::Operator { symbol, .. } if constants.is_some() => symbol.clone(),
                Piece::Alias(name) if self.piece_text(table, name) == text[last_start..] => continue,
                _ => self.piece_text(table, piece),
            };
            last_start = text.len();
            text += &spelled;
        }
        text
    }

    /// Spells a piece that is no value. A temporary view may name objects that another session has dropped.
    fn piece_text(&self, table: &Table, piece: &Piece) -> String {
        match piece {
            Piece::Text(text) | Piece::Written(text) => text.clone(),
            Piece::Optional(parenthesis) => parenthesis.to_string(),
            // Only the table that stands for a domain has no OID.
            Piece::Column(_) if table.oid == 0 => "VALUE".to_owned(),
            Piece::Column(position) => quote_identifier(&table.columns[*position].name),
            Piece::Type(sql_type, modifier) => self.cast_name(*sql_type, *modifier),
            Piece::Function(oid) => {
                self.names().function_name(*oid).unwrap_or_else(|| format!("\"{oid} (dropped)\""))
            }
            Piece::Collation(stored) => self.collation_text(stored),
            Piece::Extension(name) => self.extension_prefix(name),
            Piece::Operator { extension, symbol } => self.operator_text(Some(extension), symbol),
            Piece::OwnTable => quote_identifier(&table.name),
            Piece::Value(..) => String::new(),
            Piece::Alias(name) => format!(" AS {}", self.piece_text(table, name)),
            Piece::ColumnOf(oid, position) => {
                let column = self.schema.tables.get(oid).and_then(|table| table.columns.get(*position));
                quote_identifier(column.map_or("?column?", |column| &column.name))
            }
            Piece::Relation { oid, alias, is_qualified } => {
                let Some((namespace, name)) = self.names().relation(*oid) else {
                    return format!("pg_catalog.{}", quote_identifier(&format!("{alias} (dropped)")));
                };
                let text = if *is_qualified { Names::qualified } else { Names::shortest }(
                    self.names(),
                    namespace,
                    name,
                );
                if name == alias { text } else { format!("{text} {}", quote_identifier(alias)) }
            }
        }
    }

    /// Spells the query of a view as `pg_get_viewdef` does. A table has none.
    pub(super) fn view_text(&self, view: &Table, is_pretty: bool) -> Option<String> {
        view.query.as_ref().map(|query| format!(" {};", self.expression_text(view, query, is_pretty)))
    }

    /// Returns the namespace of an extension with a dot, unless the search path has that namespace.
    pub(super) fn extension_prefix(&self, name: &str) -> String {
        let hidden =
            self.schema.extension(name).filter(|namespace| !self.names().path(true).contains(namespace));
        hidden.map_or(String::new(), |namespace| {
            format!("{}.", quote_identifier(self.schema.namespace_name(namespace)))
        })
    }

    /// Spells the collation with this stored name, with its namespace unless the search path has that namespace.
    pub(super) fn collation_text(&self, stored: &str) -> String {
        let (namespace, name) = self.schema.name_of_collation(stored);
        let is_visible = self.names().path(true).contains(&namespace);
        if is_visible { quote_identifier(name) } else { self.names().qualified(namespace, name) }
    }

    /// Spells an operator, with the namespace of its extension unless the search path has that namespace.
    pub(super) fn operator_text(&self, extension: Option<&str>, symbol: &str) -> String {
        let prefix = extension.map_or(String::new(), |name| self.extension_prefix(name));
        if prefix.is_empty() { symbol.to_owned() } else { format!("OPERATOR({prefix}{symbol})") }
    }

    /// Spells a type after `::`, where `character` and `bit` alone would have the length 1.
    pub(super) fn cast_name(&self, sql_type: SqlType, modifier: i32) -> String {
        match (sql_type.base, modifier) {
            (BaseType::Bpchar | BaseType::Bit, ..0) => {
                quote_identifier(SqlType::from(sql_type.base).name())
                    + if sql_type.is_array { "[]" } else { "" }
            }
            _ => self.names().type_name(sql_type, modifier),
        }
    }

    /// Spells a constant. It gets a cast unless its text alone has the right type.
    fn literal(&self, sql_type: SqlType, value: &Datum) -> String {
        let text = if value.is_null() { "NULL".to_owned() } else { to_text(value, sql_type, self) };
        let is_number = text.starts_with(|first: char| first.is_ascii_digit());
        let quoted =
            || if value.is_null() { text.clone() } else { format!("'{}'", text.replace('\'', "''")) };
        match (sql_type, value) {
            (SqlType::BOOL, Datum::Bool(value)) => value.to_string(),
            (SqlType::INT4, _) if is_number => text,
            (SqlType::NUMERIC, _) if is_number && text.contains('.') => text,
            (SqlType::UNKNOWN, _) => quoted(),
            _ => format!("{}::{}", quoted(), self.cast_name(sql_type, -1)),
        }
    }
}
