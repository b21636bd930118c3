//! Parses schema definitions: CREATE, ALTER and DROP of keyspaces, tables and user-defined types, and TRUNCATE.

use std::collections::BTreeSet;

use super::{Parser, terms::unquoted};
use crate::{
    cql_error::CqlError,
    syntax::{
        ast::{
            ColumnDef, CreateTable, Property, Statement, TableAlteration, TableName, TypeAlteration, TypeExpr,
        },
        lexer::TokenKind,
    },
};

impl Parser<'_> {
    pub(super) fn create_keyspace(&mut self) -> Result<Statement, CqlError> {
        self.at += 2;
        let if_not_exists = self.if_not_exists()?;
        let name = self.keyspace_name()?;
        self.expect_keyword("with")?;
        Ok(Statement::CreateKeyspace { name, if_not_exists, properties: self.properties()? })
    }

    pub(super) fn alter_keyspace(&mut self) -> Result<Statement, CqlError> {
        self.at += 2;
        let if_exists = self.if_exists()?;
        let name = self.keyspace_name()?;
        self.expect_keyword("with")?;
        Ok(Statement::AlterKeyspace { name, if_exists, properties: self.properties()? })
    }

    pub(super) fn drop_keyspace(&mut self) -> Result<Statement, CqlError> {
        self.at += 2;
        let if_exists = self.if_exists()?;
        Ok(Statement::DropKeyspace { name: self.keyspace_name()?, if_exists })
    }

    /// Parses an optional `IF EXISTS`, and returns true if the statement has this clause.
    pub(super) fn if_exists(&mut self) -> Result<bool, CqlError> {
        let conditional = self.accept_keyword("if");
        if conditional {
            self.expect_keyword("exists")?;
        }
        Ok(conditional)
    }

    pub(super) fn drop_table(&mut self) -> Result<Statement, CqlError> {
        self.at += 2;
        let if_exists = self.if_exists()?;
        Ok(Statement::DropTable { table: self.last_table_name()?, if_exists })
    }

    /// Parses the rest of a TRUNCATE statement, after the keyword TRUNCATE.
    pub(super) fn truncate(&mut self) -> Result<Statement, CqlError> {
        if self.is_any_keyword_at(self.at, &["table", "columnfamily"]) {
            self.at += 1;
        }
        Ok(Statement::Truncate(self.last_table_name()?))
    }

    pub(super) fn create_table(&mut self) -> Result<Statement, CqlError> {
        self.at += 2;
        let if_not_exists = self.if_not_exists()?;
        let mut create = CreateTable {
            table: self.table_name()?,
            if_not_exists,
            columns: Vec::new(),
            primary_keys: Vec::new(),
            properties: Vec::new(),
            clustering_order: Vec::new(),
            compact_storage: false,
        };
        if self.is_keyword("like") {
            return Err(CqlError::unsupported("CREATE TABLE LIKE"));
        }
        self.check_after_name(&create.table)?;
        self.expect("(")?;
        self.table_element(&mut create)?;
        while self.accept(",") {
            // A trailing comma is allowed.
            if !self.is_symbol(")") {
                self.table_element(&mut create)?;
            }
        }
        self.expect(")")?;
        if self.accept_keyword("with") {
            self.table_option(&mut create)?;
            while self.accept_keyword("and") {
                self.table_option(&mut create)?;
            }
        }
        Ok(Statement::CreateTable(Box::new(create)))
    }

    /// Parses a column definition or a PRIMARY KEY clause.
    fn table_element(&mut self, create: &mut CreateTable) -> Result<(), CqlError> {
        if self.accept_keywords(&["primary", "key"]) {
            self.expect("(")?;
            let partition = if self.accept("(") {
                let columns = self.list_of(Self::name)?;
                self.expect(")")?;
                columns
            } else {
                vec![self.name()?]
            };
            let clustering = if self.accept(",") { self.list_of(Self::name)? } else { Vec::new() };
            self.expect(")")?;
            create.primary_keys.push((partition, clustering));
            return Ok(());
        }
        let column = self.column_def()?;
        if self.accept_keywords(&["primary", "key"]) {
            create.primary_keys.push((vec![column.name.clone()], Vec::new()));
        }
        create.columns.push(column);
        Ok(())
    }

    /// Parses the definition of a column: `name type [STATIC]`.
    fn column_def(&mut self) -> Result<ColumnDef, CqlError> {
        let name = self.name()?;
        let ty = self.type_expr()?;
        let is_static = self.accept_keyword("static");
        if self.is_keyword("masked") {
            return Err(CqlError::unsupported("column masking"));
        }
        if self.is_keyword("check") {
            return Err(CqlError::unsupported("CHECK"));
        }
        Ok(ColumnDef { name, ty, is_static })
    }

    fn table_option(&mut self, create: &mut CreateTable) -> Result<(), CqlError> {
        if self.accept_keywords(&["compact", "storage"]) {
            create.compact_storage = true;
            return Ok(());
        }
        if self.accept_keywords(&["clustering", "order"]) {
            self.expect_keyword("by")?;
            self.expect("(")?;
            let columns = self.list_of(|parser| {
                let name = parser.name()?;
                Ok((name, parser.direction()?))
            })?;
            create.clustering_order.extend(columns);
            return self.expect(")");
        }
        create.properties.push(self.property()?);
        Ok(())
    }

    /// Parses `ASC` or `DESC`. Returns true for `DESC`.
    pub(super) fn direction(&mut self) -> Result<bool, CqlError> {
        if self.accept_keyword("asc") {
            Ok(false)
        } else if self.accept_keyword("desc") {
            Ok(true)
        } else {
            Err(self.no_viable_alternative())
        }
    }

    pub(super) fn alter_table(&mut self) -> Result<Statement, CqlError> {
        self.at += 2;
        let if_exists = self.if_exists()?;
        let table = self.last_table_name()?;
        let alteration = if self.accept_keyword("add") {
            let if_not_exists = self.if_not_exists()?;
            TableAlteration::Add { if_not_exists, columns: self.one_or_several(Self::column_def)? }
        } else if self.accept_keyword("drop") {
            self.drop_columns()?
        } else if self.accept_keyword("rename") {
            let if_exists = self.if_exists()?;
            TableAlteration::Rename { if_exists, columns: self.renames()? }
        } else if self.accept_keyword("with") {
            TableAlteration::With(self.properties()?)
        } else if self.accept_keyword("alter") {
            return Err(self.rejected_column_change());
        } else {
            return Err(self.no_viable_alternative());
        };
        Ok(Statement::AlterTable { table, if_exists, alteration })
    }

    /// Parses the rest of an ALTER TABLE that drops columns, after the keyword DROP.
    fn drop_columns(&mut self) -> Result<TableAlteration, CqlError> {
        if self.accept_keywords(&["compact", "storage"]) {
            // No table has compact storage. Return the error of Cassandra's default configuration.
            return Err(CqlError::invalid(
                "DROP COMPACT STORAGE is disabled. Enable in cassandra.yaml to use.",
            ));
        }
        let if_exists = self.if_exists()?;
        let columns = self.one_or_several(Self::name)?;
        let mut timestamp = None;
        if self.accept_keyword("using") {
            self.expect_keyword("timestamp")?;
            timestamp = Some(self.constant_timestamp()?);
        }
        Ok(TableAlteration::Drop { if_exists, columns, timestamp })
    }

    /// Parses a timestamp, which must be a number and not a bind marker.
    fn constant_timestamp(&mut self) -> Result<i64, CqlError> {
        let number = self.token(self.at + usize::from(self.is_symbol("-")));
        let text = if number.kind == TokenKind::Integer { self.constant() } else { None };
        let text = text.ok_or_else(|| self.mismatched("INTEGER"))?;
        text.parse().map_err(|_| {
            CqlError::Syntax(format!(
                "Failed parsing statement: [{}] reason: NumberFormatException For input string: \"{text}\"",
                self.source
            ))
        })
    }

    /// Returns the error for `ALTER TABLE t ALTER ...`, after the second ALTER. Like Cassandra, Holdfast cannot change
    /// the type of a column.
    fn rejected_column_change(&mut self) -> CqlError {
        let changed = self.if_exists().and_then(|_| self.name());
        match changed {
            Err(error) => error,
            Ok(_) if self.is_any_keyword_at(self.at, &["masked", "drop"]) => {
                CqlError::unsupported("column masking")
            }
            Ok(_) => self.rejected_type_change("Altering column types is no longer supported"),
        }
    }

    /// Returns the error `message` for the clause `TYPE type`, or a syntax error if there is no such clause.
    fn rejected_type_change(&mut self, message: &str) -> CqlError {
        if !self.accept_keyword("type") {
            return self.no_viable_alternative();
        }
        self.type_expr().err().unwrap_or_else(|| CqlError::invalid(message))
    }

    pub(super) fn create_type(&mut self) -> Result<Statement, CqlError> {
        self.at += 2;
        let if_not_exists = self.if_not_exists()?;
        let name = self.type_name()?;
        self.expect("(")?;
        let mut fields = vec![self.field()?];
        while self.accept(",") {
            // A trailing comma is allowed.
            if !self.is_symbol(")") {
                fields.push(self.field()?);
            }
        }
        self.expect(")")?;
        Ok(Statement::CreateType { name, if_not_exists, fields })
    }

    pub(super) fn alter_type(&mut self) -> Result<Statement, CqlError> {
        self.at += 2;
        let if_exists = self.if_exists()?;
        let name = self.type_name()?;
        let alteration = if self.accept_keyword("add") {
            let if_not_exists = self.if_not_exists()?;
            let (field, ty) = self.field()?;
            TypeAlteration::Add { if_not_exists, field, ty }
        } else if self.accept_keyword("rename") {
            let if_exists = self.if_exists()?;
            TypeAlteration::Rename { if_exists, fields: self.renames()? }
        } else if self.accept_keyword("alter") {
            self.name()?;
            return Err(self.rejected_type_change("Altering field types is no longer supported"));
        } else {
            return Err(self.no_viable_alternative());
        };
        Ok(Statement::AlterType { name, if_exists, alteration })
    }

    pub(super) fn drop_type(&mut self) -> Result<Statement, CqlError> {
        self.at += 2;
        let if_exists = self.if_exists()?;
        Ok(Statement::DropType { name: self.type_name()?, if_exists })
    }

    /// Parses the name of a user-defined type: `[keyspace.]type`.
    pub(super) fn type_name(&mut self) -> Result<TableName, CqlError> {
        let first = self.name()?;
        let (keyspace, name) = if self.accept(".") { (Some(first), self.name()?) } else { (None, first) };
        let written = self.text(self.token(self.at - 1));
        if RESERVED_TYPE_NAMES.contains(&written) {
            return Err(CqlError::Syntax(format!("Invalid (reserved) user type name {written}")));
        }
        if OTHER_NAMES.binary_search(&written.to_ascii_lowercase().as_str()).is_ok() {
            // The word can only be the name of a keyspace here.
            return Err(self.mismatched("'.'"));
        }
        let name = TableName { keyspace, name };
        self.check_after_name(&name)?;
        Ok(name)
    }

    /// Parses a field of a user-defined type: `name type`.
    fn field(&mut self) -> Result<(String, TypeExpr), CqlError> {
        Ok((self.name()?, self.type_expr()?))
    }

    /// Parses one item, or a list of items in parentheses.
    fn one_or_several<T>(
        &mut self,
        item: impl Fn(&mut Self) -> Result<T, CqlError>,
    ) -> Result<Vec<T>, CqlError> {
        if !self.accept("(") {
            return Ok(vec![item(self)?]);
        }
        let items = self.list_of(item)?;
        self.expect(")")?;
        Ok(items)
    }

    /// Parses the new names of columns or fields: `old TO new AND ...`.
    fn renames(&mut self) -> Result<Vec<(String, String)>, CqlError> {
        let mut renames = Vec::new();
        loop {
            let old = self.name()?;
            self.expect_keyword("to")?;
            renames.push((old, self.name()?));
            if !self.accept_keyword("and") {
                return Ok(renames);
            }
        }
    }

    /// Parses the properties of a keyspace, table or index: `name = value AND ...`.
    pub(super) fn properties(&mut self) -> Result<Vec<(String, Property)>, CqlError> {
        let mut properties = vec![self.property()?];
        while self.accept_keyword("and") {
            properties.push(self.property()?);
        }
        Ok(properties)
    }

    /// Parses a property of a keyspace, table or index: `name = value` or `name = { key: value, ... }`.
    fn property(&mut self) -> Result<(String, Property), CqlError> {
        let start = self.at;
        let name = self.name()?;
        if !self.accept("=") {
            return Err(self.no_viable_alternative());
        }
        if !self.accept("{") {
            let text = self.constant().or_else(|| self.unreserved_keyword());
            let text = text.ok_or_else(|| self.no_viable_alternative_from(start, self.at))?;
            return Ok((name, Property::Text(text)));
        }
        let mut entries = Vec::new();
        if !self.is_symbol("}") {
            entries = self.list_of(|parser| {
                let key = parser.property_constant()?;
                parser.expect(":")?;
                if parser.is_marker() {
                    return Err(CqlError::Syntax(format!(
                        "Invalid property value: ? for property: '{key}' (bind variables are not supported in DDL \
                         queries)"
                    )));
                }
                Ok((key, parser.property_constant()?))
            })?;
            let mut seen = BTreeSet::new();
            if let Some((key, _)) = entries.iter().find(|(key, _)| !seen.insert(key)) {
                return Err(CqlError::Syntax(format!("Multiple definition for property {key}")));
            }
        }
        self.expect("}")?;
        Ok((name, Property::Map(entries)))
    }

    fn property_constant(&mut self) -> Result<String, CqlError> {
        // Quote the same token in the syntax error as Cassandra does. If the value is a word, Cassandra quotes the
        // token after the word, because the word could begin a function call.
        let word = self.peek().kind == TokenKind::Ident;
        self.constant().ok_or_else(|| self.no_viable_alternative_from(self.at, self.at + usize::from(word)))
    }

    /// Parses a constant and returns its text. Returns `None` if the current token does not begin a constant.
    fn constant(&mut self) -> Option<String> {
        let minus = self.is_symbol("-");
        let token = self.token(self.at + usize::from(minus));
        let text = self.text(token);
        let sign = if minus { "-" } else { "" };
        let is_attached = !minus || self.peek().end == token.start;
        let text = match token.kind {
            TokenKind::Integer | TokenKind::Float | TokenKind::Duration if is_attached => {
                format!("{sign}{text}")
            }
            TokenKind::Str if !minus => unquoted(text),
            TokenKind::Uuid | TokenKind::Hex if !minus => text.to_owned(),
            // `NaN` and `Infinity` are numeric constants. A minus sign before `NaN` is ignored.
            TokenKind::Ident if text.eq_ignore_ascii_case("nan") => "NaN".to_owned(),
            TokenKind::Ident if text.eq_ignore_ascii_case("infinity") => format!("{sign}Infinity"),
            TokenKind::Ident if !minus && (is_word(text, "true") || is_word(text, "false")) => {
                text.to_owned()
            }
            _ => return None,
        };
        self.at += 1 + usize::from(minus);
        Some(text)
    }

    /// Parses an unreserved keyword and returns its text. Cassandra accepts unreserved keywords as property values, but
    /// no other unquoted words. Returns `None` if the current token is not an unreserved keyword.
    fn unreserved_keyword(&mut self) -> Option<String> {
        let token = self.peek();
        let text = self.text(token);
        (token.kind == TokenKind::Ident && is_unreserved_keyword(text)).then(|| {
            self.advance();
            text.to_owned()
        })
    }
}

