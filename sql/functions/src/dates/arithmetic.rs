//! The current time, arithmetic on dates, times and intervals, and conversions between time zones.

use sql_types::calendar::{
    CivilDate, MICROS_PER_DAY, MICROS_PER_SECOND, add_days, add_interval, add_to_time, check_timestamp,
    date_to_timestamp, days_in_month, is_finite_date, is_finite_timestamp, split_timestamp, subtract_dates,
    subtract_timestamps,
};
use sql_types::{Datum, Interval, SessionZone, SqlError, SqlResult, SqlType, to_text};

use crate::call::{FunctionCall, ScalarBody};
use crate::errors::{datetime_overflow, invalid_parameter};
use crate::signature::{
    BOOL, DATE, FLOAT8, INT4, INTERVAL, Signatures, TEXT, TIME, TIMESTAMP, TIMESTAMPTZ, TIMETZ,
};

const DAYS_PER_MONTH: i128 = 30;

pub(crate) fn declare(table: &mut Signatures) {
    declare_clocks(table);
    declare_sums(table);
    declare_intervals(table);
    for point in [TIMESTAMPTZ, TIMESTAMP, TIME, TIMETZ] {
        for ends in [[point, point], [point, INTERVAL], [INTERVAL, point], [INTERVAL, INTERVAL]] {
            if point != TIMETZ || !ends.contains(&INTERVAL) {
                table
                    .scalar("overlaps", &[point, ends[0], point, ends[1]], BOOL, overlaps)
                    .accepts_null()
                    .stable_if_zoned();
            }
        }
    }
    table.scalar("-", &[DATE, DATE], INT4, |call| Ok(subtract_dates(call.date(0)?, call.date(1)?)?.into()));
    table.scalar("-", &[TIME, TIME], INTERVAL, |call| {
        Ok(Datum::Interval(Interval { micros: call.time(0)? - call.time(1)?, ..Interval::default() }))
    });
    table.scalar("isfinite", &[DATE], BOOL, |call| Ok(is_finite_date(call.date(0)?).into()));
    table.scalar("isfinite", &[INTERVAL], BOOL, |_| Ok(true.into()));
    for (timestamp, other) in [(TIMESTAMPTZ, TIMESTAMP), (TIMESTAMP, TIMESTAMPTZ)] {
        table.scalar("-", &[timestamp, timestamp], INTERVAL, |call| {
            subtract_timestamps(call.timestamp(0)?, call.timestamp(1)?).map(Datum::Interval)
        });
        table.scalar("isfinite", &[timestamp], BOOL, |call| {
            Ok(is_finite_timestamp(call.timestamp(0)?).into())
        });
        table.scalar("age", &[timestamp, timestamp], INTERVAL, |call| {
            age(call.local_timestamp(0)?, call.local_timestamp(1)?)
        });
        let since_today: ScalarBody = |call| age(date_to_timestamp(today(call)?)?, call.local_timestamp(0)?);
        table.scalar("age", &[timestamp], INTERVAL, since_today).stable();
        table.scalar("timezone", &[TEXT, timestamp], other, |call| {
            change_zone(call, &SessionZone::lookup(call.text(0)?)?)
        });
        table.scalar("timezone", &[INTERVAL, timestamp], other, |call| change_zone(call, &fixed_zone(call)?));
        table.scalar("date_bin", &[INTERVAL, timestamp, timestamp], timestamp, start_of_bin);
    }
}

fn declare_clocks(table: &mut Signatures) {
    let mut stable = |name, result, body| {
        table.scalar(name, &[], result, body).stable();
    };
    for name in ["now", "current_timestamp", "transaction_timestamp"] {
        stable(name, TIMESTAMPTZ, |call| Ok(Datum::Timestamp(call.environment.transaction_time())));
    }
    stable("statement_timestamp", TIMESTAMPTZ, |call| {
        Ok(Datum::Timestamp(call.environment.statement_time()))
    });
    stable("localtimestamp", TIMESTAMP, |call| local_now(call).map(Datum::Timestamp));
    stable("localtime", TIME, |call| Ok(Datum::Time(split_timestamp(local_now(call)?).1)));
    stable("current_date", DATE, |call| today(call).map(Datum::Date));
    let clock: ScalarBody = |call| Ok(Datum::Timestamp(call.environment.current_time()));
    table.scalar("clock_timestamp", &[], TIMESTAMPTZ, clock).volatile();
}

