//! A queue with many writers and one reader at a time, which takes all items at once. Closing the queue drops all
//! items, and items that are added later are dropped as well. When an item is dropped, its sender learns that nobody
//! will process it.

use runtime::sync::{Mutex, MutexGuard};

/// Queue of events. The thread that runs the event loop takes the events out.
#[derive(Debug)]
pub(crate) struct Mailbox<T> {
    queue: Mutex<Queue<T>>,
}

#[derive(Debug)]
struct Queue<T> {
    items: Vec<T>,
    closed: bool,
}

impl<T> Mailbox<T> {
    pub(crate) fn new() -> Mailbox<T> {
        Mailbox { queue: Mutex::new(Queue { items: Vec::new(), closed: false }) }
    }

    pub(crate) fn push(&self, item: T) {
        let mut queue = self.lock();
        if queue.closed {
            // The lock must be released first: dropping the item completes a request, and this may push another item.
            drop(queue);
            drop(item);
        } else {
            queue.items.push(item);
        }
    }

    /// Closes the queue, because nobody will read it any more. Drops all items, and will drop every later item.
    pub(crate) fn close(&self) {
        let mut queue = self.lock();
        queue.closed = true;
        let left = std::mem::take(&mut queue.items);
        drop(queue);
        drop(left);
    }

    /// Moves all items into `into`, which must be empty.
    pub(crate) fn take(&self, into: &mut Vec<T>) {
        std::mem::swap(&mut self.lock().items, into);
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.lock().items.is_empty()
    }

    fn lock(&self) -> MutexGuard<'_, Queue<T>> {
        self.queue.lock()
    }
}
