//! Simulates a client of S3 that replaces objects under conditions. `s3_checker` explains the values.
//!
//! A value is sent in one request, as a multipart upload, or as the copy of a temporary object.

use std::sync::Arc;

use runtime::sync::Mutex;

use crate::{
    client::{ANSWER_TIMEOUT, Client, ClientHost},
    http_client::{HttpConnection, HttpResponse},
    s3_checker::{ObjectHistory, ObjectValue},
};

/// Number of keys. Half of all writes go to the first two, so that clients compete for them.
pub(crate) const KEYS: u64 = 24;
/// Sizes of values, in bytes: one that the index holds, a chunk of one block, and a chunk of several blocks.
const SIZES: [u64; 8] = [100, 100, 100, 20_000, 20_000, 20_000, 20_000, 140_000];

pub(crate) struct S3Client {
    host: ClientHost,
    history: Arc<Mutex<ObjectHistory>>,
    /// `None` if the last request has failed.
    connection: Option<HttpConnection>,
    /// Number of the last write. The ranges of different clients do not overlap.
    write: u64,
    /// Text of the latest error of a server.
    pub(crate) last_error: String,
}

/// Returns whether a value needs a chunk.
pub(crate) fn has_chunk(value: &ObjectValue) -> bool {
    value.size > SIZES[0]
}

fn path_of(key: u64) -> String {
    format!("/bucket/{}/{key}", key % 3)
}

impl S3Client {
    pub(crate) fn new(host: ClientHost, history: Arc<Mutex<ObjectHistory>>) -> S3Client {
        S3Client { write: host.number << 32, host, history, connection: None, last_error: String::new() }
    }

    pub(crate) async fn create_bucket(&mut self) {
        while self.ask("PUT /bucket", "", &[]).await.is_none_or(|response| response.status >= 500) {}
    }

    /// Reads all keys, each until it gets an answer.
    pub(crate) async fn read_all(&mut self) {
        for key in 0..KEYS {
            while self.read(key).await.is_none() {}
        }
    }

    /// Reads a key. Returns its generation, and the header with the condition that it is unchanged.
    async fn read(&mut self, key: u64) -> Option<(u64, String)> {
        let known = self.history.lock().newest(key);
        let response = self.ask(&format!("GET {}", path_of(key)), "", &[]).await?;
        let (bytes, condition) = match response.status {
            200 => (Some(&response.body[..]), format!("if-match: {}\r\n", response.etag)),
            404 => (None, "if-none-match: *\r\n".to_owned()),
            _ => return None,
        };
        Some((self.history.lock().read(key, known, bytes), condition))
    }

    /// Lists the bucket. No key is ever deleted, so the list must have each one that is known.
    async fn list(&mut self) -> Option<()> {
        let known = Vec::from_iter((0..KEYS).filter(|key| self.history.lock().newest(*key).is_some()));
        let listed = self.list_keys("").await?;
        let is_listed = |key: &u64| listed.iter().any(|name| path_of(*key) == format!("/bucket/{name}"));
        if let Some(key) = known.into_iter().find(|key| !is_listed(key)) {
            self.history.lock().fail(format!("a list lacks the key {key}"));
        }
        Some(())
    }

    /// Returns the first page of the keys that follow `after`.
    pub(crate) async fn list_keys(&mut self, after: &str) -> Option<Vec<String>> {
        let response = self.ask(&format!("GET /bucket?list-type=2&start-after={after}"), "", &[]).await?;
        let text = String::from_utf8(response.body).ok().filter(|_| response.status == 200)?;
        text.split("<Key>").skip(1).map(|rest| Some(rest.split_once('<')?.0.to_owned())).collect()
    }

    /// Writes the next generation of a key. Returns `None` unless it has succeeded.
    async fn replace(&mut self, key: u64) -> Option<()> {
        let (generation, condition) = self.read(key).await?;
        // Another node may get the write.
        self.connection.take_if(|_| self.host.entropy.below(4) == 0);
        self.write += 1;
        let size = SIZES[self.host.entropy.below(SIZES.len() as u64) as usize];
        let value = ObjectValue { key, generation: generation + 1, write: self.write, size };
        let (path, bytes) = (path_of(key), value.to_bytes());
        let status = match self.host.entropy.below(6) {
            0 => self.write_in_parts(&path, &condition, &bytes).await?,
            1 => self.write_as_copy(&path, &condition, &bytes).await?,
            _ => self.status_of(&format!("PUT {path}"), &condition, &bytes).await,
        };
        self.history.lock().write(value, status);
        (status == Some(200)).then_some(())
    }

