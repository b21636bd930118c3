//! Encodes data types in result metadata (section 4.2.5.2 of the protocol specification).
//!
//! Some protocol versions have no type id for some data types: `duration` before version 5, `date`, `time`, `smallint`
//! and `tinyint` before version 4, and `vector` in all versions. Such a type is sent as a "custom" type with the name
//! of Cassandra's Java class, which drivers know.

use core_types::to_hex;

use super::{Version, write};
use crate::types::{CqlType, MARSHAL_PACKAGE as PACKAGE, Native, UserType};

/// Appends the `[option]` that describes a data type.
pub(super) fn option(out: &mut Vec<u8>, version: Version, ty: &CqlType) {
    match ty {
        CqlType::Frozen(inner) => option(out, version, inner),
        CqlType::Native(native) if !is_native(version, *native) => custom(out, &class(ty, false)),
        CqlType::Vector(..) => custom(out, &class(ty, false)),
        CqlType::Custom(class) => custom(out, class),
        CqlType::Native(_) => write::short(out, ty.wire_id()),
        CqlType::List(element) | CqlType::Set(element) => {
            write::short(out, ty.wire_id());
            option(out, version, element);
        }
        CqlType::Map(key, value) => {
            write::short(out, ty.wire_id());
            option(out, version, key);
            option(out, version, value);
        }
        CqlType::Tuple(parts) => {
            write::short(out, ty.wire_id());
            write::short(out, parts.len() as u16);
            for part in parts {
                option(out, version, part);
            }
        }
        CqlType::Udt(udt) => {
            write::short(out, ty.wire_id());
            write::string(out, udt.keyspace.as_deref().unwrap_or_default());
            write::string(out, &udt.name);
            write::short(out, udt.fields.len() as u16);
            for (name, field) in &udt.fields {
                write::string(out, name);
                option(out, version, field);
            }
        }
    }
}

fn custom(out: &mut Vec<u8>, class: &str) {
    write::short(out, 0);
    write::string(out, class);
}

fn is_native(version: Version, native: Native) -> bool {
    match native {
        Native::Duration => version >= Version::V5,
        Native::Date | Native::Time | Native::Smallint | Native::Tinyint => version >= Version::V4,
        _ => true,
    }
}

/// Returns the name of Cassandra's Java class for a data type. `in_frozen` is true if the type is part of a frozen
/// type. Only the outermost frozen type is marked as frozen.
fn class(ty: &CqlType, in_frozen: bool) -> String {
    let part = |part: &CqlType| class(part, in_frozen);
    match ty {
        CqlType::Native(native) => format!("{PACKAGE}{}", native.java_class()),
        CqlType::List(element) => format!("{PACKAGE}ListType({})", part(element)),
        CqlType::Set(element) => format!("{PACKAGE}SetType({})", part(element)),
        CqlType::Map(key, value) => format!("{PACKAGE}MapType({},{})", part(key), part(value)),
        CqlType::Tuple(parts) => {
            let parts: Vec<String> = parts.iter().map(|part| class(part, true)).collect();
            format!("{PACKAGE}TupleType({})", parts.join(","))
        }
        CqlType::Vector(element, dimension) => {
            format!("{PACKAGE}VectorType({} , {dimension})", part(element))
        }
        CqlType::Frozen(inner) if in_frozen => class(inner, true),
        CqlType::Frozen(inner) => format!("{PACKAGE}FrozenType({})", class(inner, true)),
        CqlType::Udt(udt) => user_class(udt, in_frozen),
        CqlType::Custom(class) => class.clone(),
    }
}

fn user_class(udt: &UserType, in_frozen: bool) -> String {
    let hex = |text: &str| to_hex(text.as_bytes());
    let mut name =
        format!("{PACKAGE}UserType({},{}", udt.keyspace.as_deref().unwrap_or_default(), hex(&udt.name));
    for (field, ty) in &udt.fields {
        name.push_str(&format!(",{}:{}", hex(field), class(ty, in_frozen)));
    }
    name + ")"
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::types::type_of;

    #[test]
    fn types_without_an_id_are_sent_as_class_names() {
        let encoded = |version, ty: &str| {
            let mut out = Vec::new();
            option(&mut out, version, &CqlType::parse(ty).expect("a type"));
            out
        };
        assert_eq!(encoded(Version::V4, "frozen<map<text, set<int>>>"), [0, 0x21, 0, 0x0d, 0, 0x22, 0, 9]);
        assert_eq!(encoded(Version::V4, "smallint"), [0, 0x13]);
        assert_eq!(&encoded(Version::V3, "smallint")[4..], b"org.apache.cassandra.db.marshal.ShortType");
        assert_eq!(&encoded(Version::V4, "duration")[4..], b"org.apache.cassandra.db.marshal.DurationType");
        assert_eq!(encoded(Version::V5, "duration"), [0, 0x15]);
        let vector =
            b"org.apache.cassandra.db.marshal.VectorType(org.apache.cassandra.db.marshal.FloatType , 3)";
        assert_eq!(&encoded(Version::V4, "vector<float, 3>")[4..], vector);
    }

    #[test]
    fn class_names_contain_the_definitions_of_user_defined_types() {
        let short = |ty: &str| class(&type_of(ty).expect("a type"), false).replace(PACKAGE, "");
        let address = "UserType(ks,61646472657373,737472656574:UTF8Type,7a6970:Int32Type)";
        assert_eq!(short("vector<frozen<address>, 2>"), format!("VectorType(FrozenType({address}) , 2)"));
        assert_eq!(short("tuple<address, list<int>>"), format!("TupleType({address},ListType(Int32Type))"));
        assert_eq!(
            short("vector<frozen<map<int, set<int>>>, 2>"),
            "VectorType(FrozenType(MapType(Int32Type,SetType(Int32Type))) , 2)"
        );
    }

    #[test]
    fn a_user_defined_type_is_sent_with_its_keyspace_and_fields() {
        let mut out = Vec::new();
        option(&mut out, Version::V4, &type_of("frozen<address>").expect("a type"));
        let names = b"\0\x30\0\x02ks\0\x07address\0\x02\0\x06street\0\x0d\0\x03zip\0\x09";
        assert_eq!(out, names);
    }
}
