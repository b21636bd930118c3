//! The facts about types that only the catalog shows: storage, operator classes and I/O functions.

use std::{collections::BTreeSet, sync::LazyLock};

use sql_functions::{Collation, extension_of_function, function_names, parameter_lists};
use sql_types::{BaseType, SqlType};

use crate::schema::FIRST_USER_OID;
use crate::{
    large_objects::LARGE_OBJECT_FUNCTIONS,
    operator_classes::find_class,
    schema::{Column, Index},
};

/// The OID of the collation `C`, which values of the type `name` have.
const C_COLLATION: u32 = 950;

/// The endings of the names of a type's I/O functions.
const IO_SUFFIXES: [&str; 4] = ["in", "out", "recv", "send"];

/// Returns the OID of the operator class of an indexed column.
pub(super) fn operator_class(index: &Index, sql_type: SqlType, name: Option<&str>) -> u32 {
    let own = find_class(index.method.as_deref().unwrap_or("btree"), name, sql_type);
    own.or_else(|| find_class("btree", name, sql_type)).map_or(0, |class| class.oid)
}

pub(super) fn collation_of_column(column: &Column) -> u32 {
    named_collation(column.collation.as_deref()).unwrap_or(collation(column.sql_type))
}

pub(super) fn named_collation(name: Option<&str>) -> Option<u32> {
    name.and_then(Collation::from_name).map(Collation::oid)
}

pub(super) fn collation(sql_type: SqlType) -> u32 {
    match sql_type.base {
        BaseType::Name => C_COLLATION,
        base if base.is_string() => Collation::default().oid(),
        _ => 0,
    }
}

/// Returns `typbyval`, `typalign` and `typstorage`, which describe how PostgreSQL stores the type.
pub(super) fn storage(sql_type: SqlType) -> (bool, &'static str, &'static str) {
    let is_wide = sql_type
        .base
        .range_of_multirange()
        .unwrap_or(sql_type)
        .base
        .range_subtype()
        .unwrap_or(sql_type.base.into())
        .length()
        == 8
        || matches!(
            sql_type.base,
            BaseType::Interval | BaseType::TimeTz | BaseType::Record | BaseType::Composite(_)
        );
    let alignment = match sql_type.length() {
        _ if is_wide => "d",
        -1 | 4 | 6 => "i",
        2 => "s",
        _ => "c",
    };
    let strategy = match sql_type {
        SqlType::NUMERIC | SqlType::INET | SqlType::CIDR => "m",
        SqlType::INT2VECTOR | SqlType::OIDVECTOR | SqlType::TSQUERY => "p",
        _ if sql_type.length() == -1 => "x",
        _ => "p",
    };
    (matches!(sql_type.length(), 1 | 2 | 4 | 8), alignment, strategy)
}

