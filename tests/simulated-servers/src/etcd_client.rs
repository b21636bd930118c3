//! An etcd client that performs random operations on a few keys, one at a time, and records the outcomes. It uses the
//! JSON gateway.
//!
//! All clients write the same keys, and each client also has a key of its own. A client has a lease for some time, and
//! attaches keys to it. Then it abandons the lease, so that the server must delete these keys.
//!
//! The gateway expects keys and values in Base64. All texts in this file are valid Base64, so they need no translation.

use std::{
    collections::BTreeMap,
    io,
    sync::{
        Arc,
        atomic::{AtomicI64, Ordering},
    },
    time::Duration,
};

use serde_json::{Value, json};

use crate::{
    client::{ANSWER_TIMEOUT, Client, ClientHost},
    etcd_checker::{EtcdHistory, EtcdOp, EtcdOutcome, EtcdRequest, KeyEvent, KeyVersion, LEASE_TTL_S},
    http_client::HttpConnection,
};

/// Number of keys that all clients write.
const KEYS: u64 = 4;
/// A zero byte. As the first and last key of a range, it stands for all keys.
const ALL: &str = "AA==";
/// Time to live of the leases, in microseconds.
const LEASE_US: u64 = LEASE_TTL_S * 1_000_000;
/// Maximum time for which a watch uses the same server, in milliseconds.
const WATCH_MS: u64 = 10_000;

pub(crate) struct EtcdClient {
    host: ClientHost,
    history: EtcdHistory,
    /// `None` if the last request has failed.
    connection: Option<HttpConnection>,
    /// The last value that this client wrote. The ranges of different clients do not overlap.
    value: u64,
    /// Revision of the last known change of each key.
    revisions: BTreeMap<String, i64>,
    /// The current lease, or 0.
    lease: i64,
    /// Time at which the client renews its lease, or gets a new one, in microseconds.
    renewal_us: u64,
    /// Time at which the client abandons its lease, in microseconds.
    abandonment_us: u64,
}

/// Reason why a request has no result.
enum Failure {
    /// The request had no effect.
    Rejected,
    /// The request may have taken effect, or may still do so.
    Unknown,
}

impl EtcdClient {
    /// Creates a client without a lease.
    pub(crate) fn new(host: ClientHost, history: EtcdHistory) -> EtcdClient {
        let value = host.number << 32;
        let (revisions, lease, renewal_us, abandonment_us) = Default::default();
        EtcdClient { host, history, connection: None, value, revisions, lease, renewal_us, abandonment_us }
    }

    /// Renews the lease, abandons it, or gets a new one, if it is time to do so.
    async fn tend_lease(&mut self) {
        let now_us = self.host.now_us();
        if self.lease != 0 && now_us >= self.abandonment_us {
            self.lease = 0;
            self.renewal_us = now_us + self.host.entropy.below(2 * LEASE_US);
        }
        if now_us < self.renewal_us {
            return;
        }
        let answer = match self.lease {
            0 => self.ask("/v3/lease/grant", &json!({ "TTL": LEASE_TTL_S })).await,
            lease => self.ask("/v3/lease/keepalive", &json!({ "ID": lease })).await,
        };
        let Ok(answer) = answer else { return };
        // Answers to renewals are streams.
        let answer = answer.get("result").unwrap_or(&answer);
        let (lease, exists) = (number(&answer["ID"]), number(&answer["TTL"]) > 0);
        self.note(now_us, EtcdRequest::Renew { lease }, EtcdOutcome::Lease { exists });
        if self.lease == 0 {
            self.abandonment_us = now_us + self.host.entropy.below(6 * LEASE_US);
        }
        self.lease = if exists { lease } else { 0 };
        self.renewal_us = now_us + LEASE_US / 3;
    }

