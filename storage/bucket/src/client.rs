//! Sends the HTTP requests of `object_store`. Reuses connections, and repeats failed requests.
//!
//! The library's own client, reqwest, would bypass `runtime` and bring a second library for cryptography. Its own
//! retries are turned off, because they write to the log and cannot tell a refused connection from a long silence.

use std::{fmt, net::Ipv4Addr, sync::Arc, time::Duration};

use async_trait::async_trait;
use core_types::Error;
use http::{
    HeaderValue, Uri,
    header::{AUTHORIZATION, HOST},
};
use object_store::{
    ClientOptions,
    client::{HttpClient, HttpConnector, HttpError, HttpErrorKind, HttpRequest, HttpResponse, HttpService},
};
use runtime::{
    Clock,
    sync::{Mutex, MutexGuard},
};
use tokio::sync::OnceCell;
use tokio_rustls::TlsConnector;
use url::{Position, Url};

use crate::{
    authorities,
    connection::Connection,
    failure::Failure,
    location::host_and_port,
    page::{self, ExpectsPage},
};

/// Pauses before the second and later attempts at a request. A repeated request of this crate changes nothing more.
const RETRY_PAUSES: [Duration; 3] =
    [Duration::from_millis(50), Duration::from_millis(200), Duration::from_millis(750)];
/// Time without progress after which a request to a metadata service fails. The service is on this machine or missing.
const METADATA_PATIENCE: Duration = Duration::from_secs(2);
/// Size from which an upload gets twice the patience, in bytes. Its last bytes wait in the kernel's buffer, where their
/// progress is not visible.
const LARGE_UPLOAD_BYTES: usize = 1 << 20;
/// Maximum size of a response that is not an object, in bytes. A page of a list has at most 1,000 names of 1 KiB.
const RESPONSE_BYTES_MAX: u64 = 8 << 20;
/// Time after which an idle connection is no longer used. A firewall may have forgotten it, and a request would hang.
const IDLE_MAX: Duration = Duration::from_secs(15);
/// Maximum number of idle connections.
const IDLE_CONNECTIONS_MAX: usize = 16;

/// Extension of a request: the maximum size of its response, in bytes.
#[derive(Clone, Copy)]
pub(crate) struct ResponseLimit(pub(crate) u64);

/// Sends HTTP requests. Clones share their connections.
#[derive(Clone)]
pub(crate) struct Client {
    /// Time without progress after which a request fails.
    patience: Duration,
    authorities_file: Option<String>,
    /// Token for the credentials agent of a container. Without a token file, `object_store` sends this agent an empty
    /// header `Authorization`, which the client replaces with this token.
    container_token: Option<HeaderValue>,
    tls: Arc<OnceCell<TlsConnector>>,
    idle: Arc<Mutex<Vec<IdleConnection>>>,
    clock: Clock,
}

struct IdleConnection {
    /// Scheme, host and port.
    origin: String,
    /// Time since boot at which the connection expires.
    expiry: Duration,
    connection: Connection,
}

impl Client {
    pub(crate) fn new(
        authorities_file: Option<&str>,
        container_token: Option<HeaderValue>,
        patience: Duration,
    ) -> Client {
        Client {
            patience,
            authorities_file: authorities_file.map(str::to_owned),
            container_token,
            tls: Arc::default(),
            idle: Arc::default(),
            clock: Clock::real(),
        }
    }

