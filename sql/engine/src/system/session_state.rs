//! The state of a session that statements read while they are planned and executed.

use std::sync::Arc;

use runtime::{Clock, Entropy, sync::ConnectionMutex};
use sql_syntax::Dialect;
use sql_types::{
    BaseType, DateStyle, Datum, Environment, IntervalStyle, RecordField, SessionZone, SqlError, SqlResult,
    SqlState, SqlType, quote_identifier,
};

use super::{
    names::Names,
    roles::{role_name, role_oid},
};
use crate::{
    activity::{Activity, SessionActivity},
    constraint_modes::ConstraintModes,
    kept_cursors::KeptCursors,
    key_operations::Partition,
    privileges::Rights,
    role_changes::RoleChanges,
    row_numbers::RowNumbers,
    schema::{DatabaseSchema, PG_TEMP, fields_of},
    variables::Variables,
};

/// The start of the year 2000, from which SQL's times count, in microseconds since 1970.
const EPOCH_MICROS: i64 = 946_684_800_000_000;

/// Converts microseconds since 1970 to those since 2000.
pub(crate) fn sql_time(wall_micros: u64) -> i64 {
    i64::try_from(wall_micros).unwrap_or(i64::MAX) - EPOCH_MICROS
}

/// The name of a variable, its value, and `is_local`.
pub(crate) type Setting = (String, String, bool);

/// The parts of a session that expressions depend on. Times are microseconds since 2000.
pub(crate) struct SessionState {
    pub(crate) schema: Arc<DatabaseSchema>,
    pub(crate) dialect: Dialect,
    /// The only rows that statements and reads see. It is set only for those that read one table.
    pub(crate) partition: Option<Arc<Partition>>,
    pub(crate) variables: Variables,
    pub(crate) constraint_modes: ConstraintModes,
    /// The OIDs of the labels that the transaction has added to existing enum types. It cannot use them yet.
    pub(crate) new_labels: Vec<u32>,
    pub(crate) user: String,
    pub(crate) rights: Arc<Rights>,
    /// The changes of roles that wait for the commit.
    pub(crate) role_changes: RoleChanges,
    pub(crate) process_id: i32,
    pub(crate) activity: Arc<Activity>,
    /// `None` for work of the node itself.
    pub(crate) session: Option<Arc<SessionActivity>>,
    pub(crate) cursors: Arc<KeptCursors>,
    pub(crate) row_numbers: Arc<ConnectionMutex<RowNumbers>>,
    pub(crate) transaction_time: i64,
    pub(crate) statement_time: i64,
    pub(crate) clock: Clock,
    pub(crate) entropy: Entropy,
    /// The running statement's calls of `set_config`, and `SET` in its functions. A statement may be
    /// run several times, so the session passes them to `Variables::set_text` only after the last run.
    pub(crate) deferred_settings: Arc<ConnectionMutex<Vec<Setting>>>,
    /// The names and values that the `SET` clauses of the running functions have, outermost first. They win over the others.
    pub(crate) function_settings: Vec<(String, String)>,
}

impl SessionState {
    /// Returns the state for a query that goes on while the session runs other statements.
    pub(crate) fn copy(&self) -> SessionState {
        SessionState {
            schema: self.schema.clone(),
            partition: self.partition.clone(),
            variables: self.variables.clone(),
            user: self.user.clone(),
            rights: self.rights.clone(),
            clock: self.clock.clone(),
            entropy: self.entropy.clone(),
            constraint_modes: self.constraint_modes.clone(),
            new_labels: self.new_labels.clone(),
            role_changes: self.role_changes.clone(),
            activity: self.activity.clone(),
            session: self.session.clone(),
            cursors: self.cursors.clone(),
            row_numbers: self.row_numbers.clone(),
            deferred_settings: Default::default(),
            function_settings: self.function_settings.clone(),
            ..*self
        }
    }

