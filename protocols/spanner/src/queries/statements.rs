//! Parses and prepares a statement of a request, and decodes its parameters. In PostgreSQL's dialect, `$1` has the name `p1`.

use std::{collections::BTreeMap, sync::Arc};

use bytes::Bytes;
use prost::Message;
use sql::{ParsedStatement, PreparedSql, SqlSession, StatementKind};
use sql_types::{Datum, SqlError, SqlResult, SqlState, SqlType, TypeTree};

use crate::{
    failure::{Failure, Outcome},
    messages::{StructType, Type},
    tokens::checksum,
    values::{WireValue, declared_type, field_of, type_of},
    wire::{self, malformed, put_bytes},
};

/// The fields `sql`, `params` and `param_types` of an `ExecuteSqlRequest`.
pub(super) const SQL_REQUEST_FIELDS: [u32; 3] = [3, 4, 5];
/// The same fields of a statement in a batch.
pub(super) const STATEMENT_FIELDS: [u32; 3] = [1, 2, 3];
/// The field of a `google.protobuf.Struct` that has its entries, and those of an entry.
const ENTRIES: u32 = 1;
const KEY: u32 = 1;
const VALUE: u32 = 2;

/// Maximum length of a statement, in bytes. Spanner allows a million characters.
const MAX_TEXT_BYTES: usize = 1 << 20;
/// Maximum length of a query that reads a change stream, in bytes.
const MAX_STREAM_QUERY_BYTES: usize = 4 << 10;
/// Maximum number of parameters, as in Spanner.
const MAX_PARAMETERS: usize = 950;
/// Maximum length of the name of a parameter, in bytes.
const MAX_NAME_BYTES: usize = 128;
/// Maximum size of the declaration of one parameter, in bytes.
const MAX_TYPE_BYTES: usize = 16 << 10;

/// A statement with its parameters, as a client has sent them.
#[derive(Clone)]
pub(crate) struct Statement {
    text: String,
    /// The encoded values, by the names of their parameters in lower case.
    values: BTreeMap<String, Bytes>,
    /// The encoded types, by the same names.
    types: BTreeMap<String, Bytes>,
    pub(super) checksum: u64,
}

/// Returns the values of a map of parameters, as parts of `message`.
fn by_name<'a>(
    message: &Bytes,
    entries: impl Iterator<Item = SqlResult<&'a [u8]>>,
) -> SqlResult<BTreeMap<String, Bytes>> {
    let mut values = BTreeMap::new();
    for (count, entry) in entries.enumerate() {
        let mut parts = wire::fields(entry?);
        let (mut name, mut value) = (None, &[][..]);
        for part in parts.by_ref().take(2) {
            match part? {
                (KEY, wire::Content::Bytes(bytes)) if bytes.len() <= MAX_NAME_BYTES => {
                    name = Some(wire::text(bytes)?)
                }
                (VALUE, wire::Content::Bytes(bytes)) => value = bytes,
                _ => {}
            }
        }
        let name = name.filter(|_| count < MAX_PARAMETERS && parts.next().is_none());
        if name
            .is_none_or(|name| values.insert(name.to_ascii_lowercase(), message.slice_ref(value)).is_some())
        {
            return Err(malformed(format_args!(
                "there can be {MAX_PARAMETERS} parameters, with different names of up to {MAX_NAME_BYTES} bytes"
            )));
        }
    }
    Ok(values)
}

/// A statement with a plan.
pub(super) struct Prepared {
    pub(super) sql: Arc<PreparedSql>,
    /// The name and the type of each parameter.
    parameters: Vec<(String, TypeTree)>,
    /// The parameters whose types the client has not declared, if there are any.
    pub(super) undeclared: Option<StructType>,
}

impl Statement {
    /// Returns a statement without parameters.
    pub(crate) fn of_text(text: String) -> Statement {
        Statement { text, values: BTreeMap::new(), types: BTreeMap::new(), checksum: 0 }
    }

    /// Returns `false` if the statement surely reads no change stream.
    pub(super) fn may_read_change_stream(&self) -> bool {
        self.text.len() <= MAX_STREAM_QUERY_BYTES
            && self.text.as_bytes().windows(5).any(|word| word.eq_ignore_ascii_case(b"read_"))
    }

