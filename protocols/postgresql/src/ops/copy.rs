//! Transfers the rows of `COPY FROM STDIN` and `COPY TO STDOUT`.

use std::mem;

use sql::{CopyTarget, ResultColumn, ResultRows};
use sql_syntax::ast::{CopyForce, CopyFormat, CopyOptions};
use sql_types::{Datum, SqlResult, SqlState};

use crate::{
    backend::{self, CopyResponse, Signal},
    client::Client,
    copy_format::{
        BINARY_HEADER, BINARY_TRAILER, CopyReader, Fields, encode_line, forced_positions, put_field,
        put_quoted_field,
    },
    failure::Failure,
    frontend::Message,
    reservation::resize_reservation,
    values::{self, RowEncoder},
    wire::put_message,
};

/// Memory of the rows that the engine gets in one call.
const BATCH_BYTES: usize = 1 << 20;
const COPY_DATA: u8 = b'd';

/// Receives rows until CopyDone, and returns the number of those that are stored.
pub(super) async fn receive(client: &mut Client<'_>, mut target: CopyTarget) -> Result<u64, Failure> {
    let is_binary = target.options.format == CopyFormat::Binary;
    let (options, columns, progress) =
        (target.options.clone(), target.columns.clone(), client.session.progress());
    let mut reader = CopyReader::with_names(&options, names_of(&columns))?;
    backend::copy_response(&mut client.output.buffer, CopyResponse::In, is_binary, columns.len());
    client.output.send().await;
    let mut reservation = client.budget.pool().reserve(0);
    let (mut rows, mut batch_bytes, mut is_done) = (Vec::new(), 0, false);
    while !is_done {
        let message = {
            let _wait = runtime::request_waits::IntendedWait::begin();
            client.receive().await?
        };
        let message = message.ok_or_else(|| Failure::violation("the client has left during COPY"))?;
        client.check_cancellation()?;
        client.choose_thread(message.len()).await?;
        match Message::decode(&message)? {
            Message::CopyData(data) => {
                resize_reservation(&mut reservation, reader.unread_bytes() + data.len() + batch_bytes)?;
                reader.push(data)?;
                progress.add(0, data.len());
            }
            Message::CopyDone => is_done = true,
            Message::CopyFail(reason) => {
                return Err(Failure::new(
                    SqlState::QUERY_CANCELED,
                    format!("COPY from stdin failed: {reason}"),
                ));
            }
            // A driver may send these after Execute without knowing that the statement is a COPY.
            Message::Flush | Message::Sync => {}
            _ => {
                let message = format!("unexpected message type 0x{:02X} during COPY from stdin", message[0]);
                return Err(Failure::violation(message));
            }
        }
        while let Some(row) = next_row(client, &mut reader, is_done, &target).await? {
            batch_bytes += size_of::<Vec<Datum>>() + row.iter().map(Datum::memory_bytes).sum::<usize>();
            progress.add(1, 0);
            rows.push(row);
            if batch_bytes >= BATCH_BYTES {
                resize_reservation(&mut reservation, reader.unread_bytes() + batch_bytes)?;
                client.session.copy_rows(&mut target, mem::take(&mut rows), false).await?;
                batch_bytes = 0;
            }
        }
    }
    client.session.copy_rows(&mut target, rows, true).await?;
    client.put_notices();
    Ok(target.row_count)
}

fn names_of(columns: &[ResultColumn]) -> Vec<&str> {
    columns.iter().map(|column| &*column.name).collect()
}

async fn next_row(
    client: &mut Client<'_>,
    reader: &mut CopyReader<'_>,
    is_done: bool,
    target: &CopyTarget,
) -> Result<Option<Vec<Datum>>, Failure> {
    client.choose_thread(reader.unread_bytes()).await?;
    let fields: SqlResult<Option<Fields>> = reader.next_row(is_done);
    let place = || format!("COPY, line {}", reader.line());
    let Some(fields) = fields.map_err(|error| Failure::from(error).with_context(place()))? else {
        return Ok(None);
    };
    if let Some(missing) = target.columns.get(fields.len()) {
        let message = format!("missing data for column \"{}\"", missing.name);
        return Err(Failure::new(SqlState::BAD_COPY_FILE_FORMAT, message).with_context(place()));
    }
    let (is_binary, environment) =
        (target.options.format == CopyFormat::Binary, client.session.environment());
    let parse = |(field, column): (&Option<Vec<u8>>, &ResultColumn)| {
        values::parse(field.as_deref(), column.sql_type, is_binary, environment).map_err(|error| {
            Failure::from(error).with_context(format!("{}, column {}", place(), column.name))
        })
    };
    let parse_all = || fields.iter().zip(target.columns.iter()).map(parse).collect();
    client.session.supervisor().run(parse_all).await.map(Some)
}

/// Sends all rows, each in its own message, and returns their number.
pub(super) async fn send(
    client: &mut Client<'_>,
    mut rows: ResultRows,
    options: &CopyOptions,
) -> SqlResult<u64> {
    let (columns, is_binary) = (rows.columns().clone(), options.format == CopyFormat::Binary);
    let quoted = forced_positions(options, CopyForce::Quote, &names_of(&columns))?;
    let mut names = Vec::new();
    if options.header {
        for (index, column) in columns.iter().enumerate() {
            put_field(&mut names, options, index, Some(column.name.as_bytes()));
        }
        names.push(b'\n');
        encode_line(&mut names, 0, options)?;
    }
    backend::copy_response(&mut client.output.buffer, CopyResponse::Out, is_binary, columns.len());
    if options.header {
        put_message(&mut client.output.buffer, COPY_DATA, |out| out.extend(names));
    }
    // Drivers expect the header of the binary format in the same message as the first row.
    let header = |earlier_rows| if is_binary && earlier_rows == 0 { BINARY_HEADER } else { &[] };
    let progress = client.session.progress();
    let put_row = |out: &mut Vec<u8>, encoder: &RowEncoder<'_>, row: &[Datum], earlier_rows| {
        put_message(out, COPY_DATA, |out| {
            let start = out.len();
            out.extend_from_slice(header(earlier_rows));
            let written = if is_binary {
                encoder.put_row(out, row, |_| true)
            } else {
                put_line(out, encoder, (options, &quoted), row)
                    .and_then(|()| encode_line(out, start, options))
            };
            written.map(|()| progress.add(1, out.len() - start))
        })
    };
    let count = client.send_each_row(&mut rows, u64::MAX, put_row).await?;
    if is_binary {
        put_message(&mut client.output.buffer, COPY_DATA, |out| {
            out.extend([header(count), BINARY_TRAILER].concat())
        });
    }
    backend::signal(&mut client.output.buffer, Signal::CopyDone);
    Ok(count)
}

/// Appends a row as text or CSV. `quoted` has the positions of the columns of `FORCE_QUOTE`.
fn put_line(
    out: &mut Vec<u8>,
    encoder: &RowEncoder<'_>,
    (options, quoted): (&CopyOptions, &[usize]),
    row: &[Datum],
) -> SqlResult<()> {
    let mut text = Vec::new();
    for (index, (datum, column)) in row.iter().zip(encoder.columns).enumerate() {
        if datum.is_null() {
            put_field(out, options, index, None);
        } else {
            sql_types::check_room(2 * datum.string_bytes())?;
            text.clear();
            sql_types::write_text(datum, column.sql_type, encoder.environment, &mut text);
            match quoted.contains(&index) {
                true => put_quoted_field(out, options, index, &text),
                false => put_field(out, options, index, Some(&text)),
            }
        }
        encoder.check_size(out)?;
    }
    out.push(b'\n');
    Ok(())
}
