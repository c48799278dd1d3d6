//! Runs `trunkline rpc …` before `main`, because start-up is half of the verb's time. The verb works the same without this module.
//!
//! It skips the definitions of the other verbs, their stack frame of 100 KiB, and the setup of Rust's message for a stack overflow,
//! which reads `/proc/self/maps`. Only glibc gives the standard library the arguments this early.

use std::ffi::OsString;
use std::process::{ExitCode, exit};

use clap::Parser as _;
use rustix::io::fcntl_getfd;
use rustix::stdio::{stderr, stdin, stdout};
use trunkline_discovery::Env;

use super::Args;
use crate::context::{Context, Globals};
use crate::{logging, panics};

// SAFETY: the section holds pointers to C functions. glibc calls them after its own setup, and this one after that of `std`.
#[expect(unsafe_code, reason = "there is no other way to run before `main`")]
#[unsafe(link_section = ".init_array")]
#[used]
static BEFORE_MAIN: extern "C" fn() = before_main;

#[derive(clap::Parser, Debug, Default)]
struct Rpc {
    #[command(flatten)]
    args: Args,
    #[command(flatten)]
    globals: Globals,
}

extern "C" fn before_main() {
    // The first argument of a test program is a filter, which may be `rpc`.
    if cfg!(test) {
        return;
    }
    // `main` gives 101 after a panic, too.
    let code = std::panic::catch_unwind(run).unwrap_or_else(|_| Some(101.into()));
    if let Some(code) = code {
        // `ExitCode` has no conversion to a number.
        let number = (0..=u8::MAX).find(|number| code == ExitCode::from(*number));
        exit(number.map_or(1, i32::from));
    }
}

/// Returns `None` for other verbs, for `--help` and for a mistake in the arguments. The full parser handles those.
fn run() -> Option<ExitCode> {
    let words = Vec::from_iter(std::env::args_os().skip(1));
    if words.first()? != "rpc" {
        return None;
    }
    // Before `main`, Rust opens `/dev/null` in place of a closed standard stream.
    for stream in [stdin(), stdout(), stderr()] {
        fcntl_getfd(stream).ok()?;
    }
    let Rpc { args, globals } = without_flags(&words).or_else(|| with_flags(&words))?;
    panics::install();
    ignore_sigpipe();
    let is_lenient = true;
    let result = logging::init(&globals, "warn").and_then(|()| {
        super::run(
            &args,
            &Context::new(globals, Env::from_process(), is_lenient),
        )
    });
    Some(result.unwrap_or_else(|failure| failure.report()))
}

/// Gives the same as [`with_flags`], without defining the flags first.
fn without_flags(words: &[OsString]) -> Option<Rpc> {
    let mut rpc = Rpc::default();
    for word in words.iter().skip(1) {
        let word = word.to_str().filter(|word| !word.starts_with('-'))?;
        rpc.args.words.push(word.to_owned());
    }
    (!rpc.args.words.is_empty()).then_some(rpc)
}

#[inline(never)] // Its stack frame is large.
fn with_flags(words: &[OsString]) -> Option<Rpc> {
    Rpc::try_parse_from(words).ok()
}

/// As Rust does before `main`: a write to a closed pipe or socket then returns an error.
#[expect(unsafe_code, reason = "`std` has no function for this")]
fn ignore_sigpipe() {
    // SAFETY: `SIG_IGN` is no handler, so no code runs in a signal's context.
    unsafe { libc::signal(libc::SIGPIPE, libc::SIG_IGN) };
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn words_without_flags_give_the_same_arguments_as_the_parser() {
        for words in [
            &["rpc"][..],
            &["rpc", ""],
            &["rpc", "node()"],
            &["rpc", "a@h", "b@h", "1 - 2, help"],
            &["rpc", "a@h", "-1"],
        ] {
            let words = Vec::from_iter(words.iter().map(OsString::from));
            let (short, parsed) = (without_flags(&words), with_flags(&words));
            assert_eq!(format!("{short:?}"), format!("{parsed:?}"));
        }
    }
}
