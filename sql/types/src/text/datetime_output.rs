//! Writes dates, times and timestamps as text.

use crate::calendar::{
    CivilDate, MICROS_PER_SECOND, MONTH_NAMES, SessionZone, WEEKDAY_NAMES, day_of_week, format_offset,
    is_finite_date, is_finite_timestamp, split_timestamp,
};
use crate::date_style::{DateFormat, DateOrder, DateStyle};
use crate::scan::append;

pub(super) fn write_date(date: i32, style: DateStyle, out: &mut Vec<u8>) {
    if !is_finite_date(date) {
        return write_infinity(date < 0, out);
    }
    let civil = CivilDate::from_days(date);
    write_numbers(civil, style, out);
    write_era(civil, out);
}

pub(super) fn write_timestamp(
    timestamp: i64,
    zone: Option<&SessionZone>,
    style: DateStyle,
    out: &mut Vec<u8>,
) {
    if !is_finite_timestamp(timestamp) {
        return write_infinity(timestamp < 0, out);
    }
    let offset_seconds = zone.map(|zone| zone.offset_seconds(timestamp));
    let offset_micros = i64::from(offset_seconds.unwrap_or(0)) * MICROS_PER_SECOND;
    let (date, time) = split_timestamp(timestamp.saturating_add(offset_micros));
    let civil = CivilDate::from_days(date);
    if style.format == DateFormat::Postgres {
        let (weekday, month) =
            (&WEEKDAY_NAMES[day_of_week(date) as usize][..3], &MONTH_NAMES[civil.month as usize - 1][..3]);
        match style.order {
            DateOrder::Dmy => append(out, format_args!("{weekday} {:02} {month} ", civil.day)),
            _ => append(out, format_args!("{weekday} {month} {:02} ", civil.day)),
        }
        write_time(time.unsigned_abs(), out);
        append(out, format_args!(" {:04}", year_of_era(civil)));
    } else {
        write_numbers(civil, style, out);
        out.push(b' ');
        write_time(time.unsigned_abs(), out);
    }
    match zone.filter(|_| style.format != DateFormat::Iso) {
        Some(zone) => append(out, format_args!(" {}", zone.abbreviation(timestamp))),
        None => append(out, offset_seconds.map(format_offset).unwrap_or_default()),
    }
    write_era(civil, out);
}

fn write_infinity(is_negative: bool, out: &mut Vec<u8>) {
    append(out, if is_negative { "-infinity" } else { "infinity" });
}

fn year_of_era(date: CivilDate) -> i32 {
    if date.year > 0 { date.year } else { 1 - date.year }
}

fn write_numbers(date: CivilDate, style: DateStyle, out: &mut Vec<u8>) {
    let (year, month, day) = (year_of_era(date), date.month, date.day);
    let (first, second) = if style.order == DateOrder::Dmy { (day, month) } else { (month, day) };
    match style.format {
        DateFormat::Iso => append(out, format_args!("{year:04}-{month:02}-{day:02}")),
        DateFormat::Sql => append(out, format_args!("{first:02}/{second:02}/{year:04}")),
        DateFormat::Postgres => append(out, format_args!("{first:02}-{second:02}-{year:04}")),
        DateFormat::German => append(out, format_args!("{day:02}.{month:02}.{year:04}")),
    }
}

fn write_era(date: CivilDate, out: &mut Vec<u8>) {
    if date.year <= 0 {
        append(out, " BC");
    }
}

pub(super) fn write_time(micros: u64, out: &mut Vec<u8>) {
    let seconds = micros / MICROS_PER_SECOND as u64;
    append(out, format_args!("{:02}:{:02}:{:02}", seconds / 3600, seconds / 60 % 60, seconds % 60));
    write_fraction(micros, out);
}

/// Writes the fraction of a second, if there is one.
pub(super) fn write_fraction(micros: u64, out: &mut Vec<u8>) {
    let fraction = micros % MICROS_PER_SECOND as u64;
    if fraction != 0 {
        append(out, format_args!(".{fraction:06}"));
        while out.pop_if(|digit| *digit == b'0').is_some() {}
    }
}
