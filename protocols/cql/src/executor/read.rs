//! Executes SELECT statements.
//!
//! Reading one row is a single request to the store ([`point`]). Any other SELECT runs as an async task, which has a
//! list of [`Selection`]s: one for each partition key in the WHERE clause, or a single token range. The task reads one
//! selection after the other, page by page. [`ResultBuilder`] filters and counts the rows of each page, applies the
//! limits, and encodes the result. If the query uses an index, [`IndexReader`] finds the rows for these pages.
//!
//! The values of static columns are stored in the static row of each partition, which precedes all other rows. A read
//! returns it together with these rows, unless the read is reversed or begins within the partition. In these two cases,
//! the static row is read separately.
//!
//! If a SELECT needs ALLOW FILTERING but does not have this clause, the setting [`Filtering`] decides whether the query
//! is executed. With `Bounded`, the server does not page the result, but sends it as a whole. Otherwise the query could
//! exceed its budget after the client has already received a page.

mod selections;

use std::{sync::Arc, time::Duration};

use api::{
    Action, Completion, Consistency, Page, PagePosition, ReadRequest, Row, Selection, Slice, on_completion,
};
use bytes::Bytes;
use core_types::{Error, ErrorKind};
use metrics::counter;

use self::selections::selections;
use super::{
    Executor, RetryContext, failed,
    index_read::IndexReader,
    long_work::ThreadChange,
    nearest::NearestSearch,
    paging_state::PagingState,
    result_builder::{PageFlow, ResultBuilder},
    row_projection::RowFilter,
    trace_events,
    virtual_rows::VirtualRows,
};
use crate::{
    cql_error::{CqlError, StoreOperation},
    messages::{BoundValue, Caller, ResultBody, StatementOutcome, StatementResult},
    planner::{
        Evaluated, EvaluationContext, Grouping, KeyValues, NEEDS_ALLOW_FILTERING, PartitionPlan, SelectPlan,
        Value, evaluate,
    },
    settings::Filtering,
    traces::Trace,
};

/// Maximum number of rows per request to the store, if it is unknown how many rows must be read, for example because
/// the rows are filtered or counted.
pub(super) const STEP_ROWS: usize = 1000;
/// Maximum number of rows per request to the store, if the number of rows that the result needs is known.
const MAX_STEP_ROWS: usize = 5000;
/// Maximum size of the rows that the store returns for one request, in bytes.
pub(super) const STEP_BYTES: usize = 1 << 20;

/// Size of a result above which compute threads encode it, in bytes. See [`result_bytes_max`].
const SHORT_RESULT_BYTES: u64 = 4 << 20;

pub(super) struct SelectExecution {
    pub(super) executor: Arc<Executor>,
    pub(super) plan: Arc<SelectPlan>,
    pub(super) filters: Vec<RowFilter>,
    /// Ranges of clustering keys to select from each partition, if the query reads a token range. `None` selects all
    /// rows.
    pub(super) scanned_rows: Option<Vec<Slice>>,
    pub(super) now_seconds: u32,
    /// Maximum number of rows in a page. `None` returns all rows at once.
    pub(super) page_size: Option<u64>,
    /// Number of rows that LIMIT allows in this page and the following pages.
    pub(super) limit: Option<u64>,
    pub(super) per_partition: Option<u64>,
    pub(super) resume: Option<PagingState>,
    pub(super) nearest: Option<NearestSearch>,
    /// True if ORDER BY must sort the rows of several partitions together.
    pub(super) merged: bool,
    pub(super) consistency: Consistency,
    selections: Vec<Selection>,
    /// The setting for filtering, if the query needs ALLOW FILTERING but does not have this clause. Otherwise `None`.
    implicit_filtering: Option<Filtering>,
    retry_context: RetryContext,
}

enum RowSource<'a> {
    Table,
    Index(IndexReader<'a>),
    SystemTable(VirtualRows),
}

/// Number of rows and bytes that a query has read. The setting [`Filtering::Bounded`] limits these numbers.
#[derive(Default)]
struct BudgetUsed {
    rows: u64,
    bytes: u64,
}

