//! Reads the preconditions of a request, and evaluates those of reads. The commit of a write evaluates the others.

use api::{NumberCondition, ObjectError, ObjectVersion, WriteConditions};
use http::StatusCode;
use protocol_common::http_text;

use crate::{
    failure::{Failure, Outcome, not_implemented},
    request::Request,
    resource,
};

/// Reads the parameters `ifNAMEMatch` and `ifNAMENotMatch`.
pub(crate) fn of_number(request: &Request, name: &str) -> Outcome<NumberCondition> {
    Ok(NumberCondition {
        equals: request.number(&format!("if{name}Match"))?,
        differs: request.number(&format!("if{name}NotMatch"))?,
    })
}

/// Returns the conditions on the object of a request. With the prefix `Source`, returns those on its source.
fn with_prefix(request: &Request, prefix: &str) -> Outcome<WriteConditions> {
    let (generation, metageneration) = (
        of_number(request, &format!("{prefix}Generation"))?,
        of_number(request, &format!("{prefix}Metageneration"))?,
    );
    Ok(WriteConditions { generation, metageneration, ..WriteConditions::default() })
}

/// Returns the conditions in the parameters and in the headers of the XML API.
fn of_object(request: &Request) -> Outcome<WriteConditions> {
    let mut conditions = with_prefix(request, "")?;
    conditions.generation.equals =
        conditions.generation.equals.or(request.number("x-goog-if-generation-match")?);
    conditions.metageneration.equals =
        conditions.metageneration.equals.or(request.number("x-goog-if-metageneration-match")?);
    Ok(conditions)
}

pub(crate) fn of_write(request: &Request) -> Outcome<WriteConditions> {
    refuse_etags(request)?;
    of_object(request)
}

/// Refuses the conditions of HTTP, which only reads evaluate.
pub(crate) fn refuse_etags(request: &Request) -> Outcome<()> {
    if request.header("if-match").or(request.header("if-none-match")).is_some() {
        return Err(not_implemented("conditions on ETags in a change; use generations"));
    }
    Ok(())
}

pub(crate) fn of_source(request: &Request) -> Outcome<WriteConditions> {
    with_prefix(request, "Source")
}

/// Returns the conditions that are true only while a version is as it was found.
pub(crate) fn unchanged(version: &ObjectVersion) -> WriteConditions {
    let equal = |number| NumberCondition { equals: Some(number), differs: None };
    WriteConditions {
        generation: equal(version.generation),
        metageneration: equal(version.metageneration()),
        ..WriteConditions::default()
    }
}

/// Makes the commit check the conditions on a source that the write replaces. Otherwise, another write could get lost.
pub(crate) fn add_source(
    write: &mut api::ObjectWrite,
    source: &api::ObjectName,
    conditions: &WriteConditions,
    version: &ObjectVersion,
) -> Outcome<()> {
    check(conditions, version)?;
    if *source == write.name && *conditions != WriteConditions::default() {
        check(&write.conditions, version)?;
        write.conditions = unchanged(version);
    }
    Ok(())
}

/// Fails with 412 unless the conditions are true for a version.
pub(crate) fn check(conditions: &WriteConditions, version: &ObjectVersion) -> Outcome<()> {
    let holds = conditions.generation.holds(Some(version.generation))
        && conditions.metageneration.holds(Some(version.metageneration()));
    if holds { Ok(()) } else { Err(ObjectError::ConditionFailed.into()) }
}

/// Checks the conditions of a read, each with its number, and those on the ETags. A false "not match" gives 304.
pub(crate) fn check_read(
    request: &Request,
    numbers: &[(NumberCondition, u64)],
    etags: &[&str],
) -> Outcome<()> {
    let lists = |header| {
        request.header(header).map(|list: &str| {
            list.split(',').any(|it| it.trim() == "*" || etags.contains(&it.trim().trim_matches('"')))
        })
    };
    if lists("if-match") == Some(false)
        || numbers.iter().any(|(condition, number)| condition.equals.is_some_and(|it| it != *number))
    {
        return Err(ObjectError::ConditionFailed.into());
    }
    if lists("if-none-match") == Some(true)
        || numbers.iter().any(|(condition, number)| condition.differs == Some(*number))
    {
        return Err(not_modified());
    }
    Ok(())
}

/// Works like [`check_read`], for an object. A condition on its time counts only without one on its ETag.
pub(crate) fn check_object_read(request: &Request, version: &ObjectVersion) -> Outcome<()> {
    let WriteConditions { generation, metageneration, .. } = of_object(request)?;
    let numbers = [(generation, version.generation), (metageneration, version.metageneration())];
    let is_modified = |header, stronger| {
        let time_s = request.header(header).filter(|_| request.header(stronger).is_none());
        time_s
            .and_then(http_text::parse_http_time)
            .map(|time_s| (version.modified_us / 1_000_000) as i64 > time_s)
    };
    if is_modified("if-unmodified-since", "if-match") == Some(true) {
        return Err(ObjectError::ConditionFailed.into());
    }
    check_read(request, &numbers, &[&resource::etag(version), &version.description.etag])?;
    if is_modified("if-modified-since", "if-none-match") == Some(false) {
        Err(not_modified())
    } else {
        Ok(())
    }
}

fn not_modified() -> Failure {
    Failure::new(StatusCode::NOT_MODIFIED, "notModified", "Not Modified")
}
