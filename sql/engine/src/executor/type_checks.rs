//! Checks values against their domains, and gives rows the fields that a query expects.

use std::sync::Arc;

use sql_types::{Datum, SqlError, SqlState, SqlType, assign_fields};

use super::Executor;
use crate::{
    binder::bind_stored,
    interruption::RunResult,
    plan::Scalar,
    schema::{DeclaredType, Domain},
};

/// The conditions of a domain, with the version of the schema for which they were bound.
pub(super) type BoundDomain = (u64, Arc<[Scalar]>);

impl Executor<'_> {
    /// Fails unless a value, and each of its attributes, passes the checks of its domain.
    pub(crate) fn check_type(&self, value: &Datum, declared: DeclaredType) -> RunResult<()> {
        let schema = &self.state.schema;
        for (found, domain) in Vec::from_iter(schema.domains_from(declared.domain)).into_iter().rev() {
            let name = || self.state.type_name(found.sql_type());
            if domain.value.is_not_null && value.is_null() {
                return Err(SqlError::new(
                    SqlState::NOT_NULL_VIOLATION,
                    format!("domain {} does not allow null values", name()),
                )
                .into());
            }
            for (check, condition) in domain.checks.iter().zip(&*self.domain_conditions(found.oid, domain)?) {
                if self.evaluate(condition, std::slice::from_ref(value))?.as_bool() == Some(false) {
                    let message =
                        format!("value for domain {} violates check constraint \"{}\"", name(), check.name);
                    return Err(SqlError::new(SqlState::CHECK_VIOLATION, message)
                        .with_constraint(&check.name)
                        .into());
                }
            }
        }
        if let Some(domain) = schema.element_domain(declared.domain) {
            let element =
                DeclaredType { sql_type: declared.sql_type.base.into(), domain: Some(domain), ..declared };
            return value
                .as_array()
                .unwrap_or_default()
                .iter()
                .try_for_each(|value| self.count_row().and_then(|()| self.check_type(value, element)));
        }
        if !schema.has_domains_in(declared.sql_type) {
            return Ok(());
        }
        self.stack.check()?;
        let attributes = schema.attributes(declared.sql_type)?;
        for element in value.as_array().unwrap_or(std::slice::from_ref(value)) {
            if let Datum::Record(row) = element {
                attributes
                    .clone()
                    .zip(row.values())
                    .try_for_each(|(column, value)| self.check_type(value, column.declared()))?;
            }
        }
        Ok(())
    }

    fn domain_conditions(&self, oid: u32, domain: &Domain) -> RunResult<Arc<[Scalar]>> {
        let version = self.state.schema.version;
        if let Some((_, known)) =
            self.effects.borrow().rare.domains.get(&oid).filter(|known| known.0 == version)
        {
            return Ok(known.clone());
        }
        let (table, mut conditions) = (domain.table(), Vec::new());
        for check in &domain.checks {
            conditions.push(bind_stored(self.state, &table, &check.expression, Some((SqlType::BOOL, -1)))?.0);
        }
        let conditions = Arc::<[Scalar]>::from(conditions);
        self.rare_effects().domains.insert(oid, (version, conditions.clone()));
        Ok(conditions)
    }

    /// Gives a row the fields of the row `model`.
    pub(super) fn reshape(&self, row: &Datum, model: &Datum) -> RunResult<Datum> {
        match (row, model) {
            (Datum::Record(row), Datum::Record(model)) if row.values().len() == model.values().len() => {
                Ok(assign_fields(row, model.fields().clone(), self.state)?)
            }
            _ => Err(SqlError::new(
                SqlState::DATATYPE_MISMATCH,
                "returned record type does not match expected record type",
            )
            .into()),
        }
    }
}
