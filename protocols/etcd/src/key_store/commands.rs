//! Executes the commands of the log.

use bytes::Bytes;
use prost::Message;

use super::{
    KeyStore, decisions, jump, records, restoration,
    state::State,
    transaction::{self, Branch},
    view::{QueryError, View},
};
use crate::{
    entry::Command,
    errors::{
        COMPACTED, CORRUPT, EtcdError, FUTURE_REV, LEASE_EXIST, LEASE_NOT_FOUND, LEASE_TTL_TOO_LARGE,
        NO_SPACE, RESTORING,
    },
    messages::{
        AlarmMember, AlarmRequest, AlarmResponse, AlarmType, LeaseGrantRequest, LeaseGrantResponse,
        alarm_request::AlarmAction,
    },
};

/// Maximum time to live of a lease, in seconds.
const MAX_TTL_S: i64 = 9_000_000_000;
/// Maximum number of active alarms. Every node has at most two.
const MAX_ALARMS: usize = 1000;

impl KeyStore {
    /// Executes a command. Returns the encoded response without its header. A command that is rejected has changed
    /// nothing.
    pub(super) fn execute(&self, state: &mut State, command: &Command) -> Result<Bytes, QueryError> {
        let allowed = check_allowed(state, command);
        // A refusal is an outcome of `Decide`, which must be remembered.
        if !matches!(command, Command::Restore(_) | Command::JumpAhead(_) | Command::Decide(_)) {
            allowed.clone()?;
        }
        let response = match command {
            Command::Put(request) => {
                transaction::check_put(state, request)?;
                transaction::put(state, request)?.encode_to_vec()
            }
            Command::DeleteRange(request) => transaction::delete_range(state, request)?.encode_to_vec(),
            Command::Txn(request) => {
                let branch = Branch::choose(&View::of_entry(state), request)?;
                branch.check(state)?;
                branch.execute(state)?.encode_to_vec()
            }
            Command::Compact(request) => {
                if request.revision <= state.counters.compacted {
                    return Err(COMPACTED.into());
                }
                if request.revision > state.counters.revision {
                    return Err(FUTURE_REV.into());
                }
                let previous = std::mem::replace(&mut state.counters.compacted, request.revision);
                state.counters.previously_compacted = Some(previous);
                Vec::new()
            }
            Command::LeaseGrant(request) => {
                check_grant(state, request)?;
                state.grant(request);
                let LeaseGrantRequest { id, ttl } = *request;
                self.deadlines.on_granted(id, ttl);
                LeaseGrantResponse { id, ttl, ..LeaseGrantResponse::default() }.encode_to_vec()
            }
            Command::LeaseRevoke(request) => {
                if !state.leases.contains_key(&request.id) {
                    return Err(LEASE_NOT_FOUND.into());
                }
                state.revoke(request.id)?;
                self.deadlines.on_revoked(request.id);
                Vec::new()
            }
            Command::Alarm(request) => change_alarms(&mut state.counters.alarms, request).encode_to_vec(),
            // A snapshot was restored after the leader had chosen these records.
            Command::RemoveObsolete(obsolete) if obsolete.before < state.counters.removed => Vec::new(),
            Command::RemoveObsolete(obsolete) => {
                // Other records remain, whatever the entry contains.
                let history = obsolete.keys.iter().filter(|key| records::is_history(key));
                history.for_each(|key| state.records.set(key.clone(), None));
                state.counters.removed = obsolete.before;
                self.removed.send_replace(state.counters.removed);
                Vec::new()
            }
            Command::Restore(step) => {
                let was_restoring = state.is_restoring();
                let next_step = restoration::execute(state, step)?;
                if was_restoring && !state.is_restoring() {
                    self.on_replaced(state);
                }
                next_step.to_le_bytes().to_vec()
            }
            Command::Decide(decide) => vec![decisions::execute(state, decide, allowed.is_ok())?.into()],
            Command::JumpAhead(request) => {
                if jump::execute(&mut state.counters, request) {
                    self.hub.reset(state.counters.revision);
                }
                Vec::new()
            }
        };
        Ok(response.into())
    }
}

/// Fails if a restoration or an active alarm forbids a command.
pub(super) fn check_allowed(state: &State, command: &Command) -> Result<(), EtcdError> {
    if state.is_restoring() {
        return Err(RESTORING);
    }
    let is_active =
        |alarm_type: AlarmType| state.counters.alarms.iter().any(|alarm| alarm.alarm() == alarm_type);
    if is_active(AlarmType::Corrupt) && !matches!(command, Command::Alarm(_) | Command::RemoveObsolete(_)) {
        return Err(CORRUPT);
    }
    if is_active(AlarmType::Nospace) && command.adds_data() { Err(NO_SPACE) } else { Ok(()) }
}

fn check_grant(state: &State, request: &LeaseGrantRequest) -> Result<(), EtcdError> {
    if request.id == 0 {
        return Err(LEASE_NOT_FOUND);
    }
    if request.ttl > MAX_TTL_S {
        return Err(LEASE_TTL_TOO_LARGE);
    }
    if state.leases.contains_key(&request.id) { Err(LEASE_EXIST) } else { Ok(()) }
}

/// Activates or deactivates an alarm, or returns those that are active.
pub(super) fn change_alarms(alarms: &mut Vec<AlarmMember>, request: &AlarmRequest) -> AlarmResponse {
    let alarm = AlarmMember { member_id: request.member_id, alarm: request.alarm };
    let order = |alarm: &AlarmMember| (alarm.member_id, alarm.alarm);
    let known = alarms.binary_search_by_key(&order(&alarm), order);
    let is_full = alarms.len() >= MAX_ALARMS;
    let answer = match (request.action(), known) {
        (AlarmAction::Get, _) => {
            let is_wanted = |alarm: &&AlarmMember| request.alarm == 0 || alarm.alarm == request.alarm;
            alarms.iter().filter(is_wanted).cloned().collect()
        }
        (AlarmAction::Activate, Err(index)) if request.alarm() != AlarmType::None && !is_full => {
            alarms.insert(index, alarm.clone());
            vec![alarm]
        }
        (AlarmAction::Activate, Ok(_)) => vec![alarm],
        (AlarmAction::Deactivate, Ok(index)) => vec![alarms.remove(index)],
        (AlarmAction::Activate | AlarmAction::Deactivate, Err(_)) => Vec::new(),
    };
    AlarmResponse { header: None, alarms: answer }
}
