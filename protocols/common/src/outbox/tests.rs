//! Tests the outbox.

#![allow(clippy::unwrap_used)]

use std::{
    pin::{Pin, pin},
    sync::atomic::{AtomicUsize, Ordering},
    task::Wake,
};

use tokio::io::AsyncReadExt;

use super::*;

struct Count(AtomicUsize);

impl Wake for Count {
    fn wake(self: Arc<Self>) {
        self.0.fetch_add(1, Ordering::Relaxed);
    }
}

fn outbox_with_limit(budget: &Arc<MemoryBudget>, limit: usize) -> Arc<Outbox> {
    Arc::new(Outbox::new(budget.clone(), limit, 5, None))
}

#[test]
fn many_pushes_cause_one_wakeup_and_one_write() {
    let outbox = Arc::new(Outbox::detached());
    let count = Arc::new(Count(AtomicUsize::new(0)));
    let waker = Waker::from(count.clone());
    assert!(outbox.poll(&mut Context::from_waker(&waker), WakeCondition::Pushes).is_pending());
    for part in [b"a", b"b", b"c"] {
        outbox.push(part);
    }
    assert_eq!(count.0.load(Ordering::Relaxed), 1);
    assert_eq!(outbox.drain(), b"abc");
}

/// Returns an outbox with a direct writer, the writing half of the server's socket, and the client's socket.
async fn outbox_with_direct_writer() -> (Arc<Outbox>, Arc<WriteHalf>, runtime::net::Stream) {
    let listener = runtime::net::listen("127.0.0.1:0".parse().unwrap()).await.unwrap();
    let client = runtime::net::connect(listener.local_addr().unwrap()).await.unwrap();
    let (_, writer) = listener.accept().await.unwrap().0.into_split();
    writer.writable().await.unwrap();
    let writer = Arc::new(writer);
    let direct_writer =
        DirectWriter { socket: Arc::downgrade(&writer), metrics: Arc::new(ConnectionMetrics::new("test")) };
    let budget = Arc::new(MemoryBudget::new(usize::MAX));
    (Arc::new(Outbox::new(budget, usize::MAX, usize::MAX, Some(direct_writer))), writer, client)
}

fn run(test: impl Future<Output = ()>) {
    runtime::task::runtime(1).unwrap().block_on(test);
}

fn poll_pending(outbox: &Outbox, wake_condition: WakeCondition) -> Arc<Count> {
    let count = Arc::new(Count(AtomicUsize::new(0)));
    let waker = Waker::from(count.clone());
    assert!(outbox.poll(&mut Context::from_waker(&waker), wake_condition).is_pending());
    count
}

fn wakeups(count: &Count) -> usize {
    count.0.load(Ordering::Relaxed)
}

#[test]
fn responses_for_one_connection_are_sent_without_waking_its_task() {
    run(async {
        let (outbox, _writer, mut client) = outbox_with_direct_writer().await;
        let count = poll_pending(&outbox, WakeCondition::Sending);
        deferred_wakeups::coalesce_wakeups(|| {
            outbox.push(b"one, ");
            outbox.push(b"two");
        });
        assert_eq!((wakeups(&count), outbox.unsent(), outbox.budget.used()), (0, 0, 0));
        let mut bytes = [0; 8];
        client.read_exact(&mut bytes).await.unwrap();
        assert_eq!(&bytes, b"one, two");
    });
}

#[test]
fn the_task_is_woken_if_it_has_more_to_do_or_several_connections_have_responses() {
    run(async {
        let ((first, _writer, _client), (second, _own, _far)) =
            (outbox_with_direct_writer().await, outbox_with_direct_writer().await);
        let count = poll_pending(&first, WakeCondition::Pushes);
        deferred_wakeups::coalesce_wakeups(|| first.push(b"a handshake's end"));
        assert_eq!((wakeups(&count), first.unsent()), (1, 17));
        first.drain();
        let counts = [&first, &second].map(|outbox| poll_pending(outbox, WakeCondition::Sending));
        deferred_wakeups::coalesce_wakeups(|| {
            [&first, &second, &first].into_iter().for_each(|outbox| outbox.push(b"answer"))
        });
        assert_eq!(counts.map(|count| wakeups(&count)), [1, 1]);
        assert_eq!((first.unsent(), second.unsent()), (12, 6));
        second.drain();
        let count = poll_pending(&second, WakeCondition::Sending);
        second.push(b"not in a batch: wake the task");
        assert_eq!((wakeups(&count), second.unsent()), (1, 29));
    });
}

