//! Marks the places where tests and simulators can inject a bug, to check that they find it.

/// Returns whether the injected bug `active`, an `Option`, matches the pattern `bug`.
///
/// The result is the constant `false` in builds without debug assertions. So a release build contains no injected bugs.
#[macro_export]
macro_rules! is_injected {
    ($active:expr, $bug:pat $(if $guard:expr)?) => {
        cfg!(any(test, debug_assertions)) && matches!($active, Some($bug) $(if $guard)?)
    };
}
