//! Converts between Google's lifecycle rules and the store's expiry rules.
//!
//! The store counts the age of a noncurrent version from its replacement, and Google from its creation.
//! So such a version may expire later than at Google, but never earlier.

use api::ExpiryRule;
use serde_json::{Value, json};

use crate::failure::{Outcome, invalid, not_implemented};

/// Maximum number of rules, if each prefix counts as one.
const MAX_RULES: usize = 1_000;
/// A storage class that marks a rule of S3 which Google cannot express. Clients keep it, and [`rule`] then refuses the rule.
const OF_S3: &str = "CONDITION_OF_S3";
const ABORT: &str = "AbortIncompleteMultipartUpload";
const CONDITIONS: [&str; 5] =
    ["age", "daysSinceNoncurrentTime", "isLive", "matchesPrefix", "numNewerVersions"];

/// Returns the expiry rules for the array `lifecycle.rule`.
pub(crate) fn rules(written: &[Value]) -> Outcome<Vec<ExpiryRule>> {
    let mut rules = Vec::new();
    for written in written {
        let rule = rule(written)?;
        let prefixes: Option<Vec<String>> = field(written, "matchesPrefix")?;
        for prefix in prefixes.filter(|all| !all.is_empty()).unwrap_or_else(|| vec![String::new()]) {
            rules.push(ExpiryRule { prefix, ..rule.clone() });
        }
    }
    if rules.len() > MAX_RULES {
        return Err(invalid(format!("A bucket may have at most {MAX_RULES} lifecycle rules and prefixes.")));
    }
    Ok(rules)
}

fn field<T: serde::de::DeserializeOwned>(rule: &Value, name: &str) -> Outcome<Option<T>> {
    let value = rule["condition"][name].clone();
    serde_json::from_value(value)
        .map_err(|_| invalid(format!("Invalid value for {name} in a lifecycle rule.")))
}

/// Reads a rule without its prefixes. An unknown condition is an error, because without it the rule would delete more.
fn rule(written: &Value) -> Outcome<ExpiryRule> {
    let mut conditions = written["condition"].as_object().into_iter().flatten();
    let is_set = |value: &Value| !value.is_null() && *value != json!([]);
    if let Some((name, _)) =
        conditions.find(|(name, value)| is_set(value) && !CONDITIONS.contains(&name.as_str()))
    {
        return Err(not_implemented(&format!("the condition {name} in a lifecycle rule")));
    }
    let age: Option<u32> = field(written, "age")?;
    let is_live: Option<bool> = field(written, "isLive")?;
    let noncurrent_days: Option<u32> = field(written, "daysSinceNoncurrentTime")?;
    let newer = field::<u32>(written, "numNewerVersions")?.filter(|newer| *newer > 0);
    let is_for_noncurrent = is_live == Some(false) || noncurrent_days.or(newer).is_some();
    let none = ExpiryRule::default();
    match written["action"]["type"].as_str().unwrap_or_default() {
        "Delete" if is_for_noncurrent && is_live != Some(true) => Ok(ExpiryRule {
            noncurrent_days: age.max(noncurrent_days).or(Some(0)),
            kept_versions: newer.unwrap_or(0),
            counts_current: newer.is_some(),
            ..none
        }),
        "Delete" if age.is_some() && !is_for_noncurrent => {
            Ok(ExpiryRule { days: age, noncurrent_days: age.filter(|_| is_live.is_none()), ..none })
        }
        ABORT if age.is_some() && !is_for_noncurrent && is_live.is_none() => {
            Ok(ExpiryRule { upload_days: age, ..none })
        }
        "Delete" | ABORT => {
            Err(invalid("A lifecycle rule needs an age, or only conditions for noncurrent versions."))
        }
        other => Err(not_implemented(&format!("the action {other:?} in a lifecycle rule"))),
    }
}

/// Converts expiry rules that were stored through S3 into Google's lifecycle rules.
pub(crate) fn describe(rules: &[ExpiryRule]) -> Vec<Value> {
    let mut described = Vec::new();
    for rule in rules {
        let newer =
            rule.kept_versions.saturating_add((!rule.counts_current && rule.kept_versions > 0).into());
        let noncurrent = |days| json!({ "daysSinceNoncurrentTime": days, "numNewerVersions": newer });
        let actions = [
            ("Delete", rule.days.map(|age| json!({ "age": age, "isLive": true }))),
            ("Delete", rule.from_us.map(|_| json!({ "isLive": true }))),
            ("Delete", rule.noncurrent_days.map(noncurrent)),
            (
                "Delete",
                rule.removes_markers.then(|| json!({ "isLive": false, "matchesStorageClass": [OF_S3] })),
            ),
            (ABORT, rule.upload_days.map(|age| json!({ "age": age }))),
        ];
        for (action, mut condition) in actions.into_iter().filter_map(|(action, it)| Some((action, it?))) {
            if !rule.prefix.is_empty() {
                condition["matchesPrefix"] = json!([rule.prefix]);
            }
            if !rule.tags.is_empty() || rule.larger_than.or(rule.smaller_than).or(rule.from_us).is_some() {
                condition["matchesStorageClass"] = json!([OF_S3]);
            }
            described.push(json!({ "action": { "type": action }, "condition": condition }));
        }
    }
    described
}
