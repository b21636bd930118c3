//! Writes the text of rows, such as `(1,,"a b")`.

use super::write_text;
use crate::datum::record::SqlRecord;
use crate::environment::Environment;
use crate::scan::is_space;

pub(super) fn write(record: &SqlRecord, environment: &dyn Environment, out: &mut Vec<u8>) {
    out.push(b'(');
    let mut text = Vec::new();
    for (index, (field, value)) in record.shown().enumerate() {
        out.extend((index > 0).then_some(b','));
        text.clear();
        write_text(&value, field.sql_type, environment, &mut text);
        let is_special = |byte: &u8| b"(),\"\\".contains(byte) || is_space(char::from(*byte));
        let quote = (!value.is_null() && (text.is_empty() || text.iter().any(is_special))).then_some(b'"');
        out.extend(quote);
        for byte in &text {
            out.extend(matches!(byte, b'"' | b'\\').then_some(*byte));
            out.push(*byte);
        }
        out.extend(quote);
    }
    out.push(b')');
}
