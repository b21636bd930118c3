//! Translates Protocol Buffers to JSON.

use std::{borrow::Cow, mem};

use base64ct::{Base64, Encoding};
use prost::encoding::{WireType, decode_key, decode_varint};
use serde::{
    Serialize, Serializer,
    ser::{Error, SerializeMap},
};

use super::{
    JsonError, JsonStyle, Kind, MessageType,
    well_known::{self, ANY_MESSAGE, ANY_URL, CONTENT, ENTRY_KEY, ENTRY_VALUE, camel_case},
};

/// Maximum nesting of messages, as in prost.
const MAX_NESTING: usize = 100;

impl MessageType {
    /// Translates a message to JSON. A field is left out only if the message lacks it.
    ///
    /// # Errors
    /// If the message is malformed, is nested too deeply, or has a field that the descriptor lacks.
    pub fn to_json(&'static self, message: &[u8]) -> Result<String, JsonError> {
        let object = Object { message_type: self, type_url: None, message, nesting: MAX_NESTING };
        serde_json::to_string(&object).map_err(JsonError)
    }
}

/// Returns the number and the payload of each field, or `None` for a malformed one. A payload is a number, or the bytes
/// that follow their length.
fn fields(mut message: &[u8]) -> impl Iterator<Item = Option<(u32, &[u8])>> {
    std::iter::from_fn(move || {
        let mut rest = Some(mem::take(&mut message)).filter(|rest| !rest.is_empty())?;
        Some(take_field(&mut rest).inspect(|_| message = rest))
    })
}

fn take_field<'a>(message: &mut &'a [u8]) -> Option<(u32, &'a [u8])> {
    let (number, wire_type) = decode_key(message).ok()?;
    let length = match wire_type {
        WireType::Varint => message.iter().position(|byte| *byte < 0x80)? + 1,
        WireType::SixtyFourBit => 8,
        WireType::LengthDelimited => usize::try_from(decode_varint(message).ok()?).ok()?,
        _ => return None,
    };
    Some((number, message.split_off(..length)?))
}

/// Returns the payloads of the fields with this number.
fn payloads(message: &[u8], number: u32) -> impl Iterator<Item = &[u8]> {
    fields(message).flatten().filter(move |field| field.0 == number).map(|field| field.1)
}

/// Returns the payload of a field that is not repeated. It is empty if the field is missing.
fn payload(message: &[u8], number: u32) -> &[u8] {
    payloads(message, number).last().unwrap_or_default()
}

fn malformed<E: Error>() -> E {
    E::custom("a value is malformed")
}

/// A message that is an object in JSON.
struct Object<'a> {
    message_type: &'static MessageType,
    /// The URL of the `Any` that has the message.
    type_url: Option<Cow<'a, str>>,
    message: &'a [u8],
    /// Number of the levels that may still follow.
    nesting: usize,
}

impl Serialize for Object<'_> {
    fn serialize<S: Serializer>(&self, json: S) -> Result<S::Ok, S::Error> {
        let Object { message_type, message, .. } = *self;
        let error = |text: &str| S::Error::custom(format_args!("{} {text}", message_type.name));
        let nesting = self.nesting.checked_sub(1).ok_or_else(|| error("is nested too deeply"))?;
        // Has one bit for each field of the message.
        let mut present = 0u128;
        for field in fields(message) {
            let (number, _) = field.ok_or_else(|| error("is truncated"))?;
            if message_type.fields().all(|field| field.number != number) {
                return Err(error("has an unknown field"));
            }
            present |= 1 << number;
        }
        let mut object = json.serialize_map(None)?;
        self.type_url.iter().try_for_each(|url| object.serialize_entry("@type", url))?;
        for field in message_type.fields().filter(|field| present & 1 << field.number != 0) {
            let name = match message_type.style {
                JsonStyle::Etcd => Cow::from(field.name),
                JsonStyle::Google => camel_case(field.name).collect(),
            };
            object.serialize_entry(
                &name,
                &Field { kind: field.kind, number: field.number, message, nesting },
            )?;
        }
        object.end()
    }
}

/// The field with this number in a message.
struct Field<'a> {
    kind: Kind,
    number: u32,
    message: &'a [u8],
    nesting: usize,
}

