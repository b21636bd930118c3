//! Reads and writes the fields of messages, and defines the macros that declare messages.
//!
//! Numbers are big-endian. In *flexible* versions, lengths are varints that are one higher than the length, and each
//! structure ends with tagged fields. In older versions, strings have a length of two bytes, and all else one of four.

use std::io::IoSlice;

use bytes::{Buf, BufMut, Bytes};
use core_types::{DecodeError, put_varint};

/// Maximum number of array elements in one request. An element takes far more memory than bytes on the wire.
const MAX_ELEMENTS: usize = 200_000;
/// Size of a piece of a string that takes about as much time as one element, if an error quotes it.
const TEXT_PIECE_BYTES: usize = 16;
const MAX_STRING_BYTES: usize = i16::MAX as usize;
/// Maximum size of a length or count.
const MAX_LENGTH_BYTES: usize = 5;

/// Reads a request.
#[derive(Clone)]
pub(crate) struct Reader {
    bytes: Bytes,
    pub(crate) version: i16,
    pub(crate) is_flexible: bool,
    pub(crate) elements: usize,
    /// Estimates the work for the request so far. An array element, a tagged field, and a piece of a string each cost 1.
    pub(crate) cost: usize,
    /// Reading fails before the cost exceeds this limit.
    pub(crate) max_cost: usize,
}

impl Reader {
    /// Creates a reader for version 0.
    pub(crate) fn new(bytes: Bytes) -> Reader {
        Reader { bytes, version: 0, is_flexible: false, elements: 0, cost: 0, max_cost: usize::MAX }
    }

    pub(crate) fn read<T: Decode>(&mut self) -> Result<T, DecodeError> {
        T::decode(self)
    }

    fn add_cost(&mut self, cost: usize) -> Result<(), DecodeError> {
        self.cost += cost;
        if self.cost > self.max_cost { Err(DecodeError("length of a short request")) } else { Ok(()) }
    }

    fn varint(&mut self) -> Result<u32, DecodeError> {
        let mut value = 0;
        for shift in (0..32).step_by(7) {
            let byte = self.read::<i8>()? as u8;
            value |= u32::from(byte & 0x7f) << shift;
            if byte < 0x80 {
                return Ok(value);
            }
        }
        Err(DecodeError("varint"))
    }

    /// Reads a length or count, which has the type `T` in older versions. Returns `None` for null.
    fn length<T: Decode + Into<i64>>(&mut self) -> Result<Option<usize>, DecodeError> {
        let length = if self.is_flexible { i64::from(self.varint()?) - 1 } else { self.read::<T>()?.into() };
        match usize::try_from(length) {
            Ok(length) if length > self.bytes.len() => {
                Err(DecodeError("length beyond the end of the request"))
            }
            length => Ok(length.ok()),
        }
    }

    pub(crate) fn skip_tagged_fields(&mut self) -> Result<(), DecodeError> {
        for _ in 0..if self.is_flexible { self.varint()? } else { 0 } {
            self.add_cost(1)?;
            let (_tag, length) = (self.varint()?, self.varint()? as usize);
            if length > self.bytes.len() {
                return Err(DecodeError("tagged field"));
            }
            self.bytes.advance(length);
        }
        Ok(())
    }
}

/// Writes a response.
pub(crate) struct Writer<'a> {
    pub(crate) out: &'a mut Vec<u8>,
    pub(crate) version: i16,
    pub(crate) is_flexible: bool,
    /// The most serious kind among the error codes that were written.
    pub(crate) failure: Option<protocol_common::FailureKind>,
    /// If this is set, it gets the large parts of [`Pieces`] instead of `out`.
    pub(crate) uncopied: Option<&'a mut UncopiedPieces>,
}

/// Size from which on a piece is sent from its own buffer, in bytes. A system call takes at most 1,024 buffers.
const MIN_UNCOPIED_BYTES: usize = 16 << 10;

/// The pieces that an encoded response leaves out, each with its position there.
#[derive(Default)]
pub(crate) struct UncopiedPieces(Vec<(usize, Bytes)>);

impl UncopiedPieces {
    pub(crate) fn bytes(&self) -> usize {
        self.0.iter().map(|(_, piece)| piece.len()).sum()
    }

