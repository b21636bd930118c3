//! Serves a connection of Hadoop's IPC. After the login, calls run at the same time, and are answered in any order.
//!
//! ```text
//! call      CallHeader | MethodHeader | arguments      each is delimited
//! response  length u32 | ResponseHeader | result       an exception has no result
//! ```

use api::CallId;
use bytes::Bytes;
use futures_util::{StreamExt, stream::FuturesUnordered};
use prost::Message;
use protocol_common::{Inbox, RequestGuard};

use crate::{
    exception::{self, Exception, Outcome},
    frames::Frame,
    login::{LoginStage, Step, UsedToken, invalid_token},
    messages::{CallHeader, MethodHeader, ResponseHeader},
    methods::{self, Call},
    server::{Caller, Connection},
};

pub(crate) const VERSION: u8 = 9;
pub(crate) const CLIENT_PROTOCOL: &str = "org.apache.hadoop.hdfs.protocol.ClientProtocol";
/// Names Hadoop's RPC protocol from a client to a DataNode. Only `getReplicaVisibleLength` is supported.
const DATANODE_PROTOCOL: &str = "org.apache.hadoop.hdfs.protocol.ClientDatanodeProtocol";

/// Id of a call that only keeps the connection open.
const PING: i32 = -4;

/// Says whether an exception ends only its call, or the connection.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Severity {
    Error = 1,
    Fatal = 2,
}

pub(crate) async fn serve(connection: &Connection, mut inbox: Inbox<Frame>, version: u8, uses_sasl: bool) {
    let mut header = CallHeader { call_id: -1, ..CallHeader::default() };
    let served = async {
        if version != VERSION {
            let message =
                format!("Server IPC version {VERSION} cannot communicate with client version {version}");
            return Err(Exception::new(exception::VERSION_MISMATCH, message));
        }
        let Some((caller, token)) = log_in(connection, &mut inbox, uses_sasl, &mut header).await? else {
            return Ok(());
        };
        header.call_id = -1;
        answer_calls(connection, &mut inbox, &caller, token).await
    };
    if let Err(exception) = served.await {
        respond(connection, header, Err((Severity::Fatal, exception)));
    }
}

/// Returns the header of the next call, and what follows it. Returns `None` at the end of the connection.
async fn next_call(inbox: &mut Inbox<Frame>) -> Outcome<Option<(CallHeader, Bytes, RequestGuard)>> {
    loop {
        let (mut message, guard) = match inbox.receive().await {
            Some((Frame::Call(message), guard)) => (message, guard),
            Some((Frame::Malformed(why), _)) => return Err(Exception::new(exception::MALFORMED, why)),
            _ => return Ok(None),
        };
        let header = CallHeader::decode_length_delimited(&mut message)?;
        if header.call_id != PING {
            return Ok(Some((header, message, guard)));
        }
    }
}

/// Returns the client, and its token. Keeps the header of the latest call in `header`.
async fn log_in(
    connection: &Connection,
    inbox: &mut Inbox<Frame>,
    uses_sasl: bool,
    header: &mut CallHeader,
) -> Outcome<Option<(Caller, Option<UsedToken>)>> {
    let mut login = LoginStage::new(uses_sasl);
    while let Some((next, message, _guard)) = next_call(inbox).await? {
        *header = next;
        match login.step(connection, header.call_id, message).await? {
            Step::Answer(sasl) => {
                respond(connection, header.clone(), Ok(sasl.encode_length_delimited_to_vec()))
            }
            Step::Done(caller, token) => {
                connection.confirm_login(inbox, caller.principal.clone());
                return Ok(Some((caller, token)));
            }
        }
    }
    Ok(None)
}

async fn answer_calls(
    connection: &Connection,
    inbox: &mut Inbox<Frame>,
    caller: &Caller,
    token: Option<UsedToken>,
) -> Outcome<()> {
    let answer = |header: CallHeader, id, message, guard| async move {
        let mut call = Call { caller, outbox: Some(&connection.context.outbox), id, memory: None };
        let outcome = execute(connection, &mut call, message).await;
        respond(connection, header, outcome.map_err(|exception| (Severity::Error, exception)));
        drop(guard);
    };
    let mut running = FuturesUnordered::new();
    let ended = loop {
        let next = runtime::select! {
            _ = running.next(), if !running.is_empty() => continue,
            next = next_call(inbox) => next,
        };
        let Ok(Some((header, message, guard))) = next else { break next.map(drop) };
        let (Ok(client), Ok(number)) = (header.client_id[..].try_into(), header.call_id.try_into()) else {
            break Err(Exception::new(
                exception::MALFORMED,
                "A call needs a client id of 16 bytes, and an id that is not negative",
            ));
        };
        if token
            .as_deref()
            .is_some_and(|(token, key)| !caller.server.authenticator.is_delegation_token_valid(token, key))
        {
            break Err(invalid_token());
        }
        running.push(answer(header, CallId { client, number }, message, guard));
    };
    running.collect::<()>().await;
    ended
}

async fn execute(connection: &Connection, call: &mut Call<'_>, mut message: Bytes) -> Outcome<Vec<u8>> {
    let MethodHeader { method, protocol } = MethodHeader::decode_length_delimited(&mut message)?;
    if ![CLIENT_PROTOCOL, DATANODE_PROTOCOL].contains(&&*protocol) {
        return Err(Exception::new(exception::NO_SUCH_PROTOCOL, format!("Unknown protocol: {protocol}")));
    }
    runtime::panics::inject("hdfs handler");
    let work = std::pin::pin!(methods::execute(call, &method, message));
    connection.server.run_request(&method, connection.context.peer.ip(), work).await
}

/// Sends a delimited result, or an exception.
fn respond(connection: &Connection, call: CallHeader, outcome: Result<Vec<u8>, (Severity, Exception)>) {
    let CallHeader { call_id, client_id, retry_count } = call;
    let mut header = ResponseHeader {
        call_id: call_id.cast_unsigned(),
        version: VERSION.into(),
        client_id,
        retry_count,
        ..ResponseHeader::default()
    };
    let result = outcome.unwrap_or_else(|(severity, Exception { class, message, .. })| {
        // The numbers are those of `RpcErrorCodeProto`.
        header.detail = Some(match (class, severity) {
            (exception::NO_SUCH_METHOD, _) => 2,
            (exception::NO_SUCH_PROTOCOL, _) => 3,
            (exception::MALFORMED, Severity::Error) => 4,
            (_, Severity::Error) => 1,
            (exception::MALFORMED, Severity::Fatal) => 12,
            (exception::VERSION_MISMATCH, Severity::Fatal) => 14,
            (_, Severity::Fatal) => 15,
        });
        (header.status, header.exception, header.message) =
            (severity as u32, Some(class.to_owned()), Some(message));
        Vec::new()
    });
    let header = header.encode_length_delimited_to_vec();
    let length = ((header.len() + result.len()) as u32).to_be_bytes();
    connection
        .context
        .outbox
        .write(|out| [&length[..], &header, &result].iter().for_each(|part| out.extend_from_slice(part)));
}
