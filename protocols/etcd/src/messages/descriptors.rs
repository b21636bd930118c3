//! Descriptors of messages, from which the translation between Protocol Buffers and JSON learns their fields.

/// A message that has a descriptor.
pub(crate) trait Described: prost::Message + Default {
    const TYPE: &'static MessageType;
}

#[derive(Debug)]
pub(crate) struct MessageType {
    pub(super) name: &'static str,
    /// Fields outside the oneof.
    pub(super) fields: &'static [FieldType],
    /// Fields of the oneof. No message of etcd has two oneofs.
    pub(super) oneof: &'static [FieldType],
}

impl MessageType {
    pub(crate) fn name(&self) -> &'static str {
        self.name
    }

    /// Returns all fields, including those of the oneof.
    pub(super) fn fields(&self) -> impl Iterator<Item = &'static FieldType> {
        self.fields.iter().chain(self.oneof)
    }
}

#[derive(Debug)]
pub(crate) struct FieldType {
    /// Name in the .proto file.
    pub(super) name: &'static str,
    pub(super) number: u32,
    pub(super) kind: Kind,
    pub(super) in_oneof: bool,
}

/// Type of a field's value.
#[derive(Clone, Copy, Debug)]
pub(crate) enum Kind {
    Bool,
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
}

pub(super) fn type_of<M: Described>() -> &'static MessageType {
    M::TYPE
}
