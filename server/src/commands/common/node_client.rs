//! Sends requests to the HTTP API of a running node, for the operator's commands.
//!
//! If clients must log in, a command uses the operator's token from the data directory, or the password of a user. The
//! token is sent only to the node that uses this directory.
//!
//! Within the machine, requests are sent without encryption, unless the node requires it. Credentials are never sent to
//! other machines without encryption.

use std::{
    net::{IpAddr, Ipv4Addr, SocketAddr},
    path::{Path, PathBuf},
    sync::atomic::{AtomicBool, Ordering},
    time::Duration,
};

use bytes::Bytes;
use core_types::to_hex;
use http::{Request, Response, header};
use http_body_util::Full;
use protocol_common::HttpCredentials;
use runtime::{Clock, Disk, Entropy};
use serde_json::Value;
use tokio_rustls::TlsConnector;

use super::{http_exchange, node_args::NodeArgs, passwords};
use crate::{
    address::{PeerAddress, from_this_machine},
    data_directory::{
        certificate_files,
        listen_json::{self, RunningNode},
        operator_token,
    },
    exit::{ExitError, ExitReason, system},
    http_api::{RUN_HEADER, access::AccessRequest, admin::ADMIN_HEADER, proof_of_run},
    protocols::Protocol,
};

/// Time limit for a response. Longer than the time that a node may take to drain, which is 30 s.
const LIMIT: Duration = Duration::from_secs(35);
/// Number of times that a repeatable command is sent again if the node does not answer, or is overloaded.
const REPETITIONS: u32 = 30;
/// Pause before a command is repeated. There may be a new leader by then.
const PAUSE: Duration = Duration::from_secs(1);
/// Environment variable with the password of the user who runs a command.
const PASSWORD_VARIABLE: &str = "HOLDFAST_PASSWORD";

/// Sends requests to the HTTP API of one node.
pub(crate) struct NodeClient {
    address: SocketAddr,
    /// Name or IP address for which the node must have a certificate.
    host: String,
    /// True if the requests do not leave this machine.
    is_local: bool,
    /// Value of the header `authorization`.
    authorization: Option<String>,
    /// File with the certificate authorities that may have signed the node's certificate.
    authorities: PathBuf,
    /// True once the node has answered through TLS. Then no further request is sent without encryption.
    uses_tls: AtomicBool,
}

impl NodeClient {
    /// Finds the node, and the credentials for it. Asks for the password of the user if necessary.
    ///
    /// # Errors
    /// If no node uses the data directory, or if another node has taken the address of that node.
    pub(crate) fn new(options: &NodeArgs) -> Result<NodeClient, ExitError> {
        let runtime = runtime::task::runtime(1).map_err(system)?;
        let disk = Disk::open_existing(options.data_dir()).ok();
        let running = disk.as_ref().and_then(listen_json::running_node);
        let http = match &options.http {
            Some(http) => http.clone(),
            None => default_address(options, disk.is_some(), running.as_ref())?,
        };
        let resolved = runtime.block_on(http.resolve()).map_err(|error| {
            ExitError::new(ExitReason::Unanswered, format!("the HTTP API at {http}: {error}"))
        })?;
        let address = resolved.iter().copied().find(SocketAddr::is_ipv4).unwrap_or(resolved[0]);
        // The directory may be a copy from another machine. Only an address of this machine can be listened on.
        let is_here = || {
            let any_port = SocketAddr::new(address.ip(), 0);
            runtime.block_on(runtime::net::listen(any_port)).is_ok()
        };
        let running = running.filter(|running| is_listener(running.http, address) && is_here());
        let own_disk = disk.filter(|_| running.is_some());
        let credentials = match &options.user {
            Some(user) => {
                let file = options.user_password_file.as_deref();
                let password = match passwords::provided(file, PASSWORD_VARIABLE)? {
                    Some(password) => password,
                    None => passwords::ask(user)?,
                };
                Some(HttpCredentials::Password(user.clone(), password.into_bytes()))
            }
            None => own_disk.as_ref().and_then(operator_token::read).map(HttpCredentials::Token),
        };
        // Every certificate of `holdfast certificate` is valid for `localhost`, but maybe not for this IP address.
        let is_own_address = own_disk.is_some() && http.host().parse::<IpAddr>().is_ok();
        let host = if is_own_address && options.ca.is_none() { "localhost" } else { http.host() };
        let mut client = NodeClient {
            address,
            host: host.to_owned(),
            is_local: own_disk.is_some() || address.ip().is_loopback(),
            authorization: None,
            authorities: options
                .ca
                .clone()
                .unwrap_or_else(|| certificate_files::authority_path(options.data_dir())),
            uses_tls: AtomicBool::new(false),
        };
        let mut may_log_in = options.user.is_some();
        if let Some(running) = running {
            match client.check_run(&running.run, options.data_dir()) {
                Ok(()) => may_log_in = true,
                // The user has named only the node. The default directory has nothing to do with it.
                Err(_) if options.http.is_some() && options.data_dir.is_none() => {}
                Err(error) => return Err(error),
            }
        }
        client.authorization = credentials.filter(|_| may_log_in).map(|credentials| credentials.header());
        Ok(client)
    }

