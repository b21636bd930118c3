//! Plans SELECT statements.

mod grouping;
mod nearest;
mod operand;
mod result_name;
mod selectors;

use std::sync::Arc;

use core_types::ColumnId;

pub(super) use self::operand::Operand;
use self::selectors::SelectorBinder;
pub(crate) use self::{
    grouping::Grouping,
    nearest::NearestPlan,
    selectors::{AggregateCall, SelectedColumn},
};
use super::{
    BindScope, IndexPlan, StatementPlan, Value,
    row_selection::{ClusteringPlan, KeyValues, PartitionPlan, Predicate, TokenPlan},
    value::MarkerBinder,
    where_clause::{Restrictions, gather},
    write::marker_of,
};
use crate::{cql_error::CqlError, table_metadata::TableMetadata};
use crate::{
    messages::ResultMetadata,
    syntax::{Select, Term},
    types::CqlType,
    types::written_forms,
};

#[derive(Clone, Debug)]
pub(crate) struct SelectPlan {
    pub(crate) table: Arc<TableMetadata>,
    pub(crate) selected: Vec<SelectedColumn>,
    pub(crate) result: Arc<ResultMetadata>,
    /// The aggregates in the SELECT clause, such as `count(*)`.
    pub(crate) aggregates: Vec<AggregateCall>,
    pub(crate) grouping: Grouping,
    /// A function of a clustering column at the end of the GROUP BY clause. All rows of a group have the same value of
    /// this function.
    pub(crate) group_function: Option<SelectedColumn>,
    /// Warning that Cassandra returns for this query, if any.
    pub(crate) warning: Option<&'static str>,
    pub(crate) keys: PartitionPlan,
    /// Token range for the partitions in `keys`. Partitions outside the range are not read. Set only if the WHERE
    /// clause restricts both the partition key and its token.
    pub(crate) key_tokens: Option<TokenPlan>,
    /// The rows to read within each partition.
    pub(crate) clustering: ClusteringPlan,
    pub(crate) predicates: Vec<Predicate>,
    /// The indexes that can find the rows. Empty if the rows are read without an index.
    pub(crate) indexes: Vec<IndexPlan>,
    /// Cassandra's error for this query, if the query needs `ALLOW FILTERING` but does not have this clause. The
    /// executor decides whether to return the error.
    pub(crate) rejection: Option<String>,
    /// Number of leading clustering columns by which ORDER BY sorts. 0 if the query has no ORDER BY.
    pub(crate) order_width: usize,
    /// True if ORDER BY requests the reverse of the order in which rows are stored.
    pub(crate) reversed: bool,
    /// Set for `ORDER BY … ANN OF`.
    pub(crate) nearest: Option<NearestPlan>,
    /// True for SELECT DISTINCT, which needs only one row of each partition.
    pub(crate) distinct: bool,
    pub(crate) limit: Option<Value>,
    pub(crate) per_partition_limit: Option<Value>,
    /// Columns that must be read to answer the query. `None` means all columns.
    pub(crate) columns: Option<Vec<ColumnId>>,
    /// True if the result or the WHERE clause uses the values of static columns.
    pub(crate) uses_static: bool,
    /// True if a partition that has values only in static columns adds a row to the result. This is the case if the
    /// query reads whole partitions.
    pub(crate) includes_static_only: bool,
}

