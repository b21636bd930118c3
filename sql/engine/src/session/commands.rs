//! Answers the statements other than queries, changes of rows, `BEGIN`, `COMMIT` and `ROLLBACK`.

use std::sync::Arc;

use sql_syntax::ast::{
    DiscardTarget, Expr, QualifiedName, SchemaStatement, Statement, TransactionModes, TypeName,
};
use sql_types::{Datum, SqlError, SqlResult, SqlState, SqlType};

use super::{CopyTarget, ParsedStatement, PreparedSql, SqlSession, StatementOutcome, TransactionStatus};
use crate::{
    activity::shown_text,
    binder::{bind_arguments, resolve_type},
    command_names::must_run_alone,
    executor::{Attempts, Executor, Purpose, prepared_sql::check_argument_count},
    interruption::read_only_error,
    kept_cursors::undefined_cursor,
    results::{CommandTag, LaterRows, ResultColumn, ResultRows},
    schema::{Relation, Table, undefined_relation},
};

pub(super) fn into_rows(outcome: StatementOutcome) -> SqlResult<ResultRows> {
    match outcome {
        StatementOutcome::Rows(rows) => Ok(rows),
        _ => Err(SqlError::internal("the query has returned no rows")),
    }
}

impl SqlSession {
    pub(super) async fn run_command(
        &mut self,
        prepared: &PreparedSql,
        statement: &Statement,
        parameters: Vec<Datum>,
        is_last: bool,
    ) -> SqlResult<StatementOutcome> {
        let mut attempts = Attempts::new(parameters, Purpose::Plain);
        match statement {
            Statement::Listen(channel) => {
                self.listen(channel).await.map(|()| StatementOutcome::done("LISTEN"))
            }
            Statement::Call(_) | Statement::Do(_) | Statement::Notify { .. } => {
                self.run_statement(prepared, attempts, is_last).await
            }
            Statement::Chain { commits } => self.chain(*commits).await,
            Statement::Schema(change) => {
                must_run_alone(change).map(|command| self.require_alone(command)).transpose()?;
                match &**change {
                    SchemaStatement::CreateIndex(create) if create.is_concurrent => {
                        self.build_index(prepared).await
                    }
                    _ => self.run_statement(prepared, attempts, is_last).await,
                }
            }
            Statement::Prepare { name, parameter_types, statement, text } => {
                self.prepare_named(
                    name,
                    parameter_types,
                    ParsedStatement::new(Statement::clone(statement), text.len(), shown_text(text)),
                )
                .await
            }
            Statement::Execute { name, arguments } => {
                let named = self.prepared(name)?;
                prepared.check_columns(named.columns())?;
                check_argument_count(name, arguments.len(), named.parameter_types().len())?;
                self.take_snapshot().await?;
                (attempts.parameters, attempts.purpose) =
                    match self.evaluate_constants(arguments, named.parameter_types()).await? {
                        Some(values) => (values, Purpose::Plain),
                        None => (Vec::new(), Purpose::Execute(arguments.clone())),
                    };
                let _memory = self
                    .services
                    .memory
                    .keep(attempts.parameters.iter().map(Datum::memory_bytes).sum(), 0)?;
                self.run_statement(&named, attempts, is_last).await
            }
            Statement::Declare { name, with_hold, can_scroll, .. } => {
                self.declare(name, *with_hold, *can_scroll, prepared, attempts).await
            }
            Statement::Fetch { cursor, direction, count, is_move } => {
                prepared.check_columns(self.command_columns(statement)?.as_deref())?;
                self.fetch(cursor, (*direction, *count), *is_move).await
            }
            Statement::CopyTo { options, is_whole_table, .. } => {
                self.take_snapshot().await?;
                let table = self.plan(prepared, &mut attempts).await?.layout.used_tables().next();
                self.show_copy("COPY TO", table.filter(|_| *is_whole_table));
                let mut rows = into_rows(self.run_statement(prepared, attempts, is_last).await?)?;
                rows.tag = CommandTag::Counted("COPY");
                Ok(StatementOutcome::CopyOut(rows, options.clone()))
            }
            Statement::CopyFrom { options, .. } => {
                if self.state.variables.is_read_only() {
                    return Err(read_only_error("COPY FROM"));
                }
                // A batch without rows checks the permission, and keeps the definition of the table as it is.
                attempts.purpose = Purpose::CheckCopy;
                let columns = into_rows(self.run_statement(prepared, attempts, false).await?)?.columns;
                let plan = self.plan(prepared, &mut Attempts::default()).await?;
                self.show_copy("COPY FROM", plan.action.parts().0.map(|target| target.table.oid));
                Ok(StatementOutcome::CopyIn(CopyTarget::new(prepared.clone(), columns, options.clone())))
            }
            Statement::Explain(_, options) => {
                let lines = self.explain(prepared, *options, attempts).await?;
                self.text_rows(
                    statement,
                    lines.into_iter().map(|line| vec![line.into()]).collect(),
                    "EXPLAIN",
                )
            }
            Statement::Role { name, action } => self.change_role(name.as_deref(), action).await,
            Statement::SetConstraints { names, are_deferred } => {
                self.set_constraints(names, *are_deferred).await
            }
            Statement::SetSnapshot(id) => self.import_snapshot(id).await,
            Statement::Lock { tables, mode, waits } => self.lock_tables(tables, *mode, *waits).await,
            Statement::Vacuum { tables, analyzes } => {
                self.require_alone("VACUUM")?;
                // Old versions of rows are removed anyway.
                self.analyze(tables, *analyzes).await.map(|()| StatementOutcome::done("VACUUM"))
            }
            Statement::Reindex { name, is_index, is_concurrent } => {
                if *is_concurrent || name.is_none() {
                    self.require_alone(if *is_concurrent {
                        "REINDEX CONCURRENTLY"
                    } else {
                        "REINDEX DATABASE"
                    })?;
                }
                self.take_snapshot().await?;
                if let Some(name) = name
                    && self.reindexed_table(name, *is_index, *is_concurrent)?.partitioning.is_some()
                {
                    self.require_alone("REINDEX of a partitioned table")?;
                }
                Ok(StatementOutcome::done("REINDEX"))
            }
            Statement::Split { name, is_index, keys } => {
                let tag = if *is_index { "ALTER INDEX" } else { "ALTER TABLE" };
                Box::pin(self.split(name, *is_index, keys)).await.map(|()| StatementOutcome::done(tag))
            }
            Statement::ShowRanges(name) => {
                let rows = Box::pin(self.show_ranges(name.as_ref())).await?;
                self.text_rows(statement, rows, "SHOW")
            }
            Statement::Analyze(tables) => {
                self.analyze(tables, true).await.map(|()| StatementOutcome::done("ANALYZE"))
            }
            _ => {
                prepared.check_columns(self.command_columns(statement)?.as_deref())?;
                self.run_local_command(statement)
            }
        }
    }