/// Returns true if `name` needs double quotes as the name of a user-defined type, but not as the name of a column.
pub(in crate::syntax) fn is_no_type_name(name: &str) -> bool {
    RESERVED_TYPE_NAMES.contains(&name) || OTHER_NAMES.binary_search(&name).is_ok()
}

/// Returns true if `word` is one of Cassandra's unreserved keywords, in upper or lower case.
pub(super) fn is_unreserved_keyword(word: &str) -> bool {
    UNRESERVED.binary_search(&word.to_ascii_lowercase().as_str()).is_ok()
}

fn is_word(text: &str, word: &str) -> bool {
    text.eq_ignore_ascii_case(word)
}

/// Names that Cassandra reserves for data types of the future. A user-defined type can have such a name only in double
/// quotes.
const RESERVED_TYPE_NAMES: [&str; 6] = ["bitstring", "byte", "complex", "enum", "interval", "macaddr"];

/// Unreserved keywords that cannot be the name of a user-defined type, sorted for a binary search.
#[rustfmt::skip]
const OTHER_NAMES: &[&str] = &[
    "ascii", "bigint", "blob", "boolean", "cast", "count", "counter", "date", "decimal", "distinct", "double",
    "duration", "float", "inet", "int", "json", "maxwritetime", "smallint", "text", "time", "timestamp",
    "timeuuid", "tinyint", "ttl", "uuid", "varchar", "varint", "writetime",
];

