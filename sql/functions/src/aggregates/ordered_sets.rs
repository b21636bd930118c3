//! The aggregates with `WITHIN GROUP`. The engine passes the sorted values as the last argument.

use sql_types::{Datum, SqlResult, SqlType};

use crate::call::{Accumulator, FunctionCall};
use crate::errors::out_of_range;
use crate::signature::Declared::{AnyArray, AnyElement, Type};
use crate::signature::{FLOAT8, INTERVAL, Signatures};

pub(crate) fn declare(table: &mut Signatures) {
    let fractions = Type(SqlType::FLOAT8.array());
    table.aggregate::<Percentile<false>>("percentile_disc", &[FLOAT8, AnyElement], AnyElement);
    table.aggregate::<Percentile<false>>("percentile_disc", &[fractions, AnyElement], AnyArray);
    for (value, values) in [(FLOAT8, fractions), (INTERVAL, Type(SqlType::INTERVAL.array()))] {
        table.aggregate::<Percentile<true>>("percentile_cont", &[FLOAT8, value], value);
        table.aggregate::<Percentile<true>>("percentile_cont", &[fractions, value], values);
    }
    table.aggregate::<Mode>("mode", &[AnyElement], AnyElement);
}

#[derive(Default)]
struct Percentile<const INTERPOLATES: bool> {
    /// One fraction, or an array of them.
    fractions: Datum,
    values: Vec<Datum>,
    bytes: usize,
}

impl<const INTERPOLATES: bool> Percentile<INTERPOLATES> {
    fn at(&self, fraction: Datum) -> SqlResult<Datum> {
        let Datum::Float(fraction) = fraction else { return Ok(Datum::Null) };
        if !(0.0..=1.0).contains(&fraction) {
            return Err(out_of_range(format!("percentile value {fraction} is not between 0 and 1")));
        } else if !INTERPOLATES {
            return Ok(self.values
                [((fraction * self.values.len() as f64).ceil() as usize).saturating_sub(1)]
            .clone());
        }
        let place = fraction * (self.values.len() - 1) as f64;
        Ok(match (&self.values[place.floor() as usize], &self.values[place.ceil() as usize]) {
            (Datum::Float(low), Datum::Float(high)) if place.fract() > 0.0 => {
                Datum::Float(low + place.fract() * (high - low))
            }
            (Datum::Interval(low), Datum::Interval(high)) => {
                low.plus(high.minus(*low)?.multiply(place.fract())?)?.into()
            }
            (low, _) => low.clone(),
        })
    }
}

impl<const INTERPOLATES: bool> Accumulator for Percentile<INTERPOLATES> {
    fn add(&mut self, call: &FunctionCall<'_>) -> SqlResult<()> {
        self.fractions = call.value(0).clone();
        self.bytes += call.value(1).memory_bytes();
        self.values.push(call.value(1).clone());
        Ok(())
    }

    fn finish(&mut self, _: &FunctionCall<'_>) -> SqlResult<Datum> {
        match self.fractions.clone() {
            fractions @ Datum::Array(_) => fractions.map_elements(|fraction| self.at(fraction)),
            fraction => self.at(fraction),
        }
    }

    fn memory_bytes(&self) -> usize {
        size_of::<Self>() + self.bytes
    }
}

/// Finds the first of the most frequent values. Each field has a value and how often it occurs.
#[derive(Default)]
struct Mode {
    best: (Datum, usize),
    latest: (Datum, usize),
}

impl Accumulator for Mode {
    fn add(&mut self, call: &FunctionCall<'_>) -> SqlResult<()> {
        if self.latest.0 != *call.value(0) {
            self.latest = (call.value(0).clone(), 0);
        }
        self.latest.1 += 1;
        if self.latest.1 > self.best.1 {
            self.best = self.latest.clone();
        }
        Ok(())
    }

    fn finish(&mut self, _: &FunctionCall<'_>) -> SqlResult<Datum> {
        Ok(self.best.0.clone())
    }

    fn memory_bytes(&self) -> usize {
        self.best.0.memory_bytes() + self.latest.0.memory_bytes()
    }
}
