//! `cargo xtask reliability sources`.

use std::fs;
use std::path::{self, PathBuf};

use anyhow::Result;
use trunkline_interop::reliability::Source;
use trunkline_interop::reliability::day::comparison::{row, write_row};
use trunkline_interop::workspace;

pub(crate) const USAGE: &str = "\
usage: cargo xtask reliability sources libraries=FOLDER [source=NAME]
  Measures a deploy and a deleted host under this source, or under each, and writes docs/reliability.md.";

/// What the command line asks for.
pub(crate) struct Wanted {
    sources: Vec<Source>,
    libraries: PathBuf,
}

impl Wanted {
    pub(crate) fn parse(args: impl Iterator<Item = String>) -> Option<Self> {
        let (mut sources, mut libraries) = (Vec::from(Source::OF_DAYS), None);
        for arg in args {
            match arg.split_once('=')? {
                ("source", name) => sources.retain(|it| it.name() == name),
                ("libraries", folder) => libraries = path::absolute(folder).ok(),
                _ => return None,
            }
        }
        let libraries = libraries?;
        (!sources.is_empty()).then_some(Self { sources, libraries })
    }

    pub(crate) fn run(&self) -> Result<()> {
        // Builds the command now: a build beside the runs would spoil their times.
        workspace::trunkline();
        let page = workspace::root().join(crate::OVERVIEW);
        for source in &self.sources {
            let row = row(*source, &self.libraries)?;
            println!("{row}");
            fs::write(&page, write_row(&fs::read_to_string(&page)?, &row)?)?;
        }
        Ok(())
    }
}
