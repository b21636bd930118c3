//! Derives the collation of each text, and wraps the texts that are ordered in sort keys.
//!
//! The rules are those of the chapter "Collation Support" in PostgreSQL's manual. After the binder, all orders are those of bytes.

use sql_functions::{Collation, ResolvedFunction, text_of_key_function};
use sql_syntax::ast::Expr;
use sql_types::{SqlError, SqlResult, SqlState, SqlType};

use super::{Binder, Typed, error_at};
use crate::{
    plan::{Call, Scalar, SortKey},
    system::SessionState,
};

/// The collation of a value, and where it comes from.
#[derive(Clone, Copy, Debug, Default, PartialEq)]
pub(super) enum Derivation {
    /// The value has the default collation, or is no text.
    #[default]
    Default,
    Implicit(Collation),
    Explicit(Collation),
    /// The value comes from columns with different collations, or is a row with collations. It has no order.
    Indeterminate,
    /// The value comes from different `COLLATE` clauses, which is an error.
    Mismatch(Collation, Collation),
}

/// Finds the collation with this name for a value of a type.
pub(crate) fn resolve_collation(state: &SessionState, name: &str, sql_type: SqlType) -> SqlResult<Collation> {
    let found = state.schema.find_collation(name, state.search_path()).ok_or_else(|| {
        SqlError::new(
            SqlState::UNDEFINED_OBJECT,
            format!("collation \"{name}\" for encoding \"UTF8\" does not exist"),
        )
    })?;
    if !sql_type.base.is_string() && sql_type != SqlType::UNKNOWN {
        return Err(SqlError::new(
            SqlState::DATATYPE_MISMATCH,
            format!("collations are not supported by type {sql_type}"),
        ));
    }
    if sql_type.base == SqlType::CITEXT.base && found.language_tag().is_some() {
        return Err(SqlError::unsupported("the collation of a language for citext"));
    }
    Ok(found)
}

impl Derivation {
    pub(super) fn of_column(collation: Option<&str>) -> Derivation {
        collation
            .and_then(Collation::from_name)
            .map_or(Derivation::Default, |found| Derivation::Explicit(found).implicit())
    }

    /// Returns the collation that an operation on these values has.
    pub(super) fn of<'v>(values: impl IntoIterator<Item = &'v Typed>) -> SqlResult<Derivation> {
        values.into_iter().fold(Derivation::Default, |all, value| all.with(value.collation)).checked()
    }

    pub(super) fn with(self, other: Derivation) -> Derivation {
        use Derivation::{Default, Explicit, Indeterminate, Mismatch};
        match (self, other) {
            _ if self == other => self,
            (Explicit(one), Explicit(other)) => Mismatch(one, other),
            (found @ Mismatch(..), _) | (_, found @ Mismatch(..)) => found,
            (found @ Explicit(_), _) | (_, found @ Explicit(_)) | (found, Default) | (Default, found) => {
                found
            }
            _ => Indeterminate,
        }
    }

    pub(super) fn checked(self) -> SqlResult<Derivation> {
        let Derivation::Mismatch(one, other) = self else { return Ok(self) };
        let message = format!(
            "collation mismatch between explicit collations \"{}\" and \"{}\"",
            one.name(),
            other.name()
        );
        Err(SqlError::new(SqlState::COLLATION_MISMATCH, message))
    }

    /// Returns the collation as a reader of a query's column sees it.
    pub(super) fn implicit(self) -> Derivation {
        match self {
            Derivation::Explicit(collation) if collation == Collation::default() => Derivation::Default,
            Derivation::Explicit(collation) => Derivation::Implicit(collation),
            other => other,
        }
    }

    pub(super) fn collation(self) -> Option<Collation> {
        if let Derivation::Implicit(collation) = self.implicit() { Some(collation) } else { None }
    }

    /// Returns whether the order of bytes is not the right one.
    pub(super) fn needs_key(self) -> bool {
        self == Derivation::Indeterminate
            || self.collation().is_some_and(|collation| collation.language_tag().is_some())
    }

    /// Returns an expression whose bytes have the order that `value` has in this collation.
    pub(super) fn sort_key(self, value: Scalar, sql_type: SqlType) -> SqlResult<Scalar> {
        if !self.needs_key() {
            return Ok(value);
        }
        let Some(collation) = self.collation() else {
            let message = "could not determine which collation to use for string comparison";
            return Err(SqlError::new(SqlState::INDETERMINATE_COLLATION, message)
                .with_hint("Use the COLLATE clause to set the collation explicitly."));
        };
        let (function, number) = collation.key_function(sql_type);
        Ok(Scalar::Call(Box::new(Call { function, arguments: vec![value, Scalar::Constant(number)] })))
    }
}

