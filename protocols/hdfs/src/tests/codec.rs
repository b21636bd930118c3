//! Encodes and decodes the fields of transcripts as Protocol Buffers, by the layouts in `messages.txt`.

use std::sync::LazyLock;

use core_types::{DecodeError, Decoder, Encoder};
use transcripts::Term;

static LAYOUTS: LazyLock<Term> =
    LazyLock::new(|| Term::parse(include_str!("../../tests/golden/messages.txt")));

/// Returns the name, the number, the type and the default of each field of a message. An unknown message has no fields.
fn fields_of(message: &str) -> impl Iterator<Item = (&'static str, u64, &'static str, Option<&'static str>)> {
    LAYOUTS.get(message).into_iter().flat_map(Term::fields).map(|(name, layout)| {
        let mut parts = layout.text().split(':');
        (&**name, parts.next().unwrap().parse().unwrap(), parts.next().unwrap(), parts.next())
    })
}

/// Returns a message with its length before it.
pub(super) fn encode(message: &str, value: &Term) -> Vec<u8> {
    let is_known = |(name, _): &(String, Term)| fields_of(message).any(|field| field.0 == name);
    assert!(value.fields().iter().all(is_known), "{value} is no {message}");
    let mut out = Encoder::new();
    for (name, number, kind, default) in fields_of(message) {
        let values = match value.get(name) {
            Some(Term::List(items)) => items.clone(),
            one => Vec::from_iter(one.cloned().or(default.map(Term::word))),
        };
        for value in values {
            let wire_type = match kind {
                "int" | "sint" | "bool" => 0,
                "fixed64" => 1,
                "fixed32" => 5,
                _ => 2,
            };
            out.varint(number << 3 | wire_type);
            match kind {
                "int" => out.varint(value.parsed::<i64>().cast_unsigned()),
                "sint" => {
                    out.varint(((value.parsed::<i64>() << 1) ^ (value.parsed::<i64>() >> 63)).cast_unsigned())
                }
                "bool" => out.varint(value.parsed::<bool>().into()),
                "fixed64" => out.u64(value.parsed()),
                "fixed32" => out.u32(value.parsed()),
                "bytes" => out.bytes(&value.bytes()),
                inner => out.raw(&encode(inner, &value)),
            }
        }
    }
    let mut delimited = Encoder::new();
    delimited.bytes(&out.into_vec());
    delimited.into_vec()
}

/// Returns the fields of a message that its layout names.
pub(super) fn decode(message: &str, bytes: &[u8]) -> Result<Term, DecodeError> {
    let mut rest = Decoder::new(bytes);
    let mut fields = Vec::new();
    while !rest.is_empty() {
        let key = rest.varint("key")?;
        let (name, _, kind, _) =
            fields_of(message).find(|field| field.1 == key >> 3).unwrap_or(("", 0, "bytes", None));
        let value = match (key & 7, kind) {
            (0, "bool") => Term::word(rest.varint(name)? != 0),
            (0, _) => Term::word(rest.varint(name)?.cast_signed()),
            (1, _) => Term::word(rest.u64(name)?),
            (5, _) => Term::word(rest.u32(name)?),
            (_, "bytes") => Term::of_bytes(rest.bytes(name)?),
            // The message of an exception continues with a stack trace.
            (_, "line") => {
                Term::word(String::from_utf8_lossy(rest.bytes(name)?).lines().next().unwrap_or_default())
            }
            (_, inner) => decode(inner, rest.bytes(name)?)?,
        };
        fields.extend((!name.is_empty()).then(|| (name.to_owned(), value)));
    }
    Ok(Term::Fields(fields))
}