    /// Returns the whole response: the parts of `encoded`, with the pieces between them.
    pub(crate) fn merge<'a>(&'a self, encoded: &'a [u8]) -> Vec<IoSlice<'a>> {
        let mut parts = Vec::with_capacity(2 * self.0.len() + 1);
        let mut start = 0;
        for (position, piece) in &self.0 {
            parts.extend((start < *position).then(|| IoSlice::new(&encoded[start..*position])));
            parts.push(IoSlice::new(piece));
            start = *position;
        }
        parts.push(IoSlice::new(&encoded[start..]));
        parts
    }
}

impl Writer<'_> {
    pub(crate) fn new(out: &mut Vec<u8>, version: i16, is_flexible: bool) -> Writer<'_> {
        Writer { out, version, is_flexible, failure: None, uncopied: None }
    }

    /// Writes a length or count, which has `width` bytes in older versions. -1 stands for null.
    fn length(&mut self, length: i64, width: usize) {
        if !self.is_flexible {
            return self.out.put_int(length, width);
        }
        self.varint((length + 1) as usize);
    }

    fn varint(&mut self, value: usize) {
        put_varint(self.out, value as u64);
    }

    /// Ends a structure. The tag of each field is its position.
    pub(crate) fn tagged_fields(&mut self, fields: &[&dyn Encode]) {
        if !self.is_flexible {
            return;
        }
        self.varint(fields.len());
        for (tag, field) in fields.iter().enumerate() {
            let mut encoded = Vec::new();
            field.encode(&mut Writer::new(&mut encoded, self.version, true));
            self.varint(tag);
            self.varint(encoded.len());
            self.out.extend_from_slice(&encoded);
        }
    }
}

pub(crate) trait Decode: Sized {
    fn decode(reader: &mut Reader) -> Result<Self, DecodeError>;
}

pub(crate) trait Encode: Send {
    fn encode(&self, writer: &mut Writer<'_>);

    /// Returns a bound for the encoded size in any version. It leaves out [`Pieces`], whose memory is counted apart.
    fn max_field_bytes(&self) -> usize;
}

macro_rules! numbers {
    ($($number:ty)*) => {$(
        impl Decode for $number {
            fn decode(reader: &mut Reader) -> Result<$number, DecodeError> {
                let mut bytes = [0; size_of::<$number>()];
                reader.bytes.try_copy_to_slice(&mut bytes).map_err(|_| DecodeError("end of the request"))?;
                Ok(<$number>::from_be_bytes(bytes))
            }
        }

        impl Encode for $number {
            fn encode(&self, writer: &mut Writer<'_>) {
                writer.out.extend_from_slice(&self.to_be_bytes());
            }

            fn max_field_bytes(&self) -> usize {
                size_of::<$number>()
            }
        }
    )*};
}

numbers!(i8 i16 u16 i32 i64 u128 f64);

impl Decode for bool {
    fn decode(reader: &mut Reader) -> Result<bool, DecodeError> {
        Ok(reader.read::<i8>()? != 0)
    }
}

impl Encode for bool {
    fn encode(&self, writer: &mut Writer<'_>) {
        writer.out.push(u8::from(*self));
    }

