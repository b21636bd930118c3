//! Simulates a client of HDFS that appends to files, takes them from other writers, and renames their directories.
//!
//! Each packet is one value of `s3_checker`, whose generation is its offset in the file plus one. So each offset must have
//! one winner, and a read must reach the last packet that was acknowledged before it.

use std::{io, sync::Arc};

use hdfs::simulator_access::{BlockHandle, NameCall, NameResult};
use runtime::{net::Stream, sync::Mutex};

use crate::{
    client::{ANSWER_TIMEOUT, Client, ClientHost},
    s3_checker::{ObjectHistory, ObjectValue},
};

const FILES: u64 = 6;

/// Sizes of packets, in bytes: inline ones, which join or do not join the last part, and chunks.
const SIZES: [u64; 8] = [100, 100, 100, 100, 3_000, 3_000, 20_000, 60_000];

/// Number of times that a call is repeated, and that a writer turns to another node.
const ATTEMPTS: usize = 4;

pub(crate) struct HdfsClient {
    host: ClientHost,
    history: Arc<Mutex<ObjectHistory>>,
    /// Number of the last call or packet.
    count: i32,
}

/// Returns one of the two names of a file's directory.
fn directory(file: u64, side: u64) -> String {
    format!("/bucket/{side}-{file}")
}

fn path(file: u64, side: u64) -> String {
    format!("{}/log", directory(file, side))
}

async fn in_time<T>(work: impl Future<Output = io::Result<T>>) -> Option<T> {
    runtime::time::timeout(2 * ANSWER_TIMEOUT, work).await?.ok()
}

impl HdfsClient {
    pub(crate) fn new(host: ClientHost, history: Arc<Mutex<ObjectHistory>>) -> HdfsClient {
        HdfsClient { host, history, count: 0 }
    }

    fn holder(&self) -> String {
        self.host.number.to_string()
    }

    /// Sends a call to random nodes, always with the same id. Returns `None` if its outcome stays unknown.
    async fn call(&mut self, call: NameCall) -> Option<Result<NameResult, String>> {
        self.count += 1;
        for _ in 0..ATTEMPTS {
            match in_time(async {
                call.send(&mut self.host.connect().await?, (self.host.number.into(), self.count)).await
            })
            .await
            {
                Some(Err(class)) if class.contains(".ipc.") => {}
                None => {}
                answer => return answer,
            }
            self.host.pause().await;
        }
        None
    }

    /// Makes a call for both names of a file, until one of them exists.
    async fn call_for(
        &mut self,
        file: u64,
        call: impl Fn(String) -> NameCall,
    ) -> Option<Result<NameResult, String>> {
        match self.call(call(path(file, 0))).await? {
            Err(class) if class.ends_with("FileNotFoundException") => self.call(call(path(file, 1))).await,
            answer => Some(answer),
        }
    }

    pub(crate) async fn create_files(&mut self) {
        for file in 0..FILES {
            while self.call(NameCall::create(path(file, 0), self.holder())).await.is_none() {}
        }
    }

    pub(crate) async fn delete_files(&mut self) {
        while self.call(NameCall::delete("/bucket".to_owned())).await.is_none() {}
    }

    /// Reads all bytes of all files, each until it gets them.
    pub(crate) async fn read_all(&mut self) {
        for file in 0..FILES {
            while self.read(file, true).await.is_none() {
                self.host.pause().await;
            }
        }
    }

    /// Reads a whole file, or from its last known packet on.
    async fn read(&mut self, file: u64, is_whole: bool) -> Option<()> {
        let known = self.history.lock().newest(file);
        let offset = known.filter(|_| !is_whole).map_or(0, |value| value.generation - 1);
        let bytes = match self.call_for(file, NameCall::locate).await?.ok()?.first_block() {
            Some(block) if block.size() > offset => {
                in_time(async { block.read(&mut self.host.connect().await?, offset).await }).await?
            }
            _ => Vec::new(),
        };
        self.history.lock().read_appended(file, known, offset, &bytes);
        Some(())
    }

    /// Opens a file, flushes some packets, and closes it. Returns `None` unless all of this has succeeded.
    async fn append(&mut self, file: u64) -> Option<()> {
        let holder = self.holder();
        let Ok(opened) = self.call_for(file, |path| NameCall::append(path, holder.clone())).await? else {
            self.call_for(file, NameCall::recover_lease).await;
            return None;
        };
        let file_id = opened.file_id();
        let mut block = self.call(NameCall::add_block(file_id, self.holder())).await?.ok()?.block();
        let (mut offset, mut stream) = (0, None);
        for _ in 0..=self.host.entropy.below(4) {
            self.count += 1;
            let (write, size) = (
                self.host.number << 32 | self.count as u64,
                SIZES[self.host.entropy.below(SIZES.len() as u64) as usize],
            );
            let value = ObjectValue { key: file, generation: block.start() + offset + 1, write, size };
            let flushed = self.flush(&mut block, &mut stream, offset, &value.to_bytes()).await;
            self.history.lock().write(value, flushed.map(|()| 200));
            flushed?;
            offset += size;
        }
        self.call(NameCall::complete(file_id, self.holder())).await?.ok().map(drop)
    }

    /// Flushes one packet. After a failure, sends it to another node, as Hadoop's client does.
    async fn flush(
        &mut self,
        block: &mut BlockHandle,
        open: &mut Option<Stream>,
        offset: u64,
        bytes: &[u8],
    ) -> Option<()> {
        for _ in 0..ATTEMPTS {
            let flush = async {
                let mut stream = match open.take() {
                    Some(stream) => stream,
                    None => {
                        let mut stream = self.host.connect().await?;
                        block.begin_write(&mut stream).await.map(|()| stream)?
                    }
                };
                BlockHandle::flush(&mut stream, offset, bytes).await.map(|()| stream)
            };
            *open = in_time(flush).await;
            if open.is_some() {
                return Some(());
            }
            *block = self.call(NameCall::update_block(block, self.holder())).await?.ok()?.block();
        }
        None
    }
}

impl Client for HdfsClient {
    async fn step(&mut self) {
        let (file, side) = (self.host.entropy.below(FILES), self.host.entropy.below(2));
        match self.host.entropy.below(6) {
            0 => drop(self.call(NameCall::rename(directory(file, side), directory(file, 1 - side))).await),
            1 => _ = self.read(file, false).await,
            _ => _ = self.append(file).await,
        }
    }

    async fn look_at_everything(&mut self) {
        while self.append(self.host.entropy.below(FILES)).await.is_none() {}
        for file in 0..FILES {
            while self.read(file, false).await.is_none() {}
        }
    }
}
