//! Runs test scripts. A script is a text file with statements and their expected outcomes:
//!
//! ```text
//! SELECT ...            a statement, on one line
//!   outcome             its outcome: rows, an error, or `ok`
//! @ bind 1, 'x', null   values for the next statement: constants or `unset`
//! @ page 2              page size from now on (0: no paging); each page is shown separately
//! @ filtering strict    setting `cql.filtering` from now on
//! @ budget 10           maximum number of rows to filter from now on
//! @ consistency quorum  consistency level from now on
//! @ timestamp 5         timestamp of the client from now on (0: none)
//! @ advance 10          advances the clock by this many seconds
//! ```

use std::{fmt::Write, sync::Arc, time::Duration};

use api::{Completion, Consistency, Keyspace, Store, future_of};
use bytes::Bytes;
use core_types::to_hex;
use protocol_common::Authenticator;
use runtime::{Clock, Entropy};
use tokio::runtime::Runtime;

use crate::{
    cql_error::CqlError,
    executor::{Executor, PreparedStatement},
    messages::{
        BoundValue, BoundValues, ChangeKind, ChangeTarget, PendingRows, ResultBody, ResultRows,
        SchemaChanged, StatementOutcome, StatementRequest, StatementResult, VirtualTables,
    },
    settings::{ExecutorSettings, Filtering, FilteringBudget},
    syntax::{self, Statement, Term},
    table_metadata::TableMetadata,
    types::{
        CqlType, Native,
        composite::{join_collection, join_tuple, join_vector, split_tuple},
        literal_value,
    },
};

/// Provides a single system table with a few rows.
struct OneTable(Arc<TableMetadata>);

impl OneTable {
    fn new() -> OneTable {
        use api::ColumnKind::{Clustering, PartitionKey, Regular};
        let columns = [
            ("keyspace_name", PartitionKey, "text"),
            ("table_name", Clustering { descending: false }, "text"),
            ("flags", Regular, "frozen<set<text>>"),
            ("size", Regular, "int"),
        ];
        OneTable(Arc::new(TableMetadata::define("system_schema", "tables", columns).unwrap()))
    }
}

impl VirtualTables for OneTable {
    fn has_keyspace(&self, keyspace: &str) -> bool {
        keyspace == "system_schema"
    }

    fn keyspaces(&self) -> Vec<Keyspace> {
        // The same scripts run with every store, so DESCRIBE only shows the keyspaces that they create.
        Vec::new()
    }

    fn table(&self, keyspace: &str, name: &str) -> Option<Arc<TableMetadata>> {
        (keyspace == "system_schema" && name == "tables").then(|| self.0.clone())
    }

    fn rows<'a>(&'a self, _: &'a TableMetadata, _: Option<&'a [Bytes]>) -> PendingRows<'a> {
        let text = |text: &'static str| Some(Bytes::from_static(text.as_bytes()));
        let row = |keyspace, table, size: Option<i32>| {
            // Regular columns are sorted by name.
            let flags = Some(Bytes::from_static(b"\0\0\0\x01\0\0\0\x08compound"));
            vec![
                text(keyspace),
                text(table),
                flags,
                size.map(|size| Bytes::copy_from_slice(&size.to_be_bytes())),
            ]
        };
        let rows =
            [row("a", "t2", Some(2)), row("b", "t3", None), row("a", "t1", Some(1)), row("c", "t4", Some(4))];
        Box::pin(std::future::ready(Ok(Vec::from(rows))))
    }
}

pub(super) struct StatementRunner {
    store: Store,
    executor: Arc<Executor>,
    runtime: Runtime,
    clock: Clock,
    settings: ExecutorSettings,
    keyspace: Option<String>,
    request: StatementRequest,
}

impl StatementRunner {
    pub(super) fn new(store: Store, clock: Clock) -> StatementRunner {
        let settings = ExecutorSettings::default();
        let executor = new_executor(&store, &clock, settings.clone());
        let request = StatementRequest::default();
        let runtime = runtime::task::runtime(1).unwrap();
        StatementRunner { store, executor, runtime, clock, settings, keyspace: None, request }
    }

