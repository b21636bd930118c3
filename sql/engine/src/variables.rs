//! The variables of a session, which `SET` changes and `SHOW` reads. PostgreSQL calls them parameters.

mod definitions;
mod parsing;
#[cfg(test)]
mod tests;

use std::{borrow::Cow, collections::BTreeMap, sync::Arc, time::Duration};

use sql_types::{DateStyle, IntervalStyle, SessionZone, SqlError, SqlResult, SqlState, quote_identifier};

use self::{
    definitions::{DEFINITIONS, PER_TRANSACTION, REPORTED, find_definition},
    parsing::invalid_parameter,
};
pub(crate) use self::{
    definitions::{Definition, Domain},
    parsing::split_identifiers,
};
use crate::switches::Switches;

/// Limits the variables with a dot in their name, which clients may invent.
const MAX_CUSTOM_VARIABLES: usize = 256;
/// Limits the name and the value of one variable together.
const MAX_VARIABLE_BYTES: usize = 16 << 10;
/// Memory of a variable or of a name in `search_path`, without its text.
const ITEM_BYTES: usize = 64;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Isolation {
    ReadCommitted,
    RepeatableRead,
    Serializable,
}

/// One value for each variable. Those that statements read are also kept in parsed form.
#[derive(Clone)]
struct Values {
    /// The values that were set, by the name in the definition or by the lowercase custom name.
    texts: BTreeMap<Arc<str>, Arc<str>>,
    isolation: Isolation,
    is_read_only: bool,
    statement_timeout: Option<Duration>,
    lock_timeout: Option<Duration>,
    idle_in_transaction_timeout: Option<Duration>,
    max_staleness: Option<Duration>,
    time_zone: SessionZone,
    date_style: DateStyle,
    interval_style: IntervalStyle,
    search_path: Arc<[String]>,
    application_name: Arc<str>,
    /// The name of the user who has logged in.
    login: Arc<str>,
    /// `None` unless `SET ROLE` or `SET SESSION AUTHORIZATION` has named another role than that user.
    role: Option<Arc<str>>,

    escapes_bytes: bool,
    skips_foreign_keys: bool,
    switches: Switches,
}

impl Values {
    fn get(&self, name: &str) -> Option<&str> {
        let stored = self.texts.get(name).map(|text| &**text);
        stored.or_else(|| find_definition(name).map(|definition| definition.default))
    }

    fn text(&self, name: &str) -> &str {
        self.get(name).unwrap_or_default()
    }

    fn memory_bytes(&self) -> usize {
        let texts = self.texts.iter().map(|(name, value)| name.len() + value.len());
        texts.chain(self.search_path.iter().map(String::len)).map(|bytes| ITEM_BYTES + bytes).sum()
    }

    fn resolved_path(&self, path: &str) -> Arc<[String]> {
        let user = self.role.as_deref().unwrap_or(&self.login);
        let names = split_identifiers(path, ',').into_iter().flatten();
        names.map(|name| if name == "$user" { user.to_owned() } else { name }).collect()
    }

    /// Stores a value that has been checked.
    fn store(&mut self, name: &str, value: &str) {
        let timeout = || value.parse().ok().filter(|ms| *ms > 0).map(Duration::from_millis);
        match name {
            "transaction_isolation" => {
                self.isolation = match value {
                    "serializable" => Isolation::Serializable,
                    "repeatable read" => Isolation::RepeatableRead,
                    _ => Isolation::ReadCommitted,
                }
            }
            "transaction_read_only" => self.is_read_only = value == "on",
            "statement_timeout" => self.statement_timeout = timeout(),
            "lock_timeout" => self.lock_timeout = timeout(),
            "idle_in_transaction_session_timeout" => self.idle_in_transaction_timeout = timeout(),
            "holdfast.max_staleness" => self.max_staleness = timeout(),
            "TimeZone" => self.time_zone = SessionZone::parse(value).unwrap_or_else(|_| SessionZone::utc()),
            "DateStyle" => self.date_style = self.date_style.changed_by(value).unwrap_or_default(),
            "IntervalStyle" => self.interval_style = IntervalStyle::from_name(value).unwrap_or_default(),
            "search_path" => self.search_path = self.resolved_path(value),
            "role" | "session_authorization" => {
                self.texts.insert(name.into(), value.into());
                let role = Some(self.text("role"))
                    .filter(|role| *role != "none")
                    .unwrap_or(self.text("session_authorization"));
                self.role = (role != &*self.login).then(|| role.into());
                self.search_path = self.resolved_path(self.text("search_path"));
            }
            "application_name" => self.application_name = value.into(),
            "bytea_output" => self.escapes_bytes = value == "escape",
            "session_replication_role" => self.skips_foreign_keys = value == "replica",

            _ => self.switches.apply(name, value),
        }
        self.texts.insert(name.into(), value.into());
    }
}

