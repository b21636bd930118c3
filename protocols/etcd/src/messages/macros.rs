//! Macros that define messages, oneofs and enumerations from lists in the syntax of .proto files.

/// Defines a struct for each message in a list.
macro_rules! messages {
    ($($name:ident { $($fields:tt)* })*) => {
        $(define! { [message $name {} {} {&[]}] $($fields)* })*

        /// All messages, each with a function that decodes and encodes it again.
        #[cfg(any(test, feature = "fuzzing"))]
        pub(crate) const ALL: &[(&MessageType, fn(&[u8]) -> Result<Vec<u8>, prost::DecodeError>)] =
            &[$(($name::TYPE, reencode::<$name>)),*];
    };
}

/// Defines a oneof: an enum with a variant for each field.
macro_rules! oneof {
    ($name:ident { $($fields:tt)* }) => { define! { [oneof $name {} {}] $($fields)* } };
}

/// Defines a message or a oneof. Each step moves one field from the rest of the list into the square brackets. They
/// contain the fields as Rust code, and the descriptors of these fields.
macro_rules! define {
    // The rest is empty.
    ([message $name:ident {$($fields:tt)*} {$($descriptors:tt)*} {$oneof:expr}]) => {
        #[derive(Clone, PartialEq, Eq, prost::Message)]
        pub struct $name { $($fields)* }

        impl Described for $name {
            const TYPE: &'static MessageType =
                &MessageType {
                    name: stringify!($name), style: JsonStyle::Etcd, fields: &[$($descriptors)*], oneof: $oneof
                };
        }
    };
    ([oneof $name:ident {$($fields:tt)*} {$($descriptors:tt)*}]) => {
        #[derive(Clone, PartialEq, Eq, prost::Oneof)]
        #[allow(clippy::enum_variant_names, reason = "names from the .proto files")]
        pub enum $name { $($fields)* }

        impl $name {
            pub(in crate::messages) const FIELDS: &'static [FieldType] = &[$($descriptors)*];
        }
    };

    // The next field is a oneof. Its type is followed by the numbers of its fields.
    ([message $name:ident {$($fields:tt)*} $descriptors:tt {&[]}]
     oneof($oneof:ident: $($number:tt),*) $field:ident; $($rest:tt)*) => {
        define! {
            [message $name {
                $($fields)*
                #[prost(oneof($oneof), tags($($number),*))]
                pub $field: Option<$oneof>,
            } $descriptors {$oneof::FIELDS}]
            $($rest)*
        }
    };

    // The next field has a type. `add_field` takes prost's attribute for it, the type in Rust, and the descriptor.
    ($to:tt bool $($rest:tt)*) => { add_field! { $to [bool] [bool] [Kind::Bool] $($rest)* } };
    ($to:tt int64 $($rest:tt)*) => { add_field! { $to [int64] [i64] [Kind::Int64] $($rest)* } };
    ($to:tt uint64 $($rest:tt)*) => { add_field! { $to [uint64] [u64] [Kind::Uint64] $($rest)* } };
    ($to:tt uint32 $($rest:tt)*) => { add_field! { $to [uint32] [u32] [Kind::Uint32] $($rest)* } };
    ($to:tt string $($rest:tt)*) => { add_field! { $to [string] [String] [Kind::String] $($rest)* } };
    ($to:tt bytes $($rest:tt)*) => { add_field! { $to [bytes = "bytes"] [Bytes] [Kind::Bytes] $($rest)* } };
    ($to:tt enum($($type:tt)*) $($rest:tt)*) => {
        add_field! { $to [enumeration($($type)*)] [i32] [Kind::Enum($($type)*::VALUES)] $($rest)* }
    };
    ($to:tt repeated string $($rest:tt)*) => {
        add_field! { $to [string, repeated] [Vec<String>] [Kind::List(&Kind::String)] $($rest)* }
    };
    ($to:tt repeated bytes $($rest:tt)*) => {
        add_field! { $to [bytes = "bytes", repeated] [Vec<Bytes>] [Kind::List(&Kind::Bytes)] $($rest)* }
    };
    ($to:tt repeated enum($($type:tt)*) $($rest:tt)*) => {
        add_field! {
            $to [enumeration($($type)*), repeated] [Vec<i32>] [Kind::List(&Kind::Enum($($type)*::VALUES))]
            $($rest)*
        }
    };
    ($to:tt repeated $type:ident $($rest:tt)*) => {
        add_field! {
            $to [message, repeated] [Vec<$type>] [Kind::List(&Kind::Message(type_of::<$type>))]
            $($rest)*
        }
    };
    ([oneof $($to:tt)*] $type:ident $($rest:tt)*) => {
        add_field! { [oneof $($to)*] [message] [$type] [Kind::Message(type_of::<$type>)] $($rest)* }
    };
    ($to:tt $type:ident $($rest:tt)*) => {
        add_field! { $to [message] [Option<$type>] [Kind::Message(type_of::<$type>)] $($rest)* }
    };
}

/// Adds a field to a message or a oneof, and continues with the rest of the list.
macro_rules! add_field {
    ([message $name:ident {$($fields:tt)*} {$($descriptors:tt)*} $oneof:tt]
     [$($attribute:tt)*] [$type:ty] [$kind:expr]
     $field:ident $($proto_name:literal)? = $number:tt; $($rest:tt)*) => {
        define! {
            [message $name {
                $($fields)*
                #[prost($($attribute)*, tag = $number)]
                pub $field: $type,
            } {
                $($descriptors)*
                FieldType {
                    name: proto_name!($field $($proto_name)?), number: $number, kind: $kind, in_oneof: false
                },
            } $oneof]
            $($rest)*
        }
    };
    ([oneof $name:ident {$($fields:tt)*} {$($descriptors:tt)*}]
     [$($attribute:tt)*] [$type:ty] [$kind:expr]
     $field:ident $proto_name:literal = $number:tt; $($rest:tt)*) => {
        define! {
            [oneof $name {
                $($fields)*
                #[prost($($attribute)*, tag = $number)]
                $field($type),
            } {
                $($descriptors)*
                FieldType { name: $proto_name, number: $number, kind: $kind, in_oneof: true },
            }]
            $($rest)*
        }
    };
}

/// Returns the name of a field in the .proto file. It is the name in Rust, unless another one is given.
macro_rules! proto_name {
    ($field:ident) => {
        stringify!($field)
    };
    ($field:ident $proto_name:literal) => {
        $proto_name
    };
}

/// Defines an enumeration. Its first value is the default.
macro_rules! enumeration {
    ($name:ident { $($value:ident $proto_name:literal = $number:tt),* }) => {
        #[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, PartialOrd, Ord, prost::Enumeration)]
        #[repr(i32)]
        pub enum $name { $($value = $number),* }

        impl $name {
            /// Names of the values in the .proto file, with their numbers.
            pub(in crate::messages) const VALUES: &'static [(&'static str, i32)] =
                &[$(($proto_name, $number)),*];
        }
    };
}
