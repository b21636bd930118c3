//! Creates, renames, switches and drops triggers.

use sql_syntax::ast::{
    CreateTrigger, FunctionName, QualifiedName, RelationKind, RoutineWord, TriggerAction, TriggerChoice,
    TriggerEvent, TriggerStatement, TriggerTiming,
};
use sql_types::{SqlError, SqlResult, SqlState};

use super::{
    change::{Change, RelationId, wrong_kind},
    dependencies::Object,
    drop::drop_objects,
    functions::find_function,
};
use crate::{
    access::Privilege,
    binder::{bind_trigger_condition, store_trigger_condition},
    interruption::RunResult,
    plan::Scalar,
    schema::{BUILT_IN_TRIGGERS, ParameterType, Table, Trigger},
};

/// Maximum number of triggers of one table.
const MAX_TRIGGERS: usize = 1000;
pub(super) fn run(
    change: &mut Change<'_, '_>,
    TriggerStatement { name, table, action }: &TriggerStatement,
) -> RunResult<()> {
    let (oid, trigger) = match action {
        TriggerAction::Create(create) => {
            let oid = table_oid(change.require_with(table, Privilege::Trigger)?, table)?;
            change.require_privilege(oid, Privilege::Trigger)?;
            for partition in
                change.schema.descendants(&*change.table(oid)?).into_iter().filter(|_| create.is_for_each_row)
            {
                change.require_privilege(partition.oid, Privilege::Trigger)?;
            }
            let mut trigger = define_trigger(change, &*change.table(oid)?, name, create)?;
            if let Some(stored) = &trigger.condition {
                let condition = bind_trigger_condition(change.state, &*change.table(oid)?, stored)?;
                // In an action of a foreign key, the condition has the privileges of the table's owner.
                if condition.has_call() || (condition.needs_rights() && condition.is_volatile()) {
                    change.require_owner(oid)?;
                }
            }
            if let Some(place) = position(&*change.table(oid)?, name).ok().filter(|_| create.may_replace) {
                change.require_owner(oid)?;
                require_no_copy(&*change.table(oid)?, place, SqlState::DUPLICATE_OBJECT)?;
                let old = change.table_mut(oid)?.triggers.remove(place);
                (trigger.oid, trigger.comment) = (old.oid, old.comment);
            } else {
                trigger.oid = change.new_oid(oid)?;
            }
            (oid, trigger)
        }
        TriggerAction::Rename(new_name) => {
            let (oid, place) = owned_trigger(change, table, name)?;
            require_no_copy(&*change.table(oid)?, place, SqlState::FEATURE_NOT_SUPPORTED)?;
            (oid, Trigger { name: new_name.clone(), ..change.table_mut(oid)?.triggers.remove(place) })
        }
        TriggerAction::Drop { if_exists } => {
            return match owned_trigger(change, table, name) {
                Ok((oid, place)) => {
                    let trigger = Object::Trigger(oid, change.table(oid)?.triggers[place].oid);
                    Ok(drop_objects(change, &[trigger], false)?)
                }
                Err(error) => Ok(change
                    .skip_or_fail(*if_exists && error.code != SqlState::INSUFFICIENT_PRIVILEGE, error)?),
            };
        }
    };
    let table = change.table_mut(oid)?;
    let place = new_position(table, &trigger.name)?;
    if table.triggers.len() >= MAX_TRIGGERS {
        return Err(SqlError::new(
            SqlState::PROGRAM_LIMIT_EXCEEDED,
            format!("a table can have at most {MAX_TRIGGERS} triggers"),
        )
        .into());
    }
    table.triggers.insert(place, trigger);
    Ok(())
}

/// Fails with `code` if a partition has the trigger at this place from its parent.
fn require_no_copy(table: &Table, place: usize, code: SqlState) -> SqlResult<()> {
    let Trigger { oid, name, .. } = &table.triggers[place];
    if table.original_of(*oid).is_some() {
        let message =
            format!("trigger \"{name}\" on table \"{}\" belongs to the partitioned table", table.name);
        return Err(SqlError::new(code, message));
    }
    Ok(())
}

/// Returns the position for a new trigger, which keeps the triggers sorted by name. Fails if the name is in use.
pub(super) fn new_position(table: &Table, name: &str) -> SqlResult<usize> {
    let Err(place) = table.triggers.binary_search_by(|other| other.name.as_str().cmp(name)) else {
        let message = format!("trigger \"{name}\" for relation \"{}\" already exists", table.name);
        return Err(SqlError::new(SqlState::DUPLICATE_OBJECT, message));
    };
    Ok(place)
}

