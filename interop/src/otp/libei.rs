//! Builds C nodes.

use std::path::Path;
use std::process::Command;

use anyhow::Result;

use crate::process::run;

/// Compiles `source`, a path within `interop/`, with the libei of the chosen release.
pub fn compile_with_libei(source: &str, program: &Path) -> Result<()> {
    let print = "io:put_chars(code:lib_dir(erl_interface)), halt().";
    let ei = run(Command::new("erl").args(["-noshell", "-eval", print]))?;
    run(Command::new("cc")
        .current_dir(env!("CARGO_MANIFEST_DIR"))
        .args([
            source,
            &format!("-I{ei}/include"),
            &format!("-L{ei}/lib"),
            // Debian 12's linker corrupts an instruction of conda-forge's libei when it relaxes it.
            "-Wl,--no-relax",
            "-lei",
            "-lpthread",
            "-o",
        ])
        .arg(program))?;
    Ok(())
}
