//! Publishes the state of this session for `pg_stat_activity`.

use std::sync::Arc;

use super::{PreparedSql, SqlSession, TransactionStatus};
use crate::progress::{CommandProgress, Progress};

impl SqlSession {
    /// Returns the counters to which the protocol adds the rows and bytes of `COPY`.
    pub fn progress(&self) -> Progress {
        self.services.progress.clone()
    }

    pub(super) fn show_copy(&self, command: &'static str, table: Option<u32>) {
        self.services.progress.set(Some(CommandProgress {
            command,
            table: table.unwrap_or(0),
            ..CommandProgress::default()
        }));
    }

    pub(super) fn show_active(&self, statement: &PreparedSql) {
        self.services.progress.set(None);
        let mut status = self.registration.session.status.lock();
        (status.state, status.changed_at) = ("active", self.state.statement_time);
        status.statement = statement.shown_text().map(|text| (text, self.state.statement_time));
        status.transaction_time = Some(self.state.transaction_time);
    }

    pub(super) fn show_idle(&mut self) {
        self.services.progress.set(None);
        let mut status = self.registration.session.status.lock();
        status.state = match self.status() {
            TransactionStatus::Idle => "idle",
            TransactionStatus::InTransaction => "idle in transaction",
            TransactionStatus::Failed => "idle in transaction (aborted)",
        };
        status.changed_at = self.state.now();
        status.transaction_time = self.block.as_ref().map(|_| self.state.transaction_time);
        let application = self.state.variables.application_name();
        if !Arc::ptr_eq(&status.application, application) {
            status.application = application.clone();
        }
    }

    pub(super) fn count_transaction(&self, has_committed: bool) {
        let counts = &mut self.registration.session.status.lock().transactions;
        *if has_committed { &mut counts.commits } else { &mut counts.rollbacks } += 1;
    }
}