    /// Takes a statement from the fields of a message with these `numbers`.
    pub(super) fn new(message: Bytes, [text, values, types]: [u32; 3]) -> Outcome<Statement> {
        let text = wire::single(&message, text)?;
        if text.len() > MAX_TEXT_BYTES {
            return Err(Failure::invalid(format!("the statement has more than {MAX_TEXT_BYTES} bytes")));
        }
        let entries = wire::fields(wire::single(&message, values)?).map(|field| match field? {
            (ENTRIES, wire::Content::Bytes(entry)) => Ok(entry),
            _ => Err(malformed("the parameters have an unknown field")),
        });
        let (values, types) =
            (by_name(&message, entries)?, by_name(&message, wire::repeated(&message, types))?);
        // Clients encode a map in any order, also when they repeat a request.
        let add = |sum: u64, (name, bytes): (&String, &Bytes)| {
            checksum(&[&sum.to_be_bytes(), name.as_bytes(), bytes])
        };
        let checksum = values.iter().chain(&types).fold(checksum(&[text]), add);
        Ok(Statement { text: wire::text(text)?.to_owned(), values, types, checksum })
    }

    pub(super) fn failure(&self, session: &SqlSession, mut error: SqlError) -> Failure {
        // In GoogleSQL, whatever is wrong with the text of a statement is INVALID_ARGUMENT.
        if error.code.0.starts_with(b"42")
            && error.code != SqlState::INSUFFICIENT_PRIVILEGE
            && session.environment().is_googlesql()
        {
            error.code = SqlState::SYNTAX_ERROR;
        }
        Failure::in_text(error, &self.text)
    }

    /// Parses the statement, which must be of one of these `kinds`.
    pub(super) async fn parse(
        &self,
        session: &mut SqlSession,
        kinds: &[StatementKind],
    ) -> Outcome<ParsedStatement> {
        let parsed = parse_one(session, &self.text).await?;
        match parsed.kind() {
            kind if kinds.contains(&kind) => Ok(parsed),
            StatementKind::Query => Err(Failure::invalid("a batch can only have DML")),
            StatementKind::Change => Err(Failure::invalid("DML needs a read-write transaction")),
            StatementKind::Definition | StatementKind::Other => {
                Err(Failure::unsupported("a statement that is neither a query nor DML in this call"))
            }
        }
    }

    /// Returns the type that the client has declared for a parameter, or that its value shows.
    fn known_type(&self, name: &str, is_googlesql: bool) -> SqlResult<Option<TypeTree>> {
        let declared = self.types.get(name).map_or(&[][..], |declared| declared);
        if declared.len() > MAX_TYPE_BYTES {
            return Err(malformed("the type of a parameter is too long"));
        } else if let Some(tree) = declared_type(&Type::decode(declared).map_err(malformed)?, is_googlesql)? {
            return Ok(Some(tree));
        }
        Ok(match self.values.get(name).map(|value| WireValue::parse(value)).transpose()? {
            Some(WireValue::Bool(_)) => Some(SqlType::BOOL.into()),
            Some(WireValue::Number(_)) => Some(SqlType::FLOAT8.into()),
            _ => None,
        })
    }

    /// Returns the names `p1`, `p2` and so on, up to the last one that the request has.
    fn numbered_names(&self) -> SqlResult<Vec<String>> {
        let number = |name: &String| {
            name.strip_prefix('p')?.parse().ok().filter(|number| (1..=MAX_PARAMETERS).contains(number))
        };
        let last = self
            .values
            .keys()
            .chain(self.types.keys())
            .try_fold(0, |last: usize, name| Some(last.max(number(name)?)));
        let last = last.ok_or_else(|| {
            malformed(format_args!("the names of parameters must be p1 to p{MAX_PARAMETERS}"))
        })?;
        Ok((1..=last).map(|number| format!("p{number}")).collect())
    }

