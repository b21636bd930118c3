//! Runs the steps of a plan. Scans, joins, sorts, groups and windows have files of their own.

use std::{borrow::Cow, cell::LazyCell, collections::BTreeSet, rc::Rc, time::Duration};

use sql_functions::FunctionBody;
use sql_syntax::ast::SetOperator;
use sql_types::{Datum, SqlError, SqlResult, SqlState, count_long_work};

use super::{
    Executor,
    duplicates::DuplicateFilter,
    frame::{Consumer, Flow, Frame, for_each},
};
use crate::{
    interruption::RunResult,
    plan::{Combine, Expand, Measurement, Node, NodeKind, Recursive, Rows, Scalar, Subplan},
    spill::{KeptRows, RowBuffer, read_rows},
    system::SystemRelation,
};

impl Executor<'_> {
    /// Passes each row of `node` to `consume`. Returns `Stop` if the consumer has asked for that.
    pub(super) fn run<'p>(
        &self,
        node: &Node,
        frame: &mut Frame<'p>,
        consume: Consumer<'_, 'p>,
    ) -> RunResult<Flow> {
        self.measured(node, frame, consume, |frame, consume| self.run_step(node, frame, consume))
    }

    /// Runs `body` for a step. For `EXPLAIN ANALYZE`, it also counts the rows and the time.
    #[inline]
    fn measured<'p>(
        &self,
        node: &Node,
        frame: &mut Frame<'p>,
        consume: Consumer<'_, 'p>,
        body: impl FnOnce(&mut Frame<'p>, Consumer<'_, 'p>) -> RunResult<Flow>,
    ) -> RunResult<Flow> {
        let Some(measurements) = &self.measurements else { return body(frame, consume) };
        let now = || self.services.clock.time_since_boot();
        let (mut rows, mut time, mut began) = (0, Duration::ZERO, now());
        let flow = body(frame, &mut |frame| {
            (rows, time) = (rows + 1, time + now().saturating_sub(began));
            consume(frame).inspect(|_| began = now())
        });
        let mut measurements = measurements.borrow_mut();
        let all = measurements.of(node);
        *all = Measurement {
            runs: all.runs + 1,
            rows: all.rows + rows,
            time: all.time + time + now().saturating_sub(began),
        };
        flow
    }

    fn run_step<'p>(&self, node: &Node, frame: &mut Frame<'p>, consume: Consumer<'_, 'p>) -> RunResult<Flow> {
        self.stack.check()?;
        match &node.kind {
            NodeKind::OneRow => consume(frame),
            NodeKind::Values { rows, slots } => for_each(rows, |row| {
                let values = self.values(row, frame)?;
                self.produce([Ok(values)], slots.start, frame, consume)
            }),
            NodeKind::Input { slots } => {
                let (spilled, recent) = self.attempts.purpose.copied_rows();
                let spilled = read_rows(spilled).map(|row| row.map(Cow::Owned));
                let recent = recent.iter().map(|row| Ok(Cow::Borrowed(&row[..])));
                self.produce(spilled.chain(recent), slots.start, frame, consume)
            }
            NodeKind::Scan(scan) => self.scan(scan, frame, consume),
            NodeKind::System { relation, slots } => {
                self.produce(self.system_rows(relation, frame)?.iter(), slots.start, frame, consume)
            }
            NodeKind::Common { subplan, slots, .. } => self.common(*subplan, slots.start, frame, consume),
            NodeKind::Working { marker, slots } => {
                let working = frame.kept.working_rows.get(marker).cloned();
                self.produce(working.iter().flat_map(|working| working.iter()), slots.start, frame, consume)
            }
            NodeKind::Filter { input, conditions } => self.run(input, frame, &mut |frame| {
                if self.holds(conditions, frame)? { consume(frame) } else { Ok(Flow::Continue) }
            }),
            NodeKind::Compute { input, values } => self.run(input, frame, &mut |frame| {
                for (slot, scalar) in values {
                    frame.slots[*slot] = self.value(scalar, frame)?;
                }
                consume(frame)
            }),
            NodeKind::Expand(expand) => {
                self.run(&expand.input, frame, &mut |frame| self.expand(expand, frame, consume))
            }
            NodeKind::Join(join) => self.join(join, frame, consume),
            NodeKind::Hash(hash) => self.look_up(hash, frame, consume),
            NodeKind::Group(group) => self.group(group, frame, consume),
            NodeKind::Window(window) => self.window(window, frame, consume),
            NodeKind::Sort(sort) => self.sort(sort, usize::MAX, frame, consume),
            NodeKind::Distinct { input, keys } => self.distinct(input, keys, frame, consume),
            NodeKind::Lock { input, locks } => self.run(input, frame, &mut |frame| {
                if self.lock_rows(locks, frame)? { consume(frame) } else { Ok(Flow::Continue) }
            }),
            NodeKind::Limit { input, offset, count } => {
                self.limit(input, offset.as_ref(), count.as_ref(), frame, consume)
            }
            NodeKind::Renew { input, subplans } => {
                let layout = frame.layout;
                frame.kept.common_rows.retain(|subplan, _| {
                    !subplans.contains(subplan) || layout.subplans[*subplan].change.is_some()
                });
                self.run(input, frame, consume)
            }
            NodeKind::Combine(combine) => self.combine(combine, frame, consume),
            NodeKind::Recursive(recursive) => self.recursive(recursive, frame, consume),
        }
    }

    pub(super) fn collect(&self, rows: &Rows, frame: &mut Frame<'_>) -> RunResult<KeptRows> {
        let mut buffer = RowBuffer::new(&self.services.spill);
        self.run(&rows.node, frame, &mut |frame| {
            buffer.push(self.values(&rows.outputs, frame)?)?;
            Ok(Flow::Continue)
        })?;
        Ok(buffer.finish()?)
    }

    /// Puts each of `rows` into the slots, and passes it on.
    fn produce<'p>(
        &self,
        rows: impl IntoIterator<Item = SqlResult<impl AsRef<[Datum]>>>,
        first_slot: usize,
        frame: &mut Frame<'p>,
        consume: Consumer<'_, 'p>,
    ) -> RunResult<Flow> {
        for_each(rows, |row| {
            self.count_row()?;
            frame.set_row(first_slot, row?.as_ref());
            consume(frame)
        })
    }

    fn system_rows(&self, relation: &SystemRelation, frame: &mut Frame<'_>) -> RunResult<Rc<KeptRows>> {
        if let Some(rows) = frame.kept.system_rows.get(&relation.oid) {
            return Ok(rows.clone());
        }
        count_long_work()?;
        let mut buffer = RowBuffer::new(&self.services.spill);
        relation.rows(self.state, self)?.into_iter().try_for_each(|row| buffer.push(row))?;
        Ok(frame.kept.system_rows.entry(relation.oid).or_insert(Rc::new(buffer.finish()?)).clone())
    }

    /// Produces the rows of a common table. If they are locked or recursive, their only reader computes those that it takes.
    fn common<'p>(
        &self,
        position: usize,
        first_slot: usize,
        frame: &mut Frame<'p>,
        consume: Consumer<'_, 'p>,
    ) -> RunResult<Flow> {
        if let Some(known) = frame.kept.common_rows.get(&position).cloned() {
            return self.produce(known.iter(), first_slot, frame, consume);
        }
        let Subplan { rows, is_correlated, is_lazy, is_renewed, readers, .. } =
            &frame.layout.subplans[position];
        let (is_lazy, mut buffer) = (*readers == 1 && *is_lazy, RowBuffer::new(&self.services.spill));
        let flow = self.run(&rows.node, frame, &mut |frame| {
            let row = self.values(&rows.outputs, frame)?;
            let flow = self.produce(is_lazy.then_some(Ok(&row)), first_slot, frame, consume)?;
            buffer.push(row)?;
            Ok(flow)
        })?;
        let buffer = Rc::new(buffer.finish()?);
        if (!is_correlated || *is_renewed) && flow == Flow::Continue {
            frame.kept.common_rows.insert(position, buffer.clone());
        }
        if is_lazy { Ok(flow) } else { self.produce(buffer.iter(), first_slot, frame, consume) }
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
            let rows: Box<dyn Iterator<Item = SqlResult<Vec<Datum>>>> = match call.function.body {
                FunctionBody::Set(body) if !is_empty => {
                    Box::new(body(&self.function_call(&call.function, &values))?.map(Ok))
                }
                FunctionBody::Defined(oid) if !is_empty => {
                    Box::new(self.call_defined_set(oid, &call.function, &values)?)
                }
                _ => Box::new(std::iter::empty()),
            };
            sets.push((rows.fuse(), slots));
        }
        for number in 1.. {
            let mut has_row = false;
            for (rows, slots) in &mut sets {
                frame.set_null(slots.clone());
                if let Some(row) = rows.next().transpose()? {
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

    fn distinct<'p>(
        &self,
        input: &Node,
        keys: &[Scalar],
        frame: &mut Frame<'p>,
        consume: Consumer<'_, 'p>,
    ) -> RunResult<Flow> {
        let mut filter =
            DuplicateFilter::new(&self.services.spill, self.key_set(), SetOperator::Union, false);
        // Finding the slots takes a walk over the input, which most runs do not need.
        let (slots, mut key) = (LazyCell::new(|| Vec::from_iter(input.slots().iter())), Vec::new());
        let flow = self.run(input, frame, &mut |frame| {
            self.write_key(keys, frame, &mut key)?;
            let values = std::iter::once(&slots).flat_map(|slots| frame.save(slots));
            if filter.admit(&key, values)? { consume(frame) } else { Ok(Flow::Continue) }
        })?;
        if flow == Flow::Stop {
            return Ok(flow);
        }
        for_each(filter.finish()?, |row| {
            self.count_row()?;
            frame.restore(&slots, &row?);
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
        match &input.kind {
            _ if count == 0 => Flow::Continue,
            NodeKind::Sort(sort) => {
                self.measured(input, frame, take, |frame, take| self.sort(sort, end, frame, take))?
            }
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
        let Combine { operator, is_all, sides, slots } = combine;
        let (sides, subtracted) =
            sides.split_at(if *operator == SetOperator::Union { sides.len() } else { 1 });
        let mut filter = DuplicateFilter::new(&self.services.spill, self.key_set(), *operator, *is_all);
        let (results, mut key) = (Vec::from_iter(slots.clone().map(Scalar::Slot)), Vec::new());
        for right in subtracted {
            self.run(&right.node, frame, &mut |frame| {
                self.write_key(&right.outputs, frame, &mut key)?;
                filter.add_right(&key)?;
                Ok(Flow::Continue)
            })?;
        }
        let flow = for_each(sides, |side| {
            self.run(&side.node, frame, &mut |frame| {
                self.count_row()?;
                for (slot, output) in slots.clone().zip(&side.outputs) {
                    frame.slots[slot] = self.value(output, frame)?;
                }
                if *is_all && subtracted.is_empty() {
                    return consume(frame);
                }
                self.write_key(&results, frame, &mut key)?;
                let values = frame.slots[slots.clone()].iter().cloned();
                if filter.admit(&key, values)? { consume(frame) } else { Ok(Flow::Continue) }
            })
        })?;
        if flow == Flow::Stop {
            Ok(flow)
        } else {
            self.produce(filter.finish()?, slots.start, frame, consume)
        }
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
                let mut unseen = RowBuffer::new(&self.services.spill);
                for row in round.drain() {
                    self.count_row()?;
                    let row = row?;
                    if seen.insert(row.clone()) {
                        memory.add_row(&row)?;
                        unseen.push(row)?;
                    }
                }
                round = unseen.finish()?;
            }
            let flow = self.produce(round.iter(), recursive.slots.start, frame, consume)?;
            if flow == Flow::Stop || round.count == 0 {
                return Ok(flow);
            }
            frame.kept.working_rows.insert(recursive.marker, Rc::new(round));
            round = self.collect(&recursive.step, frame)?;
        }
    }
}
