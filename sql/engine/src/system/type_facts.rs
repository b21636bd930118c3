//! The facts about types that only the catalog shows: storage, operator classes and I/O functions.

use sql_functions::Collation;
use sql_types::{BaseType, SqlType};

use crate::schema::Column;

/// The OID of the collation `C`, which values of the type `name` have.
const C_COLLATION: u32 = 950;

/// The endings of the names of a type's I/O functions.
const IO_SUFFIXES: [&str; 4] = ["in", "out", "recv", "send"];

/// The OID, name and family of each operator class, with the type whose default it is.
pub(super) const OPERATOR_CLASSES: [(u32, &str, u32, SqlType); 21] = [
    (10_003, "bool_ops", 424, SqlType::BOOL),
    (10_004, "bpchar_ops", 426, SqlType::BPCHAR),
    (10_006, "bytea_ops", 428, SqlType::BYTEA),
    (10_007, "char_ops", 429, SqlType::CHAR),
    (3122, "date_ops", 434, SqlType::DATE),
    (10_012, "float4_ops", 1970, SqlType::FLOAT4),
    (3123, "float8_ops", 1970, SqlType::FLOAT8),
    (10_015, "inet_ops", 1974, SqlType::INET),
    (1979, "int2_ops", 1976, SqlType::INT2),
    (1978, "int4_ops", 1976, SqlType::INT4),
    (3124, "int8_ops", 1976, SqlType::INT8),
    (10_022, "interval_ops", 1982, SqlType::INTERVAL),
    (10_088, "jsonb_ops", 4033, SqlType::JSONB),
    (10_028, "name_ops", 1994, SqlType::NAME),
    (3125, "numeric_ops", 1988, SqlType::NUMERIC),
    (1981, "oid_ops", 1989, SqlType::OID),
    (3126, "text_ops", 1994, SqlType::TEXT),
    (10_038, "time_ops", 1996, SqlType::TIME),
    (3128, "timestamp_ops", 434, SqlType::TIMESTAMP),
    (3127, "timestamptz_ops", 434, SqlType::TIMESTAMPTZ),
    (10_065, "uuid_ops", 2968, SqlType::UUID),
];
/// The operator classes that an index may name, in the form of [`OPERATOR_CLASSES`].
pub(super) const PATTERN_CLASSES: [(u32, &str, u32, SqlType); 3] = [
    (4217, "text_pattern_ops", 2095, SqlType::TEXT),
    (4218, "varchar_pattern_ops", 2095, SqlType::TEXT),
    (4219, "bpchar_pattern_ops", 2097, SqlType::BPCHAR),
];

/// OID of `array_ops`, the operator class of all arrays.
pub(super) const ARRAY_OPERATOR_CLASS: u32 = 10_000;
/// OID of `enum_ops`, the operator class of all enum types.
pub(super) const ENUM_OPERATOR_CLASS: u32 = 10_069;

/// Returns the OID of the operator class of an indexed column.
pub(super) fn operator_class(sql_type: SqlType, name: Option<&str>) -> u32 {
    if let Some((oid, ..)) = PATTERN_CLASSES.iter().find(|class| Some(class.1) == name) {
        return *oid;
    }
    let indexed_as = match sql_type {
        SqlType::VARCHAR => SqlType::TEXT,
        SqlType { base: BaseType::Enum(_), is_array: false } => return ENUM_OPERATOR_CLASS,
        _ if !sql_type.is_array && sql_type.base.is_oid_alias() => SqlType::OID,
        _ => sql_type,
    };
    OPERATOR_CLASSES.iter().find(|class| class.3 == indexed_as).map_or(ARRAY_OPERATOR_CLASS, |class| class.0)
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
    let is_wide = SqlType::from(sql_type.base).length() == 8
        || matches!(sql_type.base, BaseType::Interval | BaseType::Record | BaseType::Composite(_));
    let alignment = match sql_type.length() {
        _ if is_wide => "d",
        -1 | 4 => "i",
        2 => "s",
        _ => "c",
    };
    let strategy = match sql_type {
        SqlType::NUMERIC | SqlType::INET => "m",
        SqlType::INT2VECTOR | SqlType::OIDVECTOR => "p",
        _ if sql_type.length() == -1 => "x",
        _ => "p",
    };
    (matches!(sql_type.length(), 1..=8), alignment, strategy)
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
        BaseType::Text => ("text", [46, 47, 2414, 2415]),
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

/// Lists the I/O functions, and `lower`, which Rails looks for. No other function has an OID.
pub(super) fn procedures() -> impl Iterator<Item = Procedure> {
    let types = SqlType::all()
        .filter(|sql_type| !sql_type.is_array)
        .chain([SqlType::TEXT.array(), BaseType::Enum(0).into()]);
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
    of_types.chain([Procedure { oid: 870, name: "lower".to_owned(), arguments: "text".to_owned() }])
}