/// Cassandra's unreserved keywords, sorted for a binary search.
#[rustfmt::skip]
const UNRESERVED: &[&str] = &[
    "access", "aggregate", "aggregates", "all", "ann", "as", "ascii", "bigint", "blob", "boolean", "called",
    "cast", "cidrs", "cluster", "clustering", "compact", "contains", "count", "counter", "custom",
    "datacenters", "date", "decimal", "default", "distinct", "double", "duration", "exists", "filtering",
    "finalfunc", "float", "frozen", "function", "functions", "group", "hashed", "identity", "inet",
    "initcond", "input", "int", "internals", "json", "key", "keys", "keyspaces", "language", "like", "list",
    "login", "map", "masked", "maxwritetime", "mbean", "mbeans", "nologin", "nosuperuser", "only",
    "options", "partition", "password", "per", "permission", "permissions", "replace", "returns", "role",
    "roles", "select_masked", "sfunc", "smallint", "static", "storage", "stype", "superuser", "tables",
    "text", "time", "timestamp", "timeuuid", "tinyint", "trigger", "ttl", "tuple", "type", "types",
    "unmask", "unset", "user", "users", "uuid", "values", "varchar", "varint", "vector", "writetime",
];

#[cfg(test)]
mod tests {
    use super::{OTHER_NAMES, UNRESERVED};
    use crate::syntax::parser::is_reserved;

    #[test]
    fn unreserved_keywords_are_sorted_for_the_binary_search() {
        assert!(UNRESERVED.is_sorted() && OTHER_NAMES.is_sorted());
        assert!(OTHER_NAMES.iter().all(|word| UNRESERVED.contains(word)));
        assert!(!UNRESERVED.iter().any(|word| is_reserved(word)));
    }
}
