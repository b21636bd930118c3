//! `extract`, `date_part` and `date_trunc`.

use sql_types::calendar::{
    CivilDate, MICROS_PER_DAY, MICROS_PER_SECOND, UNIX_EPOCH, check_timestamp, day_of_week, is_finite_date,
    is_finite_timestamp, split_timestamp,
};
use sql_types::{Datum, Interval, Numeric, SessionZone, SqlError, SqlResult, SqlState, SqlType, cast};

use crate::call::FunctionCall;
use crate::dates::units::Unit;
use crate::errors::invalid_parameter;
use crate::signature::{
    DATE, FLOAT8, INTERVAL, NUMERIC, Signatures, TEXT, TIME, TIMESTAMP, TIMESTAMPTZ, TIMETZ,
};

pub(crate) fn declare(table: &mut Signatures) {
    for source in [TIMESTAMPTZ, TIMESTAMP, DATE, TIME, TIMETZ, INTERVAL] {
        table.scalar("extract", &[TEXT, source], NUMERIC, extract).stable_if_zoned();
        let body = if source == DATE { part_of_midnight } else { extract };
        table.scalar("date_part", &[TEXT, source], FLOAT8, body).stable_if_zoned();
    }
    for timestamp in [TIMESTAMPTZ, TIMESTAMP] {
        table
            .scalar("date_trunc", &[TEXT, timestamp], timestamp, |call| truncate(call, call.zone_of(1)))
            .stable_if_zoned();
    }
    let in_zone = |call: &FunctionCall<'_>| truncate(call, Some(&SessionZone::lookup(call.text(2)?)?));
    table.scalar("date_trunc", &[TEXT, TIMESTAMPTZ, TEXT], TIMESTAMPTZ, in_zone).stable();
    table.scalar("date_trunc", &[TEXT, INTERVAL], INTERVAL, truncate_interval);
}

/// Builds the error for a first argument that names no unit, or a unit that the second argument lacks.
fn wrong_unit(call: &FunctionCall<'_>, is_known: bool) -> SqlError {
    let name = call.optional_text(0).unwrap_or_default().to_ascii_lowercase();
    let source = call.argument_type(1).unwrap_or(SqlType::UNKNOWN);
    if !is_known {
        return invalid_parameter(format!("unit \"{name}\" not recognized for type {source}"));
    }
    SqlError::new(SqlState::FEATURE_NOT_SUPPORTED, format!("unit \"{name}\" not supported for type {source}"))
}

/// `date_part` treats a date as a timestamp, and `extract` does not.
fn part_of_midnight(call: &FunctionCall<'_>) -> SqlResult<Datum> {
    let midnight = cast(call.value(1).clone(), SqlType::DATE, SqlType::TIMESTAMP, call.environment)?;
    call.pass_on(&[call.value(0).clone(), midnight], &[SqlType::TEXT, SqlType::TIMESTAMP], extract)
}

fn extract(call: &FunctionCall<'_>) -> SqlResult<Datum> {
    let unit = Unit::parse(call.text(0)?).ok_or_else(|| wrong_unit(call, false))?;
    let field = match *call.value(1) {
        Datum::Date(date) if !is_finite_date(date) => {
            if unit.of_date(0).is_none() && unit != Unit::Epoch {
                return Err(wrong_unit(call, true));
            }
            return Ok(field_of_infinity(unit, date < 0, call.result));
        }
        Datum::Timestamp(timestamp) if !is_finite_timestamp(timestamp) => {
            return Ok(field_of_infinity(unit, timestamp < 0, call.result));
        }
        Datum::Date(date) if unit == Unit::Epoch => {
            Some(((i64::from(date) - UNIX_EPOCH / MICROS_PER_DAY) * 86_400).into())
        }
        Datum::Date(date) => unit.of_date(date).map(Numeric::from),
        Datum::Time(time) if unit == Unit::Epoch => Some(seconds(time.into())),
        Datum::Time(time) => time_field(unit, time),
        Datum::Bytes(_) if unit == Unit::Epoch => Some(seconds(call.zoned_time(1)?.utc_micros().into())),
        Datum::Bytes(_) => {
            let time = call.zoned_time(1)?;
            zone_field(unit, time.offset_seconds.into()).or_else(|| time_field(unit, time.micros))
        }
        Datum::Interval(interval) if unit == Unit::Epoch => {
            // A year has 365.25 days here, which is 5.25 more than twelve months of 30 days.
            let extra_micros = i128::from(interval.months / 12) * i128::from(MICROS_PER_DAY) * 21 / 4;
            Some(seconds(interval.total_micros() + extra_micros))
        }
        Datum::Interval(interval) => {
            time_field(unit, interval.micros).or_else(|| unit.of_interval(interval).map(Numeric::from))
        }
        _ => timestamp_field(call, unit)?,
    };
    Ok(to_result(field.ok_or_else(|| wrong_unit(call, true))?, call.result))
}

