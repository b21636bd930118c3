//! Functions that build dates, times and intervals from numbers.

use sql_types::calendar::{
    CivilDate, MICROS_PER_DAY, MICROS_PER_HOUR, MICROS_PER_MINUTE, MICROS_PER_SECOND, TIMESTAMP_INFINITY,
    TIMESTAMP_NEGATIVE_INFINITY, UNIX_EPOCH, check_date, check_timestamp,
};
use sql_types::{Datum, Interval, SessionZone, SqlResult, SqlType, to_text};

use crate::call::FunctionCall;
use crate::errors::{datetime_overflow, invalid_parameter};
use crate::signature::{DATE, FLOAT8, INT4, INTERVAL, Signatures, TEXT, TIME, TIMESTAMP, TIMESTAMPTZ};

pub(crate) fn declare(table: &mut Signatures) {
    let fields = [INT4, INT4, INT4, INT4, INT4, FLOAT8, TEXT];
    table.scalar("make_date", &fields[..3], DATE, |call| date(call).map(Datum::Date));
    table.scalar("make_time", &fields[3..6], TIME, |call| time(call, 0).map(Datum::Time));
    table.scalar("make_timestamp", &fields[..6], TIMESTAMP, |call| timestamp(call).map(Datum::Timestamp));
    table.scalar("make_timestamptz", &fields[..6], TIMESTAMPTZ, zoned_timestamp).stable();
    table.scalar("make_timestamptz", &fields, TIMESTAMPTZ, zoned_timestamp).stable();
    for count in 0..=7 {
        table.scalar(
            "make_interval",
            &[INT4, INT4, INT4, INT4, INT4, INT4, FLOAT8][..count],
            INTERVAL,
            interval,
        );
    }
    table.scalar("to_timestamp", &[FLOAT8], TIMESTAMPTZ, from_unix_seconds);
}

fn date(call: &FunctionCall<'_>) -> SqlResult<i32> {
    let (given_year, month, day) = (call.int(0)? as i32, call.int(1)? as i32, call.int(2)? as i32);
    // There is no year 0: -1 means 1 BC.
    let year = given_year + i32::from(given_year < 0);
    let date = CivilDate { year, month, day };
    if given_year == 0 || !date.is_valid() {
        return Err(datetime_overflow(format!("date field value out of range: {year}-{month:02}-{day:02}")));
    }
    check_date(date.to_days())
        .map_err(|_| datetime_overflow(format!("date out of range: {year}-{month:02}-{day:02}")))
}

fn to_micros(seconds: f64) -> f64 {
    (seconds * MICROS_PER_SECOND as f64).round_ties_even()
}

fn time(call: &FunctionCall<'_>, first: usize) -> SqlResult<i64> {
    let (hour, minute, seconds) = (call.int(first)?, call.int(first + 1)?, call.float(first + 2)?);
    let micros = to_micros(seconds);
    let is_valid = (0..=24).contains(&hour) && (0..60).contains(&minute) && (0.0..=60e6).contains(&micros);
    let time = is_valid.then(|| hour * MICROS_PER_HOUR + minute * MICROS_PER_MINUTE + micros as i64);
    time.filter(|&time| time <= MICROS_PER_DAY).ok_or_else(|| {
        datetime_overflow(format!("time field value out of range: {hour}:{minute:02}:{seconds:02}"))
    })
}

fn timestamp(call: &FunctionCall<'_>) -> SqlResult<i64> {
    check_timestamp(i128::from(date(call)?) * i128::from(MICROS_PER_DAY) + i128::from(time(call, 3)?))
}

fn zoned_timestamp(call: &FunctionCall<'_>) -> SqlResult<Datum> {
    let local = timestamp(call)?;
    let utc = match call.optional_text(6) {
        None => call.environment.time_zone().to_utc(local),
        Some(name) if name.starts_with(|first: char| first.is_ascii_digit()) => {
            Err(invalid_parameter(format!("invalid input syntax for type numeric time zone: \"{name}\"")))
        }
        // Here an offset counts east of UTC, but in the name of a zone it counts west.
        Some(name) if name.starts_with(['+', '-']) => match SessionZone::lookup(name)? {
            zone if zone.offset_seconds(local).abs() < 16 * 3600 => zone.to_local(local),
            _ => Err(invalid_parameter(format!("numeric time zone \"{name}\" out of range"))),
        },
        Some(name) => SessionZone::lookup(name)?.to_utc(local),
    };
    utc.map(Datum::Timestamp)
}

fn interval(call: &FunctionCall<'_>) -> SqlResult<Datum> {
    let [years, months, weeks, days, hours, minutes] =
        std::array::from_fn(|index| i128::from(call.optional_int(index).unwrap_or(0)));
    let micros = if call.values.len() > 6 { to_micros(call.float(6)?) } else { 0.0 };
    if micros.is_nan() {
        return Err(datetime_overflow("interval out of range"));
    }
    let micros = ((hours * 60 + minutes) * i128::from(MICROS_PER_MINUTE)).saturating_add(micros as i128);
    Interval::from_parts(years * 12 + months, weeks * 7 + days, micros).map(Datum::Interval)
}

fn from_unix_seconds(call: &FunctionCall<'_>) -> SqlResult<Datum> {
    Ok(Datum::Timestamp(match call.float(0)? {
        f64::INFINITY => TIMESTAMP_INFINITY,
        f64::NEG_INFINITY => TIMESTAMP_NEGATIVE_INFINITY,
        seconds if seconds.is_nan() => return Err(datetime_overflow("timestamp cannot be NaN")),
        seconds => check_timestamp(to_micros(seconds + (UNIX_EPOCH / MICROS_PER_SECOND) as f64) as i128)
            .map_err(|_| {
                let text = to_text(call.value(0), SqlType::FLOAT8, call.environment);
                datetime_overflow(format!("timestamp out of range: \"{text}\""))
            })?,
    }))
}
