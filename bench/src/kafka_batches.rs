//! Produces one prepared batch again and again, and fetches the batches. The client costs almost nothing, so the server's
//! own cost shows. It has five requests of Produce in flight, with `acks=all`.

use std::{
    io::{Read, Write},
    net::{SocketAddr, TcpStream},
    time::{Duration, Instant, SystemTime},
};

use bytes::{Buf, BufMut};
use record_batch::{RecordBatchHeader, records};
use runtime::Entropy;

use crate::BenchResult;

const IN_FLIGHT: usize = 5;
const RECORD_BYTES: usize = 1000;
const LEADER_LIMIT: Duration = Duration::from_secs(30);

/// A connection to the leader of all partitions of a topic.
pub(crate) struct BatchClient {
    stream: TcpStream,
    /// The start of a list with the topic and one partition.
    topic: Vec<u8>,
    batch: Vec<u8>,
    records: usize,
    partitions: usize,
    response: Vec<u8>,
}

impl BatchClient {
    /// Finds the leader among `servers`, by producing one batch with this number of records to each partition.
    pub(crate) fn connect(
        servers: &[SocketAddr],
        name: &str,
        partitions: usize,
        records: usize,
    ) -> BenchResult<BatchClient> {
        let (entropy, began) = (Entropy::seeded(1), Instant::now());
        let value = || Vec::from_iter((0..RECORD_BYTES).map(|_| entropy.u64() as u8));
        let body = Vec::from_iter(
            (0..records).flat_map(|delta| records::encode(delta as i64, None, Some(&value()))),
        );
        let now_ms = SystemTime::UNIX_EPOCH.elapsed()?.as_millis() as i64;
        let header = RecordBatchHeader {
            last_offset_delta: records as i32 - 1,
            base_timestamp: now_ms,
            max_timestamp: now_ms,
            producer_id: -1,
            producer_epoch: -1,
            base_sequence: -1,
            records: records as i32,
            ..Default::default()
        };
        let topic = [
            &1_i32.to_be_bytes()[..],
            &(name.len() as i16).to_be_bytes(),
            name.as_bytes(),
            &1_i32.to_be_bytes(),
        ]
        .concat();
        for server in servers.iter().cycle().take_while(|_| began.elapsed() < LEADER_LIMIT) {
            std::thread::sleep(Duration::from_secs(1));
            let (stream, topic, batch) = (TcpStream::connect(server)?, topic.clone(), header.encode(&body));
            stream.set_nodelay(true)?;
            let mut client = BatchClient { stream, topic, batch, records, partitions, response: Vec::new() };
            if client.produce(1).is_ok() {
                return Ok(client);
            }
        }
        Err(format!("no server leads all partitions of {name}").into())
    }

    /// Returns the size of one batch for each partition.
    pub(crate) fn round_bytes(&self) -> usize {
        self.batch.len() * self.partitions
    }

    /// Sends this number of batches to each partition.
    pub(crate) fn produce(&mut self, rounds: usize) -> BenchResult<()> {
        let request_for = |partition: usize| {
            // These are the transactional id, `acks`, and the timeout.
            let mut body = [&[255; 4][..], &30_000_i32.to_be_bytes(), &self.topic].concat();
            body.put_i32(partition as i32);
            body.put_i32(self.batch.len() as i32);
            request(0, 7, &[&body[..], &self.batch].concat())
        };
        let (requests, count) =
            (Vec::from_iter((0..self.partitions).map(request_for)), rounds * self.partitions);
        for number in 0..count + IN_FLIGHT {
            if number >= IN_FLIGHT {
                self.receive(0)?;
            }
            if number < count {
                self.stream.write_all(&requests[number % self.partitions])?;
            }
        }
        Ok(())
    }

    /// Reads at least this number of batches of each partition, 1 MiB at a time. Returns their size.
    pub(crate) fn fetch(&mut self, rounds: usize) -> BenchResult<usize> {
        let mut all = 0;
        for partition in 0..self.partitions {
            let mut batches = 0;
            while batches < rounds {
                let mut body = Vec::new();
                [-1, 100, 1, 50 << 20].into_iter().for_each(|number| body.put_i32(number));
                body.extend([&[0], &self.topic[..]].concat());
                body.put_i32(partition as i32);
                body.put_i64((batches * self.records) as i64);
                body.put_i32(1 << 20);
                self.stream.write_all(&request(1, 4, &body))?;
                // Two offsets and an empty list of aborted transactions come before the size of the batches.
                let bytes = (&self.receive(4)?[20..]).get_i32() as usize;
                batches += bytes / self.batch.len();
            }
            all += batches * self.batch.len();
        }
        Ok(all)
    }

    /// Reads a response that has `skipped` bytes before its topic. Returns what follows the partition's error code.
    fn receive(&mut self, skipped: usize) -> BenchResult<&[u8]> {
        let mut length = [0; 4];
        self.stream.read_exact(&mut length)?;
        let length = u32::from_be_bytes(length) as usize;
        if self.response.len() < length {
            self.response = vec![0; 2 * length];
        }
        self.stream.read_exact(&mut self.response[..length])?;
        let mut rest = &self.response[4 + skipped + self.topic.len() + 4..length];
        match rest.get_i16() {
            0 => Ok(rest),
            code => Err(format!("the server answers with the error {code}").into()),
        }
    }
}

fn request(api: i16, version: i16, body: &[u8]) -> Vec<u8> {
    let mut out = (body.len() as i32 + 10).to_be_bytes().to_vec();
    [api, version, 0, 0, -1].into_iter().for_each(|number| out.put_i16(number));
    out.extend_from_slice(body);
    out
}
