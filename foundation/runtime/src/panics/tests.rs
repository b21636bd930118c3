//! Checks in which scope a panic would be. Integration tests cause real panics, because the hook is global.

use super::*;
use crate::sync::ConnectionMutex;

fn protocol() -> Option<&'static str> {
    ClientScope::current().map(|scope| scope.protocol())
}

#[test]
fn the_innermost_scope_or_critical_section_decides() {
    assert_eq!(protocol(), None);
    ClientScope::new("outer").contain(|| {
        assert_eq!(protocol(), Some("outer"));
        critical(|| {
            assert_eq!(protocol(), None);
            assert_eq!(ClientScope::new("inner").contain(protocol), Some(Some("inner")));
            assert_eq!(protocol(), None);
        });
        assert_eq!(protocol(), Some("outer"));
    });
    assert_eq!(protocol(), None);
}

#[test]
fn only_guards_that_can_change_shared_values_are_critical() {
    let (mutex, lock, own) = (Mutex::new(()), RwLock::new(()), ConnectionMutex::new(()));
    ClientScope::new("test").contain(|| {
        let harmless = (lock.read(), own.lock());
        assert_eq!(protocol(), Some("test"));
        drop(harmless);
        let (first, second) = (mutex.lock(), lock.write());
        drop(first);
        assert_eq!(protocol(), None);
        drop(second);
        assert_eq!(protocol(), Some("test"));
    });
}

#[test]
fn without_the_hook_a_panic_leaves_its_scope() {
    let scope = ClientScope::new("test");
    assert!(panic::catch_unwind(panic::AssertUnwindSafe(|| scope.contain(|| panic!("expected")))).is_err());
    assert!(!scope.has_panicked() && protocol().is_none());
}
