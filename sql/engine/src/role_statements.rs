//! Checks `CREATE ROLE`, `ALTER ROLE`, `DROP ROLE` and memberships, and turns them into changes of the store's roles.

use std::collections::BTreeMap;

use api::{AccessChange, AccessRules, NO_INHERIT, Permission, ResourceName};
use core_types::{Error, ErrorKind};
use credentials::{MAX_PASSWORD_BYTES, PASSWORD_KINDS};
use sql_syntax::ast::{RoleAction, RoleName, RoleOptions};
use sql_types::{SqlError, SqlResult, SqlState, count_steps};

use crate::{
    access::{Holder, PREDEFINED_ROLES},
    interruption::read_only_error,
    role_changes::{PLAIN_PASSWORD, RoleChanges, undefined_role},
    role_options::{BYPASSES_POLICIES, CREATES_DATABASES, defaults_of, defaults_prefix},
    session_defaults::checked_default,
    system::SessionState,
};

/// Returns the transaction's changes of roles after a statement, and the notices about what it need not do.
pub(crate) fn run_role_statement(
    state: &SessionState,
    name: Option<&str>,
    action: &RoleAction,
) -> SqlResult<(RoleChanges, Vec<SqlError>)> {
    let (rights, tag, name) = (&state.rights, action.command_name(), name.unwrap_or(state.current_user()));
    if state.variables.is_read_only() {
        return Err(read_only_error(tag));
    }
    rights.require_role_statement(tag, name)?;
    let (committed, mut all, mut notices) = (rights.roles(), state.role_changes.clone(), Vec::new());
    for change in access_changes(state, name, action)? {
        rights.check_access_change(&change).map_err(|error| role_error(&error))?;
        if let AccessChange::DropRole { name } = &change
            && let Some(id) = all.find(&committed, name)
        {
            check_policies(state, name, Holder::Role(id))?;
        }
        match check_change(&all, &committed, &change, action)? {
            Some(notice) => notices.push(SqlError::new(SqlState::SUCCESSFUL_COMPLETION, notice)),
            None => all.add(change)?,
        }
    }
    check_superusers(&state.role_changes.apply_to(committed.clone()), &all.apply_to(committed))?;
    Ok((all, notices))
}

/// Fails if a policy names a role that is dropped. A new role of that name would otherwise escape a restrictive one.
fn check_policies(state: &SessionState, name: &str, role: Holder) -> SqlResult<()> {
    let Some((table, policy)) = state.schema.policies().find(|(_, policy)| policy.roles.contains(&role))
    else {
        return Ok(());
    };
    let message = format!("role \"{name}\" cannot be dropped because some objects depend on it");
    let detail = format!("target of policy {} on table {}", policy.name, table.name);
    Err(SqlError::new(SqlState::DEPENDENT_OBJECTS_STILL_EXIST, message).with_detail(detail))
}

/// Fails if a role becomes a superuser through a membership. That is the rule of the store, but PostgreSQL's programs expect that
/// policies and missing grants still restrict such a member.
fn check_superusers(before: &AccessRules, after: &AccessRules) -> SqlResult<()> {
    let inherits = |roles: &AccessRules, name: &str| {
        roles.roles.get(name).is_some_and(|role| !role.is_superuser && !role.member_of.is_empty())
            && roles.is_superuser(name)
    };
    match after.roles.keys().find(|name| inherits(after, name) && !inherits(before, name)) {
        Some(name) => Err(SqlError::unsupported(format_args!("making \"{name}\" a member of a superuser"))
            .with_hint("Such a member would be a superuser. Give it SUPERUSER, or grant it what it needs.")),
        None => Ok(()),
    }
}

/// Fails unless a change fits the roles as the transaction sees them. Returns a notice if it has nothing to do.
fn check_change(
    earlier: &RoleChanges,
    committed: &AccessRules,
    change: &AccessChange,
    action: &RoleAction,
) -> SqlResult<Option<String>> {
    let require = |name: &str| earlier.find(committed, name).ok_or_else(|| undefined_role(name));
    match change {
        AccessChange::CreateRole { name, .. } if require(name).is_ok() => {
            Err(SqlError::new(SqlState::DUPLICATE_OBJECT, format!("role \"{name}\" already exists")))
        }
        AccessChange::DropRole { name } if *action == (RoleAction::Drop { if_exists: true }) => {
            Ok(require(name).err().map(|missing| format!("{}, skipping", missing.message)))
        }
        AccessChange::AlterRole { name, .. }
        | AccessChange::DropRole { name }
        | AccessChange::SetOptions { name, .. } => require(name).map(|_| None),
        AccessChange::GrantRole { role, member } | AccessChange::RevokeRole { role, member } => {
            if PREDEFINED_ROLES.iter().any(|(_, name)| name == role) {
                return Err(SqlError::unsupported(format_args!("a membership in the role {role}")));
            }
            let (is_member, _) =
                (earlier.is_member(committed, role, member), require(role).and(require(member))?);
            let is_needless = is_member == matches!(change, AccessChange::GrantRole { .. });
            Ok(is_needless.then(|| {
                format!(
                    "role \"{member}\" is {} a member of role \"{role}\"",
                    if is_member { "already" } else { "not" }
                )
            }))
        }
        _ => Ok(None),
    }
}

fn check_name(name: &str) -> SqlResult<()> {
    if matches!(name, "public" | "none") || name.starts_with("pg_") {
        return Err(SqlError::new(SqlState::RESERVED_NAME, format!("role name \"{name}\" is reserved")));
    }
    // Clients of HTTP and ZooKeeper could not log in with such a name.
    if name.contains(':') {
        return Err(SqlError::new(SqlState::INVALID_NAME, "a role name must not contain a colon"));
    }
    Ok(())
}

