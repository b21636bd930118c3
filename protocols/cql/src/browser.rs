//! Shows keyspaces, tables and rows to the console, and executes its statements at the consistency level ONE.

use std::sync::Arc;

use api::{Completion, CompletionQueue, Permission, ResourceName};
use core_types::{Error, ErrorKind, from_hex, to_hex};
use protocol_common::{DataBrowser, DataCell, DataFuture, DataPage, DataRequest, NameList};
use tokio::sync::mpsc;

use crate::{
    CqlServer,
    cql_error::CqlError,
    errors::error_response,
    messages::{Caller, ResultBody, ResultRows, StatementOutcome, StatementRequest},
    syntax::quoted_name,
    types::{CqlType, Native, json::to_json},
    wire::{read::BodyReader, response::ErrorCode},
};

/// Maximum number of columns of a result. A page has at least one whole row.
const MAX_COLUMNS: usize = 2_000;

/// Passes the outcome of a statement on. A long query stops when the receiver is dropped.
struct OutcomeSender(mpsc::Sender<Result<StatementOutcome, Error>>);

impl CompletionQueue<StatementOutcome> for OutcomeSender {
    fn complete(&self, _: u64, answer: Result<StatementOutcome, Error>) {
        // An error means that the request has ended.
        let _ = self.0.try_send(answer);
    }

    fn is_open(&self) -> bool {
        !self.0.is_closed()
    }
}

/// Serves the paths `[]`, `[KEYSPACE]` and `[KEYSPACE, TABLE]`.
impl DataBrowser for CqlServer {
    fn list(self: Arc<Self>, request: DataRequest) -> DataFuture<DataPage> {
        self.on_compute_threads(request, |server, request| async move {
            match &request.path[..] {
                [] => server.keyspaces(&request),
                [keyspace] => server.tables(&request, keyspace),
                [_, table] => server.run(&request, &format!("SELECT * FROM {}", quoted_name(table))).await,
                _ => Err(DataRequest::unknown_path()),
            }
        })
    }

    fn execute(self: Arc<Self>, request: DataRequest, text: String) -> DataFuture<DataPage> {
        self.on_compute_threads(request, |server, request| async move { server.run(&request, &text).await })
    }
}

impl CqlServer {
    fn on_compute_threads<F>(
        self: Arc<Self>,
        request: DataRequest,
        work: impl FnOnce(Arc<Self>, DataRequest) -> F,
    ) -> DataFuture<DataPage>
    where
        F: Future<Output = Result<DataPage, Error>> + Send + 'static,
    {
        let principal = request.principal.clone();
        let page = self.executor.long_work.run(principal, work(self.clone(), request));
        Box::pin(async { page.await.ok_or(Error::bug("the statement has panicked"))? })
    }

    fn may_read(&self, request: &DataRequest, resource: &ResourceName) -> bool {
        self.authenticator.authorizer().has(&request.principal, Permission::Read, resource)
    }

    fn keyspaces(&self, request: &DataRequest) -> Result<DataPage, Error> {
        let mut list = NameList::new(request, &[("keyspace", "text"), ("tables", "number")])?;
        for (name, keyspace) in &self.catalog.schema().keyspaces {
            let tables = keyspace.tables.keys().map(|table| ResourceName::Table(name.clone(), table.clone()));
            let count = tables.filter(|table| self.may_read(request, table)).count();
            if (count > 0 || self.may_read(request, &ResourceName::TablesOf(name.clone())))
                && list.admit(name)
            {
                list.page.push(vec![DataCell::text(name), DataCell::of(count)], &[name]);
            }
        }
        Ok(list.page)
    }

    fn tables(&self, request: &DataRequest, keyspace: &str) -> Result<DataPage, Error> {
        let (schema, mut list) = (self.catalog.schema(), NameList::new(request, &[("table", "text")])?);
        for name in schema.keyspaces.get(keyspace).ok_or_else(DataRequest::unknown_path)?.tables.keys() {
            if self.may_read(request, &ResourceName::Table(keyspace.to_owned(), name.clone()))
                && list.admit(name)
            {
                list.page.push(vec![DataCell::text(name)], &[keyspace, name]);
            }
        }
        Ok(list.page)
    }

