//! Encodes the messages with which a node reads the traces of another one. They have the format of CQL values, so the
//! functions that check the values of clients check these messages too.
//!
//! ```text
//! request = tuple<text, list<uuid>>    name of a table in `system_traces`; ids of the wanted traces, or null for all
//! answer  = list<tuple<...>>           rows of this table, with one component for each column
//! ```

use bytes::Bytes;

use crate::{
    messages::SystemRows,
    types::{
        CqlType,
        composite::{join_collection, join_tuple, split_collection, split_tuple},
        validate,
    },
};

/// Maximum size of an answer, in bytes. A single trace has at most about 30 KiB.
const ANSWER_BYTES_MAX: usize = 1 << 20;

/// A request for rows of a table in `system_traces`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct RowsRequest {
    pub(crate) table: String,
    /// Ids of the wanted traces. `None` stands for all traces.
    pub(crate) ids: Option<Vec<Bytes>>,
}

impl RowsRequest {
    pub(crate) fn encode(&self) -> Bytes {
        let ids = self.ids.as_deref().map(join_collection);
        join_tuple(&[Some(self.table.as_bytes().to_vec()), ids]).into()
    }

    /// Decodes a request. Returns `None` if it does not have the right format.
    pub(crate) fn decode(message: &Bytes) -> Option<RowsRequest> {
        let [table, ids] = <[Option<Bytes>; 2]>::try_from(split_tuple(message)?).ok()?;
        let table = String::from_utf8(table?.to_vec()).ok()?;
        let ids = match ids {
            Some(ids) => Some(split_collection(&ids)?),
            None => None,
        };
        Some(RowsRequest { table, ids })
    }
}

/// Encodes an answer with the rows of the first traces, as many as fit. `traces` contains the rows of each trace.
pub(crate) fn encode_rows(traces: impl Iterator<Item = SystemRows>) -> Bytes {
    let (mut rows, mut bytes) = (Vec::new(), 4);
    for trace in traces {
        let encoded: Vec<Vec<u8>> = trace.iter().map(|row| join_tuple(row)).collect();
        bytes += encoded.iter().map(|row| 4 + row.len()).sum::<usize>();
        if bytes > ANSWER_BYTES_MAX {
            break;
        }
        rows.extend(encoded);
    }
    join_collection(&rows).into()
}

/// Decodes an answer. Returns `None` if it is too long, or if the rows do not have valid values for columns of these
/// types.
pub(crate) fn decode_rows(columns: &[CqlType], answer: &Bytes) -> Option<SystemRows> {
    if answer.len() > ANSWER_BYTES_MAX {
        return None;
    }
    validate(&CqlType::List(Box::new(CqlType::Tuple(columns.to_vec()))), answer).ok()?;
    let rows: SystemRows = split_collection(answer)?.iter().map(split_tuple).collect::<Option<_>>()?;
    // The last components of a valid tuple may be missing.
    rows.iter().all(|row| row.len() == columns.len()).then_some(rows)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_answer_contains_only_whole_traces_and_is_not_too_long() {
        let trace = |bytes: usize| vec![vec![Some(Bytes::from(vec![b'x'; bytes])), None]; 2];
        let columns = [CqlType::parse("text"), CqlType::parse("int")].map(|ty| ty.expect("a type"));
        let answer = encode_rows([200_000, 300_000, 100_000].into_iter().map(trace));
        assert_eq!(decode_rows(&columns, &answer), Some([trace(200_000), trace(300_000)].concat()));
        assert_eq!(decode_rows(&columns, &vec![0_u8; ANSWER_BYTES_MAX + 1].into()), None);
    }

    #[test]
    fn rows_of_another_table_are_rejected() {
        let answer = encode_rows(std::iter::once(vec![vec![Some(Bytes::from_static(b"text")), None]]));
        let decode = |columns: &[&str]| {
            let columns: Vec<CqlType> =
                columns.iter().map(|ty| CqlType::parse(ty).expect("a type")).collect();
            decode_rows(&columns, &answer)
        };
        assert!(decode(&["text", "int"]).is_some());
        for columns in [&["text"][..], &["uuid", "int"], &["text", "int", "int"]] {
            assert_eq!(decode(columns), None, "{columns:?}");
        }
    }
}
