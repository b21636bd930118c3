//! Converts between the types of SQL and those of Spanner.

use sql_types::{BaseType, SqlError, SqlResult, SqlType, TypeTree};

use crate::{
    messages::{StructField, StructType, Type},
    wire::malformed,
};

const STRING: i32 = 6;
const ARRAY: i32 = 8;
const STRUCT: i32 = 9;
const PG_OID: i32 = 4;

/// The code and the annotation of each type. The first type with a code is the one that a parameter gets.
const TYPES: [(BaseType, i32, i32); 17] = [
    (BaseType::Bool, 1, 0),
    (BaseType::Int8, 2, 0),
    (BaseType::Int4, 2, 0),
    (BaseType::Int2, 2, 0),
    (BaseType::Oid, 2, PG_OID),
    (BaseType::Float8, 3, 0),
    (BaseType::TimestampTz, 4, 0),
    (BaseType::Timestamp, 4, 0),
    (BaseType::Date, 5, 0),
    (BaseType::Text, STRING, 0),
    (BaseType::Bytea, 7, 0),
    (BaseType::Numeric, 10, 2),
    (BaseType::Jsonb, 11, 3),
    (BaseType::Json, 11, 3),
    (BaseType::Float4, 15, 0),
    (BaseType::Interval, 16, 0),
    (BaseType::Uuid, 17, 0),
];

/// Returns the type that clients see. It is `STRING` for the types that Spanner lacks.
pub(crate) fn type_of(sql_type: SqlType, fields: &[(String, TypeTree)], is_googlesql: bool) -> Type {
    if sql_type.is_array {
        let element = type_of(sql_type.base.into(), fields, is_googlesql);
        return Type { code: ARRAY, array_element_type: Some(Box::new(element)), ..Type::default() };
    } else if sql_type == SqlType::RECORD && is_googlesql {
        let fields = fields
            .iter()
            .map(|(name, tree)| field_of(name, type_of(tree.sql_type, &tree.fields, true)))
            .collect();
        return Type { code: STRUCT, struct_type: Some(StructType { fields }), ..Type::default() };
    }
    let found = TYPES.iter().find(|(base, ..)| *base == sql_type.base);
    let (code, annotation) = found.map_or((STRING, 0), |(_, code, annotation)| (*code, *annotation));
    Type { code, type_annotation: if is_googlesql { 0 } else { annotation }, ..Type::default() }
}

/// Returns the JSON by which the records of a change stream name the type of a column.
pub(crate) fn type_json(column: &Type) -> String {
    const CODES: &str = "- BOOL INT64 FLOAT64 TIMESTAMP DATE STRING BYTES ARRAY STRUCT NUMERIC JSON - PROTO ENUM FLOAT32 INTERVAL UUID";
    let element = column
        .array_element_type
        .as_ref()
        .map_or(String::new(), |element| format!(r#""array_element_type":{},"#, type_json(element)));
    let annotation = match column.type_annotation {
        0 => String::new(),
        number => {
            format!(r#","type_annotation":"{}""#, ["PG_NUMERIC", "PG_JSONB", "PG_OID"][number as usize - 2])
        }
    };
    format!(
        r#"{{{element}"code":"{}"{annotation}}}"#,
        CODES.split(' ').nth(column.code as usize).unwrap_or_default()
    )
}

pub(crate) fn field_of(name: &str, field_type: Type) -> StructField {
    StructField { name: name.to_owned(), field_type: Some(field_type) }
}

/// Returns the type that a client has declared for a parameter, or `None` if it is unspecified.
pub(crate) fn declared_type(declared: &Type, is_googlesql: bool) -> SqlResult<Option<TypeTree>> {
    let missing = || SqlError::unsupported(format_args!("a parameter with the type code {}", declared.code));
    let sql_type = match (declared.code, &declared.array_element_type) {
        (0, _) => return Ok(None),
        (ARRAY, Some(element)) if element.code != ARRAY => {
            return Ok(declared_type(element, is_googlesql)?
                .map(|tree| TypeTree { sql_type: tree.sql_type.array(), ..tree }));
        }
        (ARRAY, _) => {
            return Err(malformed("an array needs a type for its elements, which cannot be arrays"));
        }
        (STRUCT, _) if is_googlesql => {
            let field = |StructField { name, field_type }: &StructField| {
                let tree = field_type.as_ref().map(|own| declared_type(own, true)).transpose()?.flatten();
                Ok((name.clone(), tree.ok_or_else(|| malformed("a field of a struct has no type"))?))
            };
            let fields = declared
                .struct_type
                .iter()
                .flat_map(|own| &own.fields)
                .map(field)
                .collect::<SqlResult<_>>()?;
            return Ok(Some(TypeTree { sql_type: SqlType::RECORD, fields }));
        }
        (code, _) => {
            let is_oid = declared.type_annotation == PG_OID && !is_googlesql;
            TYPES
                .iter()
                .find(|own| own.1 == code && (own.2 == PG_OID) == is_oid)
                .ok_or_else(missing)?
                .0
                .into()
        }
    };
    match sql_type {
        SqlType::JSONB if is_googlesql => Ok(Some(SqlType::JSON.into())),
        SqlType::INTERVAL if is_googlesql => Err(missing()),
        _ => Ok(Some(sql_type.into())),
    }
}
