//! A program in a pseudo-terminal, whose screen a test reads as a user would.

use std::fs::File;
use std::io::{Read, Write};
use std::os::unix::process::CommandExt;
use std::process::{Command, ExitStatus};
use std::sync::Arc;
use std::thread::JoinHandle;
use std::time::Duration;

use anyhow::{Context, Result};
use parking_lot::Mutex;
use rustix::fs::{Mode, OFlags};
use rustix::io::{FdFlags, fcntl_setfd};
use rustix::pty::{OpenptFlags, grantpt, openpt, ptsname, unlockpt};
use rustix::termios::{LocalModes, Winsize, tcgetattr, tcsetwinsize};

/// The time limit for a change of the screen, or for the end of the program.
const LIMIT: Duration = Duration::from_secs(150);

/// A terminal with a program in it. The program is killed when this is dropped.
pub struct Terminal {
    program: std::process::Child,
    master: File,
    emulator: Arc<Mutex<vt100::Parser>>,
    reader: JoinHandle<()>,
}

impl Terminal {
    /// Starts a command with a new controlling terminal. It may use colours, unless the command
    /// itself sets `NO_COLOR`.
    pub fn start(mut command: Command, columns: u16, rows: u16) -> Result<Self> {
        let master = File::from(openpt(OpenptFlags::RDWR | OpenptFlags::NOCTTY)?);
        fcntl_setfd(&master, FdFlags::CLOEXEC)?;
        grantpt(&master)?;
        unlockpt(&master)?;
        tcsetwinsize(&master, size(columns, rows))?;
        let flags = OFlags::RDWR | OFlags::NOCTTY | OFlags::CLOEXEC;
        let slave = rustix::fs::open(ptsname(&master, Vec::new())?, flags, Mode::empty())?;
        if command.get_envs().all(|(name, _)| name != "NO_COLOR") {
            command.env_remove("NO_COLOR");
        }
        command.env("TERM", "xterm-256color").env_remove("COLUMNS");
        command.stdin(slave.try_clone()?).stdout(slave.try_clone()?).stderr(slave);
        control_standard_input(&mut command);
        let program = command.spawn().context("start a program in a terminal")?;

        let emulator =
            Arc::new(Mutex::new(vt100::Parser::new(rows.try_into()?, columns.try_into()?, 0)));
        let mut output = master.try_clone()?;
        let screen = emulator.clone();
        #[expect(clippy::disallowed_methods, reason = "a read from the terminal blocks")]
        let reader = std::thread::spawn(move || {
            let mut bytes = [0; 4096];
            while let Ok(count @ 1..) = output.read(&mut bytes) {
                screen.lock().process(&bytes[..count]);
            }
        });
        Ok(Self { program, master, emulator, reader })
    }

    /// Returns the program's process id.
    pub fn pid(&self) -> u32 {
        self.program.id()
    }

    /// Returns a copy of the screen, with its colours and modes.
    pub fn screen(&self) -> vt100::Screen {
        self.emulator.lock().screen().clone()
    }

    /// Returns the text on the screen. A line that has wrapped is one line.
    pub fn text(&self) -> String {
        self.screen().contents()
    }

    /// Types keys, such as `q`, or `\x1b[B` for the down arrow.
    pub fn press(&mut self, keys: &str) -> Result<()> {
        Ok(self.master.write_all(keys.as_bytes())?)
    }

    /// Changes the size of the window.
    pub fn resize(&self, columns: u16, rows: u16) -> Result<()> {
        self.emulator.lock().set_size(rows.try_into()?, columns.try_into()?);
        Ok(tcsetwinsize(&self.master, size(columns, rows))?)
    }

    /// Returns whether the terminal echoes and edits lines, as a shell leaves it.
    pub fn is_cooked(&self) -> Result<bool> {
        Ok(tcgetattr(&self.master)?.local_modes.contains(LocalModes::ICANON | LocalModes::ECHO))
    }

    /// Waits until the text on the screen meets a condition, and returns it. The error shows the
    /// screen.
    pub fn wait_for(&self, what: &str, is_shown: impl Fn(&str) -> bool) -> Result<String> {
        super::wait::until(what, LIMIT, || Some(self.text()).filter(|text| is_shown(text)))
            .with_context(|| format!("the screen shows:\n{}", self.text()))
    }

    /// Waits until the program has ended, and all its output is on the screen.
    pub fn wait(&mut self) -> Result<ExitStatus> {
        let ended = || self.program.try_wait().ok()?.filter(|_| self.reader.is_finished());
        super::wait::until("the end of the program", LIMIT, ended)
            .with_context(|| format!("the screen shows:\n{}", self.text()))
    }
}

impl Drop for Terminal {
    fn drop(&mut self) {
        let _ = self.program.kill();
        let _ = self.program.wait();
    }
}

impl std::fmt::Debug for Terminal {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str(&self.text())
    }
}

fn size(columns: u16, rows: u16) -> Winsize {
    Winsize { ws_row: rows, ws_col: columns, ws_xpixel: 0, ws_ypixel: 0 }
}

/// Makes the command a session of its own, whose controlling terminal is its standard input.
#[expect(unsafe_code, reason = "only the child can take its controlling terminal")]
fn control_standard_input(command: &mut Command) {
    let take = || {
        rustix::process::setsid()?;
        Ok(rustix::process::ioctl_tiocsctty(rustix::stdio::stdin())?)
    };
    // SAFETY: between fork and exec, `take` makes two system calls, and neither allocates nor
    // locks.
    unsafe { command.pre_exec(take) };
}
