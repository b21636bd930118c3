//! Prepares statements, and keeps their plans until the schema or the statistics change.

use std::sync::Arc;

use futures_util::future::BoxFuture;

use sql_syntax::{Dialect, STEPS_PER_TEXT_BYTE, ast::Statement};
use sql_types::{SqlError, SqlResult, SqlState, SqlType, TypeTree, count_steps};

use super::{SqlSession, statement_cache::StatementCache};
use crate::{
    binder::{bind_statement, bind_with_literals_of},
    executor::{
        Attempts, CachedPlan, Executor, estimated_memory,
        prepared_sql::{
            LITERAL_SETTINGS, NamedStatement, Parsed, ParsedStatement, PreparedSql, undefined_statement,
        },
        templates::FilledTemplate,
    },
    interruption::sql_error,
    plan::Plan,
    schema::FIRST_USER_OID,
    variables::Isolation,
};

/// Returns whether preparing the statement also plans it. `COPY FROM` is planned only when it runs.
fn has_plan(statement: &Statement) -> bool {
    use Statement::{Call, CopyTo, Declare, Explain};
    statement.is_query_or_change()
        || matches!(statement, Call(_) | Declare { .. } | CopyTo { .. } | Explain(..))
}

impl SqlSession {
    /// Finds the types of a statement's parameters and of its result. The use of a parameter decides its type if that
    /// is missing in `parameter_types`.
    pub async fn prepare(
        &mut self,
        statement: ParsedStatement,
        parameter_types: &[Option<SqlType>],
    ) -> SqlResult<Arc<PreparedSql>> {
        let declared =
            parameter_types.iter().map(|given| given.filter(|t| *t != SqlType::UNKNOWN).map(TypeTree::from));
        self.prepare_with_fields(statement, declared.collect()).await
    }

