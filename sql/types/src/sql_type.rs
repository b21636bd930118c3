//! The data types, with the OIDs, names and modifiers that PostgreSQL gives them.

use std::{fmt, ops::Range};

use serde::{Deserialize, Serialize};

use crate::error::{SqlError, SqlResult};
use crate::sql_state::SqlState;

/// The modifiers of `char`, `varchar` and `numeric` are stored with this number added, as in PostgreSQL.
pub(crate) const MODIFIER_OFFSET: i32 = 4;
/// Times have at most this many digits after the decimal point.
pub(crate) const MAX_TIME_PRECISION: i32 = 6;
/// The upper half of an interval's modifier, which says that the interval has all fields.
const ALL_INTERVAL_FIELDS: i32 = 0x7fff << 16;
/// The lower half of the modifier of an interval that has fields and no precision.
pub const NO_PRECISION: i64 = 0xffff;
/// The supported fields of an interval type, with their bits in its modifier. They end with seconds, so they change no value.
pub const INTERVAL_FIELDS: [(&str, i64); 3] =
    [("second", 0x1000), ("hour to second", 0x1c00), ("day to second", 0x1c08)];
const MAX_TEXT_LENGTH: i64 = 10_485_760;
/// Maximum number of elements of a `vector`.
pub(crate) const MAX_DIMENSIONS: i64 = 16_000;
/// The OIDs of the types that users create begin here.
const FIRST_ENUM_OID: u32 = 16_384;
/// The OIDs of composite types and their arrays. The other types that users create have OIDs outside of this range.
pub const COMPOSITE_OIDS: Range<u32> = 1 << 29..3 << 29;

/// Describes a type and its array type, as their rows in `pg_type` do.
struct Description {
    base: BaseType,
    oid: u32,
    /// Zero for a type without arrays.
    array_oid: u32,
    /// The name of the array type: an underscore, followed by the name of the type.
    array_name: &'static str,
    sql_name: &'static str,
    length: i16,
    category: u8,
}

/// Describes what all enum types share. Only the schema knows their names.
const ANY_ENUM: Description = Description {
    base: BaseType::Enum(0),
    oid: 0,
    array_oid: 0,
    array_name: "_anyenum",
    sql_name: "anyenum",
    length: 4,
    category: b'E',
};

/// Describes what all composite types share. They have the category of `record`, so that the two can be mixed.
const ANY_COMPOSITE: Description = Description {
    base: BaseType::Composite(0),
    oid: 0,
    array_oid: 0,
    array_name: "_composite",
    sql_name: "composite",
    length: -1,
    category: b'P',
};

macro_rules! types {
    ($($base:ident $constant:ident $oid:literal $array_oid:literal $name:literal $sql_name:literal
        $length:literal $category:literal,)*) => {
        /// A type that is not an array, or the type of an array's elements.
        #[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
        pub enum BaseType {
            $($base,)*
            /// An enum type with its OID, which is even. Its array type has the next OID.
            Enum(u32),
            /// A composite type, or the row type of a table. Its OID is even too.
            Composite(u32),
        }

        impl BaseType {
            fn description(self) -> &'static Description {
                enum Position {
                    $($base,)*
                }
                match self {
                    $(Self::$base => &DESCRIPTIONS[Position::$base as usize],)*
                    Self::Enum(_) => &ANY_ENUM,
                    Self::Composite(_) => &ANY_COMPOSITE,
                }
            }
        }

        impl SqlType {
            $(pub const $constant: Self = Self { base: BaseType::$base, is_array: false };)*
        }

        const DESCRIPTIONS: &[Description] = &[$(Description {
            base: BaseType::$base,
            oid: $oid,
            array_oid: $array_oid,
            array_name: concat!("_", $name),
            sql_name: $sql_name,
            length: $length,
            category: $category,
        },)*];
    };
}