/// The variables of a session. A clone is cheap, and serves to restore them after a rollback.
#[derive(Clone)]
pub(crate) struct Variables {
    current: Arc<Values>,
    /// The values that apply once the transaction has ended, if they differ from the current ones.
    after_transaction: Option<Arc<Values>>,
    /// The values that `RESET` restores.
    initial: Arc<Values>,
}

impl Variables {
    /// Creates the variables of a new session, with the values from the client's first message.
    pub(crate) fn new(user: &str, is_superuser: bool, startup: &[(String, String)]) -> SqlResult<Variables> {
        let mut values = Values {
            texts: BTreeMap::new(),
            isolation: Isolation::ReadCommitted,
            is_read_only: false,
            statement_timeout: None,
            lock_timeout: None,
            idle_in_transaction_timeout: None,
            max_staleness: None,
            time_zone: SessionZone::utc(),
            date_style: DateStyle::default(),
            interval_style: IntervalStyle::default(),
            search_path: Arc::new([user.to_owned(), "public".to_owned()]),
            application_name: Arc::default(),
            login: user.into(),
            role: None,

            escapes_bytes: false,
            skips_foreign_keys: false,
            switches: Switches::default(),
        };
        values.store("session_authorization", user);
        values.store("is_superuser", if is_superuser { "on" } else { "off" });
        let initial = Arc::new(values);
        let mut variables = Variables { current: initial.clone(), after_transaction: None, initial };
        for (name, value) in startup {
            variables.set_text(name, Some(value), false)?;
        }
        variables.end_transaction();
        variables.initial = variables.current.clone();
        Ok(variables)
    }

    /// Sets a read-only variable that describes the server.
    pub(crate) fn set_constant(&mut self, name: &str, value: &str) {
        Arc::make_mut(&mut self.current).store(name, value);
        self.initial = self.current.clone();
    }

    /// Executes `SET` with its list of values, or `RESET` if there is none.
    pub(crate) fn set(&mut self, name: &str, values: Option<&[String]>, is_local: bool) -> SqlResult<()> {
        self.set_text(name, setting_text(name, values)?.as_deref(), is_local)
    }

    /// Sets a variable as `set_config` does: a list is one text, as `SHOW` returns it. `None` resets it.
    pub(crate) fn set_text(&mut self, name: &str, value: Option<&str>, is_local: bool) -> SqlResult<()> {
        if name.len() + value.map_or(0, str::len) > MAX_VARIABLE_BYTES {
            let message = format!("a parameter and its value may have at most {MAX_VARIABLE_BYTES} bytes");
            return Err(SqlError::new(SqlState::PROGRAM_LIMIT_EXCEEDED, message));
        }
        let Some(definition) = find_definition(name) else {
            return self.set_custom(name, value, is_local);
        };
        let name = definition.name;
        let default_name = PER_TRANSACTION.iter().find(|(own, _)| *own == name).map(|(_, default)| *default);
        let initial = default_name.map_or(self.initial.text(name), |default| self.current.text(default));
        let value = value.unwrap_or(initial);
        let value = definition.normalize(value, initial, self.current.date_style)?;
        self.assign(name, &value, is_local || default_name.is_some());
        if name == "session_authorization" {
            self.assign("role", "none", is_local);
        }
        if !is_local && let Some((own, _)) = PER_TRANSACTION.iter().find(|(_, default)| *default == name) {
            self.later_values().store(own, &value);
        }
        Ok(())
    }

