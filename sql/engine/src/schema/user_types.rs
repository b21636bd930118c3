//! The definitions of enum types, composite types and domains, and the lookup of types.
//!
//! A domain is no type of its own in expressions: its values have the type below it. Only a [`DeclaredType`] names it.

use std::sync::Arc;

use serde::{Deserialize, Serialize};
use sql_syntax::ast::{COMMIT_TIMESTAMP_TYPE, QualifiedName};
use sql_types::{BaseType, RecordField, SqlError, SqlResult, SqlType};

use super::{Check, Column, DatabaseSchema, Relation, Table, definition_of, row_type_of};
use crate::{access::Access, stored_expression::StoredExpression};

/// A type that a user has created. Its OID is even, and the next one is not used by any definition.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub(crate) struct UserType {
    pub(crate) oid: u32,
    pub(crate) namespace: u32,
    pub(crate) name: String,
    pub(crate) kind: TypeKind,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) comment: Option<String>,
    #[serde(default, skip_serializing_if = "Access::is_default")]
    pub(crate) access: Access,
}

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub(crate) enum TypeKind {
    /// Has the labels in the order of their ranks.
    Enum(Vec<EnumLabel>),
    /// Stored values have the attributes by position. So attributes are only added at the end.
    Composite(Vec<Column>),
    Domain(Domain),
}

/// A label of an enum type. Rows and keys hold its rank, which therefore never changes.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub(crate) struct EnumLabel {
    pub(crate) oid: u32,
    pub(crate) text: String,
    pub(crate) rank: i64,
}

/// Describes a domain like a table with one column.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub(crate) struct Domain {
    pub(crate) value: Column,
    pub(crate) checks: Vec<Check>,
}

/// The type of a column, a parameter or a variable.
#[derive(Clone, Copy, Debug, PartialEq, Serialize, Deserialize)]
pub(crate) struct DeclaredType {
    pub(crate) sql_type: SqlType,
    pub(crate) modifier: i32,
    /// The OID of the domain whose checks each value must pass. It is odd for an array, and is then that of the array type.
    pub(crate) domain: Option<u32>,
}

impl From<SqlType> for DeclaredType {
    fn from(sql_type: SqlType) -> DeclaredType {
        DeclaredType { sql_type, modifier: -1, domain: None }
    }
}

impl DeclaredType {
    /// Returns the type and the modifier of the values.
    pub(crate) fn target(self) -> (SqlType, i32) {
        (self.sql_type, self.modifier)
    }

    /// Returns the type and the modifier that the catalog shows. A domain has the form of an enum type there.
    pub(crate) fn shown(self) -> (SqlType, i32) {
        self.domain.map_or(self.target(), |oid| {
            (SqlType { base: BaseType::Enum(oid & !1), is_array: oid & 1 == 1 }, -1)
        })
    }

    /// Returns the OID of the definition of this type, unless it is built in.
    pub(crate) fn definition(self) -> Option<u32> {
        definition_of(self.shown().0)
    }
}

/// Describes columns as the fields of a row.
pub(crate) fn fields_of<'c>(columns: impl Iterator<Item = &'c Column>) -> Arc<[RecordField]> {
    columns
        .map(|&Column { ref name, sql_type, modifier, ref collation, .. }| RecordField {
            name: name.clone(),
            collation: collation.clone(),
            sql_type,
            modifier,
        })
        .collect()
}

impl UserType {
    /// Returns the type that the catalog shows.
    pub(crate) fn sql_type(&self) -> SqlType {
        if let TypeKind::Composite(_) = self.kind {
            row_type_of(self.oid)
        } else {
            BaseType::Enum(self.oid).into()
        }
    }

    /// Returns the labels, of which only an enum type has any.
    pub(crate) fn labels(&self) -> &[EnumLabel] {
        if let TypeKind::Enum(labels) = &self.kind { labels } else { &[] }
    }

    pub(crate) fn domain(&self) -> Option<&Domain> {
        if let TypeKind::Domain(domain) = &self.kind { Some(domain) } else { None }
    }

