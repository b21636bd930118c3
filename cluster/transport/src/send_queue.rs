//! Queues the messages for one peer and one type of connection.
//!
//! The most urgent messages are taken first, as far as the receiver has granted credit. Long messages are taken in
//! parts. If the sender has found the queue empty, the caller that queues the next message must wake the sender.
//! Messages that are queued before the sender runs need no further wake-up.

use std::{collections::VecDeque, mem};

use bytes::Bytes;
use runtime::sync::{Mutex, MutexGuard};

use crate::{
    MessageClass, SendError, Settings,
    frame::{FrameKind, PART_COST, PART_MAX, put},
};

/// Send queue for one peer and one type of connection. Each class has its own limit.
#[derive(Debug)]
pub(crate) struct SendQueue {
    state: Mutex<State>,
    longest: usize,
    bounds: [usize; MessageClass::ALL.len()],
}

#[derive(Debug, Default)]
struct State {
    is_open: bool,
    /// True if the sender will look at the queue again without being woken.
    sender_is_active: bool,
    waiting: [ClassQueue; MessageClass::ALL.len()],
}

#[derive(Debug, Default)]
struct ClassQueue {
    messages: VecDeque<Bytes>,
    /// Number of bytes that count towards the queue's limit: the messages, and a fixed cost for each message.
    bytes: usize,
    /// Number of bytes of the first message that were taken already.
    sent: usize,
    /// Bytes that the receiver can still accept. Negative if a message was longer than the remaining credit.
    credit: i64,
}

/// Result of taking frames out of a queue.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct DrainedFrames {
    /// Number of messages whose last part was taken.
    pub(crate) messages: u64,
}

impl SendQueue {
    pub(crate) fn new(settings: &Settings) -> SendQueue {
        SendQueue {
            state: Mutex::default(),
            longest: settings.message_bytes,
            bounds: MessageClass::ALL.map(|class| settings.limits_of(class).queue_bytes),
        }
    }

    fn lock(&self) -> MutexGuard<'_, State> {
        self.state.lock()
    }

    /// Appends a message to the queue of its class. Returns true if the caller must wake the sender.
    pub(crate) fn push(&self, class: MessageClass, message: Bytes) -> Result<bool, SendError> {
        if message.len() > self.longest {
            return Err(SendError::MessageTooLarge);
        }
        let cost = message.len() + PART_COST;
        let mut state = self.lock();
        if !state.is_open {
            return Err(SendError::Disconnected);
        }
        let waiting = &mut state.waiting[class as usize];
        if waiting.bytes > 0 && waiting.bytes + cost > self.bounds[class as usize] {
            return Err(SendError::QueueFull);
        }
        waiting.bytes += cost;
        waiting.messages.push_back(message);
        Ok(!mem::replace(&mut state.sender_is_active, true))
    }

    /// Appends frames to `out` until it has about `limit` bytes. If frames were appended, the caller must call this
    /// method again after sending them. Otherwise, the next call of [`SendQueue::push`] returns true.
    pub(crate) fn fill(&self, out: &mut Vec<u8>, limit: usize) -> DrainedFrames {
        let mut drained_frames = DrainedFrames::default();
        let mut state = self.lock();
        for class in MessageClass::ALL {
            let waiting = &mut state.waiting[class as usize];
            while out.len() < limit && waiting.put_part(class, out) {
                drained_frames.messages += u64::from(waiting.sent == 0);
            }
        }
        state.sender_is_active = !out.is_empty();
        drained_frames
    }

    /// Adds credit that the receiver has granted.
    pub(crate) fn credit(&self, class: MessageClass, bytes: i64) {
        let waiting = &mut self.lock().waiting[class as usize];
        waiting.credit = waiting.credit.saturating_add(bytes);
    }

    /// Opens the queue for a new connection, whose receiver grants `credits`.
    pub(crate) fn open(&self, credits: [i64; MessageClass::ALL.len()]) {
        let mut state = self.lock();
        debug_assert!(!state.is_open, "a queue serves one connection at a time");
        *state = State { is_open: true, sender_is_active: true, ..State::default() };
        for (waiting, credit) in state.waiting.iter_mut().zip(credits) {
            waiting.credit = credit;
        }
    }

    /// Closes the queue when the connection has ended. Queued messages are lost.
    pub(crate) fn close(&self) {
        let lost = mem::take(&mut *self.lock());
        drop(lost);
    }
}

