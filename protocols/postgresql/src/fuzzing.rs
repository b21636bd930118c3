//! Defines fuzz targets for the messages, the data of COPY and the statements of clients. [`TARGETS`] lists them.

use runtime::fuzz_inputs::FuzzTarget;
use sql_syntax::ast::{CopyFormat, CopyOptions};
use sql_types::SqlResult;

use crate::{
    copy_format::{BINARY_HEADER, BINARY_TRAILER, CopyReader, Fields, put_field},
    frontend::{FirstMessage, Message, first_message_size, message_size},
    wire::put_message,
};

pub const TARGETS: [FuzzTarget; 3] = [
    FuzzTarget { name: "postgresql_messages", samples: connections, read: connection },
    FuzzTarget { name: "postgresql_copy", samples: copies, read: copy },
    FuzzTarget { name: "sql_statement", samples: statements, read: statement },
];

/// Returns a StartupMessage, followed by messages of all kinds that have fields.
fn connections() -> Vec<Vec<u8>> {
    let mut bytes = b"\0\0\0\x12\0\x03\0\0user\0ann\0\0".to_vec();
    let messages: [(u8, &[u8]); 9] = [
        (b'Q', b"SELECT 1\0"),
        (b'P', b"s\0SELECT $1, $2\0\0\x01\0\0\0\x17"),
        (b'B', b"p\0s\0\0\x02\0\x01\0\0\0\x02\0\0\0\x04\0\0\0\x07\xff\xff\xff\xff\0\x01\0\x01"),
        (b'D', b"Pp\0"),
        (b'E', b"p\0\0\0\0\x01"),
        (b'C', b"Ss\0"),
        (b'd', b"1\n"),
        (b'f', b"reason\0"),
        (b'S', b""),
    ];
    for (tag, body) in messages {
        put_message(&mut bytes, tag, |out| out.extend_from_slice(body));
    }
    vec![bytes]
}

/// Decodes the bytes of a connection.
fn connection(bytes: &[u8]) -> bool {
    let Ok(Some(size)) = first_message_size(bytes) else { return false };
    let (first, mut rest) = bytes.split_at(size);
    let mut is_valid = FirstMessage::decode(first).is_ok();
    while let Ok(Some(size)) = message_size(rest, true) {
        is_valid &= Message::decode(&rest[..size]).is_ok();
        rest = &rest[size..];
    }
    is_valid && rest.is_empty()
}

const COLUMNS: usize = 2;

/// Returns the options of text, of CSV, of CSV with a backslash as its escape, or of binary.
fn copy_options(choice: u8) -> CopyOptions {
    let (format, delimiter, null, escape) = match choice % 4 {
        0 => (CopyFormat::Text, b'\t', "\\N", b'"'),
        1 => (CopyFormat::Csv, b',', "", b'"'),
        2 => (CopyFormat::Csv, b',', "", b'\\'),
        _ => (CopyFormat::Binary, b'\t', "", b'"'),
    };
    CopyOptions {
        format,
        delimiter,
        null: null.to_owned(),
        header: false,
        quote: b'"',
        escape,
        ..CopyOptions::default()
    }
}

/// Returns the same two rows in each format, after the choice of the options and the size of the pieces.
fn copies() -> Vec<Vec<u8>> {
    let rows = b"\0\x02\0\0\0\x04a,\"\n\xff\xff\xff\xff\0\x02\0\0\0\0\0\0\0\x03\\AB";
    vec![
        b"\0\x01a,\"\\n\t\\N\r\n\t\\\\\\101\\x42\n\\.\nignored".to_vec(),
        b"\x01\x01\"a,\"\"\n\",\r\n\"\",\\A\"B\"".to_vec(),
        b"\x02\x01\"a,\\\"\n\",\n\"\",\"\\\\AB\"\n".to_vec(),
        [b"\x03\x01", BINARY_HEADER, rows, BINARY_TRAILER].concat(),
    ]
}

fn read_rows(options: &CopyOptions, data: &[u8], piece_bytes: usize) -> SqlResult<Vec<Fields>> {
    let (mut reader, mut rows) = (CopyReader::new(options, COLUMNS), Vec::new());
    for piece in data.chunks(piece_bytes.max(1)).chain([&[][..]]) {
        reader.push(piece)?;
        while let Some(row) = reader.next_row(piece.is_empty())? {
            assert!(row.len() <= COLUMNS);
            rows.push(row);
        }
    }
    Ok(rows)
}

/// Reads the data of COPY. The rows must not depend on the size of the pieces, and must be read again as they are
/// written.
fn copy(bytes: &[u8]) -> bool {
    let [choice, piece_bytes, data @ ..] = bytes else { return false };
    let options = copy_options(*choice);
    let rows = read_rows(&options, data, data.len());
    assert_eq!(read_rows(&options, data, usize::from(*piece_bytes)), rows);
    let Ok(rows) = rows else { return false };
    if options.format != CopyFormat::Binary {
        let mut written = Vec::new();
        for row in &rows {
            for (index, field) in row.iter().enumerate() {
                put_field(&mut written, &options, index, field.as_deref());
            }
            written.push(b'\n');
        }
        assert_eq!(read_rows(&options, &written, written.len()), Ok(rows));
    }
    true
}

fn statements() -> Vec<Vec<u8>> {
    let statements = [
        "WITH a AS (SELECT 1 AS x) SELECT DISTINCT t.x + $1, count(*), CASE WHEN y IS NULL THEN E'\\n' ELSE $$é$$ END \
         FROM a t LEFT JOIN \"B\" USING (x) WHERE x IN (SELECT 2) AND y LIKE 'a%' GROUP BY 1 ORDER BY 2 DESC LIMIT 3",
        "CREATE TABLE t (id bigserial PRIMARY KEY, n numeric(5, 2)[] DEFAULT ARRAY[1.5e3] CHECK (n[1] > 0), \
         p int REFERENCES t ON DELETE CASCADE); ALTER TABLE t ADD UNIQUE (p) /* comment */",
        "BEGIN; INSERT INTO t VALUES (1, '{}'::int[]) ON CONFLICT (id) DO UPDATE SET p = -excluded.p RETURNING *; \
         COPY t FROM STDIN (FORMAT csv, HEADER); DELETE FROM t WHERE id BETWEEN 1 AND 2 -- comment",
    ];
    statements.map(|statement| statement.as_bytes().to_vec()).into()
}

/// Parses statements. An error must point into the text.
fn statement(bytes: &[u8]) -> bool {
    let text = String::from_utf8_lossy(bytes);
    let Err(error) = sql_syntax::parse(&text, "postgres") else { return true };
    assert!(error.position.is_none_or(|position| position <= text.len()));
    false
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn damaged_messages_rows_and_statements_cause_no_panic() {
        TARGETS.iter().for_each(|target| target.run(9, 10_000));
    }

    #[test]
    fn all_formats_of_copy_give_the_same_rows() {
        let value = |bytes: &[u8]| Some(bytes.to_vec());
        let rows = vec![vec![value(b"a,\"\n"), None], vec![value(b""), value(b"\\AB")]];
        for sample in copies() {
            assert_eq!(read_rows(&copy_options(sample[0]), &sample[2..], 1), Ok(rows.clone()));
        }
    }
}
