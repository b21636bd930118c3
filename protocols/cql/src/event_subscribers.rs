//! Keeps the connections that have subscribed to events with REGISTER, and sends them events.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
};

use protocol_common::Outbox;
use runtime::sync::{Mutex, MutexGuard};

use crate::{messages::EventType, wire::Version};

#[derive(Default)]
pub(crate) struct EventSubscribers {
    state: Mutex<State>,
}

#[derive(Default)]
struct State {
    next: u64,
    by_number: BTreeMap<u64, Subscriber>,
}

struct Subscriber {
    version: Version,
    outbox: Arc<Outbox>,
    event_types: BTreeSet<EventType>,
}

/// The subscriptions of one connection. Dropping this value ends them.
pub(crate) struct EventSubscription {
    subscribers: Arc<EventSubscribers>,
    number: u64,
}

impl EventSubscription {
    /// Subscribes the connection to further types of events.
    pub(crate) fn extend(&self, event_types: BTreeSet<EventType>) {
        if let Some(subscriber) = self.subscribers.lock().by_number.get_mut(&self.number) {
            subscriber.event_types.extend(event_types);
        }
    }
}

impl Drop for EventSubscription {
    fn drop(&mut self) {
        self.subscribers.lock().by_number.remove(&self.number);
    }
}

impl EventSubscribers {
    /// Adds a connection, which is not subscribed to any events yet.
    pub(crate) fn add(
        self: &Arc<EventSubscribers>,
        version: Version,
        outbox: Arc<Outbox>,
    ) -> EventSubscription {
        let mut state = self.lock();
        let number = state.next;
        state.next += 1;
        state.by_number.insert(number, Subscriber { version, outbox, event_types: BTreeSet::new() });
        EventSubscription { subscribers: self.clone(), number }
    }

    /// Sends an event to the subscribers of its type. `encode` appends the event to a buffer, for the protocol version
    /// of a subscriber.
    pub(crate) fn notify(&self, event_type: EventType, encode: impl Fn(&mut Vec<u8>, Version)) {
        for subscriber in self.lock().of(event_type) {
            subscriber.outbox.write(|out| encode(out, subscriber.version));
        }
    }

    /// Disconnects the subscribers of a type of events.
    pub(crate) fn close_all(&self, event_type: EventType) {
        self.lock().of(event_type).for_each(|subscriber| subscriber.outbox.close());
    }

    fn lock(&self) -> MutexGuard<'_, State> {
        self.state.lock()
    }
}

impl State {
    fn of(&self, event_type: EventType) -> impl Iterator<Item = &Subscriber> {
        self.by_number.values().filter(move |subscriber| subscriber.event_types.contains(&event_type))
    }
}