fn declare_sums(table: &mut Signatures) {
    let sums = [
        (DATE, INT4, DATE),
        (DATE, INTERVAL, TIMESTAMP),
        (TIME, INTERVAL, TIME),
        (TIMESTAMP, INTERVAL, TIMESTAMP),
        (TIMESTAMPTZ, INTERVAL, TIMESTAMPTZ),
    ];
    for (point, distance, result) in sums {
        table.scalar("+", &[point, distance], result, |call| shift(call, 0, 1, false)).stable_if_zoned();
        table.scalar("+", &[distance, point], result, |call| shift(call, 1, 0, false)).stable_if_zoned();
        table.scalar("-", &[point, distance], result, |call| shift(call, 0, 1, true)).stable_if_zoned();
    }
    table.scalar("+", &[DATE, TIME], TIMESTAMP, |call| shift(call, 0, 1, false));
    table.scalar("+", &[TIME, DATE], TIMESTAMP, |call| shift(call, 1, 0, false));
}

fn declare_intervals(table: &mut Signatures) {
    let mut declare = |name, parameters: &[_], body| {
        table.scalar(name, parameters, INTERVAL, body);
    };
    declare("+", &[INTERVAL, INTERVAL], |call| {
        call.interval(0)?.plus(call.interval(1)?).map(Datum::Interval)
    });
    declare("-", &[INTERVAL, INTERVAL], |call| {
        call.interval(0)?.minus(call.interval(1)?).map(Datum::Interval)
    });
    declare("-", &[INTERVAL], |call| call.interval(0)?.negate().map(Datum::Interval));
    declare("*", &[INTERVAL, FLOAT8], |call| call.interval(0)?.multiply(call.float(1)?).map(Datum::Interval));
    declare("*", &[FLOAT8, INTERVAL], |call| call.interval(1)?.multiply(call.float(0)?).map(Datum::Interval));
    declare("/", &[INTERVAL, FLOAT8], |call| call.interval(0)?.divide(call.float(1)?).map(Datum::Interval));
    declare("justify_hours", &[INTERVAL], |call| {
        let interval = call.interval(0)?;
        let (micros, day) = (Interval { months: 0, ..interval }.total_micros(), i128::from(MICROS_PER_DAY));
        Interval::from_parts(interval.months.into(), micros / day, micros % day).map(Datum::Interval)
    });
    declare("justify_days", &[INTERVAL], |call| {
        let interval = call.interval(0)?;
        let days = i128::from(interval.months) * DAYS_PER_MONTH + i128::from(interval.days);
        Interval::from_parts(days / DAYS_PER_MONTH, days % DAYS_PER_MONTH, interval.micros.into())
            .map(Datum::Interval)
    });
    declare("justify_interval", &[INTERVAL], |call| {
        let (micros, day) = (call.interval(0)?.total_micros(), i128::from(MICROS_PER_DAY));
        let days = micros / day;
        Interval::from_parts(days / DAYS_PER_MONTH, days % DAYS_PER_MONTH, micros % day).map(Datum::Interval)
    });
}

fn local_now(call: &FunctionCall<'_>) -> SqlResult<i64> {
    call.environment.time_zone().to_local(call.environment.transaction_time())
}

fn today(call: &FunctionCall<'_>) -> SqlResult<i32> {
    Ok(split_timestamp(local_now(call)?).0)
}

/// Moves the date, time or timestamp in one argument by the distance in another argument.
fn shift(call: &FunctionCall<'_>, point: usize, distance: usize, is_backward: bool) -> SqlResult<Datum> {
    let sign = if is_backward { -1 } else { 1 };
    let interval = match (call.value(point), call.value(distance)) {
        (&Datum::Date(date), Datum::Int(days)) => return add_days(date, sign * days).map(Datum::Date),
        (&Datum::Time(time), Datum::Interval(interval)) => {
            return Ok(Datum::Time(add_to_time(time, interval.micros % MICROS_PER_DAY * sign)));
        }
        (_, &Datum::Time(micros)) => Interval { micros, ..Interval::default() },
        _ if is_backward => call.interval(distance)?.negate()?,
        _ => call.interval(distance)?,
    };
    let start = match call.value(point) {
        &Datum::Date(date) => date_to_timestamp(date)?,
        _ => call.timestamp(point)?,
    };
    add_interval(start, interval, call.zone_of(point)).map(Datum::Timestamp)
}

