//! Serves the [`console`] and the HTTP API, which [`openapi`] describes: health, metrics, the state of the cluster, the
//! admin commands ([`admin`]), the roles ([`access`]), [`backups`], and the [`data`] of all protocols.
//!
//! If clients must log in, each request needs credentials ([`session`]). Load balancers have none, so the paths
//! in [`PUBLIC_PATHS`] are exempt.

pub(crate) mod access;
pub(crate) mod admin;
pub(crate) mod backup_problems;
pub(crate) mod backups;
pub(crate) mod cluster_health;
pub(crate) mod cluster_status;
pub(crate) mod console;
pub(crate) mod data;
mod openapi;
pub(crate) mod responses;
pub(crate) mod scrape;
mod session;
mod standby_problems;

use std::{net::IpAddr, sync::Arc, time::Duration};

use api::{Permission, Principal, ResourceName};
use bytes::Bytes;
use core_types::Error;
use http::{HeaderMap, Method, StatusCode, Uri, header::HeaderName, request::Parts};
use metrics_exporter_prometheus::PrometheusHandle;
use protocol_common::{
    BoxFuture, ConnectionLimits, HttpClient, HttpRequest, HttpResponse, HttpService, ListenerSetup,
    ResponseHead, Shutdown, TlsPolicy, serve_http,
};
use runtime::Clock;
use tokio::sync::SetOnce;

use self::{
    admin::{ADMIN_HEADER, AdminRequest, KEYSPACE_RESTORE_PATH, RESTORE_PATH},
    backups::{BACKUP_PATH, BackupApi, BackupRequest, SNAPSHOTS_PATH},
    cluster_health::{ClusterHealth, STATUS_PATH},
    cluster_status::ClusterStatus,
    data::{DATA_PATH, DOWNLOADS_PATH, DataApi},
    responses::{DONE, describe_body_error, describe_error, failure, json, json_of, panicked, respond, text},
    session::{LOGIN_PATH, LOGOUT_PATH, SESSION_PATH},
};
use crate::{
    client_access::ClientAccess,
    client_drain::ClientDrain,
    data_directory::key_rotation::{self, KeyRotation},
};

/// Paths that need no login. They reveal only whether the node can serve clients, and whether the cluster is healthy.
const PUBLIC_PATHS: [&str; 4] = ["/health", "/ready", openapi::PATH, LOGIN_PATH];
/// Paths that a node answers before the end of its start: what `holdfast status` and monitors read.
const STATUS_PATHS: [&str; 8] =
    ["/health", "/metrics", STATUS_PATH, "/nodes", "/groups", "/tables", "/topics", BACKUP_PATH];
/// Time for which a request waits for the end of the node's start. Scripts send commands right after they have started
/// the node.
const START_WAIT: Duration = Duration::from_secs(4);
/// Path of the roles and their permissions.
const ACCESS_PATH: &str = "/access";
const PASSWORD_PATH: &str = "/access/password";
/// Path of the backup of the catalog, which contains the verifiers of all users.
const CATALOG_PATH: &str = "/catalog";
/// Header with which an operator's command asks the node to prove that it uses a data directory. Its value is a random
/// text. The response has the same header with a [`proof_of_run`].
pub(crate) static RUN_HEADER: HeaderName = HeaderName::from_static("x-holdfast-run");

/// Data and functions that all connections of the HTTP API share.
pub(crate) struct HttpContext {
    pub(crate) env: runtime::Env,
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
    /// The data of all protocols. Set at the end of the node's start.
    pub(crate) data: SetOnce<DataApi>,
}

/// Returns the answer to `question` of the node whose `listen.json` contains `run`. It does not reveal `run`.
pub(crate) fn proof_of_run(run: &str, question: &str) -> String {
    credentials::token_verifier(&format!("{run} {question}"))
}

/// Serves the HTTP API until shutdown.
pub(crate) async fn serve(
    listener: runtime::net::Listener,
    http_context: Arc<HttpContext>,
    clock: Clock,
    limits: ConnectionLimits,
    tls: TlsPolicy,
    shutdown: Shutdown,
) {
    let authorizer = http_context.client_access.authenticator.authorizer().clone();
    let setup = ListenerSetup { protocol: "http", listener, limits, tls, authorizer, shutdown };
    let first_wait_end = clock.time_since_boot() + START_WAIT;
    serve_http(setup, Arc::new(HttpApi { context: http_context, clock, first_wait_end })).await;
}

/// Answers the requests of all connections.
#[derive(Clone)]
struct HttpApi {
    context: Arc<HttpContext>,
    clock: Clock,
    /// Time since boot until which requests for the status wait for the end of the node's start.
    first_wait_end: Duration,
}