    pub(super) async fn prepare(
        &self,
        session: &mut SqlSession,
        parsed: ParsedStatement,
    ) -> Outcome<Prepared> {
        let is_googlesql = session.environment().is_googlesql();
        let mut names = if is_googlesql { parsed.parameter_names().to_vec() } else { self.numbered_names()? };
        let known =
            || names.iter().map(|name| self.known_type(name, is_googlesql)).collect::<SqlResult<Vec<_>>>();
        let types = session.supervisor().run(known).await?;
        let sql = session
            .prepare_with_fields(parsed, types.clone())
            .await
            .map_err(|error| self.failure(session, error))?;
        if sql.parameter_types().len() > MAX_PARAMETERS {
            return Err(Failure::invalid(format!("the statement has more than {MAX_PARAMETERS} parameters")));
        }
        names.extend((names.len()..sql.parameter_types().len()).map(|place| format!("p{}", place + 1)));
        let trees = sql.parameter_types().iter().zip(types.into_iter().chain(std::iter::repeat(None)));
        let parameters = Vec::from_iter(
            names.into_iter().zip(trees.map(|(found, known)| known.unwrap_or((*found).into()))),
        );
        let undeclared = parameters.iter().filter(|(name, _)| !self.types.contains_key(name));
        let fields = Vec::from_iter(
            undeclared.map(|(name, tree)| field_of(name, type_of(tree.sql_type, &tree.fields, is_googlesql))),
        );
        Ok(Prepared { sql, parameters, undeclared: (!fields.is_empty()).then_some(StructType { fields }) })
    }

    /// Returns whether the text may use a parameter. It also finds one in a string or a comment.
    fn mentions(&self, number: usize) -> SqlResult<bool> {
        sql_types::count_steps(self.text.len())?;
        let name = format!("${number}");
        Ok(self
            .text
            .match_indices(&name)
            .any(|(at, _)| !self.text[at + name.len()..].starts_with(|next: char| next.is_ascii_digit())))
    }

    /// Decodes the values of the parameters.
    pub(super) async fn parameters(&self, session: &SqlSession, prepared: &Prepared) -> Outcome<Vec<Datum>> {
        let environment = session.environment();
        let decode = |(number, (name, tree)): (usize, &(String, TypeTree))| match self.values.get(name) {
            Some(value) => {
                WireValue::parse(value)?.decode_tree(tree, environment).map_err(|error| match error.code {
                    SqlState::OBJECT_NOT_IN_PREREQUISITE_STATE
                        if !(environment.is_googlesql() && self.types.contains_key(name)) =>
                    {
                        malformed(format_args!("the parameter {name}: {}", error.message))
                    }
                    _ => error,
                })
            }
            None if environment.is_googlesql() || self.mentions(number)? => {
                Err(malformed(format_args!("the parameter {name} has no value")))
            }
            None => Ok(Datum::Null),
        };
        Ok(session
            .supervisor()
            .run(|| (1..).zip(&prepared.parameters).map(decode).collect::<SqlResult<_>>())
            .await?)
    }
}

/// Parses a text that must have exactly one statement.
pub(crate) async fn parse_one(session: &mut SqlSession, text: &str) -> Outcome<ParsedStatement> {
    let statements = session.parse(text).await.map_err(|error| Failure::in_text(error, text))?;
    let [only] =
        statements.try_into().map_err(|_| Failure::invalid("the text must have exactly one statement"))?;
    Ok(only)
}

/// Returns the encoded `query_stats` of a statement that has returned this number of rows.
pub(super) fn query_stats(rows: u64) -> Bytes {
    let (mut entry, mut stats) = (Vec::new(), Vec::new());
    put_bytes(KEY, b"rows_returned", &mut entry);
    put_bytes(VALUE, &WireValue::Text(&rows.to_string()).encode(), &mut entry);
    put_bytes(ENTRIES, &entry, &mut stats);
    stats.into()
}

/// Returns the number of rows in the tag of `INSERT`, `UPDATE` or `DELETE`.
pub(super) fn changed_rows(tag: &str) -> u64 {
    tag.rsplit(' ').next().and_then(|count| count.parse().ok()).unwrap_or(0)
}
