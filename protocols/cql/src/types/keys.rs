//! Encodes clustering keys. The encoding is order-preserving: the encoded bytes have the same order as the values (see
//! [`core_types::key_encoding`]).
//!
//! ```text
//! component = EMPTY                    the empty value, which sorts first
//!           | VALUE body
//! body      = 1 to 8 bytes             int bigint counter timestamp smallint tinyint, with the sign bit flipped
//!           | 4 or 8 bytes             float double, made order-preserving, with a single NaN
//!           | unchanged bytes          date time, and boolean as 0 or 1
//!           | 17 bytes                 uuid, see `uuid_key`
//!           | 16 bytes                 timeuuid, see `timeuuid_key`
//!           | variable length          varint decimal, see `varint_key` and `decimal_key`
//!           | escaped bytes            text ascii blob inet duration
//!           | component... END         list set, and map with keys and values by turns
//!           | (component | NULL)... END   tuple and user-defined type, without nulls at the end
//!           | component...             vector
//! ```
//!
//! Values that compare as equal have the same encoding, so the original form of a value is lost. Decoding returns `1.5`
//! for both `1.5` and `1.50`, the shortest form of a `varint`, and tuples with all their components. For columns in
//! descending order, all bits of the component are inverted. A row keeps the scales in [written forms](super::written_forms).
//!
//! The store orders the elements of sets and maps by the same encoding.

use std::iter::repeat_n;

use core_types::key_encoding::{
    EMPTY, VALUE, invert, order_float, order_signed, put_escaped, take_escaped, unorder_float,
};

use super::{
    CqlType, Native,
    composite::{after_count, join, join_tuple, join_vector, take_element, take_value},
    decimal, uuid,
};

/// Marks the end of a collection or tuple. This byte is smaller than the first byte of every component, so that shorter
/// values sort first.
const END: u8 = 0x01;
/// Marks a null component of a tuple. This byte is smaller than the first byte of every value.
const NULL: u8 = 0x08;

/// Appends one column value to a clustering key.
pub(crate) fn put(ty: &CqlType, descending: bool, value: &[u8], out: &mut Vec<u8>) {
    let start = out.len();
    put_ascending(ty, value, out);
    if descending {
        invert(out, start);
    }
}

/// Encodes one value like a clustering key in ascending order.
pub(super) fn encoded(ty: &CqlType, value: &[u8]) -> Vec<u8> {
    let mut out = Vec::new();
    put_ascending(ty, value, &mut out);
    out
}

/// Decodes the first component of `key`. Returns the component's value and the rest of the key, or `None` if `key` does
/// not begin with a component of type `ty`.
pub(crate) fn take<'a>(ty: &CqlType, descending: bool, key: &'a [u8]) -> Option<(Vec<u8>, &'a [u8])> {
    if !descending {
        return take_ascending(ty, key);
    }
    // Invert the whole rest of the key, because the length of the component is unknown until it is decoded.
    let mut inverted = key.to_vec();
    invert(&mut inverted, 0);
    let (value, rest) = take_ascending(ty, &inverted)?;
    Some((value, &key[key.len() - rest.len()..]))
}

/// Returns the maximum length of a value of type `ty` in a clustering key, in bytes. Returns `None` if only the limit
/// for the whole key applies.
pub(crate) fn max_len(ty: &CqlType) -> Option<usize> {
    match ty.native() {
        Some(Native::Decimal) => Some(decimal::MAX_DECIMAL_KEY_BYTES),
        Some(Native::Varint) => Some(usize::from(u16::MAX)),
        _ => None,
    }
}

/// Checks that a value of type `ty` is short enough for an element of a set or a key of a map. Such elements and keys
/// are encoded like clustering keys, so [`max_len`] applies to them too.
pub(crate) fn check_element_len(ty: &CqlType, value: &[u8]) -> Result<(), String> {
    match max_len(ty) {
        Some(max_len) if value.len() > max_len => {
            Err(format!("A {ty} is too long for a set element or map key ({} > {max_len})", value.len()))
        }
        _ => Ok(()),
    }
}

fn put_ascending(ty: &CqlType, value: &[u8], out: &mut Vec<u8>) {
    if value.is_empty() {
        out.push(EMPTY);
        return;
    }
    match ty {
        CqlType::Native(native) => put_native(*native, value, out),
        CqlType::Frozen(inner) => put_ascending(inner, value, out),
        CqlType::List(element) | CqlType::Set(element) => put_collection(&[element], value, out),
        CqlType::Map(key_type, value_type) => put_collection(&[key_type, value_type], value, out),
        CqlType::Tuple(parts) => put_tuple(parts.iter(), value, out),
        CqlType::Udt(udt) => put_tuple(udt.fields.iter().map(|(_, ty)| ty), value, out),
        CqlType::Vector(element, _) => put_vector(element, value, out),
        CqlType::Custom(_) => {
            out.push(VALUE);
            put_escaped(out, value);
        }
    }
}

