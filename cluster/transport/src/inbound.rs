//! Serves inbound connections, over which a node receives messages.
//!
//! Until the handshake is complete, a connection has a deadline and may send only small frames. Each node has at most
//! one connection of each type. A newer connection replaces the older one, but is accepted only after the older one has
//! ended. Otherwise, an old message could arrive after a new one.

use std::{net::SocketAddr, sync::Arc, time::Duration};

use bytes::{Bytes, BytesMut};
use core_types::{DecodeError, NodeId};
use runtime::{deferred_wakeups, net::Stream};
use rustls::server::UnbufferedServerConnection;
use tls::ServerChannel;
use tokio::sync::{OwnedSemaphorePermit, oneshot};

use crate::{
    Hello, MessageClass, OneShotResponder,
    context::{StopSignal, TransportContext},
    frame::{
        self, ANSWER_MAX, ASK_MAX, CERTIFIED_ASK_MAX, ConnectRequest, ConnectResponse, ConnectionType,
        FORMAT, FrameKind, HELLO_MAX,
    },
    framed_tls::{DisconnectReason, FramedTls},
    inbound_registry::InboundSlot,
    keepalive::{Keepalive, KeepaliveAction},
    reassembly::Reassembly,
    relay,
};

/// Time limit for answering a one-shot request. The limit is long, because the cluster may have to agree on the answer
/// first.
const ANSWER: Duration = Duration::from_secs(30);

/// An inbound connection, before and after its handshake.
pub(crate) struct InboundPeer {
    pub(crate) context: Arc<TransportContext>,
    pub(crate) address: SocketAddr,
    pub(crate) permit: OwnedSemaphorePermit,
}

/// Purpose of a connection that has passed the handshake.
enum InboundPurpose {
    /// A node sends messages.
    Node { connection_type: ConnectionType, theirs: Hello },
    /// A node wants a connection to another one through this node.
    Relay { target: NodeId },
    /// A client with a certificate sends a one-shot request.
    Request(Bytes),
    /// A client without a certificate sends a one-shot request.
    AnonymousRequest(Bytes),
}

impl InboundPeer {
    /// Serves the connection until it ends or `stop` is triggered.
    pub(crate) async fn run(self, stream: Stream, mut stop: StopSignal) {
        self.context.transport_metrics.inbound_connections.increment(1.0);
        let outcome = runtime::select! {
            outcome = self.serve(stream) => outcome,
            () = stop.triggered() => Ok(()),
        };
        self.context.transport_metrics.inbound_connections.decrement(1.0);
        if let Err(reason) = outcome {
            self.context.count_rejection(&reason);
            let address = self.address;
            match reason {
                DisconnectReason::RejectedByUs(_)
                | DisconnectReason::Tls(_)
                | DisconnectReason::Malformed(_) => {
                    tracing::info!(%address, %reason, "a connection from another node ended");
                }
                _ => tracing::debug!(%address, %reason, "a connection from another node ended"),
            }
        }
        drop(self.permit);
    }

    async fn serve(&self, stream: Stream) -> Result<(), DisconnectReason> {
        // Frames are already collected into batches, so Nagle's algorithm would only delay them.
        stream.set_nodelay(true)?;
        let channel = ServerChannel::new(self.context.certificates.server_config(), BytesMut::new())?;
        let mut framed_tls = FramedTls::new(stream.into_split(), channel);
        let purpose = self.context.within_handshake_limit(shake_hands(&self.context, &mut framed_tls)).await;
        if purpose.is_err() && framed_tls.is_called_as_member() {
            self.context.authorizer.on_foreign_member(self.address);
        }
        match purpose? {
            InboundPurpose::Relay { target } => relay::serve(&self.context, framed_tls, target).await,
            InboundPurpose::Node { connection_type, theirs } => {
                self.receive_messages(&mut framed_tls, connection_type, theirs.node).await
            }
            InboundPurpose::Request(request) => {
                self.answer(&mut framed_tls, |responder| {
                    self.context.authorizer.on_request(request, responder)
                })
                .await
            }
            InboundPurpose::AnonymousRequest(request) => {
                self.answer(&mut framed_tls, |responder| {
                    self.context.authorizer.on_anonymous_request(request, responder)
                })
                .await
            }
        }
    }

