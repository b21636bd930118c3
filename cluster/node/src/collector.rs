//! Collects the answers to several requests, within a time limit.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
    time::Duration,
};

use api::{Completion, on_completion};
use core_types::Error;
use rpc::Rpc;
use runtime::sync::Mutex;

/// The answers so far, and the function that receives them. Each open request has a reference to the collector.
struct Collector<K, V, F: FnOnce(BTreeMap<K, V>)>(Mutex<Option<(BTreeMap<K, V>, F)>>);

impl<K, V, F: FnOnce(BTreeMap<K, V>)> Collector<K, V, F> {
    fn finish(&self) {
        let unfinished = self.0.lock().take();
        if let Some((answers, next)) = unfinished {
            next(answers);
        }
    }
}

impl<K, V, F: FnOnce(BTreeMap<K, V>)> Drop for Collector<K, V, F> {
    fn drop(&mut self) {
        self.finish();
    }
}

/// Calls `ask` for each key. Passes the successful answers to `next` when all requests have ended, or after `limit`.
pub(crate) fn collect<K: Copy + Ord + Send + 'static, V: Send + 'static>(
    timers: &Rpc,
    limit: Duration,
    keys: BTreeSet<K>,
    ask: impl Fn(K, Completion<V>),
    next: impl FnOnce(BTreeMap<K, V>) + Send + 'static,
) {
    let collector = Arc::new(Collector(Mutex::new(Some((BTreeMap::new(), next)))));
    let late = Arc::downgrade(&collector);
    timers.after(limit, Box::new(move || late.upgrade().iter().for_each(|collector| collector.finish())));
    for key in keys {
        let collector = collector.clone();
        let store = move |answer: Result<V, Error>| {
            if let Some((answers, _)) = &mut *collector.0.lock() {
                answers.extend(answer.map(|answer| (key, answer)));
            }
        };
        ask(key, on_completion(store));
    }
}