    /// Returns whether all nodes run a release after 0.2.0, so that new stored formats are safe.
    pub(crate) fn is_upgraded(&self) -> bool {
        self.rights.store.catalog.cluster().has(api::Feature::PaddingAndColumnOrder)
    }

    /// Removes the trailing spaces of a `bpchar` during a rolling upgrade, because 0.2.0 cannot decode [`Datum::Padded`].
    pub(crate) fn storable(&self, value: Datum) -> Datum {
        if self.is_upgraded() { value } else { sql_types::drop_padding(value.clone()).unwrap_or(value) }
    }

    pub(crate) fn value_of_label(&self, label: &crate::schema::EnumLabel) -> SqlResult<Datum> {
        if self.new_labels.contains(&label.oid) {
            let message = format!("unsafe use of new value \"{}\" of an enum type", label.text);
            let error = SqlError::new(SqlState::UNSAFE_NEW_ENUM_VALUE_USAGE, message);
            return Err(error.with_hint("New enum values must be committed before they can be used."));
        }
        Ok(Datum::enum_value(label.rank, &label.text))
    }

    pub(crate) fn with_search_path(&self, path: &str) -> SqlResult<SessionState> {
        let mut state = self.copy();
        state.variables.set_text("search_path", Some(path), true).map(|()| state)
    }

    /// Returns a search path that finds what this session finds now, and in which no temporary object can hide that.
    pub(crate) fn fixed_search_path(&self) -> String {
        let names = self
            .names()
            .path(false)
            .into_iter()
            .filter(|oid| *oid != PG_TEMP)
            .map(|oid| quote_identifier(self.schema.namespace_name(oid)));
        Vec::from_iter(names.chain(["pg_temp".to_owned()])).join(", ")
    }

    pub(crate) fn search_path(&self) -> &[String] {
        self.variables.search_path()
    }

    /// Returns the name of the role whose privileges apply.
    pub(crate) fn current_user(&self) -> &str {
        self.rights.role().map_or(&self.user, |name| name)
    }

    pub(crate) fn now(&self) -> i64 {
        sql_time(self.clock.wall_micros())
    }

    /// Spells a type without a modifier, so that this session finds the type by that text.
    pub(crate) fn type_name(&self, sql_type: SqlType) -> String {
        self.names().type_name(sql_type, -1)
    }

    /// Works like [`SessionState::type_name`], also for the types that only parameters have.
    pub(crate) fn name_of_type_oid(&self, oid: u32) -> String {
        self.names().object_name(BaseType::RegType, oid).unwrap_or_default()
    }

    /// Spells the name of a function with the types of its inputs.
    pub(crate) fn function_signature(&self, oid: u32) -> String {
        self.names().object_name(BaseType::RegProcedure, oid).unwrap_or_default()
    }

    pub(crate) fn has_relation(&self, oid: u32) -> bool {
        self.names().relation(oid).is_some()
    }

