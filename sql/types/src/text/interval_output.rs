//! Writes intervals as text, in the four styles of the setting `IntervalStyle`.

use super::datetime_output::{write_fraction, write_time};
use crate::calendar::{Interval, MICROS_PER_HOUR, MICROS_PER_MINUTE, MICROS_PER_SECOND};
use crate::interval_style::IntervalStyle;
use crate::scan::append;

pub(super) fn write(interval: Interval, style: IntervalStyle, out: &mut Vec<u8>) {
    match style {
        IntervalStyle::Postgres => write_postgres(interval, out),
        IntervalStyle::PostgresVerbose => write_verbose(interval, out),
        IntervalStyle::SqlStandard => write_standard(interval, out),
        IntervalStyle::Iso8601 => write_iso(interval, out),
    }
}

/// Returns the years, months, days, hours, minutes and microseconds.
fn split(Interval { months, days, micros }: Interval) -> [i64; 6] {
    let (hours, minutes) = (micros / MICROS_PER_HOUR, micros / MICROS_PER_MINUTE % 60);
    [(months / 12).into(), (months % 12).into(), days.into(), hours, minutes, micros % MICROS_PER_MINUTE]
}

fn plural(is_one: bool) -> &'static str {
    if is_one { "" } else { "s" }
}

fn write_seconds(micros: i64, out: &mut Vec<u8>) {
    append(out, format_args!("{}{}", if micros < 0 { "-" } else { "" }, micros.abs() / MICROS_PER_SECOND));
    write_fraction(micros.unsigned_abs(), out);
}

/// Writes the parts that are not zero. A positive part after a negative part gets a plus sign.
fn write_postgres(interval: Interval, out: &mut Vec<u8>) {
    let (mut separator, mut plus) = ("", "");
    for (count, unit) in split(interval).into_iter().zip(["year", "mon", "day"]) {
        if count != 0 {
            let sign = if count > 0 { plus } else { "" };
            append(out, format_args!("{separator}{sign}{count} {unit}{}", plural(count == 1)));
            (separator, plus) = (" ", if count < 0 { "+" } else { "" });
        }
    }
    if interval.micros != 0 || separator.is_empty() {
        append(out, format_args!("{separator}{}", if interval.micros < 0 { "-" } else { plus }));
        write_time(interval.micros.unsigned_abs(), out);
    }
}

/// Writes the parts that are not zero. If the first is negative, all change their sign and `ago` follows.
fn write_verbose(interval: Interval, out: &mut Vec<u8>) {
    let parts = split(interval);
    let Some(sign) = parts.iter().map(|part| part.signum()).find(|sign| *sign != 0) else {
        return append(out, "@ 0");
    };
    let [counts @ .., micros] = parts.map(|part| part * sign);
    out.push(b'@');
    for (count, unit) in counts.into_iter().zip(["year", "mon", "day", "hour", "min"]) {
        if count != 0 {
            append(out, format_args!(" {count} {unit}{}", plural(count == 1)));
        }
    }
    if micros != 0 {
        out.push(b' ');
        write_seconds(micros, out);
        append(out, format_args!(" sec{}", plural(micros.abs() == MICROS_PER_SECOND)));
    }
    append(out, if sign < 0 { " ago" } else { "" });
}

/// Writes years and months, or days and a time, after one sign. Any other interval gets all three, each with a sign.
fn write_standard(interval: Interval, out: &mut Vec<u8>) {
    let [years, months, days, hours, minutes, micros] = split(interval).map(i64::unsigned_abs);
    let write_clock = |out: &mut Vec<u8>| {
        append(out, format_args!("{hours}:{minutes:02}:{:02}", micros / MICROS_PER_SECOND as u64));
        write_fraction(micros, out);
    };
    let signs = [interval.months.into(), interval.days.into(), interval.micros].map(i64::signum);
    let minus = if signs.contains(&-1) { "-" } else { "" };
    match signs {
        [0, 0, 0] => out.push(b'0'),
        [_, 0, 0] => append(out, format_args!("{minus}{years}-{months}")),
        [0, 0, _] => {
            append(out, minus);
            write_clock(out);
        }
        [0, of_days, of_time] if of_days != -of_time => {
            append(out, format_args!("{minus}{days} "));
            write_clock(out);
        }
        _ => {
            let [of_months, of_days, of_time] = signs.map(|sign| if sign < 0 { '-' } else { '+' });
            append(out, format_args!("{of_months}{years}-{months} {of_days}{days} {of_time}"));
            write_clock(out);
        }
    }
}

fn write_iso(interval: Interval, out: &mut Vec<u8>) {
    let write_counts = |counts: &[i64], letters: &str, out: &mut Vec<u8>| {
        for (count, letter) in counts.iter().zip(letters.chars()).filter(|(count, _)| **count != 0) {
            append(out, format_args!("{count}{letter}"));
        }
    };
    let parts @ [years, months, days, hours, minutes, micros] = split(interval);
    if parts == [0; 6] {
        return append(out, "PT0S");
    }
    out.push(b'P');
    write_counts(&[years, months, days], "YMD", out);
    out.extend((interval.micros != 0).then_some(b'T'));
    write_counts(&[hours, minutes], "HM", out);
    if micros != 0 {
        write_seconds(micros, out);
        out.push(b'S');
    }
}
