//! Executes DESCRIBE, which lists the elements of the schema or returns the statements that create them.
//!
//! As in Cassandra, names are looked up when the statement is executed, not when it is prepared. Unlike in Cassandra,
//! the result always has a single page.

pub(crate) mod create_text;

use std::{net::SocketAddr, sync::Arc};

use api::{Cluster, Index, Keyspace, NodeDescriptor, Ring, Table, UserType};
use core_types::Token;

use super::{Executor, result_builder::WHOLE_BYTES};
use crate::{
    cql_error::CqlError,
    messages::{ColumnSpec, ResultMetadata, ResultRows},
    syntax::{Describe, DescribeTarget, ElementKind, TableName, quoted_name},
    token_replicas::replicas_by_token,
    types::{
        CqlType, Native,
        composite::{join_collection, join_map, put_value},
    },
};

/// Columns of the result. The last column is omitted if the statement only asks for names.
const COLUMNS: [&str; 4] = ["keyspace_name", "type", "name", "create_statement"];

/// Returns the result of a DESCRIBE. `current` is the keyspace that the client has selected with `USE`.
///
/// # Errors
/// Fails if there is no element with the given name, or if the result is too large.
pub(super) fn rows(
    executor: &Executor,
    describe: &Describe,
    current: Option<&str>,
) -> Result<ResultRows, CqlError> {
    let is_system = |keyspace: &str| executor.virtual_tables.has_keyspace(keyspace);
    let (schema, system) = (executor.store.catalog.schema(), executor.virtual_tables.keyspaces());
    let mut all: Vec<&Keyspace> = schema.keyspaces.values().map(|keyspace| &**keyspace).collect();
    all.extend(&system);
    all.sort_by_key(|keyspace| keyspace.name.to_lowercase());
    let keyspaces = Keyspaces { all, current };
    let elements: Vec<SchemaElement<'_>> = match &describe.target {
        DescribeTarget::Cluster => {
            let selected = current.and_then(|name| schema.keyspaces.get(name));
            return Ok(cluster(&executor.store.catalog.cluster(), selected.map(|keyspace| &*keyspace.ring)));
        }
        DescribeTarget::Keyspaces => keyspaces.all.iter().copied().map(SchemaElement::Keyspace).collect(),
        DescribeTarget::Schema { full } => {
            let mut elements = Vec::new();
            for keyspace in keyspaces.all.iter().filter(|keyspace| *full || !is_system(&keyspace.name)) {
                elements.extend(with_elements(keyspace)?);
            }
            elements
        }
        DescribeTarget::Keyspace { name, only } => {
            let keyspace = keyspaces.resolve(name.as_deref())?;
            if *only { vec![SchemaElement::Keyspace(keyspace)] } else { with_elements(keyspace)? }
        }
        DescribeTarget::All(kind) => {
            let searched = match current {
                Some(name) => vec![keyspaces.find(name)?],
                None => keyspaces.all.clone(),
            };
            searched.into_iter().flat_map(|keyspace| elements_of_kind(*kind, keyspace)).collect()
        }
        DescribeTarget::One(kind, name) => {
            find(*kind, keyspaces.resolve(name.keyspace.as_deref())?, &name.name)?.with_indexes()
        }
        DescribeTarget::Any(name) => keyspaces.find_any(name)?,
    };
    element_rows(&elements, describe)
}

/// Returns a result with one row for each element.
fn element_rows(elements: &[SchemaElement<'_>], describe: &Describe) -> Result<ResultRows, CqlError> {
    let only_names = matches!(describe.target, DescribeTarget::Keyspaces | DescribeTarget::All(_));
    let mut cells = Vec::new();
    for element in elements {
        put_value(&mut cells, Some(quoted_name(&element.keyspace().name).as_bytes()));
        put_value(&mut cells, Some(element.kind().as_bytes()));
        put_value(&mut cells, Some(quoted_name(element.name()).as_bytes()));
        if !only_names {
            put_value(&mut cells, Some(element.create_text(describe.with_internals).as_bytes()));
        }
        if cells.len() > WHOLE_BYTES {
            return Err(CqlError::Invalid(format!(
                "The result is larger than {WHOLE_BYTES} bytes; describe fewer elements at once"
            )));
        }
    }
    let columns = text_columns(if only_names { &COLUMNS[..3] } else { &COLUMNS[..] });
    Ok(result(columns, elements.len(), cells))
}

/// The keyspaces to which a DESCRIBE can refer.
struct Keyspaces<'a> {
    /// All keyspaces, sorted by name.
    all: Vec<&'a Keyspace>,
    /// The keyspace that the client has selected with `USE`.
    current: Option<&'a str>,
}