#[test]
fn bytes_that_the_task_holds_are_sent_first() {
    run(async {
        let (outbox, _writer, _client) = outbox_with_direct_writer().await;
        // The task sleeps. Then its socket wakes it, which the outbox does not notice, and the task takes the
        // waiting responses.
        let count = poll_pending(&outbox, WakeCondition::Sending);
        let mut taken = Vec::new();
        deferred_wakeups::coalesce_wakeups(|| {
            outbox.push(b"first");
            assert!(outbox.take(&mut taken));
        });
        deferred_wakeups::coalesce_wakeups(|| outbox.push(b"second"));
        assert_eq!((wakeups(&count), outbox.unsent()), (1, 11));
    });
}

#[test]
fn the_task_sends_what_the_socket_did_not_accept() {
    run(async {
        let (outbox, _writer, _client) = outbox_with_direct_writer().await;
        let count = poll_pending(&outbox, WakeCondition::Sending);
        deferred_wakeups::coalesce_wakeups(|| outbox.push(&vec![7; 64 << 20]));
        assert_eq!(wakeups(&count), 1);
        let left = outbox.unsent();
        assert!((1..64 << 20).contains(&left), "{left}");
        assert_eq!(outbox.budget.used(), left);
    });
}

#[test]
fn a_large_response_is_sent_from_its_parts_unless_earlier_bytes_wait() {
    run(async {
        let (outbox, _writer, mut client) = outbox_with_direct_writer().await;
        poll_pending(&outbox, WakeCondition::Sending);
        let large = Vec::from_iter((0..16 << 20).map(|index: u32| (index % 251) as u8));
        let parts = [&b"head"[..], &large, b"tail"];
        outbox.push_parts(&mut parts.map(IoSlice::new));
        let mut received = vec![0; parts.concat().len() - outbox.unsent()];
        assert!(!received.is_empty() && outbox.unsent() > 0, "the socket takes a part");
        client.read_exact(&mut received).await.unwrap();
        outbox.push_parts(&mut parts.map(IoSlice::new));
        received.extend(outbox.drain());
        assert!(received == parts.concat().repeat(2));
    });
}

/// Puts the responses between their length and a full stop.
const LENGTH: Sealer = Sealer {
    header_bytes: 1,
    seal: |out, start| {
        out[start] = b'0' + (out.len() - start - 1) as u8;
        out.push(b'.');
    },
};

#[test]
fn responses_that_are_sent_together_are_sealed_together() {
    let outbox = Arc::new(Outbox::detached());
    outbox.push(b"old");
    outbox.seal_with(LENGTH);
    outbox.push(b"a");
    outbox.push(b"bc");
    assert_eq!(outbox.drain(), b"old3abc.");
    outbox.push(b"d");
    assert_eq!(outbox.drain(), b"1d.");
    outbox.push(b"e");
    outbox.close();
    outbox.push(b"late");
    assert_eq!(outbox.drain(), b"1e.");
    assert_eq!((outbox.unsent(), outbox.budget.used()), (0, 0));
}

#[test]
fn the_pushing_thread_seals_what_it_sends() {
    run(async {
        let (outbox, _writer, mut client) = outbox_with_direct_writer().await;
        outbox.seal_with(LENGTH);
        let count = poll_pending(&outbox, WakeCondition::Sending);
        for _ in 0..2 {
            deferred_wakeups::coalesce_wakeups(|| {
                outbox.push(b"one,");
                outbox.push(b"two");
            });
        }
        assert_eq!((wakeups(&count), outbox.unsent(), outbox.budget.used()), (0, 0, 0));
        let mut bytes = [0; 18];
        client.read_exact(&mut bytes).await.unwrap();
        assert_eq!(&bytes, b"7one,two.7one,two.");
        // The connection's task seals a large response itself.
        deferred_wakeups::coalesce_wakeups(|| outbox.push(&[7; SEAL_LOCKED_MAX]));
        assert_eq!((wakeups(&count), outbox.unsent()), (1, SEAL_LOCKED_MAX + 1));
        assert_eq!(outbox.drain().len(), SEAL_LOCKED_MAX + 2);
        assert_eq!(outbox.budget.used(), 0);
    });
}

