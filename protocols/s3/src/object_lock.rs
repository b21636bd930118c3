//! Reads and writes the headers and documents of object lock.

use api::{BucketLock, RetentionMode, RetentionPeriod, VersionLock, VersionRetention};

use crate::{
    error::{Code, Outcome, invalid_argument, malformed_xml},
    request::Request,
    response::Response,
    text,
    xml::{Element, Xml},
};

const MODE: &str = "x-amz-object-lock-mode";
const UNTIL: &str = "x-amz-object-lock-retain-until-date";
const LEGAL_HOLD: &str = "x-amz-object-lock-legal-hold";
/// The headers that protect a new version.
pub(crate) const HEADERS: [&str; 3] = [MODE, UNTIL, LEGAL_HOLD];
/// Longest default retention.
const MAX_PERIOD: RetentionPeriod = RetentionPeriod::Years(100);

fn mode_name(mode: RetentionMode) -> &'static str {
    match mode {
        RetentionMode::Governance => "GOVERNANCE",
        RetentionMode::Compliance => "COMPLIANCE",
    }
}

fn parse_mode(name: &str) -> Option<RetentionMode> {
    [RetentionMode::Governance, RetentionMode::Compliance].into_iter().find(|mode| mode_name(*mode) == name)
}

fn status_name(is_on: bool) -> &'static str {
    if is_on { "ON" } else { "OFF" }
}

fn parse_status(name: &str) -> Option<bool> {
    [true, false].into_iter().find(|is_on| status_name(*is_on) == name)
}

/// Reads the end of a retention. `name` is that of its header or element.
fn parse_until(name: &str, time: &str, now_s: i64) -> Outcome<u64> {
    let until_us = text::parse_exact_time(time).ok_or_else(|| {
        invalid_argument(name, time, "The retain until date must be provided in ISO 8601 format")
    })?;
    let future = u64::try_from(until_us).ok().filter(|_| until_us > now_s * 1_000_000);
    future.ok_or_else(|| invalid_argument(name, time, "The retain until date must be in the future!"))
}

/// Returns the protections that a request asks for its new version.
pub(crate) fn in_headers(request: &Request, now_s: i64) -> Outcome<VersionLock> {
    let retention = match (request.header(MODE), request.header(UNTIL)) {
        (None, None) => None,
        (Some(mode), Some(until)) => Some(VersionRetention {
            mode: parse_mode(mode)
                .ok_or_else(|| invalid_argument(MODE, mode, "Unknown wormMode directive."))?,
            until_us: parse_until(UNTIL, until, now_s)?,
        }),
        (mode, _) => {
            let missing = if mode.is_some() { UNTIL } else { MODE };
            return Err(invalid_argument(missing, "", format!("{UNTIL} and {MODE} must both be supplied")));
        }
    };
    let legal_hold = request.header(LEGAL_HOLD).map(|status| {
        parse_status(status)
            .ok_or_else(|| invalid_argument(LEGAL_HOLD, status, "Legal Hold must be either of 'ON' or 'OFF'"))
    });
    Ok(VersionLock { retention, legal_hold: legal_hold.transpose()? })
}

pub(crate) fn add_headers(response: Response, lock: &VersionLock) -> Response {
    response
        .header_if(MODE, lock.retention.map(|it| mode_name(it.mode)))
        .header_if(UNTIL, lock.retention.map(|it| text::exact_time(it.until_us)))
        .header_if(LEGAL_HOLD, lock.legal_hold.map(status_name))
}

/// Reads a document `Retention`. An empty one removes the retention.
pub(crate) fn retention_in(root: &Element, now_s: i64) -> Outcome<Option<VersionRetention>> {
    root.allow_only(&["Mode", "RetainUntilDate"])?;
    if root.children.is_empty() {
        return Ok(None);
    }
    let mode = parse_mode(root.required("Mode")?).ok_or_else(malformed_xml)?;
    let until_us = parse_until("RetainUntilDate", root.required("RetainUntilDate")?, now_s)?;
    Ok(Some(VersionRetention { mode, until_us }))
}

pub(crate) fn retention_xml(VersionRetention { mode, until_us }: VersionRetention) -> Xml {
    let mut xml = Xml::new("Retention");
    xml.add("Mode", mode_name(mode)).add("RetainUntilDate", text::exact_time(until_us));
    xml
}

/// Reads a document `LegalHold`.
pub(crate) fn legal_hold_in(root: &Element) -> Outcome<bool> {
    parse_status(root.required("Status")?).ok_or_else(malformed_xml)
}

pub(crate) fn legal_hold_xml(is_on: bool) -> Xml {
    let mut xml = Xml::new("LegalHold");
    xml.add("Status", status_name(is_on));
    xml
}

/// Reads a document `ObjectLockConfiguration`.
pub(crate) fn settings_in(root: &Element) -> Outcome<BucketLock> {
    root.allow_only(&["ObjectLockEnabled", "Rule"])?;
    if root.required("ObjectLockEnabled")? != "Enabled" {
        return Err(malformed_xml());
    }
    let Some(rule) = root.child("Rule") else { return Ok(BucketLock::default()) };
    let default = rule.child("DefaultRetention").ok_or_else(malformed_xml)?;
    default.allow_only(&["Mode", "Days", "Years"])?;
    let mode = parse_mode(default.required("Mode")?).ok_or_else(malformed_xml)?;
    let period = match (default.value::<i32>("Days")?, default.value::<i32>("Years")?) {
        (Some(days), None) => RetentionPeriod::Days(days.max(0) as u32),
        (None, Some(years)) => RetentionPeriod::Years(years.max(0) as u32),
        _ => return Err(malformed_xml()),
    };
    if !(1..=MAX_PERIOD.days()).contains(&period.days()) {
        return Err(
            Code::InvalidRetentionPeriod.with("A default retention must last from one day to 100 years.")
        );
    }
    Ok(BucketLock { default_retention: Some((mode, period)) })
}

pub(crate) fn settings_xml(lock: BucketLock) -> Xml {
    let mut xml = Xml::new("ObjectLockConfiguration");
    xml.add("ObjectLockEnabled", "Enabled");
    if let Some((mode, period)) = lock.default_retention {
        let (unit, count) = match period {
            RetentionPeriod::Days(days) => ("Days", days),
            RetentionPeriod::Years(years) => ("Years", years),
        };
        xml.nest("Rule", |xml| {
            xml.nest("DefaultRetention", |xml| _ = xml.add("Mode", mode_name(mode)).add(unit, count));
        });
    }
    xml
}
