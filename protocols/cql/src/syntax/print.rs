//! Prints syntax trees as CQL text. Error messages quote parts of a statement in this form. Tests parse the printed
//! text again and compare the syntax trees.

mod access;
mod selectors;

use std::fmt::{self, Display, Formatter};

use super::{
    ast::{
        AssignmentChange, Batch, BatchKind, ColumnAccess, ColumnDef, ColumnTarget, Condition, ConditionValue,
        CreateIndex, CreateTable, Describe, DescribeTarget, ElementKind, IndexTarget, IndexedColumn,
        JsonSource, Marker, Property, Relation, RelationValue, Select, Statement, TableAlteration, TableName,
        Term, TypeAlteration, TypeExpr, Using,
    },
    parser::{is_no_type_name, is_reserved},
};

/// Returns a name as it must be written in CQL. The name is put in double quotes if it is a reserved word, does not
/// begin with a lower-case letter, or contains other characters than lower-case letters, digits and underscores.
pub(crate) fn quoted_name(name: &str) -> String {
    let plain = name.starts_with(|c: char| c.is_ascii_lowercase())
        && name.bytes().all(|b| b.is_ascii_lowercase() || b.is_ascii_digit() || b == b'_');
    if plain && !is_reserved(name) { name.to_owned() } else { in_double_quotes(name) }
}

fn in_double_quotes(name: &str) -> String {
    format!("\"{}\"", name.replace('"', "\"\""))
}

/// Returns the name of a user-defined type as it must be written in CQL. Some words need quotes only as the name of a
/// type.
fn type_name(name: &TableName) -> String {
    let keyspace = name.keyspace.as_deref().map(|keyspace| quoted_name(keyspace) + ".").unwrap_or_default();
    let needs_quotes = is_no_type_name(&name.name);
    keyspace + &if needs_quotes { in_double_quotes(&name.name) } else { quoted_name(&name.name) }
}

/// Returns the name of a function as it must be written in CQL. Functions for operators, such as `_add`, are printed
/// with their keyspace and in double quotes.
fn function_name(name: &str) -> String {
    if name.starts_with('_') { format!("system.{}", quoted_name(name)) } else { name.to_owned() }
}

/// Returns a string literal with this text.
pub(crate) fn quoted_string(text: &str) -> String {
    format!("'{}'", text.replace('\'', "''"))
}

/// Writes `items` with `separator` between them.
fn joined<T>(
    f: &mut Formatter<'_>,
    items: &[T],
    separator: &str,
    mut item: impl FnMut(&T, &mut Formatter<'_>) -> fmt::Result,
) -> fmt::Result {
    for (i, one) in items.iter().enumerate() {
        if i > 0 {
            f.write_str(separator)?;
        }
        item(one, f)?;
    }
    Ok(())
}

fn names(f: &mut Formatter<'_>, items: &[String]) -> fmt::Result {
    joined(f, items, ", ", |name, f| f.write_str(&quoted_name(name)))
}

impl Display for TableName {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        if let Some(keyspace) = &self.keyspace {
            write!(f, "{}.", quoted_name(keyspace))?;
        }
        f.write_str(&quoted_name(&self.name))
    }
}

impl Display for Marker {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        match &self.name {
            Some(name) => write!(f, ":{}", quoted_name(name)),
            None => f.write_str("?"),
        }
    }
}

impl Display for TypeExpr {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        match self {
            TypeExpr::Named { keyspace, name, quoted } => {
                if let Some(keyspace) = keyspace {
                    write!(f, "{}.", quoted_name(keyspace))?;
                }
                match quoted {
                    true => f.write_str(&in_double_quotes(name)),
                    false => f.write_str(name),
                }
            }
            TypeExpr::Generic { name, args } => {
                write!(f, "{name}<")?;
                joined(f, args, ", ", |arg, f| arg.fmt(f))?;
                f.write_str(">")
            }
            TypeExpr::Vector { element, len } => write!(f, "vector<{element}, {len}>"),
            TypeExpr::Custom(class) => f.write_str(&quoted_string(class)),
        }
    }
}

