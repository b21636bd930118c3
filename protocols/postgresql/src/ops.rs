//! Executes the messages of a client, one after the other.

mod copy;
mod extended_query;
mod function_call;
mod login;
mod results;
mod simple_query;
mod startup;

use std::pin::pin;

use bytes::Bytes;
use sql_types::SqlState;

pub(crate) use startup::start_up;

use crate::{client::Client, failure::Failure, frontend::Message};

/// Answers messages until the client leaves. Returns the error that ends the connection, if there is one.
pub(crate) async fn answer_all(mut client: Client<'_>) -> Result<(), Failure> {
    client.sync().await?;
    // After an error in an extended query, all messages up to the next Sync are skipped.
    let mut is_skipping = false;
    while let Some(message) = receive_in_time(&mut client).await? {
        let tag = message[0];
        match tag {
            b'X' => break,
            _ if is_skipping && tag != b'S' => continue,
            _ => {}
        }
        let mut timer = client.service.metrics.of_tag(tag).begin(client.address);
        let outcome = timer.run(pin!(process(&mut client, &message))).await;
        timer.finish(client.reported.take());
        is_skipping = outcome?;
    }
    Ok(())
}

/// Answers a message, or reports its error. Returns whether the messages up to the next Sync must be skipped.
async fn process(client: &mut Client<'_>, message: &[u8]) -> Result<bool, Failure> {
    // A request that arrives between two messages has nothing to cancel.
    client.cancel_key.take_request();
    client.session.begin_request();
    client.portals.remove_closed(&mut client.session);
    let is_extended = !matches!(message[0], b'Q' | b'F');
    if let Err(failure) = answer(client, message).await {
        client.report(failure)?;
        if is_extended {
            // The client may wait for an answer to a Flush, which is skipped too.
            client.output.send().await;
            return Ok(true);
        }
    }
    if !is_extended {
        client.sync().await?;
    }
    Ok(false)
}

/// Returns the next message, and sends notifications until then. Fails if the client is idle in a transaction for longer than its settings allow.
async fn receive_in_time(client: &mut Client<'_>) -> Result<Option<Bytes>, Failure> {
    while let Some(signal) = client.session.notification_signal() {
        runtime::select! {
            message = client.receive() => return message,
            () = signal.notified() => {}
        }
        client.put_notifications().await;
        client.output.send().await;
    }
    let Some(limit) = client.session.idle_timeout() else { return client.receive().await };
    // The time in which the client reads its answers does not count.
    if client.output.is_full() {
        client.output.send().await;
    }
    runtime::time::timeout(limit, client.receive()).await.unwrap_or_else(|| {
        let message = "terminating connection due to idle-in-transaction timeout";
        Err(Failure::fatal(SqlState::IDLE_IN_TRANSACTION_SESSION_TIMEOUT, message))
    })
}

async fn answer(client: &mut Client<'_>, message: &[u8]) -> Result<(), Failure> {
    runtime::panics::inject("postgresql handler");
    client.choose_thread(message.len()).await?;
    match Message::decode(message)? {
        Message::Query(query) => {
            simple_query::run(client, query).await.map_err(|failure| failure.in_query(query))
        }
        Message::Parse { name, query, type_oids } => extended_query::parse(client, name, query, &type_oids)
            .await
            .map_err(|failure| failure.in_query(query)),
        Message::Bind(bind) => extended_query::bind(client, bind).await,
        Message::Describe(object) => extended_query::describe(client, object),
        Message::Execute { portal, max_rows } => extended_query::execute(client, portal, max_rows).await,
        Message::Close(object) => {
            extended_query::close(client, object);
            Ok(())
        }
        Message::Flush => {
            client.output.send().await;
            Ok(())
        }
        Message::Sync => client.sync().await,
        // A client may still send data after its COPY has failed.
        Message::CopyData(_) | Message::CopyDone | Message::CopyFail(_) | Message::Terminate => Ok(()),
        Message::FunctionCall { oid, call } => Box::pin(function_call::run(client, oid, call)).await,
        Message::SaslResponse(_) => Err(Failure::violation("unexpected SASL response after the login")),
    }
}
