//! Translates JSON to Protocol Buffers while it is parsed. A tree of JSON values would take up to a hundred times the
//! memory of the text.

use std::fmt;

use base64ct::{Base64Unpadded, Base64UrlUnpadded, Encoding};
use prost::encoding::{self, WireType};
use serde::{
    Deserializer,
    de::{DeserializeSeed, Error, IgnoredAny, MapAccess, SeqAccess, Unexpected, Visitor},
};

use super::{
    FieldType, JsonError, JsonStyle, Kind, MessageType,
    well_known::{self, CONTENT, ENTRY_KEY, ENTRY_VALUE, camel_case},
};

impl MessageType {
    /// Translates a message from JSON. An empty text is an empty message. The result has less than six times its length.
    ///
    /// # Errors
    /// If the text does not fit the descriptor, or is nested more than 127 times.
    #[allow(clippy::wrong_self_convention, reason = "`self` stands for the type of the message")]
    pub fn from_json(&'static self, text: &[u8]) -> Result<Vec<u8>, JsonError> {
        let mut message = Vec::new();
        if !text.trim_ascii().is_empty() {
            let mut json = serde_json::Deserializer::from_slice(text);
            let reader = MessageReader { message_type: self, message: &mut message };
            json.deserialize_map(reader).and_then(|()| json.end()).map_err(JsonError)?;
        }
        Ok(message)
    }

    /// Returns the field with this name in the .proto file, or in lowerCamelCase.
    pub fn field(&self, name: &str) -> Option<&'static FieldType> {
        self.fields().find(|field| name == field.name || name.chars().eq(camel_case(field.name)))
    }
}

/// Appends a field with the message that `fill` appends. A long message is not copied: its length gets five bytes.
fn append_message<E>(
    number: u32,
    out: &mut Vec<u8>,
    fill: impl FnOnce(&mut Vec<u8>) -> Result<(), E>,
) -> Result<(), E> {
    encoding::encode_key(number, WireType::LengthDelimited, out);
    let start = out.len();
    out.extend([0; 5]);
    fill(out)?;
    let length = out.len() - start - 5;
    if length < 0x80 {
        out.splice(start..start + 5, [length as u8]);
    } else {
        let digits =
            [0, 7, 14, 21, 28].map(|shift| (length >> shift) as u8 & 0x7f | u8::from(shift < 28) << 7);
        out[start..start + 5].copy_from_slice(&digits);
    }
    Ok(())
}

/// Reads an object, and appends its fields to `message`.
struct MessageReader<'a> {
    message_type: &'static MessageType,
    message: &'a mut Vec<u8>,
}

impl<'de> Visitor<'de> for MessageReader<'_> {
    type Value = ();

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "an object with the fields of {}", self.message_type.name)
    }

    fn visit_map<A: MapAccess<'de>>(self, mut object: A) -> Result<(), A::Error> {
        // One bit for each field that was set. The fields of a oneof share bit 0.
        let mut set = 0u128;
        while let Some(name) = object.next_key::<String>()? {
            let MessageType { name: owner, style, .. } = *self.message_type;
            let field = self.message_type.field(&name);
            if field.is_none() && style == JsonStyle::Google {
                let name = &name[..name.floor_char_boundary(100)];
                return Err(Error::custom(format_args!("{owner} has no field `{name}`")));
            }
            let Some(field) = field.filter(|field| !matches!(field.kind, Kind::Ignored)) else {
                object.next_value::<IgnoredAny>()?;
                continue;
            };
            let (FieldType { name, number, kind, .. }, length) = (*field, self.message.len());
            object.next_value_seed(FieldReader { name, style, number, kind, message: self.message })?;
            if self.message.len() > length {
                let bit = 1u128 << if field.in_oneof { 0 } else { field.number };
                if set & bit != 0 {
                    return Err(Error::custom(format_args!("`{}` contradicts an earlier field", field.name)));
                }
                set |= bit;
            }
        }
        Ok(())
    }
}

/// Reads the value of a field, or an element of its list, and appends it to `message`.
struct FieldReader<'a> {
    /// Name of the field in errors.
    name: &'static str,
    style: JsonStyle,
    number: u32,
    /// Expected type of the value.
    kind: Kind,
    message: &'a mut Vec<u8>,
}

impl FieldReader<'_> {
    /// Appends a message, in which `read` reads the field with this number and type.
    fn append_inside<E>(
        self,
        number: u32,
        kind: Kind,
        read: impl FnOnce(FieldReader<'_>) -> Result<(), E>,
    ) -> Result<(), E> {
        let Self { name, style, .. } = self;
        append_message(self.number, self.message, |message| {
            read(FieldReader { name, style, number, kind, message })
        })
    }

    /// Appends a `Value` with a number.
    fn append_number<E>(self, value: f64) -> Result<(), E> {
        append_message(self.number, self.message, |message| {
            encoding::double::encode(well_known::NUMBER, &value, message);
            Ok(())
        })
    }

    fn append_integer<E: Error>(self, value: i128) -> Result<(), E> {
        let number = match self.kind {
            Kind::Value => return self.append_number(value as f64),
            Kind::Int64 => i64::try_from(value).map(|value| value as u64),
            Kind::Uint64 => u64::try_from(value),
            Kind::Uint32 => u32::try_from(value).map(u64::from),
            Kind::Int32 | Kind::Enum(_) => i32::try_from(value).map(|value| value as u64),
            _ => return Err(E::invalid_type(Unexpected::Other("integer"), &self)),
        };
        let number =
            number.map_err(|_| E::invalid_value(Unexpected::Other("integer out of range"), &self))?;
        encoding::uint64::encode(self.number, &number, self.message);
        Ok(())
    }
}

