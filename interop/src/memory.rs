//! The memory of a running process, as the kernel counts it.

use std::{fmt, fs};

use anyhow::{Context, Result};

/// The memory of a process.
#[derive(Clone, Copy, Debug, Default)]
pub struct Memory {
    /// `RssAnon`: the heap, the stacks and other pages that the process has written.
    pub own_kib: u64,
    /// `VmRSS`: also the pages of the program's file, which the kernel shares and can drop.
    pub resident_kib: u64,
}

impl Memory {
    /// Reads the figures of the process `pid`.
    ///
    /// # Errors
    /// When it does not run any more.
    pub fn of(pid: u32) -> Result<Self> {
        let status = fs::read_to_string(format!("/proc/{pid}/status"))?;
        let kib = |key: &str| -> Result<u64> {
            let line = status.lines().find_map(|line| line.strip_prefix(key));
            let number = line.and_then(|line| line.split_whitespace().next());
            Ok(number.with_context(|| format!("no {key}"))?.parse()?)
        };
        Ok(Self {
            own_kib: kib("RssAnon:")?,
            resident_kib: kib("VmRSS:")?,
        })
    }

    /// The higher of each figure.
    #[must_use]
    pub fn peak(self, other: Self) -> Self {
        Self {
            own_kib: self.own_kib.max(other.own_kib),
            resident_kib: self.resident_kib.max(other.resident_kib),
        }
    }
}

impl fmt::Display for Memory {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (own, resident) = (self.own_kib, self.resident_kib);
        write!(f, "{own} KiB of its own, {resident} KiB resident")
    }
}
