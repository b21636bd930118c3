//! Sends the outcome of a statement, for simple and for extended queries.

use sql::{ResultRows, StatementOutcome};
use sql_types::{Datum, SqlResult};

use super::copy;
use crate::{
    backend::{self, Signal},
    client::Client,
    failure::Failure,
    frontend::Formats,
    values::RowEncoder,
    wire::put_message,
};

/// Completes a statement that returns no rows, which includes the transfer of COPY. Otherwise returns the rows.
/// `is_last` commits the implicit transaction of a COPY before the client learns of its success.
pub(super) async fn complete_or_rows(
    client: &mut Client<'_>,
    outcome: StatementOutcome,
    is_last: bool,
) -> Result<Option<ResultRows>, Failure> {
    client.put_notices();
    // The futures of COPY are boxed, because every connection's task would otherwise reserve memory for them.
    let tag = match outcome {
        StatementOutcome::Rows(rows) => return Ok(Some(rows)),
        StatementOutcome::Empty => {
            backend::signal(&mut client.output.buffer, Signal::EmptyQueryResponse);
            return Ok(None);
        }
        StatementOutcome::Done { tag } => tag,
        StatementOutcome::CopyOut(rows, options) => {
            format!("COPY {}", Box::pin(copy::send(client, rows, &options)).await?)
        }
        StatementOutcome::CopyIn(target) => {
            let count = Box::pin(copy::receive(client, target)).await?;
            if is_last {
                client.session.sync().await?;
            }
            format!("COPY {count}")
        }
    };
    backend::command_complete(&mut client.output.buffer, &tag);
    Ok(None)
}

/// Sends up to `max_rows` rows, or all if it is 0. Returns false if the limit was reached. Otherwise the statement is
/// complete.
pub(super) async fn send_rows(
    client: &mut Client<'_>,
    rows: &mut ResultRows,
    formats: &Formats,
    max_rows: u64,
) -> SqlResult<bool> {
    let put_row = |out: &mut Vec<u8>, encoder: &RowEncoder<'_>, row: &[Datum], _| {
        put_message(out, b'D', |out| encoder.put_row(out, row, |index| formats.is_binary(index)))
    };
    let count = client.send_each_row(rows, if max_rows == 0 { u64::MAX } else { max_rows }, put_row).await?;
    if max_rows > 0 && count == max_rows {
        backend::signal(&mut client.output.buffer, Signal::PortalSuspended);
        return Ok(false);
    }
    backend::command_complete(&mut client.output.buffer, rows.tag(count));
    Ok(true)
}
