//! Converts between the OIDs and the names of relations, types, functions and namespaces.

use sql_syntax::ast::QualifiedName;
use sql_types::{BaseType, SqlError, SqlResult, SqlState, SqlType, quote_identifier};

use super::{
    layouts::{LAYOUTS, find_layout},
    routines::built_in_name,
    type_facts::{procedure, procedures},
};
use crate::{
    schema::{DatabaseSchema, Function, Index, PG_CATALOG, PSEUDO_TYPES, Relation, Table, TypeKind},
    variables::split_identifiers,
};

/// Resolves and spells the names of a schema's objects with one session's search path.
#[derive(Clone, Copy)]
pub(super) struct Names<'a> {
    pub(super) schema: &'a DatabaseSchema,
    pub(super) search_path: &'a [String],
}

impl<'a> Names<'a> {
    /// Returns the namespaces of the search path that exist, each once.
    pub(super) fn path(self, includes_implicit: bool) -> Vec<u32> {
        let mut path = Vec::new();
        for oid in self.search_path.iter().filter_map(|name| self.schema.namespace_oid(name)) {
            if !path.contains(&oid) {
                path.push(oid);
            }
        }
        if includes_implicit {
            self.schema.add_implicit_namespaces(&mut path);
        }
        path
    }

    pub(super) fn indexes(self) -> impl Iterator<Item = (&'a Table, &'a Index)> {
        self.schema.tables.values().flat_map(|table| table.indexes.iter().map(move |index| (&**table, index)))
    }

    /// Returns the namespace and name of any relation.
    pub(super) fn relation(self, oid: u32) -> Option<(u32, &'a str)> {
        if let Some(table) = self.schema.tables.get(&oid) {
            Some((table.namespace, &table.name))
        } else if let Some(sequence) = self.schema.sequences.get(&oid) {
            Some((sequence.namespace, &sequence.name))
        } else if let Some(found) =
            self.schema.types.get(&oid).filter(|found| matches!(found.kind, TypeKind::Composite(_)))
        {
            Some((found.namespace, &found.name))
        } else if let Some(layout) = LAYOUTS.iter().find(|layout| layout.oid == oid) {
            Some((layout.namespace, layout.name))
        } else {
            let (table, index) = self.indexes().find(|(_, index)| index.oid == oid)?;
            Some((table.namespace, &index.name))
        }
    }

    fn relation_in(self, namespace: u32, name: &str) -> Option<u32> {
        if !self.schema.namespaces.contains_key(&namespace) {
            return find_layout(namespace, name).map(|layout| layout.oid);
        }
        Some(match self.schema.relation_in(namespace, name)? {
            Relation::Index(_, index) => index.oid,
            other => other.definition(),
        })
    }

    /// Returns true if the search path finds the relation by its unqualified name.
    pub(super) fn is_visible(self, namespace: u32, name: &str) -> bool {
        let mut path = self.path(true).into_iter();
        path.find(|oid| *oid == namespace || self.relation_in(*oid, name).is_some()) == Some(namespace)
    }

    pub(super) fn qualified(self, namespace: u32, name: &str) -> String {
        format!("{}.{}", quote_identifier(self.schema.namespace_name(namespace)), quote_identifier(name))
    }

    /// Spells a relation's name, with its namespace only if that is needed.
    pub(super) fn shortest(self, namespace: u32, name: &str) -> String {
        if self.is_visible(namespace, name) {
            quote_identifier(name)
        } else {
            self.qualified(namespace, name)
        }
    }

    /// Returns true if the search path finds the type by its unqualified name.
    pub(super) fn is_type_visible(self, sql_type: SqlType) -> bool {
        let is_found = |name| self.schema.find_type(name, self.search_path) == Some(sql_type.base.into());
        self.schema.name_of_type(sql_type).is_none_or(|(_, name)| is_found(name))
    }