impl Display for Term {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        let list = |f: &mut Formatter<'_>, open: &str, items: &[Term], close: &str| {
            f.write_str(open)?;
            joined(f, items, ", ", |item, f| item.fmt(f))?;
            f.write_str(close)
        };
        match self {
            Term::Null => f.write_str("NULL"),
            Term::Literal(literal) if literal.kind == super::LiteralKind::String => {
                f.write_str(&quoted_string(&literal.text))
            }
            Term::Literal(literal) => f.write_str(&literal.text),
            Term::Marker(marker) => marker.fmt(f),
            Term::List(items) => list(f, "[", items, "]"),
            Term::Set(items) => list(f, "{", items, "}"),
            Term::Tuple(items) => list(f, "(", items, ")"),
            Term::Map(entries) => {
                f.write_str("{")?;
                joined(f, entries, ", ", |(key, value), f| write!(f, "{key}: {value}"))?;
                f.write_str("}")
            }
            Term::Udt(fields) => {
                f.write_str("{")?;
                joined(f, fields, ", ", |(name, value), f| write!(f, "{}: {value}", quoted_name(name)))?;
                f.write_str("}")
            }
            Term::Call { name, args } => {
                f.write_str(&function_name(name))?;
                list(f, "(", args, ")")
            }
            Term::TypeHint { ty, term } => write!(f, "({ty}){term}"),
        }
    }
}

impl Display for RelationValue {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        match self {
            RelationValue::One(term) => write!(f, " {term}"),
            RelationValue::Marker(marker) => write!(f, " {marker}"),
            RelationValue::None => Ok(()),
            RelationValue::List(terms) => {
                f.write_str(" (")?;
                joined(f, terms, ", ", |term, f| term.fmt(f))?;
                f.write_str(")")
            }
        }
    }
}

impl Display for Relation {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        match self {
            Relation::Column { column, access, operator, value } => {
                write!(f, "{}{access} {}{value}", quoted_name(column), operator.text())
            }
            Relation::Tuple { columns, operator, value } => {
                f.write_str("(")?;
                names(f, columns)?;
                write!(f, ") {}{value}", operator.text())
            }
            Relation::Token { columns, operator, value } => {
                f.write_str("token(")?;
                names(f, columns)?;
                write!(f, ") {} {value}", operator.text())
            }
        }
    }
}

impl Display for ColumnAccess {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        match self {
            ColumnAccess::Whole => Ok(()),
            ColumnAccess::Element(term) => write!(f, "[{term}]"),
            ColumnAccess::Field(name) => write!(f, ".{}", quoted_name(name)),
        }
    }
}

impl Display for ColumnTarget {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        write!(f, "{}{}", quoted_name(&self.column), self.access)
    }
}

impl Display for Condition {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        match self {
            Condition::None => Ok(()),
            Condition::Exists => f.write_str(" IF EXISTS"),
            Condition::Columns(conditions) => {
                f.write_str(" IF ")?;
                joined(f, conditions, " AND ", |(target, operator, value), f| {
                    write!(f, "{target} {}", operator.text())?;
                    match value {
                        ConditionValue::One(term) => write!(f, " {term}"),
                        ConditionValue::Marker(marker) => write!(f, " {marker}"),
                        ConditionValue::List(terms) => RelationValue::List(terms.clone()).fmt(f),
                    }
                })
            }
        }
    }
}

impl Display for Using {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        let parts = [("TIMESTAMP", &self.timestamp), ("TTL", &self.ttl)];
        let mut word = "USING";
        for (name, term) in parts.into_iter().filter_map(|(name, term)| Some((name, term.as_ref()?))) {
            write!(f, " {word} {name} {term}")?;
            word = "AND";
        }
        Ok(())
    }
}

fn where_clause(f: &mut Formatter<'_>, relations: &[Relation]) -> fmt::Result {
    if relations.is_empty() {
        return Ok(());
    }
    f.write_str(" WHERE ")?;
    joined(f, relations, " AND ", |relation, f| relation.fmt(f))
}

fn property(f: &mut Formatter<'_>, (name, value): &(String, Property)) -> fmt::Result {
    write!(f, "{} = ", quoted_name(name))?;
    match value {
        Property::Text(text) => f.write_str(&quoted_string(text)),
        Property::Map(entries) => {
            f.write_str("{")?;
            joined(f, entries, ", ", |(key, value), f| {
                write!(f, "{}: {}", quoted_string(key), quoted_string(value))
            })?;
            f.write_str("}")
        }
    }
}

