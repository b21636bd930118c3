//! Executes operations on one server, and returns answers that can be compared with those of another server.

use std::{
    collections::{BTreeMap, BTreeSet},
    fmt::Debug,
    io, mem,
    net::SocketAddr,
    time::Duration,
};

use bytes::Bytes;

use super::{
    Code, GrpcCall, GrpcClient, Message, ScriptStep, Status,
    generator::{CLIENTS, LEASES, ScriptOperation},
};
use crate::{
    key_store::Revisions,
    messages::{
        CompactionResponse, DeleteRangeResponse, LeaseGrantResponse, LeaseKeepAliveRequest,
        LeaseKeepAliveResponse, LeaseLeasesRequest, LeaseLeasesResponse, LeaseRevokeResponse,
        LeaseTimeToLiveResponse, PutRequest, PutResponse, RangeRequest, RangeResponse, RangeStreamResponse,
        ResponseHeader, TxnRequest, TxnResponse, WatchCancelRequest, WatchCreateRequest,
        WatchProgressRequest, WatchRequest, WatchResponse, range_request::SortTarget, request_op::Request,
        response_op::Response, watch_request::RequestUnion,
    },
};

/// Key that is written before events are compared.
const MARKER: &[u8] = b"~";
/// Id in responses of a watch stream that belong to no watcher, or to all of them.
const NO_WATCHER: i64 = -1;
/// Time after which a server has no answer.
const TIMEOUT: Duration = Duration::from_secs(30);
/// Time after which a watch stream is asked again for its progress.
const PROGRESS_TIMEOUT: Duration = Duration::from_millis(50);

/// The clients of a server, which execute one operation after the other.
pub struct ScriptClients {
    clients: Vec<Client>,
    revisions: Revisions,
    /// Highest revision at which a watcher begins.
    last_start: i64,
}

struct Client {
    connection: GrpcClient,
    watch_stream: Option<WatchStream>,
}

trait WithHeader: Message + Default {
    fn header(&mut self) -> &mut Option<ResponseHeader>;
}

macro_rules! responses {
    ($($name:ident)*) => {
        $(impl WithHeader for $name {
            fn header(&mut self) -> &mut Option<ResponseHeader> {
                &mut self.header
            }
        })*
    };
}

responses! {
    RangeResponse PutResponse DeleteRangeResponse TxnResponse CompactionResponse LeaseGrantResponse
    LeaseRevokeResponse LeaseKeepAliveResponse LeaseTimeToLiveResponse LeaseLeasesResponse WatchResponse
}

impl ScriptClients {
    /// Connects to an empty server.
    ///
    /// # Errors
    /// If the server does not accept a connection.
    pub async fn connect(address: SocketAddr) -> io::Result<ScriptClients> {
        let mut clients = Vec::new();
        for _ in 0..CLIENTS {
            clients.push(Client { connection: GrpcClient::connect(address).await?, watch_stream: None });
        }
        Ok(ScriptClients { clients, revisions: Revisions { current: 1, compacted: -1 }, last_start: 0 })
    }

    pub(super) fn revisions(&self) -> Revisions {
        self.revisions
    }

    /// Executes an operation, and returns the answer as text: the response, the error, or a line for each received
    /// event. The answer contains nothing that depends on the time or on the ids of a cluster.
    pub async fn execute(&mut self, step: &ScriptStep) -> String {
        match runtime::time::timeout(TIMEOUT, self.answer(step.client, &step.operation)).await {
            Some(Ok(answer)) => answer,
            Some(Err(Status { code, message, .. })) => {
                format!("Status {{ code: {code:?}, message: {message:?} }}")
            }
            None => format!("no answer within {} s", TIMEOUT.as_secs()),
        }
    }

    async fn answer(&mut self, client: usize, operation: &ScriptOperation) -> Result<String, Status> {
        Ok(match operation {
            ScriptOperation::Range(request) => {
                let mut response: RangeResponse = self.call(client, "KV/Range", request).await?;
                remove_leases(request, &mut response);
                text(response)
            }
            ScriptOperation::RangeStream(request) => text(self.range_stream(client, request).await?),
            ScriptOperation::Put(request) => text(self.call::<PutResponse>(client, "KV/Put", request).await?),
            ScriptOperation::DeleteRange(request) => {
                text(self.call::<DeleteRangeResponse>(client, "KV/DeleteRange", request).await?)
            }
            ScriptOperation::Txn(request) => {
                let mut response: TxnResponse = self.call(client, "KV/Txn", request).await?;
                remove_nested_leases(request, &mut response);
                text(response)
            }
            ScriptOperation::Compact(request) => {
                // A watcher that has not received its events yet would lose them.
                self.wait_for_events().await?;
                let response: CompactionResponse = self.call(client, "KV/Compact", request).await?;
                self.revisions.compacted = request.revision;
                text(response)
            }
            ScriptOperation::LeaseGrant(request) => {
                let mut response: LeaseGrantResponse = self.call(client, "Lease/LeaseGrant", request).await?;
                response.id = known_lease(response.id);
                text(response)
            }
            ScriptOperation::LeaseRevoke(request) => {
                text(self.call::<LeaseRevokeResponse>(client, "Lease/LeaseRevoke", request).await?)
            }
            ScriptOperation::LeaseKeepAlive(request) => text(self.keep_alive(client, request).await?),
            ScriptOperation::LeaseTimeToLive(request) => {
                let mut response: LeaseTimeToLiveResponse =
                    self.call(client, "Lease/LeaseTimeToLive", request).await?;
                response.ttl = response.ttl.signum();
                response.keys.sort();
                text(response)
            }
            ScriptOperation::LeaseLeases => {
                let mut response: LeaseLeasesResponse =
                    self.call(client, "Lease/LeaseLeases", &LeaseLeasesRequest {}).await?;
                response.leases.iter_mut().for_each(|lease| lease.id = known_lease(lease.id));
                response.leases.sort_by_key(|lease| lease.id);
                text(response)
            }
            ScriptOperation::CreateWatcher(request) => self.create_watcher(client, request).await?,
            ScriptOperation::CancelWatcher(id) => {
                self.wait_for_events().await?;
                match &mut self.clients[client].watch_stream {
                    Some(stream) => stream.cancel(*id).await?,
                    None => String::new(),
                }
            }
            ScriptOperation::TakeEvents => {
                self.wait_for_events().await?;
                self.take_events()
            }
        })
    }

