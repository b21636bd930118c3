//! Lists the index methods and operator classes of PostgreSQL. The catalog shows them, but all entries are those of B-trees.

use sql_types::{BaseType, SqlType};

/// The OID and the name of each index method.
pub(crate) const INDEX_METHODS: [(u32, &str); 8] = [
    (403, "btree"),
    (405, "hash"),
    (783, "gist"),
    (2742, "gin"),
    (4000, "spgist"),
    (3580, "brin"),
    (16022, "hnsw"),
    (16023, "ivfflat"),
];

/// Returns whether an index method belongs to the extension `vector`.
pub(crate) fn is_for_vectors(method: &str) -> bool {
    matches!(method, "hnsw" | "ivfflat")
}

/// The OIDs of the pseudo-types that stand for several types.
const ANY_ARRAY: u32 = 2277;
const ANY_ENUM: u32 = 3500;
const ANY_RANGE: u32 = 3831;
const ANY_MULTIRANGE: u32 = 4537;

pub(crate) struct OperatorClass {
    pub(crate) oid: u32,
    pub(crate) method: &'static str,
    pub(crate) name: &'static str,
    pub(crate) family: u32,
    /// The OID of the type that the class accepts.
    pub(crate) input: u32,
    pub(crate) is_default: bool,
}

macro_rules! classes {
    ($($oid:literal $method:ident $name:ident $family:literal $input:tt $is_default:literal,)*) => {
        &[$(OperatorClass { oid: $oid, method: stringify!($method), name: stringify!($name), family: $family, input: $input, is_default: $is_default },)*]
    };
}

pub(crate) const OPERATOR_CLASSES: &[OperatorClass] = classes! {
    10000 btree array_ops 397 ANY_ARRAY true,
    10002 btree bit_ops 423 1560 true,
    10003 btree bool_ops 424 16 true,
    10004 btree bpchar_ops 426 1042 true,
    4219 btree bpchar_pattern_ops 2097 1042 false,
    10006 btree bytea_ops 428 17 true,
    10007 btree char_ops 429 18 true,
    10009 btree cidr_ops 1974 869 false,
    3122 btree date_ops 434 1082 true,
    10069 btree enum_ops 3522 ANY_ENUM true,
    10012 btree float4_ops 1970 700 true,
    3123 btree float8_ops 1970 701 true,
    10015 btree inet_ops 1974 869 true,
    1979 btree int2_ops 1976 21 true,
    1978 btree int4_ops 1976 23 true,
    3124 btree int8_ops 1976 20 true,
    10022 btree interval_ops 1982 1186 true,
    10088 btree jsonb_ops 4033 3802 true,
    10024 btree macaddr_ops 1984 829 true,
    10026 btree macaddr8_ops 3371 774 true,
    10028 btree name_ops 1994 19 true,
    3125 btree numeric_ops 1988 1700 true,
    1981 btree oid_ops 1989 26 true,
    10076 btree range_ops 3901 ANY_RANGE true,
    3126 btree text_ops 1994 25 true,
    4217 btree text_pattern_ops 2095 25 false,
    10038 btree time_ops 1996 1083 true,
    3128 btree timestamp_ops 434 1114 true,
    3127 btree timestamptz_ops 434 1184 true,
    10041 btree timetz_ops 2000 1266 true,
    10074 btree tsquery_ops 3683 3615 true,
    10071 btree tsvector_ops 3626 3614 true,
    10065 btree uuid_ops 2968 2950 true,
    10043 btree varbit_ops 2002 1562 true,
    10044 btree varchar_ops 1994 25 false,
    4218 btree varchar_pattern_ops 2095 25 false,
    10064 gin array_ops 2745 ANY_ARRAY true,
    10090 gin jsonb_ops 4036 3802 true,
    10091 gin jsonb_path_ops 4037 3802 false,
    10073 gin tsvector_ops 3659 3614 true,
    10017 gist inet_ops 3550 869 false,
    10078 gist range_ops 3919 ANY_RANGE true,
    10075 gist tsquery_ops 3702 3615 true,
    10072 gist tsvector_ops 3655 3614 true,
    10018 spgist inet_ops 3794 869 true,
    10079 spgist range_ops 3474 ANY_RANGE true,
    10080 btree multirange_ops 4199 ANY_MULTIRANGE true,
    10082 gist multirange_ops 6158 ANY_MULTIRANGE true,
    10086 spgist text_ops 4017 25 true,
    16002 gin gin_trgm_ops 16002 25 false,
    16003 gist gist_trgm_ops 16003 25 false,
    16014 btree ltree_ops 16014 16010 true,
    16015 gist gist_ltree_ops 16015 16010 true,
    16024 btree vector_ops 16024 16020 true,
    16025 hnsw vector_l2_ops 16025 16020 false,
    16026 hnsw vector_ip_ops 16026 16020 false,
    16027 hnsw vector_cosine_ops 16027 16020 false,
    16028 hnsw vector_l1_ops 16028 16020 false,
    16029 ivfflat vector_l2_ops 16029 16020 true,
    16030 ivfflat vector_ip_ops 16030 16020 false,
    16031 ivfflat vector_cosine_ops 16031 16020 false,
};

impl OperatorClass {
    pub(crate) fn extension(&self) -> Option<&'static str> {
        let of_type = || SqlType::from_oid(self.input)?.base.extension();
        if self.name.ends_with("_trgm_ops") { Some("pg_trgm") } else { of_type() }
    }
}

/// Returns the class with this name that accepts a type, or else the type's default class.
pub(crate) fn find_class(
    method: &str,
    name: Option<&str>,
    sql_type: SqlType,
) -> Option<&'static OperatorClass> {
    let input = match sql_type.base {
        _ if sql_type.is_array => ANY_ARRAY,
        BaseType::Enum(_) => ANY_ENUM,
        BaseType::Varchar | BaseType::Citext => SqlType::TEXT.oid(),
        BaseType::Cidr => SqlType::INET.oid(),
        base if base.range_subtype().is_some() => ANY_RANGE,
        base if base.range_of_multirange().is_some() => ANY_MULTIRANGE,
        base if base.is_oid_alias() => SqlType::OID.oid(),
        _ => sql_type.oid(),
    };
    let is_named = |class: &OperatorClass| name.map_or(class.is_default, |name| class.name == name);
    OPERATOR_CLASSES.iter().find(|class| class.method == method && class.input == input && is_named(class))
}