    pub(super) fn names(&self) -> Names<'_> {
        Names { schema: &self.schema, search_path: self.search_path() }
    }

    /// Returns the variables as they will be after the running statement.
    pub(crate) fn pending_variables(&self) -> SqlResult<Variables> {
        let mut variables = self.variables.clone();
        for (name, value, is_local) in &*self.deferred_settings.lock() {
            variables.set_text(name, Some(value), *is_local)?;
        }
        self.function_settings
            .iter()
            .try_for_each(|(name, value)| variables.set_text(name, Some(value), true))?;
        Ok(variables)
    }

    /// Records a refusal in the audit log, and returns its error.
    pub(crate) fn refusal(&self, message: impl Into<String>) -> SqlError {
        self.rights.refused_change(&self.schema.database, message)
    }

    /// Fails within a function that runs as its owner, which must not change the role of its caller.
    pub(crate) fn check_set_role(&self) -> SqlResult<()> {
        if self.rights.is_of_owner() {
            return Err(self.refusal("cannot set parameter \"role\" within security-definer function"));
        }
        self.rights.require_unrestricted("SET ROLE")
    }

    /// Checks a value, records it for the end of the statement, and returns it as `SHOW` will.
    pub(crate) fn defer_setting(&self, name: &str, value: Option<&str>, is_local: bool) -> SqlResult<String> {
        if self.function_settings.iter().any(|(own, _)| own.eq_ignore_ascii_case(name)) {
            return Err(SqlError::unsupported(format_args!(
                "changing {name} within a function that fixes it"
            )));
        }
        let earlier = self.pending_variables()?;
        let mut variables = earlier.clone();
        variables.set_text(name, value, is_local)?;
        self.rights.authorize_variables(Some(&earlier), &variables)?;
        if ["role", "session_authorization"].iter().any(|own| name.eq_ignore_ascii_case(own)) {
            self.check_set_role()?;
        }
        let (name, value) = variables.show(name)?;
        let mut deferred = self.deferred_settings.lock();
        // Dropping the calls that this one overrides bounds the list, even if each row makes a call.
        deferred.retain(|(earlier, _, was_local)| *earlier != name || (is_local && !was_local));
        deferred.push((name, value.clone(), is_local));
        Ok(value)
    }
}

impl Environment for SessionState {
    fn time_zone(&self) -> &SessionZone {
        self.variables.time_zone()
    }

    fn escapes_bytes(&self) -> bool {
        self.variables.escapes_bytes()
    }

    fn has_c_locale(&self) -> bool {
        self.schema.database.has_c_locale
    }

    fn is_googlesql(&self) -> bool {
        self.schema.database.is_googlesql
    }

    fn date_style(&self) -> DateStyle {
        self.variables.date_style()
    }

    fn interval_style(&self) -> IntervalStyle {
        self.variables.interval_style()
    }

    fn variable(&self, name: &str) -> Option<String> {
        self.variables.show(name).ok().map(|(_, value)| value)
    }

    fn number_of_row(&self, key: &[u8]) -> SqlResult<u64> {
        self.row_numbers.lock().number(key)
    }

    fn row_with_number(&self, number: u64) -> Option<Datum> {
        self.row_numbers.lock().find(number)
    }

    fn transaction_time(&self) -> i64 {
        self.transaction_time
    }

    fn statement_time(&self) -> i64 {
        self.statement_time
    }

    fn current_time(&self) -> i64 {
        self.now()
    }

    fn fill_random(&self, bytes: &mut [u8]) {
        self.entropy.fill(bytes);
    }

    fn row_fields(&self, type_oid: u32) -> SqlResult<Arc<[RecordField]>> {
        self.schema.attributes(BaseType::Composite(type_oid).into()).map(fields_of)
    }

    fn enum_value(&self, type_oid: u32, text: &str) -> SqlResult<Datum> {
        let enum_type = self.schema.types.get(&type_oid).ok_or_else(|| SqlError::undefined_type(type_oid))?;
        let found = enum_type.labels().iter().find(|label| label.text == text);
        found.map(|label| self.value_of_label(label)).transpose()?.ok_or_else(|| {
            let name = self.type_name(enum_type.sql_type());
            let message = format!("invalid input value for enum {name}: \"{text}\"");
            SqlError::new(SqlState::INVALID_TEXT_REPRESENTATION, message)
        })
    }

    fn object_name(&self, kind: BaseType, oid: u32) -> Option<String> {
        if kind == BaseType::RegRole {
            role_name(self, oid).map(|name| quote_identifier(&name))
        } else {
            self.names().object_name(kind, oid)
        }
    }

    fn object_oid(&self, kind: BaseType, name: &str) -> SqlResult<u32> {
        if kind == BaseType::RegRole {
            role_oid(self, &self.names().single_name(name)?)
        } else {
            self.names().object_oid(kind, name)
        }
    }
}