    pub(crate) fn address(&self) -> SocketAddr {
        self.address
    }

    /// Checks that the node uses the data directory whose `listen.json` contains `run`. Otherwise, the file is left over
    /// from a node that was killed, and another node has its address now.
    fn check_run(&self, run: &str, data_dir: &Path) -> Result<(), ExitError> {
        let question = to_hex(&Entropy::real().bytes::<16>());
        let runtime = runtime::task::runtime(1).map_err(system)?;
        let asked = runtime::time::timeout(LIMIT, self.exchange_with("GET", "/health", &[], &question));
        let response = runtime.block_on(asked).ok_or_else(|| self.unanswered("no response in time"))??;
        let proof = response.headers().get(&RUN_HEADER).and_then(|proof| proof.to_str().ok());
        if proof == Some(&*proof_of_run(run, &question)) {
            return Ok(());
        }
        let (address, directory) = (self.address, data_dir.display());
        let why = format!("no node uses {directory}; the address {address} now belongs to another node");
        Err(ExitError::new(ExitReason::Unanswered, why))
    }

    /// Creates a client without credentials for a node on this machine that requires neither a login nor TLS.
    fn anonymous(address: SocketAddr) -> NodeClient {
        let (host, authorities) = (address.ip().to_string(), PathBuf::new());
        let uses_tls = AtomicBool::new(false);
        NodeClient { address, host, is_local: true, authorization: None, authorities, uses_tls }
    }

    /// Returns the body of the response to `GET path`.
    pub(crate) fn get(&self, path: &str) -> Result<Vec<u8>, ExitError> {
        self.body_of(&self.exchange("GET", path, &[])?)
    }

    pub(crate) fn get_json(&self, path: &str) -> Result<Value, ExitError> {
        self.parse_json(&self.get(path)?)
    }

    /// Returns the JSON response to `GET path`. With `--json`, makes the response the output and returns `None`.
    pub(crate) fn get_or_record(&self, path: &str) -> Result<Option<Value>, ExitError> {
        if crate::report::is_json() {
            crate::report::record(self.get_json(path)?);
            return Ok(None);
        }
        self.get_json(path).map(Some)
    }

    /// Requests a path whose JSON response has the type `T`.
    pub(crate) fn get_as<T: serde::de::DeserializeOwned>(&self, path: &str) -> Result<T, ExitError> {
        let response = serde_json::from_value(self.get_json(path)?);
        response.map_err(|error| self.unanswered(&format!("the response to {path} is invalid: {error}")))
    }

    /// Sends an admin command. Returns when the node has completed the command.
    pub(crate) fn post(&self, path: &str) -> Result<(), ExitError> {
        self.body_of(&self.exchange("POST", path, &[])?).map(drop)
    }

    /// Sends an admin command with a body, and returns its JSON response.
    pub(crate) fn post_json(&self, path: &str, body: &[u8]) -> Result<Value, ExitError> {
        self.parse_json(&self.body_of(&self.exchange("POST", path, body)?)?)
    }

    /// Works like [`NodeClient::post_json`], but repeats the command while the node does not answer, or is overloaded.
    pub(crate) fn post_json_with_retries(&self, path: &str, body: &[u8]) -> Result<Value, ExitError> {
        for _ in 0..REPETITIONS {
            match self.post_json(path, body) {
                Err(error) if error.exit == ExitReason::Unanswered => {
                    eprintln!("holdfast: {}; trying again", error.message);
                }
                answered => return answered,
            }
            runtime::task::runtime(1).map_err(system)?.block_on(runtime::time::sleep(PAUSE));
        }
        self.post_json(path, body)
    }

    /// Sends an admin command that may take longer than others, and returns its JSON response.
    pub(crate) fn post_json_within(&self, path: &str, limit: Duration) -> Result<Value, ExitError> {
        self.parse_json(&self.body_of(&self.exchange_within("POST", path, &[], limit)?)?)
    }

    /// Changes roles or permissions. Returns when all live nodes know the change.
    pub(crate) fn change_access(&self, request: &AccessRequest) -> Result<(), ExitError> {
        let body = serde_json::to_string(request).expect("texts can always be serialized");
        self.body_of(&self.exchange("POST", "/access", body.as_bytes())?).map(drop)
    }