/// Appends a list, set or map. `parts` contains the type of the elements, or the types of the keys and values.
fn put_collection(parts: &[&CqlType], collection: &[u8], out: &mut Vec<u8>) {
    out.push(VALUE);
    let mut rest = after_count(collection);
    for ty in parts.iter().cycle() {
        let Some(Some(value)) = take_value(&mut rest) else { break };
        put_ascending(ty, value, out);
    }
    out.push(END);
}

fn put_tuple<'t>(types: impl Iterator<Item = &'t CqlType>, mut tuple: &[u8], out: &mut Vec<u8>) {
    out.push(VALUE);
    // Nulls at the end are left out, because missing components are equal to nulls.
    let mut nulls = 0;
    for ty in types {
        match take_value(&mut tuple).flatten() {
            None => nulls += 1,
            Some(component) => {
                out.extend(repeat_n(NULL, nulls));
                nulls = 0;
                put_ascending(ty, component, out);
            }
        }
    }
    out.push(END);
}

fn put_vector(ty: &CqlType, mut vector: &[u8], out: &mut Vec<u8>) {
    out.push(VALUE);
    while let Some(element) = take_element(ty, &mut vector) {
        put_ascending(ty, element, out);
    }
}

/// Appends a native value, which must not be empty.
fn put_native(native: Native, value: &[u8], out: &mut Vec<u8>) {
    out.push(VALUE);
    let start = out.len();
    match native {
        Native::Int
        | Native::Bigint
        | Native::Counter
        | Native::Timestamp
        | Native::Smallint
        | Native::Tinyint => {
            out.extend_from_slice(value);
            order_signed(&mut out[start..]);
        }
        Native::Float | Native::Double => {
            out.extend_from_slice(&with_single_nan(value));
            order_float(&mut out[start..]);
        }
        Native::Date | Native::Time => out.extend_from_slice(value),
        Native::Boolean => out.push(u8::from(value[0] != 0)),
        Native::Uuid => out.extend_from_slice(&uuid::uuid_key(number(value))),
        Native::Timeuuid => out.extend_from_slice(&uuid::timeuuid_key(number(value))),
        Native::Varint => decimal::varint_key(value, out),
        Native::Decimal => decimal::decimal_key(value, out),
        Native::Text | Native::Ascii | Native::Blob | Native::Inet | Native::Duration => {
            put_escaped(out, value)
        }
    }
}

/// Returns a UUID of 16 bytes as a number. Other lengths do not occur, because values are validated before they become
/// part of a key.
fn number(value: &[u8]) -> u128 {
    value.iter().take(16).fold(0, |number, byte| number << 8 | u128::from(*byte))
}

fn with_single_nan(value: &[u8]) -> Vec<u8> {
    match (value.first_chunk::<8>(), value.first_chunk::<4>()) {
        (Some(double), _) if f64::from_be_bytes(*double).is_nan() => vec![0x7f, 0xf8, 0, 0, 0, 0, 0, 0],
        (None, Some(float)) if f32::from_be_bytes(*float).is_nan() => vec![0x7f, 0xc0, 0, 0],
        _ => value.to_vec(),
    }
}

fn take_ascending<'a>(ty: &CqlType, key: &'a [u8]) -> Option<(Vec<u8>, &'a [u8])> {
    let (marker, rest) = key.split_first()?;
    match *marker {
        EMPTY => return Some((Vec::new(), rest)),
        VALUE => {}
        _ => return None,
    }
    match ty {
        CqlType::Native(native) => take_native(*native, rest),
        CqlType::Frozen(inner) => take_ascending(inner, key),
        CqlType::List(element) | CqlType::Set(element) => take_collection(&[element], rest),
        CqlType::Map(key_type, value_type) => take_collection(&[key_type, value_type], rest),
        CqlType::Tuple(parts) => take_tuple(parts.iter(), rest),
        CqlType::Udt(udt) => take_tuple(udt.fields.iter().map(|(_, ty)| ty), rest),
        CqlType::Vector(element, len) => take_vector(element, *len, rest),
        CqlType::Custom(_) => take_escaped(rest).ok(),
    }
}

fn take_collection<'a>(parts: &[&CqlType], mut key: &'a [u8]) -> Option<(Vec<u8>, &'a [u8])> {
    let mut values = Vec::new();
    while *key.first()? != END {
        for ty in parts {
            let (value, rest) = take_ascending(ty, key)?;
            values.push(value);
            key = rest;
        }
    }
    Some((join(values.len() / parts.len(), values.iter().map(Vec::as_slice)), &key[1..]))
}

