//! S3 load: writes and reads of small and large objects, and lists, through the client that backups use.
//!
//! This client signs the SHA-256 hash of each upload. So both servers compute this hash in addition to MD5.

use std::net::SocketAddr;

use bucket::Bucket;
use bytes::Bytes;

use crate::{
    BenchResult,
    load::{Load, LoadPoint, Targets, Values, Work},
    measured_server::{Server, ServerKind, ask},
    peers::minio,
};

const SMALL_BYTES: usize = 4 << 10;
const LARGE_BYTES: usize = 10 << 20;
/// Number of small objects in each folder.
const FOLDER_ITEMS: u64 = 1_000;
/// Number of large objects, and of their requests in flight.
const LARGE_ITEMS: u64 = 4;

/// A client of a server that speaks S3.
pub struct S3 {
    bucket: Bucket,
    values: Values,
    large: Bytes,
}

impl Load for S3 {
    const SUITE: &'static str = "s3";
    const CELLS: &'static [LoadPoint] = &[
        LoadPoint::new(Work::Write, 32),
        LoadPoint::new(Work::Read, 32),
        LoadPoint::new(Work::WriteLarge, LARGE_ITEMS as usize),
        LoadPoint::new(Work::ReadLarge, LARGE_ITEMS as usize),
        LoadPoint::new(Work::List, 1),
    ];
    const ITEMS: u64 = 5 * FOLDER_ITEMS;

    fn bars(_: Work) -> Targets {
        Targets { cpu: 0.5, p50_at_one: None, p99_at: None }
    }

    fn work_name(work: Work) -> &'static str {
        match work {
            Work::Read => "get 4 KiB",
            Work::WriteLarge => "put 10 MiB",
            Work::ReadLarge => "get 10 MiB",
            Work::List => "list 1,000 keys",
            _ => "put 4 KiB",
        }
    }

    async fn connect(server: &Server, _in_flight: usize) -> BenchResult<S3> {
        let address = server.addresses.s3.ok_or("this server does not support S3")?;
        if server.kind != ServerKind::Minio {
            create_bucket(address)?;
        }
        let variables = [("AWS_ACCESS_KEY_ID", minio::KEY), ("AWS_SECRET_ACCESS_KEY", minio::KEY)];
        let url = format!("s3://{}?endpoint=http://{address}", minio::BUCKET);
        let values = Values::new();
        let large = values.value(0, LARGE_BYTES / 16).repeat(16).into();
        Ok(S3 { bucket: Bucket::open_with(&url, &variables).await?, values, large })
    }

    async fn fill(&self, item: u64) -> Result<(), String> {
        if item < LARGE_ITEMS {
            self.operate(item as usize, Work::WriteLarge, 0).await?;
        }
        self.operate(0, Work::Write, item).await
    }

    async fn operate(&self, worker: usize, work: Work, random: u64) -> Result<(), String> {
        let item = random % S3::ITEMS;
        let folder = (item / FOLDER_ITEMS).to_string();
        let (small, large) = (format!("{folder}/{item:07}"), format!("large/{worker}"));
        let (bucket, limit) = (&self.bucket, LARGE_BYTES as u64);
        let is_complete = match work {
            Work::Read => bucket.get(&small, limit).await.map(|bytes| bytes.len() == SMALL_BYTES),
            Work::ReadLarge => bucket.get(&large, limit).await.map(|bytes| bytes.len() == LARGE_BYTES),
            Work::List => bucket.list(&folder).await.map(|names| names.len() as u64 == FOLDER_ITEMS),
            Work::WriteLarge => bucket.put(&large, self.large.clone()).await.map(|()| true),
            _ => {
                let value = Bytes::copy_from_slice(self.values.value(random, SMALL_BYTES));
                bucket.put(&small, value).await.map(|()| true)
            }
        };
        is_complete.map_err(|error| error.to_string())?.then_some(()).ok_or("the answer is incomplete".into())
    }
}

/// Creates the bucket in a Holdfast node, which needs no signature on loopback.
fn create_bucket(address: SocketAddr) -> BenchResult<()> {
    let head = format!("PUT /{} HTTP/1.1\r\nHost: {address}\r\nConnection: close\r\n\r\n", minio::BUCKET);
    let response = ask(address, head.as_bytes())?;
    if response.starts_with("HTTP/1.1 200") { Ok(()) } else { Err(response.into()) }
}
