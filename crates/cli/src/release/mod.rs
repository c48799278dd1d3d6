//! The environment of a release. `env` prints it, and `exec` sets it for CMD.

pub(crate) mod alone;
mod args;
pub(crate) mod conflicts;
mod env_sh_line;
mod exports;
mod file;
pub(crate) mod flags;
mod format;
pub(crate) mod image;
pub(crate) mod relx;
mod running;
mod shell;
pub(crate) mod user_cookie;
mod wish;

pub(crate) use args::{NameArgs, NoName, ReleaseArgs, Tool};
pub(crate) use env_sh_line::env_sh_line;
pub(crate) use exports::{Exports, Plan};
pub(crate) use file::ExportsFile;
pub(crate) use format::Format;
pub(crate) use running::is_running;
