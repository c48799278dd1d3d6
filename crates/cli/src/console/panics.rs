//! The report of a panic, without secrets.

use std::backtrace::{Backtrace, BacktraceStatus};
use std::panic::PanicHookInfo;

use super::stderr;

/// Replaces the default hook, which prints the whole message.
pub(crate) fn install() {
    std::panic::set_hook(Box::new(report));
}

/// Prints only literal messages, because a formatted one may contain a cookie or a token.
fn report(info: &PanicHookInfo<'_>) {
    let message = info.payload().downcast_ref::<&'static str>();
    let place = info.location().map(ToString::to_string);
    stderr::write(format!(
        "trunkline: internal error: {} · {} · please report this line\n",
        message
            .copied()
            .unwrap_or("details withheld, they may hold a secret"),
        place.as_deref().unwrap_or("unknown place"),
    ));
    let backtrace = Backtrace::capture();
    if backtrace.status() == BacktraceStatus::Captured {
        stderr::write(format!("{backtrace}\n"));
    }
    stderr::flush();
}