/// Executes a SELECT and passes the result to `completion`.
pub(super) fn start(
    executor: &Arc<Executor>,
    plan: &Arc<SelectPlan>,
    retry_context: RetryContext,
    completion: Completion<StatementOutcome>,
) {
    let select_execution = match SelectExecution::new(executor, plan, retry_context) {
        Ok(select_execution) => select_execution,
        Err(error) => return completion.complete(Ok(Err(error))),
    };
    let is_point = plan.is_point()
        && plan.table.id.is_some()
        && plan.predicates.is_empty()
        && plan.grouping == Grouping::None
        && !plan.uses_static;
    if is_point && select_execution.resume.is_none() && select_execution.selections.len() == 1 {
        return point(Arc::new(select_execution), None, completion);
    }
    let (principal, change) = (select_execution.caller().principal.clone(), ThreadChange::default());
    let own_change = change.clone();
    let work = async move {
        match select_execution.run(&completion, &own_change).await {
            Err(CqlError::Store { error: cause, .. }) if select_execution.has_new_table_id(&cause) => {
                select_execution.start_again(completion)
            }
            outcome => completion.complete(Ok(outcome)),
        }
    };
    if plan.only_copies_values() {
        executor.long_work.spawn_on_worker(principal, change, work);
    } else {
        executor.long_work.spawn(&principal, work);
    }
}

/// Executes a SELECT of one row. `after` is the position at which the read continues, if it needs several requests.
fn point(
    select_execution: Arc<SelectExecution>,
    after: Option<PagePosition>,
    completion: Completion<StatementOutcome>,
) {
    let read = select_execution.read(&select_execution.selections[0], after, 1);
    let executor = select_execution.executor.clone();
    let permit = executor.permit(select_execution.caller(), Action::Read, read.table);
    let event = trace_events::read(select_execution.trace(), &select_execution.plan.table, &read);
    let answer = on_completion(move |result: Result<Page, Error>| match result {
        // The store has reached its limit for one request without finding the row. Continue with another request.
        Ok(page) if page.partitions.is_empty() && page.resume_from.is_some() => {
            point(select_execution, page.resume_from, completion)
        }
        Ok(page) => answer_point(select_execution, page, completion),
        Err(cause) if select_execution.has_new_table_id(&cause) => select_execution.start_again(completion),
        Err(cause) => {
            completion.complete(Ok(Err(failed(cause, StoreOperation::Read, select_execution.consistency))))
        }
    });
    match permit {
        Ok(permit) => executor.store.tables.read(permit, read, trace_events::on_answer(event, answer)),
        Err(cause) => answer.complete(Err(cause)),
    }
}

/// Answers a SELECT of one row. The calling thread may belong to the node, so it encodes only short results itself.
fn answer_point(
    select_execution: Arc<SelectExecution>,
    page: Page,
    completion: Completion<StatementOutcome>,
) {
    let SelectExecution { executor, plan, .. } = &*select_execution;
    let is_short = plan.only_copies_values() && result_bytes_max(plan, &page) <= SHORT_RESULT_BYTES;
    if !is_short && executor.long_work.must_leave_thread() {
        let execution = select_execution.clone();
        let work = async move {
            if completion.is_awaited() {
                answer_point(execution, page, completion);
            }
        };
        return executor.long_work.spawn(&select_execution.caller().principal, work);
    }
    let mut output = ResultBuilder::new(&select_execution);
    if !is_short {
        output.deadline = executor.clock.time_since_boot().saturating_add(executor.settings.read_limit);
    }
    let outcome = output.take(&page, true).and_then(|_| output.finish(None));
    completion.complete(Ok(outcome.map(|rows| ResultBody::Rows(rows).into())));
}

/// Estimates the largest result that `page` can give. Each selected column may repeat the largest value, and each row
/// repeats the partition's key and static values.
fn result_bytes_max(plan: &SelectPlan, page: &Page) -> u64 {
    let keys = page.partitions.iter().map(|partition| (partition.key.len() * partition.rows.len()) as u64);
    let repetitions = if plan.uses_static { page.scanned_rows } else { 1 };
    let bytes = page.scanned_bytes.saturating_mul(repetitions).saturating_add(keys.sum());
    bytes.saturating_mul(plan.selected.len() as u64)
}

