//! A program on a pseudo-terminal: a test sends keys and reads the screen.

use std::fs::File;
use std::io::{Read as _, Write as _};
use std::num::NonZeroU16;
use std::path::Path;
use std::process::{Child, Command, ExitStatus};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use anyhow::{Context, Result};
use rustix::process::{Pid, Signal, kill_process};
use rustix::pty::{OpenptFlags, ioctl_tiocgptpeer, openpt, unlockpt};
use rustix::termios::{LocalModes, Winsize, tcgetattr, tcsetwinsize};
use vt100::{Parser, Screen};

use crate::member::PATIENCE;
use crate::wait;

/// A terminal and the program on it, which is killed when this is dropped.
pub struct Pty {
    child: Child,
    master: File,
    parser: Arc<Mutex<Parser>>,
}

impl Pty {
    /// Starts `command` on 30 rows of 100 columns. Its environment has only `TERM` and the
    /// variables set on it.
    pub fn start(command: &Command) -> Result<Self> {
        let flags = OpenptFlags::RDWR | OpenptFlags::NOCTTY | OpenptFlags::CLOEXEC;
        let master = File::from(openpt(flags)?);
        unlockpt(&master)?;
        let slave = ioctl_tiocgptpeer(&master, flags)?;
        let (rows, columns) = set_size(&master, 30, 100)?;
        // Only a controlling terminal sends signals for Ctrl-C and for a new size.
        let child = Command::new("setsid")
            .arg("--ctty")
            // Under `nohup` the command would inherit an ignored SIGHUP.
            .args(["env", "--default-signal"])
            .arg(command.get_program())
            .args(command.get_args())
            .env_clear()
            .env("TERM", "xterm-256color")
            .envs(
                command
                    .get_envs()
                    .filter_map(|(name, value)| Some((name, value?))),
            )
            .current_dir(command.get_current_dir().unwrap_or_else(|| Path::new("/")))
            .stdin(slave.try_clone()?)
            .stdout(slave.try_clone()?)
            .stderr(slave)
            .spawn()
            .context("when missing: apt-get install -y --no-install-recommends util-linux")?;
        let parser = Arc::new(Mutex::new(Parser::new(rows, columns, 0)));
        let (mut output, shared) = (master.try_clone()?, Arc::clone(&parser));
        std::thread::spawn(move || {
            let mut bytes = [0; 4096];
            while let Ok(length @ 1..) = output.read(&mut bytes) {
                lock(&shared).process(&bytes[..length]);
            }
        });
        Ok(Self {
            child,
            master,
            parser,
        })
    }

    /// Types `keys`.
    pub fn press(&self, keys: &str) -> Result<()> {
        Ok((&self.master).write_all(keys.as_bytes())?)
    }

    /// Changes the size of the window.
    pub fn resize(&self, rows: u16, columns: u16) -> Result<()> {
        let mut parser = lock(&self.parser);
        let (rows, columns) = set_size(&self.master, rows, columns)?;
        parser.screen_mut().set_size(rows, columns);
        Ok(())
    }

    /// The screen as it is now.
    pub fn screen(&self) -> Screen {
        lock(&self.parser).screen().clone()
    }

    /// Waits until the text on the screen is as `wanted`, and returns it. The error shows the
    /// screen.
    pub fn until(&self, what: &str, wanted: impl Fn(&str) -> bool) -> Result<String> {
        let text = || {
            self.screen()
                .rows(0, u16::MAX)
                .collect::<Vec<_>>()
                .join("\n")
        };
        wait::within(PATIENCE, || Some(text()).filter(|text| wanted(text)))
            .with_context(|| format!("the screen lacks {what:?}:\n{}", text()))
    }

    /// Waits until `text` is on the screen.
    pub fn shows(&self, text: &str) -> Result<String> {
        self.until(text, |screen| screen.contains(text))
    }

    /// Writes the screen with its colours into the folder `SCREENSHOTS`, if that variable is set.
    pub fn screenshot(&self, name: &str) -> Result<()> {
        if let Some(folder) = std::env::var_os("SCREENSHOTS") {
            let file = Path::new(&folder).join(format!("{name}.ansi"));
            std::fs::write(file, self.screen().contents_formatted())?;
        }
        Ok(())
    }

    /// Whether the terminal echoes and reads whole lines, as it did at the start.
    pub fn is_restored(&self) -> Result<bool> {
        let modes = tcgetattr(&self.master)?.local_modes;
        Ok(modes.contains(LocalModes::ECHO | LocalModes::ICANON))
    }

    /// Sends the program a signal.
    pub fn signal(&self, signal: Signal) -> Result<()> {
        Ok(kill_process(Pid::from_child(&self.child), signal)?)
    }

    /// Waits for the program's end.
    pub fn wait(&mut self) -> Result<ExitStatus> {
        let status = wait::within(PATIENCE, || self.child.try_wait().transpose());
        Ok(status.with_context(|| format!("it does not end:\n{}", self.screen().contents()))??)
    }
}

impl Drop for Pty {
    fn drop(&mut self) {
        self.child.kill().ok();
        self.child.wait().ok();
    }
}

fn set_size(master: &File, rows: u16, columns: u16) -> Result<(NonZeroU16, NonZeroU16)> {
    let size = Winsize {
        ws_row: rows,
        ws_col: columns,
        ws_xpixel: 0,
        ws_ypixel: 0,
    };
    tcsetwinsize(master, size)?;
    Ok((rows.try_into()?, columns.try_into()?))
}

fn lock(parser: &Mutex<Parser>) -> MutexGuard<'_, Parser> {
    parser.lock().unwrap_or_else(PoisonError::into_inner)
}
