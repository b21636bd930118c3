//! Tests request tasks, with a protocol in which each byte is a request.

#![allow(clippy::unwrap_used)]

use std::{
    future::pending,
    pin::pin,
    task::{Context, Waker},
};

use bytes::Buf;
use tokio::io::{AsyncReadExt, AsyncWriteExt};

use super::*;
use crate::{
    ConnectionLimits, MemoryBudget, TlsPolicy,
    outbox::WakeCondition,
    serve::tests::{run, start},
};

/// Allows two requests in flight, and counts 10 bytes for each.
struct ByteSplitter<const SHARES_TASK: bool>;

impl<const SHARES_TASK: bool> RequestSplitter for ByteSplitter<SHARES_TASK> {
    type Request = u8;

    const SHARES_TASK: bool = SHARES_TASK;

    fn split(&mut self, input: &mut BytesMut) -> Result<Option<(u8, usize)>, CloseReason> {
        Ok(Some((input.get_u8(), 10)))
    }

    fn is_full(&self, requests: usize, _bytes: usize) -> bool {
        requests >= 2
    }

    fn principal(&self) -> Option<Principal> {
        Some(Principal::Anonymous)
    }
}

fn detached_context() -> ConnectionContext {
    let (outbox, budget) = (Arc::new(Outbox::detached()), Arc::new(MemoryBudget::new(100)));
    ConnectionContext {
        peer: ([127, 0, 0, 1], 0).into(),
        is_encrypted: false,
        certificate: None,
        outbox,
        budget,
    }
}

/// Returns both ends, so that a test can do the steps of both tasks in a fixed order.
async fn handler_and_inbox(context: &ConnectionContext) -> (Box<dyn ConnectionHandler>, Inbox<u8>) {
    let (sender, inbox) = oneshot::channel();
    let handler = spawn_request_task(context, ByteSplitter::<false>, |inbox| {
        assert!(sender.send(inbox).is_ok());
        pending()
    });
    (handler, inbox.await.unwrap())
}

fn is_woken(outbox: &Outbox) -> bool {
    outbox.poll(&mut Context::from_waker(Waker::noop()), WakeCondition::Pushes).is_ready()
}

/// Returns the answers to `requests`, which must be the same with one task and with two.
async fn exchange<F: Future<Output = ()> + Send + 'static>(
    requests: &[u8],
    answer: fn(Inbox<u8>, Arc<Outbox>) -> F,
) -> Vec<u8> {
    let received = exchange_with::<false, F>(requests, answer).await;
    assert!(received == exchange_with::<true, F>(requests, answer).await);
    received
}

/// Sends `requests` over a socket, ends the input, and returns all that arrives until the server closes the connection.
async fn exchange_with<const SHARES_TASK: bool, F: Future<Output = ()> + Send + 'static>(
    requests: &[u8],
    answer: fn(Inbox<u8>, Arc<Outbox>) -> F,
) -> Vec<u8> {
    let limits =
        ConnectionLimits { max_unsent_bytes: 64 << 10, drain_timeout_ms: 600_000, ..Default::default() };
    let make = move |context: ConnectionContext| {
        let outbox = context.outbox.clone();
        spawn_request_task(&context, ByteSplitter::<SHARES_TASK>, move |inbox| answer(inbox, outbox))
    };
    let server = start("bytes", limits, TlsPolicy::Off, make).await;
    let (mut client, mut received) = (server.connect().await, Vec::new());
    client.write_all(requests).await.unwrap();
    client.shutdown().await.unwrap();
    // Small reads make the client slower than the server.
    while (&mut client).take(1 << 10).read_buf(&mut received).await.unwrap() > 0 {}
    received
}

