//! Parses the types of GoogleSQL, in expressions and in the definitions of columns.

use sql_types::{SqlError, SqlResult, SqlState, SqlType, TypeTree};

use super::{integer, list_until};
use crate::{
    ast::TypeName,
    parser::{Parser, invalid},
};

/// Maximum length of a column, as in Spanner: characters for `STRING`, and bytes for `BYTES`.
const MAX_STRING_LENGTH: i64 = 2_621_440;
const MAX_BYTES_LENGTH: i64 = 10_485_760;

/// Returns the type that one word in lower case names.
pub(super) fn scalar_type(word: &str) -> Option<SqlType> {
    Some(match word {
        "bool" | "boolean" => SqlType::BOOL,
        "int64" => SqlType::INT8,
        "float32" => SqlType::FLOAT4,
        "float64" | "double" => SqlType::FLOAT8,
        "numeric" => SqlType::NUMERIC,
        "string" => SqlType::TEXT,
        "bytes" => SqlType::BYTEA,
        "date" => SqlType::DATE,
        "timestamp" => SqlType::TIMESTAMPTZ,
        "json" => SqlType::JSON,
        "uuid" => SqlType::UUID,
        _ => return None,
    })
}

fn scalar(parser: &mut Parser<'_>) -> SqlResult<SqlType> {
    parser.refuse_any("the type ", &["interval", "tokenlist"])?;
    if parser.peek_at(1) == "." {
        return Err(parser.unsupported("a protocol buffer as a type"));
    }
    scalar_type(parser.peek()).ok_or_else(|| parser.syntax_error()).inspect(|_| parser.skip(1))
}

pub(super) fn data_type(parser: &mut Parser<'_>) -> SqlResult<TypeTree> {
    parser.nest(1, |parser| {
        if parser.eat_clause("array", "<")? {
            if parser.peek() == "array" {
                return Err(invalid("arrays of arrays are not supported", parser.position()));
            }
            let element = data_type(parser)?;
            parser.expect(">").map(|()| TypeTree { sql_type: element.sql_type.array(), ..element })
        } else if parser.eat_phrase("struct <>") {
            Ok(SqlType::RECORD.into())
        } else if parser.eat_clause("struct", "<")? {
            Ok(TypeTree { sql_type: SqlType::RECORD, fields: list_until(parser, ">", field)? })
        } else {
            scalar(parser).map(TypeTree::from)
        }
    })
}

fn field(parser: &mut Parser<'_>) -> SqlResult<(String, TypeTree)> {
    let has_name = !matches!(parser.peek_at(1), "," | ">" | "<" | "<>");
    Ok((if has_name { parser.parse_name()? } else { String::new() }, data_type(parser)?))
}

/// Parses the type of a column. A string or bytes with a limit have it as their modifier.
pub(super) fn column_type(parser: &mut Parser<'_>) -> SqlResult<TypeName> {
    let (position, is_array) = (parser.position(), parser.eat_clause("array", "<")?);
    let (sql_type, mut modifiers) = (scalar(parser)?, Vec::new());
    if matches!(sql_type, SqlType::TEXT | SqlType::BYTEA) {
        parser.expect("(")?;
        if !parser.eat("max") {
            modifiers.push(
                integer(parser)?
                    .parse()
                    .map_err(|_| invalid("the length must be a number or MAX", position))?,
            );
        }
        parser.expect(")")?;
    }
    let longest = if sql_type == SqlType::TEXT { MAX_STRING_LENGTH } else { MAX_BYTES_LENGTH };
    if modifiers.iter().any(|length| !(1..=longest).contains(length)) {
        return Err(SqlError::new(
            SqlState::INVALID_PARAMETER_VALUE,
            format!("the length must be from 1 to {longest}"),
        )
        .at(position));
    }
    if is_array {
        parser.expect(">")?;
        parser.refuse("( vector_length", "vector search")?;
    }
    Ok(TypeName { name: sql_type.name().to_owned(), modifiers, is_array, position })
}
