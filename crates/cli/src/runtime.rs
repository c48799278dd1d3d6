//! The tokio runtime for verbs.

use std::future::Future;

use tokio::runtime::Builder;

use crate::failure::Failure;

/// Two workers, so that a long computation in one task doesn't delay signals and ticks.
const WORKERS: usize = 2;

/// Runs `future` on a new runtime. At its end all other tasks are dropped, without waiting for blocking ones.
pub(crate) fn block_on<T>(future: impl Future<Output = Result<T, Failure>>) -> Result<T, Failure> {
    run(Builder::new_multi_thread().worker_threads(WORKERS), future)
}

/// As [`block_on`], without workers: for a verb so short that starting and waking threads is much of its time.
pub(crate) fn block_on_this_thread<T>(
    future: impl Future<Output = Result<T, Failure>>,
) -> Result<T, Failure> {
    run(&mut Builder::new_current_thread(), future)
}

fn run<T>(
    builder: &mut Builder,
    future: impl Future<Output = Result<T, Failure>>,
) -> Result<T, Failure> {
    install_tls_provider();
    let runtime = builder.enable_all().build().map_err(|error| {
        Failure::operation(
            format!("cannot start: {error}"),
            "runtime",
            "raise the limits on processes and files (ulimit -u, -n)",
        )
    })?;
    let result = runtime.block_on(future);
    runtime.shutdown_background();
    result
}

/// Installs the TLS provider. A second call changes nothing.
fn install_tls_provider() {
    rustls::crypto::ring::default_provider()
        .install_default()
        .ok();
}
