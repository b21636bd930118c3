//! Parses the JSON of a policy.
//! An unknown or repeated field is an error, because ignoring the field could change the policy's meaning.

use std::sync::LazyLock;

use api::ObjectAction;
use serde::{Deserialize, Deserializer, de::IgnoredAny};

use super::{Condition, Policy, Statement, network::Network, pattern::Pattern};

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct Document<Statements> {
    #[serde(rename = "Version")]
    _version: Option<Version>,
    #[serde(rename = "Id")]
    _id: Option<String>,
    #[serde(rename = "Statement")]
    statements: Statements,
}

#[derive(Deserialize)]
enum Version {
    #[serde(rename = "2008-10-17")]
    First,
    #[serde(rename = "2012-10-17")]
    Second,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields, rename_all = "PascalCase")]
struct WrittenStatement {
    #[serde(rename = "Sid")]
    _id: Option<String>,
    effect: Effect,
    principal: Principal,
    action: Values<String>,
    resource: Values<String>,
    #[serde(default)]
    condition: Conditions,
}

#[derive(Deserialize, PartialEq)]
enum Effect {
    Allow,
    Deny,
}

#[derive(Deserialize)]
#[serde(untagged, deny_unknown_fields, expecting = "a Principal must be \"*\", or have only the field AWS")]
enum Principal {
    Text(Values<String>),
    Users {
        #[serde(rename = "AWS")]
        names: Values<String>,
    },
}

#[derive(Deserialize)]
#[serde(untagged, expecting = "a value has the wrong type")]
enum Values<T> {
    One(T),
    Many(Vec<T>),
}

