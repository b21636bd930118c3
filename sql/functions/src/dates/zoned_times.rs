//! Functions and operators of the type `time with time zone`.

use sql_types::calendar::{
    MICROS_PER_DAY, MICROS_PER_SECOND, add_to_time, check_timestamp, date_to_timestamp, is_finite_timestamp,
};
use sql_types::{Datum, SessionZone, SqlResult, ZonedTime};

use crate::call::FunctionCall;
use crate::dates::arithmetic::fixed_zone;
use crate::signature::{DATE, INTERVAL, Signatures, TEXT, TIMESTAMPTZ, TIMETZ};

pub(crate) fn declare(table: &mut Signatures) {
    let now = |call: &FunctionCall<'_>| {
        ZonedTime::at(call.environment.transaction_time(), call.environment.time_zone())
            .map(ZonedTime::to_datum)
    };
    table.scalar("current_time", &[], TIMETZ, now).stable();
    table.scalar("+", &[TIMETZ, INTERVAL], TIMETZ, |call| {
        Ok(shift(call.zoned_time(0)?, call.interval(1)?.micros))
    });
    table.scalar("+", &[INTERVAL, TIMETZ], TIMETZ, |call| {
        Ok(shift(call.zoned_time(1)?, call.interval(0)?.micros))
    });
    table.scalar("-", &[TIMETZ, INTERVAL], TIMETZ, |call| {
        Ok(shift(call.zoned_time(0)?, -(call.interval(1)?.micros % MICROS_PER_DAY)))
    });
    for name in ["+", "timestamptz"] {
        table.scalar(name, &[DATE, TIMETZ], TIMESTAMPTZ, |call| on_date(call.date(0)?, call.zoned_time(1)?));
    }
    table.scalar("+", &[TIMETZ, DATE], TIMESTAMPTZ, |call| on_date(call.date(1)?, call.zoned_time(0)?));
    table
        .scalar("timezone", &[TEXT, TIMETZ], TIMETZ, |call| {
            in_zone(call, &SessionZone::lookup(call.text(0)?)?)
        })
        .stable();
    table.scalar("timezone", &[INTERVAL, TIMETZ], TIMETZ, |call| in_zone(call, &fixed_zone(call)?));
}

fn shift(time: ZonedTime, micros: i64) -> Datum {
    ZonedTime { micros: add_to_time(time.micros, micros % MICROS_PER_DAY), ..time }.to_datum()
}

fn on_date(date: i32, time: ZonedTime) -> SqlResult<Datum> {
    let midnight = date_to_timestamp(date)?;
    let sum = i128::from(midnight) + i128::from(time.utc_micros());
    Ok(Datum::Timestamp(if is_finite_timestamp(midnight) { check_timestamp(sum)? } else { midnight }))
}

/// Converts the second argument to the offset that the zone has now.
fn in_zone(call: &FunctionCall<'_>, zone: &SessionZone) -> SqlResult<Datum> {
    let offset_seconds = zone.offset_seconds(call.environment.transaction_time());
    let micros = call.zoned_time(1)?.utc_micros() + i64::from(offset_seconds) * MICROS_PER_SECOND;
    Ok(ZonedTime { micros: micros.rem_euclid(MICROS_PER_DAY), offset_seconds }.to_datum())
}
