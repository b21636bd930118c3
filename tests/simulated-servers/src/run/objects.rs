//! Runs clients of S3 or of HDFS, and afterwards checks the chunk files of each server.

use std::time::Duration;

use super::{BOUND, ServerSimulation};
use crate::{
    hdfs_client::HdfsClient,
    host::Host,
    linearizability::Summary,
    plan::RELEASE_DELAY,
    s3_client::{KEYS, S3Client, has_chunk},
};

/// Number of servers that have each chunk.
const COPIES: usize = 3;
/// Time in which late writes end, and missing copies are fetched.
const REPAIR_TIME: Duration = Duration::from_secs(20);
/// Time in which all garbage is removed. A node waits two minutes for the rest of an unfinished chunk.
const GARBAGE_TIME: Duration = Duration::from_secs(130);

impl ServerSimulation {
    pub(super) async fn test_s3(&mut self) -> Result<Summary, String> {
        let history = self.object_history.clone();
        let create = |host| S3Client::new(host, history.clone());
        let mut client = create(self.client_host(None));
        runtime::time::timeout(BOUND, client.create_bucket()).await.ok_or("the bucket cannot be created")?;
        drop(self.run_clients(&create).await?);
        runtime::time::sleep(REPAIR_TIME).await;
        runtime::time::timeout(BOUND, client.remove_leftovers())
            .await
            .ok_or("leftovers cannot be removed")?;
        runtime::time::sleep(2 * RELEASE_DELAY).await;

        // A read would replace a missing copy, so the files are counted before the reads.
        let mut files = self.count_chunk_files();
        self.read_all_objects(None).await?;
        let needed = (0..KEYS).filter_map(|key| history.lock().newest(key)).filter(has_chunk).count();
        let deadline = self.now() + GARBAGE_TIME;
        while files.iter().sum::<usize>() != COPIES * needed || files.iter().any(|&count| count > needed) {
            if files.iter().sum::<usize>() < COPIES * needed || self.now() > deadline {
                return Err(format!(
                    "the objects have {needed} chunks, but the servers have {files:?} files"
                ));
            }
            runtime::time::sleep(Duration::from_secs(1)).await;
            files = self.count_chunk_files();
        }

        let serves = |host: &&Host| host.listener(self.plan.protocol).is_some();
        let damaged = self.hosts.iter().find(serves).ok_or("no server has clients")?.clone();
        self.tell(|| format!("all chunks of server {} are damaged or deleted", damaged.number()));
        for file in chunk_files(&damaged) {
            let harmed = match self.below(20_000) {
                ..5_000 => damaged.disk().disk().remove(&file),
                offset => damaged.disk().flip_bit(&file, offset, 0),
            };
            harmed.map_err(|error| error.to_string())?;
        }
        self.read_all_objects(Some(&damaged)).await?;
        history.lock().check()
    }

    pub(super) async fn test_hdfs(&mut self) -> Result<Summary, String> {
        let history = self.object_history.clone();
        let create = |host| HdfsClient::new(host, history.clone());
        let mut client = create(self.client_host(None));
        runtime::time::timeout(BOUND, client.create_files()).await.ok_or("the files cannot be created")?;
        drop(self.run_clients(&create).await?);
        runtime::time::timeout(2 * BOUND, client.read_all())
            .await
            .ok_or("a file cannot be read after the faults have ended")?;
        let summary = history.lock().check()?;
        runtime::time::timeout(BOUND, client.delete_files()).await.ok_or("the files cannot be deleted")?;
        let deadline = self.now() + REPAIR_TIME + GARBAGE_TIME;
        while self.count_chunk_files().iter().any(|count| *count > 0) {
            if self.now() > deadline {
                let files: Vec<_> = self.hosts.iter().map(chunk_files).collect();
                return Err(format!("all files are deleted, but the servers have {files:?}"));
            }
            runtime::time::sleep(Duration::from_secs(1)).await;
        }
        Ok(summary)
    }

    fn count_chunk_files(&self) -> Vec<usize> {
        self.hosts.iter().map(|host| chunk_files(host).len()).collect()
    }

    async fn read_all_objects(&mut self, server: Option<&Host>) -> Result<(), String> {
        let mut client = S3Client::new(self.client_host(server), self.object_history.clone());
        let read = runtime::time::timeout(BOUND, client.read_all()).await;
        read.ok_or_else(|| {
            format!("an object cannot be read after the faults have ended: {}", client.last_error)
        })
    }
}

fn chunk_files(host: &Host) -> Vec<String> {
    let names = host.disk().disk().list(node::CHUNK_FOLDER).unwrap_or_default();
    names.iter().map(|name| format!("{}/{name}", node::CHUNK_FOLDER)).collect()
}