    /// Runs a script. Returns the script with the actual outcomes instead of the expected ones.
    pub(super) fn run_script(&mut self, script: &str) -> String {
        let mut output = String::new();
        for line in script.lines().filter(|line| !line.starts_with("  ")) {
            output.push_str(line);
            output.push('\n');
            if let Some(directive) = line.strip_prefix("@ ") {
                self.apply_directive(directive);
            } else if !line.is_empty() && !line.starts_with('#') {
                self.run_statement(line, &mut output);
            }
        }
        output
    }

    fn apply_directive(&mut self, directive: &str) {
        let (word, rest) = directive.split_once(' ').unwrap();
        let number = || rest.parse::<u64>().unwrap();
        match word {
            "bind" => self.request.values = BoundValues::Positional(values(rest)),
            "page" => self.request.page_size = Some(number() as u32).filter(|size| *size > 0),
            "timestamp" => self.request.timestamp_micros = Some(number() as i64).filter(|time| *time > 0),
            "advance" => self.clock.advance(Duration::from_secs(number())),
            "consistency" => {
                self.request.consistency = match rest {
                    "one" => Consistency::One,
                    "quorum" => Consistency::Quorum,
                    "any" => Consistency::Any,
                    "each_quorum" => Consistency::EachQuorum,
                    "serial" => Consistency::Serial,
                    other => panic!("{other}"),
                }
            }
            "filtering" => {
                self.settings.filtering = match rest {
                    "strict" => Filtering::Strict,
                    "bounded" => Filtering::Bounded,
                    "permissive" => Filtering::Permissive,
                    other => panic!("{other}"),
                };
                self.executor = new_executor(&self.store, &self.clock, self.settings.clone());
            }
            "budget" => {
                self.settings.budget = FilteringBudget { rows: number(), ..FilteringBudget::default() };
                self.executor = new_executor(&self.store, &self.clock, self.settings.clone());
            }
            other => panic!("{other}"),
        }
    }

    fn run_statement(&mut self, statement: &str, output: &mut String) {
        let mut request = self.request.clone();
        self.request.values = BoundValues::Positional(Vec::new());
        loop {
            match self.execute(statement, request.clone()) {
                Err(error) => {
                    writeln!(output, "  {}", error_text(&error)).unwrap();
                    return;
                }
                Ok(result) => {
                    for warning in &result.warnings {
                        writeln!(output, "  warning: {warning}").unwrap();
                    }
                    match result.body {
                        ResultBody::Void => writeln!(output, "  ok").unwrap(),
                        ResultBody::SetKeyspace(keyspace) => {
                            writeln!(output, "  now in {keyspace}").unwrap();
                            self.keyspace = Some(keyspace);
                        }
                        ResultBody::SchemaChange(changed) => {
                            writeln!(output, "  {}", change_text(&changed)).unwrap();
                        }
                        ResultBody::Rows(rows) => {
                            rows_text(&rows, output);
                            if let Some(state) = rows.paging_state {
                                writeln!(output, "  -- next page").unwrap();
                                request.paging_state = Some(state);
                                continue;
                            }
                        }
                    }
                    return;
                }
            }
        }
    }

    pub(super) fn executor(&self) -> &Executor {
        &self.executor
    }

    pub(super) fn execute(
        &self,
        statement: &str,
        request: StatementRequest,
    ) -> Result<StatementResult, CqlError> {
        self.run(&self.prepare(statement)?, request)
    }

    pub(super) fn prepare(&self, statement: &str) -> Result<Arc<PreparedStatement>, CqlError> {
        self.executor.prepare(self.keyspace.as_deref(), statement, None)
    }

    /// Executes a statement with the given completion, and waits until all its async tasks have ended.
    pub(super) fn run_for(
        &self,
        prepared: &Arc<PreparedStatement>,
        completion: Completion<StatementOutcome>,
    ) {
        let _entered = self.runtime.enter();
        self.executor.execute(prepared, StatementRequest::default(), completion);
        while self.runtime.metrics().num_alive_tasks() > 0 {
            std::thread::yield_now();
        }
    }

