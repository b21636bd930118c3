//! Executes the statements of the console. Each request is a session of its user, so privileges and policies apply.

mod tables;

use std::sync::Arc;

use api::Store;
use core_types::{Error, ErrorKind};
use protocol_common::{Authenticator, DataBrowser, DataCell, DataFuture, DataPage, DataRequest};
use runtime::Entropy;
use sql::{
    ResultRows, SessionStart, SqlEngine, SqlSession, StatementOutcome, TransactionStatus,
    with_statement_threads,
};
use sql_syntax::Dialect;
use sql_types::{Datum, Environment, SqlError, SqlResult, SqlState, SqlType, count_long_work, count_steps};
use tokio::sync::Notify;

use crate::{client::lost_result, service::password_hasher};

/// Name of the database of a request without a path, and of the user of a request without a login.
const DEFAULT_NAME: &str = "postgres";

pub(crate) struct SqlBrowser {
    pub(crate) engine: SqlEngine,
    pub(crate) store: Store,
    pub(crate) authenticator: Arc<Authenticator>,
    pub(crate) entropy: Entropy,
}

impl DataBrowser for SqlBrowser {
    fn list(self: Arc<Self>, request: DataRequest) -> DataFuture<DataPage> {
        supervise(|termination| async move {
            let mut session = self.open_session(&request, termination).await.map_err(store_error)?;
            tables::list(&mut session, &request).await
        })
    }

    fn execute(self: Arc<Self>, request: DataRequest, text: String) -> DataFuture<DataPage> {
        supervise(|termination| async move {
            if request.cursor.is_some() {
                return Err(Error::unsupported("the results of SQL statements have no cursor"));
            }
            let mut session = self.open_session(&request, termination).await.map_err(store_error)?;
            run_all(&mut session, &text, request.limit).await.map_err(store_error)
        })
    }
}

/// Runs the work of a session until it ends, or until `pg_terminate_backend` notifies the argument of `work`.
fn supervise<F>(work: impl FnOnce(Arc<Notify>) -> F) -> DataFuture<DataPage>
where
    F: Future<Output = Result<DataPage, Error>> + Send + 'static,
{
    let termination = Arc::new(Notify::new());
    let work = Box::pin(work(termination.clone()));
    Box::pin(async move {
        runtime::select! {
            page = with_statement_threads(work) => page.ok_or(Error::bug("the statement has panicked"))?,
            () = termination.notified() => Err(Error::uncertain("the session was terminated")),
        }
    })
}

impl SqlBrowser {
    async fn open_session(&self, request: &DataRequest, termination: Arc<Notify>) -> SqlResult<SqlSession> {
        sql::await_majority(&self.store).await?;
        let start = SessionStart {
            principal: request.principal.clone(),
            user: request.principal.user_name().unwrap_or(DEFAULT_NAME).to_owned(),
            database: request.path.first().map_or(DEFAULT_NAME, String::as_str).to_owned(),
            dialect: Dialect::Postgresql,
            parameters: vec![("application_name".to_owned(), "holdfast console".to_owned())],
            process_id: 1 + self.entropy.below(i32::MAX as u64) as i32,
            address: Some(request.client.peer),
            termination,
            password_hasher: Some(password_hasher(self.authenticator.clone(), self.entropy.clone())),
        };
        let mut session = self.engine.open_session(&self.store, sql::GROUP, start).await?;
        session.begin_request();
        Ok(session)
    }
}

/// Executes statements as a simple query does. Returns the last rows, and the tags and notices of all statements.
async fn run_all(session: &mut SqlSession, text: &str, limit: usize) -> SqlResult<DataPage> {
    let (mut statements, mut page) = (session.parse(text).await?.into_iter(), DataPage::default());
    while let Some(statement) = statements.next() {
        match session.execute_parsed(statement, statements.as_slice().is_empty()).await? {
            StatementOutcome::Empty => {}
            StatementOutcome::Done { tag } => page.add_message(&tag),
            StatementOutcome::Rows(mut rows) => {
                let has_committed = rows.has_committed();
                let explain = |error| if has_committed { lost_result(&error) } else { error };
                let (table, has_more) = read_rows(session, &mut rows, limit).await.map_err(explain)?;
                page.replace_table(table);
                match has_more {
                    true => page.report_missing_rows(),
                    false => page.add_message(&rows.tag(page.rows.len() as u64).to_string()),
                }
            }
            StatementOutcome::CopyIn(_) | StatementOutcome::CopyOut(..) => {
                return Err(SqlError::unsupported("COPY in the console"));
            }
        }
        for notice in session.take_notices() {
            page.add_message(&format!("{}: {}", notice.severity, notice.error.message));
        }
    }
    if session.status() != TransactionStatus::Idle {
        let why = "the transaction was rolled back: send BEGIN and COMMIT in one request";
        return Err(SqlError::new(SqlState::ACTIVE_SQL_TRANSACTION, why));
    }
    session.sync().await.map(|()| page)
}

/// Returns the rows that fit into a page, and whether more follow.
async fn read_rows(
    session: &mut SqlSession,
    rows: &mut ResultRows,
    limit: usize,
) -> SqlResult<(DataPage, bool)> {
    let (supervisor, columns) = (session.supervisor().clone(), rows.columns().clone());
    let mut page = DataPage::new(limit, columns.iter().map(|column| (&column.name, column.sql_type)));
    while supervisor.load_rows(rows).await? {
        if page.is_full() {
            return Ok((page, true));
        }
        let environment = session.environment();
        let fill_page = || {
            count_long_work()?;
            while let Some(row) = rows.peek_row().filter(|_| !page.is_full()) {
                let cells = row
                    .iter()
                    .zip(&*columns)
                    .map(|(datum, column)| cell(datum, column.sql_type, environment));
                page.push(cells.collect::<SqlResult<_>>()?, &[]);
                rows.next_row();
            }
            SqlResult::Ok(())
        };
        supervisor.run(fill_page).await?;
    }
    Ok((page, false))
}

fn cell(datum: &Datum, sql_type: SqlType, environment: &dyn Environment) -> SqlResult<DataCell> {
    if datum.is_null() {
        return Ok(DataCell::Null);
    }
    let mut text = Vec::new();
    sql_types::write_text(datum, sql_type, environment, &mut text);
    // The count fails if the encoding of the value has stopped early.
    count_steps(1).map(|()| DataCell::text(&String::from_utf8_lossy(&text)))
}

fn store_error(error: SqlError) -> Error {
    let kind = match &error.code.0 {
        b"42501" | [b'2', b'8', ..] => ErrorKind::PermissionDenied,
        [b'4', b'0', ..] => ErrorKind::Conflict,
        [b'0', b'8', ..] | [b'5', b'3' | b'7' | b'8', ..] => ErrorKind::Busy,
        _ => ErrorKind::Invalid,
    };
    let lines = [Some(error.to_string()), error.detail.clone(), error.hint.clone()];
    Error::new(kind, Vec::from_iter(lines.into_iter().flatten()).join("\n"))
}
