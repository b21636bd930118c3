//! Puts large futures on the heap, at the cost of one allocation.

use futures_util::future::BoxFuture;

/// Boxes the future that `make` returns, and keeps its code out of the caller.
///
/// `Box::pin` first builds a future on the stack, and then copies all of it, although most of it has no content yet.
/// The stack frame of the caller also grows by that size, even on paths that never need the future.
#[inline(never)]
pub(super) fn boxed<'a, F>(make: impl FnOnce() -> F) -> BoxFuture<'a, F::Output>
where
    F: Future + Send + 'a,
{
    let place = Box::<F>::new_uninit();
    let future: Box<F> = Box::write(place, make());
    Box::<F>::into_pin(future)
}
