//! Implements `/data` and `/downloads` of the HTTP API. It limits the time and the memory of each request, and passes
//! the request to the [`DataBrowser`] of a protocol, which checks the permissions.

mod tickets;

use std::{sync::Arc, time::Duration};

use api::Principal;
use bytes::Bytes;
use core_types::{Error, ErrorKind, MemoryReservation, MemoryShares};
use http::{Method, header::CONTENT_LENGTH};
use protocol_common::{
    DataBrowser, DataFuture, DataPage, DataRequest, HttpClient, HttpRequest, HttpResponse, ResponseHead,
    http_text, wait_for_memory,
};
use runtime::{Env, task::RuntimeHandle};
use serde::Deserialize;
use tokio::sync::oneshot;

use self::tickets::{Ticket, Tickets};
use super::responses::{DONE, describe_body_error, json, json_of, panicked, parse_body};
use crate::tls_settings::TlsSetting;

pub(super) const DATA_PATH: &str = "/data/";
pub(super) const DOWNLOADS_PATH: &str = "/downloads/";

const DEFAULT_ROWS: usize = 100;
const ROWS_MAX: usize = 1_000;
const STATEMENT_BYTES_MAX: usize = 64 << 10;
/// Time limit for a page or for statements.
const PAGE_LIMIT: Duration = Duration::from_secs(30);
/// Memory for the requests to one protocol, and the part that each request reserves. So at most 16 run at a time.
const MEMORY_BYTES: usize = 256 << 20;
const REQUEST_BYTES: usize = 16 << 20;
/// Time for which a request waits for memory.
const MEMORY_LIMIT: Duration = Duration::from_secs(2);

/// The data of one protocol.
pub(crate) struct DataModel {
    pub(super) name: &'static str,
    browser: Arc<dyn DataBrowser>,
    threads: RuntimeHandle,
    memory: MemoryShares,
}

/// Answers the requests for the data of all protocols.
pub(crate) struct DataApi {
    pub(super) models: Vec<DataModel>,
    /// The listeners through which other clients reach the data.
    pub(super) listeners: Vec<(&'static str, TlsSetting)>,
    tickets: Tickets,
}

/// The parameters in a URL, or the body with statements.
#[derive(Default, Deserialize)]
#[serde(deny_unknown_fields)]
struct Parameters {
    #[serde(default)]
    path: Vec<String>,
    cursor: Option<String>,
    limit: Option<usize>,
    text: String,
}

impl Parameters {
    fn of_query(query: &str) -> Result<Parameters, Error> {
        let mut parameters = Parameters::default();
        for (name, value) in http_text::parameters(query).ok_or(Error::invalid("a parameter is not UTF-8"))? {
            match &*name {
                "path" => parameters.path.push(value),
                "cursor" => parameters.cursor = Some(value),
                "limit" => parameters.limit = Some(value.parse().map_err(|_| invalid_limit())?),
                _ => return Err(Error::invalid("the parameters are path, cursor and limit")),
            }
        }
        Ok(parameters)
    }
}

fn invalid_limit() -> Error {
    Error::invalid(format!("the limit must be a number from 1 to {ROWS_MAX}"))
}

/// Encodes a page, and keeps its memory reserved until it is sent. A client may never read its responses.
fn encode(page: &DataPage, mut memory: MemoryReservation) -> Bytes {
    let mut text = serde_json::to_vec(page).expect("a page contains no maps");
    text.push(b'\n');
    memory.resize(text.capacity());
    protocol_common::keep_reserved(text.into(), memory)
}

impl DataApi {
    pub(crate) fn new(
        models: Vec<DataModel>,
        listeners: Vec<(&'static str, TlsSetting)>,
        env: Env,
    ) -> DataApi {
        DataApi { models, listeners, tickets: Tickets::new(env) }
    }

    fn model(&self, name: &str) -> Result<&DataModel, Error> {
        let found = self.models.iter().find(|model| model.name == name);
        found.ok_or(Error::not_found("this node shows no data of such a protocol"))
    }

    /// Answers a request below [`DATA_PATH`].
    pub(super) async fn answer(
        &self,
        principal: Principal,
        client: Arc<HttpClient>,
        http: HttpRequest,
    ) -> Result<HttpResponse, Error> {
        // For an image or a link, browsers send no header `Origin`. The other website could still measure the time.
        if http.headers().get("sec-fetch-site").is_some_and(|site| site != "same-origin" && site != "none") {
            return Err(Error::new(ErrorKind::PermissionDenied, "other websites may not request data"));
        }
        let uri = http.uri().clone();
        let route = &uri.path()[DATA_PATH.len()..];
        let (name, action) = route.split_once('/').unwrap_or((route, ""));
        let (model, parameters) = (self.model(name)?, Parameters::of_query(uri.query().unwrap_or_default())?);
        let request = |parameters| model.request(principal.clone(), client, parameters);
        match action {
            "statements" => {
                let mut parameters: Parameters = match http.into_body().read_all(STATEMENT_BYTES_MAX).await {
                    Ok(body) => parse_body(&body)?,
                    Err(error) => return Ok(describe_body_error(error)),
                };
                let text = std::mem::take(&mut parameters.text);
                model.page(request(parameters)?, |browser, request| browser.execute(request, text)).await
            }
            "content" if http.method() == Method::POST => {
                let stored = model.browser.clone().transfer(request(parameters)?, Some(http));
                model.run(stored).await.map(|_| json(DONE))
            }
            "content" => model.download(request(parameters)?).await,
            "tickets" => {
                let ticket = self.tickets.issue(Ticket {
                    principal: principal.clone(),
                    model: model.name,
                    path: parameters.path,
                })?;
                Ok(json_of(&serde_json::json!({ "ticket": ticket })))
            }
            _ => model.page(request(parameters)?, DataBrowser::list).await,
        }
    }

    /// Answers a request below [`DOWNLOADS_PATH`].
    pub(super) async fn download(
        &self,
        client: Arc<HttpClient>,
        secret: &str,
    ) -> Result<HttpResponse, Error> {
        let Ticket { principal, model, path } = self.tickets.take(secret)?;
        let model = self.model(model)?;
        let request =
            model.request(principal.clone(), client.clone(), Parameters { path, ..Parameters::default() })?;
        model.download(request).await.inspect(|_| client.confirm_login(&principal))
    }
}

impl DataModel {
    pub(crate) fn new(
        name: &'static str,
        browser: Arc<dyn DataBrowser>,
        threads: RuntimeHandle,
        quota: &protocol_common::ConnectionQuota,
    ) -> DataModel {
        DataModel { name, browser, threads, memory: MemoryShares::new(quota.memory_part(MEMORY_BYTES)) }
    }