    /// Sets a key. If `expected` is `Some`, does so only if this is the revision of the key's last change. Returns true
    /// if the server has processed the request.
    async fn put(&mut self, key: String, lease: i64, expected: Option<i64>) -> bool {
        self.value += 1;
        let value = format!("{:016}", self.value);
        let put = json!({ "key": key, "value": value, "lease": lease, "prev_kv": true });
        let (path, body) = match expected {
            None => ("/v3/kv/put", put),
            Some(revision) => {
                let compare = json!({ "target": "MOD", "key": key, "mod_revision": revision });
                let success = json!({ "request_put": put });
                let failure = json!({ "request_range": { "key": key } });
                let txn = json!({ "compare": [compare], "success": [success], "failure": [failure] });
                ("/v3/kv/txn", txn)
            }
        };
        self.write(EtcdRequest::Put { key, value, lease, expected }, path, &body).await
    }

    async fn delete(&mut self, key: String) -> bool {
        let body = json!({ "key": key, "prev_kv": true });
        self.write(EtcdRequest::Delete { key }, "/v3/kv/deleterange", &body).await
    }

    async fn write(&mut self, request: EtcdRequest, path: &str, body: &Value) -> bool {
        let began_us = self.host.now_us();
        let outcome = match self.ask(path, body).await {
            Ok(answer) => read_outcome(&request, &answer),
            Err(Failure::Unknown) => EtcdOutcome::Unknown,
            // If the value appears anyway, the checker reports an event that nothing explains.
            Err(Failure::Rejected) => return false,
        };
        let is_answered = outcome != EtcdOutcome::Unknown;
        self.note(began_us, request, outcome);
        is_answered
    }

    /// Reads all keys. Returns the revision of the store, or `None` without an answer.
    async fn read(&mut self) -> Option<i64> {
        let began_us = self.host.now_us();
        let answer = self.ask("/v3/kv/range", &json!({ "key": ALL, "range_end": ALL })).await.ok()?;
        let revision = number(&answer["header"]["revision"]);
        let found = answer["kvs"].as_array().into_iter().flatten();
        let keys: BTreeMap<String, KeyVersion> =
            found.filter_map(|kv| Some((text(&kv["key"]), read_version(kv)?))).collect();
        self.revisions = keys.iter().map(|(key, version)| (key.clone(), version.mod_revision)).collect();
        self.note(began_us, EtcdRequest::Read, EtcdOutcome::Keys { revision, keys });
        Some(revision)
    }

    /// Reads all keys, and returns the revision of the store. Repeats the request until it is answered.
    pub(crate) async fn read_until_answered(&mut self) -> i64 {
        loop {
            if let Some(revision) = self.read().await {
                return revision;
            }
            self.host.think(100).await;
        }
    }

    fn note(&self, began_us: u64, request: EtcdRequest, outcome: EtcdOutcome) {
        let ended_us = if outcome == EtcdOutcome::Unknown { u64::MAX } else { self.host.now_us() };
        let op = EtcdOp { began_us, ended_us, request, outcome };
        self.history.lock().push(op);
    }

    /// Sends a request and waits for the answer. Connects to a server first if necessary.
    async fn ask(&mut self, path: &str, body: &Value) -> Result<Value, Failure> {
        let mut connection = loop {
            if let Some(connection) = self.connection.take() {
                break connection;
            }
            match self.host.connect().await {
                Ok(stream) => self.connection = Some(HttpConnection::new(stream)),
                Err(_) => self.host.pause().await,
            }
        };
        let asked = runtime::time::timeout(ANSWER_TIMEOUT, connection.ask(path, body)).await;
        let Some(Ok((status, answer))) = asked else { return Err(Failure::Unknown) };
        if status >= 500 {
            // Another server may be able to answer.
            self.host.pause().await;
            let is_unknown = status == 500 || answer["message"] == "etcdserver: request timed out";
            return Err(if is_unknown { Failure::Unknown } else { Failure::Rejected });
        }
        self.connection = Some(connection);
        if status == 200 { Ok(answer) } else { Err(Failure::Rejected) }
    }
}

