//! Executes Watch: one stream with any number of watchers, which the client creates and cancels.
//!
//! A watcher that is up to date receives its events through the stream's [`EventQueue`]. A watcher that is behind
//! ignores the queue, and reads its events from the history, one page at a time. A watcher is behind if it begins in
//! the past, or if the queue has dropped events. In both cases, it gets every event once, in the order of revisions.

#[cfg(test)]
mod tests;
mod watcher;

use std::{
    collections::{BTreeMap, BTreeSet},
    mem,
    ops::Bound::{Excluded, Unbounded},
    sync::Arc,
    time::Duration,
};

use api::Permission;
use bytes::Bytes;
use core_types::is_injected;
use protocol_common::{
    BoxFuture,
    grpc::{Requests, Responses},
};

use super::{decode, key_interval};
use crate::{
    InjectedEtcdBug,
    errors::{self, EtcdError},
    messages::{
        WatchCancelRequest, WatchCreateRequest, WatchRequest, WatchResponse, watch_request::RequestUnion,
    },
    service::{Caller, EtcdService},
    watch_hub::{EventQueue, WatcherRegistration},
};
use watcher::Watcher;

/// Size of a page of the history, in bytes. While a page is read and sent, the other watchers of the stream wait.
const HISTORY_PAGE_BYTES: usize = 512 << 10;
/// Id in responses that belong to no watcher, or to all of them.
const NO_WATCHER: i64 = -1;

/// Sends the events of keys to the client. The end of the requests does not end the stream, because clients of the JSON
/// gateway send only one request.
pub(crate) fn watch(
    service: Arc<EtcdService>,
    caller: Caller,
    requests: Requests,
    responses: Responses,
) -> BoxFuture<Result<(), EtcdError>> {
    let schema_epoch = service.store.catalog.schema().epoch;
    let stream = WatchStream {
        service,
        caller,
        responses,
        queue: Arc::default(),
        watchers: BTreeMap::new(),
        behind: BTreeSet::new(),
        last_reader: 0,
        revision: 0,
        next_id: 0,
        schema_epoch,
        is_progress_requested: false,
    };
    Box::pin(stream.run(requests))
}

struct WatchStream {
    service: Arc<EtcdService>,
    caller: Caller,
    responses: Responses,
    queue: Arc<EventQueue>,
    watchers: BTreeMap<i64, Watcher>,
    /// Ids of the watchers that read the history.
    behind: BTreeSet<i64>,
    /// Id of the watcher that has read the history last. The watchers take turns.
    last_reader: i64,
    /// The stream has sent all events up to this revision, except those for watchers that are behind.
    revision: i64,
    /// Id for the next watcher whose id the client does not choose.
    next_id: i64,
    /// Version of the schema, which includes the roles, for which the permissions were checked.
    schema_epoch: u64,
    is_progress_requested: bool,
}

impl WatchStream {
    async fn run(mut self, mut requests: Requests) -> Result<(), EtcdError> {
        let mut has_requests = true;
        let mut progress_timer = Box::pin(runtime::time::sleep(self.progress_interval()));
        loop {
            runtime::select! {
                request = requests.next(), if has_requests => match request? {
                    Some(request) => self.execute(decode(request)?).await?,
                    None => has_requests = false,
                },
                () = self.queue.changed() => {}
                () = &mut progress_timer => {
                    progress_timer = Box::pin(runtime::time::sleep(self.progress_interval()));
                    self.notify_of_progress().await?;
                }
                () = runtime::task::yield_now(), if !self.behind.is_empty() => {}
            }
            self.send_history().await?;
            self.send_new_events().await?;
            if self.is_progress_requested && self.behind.is_empty() {
                self.report_progress().await?;
            }
        }
    }

    async fn execute(&mut self, request: WatchRequest) -> Result<(), EtcdError> {
        match request.request_union {
            Some(RequestUnion::CreateRequest(request)) => self.create(&request).await?,
            Some(RequestUnion::CancelRequest(request)) => self.cancel(&request).await?,
            Some(RequestUnion::ProgressRequest(_)) => self.is_progress_requested = true,
            None => {}
        }
        Ok(())
    }

    /// Removes a watcher, and confirms this after the events in the queue. An unknown watcher gets no response.
    async fn cancel(&mut self, request: &WatchCancelRequest) -> Result<(), EtcdError> {
        if !self.remove(request.watch_id) {
            return Ok(());
        }
        self.send_new_events().await?;
        self.respond(WatchResponse { canceled: true, ..response_for(request.watch_id) }).await
    }

