//! Reads and writes COPY's format `csv`. Quotes may enclose any part of a field, and a field with quotes is never NULL.

use sql_syntax::ast::CopyOptions;
use sql_types::SqlResult;

use super::fields::{END_MARKER, Fields, LineEnd, LineScan, bad_format, line_break, push_field};

/// Returns the character that an escape at the front of `quoted` stands for.
fn escaped(quoted: &[u8], options: &CopyOptions) -> Option<u8> {
    let [first, second] = *quoted.first_chunk()?;
    (first == options.escape && (second == options.quote || second == options.escape)).then_some(second)
}

pub(super) fn find_line_end(
    data: &[u8],
    options: &CopyOptions,
    scan: &mut LineScan,
) -> SqlResult<Option<LineEnd>> {
    while let Some(&byte) = data.get(scan.position) {
        if scan.is_quoted && byte == options.escape && scan.position + 1 == data.len() {
            break;
        } else if scan.is_quoted && escaped(&data[scan.position..], options).is_some() {
            scan.position += 1;
        } else if byte == options.quote {
            scan.is_quoted = !scan.is_quoted;
        } else if !scan.is_quoted && matches!(byte, b'\n' | b'\r') {
            return line_break(data, scan, "unquoted");
        }
        scan.position += 1;
    }
    Ok(None)
}

pub(super) fn split(line: &[u8], options: &CopyOptions, columns: usize) -> SqlResult<Fields> {
    let (mut fields, mut position) = (Fields::with_capacity(columns), 0);
    while position <= line.len() {
        let (mut value, mut is_quoted, mut has_quotes) = (Vec::new(), false, false);
        while let Some(&byte) = line.get(position).filter(|byte| is_quoted || **byte != options.delimiter) {
            if is_quoted && let Some(escaped) = escaped(&line[position..], options) {
                value.push(escaped);
                position += 1;
            } else if byte == options.quote {
                (is_quoted, has_quotes) = (!is_quoted, true);
            } else {
                value.push(byte);
            }
            position += 1;
        }
        if is_quoted {
            return Err(bad_format("unterminated CSV quoted field"));
        }
        push_field(
            &mut fields,
            columns,
            Some(value).filter(|value| has_quotes || value != options.null.as_bytes()),
        )?;
        position += 1;
    }
    Ok(fields)
}

pub(super) fn put_value(out: &mut Vec<u8>, options: &CopyOptions, value: &[u8]) {
    let is_special = |byte: &u8| [options.delimiter, options.quote, b'\n', b'\r'].contains(byte);
    if value != options.null.as_bytes() && value != END_MARKER && !value.iter().any(is_special) {
        return out.extend_from_slice(value);
    }
    put_quoted(out, options, value);
}

pub(super) fn put_quoted(out: &mut Vec<u8>, options: &CopyOptions, value: &[u8]) {
    out.push(options.quote);
    for &byte in value {
        if byte == options.quote || byte == options.escape {
            out.push(options.escape);
        }
        out.push(byte);
    }
    out.push(options.quote);
}
