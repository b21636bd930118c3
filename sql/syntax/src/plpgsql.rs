//! Compiles the body of a function, in PL/pgSQL or in SQL, to a flat list of instructions (ADR 61).
//!
//! Loops and conditions become jumps. So the position of a running function is one number, and a procedure can go on after
//! a `COMMIT`. The statements and expressions of SQL within the body are parsed, but their names are not resolved.

mod commands;
mod compiler;
mod control;
mod declarations;
mod program;

use sql_types::{SqlResult, SqlState};

use self::compiler::Compiler;
pub use self::program::*;
use crate::{
    Dialect,
    ast::{Expr, ExprKind, Literal, QueryBody, Statement},
    parse_whole,
};

/// The name and the code of each condition that a handler or `RAISE` can name.
const CONDITIONS: &str = include_str!("plpgsql/conditions.txt");

/// Describes what a body can use before its first declaration.
pub struct BodyHeader<'a> {
    /// Name of the function, which can qualify the names of its parameters.
    pub label: &'a str,
    /// The names of the first variables. `$1` is the first of them.
    pub variables: &'a [&'a str],
    pub database: &'a str,
}

/// Compiles a body in PL/pgSQL. The variable after those of the header is `FOUND`.
pub fn compile(header: &BodyHeader<'_>, text: &str) -> SqlResult<Program> {
    parse_whole(Dialect::Postgresql, text, header.database, |parser| {
        Compiler::new(parser, header, text).compile_body()
    })
}

/// Compiles a body in SQL. The rows of its last statement are the result. With `needs_one_row`, only the first one is.
pub fn compile_sql(header: &BodyHeader<'_>, text: &str, needs_one_row: bool) -> SqlResult<Program> {
    let statements = crate::parse(text, header.database)?;
    let mut program = Program { conflict: NameConflict::UseColumn, ..Program::new(header) };
    let (count, scope) = (statements.len(), program.variables.len().checked_sub(1));
    for (number, mut statement) in statements.into_iter().enumerate() {
        let is_last = number + 1 == count;
        if is_last && needs_one_row {
            limit_rows(&mut statement, 1);
        }
        let source = Source::Static(Sql {
            number,
            scope,
            text_bytes: text.len() / count,
            statement: Ok(statement.into()),
        });
        let step = if is_last { Step::ReturnQuery(source) } else { Step::Perform(source) };
        program.instructions.push(Instruction { line: number + 1, step });
    }
    Ok(program)
}

/// Lets a query without a limit end after the rows that its caller looks at, so that it locks no others.
fn limit_rows(statement: &mut Statement, count: usize) {
    if let Statement::Query(query) = statement
        && !matches!(&query.body, QueryBody::Select(select) if select.from.is_empty())
    {
        query.limit.get_or_insert(Expr {
            kind: ExprKind::Literal(Literal::Integer(count.to_string())),
            position: 0,
        });
    }
}

/// Lists the codes of the condition with this name. A few names have two.
pub fn condition_codes(name: &str) -> impl Iterator<Item = SqlState> {
    CONDITIONS
        .lines()
        .filter_map(move |line| line.strip_prefix(name)?.strip_prefix(' '))
        .filter_map(parse_code)
}

/// Reads a code of five digits and capital letters.
pub fn parse_code(text: &str) -> Option<SqlState> {
    let code = <[u8; 5]>::try_from(text.as_bytes()).ok()?;
    code.iter().all(|byte| byte.is_ascii_digit() || byte.is_ascii_uppercase()).then_some(SqlState(code))
}
