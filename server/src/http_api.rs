//! Serves the HTTP API: `/health`, `/ready`, `/metrics`, the data for `holdfast status`, `nodes`, `groups`, `settings`,
//! `encryption status` and `catalog backup`, the admin commands ([`admin`]), the roles
//! ([`access`]), and backups ([`backups`]).
//!
//! Supports `GET`, `HEAD` and `POST`. Only restorations, changes of roles and the start of backups have a body.
//!
//! If clients must log in, each request needs credentials ([`HttpCredentials`]). Load balancers have none, so the paths
//! in [`PUBLIC_PATHS`] are exempt.

pub(crate) mod access;
pub(crate) mod admin;
pub(crate) mod backup_problems;
pub(crate) mod backups;
pub(crate) mod cluster_health;
pub(crate) mod cluster_status;
pub(crate) mod scrape;

use std::{net::IpAddr, sync::Arc};

use api::{Permission, Principal, ResourceName};
use bytes::Bytes;
use core_types::{Error, ErrorKind};
use http::{
    HeaderMap, Method, StatusCode, Uri,
    header::{AUTHORIZATION, CONTENT_TYPE, HeaderName, HeaderValue, WWW_AUTHENTICATE},
    request::Parts,
};
use metrics_exporter_prometheus::PrometheusHandle;
use protocol_common::{
    BodyError, BoxFuture, ClientOrigin, ConnectionLimits, HttpClient, HttpCredentials, HttpRequest,
    HttpResponse, HttpService, ListenerSetup, LoginRefused, ResponseBody, Shutdown, TlsPolicy, serve_http,
};

use self::{
    admin::{ADMIN_HEADER, AdminRequest, KEYSPACE_RESTORE_PATH, RESTORE_PATH},
    backups::{BACKUP_PATH, BackupApi, BackupRequest, SNAPSHOTS_PATH},
    cluster_health::{ClusterHealth, STATUS_PATH},
    cluster_status::ClusterStatus,
};
use crate::{
    client_access::ClientAccess,
    client_drain::ClientDrain,
    data_directory::key_rotation::{self, KeyRotation},
};

/// Paths that need no login. They reveal only whether the node can serve clients, and whether the cluster is healthy.
const PUBLIC_PATHS: [&str; 2] = ["/health", "/ready"];
/// Path of the roles and their permissions.
const ACCESS_PATH: &str = "/access";
/// Path of the backup of the catalog, which contains the verifiers of all users.
const CATALOG_PATH: &str = "/catalog";
/// Header with which an operator's command asks the node to prove that it uses a data directory. Its value is a random
/// text. The response has the same header with a [`proof_of_run`].
pub(crate) static RUN_HEADER: HeaderName = HeaderName::from_static("x-holdfast-run");
/// Response to a request whose task has failed.
const BUG: &str = "the request failed because of a bug in Holdfast; the log output of the node has details\n";
/// Values of the header that tells clients how to log in.
const CHALLENGES: [&str; 2] = ["Basic realm=\"holdfast\", charset=\"UTF-8\"", "Bearer"];

/// Data and functions that all connections of the HTTP API share.
pub(crate) struct HttpContext {
    pub(crate) client_access: ClientAccess,
    pub(crate) metrics: PrometheusHandle,
    /// Updates the gauges that are computed only when the metrics are requested.
    pub(crate) observe: Box<dyn Fn() + Send + Sync>,
    /// See [`protocol_common::ProtocolServer::render_metrics`].
    pub(crate) render_protocol_metrics: Arc<dyn Fn() -> String + Send + Sync>,
    /// The node's view of the cluster.
    pub(crate) cluster_status: Arc<ClusterStatus>,
    pub(crate) health: ClusterHealth,
    pub(crate) scrape: scrape::Scrape,
    /// The client protocols of the node. Once they are being drained, `/ready` reports that the node is not ready.
    pub(crate) clients: Arc<ClientDrain>,
    /// `None` if the files of the node are not encrypted.
    pub(crate) key_rotation: Option<Arc<KeyRotation>>,
    pub(crate) backups: Arc<BackupApi>,
    /// `None` if the protocol of PostgreSQL is not installed.
    pub(crate) sql_checker: Option<postgresql::SqlChecker>,
    /// Host names that clients may use for this node, besides `localhost`.
    pub(crate) host_names: Vec<String>,
    /// Random text in `listen.json`, which identifies this run of the node.
    pub(crate) run: String,
}

