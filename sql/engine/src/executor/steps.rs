//! Runs the steps of a plan. Scans, joins, groups and windows have files of their own.

use std::{
    cmp::Ordering,
    collections::{BTreeMap, BTreeSet},
    rc::Rc,
};

use sql_functions::FunctionBody;
use sql_syntax::ast::SetOperator;
use sql_types::{Datum, SqlError, SqlState, count_long_work, sort_in_steps};

use super::{
    Executor,
    frame::{Consumer, Flow, Frame, RowBuffer, for_each},
};
use crate::{
    interruption::RunResult,
    plan::{Combine, Expand, Node, Recursive, Rows, Scalar, Sort, SortKey, Subplan},
    schema_store::databases,
    system::{CatalogView, SystemRelation},
};

/// Compares the values of sort keys.
pub(super) fn compare_keys(keys: &[SortKey], left: &[Datum], right: &[Datum]) -> Ordering {
    let mut each = keys.iter().zip(left.iter().zip(right)).map(|(key, (left, right))| {
        // NULL is the largest value.
        let is_reversed = if left.is_null() || right.is_null() { key.nulls_first } else { key.is_descending };
        if is_reversed { right.cmp(left) } else { left.cmp(right) }
    });
    each.find(|ordering| ordering.is_ne()).unwrap_or(Ordering::Equal)
}

