//! Executes the message FunctionCall, which drivers send to use large objects.

use sql::{ParsedStatement, StatementOutcome};
use sql_types::{Datum, SqlError, SqlResult};

use crate::{
    client::Client,
    failure::Failure,
    frontend::Bind,
    values::{self, RowEncoder},
    wire::put_message,
};

/// Runs the query that calls the function `oid`, and sends its value as FunctionCallResponse.
pub(super) async fn run(client: &mut Client<'_>, oid: u32, call: Bind<'_>) -> Result<(), Failure> {
    let unknown =
        || SqlError::unsupported("the message FunctionCall for other functions than those of large objects");
    let query = sql::query_for_function(oid).ok_or_else(unknown)?;
    let statement = client.session.parse(&query).await?.pop().unwrap_or_else(ParsedStatement::empty);
    let prepared = client.session.prepare(statement, &[]).await?;
    let (types, environment) = (prepared.parameter_types(), client.session.environment());
    if call.parameters.len() != types.len() {
        let message = format!(
            "function call message contains {} arguments but function requires {}",
            call.parameters.len(),
            types.len()
        );
        return Err(Failure::violation(message));
    }
    let parse = |(index, (value, sql_type)): (usize, (Option<&[u8]>, &_))| {
        values::parse(value, *sql_type, call.parameter_formats.is_binary(index), environment)
    };
    let parse_all = || call.parameters.iter().zip(types).enumerate().map(parse).collect::<SqlResult<_>>();
    let arguments = client.session.supervisor().run(parse_all).await?;
    let StatementOutcome::Rows(mut rows) = client.session.execute(&prepared, arguments, true).await? else {
        return Err(SqlError::internal("a query has returned no rows").into());
    };
    let is_binary = call.result_formats.is_binary(0);
    let put_result = |out: &mut Vec<u8>, encoder: &RowEncoder<'_>, row: &[Datum], _| {
        put_message(out, b'V', |out| encoder.put_values(out, row, |_| is_binary))
    };
    client.send_each_row(&mut rows, u64::MAX, put_result).await?;
    Ok(())
}