fn all_properties(f: &mut Formatter<'_>, options: &[(String, Property)]) -> fmt::Result {
    joined(f, options, " AND ", |option, f| property(f, option))
}

fn renames(f: &mut Formatter<'_>, names: &[(String, String)]) -> fmt::Result {
    joined(f, names, " AND ", |(old, new), f| write!(f, "{} TO {}", quoted_name(old), quoted_name(new)))
}

/// Returns the clause `IF EXISTS` with a space after it, or an empty text if `is_present` is false.
fn exists(is_present: bool) -> &'static str {
    if is_present { "IF EXISTS " } else { "" }
}

/// Returns the clause `IF NOT EXISTS` with a space after it, or an empty text if `is_present` is false.
fn not_exists(is_present: bool) -> &'static str {
    if is_present { "IF NOT EXISTS " } else { "" }
}

fn direction(f: &mut Formatter<'_>, (name, descending): &(String, bool)) -> fmt::Result {
    write!(f, "{} {}", quoted_name(name), if *descending { "DESC" } else { "ASC" })
}

impl Display for ColumnDef {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        let end = if self.is_static { " static" } else { "" };
        write!(f, "{} {}{end}", quoted_name(&self.name), self.ty)
    }
}

impl Display for CreateTable {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        write!(f, "CREATE TABLE {}{} (", not_exists(self.if_not_exists), self.table)?;
        joined(f, &self.columns, ", ", |column, f| column.fmt(f))?;
        for (partition, clustering) in &self.primary_keys {
            f.write_str(", PRIMARY KEY ((")?;
            names(f, partition)?;
            f.write_str(")")?;
            if !clustering.is_empty() {
                f.write_str(", ")?;
                names(f, clustering)?;
            }
            f.write_str(")")?;
        }
        f.write_str(")")?;
        let mut word = " WITH ";
        for option in &self.properties {
            f.write_str(std::mem::replace(&mut word, " AND "))?;
            property(f, option)?;
        }
        if self.compact_storage {
            write!(f, "{}COMPACT STORAGE", std::mem::replace(&mut word, " AND "))?;
        }
        if !self.clustering_order.is_empty() {
            write!(f, "{word}CLUSTERING ORDER BY (")?;
            joined(f, &self.clustering_order, ", ", |order, f| direction(f, order))?;
            f.write_str(")")?;
        }
        Ok(())
    }
}

impl Display for IndexedColumn {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        let column = quoted_name(&self.column);
        match self.target {
            IndexTarget::Value => f.write_str(&column),
            target => write!(f, "{}({column})", target.name()),
        }
    }
}

impl Display for CreateIndex {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        let custom = if self.is_custom { "CUSTOM " } else { "" };
        write!(f, "CREATE {custom}INDEX {}", not_exists(self.if_not_exists))?;
        if let Some(name) = &self.name {
            write!(f, "{} ", quoted_name(name))?;
        }
        write!(f, "ON {} (", self.table)?;
        joined(f, &self.targets, ", ", |target, f| target.fmt(f))?;
        f.write_str(")")?;
        if let Some(implementation) = &self.using {
            write!(f, " USING {}", quoted_string(implementation))?;
        }
        if self.properties.is_empty() {
            return Ok(());
        }
        f.write_str(" WITH ")?;
        all_properties(f, &self.properties)
    }
}

impl Display for TableAlteration {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        match self {
            TableAlteration::Add { if_not_exists, columns } => {
                write!(f, "ADD {}(", not_exists(*if_not_exists))?;
                joined(f, columns, ", ", |column, f| column.fmt(f))?;
                f.write_str(")")
            }
            TableAlteration::Drop { if_exists, columns, timestamp } => {
                write!(f, "DROP {}(", exists(*if_exists))?;
                names(f, columns)?;
                f.write_str(")")?;
                timestamp.map_or(Ok(()), |timestamp| write!(f, " USING TIMESTAMP {timestamp}"))
            }
            TableAlteration::Rename { if_exists, columns } => {
                write!(f, "RENAME {}", exists(*if_exists))?;
                renames(f, columns)
            }
            TableAlteration::With(properties) => {
                f.write_str("WITH ")?;
                all_properties(f, properties)
            }
        }
    }
}