    /// Spells a type as `format_type` does.
    pub(super) fn type_name(self, sql_type: SqlType, modifier: i32) -> String {
        let name = match self.schema.name_of_type(sql_type) {
            None => return sql_type.display(modifier),
            Some((_, name)) if self.is_type_visible(sql_type) => quote_identifier(name),
            Some((namespace, name)) => self.qualified(namespace, name),
        };
        let name = if sql_type.base == BaseType::Vector && modifier > 0 {
            format!("{name}({modifier})")
        } else {
            name
        };
        if sql_type.is_array { format!("{name}[]") } else { name }
    }

    /// Returns the namespace and the name that a type has in `pg_type`.
    pub(super) fn type_entry(self, sql_type: SqlType) -> (u32, String) {
        match self.schema.name_of_type(sql_type) {
            None => (PG_CATALOG, sql_type.name().into()),
            Some((namespace, name)) => {
                (namespace, format!("{}{name}", if sql_type.is_array { "_" } else { "" }))
            }
        }
    }

    /// Returns true if the search path finds a function by its unqualified name.
    pub(super) fn is_function_visible(self, function: &Function) -> bool {
        let name = QualifiedName::new(None, function.name.clone(), 0);
        self.schema.functions_named(&name, self.search_path).iter().any(|found| found.oid == function.oid)
    }

    /// Spells the name of a function that a definition names, with its namespace only if that is needed.
    pub(super) fn function_name(self, oid: u32) -> Option<String> {
        let Some(function) = self.schema.functions.get(&oid) else {
            return built_in_name(oid).map(str::to_owned);
        };
        Some(if self.is_function_visible(function) {
            quote_identifier(&function.name)
        } else {
            self.qualified(function.namespace, &function.name)
        })
    }

    /// Spells types as `regprocedure` does between its parentheses.
    fn type_list(self, oids: impl IntoIterator<Item = u32>) -> String {
        Vec::from_iter(oids.into_iter().filter_map(|oid| self.object_name(BaseType::RegType, oid))).join(",")
    }

    /// Returns the text of an alias of `oid`, such as `regclass`.
    pub(super) fn object_name(self, kind: BaseType, oid: u32) -> Option<String> {
        match kind {
            BaseType::RegClass => self.relation(oid).map(|(namespace, name)| self.shortest(namespace, name)),
            BaseType::RegType if let Some((name, ..)) = PSEUDO_TYPES.iter().find(|own| own.1 == oid) => {
                Some((*name).to_owned())
            }
            BaseType::RegProc if let Some(name) = self.function_name(oid) => Some(name),
            BaseType::RegProcedure if let Some(function) = self.schema.functions.get(&oid) => {
                Some(format!("{}({})", self.function_name(oid)?, self.type_list(function.input_types())))
            }
            BaseType::RegType => self.schema.type_with_oid(oid).map(|sql_type| self.type_name(sql_type, -1)),
            BaseType::RegProc => procedure(oid).map(|own| own.name.clone()),
            BaseType::RegProcedure => procedure(oid).map(|own| format!("{}({})", own.name, own.arguments)),
            _ => Some(self.schema.namespace_name(oid)).filter(|name| !name.is_empty()).map(quote_identifier),
        }
    }

    /// Finds the object that the text of an alias of `oid`, such as `regclass`, names.
    pub(super) fn object_oid(self, kind: BaseType, text: &str) -> SqlResult<u32> {
        match kind {
            BaseType::RegClass => self.relation_oid(text),
            BaseType::RegType => type_oid(self, text),
            BaseType::RegProc => self.procedure_oid(text, text, None),
            BaseType::RegProcedure => {
                let parts = text.trim_end().strip_suffix(')').and_then(|call| call.split_once('('));
                let (name, arguments) = parts.ok_or_else(|| {
                    SqlError::new(SqlState::INVALID_TEXT_REPRESENTATION, "expected a left parenthesis")
                })?;
                self.procedure_oid(text, name, Some(arguments))
            }
            _ => self.namespace_oid(&self.single_name(text)?),
        }
    }

    /// Reads a name that has no namespace.
    pub(super) fn single_name(self, text: &str) -> SqlResult<String> {
        if let (None, name) = self.split_name(text)? { Ok(name) } else { Err(invalid_name()) }
    }