#[test]
fn too_many_unsent_bytes_close_the_connection_and_free_its_memory() {
    let budget = Arc::new(MemoryBudget::new(1000));
    let outbox = outbox_with_limit(&budget, 10);
    outbox.push(b"one answer may be large");
    let mut taken = Vec::new();
    assert!(outbox.take(&mut taken));
    assert_eq!(outbox.status().0, CloseState::Open);
    outbox.push(b"another may not follow it");
    assert_eq!(outbox.status().0, CloseState::Overflow);
    assert_eq!(budget.used(), taken.len(), "only the bytes that the task holds are in use");
    outbox.push(b"more");
    outbox.finish();
    assert_eq!((budget.used(), outbox.unsent()), (0, 0));
}

#[test]
fn a_slow_reader_is_disconnected_when_the_budget_is_exceeded() {
    let budget = Arc::new(MemoryBudget::new(10));
    let (slow, quick) = (outbox_with_limit(&budget, 100), outbox_with_limit(&budget, 100));
    let _others = budget.pool().reserve(8);
    slow.push(b"123456");
    quick.push(b"123");
    for outbox in [&quick, &slow] {
        outbox.push(b"4");
    }
    assert_eq!((quick.status().0, slow.status().0), (CloseState::Open, CloseState::Overflow));
}

#[test]
fn slow_readers_together_stay_within_the_budget() {
    let budget = Arc::new(MemoryBudget::new(1000));
    let outboxes: Vec<_> = (0..100).map(|_| Arc::new(Outbox::new(budget.clone(), 1000, 500, None))).collect();
    let (quick, slow) = outboxes.split_at(10);
    slow.iter().for_each(|outbox| outbox.mark_blocked());
    for _ in 0..80 {
        for outbox in slow {
            outbox.push(b"12345");
            assert!(
                budget.used() <= 1000 + 100 * 5,
                "{} bytes: each connection may exceed the budget by one push at most",
                budget.used()
            );
        }
        for outbox in quick {
            outbox.push(b"much more than an equal share");
            outbox.push(b"again");
            outbox.drain();
            assert_eq!(outbox.status().0, CloseState::Open);
        }
    }
    assert!(slow.iter().any(|outbox| outbox.status().0 == CloseState::Overflow));
    drop(outboxes);
    assert_eq!(budget.share(), 1000);
}

#[test]
fn nothing_follows_the_last_message() {
    let outbox = Arc::new(Outbox::detached());
    outbox.push(b"bye");
    outbox.close();
    outbox.push(b"late");
    assert!(outbox.is_closed());
    assert_eq!(outbox.drain(), b"bye");
}

fn begin_waiting(room: Pin<&mut impl Future>) -> Arc<Count> {
    let count = Arc::new(Count(AtomicUsize::new(0)));
    assert!(room.poll(&mut Context::from_waker(&Waker::from(count.clone()))).is_pending());
    count
}

#[test]
fn waiting_for_room_ends_when_enough_is_sent_or_the_connection_ends() {
    run(async {
        let outbox = Arc::new(Outbox::detached());
        outbox.push(b"12345");
        let (mut some, mut all) = (pin!(outbox.wait_for_room(3)), pin!(outbox.wait_for_room(0)));
        let count = begin_waiting(some.as_mut());
        begin_waiting(all.as_mut());
        outbox.take(&mut Vec::new());
        for expected in [0, 1] {
            outbox.sent(1);
            assert_eq!(wakeups(&count), expected);
        }
        some.await;
        let count = begin_waiting(all.as_mut());
        outbox.finish();
        assert_eq!(wakeups(&count), 1);
        all.await;
    });
}

#[test]
fn waiting_for_room_ends_when_the_pushing_thread_sends() {
    run(async {
        let (outbox, _writer, _client) = outbox_with_direct_writer().await;
        poll_pending(&outbox, WakeCondition::Sending);
        let mut room = pin!(outbox.wait_for_room(0));
        let count = deferred_wakeups::coalesce_wakeups(|| {
            outbox.push(b"one");
            begin_waiting(room.as_mut())
        });
        assert_eq!(wakeups(&count), 1);
    });
}