#[test]
fn requests_wait_while_the_handler_is_full_even_after_the_end_of_the_input() {
    run(async {
        let context = detached_context();
        let (mut handler, mut inbox) = handler_and_inbox(&context).await;
        let mut input = BytesMut::from("abc");
        handler.on_data(&mut input).unwrap();
        handler.on_end_of_input();
        assert_eq!((input.len(), context.budget.used(), handler.has_unread_requests()), (1, 20, true));
        drop(inbox.receive().await);
        assert!(is_woken(&context.outbox) && !handler.is_full());
        drop(inbox.receive().await);
        assert!(!is_woken(&context.outbox), "no task waits for the second request");
        assert_eq!(handler.in_flight(), 1, "the unread request keeps the connection open");
        handler.on_data(&mut input).unwrap();
        assert_eq!(inbox.receive().await.unwrap().0, b'c');
        assert!(inbox.receive().await.is_none());
        assert_eq!((handler.in_flight(), context.budget.used()), (0, 0));
    });
}

#[test]
fn the_inbox_is_idle_after_its_last_request() {
    run(async {
        let (mut handler, mut inbox) = handler_and_inbox(&detached_context()).await;
        handler.on_data(&mut "ab".into()).unwrap();
        let mut idle = pin!(inbox.wait_until_idle());
        for _ in 0..2 {
            let _request = inbox.receive().await;
            assert!(idle.as_mut().poll(&mut Context::from_waker(Waker::noop())).is_pending());
        }
        idle.await;
    });
}

#[test]
fn no_wakeup_is_lost_among_requests_with_and_without_responses() {
    run(async {
        let received = exchange(&b"a---".repeat(2000), |mut inbox, outbox| async move {
            while let Some((request, _guard)) = inbox.receive().await {
                if request == b'a' {
                    outbox.push(b"a");
                    outbox.wait_for_room(0).await;
                }
            }
            pending().await
        })
        .await;
        assert_eq!(received, [b'a'; 2000]);
    });
}

#[test]
fn a_slow_reader_gets_much_more_than_the_outbox_may_hold() {
    run(async {
        let received = exchange(b"a", |mut inbox, outbox| async move {
            let _request = inbox.receive().await;
            for _ in 0..256 {
                outbox.push(&[7; 64 << 10]);
                outbox.wait_for_room(64 << 10).await;
            }
        })
        .await;
        assert_eq!(received.len(), 16 << 20);
    });
}

#[test]
fn a_task_that_has_used_up_its_budget_still_reads_further_requests() {
    run(async {
        let received = exchange(&[b'a'; 20_000], |mut inbox, outbox| async move {
            while let Some((request, _guard)) = inbox.receive().await {
                outbox.push(&[request]);
                while tokio::task::coop::has_budget_remaining() {
                    tokio::task::coop::consume_budget().await;
                }
            }
        })
        .await;
        assert_eq!(received.len(), 20_000);
    });
}

async fn wait_until_closed(outbox: &Outbox) {
    while !outbox.is_closed() {
        runtime::task::yield_now().await;
    }
}

#[test]
fn a_task_that_returns_or_panics_closes_the_connection_after_its_responses() {
    run(async {
        for panics in [false, true] {
            let context = detached_context();
            let outbox = context.outbox.clone();
            let _handler = spawn_request_task(&context, ByteSplitter::<false>, move |_| async move {
                outbox.push(b"bye");
                assert!(!panics, "injected panic");
            });
            wait_until_closed(&context.outbox).await;
            assert_eq!(context.outbox.drain(), b"bye");
        }
    });
}

#[test]
fn a_task_that_is_dropped_with_its_runtime_closes_the_connection() {
    let (context, mut handler) = (detached_context(), None);
    run(async { handler = Some(spawn_request_task(&context, ByteSplitter::<false>, |_| pending())) });
    assert!(context.outbox.is_closed());
}

#[test]
fn the_end_of_the_connection_drops_a_waiting_task_and_returns_its_memory() {
    run(async {
        let context = detached_context();
        let (outbox, (report, is_waiting)) = (context.outbox.clone(), oneshot::channel());
        let mut handler = spawn_request_task(&context, ByteSplitter::<false>, |mut inbox| async move {
            let _request = inbox.receive().await;
            outbox.push(b"never read");
            report.send(()).unwrap();
            outbox.wait_for_room(0).await;
        });
        handler.on_data(&mut "ab".into()).unwrap();
        is_waiting.await.unwrap();
        assert_eq!(context.budget.used(), 20);
        drop(handler);
        wait_until_closed(&context.outbox).await;
        assert_eq!(context.budget.used(), 0);
    });
}