types! {
    Unknown UNKNOWN 705 0 "unknown" "unknown" -2 b'X',
    Void VOID 2278 0 "void" "void" 4 b'P',
    Bool BOOL 16 1000 "bool" "boolean" 1 b'B',
    Int2 INT2 21 1005 "int2" "smallint" 2 b'N',
    Int4 INT4 23 1007 "int4" "integer" 4 b'N',
    Int8 INT8 20 1016 "int8" "bigint" 8 b'N',
    Oid OID 26 1028 "oid" "oid" 4 b'N',
    Float4 FLOAT4 700 1021 "float4" "real" 4 b'N',
    Float8 FLOAT8 701 1022 "float8" "double precision" 8 b'N',
    Numeric NUMERIC 1700 1231 "numeric" "numeric" -1 b'N',
    Text TEXT 25 1009 "text" "text" -1 b'S',
    Varchar VARCHAR 1043 1015 "varchar" "character varying" -1 b'S',
    Bpchar BPCHAR 1042 1014 "bpchar" "character" -1 b'S',
    Name NAME 19 1003 "name" "name" 64 b'S',
    Char CHAR 18 1002 "char" "\"char\"" 1 b'Z',
    Bytea BYTEA 17 1001 "bytea" "bytea" -1 b'U',
    Date DATE 1082 1182 "date" "date" 4 b'D',
    Time TIME 1083 1183 "time" "time without time zone" 8 b'D',
    Timestamp TIMESTAMP 1114 1115 "timestamp" "timestamp without time zone" 8 b'D',
    TimestampTz TIMESTAMPTZ 1184 1185 "timestamptz" "timestamp with time zone" 8 b'D',
    Interval INTERVAL 1186 1187 "interval" "interval" 16 b'T',
    Uuid UUID 2950 2951 "uuid" "uuid" 16 b'U',
    Inet INET 869 1041 "inet" "inet" -1 b'I',
    Json JSON 114 199 "json" "json" -1 b'U',
    Jsonb JSONB 3802 3807 "jsonb" "jsonb" -1 b'U',
    RegClass REGCLASS 2205 2210 "regclass" "regclass" 4 b'N',
    RegType REGTYPE 2206 2211 "regtype" "regtype" 4 b'N',
    RegProc REGPROC 24 1008 "regproc" "regproc" 4 b'N',
    RegProcedure REGPROCEDURE 2202 2207 "regprocedure" "regprocedure" 4 b'N',
    RegNamespace REGNAMESPACE 4089 4090 "regnamespace" "regnamespace" 4 b'N',
    Int2Vector INT2VECTOR 22 1006 "int2vector" "int2vector" -1 b'A',
    OidVector OIDVECTOR 30 1013 "oidvector" "oidvector" -1 b'A',
    Record RECORD 2249 2287 "record" "record" -1 b'P',
    TimeTz TIMETZ 1266 1270 "timetz" "time with time zone" 12 b'D',
    Bit BIT 1560 1561 "bit" "bit" -1 b'V',
    Varbit VARBIT 1562 1563 "varbit" "bit varying" -1 b'V',
    Cidr CIDR 650 651 "cidr" "cidr" -1 b'I',
    Macaddr MACADDR 829 1040 "macaddr" "macaddr" 6 b'U',
    Int4Range INT4RANGE 3904 3905 "int4range" "int4range" -1 b'R',
    Int8Range INT8RANGE 3926 3927 "int8range" "int8range" -1 b'R',
    NumRange NUMRANGE 3906 3907 "numrange" "numrange" -1 b'R',
    DateRange DATERANGE 3912 3913 "daterange" "daterange" -1 b'R',
    TsRange TSRANGE 3908 3909 "tsrange" "tsrange" -1 b'R',
    TsTzRange TSTZRANGE 3910 3911 "tstzrange" "tstzrange" -1 b'R',
    TsVector TSVECTOR 3614 3643 "tsvector" "tsvector" -1 b'U',
    TsQuery TSQUERY 3615 3645 "tsquery" "tsquery" -1 b'U',
    RegConfig REGCONFIG 3734 3735 "regconfig" "regconfig" 4 b'N',
    Citext CITEXT 16000 16001 "citext" "citext" -1 b'S',
    Refcursor REFCURSOR 1790 2201 "refcursor" "refcursor" -1 b'U',
    JsonPath JSONPATH 4072 4073 "jsonpath" "jsonpath" -1 b'U',
    Xid8 XID8 5069 271 "xid8" "xid8" 8 b'U',
    RegRole REGROLE 4096 4097 "regrole" "regrole" 4 b'N',
    Int4Multirange INT4MULTIRANGE 4451 6150 "int4multirange" "int4multirange" -1 b'R',
    Int8Multirange INT8MULTIRANGE 4536 6157 "int8multirange" "int8multirange" -1 b'R',
    NumMultirange NUMMULTIRANGE 4532 6151 "nummultirange" "nummultirange" -1 b'R',
    DateMultirange DATEMULTIRANGE 4535 6155 "datemultirange" "datemultirange" -1 b'R',
    TsMultirange TSMULTIRANGE 4533 6152 "tsmultirange" "tsmultirange" -1 b'R',
    TsTzMultirange TSTZMULTIRANGE 4534 6153 "tstzmultirange" "tstzmultirange" -1 b'R',
    Tid TID 27 1010 "tid" "tid" -1 b'U',
    Macaddr8 MACADDR8 774 775 "macaddr8" "macaddr8" 8 b'U',
    Ltree LTREE 16010 16011 "ltree" "ltree" -1 b'U',
    Lquery LQUERY 16012 16013 "lquery" "lquery" -1 b'U',
    Vector VECTOR 16020 16021 "vector" "vector" -1 b'U',
}