fn table_oid(found: RelationId, name: &QualifiedName) -> SqlResult<u32> {
    if let RelationId::Table(oid) | RelationId::View(oid) = found {
        Ok(oid)
    } else {
        Err(wrong_kind(name, RelationKind::Table))
    }
}

fn position(table: &Table, name: &str) -> SqlResult<usize> {
    let missing = || {
        SqlError::new(
            SqlState::UNDEFINED_OBJECT,
            format!("trigger \"{name}\" for table \"{}\" does not exist", table.name),
        )
    };
    table.triggers.iter().position(|trigger| trigger.name == name).ok_or_else(missing)
}

/// Returns the OID of a table that the client owns, and the position of one of its triggers.
pub(super) fn owned_trigger(
    change: &Change<'_, '_>,
    table: &QualifiedName,
    name: &str,
) -> SqlResult<(u32, usize)> {
    let oid = table_oid(change.require(table)?, table)?;
    Ok((oid, position(&*change.table(oid)?, name)?))
}

/// Returns a trigger that has no OID yet.
fn define_trigger(
    change: &Change<'_, '_>,
    table: &Table,
    name: &str,
    create: &CreateTrigger,
) -> SqlResult<Trigger> {
    check_form(table, create)?;
    let function = trigger_function(change, create)?;
    let (condition, [reads_old, reads_new]) = match &create.condition {
        Some(expr) => {
            store_trigger_condition(change.state, table, expr).map(|(stored, reads)| (Some(stored), reads))?
        }
        None => (None, [false; 2]),
    };
    // These columns are computed only after the triggers.
    let reads_generated = |stored| {
        let new_slot = |position| table.columns.len() + position;
        let reads = |condition: &Scalar, slot| condition.reads(&(slot..slot + 1).into());
        bind_trigger_condition(change.state, table, stored).is_ok_and(|condition| {
            table.generated_positions().any(|position| reads(&condition, new_slot(position)))
        })
    };
    let problem = match create.is_for_each_row {
        true if create.timing == TriggerTiming::Before && condition.as_ref().is_some_and(reads_generated) => {
            Some("BEFORE trigger's WHEN condition cannot reference NEW generated columns")
        }
        false if reads_old || reads_new => {
            Some("statement trigger's WHEN condition cannot reference column values")
        }
        _ if reads_old && create.events.contains(&TriggerEvent::Insert) => {
            Some("INSERT trigger's WHEN condition cannot reference OLD values")
        }
        _ if reads_new && create.events.contains(&TriggerEvent::Delete) => {
            Some("DELETE trigger's WHEN condition cannot reference NEW values")
        }
        _ => None,
    };
    problem.map_or(Ok(()), |message| Err(SqlError::new(SqlState::INVALID_OBJECT_DEFINITION, message)))?;
    let mut columns = create.columns.iter().enumerate();
    if let Some((_, column)) = columns.find(|(at, column)| create.columns[..*at].contains(column)) {
        return Err(SqlError::new(
            SqlState::DUPLICATE_COLUMN,
            format!("column \"{column}\" specified more than once"),
        ));
    }
    let mut events = create.events.clone();
    events.sort_unstable();
    Ok(Trigger {
        oid: 0,
        name: name.to_owned(),
        timing: create.timing,
        events,
        columns: create.columns.iter().map(|column| table.column(column)).collect::<SqlResult<_>>()?,
        is_for_each_row: create.is_for_each_row,
        condition,
        function,
        arguments: create.arguments.clone(),
        transition_tables: create.transition_tables.clone(),
        is_constraint: create.is_constraint,
        deferral: create.deferral.map(Into::into),
        firing: 'O',
        comment: None,
    })
}

/// Returns the OID of the function that a new trigger calls.
fn trigger_function(change: &Change<'_, '_>, create: &CreateTrigger) -> SqlResult<u32> {
    let invalid = |message| Err(SqlError::new(SqlState::INVALID_OBJECT_DEFINITION, message));
    let is_system = create.function.schema.as_ref().is_none_or(|schema| schema == "pg_catalog");
    if let Some((oid, name)) =
        BUILT_IN_TRIGGERS.into_iter().find(|own| is_system && own.1 == create.function.name)
    {
        let fits = create.is_for_each_row
            && create.timing == TriggerTiming::Before
            && !create.events.contains(&TriggerEvent::Delete);
        return if fits {
            Ok(oid)
        } else {
            invalid(format!("{name} must be fired before each row is inserted or updated"))
        };
    }
    let function = find_function(
        change,
        &FunctionName {
            word: RoutineWord::Function,
            name: create.function.clone(),
            parameters: Some(Vec::new()),
        },
    )?;
    change.require_privilege(function.namespace, Privilege::Usage)?;
    change.require_privilege(function.oid, Privilege::Execute)?;
    if function.result == ParameterType::TRIGGER {
        Ok(function.oid)
    } else {
        invalid(format!("function {} must return type trigger", function.name))
    }
}

