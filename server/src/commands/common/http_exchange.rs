//! Sends one HTTP/1 request over a connection of its own, and reads the whole response.

use std::{error::Error, io};

use bytes::Bytes;
use http::{Request, Response};
use http_body_util::{BodyExt, Full, Limited};
use hyper::client::conn::http1;
use hyper_util::rt::TokioIo;
use tokio::io::{AsyncRead, AsyncWrite};

/// Maximum size of the body of a response, in bytes.
pub(crate) const ANSWER_BYTES_MAX: u64 = 64 << 20;

/// Returns the response to `request`, or `None` if the server closes the connection without one.
pub(super) async fn exchange(
    stream: impl AsyncRead + AsyncWrite + Unpin,
    request: Request<Full<Bytes>>,
) -> Result<Option<Response<Bytes>>, String> {
    let (sender, connection) =
        http1::handshake(TokioIo::new(stream)).await.map_err(|error| reason(&error))?;

    // The connection moves bytes only while it is polled. Polling it here needs no task, which could outlive the caller's
    // time limit. The response reports the connection's errors too.
    let drive = async {
        let _ = connection.await;
        std::future::pending().await
    };
    runtime::select! {
        response = send(sender, request) => response,
        never = drive => never,
    }
}

async fn send(
    mut sender: http1::SendRequest<Full<Bytes>>,
    request: Request<Full<Bytes>>,
) -> Result<Option<Response<Bytes>>, String> {
    let (head, body) = match sender.send_request(request).await {
        Ok(response) => response.into_parts(),
        Err(error) if is_closed(&error) => return Ok(None),
        Err(error) if error.is_parse() => return Err("no HTTP response".to_owned()),
        Err(error) => return Err(reason(&error)),
    };

    // The address may belong to any program, so its response needs a limit.
    let body = Limited::new(body, ANSWER_BYTES_MAX as usize).collect().await;
    let body = body.map_err(|error| format!("the response is incomplete: {error}"))?;
    Ok(Some(Response::from_parts(head, body.to_bytes())))
}

/// Returns true if the server has closed the connection. Its kernel resets the connection if the request is unread.
fn is_closed(error: &hyper::Error) -> bool {
    let kind = error.source().and_then(|source| source.downcast_ref::<io::Error>()).map(io::Error::kind);
    error.is_incomplete_message()
        || error.is_canceled()
        || error.is_closed()
        || matches!(kind, Some(io::ErrorKind::ConnectionReset | io::ErrorKind::BrokenPipe))
}

/// Returns the cause of an error, because hyper's own text is often only "connection error".
fn reason(error: &hyper::Error) -> String {
    error.source().unwrap_or(error).to_string()
}

#[cfg(test)]
mod tests {
    use tokio::io::{AsyncReadExt, AsyncWriteExt};

    use super::*;

    /// Returns the body that a client gets from a server that sends `response` and closes the connection.
    fn body_of(response: &str) -> Result<Option<Bytes>, String> {
        let (client, mut server) = tokio::io::duplex(1 << 10);
        let serve = async move {
            server.read_u8().await.expect("the client sends a request");
            server.write_all(response.as_bytes()).await.expect("the client waits");
        };
        let both = futures_util::future::join(exchange(client, Request::default()), serve);
        let (response, ()) = runtime::task::runtime(1).expect("a runtime").block_on(Box::pin(both));
        response.map(|response| response.map(Response::into_body))
    }

    #[test]
    fn only_a_whole_response_counts_and_a_closed_connection_is_no_error() {
        assert_eq!(body_of("HTTP/1.1 200 OK\r\ncontent-length: 2\r\n\r\nok"), Ok(Some(Bytes::from("ok"))));
        assert_eq!(body_of(""), Ok(None));
        for (response, message) in [
            ("HTTP/1.1 200 OK\r\ncontent-length: 3\r\n\r\nok", "incomplete"),
            ("SSH-2.0-OpenSSH\r\n", "no HTTP response"),
        ] {
            let error = body_of(response).expect_err(response);
            assert!(error.contains(message), "{error}");
        }
    }
}