    /// Lists the OIDs of the definitions that this one names.
    pub(crate) fn objects(&self) -> Vec<u32> {
        match &self.kind {
            TypeKind::Enum(_) => Vec::new(),
            TypeKind::Composite(columns) => {
                columns.iter().filter_map(|column| column.declared().definition()).collect()
            }
            TypeKind::Domain(Domain { value, checks }) => {
                let checks = checks.iter().map(|check| &check.expression).flat_map(StoredExpression::objects);
                checks.chain(value.declared().definition()).chain(value.default.objects()).collect()
            }
        }
    }
}

impl Domain {
    /// Returns the table in which the domain's expressions are bound.
    pub(crate) fn table(&self) -> Table {
        Table { columns: vec![self.value.clone()], ..Table::default() }
    }
}

impl DatabaseSchema {
    /// Returns the first type with this name along the search path. It finds no row types of tables.
    pub(crate) fn find_user_type(&self, name: &QualifiedName, search_path: &[String]) -> Option<&UserType> {
        self.namespaces_for(name, search_path)
            .into_iter()
            .find_map(|namespace| self.user_type_in(namespace, &name.name))
    }

    fn user_type_in(&self, namespace: u32, name: &str) -> Option<&UserType> {
        self.types.values().map(Arc::as_ref).find(|found| found.namespace == namespace && found.name == name)
    }

    /// Finds the [shown](DeclaredType::shown) type by the name that a [`TypeName`](sql_syntax::ast::TypeName) has. Built-in types come first.
    pub(crate) fn find_type(&self, name: &str, search_path: &[String]) -> Option<SqlType> {
        let find_in = |namespace, name: &str| match self.user_type_in(namespace, name) {
            Some(found) => Some(found.sql_type()),
            None if let Some(found) = SqlType::from_name(name).filter(|found| !found.is_array)
                && found.base.extension().and_then(|own| self.extension(own)) == Some(namespace) =>
            {
                Some(found)
            }
            None => match self.relation_in(namespace, name)? {
                Relation::Table(table) | Relation::View(table) if !self.database.is_googlesql => {
                    Some(row_type_of(table.oid))
                }
                _ => None,
            },
        };
        let find = |schema: Option<&str>, name: &str| {
            let qualified = QualifiedName::new(schema.map(str::to_owned), name.into(), 0);
            self.namespaces_for(&qualified, search_path)
                .into_iter()
                .find_map(|namespace| find_in(namespace, name))
        };
        let qualified =
            || name.match_indices('.').find_map(|(at, _)| find(Some(&name[..at]), &name[at + 1..]));
        let commit_timestamp = (name == COMMIT_TIMESTAMP_TYPE).then_some(SqlType::TIMESTAMPTZ);
        SqlType::from_name(name)
            .filter(|found| found.base.extension().is_none())
            .or(commit_timestamp)
            .or_else(qualified)
            .or_else(|| find(None, name))
    }

    pub(crate) fn domain(&self, oid: u32) -> Option<&Domain> {
        self.types.get(&oid)?.domain()
    }

    pub(crate) fn domains(&self) -> impl Iterator<Item = (&UserType, &Domain)> {
        self.types.values().filter_map(|found| Some((&**found, found.domain()?)))
    }

    /// Returns the domain of the elements, if a domain is an array of another one, or is based on such an array.
    pub(crate) fn element_domain(&self, oid: Option<u32>) -> Option<u32> {
        let lowest = self.domains_from(oid).last().map_or(oid, |(_, domain)| domain.value.domain);
        lowest.map(|array| array & !1)
    }

    /// Lists a domain, its base type if that is a domain too, and so on.
    pub(crate) fn domains_from(&self, oid: Option<u32>) -> impl Iterator<Item = (&UserType, &Domain)> {
        let find =
            |oid: Option<u32>| self.types.get(&oid?).and_then(|found| Some((&**found, found.domain()?)));
        std::iter::successors(find(oid), move |(_, domain)| find(domain.value.domain))
    }