/// Fails if the clauses of a trigger do not fit each other or its table.
fn check_form(table: &Table, create: &CreateTrigger) -> SqlResult<()> {
    let (is_instead, has_event) =
        (create.timing == TriggerTiming::InsteadOf, |event| create.events.contains(&event));
    let [has_old, has_new] = create.transition_tables.each_ref().map(Option::is_some);
    let (wrong, invalid, unsupported) =
        (SqlState::WRONG_OBJECT_TYPE, SqlState::INVALID_OBJECT_DEFINITION, SqlState::FEATURE_NOT_SUPPORTED);
    let rules = [
        (is_instead && !table.is_view(), wrong, "tables cannot have INSTEAD OF triggers"),
        (
            table.is_view() && !is_instead && create.is_for_each_row,
            wrong,
            "views cannot have row-level BEFORE or AFTER triggers",
        ),
        (
            table.is_view() && (has_event(TriggerEvent::Truncate) || has_old || has_new),
            wrong,
            "views cannot have TRUNCATE triggers or transition tables",
        ),
        (is_instead && !create.is_for_each_row, unsupported, "INSTEAD OF triggers must be FOR EACH ROW"),
        (
            is_instead && (create.condition.is_some() || !create.columns.is_empty()),
            unsupported,
            "INSTEAD OF triggers cannot have WHEN conditions or column lists",
        ),
        (
            create.is_for_each_row && has_event(TriggerEvent::Truncate),
            unsupported,
            "TRUNCATE FOR EACH ROW triggers are not supported",
        ),
        (
            create.is_constraint && !create.is_for_each_row,
            SqlState::SYNTAX_ERROR,
            "a constraint trigger must be FOR EACH ROW",
        ),
        (
            (has_old || has_new) && create.timing != TriggerTiming::After,
            invalid,
            "transition table name can only be specified for an AFTER trigger",
        ),
        (
            (has_old || has_new) && (create.events.len() > 1 || !create.columns.is_empty()),
            unsupported,
            "transition tables cannot be specified for triggers with several events or with columns",
        ),
        (
            has_old && !has_event(TriggerEvent::Delete) && !has_event(TriggerEvent::Update),
            invalid,
            "OLD TABLE can only be specified for a DELETE or UPDATE trigger",
        ),
        (
            has_new && !has_event(TriggerEvent::Insert) && !has_event(TriggerEvent::Update),
            invalid,
            "NEW TABLE can only be specified for an INSERT or UPDATE trigger",
        ),
    ];
    rules
        .into_iter()
        .find(|rule| rule.0)
        .map_or(Ok(()), |(_, code, message)| Err(SqlError::new(code, message)))
}

/// Runs `ENABLE TRIGGER` or `DISABLE TRIGGER`.
pub(super) fn set_firing(
    change: &mut Change<'_, '_>,
    oid: u32,
    choice: &TriggerChoice,
    firing: char,
) -> SqlResult<()> {
    // A row could otherwise get another key, and so escape its check.
    let table = change.table(oid)?;
    if matches!(choice, TriggerChoice::All) && firing == 'D' && change.executor.has_deferred_checks(&table) {
        return Err(crate::executor::pending_checks(&table, "ALTER TABLE"));
    }
    let has_references =
        !change.table(oid)?.foreign_keys.is_empty() || change.schema.references_to(oid).next().is_some();
    let is_superuser = change.state.rights.is_superuser();
    let table = change.table_mut(oid)?;
    let places = match choice {
        TriggerChoice::Named(name) => position(table, name).map(|place| place..place + 1)?,
        TriggerChoice::All if is_superuser => {
            table.has_disabled_triggers = firing == 'D';
            0..table.triggers.len()
        }
        TriggerChoice::All if has_references => {
            let message = "permission denied: only a superuser may switch the triggers of foreign keys";
            return Err(change.state.refusal(message));
        }
        TriggerChoice::All | TriggerChoice::User => 0..table.triggers.len(),
    };
    table.triggers[places].iter_mut().for_each(|trigger| trigger.firing = firing);
    Ok(())
}