impl Client for EtcdClient {
    async fn step(&mut self) {
        self.tend_lease().await;
        let key = format!("key{}", self.host.entropy.below(KEYS));
        let own = format!("{:04}", self.host.number);
        let lease = if self.host.entropy.below(4) == 0 { self.lease } else { 0 };
        match self.host.entropy.below(100) {
            0..25 => self.put(key, lease, None).await,
            25..45 => {
                let expected = self.revisions.get(&key).copied().unwrap_or(0);
                self.put(key, lease, Some(expected)).await
            }
            45..52 => self.delete(key).await,
            // Without a lease, the client leaves the key to the server, which deletes it with the previous lease.
            52..60 if self.lease != 0 => self.put(own, self.lease, None).await,
            _ => self.read().await.is_some(),
        };
    }

    async fn look_at_everything(&mut self) {
        while !self.put("key0".to_owned(), 0, None).await {
            self.host.think(100).await;
        }
        self.read_until_answered().await;
    }
}

/// Watches all keys from the first revision on, until `last_revision`. After a while, or when the connection fails,
/// continues on another server. Returns the events.
pub(crate) async fn watch(host: ClientHost, last_revision: Arc<AtomicI64>) -> Vec<KeyEvent> {
    let mut events = Vec::new();
    while next_revision(&events) <= last_revision.load(Ordering::Relaxed) {
        let receiving = receive_events(&host, &mut events, &last_revision);
        let duration = Duration::from_millis(host.entropy.below(WATCH_MS));
        // The reason why the watch has ended does not matter.
        let _ = runtime::time::timeout(duration, receiving).await;
        host.pause().await;
    }
    events
}

/// Watches all keys on one server, and adds the events to `events`.
async fn receive_events(
    host: &ClientHost,
    events: &mut Vec<KeyEvent>,
    last_revision: &AtomicI64,
) -> io::Result<()> {
    let mut connection = HttpConnection::new(host.connect().await?);
    let create = json!({ "key": ALL, "range_end": ALL, "start_revision": next_revision(events) });
    connection.send("/v3/watch", &json!({ "create_request": create })).await?;
    while next_revision(events) <= last_revision.load(Ordering::Relaxed) {
        let response = connection.receive().await?;
        let received = response["result"]["events"].as_array().into_iter().flatten();
        events.extend(received.map(|event| {
            let kv = &event["kv"];
            let version = read_version(kv).filter(|_| event["type"] != "DELETE");
            KeyEvent { revision: number(&kv["mod_revision"]), key: text(&kv["key"]), version }
        }));
    }
    Ok(())
}

/// Returns the first revision that a watch has not received yet. A response contains all events of a revision.
fn next_revision(events: &[KeyEvent]) -> i64 {
    events.last().map_or(1, |event| event.revision + 1)
}

/// Reads the answer to a write.
fn read_outcome(request: &EtcdRequest, answer: &Value) -> EtcdOutcome {
    let revision = number(&answer["header"]["revision"]);
    let response = &answer["responses"][0];
    let has_succeeded = answer["succeeded"] == true;
    let (has_changed, version) = match request {
        EtcdRequest::Put { expected: None, .. } => (true, &answer["prev_kv"]),
        EtcdRequest::Put { .. } if has_succeeded => (true, &response["response_put"]["prev_kv"]),
        EtcdRequest::Put { .. } => (false, &response["response_range"]["kvs"][0]),
        _ => (answer["deleted"] == "1", &answer["prev_kvs"][0]),
    };
    let version = read_version(version);
    if has_changed {
        EtcdOutcome::Changed { revision, previous: version }
    } else {
        EtcdOutcome::Unchanged { revision, current: version }
    }
}

/// Reads a version of a key. Returns `None` if there is none.
fn read_version(kv: &Value) -> Option<KeyVersion> {
    (!kv.is_null()).then(|| KeyVersion {
        create_revision: number(&kv["create_revision"]),
        mod_revision: number(&kv["mod_revision"]),
        version: number(&kv["version"]),
        value: text(&kv["value"]),
        lease: number(&kv["lease"]),
    })
}

/// Reads a number, which the gateway writes as text. It leaves out zeros.
fn number(value: &Value) -> i64 {
    value.as_str().and_then(|text| text.parse().ok()).unwrap_or(0)
}

fn text(value: &Value) -> String {
    value.as_str().unwrap_or_default().to_owned()
}