    fn max_field_bytes(&self) -> usize {
        1
    }
}

impl Decode for Option<String> {
    fn decode(reader: &mut Reader) -> Result<Option<String>, DecodeError> {
        let Some(length) = reader.length::<i16>()? else { return Ok(None) };
        reader.add_cost(length / TEXT_PIECE_BYTES)?;
        let text = std::str::from_utf8(&reader.bytes[..length]).ok().filter(|_| length <= MAX_STRING_BYTES);
        let text = text.ok_or(DecodeError("string"))?.to_owned();
        reader.bytes.advance(length);
        Ok(Some(text))
    }
}

impl Decode for Option<Bytes> {
    fn decode(reader: &mut Reader) -> Result<Option<Bytes>, DecodeError> {
        Ok(reader.length::<i32>()?.map(|length| reader.bytes.split_to(length)))
    }
}

impl<T: Decode> Decode for Option<Vec<T>> {
    fn decode(reader: &mut Reader) -> Result<Option<Vec<T>>, DecodeError> {
        let Some(count) = reader.length::<i32>()? else { return Ok(None) };
        reader.add_cost(count)?;
        reader.elements += count;
        if reader.elements > MAX_ELEMENTS {
            return Err(DecodeError("number of elements"));
        }
        (0..count).map(|_| reader.read()).collect::<Result<_, _>>().map(Some)
    }
}

// Some clients send null for a field that must not be null. It counts as empty.
impl Decode for String {
    fn decode(reader: &mut Reader) -> Result<String, DecodeError> {
        reader.read().map(Option::<String>::unwrap_or_default)
    }
}

impl Decode for Bytes {
    /// Copies the bytes, because a member of a group would otherwise keep the buffer of its connection.
    fn decode(reader: &mut Reader) -> Result<Bytes, DecodeError> {
        Ok(reader.read::<Option<Bytes>>()?.as_deref().map(Bytes::copy_from_slice).unwrap_or_default())
    }
}

impl<T: Decode> Decode for Vec<T> {
    fn decode(reader: &mut Reader) -> Result<Vec<T>, DecodeError> {
        reader.read().map(Option::<Vec<T>>::unwrap_or_default)
    }
}

impl Encode for String {
    /// Cuts a string that is too long. Only the text of an error can be.
    fn encode(&self, writer: &mut Writer<'_>) {
        let text = &self[..self.floor_char_boundary(MAX_STRING_BYTES)];
        writer.length(text.len() as i64, 2);
        writer.out.extend_from_slice(text.as_bytes());
    }

    fn max_field_bytes(&self) -> usize {
        MAX_LENGTH_BYTES + self.len()
    }
}

impl Encode for Option<String> {
    fn encode(&self, writer: &mut Writer<'_>) {
        match self {
            Some(text) => text.encode(writer),
            None => writer.length(-1, 2),
        }
    }

    fn max_field_bytes(&self) -> usize {
        self.as_ref().map_or(MAX_LENGTH_BYTES, Encode::max_field_bytes)
    }
}

impl Encode for Bytes {
    fn encode(&self, writer: &mut Writer<'_>) {
        writer.length(self.len() as i64, 4);
        writer.out.extend_from_slice(self);
    }

    fn max_field_bytes(&self) -> usize {
        MAX_LENGTH_BYTES + self.len()
    }
}

/// A field of bytes whose parts are in separate buffers.
#[derive(Clone, Debug, Default)]
pub(crate) struct Pieces(pub(crate) Vec<Bytes>);

impl Pieces {
    pub(crate) fn bytes(&self) -> usize {
        self.0.iter().map(Bytes::len).sum()
    }
}

impl Encode for Pieces {
    fn encode(&self, writer: &mut Writer<'_>) {
        let bytes = self.bytes();
        writer.length(bytes as i64, 4);
        let may_leave_out = writer.uncopied.is_some();
        let is_copied = |piece: &Bytes| !may_leave_out || piece.len() < MIN_UNCOPIED_BYTES;
        // The extra space is for the fields that follow, which would otherwise double the buffer.
        writer
            .out
            .reserve(self.0.iter().filter(|piece| is_copied(piece)).map(Bytes::len).sum::<usize>() + 256);
        for piece in &self.0 {
            match &mut writer.uncopied {
                Some(uncopied) if !is_copied(piece) => uncopied.0.push((writer.out.len(), piece.clone())),
                _ => writer.out.extend_from_slice(piece),
            }
        }
    }

    fn max_field_bytes(&self) -> usize {
        MAX_LENGTH_BYTES
    }
}

impl<T: Encode> Encode for Vec<T> {
    fn encode(&self, writer: &mut Writer<'_>) {
        writer.length(self.len() as i64, 4);
        self.iter().for_each(|element| element.encode(writer));
    }

    fn max_field_bytes(&self) -> usize {
        MAX_LENGTH_BYTES + self.iter().map(Encode::max_field_bytes).sum::<usize>()
    }
}

impl<T: Encode> Encode for Option<Vec<T>> {
    fn encode(&self, writer: &mut Writer<'_>) {
        match self {
            Some(elements) => elements.encode(writer),
            None => writer.length(-1, 4),
        }
    }