    fn set_custom(&mut self, name: &str, value: Option<&str>, is_local: bool) -> SqlResult<()> {
        if !name.contains('.') {
            return Err(unrecognized(name));
        }
        let is_letter = |next: char| next.is_ascii_alphabetic() || next == '_' || !next.is_ascii();
        let is_inner = |next: char| is_letter(next) || next.is_ascii_digit() || next == '$';
        if !name.split('.').all(|part| part.starts_with(is_letter) && part.chars().all(is_inner)) {
            let message = format!("invalid configuration parameter name \"{name}\"");
            return Err(SqlError::new(SqlState::INVALID_NAME, message));
        }
        let name = name.to_ascii_lowercase();
        // These variables of PL/pgSQL would change what a function does.
        let usual = [
            ("plpgsql.extra_errors", "none"),
            ("plpgsql.variable_conflict", "error"),
            ("plpgsql.check_asserts", "on"),
        ];
        if usual
            .iter()
            .any(|(own, usual)| *own == name && value.is_some_and(|value| !value.eq_ignore_ascii_case(usual)))
        {
            return Err(SqlError::unsupported(format_args!("this value of {name}")));
        }
        if self.current.get(&name).is_none() {
            if self.custom_names().count() >= MAX_CUSTOM_VARIABLES {
                let message = format!("a session may have at most {MAX_CUSTOM_VARIABLES} custom parameters");
                return Err(SqlError::new(SqlState::PROGRAM_LIMIT_EXCEEDED, message));
            }
            // As in PostgreSQL, the variable still exists after its local value has ended.
            self.assign(&name, "", false);
        }
        let value = value.unwrap_or(self.initial.text(&name)).to_owned();
        self.assign(&name, &value, is_local);
        Ok(())
    }

    fn custom_names(&self) -> impl Iterator<Item = &str> {
        self.current
            .texts
            .keys()
            .map(|name| &**name)
            .filter(|name| name.contains('.') && find_definition(name).is_none())
    }

    fn assign(&mut self, name: &str, value: &str, is_local: bool) {
        if !is_local && let Some(later) = &mut self.after_transaction {
            Arc::make_mut(later).store(name, value);
        }
        if self.current.get(name) != Some(value) {
            if is_local {
                self.after_transaction.get_or_insert_with(|| self.current.clone());
            }
            Arc::make_mut(&mut self.current).store(name, value);
        }
    }

    fn later_values(&mut self) -> &mut Values {
        Arc::make_mut(self.after_transaction.get_or_insert_with(|| self.current.clone()))
    }

    /// Executes `RESET ALL`, which leaves the role and the modes of the running transaction as they are.
    pub(crate) fn reset_all(&mut self) {
        let mut values = self.initial.clone();
        for name in self.custom_names().filter(|name| self.initial.get(name).is_none()) {
            Arc::make_mut(&mut values).store(name, "");
        }
        let earlier = std::mem::replace(&mut self.current, values);
        let later = self.after_transaction.take().unwrap_or_else(|| earlier.clone());
        for name in ["session_authorization", "role"] {
            self.assign(name, later.text(name), false);
            self.assign(name, earlier.text(name), true);
        }
        for (name, _) in PER_TRANSACTION {
            self.assign(name, earlier.text(name), true);
        }
    }

    /// Drops the local values, and gives the next transaction the default modes.
    pub(crate) fn end_transaction(&mut self) {
        if let Some(later) = self.after_transaction.take() {
            self.current = later;
        }
    }

    /// Estimates the memory of the values that `other` does not keep too.
    pub(crate) fn memory_bytes_beyond(&self, other: Option<&Variables>) -> usize {
        let is_shared =
            |own: &Arc<Values>| other.is_some_and(|other| other.changed().any(|kept| Arc::ptr_eq(own, kept)));
        self.changed().filter(|own| !is_shared(own)).map(|own| own.memory_bytes()).sum()
    }

    fn changed(&self) -> impl Iterator<Item = &Arc<Values>> {
        [&self.current].into_iter().chain(&self.after_transaction)
    }

    /// Returns the usual spelling of a variable's name, and its value.
    pub(crate) fn show(&self, name: &str) -> SqlResult<(String, String)> {
        let definition = find_definition(name);
        let key = definition.map_or_else(|| Cow::Owned(name.to_ascii_lowercase()), |found| found.name.into());
        let value = self.current.get(&key).ok_or_else(|| unrecognized(name))?;
        Ok((key.into_owned(), definition.map_or_else(|| value.to_owned(), |found| found.display(value))))
    }

    /// Returns the name, value and description of each built-in variable, for `SHOW ALL`.
    pub(crate) fn all(&self) -> Vec<(String, String, String)> {
        let rows = self.stored_values().map(|(definition, value, _)| {
            (definition.name.to_owned(), definition.display(value), definition.description.to_owned())
        });
        rows.collect()
    }

    /// Returns each built-in variable with its current and its initial value, both without a unit.
    pub(crate) fn stored_values(&self) -> impl Iterator<Item = (&'static Definition, &str, &str)> {
        DEFINITIONS.iter().map(|found| (found, self.current.text(found.name), self.initial.text(found.name)))
    }