    /// Receives messages from a node, after the previous connection of this node has ended.
    async fn receive_messages(
        &self,
        framed_tls: &mut FramedTls<UnbufferedServerConnection>,
        connection_type: ConnectionType,
        node: NodeId,
    ) -> Result<(), DisconnectReason> {
        let inbound_slot = self.context.inbound.slot(node, connection_type);
        let guard = inbound_slot.take().await.ok_or(DisconnectReason::Replaced)?;
        let reassembly = Reassembly::new(inbound_slot.receive_windows.clone(), &self.context.settings);
        let credits = reassembly.grants.first();
        let ours = self.context.authorizer.hello().encode();
        let connect_response = ConnectResponse { format: FORMAT, credits, hello: &ours };
        frame::put(&mut framed_tls.writer.out, FrameKind::HelloAccepted, &connect_response.encode());
        let mut inbound_stream =
            InboundStream { context: &self.context, node, inbound_slot: &inbound_slot, reassembly };
        let outcome = runtime::select! {
            outcome = inbound_stream.receive_messages(framed_tls) => outcome,
            () = guard.superseded() => Err(DisconnectReason::Replaced),
        };
        if connection_type == ConnectionType::Rows {
            self.context.handler.on_rows_disconnected(node);
        }
        outcome
    }

    /// Answers a one-shot request. `ask` passes the request and the responder to the authorizer.
    async fn answer(
        &self,
        framed_tls: &mut FramedTls<UnbufferedServerConnection>,
        ask: impl FnOnce(OneShotResponder),
    ) -> Result<(), DisconnectReason> {
        let (sender, answer) = oneshot::channel();
        ask(OneShotResponder(sender));
        match runtime::time::timeout(ANSWER, answer).await {
            Some(Ok(answer)) if answer.len() <= ANSWER_MAX => {
                framed_tls.send(FrameKind::Response, &answer).await?;
                framed_tls.lingering_close().await;
                Ok(())
            }
            Some(Ok(_)) => Err(framed_tls.reject("the answer exceeds the maximum size".into()).await),
            Some(Err(_)) => Err(framed_tls.reject("the node has no answer to this request".into()).await),
            None => Err(framed_tls.reject("the node did not answer in time".into()).await),
        }
    }
}

/// Completes the handshake and returns the purpose of the connection. If the client is a node, the authorizer decides
/// whether to accept it.
async fn shake_hands(
    context: &TransportContext,
    framed_tls: &mut FramedTls<UnbufferedServerConnection>,
) -> Result<InboundPurpose, DisconnectReason> {
    framed_tls.shake_hands().await?;
    let (kind, bytes) = framed_tls.next(ASK_MAX).await?;
    match kind {
        FrameKind::RequestPart if framed_tls.is_certified() => {
            return receive_long_request(framed_tls, bytes.into()).await.map(InboundPurpose::Request);
        }
        FrameKind::Request if framed_tls.is_certified() => return Ok(InboundPurpose::Request(bytes)),
        FrameKind::Request => return Ok(InboundPurpose::AnonymousRequest(bytes)),
        _ if !framed_tls.is_certified() => {
            return Err(framed_tls.reject("a node must show a certificate".into()).await);
        }
        FrameKind::Hello if bytes.len() <= HELLO_MAX => {}
        FrameKind::Relay if bytes.len() <= HELLO_MAX => {
            let (target, hello) = relay::decode_request(&bytes)?;
            #[cfg(test)]
            if context.settings.relays_for_strangers {
                return Ok(InboundPurpose::Relay { target });
            }
            return authorize(context, framed_tls, hello).await.map(|_| InboundPurpose::Relay { target });
        }
        _ => return Err(DecodeError("hello").into()),
    }
    let connect_request = ConnectRequest::decode(&bytes)?;
    if connect_request.format < FORMAT {
        return Err(framed_tls.reject(format!("frame format {} is too old", connect_request.format)).await);
    }
    let theirs = authorize(context, framed_tls, connect_request.hello).await?;
    Ok(InboundPurpose::Node { connection_type: connect_request.connection_type, theirs })
}

