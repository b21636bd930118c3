//! Kafka load: produces one prepared batch again and again, with `acks=all`, and fetches 1 MiB at a time.
//!
//! The client costs almost nothing, so the server's own cost shows. All requests share one connection, as those of a
//! real producer do.

use std::{
    future::poll_fn,
    net::SocketAddr,
    pin::pin,
    sync::{
        Arc,
        atomic::{AtomicU64, Ordering},
    },
    task::Poll,
    time::{Duration, Instant, SystemTime},
};

use bytes::{Buf, BufMut};
use record_batch::{RecordBatchHeader, records};
use tokio::{
    io::{AsyncReadExt, AsyncWriteExt},
    net::{
        TcpStream,
        tcp::{OwnedReadHalf, OwnedWriteHalf},
    },
    sync::Mutex,
};

use crate::{
    BenchResult,
    load::{Load, LoadPoint, Targets, Values, Work},
    measured_server::Server,
    peers::kafka::run_tool,
};

const RECORD_BYTES: usize = 1000;
/// Number of batches of [`LARGE`] that count as one fetch. They have 1 MB.
const FETCHED_BATCHES: u64 = 16;
/// Time in which the partitions of a new topic must have their leader.
const LEADER_LIMIT: Duration = Duration::from_secs(30);

/// The number of partitions of a topic, and that of the records in each batch.
type Shape = (usize, usize);
const LARGE: Shape = (1, 64);
const SPREAD: Shape = (100, 16);

/// A connection to a broker that leads all partitions.
pub struct KafkaBatches {
    address: SocketAddr,
    writer: Mutex<OwnedWriteHalf>,
    /// The half that receives, and the last response. Its lock is fair, so each request reads its own response.
    reader: Mutex<(OwnedReadHalf, Vec<u8>)>,
    /// The topic with the data set, and those that each run fills anew.
    topics: [Topic; 3],
    /// Number of batches that the operations have asked for, and of those that the broker has returned.
    wanted_batches: AtomicU64,
    fetched_batches: AtomicU64,
}

struct Topic {
    name: &'static str,
    /// The request Produce for each partition.
    requests: Vec<Vec<u8>>,
    batch_bytes: usize,
}

impl Load for KafkaBatches {
    const SUITE: &'static str = "kafka-batches";
    const CELLS: &'static [LoadPoint] =
        &[LoadPoint::new(Work::Write, 5), LoadPoint::new(Work::Batch, 5), LoadPoint::new(Work::Read, 1)];
    const ITEMS: u64 = 8_000;

    fn bars(work: Work) -> Targets {
        Targets { cpu: if work == Work::Read { 1.0 } else { 0.5 }, p50_at_one: None, p99_at: None }
    }

    fn work_name(work: Work) -> &'static str {
        match work {
            Work::Read => "fetch 1 MB",
            Work::Batch => "produce 16 KB to 100 partitions",
            _ => "produce 64 KB",
        }
    }

    async fn connect(server: &Server, _in_flight: usize) -> BenchResult<KafkaBatches> {
        let address = server.addresses.kafka.ok_or("this server does not support Kafka")?;
        let topics = [("stored", LARGE), ("new-large", LARGE), ("new-spread", SPREAD)];
        for (name, (partitions, _)) in topics {
            run_tool(
                "TopicCommand",
                address,
                &format!("--create --if-not-exists --topic {name} --partitions {partitions}"),
            )?;
        }
        let stream = TcpStream::connect(address).await?;
        stream.set_nodelay(true)?;
        let (reader, writer) = stream.into_split();
        let now_ms = SystemTime::UNIX_EPOCH.elapsed()?.as_millis() as i64;
        let client = KafkaBatches {
            address,
            writer: Mutex::new(writer),
            reader: Mutex::new((reader, Vec::new())),
            topics: topics.map(|(name, shape)| Topic::new(name, shape, now_ms)),
            wanted_batches: AtomicU64::new(0),
            fetched_batches: AtomicU64::new(0),
        };
        let began = Instant::now();
        for topic in &client.topics {
            for partition in 0..topic.requests.len() {
                while let Err(error) = client.produce(topic, partition).await {
                    if began.elapsed() > LEADER_LIMIT {
                        return Err(error.into());
                    }
                    tokio::time::sleep(Duration::from_millis(100)).await;
                }
            }
        }
        Ok(client)
    }

    async fn fill(&self, _item: u64) -> Result<(), String> {
        self.produce(&self.topics[0], 0).await
    }

    async fn operate(&self, _worker: usize, work: Work, random: u64) -> Result<(), String> {
        match work {
            Work::Read => self.fetch().await,
            Work::Batch => self.produce(&self.topics[2], random as usize % SPREAD.0).await,
            _ => self.produce(&self.topics[1], 0).await,
        }
    }

    async fn clean(self: Arc<Self>, _at_a_time: usize) -> BenchResult<()> {
        run_tool("TopicCommand", self.address, "--delete --topic new-.*").map(drop)
    }
}

