//! Defines [`BoxFuture`], with which a protocol hands its work to a connection.

use std::pin::Pin;

/// A future on the heap.
pub type BoxFuture<T> = Pin<Box<dyn Future<Output = T> + Send>>;