    async fn send(&self, mut request: HttpRequest) -> Result<HttpResponse, Error> {
        let invalid = || Error::invalid("the URL of a request is not valid");
        let url = Url::parse(&request.uri().to_string()).map_err(|_| invalid())?;
        let host = HeaderValue::from_str(&url[Position::BeforeHost..Position::AfterPort]);
        request.headers_mut().entry(HOST).or_insert(host.map_err(|_| invalid())?);
        *request.uri_mut() = request.uri().path_and_query().cloned().map_or_else(Uri::default, Uri::from);
        if request.headers().get(AUTHORIZATION).is_some_and(HeaderValue::is_empty) {
            request.headers_mut().remove(AUTHORIZATION);
            request.headers_mut().extend(self.container_token.clone().map(|token| (AUTHORIZATION, token)));
        }

        let mut pauses = RETRY_PAUSES.into_iter();
        let mut idle = self.take_idle(&url);
        loop {
            // Only the first attempt reuses a connection. If the server has closed one, it has probably closed all.
            let is_reused = idle.is_some();
            let failure = match self.attempt(&url, request.clone(), idle.take()).await {
                Ok(response) => return Ok(response),
                Err(failure) => failure,
            };
            match if is_reused { Some(Duration::ZERO) } else { pauses.next() } {
                Some(pause) if failure.may_retry => runtime::time::sleep(pause).await,
                _ => return Err(failure.error),
            }
        }
    }

    async fn attempt(
        &self,
        url: &Url,
        request: HttpRequest,
        idle: Option<Connection>,
    ) -> Result<HttpResponse, Failure> {
        let is_metadata = host_and_port(url).0.parse().is_ok_and(|ip: Ipv4Addr| ip.is_link_local());
        let patience = if is_metadata { METADATA_PATIENCE } else { self.patience };
        let mut connection = match idle {
            Some(connection) => connection,
            None => Box::pin(self.open(url, patience)).await?,
        };
        let max_bytes = request.extensions().get().map_or(RESPONSE_BYTES_MAX, |ResponseLimit(bytes)| *bytes);
        let is_large = request.body().content_length() >= LARGE_UPLOAD_BYTES;
        let patience = if is_large { 2 * patience } else { patience };
        let expects_page = request.extensions().get::<ExpectsPage>().is_some();
        let (head, body) = connection.exchange(request, max_bytes, patience).await?;
        if expects_page {
            page::check(origin(url), &body)?;
        }

        let mut idle = self.idle();
        if connection.is_open() && idle.len() < IDLE_CONNECTIONS_MAX {
            let expiry = self.clock.time_since_boot() + IDLE_MAX;
            idle.push(IdleConnection { origin: origin(url).to_owned(), expiry, connection });
        }
        Ok(HttpResponse::from_parts(head, body.into()))
    }

    async fn open(&self, url: &Url, patience: Duration) -> Result<Connection, Failure> {
        let tls = match url.scheme() {
            "https" => {
                let load = || authorities::tls_client(self.authorities_file.as_deref());
                Some(self.tls.get_or_try_init(load).await.map_err(Failure::lasting)?)
            }
            _ => None,
        };
        Connection::open(origin(url), host_and_port(url), tls, patience).await
    }

    fn take_idle(&self, url: &Url) -> Option<Connection> {
        let mut idle = self.idle();
        let now = self.clock.time_since_boot();
        idle.retain(|idle| idle.expiry > now);
        let newest = idle.iter().rposition(|idle| idle.origin == origin(url))?;
        Some(idle.remove(newest).connection)
    }

    fn idle(&self) -> MutexGuard<'_, Vec<IdleConnection>> {
        self.idle.lock()
    }
}

/// Returns the scheme, host and port of `url`. The rest of the URL may contain a token.
fn origin(url: &Url) -> &str {
    &url[..Position::AfterPort]
}

impl fmt::Debug for Client {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Client").finish_non_exhaustive()
    }
}

impl HttpConnector for Client {
    fn connect(&self, _: &ClientOptions) -> object_store::Result<HttpClient> {
        Ok(HttpClient::new(self.clone()))
    }
}

#[async_trait]
impl HttpService for Client {
    async fn call(&self, request: HttpRequest) -> Result<HttpResponse, HttpError> {
        self.send(request).await.map_err(|error| HttpError::new(HttpErrorKind::Unknown, error))
    }
}
