//! Defines [`Client`], the state of a connection after its login, with the steps that all operations share.

use std::net::IpAddr;

use bytes::Bytes;
use protocol_common::{FailureKind, MemoryBudget};
use sql::{ResultRows, SqlSession, TransactionStatus};
use sql_types::{Datum, SqlError, SqlResult, SqlState, count_long_work, count_steps};

use crate::{
    backend, cancellation::CancelKey, cut_off, failure::Failure, input::Input, output::Output,
    portal::Portals, service::Service, values::RowEncoder,
};

/// Size from which a message or a row of COPY is decoded on a statement thread.
const LONG_INPUT_BYTES: usize = 256 << 10;

/// Number of notifications after which the session looks for a message of its client.
const NOTIFICATIONS_PER_TURN: usize = 10_000;

pub(crate) struct Client<'a> {
    pub(crate) service: &'a Service,
    pub(crate) input: &'a mut Input,
    pub(crate) output: &'a mut Output,
    /// Memory of all connections.
    pub(crate) budget: &'a MemoryBudget,
    pub(crate) session: SqlSession,
    pub(crate) portals: Portals,
    pub(crate) cancel_key: CancelKey<'a>,
    pub(crate) address: IpAddr,
    /// Kind of the error that the present message has got.
    pub(crate) reported: Option<FailureKind>,
}

impl Client<'_> {
    /// Returns the next message, or `None` at the end of the input. The answers so far wait for a Sync or Flush,
    /// unless they fill the buffer. In a pipeline, psycopg takes an earlier answer for that of its next statement.
    pub(crate) async fn receive(&mut self) -> Result<Option<Bytes>, Failure> {
        if self.output.is_full() {
            self.output.send().await;
        }
        self.input.next().await
    }

    /// Moves to a statement thread if decoding `bytes` is long work. Otherwise lets other clients run now and then.
    pub(crate) async fn choose_thread(&mut self, bytes: usize) -> SqlResult<()> {
        let supervisor = self.session.supervisor();
        supervisor.share_worker().await;
        if bytes >= LONG_INPUT_BYTES { supervisor.leave_worker().await } else { Ok(()) }
    }

    /// Sends the rows so far. Fails if the client has cancelled the statement, unless that may have committed already.
    pub(crate) async fn send_rows(&mut self) -> SqlResult<()> {
        self.output.send().await;
        match self.session.status() {
            TransactionStatus::Idle => Ok(()),
            TransactionStatus::InTransaction | TransactionStatus::Failed => self.check_cancellation(),
        }
    }

    /// Encodes and sends up to `max_rows` rows, and returns their number. `put_row` also gets the number of earlier rows.
    pub(crate) async fn send_each_row(
        &mut self,
        rows: &mut ResultRows,
        max_rows: u64,
        put_row: impl Fn(&mut Vec<u8>, &RowEncoder<'_>, &[Datum], u64) -> SqlResult<()> + Sync,
    ) -> SqlResult<u64> {
        self.send_until_error(rows, max_rows, put_row).await.inspect_err(|error| rows.fail(error))
    }

    async fn send_until_error(
        &mut self,
        rows: &mut ResultRows,
        max_rows: u64,
        put_row: impl Fn(&mut Vec<u8>, &RowEncoder<'_>, &[Datum], u64) -> SqlResult<()> + Sync,
    ) -> SqlResult<u64> {
        let (supervisor, has_committed) = (self.session.supervisor().clone(), rows.has_committed());
        let supervisor = if has_committed { supervisor.after_commit() } else { supervisor };
        let (columns, mut count, mut is_large) = (rows.columns().clone(), 0, false);
        let explain = |error| if has_committed { lost_result(&error) } else { error };
        while count < max_rows && supervisor.load_rows(rows).await.map_err(explain)? {
            let (environment, output) = (self.session.environment(), &mut *self.output);
            let encoder = RowEncoder { columns: &columns, environment, budget: self.budget };
            let fill_buffer = || {
                is_large.then(count_long_work).transpose()?;
                while let Some(row) = rows.peek_row().filter(|_| count < max_rows && !output.is_full()) {
                    let (start, out) = (output.buffer.len(), &mut output.buffer);
                    // The count fails if the encoding of a value has stopped early.
                    put_row(out, &encoder, row, count)
                        .and_then(|()| count_steps(1))
                        .inspect_err(|_| out.truncate(start))?;
                    rows.next_row();
                    count += 1;
                }
                Ok(())
            };
            supervisor.run(fill_buffer).await.map_err(explain)?;
            if count < max_rows && self.output.is_full() {
                self.send_rows().await?;
                is_large = true;
            }
        }
        Ok(count)
    }

    pub(crate) fn check_cancellation(&self) -> SqlResult<()> {
        if self.cancel_key.take_request() {
            return Err(SqlError::new(SqlState::QUERY_CANCELED, "canceling statement due to user request"));
        }
        Ok(())
    }

    pub(crate) fn put_notices(&mut self) {
        for notice in self.session.take_notices() {
            backend::notice_response(&mut self.output.buffer, notice.severity, &notice.error);
        }
    }

    /// Adds the notifications that have arrived. While the client does not read, they wait in the session.
    pub(crate) async fn put_notifications(&mut self) {
        for _ in 0..NOTIFICATIONS_PER_TURN {
            let Some(notification) = self.session.take_notification() else { return };
            backend::notification_response(&mut self.output.buffer, &notification);
            if self.output.is_full() {
                self.output.send().await;
            }
        }
        self.session.notification_signal().iter().for_each(|signal| signal.notify_one());
    }

    /// Tells the client of an error, and aborts the transaction. A fatal error is returned instead.
    pub(crate) fn report(&mut self, failure: Failure) -> Result<(), Failure> {
        self.put_notices();
        self.reported = Some(failure.kind());
        let is_closed = failure.error.code == SqlState::ADMIN_SHUTDOWN;
        if failure.is_fatal || is_closed || cut_off::ends_connection(&self.service.store, &failure) {
            return Err(failure);
        }
        backend::error_response(&mut self.output.buffer, &failure);
        self.session.fail();
        Ok(())
    }

    /// Ends a simple query or a series of extended messages: commits the implicit transaction, and sends all answers.
    pub(crate) async fn sync(&mut self) -> Result<(), Failure> {
        if let Err(error) = self.session.sync().await {
            self.report(error.into())?;
        }
        self.put_notices();
        self.put_notifications().await;
        for (name, value) in self.session.take_changed_parameters() {
            backend::parameter_status(&mut self.output.buffer, name, &value);
        }
        if matches!(self.session.status(), TransactionStatus::Idle) {
            self.portals.clear();
        }
        backend::ready_for_query(&mut self.output.buffer, self.session.status());
        self.output.send().await;
        Ok(())
    }
}

/// Returns the error for a result that cannot be sent after its commit. Clients take other codes for a rollback.
pub(crate) fn lost_result(cause: &SqlError) -> SqlError {
    let message = "the statement has committed, but its result cannot be sent";
    SqlError::new(SqlState::TRANSACTION_RESOLUTION_UNKNOWN, message).with_detail(&cause.message)
}
