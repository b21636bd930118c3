//! Implements [`ResponseBody`], whose parts are known from the beginning or are produced while hyper sends them.

use std::{
    ops::Range,
    pin::Pin,
    sync::Arc,
    task::{Context, Poll, Waker, ready},
};

use api::ContentReader;
use bytes::{Buf, Bytes};
use core_types::{Error, MemoryPool};
use futures_util::{StreamExt, stream::BoxStream};
use http::HeaderMap;
use hyper::body::{Body, Frame, SizeHint};
use tokio::sync::mpsc;

use super::{
    BoxFuture, Upgrade,
    download::{Download, Downloads},
    memory::{RequestMemory, ResponseChunk},
};
use crate::{grpc::Responses, keep_reserved};

/// Maximum number of parts that are produced before the client has accepted earlier ones.
const QUEUED_PARTS: usize = 4;

/// Size up to which a socket usually takes a response at once, in bytes.
const SMALL_BYTES: usize = 16 << 10;

/// The body of a response.
#[derive(Default)]
pub struct ResponseBody {
    /// The only part of a body that is known from the beginning.
    whole: Option<Bytes>,
    /// Parts that are still to come.
    stream: Option<PartStream>,
    /// Parts that are read when hyper has room for them.
    source: Option<BoxStream<'static, Result<Bytes, Error>>>,
    /// A range of an object.
    download: Option<Box<Download>>,
    /// Headers that follow the last part.
    trailers: Option<HeaderMap>,
    /// True if each part is a message of gRPC.
    has_messages: bool,
    /// Serves the connection after the response with the status 101 (Switching Protocols).
    upgrade: Option<Upgrade>,
}

/// Parts of a response that are produced one by one.
struct PartStream {
    parts: mpsc::Receiver<Bytes>,
    /// Produces the parts, and returns the trailers. `None` if it has ended, or if another task produces the parts.
    producer: Option<BoxFuture<HeaderMap>>,
}

impl ResponseBody {
    /// Creates a body without content.
    pub fn empty() -> ResponseBody {
        ResponseBody::default()
    }

    /// Creates a body with this content.
    pub fn full(content: impl Into<Bytes>) -> ResponseBody {
        let content: Bytes = content.into();
        ResponseBody { whole: (!content.is_empty()).then_some(content), ..ResponseBody::default() }
    }

    /// Counts the content of [`ResponseBody::full`] in `pool` until it is sent, unless it is small. So a user who reads
    /// no responses gets no memory for further ones.
    pub fn count_in(&mut self, pool: impl FnOnce() -> MemoryPool) {
        if let Some(bytes) = self.whole.take_if(|bytes| bytes.len() > SMALL_BYTES) {
            let memory = pool().reserve(bytes.len());
            self.whole = Some(keep_reserved(bytes, memory));
        }
    }

    /// Creates a body whose parts are sent one by one. It ends when the sender is dropped. The sender waits while the
    /// client does not accept earlier parts.
    pub fn channel() -> (Responses, ResponseBody) {
        let (sender, parts) = Responses::channel(QUEUED_PARTS);
        let stream = Some(PartStream { parts, producer: None });
        (sender, ResponseBody { stream, ..ResponseBody::default() })
    }

    /// Creates a body that reads its next part when the client has accepted the earlier ones. An error breaks the
    /// response off, so that the client cannot take it for complete. The caller sets the header `Content-Length`.
    pub fn from_source(source: BoxStream<'static, Result<Bytes, Error>>) -> ResponseBody {
        ResponseBody { source: Some(source), ..ResponseBody::default() }
    }

    /// Creates a body that sends a `range` of an object, with readers from `open`. While the client is slow,
    /// the listener may drop a reader to free `memory`. The caller sets the header `Content-Length`.
    ///
    /// # Errors
    /// If the first bytes cannot be read.
    /// The client then gets an error status instead of a truncated response.
    pub async fn download(
        downloads: Arc<Downloads>,
        memory: MemoryPool,
        range: Range<u64>,
        open: impl Fn(Range<u64>) -> Box<dyn ContentReader> + Send + 'static,
    ) -> Result<ResponseBody, Error> {
        if range.is_empty() {
            return Ok(ResponseBody::empty());
        }
        let mut download = Download::new(downloads, memory, range, Box::new(open));
        Ok(match download.begin().await? {
            Some(whole) => ResponseBody::full(whole),
            None => ResponseBody { download: Some(Box::new(download)), ..ResponseBody::default() },
        })
    }

    /// Creates the body of a response of gRPC with one message.
    pub(crate) fn message(message: Bytes, trailers: HeaderMap) -> ResponseBody {
        let (whole, trailers) = (Some(message), Some(trailers));
        ResponseBody { whole, trailers, has_messages: true, ..ResponseBody::default() }
    }