/// Returns whether two periods share a moment. Each has a start, and an end or a length. An unknown end may leave that open.
fn overlaps(call: &FunctionCall<'_>) -> SqlResult<Datum> {
    let period = |start: usize| {
        let end = match (call.value(start), call.value(start + 1)) {
            (Datum::Null, Datum::Interval(_)) => Datum::Null,
            (_, Datum::Interval(_)) => shift(call, start, start + 1, false)?,
            (_, end) => end.clone(),
        };
        // NULL is the greatest value, so it becomes the end.
        let mut period = [call.value(start).clone(), end];
        period.sort();
        SqlResult::Ok(period)
    };
    let mut periods = [period(0)?, period(2)?];
    periods.sort();
    let [[first_start, first_end], [second_start, second_end]] = &periods;
    Ok(match second_start {
        Datum::Null => Datum::Null,
        _ if second_start > first_start && !first_end.is_null() && second_start < first_end => true.into(),
        _ if first_end.is_null() || second_end.is_null() => Datum::Null,
        _ => (first_start == second_start).into(),
    })
}

/// Subtracts field by field. A borrowed month has the length of the earlier timestamp's month.
fn age(first: i64, second: i64) -> SqlResult<Datum> {
    if !is_finite_timestamp(first) || !is_finite_timestamp(second) {
        return Err(datetime_overflow("timestamp out of range"));
    }
    let [(later, later_time), (earlier, earlier_time)] =
        [first.max(second), first.min(second)].map(split_timestamp);
    let (later, earlier) = (CivilDate::from_days(later), CivilDate::from_days(earlier));
    let mut age = Interval {
        months: (later.year - earlier.year) * 12 + later.month - earlier.month,
        days: later.day - earlier.day - i32::from(later_time < earlier_time),
        micros: (later_time - earlier_time).rem_euclid(MICROS_PER_DAY),
    };
    if age.days < 0 {
        age.days += days_in_month(earlier.year, earlier.month);
        age.months -= 1;
    }
    Ok(Datum::Interval(if first < second { age.negate()? } else { age }))
}

fn change_zone(call: &FunctionCall<'_>, zone: &SessionZone) -> SqlResult<Datum> {
    let timestamp = call.timestamp(1)?;
    if call.result == SqlType::TIMESTAMP { zone.to_local(timestamp) } else { zone.to_utc(timestamp) }
        .map(Datum::Timestamp)
}

pub(crate) fn fixed_zone(call: &FunctionCall<'_>) -> SqlResult<SessionZone> {
    let offset = call.interval(0)?;
    if offset.months != 0 || offset.days != 0 {
        let text = to_text(call.value(0), SqlType::INTERVAL, call.environment);
        return Err(invalid_parameter(format!(
            "interval time zone \"{text}\" must not include months or days"
        )));
    }
    SessionZone::fixed((offset.micros / MICROS_PER_SECOND).try_into().unwrap_or(i32::MAX))
}

fn start_of_bin(call: &FunctionCall<'_>) -> SqlResult<Datum> {
    let (stride, timestamp, origin) = (call.interval(0)?, call.timestamp(1)?, call.timestamp(2)?);
    if !is_finite_timestamp(timestamp) {
        return Ok(Datum::Timestamp(timestamp));
    }
    if !is_finite_timestamp(origin) {
        return Err(datetime_overflow("origin out of range"));
    }
    if stride.months != 0 {
        let message = "timestamps cannot be binned into intervals containing months or years";
        return Err(SqlError::new(sql_types::SqlState::FEATURE_NOT_SUPPORTED, message));
    }
    if stride.total_micros() <= 0 {
        return Err(datetime_overflow("stride must be greater than zero"));
    }
    let excess = (i128::from(timestamp) - i128::from(origin)).rem_euclid(stride.total_micros());
    check_timestamp(i128::from(timestamp) - excess).map(Datum::Timestamp)
}