    /// Calls a method with one response. Only the revision remains in its header.
    async fn call<M: WithHeader>(
        &mut self,
        client: usize,
        method: &str,
        request: &impl Message,
    ) -> Result<M, Status> {
        let path = format!("/etcdserverpb.{method}");
        let mut response: M = self.clients[client].connection.call(&path, request).await?;
        let revision = strip_header(&mut response);
        self.revisions.current = self.revisions.current.max(revision);
        Ok(response)
    }

    /// Returns all responses of RangeStream as one.
    async fn range_stream(&self, client: usize, request: &RangeRequest) -> Result<RangeResponse, Status> {
        let mut call = self.clients[client].connection.start("/etcdserverpb.KV/RangeStream").await?;
        call.send_last(request)?;
        let (mut whole, mut kvs) = (RangeResponse::default(), Vec::new());
        while let Some(RangeStreamResponse { range_response }) = call.next().await? {
            whole = range_response.unwrap_or_default();
            kvs.append(&mut whole.kvs);
        }
        whole.kvs = kvs;
        remove_leases(request, &mut whole);
        strip_header(&mut whole);
        Ok(whole)
    }

    async fn keep_alive(
        &self,
        client: usize,
        request: &LeaseKeepAliveRequest,
    ) -> Result<LeaseKeepAliveResponse, Status> {
        let mut call = self.clients[client].connection.start("/etcdserverpb.Lease/LeaseKeepAlive").await?;
        call.send_last(request)?;
        let mut response: LeaseKeepAliveResponse = call.next().await?.ok_or_else(unexpected_end)?;
        strip_header(&mut response);
        Ok(response)
    }

    async fn create_watcher(
        &mut self,
        client: usize,
        request: &WatchCreateRequest,
    ) -> Result<String, Status> {
        let Client { connection, watch_stream } = &mut self.clients[client];
        if (1..self.revisions.compacted).contains(&request.start_revision) {
            // The server cancels the watcher. From then on, etcd does not report the progress of this stream any more.
            let mut stream = WatchStream::open(connection).await?;
            let created = stream.create(request).await?;
            let is_cancelled = |response: &WatchResponse| response.canceled;
            let end = if created.canceled { None } else { Some(stream.response(is_cancelled).await?) };
            return Ok(text((created, end)));
        }
        let stream = match watch_stream {
            Some(stream) => stream,
            None => watch_stream.insert(WatchStream::open(connection).await?),
        };
        let created = stream.create(request).await?;
        if !created.canceled {
            stream.watchers.insert(created.watch_id);
            self.last_start = self.last_start.max(request.start_revision);
        }
        Ok(text(created))
    }

    /// Waits until all watchers have received their events.
    ///
    /// A server does not report the progress of a stream while one of its watchers waits for its first revision. So
    /// this method first creates the missing revisions. It always creates one, because the report with this revision
    /// cannot be an earlier one that was late.
    async fn wait_for_events(&mut self) -> Result<(), Status> {
        loop {
            let request = PutRequest { key: Bytes::from_static(MARKER), ..PutRequest::default() };
            self.call::<PutResponse>(0, "KV/Put", &request).await?;
            if self.revisions.current >= self.last_start {
                break;
            }
        }
        for stream in self.clients.iter_mut().filter_map(|client| client.watch_stream.as_mut()) {
            stream.wait_for_progress(self.revisions.current).await?;
        }
        Ok(())
    }

    /// Returns all events since the last call, each in a line.
    fn take_events(&mut self) -> String {
        let mut lines = String::new();
        for (client, stream) in self.clients.iter_mut().map(|client| &mut client.watch_stream).enumerate() {
            for (id, events) in stream.iter_mut().flat_map(|stream| mem::take(&mut stream.received)) {
                for event in events {
                    lines.push_str(&format!("client {client}, watcher {id}: {event}\n"));
                }
            }
        }
        lines
    }
}

