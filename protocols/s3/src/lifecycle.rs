//! Converts between a bucket's lifecycle configuration and the store's expiry rules.

use std::collections::BTreeSet;

use api::ExpiryRule;

use crate::{
    description,
    error::{Code, Outcome, invalid_argument, malformed_xml, not_implemented},
    text,
    xml::{Element, Xml},
};

pub(crate) const ROOT: &str = "LifecycleConfiguration";
const MAX_RULES: usize = 1_000;
const MAX_ID_BYTES: usize = 255;
const FILTERS: [&str; 4] = ["Prefix", "Tag", "ObjectSizeGreaterThan", "ObjectSizeLessThan"];

/// Returns the enabled rules of a document `LifecycleConfiguration`. Gives an id to each rule that has none.
pub(crate) fn rules(root: &mut Element) -> Outcome<Vec<ExpiryRule>> {
    root.allow_only(&["Rule"])?;
    if !(1..=MAX_RULES).contains(&root.children.len()) {
        return Err(malformed_xml());
    }
    let (mut ids, mut rules) = (BTreeSet::new(), Vec::new());
    for (number, element) in (1..).zip(&mut root.children) {
        if element.child("ID").is_none() {
            element.children.insert(
                0,
                Element { name: "ID".to_owned(), text: format!("rule-{number}"), children: Vec::new() },
            );
        }
        let id = element.required("ID")?;
        if id.len() > MAX_ID_BYTES || !ids.insert(id.to_owned()) {
            return Err(invalid_argument("ID", id, "Rule ID must be unique, and may have 255 bytes."));
        }
        let rule = rule(element)?;
        match element.required("Status")? {
            "Enabled" => rules.push(rule),
            "Disabled" => {}
            _ => return Err(malformed_xml()),
        }
    }
    Ok(rules)
}

fn rule(element: &Element) -> Outcome<ExpiryRule> {
    if element.children.iter().any(|child| child.name.ends_with("Transition")) {
        return Err(not_implemented("transitions to other storage classes"));
    }
    let actions = ["Expiration", "NoncurrentVersionExpiration", "AbortIncompleteMultipartUpload"];
    element.allow_only(&[&["ID", "Status", "Prefix", "Filter"][..], &actions].concat())?;
    let mut rule = filter(element)?;
    let [current, noncurrent, uploads] = actions.map(|name| element.child(name));
    if let Some(expiration) = current {
        expiration.allow_only(&["Days", "Date", "ExpiredObjectDeleteMarker"])?;
        rule.days = days(expiration, "Days")?;
        rule.from_us = expiration.text_of("Date").map(midnight_us).transpose()?;
        rule.removes_markers = expiration.value("ExpiredObjectDeleteMarker")?.unwrap_or(false);
        if expiration.children.is_empty()
            || u8::from(rule.days.is_some())
                + u8::from(rule.from_us.is_some())
                + u8::from(rule.removes_markers)
                > 1
        {
            return Err(malformed_xml());
        }
    }
    if let Some(expiration) = noncurrent {
        expiration.allow_only(&["NoncurrentDays", "NewerNoncurrentVersions"])?;
        rule.noncurrent_days = Some(days(expiration, "NoncurrentDays")?.ok_or_else(malformed_xml)?);
        rule.kept_versions = expiration.value("NewerNoncurrentVersions")?.unwrap_or(0);
    }
    if let Some(abort) = uploads {
        rule.upload_days = Some(days(abort, "DaysAfterInitiation")?.ok_or_else(malformed_xml)?);
    }
    if current.or(noncurrent).or(uploads).is_none() {
        return Err(Code::InvalidRequest.with("At least one action needs to be specified in a rule"));
    }
    let selects_objects = !rule.tags.is_empty() || rule.larger_than.or(rule.smaller_than).is_some();
    if selects_objects && (rule.removes_markers || uploads.is_some()) {
        return Err(Code::InvalidRequest
            .with("A rule for uploads or delete markers cannot be specified with tags or sizes."));
    }
    Ok(rule)
}

/// Returns a rule that has only its filter. An element that is not understood is an error, because without it the rule
/// would delete more.
fn filter(element: &Element) -> Outcome<ExpiryRule> {
    let conditions = match (element.child("Filter"), element.child("Prefix")) {
        (Some(filter), None) if filter.children.len() <= 1 => filter.child("And").unwrap_or(filter),
        (None, prefix) => {
            return Ok(ExpiryRule {
                prefix: prefix.map(|it| it.text.clone()).unwrap_or_default(),
                ..ExpiryRule::default()
            });
        }
        _ => return Err(malformed_xml()),
    };
    conditions.allow_only(&FILTERS)?;
    if !conditions.text.trim().is_empty() {
        return Err(malformed_xml());
    }
    Ok(ExpiryRule {
        prefix: conditions.text_of("Prefix").unwrap_or_default().to_owned(),
        tags: conditions.all("Tag").map(description::tag).collect::<Outcome<_>>()?,
        larger_than: conditions.value("ObjectSizeGreaterThan")?,
        smaller_than: conditions.value("ObjectSizeLessThan")?,
        ..ExpiryRule::default()
    })
}

fn days(element: &Element, name: &str) -> Outcome<Option<u32>> {
    let checked = |days: i32| u32::try_from(days).ok().filter(|days| *days > 0);
    let invalid =
        |days: i32| invalid_argument(name, &days.to_string(), format!("'{name}' must be a positive integer"));
    element.value(name)?.map(|days| checked(days).ok_or_else(|| invalid(days))).transpose()
}

fn midnight_us(date: &str) -> Outcome<u64> {
    let time_s = text::parse_iso_time(date.trim()).and_then(|time_s| u64::try_from(time_s).ok());
    let time_s = time_s.filter(|time_s| time_s.is_multiple_of(86_400));
    Ok(time_s.ok_or_else(|| invalid_argument("Date", date, "'Date' must be at midnight GMT"))? * 1_000_000)
}

/// Converts expiry rules that were stored through Google's JSON API into XML.
/// Such rules filter only by prefix. Zero days become one, which is the minimum of S3.
pub(crate) fn xml(rules: &[ExpiryRule]) -> Xml {
    let mut xml = Xml::new(ROOT);
    for (number, rule) in (1..).zip(rules) {
        xml.nest("Rule", |xml| {
            xml.add("ID", format_args!("rule-{number}")).add("Status", "Enabled");
            xml.nest("Filter", |xml| _ = xml.add("Prefix", &rule.prefix));
            if let Some(days) = rule.days {
                xml.nest("Expiration", |xml| _ = xml.add("Days", days.max(1)));
            }
            if let Some(days) = rule.noncurrent_days {
                let kept = Some(rule.kept_versions.saturating_sub(rule.counts_current.into()))
                    .filter(|kept| *kept > 0);
                xml.nest("NoncurrentVersionExpiration", |xml| {
                    xml.add("NoncurrentDays", days.max(1)).add_some("NewerNoncurrentVersions", kept);
                });
            }
            if let Some(days) = rule.upload_days {
                xml.nest("AbortIncompleteMultipartUpload", |xml| {
                    _ = xml.add("DaysAfterInitiation", days.max(1))
                });
            }
        });
    }
    xml
}
