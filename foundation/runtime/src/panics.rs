//! Decides what a panic ends: one client's connection, or the process (ADR 45).
//!
//! A panic is fatal unless its thread works in a [`ClientScope`]. Within such a scope, [`critical`] and the guards of
//! [`crate::sync`] make it fatal again. The hook decides before the stack unwinds, so a fatal panic runs no destructor.
//!
//! Only a program that calls [`install_hook`] contains panics. In tests and simulations, every panic unwinds as usual.

mod client_scope;
mod injection;
#[cfg(test)]
mod tests;

use std::{
    backtrace::Backtrace,
    cell::Cell,
    collections::BTreeSet,
    io::Write,
    marker::PhantomData,
    panic::{self, PanicHookInfo},
    thread,
    time::Duration,
};

pub use self::{
    client_scope::ClientScope,
    injection::{inject, inject_if},
};
use crate::sync::{Mutex, RwLock};

/// If this environment variable is `abort`, every panic is fatal. Tests set it, and so can an operator who wants a core dump.
const POLICY_VARIABLE: &str = "HOLDFAST_PANIC";

/// Time after which the process aborts although the callbacks of [`on_fatal`] have not returned.
const CALLBACK_LIMIT: Duration = Duration::from_secs(5);

/// Callbacks of [`on_fatal`].
static FATAL_CALLBACKS: RwLock<Vec<Box<dyn Fn() + Send + Sync>>> = RwLock::new(Vec::new());
/// Places in the source whose contained panics are in the log already.
static LOGGED_PLACES: Mutex<BTreeSet<String>> = Mutex::new(BTreeSet::new());

thread_local! {
    /// Number of [`CriticalSection`]s of this thread.
    static CRITICAL_DEPTH: Cell<usize> = const { Cell::new(0) };
}

/// Makes panics in a [`ClientScope`] close its connection, and all other panics abort the process.
pub fn install_hook() {
    let may_contain = std::env::var_os(POLICY_VARIABLE).is_none_or(|policy| policy != "abort");
    panic::set_hook(Box::new(move |info| match ClientScope::current().filter(|_| may_contain) {
        Some(scope) => {
            scope.record_panic();
            if LOGGED_PLACES.lock().insert(info.location().map(ToString::to_string).unwrap_or_default()) {
                log(info, &format!("a bug closes the connection of a client of {}", scope.protocol()));
            }
        }
        None => {
            log(info, "a bug ends the process");
            // A callback may wait for a lock that this thread holds.
            let _ = thread::Builder::new().spawn(|| {
                thread::sleep(CALLBACK_LIMIT);
                std::process::abort()
            });
            FATAL_CALLBACKS.read().iter().for_each(|callback| callback());
            std::process::abort();
        }
    }));
}

fn log(info: &PanicHookInfo<'_>, consequence: &str) {
    let (thread, backtrace) = (thread::current(), Backtrace::force_capture());
    let name = thread.name().unwrap_or("without a name");
    // `eprintln` would panic again if the output is closed.
    let _ = writeln!(std::io::stderr(), "holdfast: {consequence}: thread {name} {info}\n{backtrace}");
}

/// Calls `callback` before a panic aborts the process. It runs on the panicking thread, whose locks are still held.
pub fn on_fatal(callback: impl Fn() + Send + Sync + 'static) {
    FATAL_CALLBACKS.write().push(Box::new(callback));
}

/// Runs `body`, in which a panic is fatal. For code that changes shared state in several steps.
#[inline]
pub fn critical<T>(body: impl FnOnce() -> T) -> T {
    let _section = CriticalSection::enter();
    body()
}

/// Ends a task whose panic was contained, so that its handle returns an error. The hook does not run again.
pub(crate) fn fail_task() -> ! {
    panic::resume_unwind(Box::new("the work for a client has panicked"))
}

/// Makes the panics of its thread fatal until it is dropped.
pub(crate) struct CriticalSection(PhantomData<std::sync::MutexGuard<'static, ()>>);

impl CriticalSection {
    #[inline]
    pub(crate) fn enter() -> CriticalSection {
        CRITICAL_DEPTH.set(CRITICAL_DEPTH.get() + 1);
        CriticalSection(PhantomData)
    }
}

impl Drop for CriticalSection {
    #[inline]
    fn drop(&mut self) {
        CRITICAL_DEPTH.set(CRITICAL_DEPTH.get() - 1);
    }
}