impl SelectExecution {
    fn new(
        executor: &Arc<Executor>,
        plan: &Arc<SelectPlan>,
        retry_context: RetryContext,
    ) -> Result<SelectExecution, CqlError> {
        let request = &retry_context.request;
        if request.consistency == Consistency::Any {
            return Err(CqlError::invalid("ANY ConsistencyLevel is only supported for writes"));
        }
        let implicit_filtering = plan.rejection.as_ref().map(|_| executor.settings.filtering);
        if let (Some(Filtering::Strict), Some(rejection)) = (implicit_filtering, &plan.rejection) {
            return Err(CqlError::Invalid(rejection.clone()));
        }
        let context = executor.evaluation_context(&retry_context.values);
        let (selections, scanned_rows) = selections(plan, &context)?;
        let has_one_row = plan.grouping == Grouping::All;
        let merged = plan.nearest.is_some() || (plan.order_width > 0 && selections.len() > 1 && !has_one_row);
        // The result has only one page if filtering is `Bounded`.
        let unpaged = has_one_row || plan.nearest.is_some() || implicit_filtering == Some(Filtering::Bounded);
        let page_size = request.page_size.filter(|size| *size > 0 && !unpaged).map(u64::from);
        let several = match &plan.keys {
            PartitionPlan::Keys(choices) => choices.iter().any(|choice| !matches!(choice, KeyValues::One(_))),
            PartitionPlan::Tokens(_) => false,
        };
        let paged =
            request.page_size.is_some_and(|size| size > 0) && implicit_filtering != Some(Filtering::Bounded);
        if plan.order_width > 0 && several && paged {
            return Err(CqlError::invalid(
                "Cannot page queries with both ORDER BY and a IN restriction on the partition key; you must either \
                 remove the ORDER BY or the IN and sort client side, or disable paging for this query",
            ));
        }
        let resume = match &request.paging_state {
            Some(state) => Some(PagingState::decode(state, plan.table.uuid)?),
            None => None,
        };
        let limit = limit_of(plan.limit.as_ref(), "LIMIT", &context)?;
        // Like Cassandra, accept several partitions only if the result may need several pages. Then it reads one
        // partition after the other.
        let is_smaller = |size: u32| size > 0 && limit.is_none_or(|limit| limit > u64::from(size));
        let is_paged = plan.grouping != Grouping::None || request.page_size.is_some_and(is_smaller);
        if request.consistency.is_serial() && selections.len() > 1 && !is_paged {
            return Err(CqlError::invalid(
                "SERIAL/LOCAL_SERIAL consistency may only be requested for one partition at a time",
            ));
        }
        let per_partition = match plan.distinct {
            true => Some(1),
            false => limit_of(plan.per_partition_limit.as_ref(), "PER PARTITION LIMIT", &context)?,
        };
        Ok(SelectExecution {
            filters: RowFilter::all(plan, &context)?,
            nearest: plan
                .nearest
                .as_ref()
                .map(|nearest| NearestSearch::new(nearest, limit, &context))
                .transpose()?,
            scanned_rows,
            now_seconds: executor.now_for(request.now_seconds),
            limit: match (&resume, limit) {
                (Some(position), Some(limit)) => Some(position.left.unwrap_or(limit).min(limit)),
                (_, limit) => limit,
            },
            executor: executor.clone(),
            plan: plan.clone(),
            page_size,
            per_partition,
            resume,
            merged,
            consistency: request.consistency,
            selections,
            implicit_filtering,
            retry_context,
        })
    }

    /// Returns the values that the client sent for the bind markers.
    pub(super) fn values(&self) -> &[BoundValue] {
        &self.retry_context.values
    }

    pub(super) fn caller(&self) -> &Caller {
        &self.retry_context.request.caller
    }

    /// Returns the trace of the request, if the client has asked for one.
    pub(super) fn trace(&self) -> Option<&Trace> {
        self.caller().trace.as_ref()
    }

    /// Returns Cassandra's error for a read whose time limit has passed.
    pub(super) fn timed_out(&self) -> CqlError {
        self.given_up("time", "Operation timed out - received only 0 responses.")
    }

    fn given_up(&self, why: &'static str, message: &'static str) -> CqlError {
        counter!("holdfast_cql_read_timeouts_total", "why" => why).increment(1);
        // The replicas have answered all earlier requests, and the next one will not be sent.
        let required =
            self.executor.required_replicas(self.plan.table.id.unwrap_or_default(), self.consistency);
        let error = Error::new(ErrorKind::Uncertain { received: 0, required }, message);
        failed(error, StoreOperation::Read, self.consistency)
    }