/// Returns the start of the names of a type's I/O functions, and their OIDs in the order of `IO_SUFFIXES`.
///
/// Several drivers choose the format of a type by these names.
pub(super) fn io_functions(sql_type: SqlType) -> (&'static str, [u32; 4]) {
    match sql_type.base {
        _ if sql_type.is_array => ("array_", [750, 751, 2400, 2401]),
        BaseType::Enum(_) => ("enum_", [3506, 3507, 3532, 3533]),
        BaseType::Unknown => ("unknown", [109, 110, 2416, 2417]),
        BaseType::Void => ("void_", [2298, 2299, 3120, 3121]),
        BaseType::Record | BaseType::Composite(_) => ("record_", [2290, 2291, 2402, 2403]),
        BaseType::Bool => ("bool", [1242, 1243, 2436, 2437]),
        BaseType::Int2 => ("int2", [38, 39, 2404, 2405]),
        BaseType::Int4 => ("int4", [42, 43, 2406, 2407]),
        BaseType::Int8 => ("int8", [460, 461, 2408, 2409]),
        BaseType::Oid => ("oid", [1798, 1799, 2418, 2419]),
        BaseType::Float4 => ("float4", [200, 201, 2424, 2425]),
        BaseType::Float8 => ("float8", [214, 215, 2426, 2427]),
        BaseType::Numeric => ("numeric_", [1701, 1702, 2460, 2461]),
        BaseType::Text | BaseType::Citext | BaseType::Refcursor => ("text", [46, 47, 2414, 2415]),
        BaseType::Varchar => ("varchar", [1046, 1047, 2432, 2433]),
        BaseType::Bpchar => ("bpchar", [1044, 1045, 2430, 2431]),
        BaseType::Name => ("name", [34, 35, 2422, 2423]),
        BaseType::Char => ("char", [1245, 33, 2434, 2435]),
        BaseType::Bytea => ("bytea", [1244, 31, 2412, 2413]),
        BaseType::Date => ("date_", [1084, 1085, 2468, 2469]),
        BaseType::Time => ("time_", [1143, 1144, 2470, 2471]),
        BaseType::Timestamp => ("timestamp_", [1312, 1313, 2474, 2475]),
        BaseType::TimestampTz => ("timestamptz_", [1150, 1151, 2476, 2477]),
        BaseType::Interval => ("interval_", [1160, 1161, 2478, 2479]),
        BaseType::Uuid => ("uuid_", [2952, 2953, 2961, 2962]),
        BaseType::Inet => ("inet_", [910, 911, 2496, 2497]),
        BaseType::Cidr => ("cidr_", [1267, 1427, 2498, 2499]),
        BaseType::Macaddr => ("macaddr_", [436, 437, 2494, 2495]),
        BaseType::Macaddr8 => ("macaddr8_", [4110, 4111, 3446, 3447]),
        BaseType::Tid => ("tid", [48, 49, 2438, 2439]),
        BaseType::Ltree => ("ltree_", [16100, 16101, 16102, 16103]),
        BaseType::Lquery => ("lquery_", [16104, 16105, 16106, 16107]),
        BaseType::Vector => ("vector_", [16108, 16109, 16110, 16111]),
        BaseType::TimeTz => ("timetz_", [1350, 1351, 2472, 2473]),
        BaseType::Bit => ("bit_", [1564, 1565, 2456, 2457]),
        BaseType::Varbit => ("varbit_", [1579, 1580, 2458, 2459]),
        BaseType::TsVector => ("tsvector", [3610, 3611, 3639, 3638]),
        BaseType::TsQuery => ("tsquery", [3612, 3613, 3641, 3640]),
        BaseType::RegConfig => ("regconfig", [3736, 3737, 3738, 3739]),
        BaseType::Int4Range
        | BaseType::Int8Range
        | BaseType::NumRange
        | BaseType::DateRange
        | BaseType::TsRange
        | BaseType::TsTzRange => ("range_", [3834, 3835, 3836, 3837]),
        BaseType::Int4Multirange
        | BaseType::Int8Multirange
        | BaseType::NumMultirange
        | BaseType::DateMultirange
        | BaseType::TsMultirange
        | BaseType::TsTzMultirange => ("multirange_", [4231, 4232, 4233, 4234]),
        BaseType::JsonPath => ("jsonpath_", [4001, 4003, 4002, 4004]),
        BaseType::Xid8 => ("xid8", [5070, 5081, 5082, 5083]),
        BaseType::RegRole => ("regrole", [4098, 4092, 4094, 4095]),
        BaseType::Json => ("json_", [321, 322, 323, 324]),
        BaseType::Jsonb => ("jsonb_", [3806, 3804, 3805, 3803]),
        BaseType::RegClass => ("regclass", [2218, 2219, 2452, 2453]),
        BaseType::RegType => ("regtype", [2220, 2221, 2454, 2455]),
        BaseType::RegProc => ("regproc", [44, 45, 2444, 2445]),
        BaseType::RegProcedure => ("regprocedure", [2212, 2213, 2446, 2447]),
        BaseType::RegNamespace => ("regnamespace", [4084, 4085, 4087, 4088]),
        BaseType::Int2Vector => ("int2vector", [40, 41, 2410, 2411]),
        BaseType::OidVector => ("oidvector", [54, 55, 2420, 2421]),
    }
}

