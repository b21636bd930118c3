//! The compiled form of a function's body. Variables, handlers and instructions are named by their positions.

use std::{ops::Range, sync::Arc};

use sql_types::{SqlResult, SqlState, count_steps};

use super::BodyHeader;
use crate::ast::{FetchDirection, Statement, TypeSource};

#[derive(Debug, Default)]
pub struct Program {
    pub instructions: Vec<Instruction>,
    pub variables: Vec<Variable>,
    /// Has one for each block, outer ones first.
    pub handlers: Vec<Handler>,
    pub conflict: NameConflict,
}

/// Says what a name means if both a variable and a column have it.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum NameConflict {
    #[default]
    Error,
    UseVariable,
    UseColumn,
}

/// The last variable that a place in the body sees. It also sees those before that one in its chain.
pub type Scope = Option<usize>;

#[derive(Debug, Default)]
pub struct Variable {
    pub name: String,
    /// The label of its block.
    pub label: Option<Arc<str>>,
    pub previous: Scope,
    pub alias_of: Option<usize>,
    pub is_constant: bool,
    pub is_not_null: bool,
}

/// Catches the errors of a range of instructions. That range is empty for a block without `EXCEPTION`.
#[derive(Debug, Default)]
pub struct Handler {
    pub instructions: Range<usize>,
    /// The variable `SQLSTATE`. The next one is `SQLERRM`.
    pub code_variable: usize,
    /// The conditions of each `WHEN` with its first instruction. `None` stands for `OTHERS`.
    pub clauses: Vec<(Vec<Option<SqlState>>, usize)>,
}

#[derive(Debug)]
pub struct Instruction {
    /// The line in the body, or the number of a statement of the language SQL. Both count from 1.
    pub line: usize,
    pub step: Step,
}

/// A statement of SQL within a body. An expression becomes a `SELECT`.
#[derive(Clone, Debug)]
pub struct Sql {
    /// Differs from the numbers of the program's other statements.
    pub number: usize,
    pub scope: Scope,
    pub text_bytes: usize,
    /// Has an error if the statement is not supported. That matters only if it runs.
    pub statement: SqlResult<Arc<Statement>>,
}

#[derive(Clone, Debug)]
pub enum Source {
    Static(Sql),
    /// `EXECUTE`. `parameters` selects the values of `USING`.
    Dynamic {
        text: Sql,
        parameters: Option<Sql>,
    },
}

/// A variable, or a part of one, that gets a value.
#[derive(Debug, Default)]
pub struct AssignedPlace {
    pub variable: usize,
    pub path: Vec<PlacePart>,
}

/// Selects a part of a value.
#[derive(Debug)]
pub enum PlacePart {
    Field(String),
    Subscripts(Vec<Sql>),
}

/// Gives a loop its rows.
#[derive(Debug)]
pub enum RowSource {
    Query(Source),
    Numbers {
        first: Sql,
        last: Sql,
        step: Option<Sql>,
        is_reverse: bool,
    },
    /// The elements of an array, or its slices with this number of dimensions.
    Elements(Sql, usize),
}

#[derive(Debug)]
pub enum Step {
    /// Gives a variable its type and its first value. Without a source, the value decides the type.
    Declare {
        variable: usize,
        source: Option<TypeSource>,
        value: Option<Sql>,
    },
    Assign(AssignedPlace, Sql),
    /// Runs a statement, and ignores its rows.
    Perform(Source),
    /// Runs a statement. The targets get its first row, and without targets it must have no result.
    Run {
        source: Source,
        targets: Vec<AssignedPlace>,
        is_strict: bool,
    },
    Jump(usize),
    JumpUnless(Sql, usize),
    /// Computes the rows of a loop, which is identified by its position.
    BeginLoop(RowSource),
    /// Gives the targets the next row of the loop that begins just before. Without one, jumps to `end`.
    NextRow {
        targets: Vec<AssignedPlace>,
        end: usize,
    },
    /// Ends the loop that begins at this position, and sets `FOUND` to whether it has run.
    EndLoop(usize),
    /// Opens the cursor whose name a variable has. If it has none, it gets one.
    Open(usize, Source),
    /// `FETCH`, or without targets `MOVE`.
    Fetch {
        cursor: usize,
        direction: FetchDirection,
        count: Sql,
        targets: Vec<AssignedPlace>,
    },
    Close(usize),
    /// Marks the point to which this handler rolls back.
    Protect(usize),
    Raise(Box<Raise>),
    /// Raises the error again that a handler has caught.
    RaiseAgain(Option<usize>),
    /// `GET DIAGNOSTICS`. A stacked item is about the error that the handler has caught.
    Diagnostics {
        target: AssignedPlace,
        item: &'static str,
        handler: Option<usize>,
    },
    Return(Option<Sql>),
    ReturnNext(Option<Sql>),
    ReturnQuery(Source),
    /// `COMMIT` with `true`, or `ROLLBACK`.
    EndTransaction(bool),
}

#[derive(Debug, Default)]
pub struct Raise {
    /// `None` for an exception.
    pub severity: Option<&'static str>,
    pub code: Option<SqlState>,
    /// The message, in which each `%` stands for a value that `arguments` selects.
    pub format: String,
    pub arguments: Option<Sql>,
    /// The options of `USING`, by their names in lower case.
    pub options: Vec<(&'static str, Sql)>,
}

impl Program {
    /// Returns a program that has only the variables of the header.
    pub fn new(header: &BodyHeader<'_>) -> Program {
        let label: Option<Arc<str>> = Some(header.label.into());
        let variable = |(position, name): (usize, &&str)| Variable {
            name: (*name).to_owned(),
            label: label.clone(),
            previous: position.checked_sub(1),
            ..Variable::default()
        };
        Program {
            variables: header.variables.iter().enumerate().map(variable).collect(),
            ..Program::default()
        }
    }

    /// Returns a program whose only variables are `$1` to `$count`.
    pub fn with_parameters(count: usize) -> Program {
        Program::new(&BodyHeader { label: "", variables: &vec![""; count], database: "" })
    }

    /// Finds the variable with which a dotted name begins. Also returns the parts of the name that follow.
    pub fn find<'p>(&self, scope: Scope, path: &'p [String]) -> SqlResult<Option<(usize, &'p [String])>> {
        let number = path.first().and_then(|first| first.strip_prefix('$')?.parse::<usize>().ok());
        for position in std::iter::successors(scope, |position| self.variables[*position].previous) {
            count_steps(1)?;
            let Variable { name, label, alias_of, .. } = &self.variables[position];
            let rest = match path {
                [first, second, rest @ ..] if second == name && label.as_deref() == Some(first) => rest,
                [first, rest @ ..] if first == name || number == Some(position + 1) => rest,
                _ => continue,
            };
            return Ok(Some((alias_of.unwrap_or(position), rest)));
        }
        Ok(None)
    }
}
