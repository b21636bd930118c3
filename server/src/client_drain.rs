//! Tracks the protocols that serve clients, and ends their connections when the node is drained or stopped.
//!
//! The other nodes tell their CQL clients when this node begins to serve clients, and when it is about to stop. So
//! clients can leave before their connections end.
//!
//! A drained node accepts no more clients, but stays in its cluster until it is stopped.

use std::{
    future::Future,
    sync::{
        Arc,
        atomic::{AtomicBool, AtomicUsize, Ordering},
    },
    time::Duration,
};

use core_types::Error;
use node::Node;
use protocol_common::{Shutdown, ShutdownTrigger};
use runtime::task::JoinHandle;

/// Time that CQL clients have to leave. Some drivers wait for a second before they react to an event.
const LEAVE_TIME: Duration = Duration::from_millis(1500);
/// Time limit for ending the connections of clients.
const LIMIT: Duration = Duration::from_secs(30);
/// Interval between checks whether the connections of clients have ended.
const CHECK_EVERY: Duration = Duration::from_millis(20);

/// The client protocols that the node serves, with the signal that ends them.
pub(crate) struct ClientDrain {
    node: Arc<Node>,
    /// True from the moment at which clients are asked to leave.
    is_draining: AtomicBool,
    trigger: ShutdownTrigger,
    shutdown: Shutdown,
    open: AtomicUsize,
}

impl ClientDrain {
    pub(crate) fn new(node: Arc<Node>) -> Arc<ClientDrain> {
        let (trigger, shutdown) = protocol_common::shutdown();
        let (is_draining, open) = (AtomicBool::new(false), AtomicUsize::new(0));
        Arc::new(ClientDrain { node, is_draining, trigger, shutdown, open })
    }

    /// Runs the server of a client protocol in a new task. `serve` must return a future that ends at the shutdown
    /// signal.
    pub(crate) fn serve<D>(self: &Arc<Self>, serve: impl FnOnce(Shutdown) -> D) -> JoinHandle<()>
    where
        D: Future<Output = ()> + Send + 'static,
    {
        let (serving, clients) = (serve(self.shutdown.clone()), self.clone());
        self.open.fetch_add(1, Ordering::Relaxed);
        runtime::task::spawn(async move {
            serving.await;
            clients.open.fetch_sub(1, Ordering::Relaxed);
        })
    }

    /// Waits until the node can serve CQL clients as well as the other nodes can, and then tells the others.
    pub(crate) async fn begin_service(&self) {
        let mut shutdown = self.shutdown.clone();
        runtime::select! {
            () = self.node.wait_for_other_nodes() => {}
            () = shutdown.wait() => return,
        }
        self.node.announce_service(true);
        if self.is_draining() {
            self.node.announce_service(false);
        }
    }

    /// Returns true if the node is being drained.
    pub(crate) fn is_draining(&self) -> bool {
        self.is_draining.load(Ordering::SeqCst)
    }

    /// Starts to drain: tells CQL clients that the node stops serving them, and gives them time to leave. Returns the
    /// output of `hand_over`, which runs meanwhile.
    pub(crate) async fn end_service<T>(&self, hand_over: impl Future<Output = T>) -> T {
        self.is_draining.store(true, Ordering::SeqCst);
        let has_served = self.node.announce_service(false);
        let output = hand_over.await;
        if has_served && !self.node.store().catalog.cluster().live_nodes.is_empty() {
            runtime::time::sleep(LEAVE_TIME).await;
        }
        output
    }

    /// Lets the protocols stop listening and end their connections.
    pub(crate) fn end_connections(&self) {
        self.trigger.trigger();
    }

    /// Waits until all connections of clients have ended.
    ///
    /// # Errors
    /// Returns `Busy` if requests are still unanswered after the time limit.
    pub(crate) async fn wait_until_drained(&self) -> Result<(), Error> {
        let drained = async {
            while self.open.load(Ordering::Relaxed) > 0 {
                runtime::time::sleep(CHECK_EVERY).await;
            }
        };
        let timed_out = || Error::busy("some requests of clients are still unanswered");
        runtime::time::timeout(LIMIT, drained).await.ok_or_else(timed_out)
    }
}
