//! Functions that build, shift, compare, cut and take apart dates and timestamps.
//!
//! A part such as `DAY` arrives as a text in lower case.

use sql_types::calendar::{CivilDate, UNIX_EPOCH, day_of_week, days_in_month};
use sql_types::{Datum, SqlError, SqlResult};

use super::arithmetic::int_result;
use super::time_text::{parse_timestamp, timestamp_text};
use super::time_values::{
    DAY, HOUR, MINUTE, SECOND, civil_days, date_argument, date_of_timestamp, date_result, start_of_date,
    timestamp_result, to_instant, to_local, zone_argument,
};
use crate::call::FunctionCall;
use crate::errors::{datetime_overflow, invalid_parameter};
use crate::signature::{DATE, INT8, Signatures, TEXT, TIMESTAMPTZ};

/// The instant of 1970-01-01 00:00 in UTC.
pub(super) const EPOCH: i128 = UNIX_EPOCH as i128 * 1000;
const MILLISECOND: i128 = 1_000_000;
const MICROSECOND: i128 = 1000;

pub(super) fn declare(table: &mut Signatures) {
    for zone in [&[][..], &[TEXT]] {
        let with_zone = |parameters: &[_]| [parameters, zone].concat();
        table
            .scalar("current_date", zone, DATE, |call| {
                date_result(to_local(now(call), &zone_argument(call, 0)?).div_euclid(DAY))
            })
            .stable();
        table.scalar("date", &with_zone(&[TIMESTAMPTZ]), DATE, date_of_timestamp);
        table.scalar("timestamp", &with_zone(&[TEXT]), TIMESTAMPTZ, |call| {
            parse_timestamp(call.text(0)?, &zone_argument(call, 1)?, call.values.len() == 1)
        });
        table.scalar("timestamp", &with_zone(&[DATE]), TIMESTAMPTZ, start_of_date);
        table.scalar("string", &with_zone(&[TIMESTAMPTZ]), TEXT, |call| {
            Ok(timestamp_text(call.nanos(0)?, &zone_argument(call, 1)?).into())
        });
        table.scalar("extract", &with_zone(&[TIMESTAMPTZ, TEXT]), INT8, extract_from_timestamp);
        table.scalar("timestamp_trunc", &with_zone(&[TIMESTAMPTZ, TEXT]), TIMESTAMPTZ, truncate_timestamp);
    }
    table.scalar("current_timestamp", &[], TIMESTAMPTZ, |call| timestamp_result(now(call))).stable();
    table.scalar("date", &[INT8, INT8, INT8], DATE, |call| {
        let days = civil_days(call.int(0)?, call.int(1)?, call.int(2)?);
        date_result(days.ok_or_else(|| datetime_overflow("Input calculates to invalid date"))?)
    });
    table.scalar("extract", &[DATE, TEXT], INT8, |call| {
        Ok(date_field(date_argument(call, 0)?, call.text(1)?)?.into())
    });
    table.scalar("+", &[DATE, INT8], DATE, |call| {
        add_to_date(date_argument(call, 0)?, call.int(1)?.into(), "day")
    });
    table.scalar("+", &[INT8, DATE], DATE, |call| {
        add_to_date(date_argument(call, 1)?, call.int(0)?.into(), "day")
    });
    table.scalar("-", &[DATE, INT8], DATE, |call| {
        add_to_date(date_argument(call, 0)?, -i128::from(call.int(1)?), "day")
    });
    table.scalar("date_add", &[DATE, INT8, TEXT], DATE, |call| {
        add_to_date(date_argument(call, 0)?, call.int(1)?.into(), call.text(2)?)
    });
    table.scalar("date_sub", &[DATE, INT8, TEXT], DATE, |call| {
        add_to_date(date_argument(call, 0)?, -i128::from(call.int(1)?), call.text(2)?)
    });
    table.scalar("date_diff", &[DATE, DATE, TEXT], INT8, |call| {
        Ok((period_number(date_argument(call, 0)?, call.text(2)?)?
            - period_number(date_argument(call, 1)?, call.text(2)?)?)
        .into())
    });
    table.scalar("date_trunc", &[DATE, TEXT], DATE, |call| {
        date_result(period_start(date_argument(call, 0)?, call.text(1)?)?.into())
    });
    table.scalar("timestamp_add", &[TIMESTAMPTZ, INT8, TEXT], TIMESTAMPTZ, |call| {
        timestamp_result(call.nanos(0)? + i128::from(call.int(1)?) * duration(call.text(2)?)?)
    });
    table.scalar("timestamp_sub", &[TIMESTAMPTZ, INT8, TEXT], TIMESTAMPTZ, |call| {
        timestamp_result(call.nanos(0)? - i128::from(call.int(1)?) * duration(call.text(2)?)?)
    });
    table.scalar("timestamp_diff", &[TIMESTAMPTZ, TIMESTAMPTZ, TEXT], INT8, |call| {
        int_result(((call.nanos(0)? - call.nanos(1)?) / duration(call.text(2)?)?).try_into().ok())
    });
    table.scalar("unix_date", &[DATE], INT8, |call| {
        Ok((i64::from(date_argument(call, 0)?) - (EPOCH / DAY) as i64).into())
    });
    table.scalar("date_from_unix_date", &[INT8], DATE, |call| {
        date_result(i128::from(call.int(0)?) + EPOCH / DAY)
    });
    table.scalar("unix_seconds", &[TIMESTAMPTZ], INT8, to_unix::<SECOND>);
    table.scalar("unix_millis", &[TIMESTAMPTZ], INT8, to_unix::<MILLISECOND>);
    table.scalar("unix_micros", &[TIMESTAMPTZ], INT8, to_unix::<MICROSECOND>);
    table.scalar("timestamp_seconds", &[INT8], TIMESTAMPTZ, from_unix::<SECOND>);
    table.scalar("timestamp_millis", &[INT8], TIMESTAMPTZ, from_unix::<MILLISECOND>);
    table.scalar("timestamp_micros", &[INT8], TIMESTAMPTZ, from_unix::<MICROSECOND>);
}