    fn parse_json(&self, response: &[u8]) -> Result<Value, ExitError> {
        let response = serde_json::from_slice(response);
        response.map_err(|error| self.unanswered(&format!("the response is not valid JSON: {error}")))
    }

    fn unanswered(&self, why: &str) -> ExitError {
        ExitError::new(ExitReason::Unanswered, format!("the HTTP API at {}: {why}", self.address))
    }

    fn exchange(&self, method: &str, path: &str, body: &[u8]) -> Result<Response<Bytes>, ExitError> {
        self.exchange_within(method, path, body, LIMIT)
    }

    fn exchange_within(
        &self,
        method: &str,
        path: &str,
        body: &[u8],
        limit: Duration,
    ) -> Result<Response<Bytes>, ExitError> {
        let runtime = runtime::task::runtime(1).map_err(system)?;
        let exchanged =
            runtime.block_on(runtime::time::timeout(limit, self.exchange_now(method, path, body)));
        exchanged.ok_or_else(|| self.unanswered("no response in time"))?
    }

    async fn exchange_now(
        &self,
        method: &str,
        path: &str,
        body: &[u8],
    ) -> Result<Response<Bytes>, ExitError> {
        self.exchange_with(method, path, body, "").await
    }

    /// Sends a request, and returns the response. `question` is the value of the header [`RUN_HEADER`].
    async fn exchange_with(
        &self,
        method: &str,
        path: &str,
        body: &[u8],
        question: &str,
    ) -> Result<Response<Bytes>, ExitError> {
        let mut request = Request::builder()
            .method(method)
            .uri(path)
            .header(header::HOST, self.address.to_string())
            .header(header::CONTENT_LENGTH, body.len())
            .header(header::CONNECTION, "close")
            .header(ADMIN_HEADER, "1")
            .header(&RUN_HEADER, question);
        if let Some(authorization) = &self.authorization {
            request = request.header(header::AUTHORIZATION, authorization.as_str());
        }
        let request = request.body(Full::new(Bytes::copy_from_slice(body)));
        let request = request.map_err(|error| self.unanswered(&format!("cannot request {path}: {error}")))?;

        // A listener that requires TLS closes a plaintext connection without a response. The futures of hyper and TLS are
        // large, so they are boxed.
        let may_be_plaintext = self.is_local || self.authorization.is_none();
        if may_be_plaintext && !self.uses_tls.load(Ordering::Relaxed) {
            let response = Box::pin(self.exchange_plaintext(request.clone())).await;
            if let Some(response) = response.map_err(|why| self.unanswered(&why))? {
                return Ok(response);
            }
        }

        let response =
            Box::pin(self.exchange_encrypted(request)).await.map_err(|why| self.unanswered(&why))?;
        let response = response.ok_or_else(|| self.unanswered("no HTTP response"))?;
        self.uses_tls.store(true, Ordering::Relaxed);
        Ok(response)
    }

    /// Sends a request, and returns the response, or `None` if the node closes the connection without one.
    async fn exchange_plaintext(
        &self,
        request: Request<Full<Bytes>>,
    ) -> Result<Option<Response<Bytes>>, String> {
        let stream = runtime::net::connect(self.address).await.map_err(|error| error.to_string())?;
        http_exchange::exchange(stream, request).await
    }

    /// Does the same as [`NodeClient::exchange_plaintext`] over TLS.
    async fn exchange_encrypted(
        &self,
        request: Request<Full<Bytes>>,
    ) -> Result<Option<Response<Bytes>>, String> {
        let config = tls::config_for_server(&self.host, &self.authorities, &Clock::real()).await;
        let (config, name) = config.map_err(|error| {
            format!("TLS is required. Name the certificate authority of the node with --ca ({error})")
        })?;

        let stream = runtime::net::connect(self.address).await.map_err(|error| error.to_string())?;
        let stream = TlsConnector::from(config).connect(name, stream).await;
        let stream = stream.map_err(|error| format!("TLS is required, and fails: {error}"))?;
        http_exchange::exchange(stream, request).await
    }

    /// Returns the body of a successful response, and an error for all others.
    fn body_of(&self, response: &Response<Bytes>) -> Result<Vec<u8>, ExitError> {
        let code = response.status().as_u16();
        let body: &[u8] = response.body();
        if code == 200 {
            return Ok(body.to_vec());
        }

        // Only proxies, and the checks of `Host` and `Origin`, answer without JSON.
        let (parsed, text) =
            (serde_json::from_slice::<Value>(body).unwrap_or_default(), String::from_utf8_lossy(body));
        let why = parsed["error"].as_str().unwrap_or(text.trim_end());
        Err(match code {
            401 if self.authorization.is_none() => {
                let hint = "add --user NAME, or --data-dir DIR on the machine of the node";
                ExitError::new(ExitReason::Data, format!("{why} ({hint})"))
            }
            // The node has rejected the request. The body contains the reason.
            400..500 if !why.is_empty() => ExitError::new(ExitReason::Data, why),
            _ => self.unanswered(&format!("the response was {code} {why}")),
        })
    }
}