    pub(super) fn run(
        &self,
        prepared: &Arc<PreparedStatement>,
        request: StatementRequest,
    ) -> Result<StatementResult, CqlError> {
        let _entered = self.runtime.enter();
        let waiter = future_of(|done| self.executor.execute(prepared, request, done));
        self.runtime.block_on(waiter).unwrap()
    }
}

fn new_executor(store: &Store, clock: &Clock, settings: ExecutorSettings) -> Arc<Executor> {
    let authenticator = Authenticator::new(store, clock.clone(), &Entropy::seeded(2));
    let (entropy, virtual_tables) = (Entropy::seeded(1), Arc::new(OneTable::new()));
    Arc::new(Executor::new(store.clone(), authenticator, clock.clone(), entropy, settings, virtual_tables))
}

/// Parses a list of constants and serializes each constant as the usual data type for its kind.
fn values(text: &str) -> Vec<BoundValue> {
    let parsed =
        syntax::parse(&format!("INSERT INTO t (a) VALUES ({})", text.replace("unset", "unset()"))).unwrap();
    let Statement::Insert(insert) = parsed.statement else { panic!() };
    let value = |term: &Term| match term {
        Term::Null => BoundValue::Null,
        Term::Call { .. } => BoundValue::Unset,
        term => BoundValue::Value(constant(term)),
    };
    insert.values.iter().map(value).collect()
}

fn constant(term: &Term) -> Bytes {
    let constants = |items: &[Term]| items.iter().map(constant).collect::<Vec<_>>();
    let (ty, literal) = match term {
        Term::List(items) => return join_collection(&constants(items)).into(),
        Term::Tuple(items) => {
            return join_tuple(&constants(items).into_iter().map(Some).collect::<Vec<_>>()).into();
        }
        Term::TypeHint { ty, term } => match &**term {
            Term::Literal(literal) => (CqlType::from_expr(ty).unwrap(), literal),
            other => panic!("{other}"),
        },
        Term::Literal(literal) => {
            let native = match literal.kind {
                syntax::LiteralKind::String => Native::Text,
                syntax::LiteralKind::Integer => Native::Int,
                syntax::LiteralKind::Hex => Native::Blob,
                syntax::LiteralKind::Uuid => Native::Uuid,
                syntax::LiteralKind::Boolean => Native::Boolean,
                syntax::LiteralKind::Float => Native::Double,
                syntax::LiteralKind::Duration => Native::Duration,
            };
            (CqlType::Native(native), literal)
        }
        other => panic!("{other}"),
    };
    literal_value(&ty, literal, "").unwrap()
}

fn change_text(changed: &SchemaChanged) -> String {
    let verb = match changed.change {
        ChangeKind::Created => "created",
        ChangeKind::Updated => "updated",
        ChangeKind::Dropped => "dropped",
    };
    let keyspace = &changed.keyspace;
    match &changed.target {
        ChangeTarget::Keyspace => format!("{verb} {keyspace}"),
        ChangeTarget::Table(name) => format!("{verb} {keyspace}.{name}"),
        ChangeTarget::Type(name) => format!("{verb} type {keyspace}.{name}"),
    }
}

fn error_text(error: &CqlError) -> String {
    match error {
        CqlError::Syntax(message) => format!("SYNTAX {message}"),
        CqlError::Invalid(message) => format!("INVALID {message}"),
        CqlError::Config(message) => format!("CONFIG {message}"),
        CqlError::Unauthorized(message) => format!("UNAUTHORIZED {message}"),
        CqlError::Protocol(message) => format!("PROTOCOL {message}"),
        CqlError::AlreadyExists { message, keyspace, table } => {
            format!("EXISTS {message} [{keyspace}.{table}]")
        }
        CqlError::FunctionFailure { message, function, argument_types } => {
            format!("FUNCTION {message} [{function} {}]", argument_types.join(", "))
        }
        CqlError::Store { error: cause, store_operation, consistency } => {
            let kind = format!("{:?}", cause.kind);
            format!("STORE {kind} {store_operation:?} {consistency:?}")
        }
    }
}

