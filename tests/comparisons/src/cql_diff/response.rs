//! Decodes responses of the native protocol, version 4 (section 4.2 of its specification), and prints them in the
//! notation of the stories.
//!
//! Two responses are equal if they mean the same to a client. This includes all metadata and the bytes of all values.

use std::fmt;

use super::{data_type::DataType, reader::Reader};

/// Opcodes of responses.
mod opcode {
    pub(super) const ERROR: u8 = 0x00;
    pub(super) const READY: u8 = 0x02;
    pub(super) const RESULT: u8 = 0x08;
}

/// Flag of a frame whose body begins with warnings.
const WARNINGS: u8 = 0x08;

/// Flags in the metadata of rows and prepared statements.
mod bit {
    pub(super) const GLOBAL_TABLE: i32 = 1;
    pub(super) const MORE_PAGES: i32 = 2;
    pub(super) const NO_METADATA: i32 = 4;
}

/// Codes of errors (section 9 of the specification).
pub(super) mod error_code {
    pub(crate) const SERVER: i32 = 0x0000;
    pub(crate) const PROTOCOL: i32 = 0x000a;
    pub(crate) const UNAVAILABLE: i32 = 0x1000;
    pub(crate) const READ_FAILURE: i32 = 0x1300;
    pub(crate) const SYNTAX: i32 = 0x2000;
    pub(crate) const UNAUTHORIZED: i32 = 0x2100;
    pub(crate) const INVALID: i32 = 0x2200;
    pub(crate) const CONFIG: i32 = 0x2300;
    pub(crate) const ALREADY_EXISTS: i32 = 0x2400;
}

/// The id of a prepared statement, or a paging state. Only the server that created a token can read it, so all tokens
/// are considered equal.
#[derive(Clone)]
pub(super) struct ServerToken(pub(super) Vec<u8>);

impl PartialEq for ServerToken {
    fn eq(&self, _: &ServerToken) -> bool {
        true
    }
}

impl fmt::Debug for ServerToken {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("ServerToken")
    }
}

/// A result column or a bind marker.
#[derive(Clone, Debug, PartialEq)]
pub(super) struct Column {
    /// Table with its keyspace.
    pub(super) table: String,
    pub(super) name: String,
    pub(super) ty: DataType,
}

/// A response without its stream id.
#[derive(Clone, Debug, PartialEq)]
pub(super) struct Response {
    pub(super) warnings: Vec<String>,
    pub(super) outcome: Outcome,
}

/// The contents of a response.
#[derive(Clone, Debug, PartialEq)]
pub(super) enum Outcome {
    /// The connection accepts requests.
    Ready,
    Void,
    /// One page of rows. There is a paging state if more pages follow.
    Rows {
        columns: Vec<Column>,
        rows: Vec<Vec<Option<Vec<u8>>>>,
        paging_state: Option<ServerToken>,
    },
    SetKeyspace(String),
    Prepared {
        id: ServerToken,
        markers: Vec<Column>,
        /// For each component of the partition key, the index of its marker.
        partition_key: Vec<u16>,
        columns: Vec<Column>,
    },
    /// Kind of the change, kind of the changed object, and its names.
    SchemaChange(Vec<String>),
    Error {
        code: i32,
        message: String,
        /// Encoded fields that only some codes have.
        fields: Vec<u8>,
    },
    /// A response that cannot be decoded.
    Unknown {
        opcode: u8,
        body: Vec<u8>,
    },
}

/// All responses to a statement.
#[derive(Clone, Debug, PartialEq)]
pub(super) struct Answer {
    /// The response to PREPARE, if the statement was prepared successfully.
    pub(super) prepared: Option<Response>,
    /// The response for each page. Statements without rows have a single response.
    pub(super) pages: Vec<Response>,
}

impl Response {
    pub(super) fn decode(flags: u8, opcode: u8, body: &[u8]) -> Response {
        decode(flags, opcode, body).unwrap_or_else(|| Response {
            warnings: Vec::new(),
            outcome: Outcome::Unknown { opcode, body: body.to_vec() },
        })
    }
}

impl Answer {
    /// Returns code and message of the error if the statement failed.
    pub(super) fn error(&self) -> Option<(i32, &str)> {
        match &self.pages.last()?.outcome {
            Outcome::Error { code, message, .. } => Some((*code, message.as_str())),
            _ => None,
        }
    }
}