impl Display for TypeAlteration {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        match self {
            TypeAlteration::Add { if_not_exists, field, ty } => {
                write!(f, "ADD {}{} {ty}", not_exists(*if_not_exists), quoted_name(field))
            }
            TypeAlteration::Rename { if_exists, fields } => {
                write!(f, "RENAME {}", exists(*if_exists))?;
                renames(f, fields)
            }
        }
    }
}

impl Display for ElementKind {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            ElementKind::Table => "TABLE",
            ElementKind::Type => "TYPE",
            ElementKind::Function => "FUNCTION",
            ElementKind::Aggregate => "AGGREGATE",
            ElementKind::Index => "INDEX",
            ElementKind::View => "MATERIALIZED VIEW",
        })
    }
}

impl Display for DescribeTarget {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        match self {
            DescribeTarget::Cluster => f.write_str("CLUSTER"),
            DescribeTarget::Schema { full } => f.write_str(if *full { "FULL SCHEMA" } else { "SCHEMA" }),
            DescribeTarget::Keyspaces => f.write_str("KEYSPACES"),
            DescribeTarget::Keyspace { name, only } => {
                f.write_str(if *only { "ONLY KEYSPACE" } else { "KEYSPACE" })?;
                name.as_ref().map_or(Ok(()), |name| write!(f, " {}", quoted_name(name)))
            }
            DescribeTarget::All(kind) => write!(f, "{kind}S"),
            DescribeTarget::One(ElementKind::Type, name) => write!(f, "TYPE {}", type_name(name)),
            DescribeTarget::One(kind, name) => write!(f, "{kind} {name}"),
            // Without quotes, the first name could be a keyword such as TABLES.
            DescribeTarget::Any(TableName { keyspace: None, name }) => f.write_str(&in_double_quotes(name)),
            DescribeTarget::Any(TableName { keyspace: Some(keyspace), name }) => {
                write!(f, "{}.{}", in_double_quotes(keyspace), quoted_name(name))
            }
        }
    }
}

impl Display for Batch {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        let kind = match self.kind {
            BatchKind::Logged => "",
            BatchKind::Unlogged => "UNLOGGED ",
            BatchKind::Counter => "COUNTER ",
        };
        write!(f, "BEGIN {kind}BATCH{} ", self.using)?;
        for statement in &self.statements {
            write!(f, "{statement}; ")?;
        }
        f.write_str("APPLY BATCH")
    }
}

impl Display for Select {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        f.write_str(if self.json { "SELECT JSON " } else { "SELECT " })?;
        f.write_str(if self.distinct { "DISTINCT " } else { "" })?;
        match &self.selectors {
            None => f.write_str("*")?,
            Some(selectors) => joined(f, selectors, ", ", |(selector, alias), f| match alias {
                Some(alias) => write!(f, "{selector} AS {}", quoted_name(alias)),
                None => selector.fmt(f),
            })?,
        }
        write!(f, " FROM {}", self.table)?;
        where_clause(f, &self.relations)?;
        if !self.group_by.is_empty() {
            f.write_str(" GROUP BY ")?;
            joined(f, &self.group_by, ", ", |selector, f| selector.fmt(f))?;
        }
        if !self.order_by.is_empty() {
            f.write_str(" ORDER BY ")?;
            joined(f, &self.order_by, ", ", |order, f| direction(f, order))?;
        }
        if let Some((column, vector)) = &self.nearest {
            write!(f, " ORDER BY {} ANN OF {vector}", super::quoted_name(column))?;
        }
        if let Some(limit) = &self.per_partition_limit {
            write!(f, " PER PARTITION LIMIT {limit}")?;
        }
        if let Some(limit) = &self.limit {
            write!(f, " LIMIT {limit}")?;
        }
        f.write_str(if self.allow_filtering { " ALLOW FILTERING" } else { "" })
    }
}