    /// Ends the transaction, and begins one with the same modes.
    async fn chain(&mut self, commits: bool) -> SqlResult<StatementOutcome> {
        self.require_explicit(if commits { "COMMIT AND CHAIN" } else { "ROLLBACK AND CHAIN" })?;
        let names = ["transaction_isolation", "transaction_read_only", "transaction_deferrable"];
        let modes =
            names.iter().map(|name| self.state.variables.show(name)).collect::<SqlResult<Vec<_>>>()?;
        let outcome = self.end(commits).await?;
        self.begin(TransactionModes::default(), "BEGIN")?;
        self.change_variables(|variables| {
            modes.iter().try_for_each(|(name, value)| variables.set_text(name, Some(value), false))
        })?;
        Ok(outcome)
    }

    /// Checks the name in `REINDEX`, which has nothing else to do: an index keeps no dead entries.
    fn reindexed_table(
        &self,
        name: &QualifiedName,
        is_index: bool,
        is_concurrent: bool,
    ) -> SqlResult<&Table> {
        match (
            self.state
                .schema
                .relation(name, self.state.search_path())
                .ok_or_else(|| undefined_relation(name))?,
            is_index,
        ) {
            (Relation::Index(_, index), true) if index.is_building => {
                Err(SqlError::unsupported("REINDEX of an invalid index")
                    .with_hint("Drop the index and create it again."))
            }
            (Relation::Index(_, index), true) if is_concurrent && index.is_exclusion() => {
                Err(SqlError::unsupported("concurrent index creation for exclusion constraints"))
            }
            (Relation::Index(table, _), true) | (Relation::Table(table), false) => Ok(table),
            _ => Err(SqlError::new(
                SqlState::WRONG_OBJECT_TYPE,
                format!("\"{}\" is not {}", name.name, if is_index { "an index" } else { "a table" }),
            )),
        }
    }