fn decode(flags: u8, opcode: u8, body: &[u8]) -> Option<Response> {
    let mut reader = Reader(body);
    let warnings = if flags & WARNINGS != 0 { reader.strings()? } else { Vec::new() };
    let outcome = match opcode {
        opcode::ERROR => {
            let (code, message) = (reader.int()?, reader.string()?);
            Outcome::Error { code, message, fields: reader.take(reader.0.len())?.to_vec() }
        }
        opcode::READY => Outcome::Ready,
        opcode::RESULT => result(&mut reader)?,
        _ => return None,
    };
    reader.0.is_empty().then_some(Response { warnings, outcome })
}

fn result(reader: &mut Reader<'_>) -> Option<Outcome> {
    match reader.int()? {
        1 => Some(Outcome::Void),
        2 => rows(reader),
        3 => reader.string().map(Outcome::SetKeyspace),
        4 => prepared(reader),
        5 => {
            let mut words = Vec::new();
            while !reader.0.is_empty() {
                words.push(reader.string()?);
            }
            Some(Outcome::SchemaChange(words))
        }
        _ => None,
    }
}

fn rows(reader: &mut Reader<'_>) -> Option<Outcome> {
    let (flags, column_count) = (reader.int()?, reader.count()?);
    let paging_state = if flags & bit::MORE_PAGES != 0 { reader.value()? } else { None };
    let columns = columns(reader, flags, column_count)?;
    let row_count = reader.count()?;
    let mut rows = Vec::new();
    for _ in 0..row_count {
        let values = (0..column_count).map(|_| Some(reader.value()?.map(<[u8]>::to_vec)));
        rows.push(values.collect::<Option<Vec<_>>>()?);
    }
    let paging_state = paging_state.map(|state| ServerToken(state.to_vec()));
    Some(Outcome::Rows { columns, rows, paging_state })
}

fn prepared(reader: &mut Reader<'_>) -> Option<Outcome> {
    let id_length = reader.short()?;
    let id = ServerToken(reader.take(id_length.into())?.to_vec());
    let (flags, marker_count, key_count) = (reader.int()?, reader.count()?, reader.count()?);
    let partition_key = (0..key_count).map(|_| reader.short()).collect::<Option<_>>()?;
    let markers = columns(reader, flags, marker_count)?;
    let (flags, column_count) = (reader.int()?, reader.count()?);
    let columns = columns(reader, flags, column_count)?;
    Some(Outcome::Prepared { id, markers, partition_key, columns })
}

/// Decodes the columns of metadata that has these flags.
fn columns(reader: &mut Reader<'_>, flags: i32, count: usize) -> Option<Vec<Column>> {
    if flags & bit::NO_METADATA != 0 {
        return Some(Vec::new());
    }
    let global_table = if flags & bit::GLOBAL_TABLE != 0 { Some(reader.full_name()?) } else { None };
    let mut columns = Vec::new();
    for _ in 0..count {
        let table = match &global_table {
            Some(table) => table.clone(),
            None => reader.full_name()?,
        };
        columns.push(Column { table, name: reader.string()?, ty: DataType::decode(reader)? });
    }
    Some(columns)
}

/// Prints the answer as a story contains it. Errors of the store are printed with their messages, which stories lack.
impl fmt::Display for Answer {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        for page in &self.pages {
            for warning in &page.warnings {
                writeln!(f, "  warning: {warning}")?;
            }
            write!(f, "{}", page.outcome)?;
        }
        Ok(())
    }
}

impl fmt::Display for Outcome {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Outcome::Void => writeln!(f, "  ok"),
            Outcome::Rows { columns, rows, paging_state } => {
                let names: Vec<String> =
                    columns.iter().map(|column| format!("{} {}", column.name, column.ty)).collect();
                writeln!(f, "  {}", names.join(" | "))?;
                for row in rows {
                    let values = columns.iter().zip(row);
                    let texts: Vec<String> =
                        values.map(|(column, value)| column.ty.value_text(value.as_deref())).collect();
                    writeln!(f, "    {}", texts.join(" | "))?;
                }
                if paging_state.is_some() { writeln!(f, "  -- next page") } else { Ok(()) }
            }
            Outcome::SetKeyspace(keyspace) => writeln!(f, "  now in {keyspace}"),
            Outcome::SchemaChange(words) => match &words[..] {
                [change, target, names @ ..] => {
                    let kind = if target == "TYPE" { "type " } else { "" };
                    writeln!(f, "  {} {kind}{}", change.to_lowercase(), names.join("."))
                }
                _ => writeln!(f, "  {words:?}"),
            },
            Outcome::Error { code, message, fields } => {
                write!(f, "  {} {message}", error_name(*code))?;
                match Reader(fields).full_name() {
                    Some(name) if *code == error_code::ALREADY_EXISTS => writeln!(f, " [{name}]"),
                    _ => writeln!(f),
                }
            }
            Outcome::Ready | Outcome::Prepared { .. } | Outcome::Unknown { .. } => writeln!(f, "  {self:?}"),
        }
    }
}

