//! Defines [`Client`], the state of a connection after its login, with the steps that all operations share.

use bytes::Bytes;
use protocol_common::MemoryBudget;
use sql::{SqlSession, TransactionStatus};
use sql_types::{SqlError, SqlResult, SqlState};

use crate::{
    backend, cancellation::CancelKey, cut_off, failure::Failure, input::Input, output::Output,
    portal::Portals, service::Service,
};

pub(crate) struct Client<'a> {
    pub(crate) service: &'a Service,
    pub(crate) input: &'a mut Input,
    pub(crate) output: &'a mut Output,
    /// Memory of all connections.
    pub(crate) budget: &'a MemoryBudget,
    pub(crate) session: SqlSession,
    pub(crate) portals: Portals,
    pub(crate) cancel_key: CancelKey<'a>,
}

impl Client<'_> {
    /// Returns the next message, or `None` at the end of the input. The answers so far wait for a Sync or Flush,
    /// unless they fill the buffer. In a pipeline, psycopg takes an earlier answer for that of its next statement.
    pub(crate) async fn receive(&mut self) -> Result<Option<Bytes>, Failure> {
        if self.output.is_full() {
            self.output.send().await;
        }
        let message = self.input.next().await?;
        if let Some([tag, ..]) = message.as_deref() {
            self.service.counters.count(*tag);
        }
        Ok(message)
    }

    /// Sends the rows so far. Fails if the client has cancelled the statement, unless that may have committed already.
    pub(crate) async fn send_rows(&mut self) -> SqlResult<()> {
        self.output.send().await;
        match self.session.status() {
            TransactionStatus::Idle => Ok(()),
            TransactionStatus::InTransaction | TransactionStatus::Failed => self.check_cancellation(),
        }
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

    /// Tells the client of an error, and aborts the transaction. A fatal error is returned instead.
    pub(crate) fn report(&mut self, failure: Failure) -> Result<(), Failure> {
        self.put_notices();
        if failure.is_fatal || cut_off::ends_connection(&self.service.store, &failure) {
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
        for (name, value) in self.session.take_changed_parameters() {
            backend::parameter_status(&mut self.output.buffer, name, &value);
        }
        if matches!(self.session.status(), TransactionStatus::Idle) {
            self.portals = Portals::default();
        }
        backend::ready_for_query(&mut self.output.buffer, self.session.status());
        self.output.send().await;
        Ok(())
    }
}