/// Decodes the hello of another node. Rejects the connection unless the authorizer accepts that node.
async fn authorize(
    context: &TransportContext,
    framed_tls: &mut FramedTls<UnbufferedServerConnection>,
    hello: &[u8],
) -> Result<Hello, DisconnectReason> {
    let theirs = Hello::decode(hello)?;
    let decision = if theirs.node == context.authorizer.hello().node {
        Err(format!("node {} connected to itself", theirs.node))
    } else {
        context.authorizer.authorize(&theirs).map_err(|rejection| rejection.0)
    };
    match decision {
        Ok(()) => Ok(theirs),
        Err(why) => Err(framed_tls.reject(why).await),
    }
}

/// Stream of messages from another node.
struct InboundStream<'a> {
    context: &'a TransportContext,
    node: NodeId,
    inbound_slot: &'a InboundSlot,
    reassembly: Reassembly,
}

impl InboundStream<'_> {
    async fn receive_messages(
        &mut self,
        framed_tls: &mut FramedTls<UnbufferedServerConnection>,
    ) -> Result<(), DisconnectReason> {
        let TransportContext { settings, clock, transport_metrics: metrics, .. } = self.context;
        let mut keepalive = Keepalive::new(clock.time_since_boot(), settings);
        let mut timer = Box::pin(keepalive.next(clock.time_since_boot()));
        loop {
            self.send_credit(framed_tls);
            let flushed = framed_tls.writer.flush()?;
            metrics.sent_bytes.increment(flushed.bytes);
            metrics.writes.increment(flushed.writes);
            runtime::select! {
                // If the other side does not read credits and pongs, this side stops reading too. Otherwise, unsent
                // frames would accumulate here.
                writable = framed_tls.reader.writable(), if flushed.is_blocked => writable?,
                readable = framed_tls.reader.readable(), if !flushed.is_blocked => {
                    readable?;
                    let read = framed_tls.reader.read(&mut framed_tls.writer)?;
                    if read > 0 {
                        metrics.received_bytes.increment(read);
                        keepalive.on_received(clock.time_since_boot());
                        // Wake-ups for frames that arrived together are combined.
                        deferred_wakeups::coalesce_wakeups(|| self.handle_frames(framed_tls))?;
                    }
                }
                () = self.inbound_slot.receive_windows.credit_available() => {}
                () = &mut timer => {
                    if keepalive.check(clock.time_since_boot()) == KeepaliveAction::Disconnect {
                        return Err(DisconnectReason::TimedOut);
                    }
                    timer.set(keepalive.next(clock.time_since_boot()));
                }
            }
        }
    }

    fn handle_frames(
        &mut self,
        framed_tls: &mut FramedTls<UnbufferedServerConnection>,
    ) -> Result<(), DisconnectReason> {
        let mut messages = 0;
        while let Some((kind, bytes)) = framed_tls.reader.frame()? {
            match kind {
                FrameKind::Part { class, last } => {
                    if let Some(message) = self.reassembly.add(class, last, bytes)? {
                        self.context.handler.on_message(self.node, class, message);
                        messages += 1;
                    }
                }
                FrameKind::Ping => frame::put(&mut framed_tls.writer.out, FrameKind::Pong, &[]),
                FrameKind::Rejected => {
                    return Err(DisconnectReason::rejected_by_peer(&bytes));
                }
                _ => return Err(DecodeError("frame on an inbound connection").into()),
            }
        }
        self.context.transport_metrics.received_messages.increment(messages);
        Ok(())
    }

    fn send_credit(&mut self, framed_tls: &mut FramedTls<UnbufferedServerConnection>) {
        for class in MessageClass::ALL {
            if let Some(bytes) = self.reassembly.grants.next_credit(class) {
                frame::put(&mut framed_tls.writer.out, FrameKind::Credit(class), &bytes.to_le_bytes());
            }
        }
    }
}

/// Receives the remaining parts of a one-shot request, and appends them to the first one.
async fn receive_long_request(
    framed_tls: &mut FramedTls<UnbufferedServerConnection>,
    mut request: Vec<u8>,
) -> Result<Bytes, DisconnectReason> {
    loop {
        let (kind, part) = framed_tls.next(ASK_MAX.min(CERTIFIED_ASK_MAX - request.len())).await?;
        request.extend_from_slice(&part);
        match kind {
            FrameKind::RequestPart => {}
            FrameKind::Request => return Ok(request.into()),
            _ => return Err(DisconnectReason::Malformed(core_types::DecodeError("part of a request"))),
        }
    }
}
