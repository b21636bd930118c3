//! Runs `CREATE`, `ALTER` and `DROP POLICY`.

use sql_syntax::ast::{PolicyAction, PolicyClauses, PolicyCommand, PolicyStatement};
use sql_types::{SqlError, SqlResult, SqlState};

use super::{change::Change, owners::holder};
use crate::{
    access::Holder,
    binder::store_policy_condition,
    interruption::RunResult,
    schema::{Policy, Table},
};

pub(super) fn run(
    change: &mut Change<'_, '_>,
    PolicyStatement { name, table, action }: &PolicyStatement,
) -> RunResult<()> {
    if matches!(action, PolicyAction::Drop { if_exists: true }) && change.find_altered(table, true)?.is_none()
    {
        return Ok(());
    }
    let table = change.require_table(table)?;
    let mut policies = table.row_security.policies.clone();
    match action {
        PolicyAction::Create { is_restrictive, command, clauses } => {
            check_name(&table, name)?;
            let mut policy = Policy {
                oid: change.new_oid(table.oid)?,
                name: name.clone(),
                is_restrictive: *is_restrictive,
                command: *command,
                roles: vec![Holder::Public],
                using: None,
                check: None,
                comment: None,
            };
            apply_clauses(change, &table, &mut policy, clauses)?;
            policies.push(policy);
        }
        PolicyAction::Alter(clauses) => {
            apply_clauses(change, &table, &mut policies[position(&table, name)?], clauses)?
        }
        PolicyAction::Rename(new_name) => {
            check_name(&table, new_name)?;
            policies[position(&table, name)?].name.clone_from(new_name);
        }
        PolicyAction::Drop { if_exists } => match position(&table, name) {
            Ok(position) => drop(policies.remove(position)),
            Err(error) => return Ok(change.skip_or_fail(*if_exists, error)?),
        },
    }
    policies.sort_by(|one, other| one.name.cmp(&other.name));
    change.table_mut(table.oid)?.row_security.policies = policies;
    Ok(())
}

pub(super) fn position(table: &Table, name: &str) -> SqlResult<usize> {
    table.row_security.policies.iter().position(|policy| policy.name == name).ok_or_else(|| {
        SqlError::new(
            SqlState::UNDEFINED_OBJECT,
            format!("policy \"{name}\" for table \"{}\" does not exist", table.name),
        )
    })
}

fn check_name(table: &Table, name: &str) -> SqlResult<()> {
    if position(table, name).is_ok() {
        return Err(SqlError::new(
            SqlState::DUPLICATE_OBJECT,
            format!("policy \"{name}\" for table \"{}\" already exists", table.name),
        ));
    }
    Ok(())
}

fn apply_clauses(
    change: &Change<'_, '_>,
    table: &Table,
    policy: &mut Policy,
    clauses: &PolicyClauses,
) -> SqlResult<()> {
    if clauses.check.is_some() && matches!(policy.command, PolicyCommand::Select | PolicyCommand::Delete) {
        return Err(SqlError::new(
            SqlState::SYNTAX_ERROR,
            "WITH CHECK cannot be applied to SELECT or DELETE",
        ));
    } else if clauses.using.is_some() && policy.command == PolicyCommand::Insert {
        return Err(SqlError::new(SqlState::SYNTAX_ERROR, "only WITH CHECK expression allowed for INSERT"));
    }
    let roles = clauses.roles.iter().map(|role| holder(change.state, role)).collect::<SqlResult<Vec<_>>>()?;
    if !roles.is_empty() {
        policy.roles = if roles.contains(&Holder::Public) { vec![Holder::Public] } else { roles };
    }
    for (stored, source) in [(&mut policy.using, &clauses.using), (&mut policy.check, &clauses.check)] {
        if let Some(source) = source {
            *stored = Some(store_policy_condition(change.state, table, source)?);
        }
    }
    Ok(())
}