    /// Returns the status of the request that completes the upload, if the requests before it have succeeded.
    async fn write_in_parts(&mut self, path: &str, condition: &str, bytes: &[u8]) -> Option<Option<u16>> {
        let answer =
            String::from_utf8(self.ask(&format!("POST {path}?uploads"), "", &[]).await?.body).ok()?;
        let upload = format!("{path}?uploadId={}", answer.split_once("<UploadId>")?.1.split_once('<')?.0);
        self.history.lock().leftovers.insert(upload.clone());
        // The second part is not used, so the end of the upload must release it.
        let mut etag = String::new();
        for number in [2, 1] {
            let response = self.ask(&format!("PUT {upload}&partNumber={number}"), "", bytes).await;
            etag = response.filter(|response| response.status == 200)?.etag;
        }
        let parts = format!("<Parts><Part><PartNumber>1</PartNumber><ETag>{etag}</ETag></Part></Parts>");
        let status = self.status_of(&format!("POST {upload}"), condition, parts.as_bytes()).await;
        self.remove(&upload).await;
        Some(status)
    }

    /// Returns the status of the request that copies the temporary object, if that was written.
    async fn write_as_copy(&mut self, path: &str, condition: &str, bytes: &[u8]) -> Option<Option<u16>> {
        let source = format!("/bucket/temporary/{}", self.write);
        self.history.lock().leftovers.insert(source.clone());
        self.status_of(&format!("PUT {source}"), "", bytes).await.filter(|status| *status == 200)?;
        let headers = format!("{condition}x-amz-copy-source: {source}\r\n");
        let status = self.status_of(&format!("PUT {path}"), &headers, &[]).await;
        self.remove(&source).await;
        Some(status)
    }

    /// Deletes all temporary objects, and aborts all uploads.
    pub(crate) async fn remove_leftovers(&mut self) {
        loop {
            let Some(path) = self.history.lock().leftovers.first().cloned() else { return };
            self.remove(&path).await;
        }
    }

    async fn remove(&mut self, path: &str) {
        if let Some(204 | 404) = self.status_of(&format!("DELETE {path}"), "", &[]).await {
            self.history.lock().leftovers.remove(path);
        }
    }

    pub(crate) async fn status_of(&mut self, target: &str, headers: &str, body: &[u8]) -> Option<u16> {
        self.ask(target, headers, body).await.map(|response| response.status)
    }

    /// Sends one request. After a failure, the next one uses a new connection.
    async fn ask(&mut self, target: &str, headers: &str, body: &[u8]) -> Option<HttpResponse> {
        let (connection, host) = (self.connection.take(), &self.host);
        let exchange = async {
            let mut connection = match connection {
                Some(connection) => connection,
                None => HttpConnection::new(host.connect().await.ok()?),
            };
            Some((connection.exchange(target, headers, body).await.ok()?, connection))
        };
        let (response, connection) =
            runtime::time::timeout(2 * ANSWER_TIMEOUT, exchange).await.flatten().unzip();
        if let Some(failed) = response.as_ref().filter(|response| response.status >= 500) {
            self.last_error = String::from_utf8_lossy(&failed.body).into_owned();
        }
        match response.as_ref().map(|response| response.status) {
            Some(200 | 204 | 404) => self.connection = connection,
            _ => self.host.pause().await,
        }
        response
    }
}

impl Client for S3Client {
    async fn step(&mut self) {
        let keys = if self.host.entropy.below(2) == 0 { 2 } else { KEYS };
        self.replace(self.host.entropy.below(keys)).await;
        if self.host.entropy.below(8) == 0 {
            self.list().await;
        }
    }

    async fn look_at_everything(&mut self) {
        while self.replace(self.host.entropy.below(KEYS)).await.is_none() {}
        self.read_all().await;
    }
}
