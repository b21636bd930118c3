//! Encodes and decodes the fields of transcripts by the layouts in `messages.txt`.

use std::sync::LazyLock;

use bytes::{Buf, BufMut, Bytes};
use core_types::{Decoder, put_varint};
use record_batch::{RecordBatchHeader, compression, records};
use transcripts::Term;

pub(super) static LAYOUTS: LazyLock<Term> =
    LazyLock::new(|| Term::parse(include_str!("../../tests/golden/messages.txt")));

pub(super) struct Codec {
    pub(super) is_flexible: bool,
}

impl Codec {
    /// Appends a value, or else the default of its layout.
    pub(super) fn encode(&self, layout: &Term, value: Option<&Term>, out: &mut Vec<u8>) {
        let (kind, default) = kind_and_default(layout);
        let value = value.unwrap_or(&default);
        match (layout, kind) {
            _ if value.text() == "null" => self.put_length(kind, -1, out),
            (Term::List(inner), _) => {
                self.put_length(kind, value.items().len() as i64, out);
                value.items().iter().for_each(|item| self.encode(&inner[0], Some(item), out));
            }
            (Term::Fields(fields), _) => {
                assert!(
                    value.fields().iter().all(|(name, _)| layout.get(name).is_some()),
                    "{value} is no {layout}"
                );
                fields.iter().for_each(|(name, layout)| self.encode(layout, value.get(name), out));
                out.extend(self.is_flexible.then_some(0));
            }
            (_, "string" | "bytes" | "records") => {
                let bytes = if kind == "records" { encode_batch(value) } else { value.bytes() };
                self.put_length(kind, bytes.len() as i64, out);
                out.extend(bytes);
            }
            (_, "bool") => out.push((value.text() == "true").into()),
            _ if value.text().is_empty() => out.put_bytes(0, width(kind)),
            _ => out.extend(&value.parsed::<i128>().to_be_bytes()[16 - width(kind)..]),
        }
    }

    /// Reads a value. Leaves out the fields that are null or empty, or have the default that their layout names.
    pub(super) fn decode(&self, layout: &Term, rest: &mut Bytes) -> Term {
        match (layout, kind_and_default(layout).0) {
            (Term::List(inner), kind) => {
                Term::List((0..self.take_length(kind, rest)).map(|_| self.decode(&inner[0], rest)).collect())
            }
            (Term::Fields(layouts), _) => {
                let mut fields = Vec::new();
                for (name, layout) in layouts {
                    if name.ends_with('?') && rest.get_i8() < 0 {
                        continue;
                    }
                    let value = self.decode(layout, rest);
                    if ![Term::word(""), Term::List(Vec::new()), kind_and_default(layout).1].contains(&value)
                    {
                        fields.push((name.trim_end_matches('?').to_owned(), value));
                    }
                }
                self.skip_tagged_fields(rest);
                Term::Fields(fields)
            }
            (_, kind @ ("string" | "bytes" | "records")) => {
                let length = self.take_length(kind, rest);
                let bytes = rest.split_to(length);
                if kind == "records" { decode_batches(bytes) } else { Term::of_bytes(&bytes) }
            }
            (_, "error") => {
                let code = rest.get_i16().to_string();
                LAYOUTS.get("errors").unwrap().get(&code).cloned().unwrap_or(Term::Word(code))
            }
            (_, "bool") => Term::word(rest.get_u8() != 0),
            (_, "uuid") => Term::word(rest.get_i128()),
            (_, kind) => Term::word(rest.get_int(width(kind))),
        }
    }

    pub(super) fn skip_tagged_fields(&self, rest: &mut Bytes) {
        for _ in 0..if self.is_flexible { take_varint(rest) } else { 0 } {
            let _tag = take_varint(rest);
            let length = take_varint(rest);
            rest.advance(length);
        }
    }

    fn put_length(&self, kind: &str, length: i64, out: &mut Vec<u8>) {
        if self.is_flexible { put_varint(out, (length + 1) as u64) } else { out.put_int(length, width(kind)) }
    }

    fn take_length(&self, kind: &str, rest: &mut Bytes) -> usize {
        if self.is_flexible {
            take_varint(rest).saturating_sub(1)
        } else {
            rest.get_int(width(kind)).max(0) as usize
        }
    }
}

fn kind_and_default(layout: &Term) -> (&str, Term) {
    let (kind, default) = layout.text().split_once(':').unwrap_or((layout.text(), ""));
    (kind, Term::word(default))
}

/// Returns the size of a number, or that of a length before the flexible versions.
fn width(kind: &str) -> usize {
    match kind {
        "int8" => 1,
        "int16" | "string" => 2,
        "int64" => 8,
        "uuid" => 16,
        _ => 4,
    }
}

fn take_varint(rest: &mut Bytes) -> usize {
    let mut decoder = Decoder::new(rest);
    let number = decoder.varint("varint").unwrap();
    *rest = rest.slice_ref(decoder.rest());
    number as usize
}

fn encode_batch(batch: &Term) -> Vec<u8> {
    let number = |name, default: i64| batch.get(name).map_or(default, Term::parsed);
    let values = batch.get("values").unwrap().items();
    let key = batch.get("key").map(Term::bytes);
    let encode = |(delta, value): (i64, &Term)| records::encode(delta, key.as_deref(), Some(&value.bytes()));
    let body = Vec::from_iter((0..).zip(values).map(encode)).concat();
    let codec = number("codec", 0) as u16;
    let header = RecordBatchHeader {
        attributes: codec | batch.get("transactional").map_or(0, |_| RecordBatchHeader::TRANSACTIONAL),
        last_offset_delta: values.len() as i32 - 1,
        base_timestamp: number("time", 1_700_000_000_000),
        max_timestamp: number("time", 1_700_000_000_000),
        producer_id: number("producer", -1),
        producer_epoch: number("epoch", -1) as i16,
        base_sequence: number("sequence", -1) as i32,
        records: values.len() as i32,
        ..RecordBatchHeader::default()
    };
    let mut bytes =
        header.encode(&if codec == 0 { body } else { compression::compress(codec, &body).unwrap() });
    *bytes.last_mut().unwrap() ^= u8::from(batch.get("damaged").is_some());
    bytes
}

/// Shows each record as `OFFSET:KEY:VALUE`, and each marker as `OFFSET:COMMIT` or `OFFSET:ABORT`.
fn decode_batches(bytes: Bytes) -> Term {
    let mut shown = Vec::new();
    for (header, batch) in RecordBatchHeader::split(bytes) {
        assert_eq!(header.checksum, RecordBatchHeader::checksum_of(&batch));
        let visit = |record: records::RecordView<'_>| {
            let content = match (header.attributes & RecordBatchHeader::CONTROL, record.key) {
                (1.., Some([0, 0, 0, 0])) => b"ABORT".to_vec(),
                (1.., Some([0, 0, 0, 1])) => b"COMMIT".to_vec(),
                (_, key) => Vec::from_iter(key.into_iter().chain(record.value)).join(&b':'),
            };
            shown.push(Term::Word(format!("{}:{}", record.offset, Term::of_bytes(&content))));
        };
        records::visit(&header, &records::open(&header, &batch).unwrap(), visit).unwrap();
    }
    Term::List(shown)
}
