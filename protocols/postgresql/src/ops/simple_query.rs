//! Executes Query: any number of statements in one text, with results as text.

use super::{
    extended_query::skip_rows,
    results::{complete_or_rows, send_rows},
};
use crate::{
    backend::{self, Signal},
    client::Client,
    failure::Failure,
    frontend::Formats,
};

/// Executes the statements up to the first that fails.
pub(super) async fn run(client: &mut Client<'_>, query: &str) -> Result<(), Failure> {
    client.portals.remove("");
    client.session.remove_prepared("");
    let mut statements = client.session.parse(query).await?.into_iter();
    if statements.as_slice().is_empty() {
        backend::signal(&mut client.output.buffer, Signal::EmptyQueryResponse);
    }
    while let Some(statement) = statements.next() {
        // asyncpg skips the rows of its portals with MOVE.
        if let Some((name, count)) = statement.moved_cursor()
            && Box::pin(skip_rows(client, name, count)).await?
        {
            continue;
        }
        let is_last = statements.as_slice().is_empty();
        let outcome = client.session.execute_parsed(statement, is_last).await?;
        if let Some(mut rows) = complete_or_rows(client, outcome, is_last).await? {
            let formats = Formats::default();
            backend::row_description(&mut client.output.buffer, Some(rows.columns()), &formats);
            send_rows(client, &mut rows, &formats, 0).await?;
        }
        if !is_last && client.output.is_full() {
            client.send_rows().await?;
        }
    }
    Ok(())
}