    fn request(
        &self,
        principal: Principal,
        client: Arc<HttpClient>,
        parameters: Parameters,
    ) -> Result<DataRequest, Error> {
        let Parameters { path, cursor, limit, .. } = parameters;
        let limit = limit.unwrap_or(DEFAULT_ROWS);
        if !(1..=ROWS_MAX).contains(&limit) {
            return Err(invalid_limit());
        }
        Ok(DataRequest {
            memory: self.memory.of(principal.user_name()),
            principal,
            client,
            path,
            cursor,
            limit,
        })
    }

    async fn page(
        &self,
        request: DataRequest,
        read: impl FnOnce(Arc<dyn DataBrowser>, DataRequest) -> DataFuture<DataPage>,
    ) -> Result<HttpResponse, Error> {
        let client = request.client.clone();
        let create = async {
            let memory = wait_for_memory(&request.memory, REQUEST_BYTES, MEMORY_LIMIT).await;
            let memory = memory.ok_or(Error::busy("too many requests for data are running"))?;
            let page =
                runtime::time::timeout(PAGE_LIMIT, self.run(read(self.browser.clone(), request))).await;
            let page = page.ok_or_else(|| {
                Error::uncertain(format!(
                    "the request was stopped after {PAGE_LIMIT:?}; its changes may have been made"
                ))
            })??;
            let encoded = runtime::compute::spawn(move || encode(&page, memory));
            encoded.await.map(json).map_err(|_| panicked())
        };
        client.create_response(create).await
    }

    /// Returns stored bytes without their stored headers, so that no browser shows them as a page of the console.
    async fn download(&self, request: DataRequest) -> Result<HttpResponse, Error> {
        let name = request.path.last().and_then(|key| key.rsplit('/').next()).unwrap_or_default();
        let disposition = format!("attachment; filename*=UTF-8''{}", http_text::escape_parameter(name));
        let (stored, body) = self.run(self.browser.clone().transfer(request, None)).await?.into_parts();
        Ok(HttpResponse::new(body)
            .with_header_if(
                "content-length",
                stored.headers.get(CONTENT_LENGTH).and_then(|it| it.to_str().ok()),
            )
            .with_header("content-type", "application/octet-stream")
            .with_header("content-disposition", disposition))
    }

    /// Runs `work` on the threads of the protocol, until it ends or the returned future is dropped.
    async fn run<T: Send + 'static>(&self, work: DataFuture<T>) -> Result<T, Error> {
        let (mut sender, result) = oneshot::channel();
        let task = async move {
            runtime::select! {
                output = work => drop(sender.send(output)),
                () = sender.closed() => {}
            }
        };
        self.threads.enter(|| runtime::task::spawn_for_client(task));
        result.await.map_err(|_| panicked())?
    }
}
