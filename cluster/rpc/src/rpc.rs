//! Implements [`Rpc`], which makes calls to other nodes and passes their calls to the services of this node.

use std::{
    collections::BTreeMap,
    mem,
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering},
    },
    time::Duration,
};

use api::Completion;
use bytes::Bytes;
use core_types::{Error, ErrorKind, Hlc, NodeId};
use runtime::{Clock, HybridClock, deferred_wakeups, sync::RwLock};
use transport::{IncomingMessage, SendError, Transport};

use crate::{
    IncarnationKey, PeerTable, Responder, Service, ServiceId,
    message::{Content, Message},
    message_sender::MessageSender,
    outgoing_calls::{OutgoingCalls, PendingCall},
    received_calls::ReceivedCalls,
    timers::Timers,
};

/// Time between two calls of [`Rpc::tick`].
const TICK: Duration = Duration::from_millis(50);

/// Makes and receives calls between nodes.
pub struct Rpc {
    sender: Arc<MessageSender>,
    clock: Clock,
    peer_table: Arc<PeerTable>,
    services: RwLock<BTreeMap<ServiceId, Arc<dyn Service>>>,
    /// Calls from and to each other node.
    calls: RwLock<BTreeMap<NodeId, Arc<PeerCalls>>>,
    timers: Timers,
    is_closed: AtomicBool,
}

/// Calls between this node and another one.
#[derive(Default)]
struct PeerCalls {
    outgoing: OutgoingCalls,
    received: ReceivedCalls,
}

impl Rpc {
    /// Creates the object that makes and receives the calls of a node. `incarnation` is that of the node. Every message
    /// contains the time of `hybrid_clock`, and advances the clock of its receiver.
    pub fn new(
        transport: Arc<dyn Transport>,
        hybrid_clock: Arc<HybridClock>,
        incarnation: IncarnationKey,
        peers: Arc<PeerTable>,
    ) -> Arc<Rpc> {
        Rpc::with_sender(MessageSender::new(transport, incarnation, hybrid_clock), peers)
    }

    /// Creates an object for the calls of the same node in another class of messages. It has its own services and limits.
    pub fn for_class(&self, class: transport::MessageClass) -> Arc<Rpc> {
        Rpc::with_sender(self.sender.for_class(class), self.peer_table.clone())
    }

    fn with_sender(sender: MessageSender, peer_table: Arc<PeerTable>) -> Arc<Rpc> {
        Arc::new(Rpc {
            clock: sender.hybrid_clock.clock().clone(),
            sender: Arc::new(sender),
            peer_table,
            services: RwLock::default(),
            calls: RwLock::default(),
            timers: Timers::default(),
            is_closed: AtomicBool::new(false),
        })
    }

    /// Passes requests for `service` to `handler` from now on. Until then, they fail as unavailable.
    pub fn register(&self, service: ServiceId, handler: Arc<dyn Service>) {
        self.services.write().insert(service, handler);
    }

    // Outgoing calls.

    /// Sends a request to the node `to`, and delivers the answer to `completion`. Without an answer, `completion` gets
    /// one of these errors:
    ///
    /// - `Unavailable`: there is no connection to the node. The request was not handled.
    /// - `Busy`: too many calls to the node wait for their answers, or too many messages wait for the network. The
    ///   request was not handled.
    /// - `Invalid`: the request is too long for the transport.
    /// - `Uncertain`: the time limit `timeout` has passed, the connection broke, the other node is down, or a node has
    ///   restarted. The request may have been handled, or may still be handled.
    ///
    /// `completion` may get its answer before this method returns. An answer shares its memory with other messages that
    /// arrived together. To keep it for long, copy it.
    pub fn call(
        &self,
        to: NodeId,
        service: ServiceId,
        request: Bytes,
        timeout: Duration,
        completion: Completion<Bytes>,
    ) {
        let Some((_, receiver)) = self.peer_table.incarnation_of(to) else {
            return completion.complete(Err(not_sent(to, SendError::UnknownPeer)));
        };
        let calls = self.calls_with(to);
        let deadline = self.clock.time_since_boot().saturating_add(timeout);
        let call =
            PendingCall { request_bytes: request.len(), has_rows: service.has_rows(), deadline, completion };
        let number = match calls.outgoing.begin(call) {
            Ok(number) => number,
            Err(call) => return call.completion.complete(Err(not_sent(to, SendError::QueueFull))),
        };
        let timeout_ms = u32::try_from(timeout.as_millis()).unwrap_or(u32::MAX);
        let content = Content::Request { service: service as u8, timeout_ms };
        // The flag is read after the call was added. Otherwise, `close` could miss the call.
        let sent = if self.is_closed.load(Ordering::Relaxed) {
            Err(SendError::Disconnected)
        } else {
            self.sender.send(to, receiver, number, deadline, content, &request)
        };
        if let Err(error) = sent
            && let Some(call) = calls.outgoing.end(number)
        {
            call.completion.complete(Err(not_sent(to, error)));
        }
    }