fn now(call: &FunctionCall<'_>) -> i128 {
    i128::from(call.environment.statement_time()) * MICROSECOND
}

fn to_unix<const UNIT: i128>(call: &FunctionCall<'_>) -> SqlResult<Datum> {
    int_result((call.nanos(0)? - EPOCH).div_euclid(UNIT).try_into().ok())
}

fn from_unix<const UNIT: i128>(call: &FunctionCall<'_>) -> SqlResult<Datum> {
    timestamp_result(i128::from(call.int(0)?) * UNIT + EPOCH)
}

fn wrong_part(part: &str) -> SqlError {
    invalid_parameter(format!("The function does not support the {} date part", part.to_ascii_uppercase()))
}

/// Returns the nanoseconds of a part that has a fixed length.
fn duration(part: &str) -> SqlResult<i128> {
    Ok(match part {
        "nanosecond" => 1,
        "microsecond" => MICROSECOND,
        "millisecond" => MILLISECOND,
        "second" => SECOND,
        "minute" => MINUTE,
        "hour" => HOUR,
        "day" => DAY,
        _ => return Err(wrong_part(part)),
    })
}

fn months(part: &str) -> SqlResult<i32> {
    match part {
        "month" => Ok(1),
        "quarter" => Ok(3),
        "year" => Ok(12),
        _ => Err(wrong_part(part)),
    }
}

/// Adds days, weeks, months, quarters or years. A day that the new month lacks becomes its last day.
pub(super) fn add_to_date(date: i32, count: i128, part: &str) -> SqlResult<Datum> {
    date_result(match part {
        "day" => i128::from(date) + count,
        "week" => i128::from(date) + 7 * count,
        _ => {
            let CivilDate { year, month, day } = CivilDate::from_days(date);
            let total = i128::from(year * 12 + month - 1) + count * i128::from(months(part)?);
            let (year, month) =
                (total.div_euclid(12).clamp(0, 10_000) as i32, total.rem_euclid(12) as i32 + 1);
            CivilDate { year, month, day: day.min(days_in_month(year, month)) }.to_days().into()
        }
    })
}

fn monday_of(date: i32) -> i32 {
    date - (day_of_week(date) + 6) % 7
}

/// Returns the first day of the week, month or other period that contains a date.
fn period_start(date: i32, part: &str) -> SqlResult<i32> {
    Ok(match part {
        "day" => date,
        "week" => date - day_of_week(date),
        "isoweek" => monday_of(date),
        // The first week of an ISO year contains January 4.
        "isoyear" => monday_of(period_start(monday_of(date) + 3, "year")? + 3),
        _ => {
            let CivilDate { year, month, .. } = CivilDate::from_days(date);
            CivilDate { year, month: month - (month - 1) % months(part)?, day: 1 }.to_days() as i32
        }
    })
}

/// Numbers the periods, so that the difference of two numbers counts the boundaries between two dates.
fn period_number(date: i32, part: &str) -> SqlResult<i64> {
    let CivilDate { year, month, .. } = CivilDate::from_days(date);
    Ok(i64::from(match part {
        "day" => date,
        "week" | "isoweek" => period_start(date, part)?.div_euclid(7),
        "isoyear" => date_field(date, part)?,
        _ => (year * 12 + month - 1).div_euclid(months(part)?),
    }))
}

pub(super) fn date_field(date: i32, part: &str) -> SqlResult<i32> {
    let CivilDate { year, month, day } = CivilDate::from_days(date);
    Ok(match part {
        "year" => year,
        "quarter" => (month + 2) / 3,
        "month" => month,
        "day" => day,
        "dayofweek" => day_of_week(date) + 1,
        "dayofyear" => date - period_start(date, "year")? + 1,
        "week" => (date - period_start(date, "year")? + 7 - day_of_week(date)) / 7,
        "isoweek" => (date - period_start(date, "isoyear")?) / 7 + 1,
        "isoyear" => CivilDate::from_days(monday_of(date) + 3).year,
        _ => return Err(wrong_part(part)),
    })
}

fn extract_from_timestamp(call: &FunctionCall<'_>) -> SqlResult<Datum> {
    let (local, part) = (to_local(call.nanos(0)?, &zone_argument(call, 2)?), call.text(1)?);
    let within = match part {
        "nanosecond" | "microsecond" | "millisecond" => SECOND,
        "second" => MINUTE,
        "minute" => HOUR,
        "hour" => DAY,
        _ => return Ok(date_field(local.div_euclid(DAY) as i32, part)?.into()),
    };
    Ok(Datum::Int((local.rem_euclid(within) / duration(part)?) as i64))
}

fn truncate_timestamp(call: &FunctionCall<'_>) -> SqlResult<Datum> {
    let (instant, part, zone) = (call.nanos(0)?, call.text(1)?, zone_argument(call, 2)?);
    let local = to_local(instant, &zone);
    timestamp_result(match duration(part) {
        Ok(unit @ ..DAY) => instant - local.rem_euclid(unit),
        _ => to_instant(i128::from(period_start(local.div_euclid(DAY) as i32, part)?) * DAY, &zone)?,
    })
}