    async fn run(&self, request: &DataRequest, text: &str) -> Result<DataPage, Error> {
        let prepared = self.executor.prepare(request.path.first().map(String::as_str), text, None);
        let prepared = prepared.map_err(|error| self.store_error(error))?;
        let mut parameters = StatementRequest {
            page_size: Some(request.limit as u32),
            paging_state: request.parse_cursor(from_hex)?.map(Into::into),
            caller: Caller {
                principal: request.principal.clone(),
                trace: None,
                memory: Some(request.memory.clone()),
            },
            ..StatementRequest::default()
        };
        loop {
            let (sender, mut outcome) = mpsc::channel(1);
            self.executor.execute(
                &prepared,
                parameters.clone(),
                Completion::new(Arc::new(OutcomeSender(sender)), 0),
            );
            let outcome = outcome.recv().await.ok_or(Error::bug("a statement has no outcome"))??;
            let result = outcome.map_err(|error| self.store_error(error))?;
            let (count, mut page) = match result.body {
                ResultBody::Rows(rows) => (rows.count, self.page_of(rows, request.limit)?),
                ResultBody::SetKeyspace(_) => {
                    return Err(Error::unsupported(
                        "USE has no effect here; name the keyspace in the statement",
                    ));
                }
                ResultBody::Void | ResultBody::SchemaChange(_) => (0, DataPage::default()),
            };
            let shown = page.rows.len() as u32;
            if shown < count && prepared.is_read() && Some(shown) < parameters.page_size {
                // The paging state must belong to the last row that fits into the page.
                parameters.page_size = Some(shown);
                continue;
            }
            if shown < count {
                page.next = None;
                page.report_missing_rows();
            }
            result.warnings.iter().for_each(|warning| page.add_message(warning));
            return Ok(page);
        }
    }

    fn page_of(&self, rows: ResultRows, limit: usize) -> Result<DataPage, Error> {
        let (columns, mut values) = (&rows.metadata.columns, BodyReader::new(rows.cells.into()));
        if columns.len() > MAX_COLUMNS {
            return Err(Error::invalid(format!("the console shows at most {MAX_COLUMNS} columns")));
        }
        let mut page = DataPage::new(limit, columns.iter().map(|column| (&column.name, &column.ty)));
        while page.rows.len() < rows.count as usize && !page.is_full() {
            let cells = columns.iter().map(|column| {
                let value = values.bytes().map_err(|_| Error::bug("a result lacks a value"))?;
                cell(&column.ty, value.as_deref()).map_err(|error| self.store_error(error))
            });
            page.push(cells.collect::<Result<_, _>>()?, &[]);
        }
        page.next = rows.paging_state.map(|state| to_hex(&state));
        Ok(page)
    }

    fn store_error(&self, error: CqlError) -> Error {
        let kind = if let CqlError::Store { error, .. } = &error { error.kind } else { ErrorKind::Invalid };
        let response = error_response(error, &self.catalog.cluster());
        let is_refused = response.error_code == ErrorCode::Unauthorized;
        Error::new(if is_refused { ErrorKind::PermissionDenied } else { kind }, response.message)
    }
}

/// Shows a value as `toJson` does, but without the quotes of a string.
fn cell(ty: &CqlType, value: Option<&[u8]>) -> Result<DataCell, CqlError> {
    Ok(match (ty, value) {
        (_, None) => DataCell::Null,
        (CqlType::Native(Native::Blob), Some(bytes)) => DataCell::binary(bytes),
        (CqlType::Native(Native::Text | Native::Ascii), Some(bytes)) => {
            DataCell::text(&String::from_utf8_lossy(bytes))
        }
        // JSON would turn NaN and infinity into null.
        (CqlType::Native(Native::Float | Native::Double), Some(bytes)) if !bytes.is_empty() => {
            let float = bytes.try_into().map(|bytes| format!("{:?}", f32::from_be_bytes(bytes)));
            let double = |_| bytes.try_into().map(|bytes| format!("{:?}", f64::from_be_bytes(bytes)));
            float.or_else(double).map_or(DataCell::Null, DataCell::Text)
        }
        _ => DataCell::text(to_json(ty, value)?.trim_matches('"')),
    })
}