    fn max_field_bytes(&self) -> usize {
        self.as_ref().map_or(MAX_LENGTH_BYTES, Encode::max_field_bytes)
    }
}

/// A structure that may be null.
#[derive(Clone, Debug, Default)]
pub(crate) struct Nullable<T>(pub(crate) Option<T>);

impl<T: Encode> Encode for Nullable<T> {
    fn encode(&self, writer: &mut Writer<'_>) {
        writer.out.put_i8(if self.0.is_some() { 1 } else { -1 });
        self.0.iter().for_each(|structure| structure.encode(writer));
    }

    fn max_field_bytes(&self) -> usize {
        1 + self.0.as_ref().map_or(0, Encode::max_field_bytes)
    }
}

/// Declares a structure and its default.
macro_rules! structure {
    ($name:ident { $($field:ident: $type:ty $(= $default:expr)?,)* }) => {
        #[derive(Clone, Debug)]
        #[allow(dead_code, reason = "some fields of requests do not matter to this server")]
        pub(crate) struct $name {
            $(pub(crate) $field: $type,)*
        }

        impl Default for $name {
            fn default() -> $name {
                $name { $($field: structure!(@default $($default)?),)* }
            }
        }
    };
    (@default) => { Default::default() };
    (@default $default:expr) => { $default };
}

/// Declares structures that clients send. A field is `NAME: TYPE [VERSIONS] = DEFAULT`; the last two are optional.
macro_rules! requests {
    ($($name:ident { $($field:ident: $type:ty $([$versions:expr])? $(= $default:expr)?,)* })*) => {$(
        structure!($name { $($field: $type $(= $default)?,)* });

        impl $crate::wire::Decode for $name {
            fn decode(reader: &mut $crate::wire::Reader) -> Result<$name, core_types::DecodeError> {
                let mut message = $name::default();
                $(if true $(&& ($versions).contains(&reader.version))? {
                    message.$field = reader.read()?;
                })*
                reader.skip_tagged_fields()?;
                Ok(message)
            }
        }
    )*};
}

/// Declares structures that the server sends, in the notation of `requests`.
macro_rules! responses {
    ($($name:ident { $($field:ident: $type:ty $([$versions:expr])? $(= $default:expr)?,)* })*) => {$(
        structure!($name { $($field: $type $(= $default)?,)* });

        impl $crate::wire::Encode for $name {
            fn encode(&self, writer: &mut $crate::wire::Writer<'_>) {
                $(if true $(&& ($versions).contains(&writer.version))? {
                    $crate::wire::Encode::encode(&self.$field, writer);
                })*
                writer.tagged_fields(&[]);
            }

            fn max_field_bytes(&self) -> usize {
                1 $(+ $crate::wire::Encode::max_field_bytes(&self.$field))*
            }
        }
    )*};
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn uncopied_pieces_return_to_their_places() {
        let sizes = [MIN_UNCOPIED_BYTES, MIN_UNCOPIED_BYTES + 1, 3, MIN_UNCOPIED_BYTES];
        let pieces = Pieces((0..).zip(sizes).map(|(byte, size)| vec![byte; size].into()).collect());
        let fields = vec![pieces, Pieces::default()];
        let (mut copied, mut encoded, mut uncopied) = Default::default();
        fields.encode(&mut Writer::new(&mut copied, 0, false));
        fields.encode(&mut Writer { uncopied: Some(&mut uncopied), ..Writer::new(&mut encoded, 0, false) });
        assert_eq!((encoded.len(), uncopied.bytes()), (15, copied.len() - 15));
        assert!(uncopied.merge(&encoded).iter().flat_map(|part| &**part).eq(&copied));
    }

    #[test]
    fn a_reader_stops_before_an_array_or_a_string_that_costs_too_much() {
        let cost = |strings: Vec<String>| {
            let mut out = Vec::new();
            strings.encode(&mut Writer::new(&mut out, 0, false));
            assert!(out.len() <= strings.max_field_bytes());
            let mut reader = Reader { max_cost: 10, ..Reader::new(out.into()) };
            (reader.read::<Vec<String>>().is_ok(), reader.cost)
        };
        assert_eq!(cost(vec!["a".repeat(16); 5]), (true, 10));
        assert_eq!(cost(vec!["a".repeat(16); 11]), (false, 11));
        assert_eq!(cost(vec!["a".repeat(160)]), (false, 11));
    }
}
