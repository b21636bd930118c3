//! Probes a node of the demo from outside: reads its cluster status, and writes a znode through it as a ZooKeeper
//! client.
//!
//! The client implements only the part of ZooKeeper's protocol that is needed to create a znode and set its data. See
//! `zookeeper.jute` in ZooKeeper's sources.

use std::{io, net::SocketAddr, sync::Arc, time::Duration};

use runtime::{Clock, net::Stream, sync::Mutex};

use super::{frames::exchange, screen::ObservedNode};
use crate::commands::common::node_client::get_json_async;

/// Interval between two writes.
const WRITE_EVERY: Duration = Duration::from_millis(100);
/// Interval between two requests for the cluster status.
const STATUS_EVERY: Duration = Duration::from_millis(500);
/// Time limit for a write. A node that needs longer is shown as not serving clients.
const LIMIT: Duration = Duration::from_secs(1);
const SESSION_MS: i32 = 4000;

const CREATE: i32 = 1;
const SET_DATA: i32 = 5;
const NODE_EXISTS: i32 = -110;
const PATH: &str = "/demo";

/// Probes the node forever, and stores the results in `observed_node`.
pub(super) async fn watch(http: SocketAddr, observed_node: Arc<Mutex<ObservedNode>>, clock: Clock) {
    let (address, mut client, mut last_status) = (observed_node.lock().zookeeper, None, None);
    loop {
        let began = clock.time_since_boot();
        if last_status.is_none_or(|last| began - last > STATUS_EVERY) {
            last_status = Some(began);
            update_status(http, &observed_node).await;
        }
        let began = clock.time_since_boot();
        let wrote = runtime::time::timeout(LIMIT, write(&mut client, address)).await;
        let now = clock.time_since_boot();
        match wrote {
            Some(Ok(())) => observed_node.lock().last = Some((now, now - began)),
            _ => client = None,
        }
        runtime::time::sleep(WRITE_EVERY).await;
    }
}

/// Stores the leaders of all Raft groups, as the node at `http` reports them.
async fn update_status(http: SocketAddr, observed_node: &Mutex<ObservedNode>) {
    let response = runtime::time::timeout(LIMIT, get_json_async(http, "/groups")).await;
    let Some(Ok(response)) = response else { return observed_node.lock().leaders.clear() };
    let leader = |group: &serde_json::Value| {
        Some((group["name"].as_str()?.to_owned(), (group["term"].as_u64()?, group["leader"].as_u64()?)))
    };
    observed_node.lock().leaders =
        response["groups"].as_array().into_iter().flatten().filter_map(leader).collect();
}

/// Writes to the znode. Opens a new connection if there is none.
async fn write(client: &mut Option<Client>, address: SocketAddr) -> io::Result<()> {
    if client.is_none() {
        *client = Some(Client::connect(address).await?);
    }
    let Some(client) = client else { return Ok(()) };
    let request = [&string(PATH)[..], &string("written"), &(-1i32).to_be_bytes()].concat();
    match client.request_code(SET_DATA, &request).await? {
        0 => Ok(()),
        code => Err(io::Error::other(format!("ZooKeeper error {code}"))),
    }
}

struct Client {
    stream: Stream,
    last: i32,
}

impl Client {
    /// Creates a session, and the znode if it does not exist.
    async fn connect(address: SocketAddr) -> io::Result<Client> {
        let mut client = Client { stream: runtime::net::connect(address).await?, last: 0 };
        // The fields are: protocol version, last zxid, timeout, session id, password.
        let new = [&[0; 12][..], &SESSION_MS.to_be_bytes(), &[0; 8], &16i32.to_be_bytes(), &[0; 16]].concat();
        exchange(&mut client.stream, &new).await?;
        let anyone =
            [&1i32.to_be_bytes()[..], &31i32.to_be_bytes(), &string("world"), &string("anyone")].concat();
        let create = [&string(PATH)[..], &string(""), &anyone, &0i32.to_be_bytes()].concat();
        match client.request_code(CREATE, &create).await? {
            0 | NODE_EXISTS => Ok(client),
            code => Err(io::Error::other(format!("ZooKeeper error {code}"))),
        }
    }

    /// Sends a request and returns the error code of the response.
    async fn request_code(&mut self, operation: i32, body: &[u8]) -> io::Result<i32> {
        self.last += 1;
        let request = [&self.last.to_be_bytes()[..], &operation.to_be_bytes(), body].concat();
        let response = exchange(&mut self.stream, &request).await?;
        // The error code follows the request number and the zxid.
        let code = response.get(12..16).and_then(|code| code.try_into().ok());
        code.map(i32::from_be_bytes).ok_or_else(|| io::Error::other("the response is too short"))
    }
}

/// Encodes a string or a byte array as ZooKeeper's jute format does.
fn string(text: &str) -> Vec<u8> {
    [&(text.len() as i32).to_be_bytes()[..], text.as_bytes()].concat()
}