    fn has_new_table_id(&self, error: &Error) -> bool {
        self.executor.has_new_table_id(error, &self.plan.table)
    }

    fn start_again(&self, completion: Completion<StatementOutcome>) {
        self.retry_context.clone().execute(&self.executor, completion);
    }

    /// Returns a request to the store that reads a page of the table.
    pub(super) fn read(
        &self,
        selection: &Selection,
        after: Option<PagePosition>,
        limit_rows: usize,
    ) -> ReadRequest {
        // A serial read sees all completed conditional writes, but only within one partition. Like Cassandra, use the
        // corresponding quorum level for a read over a token range.
        let consistency = match (&self.plan.keys, self.consistency) {
            (PartitionPlan::Tokens(_), Consistency::Serial) => Consistency::Quorum,
            (PartitionPlan::Tokens(_), Consistency::LocalSerial) => Consistency::LocalQuorum,
            (_, consistency) => consistency,
        };
        ReadRequest {
            table: self.plan.table.id.unwrap_or_default(),
            selection: selection.clone(),
            after,
            columns: self.plan.columns.clone(),
            limit_rows,
            limit_bytes: STEP_BYTES,
            now_seconds: self.now_seconds,
            consistency,
        }
    }

    /// Reads rows until the page is full or the result is complete. Fails if the time limit has passed or the client
    /// has disconnected.
    async fn run(
        &self,
        completion: &Completion<StatementOutcome>,
        change: &ThreadChange,
    ) -> StatementOutcome {
        let mut source = self.row_source().await?;
        let began = self.executor.clock.time_since_boot();
        let mut budget_used = BudgetUsed::default();
        let mut output = ResultBuilder::new(self);
        let mut deadline = Deadline::new(self, began);
        let (first_selection, mut after) = self.resume_at()?;
        let (mut position, mut result_bytes) = (None, 0u64);
        'selections: for (index, selection) in self.selections.iter().enumerate().skip(first_selection) {
            if let Some(key) = self.separate_static_row(selection, after.as_ref()) {
                output.set_static_row(&key, self.static_row(&key).await?);
            }
            loop {
                deadline.check(self, output.grouped(), completion)?;
                output.deadline = deadline.at;
                let page = self.page(&mut source, selection, after.take(), output.wanted_rows()).await?;
                self.check_budget(&mut budget_used, &page, began)?;
                result_bytes = result_bytes.saturating_add(result_bytes_max(&self.plan, &page));
                if result_bytes > SHORT_RESULT_BYTES && self.executor.long_work.must_leave_thread() {
                    change.request().await;
                    deadline.check(self, output.grouped(), completion)?;
                }
                let is_last = page.resume_from.is_none() && index + 1 == self.selections.len();
                match output.take(&page, is_last)? {
                    PageFlow::On => {}
                    PageFlow::Done => break 'selections,
                    PageFlow::PageFull(page_position) => {
                        position = Some(page_position);
                        break 'selections;
                    }
                }
                match page.resume_from {
                    None => break,
                    Some(page_position) => after = Some(output.skip_from(page_position)),
                }
                // Let other tasks run. If the store answers every request immediately, this task would otherwise occupy
                // its thread for a long time.
                tokio::task::yield_now().await;
            }
        }
        let rows = output.finish(position)?;
        if let RowSource::Index(reader) = source {
            reader.finish();
        }
        let warnings = self.warnings(&budget_used);
        Ok(StatementResult { body: ResultBody::Rows(rows), warnings })
    }

    /// Returns where to begin reading: the index of a selection, and the position after which to continue within this
    /// selection.
    fn resume_at(&self) -> Result<(usize, Option<PagePosition>), CqlError> {
        let Some(resume) = &self.resume else {
            return Ok((0, None));
        };
        let page_position = resume.page_position.clone();
        let index = self.selections.iter().position(|selection| match selection {
            Selection::Partition { key, .. } => *key == page_position.key,
            Selection::Tokens { .. } => true,
        });
        match index {
            Some(index) => Ok((index, Some(page_position))),
            None => Err(CqlError::Protocol("Invalid value for the paging state".to_owned())),
        }
    }

    async fn row_source(&self) -> Result<RowSource<'_>, CqlError> {
        let metadata = &self.plan.table;
        if metadata.id.is_none() {
            return self.system_rows().await.map(RowSource::SystemTable);
        }
        Ok(IndexReader::choose(self).await?.map_or(RowSource::Table, RowSource::Index))
    }

    /// Computes the rows of a system table.
    async fn system_rows(&self) -> Result<VirtualRows, CqlError> {
        let metadata = &self.plan.table;
        let key = |selection: &Selection| match selection {
            Selection::Partition { key, .. } => Some(key.clone()),
            Selection::Tokens { .. } => None,
        };
        let keys: Option<Vec<Bytes>> = self.selections.iter().map(key).collect();
        let rows = self.executor.virtual_tables.rows(metadata, keys.as_deref()).await;
        let rows = rows.map_err(|cause| failed(cause, StoreOperation::Read, self.consistency))?;
        if let Some(trace) = self.trace() {
            trace.event(format!("Computed {} rows of {metadata}", rows.len()));
        }
        Ok(VirtualRows::new(metadata, rows))
    }

    async fn page(
        &self,
        source: &mut RowSource<'_>,
        selection: &Selection,
        after: Option<PagePosition>,
        wanted: Option<u64>,
    ) -> Result<Page, CqlError> {
        match source {
            RowSource::Table => {}
            RowSource::Index(reader) => match reader.page(selection, after.as_ref(), wanted).await? {
                Some(page) => return Ok(page),
                None => {
                    if let Some(trace) = self.trace() {
                        trace.event("Scanning the table instead of the index");
                    }
                    *source = RowSource::Table;
                }
            },
            RowSource::SystemTable(rows) => return Ok(rows.page(selection, after.as_ref())),
        }
        // If rows are filtered, the number of rows to read cannot be computed from the number of rows that fit into the
        // page.
        let wanted = wanted.filter(|_| self.filters.is_empty() && self.scanned_rows.is_none());
        let limit =
            wanted.map_or(STEP_ROWS, |rows| usize::try_from(rows).unwrap_or(usize::MAX).min(MAX_STEP_ROWS));
        // The static row is read in addition to the wanted rows.
        self.stored_page(selection, after, limit + usize::from(self.plan.table.has_static)).await
    }

    /// Reads a page of the table from the store.
    pub(super) async fn stored_page(
        &self,
        selection: &Selection,
        after: Option<PagePosition>,
        limit: usize,
    ) -> Result<Page, CqlError> {
        self.send(self.read(selection, after, limit)).await
    }

    /// Sends a request to the store, and returns the page that it reads.
    pub(super) async fn send(&self, read: ReadRequest) -> Result<Page, CqlError> {
        let page = self.executor.read_page(read, &self.plan.table, self.caller()).await;
        page.map_err(|cause| failed(cause, StoreOperation::Read, self.consistency))
    }

    /// Returns the key of the partition whose static row must be read separately, before its other rows. `after` is the
    /// position at which the read of `selection` begins.
    fn separate_static_row(&self, selection: &Selection, after: Option<&PagePosition>) -> Option<Bytes> {
        let key = match (after, selection) {
            (Some(position), _) => position.clustering.as_ref().map(|_| &position.key),
            (None, Selection::Partition { key, reversed: true, .. }) => Some(key),
            (None, _) => None,
        };
        key.filter(|_| self.plan.uses_static).cloned()
    }

    async fn static_row(&self, key: &Bytes) -> Result<Option<Row>, CqlError> {
        let slices = vec![Slice::row(Bytes::new())];
        let selection = Selection::Partition { key: key.clone(), slices, reversed: false };
        let page = self.stored_page(&selection, None, 1).await?;
        Ok(page.partitions.into_iter().flat_map(|partition| partition.rows).next())
    }

    fn check_budget(
        &self,
        budget_used: &mut BudgetUsed,
        page: &Page,
        began: Duration,
    ) -> Result<(), CqlError> {
        budget_used.rows += page.scanned_rows;
        budget_used.bytes += page.scanned_bytes;
        if self.implicit_filtering != Some(Filtering::Bounded) {
            return Ok(());
        }
        let budget = &self.executor.settings.budget;
        let time = self.executor.clock.time_since_boot().saturating_sub(began);
        let over = if budget_used.rows > budget.rows {
            format!("{} rows", budget.rows)
        } else if budget_used.bytes > budget.bytes {
            format!("{} bytes", budget.bytes)
        } else if time > budget.time {
            format!("{} ms", budget.time.as_millis())
        } else {
            return Ok(());
        };
        counter!("holdfast_cql_implicit_filtering_total", "outcome" => "over_budget").increment(1);
        Err(CqlError::Invalid(format!(
            "{NEEDS_ALLOW_FILTERING}. (The setting cql.filtering is bounded, and this query needs more than {over}.)"
        )))
    }

    fn warnings(&self, budget_used: &BudgetUsed) -> Vec<String> {
        let mut warnings: Vec<String> = self.plan.warning.map(str::to_owned).into_iter().collect();
        if self.implicit_filtering.is_none() {
            return warnings;
        }
        counter!("holdfast_cql_implicit_filtering_total", "outcome" => "answered").increment(1);
        warnings.push(format!(
            "This query filters rows without an index: it read {} rows of {}. Cassandra would refuse it. Add ALLOW \
             FILTERING if this is intended, or create a table with a primary key that fits the query.",
            budget_used.rows, self.plan.table
        ));
        warnings
    }
}