    /// Reverses [`DeclaredType::shown`].
    pub(crate) fn declared(&self, shown: SqlType) -> SqlResult<DeclaredType> {
        match shown.enum_oid().and_then(|oid| Some((oid, self.domain(oid)?))) {
            None => Ok(shown.into()),
            Some((_, domain)) if shown.is_array && domain.value.sql_type.is_array => {
                Err(SqlError::unsupported("an array of a domain of arrays"))
            }
            Some((_, domain)) if shown.is_array => Ok(DeclaredType {
                domain: Some(shown.oid()),
                sql_type: domain.value.sql_type.array(),
                modifier: domain.value.modifier,
            }),
            Some((oid, domain)) => Ok(DeclaredType { domain: Some(oid), ..domain.value.declared() }),
        }
    }

    /// Returns the namespace and the name of a type that is not built in, also for the type of its arrays.
    pub(crate) fn name_of_type(&self, sql_type: SqlType) -> Option<(u32, &str)> {
        if let Some(extension) = sql_type.base.extension() {
            return Some((self.extension(extension)?, SqlType::from(sql_type.base).name()));
        }
        let oid = definition_of(sql_type)?;
        match self.types.get(&oid) {
            Some(found) => (found.sql_type().base == sql_type.base).then_some((found.namespace, &found.name)),
            None => self
                .tables
                .get(&oid)
                .filter(|_| sql_type.base.is_row())
                .map(|table| (table.namespace, &*table.name)),
        }
    }

    /// Returns the attributes of a composite type, or the columns of a table, without the dropped ones.
    pub(crate) fn attributes(&self, sql_type: SqlType) -> SqlResult<impl Iterator<Item = &Column> + Clone> {
        let oid = definition_of(sql_type).unwrap_or_default();
        let (columns, order) = match (self.tables.get(&oid), self.types.get(&oid).map(|found| &found.kind)) {
            (Some(table), _) => (&table.columns, &table.column_order[..]),
            (_, Some(TypeKind::Composite(columns))) => (columns, &[][..]),
            _ => return Err(SqlError::undefined_type(sql_type.oid())),
        };
        Ok(super::tables::live_in_order(columns, order).map(|(_, column)| column))
    }

    /// Returns whether values of a type may have attributes with domains.
    pub(crate) fn has_domains_in(&self, sql_type: SqlType) -> bool {
        let has_domain = |column: &Column| column.domain.is_some() || column.sql_type.base.is_row();
        matches!(sql_type.base, BaseType::Composite(_))
            && self.attributes(sql_type).is_ok_and(|mut columns| columns.any(has_domain))
    }

    /// Returns the type with this OID, if it exists.
    pub(crate) fn type_with_oid(&self, oid: u32) -> Option<SqlType> {
        SqlType::try_from(oid)
            .ok()
            .filter(|found| !found.base.is_user_defined() || self.name_of_type(*found).is_some())
    }

    /// Lists the types that are not built in, without those of their arrays.
    pub(crate) fn user_types(&self) -> impl Iterator<Item = SqlType> {
        self.types.values().map(|found| found.sql_type()).chain(self.tables.keys().copied().map(row_type_of))
    }

    /// Puts the names of types into an error. A [`SqlType`] alone can show only the OID of a user's type.
    pub(crate) fn name_types(&self, mut error: SqlError) -> SqlError {
        let fields = &mut *error;
        let texts = [&mut fields.message].into_iter().chain(&mut fields.detail).chain(&mut fields.hint);
        let starts = [BaseType::Enum(0), BaseType::Composite(0)]
            .map(|base| format!("{}(", SqlType::from(base).name()));
        for text in
            texts.filter(|text| text.len() < 10_000 && starts.iter().any(|start| text.contains(start)))
        {
            for sql_type in self.user_types() {
                *text =
                    text.replace(&sql_type.to_string(), self.name_of_type(sql_type).unwrap_or_default().1);
            }
        }
        error
    }
}