impl Executor<'_> {
    /// Passes each row of `node` to `consume`. Returns `Stop` if the consumer has asked for that.
    pub(super) fn run<'p>(
        &self,
        node: &Node,
        frame: &mut Frame<'p>,
        consume: Consumer<'_, 'p>,
    ) -> RunResult<Flow> {
        self.stack.check()?;
        match node {
            Node::OneRow => consume(frame),
            Node::Values { rows, first_slot } => for_each(rows, |row| {
                let values = self.values(row, frame)?;
                self.produce([&values], *first_slot, frame, consume)
            }),
            Node::Input { first_slot } => self.produce(&self.attempts.input, *first_slot, frame, consume),
            Node::Scan(scan) => self.scan(scan, frame, consume),
            Node::System { relation, first_slot } => {
                self.produce(&self.system_rows(relation, frame)?.rows, *first_slot, frame, consume)
            }
            Node::Common { subplan, first_slot } => self.common(*subplan, *first_slot, frame, consume),
            Node::Working { marker, first_slot } => {
                let working = frame.working_rows.get(marker).cloned();
                self.produce(working.iter().flat_map(|working| &working.rows), *first_slot, frame, consume)
            }
            Node::Filter { input, conditions } => self.run(input, frame, &mut |frame| {
                if self.holds(conditions, frame)? { consume(frame) } else { Ok(Flow::Continue) }
            }),
            Node::Compute { input, values } => self.run(input, frame, &mut |frame| {
                for (slot, scalar) in values {
                    frame.slots[*slot] = self.value(scalar, frame)?;
                }
                consume(frame)
            }),
            Node::Expand(expand) => {
                self.run(&expand.input, frame, &mut |frame| self.expand(expand, frame, consume))
            }
            Node::Loop { left, right, null_slots } => {
                self.loop_join(left, right, null_slots.as_ref(), frame, consume)
            }
            Node::Match(join) => self.match_join(join, frame, consume),
            Node::Group(group) => self.group(group, frame, consume),
            Node::Window(window) => self.window(window, frame, consume),
            Node::Sort(sort) => self.sort(sort, usize::MAX, frame, consume),
            Node::Distinct { input, keys } => self.distinct(input, keys, frame, consume),
            Node::Lock { input, locks } => self.run(input, frame, &mut |frame| {
                if self.lock_rows(locks, frame)? { consume(frame) } else { Ok(Flow::Continue) }
            }),
            Node::Limit { input, offset, count } => {
                self.limit(input, offset.as_ref(), count.as_ref(), frame, consume)
            }
            Node::Combine(combine) => self.combine(combine, frame, consume),
            Node::Recursive(recursive) => self.recursive(recursive, frame, consume),
        }
    }

    pub(super) fn collect(&self, rows: &Rows, frame: &mut Frame<'_>) -> RunResult<RowBuffer> {
        let mut buffer = RowBuffer::new(&self.services.memory);
        self.run(&rows.node, frame, &mut |frame| {
            buffer.push(self.values(&rows.outputs, frame)?)?;
            Ok(Flow::Continue)
        })?;
        Ok(buffer)
    }

    /// Puts each of `rows` into the slots, and passes it on.
    fn produce<'r, 'p>(
        &self,
        rows: impl IntoIterator<Item = &'r Vec<Datum>>,
        first_slot: usize,
        frame: &mut Frame<'p>,
        consume: Consumer<'_, 'p>,
    ) -> RunResult<Flow> {
        for_each(rows, |row| {
            self.count_row()?;
            frame.set_row(first_slot, row);
            consume(frame)
        })
    }

    fn system_rows(&self, relation: &SystemRelation, frame: &mut Frame<'_>) -> RunResult<Rc<RowBuffer>> {
        if let Some(rows) = frame.system_rows.get(&relation.oid) {
            return Ok(rows.clone());
        }
        count_long_work()?;
        let view = CatalogView { state: self.state, databases: &|| databases(self.transaction, self.tier) };
        let mut buffer = RowBuffer::new(&self.services.memory);
        relation.rows(&view)?.into_iter().try_for_each(|row| buffer.push(row))?;
        Ok(frame.system_rows.entry(relation.oid).or_insert(Rc::new(buffer)).clone())
    }

    /// Produces the rows of a common table. If they are locked for one reader, only those that it takes are computed.
    fn common<'p>(
        &self,
        position: usize,
        first_slot: usize,
        frame: &mut Frame<'p>,
        consume: Consumer<'_, 'p>,
    ) -> RunResult<Flow> {
        if let Some(known) = frame.common_rows.get(&position).cloned() {
            return self.produce(&known.rows, first_slot, frame, consume);
        }
        let Subplan { rows, is_correlated, readers } = &frame.layout.subplans[position];
        let (is_lazy, mut buffer) =
            (*readers == 1 && matches!(rows.node, Node::Lock { .. }), RowBuffer::new(&self.services.memory));
        let flow = self.run(&rows.node, frame, &mut |frame| {
            buffer.push(self.values(&rows.outputs, frame)?)?;
            self.produce(buffer.rows.last().filter(|_| is_lazy), first_slot, frame, consume)
        })?;
        let buffer = Rc::new(buffer);
        if !is_correlated && flow == Flow::Continue {
            frame.common_rows.insert(position, buffer.clone());
        }
        if is_lazy { Ok(flow) } else { self.produce(&buffer.rows, first_slot, frame, consume) }
    }

    fn expand<'p>(
        &self,
        expand: &Expand,
        frame: &mut Frame<'p>,
        consume: Consumer<'_, 'p>,
    ) -> RunResult<Flow> {
        let mut sets = Vec::new();
        for (call, slots) in &expand.calls {
            let values = self.values(&call.arguments, frame)?;
            self.count_call(&call.function, &values)?;
            let is_empty = call.function.is_strict && values.iter().any(Datum::is_null);
            let rows = match call.function.body {
                FunctionBody::Set(body) if !is_empty => body(&self.function_call(&call.function, &values))?,
                _ => Box::new(std::iter::empty()),
            };
            sets.push((rows.fuse(), slots));
        }
        for number in 1.. {
            let mut has_row = false;
            for (rows, slots) in &mut sets {
                frame.set_null(slots);
                if let Some(row) = rows.next() {
                    row.iter().try_for_each(|value| self.count_value(value))?;
                    frame.set_row(slots.start, &row);
                    has_row = true;
                }
            }
            if !has_row {
                break;
            }
            self.count_row()?;
            if let Some(slot) = expand.ordinality {
                frame.slots[slot] = Datum::Int(number);
            }
            if consume(frame)? == Flow::Stop {
                return Ok(Flow::Stop);
            }
        }
        Ok(Flow::Continue)
    }

    /// Produces the first `needed` rows in order. It keeps at most about twice as many in memory.
    fn sort<'p>(
        &self,
        sort: &Sort,
        needed: usize,
        frame: &mut Frame<'p>,
        consume: Consumer<'_, 'p>,
    ) -> RunResult<Flow> {
        let mut buffer = RowBuffer::new(&self.services.memory);
        let shorten = |rows: &mut Vec<Vec<Datum>>| {
            sort_in_steps(rows, |left, right| compare_keys(&sort.keys, left, right))
                .map(|()| rows.truncate(needed))
        };
        self.run(&sort.input, frame, &mut |frame| {
            let mut row: Vec<_> =
                sort.keys.iter().map(|key| self.value(&key.value, frame)).collect::<RunResult<_>>()?;
            row.append(&mut frame.save(&sort.slots));
            buffer.push(row)?;
            if buffer.rows.len() > needed.saturating_mul(2).saturating_add(256) {
                shorten(&mut buffer.rows)?;
                buffer.memory.clear();
                buffer.rows.iter().try_for_each(|row| buffer.memory.add_row(row))?;
            }
            Ok(Flow::Continue)
        })?;
        shorten(&mut buffer.rows)?;
        for_each(buffer.rows, |row| {
            self.count_row()?;
            frame.restore(&sort.slots, &row[sort.keys.len()..]);
            consume(frame)
        })
    }

    fn distinct<'p>(
        &self,
        input: &Node,
        keys: &[Scalar],
        frame: &mut Frame<'p>,
        consume: Consumer<'_, 'p>,
    ) -> RunResult<Flow> {
        let (mut seen, mut memory) = (BTreeSet::new(), self.services.memory.reservation());
        self.run(input, frame, &mut |frame| {
            let key = self.values(keys, frame)?;
            if seen.contains(&key) {
                return Ok(Flow::Continue);
            }
            memory.add_row(&key)?;
            seen.insert(key);
            consume(frame)
        })
    }

    fn limit<'p>(
        &self,
        input: &Node,
        offset: Option<&Scalar>,
        count: Option<&Scalar>,
        frame: &mut Frame<'p>,
        consume: Consumer<'_, 'p>,
    ) -> RunResult<Flow> {
        let mut number = |scalar: Option<&Scalar>, clause, code| -> RunResult<Option<usize>> {
            let value =
                scalar.map(|scalar| self.value(scalar, frame)).transpose()?.and_then(|value| value.as_int());
            let negative = |_| SqlError::new(code, format!("{clause} must not be negative")).into();
            value.map(|value| usize::try_from(value).map_err(negative)).transpose()
        };
        let offset =
            number(offset, "OFFSET", SqlState::INVALID_ROW_COUNT_IN_RESULT_OFFSET_CLAUSE)?.unwrap_or(0);
        let count =
            number(count, "LIMIT", SqlState::INVALID_ROW_COUNT_IN_LIMIT_CLAUSE)?.unwrap_or(usize::MAX);
        let (end, mut seen, mut flow) = (offset.saturating_add(count), 0, Flow::Continue);
        let take = &mut |frame: &mut Frame<'p>| {
            seen += 1;
            if seen > offset {
                flow = consume(frame)?;
            }
            Ok(if seen == end { Flow::Stop } else { flow })
        };
        match input {
            _ if count == 0 => Flow::Continue,
            Node::Sort(sort) => self.sort(sort, end, frame, take)?,
            _ => self.run(input, frame, take)?,
        };
        Ok(flow)
    }

    fn combine<'p>(
        &self,
        combine: &Combine,
        frame: &mut Frame<'p>,
        consume: Consumer<'_, 'p>,
    ) -> RunResult<Flow> {
        let Combine { operator, is_all, left, right, first_slot } = combine;
        let is_union = *operator == SetOperator::Union;
        let RowBuffer { rows, mut memory } =
            if is_union { RowBuffer::new(&self.services.memory) } else { self.collect(right, frame)? };
        let mut unmatched: BTreeMap<Vec<Datum>, usize> = BTreeMap::new();
        for row in rows {
            self.count_row()?;
            *unmatched.entry(row).or_default() += 1;
        }
        let mut seen = BTreeSet::new();
        for_each([left].into_iter().chain(is_union.then_some(right)), |side| {
            self.run(&side.node, frame, &mut |frame| {
                let row = self.values(&side.outputs, frame)?;
                if !is_all {
                    if !seen.insert(row.clone()) {
                        return Ok(Flow::Continue);
                    }
                    memory.add_row(&row)?;
                }
                let has_match =
                    unmatched.get_mut(&row).filter(|count| **count > 0).map(|count| *count -= 1).is_some();
                if has_match != (*operator == SetOperator::Intersect) {
                    return Ok(Flow::Continue);
                }
                self.produce([&row], *first_slot, frame, consume)
            })
        })
    }

    fn recursive<'p>(
        &self,
        recursive: &Recursive,
        frame: &mut Frame<'p>,
        consume: Consumer<'_, 'p>,
    ) -> RunResult<Flow> {
        let (mut seen, mut memory) = (BTreeSet::new(), self.services.memory.reservation());
        let mut round = self.collect(&recursive.initial, frame)?;
        loop {
            if !recursive.is_all {
                round.rows.retain(|row| self.count_row().is_ok() && seen.insert(row.clone()));
                round.rows.iter().try_for_each(|row| memory.add_row(row))?;
            }
            let flow = self.produce(&round.rows, recursive.first_slot, frame, consume)?;
            if flow == Flow::Stop || round.rows.is_empty() {
                return Ok(flow);
            }
            frame.working_rows.insert(recursive.marker, Rc::new(round));
            round = self.collect(&recursive.step, frame)?;
        }
    }
}