    /// Creates a watcher. The response is the first one with its id, or contains the reason why there is no watcher.
    async fn create(&mut self, request: &WatchCreateRequest) -> Result<(), EtcdError> {
        let registered = self.register(request);
        // The queue receives the watcher's events only since the registration. This call updates `self.revision`. A
        // watcher that begins after this revision misses nothing, and any other one reads the history first.
        self.send_new_events().await?;
        let (id, registration) = match registered {
            Ok(registered) => registered,
            Err(cancel_reason) => {
                let rejection = response_for(NO_WATCHER);
                let rejection = WatchResponse { created: true, canceled: true, cancel_reason, ..rejection };
                return self.respond(rejection).await;
            }
        };
        let next_revision =
            if request.start_revision == 0 { self.revision + 1 } else { request.start_revision };
        if next_revision <= self.revision {
            self.behind.insert(id);
        }
        self.watchers.insert(id, Watcher::new(registration, request, next_revision));
        self.respond(WatchResponse { created: true, ..response_for(id) }).await
    }

    /// Checks a request for a watcher, and registers it. The error is the text for the client.
    fn register(&mut self, request: &WatchCreateRequest) -> Result<(i64, WatcherRegistration), String> {
        if request.start_revision < 0 {
            return Err(errors::COMPACTED.message.into_owned());
        }
        let key: &[u8] = if request.key.is_empty() { &[0] } else { &request.key };
        let keys = key_interval(key, &request.range_end);
        let checked = self.service.check(&self.caller, Permission::Read, keys.clone());
        checked.map_err(|error| reason(self.caller.login_error.as_ref().unwrap_or(&error)))?;
        if keys.is_empty() {
            return Err("mvcc: watcher range is empty".to_owned());
        }
        let mut id = request.watch_id;
        if id == 0 {
            while self.watchers.contains_key(&self.next_id) {
                self.next_id += 1;
            }
            id = self.next_id;
            self.next_id += 1;
        } else if self.watchers.contains_key(&id) {
            return Err("mvcc: duplicate watch ID provided on the WatchStream".to_owned());
        }
        let registration = self.service.hub.register(id, keys, &self.queue);
        registration.map(|registration| (id, registration)).ok_or_else(|| reason(&errors::TOO_MANY_REQUESTS))
    }

    /// Removes a watcher. Returns `false` if there is none with this id.
    fn remove(&mut self, id: i64) -> bool {
        self.behind.remove(&id);
        self.watchers.remove(&id).is_some()
    }

    async fn send_new_events(&mut self) -> Result<(), EtcdError> {
        let responses = self.take_new_events();
        self.send(responses).await
    }

    /// Takes all events out of the queue, and returns the responses.
    fn take_new_events(&mut self) -> Vec<Bytes> {
        let batch = self.service.hub.take_events(&self.queue);
        self.revision = batch.revision;
        let mut responses = self.remove_forbidden();
        if let Some(dropped_from) = batch.dropped_from {
            for (id, watcher) in &mut self.watchers {
                if !self.behind.contains(id) {
                    watcher.next_revision = watcher.next_revision.max(dropped_from);
                    if watcher.next_revision <= self.revision {
                        self.behind.insert(*id);
                    }
                }
            }
        }
        for revisions in batch.events.chunk_by(|(id, _), (next_id, _)| id == next_id) {
            let (id, last_revision) = revisions.last().map_or((0, 0), |(id, events)| (*id, events.revision));
            if let Some(watcher) = self.watchers.get_mut(&id).filter(|_| !self.behind.contains(&id)) {
                let revisions = revisions.iter().map(|(_, events)| events);
                responses.extend(watcher.encode_events(&self.service, id, revisions, last_revision));
            }
        }
        responses
    }

    /// Removes the watchers whose keys the client may no longer read, because the roles have changed. Returns the
    /// responses.
    fn remove_forbidden(&mut self) -> Vec<Bytes> {
        let schema_epoch = self.service.store.catalog.schema().epoch;
        if mem::replace(&mut self.schema_epoch, schema_epoch) == schema_epoch {
            return Vec::new();
        }
        let cancellation = |(id, watcher): (&i64, &Watcher)| {
            let keys = watcher.registration.keys().clone();
            let error = self.service.check(&self.caller, Permission::Read, keys).err()?;
            Some(WatchResponse { canceled: true, cancel_reason: reason(&error), ..response_for(*id) })
        };
        let cancellations: Vec<_> = self.watchers.iter().filter_map(cancellation).collect();
        for cancellation in &cancellations {
            self.remove(cancellation.watch_id);
        }
        cancellations.iter().map(|response| self.service.answer(self.revision, response)).collect()
    }