impl HttpService for HttpApi {
    fn host_names(&self) -> &[String] {
        &self.context.host_names
    }

    fn call(&self, client: Arc<HttpClient>, request: HttpRequest) -> BoxFuture<HttpResponse> {
        let api = self.clone();
        Box::pin(async move {
            let question = request.headers().get(&RUN_HEADER).and_then(|question| question.to_str().ok());
            let proof = question.map(|question| proof_of_run(&api.context.run, question));
            let response = api.route(client, request).await.unwrap_or_else(|error| describe_error(&error));
            console::protect(response).with_header_if(RUN_HEADER.as_str(), proof)
        })
    }
}

impl HttpApi {
    /// Checks the path and the login of a request, and passes the request on.
    async fn route(self, client: Arc<HttpClient>, request: HttpRequest) -> Result<HttpResponse, Error> {
        let (method, path, headers) = (request.method(), request.uri().path(), request.headers());
        let file = console::file(path).filter(|_| [Method::GET, Method::HEAD].contains(method));
        if let Some(response) = file.or_else(|| openapi::refuse_undescribed(method, path)) {
            return Ok(response);
        }
        if method == Method::POST && !headers.contains_key(ADMIN_HEADER) {
            return Ok(failure(StatusCode::FORBIDDEN, &format!("a command needs the header {ADMIN_HEADER}")));
        }
        let is_refused =
            method == Method::POST && path != LOGIN_PATH || path.starts_with(DATA_PATH) || path == "/ready";
        if is_refused && self.context.backups.service.is_fenced() {
            let why = "this node serves no clients, because of a promotion of its standby";
            return Ok(failure(StatusCode::SERVICE_UNAVAILABLE, why));
        }

        // Until the start has finished, the node answers only the `STATUS_PATHS`. Other requests wait briefly, and then
        // fail.
        let wait = match path {
            "/health" | "/ready" => Duration::ZERO,
            // `holdfast status` sends several requests. They share one deadline, so that their waits do not add up.
            _ if STATUS_PATHS.contains(&path) => {
                self.first_wait_end.saturating_sub(self.clock.time_since_boot())
            }
            _ => START_WAIT,
        };
        let context = self.context.clone();
        let data = runtime::time::timeout(wait, context.data.wait()).await;
        if data.is_none() && !(method == Method::GET && STATUS_PATHS.contains(&path)) {
            let why = "this node is still starting; `holdfast status` says what it waits for";
            return Ok(failure(StatusCode::SERVICE_UNAVAILABLE, why));
        }
        if let Some((data, ticket)) = data.zip(path.strip_prefix(DOWNLOADS_PATH)) {
            return data.download(client, ticket).await;
        }
        let principal = match PUBLIC_PATHS.contains(&path) {
            true => Some(Principal::Anonymous),
            false => self.identify(client.clone(), headers.clone()).await?,
        };
        let Some(principal) = principal else { return Ok(session::demand_login(headers)) };
        if let Some(data) = data.filter(|_| path == SESSION_PATH) {
            return Ok(session::describe(self.context.cluster_status.store(), data, &principal));
        }
        if let Some(data) = data.filter(|_| path.starts_with(DATA_PATH)) {
            return data.answer(principal, client, request).await;
        }
        let (head, body) = request.into_parts();
        match body.read_all(body_bytes_max(&head.method, head.uri.path())).await {
            Ok(body) => {
                to_the_end(async move { self.context.answer(&principal, &client, &head, body).await }).await?
            }
            Err(error) => Ok(describe_body_error(error)),
        }
    }

    /// Returns `None` if the credentials are missing or wrong. Takes long if the client logs in with a password.
    async fn identify(
        &self,
        client: Arc<HttpClient>,
        headers: HeaderMap,
    ) -> Result<Option<Principal>, Error> {
        let authenticator = self.context.client_access.authenticator.clone();
        to_the_end(async move {
            session::identify(&authenticator, &client, &headers)
                .await
                .ok()
                .inspect(|it| client.confirm_login(it))
        })
        .await
    }
}

/// Completes a command or a login even if the client disconnects.
fn to_the_end<T: Send + 'static>(
    work: impl Future<Output = T> + Send + 'static,
) -> impl Future<Output = Result<T, Error>> {
    let task = runtime::task::spawn_for_client(work);
    async { task.await.map_err(|_| panicked()) }
}

/// Returns the maximum size of a request's body, in bytes. Most requests have none.
fn body_bytes_max(method: &Method, path: &str) -> usize {
    match path {
        _ if method != Method::POST => 0,
        ACCESS_PATH | PASSWORD_PATH | LOGIN_PATH => access::BODY_BYTES_MAX,
        backups::START_PATH => backups::BODY_BYTES_MAX,
        _ if path.starts_with(RESTORE_PATH) => etcd::MAX_SNAPSHOT_PART_BYTES,
        _ if path.starts_with(KEYSPACE_RESTORE_PATH) => cql::MAX_KEYSPACE_STEP_BYTES,
        _ => 0,
    }
}