/// Each subtype, with its range type and its multirange type.
pub const RANGE_TYPES: [[SqlType; 3]; 6] = [
    [SqlType::INT4, SqlType::INT4RANGE, SqlType::INT4MULTIRANGE],
    [SqlType::INT8, SqlType::INT8RANGE, SqlType::INT8MULTIRANGE],
    [SqlType::NUMERIC, SqlType::NUMRANGE, SqlType::NUMMULTIRANGE],
    [SqlType::DATE, SqlType::DATERANGE, SqlType::DATEMULTIRANGE],
    [SqlType::TIMESTAMP, SqlType::TSRANGE, SqlType::TSMULTIRANGE],
    [SqlType::TIMESTAMPTZ, SqlType::TSTZRANGE, SqlType::TSTZMULTIRANGE],
];

impl BaseType {
    pub fn is_integer(self) -> bool {
        matches!(self, Self::Int2 | Self::Int4 | Self::Int8)
    }

    /// Returns true for `text`, `varchar`, `char(n)`, `name` and `citext`.
    pub fn is_string(self) -> bool {
        matches!(self, Self::Text | Self::Varchar | Self::Bpchar | Self::Name | Self::Citext)
    }

    /// Returns true for `bit` and `bit varying`.
    pub fn is_bit_string(self) -> bool {
        matches!(self, Self::Bit | Self::Varbit)
    }

    /// Returns the type of the bounds, if this is a range type.
    pub fn range_subtype(self) -> Option<SqlType> {
        RANGE_TYPES.iter().find(|[_, range, _]| range.base == self).map(|[subtype, ..]| *subtype)
    }

    /// Returns the type of the ranges, if this is a multirange type.
    pub fn range_of_multirange(self) -> Option<SqlType> {
        RANGE_TYPES.iter().find(|[.., multirange]| multirange.base == self).map(|[_, range, _]| *range)
    }

    /// Returns the extension that a database must have to use this type.
    pub fn extension(self) -> Option<&'static str> {
        match self {
            Self::Citext => Some("citext"),
            Self::Ltree | Self::Lquery => Some("ltree"),
            Self::Vector => Some("vector"),
            _ => None,
        }
    }

    /// Returns true for `record` and composite types.
    pub fn is_row(self) -> bool {
        matches!(self, Self::Record | Self::Composite(_))
    }

    /// Returns true for the types that only a schema can describe.
    pub fn is_user_defined(self) -> bool {
        matches!(self, Self::Enum(_) | Self::Composite(_))
    }

    /// Returns true for `oid` and its aliases.
    pub fn is_oid(self) -> bool {
        self == Self::Oid || self.is_oid_alias()
    }

    /// Returns true for the types whose values are OIDs that are shown as names.
    pub fn is_oid_alias(self) -> bool {
        matches!(
            self,
            Self::RegClass
                | Self::RegType
                | Self::RegProc
                | Self::RegProcedure
                | Self::RegNamespace
                | Self::RegRole
        )
    }

    /// Returns whether the text of a value may depend on the session, the time or the names in the schema.
    pub fn depends_on_session(self) -> bool {
        use BaseType::*;
        matches!(self, Date | Time | TimeTz | Timestamp | TimestampTz | Tid)
            || matches!(
                self,
                DateRange | TsRange | TsTzRange | DateMultirange | TsMultirange | TsTzMultirange
            )
            || self.is_oid_alias()
    }
}

/// The type of a value, without its modifier. It is serialized as its OID.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(into = "u32", try_from = "u32")]
pub struct SqlType {
    pub base: BaseType,
    pub is_array: bool,
}

