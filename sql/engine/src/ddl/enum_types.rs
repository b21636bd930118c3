//! Creates enum types, and adds and renames their labels.

use std::collections::BTreeSet;

use sql_syntax::ast::QualifiedName;
use sql_types::{SqlError, SqlResult, SqlState};

use super::{
    change::Change,
    user_types::{add_type, kind_mut, require, wrong_type},
};
use crate::{
    interruption::RunResult,
    schema::{EnumLabel, TypeKind},
};

const MAX_LABEL_BYTES: usize = 63;
/// Limits the labels of one type, because looking one up compares it with all of them.
const MAX_LABELS: usize = 10_000;
/// The distance between the ranks of labels that are added at an end. A label between two others halves it.
const RANK_STEP: i64 = 1 << 48;

pub(super) fn create_enum(
    change: &mut Change<'_, '_>,
    name: &QualifiedName,
    texts: &[String],
) -> RunResult<()> {
    let oid = add_type(change, name, TypeKind::Enum(Vec::new()))?;
    let (mut labels, mut seen) = (Vec::new(), BTreeSet::new());
    for (text, number) in texts.iter().zip(0..) {
        check_label(text, labels.len())?;
        if !seen.insert(text) {
            return Err(SqlError::new(SqlState::UNIQUE_VIOLATION, duplicate_label(text)).into());
        }
        labels.push(EnumLabel { oid: change.new_oid(oid)?, text: text.clone(), rank: number * RANK_STEP });
    }
    *kind_mut(change, oid)? = TypeKind::Enum(labels);
    Ok(())
}

/// Returns the OID and the labels of an enum type that the client owns.
fn require_enum(change: &Change<'_, '_>, name: &QualifiedName) -> SqlResult<(u32, Vec<EnumLabel>)> {
    let found = require(change, name)?;
    if let TypeKind::Enum(labels) = &found.kind {
        Ok((found.oid, labels.clone()))
    } else {
        Err(wrong_type(name, "an enum"))
    }
}

/// Adds a label before or after `neighbor`, or else at the end.
pub(super) fn add_label(
    change: &mut Change<'_, '_>,
    name: &QualifiedName,
    text: &str,
    if_not_exists: bool,
    neighbor: Option<&str>,
    is_before: bool,
) -> RunResult<()> {
    let (oid, mut labels) = require_enum(change, name)?;
    let find = |text: &str| labels.iter().position(|label| label.text == text);
    if find(text).is_some() {
        return Ok(change.skip_or_fail(
            if_not_exists,
            SqlError::new(SqlState::DUPLICATE_OBJECT, duplicate_label(text)),
        )?);
    }
    check_label(text, labels.len())?;
    let place = match neighbor {
        None => labels.len(),
        Some(neighbor) => find(neighbor).ok_or_else(|| undefined_label(neighbor))? + usize::from(!is_before),
    };
    let rank = match (labels[..place].last(), labels.get(place)) {
        (None, None) => 0,
        (Some(last), None) => last.rank + RANK_STEP,
        (None, Some(first)) => first.rank - RANK_STEP,
        (Some(lower), Some(upper)) if upper.rank - lower.rank > 1 => lower.rank.midpoint(upper.rank),
        _ => return Err(SqlError::unsupported("adding so many enum labels at the same place").into()),
    };
    labels.insert(place, EnumLabel { oid: change.new_oid(oid)?, text: text.into(), rank });
    change.executor.note_new_label(labels[place].oid);
    *kind_mut(change, oid)? = TypeKind::Enum(labels);
    Ok(())
}

pub(super) fn rename_label(
    change: &mut Change<'_, '_>,
    name: &QualifiedName,
    text: &str,
    new_text: &str,
) -> SqlResult<()> {
    let (oid, mut labels) = require_enum(change, name)?;
    check_label(new_text, 0)?;
    let find = |text: &str| labels.iter().position(|label| label.text == text);
    let place = find(text).ok_or_else(|| undefined_label(text))?;
    if find(new_text).is_some() {
        return Err(SqlError::new(SqlState::DUPLICATE_OBJECT, duplicate_label(new_text)));
    }
    labels[place].text = new_text.into();
    *kind_mut(change, oid)? = TypeKind::Enum(labels);
    Ok(())
}

/// Checks a new label of a type that has `count` labels.
fn check_label(text: &str, count: usize) -> SqlResult<()> {
    if text.len() > MAX_LABEL_BYTES {
        return Err(SqlError::new(SqlState::INVALID_NAME, format!("invalid enum label \"{text}\""))
            .with_detail(format!("Labels must be {MAX_LABEL_BYTES} bytes or less.")));
    }
    if count >= MAX_LABELS {
        let message = format!("an enum type can have at most {MAX_LABELS} labels");
        return Err(SqlError::new(SqlState::PROGRAM_LIMIT_EXCEEDED, message));
    }
    Ok(())
}

fn undefined_label(text: &str) -> SqlError {
    SqlError::new(SqlState::INVALID_PARAMETER_VALUE, format!("\"{text}\" is not an existing enum label"))
}

fn duplicate_label(text: &str) -> String {
    format!("enum label \"{text}\" already exists")
}
