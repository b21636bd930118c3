//! Writes dates, times and timestamps as text.

use crate::calendar::{
    CivilDate, MICROS_PER_SECOND, SessionZone, format_offset, is_finite_date, is_finite_timestamp,
    split_timestamp,
};
use crate::scan::append;

pub(super) fn write_date(date: i32, out: &mut Vec<u8>) {
    if is_finite_date(date) { write_with_era(date, out, |_| {}) } else { write_infinity(date < 0, out) }
}

pub(super) fn write_timestamp(timestamp: i64, zone: Option<&SessionZone>, out: &mut Vec<u8>) {
    if !is_finite_timestamp(timestamp) {
        return write_infinity(timestamp < 0, out);
    }
    let offset_seconds = zone.map(|zone| zone.offset_seconds(timestamp));
    let offset_micros = i64::from(offset_seconds.unwrap_or(0)) * MICROS_PER_SECOND;
    let (date, time) = split_timestamp(timestamp.saturating_add(offset_micros));
    write_with_era(date, out, |out| {
        out.push(b' ');
        write_time(time.unsigned_abs(), out);
        append(out, offset_seconds.map(format_offset).unwrap_or_default());
    });
}

fn write_infinity(is_negative: bool, out: &mut Vec<u8>) {
    append(out, if is_negative { "-infinity" } else { "infinity" });
}

/// Writes a date, then what `write_middle` adds, and then ` BC` if the date needs it.
fn write_with_era(date: i32, out: &mut Vec<u8>, write_middle: impl FnOnce(&mut Vec<u8>)) {
    let CivilDate { year, month, day } = CivilDate::from_days(date);
    append(out, format_args!("{:04}-{month:02}-{day:02}", if year > 0 { year } else { 1 - year }));
    write_middle(out);
    if year <= 0 {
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
