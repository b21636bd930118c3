//! Answers the first messages of a connection, logs the client in, and opens its session.

use std::sync::Arc;

use protocol_common::ConnectionContext;
use sql::SessionStart;
use sql_syntax::Dialect;
use sql_types::{SqlError, SqlResult, SqlState};
use tokio::sync::Notify;

use super::login::log_in;
use crate::{
    backend::{self, Authentication},
    client::Client,
    failure::Failure,
    frontend::FirstMessage,
    input::Input,
    output::Output,
    portal::Portals,
    service::{Service, password_hasher},
};

/// A client may ask for GSSAPI and then for TLS.
const MAX_ENCRYPTION_REQUESTS: usize = 2;
/// The names of the protocol's extensions begin with this prefix.
const EXTENSION_PREFIX: &str = "_pq_.";

/// Returns the client after its login, or `None` if it has left or has only sent a CancelRequest.
pub(crate) async fn start_up<'a>(
    service: &'a Service,
    context: &'a ConnectionContext,
    termination: Arc<Notify>,
    input: &'a mut Input,
    output: &'a mut Output,
) -> Result<Option<Client<'a>>, Failure> {
    let Some(request) = read_request(service, context, input, output).await? else { return Ok(None) };
    let timer = service.metrics.startup.begin(context.peer.ip());
    let outcome = open_session(service, context, request, termination, input, output).await;
    timer.finish(outcome.as_ref().err().map(Failure::kind));
    outcome
}

async fn open_session<'a>(
    service: &'a Service,
    context: &'a ConnectionContext,
    request: Request,
    termination: Arc<Notify>,
    input: &'a mut Input,
    output: &'a mut Output,
) -> Result<Option<Client<'a>>, Failure> {
    // A CancelRequest does not get here. It needs no TLS, because libpq before version 17 cannot encrypt it.
    if service.requires_tls && !context.is_encrypted {
        let error = SqlError::new(SqlState::INVALID_AUTHORIZATION_SPECIFICATION, "this server requires TLS");
        return Err(error.with_hint("Connect with sslmode=verify-full.").into());
    }
    sql::await_majority(&service.store).await?;
    let Request { user, database, parameters } = request;
    let Some(principal) = log_in(service, context, &user, input, output).await? else { return Ok(None) };
    input.accept_login(&principal);
    backend::authentication(&mut output.buffer, Authentication::Ok, &[]);

    let cancel_key = service.cancellations.register();
    let start = SessionStart {
        password_hasher: Some(password_hasher(service.authenticator.clone(), service.entropy.clone())),
        dialect: Dialect::Postgresql,
        principal,
        user,
        database,
        parameters,
        process_id: cancel_key.process_id,
        address: Some(context.peer),
        termination,
    };
    let session = service.engine.open_session(&service.store, sql::GROUP, start).await?;
    cancel_key.connect(session.canceller());
    backend::backend_key_data(&mut output.buffer, cancel_key.process_id, cancel_key.secret);
    let (budget, portals) = (&context.budget, Portals::default());
    Ok(Some(Client {
        service,
        input,
        output,
        budget,
        session,
        portals,
        cancel_key,
        address: context.peer.ip(),
        reported: None,
    }))
}

/// Reads messages up to the StartupMessage.
async fn read_request(
    service: &Service,
    context: &ConnectionContext,
    input: &mut Input,
    output: &mut Output,
) -> Result<Option<Request>, Failure> {
    for _ in 0..=MAX_ENCRYPTION_REQUESTS {
        output.send().await;
        let Some(message) = input.next().await? else { return Ok(None) };
        match FirstMessage::decode(&message)? {
            // A listener with TLS answers these requests before the connection's task begins.
            FirstMessage::EncryptionRequest => output.buffer.push(b'N'),
            FirstMessage::Cancel { process_id, secret } => {
                let timer = service.metrics.cancel.begin(context.peer.ip());
                service.cancellations.cancel(process_id, secret);
                timer.finish(None);
                return Ok(None);
            }
            FirstMessage::Startup { minor_version, parameters } => {
                let names = parameters.iter().map(|(name, _)| *name);
                let extensions: Vec<&str> = names.filter(|name| name.starts_with(EXTENSION_PREFIX)).collect();
                if minor_version > 0 || !extensions.is_empty() {
                    backend::negotiate_protocol_version(&mut output.buffer, &extensions);
                }
                return Ok(Some(Request::new(&parameters)?));
            }
        }
    }
    Err(Failure::violation("too many requests for encryption"))
}

