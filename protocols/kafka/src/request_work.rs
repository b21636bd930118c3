//! Runs the steps of one request within its memory, and on compute threads if the request is large (ADR 45).
//!
//! Kafka has no error for a whole request, because each topic or partition needs its own answer. So a request beyond
//! its memory ends its connection. The limit is checked whenever the request waits, and at each [`Client::pause`].

use std::{
    future::poll_fn,
    pin::{Pin, pin},
    sync::Arc,
    task::Poll,
};

use core_types::MemoryReservation;
use runtime::request_memory::{self, OutOfMemory, RequestMeter};

use crate::{client::Client, wire::Encode};

/// Size of a response above which a compute thread encodes it, and the request must have memory for the result.
pub(crate) const SHORT_RESPONSE_BYTES: usize = 256 << 10;
/// Maximum size of the length and the header before the body of a response.
pub(crate) const MAX_HEADER_BYTES: usize = 9;

/// Counts the memory of one request in the share of its user. Clones count for the same request.
#[derive(Clone)]
pub(crate) struct RequestWork {
    client: Arc<Client>,
    meter: RequestMeter,
    /// `true` if the steps run on compute threads.
    pub(crate) is_long: bool,
}

impl RequestWork {
    pub(crate) fn new(client: &Arc<Client>, is_long: bool) -> RequestWork {
        RequestWork { client: client.clone(), meter: RequestMeter::new(client.budget.pool()), is_long }
    }

    /// Runs a short step that cannot wait. The next step notices if it has taken too much memory.
    pub(crate) fn measure<T>(&self, step: impl FnOnce() -> T) -> T {
        self.meter.measure(step)
    }

    /// Returns the result of a step. Returns `None` if the connection must end: the request has too much memory, or
    /// has panicked.
    ///
    /// The caller must keep polling a long step. The step would otherwise occupy its turn for a thread.
    pub(crate) async fn run<F>(&self, step: F) -> Option<F::Output>
    where
        F: Future<Output: Send> + Send + 'static,
    {
        let client = &self.client;
        let result = if self.is_long {
            let (owner, principal) = (client.clone(), client.principal());
            let step = async move { within_memory(&owner, pin!(step)).await };
            let turns = client.service.long_requests.run_future(principal.user_name(), step);
            Box::pin(self.meter.measure_future(turns)).await?
        } else {
            self.meter.measure_future(within_memory(client, pin!(step))).await
        };
        result.inspect_err(|error| client.log_closing(error)).ok()
    }

    /// Encodes a large response on a compute thread, and reserves its memory. Returns `None` as [`RequestWork::run`] does.
    pub(crate) async fn encode(
        &self,
        body: Box<dyn Encode>,
        write: impl FnOnce(&dyn Encode, &mut Vec<u8>) + Send + 'static,
    ) -> Option<(Vec<u8>, MemoryReservation)> {
        let pool = self.client.budget.pool().clone();
        let encoding = async move {
            let bytes = MAX_HEADER_BYTES + body.max_field_bytes();
            // The meter would allow a MiB in any case, but the response may stay in memory for long.
            let memory = pool.try_reserve(bytes).ok_or(OutOfMemory)?;
            let mut out = request_memory::unmeasured(|| Vec::with_capacity(bytes));
            write(&*body, &mut out);
            Ok::<_, OutOfMemory>((out, memory))
        };
        let encoded = RequestWork { is_long: true, ..self.clone() }.run(encoding).await?;
        encoded.inspect_err(|error| self.client.log_closing(error)).ok()
    }
}

/// Polls `step` with a new time slice each time. Fails after a poll that leaves the request with too much memory.
pub(crate) fn within_memory<F: Future>(
    client: &Client,
    mut step: Pin<&mut F>,
) -> impl Future<Output = Result<F::Output, OutOfMemory>> {
    poll_fn(move |context| {
        client.time_slice.reset();
        let polled = step.as_mut().poll(context);
        match request_memory::check() {
            Ok(()) => polled.map(Ok),
            Err(error) => Poll::Ready(Err(error)),
        }
    })
}