    /// Returns whether neither has changed a value since one was cloned from the other.
    pub(crate) fn shares_values_with(&self, other: &Variables) -> bool {
        Arc::ptr_eq(&self.current, &other.current)
    }

    /// Returns the values for `ParameterStatus` messages: those that differ from `earlier`, or all without `earlier`.
    pub(crate) fn reported_changes(&self, earlier: Option<&Variables>) -> Vec<(&'static str, String)> {
        let has_changed = |name: &&str| {
            earlier.is_none_or(|earlier| earlier.current.texts.get(*name) != self.current.texts.get(*name))
        };
        REPORTED
            .into_iter()
            .filter(has_changed)
            .map(|name| (name, self.current.text(name).to_owned()))
            .collect()
    }

    pub(crate) fn isolation(&self) -> Isolation {
        self.current.isolation
    }

    pub(crate) fn is_read_only(&self) -> bool {
        self.current.is_read_only
    }

    pub(crate) fn statement_timeout(&self) -> Option<Duration> {
        self.current.statement_timeout
    }

    pub(crate) fn lock_timeout(&self) -> Option<Duration> {
        self.current.lock_timeout
    }

    pub(crate) fn idle_in_transaction_timeout(&self) -> Option<Duration> {
        self.current.idle_in_transaction_timeout
    }

    pub(crate) fn max_staleness(&self) -> Option<Duration> {
        self.current.max_staleness
    }

    pub(crate) fn time_zone(&self) -> &SessionZone {
        &self.current.time_zone
    }

    pub(crate) fn skips_foreign_keys(&self) -> bool {
        self.current.skips_foreign_keys
    }

    pub(crate) fn escapes_bytes(&self) -> bool {
        self.current.escapes_bytes
    }

    pub(crate) fn date_style(&self) -> DateStyle {
        self.current.date_style
    }

    pub(crate) fn interval_style(&self) -> IntervalStyle {
        self.current.interval_style
    }

    /// Returns the names in `search_path`, with the user's name in place of `$user`.
    pub(crate) fn search_path(&self) -> &Arc<[String]> {
        &self.current.search_path
    }

    pub(crate) fn switches(&self) -> Switches {
        self.current.switches
    }

    pub(crate) fn role(&self) -> Option<&Arc<str>> {
        self.current.role.as_ref()
    }

    pub(crate) fn session_user(&self) -> &str {
        self.current.text("session_authorization")
    }

    /// Returns whether policies may hide rows. Otherwise a statement to which one applies fails.
    pub(crate) fn allows_row_security(&self) -> bool {
        self.current.text("row_security") == "on"
    }

    pub(crate) fn application_name(&self) -> &Arc<str> {
        &self.current.application_name
    }

    /// Returns whether `client_min_messages` lets the client get a notice of this severity.
    pub(crate) fn shows(&self, severity: &str) -> bool {
        let rank = |name: &str| {
            ["log", "notice", "warning", "error", "info"]
                .iter()
                .position(|own| own.eq_ignore_ascii_case(name))
        };
        rank(severity) >= rank(self.current.text("client_min_messages"))
    }

    /// Fails if the modes differ from `old` in a way that a transaction with a snapshot or a savepoint cannot follow.
    pub(crate) fn check_late_change(&self, old: &Variables) -> SqlResult<()> {
        if self.isolation() != old.isolation() || (old.is_read_only() && !self.is_read_only()) {
            let message = "the mode of a transaction must be set before any query or savepoint";
            return Err(SqlError::new(SqlState::ACTIVE_SQL_TRANSACTION, message));
        }
        Ok(())
    }
}

/// Joins the values of `SET` to the text that `set_config` would get.
pub(crate) fn setting_text(name: &str, values: Option<&[String]>) -> SqlResult<Option<String>> {
    Ok(match (values, find_definition(name).map(|definition| definition.domain)) {
        (None, _) => None,
        (Some(names), Some(Domain::Path)) => {
            Some(names.iter().map(|name| quote_identifier(name)).collect::<Vec<_>>().join(", "))
        }
        (Some(words), Some(Domain::DateStyle)) | (Some(words @ [_]), _) => Some(words.join(", ")),
        (Some(_), _) => return Err(invalid_parameter(format!("SET {name} takes only one argument"))),
    })
}

fn unrecognized(name: &str) -> SqlError {
    SqlError::new(SqlState::UNDEFINED_OBJECT, format!("unrecognized configuration parameter \"{name}\""))
}