fn access_changes(state: &SessionState, role: &str, action: &RoleAction) -> SqlResult<Vec<AccessChange>> {
    let name = role.to_owned();
    Ok(match action {
        RoleAction::Create(options) => {
            check_name(role)?;
            let (is_superuser, can_login) =
                (options.is_superuser == Some(true), options.can_login == Some(true));
            [
                vec![AccessChange::CreateRole {
                    name,
                    is_superuser,
                    can_login,
                    verifiers: verifiers(options)?,
                }],
                option_changes(role, options, true),
            ]
            .concat()
        }
        RoleAction::Alter(options @ RoleOptions { is_superuser, can_login, .. }) => {
            let first = AccessChange::AlterRole {
                name,
                is_superuser: *is_superuser,
                can_login: *can_login,
                verifiers: verifiers(options)?,
            };
            [vec![first], option_changes(role, options, false)].concat()
        }
        RoleAction::SetDefault { database, change } => {
            let ((variable, value), roles) =
                (checked_default(state, change)?, state.role_changes.apply_to(state.rights.roles()));
            let all = roles
                .roles
                .get(role)
                .into_iter()
                .flat_map(|found| defaults_of(found, database.as_deref()))
                .map(|(own, _)| own.to_owned());
            let names = variable.map_or_else(|| all.collect(), |only| vec![only]);
            let options = names
                .into_iter()
                .map(|own| (defaults_prefix(database.as_deref()) + &own, value.clone()))
                .collect();
            vec![AccessChange::SetOptions { name, options }]
        }
        RoleAction::Drop { .. } => vec![AccessChange::DropRole { name }],
        RoleAction::SetMembers { roles, members, is_member } => {
            let mut changes = Vec::new();
            for (role, member) in
                roles.iter().flat_map(|role| members.iter().map(move |member| (role.clone(), member)))
            {
                count_steps(1000)?;
                let member = match member {
                    RoleName::Named(name) => name.clone(),
                    RoleName::Public => return Err(undefined_role("public")),
                    RoleName::CurrentUser => state.current_user().to_owned(),
                    RoleName::SessionUser => state.variables.session_user().to_owned(),
                };
                changes.push(if *is_member {
                    AccessChange::GrantRole { role, member }
                } else {
                    AccessChange::RevokeRole { role, member }
                });
                RoleChanges::check_count(changes.len())?;
            }
            changes
        }
    })
}

/// Returns the changes for the options that the store's `CreateRole` and `AlterRole` lack. A new role has none to remove.
fn option_changes(name: &str, options: &RoleOptions, is_new: bool) -> Vec<AccessChange> {
    let changed = |switch: Option<bool>| switch.filter(|is_on| *is_on || !is_new);
    let switches = [
        (NO_INHERIT, options.inherits.map(|inherits| !inherits)),
        (BYPASSES_POLICIES, options.bypasses_policies),
        (CREATES_DATABASES, options.creates_databases),
    ];
    let values = BTreeMap::from_iter(
        switches
            .into_iter()
            .filter_map(|(option, switch)| Some((option.to_owned(), changed(switch)?.then(String::new)))),
    );
    let (role, resource, permissions) =
        (name.to_owned(), ResourceName::Roles, [Permission::Create].into_iter().collect());
    let creation = changed(options.creates_roles).map(|is_on| match is_on {
        true => AccessChange::Grant { role, resource, permissions },
        false => AccessChange::Revoke { role, resource, permissions },
    });
    let memberships = options
        .member_of
        .iter()
        .map(|role| AccessChange::GrantRole { role: role.clone(), member: name.to_owned() });
    let switched =
        (!values.is_empty()).then(|| AccessChange::SetOptions { name: name.to_owned(), options: values });
    switched.into_iter().chain(creation).chain(memberships).collect()
}

/// Returns the verifiers for the password of a role, which the commit hashes. An empty password removes the stored verifiers.
fn verifiers(options: &RoleOptions) -> SqlResult<BTreeMap<String, String>> {
    let Some(password) = &options.password else { return Ok(BTreeMap::new()) };
    let is_md5 = |digits: &str| digits.len() == 32 && digits.bytes().all(|digit| digit.is_ascii_hexdigit());
    if password.starts_with("SCRAM-SHA-256$") || password.strip_prefix("md5").is_some_and(is_md5) {
        let hint = "Send the password itself, because the other protocols need hashes of their own.";
        Err(SqlError::unsupported("a password that is already hashed").with_hint(hint))
    } else if password.len() > MAX_PASSWORD_BYTES {
        Err(SqlError::new(
            SqlState::PROGRAM_LIMIT_EXCEEDED,
            format!("a password can have at most {MAX_PASSWORD_BYTES} bytes"),
        ))
    } else if password.is_empty() {
        Ok(PASSWORD_KINDS.map(|kind| (kind.to_owned(), String::new())).into())
    } else {
        Ok([(PLAIN_PASSWORD.to_owned(), password.clone())].into())
    }
}

pub(crate) fn role_error(error: &Error) -> SqlError {
    let code = match error.kind {
        ErrorKind::NotFound => SqlState::UNDEFINED_OBJECT,
        ErrorKind::AlreadyExists => SqlState::DUPLICATE_OBJECT,
        ErrorKind::PermissionDenied => SqlState::INSUFFICIENT_PRIVILEGE,
        ErrorKind::Invalid => SqlState::INVALID_PARAMETER_VALUE,
        ErrorKind::Uncertain { .. } => SqlState::TRANSACTION_RESOLUTION_UNKNOWN,
        _ => SqlState::CANNOT_CONNECT_NOW,
    };
    SqlError::new(code, error.to_string())
}
