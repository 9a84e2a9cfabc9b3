//! The only module that prints. It uses colors and a live progress line only on a terminal.
//!
//! Text is escaped unless the caller chooses a method that says otherwise.

pub(crate) mod go_template;
pub(crate) mod terminal;
pub(crate) mod text_table;
pub(crate) mod wrap;

use std::fmt::Display;
use std::io::{self, IsTerminal as _, Write};
use std::time::Duration;

use indicatif::{ProgressBar, ProgressDrawTarget, ProgressStyle};
use owo_colors::{OwoColorize as _, Style};
pub(crate) use xebec_ctl_core::{error_hints, printable};

use self::printable::printable;

/// Creates the draw target of the live progress line.
type DrawTargetFactory = Box<dyn Fn() -> ProgressDrawTarget>;

/// The output streams of a command.
pub(crate) struct Output {
    stdout: Box<dyn Write>,
    stderr: Box<dyn Write>,
    /// The streams without color filtering, for bytes that must not change. `None` in tests.
    unfiltered: Option<(io::Stdout, io::Stderr)>,
    /// The terminal for live progress, if stderr is one.
    screen: Option<DrawTargetFactory>,
    /// Whether a command may ask the user a question.
    pub(crate) is_interactive: bool,
}

impl Output {
    /// The process's own streams. Colors are removed unless a terminal reads them.
    pub(crate) fn stdio() -> Self {
        Self {
            stdout: Box::new(anstream::stdout()),
            stderr: Box::new(anstream::stderr()),
            unfiltered: Some((io::stdout(), io::stderr())),
            screen: io::stderr()
                .is_terminal()
                .then(|| Box::new(ProgressDrawTarget::stderr) as DrawTargetFactory),
            is_interactive: terminal::stdin_is_terminal(),
        }
    }

    /// Captures the output of a test.
    #[cfg(test)]
    pub(crate) fn captured(stdout: Box<dyn Write>, stderr: Box<dyn Write>) -> Self {
        Self { stdout, stderr, unfiltered: None, screen: None, is_interactive: false }
    }

    /// Sets the draw target of a test.
    #[cfg(test)]
    pub(crate) fn with_screen(self, screen: impl Fn() -> ProgressDrawTarget + 'static) -> Self {
        Self { screen: Some(Box::new(screen)), ..self }
    }

    /// The width of the terminal, or `None` if stdout is not a terminal.
    pub(crate) fn columns(&self) -> Option<usize> {
        self.unfiltered.as_ref().and_then(|_| terminal::columns())
    }

    /// Prints one line to stdout.
    pub(crate) fn line(&mut self, text: impl Display) -> io::Result<()> {
        self.styled_line(printable(&text.to_string()))
    }

    /// Prints a line for each item.
    pub(crate) fn lines(&mut self, lines: impl IntoIterator<Item = impl Display>) -> io::Result<()> {
        lines.into_iter().try_for_each(|line| self.line(line))
    }

    /// Prints one line with xctl's own colors. The caller has escaped the text between them.
    pub(crate) fn styled_line(&mut self, text: impl Display) -> io::Result<()> {
        writeln!(self.stdout, "{text}")
    }

    /// Prints a table; see [`text_table::format_rows`].
    pub(crate) fn table(&mut self, headers: &[&str], rows: &[Vec<String>]) -> io::Result<()> {
        text_table::format_rows(headers, rows).into_iter().try_for_each(|line| self.styled_line(line))
    }

    /// Writes output that a program may read, such as that of a template. Only a terminal gets it escaped.
    pub(crate) fn data(&mut self, text: &str) -> io::Result<()> {
        let is_terminal = self.unfiltered.as_ref().is_some_and(|(stdout, _)| stdout.is_terminal());
        self.write_bytes(if is_terminal { printable(text) } else { text.into() }.as_bytes())
    }

    /// Writes unchanged bytes to stdout and flushes it.
    pub(crate) fn write_bytes(&mut self, bytes: &[u8]) -> io::Result<()> {
        self.stdout.flush()?;
        match &mut self.unfiltered {
            Some((stdout, _)) => write_and_flush(stdout, bytes),
            None => write_and_flush(&mut self.stdout, bytes),
        }
    }

    /// Writes unchanged bytes to stderr and flushes it.
    pub(crate) fn write_error_bytes(&mut self, bytes: &[u8]) -> io::Result<()> {
        self.stderr.flush()?;
        match &mut self.unfiltered {
            Some((_, stderr)) => write_and_flush(stderr, bytes),
            None => write_and_flush(&mut self.stderr, bytes),
        }
    }

    /// Prints a message to stderr that is not part of the result.
    pub(crate) fn note(&mut self, text: impl Display) -> io::Result<()> {
        writeln!(self.stderr, "{}", printable(&text.to_string()))
    }

    /// Prints an error with its hint to stderr.
    pub(crate) fn error(&mut self, text: &str) {
        // If stderr is closed, the error cannot be reported.
        let text = printable(text);
        let _ = writeln!(self.stderr, "{} {text}", "error:".style(Style::new().red().bold()));
    }

    /// Starts a progress line. A terminal shows it in place; otherwise each change is printed once.
    pub(crate) fn progress(&self) -> ProgressLine {
        let bar = self.screen.as_ref().map(|screen| {
            let style = ProgressStyle::with_template("{spinner} {msg}");
            let bar = ProgressBar::with_draw_target(None, screen())
                .with_style(style.unwrap_or_else(|_| ProgressStyle::default_spinner()));
            bar.enable_steady_tick(Duration::from_millis(100));
            bar
        });
        ProgressLine { bar, last: String::new() }
    }
}

fn write_and_flush(to: &mut impl Write, bytes: &[u8]) -> io::Result<()> {
    to.write_all(bytes)?;
    to.flush()
}

/// A progress line. See [`Output::progress`].
pub(crate) struct ProgressLine {
    bar: Option<ProgressBar>,
    last: String,
}

impl ProgressLine {
    /// Shows new progress.
    pub(crate) fn update(&mut self, out: &mut Output, text: String) -> io::Result<()> {
        match &self.bar {
            Some(bar) => bar.set_message(printable(&text).into_owned()),
            None if self.last == text => {}
            None => {
                out.line(&text)?;
                self.last = text;
            }
        }
        Ok(())
    }

    /// Shows progress that changes too often for anything but a terminal.
    pub(crate) fn show(&self, text: &str) {
        if let Some(bar) = &self.bar {
            bar.set_message(printable(text).into_owned());
        }
    }

    /// Removes the live line.
    pub(crate) fn finish(self) {
        if let Some(bar) = self.bar {
            bar.finish_and_clear();
        }
    }
}

/// Prints a warning to stderr. Responses of the server may contain warnings at any time.
pub(crate) fn warning(text: &str) {
    let text = printable(text);
    let _ = writeln!(anstream::stderr(), "{} {text}", "warning:".style(Style::new().yellow()));
}