impl KafkaBatches {
    async fn produce(&self, topic: &Topic, partition: usize) -> Result<(), String> {
        self.call(&topic.requests[partition], list_start(topic.name).len(), |_| ()).await
    }

    /// Reads the next batches of the data set, as a consumer does: each request begins where the previous answer has ended.
    async fn fetch(&self) -> Result<(), String> {
        let topic = &self.topics[0];
        let wanted = self.wanted_batches.fetch_add(FETCHED_BATCHES, Ordering::Relaxed) + FETCHED_BATCHES;
        while self.fetched_batches.load(Ordering::Relaxed) < wanted {
            let batch = self.fetched_batches.load(Ordering::Relaxed);
            let mut body = Vec::new();
            // These are the replica, the time to wait, and the minimum and the maximum of bytes.
            [-1, 100, 1, 50 << 20].into_iter().for_each(|number| body.put_i32(number));
            body.extend([&[0], &list_start(topic.name)[..], &[0; 4]].concat());
            body.put_u64(batch % KafkaBatches::ITEMS * LARGE.1 as u64);
            body.put_u32(1 << 20);
            // Two offsets and an empty list of aborted transactions come before the size of the batches.
            let count = |rest: &[u8]| u64::from((&rest[20..]).get_u32()) / topic.batch_bytes as u64;
            match self.call(&request(1, 4, &body), 4 + list_start(topic.name).len(), count).await? {
                0 => return Err("a fetch has returned no batch".to_owned()),
                count => self.fetched_batches.fetch_add(count, Ordering::Relaxed),
            };
        }
        Ok(())
    }

    /// Sends a request, whose response has `skipped` bytes before its partition. `read` gets what follows the error code.
    async fn call<T>(&self, request: &[u8], skipped: usize, read: impl Fn(&[u8]) -> T) -> Result<T, String> {
        let mut writer = self.writer.lock().await;
        writer.write_all(request).await.map_err(|error| error.to_string())?;
        let mut turn = pin!(tokio::task::unconstrained(self.reader.lock()));
        // The first poll takes the place in the queue of the lock, before the next request is written.
        let first = poll_fn(|context| Poll::Ready(turn.as_mut().poll(context))).await;
        drop(writer);
        let (stream, response) = &mut *if let Poll::Ready(own) = first { own } else { turn.await };
        let length = stream.read_u32().await.map_err(|error| error.to_string())? as usize;
        response.resize(response.len().max(length), 0);
        stream.read_exact(&mut response[..length]).await.map_err(|error| error.to_string())?;
        let mut rest = &response[4 + skipped + 4..length];
        match rest.get_i16() {
            0 => Ok(read(rest)),
            code => Err(format!("the server answers with the error {code}")),
        }
    }
}

impl Topic {
    fn new(name: &'static str, (partitions, count): Shape, now_ms: i64) -> Topic {
        let values = Values::new();
        let record = |delta: usize| {
            records::encode(delta as i64, None, Some(values.value((delta as u64) << 42, RECORD_BYTES)))
        };
        let header = RecordBatchHeader {
            last_offset_delta: count as i32 - 1,
            base_timestamp: now_ms,
            max_timestamp: now_ms,
            producer_id: -1,
            producer_epoch: -1,
            base_sequence: -1,
            records: count as i32,
            ..Default::default()
        };
        let batch = header.encode(&Vec::from_iter((0..count).flat_map(record)));
        let request_for = |partition: usize| {
            // These are the transactional id, `acks`, and the timeout.
            let mut body = [&[255; 4][..], &30_000_i32.to_be_bytes(), &list_start(name)].concat();
            body.put_u32(partition as u32);
            body.put_u32(batch.len() as u32);
            request(0, 7, &[&body[..], &batch].concat())
        };
        Topic { name, requests: (0..partitions).map(request_for).collect(), batch_bytes: batch.len() }
    }
}

/// Returns the start of a list with one topic and one partition.
fn list_start(topic: &str) -> Vec<u8> {
    [&1_i32.to_be_bytes()[..], &(topic.len() as i16).to_be_bytes(), topic.as_bytes(), &1_i32.to_be_bytes()]
        .concat()
}

fn request(api: i16, version: i16, body: &[u8]) -> Vec<u8> {
    let mut out = (body.len() as i32 + 10).to_be_bytes().to_vec();
    [api, version, 0, 0, -1].into_iter().for_each(|number| out.put_i16(number));
    out.extend_from_slice(body);
    out
}