fn error_name(code: i32) -> String {
    let name = match code {
        error_code::SERVER => "SERVER",
        error_code::PROTOCOL => "PROTOCOL",
        error_code::UNAVAILABLE => "UNAVAILABLE",
        error_code::READ_FAILURE => "READ FAILURE",
        error_code::SYNTAX => "SYNTAX",
        error_code::UNAUTHORIZED => "UNAUTHORIZED",
        error_code::INVALID => "INVALID",
        error_code::CONFIG => "CONFIG",
        error_code::ALREADY_EXISTS => "EXISTS",
        _ => return format!("ERROR {code:#06x}"),
    };
    name.to_owned()
}

#[cfg(test)]
mod tests {
    use super::*;

    /// A page with the column `v int` of the table `k.t`, and the rows 7 and null.
    const PAGE: &[u8] = b"\0\0\0\x02\0\0\0\x03\0\0\0\x01\0\0\0\x02??\0\x01k\0\x01t\0\x01v\0\x09\
        \0\0\0\x02\0\0\0\x04\0\0\0\x07\xff\xff\xff\xff";

    fn text(response: Response) -> String {
        Answer { prepared: None, pages: vec![response] }.to_string()
    }

    #[test]
    fn a_page_is_decoded_and_printed_as_in_a_story() {
        let page = Response::decode(0, opcode::RESULT, PAGE);
        assert_eq!(text(page.clone()), "  v int\n    7\n    null\n  -- next page\n");
        let other_state: Vec<u8> = PAGE.iter().map(|byte| if *byte == b'?' { b'!' } else { *byte }).collect();
        assert_eq!(Response::decode(0, opcode::RESULT, &other_state), page, "paging states are not compared");
        let other_table: Vec<u8> = PAGE.iter().map(|byte| if *byte == b't' { b'u' } else { *byte }).collect();
        assert_ne!(Response::decode(0, opcode::RESULT, &other_table), page);
    }

    #[test]
    fn a_truncated_response_is_unknown() {
        for length in 0..PAGE.len() {
            let response = Response::decode(0, opcode::RESULT, &PAGE[..length]);
            assert!(matches!(response.outcome, Outcome::Unknown { .. }), "{length} bytes: {response:?}");
        }
    }

    #[test]
    fn errors_warnings_and_schema_changes_are_printed_as_in_a_story() {
        let exists = b"\0\0\x24\0\0\x05Again\0\x01k\0\x01t";
        assert_eq!(text(Response::decode(0, opcode::ERROR, exists)), "  EXISTS Again [k.t]\n");
        let created = b"\0\x01\0\x03Hm!\0\0\0\x05\0\x07CREATED\0\x05TABLE\0\x01k\0\x01t";
        assert_eq!(
            text(Response::decode(WARNINGS, opcode::RESULT, created)),
            "  warning: Hm!\n  created k.t\n"
        );
        let created_type = b"\0\0\0\x05\0\x07CREATED\0\x04TYPE\0\x01k\0\x01t";
        assert_eq!(text(Response::decode(0, opcode::RESULT, created_type)), "  created type k.t\n");
    }

    #[test]
    fn a_prepared_statement_is_decoded_without_its_id() {
        let prepared = |id: u8| {
            let marker = b"\0\0\0\x01\0\0\0\x01\0\0\0\x01\0\0\0\x01k\0\x01t\0\x01v\0\x0d";
            let no_columns = b"\0\0\0\x04\0\0\0\0";
            let body = [&b"\0\0\0\x04\0\x01"[..], &[id], marker, no_columns].concat();
            Response::decode(0, opcode::RESULT, &body)
        };
        assert!(matches!(&prepared(1).outcome, Outcome::Prepared { markers, partition_key, .. }
            if markers.len() == 1 && partition_key[..] == [0]));
        assert_eq!(prepared(1), prepared(2));
    }
}
