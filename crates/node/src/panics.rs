//! The node's part of the panic hook.

use std::cell::Cell;
use std::panic::{self, AssertUnwindSafe, PanicHookInfo, catch_unwind};
use std::sync::Once;

thread_local! {
    /// Where this thread panicked last.
    pub(crate) static PLACE: Cell<Option<String>> = const { Cell::new(None) };

    /// Set while [`succeeds`] runs on this thread.
    static IS_EXPECTED: Cell<bool> = const { Cell::new(false) };
}

/// The place of a panic is known to the hook only. The hook that was there does what it did: it is
/// the program's, and has the backtrace.
pub(crate) fn note_panics() {
    static ONCE: Once = Once::new();
    ONCE.call_once(|| {
        let others = panic::take_hook();
        panic::set_hook(Box::new(move |info: &PanicHookInfo<'_>| {
            if !IS_EXPECTED.get() {
                PLACE.set(info.location().map(ToString::to_string));
                others(info);
            }
        }));
    });
}

/// Runs a `test` whose panic means false. The program's hook doesn't see that panic. Where a panic
/// would abort the program, the test is not run and counts as false.
pub(crate) fn succeeds(test: impl FnOnce() -> bool) -> bool {
    if !cfg!(panic = "unwind") {
        return false;
    }
    note_panics();
    IS_EXPECTED.set(true);
    let result = catch_unwind(AssertUnwindSafe(test));
    IS_EXPECTED.set(false);
    result.unwrap_or(false)
}
