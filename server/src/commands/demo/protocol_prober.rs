//! Uses etcd, SQL, Kafka and S3 through a node of the demo, each on the protocol's own port.

use std::{io, sync::Arc, time::Duration};

use runtime::{Clock, sync::Mutex};

use super::{
    NodeAddresses, kafka_client,
    screen::{ObservedNode, Outcome, Probe},
    sql_client,
};
use crate::{commands::common::node_client::exchange_async, protocols::Protocol};

/// Time between two requests.
const PAUSE: Duration = Duration::from_secs(1);
/// Time after which a request counts as failed.
const LIMIT: Duration = Duration::from_millis(2500);

/// Repeats one request through one node.
pub(super) struct ProtocolProber {
    pub(super) probe: Probe,
    pub(super) node: u64,
    pub(super) addresses: NodeAddresses,
    pub(super) observed_node: Arc<Mutex<ObservedNode>>,
    pub(super) clock: Clock,
}

impl ProtocolProber {
    /// Sends the request forever, and stores each outcome in `observed_node`.
    pub(super) async fn run(self) {
        // Waits for the test of rows, which begins when all nodes have joined. The topic then gets all its replicas.
        while self.observed_node.lock().rows.is_empty() {
            runtime::time::sleep(PAUSE).await;
        }
        while !matches!(runtime::time::timeout(LIMIT, self.prepare()).await, Some(Ok(()))) {
            runtime::time::sleep(PAUSE).await;
        }
        loop {
            let began = self.clock.time_since_boot();
            let outcome = match runtime::time::timeout(LIMIT, self.request()).await {
                Some(Ok(true)) => Outcome::Answers(self.clock.time_since_boot() - began),
                Some(Ok(false)) => Outcome::NotLeader,
                Some(Err(_)) | None => Outcome::Fails,
            };
            self.observed_node.lock().outcomes.insert(self.probe, outcome);
            runtime::time::sleep(PAUSE).await;
        }
    }

    /// Creates the table or the bucket that the request needs.
    async fn prepare(&self) -> io::Result<()> {
        match self.probe {
            Probe::SqlWrite => {
                self.sql("CREATE TABLE IF NOT EXISTS demo (node int PRIMARY KEY, writes bigint)").await
            }
            Probe::S3Write if self.s3("GET", "/demo").await.is_err() => self.s3("PUT", "/demo").await,
            _ => Ok(()),
        }
    }

    /// Sends the request once. Returns `false` if the node refers the client to a leader.
    async fn request(&self) -> io::Result<bool> {
        let node = self.node;
        match self.probe {
            // The key is `/demo` and the value is `written`, in Base64.
            Probe::EtcdWrite => self.etcd("put", r#"{"key":"L2RlbW8=","value":"d3JpdHRlbg=="}"#).await?,
            Probe::EtcdRead => self.etcd("range", r#"{"key":"L2RlbW8="}"#).await?,
            Probe::EtcdLocalRead => self.etcd("range", r#"{"key":"L2RlbW8=","serializable":true}"#).await?,
            Probe::SqlWrite => {
                let update = "ON CONFLICT (node) DO UPDATE SET writes = demo.writes + 1";
                self.sql(&format!("INSERT INTO demo VALUES ({node}, 1) {update}")).await?;
            }
            Probe::S3Write => self.s3("PUT", &format!("/demo/node-{node}")).await?,
            Probe::KafkaWrite => {
                let address = self.addresses.of(Protocol::of(&kafka::PROTOCOL));
                let value = format!("written through node {node}");
                return kafka_client::produce(address, node, &value, self.clock.wall_millis() as i64).await;
            }
        }
        Ok(true)
    }

    async fn sql(&self, statement: &str) -> io::Result<()> {
        sql_client::execute(self.addresses.of(Protocol::of(&postgresql::PROTOCOL)), statement).await
    }

    async fn etcd(&self, call: &str, body: &str) -> io::Result<()> {
        self.http(Protocol::of(&etcd::PROTOCOL), "POST", &format!("/v3/kv/{call}"), body).await
    }

    async fn s3(&self, method: &str, path: &str) -> io::Result<()> {
        self.http(Protocol::of(&s3::PROTOCOL), method, path, "").await
    }

    async fn http(&self, protocol: Protocol, method: &str, path: &str, body: &str) -> io::Result<()> {
        let response = exchange_async(self.addresses.of(protocol), method, path, body.as_bytes()).await;
        response.map(drop).map_err(|error| io::Error::other(error.message))
    }
}
