//! Serves the console's page for the demo. No node can do this, because the user may kill each of them.
//!
//! `GET /demo` returns the state of the nodes, and `POST /demo/NUMBER/ACTION` causes or ends a fault. There is no
//! login, so the listener has a loopback address. It rejects requests of other websites, as every HTTP listener does.

use std::{
    collections::BTreeMap,
    net::{Ipv4Addr, SocketAddr},
    sync::{Arc, mpsc},
    time::Duration,
};

use api::Authorizer;
use core_types::{Error, ErrorKind};
use protocol_common::{
    BoxFuture, ConnectionLimits, HttpClient, HttpRequest, HttpResponse, HttpService, ListenerSetup,
    ShutdownTrigger, TlsPolicy, serve_http,
};
use runtime::sync::Mutex;
use serde_json::{Value, json};

use super::screen::{NodeCondition, ObservedNode, Outcome, Screen};
use crate::{
    exit::{ExitError, system},
    http_api::{self, admin::ADMIN_HEADER, console},
};

/// Port of the page. If it is taken, the system chooses one.
const PORT: u16 = 7069;
/// Maximum number of actions that wait for the next frame.
const QUEUED_MAX: usize = 16;

/// A button of the page: the index of its node, and its action.
type Click = (usize, String);

/// The running server of the page.
pub(super) struct WebPage {
    pub(super) address: SocketAddr,
    pub(super) clicks: mpsc::Receiver<Click>,
    service: Arc<PageService>,
    _shutdown: ShutdownTrigger,
}

impl WebPage {
    /// Starts the server at `ip` if this is a loopback address, and otherwise at 127.0.0.1.
    pub(super) async fn start(ip: Ipv4Addr) -> Result<WebPage, ExitError> {
        let ip = if ip.is_loopback() { ip } else { Ipv4Addr::LOCALHOST };
        let listener = match runtime::net::listen((ip, PORT).into()).await {
            Ok(listener) => listener,
            Err(_) => runtime::net::listen((ip, 0).into()).await.map_err(system)?,
        };
        let address = listener.local_addr().map_err(system)?;
        let ((sender, clicks), (trigger, shutdown)) =
            (mpsc::sync_channel(QUEUED_MAX), protocol_common::shutdown());
        let service =
            Arc::new(PageService { state: Mutex::new(json!({ "nodes": [], "events": [] })), clicks: sender });
        let (limits, authorizer) = (ConnectionLimits::default(), Arc::new(Authorizer::allow_all()));
        let setup =
            ListenerSetup { protocol: "http", listener, limits, tls: TlsPolicy::Off, authorizer, shutdown };
        drop(runtime::task::spawn(serve_http(setup, service.clone())));
        Ok(WebPage { address, clicks, service, _shutdown: trigger })
    }

    /// Replaces the state that the page shows.
    pub(super) fn show(&self, nodes: &[ObservedNode], screen: &Screen, now: Duration) {
        let nodes: Vec<Value> = nodes.iter().map(|node| describe(node, screen, now)).collect();
        *self.service.state.lock() = json!({ "nodes": nodes, "events": screen.recent_events });
    }
}

/// Returns the actions that are possible for a node, each with the key that does the same in the terminal.
pub(super) fn actions(node: &ObservedNode) -> BTreeMap<&'static str, u8> {
    let (kill, pause) = (("kill", b'k'), ("pause", b'p'));
    match node.node_condition {
        NodeCondition::Killed => [("start", b'k')].into(),
        NodeCondition::Paused => [kill, ("resume", b'p')].into(),
        NodeCondition::Isolated => [kill, pause, ("reconnect", b'c')].into(),
        // The signal that isolates a node would end a process that is still starting.
        NodeCondition::Runs if node.leaders.is_empty() => [kill, pause].into(),
        NodeCondition::Runs => [kill, pause, ("isolate", b'c')].into(),
    }
}

fn describe(node: &ObservedNode, screen: &Screen, now: Duration) -> Value {
    let timed = |took: Option<Duration>| took.map_or(Outcome::Fails, Outcome::Answers);
    let rows = node.rows.iter().map(|(level, took)| (level.name(), timed(*took)));
    let znode = node.znode_write(now).map(|took| ("znode_write", timed(took)));
    let others = node.outcomes.iter().map(|(probe, outcome)| (probe.name(), *outcome));
    let outcomes = rows.chain(znode).chain(others).map(|(name, outcome)| match outcome {
        Outcome::Answers(took) => (name, json!(took.as_secs_f64())),
        Outcome::NotLeader => (name, json!("not the leader")),
        Outcome::Fails => (name, json!("fails")),
    });
    json!({
        "number": node.number,
        "region": node.region,
        "http": node.http,
        "condition": node.node_condition.name(),
        "actions": Vec::from_iter(actions(node).into_keys()),
        "leads": screen.groups_led_by(node),
        "missing_rows": node.missing_rows,
        "outcomes": BTreeMap::from_iter(outcomes),
    })
}

struct PageService {
    /// The response to `GET /demo`.
    state: Mutex<Value>,
    clicks: mpsc::SyncSender<Click>,
}

impl HttpService for PageService {
    fn host_names(&self) -> &[String] {
        &[]
    }

    fn call(&self, client: Arc<HttpClient>, request: HttpRequest) -> BoxFuture<HttpResponse> {
        client.confirm_login(&api::Principal::Anonymous);
        let response = console::file(request.uri().path()).unwrap_or_else(|| {
            console::protect(match self.answer(&request) {
                Ok(body) => http_api::responses::json(body.to_string()),
                Err(error) => http_api::responses::describe_error(&error),
            })
        });
        Box::pin(std::future::ready(response))
    }
}

impl PageService {
    fn answer(&self, request: &HttpRequest) -> Result<Value, Error> {
        let path: Vec<&str> = request.uri().path().split('/').skip(1).collect();
        match (request.method().as_str(), &path[..]) {
            ("GET", ["session"]) => Ok(json!({ "demo": true })),
            ("GET", ["demo"]) => Ok(self.state.lock().clone()),
            ("POST", _) if !request.headers().contains_key(ADMIN_HEADER) => Err(Error::new(
                ErrorKind::PermissionDenied,
                format!("a command needs the header {ADMIN_HEADER}"),
            )),
            ("POST", ["demo", number, action]) => self.click(number, action).map(|()| json!({})),
            _ => Err(Error::new(ErrorKind::NotFound, "the demo has no such path")),
        }
    }

    /// Hands an action to the main thread, which owns the processes.
    fn click(&self, number: &str, action: &str) -> Result<(), Error> {
        let is_offered = |index: &usize| {
            self.state.lock()["nodes"][*index]["actions"]
                .as_array()
                .is_some_and(|all| all.contains(&json!(action)))
        };
        let index = number.parse::<usize>().ok().and_then(|number| number.checked_sub(1)).filter(is_offered);
        let index =
            index.ok_or_else(|| Error::new(ErrorKind::Conflict, "this action is not possible now"))?;
        self.clicks
            .try_send((index, action.to_owned()))
            .map_err(|_| Error::new(ErrorKind::Busy, "too many actions wait"))
    }
}
