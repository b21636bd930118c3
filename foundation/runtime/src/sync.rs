//! Locks without poison. They replace those of `std` in all of Holdfast.
//!
//! A panic can leave the value behind a lock half changed. So a panic is fatal while its thread holds a lock for
//! writing, even in a [`crate::panics::ClientScope`], and no other thread sees such a value. Only a [`ConnectionMutex`]
//! lets the process survive.

use std::{
    fmt,
    ops::{Deref, DerefMut},
    sync::{self as std_sync, PoisonError, TryLockError},
    time::Duration,
};

pub use std::sync::{MutexGuard as ConnectionMutexGuard, RwLockReadGuard};

use crate::panics::CriticalSection;

/// Gives access to a shared value, and makes panics fatal until it is dropped.
#[must_use = "dropping the guard releases the lock"]
pub struct CriticalGuard<G> {
    guard: G,
    critical: CriticalSection,
}

/// The guard of a [`Mutex`].
pub type MutexGuard<'a, T> = CriticalGuard<std_sync::MutexGuard<'a, T>>;
/// The guard of a writer of a [`RwLock`].
pub type RwLockWriteGuard<'a, T> = CriticalGuard<std_sync::RwLockWriteGuard<'a, T>>;

impl<G> CriticalGuard<G> {
    #[inline]
    fn new(guard: G) -> CriticalGuard<G> {
        CriticalGuard { guard, critical: CriticalSection::enter() }
    }

    /// Passes the inner guard through `wait`, which releases the lock for a while.
    fn pass(self, wait: impl FnOnce(G) -> G) -> CriticalGuard<G> {
        CriticalGuard { guard: wait(self.guard), critical: self.critical }
    }
}

impl<G: Deref> Deref for CriticalGuard<G> {
    type Target = G::Target;

    #[inline]
    fn deref(&self) -> &G::Target {
        &self.guard
    }
}

impl<G: DerefMut> DerefMut for CriticalGuard<G> {
    #[inline]
    fn deref_mut(&mut self) -> &mut G::Target {
        &mut self.guard
    }
}

impl<G: fmt::Debug> fmt::Debug for CriticalGuard<G> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.guard.fmt(f)
    }
}

/// Protects a value that several clients or the node itself use.
#[derive(Debug, Default)]
pub struct Mutex<T>(std_sync::Mutex<T>);

impl<T> Mutex<T> {
    /// Creates an unlocked mutex.
    pub const fn new(value: T) -> Mutex<T> {
        Mutex(std_sync::Mutex::new(value))
    }

    /// Waits for the lock.
    #[inline]
    pub fn lock(&self) -> MutexGuard<'_, T> {
        CriticalGuard::new(self.0.lock().unwrap_or_else(PoisonError::into_inner))
    }

    /// Takes the lock, or returns `None` if another guard exists.
    pub fn try_lock(&self) -> Option<MutexGuard<'_, T>> {
        match self.0.try_lock() {
            Ok(guard) => Some(CriticalGuard::new(guard)),
            Err(TryLockError::Poisoned(poisoned)) => Some(CriticalGuard::new(poisoned.into_inner())),
            Err(TryLockError::WouldBlock) => None,
        }
    }

    /// Returns the value without locking, because no other reference exists.
    pub fn get_mut(&mut self) -> &mut T {
        self.0.get_mut().unwrap_or_else(PoisonError::into_inner)
    }
}

/// Protects a shared value that has many readers. A panic of a reader can be contained.
#[derive(Debug, Default)]
pub struct RwLock<T>(std_sync::RwLock<T>);

impl<T> RwLock<T> {
    /// Creates an unlocked lock.
    pub const fn new(value: T) -> RwLock<T> {
        RwLock(std_sync::RwLock::new(value))
    }

    /// Waits until no thread writes.
    #[inline]
    pub fn read(&self) -> RwLockReadGuard<'_, T> {
        self.0.read().unwrap_or_else(PoisonError::into_inner)
    }

    /// Waits until no other thread reads or writes.
    #[inline]
    pub fn write(&self) -> RwLockWriteGuard<'_, T> {
        CriticalGuard::new(self.0.write().unwrap_or_else(PoisonError::into_inner))
    }

    /// Returns the value without locking, because no other reference exists.
    pub fn get_mut(&mut self) -> &mut T {
        self.0.get_mut().unwrap_or_else(PoisonError::into_inner)
    }

    /// Returns the value.
    pub fn into_inner(self) -> T {
        self.0.into_inner().unwrap_or_else(PoisonError::into_inner)
    }
}

/// Protects a value that ends with its connection. A panic under this lock can be contained.
///
/// Other threads may see the half-changed value until the connection has ended. The client never does, because its
/// connection sends nothing after a panic.
#[derive(Debug, Default)]
pub struct ConnectionMutex<T>(std_sync::Mutex<T>);

impl<T> ConnectionMutex<T> {
    /// Creates an unlocked mutex.
    pub const fn new(value: T) -> ConnectionMutex<T> {
        ConnectionMutex(std_sync::Mutex::new(value))
    }

    /// Waits for the lock.
    #[inline]
    pub fn lock(&self) -> ConnectionMutexGuard<'_, T> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Returns the value without locking, because no other reference exists.
    pub fn get_mut(&mut self) -> &mut T {
        self.0.get_mut().unwrap_or_else(PoisonError::into_inner)
    }

    /// Returns the value.
    pub fn into_inner(self) -> T {
        self.0.into_inner().unwrap_or_else(PoisonError::into_inner)
    }
}

/// Lets a thread wait for a change of the value in a [`Mutex`]. A wait may end without a notification.
#[derive(Debug, Default)]
pub struct Condvar(std_sync::Condvar);

impl Condvar {
    /// Creates a condition variable.
    pub const fn new() -> Condvar {
        Condvar(std_sync::Condvar::new())
    }

    /// Releases the lock until the next notification.
    pub fn wait<'a, T>(&self, guard: MutexGuard<'a, T>) -> MutexGuard<'a, T> {
        guard.pass(|guard| self.0.wait(guard).unwrap_or_else(PoisonError::into_inner))
    }

    /// Releases the lock until the next notification, but at most for `limit`. Also returns whether that time has passed.
    pub fn wait_timeout<'a, T>(
        &self,
        guard: MutexGuard<'a, T>,
        limit: Duration,
    ) -> (MutexGuard<'a, T>, bool) {
        let CriticalGuard { guard, critical } = guard;
        let (guard, result) = self.0.wait_timeout(guard, limit).unwrap_or_else(PoisonError::into_inner);
        (CriticalGuard { guard, critical }, result.timed_out())
    }

    /// Releases the lock while `is_idle` returns true, but at most for `limit`.
    pub fn wait_while<'a, T>(
        &self,
        guard: MutexGuard<'a, T>,
        limit: Option<Duration>,
        is_idle: impl FnMut(&mut T) -> bool,
    ) -> MutexGuard<'a, T> {
        guard.pass(|guard| match limit {
            None => self.0.wait_while(guard, is_idle).unwrap_or_else(PoisonError::into_inner),
            Some(limit) => {
                self.0.wait_timeout_while(guard, limit, is_idle).unwrap_or_else(PoisonError::into_inner).0
            }
        })
    }

    /// Wakes one waiting thread.
    pub fn notify_one(&self) {
        self.0.notify_one();
    }

    /// Wakes all waiting threads.
    pub fn notify_all(&self) {
        self.0.notify_all();
    }
}
