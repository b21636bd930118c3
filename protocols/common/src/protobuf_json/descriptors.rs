//! Describes the fields of messages to the translation.

/// A message that has a descriptor.
pub trait Described {
    /// The descriptor.
    const TYPE: &'static MessageType;
}

/// The descriptor of a message.
#[derive(Debug)]
pub struct MessageType {
    /// Name in errors, and at the end of the URL in an `Any`.
    pub name: &'static str,
    /// The variant of JSON.
    pub style: JsonStyle,
    /// Fields outside the oneof. Their numbers are below 128.
    pub fields: &'static [FieldType],
    /// Fields of the oneof. A message has at most one.
    pub oneof: &'static [FieldType],
}

impl MessageType {
    /// Returns all fields, including those of the oneof.
    pub fn fields(&self) -> impl Iterator<Item = &'static FieldType> + use<> {
        self.fields.iter().chain(self.oneof)
    }
}

/// A variant of the JSON of messages.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum JsonStyle {
    /// Writes the names of the .proto files. Ignores unknown fields and enumeration values.
    Etcd,
    /// Writes names in lowerCamelCase. Refuses unknown fields and enumeration values.
    Google,
}

/// The descriptor of a field.
#[derive(Clone, Copy, Debug)]
pub struct FieldType {
    /// Name in the .proto file.
    pub name: &'static str,
    /// Number in the .proto file.
    pub number: u32,
    /// Type of the value.
    pub kind: Kind,
    /// `true` if the field excludes the others in [`MessageType::oneof`].
    pub in_oneof: bool,
}

/// Type of a field's value. Variants without a comment have the names of the .proto files, or of `google.protobuf`.
#[derive(Clone, Copy, Debug)]
#[expect(missing_docs, reason = "the specification of Protocol Buffers explains the types")]
pub enum Kind {
    Bool,
    Int32,
    Int64,
    Uint64,
    Uint32,
    String,
    Bytes,
    /// An enumeration, with the names of its values and their numbers.
    Enum(&'static [(&'static str, i32)]),
    /// A message. Its descriptor comes from a function, because messages may contain each other, but constants may not.
    Message(fn() -> &'static MessageType),
    /// A repeated field, with the type of its elements.
    List(&'static Kind),
    /// A map from strings to values of a type.
    Map(&'static Kind),
    Timestamp,
    Duration,
    FieldMask,
    Value,
    ListValue,
    Struct,
    /// An `Any` with one of these messages. Only the output can have it.
    Any(&'static [fn() -> &'static MessageType]),
    /// A field of the input that may have any value, and is not translated.
    Ignored,
}

/// Returns the descriptor of a message.
pub fn type_of<M: Described>() -> &'static MessageType {
    M::TYPE
}
