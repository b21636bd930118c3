//! Keeps state that most statements never use in a box, which its first use creates.
//!
//! A short statement runs with cold caches. Creating, moving and dropping dozens of empty collections would take it longer
//! than reading its row.

use std::{
    ops::{Deref, DerefMut},
    sync::OnceLock,
};

/// A value that starts as its default. Dereferencing creates it, also for a read. So code that every statement
/// runs calls [`Rare::get`] instead.
#[derive(Default)]
pub(crate) struct Rare<T>(OnceLock<Box<T>>);

impl<T> Rare<T> {
    /// Returns the value, or `None` if nothing has used it.
    pub(crate) fn get(&self) -> Option<&T> {
        self.0.get().map(|value| &**value)
    }

    pub(crate) fn get_mut(&mut self) -> Option<&mut T> {
        self.0.get_mut().map(|value| &mut **value)
    }

    pub(crate) fn take(&mut self) -> Option<Box<T>> {
        self.0.take()
    }
}

impl<T: Default> Deref for Rare<T> {
    type Target = T;

    fn deref(&self) -> &T {
        self.0.get_or_init(Box::default)
    }
}

impl<T: Default> DerefMut for Rare<T> {
    fn deref_mut(&mut self) -> &mut T {
        self.0.get_or_init(Box::default);
        self.get_mut().expect("the value has just been created")
    }
}