impl<'a> Keyspaces<'a> {
    fn find(&self, name: &str) -> Result<&'a Keyspace, CqlError> {
        let found = self.all.iter().copied().find(|keyspace| keyspace.name == name);
        found.ok_or_else(|| CqlError::Invalid(format!("'{name}' not found in keyspaces")))
    }

    /// Returns the keyspace `name`, or the current keyspace if `name` is `None`.
    fn resolve(&self, name: Option<&str>) -> Result<&'a Keyspace, CqlError> {
        match name.or(self.current) {
            Some(name) => self.find(name),
            None => Err(CqlError::invalid("No keyspace specified and no current keyspace")),
        }
    }

    /// Returns the keyspace of this name with its elements, or the table or index of this name.
    fn find_any(&self, name: &TableName) -> Result<Vec<SchemaElement<'a>>, CqlError> {
        if name.keyspace.is_none()
            && let Ok(keyspace) = self.find(&name.name)
        {
            return with_elements(keyspace);
        }
        let keyspace = self.find(name.keyspace.as_deref().or(self.current).unwrap_or(&name.name))?;
        let found = find(ElementKind::Table, keyspace, &name.name)
            .or_else(|_| find(ElementKind::Index, keyspace, &name.name));
        let not_found =
            |_| CqlError::Invalid(format!("'{}' not found in keyspace '{}'", name.name, keyspace.name));
        found.map(SchemaElement::with_indexes).map_err(not_found)
    }
}

/// An element of the schema, preceded by the elements that contain it.
#[derive(Clone, Copy)]
enum SchemaElement<'a> {
    Keyspace(&'a Keyspace),
    Type(&'a Keyspace, &'a UserType),
    Table(&'a Keyspace, &'a Table),
    Index(&'a Keyspace, &'a Table, &'a Index),
}

impl SchemaElement<'_> {
    /// Returns the element. If it is a table, its indexes follow.
    fn with_indexes(self) -> Vec<Self> {
        let mut elements = vec![self];
        if let SchemaElement::Table(keyspace, table) = self {
            let indexes = table.indexes.iter().map(|index| SchemaElement::Index(keyspace, table, index));
            elements.extend(indexes);
            elements[1..].sort_by_key(|index| index.name().to_lowercase());
        }
        elements
    }

    fn keyspace(&self) -> &Keyspace {
        match self {
            SchemaElement::Keyspace(keyspace)
            | SchemaElement::Type(keyspace, _)
            | SchemaElement::Table(keyspace, _)
            | SchemaElement::Index(keyspace, ..) => keyspace,
        }
    }

    /// Returns the name of the element's kind in the result.
    fn kind(&self) -> &'static str {
        match self {
            SchemaElement::Keyspace(_) => "keyspace",
            SchemaElement::Type(..) => "type",
            SchemaElement::Table(..) => "table",
            SchemaElement::Index(..) => "index",
        }
    }

    fn name(&self) -> &str {
        match self {
            SchemaElement::Keyspace(keyspace) => &keyspace.name,
            SchemaElement::Type(_, user_type) => &user_type.name,
            SchemaElement::Table(_, table) => &table.name,
            SchemaElement::Index(_, _, index) => &index.name,
        }
    }

    fn create_text(&self, with_internals: bool) -> String {
        match self {
            SchemaElement::Keyspace(keyspace) => create_text::keyspace(keyspace),
            SchemaElement::Type(keyspace, user_type) => create_text::user_type(keyspace, user_type),
            SchemaElement::Table(keyspace, table) => create_text::table(keyspace, table, with_internals),
            SchemaElement::Index(keyspace, table, index) => create_text::index(keyspace, table, index),
        }
    }
}

/// Returns all elements of one kind in a keyspace, sorted by name.
fn elements_of_kind(kind: ElementKind, keyspace: &Keyspace) -> Vec<SchemaElement<'_>> {
    let mut elements: Vec<SchemaElement<'_>> = match kind {
        ElementKind::Table => {
            keyspace.tables.values().map(|table| SchemaElement::Table(keyspace, table)).collect()
        }
        ElementKind::Type => {
            keyspace.types.values().map(|user_type| SchemaElement::Type(keyspace, user_type)).collect()
        }
        ElementKind::Index => {
            let tables = keyspace.tables.values().map(|table| SchemaElement::Table(keyspace, table));
            tables.flat_map(|table| table.with_indexes().split_off(1)).collect()
        }
        // Holdfast does not support these elements yet, so there are none.
        ElementKind::Function | ElementKind::Aggregate | ElementKind::View => Vec::new(),
    };
    elements.sort_by_key(|element| element.name().to_lowercase());
    elements
}