    /// Answers a statement that concerns only the session.
    fn run_local_command(&mut self, statement: &Statement) -> SqlResult<StatementOutcome> {
        let done = |tag| move |()| StatementOutcome::done(tag);
        match statement {
            Statement::Savepoint(name) => self.add_savepoint(name),
            Statement::Release(name) => self.release(name),
            Statement::RollbackTo(name) => self.roll_back_to(name),
            Statement::Set { name, values, is_local } => {
                if *is_local {
                    self.warn_if_implicit("SET LOCAL");
                }
                let values = Some(values.as_slice()).filter(|values| !values.is_empty());
                self.change_variables(|variables| variables.set(name, values, *is_local)).map(done("SET"))
            }
            Statement::SetTransaction(modes) => {
                self.warn_if_implicit("SET TRANSACTION");
                self.set_modes(*modes, "transaction").map(done("SET"))
            }
            Statement::SetSessionCharacteristics(modes) => {
                self.set_modes(*modes, "default_transaction").map(done("SET"))
            }
            Statement::Reset(Some(name)) => {
                self.change_variables(|variables| variables.set(name, None, false)).map(done("RESET"))
            }
            Statement::Reset(None) => {
                self.state.variables.reset_all();
                Ok(StatementOutcome::done("RESET"))
            }
            Statement::Show(Some(name)) => {
                self.text_rows(statement, vec![vec![self.state.variables.show(name)?.1.into()]], "SHOW")
            }
            Statement::Show(None) => {
                let all = self.state.variables.all().into_iter();
                let rows =
                    all.map(|(name, value, description)| vec![name.into(), value.into(), description.into()]);
                self.text_rows(statement, rows.collect(), "SHOW")
            }
            Statement::Discard(target) => self.discard(*target),
            Statement::Deallocate(Some(name)) => {
                self.prepared(name).map(|_| self.remove_prepared(name)).map(done("DEALLOCATE"))
            }
            Statement::Deallocate(None) => {
                self.remove_all_prepared();
                Ok(StatementOutcome::done("DEALLOCATE ALL"))
            }
            Statement::Close(Some(name)) => self
                .close_cursor(name)
                .then(|| StatementOutcome::done("CLOSE CURSOR"))
                .ok_or_else(|| undefined_cursor(name)),
            Statement::Close(None) => {
                self.close_all_cursors();
                Ok(StatementOutcome::done("CLOSE CURSOR ALL"))
            }
            Statement::Unlisten(channel) => {
                self.unlisten(channel.as_deref());
                Ok(StatementOutcome::done("UNLISTEN"))
            }
            _ => Err(SqlError::internal("the statement needs a snapshot")),
        }
    }