struct WatchStream {
    call: GrpcCall,
    /// Ids of its watchers.
    watchers: BTreeSet<i64>,
    /// Received events, and unexpected responses, by the id of the watcher.
    received: BTreeMap<i64, Vec<String>>,
}

impl WatchStream {
    async fn open(connection: &GrpcClient) -> Result<WatchStream, Status> {
        let call = connection.start("/etcdserverpb.Watch/Watch").await?;
        Ok(WatchStream { call, watchers: BTreeSet::new(), received: BTreeMap::new() })
    }

    fn send(&mut self, request: RequestUnion) -> Result<(), Status> {
        self.call.send(&WatchRequest { request_union: Some(request) })
    }

    /// Waits for the response that `is_wanted` selects. Keeps what arrives before.
    async fn response(
        &mut self,
        is_wanted: impl Fn(&WatchResponse) -> bool,
    ) -> Result<WatchResponse, Status> {
        loop {
            let mut response: WatchResponse = self.call.next().await?.ok_or_else(unexpected_end)?;
            strip_header(&mut response);
            if is_wanted(&response) {
                return Ok(response);
            }
            let received = self.received.entry(response.watch_id).or_default();
            if response.created || response.canceled {
                received.push(text(&response));
            }
            received.extend(response.events.iter().map(text));
        }
    }

    async fn create(&mut self, request: &WatchCreateRequest) -> Result<WatchResponse, Status> {
        self.send(RequestUnion::CreateRequest(request.clone()))?;
        self.response(|response| response.created).await
    }

    /// Cancels a watcher. If there is none with this id, the server does not answer.
    async fn cancel(&mut self, id: i64) -> Result<String, Status> {
        if !self.watchers.remove(&id) {
            return Ok(String::new());
        }
        self.send(RequestUnion::CancelRequest(WatchCancelRequest { watch_id: id }))?;
        self.response(|response| response.canceled && response.watch_id == id).await.map(text)
    }

    /// Waits until the server reports that all watchers have received their events up to a revision. etcd ignores the
    /// request while a watcher is behind.
    async fn wait_for_progress(&mut self, revision: i64) -> Result<(), Status> {
        let is_report = |response: &WatchResponse| {
            let reported = response.header.as_ref().map_or(0, |header| header.revision);
            response.watch_id == NO_WATCHER && !response.created && reported >= revision
        };
        while !self.watchers.is_empty() {
            self.send(RequestUnion::ProgressRequest(WatchProgressRequest {}))?;
            let report = runtime::time::timeout(PROGRESS_TIMEOUT, self.response(is_report));
            if let Some(report) = report.await {
                return report.map(drop);
            }
        }
        Ok(())
    }
}

fn text(value: impl Debug) -> String {
    format!("{value:?}")
}

fn unexpected_end() -> Status {
    Status::new(Code::Unknown, "the server has ended the call")
}

/// Returns the id of a lease, or 0 if the server has chosen it.
fn known_lease(id: i64) -> i64 {
    if id > LEASES as i64 { 0 } else { id }
}

/// Removes the leases from the response to a read without values. etcd omits them since version 3.7, unless it needs the
/// values to sort the keys.
fn remove_leases(request: &RangeRequest, response: &mut RangeResponse) {
    if request.keys_only && request.sort_target() != SortTarget::Value {
        response.kvs.iter_mut().for_each(|version| version.lease = 0);
    }
}

/// Does the same as [`remove_leases`] for all reads of a transaction.
fn remove_nested_leases(request: &TxnRequest, response: &mut TxnResponse) {
    let operations = if response.succeeded { &request.success } else { &request.failure };
    for (operation, result) in operations.iter().zip(&mut response.responses) {
        match (&operation.request, &mut result.response) {
            (Some(Request::RequestRange(request)), Some(Response::ResponseRange(response))) => {
                remove_leases(request, response);
            }
            (Some(Request::RequestTxn(request)), Some(Response::ResponseTxn(response))) => {
                remove_nested_leases(request, response);
            }
            _ => {}
        }
    }
}

/// Removes everything from the header of a response except the revision, which is returned.
fn strip_header(response: &mut impl WithHeader) -> i64 {
    let Some(header) = response.header() else { return 0 };
    let revision = header.revision;
    *header = ResponseHeader { revision, ..ResponseHeader::default() };
    revision
}

/// Compares the answers of two servers to an operation: Holdfast and etcd. Returns the first line that differs, or
/// `None` if the answers are equal.
pub fn find_difference(ours: &str, theirs: &str) -> Option<String> {
    if ours == theirs {
        return None;
    }
    let equal_lines = ours.lines().zip(theirs.lines()).take_while(|(ours, theirs)| ours == theirs).count();
    let line = |answer: &str| answer.lines().nth(equal_lines).unwrap_or("nothing").to_owned();
    Some(format!("etcd:     {}\nHoldfast: {}\n", line(theirs), line(ours)))
}