impl Display for Statement {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        match self {
            Statement::CreateKeyspace { name, if_not_exists, properties } => {
                write!(f, "CREATE KEYSPACE {}{} WITH ", not_exists(*if_not_exists), quoted_name(name))?;
                all_properties(f, properties)
            }
            Statement::AlterKeyspace { name, if_exists, properties } => {
                write!(f, "ALTER KEYSPACE {}{} WITH ", exists(*if_exists), quoted_name(name))?;
                all_properties(f, properties)
            }
            Statement::DropKeyspace { name, if_exists } => {
                write!(f, "DROP KEYSPACE {}{}", exists(*if_exists), quoted_name(name))
            }
            Statement::Truncate(table) => write!(f, "TRUNCATE {table}"),
            Statement::CreateTable(create) => create.fmt(f),
            Statement::AlterTable { table, if_exists, alteration } => {
                write!(f, "ALTER TABLE {}{table} {alteration}", exists(*if_exists))
            }
            Statement::DropTable { table, if_exists } => {
                write!(f, "DROP TABLE {}{table}", exists(*if_exists))
            }
            Statement::CreateType { name, if_not_exists, fields } => {
                write!(f, "CREATE TYPE {}{} (", not_exists(*if_not_exists), type_name(name))?;
                joined(f, fields, ", ", |(field, ty), f| write!(f, "{} {ty}", quoted_name(field)))?;
                f.write_str(")")
            }
            Statement::AlterType { name, if_exists, alteration } => {
                write!(f, "ALTER TYPE {}{} {alteration}", exists(*if_exists), type_name(name))
            }
            Statement::DropType { name, if_exists } => {
                write!(f, "DROP TYPE {}{}", exists(*if_exists), type_name(name))
            }
            Statement::CreateIndex(create) => create.fmt(f),
            Statement::DropIndex { name, if_exists } => write!(f, "DROP INDEX {}{name}", exists(*if_exists)),
            Statement::Use(keyspace) => write!(f, "USE {}", quoted_name(keyspace)),
            Statement::Describe(Describe { target, with_internals }) => {
                write!(f, "DESCRIBE {target}{}", if *with_internals { " WITH INTERNALS" } else { "" })
            }
            Statement::Select(select) => select.fmt(f),
            Statement::Insert(insert) => {
                write!(f, "INSERT INTO {} (", insert.table)?;
                names(f, &insert.columns)?;
                f.write_str(") VALUES (")?;
                joined(f, &insert.values, ", ", |value, f| value.fmt(f))?;
                write!(f, "){}{}", if insert.if_not_exists { " IF NOT EXISTS" } else { "" }, insert.using)
            }
            Statement::InsertJson(insert) => {
                write!(f, "INSERT INTO {} JSON ", insert.table)?;
                match &insert.json {
                    JsonSource::Text(text) => f.write_str(&quoted_string(text))?,
                    JsonSource::Marker(marker) => marker.fmt(f)?,
                }
                f.write_str(if insert.default_unset { " DEFAULT UNSET" } else { "" })?;
                write!(f, "{}{}", if insert.if_not_exists { " IF NOT EXISTS" } else { "" }, insert.using)
            }
            Statement::Update(update) => {
                write!(f, "UPDATE {}{} SET ", update.table, update.using)?;
                joined(f, &update.assignments, ", ", |assignment, f| {
                    let column = quoted_name(&assignment.column);
                    write!(f, "{column}{} ", assignment.access)?;
                    match &assignment.change {
                        AssignmentChange::Set(term) => write!(f, "= {term}"),
                        AssignmentChange::Append(term) => write!(f, "+= {term}"),
                        AssignmentChange::Remove(term) => write!(f, "-= {term}"),
                        AssignmentChange::Prepend(term) => write!(f, "= {term} + {column}"),
                    }
                })?;
                where_clause(f, &update.relations)?;
                update.condition.fmt(f)
            }
            Statement::Delete(delete) => {
                f.write_str("DELETE ")?;
                joined(f, &delete.targets, ", ", |target, f| target.fmt(f))?;
                write!(f, "{}FROM {}", if delete.targets.is_empty() { "" } else { " " }, delete.table)?;
                if let Some(timestamp) = &delete.timestamp {
                    write!(f, " USING TIMESTAMP {timestamp}")?;
                }
                where_clause(f, &delete.relations)?;
                delete.condition.fmt(f)
            }
            Statement::Batch(batch) => batch.fmt(f),
            Statement::Access(access) => access.fmt(f),
        }
    }
}
