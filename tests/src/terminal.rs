//! Runs an interactive program on a pseudo-terminal. A test can type, resize the terminal and read its
//! output.

use std::fs::File;
use std::io::{Read as _, Write as _};
use std::os::fd::OwnedFd;
use std::process::{Command, ExitStatus, Stdio};
use std::sync::{Arc, Mutex, PoisonError};
use std::thread;
use std::time::Duration;

use anyhow::{Context as _, ensure};
use nix::pty::{Winsize, openpty};

use crate::child_process::KillOnDrop;
use crate::waiting::eventually;

/// How long a program may take to print the expected text or to exit.
const TIMEOUT: Duration = Duration::from_secs(30);

/// A program on a terminal. Dropping it ends the program.
pub struct Terminal {
    child: KillOnDrop,
    /// The program's side of the terminal. Keeping it open preserves the output after the program exits.
    tty: OwnedFd,
    keyboard: File,
    screen: Arc<Mutex<Vec<u8>>>,
    original_settings: String,
}

impl Terminal {
    /// Starts a program with a new controlling terminal of the given size.
    ///
    /// # Panics
    /// If it cannot be started.
    #[must_use]
    pub fn run(command: &Command, rows: u16, columns: u16) -> Self {
        let size = Winsize { ws_row: rows, ws_col: columns, ws_xpixel: 0, ws_ypixel: 0 };
        let pair = openpty(&size, None).expect("a pseudo-terminal opens");
        let original_settings = stty(&pair.slave, &["-g"]);
        let copy = || Stdio::from(pair.slave.try_clone().expect("the descriptor is duplicated"));
        // The program needs its own session to receive SIGWINCH.
        let mut session = Command::new("setsid");
        session.arg("--ctty").arg(command.get_program()).args(command.get_args());
        for (name, value) in command.get_envs() {
            session.env(name, value.unwrap_or_default());
        }
        let child = session.stdin(copy()).stdout(copy()).stderr(copy()).spawn();
        let screen = Arc::default();
        let keyboard = File::from(pair.master);
        let reader = keyboard.try_clone().expect("the descriptor is duplicated");
        let shared_screen = Arc::clone(&screen);
        thread::spawn(move || copy_to_screen(reader, &shared_screen));
        Self {
            child: KillOnDrop(child.expect("setsid starts (package: util-linux)")),
            tty: pair.slave,
            keyboard,
            screen,
            original_settings,
        }
    }

    /// Types text. `\n` stands for the Enter key.
    ///
    /// # Panics
    /// If the terminal is gone.
    pub fn type_text(&mut self, text: &str) {
        self.keyboard.write_all(text.replace('\n', "\r").as_bytes()).expect("the terminal is open");
    }

    /// Resizes the terminal.
    ///
    /// # Panics
    /// If `stty` fails.
    pub fn resize(&self, rows: u16, columns: u16) {
        stty(&self.tty, &["rows", &rows.to_string(), "cols", &columns.to_string()]);
    }

    /// Whether the terminal's settings, such as echo and line editing, are as before the program started.
    #[must_use]
    pub fn has_original_settings(&self) -> bool {
        stty(&self.tty, &["-g"]) == self.original_settings
    }

    /// Returns all output so far.
    #[must_use]
    pub fn screen(&self) -> String {
        String::from_utf8_lossy(&self.screen.lock().unwrap_or_else(PoisonError::into_inner)).into_owned()
    }

    /// Waits until the output contains `text`.
    ///
    /// # Panics
    /// With the output, on a timeout.
    pub fn wait_for_text(&self, text: &str) {
        eventually(&format!("{text:?} on the terminal"), TIMEOUT, || {
            let screen = self.screen();
            ensure!(screen.contains(text), "the output is {screen:?}");
            Ok(())
        });
    }

    /// Waits for the program to exit.
    ///
    /// # Panics
    /// With the output, on a timeout.
    pub fn wait_for_exit(&mut self) -> ExitStatus {
        eventually("the program to exit", TIMEOUT, || self.child.0.try_wait()?.with_context(|| self.screen()))
    }
}

/// Runs `stty` on a terminal and returns its stdout.
fn stty(tty: &OwnedFd, args: &[&str]) -> String {
    let tty = tty.try_clone().expect("the descriptor is duplicated");
    let output = Command::new("stty").args(args).stdin(tty).output().expect("stty (packages: coreutils)");
    assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
    String::from_utf8_lossy(&output.stdout).into_owned()
}

/// Appends the terminal's output to `screen` until the other side is closed.
fn copy_to_screen(mut terminal: File, screen: &Mutex<Vec<u8>>) {
    let mut chunk = [0; 4096];
    while let Ok(length @ 1..) = terminal.read(&mut chunk) {
        screen.lock().unwrap_or_else(PoisonError::into_inner).extend_from_slice(&chunk[..length]);
    }
}