impl HttpContext {
    async fn answer(
        &self,
        principal: &Principal,
        client: &HttpClient,
        head: &Parts,
        body: Bytes,
    ) -> Result<HttpResponse, Error> {
        let (authenticator, store) = (&self.client_access.authenticator, self.cluster_status.store());
        match head.uri.path() {
            _ if head.method != Method::POST => self.get(&head.uri, principal).await,
            LOGIN_PATH => session::log_in(authenticator, client, &body).await,
            LOGOUT_PATH => session::log_out((store, authenticator), (client, principal), &head.headers)
                .await
                .map(|()| json(DONE)),
            PASSWORD_PATH => {
                access::set_password(store, authenticator, principal, &body).await.map(|()| json(DONE))
            }
            path => self.execute(principal, client.peer.ip().to_canonical(), path, &body).await,
        }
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
            "/ready" if uri.query().is_some_and(|query| query.split('=').next() == Some("copies")) => {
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
            "/ready" if status.is_slower_than_others() => text(
                StatusCode::SERVICE_UNAVAILABLE,
                "the disk is slow, so other nodes serve clients better\n",
            ),
            "/ready" => text(StatusCode::OK, "ready\n"),
            // Rendering all metrics takes so long that background work would distort these counts.
            #[cfg(debug_assertions)]
            "/metrics" if uri.query() == Some("allocations") => {
                json_of(&runtime::allocation_counts::totals())
            }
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
            STATUS_PATH => json_of(&self.health.judge().await),
            openapi::PATH => json(openapi::DESCRIPTION),
            "/nodes" => json(status.nodes()),
            "/groups" => json(status.groups()),
            "/tables" => json(status.tables()),
            "/topics" => json(status.topics()),
            "/settings" => json(status.settings()),
            crate::logging::LOGGING_PATH => json_of(&crate::logging::current()),
            "/encryption" => json(key_rotation::describe(self.key_rotation.as_deref())),
            BACKUP_PATH => json_of(&self.backups.report().await),
            backups::POINTS_PATH => json_of(&self.backups.list_points().await?),
            SNAPSHOTS_PATH => json_of(&self.backups.list_snapshots().await?),
            ACCESS_PATH => json(access::list(status.store(), principal)),
            CATALOG_PATH => respond(StatusCode::OK, "application/octet-stream", self.catalog_backup()),
            _ => return Err(Error::bug("a described path is not implemented")),
        })
    }

    /// Returns a backup of the catalog. It contains the secrets of users, so a node with a master key encrypts it.
    fn catalog_backup(&self) -> Vec<u8> {
        let backup = self.cluster_status.backup();
        match self.env.disk.master_key() {
            Some(master_key) => master_key.seal(backup, &self.env.entropy),
            None => backup,
        }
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
            return Ok(json(DONE));
        }
        if let Some(request) = BackupRequest::parse(path, body)? {
            return self.execute_for_backups(principal, address, path, request).await;
        }
        let Some(command) = admin::parse_path(path, body) else {
            return Err(Error::not_found("unknown command"));
        };
        let authorizer = self.client_access.authenticator.authorizer();
        authorizer.check(principal, Permission::Alter, &ResourceName::Cluster)?;
        let is_recorded = match &command {
            // The audit log contains changes. A check changes nothing, and may consist of many requests.
            AdminRequest::CheckTable(..) | AdminRequest::CheckSql | AdminRequest::CheckFiles(_) => false,
            // A restoration takes many requests, of which only the first is recorded.
            AdminRequest::RestoreEtcd(step) => step.number == 0,
            AdminRequest::RestoreKeyspace { step, .. } => cql::KeyspaceStep::is_begin(step),
            _ => true,
        };
        if is_recorded {
            self.client_access.record_command(principal, address, &format!("POST {path}"));
        }
        let (key_rotation, sql_checker) = (self.key_rotation.as_ref(), self.sql_checker.as_ref());
        let body = command
            .execute(principal, &self.cluster_status, &self.clients, key_rotation, sql_checker)
            .await?;
        Ok(json(body))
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
            let details =
                schedule.map(|it| format!(" {} --keep {}", it.url, backup::format_duration(it.keep_s)));
            self.client_access.record_command(
                principal,
                address,
                &format!("POST {path}{}", details.unwrap_or_default()),
            );
        };
        Ok(json_of(&self.backups.execute(request, record).await?))
    }
}