    fn procedure_oid(self, text: &str, name: &str, arguments: Option<&str>) -> SqlResult<u32> {
        let (namespace, name) = self.split_name(name)?;
        let mut defined = self
            .schema
            .functions_named(&QualifiedName::new(namespace.clone(), name.clone(), 0), self.search_path);
        if let Some(list) = arguments.filter(|_| !defined.is_empty()) {
            let types = list
                .split(',')
                .filter(|given| !given.trim().is_empty())
                .map(|given| type_oid(self, given))
                .collect::<SqlResult<Vec<_>>>()?;
            defined.retain(|function| function.input_types() == types);
        }
        let ambiguous = || {
            SqlError::new(SqlState::AMBIGUOUS_FUNCTION, format!("more than one function named \"{text}\""))
        };
        match defined[..] {
            [] => {}
            [only] => return Ok(only.oid),
            _ => return Err(ambiguous()),
        }
        let spell = |given: &str| {
            type_oid(self, given)
                .ok()
                .and_then(SqlType::from_oid)
                .map_or(given.trim().to_owned(), |found| found.to_string())
        };
        let arguments = arguments.map(|list| Vec::from_iter(list.split(',').take(16).map(spell)).join(","));
        let is_built_in = namespace.is_none_or(|namespace| namespace == "pg_catalog");
        let mut found = procedures().iter().filter(|own| {
            is_built_in && own.name == name && arguments.as_ref().is_none_or(|given| *given == own.arguments)
        });
        match (found.next(), found.next()) {
            (Some(only), None) => Ok(only.oid),
            (None, _) => Err(SqlError::new(
                SqlState::UNDEFINED_FUNCTION,
                format!("function \"{text}\" does not exist"),
            )),
            _ => Err(ambiguous()),
        }
    }

    pub(super) fn namespace_oid(self, name: &str) -> SqlResult<u32> {
        let missing =
            || SqlError::new(SqlState::INVALID_SCHEMA_NAME, format!("schema \"{name}\" does not exist"));
        self.schema.namespace_oid(name).ok_or_else(missing)
    }

    fn relation_oid(self, text: &str) -> SqlResult<u32> {
        let (namespace, name) = self.split_name(text)?;
        let (path, prefix) = match namespace {
            Some(namespace) => (vec![self.namespace_oid(&namespace)?], format!("{namespace}.")),
            None => (self.path(true), String::new()),
        };
        path.into_iter().find_map(|namespace| self.relation_in(namespace, &name)).ok_or_else(|| {
            SqlError::new(SqlState::UNDEFINED_TABLE, format!("relation \"{prefix}{name}\" does not exist"))
        })
    }

    /// Splits a name into its optional namespace and its last part.
    fn split_name(self, text: &str) -> SqlResult<(Option<String>, String)> {
        let mut parts = split_identifiers(text, '.').unwrap_or_default();
        let name = parts.pop().ok_or_else(invalid_name)?;
        let namespace = parts.pop();
        match &parts[..] {
            [] => Ok((namespace, name)),
            [database] if *database == self.schema.database.name => Ok((namespace, name)),
            [_] => Err(SqlError::unsupported("a reference to another database")),
            _ => {
                let message = format!("improper relation name (too many dotted names): {text}");
                Err(SqlError::new(SqlState::SYNTAX_ERROR, message))
            }
        }
    }
}

fn type_oid(names: Names<'_>, text: &str) -> SqlResult<u32> {
    let name =
        sql_syntax::parse_type_name(text, &names.schema.database.name).map_err(SqlError::without_position)?;
    if let Some((_, oid, _)) = PSEUDO_TYPES.iter().find(|own| own.0 == name.name && !name.is_array) {
        return Ok(*oid);
    }
    let found = names.schema.find_type(&name.name, names.search_path);
    let found = found.map(|found| if name.is_array { found.array() } else { found });
    found.map(SqlType::oid).filter(|oid| *oid != 0).ok_or_else(|| {
        let brackets = if name.is_array { "[]" } else { "" };
        SqlError::new(SqlState::UNDEFINED_OBJECT, format!("type \"{}{brackets}\" does not exist", name.name))
    })
}

fn invalid_name() -> SqlError {
    SqlError::new(SqlState::INVALID_NAME, "invalid name syntax")
}