    /// Returns the result columns of a statement whose plan does not describe them.
    pub(super) fn command_columns(&self, statement: &Statement) -> SqlResult<Option<Arc<[ResultColumn]>>> {
        let texts = |names: &[&str]| Some(names.iter().map(|name| ResultColumn::text(name)).collect());
        Ok(match statement {
            Statement::Show(Some(name)) => texts(&[&self.state.variables.show(name)?.0]),
            Statement::Show(None) => texts(&["name", "setting", "description"]),
            Statement::ShowRanges(_) => Some(super::ranges::range_columns()),
            Statement::Explain(_, options) => {
                let sql_type = if options.is_json { SqlType::JSON } else { SqlType::TEXT };
                Some([ResultColumn { sql_type, ..ResultColumn::text("QUERY PLAN") }].into())
            }
            Statement::Execute { name, .. } => self.prepared(name)?.columns.clone(),
            Statement::Fetch { cursor, is_move: false, .. } => {
                Some(self.cursor_columns(cursor).ok_or_else(|| undefined_cursor(cursor))?)
            }
            _ => None,
        })
    }

    fn text_rows(
        &self,
        statement: &Statement,
        rows: Vec<Vec<Datum>>,
        tag: &str,
    ) -> SqlResult<StatementOutcome> {
        let (columns, tag) =
            (self.command_columns(statement)?.unwrap_or_default(), CommandTag::Fixed(tag.to_owned()));
        let mut memory = self.services.memory.reservation();
        rows.iter().try_for_each(|row| memory.add_row(row))?;
        Ok(StatementOutcome::Rows(ResultRows {
            columns,
            rows: rows.into(),
            later: LaterRows::None,
            cursor_failure: None,
            tag,
            has_committed: false,
            memory: Arc::new(memory),
        }))
    }

    pub(super) fn warn_if_implicit(&mut self, command: &str) {
        if self.status() == TransactionStatus::Idle {
            self.warn(
                SqlState::NO_ACTIVE_SQL_TRANSACTION,
                format!("{command} can only be used in transaction blocks"),
            );
        }
    }

    fn discard(&mut self, target: DiscardTarget) -> SqlResult<StatementOutcome> {
        if target == DiscardTarget::All {
            self.require_alone("DISCARD ALL")?;
            self.services.if_advisory_locks(|locks| locks.unlock_all());
            self.close_all_cursors();
            self.unlisten(None);
            self.remove_all_prepared();
            self.state.variables.set("session_authorization", None, false)?;
            self.state.variables.reset_all();
        }
        if matches!(target, DiscardTarget::All | DiscardTarget::Temporary) {
            self.discard_temporary_objects()?;
        }
        if matches!(target, DiscardTarget::All | DiscardTarget::Sequences) {
            self.sequence_values = None;
        }
        Ok(StatementOutcome::done(match target {
            DiscardTarget::All => "DISCARD ALL",
            DiscardTarget::Plans => "DISCARD PLANS",
            DiscardTarget::Sequences => "DISCARD SEQUENCES",
            DiscardTarget::Temporary => "DISCARD TEMP",
        }))
    }

    async fn prepare_named(
        &mut self,
        name: &str,
        types: &[TypeName],
        statement: ParsedStatement,
    ) -> SqlResult<StatementOutcome> {
        self.take_snapshot().await?;
        let types: Vec<_> = types
            .iter()
            .map(|name| Ok(Some(resolve_type(&self.state, name)?.shown().0)))
            .collect::<SqlResult<_>>()?;
        let prepared = self.prepare(statement, &types).await?;
        self.add_named(name, prepared, true)?;
        Ok(StatementOutcome::done("PREPARE"))
    }

    /// Returns the values of `arguments`, converted to `types`, unless they may read tables or have effects.
    /// The transaction must have a snapshot.
    pub(super) async fn evaluate_constants(
        &mut self,
        arguments: &[Expr],
        types: &[SqlType],
    ) -> SqlResult<Option<Vec<Datum>>> {
        let evaluate = |executor: &Executor<'_>| {
            let scalars = bind_arguments(executor.state, arguments, types)?;
            let are_constant = !scalars.iter().any(|scalar| scalar.is_volatile() || scalar.has_call());
            are_constant
                .then(|| scalars.iter().map(|scalar| executor.evaluate(scalar, &[])).collect())
                .transpose()
        };
        self.with_executor(&mut Attempts::default(), evaluate).await
    }
}