pub(super) fn bind(
    select: &Select,
    scope: &BindScope<'_>,
    marker_binder: &mut MarkerBinder,
) -> Result<(StatementPlan, Option<Arc<TableMetadata>>), CqlError> {
    let metadata = scope.table_metadata(&select.table)?;
    marker_binder.table = Some(metadata.clone());
    let clause = selectors::bind(select, &metadata, scope, marker_binder)?;
    let gathered = gather(&select.relations, &metadata, marker_binder)?;
    let allow_filtering = select.allow_filtering || metadata.implicit_filtering;
    let restrictions = gathered.for_select(allow_filtering)?;
    let mut indexes = clause.columns();
    let is_static = |index: &usize| metadata.is_static(*index);
    if select.selectors.is_some() && indexes.iter().any(is_static) {
        let is_shared = |index: &usize| *index < metadata.partition_len || is_static(index);
        if indexes.iter().all(is_shared) && restrictions.restricts_clustering(&metadata) {
            return Err(CqlError::invalid(
                "Cannot restrict clustering columns when selecting only static columns",
            ));
        }
    }
    if select.distinct && select.per_partition_limit.is_some() {
        return Err(CqlError::invalid("PER PARTITION LIMIT is not allowed with SELECT DISTINCT queries"));
    }
    if select.distinct {
        check_distinct(&clause.selected, &indexes, &metadata, &restrictions)?;
    }
    let mut binder = SelectorBinder { metadata: &metadata, scope, marker_binder, aggregates: Vec::new() };
    let has_aggregates = !clause.aggregates.is_empty();
    let (grouping, group_function) = grouping::bind(select, has_aggregates, &restrictions, &mut binder)?;
    if grouping == Grouping::All && select.per_partition_limit.is_some() {
        return Err(CqlError::invalid("PER PARTITION LIMIT is not allowed with aggregate queries."));
    }
    let order = order(select, &metadata, &restrictions)?;
    let nearest = nearest::bind(select, (grouping, &restrictions), &metadata, marker_binder)?;
    indexes.extend(nearest.as_ref().map(|nearest| nearest.column));
    let mut limit = |term: &Option<Term>, name: &str| {
        term.as_ref().map(|term| marker_binder.value(term, name, &CqlType::INT)).transpose()
    };
    let per_partition_limit = limit(&select.per_partition_limit, "[per_partition_limit]")?;
    let limit = limit(&select.limit, "[limit]")?;
    let warning = match &restrictions.keys {
        PartitionPlan::Keys(choices) => {
            marker_binder.route_by(choices.iter().map(marker_of));
            let several = choices.iter().any(KeyValues::has_several);
            several.then_some("Aggregation query used on multiple partition keys (IN restriction)")
        }
        PartitionPlan::Tokens(tokens) => {
            let by_key = restrictions.predicates.iter().any(|one| one.column() < metadata.partition_len);
            let everywhere = *tokens == TokenPlan::default() && !by_key;
            everywhere.then_some("Aggregation query used without partition key")
        }
    };
    indexes.extend(restrictions.predicates.iter().map(Predicate::column));
    let uses_static = indexes.iter().any(is_static);
    let includes_static_only = metadata.has_static && !restrictions.selects_rows(&metadata);
    let columns = select.selectors.as_ref().map(|_| column_ids(&indexes, &metadata));
    let clause = if select.json { clause.into_json() } else { clause };
    let plan = SelectPlan {
        result: Arc::new(ResultMetadata {
            keyspace: metadata.keyspace.clone(),
            table: metadata.name.clone(),
            columns: clause.specs,
        }),
        selected: clause.selected,
        aggregates: clause.aggregates,
        warning: warning.filter(|_| grouping != Grouping::None),
        grouping,
        group_function,
        keys: restrictions.keys,
        key_tokens: restrictions.key_tokens,
        clustering: restrictions.clustering,
        predicates: restrictions.predicates,
        indexes: restrictions.indexes,
        rejection: restrictions.rejection.filter(|_| !allow_filtering),
        order_width: order.width,
        reversed: order.reversed,
        nearest,
        distinct: select.distinct,
        limit,
        per_partition_limit,
        columns,
        uses_static,
        includes_static_only,
        table: metadata.clone(),
    };
    Ok((StatementPlan::Select(Arc::new(plan)), Some(metadata)))
}

fn not_distinct(column: &str) -> CqlError {
    CqlError::Invalid(format!(
        "SELECT DISTINCT queries must only request partition key columns and/or static columns (not {column})"
    ))
}

/// Checks the rules for SELECT DISTINCT. `indexes` contains the indexes of the table columns in the SELECT clause.
fn check_distinct(
    selected: &[SelectedColumn],
    indexes: &[usize],
    metadata: &TableMetadata,
    restrictions: &Restrictions,
) -> Result<(), CqlError> {
    if restrictions.selects_rows(metadata) {
        return Err(CqlError::invalid(
            "SELECT DISTINCT with WHERE clause only supports restriction by partition key and/or static columns.",
        ));
    }
    let is_allowed = |index: usize| index < metadata.partition_len || metadata.is_static(index);
    if let Some(index) = indexes.iter().find(|index| !is_allowed(**index)) {
        return Err(not_distinct(&metadata.columns[*index].name));
    }
    if matches!(restrictions.keys, PartitionPlan::Keys(_)) {
        return Ok(());
    }
    let has_token = selected.iter().any(|one| matches!(one, SelectedColumn::Token));
    match (0..metadata.partition_len).find(|index| !has_token && !indexes.contains(index)) {
        Some(missing) => Err(CqlError::Invalid(format!(
            "SELECT DISTINCT queries must request all the partition key columns (missing {})",
            metadata.columns[missing].name
        ))),
        None => Ok(()),
    }
}

/// The order that ORDER BY requests.
#[derive(Default)]
struct Order {
    width: usize,
    reversed: bool,
}