    /// Reads the next page of the history for one of the watchers that are behind. Sends the events to it, and to all
    /// others that need the same revisions.
    async fn send_history(&mut self) -> Result<(), EtcdError> {
        let next_reader = self.behind.range((Excluded(self.last_reader), Unbounded)).next();
        let Some(&reader) = next_reader.or_else(|| self.behind.first()) else { return Ok(()) };
        self.last_reader = reader;
        let Some(watcher) = self.watchers.get(&reader) else { return Ok(()) };
        let from = watcher.next_revision;
        let page = match self.service.keys.events(from, HISTORY_PAGE_BYTES).await {
            Ok(page) => page,
            Err(error) if error == errors::COMPACTED => return self.cancel_compacted(reader).await,
            Err(error) => return Err(error),
        };
        let cancellations = self.remove_forbidden();
        self.send(cancellations).await?;
        for id in self.behind.clone() {
            let Some(watcher) = self.watchers.get_mut(&id) else { continue };
            if !(from..page.next).contains(&watcher.next_revision) {
                continue;
            }
            if is_injected!(self.service.settings.injected_bug, InjectedEtcdBug::SkipRevision) {
                watcher.next_revision += 1;
            }
            let responses = watcher.encode_events(&self.service, id, page.events.iter(), page.current);
            watcher.next_revision = page.next;
            if page.next > self.revision {
                self.behind.remove(&id);
            }
            self.send(responses).await?;
        }
        Ok(())
    }

    /// Removes a watcher that needs removed history. As in etcd, the header shows no revision, and there is no reason
    /// but the revision of the compaction.
    async fn cancel_compacted(&mut self, id: i64) -> Result<(), EtcdError> {
        self.remove(id);
        let compact_revision = self.service.keys.revisions().compacted;
        let response = WatchResponse { canceled: true, compact_revision, ..response_for(id) };
        self.send(vec![self.service.answer(0, &response)]).await
    }

    /// Answers a request for the progress of the whole stream. As in etcd, there is no answer while a watcher waits for
    /// its first revision.
    async fn report_progress(&mut self) -> Result<(), EtcdError> {
        self.is_progress_requested = false;
        let have_begun = self.watchers.values().all(|watcher| watcher.start_revision <= self.revision);
        if have_begun && !self.watchers.is_empty() {
            self.respond(response_for(NO_WATCHER)).await?;
        }
        Ok(())
    }

    /// Tells the progress of the watchers that want to know it and have sent no events since the last time.
    async fn notify_of_progress(&mut self) -> Result<(), EtcdError> {
        self.send_new_events().await?;
        let mut silent = Vec::new();
        for (id, watcher) in self.watchers.iter_mut().filter(|(_, watcher)| watcher.wants_progress) {
            let is_current = watcher.start_revision <= self.revision && !self.behind.contains(id);
            if mem::replace(&mut watcher.is_silent, true) && is_current {
                silent.push(*id);
            }
        }
        for id in silent {
            self.respond(response_for(id)).await?;
        }
        Ok(())
    }

    /// Returns the time until the next progress notifications. It varies, so that clients that have connected at the
    /// same time do not get them at the same time.
    fn progress_interval(&self) -> Duration {
        let shortest_ms = self.service.settings.progress_notify_ms;
        Duration::from_millis(shortest_ms + self.service.entropy.below(shortest_ms / 10 + 1))
    }

    /// Sends a response without events. The client has already received all events up to the revision in its header.
    async fn respond(&self, response: WatchResponse) -> Result<(), EtcdError> {
        self.send(vec![self.service.answer(self.revision, &response)]).await
    }

    async fn send(&self, responses: Vec<Bytes>) -> Result<(), EtcdError> {
        for response in responses {
            self.responses.send(response).await?;
        }
        Ok(())
    }
}

fn response_for(watch_id: i64) -> WatchResponse {
    WatchResponse { watch_id, ..WatchResponse::default() }
}

/// Returns the reason for which etcd cancels a watcher after an error.
fn reason(error: &EtcdError) -> String {
    format!("rpc error: code = {:?} desc = {}", error.code, error.message)
}
