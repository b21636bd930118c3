//! Reads and writes COPY's format `text`, in which a backslash escapes special characters.

use sql_syntax::ast::CopyOptions;
use sql_types::SqlResult;

use super::fields::{Fields, LineEnd, LineScan, bad_format, line_break, push_field};

/// Control characters, and the letters that stand for them after a backslash.
const ESCAPES: [(u8, u8); 6] = [(8, b'b'), (9, b't'), (10, b'n'), (11, b'v'), (12, b'f'), (13, b'r')];

pub(super) fn find_line_end(data: &[u8], scan: &mut LineScan) -> SqlResult<Option<LineEnd>> {
    while let Some(byte) = data.get(scan.position) {
        scan.position += match byte {
            b'\n' | b'\r' => return line_break(data, scan, "literal"),
            b'\\' => 2,
            _ => 1,
        };
    }
    Ok(None)
}

pub(super) fn split(line: &[u8], options: &CopyOptions, columns: usize) -> SqlResult<Fields> {
    let (mut fields, mut start) = (Fields::with_capacity(columns), 0);
    while start <= line.len() {
        let mut end = start;
        while let Some(&byte) = line.get(end).filter(|byte| **byte != options.delimiter) {
            end = line.len().min(end + if byte == b'\\' { 2 } else { 1 });
        }
        let field = Some(&line[start..end]).filter(|field| *field != options.null.as_bytes());
        push_field(&mut fields, columns, field.map(unescape).transpose()?)?;
        start = end + 1;
    }
    Ok(fields)
}

fn unescape(mut field: &[u8]) -> SqlResult<Vec<u8>> {
    let mut value = Vec::with_capacity(field.len());
    while let Some(backslash) = field.iter().position(|byte| *byte == b'\\') {
        value.extend_from_slice(&field[..backslash]);
        field = &field[backslash + 1..];
        let byte = match *field {
            [] => break,
            [b'.', ..] => return Err(bad_format("end-of-copy marker corrupt")),
            [b'0'..=b'7', ..] => take_number(&mut field, 8, 3),
            [b'x', digit, ..] if digit.is_ascii_hexdigit() => {
                field = &field[1..];
                take_number(&mut field, 16, 2)
            }
            [letter, ..] => {
                field = &field[1..];
                ESCAPES.iter().find(|(_, known)| *known == letter).map_or(letter, |(control, _)| *control)
            }
        };
        value.push(byte);
    }
    value.extend_from_slice(field);
    Ok(value)
}

/// Removes up to `max_digits` digits from the front, and returns the lowest byte of their number.
fn take_number(bytes: &mut &[u8], radix: u32, max_digits: usize) -> u8 {
    let digits = bytes.iter().take(max_digits).map_while(|byte| char::from(*byte).to_digit(radix));
    let (count, number) = digits.fold((0, 0), |(count, number), digit| (count + 1, number * radix + digit));
    *bytes = &bytes[count..];
    number as u8
}

pub(super) fn put_value(out: &mut Vec<u8>, options: &CopyOptions, value: &[u8]) {
    for &byte in value {
        match ESCAPES.iter().find(|(control, _)| *control == byte) {
            Some((_, letter)) => out.extend([b'\\', *letter]),
            None if byte == b'\\' || byte == options.delimiter => out.extend([b'\\', byte]),
            None => out.push(byte),
        }
    }
}