fn order(select: &Select, metadata: &TableMetadata, restrictions: &Restrictions) -> Result<Order, CqlError> {
    if select.order_by.is_empty() {
        return Ok(Order::default());
    }
    if restrictions.uses_index {
        return Err(CqlError::invalid(
            "ORDER BY with 2ndary indexes is not supported, except for ANN queries.",
        ));
    }
    if !matches!(restrictions.keys, PartitionPlan::Keys(_)) {
        return Err(CqlError::invalid(
            "ORDER BY is only supported when the partition key is restricted by an EQ or an IN.",
        ));
    }
    let several = |choices: &[KeyValues]| choices.iter().any(KeyValues::has_several);
    if select.distinct && matches!(&restrictions.keys, PartitionPlan::Keys(choices) if several(choices)) {
        // The rows of several partitions could only be sorted by a clustering column, which SELECT DISTINCT does not
        // read.
        return Err(not_distinct(&select.order_by[0].0));
    }
    let mut directions: Vec<(usize, bool)> = Vec::with_capacity(select.order_by.len());
    for (name, descending) in &select.order_by {
        let index = metadata.column(name)?;
        if index < metadata.partition_len || index >= metadata.key_len() {
            return Err(CqlError::Invalid(format!(
                "Order by is currently only supported on the clustered columns of the PRIMARY KEY, got {name}"
            )));
        }
        // If ORDER BY contains a column twice, its last direction is used.
        match directions.iter_mut().find(|(known, _)| *known == index) {
            Some((_, direction)) => *direction = *descending,
            None => directions.push((index, *descending)),
        }
    }
    let mut next = metadata.partition_len;
    let mut reversed = None;
    for (index, descending) in directions {
        // ORDER BY may omit clustering columns that the WHERE clause restricts to a single value.
        while next < index && has_one_value(&restrictions.clustering, next - metadata.partition_len) {
            next += 1;
        }
        if index != next {
            return Err(CqlError::invalid(
                "Order by currently only supports the ordering of columns following their declared order in the PRIMARY KEY",
            ));
        }
        next += 1;
        let against = descending != metadata.columns[index].is_descending();
        if reversed.is_some_and(|reversed| reversed != against) {
            return Err(CqlError::invalid("Unsupported order by relation"));
        }
        reversed = Some(against);
    }
    Ok(Order { width: next - metadata.partition_len, reversed: reversed == Some(true) })
}

/// Returns true if the WHERE clause restricts a clustering column to a single value. `index` is the position among the
/// clustering columns, from 0.
fn has_one_value(clustering: &ClusteringPlan, index: usize) -> bool {
    let mut at = 0;
    clustering.prefix.iter().any(|choice| {
        let here = at == index && !choice.has_several();
        at += choice.width();
        here
    })
}

/// Returns the ids of the columns with these indexes, except for primary key columns.
fn column_ids(indexes: &[usize], metadata: &TableMetadata) -> Vec<ColumnId> {
    let columns = indexes.iter().map(|index| &metadata.columns[*index]);
    let mut ids = Vec::with_capacity(indexes.len());
    for column in columns.filter(|column| !column.is_key()) {
        ids.push(column.id);
        ids.extend(written_forms::annotated_key_type(&column.ty).map(|_| column.id.annotation()));
    }
    if metadata.clustering().iter().any(|column| written_forms::has_decimals(&column.ty)) {
        ids.push(written_forms::CLUSTERING_FORMS);
    }
    ids.sort_unstable();
    ids.dedup();
    ids
}

impl SelectPlan {
    /// Returns true if the result only copies what the store has. Other results may take long to compute.
    pub(crate) fn only_copies_values(&self) -> bool {
        let is_copied = |selected: &SelectedColumn| match selected {
            SelectedColumn::Column(_) | SelectedColumn::Token => true,
            SelectedColumn::Writetime(of) | SelectedColumn::Ttl(of) => {
                matches!(**of, SelectedColumn::Column(_))
            }
            _ => false,
        };
        self.grouping == Grouping::None && self.nearest.is_none() && self.selected.iter().all(is_copied)
    }

    /// Returns true if the query reads a single row, which it selects by the whole primary key.
    pub(crate) fn is_point(&self) -> bool {
        let one = |choices: &[KeyValues]| !choices.iter().any(KeyValues::has_several);
        matches!(&self.keys, PartitionPlan::Keys(keys) if one(keys))
            && one(&self.clustering.prefix)
            && self.clustering.range.is_none()
            && self.clustering.prefix_width() == self.table.clustering_len
    }
}