/// Returns the answer to `question` of the node whose `listen.json` contains `run`. It does not reveal `run`.
pub(crate) fn proof_of_run(run: &str, question: &str) -> String {
    credentials::token_verifier(&format!("{run} {question}"))
}

/// Serves the HTTP API until shutdown.
pub(crate) async fn serve(
    listener: runtime::net::Listener,
    http_context: Arc<HttpContext>,
    limits: ConnectionLimits,
    tls: TlsPolicy,
    shutdown: Shutdown,
) {
    let authorizer = http_context.client_access.authenticator.authorizer().clone();
    let setup = ListenerSetup { protocol: "http", listener, limits, tls, authorizer, shutdown };
    serve_http(setup, Arc::new(HttpApi(http_context))).await;
}

/// Answers the requests of all connections.
struct HttpApi(Arc<HttpContext>);

impl HttpService for HttpApi {
    fn host_names(&self) -> &[String] {
        &self.0.host_names
    }

    fn call(&self, client: Arc<HttpClient>, request: HttpRequest) -> BoxFuture<HttpResponse> {
        let http_context = self.0.clone();
        Box::pin(async move {
            let (head, body) = request.into_parts();
            let max_bytes = body_bytes_max(&head.method, head.uri.path());
            let question = head.headers.get(&RUN_HEADER).and_then(|question| question.to_str().ok());
            let proof = question.map(|question| proof_of_run(&http_context.run, question));
            let mut response = match body.read_all(max_bytes).await {
                Ok(body) => {
                    // A task of its own completes a command even if the client disconnects.
                    let answered = runtime::task::spawn_for_client(async move {
                        http_context.answer(&client, &head, body).await
                    });
                    answered.await.unwrap_or_else(|_| text(StatusCode::INTERNAL_SERVER_ERROR, BUG))
                }
                Err(error) => {
                    let status = match error {
                        BodyError::TooLong => StatusCode::PAYLOAD_TOO_LARGE,
                        BodyError::Overloaded => StatusCode::SERVICE_UNAVAILABLE,
                        BodyError::Broken => StatusCode::BAD_REQUEST,
                    };
                    text(status, format!("{error}\n"))
                }
            };
            if let Some(proof) = proof.and_then(|proof| HeaderValue::try_from(proof).ok()) {
                response.headers_mut().insert(&RUN_HEADER, proof);
            }
            response
        })
    }
}

/// Returns the maximum size of a request's body, in bytes. Most requests have none.
fn body_bytes_max(method: &Method, path: &str) -> usize {
    match path {
        _ if method != Method::POST => 0,
        ACCESS_PATH => access::BODY_BYTES_MAX,
        backups::START_PATH => backups::BODY_BYTES_MAX,
        _ if path.starts_with(RESTORE_PATH) => etcd::MAX_SNAPSHOT_PART_BYTES,
        _ if path.starts_with(KEYSPACE_RESTORE_PATH) => cql::MAX_KEYSPACE_STEP_BYTES,
        _ => 0,
    }
}

fn respond(status: StatusCode, content_type: &'static str, body: impl Into<Bytes>) -> HttpResponse {
    let mut response = HttpResponse::new(ResponseBody::full(body));
    *response.status_mut() = status;
    response.headers_mut().insert(CONTENT_TYPE, HeaderValue::from_static(content_type));
    response
}

fn text(status: StatusCode, body: impl Into<Bytes>) -> HttpResponse {
    respond(status, "text/plain", body)
}

fn json(body: String) -> HttpResponse {
    respond(StatusCode::OK, "application/json", body)
}

fn describe_error(error: &Error) -> HttpResponse {
    let status = match error.kind {
        ErrorKind::NotFound => StatusCode::NOT_FOUND,
        ErrorKind::Invalid | ErrorKind::Unsupported => StatusCode::BAD_REQUEST,
        ErrorKind::AlreadyExists | ErrorKind::Conflict => StatusCode::CONFLICT,
        ErrorKind::PermissionDenied => StatusCode::FORBIDDEN,
        _ => StatusCode::SERVICE_UNAVAILABLE,
    };
    text(status, format!("{error}\n"))
}