    // Messages and connections.

    /// Handles a message of this object's class from the node `from`.
    pub fn on_message(&self, from: NodeId, mut message: IncomingMessage) {
        let (Message { sender, receiver, call, time, content }, body_at) = match Message::decode(&message) {
            Ok(decoded) => decoded,
            Err(error) => return tracing::warn!("cannot decode a message from node {from}: {error}"),
        };
        let is_for_this_incarnation = receiver == self.sender.incarnation.1;
        let is_current = is_for_this_incarnation && self.peer_table.accepts(from, sender);
        let clock = &self.sender.hybrid_clock;
        if is_current {
            clock.follow(time);
        }
        match content {
            Content::Request { service, timeout_ms }
                if is_current
                    && ServiceId::of(service).is_some_and(ServiceId::has_rows)
                    && !clock.advance(time) =>
            {
                self.reject_for_its_clock(from, sender, call, timeout_ms);
            }
            Content::Request { service, timeout_ms } if is_current => {
                message.advance(body_at);
                if self.calls_with(from).received.begin(sender, call) {
                    let timeout = Duration::from_millis(timeout_ms.into());
                    let responder = Responder {
                        sender: self.sender.clone(),
                        clock: self.clock.clone(),
                        node: from,
                        caller: sender,
                        number: call,
                        deadline: self.clock.time_since_boot() + timeout,
                        is_answered: false,
                    };
                    self.handle(from, service, message, responder);
                }
            }
            Content::Request { timeout_ms, .. } => {
                self.refuse(from, sender, call, timeout_ms, Content::Rejection);
            }
            Content::Answer if is_current => {
                message.advance(body_at);
                self.on_answer(from, call, time, Ok(message.bytes().clone()));
            }
            Content::Failure(error) if is_current => self.on_answer(from, call, time, Err(error)),
            // The other node may have a new incarnation that is not known here yet. A wrong rejection does no harm: it
            // only makes the outcome uncertain.
            Content::Rejection if is_for_this_incarnation => {
                let rejected = self.calls_with(from).outgoing.end(call);
                end_uncertain(rejected, format!("node {from} or this node has restarted"));
            }
            // The message is late: one of the nodes has restarted since it was sent.
            Content::Answer | Content::Failure(_) | Content::Rejection => {}
        }
    }

    /// Rejects a request, because it could contain timestamps against which later writes would lose. If it arrives
    /// again, it will not be handled either.
    fn reject_for_its_clock(&self, from: NodeId, sender: IncarnationKey, call: u64, timeout_ms: u32) {
        if self.calls_with(from).received.begin(sender, call) {
            let error = unavailable(format!("the clock of node {from} is too far ahead of another node's"));
            self.refuse(from, sender, call, timeout_ms, Content::Failure(error));
        }
    }

    /// Answers a request that is not passed to a service.
    fn refuse(&self, from: NodeId, sender: IncarnationKey, call: u64, timeout_ms: u32, reason: Content) {
        metrics::counter!("holdfast_rpc_refused_total").increment(1);
        let deadline = self.clock.time_since_boot() + Duration::from_millis(timeout_ms.into());
        // If the answer is lost, the caller waits until its time limit.
        let _ = self.sender.send(from, sender.1, call, deadline, reason, &[]);
    }

    fn handle(&self, from: NodeId, service: u8, request: IncomingMessage, responder: Responder) {
        let services = self.services.read();
        let handler = ServiceId::of(service).and_then(|service| services.get(&service)).cloned();
        drop(services);
        match handler {
            Some(handler) => handler.handle(from, request, responder),
            None => responder.respond(Err(unavailable("the node does not offer this service now".into()))),
        }
    }

