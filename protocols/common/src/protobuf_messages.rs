//! Declares Protocol Buffers messages that have no form in JSON, from lists in a syntax close to that of .proto files.

/// Defines a struct for each message in a list. A field is `LABEL KIND NAME = NUMBER;`.
///
/// The labels are `required`, `optional` and `repeated`, or `singular` for a field that is left out if it has its default.
/// The kinds are the scalars, `message(TYPE)`, `shared_bytes` for [`bytes::Bytes`], and `map` from strings to strings.
#[macro_export]
macro_rules! messages {
    ($($(#[$doc:meta])* $name:ident { $($label:ident $kind:ident $(($inner:ty))? $field:ident = $tag:tt;)* })*) => {$(
        $crate::messages! { @fields [$(#[$doc])* $name] {}
            $([$kind] [$label] $field: $crate::messages!(@type $label $kind $($inner)?) = $tag;)*
        }
    )*};

    // Each step rewrites the kind or the label of the next field for `prost`, or moves this field into the braces.
    (@fields $head:tt $done:tt [shared_bytes] $($rest:tt)*) => { $crate::messages! { @fields $head $done [bytes = "bytes"] $($rest)* } };
    (@fields $head:tt $done:tt [map] $($rest:tt)*) => { $crate::messages! { @fields $head $done [btree_map = "string, string"] $($rest)* } };
    (@fields $head:tt $done:tt $kind:tt [singular] $($rest:tt)*) => { $crate::messages! { @fields $head $done $kind [] $($rest)* } };
    (@fields $head:tt {$($done:tt)*} [$($kind:tt)*] [$($label:tt)?] $field:ident: $type:ty = $tag:tt; $($rest:tt)*) => {
        $crate::messages! { @fields $head { $($done)* #[prost($($kind)*, $($label,)? tag($tag))] pub(crate) $field: $type, } $($rest)* }
    };
    (@fields [$(#[$doc:meta])* $name:ident] $done:tt) => {
        $(#[$doc])*
        #[derive(Clone, PartialEq, Eq, prost::Message)]
        pub(crate) struct $name $done
    };

    (@type optional $($kind:tt)*) => { Option<$crate::messages!(@type required $($kind)*)> };
    (@type repeated $($kind:tt)*) => { Vec<$crate::messages!(@type required $($kind)*)> };
    (@type $label:tt message $name:ty) => { $name };
    (@type $label:tt bool) => { bool };
    (@type $label:tt uint32) => { u32 };
    (@type $label:tt int32) => { i32 };
    (@type $label:tt sint32) => { i32 };
    (@type $label:tt sfixed32) => { i32 };
    (@type $label:tt uint64) => { u64 };
    (@type $label:tt int64) => { i64 };
    (@type $label:tt sint64) => { i64 };
    (@type $label:tt sfixed64) => { i64 };
    (@type $label:tt string) => { String };
    (@type $label:tt bytes) => { Vec<u8> };
    (@type $label:tt shared_bytes) => { bytes::Bytes };
    (@type $label:tt map) => { std::collections::BTreeMap<String, String> };
}