impl ClassQueue {
    /// Appends the next part of the first message. Returns false if there is no message, or not enough credit to begin
    /// a new one.
    fn put_part(&mut self, class: MessageClass, out: &mut Vec<u8>) -> bool {
        let Some(message) = self.messages.front() else { return false };
        if self.sent == 0 && self.credit <= 0 {
            return false;
        }
        let rest = &message[self.sent..];
        let part = &rest[..rest.len().min(PART_MAX)];
        let last = part.len() == rest.len();
        put(out, FrameKind::Part { class, last }, part);
        self.credit -= (part.len() + PART_COST) as i64;
        self.sent += part.len();
        if last {
            self.bytes -= message.len() + PART_COST;
            self.sent = 0;
            self.messages.pop_front();
        }
        true
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]

    use bytes::BytesMut;

    use super::*;
    use crate::frame::{FRAME_MAX, take};

    fn queue() -> SendQueue {
        let mut settings = Settings { message_bytes: 100_000, ..Settings::default() };
        settings.log.queue_bytes = 1000;
        let queue = SendQueue::new(&settings);
        queue.open([10_000; MessageClass::ALL.len()]);
        queue
    }

    fn take_parts(queue: &SendQueue, limit: usize) -> Vec<(MessageClass, bool, usize)> {
        let mut out = Vec::new();
        queue.fill(&mut out, limit);
        let mut out = BytesMut::from(&out[..]);
        let mut parts = Vec::new();
        while let Some((FrameKind::Part { class, last }, bytes)) = take(&mut out, FRAME_MAX).unwrap() {
            parts.push((class, last, bytes.len()));
        }
        assert!(out.is_empty());
        parts
    }

    fn message(len: usize) -> Bytes {
        Bytes::from(vec![7; len])
    }

    #[test]
    fn urgent_messages_are_sent_between_the_parts_of_a_long_one() {
        let queue = queue();
        queue.push(MessageClass::Log, message(PART_MAX + 1)).unwrap();
        assert_eq!(take_parts(&queue, 1), [(MessageClass::Log, false, PART_MAX)]);
        queue.push(MessageClass::Control, message(3)).unwrap();
        queue.push(MessageClass::Control, message(4)).unwrap();
        let rest = [
            (MessageClass::Control, true, 3),
            (MessageClass::Control, true, 4),
            (MessageClass::Log, true, 1),
        ];
        assert_eq!(take_parts(&queue, 1 << 20), rest);
        assert_eq!(take_parts(&queue, 1 << 20), []);
    }

    #[test]
    fn without_credit_new_messages_wait_but_a_started_one_continues() {
        let queue = queue();
        queue.push(MessageClass::Log, message(50_000)).unwrap();
        assert_eq!(
            take_parts(&queue, 1 << 20).len(),
            2,
            "a message that begins within the credit is sent as a whole"
        );
        queue.push(MessageClass::Log, message(1)).unwrap();
        assert_eq!(take_parts(&queue, 1 << 20), []);
        queue.credit(MessageClass::Log, 40_129);
        assert_eq!(take_parts(&queue, 1 << 20), [(MessageClass::Log, true, 1)]);
    }

    #[test]
    fn the_queue_is_bounded_and_emptied_when_the_connection_ends() {
        let queue = queue();
        assert_eq!(queue.push(MessageClass::Log, message(100_001)), Err(SendError::MessageTooLarge));
        queue.push(MessageClass::Log, message(100_000)).unwrap();
        assert_eq!(queue.push(MessageClass::Log, message(1)), Err(SendError::QueueFull));
        queue.push(MessageClass::Control, message(1)).unwrap();
        queue.close();
        assert_eq!(queue.push(MessageClass::Log, message(1)), Err(SendError::Disconnected));
        queue.open([0; MessageClass::ALL.len()]);
        for _ in 0..15 {
            queue.push(MessageClass::Log, message(0)).unwrap();
        }
        assert_eq!(queue.push(MessageClass::Log, message(0)), Err(SendError::QueueFull));
        assert_eq!(
            take_parts(&queue, 1 << 20),
            [],
            "old messages are lost, and there is no credit for new ones"
        );
    }
}
