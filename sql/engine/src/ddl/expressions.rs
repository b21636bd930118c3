//! Plans, inspects and edits the expressions that definitions store as text.

use std::collections::BTreeMap;

use sql_syntax::{
    ast::{Expr, ExprKind, Literal, TypeName},
    parse_expression,
};
use sql_types::{SqlError, SqlResult, SqlState, SqlType, quote_identifier};

use super::change::{Change, without_position};
use crate::{
    binder::bind_row_expression,
    plan::Scalar,
    schema::{EnumType, Table},
};

/// Limits the places that [`end_of`] tries, because each try parses the text up to that place.
const MAX_TRIED_ENDS: usize = 512;

pub(super) fn parse_stored(text: &str) -> SqlResult<Expr> {
    parse_expression(text).map_err(without_position)
}

/// Plans an expression over the columns of `table`. `clause` names the kind of expression in errors, in the
/// plural. `mismatch` builds the error for a result that does not convert to `target`, from the name of the
/// result's type.
pub(super) fn plan_expression(
    change: &Change<'_, '_>,
    table: Option<&Table>,
    expression: &Expr,
    target: (SqlType, i32),
    clause: &'static str,
    mismatch: impl FnOnce(&str) -> SqlError,
) -> SqlResult<Scalar> {
    bind_row_expression(change.state, table, expression, target, clause).map_err(|mut error| {
        let prefix = format!("the value is of type {} but expression is of type ", target.0);
        if let Some(found) = error.message.strip_prefix(&prefix) {
            return mismatch(found);
        }
        // PostgreSQL uses the singular in this one message.
        if error.code == SqlState::FEATURE_NOT_SUPPORTED && error.message.ends_with(clause) {
            error.message.pop();
        }
        error
    })
}

/// Lists an expression and its parts. It does not enter subqueries and the clauses of aggregates, which
/// stored expressions cannot have.
pub(super) fn parts(expression: &Expr) -> Vec<&Expr> {
    let mut found = Vec::new();
    let mut pending = vec![expression];
    while let Some(part) = pending.pop() {
        found.push(part);
        match &part.kind {
            ExprKind::Literal(_)
            | ExprKind::Parameter(_)
            | ExprKind::Column(_)
            | ExprKind::Star(_)
            | ExprKind::Default
            | ExprKind::Exists(_)
            | ExprKind::Subquery(_)
            | ExprKind::ArrayQuery(_) => {}
            ExprKind::Not(operand)
            | ExprKind::Is { operand, .. }
            | ExprKind::Cast { operand, .. }
            | ExprKind::QuantifiedQuery { left: operand, .. } => pending.push(operand),
            ExprKind::IsDistinct { left, right, .. }
            | ExprKind::QuantifiedArray { left, array: right, .. }
            | ExprKind::Subscript { array: left, index: right } => pending.extend([&**left, right]),
            ExprKind::And(list) | ExprKind::Or(list) | ExprKind::Array(list) | ExprKind::Row(list) => {
                pending.extend(list);
            }
            ExprKind::Operator { left, right, .. } => {
                pending.extend(left.as_deref().into_iter().chain([&**right]))
            }
            ExprKind::Between { operand, low, high, .. } => pending.extend([&**operand, low, high]),
            ExprKind::InList { operand, list, .. } => pending.extend(list.iter().chain([&**operand])),
            ExprKind::Case { operand, branches, otherwise } => {
                pending.extend(operand.iter().chain(otherwise).map(Box::as_ref));
                pending.extend(branches.iter().flat_map(|(when, then)| [when, then]));
            }
            ExprKind::Slice { array, lower, upper } => {
                pending.extend(lower.iter().chain(upper).chain([array]).map(Box::as_ref));
            }
            ExprKind::Call(call) => pending.extend(&call.arguments),
        }
    }
    found
}

/// Returns the column's name if the expression is a reference to a column.
pub(super) fn column_name(expression: &Expr) -> Option<&str> {
    match &expression.kind {
        ExprKind::Column(names) => names.last().map(String::as_str),
        _ => None,
    }
}

/// Lists the references to columns with the columns' names, in the order of the text.
pub(super) fn column_references(expression: &Expr) -> Vec<(usize, &str)> {
    let references =
        parts(expression).into_iter().filter_map(|part| Some((part.position, column_name(part)?)));
    let mut references: Vec<_> = references.collect();
    references.sort_unstable();
    references
}

pub(super) fn uses_column(text: &str, column: &str) -> SqlResult<bool> {
    Ok(parts(&parse_stored(text)?).into_iter().any(|part| column_name(part) == Some(column)))
}

