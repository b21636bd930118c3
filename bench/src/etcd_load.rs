//! etcd load: puts, linearizable gets and transactions with 256-byte values, through the client of [`etcd::script`].
//!
//! The operations share eight connections. Each worker always uses the same one. A transaction replaces a value if its
//! key exists, which is always the case.

use bytes::Bytes;
use etcd::script::{
    GrpcClient, Message,
    messages::{
        Compare, PutRequest, PutResponse, RangeRequest, RangeResponse, RequestOp, TxnRequest, TxnResponse,
        compare::{CompareResult, CompareTarget, TargetUnion},
        request_op::Request,
    },
};

use crate::{
    BenchResult,
    load::{Load, LoadPoint, Targets, Values, Work},
    measured_server::Server,
};

pub const VALUE_BYTES: usize = 256;

const IN_FLIGHT: usize = 64;
const CONNECTIONS: usize = 8;

/// Connections to a server that speaks etcd v3.
pub struct Etcd {
    clients: Vec<GrpcClient>,
    values: Values,
}

impl Load for Etcd {
    const SUITE: &'static str = "etcd";
    const CELLS: &'static [LoadPoint] = &[
        LoadPoint::new(Work::Write, IN_FLIGHT),
        LoadPoint::new(Work::Read, IN_FLIGHT),
        LoadPoint::new(Work::Transaction, IN_FLIGHT),
    ];
    const ITEMS: u64 = 10_000;

    fn bars(work: Work) -> Targets {
        let cpu = match work {
            Work::Read => 0.65,
            Work::Transaction => 0.35,
            _ => 0.45,
        };
        Targets { cpu, p50_at_one: None, p99_at: None }
    }

    fn work_name(work: Work) -> &'static str {
        match work {
            Work::Read => "linearizable get 256 B",
            Work::Transaction => "transaction 256 B",
            _ => "put 256 B",
        }
    }

    async fn connect(server: &Server, _in_flight: usize) -> BenchResult<Etcd> {
        let address = server.addresses.etcd.ok_or("this server does not support etcd v3")?;
        let mut clients = Vec::new();
        for _ in 0..CONNECTIONS {
            clients.push(GrpcClient::connect(address).await?);
        }
        Ok(Etcd { clients, values: Values::new() })
    }

    async fn fill(&self, item: u64) -> Result<(), String> {
        let request = self.put_request(item, item.rotate_left(40));
        self.call::<PutResponse>(item as usize, "Put", &request).await.map(drop)
    }

    async fn operate(&self, worker: usize, work: Work, random: u64) -> Result<(), String> {
        let item = random % Etcd::ITEMS;
        match work {
            Work::Read => self.get(worker, item).await,
            Work::Transaction => {
                let put = self.put_request(item, random);
                let exists = Compare {
                    result: CompareResult::Greater.into(),
                    target: CompareTarget::Version.into(),
                    key: put.key.clone(),
                    target_union: Some(TargetUnion::Version(0)),
                    range_end: Bytes::new(),
                };
                let success = vec![RequestOp { request: Some(Request::RequestPut(put)) }];
                let request = TxnRequest { compare: vec![exists], success, failure: Vec::new() };
                let response: TxnResponse = self.call(worker, "Txn", &request).await?;
                if response.succeeded { Ok(()) } else { Err(format!("the key {item} does not exist")) }
            }
            _ => self.call::<PutResponse>(worker, "Put", &self.put_request(item, random)).await.map(drop),
        }
    }
}

impl Etcd {
    fn put_request(&self, item: u64, random: u64) -> PutRequest {
        let value = Bytes::copy_from_slice(self.values.value(random, VALUE_BYTES));
        PutRequest { key: key(item), value, ..PutRequest::default() }
    }

    /// Reads the value number `item`, and checks its length.
    pub(crate) async fn get(&self, worker: usize, item: u64) -> Result<(), String> {
        let request = RangeRequest { key: key(item), ..RangeRequest::default() };
        let response: RangeResponse = self.call(worker, "Range", &request).await?;
        match response.kvs.first().map_or(0, |found| found.value.len()) {
            VALUE_BYTES => Ok(()),
            length => Err(format!("the value of the key {item} has {length} bytes")),
        }
    }

    async fn call<M: Message + Default>(
        &self,
        worker: usize,
        method: &str,
        request: &impl Message,
    ) -> Result<M, String> {
        let client = &self.clients[worker % self.clients.len()];
        let response = client.call(&format!("/etcdserverpb.KV/{method}"), request).await;
        response.map_err(|status| format!("{status:?}"))
    }
}

fn key(item: u64) -> Bytes {
    format!("bench/{item:07}").into()
}
