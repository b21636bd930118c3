//! Shows triggers in the catalog, and spells their definitions. Foreign keys have no triggers here.

use sql_syntax::ast::{TriggerEvent, TriggerTiming};
use sql_types::{Datum, quote_identifier, quote_literal};

use super::{
    definitions::column_list,
    information_schema::add_named,
    layouts::{Rows, column_number},
    names::Names,
    session_state::SessionState,
};
use crate::schema::{DatabaseSchema, Deferral, Table, Trigger, event_name};

pub(super) fn all_triggers(schema: &DatabaseSchema) -> impl Iterator<Item = (&Table, &Trigger)> {
    schema.tables.values().flat_map(|table| table.triggers.iter().map(move |trigger| (&**table, trigger)))
}

/// Returns the bits of `pg_trigger.tgtype`.
fn type_bits(trigger: &Trigger) -> i64 {
    let timing = match trigger.timing {
        TriggerTiming::After => 0,
        TriggerTiming::Before => 2,
        TriggerTiming::InsteadOf => 64,
    };
    trigger
        .events
        .iter()
        .fold(timing | i64::from(trigger.is_for_each_row), |bits, event| bits | 4 << *event as u8)
}

fn condition_text(state: &SessionState, table: &Table, trigger: &Trigger, is_pretty: bool) -> Option<String> {
    trigger.condition.as_ref().map(|stored| state.expression_text(table, stored, is_pretty))
}

fn action_text(state: &SessionState, trigger: &Trigger) -> String {
    let arguments = Vec::from_iter(trigger.arguments.iter().map(|argument| quote_literal(argument)));
    format!(
        "EXECUTE FUNCTION {}({})",
        state.names().function_name(trigger.function).unwrap_or_default(),
        arguments.join(", ")
    )
}

/// Spells the statement that creates a trigger, as `pg_get_triggerdef` does.
pub(super) fn trigger_text(
    state: &SessionState,
    table: &Table,
    trigger: &Trigger,
    is_pretty: bool,
) -> String {
    let event = |event: &TriggerEvent| match event {
        TriggerEvent::Update if !trigger.columns.is_empty() => {
            format!("UPDATE OF {}", column_list(table, &trigger.columns))
        }
        other => event_name(*other).to_owned(),
    };
    let (kind, deferral) = match (trigger.is_constraint, trigger.deferral) {
        (false, _) => ("", ""),
        (true, None) => ("CONSTRAINT ", "NOT DEFERRABLE INITIALLY IMMEDIATE "),
        (true, Some(Deferral::InitiallyImmediate)) => ("CONSTRAINT ", "DEFERRABLE INITIALLY IMMEDIATE "),
        (true, Some(Deferral::InitiallyDeferred)) => ("CONSTRAINT ", "DEFERRABLE INITIALLY DEFERRED "),
    };
    let mut text = format!(
        "CREATE {kind}TRIGGER {} {} {} ON {} {deferral}{}",
        quote_identifier(&trigger.name),
        trigger.timing_name(),
        Vec::from_iter(trigger.events.iter().map(event)).join(" OR "),
        if is_pretty { Names::shortest } else { Names::qualified }(
            state.names(),
            table.namespace,
            &table.name
        ),
        if trigger.has_transitions() { "REFERENCING " } else { "" },
    );
    for (word, name) in ["OLD", "NEW"].into_iter().zip(&trigger.transition_tables) {
        text.extend(name.as_ref().map(|name| format!("{word} TABLE AS {} ", quote_identifier(name))));
    }
    let condition = condition_text(state, table, trigger, is_pretty)
        .map_or(String::new(), |text| format!("WHEN ({text}) "));
    format!("{text}FOR EACH {} {condition}{}", trigger.level_name(), action_text(state, trigger))
}

pub(super) fn pg_trigger(state: &SessionState, rows: &mut Rows) {
    for (table, trigger) in all_triggers(&state.schema) {
        let arguments = trigger.arguments.iter().flat_map(|argument| argument.bytes().chain([0]));
        rows.add()
            .set("oid", trigger.oid)
            .set("tgrelid", table.oid)
            .set("tgparentid", table.original_of(trigger.oid).unwrap_or(0))
            .set("tgname", trigger.name.as_str())
            .set("tgfoid", trigger.function)
            .set("tgtype", type_bits(trigger))
            .set("tgenabled", trigger.firing.to_string())
            .set("tgdeferrable", trigger.deferral.is_some())
            .set("tginitdeferred", trigger.deferral == Some(Deferral::InitiallyDeferred))
            .set("tgnargs", trigger.arguments.len() as i64)
            .set(
                "tgattr",
                Datum::vector(
                    trigger.columns.iter().map(|position| table.column_number(*position).into()).collect(),
                ),
            )
            .set("tgargs", Datum::bytes(arguments.collect::<Vec<u8>>()))
            .set("tgqual", condition_text(state, table, trigger, false))
            .set("tgoldtable", trigger.transition_tables[0].as_deref())
            .set("tgnewtable", trigger.transition_tables[1].as_deref());
    }
}

pub(super) fn triggers(state: &SessionState, rows: &mut Rows) {
    for (table, trigger) in all_triggers(&state.schema) {
        for event in trigger.events.iter().filter(|event| **event != TriggerEvent::Truncate) {
            let is_alike = |other: &&Trigger| {
                (other.timing, other.is_for_each_row) == (trigger.timing, trigger.is_for_each_row)
                    && other.events.contains(event)
            };
            add_named(rows, state, "trigger", table.namespace, &trigger.name)
                .set("event_manipulation", event_name(*event))
                .set("event_object_catalog", state.schema.database.name.as_str())
                .set("event_object_schema", state.schema.namespace_name(table.namespace))
                .set("event_object_table", table.name.as_str())
                .set(
                    "action_order",
                    table
                        .triggers
                        .iter()
                        .filter(is_alike)
                        .position(|own| own.oid == trigger.oid)
                        .map(column_number),
                )
                .set("action_condition", condition_text(state, table, trigger, false))
                .set("action_statement", action_text(state, trigger))
                .set("action_orientation", trigger.level_name())
                .set("action_timing", trigger.timing_name())
                .set("action_reference_old_table", trigger.transition_tables[0].as_deref())
                .set("action_reference_new_table", trigger.transition_tables[1].as_deref());
        }
    }
}