impl<'de> DeserializeSeed<'de> for FieldReader<'_> {
    type Value = ();

    fn deserialize<D: Deserializer<'de>>(self, json: D) -> Result<(), D::Error> {
        json.deserialize_any(self)
    }
}

impl<'de> Visitor<'de> for FieldReader<'_> {
    type Value = ();

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "a value for the field `{}`", self.name)
    }

    /// Accepts `null`, which leaves any field but a `Value` unset.
    fn visit_unit<E: Error>(self) -> Result<(), E> {
        let Kind::Value = self.kind else { return Ok(()) };
        self.append_inside(well_known::NULL, Kind::Int32, |null| null.append_integer(0))
    }

    fn visit_bool<E: Error>(self, value: bool) -> Result<(), E> {
        match self.kind {
            Kind::Bool => encoding::bool::encode(self.number, &value, self.message),
            Kind::Value => {
                self.append_inside(well_known::BOOL, Kind::Bool, |inner| inner.visit_bool(value))?
            }
            _ => return Err(E::invalid_type(Unexpected::Bool(value), &self)),
        }
        Ok(())
    }

    fn visit_i64<E: Error>(self, value: i64) -> Result<(), E> {
        self.append_integer(value.into())
    }

    fn visit_u64<E: Error>(self, value: u64) -> Result<(), E> {
        self.append_integer(value.into())
    }

    fn visit_f64<E: Error>(self, value: f64) -> Result<(), E> {
        if let Kind::Value = self.kind {
            return self.append_number(value);
        } else if value.fract() != 0.0 {
            return Err(E::invalid_type(Unexpected::Float(value), &self));
        }
        self.append_integer(value as i128)
    }

    fn visit_str<E: Error>(self, text: &str) -> Result<(), E> {
        let invalid = || E::invalid_value(Unexpected::Str(&text[..text.floor_char_boundary(100)]), &self);
        let bytes = match self.kind {
            Kind::String => text.as_bytes().to_vec(),
            Kind::Bytes => decode_base64(text).ok_or_else(invalid)?,
            Kind::Timestamp => well_known::encode_timestamp(text).ok_or_else(invalid)?,
            Kind::Duration => well_known::encode_duration(text).ok_or_else(invalid)?,
            Kind::FieldMask => well_known::encode_field_mask(text),
            Kind::Value => {
                return self.append_inside(well_known::STRING, Kind::String, |inner| inner.visit_str(text));
            }
            Kind::Enum(values) => {
                return match values.iter().find(|value| value.0 == text) {
                    Some(value) => self.append_integer(value.1.into()),
                    None if self.style == JsonStyle::Etcd => Ok(()),
                    None => Err(invalid()),
                };
            }
            _ => {
                let number = text.parse().map_err(|_| invalid())?;
                return self.append_integer(number);
            }
        };
        encoding::bytes::encode(self.number, &bytes, self.message);
        Ok(())
    }

    fn visit_seq<A: SeqAccess<'de>>(self, mut list: A) -> Result<(), A::Error> {
        match self.kind {
            Kind::List(&kind) => {
                while list.next_element_seed(FieldReader { kind, message: self.message, ..self })?.is_some() {
                }
                Ok(())
            }
            Kind::ListValue => {
                self.append_inside(CONTENT, Kind::List(&Kind::Value), |inner| inner.visit_seq(list))
            }
            Kind::Value => {
                self.append_inside(well_known::LIST, Kind::ListValue, |inner| inner.visit_seq(list))
            }
            _ => Err(Error::invalid_type(Unexpected::Seq, &self)),
        }
    }

    fn visit_map<A: MapAccess<'de>>(self, mut object: A) -> Result<(), A::Error> {
        match self.kind {
            Kind::Message(message_type) => append_message(self.number, self.message, |message| {
                MessageReader { message_type: message_type(), message }.visit_map(object)
            }),
            Kind::Map(&kind) => {
                while let Some(key) = object.next_key::<String>()? {
                    FieldReader { message: self.message, ..self }.append_inside(
                        ENTRY_VALUE,
                        kind,
                        |value| {
                            encoding::string::encode(ENTRY_KEY, &key, value.message);
                            object.next_value_seed(value)
                        },
                    )?;
                }
                Ok(())
            }
            Kind::Struct => {
                self.append_inside(CONTENT, Kind::Map(&Kind::Value), |inner| inner.visit_map(object))
            }
            Kind::Value => {
                self.append_inside(well_known::STRUCT, Kind::Struct, |inner| inner.visit_map(object))
            }
            _ => Err(Error::invalid_type(Unexpected::Map, &self)),
        }
    }
}

/// Decodes Base64 of either alphabet, with or without padding.
fn decode_base64(text: &str) -> Option<Vec<u8>> {
    let is_url = text.contains(['-', '_']);
    let decode = if is_url { Base64UrlUnpadded::decode_vec } else { Base64Unpadded::decode_vec };
    decode(text.trim_end_matches('=')).ok()
}