/// Returns the response to a request without a login.
fn demand_login() -> HttpResponse {
    let why = "this node answers only users: log in with a name and a password, or with a token\n";
    let mut response = text(StatusCode::UNAUTHORIZED, why);
    for challenge in CHALLENGES {
        response.headers_mut().append(WWW_AUTHENTICATE, HeaderValue::from_static(challenge));
    }
    response
}

impl HttpContext {
    /// Answers a request. Takes long if the client logs in with a password, or if the request is a command.
    async fn answer(&self, client: &HttpClient, head: &Parts, body: Bytes) -> HttpResponse {
        let (path, address) = (head.uri.path(), client.peer.ip().to_canonical());
        let is_command = head.method == Method::POST;
        if !is_command && ![Method::GET, Method::HEAD].contains(&head.method) {
            return text(StatusCode::METHOD_NOT_ALLOWED, "only GET, HEAD and POST are allowed\n");
        }
        if is_command && !head.headers.contains_key(ADMIN_HEADER) {
            return text(StatusCode::FORBIDDEN, format!("a command needs the header {ADMIN_HEADER}\n"));
        }
        let principal = match PUBLIC_PATHS.contains(&path) {
            true => Principal::Anonymous,
            false => match self.log_in(address, &head.headers).await {
                Ok(principal) => {
                    client.confirm_login(&principal);
                    principal
                }
                Err(LoginRefused) => return demand_login(),
            },
        };
        let answer = match is_command {
            true => self.execute(&principal, address, path, &body).await,
            false => self.get(&head.uri, &principal).await,
        };
        answer.unwrap_or_else(|error| describe_error(&error))
    }

    async fn log_in(&self, address: IpAddr, headers: &HeaderMap) -> Result<Principal, LoginRefused> {
        let authenticator = &self.client_access.authenticator;
        if !authenticator.is_required() {
            return Ok(Principal::Anonymous);
        }
        let credentials = headers.get(AUTHORIZATION).and_then(|value| value.to_str().ok());
        let credentials = credentials.and_then(HttpCredentials::parse).ok_or(LoginRefused)?;
        credentials.log_in(authenticator, ClientOrigin { protocol: "http", address }).await
    }

    /// Answers a `GET` request.
    async fn get(&self, uri: &Uri, principal: &Principal) -> Result<HttpResponse, Error> {
        let path = uri.path();
        let authorizer = self.client_access.authenticator.authorizer();
        match path {
            // Each user may see a part of the roles.
            ACCESS_PATH => {}
            CATALOG_PATH => access::check_superuser(authorizer, principal)?,
            _ if PUBLIC_PATHS.contains(&path) => {}
            _ => authorizer.check(principal, Permission::Describe, &ResourceName::Cluster)?,
        }
        let status = &self.cluster_status;
        Ok(match path {
            "/health" => text(StatusCode::OK, "ok\n"),
            "/ready" if uri.query() == Some("copies") => {
                match self.health.is_healthy_for_anyone().await {
                    true => text(StatusCode::OK, "ready\n"),
                    // The problems name tables and topics, and this path needs no login.
                    false => {
                        text(StatusCode::SERVICE_UNAVAILABLE, "not healthy; `holdfast status` says why\n")
                    }
                }
            }
            "/ready" if self.clients.is_draining() => text(StatusCode::SERVICE_UNAVAILABLE, "drained\n"),
            "/ready" if status.is_disk_full() => {
                text(StatusCode::SERVICE_UNAVAILABLE, "the disk is full, so writes are rejected\n")
            }
            // This listener accepts connections only after all acknowledged data has become readable, so the node is
            // ready.
            "/ready" => text(StatusCode::OK, "ready\n"),
            "/metrics" => {
                // Many partitions and offsets take long, and this thread also serves the other nodes.
                let render = self.render_protocol_metrics.clone();
                let of_protocols = runtime::task::spawn_blocking(move || render()).await.unwrap_or_default();
                let metrics = self.health.render_metric().await
                    + &self.scrape.render().await
                    + &self.render_metrics()
                    + &of_protocols;
                respond(StatusCode::OK, "text/plain; version=0.0.4", metrics)
            }
            STATUS_PATH => json(format!("{}\n", serde_json::json!(self.health.judge().await))),
            "/nodes" => json(status.nodes()),
            "/groups" => json(status.groups()),
            "/tables" => json(status.tables()),
            "/topics" => json(status.topics()),
            "/settings" => json(status.settings()),
            crate::logging::LOGGING_PATH => {
                json(format!("{}\n", serde_json::json!(crate::logging::current())))
            }
            "/encryption" => json(key_rotation::describe(self.key_rotation.as_deref())),
            BACKUP_PATH => json(format!("{}\n", serde_json::json!(self.backups.report().await))),
            SNAPSHOTS_PATH => json(format!("{}\n", self.backups.list_snapshots().await?)),
            ACCESS_PATH => json(access::list(status.store(), principal)),
            CATALOG_PATH => respond(StatusCode::OK, "application/octet-stream", status.backup()),
            _ => {
                let paths = "valid paths are /health, /ready, /metrics, /status, /nodes, /groups, /tables, \
                             /topics, /settings, /logging, /encryption, /backup, /snapshots, /access and /catalog\n";
                text(StatusCode::NOT_FOUND, paths)
            }
        })
    }

