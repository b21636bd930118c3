//! Statements that define functions, procedures and triggers.
//!
//! Stored definitions have the enums that can be serialized, so the names of their variants must stay.

use serde::{Deserialize, Serialize};

use super::{
    query::{Expr, QualifiedName, TypeName},
    schema::Deferral,
};

#[derive(Clone, Debug, PartialEq)]
pub enum FunctionStatement {
    Create(Box<CreateFunction>),
    Alter(FunctionName, FunctionOptions),
    Rename(FunctionName, String),
    Drop { names: Vec<FunctionName>, if_exists: bool, cascade: bool },
}

/// Is the word by which a statement says what kind of routine it means.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum RoutineWord {
    /// Also stands for an aggregate.
    Function,
    Procedure,
    Aggregate,
    /// Stands for all kinds.
    Routine,
}

/// Names a function or a procedure that exists.
#[derive(Clone, Debug, PartialEq)]
pub struct FunctionName {
    pub word: RoutineWord,
    pub name: QualifiedName,
    /// `None` if the name has no parentheses, and so must be unique.
    pub parameters: Option<Vec<FunctionParameter>>,
}

#[derive(Clone, Debug, PartialEq)]
pub struct CreateFunction {
    pub may_replace: bool,
    pub is_procedure: bool,
    pub name: QualifiedName,
    /// Also has the columns of `RETURNS TABLE`.
    pub parameters: Vec<FunctionParameter>,
    pub result: Option<TypeSource>,
    pub returns_set: bool,
    /// `false` for the language SQL.
    pub is_plpgsql: bool,
    pub body: String,
    pub options: FunctionOptions,
    /// `true` if the body follows `RETURN` or `BEGIN ATOMIC`, and is no string.
    pub is_inline: bool,
    /// Replaces the result and the body in `CREATE AGGREGATE`.
    pub aggregate: Option<AggregateClause>,
}

/// Says how an aggregate computes its result.
#[derive(Clone, Debug, PartialEq)]
pub struct AggregateClause {
    /// `SFUNC`, which returns the next state.
    pub transition: QualifiedName,
    pub state: TypeSource,
    /// The text of the first state.
    pub initial: Option<String>,
    /// `FINALFUNC`, which turns the last state into the result.
    pub finisher: Option<QualifiedName>,
}

#[derive(Clone, Debug, PartialEq)]
pub struct FunctionParameter {
    pub name: Option<String>,
    pub mode: ParameterMode,
    pub source: TypeSource,
    pub default: Option<Expr>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum ParameterMode {
    In,
    Out,
    InOut,
    Variadic,
    /// A column of `RETURNS TABLE`.
    Table,
}

/// Gives the type of a parameter or a variable.
#[derive(Clone, Debug, PartialEq)]
pub enum TypeSource {
    /// Also stands for `table%ROWTYPE`.
    Named(TypeName),
    /// The dotted name of a column or a variable before `%TYPE`.
    Like(Vec<String>),
}

/// The properties of a function. `None` means that the statement does not mention one. Letters are those of `pg_proc`.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct FunctionOptions {
    pub volatility: Option<char>,
    pub is_strict: Option<bool>,
    pub is_security_definer: Option<bool>,
    pub is_leakproof: Option<bool>,
    pub parallel: Option<char>,
    pub cost: Option<f32>,
    pub rows: Option<f32>,
    pub settings: Vec<SettingChange>,
}

/// A `SET` or `RESET` clause of a function.
#[derive(Clone, Debug, PartialEq)]
pub enum SettingChange {
    /// A name and its values. Without values, it is `FROM CURRENT`.
    Set(String, Vec<String>),
    /// `None` stands for `ALL`.
    Reset(Option<String>),
}

#[derive(Clone, Debug, PartialEq)]
pub struct TriggerStatement {
    pub name: String,
    pub table: QualifiedName,
    pub action: TriggerAction,
}

#[derive(Clone, Debug, PartialEq)]
pub enum TriggerAction {
    Create(Box<CreateTrigger>),
    Rename(String),
    Drop { if_exists: bool },
}

#[derive(Clone, Debug, PartialEq)]
pub struct CreateTrigger {
    pub may_replace: bool,
    pub is_constraint: bool,
    pub timing: TriggerTiming,
    pub events: Vec<TriggerEvent>,
    /// The columns after `UPDATE OF`.
    pub columns: Vec<String>,
    pub deferral: Option<Deferral>,
    /// The names after `OLD TABLE` and `NEW TABLE`.
    pub transition_tables: [Option<String>; 2],
    pub is_for_each_row: bool,
    pub condition: Option<Expr>,
    pub function: QualifiedName,
    pub arguments: Vec<String>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum TriggerTiming {
    Before,
    After,
    InsteadOf,
}

/// The variants have the order in which the catalog lists them.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum TriggerEvent {
    Insert,
    Delete,
    Update,
    Truncate,
}

/// Says which triggers `ENABLE TRIGGER` and `DISABLE TRIGGER` concern.
#[derive(Clone, Debug, PartialEq)]
pub enum TriggerChoice {
    /// Also the checks of foreign keys.
    All,
    User,
    Named(String),
}