impl Serialize for Field<'_> {
    fn serialize<S: Serializer>(&self, json: S) -> Result<S::Ok, S::Error> {
        let Field { kind, number, message, nesting } = *self;
        match kind {
            Kind::List(&kind) => {
                let is_packed = matches!(
                    kind,
                    Kind::Bool | Kind::Int32 | Kind::Int64 | Kind::Uint32 | Kind::Uint64 | Kind::Enum(_)
                );
                let elements = payloads(message, number).flat_map(|payload| {
                    let numbers = payload.split_inclusive(|byte| *byte < 0x80).take_while(move |_| is_packed);
                    numbers.chain((!is_packed).then_some(payload))
                });
                json.collect_seq(elements.map(|payload| Single { kind, payload, nesting }))
            }
            Kind::Map(&kind) => json.collect_map(payloads(message, number).map(|entry| {
                let key = String::from_utf8_lossy(payload(entry, ENTRY_KEY));
                (key, Single { kind, payload: payload(entry, ENTRY_VALUE), nesting })
            })),
            _ => Single { kind, payload: payload(message, number), nesting }.serialize(json),
        }
    }
}

/// The value of a field, or one of its elements.
struct Single<'a> {
    kind: Kind,
    payload: &'a [u8],
    nesting: usize,
}

impl Serialize for Single<'_> {
    fn serialize<S: Serializer>(&self, json: S) -> Result<S::Ok, S::Error> {
        let Single { kind, payload: message, nesting } = *self;
        let integer = || decode_varint(&mut { message }).map_err(|_| malformed::<S::Error>());
        let content = |kind| Field { kind, number: CONTENT, message, nesting };
        let text = |text: Option<String>| text.ok_or_else(malformed::<S::Error>);
        match kind {
            Kind::Bool => json.serialize_bool(integer()? != 0),
            Kind::Int32 => json.serialize_i32(integer()? as i32),
            Kind::Uint32 => json.serialize_u32(integer()? as u32),
            Kind::Int64 => json.collect_str(&integer()?.cast_signed()),
            Kind::Uint64 => json.collect_str(&integer()?),
            Kind::Enum(values) => {
                let number = integer()? as i32;
                match values.iter().find(|value| value.1 == number) {
                    Some((name, _)) => json.serialize_str(name),
                    None => json.serialize_i32(number),
                }
            }
            Kind::String => json.serialize_str(&String::from_utf8_lossy(message)),
            Kind::Bytes => json.serialize_str(&Base64::encode_string(message)),
            Kind::Timestamp => json.serialize_str(&text(well_known::timestamp_text(message))?),
            Kind::Duration => json.serialize_str(&text(well_known::duration_text(message))?),
            Kind::FieldMask => json.serialize_str(&text(well_known::field_mask_text(message))?),
            Kind::Message(message_type) => {
                Object { message_type: message_type(), type_url: None, message, nesting }.serialize(json)
            }
            Kind::Any(types) => {
                let url = String::from_utf8_lossy(payload(message, ANY_URL));
                let found = types.iter().map(|of| of()).find(|own| url.rsplit('.').next() == Some(own.name));
                let message_type = found.ok_or_else(|| S::Error::custom(format_args!("{url} is unknown")))?;
                let message = payload(message, ANY_MESSAGE);
                Object { message_type, type_url: Some(url), message, nesting }.serialize(json)
            }
            Kind::ListValue => content(Kind::List(&Kind::Value)).serialize(json),
            Kind::Struct => content(Kind::Map(&Kind::Value)).serialize(json),
            Kind::Value => write_value(message, nesting, json),
            Kind::List(_) | Kind::Map(_) | Kind::Ignored => Err(malformed()),
        }
    }
}

/// Writes a `google.protobuf.Value`.
fn write_value<S: Serializer>(value: &[u8], nesting: usize, json: S) -> Result<S::Ok, S::Error> {
    let nesting = nesting.checked_sub(1).ok_or_else(|| S::Error::custom("a value is nested too deeply"))?;
    let (number, payload) = fields(value).last().flatten().ok_or_else(malformed)?;
    let kind = match number {
        well_known::NULL => return json.serialize_unit(),
        well_known::NUMBER => {
            return json.serialize_f64(f64::from_le_bytes(payload.try_into().map_err(|_| malformed())?));
        }
        well_known::STRING => Kind::String,
        well_known::BOOL => Kind::Bool,
        well_known::STRUCT => Kind::Struct,
        well_known::LIST => Kind::ListValue,
        _ => return Err(malformed()),
    };
    Single { kind, payload, nesting }.serialize(json)
}