    fn on_answer(&self, from: NodeId, number: u64, time: Hlc, answer: Result<Bytes, Error>) {
        // The outcome of a call that has already ended was reported as uncertain.
        if let Some(call) = self.calls_with(from).outgoing.end(number) {
            if call.has_rows {
                let _ = self.sender.hybrid_clock.advance(time);
            }
            call.completion.complete(answer);
        }
    }

    /// Ends all calls to a node with an uncertain outcome, because the connection to it or from it is lost.
    pub fn on_disconnected(&self, node: NodeId) {
        let lost = self.calls_with(node).outgoing.end_all(|_| true);
        end_uncertain(lost, format!("the connection to node {node} broke before it answered"));
    }

    // Time.

    /// Runs `action` after `delay`, or after a tick (50 ms) if that is later. The thread that calls [`Rpc::tick`] runs
    /// the action, so it must not block. If the node stops before, the action is dropped.
    pub fn after(&self, delay: Duration, action: Box<dyn FnOnce() + Send>) {
        self.timers.set(self.clock.time_since_boot().saturating_add(delay.max(TICK)), action);
    }

    /// Returns whether a timer waits, so that [`Rpc::tick`] must be called even if there are no other nodes.
    pub fn has_timers(&self) -> bool {
        !self.timers.is_empty()
    }

    /// Sets a function that is called when [`Rpc::has_timers`] becomes true. Only the first call has an effect.
    pub fn on_first_timer(&self, function: Box<dyn Fn() + Send + Sync>) {
        let _ = self.timers.on_first.set(function);
    }

    /// Ends the calls whose time limit has passed, and those to nodes that are down. Sends the messages that had to wait
    /// for a connection, and runs the timers that are due. Must be called every 50 ms.
    pub fn tick(&self) {
        let now = self.clock.time_since_boot();
        deferred_wakeups::coalesce_wakeups(|| {
            for (node, calls) in self.all_calls() {
                let is_down = !self.peer_table.is_alive(node);
                let late = calls.outgoing.end_all(|call| is_down || call.deadline <= now);
                if !late.is_empty() {
                    metrics::counter!("holdfast_rpc_timeouts_total").increment(late.len() as u64);
                    end_uncertain(late, format!("node {node} did not answer in time"));
                }
            }
            self.sender.send_delayed(now);
            self.timers.run_due(now);
        });
    }

    /// Ends all calls with an uncertain outcome, and drops services and timers, because the node stops. Later calls
    /// fail.
    pub fn close(&self) {
        self.is_closed.store(true, Ordering::Relaxed);
        let services = mem::take(&mut *self.services.write());
        drop(services);
        self.timers.close();
        for (_, calls) in self.all_calls() {
            drop(calls.outgoing.end_all(|_| true));
        }
    }

    fn all_calls(&self) -> Vec<(NodeId, Arc<PeerCalls>)> {
        let calls = self.calls.read();
        calls.iter().map(|(node, calls)| (*node, calls.clone())).collect()
    }

    /// Returns the calls between this node and another one.
    fn calls_with(&self, node: NodeId) -> Arc<PeerCalls> {
        let known = self.calls.read().get(&node).cloned();
        known.unwrap_or_else(|| self.calls.write().entry(node).or_default().clone())
    }
}

/// Completes calls whose outcome is unknown.
fn end_uncertain(calls: impl IntoIterator<Item = PendingCall>, reason: String) {
    deferred_wakeups::coalesce_wakeups(|| {
        for call in calls {
            call.completion.complete(Err(Error::uncertain(reason.clone())));
        }
    });
}

/// Returns the error for a request that was not sent.
fn not_sent(to: NodeId, error: SendError) -> Error {
    let message = format!("cannot send a request to node {to}: {error}");
    match error {
        SendError::UnknownPeer | SendError::Disconnected | SendError::Connecting => unavailable(message),
        SendError::QueueFull => Error::busy(message),
        SendError::MessageTooLarge => Error::invalid(message),
    }
}

fn unavailable(message: String) -> Error {
    Error::new(ErrorKind::Unavailable { required: 1, alive: 0 }, message)
}