/// Returns the address of the node that uses the data directory. If the directory does not exist and was not named, the
/// node is expected at the standard address.
fn default_address(
    options: &NodeArgs,
    has_directory: bool,
    running: Option<&RunningNode>,
) -> Result<PeerAddress, ExitError> {
    if let Some(running) = running {
        return Ok(from_this_machine(running.http).into());
    }
    if has_directory || options.data_dir.is_some() {
        let why = format!(
            "no node with an HTTP API uses the directory {}; --http HOST:PORT names another node",
            options.data_dir().display()
        );
        return Err(ExitError::new(ExitReason::Unanswered, why));
    }
    Ok(PeerAddress::from(SocketAddr::new(Ipv4Addr::LOCALHOST.into(), Protocol::Http.standard_port())))
}

/// Returns the JSON response of a node to `GET path`, for callers with an async runtime and a time limit of their own.
/// The node must be on this machine, and require neither a login nor TLS.
pub(crate) async fn get_json_async(address: SocketAddr, path: &str) -> Result<Value, ExitError> {
    NodeClient::anonymous(address).parse_json(&exchange_async(address, "GET", path, &[]).await?)
}

/// Works like [`get_json_async`] for any request, and returns the body of a successful response.
pub(crate) async fn exchange_async(
    address: SocketAddr,
    method: &str,
    path: &str,
    body: &[u8],
) -> Result<Vec<u8>, ExitError> {
    let client = NodeClient::anonymous(address);
    client.body_of(&client.exchange_now(method, path, body).await?)
}

/// Returns true if a node that listens on `listening` can be reached at `address`.
fn is_listener(listening: SocketAddr, address: SocketAddr) -> bool {
    let is_any = listening.ip().is_unspecified() && address.ip().is_loopback();
    listening == address || (is_any && listening.port() == address.port())
}

/// Returns whether a text can be a part of a path without escaping.
pub(crate) fn is_plain(text: &str) -> bool {
    !text.is_empty() && text.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"._-".contains(&byte))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_operators_token_is_only_for_the_node_of_the_data_directory() {
        let disk = Disk::in_memory();
        let is_own = |address: &str| {
            let running = listen_json::running_node(&disk);
            running.is_some_and(|running| is_listener(running.http, address.parse().expect("an address")))
        };
        assert!(!is_own("127.0.0.1:7070"), "no node is running");
        for (listening, own, others) in [
            ("10.0.0.1:7070", "10.0.0.1:7070", ["10.0.0.2:7070", "127.0.0.1:7070"]),
            ("0.0.0.0:7070", "127.0.0.1:7070", ["10.0.0.1:7070", "127.0.0.1:7071"]),
        ] {
            let open = [(Protocol::Http, listening.parse().expect("an address"))];
            listen_json::write(&disk, &open, "a1").expect("enough space");
            assert!(is_own(own) && is_own(listening), "{listening}");
            assert!(!others.into_iter().any(is_own), "{listening}");
        }
    }

    #[test]
    fn a_node_that_uses_tls_gets_no_request_without_encryption() {
        let client = NodeClient::anonymous(([127, 0, 0, 1], 1).into());
        let error = || client.get("/health").expect_err("nobody listens").message;
        assert!(!error().contains("TLS"), "{}", error());
        client.uses_tls.store(true, Ordering::Relaxed);
        assert!(error().contains("TLS is required"), "{}", error());
    }

    #[test]
    fn errors_have_their_exit_codes() {
        let client = NodeClient::anonymous(([127, 0, 0, 1], 7070).into());
        let body_of = |status: u16, body: &'static str| {
            client
                .body_of(&Response::builder().status(status).body(Bytes::from(body)).expect("a valid status"))
        };
        assert_eq!(body_of(200, "ok").ok(), Some(b"ok".to_vec()));
        for (status, body, exit, message) in [
            (401, "{\"error\":\"log in\"}", ExitReason::Data, "log in (add --user"),
            (409, "the role exists\n", ExitReason::Data, "the role exists"),
            (503, "later\n", ExitReason::Unanswered, "503 later"),
        ] {
            let error = body_of(status, body).expect_err(body);
            assert!(error.exit == exit && error.message.contains(message), "{}", error.message);
        }
    }
}