fn take_tuple<'a, 't>(
    types: impl Iterator<Item = &'t CqlType>,
    mut key: &'a [u8],
) -> Option<(Vec<u8>, &'a [u8])> {
    let mut components = Vec::new();
    for ty in types {
        components.push(match *key.first()? {
            END => None,
            NULL => {
                key = &key[1..];
                None
            }
            _ => {
                let (component, rest) = take_ascending(ty, key)?;
                key = rest;
                Some(component)
            }
        });
    }
    let (end, rest) = key.split_first()?;
    (*end == END).then(|| (join_tuple(&components), rest))
}

fn take_vector<'a>(ty: &CqlType, len: u32, mut key: &'a [u8]) -> Option<(Vec<u8>, &'a [u8])> {
    let mut elements = Vec::new();
    for _ in 0..len {
        let (element, rest) = take_ascending(ty, key)?;
        elements.push(element);
        key = rest;
    }
    Some((join_vector(ty, &elements), key))
}

/// Decodes a native value from the part of a key after `VALUE`. Returns the value and the rest of the key.
fn take_native(native: Native, rest: &[u8]) -> Option<(Vec<u8>, &[u8])> {
    let fixed = |len: usize| {
        let (value, rest) = rest.split_at_checked(len)?;
        Some((value.to_vec(), rest))
    };
    let mapped = |len: usize, map: fn(&mut [u8])| {
        let (mut value, rest) = fixed(len)?;
        map(&mut value);
        Some((value, rest))
    };
    match native {
        Native::Int => mapped(4, order_signed),
        Native::Bigint | Native::Counter | Native::Timestamp => mapped(8, order_signed),
        Native::Smallint => mapped(2, order_signed),
        Native::Tinyint => mapped(1, order_signed),
        Native::Float => mapped(4, unorder_float),
        Native::Double => mapped(8, unorder_float),
        Native::Date => fixed(4),
        Native::Time => fixed(8),
        Native::Boolean => fixed(1),
        Native::Uuid => {
            let (key, rest) = rest.split_first_chunk::<17>()?;
            Some((uuid::uuid_from_key(key).to_be_bytes().to_vec(), rest))
        }
        Native::Timeuuid => {
            let (key, rest) = rest.split_first_chunk::<16>()?;
            Some((uuid::timeuuid_from_key(key).to_be_bytes().to_vec(), rest))
        }
        Native::Varint => decimal::varint_from_key(rest),
        Native::Decimal => decimal::decimal_from_key(rest),
        Native::Text | Native::Ascii | Native::Blob | Native::Inet | Native::Duration => {
            take_escaped(rest).ok()
        }
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]
    use std::cmp::Ordering;

    use bytes::Bytes;
    use proptest::{collection::vec, option, prelude::*, sample::select};

    use super::*;
    use crate::types::{
        compare,
        composite::join_collection,
        sorted::{map_value, set_value},
        type_of, validate,
    };

    /// Generates random valid values of a data type. Small values are frequent, so that the tests also compare equal
    /// and adjacent values.
    fn value(native: Native) -> BoxedStrategy<Vec<u8>> {
        let bytes = |len: usize| {
            let small = (0u8..3, any::<bool>()).prop_map(move |(low, negative)| {
                let mut value = vec![if negative { 0xff } else { 0 }; len];
                value[len - 1] = low;
                value
            });
            prop_oneof![small, vec(any::<u8>(), len)]
        };
        match native {
            Native::Int => bytes(4).boxed(),
            Native::Float => any::<f32>().prop_map(|v| v.to_be_bytes().to_vec()).boxed(),
            Native::Double => any::<f64>().prop_map(|v| v.to_be_bytes().to_vec()).boxed(),
            Native::Bigint | Native::Counter | Native::Timestamp | Native::Time => bytes(8).boxed(),
            Native::Smallint => bytes(2).boxed(),
            Native::Tinyint | Native::Boolean => bytes(1).boxed(),
            Native::Date => bytes(4).boxed(),
            Native::Inet => prop_oneof![bytes(4), bytes(16)].boxed(),
            Native::Uuid => bytes(16).boxed(),
            Native::Timeuuid => bytes(16)
                .prop_map(|mut v| {
                    v[6] = v[6] & 0xf | 0x10;
                    v
                })
                .boxed(),
            Native::Ascii => "[\\x00-\\x7f]{0,6}".prop_map(String::into_bytes).boxed(),
            Native::Text => any::<String>().prop_map(String::into_bytes).boxed(),
            Native::Blob | Native::Duration => vec(any::<u8>(), 0..6).boxed(),
            Native::Varint => vec(any::<u8>(), 1..6).boxed(),
            Native::Decimal => (-3i32..4, vec(any::<u8>(), 1..4))
                .prop_map(|(scale, unscaled)| [scale.to_be_bytes().to_vec(), unscaled].concat())
                .boxed(),
        }
    }

    /// Generates random valid values of any data type.
    fn any_value(ty: &CqlType) -> BoxedStrategy<Vec<u8>> {
        let bytes = |ty: &CqlType| any_value(ty).prop_map(Bytes::from);
        match ty {
            CqlType::Native(native) => value(*native),
            CqlType::Frozen(inner) => any_value(inner),
            CqlType::List(element) => {
                vec(any_value(element), 0..3).prop_map(|elements| join_collection(&elements)).boxed()
            }
            CqlType::Set(element) => {
                let ty = (**element).clone();
                vec(bytes(element), 0..3).prop_map(move |elements| set_value(&ty, elements)).boxed()
            }
            CqlType::Map(key_type, value_type) => {
                let ty = (**key_type).clone();
                let entries = vec((bytes(key_type), bytes(value_type)), 0..3);
                entries.prop_map(move |entries| map_value(&ty, entries)).boxed()
            }
            CqlType::Vector(element, len) => {
                let ty = (**element).clone();
                let elements = vec(any_value(element), *len as usize);
                elements.prop_map(move |elements| join_vector(&ty, &elements)).boxed()
            }
            CqlType::Tuple(_) | CqlType::Udt(_) => {
                let components: Vec<_> =
                    ty.parts().into_iter().map(|part| option::of(any_value(part))).collect();
                let len = 0..=components.len();
                (components, len).prop_map(|(components, len)| join_tuple(&components[..len])).boxed()
            }
            CqlType::Custom(_) => panic!("there are no columns of this type"),
        }
    }

    fn ordered() -> impl Strategy<Value = (CqlType, Vec<u8>, Vec<u8>)> {
        let natives = Native::NAMES.map(|(native, _)| native).into_iter().filter(|n| *n != Native::Duration);
        let composites = [
            "frozen<list<int>>",
            "frozen<set<text>>",
            "frozen<map<varint, boolean>>",
            "frozen<map<text, frozen<list<frozen<set<timeuuid>>>>>>",
            "tuple<int, text, decimal>",
            "vector<float, 2>",
            "vector<tuple<text, int>, 2>",
            "frozen<person>",
        ];
        let composites: Vec<CqlType> = composites.into_iter().map(|text| type_of(text).unwrap()).collect();
        let types = prop_oneof![select(natives.map(CqlType::Native).collect::<Vec<_>>()), select(composites)];
        types.prop_flat_map(|ty| {
            let (a, b) = (any_value(&ty), any_value(&ty));
            (Just(ty), a, b)
        })
    }

    proptest! {
        #![proptest_config(ProptestConfig::with_cases(4000))]

        #[test]
        #[ignore = "cargo xtask test --more"]
        fn keys_order_like_their_values_and_are_read_back((ty, a, b) in ordered(), descending: bool, tail: Vec<u8>) {
            prop_assert!(validate(&ty, &a).is_ok());
            let key = |value: &[u8]| { let mut out = Vec::new(); put(&ty, descending, value, &mut out); out };
            let order = if descending { compare(&ty, &b, &a) } else { compare(&ty, &a, &b) };
            prop_assert_eq!(key(&a).cmp(&key(&b)), order, "{}", ty);

            let mut with_tail = key(&a);
            with_tail.extend_from_slice(&tail);
            let (back, rest) = take(&ty, descending, &with_tail).unwrap();
            prop_assert_eq!(rest, tail.as_slice());
            prop_assert_eq!(compare(&ty, &back, &a), Ordering::Equal);
            prop_assert_eq!(key(&back), key(&a));
            prop_assert!(validate(&ty, &back).is_ok());
            let canonical = matches!(ty.native(), None | Some(Native::Boolean | Native::Varint | Native::Decimal));
            let nan = matches!(ty.native(), Some(Native::Float | Native::Double)) && back != a;
            prop_assert!(canonical || nan || back == a);
        }

        #[test]
        fn the_empty_value_orders_before_all_others((ty, a, _) in ordered()) {
            let key = |value: &[u8]| { let mut out = Vec::new(); put(&ty, false, value, &mut out); out };
            prop_assert_eq!(key(&[]).cmp(&key(&a)), compare(&ty, &[], &a));
            let empty = key(&[]);
            prop_assert_eq!(take(&ty, false, &empty), Some((Vec::new(), &[][..])));
        }

        #[test]
        fn arbitrary_bytes_never_panic(bytes: Vec<u8>, which in 0usize..20, descending: bool) {
            let _ = take(&CqlType::Native(Native::NAMES[which].0), descending, &bytes);
            for ty in ["frozen<map<text, frozen<list<tuple<int, decimal>>>>>", "vector<frozen<person>, 8192>"] {
                let _ = take(&type_of(ty).unwrap(), descending, &bytes);
            }
        }
    }
}