fn find<'a>(kind: ElementKind, keyspace: &'a Keyspace, name: &str) -> Result<SchemaElement<'a>, CqlError> {
    let found = elements_of_kind(kind, keyspace).into_iter().find(|element| element.name() == name);
    found.ok_or_else(|| {
        let keyspace = &keyspace.name;
        CqlError::Invalid(match kind {
            ElementKind::Table => format!("Table '{name}' not found in keyspace '{keyspace}'"),
            ElementKind::Type => format!("User defined type '{name}' not found in '{keyspace}'"),
            ElementKind::Function => format!("User defined function '{name}' not found in '{keyspace}'"),
            ElementKind::Aggregate => format!("User defined aggregate '{name}' not found in '{keyspace}'"),
            ElementKind::Index => format!("Table for existing index '{name}' not found in '{keyspace}'"),
            ElementKind::View => format!("Materialized view '{name}' not found in '{keyspace}'"),
        })
    })
}

/// Returns a keyspace and all its elements, in an order in which they can be created.
///
/// # Errors
/// Fails if the catalog is corrupt.
fn with_elements(keyspace: &Keyspace) -> Result<Vec<SchemaElement<'_>>, CqlError> {
    let types = user_types_in_order(keyspace)?.into_iter();
    let mut elements = vec![SchemaElement::Keyspace(keyspace)];
    elements.extend(types.map(|user_type| SchemaElement::Type(keyspace, user_type)));
    let tables = elements_of_kind(ElementKind::Table, keyspace);
    elements.extend(tables.into_iter().flat_map(SchemaElement::with_indexes));
    Ok(elements)
}

/// Returns the user-defined types of a keyspace. A type comes after the types that it uses.
///
/// # Errors
/// Fails if the catalog is corrupt.
pub(crate) fn user_types_in_order(keyspace: &Keyspace) -> Result<Vec<&UserType>, CqlError> {
    let mut names = Vec::new();
    for name in keyspace.types.keys() {
        let ty = CqlType::parse(&quoted_name(name))?.with_user_types(&keyspace.name, &keyspace.types)?;
        add_user_types(&ty, &mut names);
    }
    Ok(names.iter().filter_map(|name| keyspace.types.get(name)).map(|user_type| &**user_type).collect())
}

/// Adds the names of all user-defined types in `ty` that `names` does not contain yet. A type comes after the types
/// that it uses.
fn add_user_types(ty: &CqlType, names: &mut Vec<String>) {
    for part in ty.parts() {
        add_user_types(part, names);
    }
    if let CqlType::Udt(udt) = ty
        && !names.contains(&udt.name)
    {
        names.push(udt.name.clone());
    }
}

/// Returns the result of DESCRIBE CLUSTER. With the ring of a keyspace, the result also has the replicas of each token
/// range.
fn cluster(cluster: &Cluster, ring: Option<&Ring>) -> ResultRows {
    let mut columns = text_columns(&["cluster", "partitioner", "snitch"]);
    let mut cells = Vec::new();
    // Holdfast has no snitch. The last value is the snitch of Cassandra's default configuration.
    for value in [cluster.name.as_str(), "Murmur3Partitioner", "DynamicEndpointSnitch"] {
        put_value(&mut cells, Some(value.as_bytes()));
    }
    if let Some(ring) = ring {
        let text = CqlType::Native(Native::Text);
        let ty = CqlType::Map(Box::new(text.clone()), Box::new(CqlType::List(Box::new(text))));
        columns.push(ColumnSpec { name: "range_ownership".into(), ty });
        put_value(&mut cells, Some(&join_map(&range_ownership(cluster, ring))));
    }
    result(columns, 1, cells)
}

/// Returns the last token of each range as text, with a serialized list of the addresses of its replicas. The tokens
/// are sorted as text.
fn range_ownership(cluster: &Cluster, ring: &Ring) -> Vec<(String, Vec<u8>)> {
    let address = |node: &NodeDescriptor| {
        let address = node.addresses.get(crate::NAME);
        address.map(|(ip, port)| format!("/{}", SocketAddr::new(*ip, *port)))
    };
    let range = |(token, replicas): (Token, Vec<&NodeDescriptor>)| {
        let addresses: Vec<String> = replicas.into_iter().filter_map(address).collect();
        (token.to_string(), join_collection(&addresses))
    };
    let mut ranges: Vec<(String, Vec<u8>)> =
        replicas_by_token(cluster, ring).into_iter().map(range).collect();
    ranges.sort_unstable();
    ranges
}

fn text_columns(names: &[&str]) -> Vec<ColumnSpec> {
    names.iter().map(|name| ColumnSpec { name: (*name).into(), ty: CqlType::Native(Native::Text) }).collect()
}

fn result(columns: Vec<ColumnSpec>, count: usize, cells: Vec<u8>) -> ResultRows {
    ResultRows {
        metadata: Arc::new(ResultMetadata { keyspace: "system".into(), table: "describe".into(), columns }),
        count: u32::try_from(count).unwrap_or(u32::MAX),
        cells,
        paging_state: None,
    }
}