    /// Returns the metrics of the node in the text format of Prometheus.
    pub(crate) fn render_metrics(&self) -> String {
        (self.observe)();
        self.metrics.render() + &protocol_common::request_metrics::render()
    }

    /// Executes a `POST` request: a change of the roles, or an admin command.
    async fn execute(
        &self,
        principal: &Principal,
        address: IpAddr,
        path: &str,
        body: &[u8],
    ) -> Result<HttpResponse, Error> {
        if path == ACCESS_PATH {
            access::change(self.cluster_status.store(), principal, body).await?;
            return Ok(text(StatusCode::OK, "done\n"));
        }
        if let Some(request) = BackupRequest::parse(path, body)? {
            return self.execute_for_backups(principal, address, path, request).await;
        }
        let Some(command) = admin::parse_path(path, body) else {
            return Ok(text(StatusCode::NOT_FOUND, "unknown command\n"));
        };
        let authorizer = self.client_access.authenticator.authorizer();
        authorizer.check(principal, Permission::Alter, &ResourceName::Cluster)?;
        let is_recorded = match &command {
            // The audit log contains changes. A check changes nothing, and may consist of many requests.
            AdminRequest::CheckTable(..) | AdminRequest::CheckSql => false,
            // A restoration takes many requests, of which only the first is recorded.
            AdminRequest::RestoreEtcd(step) => step.number == 0,
            AdminRequest::RestoreKeyspace { step, .. } => cql::KeyspaceStep::is_begin(step),
            _ => true,
        };
        if let Some(audit_log) = self.client_access.audit_log.as_ref().filter(|_| is_recorded) {
            audit_log.record_command(principal, address, &format!("POST {path}"));
        }
        let (key_rotation, sql_checker) = (self.key_rotation.as_ref(), self.sql_checker.as_ref());
        let body = command
            .execute(principal, &self.cluster_status, &self.clients, key_rotation, sql_checker)
            .await?;
        Ok(text(StatusCode::OK, body))
    }

    async fn execute_for_backups(
        &self,
        principal: &Principal,
        address: IpAddr,
        path: &str,
        request: BackupRequest,
    ) -> Result<HttpResponse, Error> {
        let authorizer = self.client_access.authenticator.authorizer();
        authorizer.check(principal, Permission::Alter, &ResourceName::Cluster)?;
        if matches!(request, BackupRequest::Start(_)) {
            access::check_superuser(authorizer, principal)?;
            let needs_login = self.client_access.authenticator.is_required();
            backups::check_origin(&self.cluster_status.store().catalog.cluster(), needs_login, address)?;
        }
        let record = |schedule: Option<&api::BackupSchedule>| {
            let Some(audit_log) = &self.client_access.audit_log else { return };
            let details =
                schedule.map(|it| format!(" {} --keep {}", it.url, backup::format_duration(it.keep_s)));
            audit_log.record_command(
                principal,
                address,
                &format!("POST {path}{}", details.unwrap_or_default()),
            );
        };
        Ok(json(format!("{}\n", self.backups.execute(request, record).await?)))
    }
}