/// Time limit of a SELECT. For an aggregate, the time limit begins again after each `page_rows` rows, because Cassandra
/// also reads the rows of an aggregate in pages, each with its own time limit.
struct Deadline {
    limit: Duration,
    at: Duration,
    /// Number of rows for which an aggregate has one time limit.
    page_rows: u64,
    /// Number of grouped rows at which the time limit begins again.
    page_end: u64,
}

/// Number of rows for which an aggregate has one time limit, if the client sets no page size. This is the default page
/// size of drivers.
const AGGREGATE_PAGE_ROWS: u32 = 5000;

impl Deadline {
    fn new(select_execution: &SelectExecution, now: Duration) -> Deadline {
        let settings = &select_execution.executor.settings;
        let limit = match &select_execution.plan.keys {
            PartitionPlan::Keys(_) => settings.read_limit,
            PartitionPlan::Tokens(_) => settings.range_read_limit,
        };
        let page_size = select_execution.retry_context.request.page_size.filter(|size| *size > 0);
        let page_rows = u64::from(page_size.unwrap_or(AGGREGATE_PAGE_ROWS));
        Deadline { limit, at: now.saturating_add(limit), page_rows, page_end: page_rows }
    }

    /// Fails with Cassandra's timeout error if the time limit has passed. Also fails if the client has disconnected.
    /// `grouped` is the number of rows that were added to groups so far.
    fn check(
        &mut self,
        select_execution: &SelectExecution,
        grouped: u64,
        completion: &Completion<StatementOutcome>,
    ) -> Result<(), CqlError> {
        let now = select_execution.executor.clock.time_since_boot();
        if !completion.is_awaited() {
            return Err(select_execution.given_up("client_gone", "the client has disconnected"));
        }
        if now >= self.at {
            return Err(select_execution.timed_out());
        }
        if grouped >= self.page_end {
            self.at = now.saturating_add(self.limit);
            self.page_end = grouped + self.page_rows;
        }
        Ok(())
    }
}

/// Evaluates the value of LIMIT or PER PARTITION LIMIT. Returns `None` if the query has no such limit.
fn limit_of(
    value: Option<&Value>,
    name: &str,
    context: &EvaluationContext<'_>,
) -> Result<Option<u64>, CqlError> {
    let Some(value) = value else {
        return Ok(None);
    };
    let strictly = || CqlError::Invalid(format!("{name} must be strictly positive"));
    match evaluate(value, context)? {
        Evaluated::Unset => Ok(None),
        Evaluated::Null => Err(CqlError::invalid("Invalid null value of limit")),
        Evaluated::Value(bytes) => {
            let limit = bytes.as_ref().try_into().map(i32::from_be_bytes).map_err(|_| strictly())?;
            u64::try_from(limit).ok().filter(|limit| *limit > 0).map(Some).ok_or_else(strictly)
        }
    }
}
