//! Evaluates bucket policies. Source: Amazon's "IAM JSON policy reference".
//!
//! `document` parses the JSON, and rejects the whole policy if any part is not supported.

mod document;
mod network;
mod pattern;
#[cfg(test)]
mod tests;

use std::net::IpAddr;

use api::{ActionScope, ObjectAction};

use self::{network::Network, pattern::Pattern};

/// Maximum number of values in the conditions on `s3:prefix` of a policy. Each list compares its prefix with all.
const MAX_PREFIXES: usize = 200;

/// The statements of a policy.
#[derive(Debug, Default)]
pub(crate) struct Policy(Vec<Statement>);

#[derive(Debug)]
struct Statement {
    denies: bool,
    /// Names of users and roles. `None` stands for everybody, with or without a login.
    roles: Option<Vec<String>>,
    actions: Vec<ObjectAction>,
    /// `true` if the bucket itself is among the resources.
    has_bucket: bool,
    keys: Vec<Pattern>,
    /// The statement applies only if all conditions hold.
    conditions: Vec<Condition>,
}

/// A condition on a request.
/// If the variant's flag is `true`, a value must match; if `false`, no value may match.
#[derive(Debug)]
enum Condition {
    SecureTransport(Vec<bool>),
    SourceIp(bool, Vec<Network>),
    Prefix(bool, Vec<Pattern>),
}

/// The client of a request.
#[derive(Clone, Copy)]
pub(crate) struct Requester<'a> {
    /// Names of the user and of the user's roles. The flag is `false` if the policy named an earlier role
    /// with the same name; then only Deny statements apply to the role.
    pub(crate) roles: &'a [(&'a str, bool)],
    pub(crate) address: IpAddr,
    pub(crate) is_encrypted: bool,
}

/// The keys that an action concerns.
#[derive(Clone, Copy, Debug)]
pub(crate) enum Keys<'a> {
    /// This key, or the prefix of a list.
    One(&'a str),
    /// All possible keys with this prefix.
    /// An Allow must cover all these keys, but a Deny needs to match only one.
    Below(&'a str),
}

impl Policy {
    /// Returns whether a statement allows an action.
    pub(crate) fn allows(&self, requester: Requester<'_>, action: ObjectAction, keys: Keys<'_>) -> bool {
        self.0.iter().any(|statement| !statement.denies && statement.applies(requester, action, keys))
    }

    /// Returns whether a statement denies an action.
    pub(crate) fn denies(&self, requester: Requester<'_>, action: ObjectAction, keys: Keys<'_>) -> bool {
        self.0.iter().any(|statement| statement.denies && statement.applies(requester, action, keys))
    }

    /// Returns whether a statement allows an action on any key, or on any version.
    pub(crate) fn allows_somewhere(&self, requester: Requester<'_>, action: ObjectAction) -> bool {
        let has_action = |it: &Statement| it.effective_actions().any(|own| own.is_denied_with(action));
        self.allowances().any(|it| it.is_for(requester, None) && has_action(it))
    }

    /// Returns whether an Allow names keys in a directory, or covers the whole directory.
    /// A pattern such as `*.jpg` does neither, so it reveals no directories.
    pub(crate) fn names_directory(&self, requester: Requester<'_>, prefix: &str) -> bool {
        let names = |key: &Pattern| key.starts_with(prefix) || key.covers(prefix);
        self.allowances().any(|it| it.is_for(requester, None) && it.keys.iter().any(names))
    }

    pub(crate) fn has_denials(&self) -> bool {
        self.0.iter().any(|statement| statement.denies)
    }

    /// Returns whether an Allow applies to everybody, and is not limited to narrow ranges of IP addresses.
    pub(crate) fn is_public(&self) -> bool {
        let limits = |it: &Condition| matches!(it, Condition::SourceIp(true, all) if all.iter().all(Network::is_narrow));
        self.allowances().any(|it| it.roles.is_none() && !it.conditions.iter().any(limits))
    }

    /// Returns the actions that any statement allows, some of them repeatedly.
    pub(crate) fn allowed_actions(&self) -> impl Iterator<Item = ObjectAction> {
        self.allowances().flat_map(Statement::effective_actions)
    }

    /// Returns the names of the users and roles in all statements.
    pub(crate) fn roles(&self) -> impl Iterator<Item = &String> {
        self.0.iter().flat_map(|statement| statement.roles.iter().flatten())
    }

    /// Fails if a new policy would make each list slow, or has a statement that can never apply.
    /// The author of such a statement has probably named the bucket instead of its keys, or the reverse.
    pub(crate) fn validate(&self) -> Result<(), String> {
        let count =
            |condition: &Condition| if let Condition::Prefix(_, all) = condition { all.len() } else { 0 };
        if self.0.iter().flat_map(|statement| &statement.conditions).map(count).sum::<usize>() > MAX_PREFIXES
        {
            return Err(format!("A policy may have at most {MAX_PREFIXES} values for s3:prefix"));
        }
        match self.0.iter().position(|statement| statement.effective_actions().next().is_none()) {
            Some(at) => Err(format!("Action does not apply to any resource(s) in statement {}", at + 1)),
            None => Ok(()),
        }
    }

    fn allowances(&self) -> impl Iterator<Item = &Statement> {
        self.0.iter().filter(|statement| !statement.denies)
    }
}

impl Statement {
    /// Returns the actions for which the statement has a resource.
    fn effective_actions(&self) -> impl Iterator<Item = ObjectAction> {
        let has_resource = |action: &ObjectAction| match action.scope() {
            ActionScope::Object => !self.keys.is_empty(),
            ActionScope::List | ActionScope::Bucket => self.has_bucket,
        };
        self.actions.iter().copied().filter(has_resource)
    }

    fn applies(&self, requester: Requester<'_>, action: ObjectAction, keys: Keys<'_>) -> bool {
        let (Keys::One(key) | Keys::Below(key)) = keys;
        let has_keys = |pattern: &Pattern| match keys {
            Keys::One(_) => pattern.matches(key),
            Keys::Below(_) if self.denies => pattern.overlaps(key),
            Keys::Below(_) => pattern.covers(key),
        };
        self.actions.contains(&action)
            && self.is_for(requester, (action.scope() == ActionScope::List).then_some(key))
            && if action.scope() == ActionScope::Object {
                self.keys.iter().any(has_keys)
            } else {
                self.has_bucket
            }
    }

    /// Returns whether the statement names the requester, and all its conditions hold. Only a list has a `prefix`.
    fn is_for(&self, requester: Requester<'_>, prefix: Option<&str>) -> bool {
        let is_named = |names: &Vec<String>| {
            let mut roles = requester.roles.iter().filter(|(_, is_meant)| *is_meant || self.denies);
            roles.any(|(role, _)| names.iter().any(|name| name == role))
        };
        let holds = |condition: &Condition| match condition {
            Condition::SecureTransport(values) => values.contains(&requester.is_encrypted),
            Condition::SourceIp(wanted, all) => {
                *wanted == all.iter().any(|it| it.contains(requester.address))
            }
            Condition::Prefix(wanted, all) => {
                *wanted == prefix.is_some_and(|prefix| all.iter().any(|it| it.matches(prefix)))
            }
        };
        self.roles.as_ref().is_none_or(is_named) && self.conditions.iter().all(holds)
    }
}