impl SqlType {
    fn description(self) -> &'static Description {
        self.base.description()
    }

    /// Lists all built-in types, each followed by its array type if it has one.
    pub fn all() -> impl Iterator<Item = Self> {
        let bases = DESCRIPTIONS.iter().map(|description| Self::from(description.base));
        bases.flat_map(|base| [base, base.array()]).filter(|sql_type| sql_type.oid() != 0)
    }

    /// Returns the OID, which is zero for the arrays of `unknown` and `void`, since they do not exist.
    pub fn oid(self) -> u32 {
        match self.base {
            BaseType::Enum(oid) | BaseType::Composite(oid) => oid | u32::from(self.is_array),
            _ if self.is_array => self.description().array_oid,
            _ => self.description().oid,
        }
    }

    /// Returns whether a value is one row, and not an array of rows.
    pub fn is_row(self) -> bool {
        self.base.is_row() && !self.is_array
    }

    /// Returns the OID of the enum type, if this type is one or an array of one.
    pub fn enum_oid(self) -> Option<u32> {
        if let BaseType::Enum(oid) = self.base { Some(oid) } else { None }
    }

    /// Finds a built-in type. `try_from` also accepts every OID that a user's type could have.
    pub fn from_oid(oid: u32) -> Option<Self> {
        Self::all().find(|sql_type| sql_type.oid() == oid)
    }

    /// Finds a type by its name in `pg_type`, such as `int4` or `_int4`.
    pub fn from_name(name: &str) -> Option<Self> {
        Self::all().find(|sql_type| sql_type.name() == name)
    }

    /// Returns `pg_type.typname`.
    pub fn name(self) -> &'static str {
        &self.description().array_name[usize::from(!self.is_array)..]
    }

    /// Returns `pg_type.typlen`: the size in bytes, or a negative number if the size varies.
    pub fn length(self) -> i16 {
        if self.is_array { -1 } else { self.description().length }
    }

    /// Returns `pg_type.typcategory`.
    pub fn category(self) -> u8 {
        if self.is_array { b'A' } else { self.description().category }
    }

    /// Returns true if ambiguous expressions choose this type among those of its category.
    pub fn is_preferred(self) -> bool {
        matches!(
            self,
            Self::BOOL
                | Self::OID
                | Self::FLOAT8
                | Self::TEXT
                | Self::TIMESTAMPTZ
                | Self::INTERVAL
                | Self::INET
                | Self::VARBIT
        )
    }

    pub const fn array(self) -> Self {
        Self { base: self.base, is_array: true }
    }

    /// Returns the type of the elements of an array, an `int2vector` or an `oidvector`.
    pub fn element(self) -> Option<Self> {
        match self {
            Self { base, is_array: true } => Some(base.into()),
            Self::INT2VECTOR => Some(Self::INT2),
            Self::OIDVECTOR => Some(Self::OID),
            _ => None,
        }
    }

    /// Returns true if values of the type can be compared, sorted and grouped.
    pub fn is_comparable(self) -> bool {
        !matches!(self.base, BaseType::Json | BaseType::JsonPath | BaseType::Lquery | BaseType::Void)
    }

    /// Encodes the numbers in parentheses after a type's name as PostgreSQL's `typmod`. No numbers give -1.
    pub fn modifier(self, arguments: &[i64]) -> SqlResult<i32> {
        let invalid = |message: String| Err(SqlError::new(SqlState::INVALID_PARAMETER_VALUE, message));
        match (self.base, arguments) {
            (_, []) => Ok(-1),
            (BaseType::Varchar | BaseType::Bpchar, &[length]) => {
                let name = if self.base == BaseType::Varchar { "varchar" } else { "char" };
                match length {
                    ..1 => invalid(format!("length for type {name} must be at least 1")),
                    1..=MAX_TEXT_LENGTH => Ok(length as i32 + MODIFIER_OFFSET),
                    _ => invalid(format!("length for type {name} cannot exceed {MAX_TEXT_LENGTH}")),
                }
            }
            (BaseType::Bit | BaseType::Varbit, &[length]) => match length {
                ..1 => invalid(format!("length for type {} must be at least 1", self.base_name())),
                1..=MAX_TEXT_LENGTH => Ok(length as i32),
                _ => invalid(format!("length for type {} cannot exceed {MAX_TEXT_LENGTH}", self.base_name())),
            },
            (BaseType::Vector, &[dimensions]) => match dimensions {
                ..1 => invalid("dimensions for type vector must be at least 1".into()),
                1..=MAX_DIMENSIONS => Ok(dimensions as i32),
                _ => invalid(format!("dimensions for type vector cannot exceed {MAX_DIMENSIONS}")),
            },
            (BaseType::Numeric, &[precision]) => self.modifier(&[precision, 0]),
            (BaseType::Numeric, &[precision, scale]) => {
                if !(1..=1000).contains(&precision) {
                    invalid(format!("NUMERIC precision {precision} must be between 1 and 1000"))
                } else if !(-1000..=1000).contains(&scale) {
                    invalid(format!("NUMERIC scale {scale} must be between -1000 and 1000"))
                } else {
                    Ok((precision << 16 | scale & 0x7ff) as i32 + MODIFIER_OFFSET)
                }
            }
            (BaseType::Numeric, _) => invalid("invalid NUMERIC type modifier".into()),
            (BaseType::Interval, &[fields, precision @ 0..=NO_PRECISION])
                if INTERVAL_FIELDS.iter().any(|own| own.1 == fields) =>
            {
                Ok((fields << 16
                    | if precision == NO_PRECISION {
                        precision
                    } else {
                        precision.min(MAX_TIME_PRECISION.into())
                    }) as i32)
            }
            (_, &[precision]) if self.has_time_precision() => {
                if precision < 0 {
                    let name = self.base_name().to_ascii_uppercase();
                    return invalid(format!("{name}({precision}) precision must not be negative"));
                }
                let fields = if self.base == BaseType::Interval { ALL_INTERVAL_FIELDS } else { 0 };
                Ok(fields | precision.min(MAX_TIME_PRECISION.into()) as i32)
            }
            _ if self.has_time_precision()
                || matches!(
                    self.base,
                    BaseType::Varchar
                        | BaseType::Bpchar
                        | BaseType::Bit
                        | BaseType::Varbit
                        | BaseType::Vector
                ) =>
            {
                invalid("invalid type modifier".into())
            }
            _ => {
                let message = format!("type modifier is not allowed for type \"{}\"", self.base_name());
                Err(SqlError::new(SqlState::SYNTAX_ERROR, message))
            }
        }
    }

    fn base_name(self) -> &'static str {
        Self::from(self.base).name()
    }

    fn has_time_precision(self) -> bool {
        matches!(
            self.base,
            BaseType::Time
                | BaseType::TimeTz
                | BaseType::Timestamp
                | BaseType::TimestampTz
                | BaseType::Interval
        )
    }

    /// Formats the type's name as PostgreSQL's `format_type` does.
    pub fn display(self, modifier: i32) -> String {
        let name = self.description().sql_name;
        let mut text = match self.base {
            BaseType::Enum(oid) | BaseType::Composite(oid) => format!("{name}({oid})"),
            BaseType::Varchar | BaseType::Bpchar if modifier > MODIFIER_OFFSET => {
                format!("{name}({})", modifier - MODIFIER_OFFSET)
            }
            BaseType::Bit | BaseType::Varbit | BaseType::Vector if modifier > 0 => {
                format!("{name}({modifier})")
            }
            BaseType::Numeric if modifier >= MODIFIER_OFFSET => {
                let (precision, scale) = precision_and_scale(modifier);
                format!("{name}({precision},{scale})")
            }
            BaseType::Interval
                if let Some((fields, _)) =
                    INTERVAL_FIELDS.iter().find(|own| own.1 == i64::from(modifier >> 16)) =>
            {
                let precision =
                    Some(i64::from(modifier) & NO_PRECISION).filter(|digits| *digits != NO_PRECISION);
                format!("{name} {fields}{}", precision.map_or(String::new(), |digits| format!("({digits})")))
            }
            _ if self.has_time_precision() && modifier >= 0 => {
                let (first_word, rest) = name.split_at(name.find(' ').unwrap_or(name.len()));
                format!("{first_word}({}){rest}", modifier & 0xffff)
            }
            _ => name.to_owned(),
        };
        if self.is_array {
            text.push_str("[]");
        }
        text
    }
}

/// Decodes the modifier of a `numeric`, whose lowest 11 bits hold a signed scale.
pub fn precision_and_scale(modifier: i32) -> (i32, i32) {
    let bits = modifier.saturating_sub(MODIFIER_OFFSET);
    (bits >> 16, ((bits & 0x7ff) ^ 0x400) - 0x400)
}

impl fmt::Display for SqlType {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str(&self.display(-1))
    }
}

impl From<BaseType> for SqlType {
    fn from(base: BaseType) -> Self {
        Self { base, is_array: false }
    }
}

impl From<SqlType> for u32 {
    fn from(sql_type: SqlType) -> Self {
        sql_type.oid()
    }
}

impl TryFrom<u32> for SqlType {
    type Error = SqlError;

    fn try_from(oid: u32) -> SqlResult<Self> {
        if oid >= FIRST_ENUM_OID {
            let base = if COMPOSITE_OIDS.contains(&oid) { BaseType::Composite } else { BaseType::Enum };
            return Ok(Self { base: base(oid & !1), is_array: oid & 1 == 1 });
        }
        Self::from_oid(oid).ok_or_else(|| SqlError::undefined_type(oid))
    }
}
