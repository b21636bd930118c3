//! Implements [`api::Objects`], and runs the background work of a node.

use std::sync::{Arc, OnceLock, Weak};

use api::{FileCaller, FileClient, ObjectCaller, ObjectClient, Objects, RangeStore};
use core_types::{Error, NodeId};
use futures_util::{
    StreamExt,
    future::{BoxFuture, join_all},
    stream,
};
use outbox::Deliverer;
use rpc::{Responder, Service, ServiceId};
use runtime::sync::Mutex;
use tokio::sync::mpsc;
use transport::IncomingMessage;

use crate::{
    client::Client,
    context::{Context, ObjectsHost},
    files::Files,
    index::{Freshness, copies},
    leader,
    local::LocalObjects,
    message::Request,
    records, repairer,
};

/// The objects of a cluster, as one node serves them.
pub struct ObjectStore {
    context: Arc<Context>,
    signing_key: OnceLock<[u8; 32]>,
    /// `None` once [`ObjectStore::run`] has begun.
    jobs: Mutex<Option<mpsc::UnboundedReceiver<BoxFuture<'static, ()>>>>,
}

impl ObjectStore {
    /// Creates the store of a node. Uploads need [`ObjectStore::run`] on their node and on those with their chunks.
    pub fn new(local: Arc<LocalObjects>, host: ObjectsHost) -> ObjectStore {
        let (context, jobs) = Context::new(local, host);
        ObjectStore { context: Arc::new(context), signing_key: OnceLock::new(), jobs: Mutex::new(Some(jobs)) }
    }

    /// Answers other nodes, repairs and moves chunks, and collects garbage, until the future is dropped. With `expires`,
    /// it also applies expiry rules and delivers events. A second call returns at once.
    pub fn run(&self, expires: bool) -> BoxFuture<'_, ()> {
        Box::pin(async move {
            let (context, jobs) = (&self.context, self.jobs.lock().take());
            let Some(mut jobs) = jobs else { return };
            context.host.rpc.register(ServiceId::Chunks, Arc::new(ChunkRequests(Arc::downgrade(context))));
            let kv = context.local.kv.client(context.host.group.clone());
            let deliverer = Deliverer {
                source: RangeStore::Objects,
                queues: kv.queues(),
                store: context.host.store.clone(),
                clock: context.host.clock.clone(),
                injected_bug: None,
            };
            let mut work: Vec<BoxFuture<'_, ()>> = vec![
                Box::pin(stream::poll_fn(move |it| jobs.poll_recv(it)).for_each_concurrent(None, |job| job)),
                Box::pin(kv.run_background(|| false)),
                Box::pin(kv.follow_commits()),
                Box::pin(repairer::run(context.clone())),
                Box::pin(leader::move_volumes(context)),
                Box::pin(leader::collect_garbage(context)),
                Box::pin(leader::expire_leases(context)),
                Box::pin(leader::remove_leftovers(context)),
            ];
            if expires {
                work.push(Box::pin(leader::expire(context)));
                work.push(Box::pin(deliverer.run()));
            }
            join_all(work).await;
        })
    }

    /// Returns the nodes that have missed the write of a chunk, and have not fetched it yet.
    ///
    /// # Errors
    /// If the index cannot be read.
    pub fn nodes_with_missed_chunks(&self) -> BoxFuture<'_, Result<Vec<NodeId>, Error>> {
        Box::pin(self.context.index.run_task(Freshness::Current, |it| copies::nodes_that_must_fetch(it)))
    }
}

#[async_trait::async_trait]
impl Objects for ObjectStore {
    fn client(&self, caller: ObjectCaller) -> Arc<dyn ObjectClient> {
        let index = self.context.index.for_caller(caller);
        Arc::new(Client { context: self.context.clone(), index })
    }

    fn files(&self, caller: FileCaller) -> Arc<dyn FileClient> {
        Arc::new(Files::new(self.context.clone(), caller))
    }

    async fn signing_key(&self) -> Result<[u8; 32], Error> {
        if let Some(key) = self.signing_key.get() {
            return Ok(*key);
        }
        let random = self.context.host.entropy.bytes();
        let key = self
            .context
            .index
            .run_task(Freshness::Current, move |it| it.get_or_put(records::SIGNING_KEY, random))
            .await?;
        Ok(*self.signing_key.get_or_init(|| key))
    }
}

/// Passes the requests of other nodes to the background work.
struct ChunkRequests(Weak<Context>);

impl Service for ChunkRequests {
    fn handle(&self, _from: NodeId, message: IncomingMessage, responder: Responder) {
        let (Some(context), request) = (self.0.upgrade(), Request::decode(message.bytes())) else { return };
        let request = match request {
            Ok(request) => request,
            Err(error) => return responder.respond(Err(error.into())),
        };
        // Only appends hold the flow-control window until they finish. A fetch would block the blocks it waits for.
        let window = matches!(request, Request::Append(_)).then_some(message);
        context.clone().start_job(async move {
            responder.respond(context.chunks.serve(request).await);
            drop(window);
        });
    }
}
