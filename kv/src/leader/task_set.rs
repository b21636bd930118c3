//! Runs several futures within one task.

use std::future::pending;

use futures_util::{StreamExt, stream::FuturesUnordered};

/// Returns the result of the next task that ends. Never returns if there is none.
pub(crate) async fn next_of<F: Future>(tasks: &mut FuturesUnordered<F>) -> F::Output {
    match tasks.next().await {
        Some(result) => result,
        None => pending().await,
    }
}