/// Lets a call of `min` or `max` choose among sort keys, if its argument needs them. Their code accepts any type.
pub(super) fn order_arguments(mut call: Call, collation: Derivation) -> SqlResult<Call> {
    if let ("min" | "max", [argument], [sql_type]) =
        (call.function.name, &mut call.arguments[..], &mut call.function.arguments[..])
        && collation.needs_key()
    {
        *argument = collation.sort_key(std::mem::replace(argument, Scalar::NULL), *sql_type)?;
        sql_type.base = SqlType::BYTEA.base;
    }
    Ok(call)
}

/// Returns the order in which an aggregate with `DISTINCT` gets its arguments, unless that is the order of bytes.
pub(super) fn distinct_order(call: &Call, collation: Derivation) -> SqlResult<Vec<SortKey>> {
    if collation.collation().is_none() || !collation.needs_key() {
        return Ok(Vec::new());
    }
    let key = |(argument, sql_type): (&Scalar, &SqlType)| {
        let collation = if sql_type.base.is_string() { collation } else { Derivation::Default };
        let value = collation.sort_key(argument.clone(), *sql_type)?;
        Ok(SortKey { value, is_descending: false, nulls_first: false })
    };
    call.arguments.iter().zip(&call.function.arguments).map(key).collect()
}

/// Returns whether [`order_arguments`] has changed a call, so that its result is a sort key.
pub(super) fn chooses_key(call: &Call) -> bool {
    matches!(call.function.name, "min" | "max")
        && call.function.arguments[0].base != call.function.result.base
}

/// Returns the text of this type whose sort key an expression has chosen.
pub(super) fn text_of_key(key: Scalar, sql_type: SqlType) -> Scalar {
    Scalar::Call(Box::new(Call { function: text_of_key_function(sql_type), arguments: vec![key] }))
}

impl Binder<'_> {
    /// Returns `function` for a call whose arguments have this collation.
    pub(super) fn with_collation(
        &self,
        function: ResolvedFunction,
        derivation: Derivation,
    ) -> ResolvedFunction {
        // The entries of an index from 0.2.0 follow the locale `C` of their database only in these functions.
        let follows_database = || {
            matches!(function.name, "lower" | "upper" | "~~*" | "!~~*") || function.defined_oid().is_some()
        };
        let collation = match self.ignores_collations {
            true if self.state.schema.database.has_c_locale && !follows_database() => {
                Collation::from_name("en_US.utf8")
            }
            true => None,
            false => derivation.collation(),
        };
        let collation = collation.unwrap_or_default();
        ResolvedFunction { collation: collation.for_function(&function), ..function }
    }

    /// Binds `COLLATE`.
    pub(super) fn collate(&mut self, operand: &Expr, name: &str, at: usize) -> SqlResult<Typed> {
        let value = self.expression(operand)?;
        let collation = resolve_collation(self.state, name, value.sql_type).map_err(|error| error.at(at))?;
        Ok(Typed { collation: Derivation::Explicit(collation), ..value })
    }

    /// Binds a key of `ORDER BY` or `PARTITION BY` in a call, which does not affect the collation of the result.
    pub(super) fn call_key(&mut self, key: &Expr) -> SqlResult<Typed> {
        let operands = self.operand_collation;
        let value = self.expression(key)?;
        self.operand_collation = operands;
        self.require_comparable(&value).and_then(|()| self.known(value))
    }

    /// Returns the key for an item of `ORDER BY` that has this value.
    pub(super) fn sort_key(
        &mut self,
        value: Typed,
        item: &sql_syntax::ast::OrderItem,
    ) -> SqlResult<crate::plan::SortKey> {
        let sql_type = value.sql_type;
        let key = crate::plan::SortKey {
            value: self.sort_value(value)?,
            is_descending: item.is_descending,
            nulls_first: item.nulls_first,
        };
        self.with_nan_first(key, sql_type)
    }

    /// Returns the expression by which a value is sorted.
    pub(super) fn sort_value(&mut self, value: Typed) -> SqlResult<Scalar> {
        self.require_comparable(&value)?;
        let Typed { scalar, sql_type, collation, position, .. } = self.known(value)?;
        collation.sort_key(scalar, sql_type).map_err(|error| error.at(position))
    }
}

/// Fails if `ANY` or `ALL` would have to order texts by a locale.
pub(super) fn check_quantified(symbol: &str, values: [&Typed; 2], at: usize) -> SqlResult<()> {
    if Derivation::of(values)?.needs_key() && matches!(symbol, "<" | "<=" | ">" | ">=") {
        return Err(error_at(
            SqlState::FEATURE_NOT_SUPPORTED,
            format!("{symbol} with ANY or ALL is not supported for this collation"),
            at,
        ));
    }
    Ok(())
}