    /// Creates the body of a response of gRPC with any number of messages. `produce` sends them and returns the
    /// trailers. Its future runs as a part of the body, without a task of its own. It pauses while the client does not
    /// accept messages, and is dropped if the client disconnects.
    pub(crate) fn messages(produce: impl FnOnce(Responses) -> BoxFuture<HeaderMap>) -> ResponseBody {
        let (sender, parts) = Responses::channel(QUEUED_PARTS);
        let stream = Some(PartStream { parts, producer: Some(produce(sender)) });
        ResponseBody { stream, has_messages: true, ..ResponseBody::default() }
    }

    /// Creates the body of a response with the status 101, after which `upgrade` serves the connection.
    pub(super) fn upgrade(upgrade: Upgrade) -> ResponseBody {
        ResponseBody { upgrade: Some(upgrade), ..ResponseBody::default() }
    }

    pub(super) fn take_upgrade(&mut self) -> Option<Upgrade> {
        self.upgrade.take()
    }

    /// Returns the next part of a stream, or the trailers. Returns `None` at the end.
    pub(super) fn poll_part(&mut self, context: &mut Context<'_>) -> Poll<Option<Frame<Bytes>>> {
        if let Some(stream) = &mut self.stream {
            if let Some(part) = ready!(stream.poll_next(&mut self.trailers, context)) {
                return Poll::Ready(Some(Frame::data(part)));
            }
            self.stream = None;
        }
        Poll::Ready(self.trailers.take().map(Frame::trailers))
    }
}

impl PartStream {
    /// Returns the next part, or `None` after the last one.
    fn poll_next(
        &mut self,
        trailers: &mut Option<HeaderMap>,
        context: &mut Context<'_>,
    ) -> Poll<Option<Bytes>> {
        // The producer runs only if no part is left, so it cannot get ahead of the client. The parts that it sends
        // below are received at once, so they need not wake this task. Therefore the receiver gets a waker without
        // effect here.
        if let Poll::Ready(Some(part)) = self.parts.poll_recv(&mut Context::from_waker(Waker::noop())) {
            return Poll::Ready(Some(part));
        }
        if let Some(producer) = &mut self.producer {
            match producer.as_mut().poll(context) {
                Poll::Ready(last) => {
                    *trailers = Some(last);
                    self.producer = None;
                    self.parts.close();
                }
                Poll::Pending => {
                    return match self.parts.poll_recv(context) {
                        // The producer sends no more parts, but has not returned the trailers yet.
                        Poll::Ready(None) => Poll::Pending,
                        next => next,
                    };
                }
            }
        }
        self.parts.poll_recv(context)
    }
}

/// The body of a response on its way through hyper.
pub(super) struct OutgoingBody {
    /// The only part of a body that is known from the beginning. It counts as unsent before hyper sends the headers, so
    /// the next request of the client already finds it counted.
    whole: Option<ResponseChunk>,
    body: ResponseBody,
    memory: RequestMemory,
    is_http2: bool,
}

impl OutgoingBody {
    pub(super) fn new(mut body: ResponseBody, memory: RequestMemory, is_http2: bool) -> OutgoingBody {
        if let Some(download) = &mut body.download {
            download.follow_head(&memory.connection.drains);
        }
        let count = |bytes| ResponseChunk::new(bytes, body.has_messages, memory.connection.clone());
        let whole = body.whole.take().map(count);
        OutgoingBody { whole, body, memory, is_http2 }
    }
}

impl Drop for OutgoingBody {
    fn drop(&mut self) {
        if let Some(download) = &self.body.download {
            download.leave(&self.memory.connection.drains);
        }
    }
}

impl Body for OutgoingBody {
    type Data = ResponseChunk;
    type Error = Error;

    fn poll_frame(
        self: Pin<&mut Self>,
        context: &mut Context<'_>,
    ) -> Poll<Option<Result<Frame<ResponseChunk>, Error>>> {
        let OutgoingBody { whole, body, memory, is_http2 } = self.get_mut();
        if let Some(whole) = whole.take() {
            return Poll::Ready(Some(Ok(Frame::data(whole))));
        }
        let part = match (&mut body.source, &mut body.download) {
            (Some(source), _) => ready!(source.poll_next_unpin(context)).transpose()?.map(Frame::data),
            (_, Some(download)) => {
                let piece = ready!(download.poll_piece(context, &memory.connection.drains, *is_http2));
                piece.transpose()?.map(Frame::data)
            }
            _ => ready!(body.poll_part(context)),
        };
        let count = |bytes| ResponseChunk::new(bytes, body.has_messages, memory.connection.clone());
        Poll::Ready(part.map(|part| Ok(part.map_data(count))))
    }

    fn is_end_stream(&self) -> bool {
        self.whole.is_none()
            && self.body.stream.is_none()
            && self.body.source.is_none()
            && self.body.download.is_none()
            && self.body.trailers.is_none()
    }

    fn size_hint(&self) -> SizeHint {
        match &self.body {
            ResponseBody { stream: None, source: None, download: None, trailers: None, .. } => {
                SizeHint::with_exact(self.whole.as_ref().map_or(0, Buf::remaining) as u64)
            }
            _ => SizeHint::default(),
        }
    }
}
