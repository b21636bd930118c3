//! Reads bucket policies. Only statements that allow everyone to read are supported; grants decide everything else.

use serde_json::Value;

use crate::error::{Code, Outcome, not_implemented};

/// Kind of the bucket's document with the policy.
pub(crate) const DOCUMENT: &str = "s3.policy";
/// Maximum size of a policy, in bytes.
pub(crate) const MAX_BYTES: usize = 20 << 10;

/// An action that a policy may allow.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum PublicAction {
    GetObject,
    GetObjectVersion,
    ListBucket,
    GetBucketLocation,
}

impl PublicAction {
    fn named(name: &str) -> Option<PublicAction> {
        use PublicAction::{GetBucketLocation, GetObject, GetObjectVersion, ListBucket};
        [GetObject, GetObjectVersion, ListBucket, GetBucketLocation]
            .into_iter()
            .find(|it| format!("s3:{it:?}").eq_ignore_ascii_case(name))
    }

    fn is_on_objects(self) -> bool {
        matches!(self, PublicAction::GetObject | PublicAction::GetObjectVersion)
    }
}

/// The statements of a policy.
#[derive(Debug)]
pub(crate) struct Policy(Vec<Statement>);

#[derive(Debug)]
struct Statement {
    actions: Vec<PublicAction>,
    /// For each resource, `None` if it is the bucket, and otherwise a key or a prefix with a star.
    keys: Vec<Option<String>>,
}

/// Returns the items of a list, or the single value that stands for a list.
fn items(value: &Value) -> &[Value] {
    value.as_array().map_or(std::slice::from_ref(value), Vec::as_slice)
}

impl Policy {
    pub(crate) fn parse(json: &[u8], bucket: &str) -> Outcome<Policy> {
        let policy: Value = serde_json::from_slice(json)
            .map_err(|_| Code::MalformedPolicy.with("Policies must be valid JSON."))?;
        let statements = policy.get("Statement").map(items).filter(|statements| !statements.is_empty());
        let statements =
            statements.ok_or_else(|| Code::MalformedPolicy.with("Missing required field Statement"))?;
        statements
            .iter()
            .map(|statement| Statement::parse(statement, bucket))
            .collect::<Outcome<_>>()
            .map(Policy)
    }

    /// Returns whether everyone may perform an action. `key` matters only to the actions on objects.
    pub(crate) fn allows(&self, action: PublicAction, key: &str) -> bool {
        let covers = |pattern: &Option<String>| match pattern {
            Some(pattern) => {
                action.is_on_objects()
                    && pattern.strip_suffix('*').map_or(pattern == key, |it| key.starts_with(it))
            }
            None => !action.is_on_objects(),
        };
        self.0
            .iter()
            .any(|statement| statement.actions.contains(&action) && statement.keys.iter().any(covers))
    }
}

impl Statement {
    fn parse(statement: &Value, bucket: &str) -> Outcome<Statement> {
        let unsupported = || {
            not_implemented(
                "this policy. A statement must allow s3:GetObject, s3:GetObjectVersion, s3:ListBucket or s3:GetBucketLocation \
                 to the principal *, without conditions. Use `holdfast grant` for users",
            )
        };
        let fields = statement
            .as_object()
            .ok_or_else(|| Code::MalformedPolicy.with("A statement must be an object."))?;
        let principal = statement["Principal"].get("AWS").unwrap_or(&statement["Principal"]);
        let is_plain = fields
            .keys()
            .all(|name| ["Sid", "Effect", "Principal", "Action", "Resource"].contains(&name.as_str()));
        if !is_plain || statement["Effect"] != "Allow" || items(principal) != ["*"] {
            return Err(unsupported());
        }
        let action = |name: &Value| name.as_str().and_then(PublicAction::named).ok_or_else(unsupported);
        let key = |resource: &Value| {
            let rest =
                resource.as_str().and_then(|it| it.strip_prefix("arn:aws:s3:::")?.strip_prefix(bucket));
            match rest.map(|rest| (rest, rest.strip_prefix('/'))) {
                Some(("", _)) => Ok(None),
                Some((_, Some(key))) if key.strip_suffix('*').unwrap_or(key).contains(['*', '?', '$']) => {
                    Err(not_implemented("wildcards in a resource, apart from a star at its end"))
                }
                Some((_, Some(key))) => Ok(Some(key.to_owned())),
                _ => Err(Code::MalformedPolicy.with("Policy has invalid resource")),
            }
        };
        Ok(Statement {
            actions: items(&statement["Action"]).iter().map(action).collect::<Outcome<_>>()?,
            keys: items(&statement["Resource"]).iter().map(key).collect::<Outcome<_>>()?,
        })
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]

    use super::{PublicAction::*, *};

    const POLICY: &str = r#"{"Statement": {"Effect": "Allow", "Principal": {"AWS": ["*"]},
        "Action": ["s3:GetObject", "s3:ListBucket"], "Resource": ["arn:aws:s3:::b/open/*", "arn:aws:s3:::b/one"]}}"#;

    #[test]
    fn a_policy_opens_only_what_it_names() {
        let policy = Policy::parse(POLICY.as_bytes(), "b").unwrap();
        let allowed = [
            (GetObject, "open/x"),
            (GetObject, "one"),
            (GetObject, "one2"),
            (GetObjectVersion, "one"),
            (ListBucket, ""),
        ];
        assert_eq!(
            allowed.map(|(action, key)| policy.allows(action, key)),
            [true, true, false, false, false]
        );
    }

    #[test]
    fn a_policy_that_would_not_be_obeyed_is_refused() {
        for (from, to, code) in [
            ("Allow", "Deny", Code::NotImplemented),
            ("\"Effect\"", "\"Condition\": {}, \"Effect\"", Code::NotImplemented),
            ("GetObject", "PutObject", Code::NotImplemented),
            ("[\"*\"]", "\"ann\"", Code::NotImplemented),
            ("open/*", "*/x", Code::NotImplemented),
            (":b/one", ":bb/one", Code::MalformedPolicy),
        ] {
            assert_eq!(
                Policy::parse(POLICY.replace(from, to).as_bytes(), "b").unwrap_err().code,
                code,
                "{to}"
            );
        }
    }
}