/// The session that a StartupMessage asks for.
#[derive(Debug, Default, PartialEq, Eq)]
struct Request {
    user: String,
    database: String,
    /// Settings of the session. A later one replaces an earlier one with the same name.
    parameters: Vec<(String, String)>,
}

impl Request {
    fn new(parameters: &[(&str, &str)]) -> SqlResult<Request> {
        let (mut request, mut named) = (Request::default(), Vec::new());
        for &(name, value) in parameters {
            match name {
                "user" => value.clone_into(&mut request.user),
                "database" => value.clone_into(&mut request.database),
                "options" => request.parameters = parse_options(value)?,
                "replication" if matches!(value, "false" | "off" | "no" | "0") => {}
                "replication" => return Err(SqlError::unsupported("replication")),
                _ if name.starts_with(EXTENSION_PREFIX) => {}
                _ => named.push((name.to_owned(), value.to_owned())),
            }
        }
        if request.user.is_empty() {
            let message = "no PostgreSQL user name specified in startup packet";
            return Err(SqlError::new(SqlState::INVALID_AUTHORIZATION_SPECIFICATION, message));
        }
        if request.database.is_empty() {
            request.database.clone_from(&request.user);
        }
        request.parameters.append(&mut named);
        Ok(request)
    }
}

/// Parses settings of the forms `-c name=value`, `-cname=value` and `--name=value`.
fn parse_options(options: &str) -> SqlResult<Vec<(String, String)>> {
    let (mut words, mut settings) = (split_words(options).into_iter(), Vec::new());
    while let Some(word) = words.next() {
        let setting = match word.strip_prefix("-c").or(word.strip_prefix("--")) {
            Some("") => words.next(),
            setting => setting.map(str::to_owned),
        };
        let Some((name, value)) = setting.as_deref().and_then(|setting| setting.split_once('=')) else {
            let message = format!("invalid command-line argument for server process: {word}");
            return Err(SqlError::new(SqlState::SYNTAX_ERROR, message).with_hint("Write -c name=value."));
        };
        settings.push((name.replace('-', "_"), value.to_owned()));
    }
    Ok(settings)
}

/// Splits a text at white space. A backslash makes the next character a part of the word.
fn split_words(text: &str) -> Vec<String> {
    let (mut words, mut word, mut characters) = (Vec::new(), String::new(), text.chars());
    while let Some(character) = characters.next() {
        match character {
            '\\' => word.extend(characters.next()),
            _ if character.is_ascii_whitespace() => words.push(std::mem::take(&mut word)),
            _ => word.push(character),
        }
    }
    words.push(word);
    words.retain(|word| !word.is_empty());
    words
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn options_come_before_the_named_parameters() {
        let options = r" -c a=1  -cb=x\ y\\ --c-d=e=f";
        let request = Request::new(&[("a", "2"), ("user", "ann"), ("options", options), ("_pq_.x", "")]);
        let parameters = [("a", "1"), ("b", r"x y\"), ("c_d", "e=f"), ("a", "2")];
        let parameters = parameters.map(|(name, value)| (name.to_owned(), value.to_owned())).into();
        assert_eq!(request, Ok(Request { user: "ann".into(), database: "ann".into(), parameters }));
        assert!(["-c", "-c a", "a=1", "-d 5", "--"].iter().all(|options| parse_options(options).is_err()));
    }
}
