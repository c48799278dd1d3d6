//! The environment that options and platform detection read: variables, and the root of fixed
//! paths.

use std::collections::BTreeMap;
use std::ffi::{OsStr, OsString};
use std::fmt;
use std::os::unix::ffi::OsStrExt as _;
use std::path::{Path, PathBuf};

/// An environment as a value: that of this process, or another one. Values may be secret, so
/// `Debug` shows only names.
#[derive(Clone, PartialEq, Eq)]
pub struct Env {
    vars: BTreeMap<OsString, OsString>,
    root: PathBuf,
}

impl Env {
    /// The present environment of this process.
    pub fn from_process() -> Self {
        std::env::vars_os().collect()
    }

    /// The value of a variable. An empty value is treated as unset, as in a shell's
    /// `${NAME:-default}`.
    pub fn get(&self, name: &str) -> Option<&OsStr> {
        let value = self.vars.get(OsStr::new(name))?;
        (!value.is_empty()).then_some(value)
    }

    /// The value of a variable, even if it is empty: `NAME=""` can deliberately mean "off".
    pub fn given(&self, name: &str) -> Option<&OsStr> {
        self.vars.get(OsStr::new(name)).map(OsString::as_os_str)
    }

    /// The value of a variable as text; `None` if it is not UTF-8.
    pub fn text(&self, name: &str) -> Option<&str> {
        self.get(name)?.to_str()
    }

    /// The value of a variable as bytes.
    pub fn bytes(&self, name: &str) -> Option<&[u8]> {
        self.get(name).map(OsStr::as_bytes)
    }

    /// The value of a variable as a path.
    pub fn path(&self, name: &str) -> Option<&Path> {
        self.get(name).map(Path::new)
    }

    /// Sets or replaces a variable.
    pub fn set(&mut self, name: impl Into<OsString>, value: impl Into<OsString>) {
        self.vars.insert(name.into(), value.into());
    }

    /// Removes a variable.
    pub fn remove(&mut self, name: &str) {
        self.vars.remove(OsStr::new(name));
    }

    /// All variables, sorted by name.
    pub fn iter(&self) -> impl Iterator<Item = (&OsStr, &OsStr)> {
        self.vars
            .iter()
            .map(|(name, value)| (name.as_os_str(), value.as_os_str()))
    }

    /// Sets a root for the system's absolute paths (`/sys/class/dmi`) instead of `/`.
    #[must_use]
    pub fn with_root(mut self, root: impl Into<PathBuf>) -> Self {
        self.root = root.into();
        self
    }

    /// A fixed path of the system. `relative` has no leading `/`.
    pub fn system_path(&self, relative: &str) -> PathBuf {
        self.root.join(relative)
    }

    /// Whether the machine's firmware says `text` in this file of `/sys/class/dmi/id`.
    pub(crate) fn firmware_says(&self, file: &str, text: &str) -> bool {
        self.firmware(file).is_some_and(|said| said.trim() == text)
    }

    /// What the machine's firmware says in this file of `/sys/class/dmi/id`. This needs no request
    /// and no permission.
    pub(crate) fn firmware(&self, file: &str) -> Option<String> {
        let path = self.system_path("sys/class/dmi/id").join(file);
        std::fs::read_to_string(path).ok()
    }
}

impl<K: Into<OsString>, V: Into<OsString>> FromIterator<(K, V)> for Env {
    fn from_iter<I: IntoIterator<Item = (K, V)>>(vars: I) -> Self {
        Self {
            vars: vars
                .into_iter()
                .map(|(name, value)| (name.into(), value.into()))
                .collect(),
            root: PathBuf::from("/"),
        }
    }
}

impl fmt::Debug for Env {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_set().entries(self.vars.keys()).finish()
    }
}