    /// Works like [`SqlSession::prepare`], for parameters that may be structs.
    pub fn prepare_with_fields(
        &mut self,
        statement: ParsedStatement,
        declared: Vec<Option<TypeTree>>,
    ) -> BoxFuture<'_, SqlResult<Arc<PreparedSql>>> {
        Box::pin(async move {
            // The client must not see the parameters of a template.
            let statement = match statement.filled.clone() {
                Some(filled) => ParsedStatement::of_tree(self.own_tree(&filled).await?),
                None => statement,
            };
            let parameter_types = declared
                .iter()
                .map(|given| given.as_ref().map_or(SqlType::TEXT, |tree| tree.sql_type))
                .collect();
            let mut prepared = PreparedSql {
                parsed: statement,
                declared_types: Some(declared),
                parameter_types,
                columns: None,
                literal_settings: None,
                memory: None,
            };
            prepared.memory = Some(Arc::new(self.services.memory.keep(prepared.memory_bytes(), 0)?));
            let parsed = prepared.parsed.clone();
            let Some(statement) = parsed.tree.as_ref().map(|parsed| &parsed.statement) else {
                return Ok(Arc::new(prepared));
            };
            self.begin_statement(statement)?;
            prepared.columns = self.command_columns(statement)?;
            if has_plan(statement) {
                // A new snapshot would wait for all rows of a query that the client may have given up.
                if self.running_stream().is_some() {
                    self.load_schema().await?
                } else {
                    self.take_snapshot_for(Some(statement)).await?
                }
                let mut oids = prepared.parameter_types.iter().map(|declared| declared.oid());
                if let Some(oid) =
                    oids.find(|oid| *oid >= FIRST_USER_OID && self.state.schema.type_with_oid(*oid).is_none())
                {
                    return Err(SqlError::new(
                        SqlState::UNDEFINED_OBJECT,
                        format!("type with OID {oid} does not exist"),
                    ));
                }
                let plan = self.cached_plan(&prepared, &mut Attempts::default()).await?;
                prepared.parameter_types.clone_from(&plan.parameter_types);
                prepared.literal_settings =
                    plan.layout.has_time_literals.then(|| self.literal_settings()).transpose()?;
                if !matches!(
                    statement,
                    Statement::Declare { .. } | Statement::CopyTo { .. } | Statement::Explain(..)
                ) {
                    prepared.columns.clone_from(&plan.columns);
                }
            }
            Ok(Arc::new(prepared))
        })
    }

    /// Returns the plan for the schema of the current snapshot, with the types that the client was told.
    pub(super) async fn plan(
        &mut self,
        prepared: &PreparedSql,
        attempts: &mut Attempts,
    ) -> SqlResult<Arc<Plan>> {
        let mut plan = self.cached_plan(prepared, attempts).await?;
        if prepared.parsed.filled.is_none() && plan.parameter_types != prepared.parameter_types {
            let declared = prepared.declared_types.iter().flatten().cloned().chain(std::iter::repeat(None));
            let declared_types = Some(
                declared
                    .zip(&prepared.parameter_types)
                    .map(|(tree, told)| tree.or(Some((*told).into())))
                    .collect(),
            );
            plan = self.cached_plan(&PreparedSql { declared_types, ..prepared.clone() }, attempts).await?;
        }
        if !matches!(prepared.statement(), Some(Statement::Explain(..))) {
            prepared.check_columns(plan.columns.as_deref())?;
        }
        Ok(plan)
    }

    /// Plans a statement. Takes a current snapshot first if the plan shows that a stale one is not allowed.
    async fn cached_plan(&mut self, prepared: &PreparedSql, attempts: &mut Attempts) -> SqlResult<Arc<Plan>> {
        let plan = self.plan_for_snapshot(prepared, attempts).await;
        if plan.as_ref().is_err_and(|error| self.has_old_schema(error)) {
            return Err(
                sql_error(kv::KvError::Conflict).with_detail("The schema has changed since the snapshot.")
            );
        }
        if !self.needs_current_snapshot(plan.as_deref().ok()) {
            return plan;
        }
        Box::pin(self.take_snapshot()).await?;
        Box::pin(self.plan_for_snapshot(prepared, attempts)).await
    }

    async fn plan_for_snapshot(
        &mut self,
        prepared: &PreparedSql,
        attempts: &mut Attempts,
    ) -> SqlResult<Arc<Plan>> {
        let mut own_tree = None;
        if let Some(filled) = &prepared.parsed.filled {
            if filled.own_tree.get().is_none()
                && let Some(plan) = self.template_plan(filled, attempts).await
            {
                return Ok(plan);
            }
            // The template may have failed because of a cancellation or a timeout.
            self.supervisor.check_stop()?;
            own_tree = Some(Box::pin(self.own_tree(filled)).await?);
        }

        let parsed = own_tree
            .as_ref()
            .or(prepared.parsed.tree.as_ref())
            .ok_or_else(|| SqlError::internal("an empty statement has no plan"))?;
        if let Some(settings) = &prepared.literal_settings
            && *settings != self.literal_settings()?
        {
            return Box::pin(self.plan_with_literal_settings(prepared, settings, attempts)).await;
        }
        let is_current = |(known, types): &&(Arc<CachedPlan>, _)| {
            known.is_current(&self.state, &self.services) && *types == prepared.declared_types
        };
        let known = parsed.plan.lock().as_ref().filter(is_current).map(|(known, _)| known.clone());
        if let Some(known) = known {
            // Without parameters, the statement is only described.
            let is_checked = !known.assumptions.is_empty() && !attempts.parameters.is_empty();
            if !is_checked
                || self.with_executor(attempts, |executor| Ok(known.assumptions.hold(executor))).await?
            {
                return Ok(known.plan.clone());
            }
        }
        let known = Arc::new(self.new_plan(parsed, prepared.declared_types.as_deref(), attempts).await?);
        *parsed.plan.lock() = Some((known.clone(), prepared.declared_types.clone()));
        Ok(known.plan.clone())
    }

    /// Returns the plan of a template, and makes the literals the parameters in `attempts`. Returns `None` if the statement
    /// needs a plan of its own, which also reports any error.
    async fn template_plan(&mut self, filled: &FilledTemplate, attempts: &mut Attempts) -> Option<Arc<Plan>> {
        // An earlier run may have left values. The plan must not depend on them.
        attempts.parameters.clear();
        let template = &filled.template;
        let known = match template.current_plan(&self.state, &self.services) {
            Some(known) => known,
            None => {
                let declared = filled.declared_types();
                let cached = Box::pin(self.new_plan(&template.tree, Some(&declared[..]), attempts)).await;
                template.keep_plan(cached.inspect_err(|_| template.give_up()).ok()?)
            }
        };
        let plan = known.for_all_values()?;

        // Each run converts the literals again, because the schema and the time of the transaction may have changed.
        let (types, state) = (&plan.parameter_types[..], &self.state);
        let values = if filled.parses_strings(types) {
            self.supervisor.run(|| filled.values(types, state)).await
        } else {
            filled.values(types, state)
        };
        attempts.parameters = values.ok()?;
        Some(plan)
    }

    async fn new_plan(
        &mut self,
        parsed: &Parsed,
        declared: Option<&[Option<TypeTree>]>,
        attempts: &mut Attempts,
    ) -> SqlResult<CachedPlan> {
        let plan = |executor: &Executor<'_>| {
            count_steps(STEPS_PER_TEXT_BYTE * parsed.text_bytes)?;
            let plan = bind_statement(executor.state, &parsed.statement, declared)?;
            Ok(CachedPlan::new(plan, executor, estimated_memory(parsed.text_bytes) / 2)?)
        };
        self.with_executor(attempts, plan).await.map_err(|error| self.state.schema.name_types(error))
    }

    fn literal_settings(&self) -> SqlResult<Arc<[String]>> {
        LITERAL_SETTINGS.iter().map(|name| Ok(self.state.variables.show(name)?.1)).collect()
    }

    /// Plans a statement whose literals keep the values that they had with other `settings`. Other statements with the same text
    /// share the cached plan, so this one is not cached.
    async fn plan_with_literal_settings(
        &mut self,
        prepared: &PreparedSql,
        settings: &[String],
        attempts: &mut Attempts,
    ) -> SqlResult<Arc<Plan>> {
        let mut earlier = self.state.copy();
        for (name, value) in LITERAL_SETTINGS.iter().zip(settings) {
            earlier.variables.set_text(name, Some(value), true)?;
        }
        let parsed = prepared
            .parsed
            .tree
            .as_ref()
            .ok_or_else(|| SqlError::internal("an empty statement has no plan"))?;
        let plan = |executor: &Executor<'_>| {
            count_steps(STEPS_PER_TEXT_BYTE * parsed.text_bytes)?;
            let declared = prepared.declared_types.as_deref();
            let plan = bind_with_literals_of(Some(&earlier), executor.state, &parsed.statement, declared)?;
            Ok(CachedPlan::new(plan, executor, estimated_memory(parsed.text_bytes) / 2)?.plan)
        };
        self.with_executor(attempts, plan).await.map_err(|error| self.state.schema.name_types(error))
    }

    /// Returns whether a name may be missing only because the transaction's snapshot is older than a schema change.
    fn has_old_schema(&mut self, error: &SqlError) -> bool {
        matches!(error.code, SqlState::UNDEFINED_COLUMN | SqlState::UNDEFINED_TABLE)
            && self.state.dialect == Dialect::Postgresql
            && self.state.variables.isolation() != Isolation::ReadCommitted
            && self.block().has_results
            && self.reader_of_newer_schema().is_ok_and(|reader| reader.is_some())
    }

    /// Remembers a statement under a name. The statement with the empty name is replaced.
    ///
    /// # Errors
    /// 42P05 if the name is in use, and 53200 if memory is short.
    pub fn add_prepared(&mut self, name: &str, prepared: Arc<PreparedSql>) -> SqlResult<()> {
        self.add_named(name, prepared, false)
    }

    pub(super) fn add_named(
        &mut self,
        name: &str,
        prepared: Arc<PreparedSql>,
        is_from_sql: bool,
    ) -> SqlResult<()> {
        if name.is_empty() {
            self.remove_prepared(name);
        }
        let mut named = self.services.named_statements.lock();
        if named.contains_key(name) {
            let message = format!("prepared statement \"{name}\" already exists");
            return Err(SqlError::new(SqlState::DUPLICATE_PREPARED_STATEMENT, message));
        }
        // The unnamed statement replaces the one before, so it must not fail for the number of others.
        let others = if name.is_empty() { 0 } else { named.len() };
        let _memory = self.services.memory.keep(size_of::<PreparedSql>() + name.len(), others)?;
        let prepared_at = self.state.statement_time;
        named.insert(name.to_owned(), NamedStatement { prepared, prepared_at, is_from_sql, _memory });
        Ok(())
    }

    /// Returns the statement with this name, or the error 26000.
    pub fn prepared(&self, name: &str) -> SqlResult<Arc<PreparedSql>> {
        self.services
            .named_statements
            .lock()
            .get(name)
            .map(|named| named.prepared.clone())
            .ok_or_else(|| undefined_statement(name))
    }

    /// Forgets the statement with this name, if there is one.
    pub fn remove_prepared(&mut self, name: &str) {
        self.services.named_statements.lock().remove(name);
    }

    pub(super) fn remove_all_prepared(&mut self) {
        self.statements = StatementCache::new(&self.services.memory);
        self.services.named_statements.lock().clear();
    }
}