#[derive(Default, Deserialize)]
#[serde(deny_unknown_fields, rename_all = "PascalCase")]
struct Conditions {
    // Every request has this key, so `IfExists` changes nothing.
    #[serde(default, alias = "BoolIfExists", deserialize_with = "not_null")]
    bool: Option<SecureTransport>,
    #[serde(default, deserialize_with = "not_null")]
    ip_address: Option<SourceIp>,
    #[serde(default, deserialize_with = "not_null")]
    not_ip_address: Option<SourceIp>,
    #[serde(default, deserialize_with = "not_null")]
    string_equals: Option<Prefix>,
    #[serde(default, deserialize_with = "not_null")]
    string_not_equals: Option<Prefix>,
    #[serde(default, deserialize_with = "not_null")]
    string_like: Option<Prefix>,
    #[serde(default, deserialize_with = "not_null")]
    string_not_like: Option<Prefix>,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct SecureTransport {
    #[serde(rename = "aws:SecureTransport")]
    values: Values<Truth>,
}

#[derive(Deserialize)]
#[serde(untagged)]
enum Truth {
    Value(bool),
    Text(String),
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct SourceIp {
    #[serde(rename = "aws:SourceIp")]
    values: Values<String>,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct Prefix {
    #[serde(rename = "s3:prefix")]
    values: Values<String>,
}

/// Reads a condition, and rejects `null`. Ignoring the condition would apply its statement to more requests.
fn not_null<'de, D: Deserializer<'de>, T: Deserialize<'de>>(from: D) -> Result<Option<T>, D::Error> {
    T::deserialize(from).map(Some)
}

impl<T> Values<T> {
    /// Reads each value with `read`. There must be at least one.
    fn read<U>(self, read: impl FnMut(T) -> Result<U, String>) -> Result<Vec<U>, String> {
        match self {
            Values::One(value) => [value].into_iter().map(read).collect(),
            Values::Many(values) if values.is_empty() => Err("A list must not be empty".to_owned()),
            Values::Many(values) => values.into_iter().map(read).collect(),
        }
    }
}

impl Policy {
    /// Reads the policy of `bucket`. The error names the part that is wrong or not supported.
    pub(crate) fn parse(json: &[u8], bucket: &str) -> Result<Policy, String> {
        if json.starts_with("\u{feff}".as_bytes()) {
            return Err("The policy begins with a byte order mark. Save it as UTF-8 without a BOM".to_owned());
        }
        // Reading the statements as `Values` would hide the cause of an error in them.
        let is_list = serde_json::from_slice::<Document<Vec<IgnoredAny>>>(json).is_ok();
        let statements = match is_list {
            true => serde_json::from_slice(json).map(|it: Document<_>| Values::Many(it.statements)),
            false => serde_json::from_slice(json).map(|it: Document<_>| Values::One(it.statements)),
        };
        let statements =
            statements.map_err(|cause| format!("The policy is not valid, or not supported: {cause}"))?;
        statements.read(|written| statement(written, bucket)).map(Policy)
    }
}

fn statement(written: WrittenStatement, bucket: &str) -> Result<Statement, String> {
    let denies = written.effect == Effect::Deny;
    let roles = match written.principal {
        Principal::Text(texts) => texts.read(|text| {
            (text == "*").then_some(None).ok_or(format!("Invalid principal in policy: {text}"))
        })?,
        Principal::Users { names } => names.read(|name| role(&name))?,
    };
    let named = written.action.read(|pattern| actions(&pattern, denies))?.concat();
    let resources = written.resource.read(|arn| resource(&arn, bucket))?;
    Ok(Statement {
        denies,
        roles: roles.into_iter().collect(),
        actions: ObjectAction::ALL.iter().copied().filter(|action| named.contains(action)).collect(),
        has_bucket: resources.iter().any(Option::is_none),
        keys: resources.into_iter().flatten().collect(),
        conditions: conditions(written.condition)?,
    })
}

/// Returns the name in `arn:aws:iam::ACCOUNT:user/NAME` or `…:role/NAME`, and `None` for everybody. There are no accounts.
fn role(principal: &str) -> Result<Option<String>, String> {
    let in_account = principal.strip_prefix("arn:aws:iam::").and_then(|rest| rest.split_once(':'));
    match in_account.and_then(|(_, rest)| rest.split_once('/')) {
        _ if principal == "*" => Ok(None),
        Some(("user" | "role", name)) if !name.is_empty() && !name.contains('*') => Ok(Some(name.to_owned())),
        _ => Err(format!("Invalid principal in policy: {principal}. Name a user as arn:aws:iam:::user/NAME")),
    }
}

/// Returns the actions that a pattern such as `s3:Get*` names.
fn actions(text: &str, denies: bool) -> Result<Vec<ObjectAction>, String> {
    static NAMES: LazyLock<Vec<String>> = LazyLock::new(|| {
        ObjectAction::ALL.iter().map(|action| format!("s3:{action:?}").to_ascii_lowercase()).collect()
    });
    let pattern = Pattern::with_stars(&text.to_ascii_lowercase());
    let is_named = |action: ObjectAction| pattern.matches(&NAMES[action as usize]);
    let is_selected = |action: &ObjectAction| match *action {
        // An Allow must name the bypass without a star. A grant of `all` excludes the bypass too.
        ObjectAction::BypassGovernanceRetention if !denies && text.contains('*') => false,
        // Amazon has no action `HeadBucket`, and uses `ListBucket` for that request.
        ObjectAction::HeadBucket => is_named(*action) || is_named(ObjectAction::ListBucket),
        _ => is_named(*action),
    };
    let selected = Vec::from_iter(ObjectAction::ALL.iter().copied().filter(is_selected));
    if selected.is_empty() { Err(format!("Policy has invalid action: {text}")) } else { Ok(selected) }
}

/// Returns the pattern for the keys in an ARN, or `None` if the ARN names the bucket itself.
fn resource(arn: &str, bucket: &str) -> Result<Option<Pattern>, String> {
    let rest = arn.strip_prefix("arn:aws:s3:::").and_then(|rest| rest.strip_prefix(bucket));
    match rest.map(|rest| (rest, rest.strip_prefix('/'))) {
        Some(("", _)) => Ok(None),
        Some((_, Some(keys))) => pattern(keys, true).map(Some),
        _ => Err(format!("Policy has invalid resource: {arn}")),
    }
}

fn pattern(text: &str, has_wildcards: bool) -> Result<Pattern, String> {
    if text.contains("${") || (has_wildcards && text.contains('?')) {
        return Err(format!("Holdfast supports neither variables nor the wildcard ? in a policy: {text}"));
    }
    Ok(if has_wildcards { Pattern::with_stars(text) } else { Pattern::exact(text) })
}

fn conditions(written: Conditions) -> Result<Vec<Condition>, String> {
    let mut all = Vec::new();
    if let Some(SecureTransport { values }) = written.bool {
        all.push(Condition::SecureTransport(values.read(|truth| match truth {
            Truth::Value(value) => Ok(value),
            Truth::Text(text) => {
                text.to_ascii_lowercase().parse().map_err(|_| format!("Invalid Bool: {text}"))
            }
        })?));
    }
    for (wanted, written) in [(true, written.ip_address), (false, written.not_ip_address)] {
        let Some(SourceIp { values }) = written else { continue };
        let network =
            |text: String| Network::parse(&text).ok_or_else(|| format!("Invalid IP address: {text}"));
        all.push(Condition::SourceIp(wanted, values.read(network)?));
    }
    for (wanted, has_wildcards, written) in [
        (true, false, written.string_equals),
        (false, false, written.string_not_equals),
        (true, true, written.string_like),
        (false, true, written.string_not_like),
    ] {
        let Some(Prefix { values }) = written else { continue };
        all.push(Condition::Prefix(wanted, values.read(|text| pattern(&text, has_wildcards))?));
    }
    Ok(all)
}
