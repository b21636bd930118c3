//! Tests downloads over both versions of HTTP, with a reader that returns a pattern.
#![allow(clippy::unwrap_used, clippy::disallowed_methods, clippy::disallowed_types)]

use std::{
    pin::Pin,
    sync::atomic::{AtomicUsize, Ordering::Relaxed},
};

use tokio::io::{AsyncReadExt, AsyncWriteExt};

use super::*;
use crate::{
    ConnectionLimits, HttpClient, HttpRequest, HttpResponse, HttpService, ResponseBody, ResponseHead,
    TlsPolicy,
    http_server::tests::{connect_http2, read_rest},
    serve::tests::{TestServer, open_listener, run},
    serve_http,
};

/// Size of the object. The kernel takes less than that for a client that does not read.
const SIZE: usize = 6 << 20;
/// Memory of the listener. It has room for eight readers, of which two may be parked.
const MEMORY_BYTES: usize = 8 * READER_BYTES;
const CLIENTS: usize = 12;

struct Reader(Bytes);

impl ContentReader for Reader {
    fn next<'a: 'b, 'b>(
        &'a mut self,
    ) -> Pin<Box<dyn Future<Output = Result<Option<Bytes>, Error>> + Send + 'b>> {
        Box::pin(async {
            runtime::task::yield_now().await;
            Ok(Some(self.0.split_to(self.0.len().min(65_532))).filter(|piece| !piece.is_empty()))
        })
    }
}

struct Service {
    content: Bytes,
    downloads: Arc<Downloads>,
    memory: MemoryPool,
    opened: Arc<AtomicUsize>,
}

impl HttpService for Service {
    fn host_names(&self) -> &[String] {
        &[]
    }

    fn call(&self, client: Arc<HttpClient>, _: HttpRequest) -> crate::BoxFuture<HttpResponse> {
        client.confirm_login(&api::Principal::Anonymous);
        let (content, opened) = (self.content.clone(), self.opened.clone());
        let open = move |range: Range<u64>| -> Box<dyn ContentReader> {
            opened.fetch_add(1, Relaxed);
            Box::new(Reader(content.slice(range.start as usize..range.end as usize)))
        };
        let body = ResponseBody::download(self.downloads.clone(), self.memory.clone(), 0..SIZE as u64, open);
        Box::pin(async { HttpResponse::new(body.await.unwrap()).with_header("content-length", SIZE) })
    }
}

async fn start() -> (TestServer, Arc<Service>) {
    let period = Vec::from_iter(0..251);
    let content = Bytes::from(period.repeat(SIZE / period.len() + 1)).slice(..SIZE);
    let downloads = Downloads::new(MEMORY_BYTES);
    let service = Arc::new(Service {
        content,
        downloads,
        memory: MemoryPool::new(MEMORY_BYTES),
        opened: Arc::default(),
    });
    let serve = |listener, shutdown| {
        serve_http(
            open_listener("http", listener, ConnectionLimits::default(), TlsPolicy::Off, shutdown),
            service.clone(),
        )
    };
    (TestServer::start(serve).await, service)
}

/// Waits until the downloads hold at most `bytes`.
async fn await_memory(service: &Service, bytes: usize) {
    while service.memory.used() > bytes {
        runtime::time::sleep(Duration::from_millis(1)).await;
    }
}

#[test]
fn waiting_downloads_of_http1_keep_only_the_parked_readers_and_lose_no_byte() {
    run(async {
        let (server, service) = start().await;
        let mut streams = Vec::new();
        for _ in 0..CLIENTS {
            let mut stream = server.connect().await;
            stream.write_all(b"GET / HTTP/1.1\r\nconnection: close\r\n\r\n").await.unwrap();
            stream.read_u8().await.unwrap();
            streams.push(stream);
        }
        await_memory(&service, 2 * READER_BYTES).await;
        for mut stream in streams {
            let mut response = Vec::new();
            stream.read_to_end(&mut response).await.unwrap();
            assert!(response.ends_with(&service.content) && response.len() < SIZE + 200);
        }
        assert!(service.opened.load(Relaxed) > CLIENTS);
        await_memory(&service, 0).await;
    });
}

#[test]
fn waiting_downloads_of_http2_keep_one_portion_and_hold_up_no_other_one() {
    run(async {
        let (server, service) = start().await;
        let client = connect_http2(&server).await;
        let mut bodies = Vec::new();
        for _ in 0..CLIENTS {
            let request = http::Request::get("http://localhost/").body(()).unwrap();
            let response = client.clone().ready().await.unwrap().send_request(request, true).unwrap().0;
            bodies.push(response.await.unwrap().into_body());
        }
        assert!(read_rest(bodies.remove(0)).await.0 == service.content);
        assert!(service.memory.used() <= 2 * READER_BYTES + CLIENTS * PORTION_BYTES.1);
        // The memory of a download returns when its client cancels it.
        drop(bodies);
        await_memory(&service, 0).await;
    });
}
