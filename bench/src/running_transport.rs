//! Runs the transport of a node in the process of the benchmark.

use std::sync::Arc;

use core_types::NodeId;
use runtime::Clock;
use tls::{
    Certificates, ClientAuth,
    test_certificates::{Authority, Folder},
};
use transport::{HandshakeRejection, Hello, MessageHandler, PeerAuthorizer, TcpTransport};

use crate::BenchResult;

/// Creates certificates with which the nodes of a run trust each other.
pub(crate) async fn certificates() -> BenchResult<Arc<Certificates>> {
    let (authority, folder) = (Authority::new("bench"), Folder::new("bench-transport"));
    folder.put(&authority.sign("a node", 2999));
    folder.write("clients.pem", &authority.pem);
    Ok(Certificates::load(folder.files(Some(ClientAuth::Peer)), Clock::real()).await?)
}

/// A transport that runs in the background until it is stopped.
pub(crate) struct RunningTransport {
    pub(crate) address: std::net::SocketAddr,
    stop: tokio::sync::oneshot::Sender<()>,
    done: runtime::task::JoinHandle<()>,
}

impl RunningTransport {
    /// Starts the transport of `node` on a free port. Incoming messages go to `message_handler`.
    pub(crate) async fn begin(
        node: NodeId,
        transport: &Arc<TcpTransport>,
        certificates: &Arc<Certificates>,
        message_handler: Arc<dyn MessageHandler>,
    ) -> BenchResult<RunningTransport> {
        let listener = runtime::net::listen(([127, 0, 0, 1], 0).into()).await?;
        let address = listener.local_addr()?;
        let (stop, stopped) = tokio::sync::oneshot::channel::<()>();
        let (transport, certificates) = (transport.clone(), certificates.clone());
        let done = runtime::task::spawn(async move {
            let stopped = async move { drop(stopped.await) };
            transport
                .run(&listener, certificates, Arc::new(AllowAllPeers(node)), message_handler, stopped)
                .await;
        });
        Ok(RunningTransport { address, stop, done })
    }

    pub(crate) async fn end(self) -> BenchResult<()> {
        drop(self.stop);
        Ok(self.done.await?)
    }
}

/// Authorizer that accepts every peer, because only this process connects.
struct AllowAllPeers(NodeId);

impl PeerAuthorizer for AllowAllPeers {
    fn hello(&self) -> Hello {
        let host_uuid = u128::from(self.0.0);
        let (incarnation, version_min, version_max) = (1, 1, 1);
        Hello { cluster: 1, node: self.0, host_uuid, incarnation, version_min, version_max }
    }

    fn authorize(&self, _theirs: &Hello) -> Result<(), HandshakeRejection> {
        Ok(())
    }
}