/// Describes a built-in function for `pg_proc` and `regprocedure`.
pub(super) struct Procedure {
    pub(super) oid: u32,
    pub(super) name: String,
    /// The types of the arguments, as `regprocedure` spells them.
    pub(super) arguments: String,
}

/// Returns the built-in functions, in the order of their OIDs. Those of extensions and of the session are missing.
pub(super) fn procedures() -> &'static [Procedure] {
    /// PostgreSQL gives the OIDs from here on to objects whose numbers may differ between versions.
    const FIRST_UNSTABLE_OID: u32 = 14_000;
    static ALL: LazyLock<Vec<Procedure>> = LazyLock::new(|| {
        let mut all = Vec::from_iter(fixed_procedures());
        let names = function_names().filter(|name| extension_of_function(name).is_none());
        let overloads =
            names.flat_map(|name| parameter_lists(name).map(move |arguments| (name.to_owned(), arguments)));
        let is_new = |(name, arguments): &(String, String)| {
            !arguments
                .split(',')
                .any(|name| SqlType::from_name(name).is_some_and(|own| own.base.extension().is_some()))
                && !all.iter().any(|own| (&own.name, &own.arguments) == (name, arguments))
        };
        let others =
            BTreeSet::from_iter(overloads.filter(is_new)).into_iter().zip(FIRST_UNSTABLE_OID..FIRST_USER_OID);
        all.extend(others.map(|((name, arguments), oid)| Procedure { oid, name, arguments }));
        all.sort_by_key(|own| own.oid);
        all.dedup_by_key(|own| own.oid);
        all
    });
    &ALL
}

pub(super) fn procedure(oid: u32) -> Option<&'static Procedure> {
    procedures().binary_search_by_key(&oid, |own| own.oid).ok().map(|position| &procedures()[position])
}

/// Lists the functions that have the same OIDs as in PostgreSQL.
/// These are the I/O functions, the functions of large objects, and `lower`, which Rails looks up.
fn fixed_procedures() -> impl Iterator<Item = Procedure> {
    let has_own = |sql_type: &SqlType| {
        sql_type.category() != b'R'
            && !sql_type.is_array
            && ![SqlType::CITEXT, SqlType::REFCURSOR].contains(sql_type)
    };
    let types = SqlType::all().filter(has_own).chain([
        SqlType::INT4RANGE,
        SqlType::INT4MULTIRANGE,
        SqlType::TEXT.array(),
        BaseType::Enum(0).into(),
    ]);
    let of_types = types.flat_map(|sql_type| {
        let (prefix, oids) = io_functions(sql_type);
        let further = match sql_type.base {
            BaseType::Enum(_) => ",oid",
            base if sql_type.is_array || base == BaseType::Record || sql_type.modifier(&[1]).is_ok() => {
                ",oid,integer"
            }
            _ => "",
        };
        let value =
            if sql_type.is_array { "anyarray".to_owned() } else { sql_type.to_string().replace("(0)", "") };
        let arguments = [format!("cstring{further}"), value.clone(), format!("internal{further}"), value];
        let all = oids.into_iter().zip(IO_SUFFIXES).zip(arguments);
        all.map(move |((oid, suffix), arguments)| Procedure {
            oid,
            name: format!("{prefix}{suffix}"),
            arguments,
        })
    });
    let of_large_objects = LARGE_OBJECT_FUNCTIONS.iter().map(|function| Procedure {
        oid: function.oid,
        name: function.name.to_owned(),
        arguments: Vec::from_iter(function.arguments.iter().map(SqlType::to_string)).join(","),
    });
    of_types.chain(of_large_objects).chain([Procedure {
        oid: 870,
        name: "lower".to_owned(),
        arguments: "text".to_owned(),
    }])
}
