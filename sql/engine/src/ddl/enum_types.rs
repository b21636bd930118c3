//! Creates, extends, renames and drops enum types.

use std::{collections::BTreeSet, sync::Arc};

use sql_syntax::ast::{ObjectKind, QualifiedName};
use sql_types::{SqlError, SqlResult, SqlState, SqlType};

use super::{
    change::{Change, duplicate_type},
    dependencies::Object,
    drop::drop_objects,
    owners::new_access,
};
use crate::{
    interruption::RunResult,
    schema::{EnumLabel, EnumType, Relation},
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
    let namespace = change.creation_namespace(name)?;
    check_name(change, namespace, &name.name)?;
    // The type needs an even OID, and its array type the next one.
    let mut oid = change.new_oid(namespace)?;
    while let next = change.new_oid(namespace)?
        && (oid % 2 == 1 || next != oid + 1)
    {
        oid = next;
    }
    let (mut labels, mut seen) = (Vec::new(), BTreeSet::new());
    for (text, number) in texts.iter().zip(0..) {
        check_label(text, labels.len())?;
        if !seen.insert(text) {
            return Err(SqlError::new(SqlState::UNIQUE_VIOLATION, duplicate_label(text)).into());
        }
        labels.push(EnumLabel {
            oid: change.new_oid(namespace)?,
            text: text.clone(),
            rank: number * RANK_STEP,
        });
    }
    let access = new_access(change, ObjectKind::Type, namespace)?;
    change.schema.enums.insert(
        oid,
        Arc::new(EnumType { oid, namespace, name: name.name.clone(), labels, comment: None, access }),
    );
    Ok(())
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
    let mut enum_type = require(change, name)?.clone();
    let labels = &mut enum_type.labels;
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
    labels.insert(place, EnumLabel { oid: change.new_oid(enum_type.oid)?, text: text.into(), rank });
    change.schema.enums.insert(enum_type.oid, Arc::new(enum_type));
    Ok(())
}

pub(super) fn rename_label(
    change: &mut Change<'_, '_>,
    name: &QualifiedName,
    text: &str,
    new_text: &str,
) -> SqlResult<()> {
    let mut enum_type = require(change, name)?.clone();
    check_label(new_text, 0)?;
    let find = |text: &str| enum_type.labels.iter().position(|label| label.text == text);
    let place = find(text).ok_or_else(|| undefined_label(text))?;
    if find(new_text).is_some() {
        return Err(SqlError::new(SqlState::DUPLICATE_OBJECT, duplicate_label(new_text)));
    }
    enum_type.labels[place].text = new_text.into();
    change.schema.enums.insert(enum_type.oid, Arc::new(enum_type));
    Ok(())
}

pub(super) fn rename_type(
    change: &mut Change<'_, '_>,
    name: &QualifiedName,
    new_name: &str,
) -> SqlResult<()> {
    let renamed = EnumType { name: new_name.into(), ..require(change, name)?.clone() };
    check_name(change, renamed.namespace, new_name)?;
    change.schema.enums.insert(renamed.oid, Arc::new(renamed));
    Ok(())
}

pub(super) fn drop_types(
    change: &mut Change<'_, '_>,
    names: &[QualifiedName],
    if_exists: bool,
    cascade: bool,
) -> RunResult<()> {
    let mut targets = Vec::new();
    for name in names {
        match require(change, name) {
            Ok(found) => targets.push(Object::Type(found.oid)),
            Err(error) => change.skip_or_fail(
                if_exists
                    && ![SqlState::WRONG_OBJECT_TYPE, SqlState::INSUFFICIENT_PRIVILEGE].contains(&error.code),
                error,
            )?,
        }
    }
    drop_objects(change, &targets, cascade)
}

/// Finds a type that the client owns.
pub(super) fn require<'a>(change: &'a Change<'_, '_>, name: &QualifiedName) -> SqlResult<&'a EnumType> {
    let is_built_in = name.schema.as_ref().is_none_or(|schema| schema == "pg_catalog")
        && SqlType::from_name(&name.name).is_some();
    if is_built_in {
        return Err(SqlError::new(SqlState::WRONG_OBJECT_TYPE, format!("{} is not an enum", name.name)));
    }
    let found = change.schema.find_enum(name, change.state.search_path()).ok_or_else(|| {
        let missing =
            SqlError::new(SqlState::UNDEFINED_OBJECT, format!("type \"{}\" does not exist", name.name));
        change.missing_namespace(name).unwrap_or(missing)
    })?;
    change.require_owner(found.oid).map(|()| found)
}

/// Fails if the name is in use. In PostgreSQL, each table is also a type.
fn check_name(change: &Change<'_, '_>, namespace: u32, name: &str) -> SqlResult<()> {
    if matches!(change.schema.relation_in(namespace, name), Some(Relation::Table(_))) {
        return Err(duplicate_type(name));
    }
    change.check_type_name(namespace, name)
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