/// Lists the enum types to which a stored expression casts, with their names in the order of the text.
pub(super) fn enum_casts<'a>(
    change: &'a Change<'_, '_>,
    text: &str,
) -> SqlResult<Vec<(TypeName, &'a EnumType)>> {
    let mut casts = Vec::new();
    for part in parts(&parse_stored(text)?) {
        if let ExprKind::Cast { type_name, .. } = &part.kind
            && let Some(sql_type) = change.schema.find_type(&type_name.name, change.state.search_path())
        {
            casts.extend(change.schema.enum_of(sql_type).map(|found| (TypeName::clone(type_name), found)));
        }
    }
    casts.sort_by_key(|(name, _)| name.position);
    Ok(casts)
}

/// Returns the literal and its value if the expression is `nextval('name')` or `nextval('name'::regclass)`.
pub(super) fn nextval_argument(expression: &Expr) -> Option<(&Expr, &str)> {
    let ExprKind::Call(call) = &expression.kind else { return None };
    let is_nextval = call.name.name == "nextval"
        && call.name.schema.as_ref().is_none_or(|namespace| namespace == "pg_catalog")
        && !call.is_distinct
        && call.order_by.is_empty()
        && call.filter.is_none()
        && call.over.is_none();
    let [argument] = &call.arguments[..] else { return None };
    let literal = match &argument.kind {
        ExprKind::Cast { operand, type_name } if type_name.name == "regclass" && !type_name.is_array => {
            operand
        }
        _ => argument,
    };
    match &literal.kind {
        ExprKind::Literal(Literal::String(name)) if is_nextval => Some((literal, name)),
        _ => None,
    }
}

/// Removes the table's name from references to columns, so that the text stays valid when the table is
/// renamed.
pub(super) fn unqualify_columns(text: &str) -> SqlResult<String> {
    replace_parts(text, |part| match &part.kind {
        ExprKind::Column(names) if names.len() > 1 => Some((part, quote_identifier(names.last()?))),
        _ => None,
    })
}

pub(super) fn rename_column(text: &str, old: &str, new: &str) -> SqlResult<String> {
    replace_parts(text, |part| (column_name(part) == Some(old)).then(|| (part, quote_identifier(new))))
}

/// Edits the text of an expression. `replace` sees each part, and may return a column or literal with its new
/// text.
pub(super) fn replace_parts(
    text: &str,
    replace: impl Fn(&Expr) -> Option<(&Expr, String)>,
) -> SqlResult<String> {
    let expression = parse_stored(text)?;
    let replacements: BTreeMap<usize, (&Expr, String)> =
        parts(&expression).into_iter().filter_map(replace).map(|found| (found.0.position, found)).collect();
    let unsupported = || SqlError::unsupported("changing a name that is spelled this way in an expression");
    let mut edited = String::new();
    let mut copied = 0;
    for (start, (part, replacement)) in replacements {
        edited.push_str(text.get(copied..start).ok_or_else(unsupported)?);
        copied = end_of(text, part).ok_or_else(unsupported)?;
        // A quoted name needs no space before or after a keyword, but its replacement may.
        let space = |neighbor: Option<char>| if neighbor.is_some_and(is_word_character) { " " } else { "" };
        let (before, after) = (space(edited.chars().next_back()), space(text[copied..].chars().next()));
        edited.extend([before, &replacement, after]);
    }
    Ok(edited + &text[copied..])
}

fn is_word_character(character: char) -> bool {
    character.is_ascii_alphanumeric() || matches!(character, '_' | '$') || !character.is_ascii()
}

/// Returns where a column or literal ends in the text. The syntax tree records only start positions, so this
/// function parses the text up to each possible end.
fn end_of(text: &str, part: &Expr) -> Option<usize> {
    let rest = text.get(part.position..)?;
    let mut ends = rest
        .char_indices()
        .map(|(offset, character)| (offset + character.len_utf8(), character))
        .filter(|&(end, last)| {
            matches!(last, '"' | '\'')
                || is_word_character(last) && !rest[end..].starts_with(is_word_character)
        })
        .take(MAX_TRIED_ENDS);
    let (end, _) =
        ends.find(|&(end, _)| parse_expression(&rest[..end]).is_ok_and(|found| found.kind == part.kind))?;
    Some(part.position + end)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn renaming_changes_only_references_to_the_column() {
        let renamed = |text| rename_column(text, "a", "New").unwrap();
        assert_eq!(renamed("A > 0 AND ab <> 'a' AND a(a) /* a */ IS NULL"), {
            "\"New\" > 0 AND ab <> 'a' AND a(\"New\") /* a */ IS NULL"
        });
        assert_eq!(renamed("CASE WHEN é THEN \"a\"::a END"), "CASE WHEN é THEN \"New\"::a END");
        assert_eq!(rename_column("NOT\"a\"IS NULL", "a", "b").unwrap(), "NOT b IS NULL");
    }

    #[test]
    fn qualifiers_are_removed() {
        assert_eq!(unqualify_columns("t.a < s . /* . */ t.\"B\"\"\" + c").unwrap(), "a < \"B\"\"\" + c");
    }
}