fn to_result(field: Numeric, result: SqlType) -> Datum {
    if result == SqlType::FLOAT8 { Datum::Float(field.to_f64()) } else { Datum::Numeric(field) }
}

fn seconds(micros: i128) -> Numeric {
    Numeric::from_scaled(micros, 6)
}

fn time_field(unit: Unit, micros: i64) -> Option<Numeric> {
    unit.of_time(micros).map(|(number, scale)| Numeric::from_scaled(number.into(), scale))
}

fn zone_field(unit: Unit, offset_seconds: i64) -> Option<Numeric> {
    match unit {
        Unit::Zone => Some(offset_seconds.into()),
        Unit::ZoneHour => Some((offset_seconds / 3600).into()),
        Unit::ZoneMinute => Some((offset_seconds / 60 % 60).into()),
        _ => None,
    }
}

/// Returns an infinity for the fields that grow with time, and NULL for those that repeat.
fn field_of_infinity(unit: Unit, is_negative: bool, result: SqlType) -> Datum {
    use Unit::{Century, Decade, Epoch, IsoYear, Julian, Millennium, Year};
    if !matches!(unit, Year | Decade | Century | Millennium | IsoYear | Julian | Epoch) {
        return Datum::Null;
    }
    to_result(if is_negative { Numeric::NEGATIVE_INFINITY } else { Numeric::INFINITY }, result)
}

fn timestamp_field(call: &FunctionCall<'_>, unit: Unit) -> SqlResult<Option<Numeric>> {
    let timestamp = call.timestamp(1)?;
    if unit == Unit::Epoch {
        return Ok(Some(seconds(i128::from(timestamp) - i128::from(UNIX_EPOCH))));
    }
    let local = call.local_timestamp(1)?;
    let (date, time) = split_timestamp(local);
    let offset_seconds = call.zone_of(1).map(|_| (local - timestamp) / MICROS_PER_SECOND);
    Ok(match (unit, unit.of_date(date)) {
        (Unit::Zone | Unit::ZoneHour | Unit::ZoneMinute, _) => {
            offset_seconds.and_then(|seconds| zone_field(unit, seconds))
        }
        (Unit::Julian, Some(day)) => {
            Some(Numeric::from(time).divide(&MICROS_PER_DAY.into())?.add(&day.into())?)
        }
        (_, Some(field)) => Some(field.into()),
        (_, None) => time_field(unit, time),
    })
}

fn truncation_unit(call: &FunctionCall<'_>) -> SqlResult<Unit> {
    use Unit::{DayOfWeek, DayOfYear, Epoch, IsoDayOfWeek, IsoYear, Julian};
    let unit = Unit::parse(call.text(0)?);
    unit.filter(|unit| !matches!(unit, DayOfWeek | IsoDayOfWeek | DayOfYear | IsoYear | Julian | Epoch))
        .ok_or_else(|| wrong_unit(call, false))
}

fn truncate(call: &FunctionCall<'_>, zone: Option<&SessionZone>) -> SqlResult<Datum> {
    let timestamp = call.timestamp(1)?;
    if !is_finite_timestamp(timestamp) {
        return Ok(Datum::Timestamp(timestamp));
    }
    let unit = truncation_unit(call)?;
    let (date, time) = split_timestamp(zone.map_or(Ok(timestamp), |zone| zone.to_local(timestamp))?);
    // Small units keep the offset, so that an hour that the clocks repeat stays two different hours.
    if let Some(micros) = unit.micros() {
        return check_timestamp((timestamp - time % micros).into()).map(Datum::Timestamp);
    }
    let first_day = match (unit, unit.months()) {
        (Unit::Day, _) => date.into(),
        (Unit::Week, _) => (date - (day_of_week(date) + 6) % 7).into(),
        (_, Some(length)) => {
            let CivilDate { year, month, .. } = CivilDate::from_days(date);
            // Centuries and millennia begin with the year 1, and decades with the year 0.
            let origin = if matches!(unit, Unit::Century | Unit::Millennium) { 12 } else { 0 };
            let months = year * 12 + month - 1;
            let first = months - (months - origin).rem_euclid(length);
            CivilDate { year: first.div_euclid(12), month: first.rem_euclid(12) + 1, day: 1 }.to_days()
        }
        _ => return Err(wrong_unit(call, true)),
    };
    let midnight = check_timestamp(i128::from(first_day) * i128::from(MICROS_PER_DAY))?;
    zone.map_or(Ok(midnight), |zone| zone.to_utc(midnight)).map(Datum::Timestamp)
}

fn truncate_interval(call: &FunctionCall<'_>) -> SqlResult<Datum> {
    let (unit, interval) = (truncation_unit(call)?, call.interval(1)?);
    Ok(Datum::Interval(match (unit.micros(), unit.months()) {
        (Some(length), _) => Interval { micros: interval.micros / length * length, ..interval },
        (_, Some(length)) => Interval { months: interval.months / length * length, ..Interval::default() },
        _ if unit == Unit::Day => Interval { micros: 0, ..interval },
        _ => return Err(wrong_unit(call, true)),
    }))
}