fn rows_text(rows: &ResultRows, output: &mut String) {
    let names: Vec<String> =
        rows.metadata.columns.iter().map(|column| format!("{} {}", column.name, column.ty)).collect();
    writeln!(output, "  {}", names.join(" | ")).unwrap();
    for row in row_texts(rows) {
        // Indent all lines, because a line without indentation is a statement.
        writeln!(output, "    {}", row.join(" | ").replace('\n', "\n      ")).unwrap();
    }
}

/// Decodes the rows of a result, and returns their values as text.
pub(super) fn row_texts(rows: &ResultRows) -> Vec<Vec<String>> {
    let mut texts = Vec::new();
    let mut cells = rows.cells.as_slice();
    for _ in 0..rows.count {
        let mut values = Vec::new();
        for column in &rows.metadata.columns {
            let (len, rest) = cells.split_first_chunk::<4>().unwrap();
            let Ok(len) = usize::try_from(i32::from_be_bytes(*len)) else {
                values.push("null".to_owned());
                cells = rest;
                continue;
            };
            let (value, rest) = rest.split_at(len);
            values.push(value_text(&column.ty, value));
            cells = rest;
        }
        texts.push(values);
    }
    assert!(cells.is_empty(), "the cells must match the columns");
    texts
}

/// Returns the text of a value: a CQL constant, or bytes in hex.
fn value_text(ty: &CqlType, value: &[u8]) -> String {
    match ty.native() {
        _ if value.is_empty() => "(empty)".to_owned(),
        Some(Native::Text | Native::Ascii) => format!("'{}'", String::from_utf8_lossy(value)),
        Some(Native::Int) => i32::from_be_bytes(value.try_into().unwrap()).to_string(),
        Some(Native::Bigint | Native::Counter | Native::Timestamp) => {
            i64::from_be_bytes(value.try_into().unwrap()).to_string()
        }
        Some(Native::Boolean) => (value[0] != 0).to_string(),
        Some(Native::Double) => f64::from_be_bytes(value.try_into().unwrap()).to_string(),
        Some(_) => format!("0x{}", to_hex(value)),
        None => composite_text(ty.unfrozen(), value),
    }
}

fn composite_text(ty: &CqlType, value: &[u8]) -> String {
    let text = |ty: &CqlType, part: &Option<Bytes>| {
        part.as_ref().map_or("null".to_owned(), |part| value_text(ty, part))
    };
    // Each part of a tuple begins with its length, like the elements of a collection after their number.
    let parts = |from: usize| split_tuple(&Bytes::copy_from_slice(&value[from..])).unwrap();
    let texts: Vec<String> = match ty {
        CqlType::List(element) | CqlType::Set(element) => {
            parts(4).iter().map(|part| text(element, part)).collect()
        }
        CqlType::Map(key, value) => {
            let entry =
                |entry: &[Option<Bytes>]| format!("{}: {}", text(key, &entry[0]), text(value, &entry[1]));
            parts(4).chunks(2).map(entry).collect()
        }
        CqlType::Tuple(types) => {
            let parts = parts(0).into_iter().chain(std::iter::repeat(None));
            types.iter().zip(parts).map(|(ty, part)| text(ty, &part)).collect()
        }
        CqlType::Udt(udt) => {
            let parts = parts(0).into_iter().chain(std::iter::repeat(None));
            let field = |((name, ty), part): (&(String, CqlType), _)| format!("{name}: {}", text(ty, &part));
            udt.fields.iter().zip(parts).map(field).collect()
        }
        CqlType::Vector(element, len) => {
            // Elements have no length in front of them if all values of their type have the same length.
            let has_lengths = !join_vector(element, &[b""]).is_empty();
            let mut rest = value;
            let mut next_text = || {
                let (part, after) = if has_lengths {
                    rest[1..].split_at(rest[0].into())
                } else {
                    rest.split_at(value.len() / *len as usize)
                };
                rest = after;
                value_text(element, part)
            };
            (0..*len).map(|_| next_text()).collect()
        }
        other => panic!("{other}"),
    };
    let texts = texts.join(", ");
    match ty {
        CqlType::List(_) | CqlType::Vector(..) => format!("[{texts}]"),
        CqlType::Tuple(_) => format!("({texts})"),
        _ => format!("{{{texts}}}"),
    }
}
