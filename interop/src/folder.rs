//! The files of one test. `cargo xtask test` names a folder for them, and keeps it if the test
//! fails. The test itself can't decide that: it drops its hosts before it returns an error.

use std::io;
use std::path::PathBuf;

use tempfile::{Builder, TempDir};

/// A new folder whose name begins with `prefix`. Without `cargo xtask` it is removed on drop.
///
/// # Errors
/// When it cannot be made.
pub fn new(prefix: &str) -> io::Result<TempDir> {
    let mut builder = Builder::new();
    builder.prefix(prefix);
    match of_test() {
        Some(folder) => builder.disable_cleanup(true).tempdir_in(folder),
        None => builder.tempdir(),
    }
}

/// `None` in a measurement, and without `cargo xtask`.
pub(crate) fn of_test() -> Option<PathBuf> {
    std::env::var_os("INTEROP_FOLDER").map(PathBuf::from)
}
