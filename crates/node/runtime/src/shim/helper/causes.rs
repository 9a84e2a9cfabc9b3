//! Collects the causes of errors that libcontainer only logs.
//!
//! An error passes between its processes as text, which does not say which mount or path failed. The log
//! does. A helper therefore collects all logged errors, including those of its child processes, in an
//! unnamed file.

use std::fmt::{self, Write as _};
use std::fs::File;
use std::io::{self, Read, Seek, Write};
use std::os::fd::OwnedFd;
use std::sync::Arc;

use nix::sys::memfd::{MFdFlags, memfd_create};
use tracing::field::{Field, Visit};
use tracing::level_filters::LevelFilter;
use tracing::span::{Attributes, Id, Record};
use tracing::{Event, Level, Metadata, Subscriber};

use super::plain_error;

/// The logged errors.
pub(super) struct LoggedErrors {
    file: Arc<File>,
}

impl LoggedErrors {
    /// Starts to collect errors, until the process exits.
    pub(super) fn collect() -> io::Result<LoggedErrors> {
        let fd: OwnedFd = memfd_create(c"causes", MFdFlags::MFD_CLOEXEC)?;
        let file = Arc::new(File::from(fd));
        // If another subscriber is set, the causes stay unknown, which has no other effect.
        let _ = tracing::subscriber::set_global_default(ErrorCollector { file: file.clone() });
        Ok(LoggedErrors { file })
    }

    /// Explains an error of libcontainer by what it has logged.
    pub(super) fn explain(&self, error: &str) -> String {
        let mut text = String::new();
        let mut file = self.file.as_ref();
        // If this fails, the cause is missing from the message.
        let _ = file.rewind().and_then(|()| file.read_to_string(&mut text));
        plain_error::describe(&(text + error))
    }
}

/// Writes each error event as a line: its message, a tab and its error. All processes share the file
/// offset, so that lines are appended.
struct ErrorCollector {
    file: Arc<File>,
}

impl Subscriber for ErrorCollector {
    fn enabled(&self, metadata: &Metadata<'_>) -> bool {
        *metadata.level() == Level::ERROR
    }

    fn max_level_hint(&self) -> Option<LevelFilter> {
        Some(LevelFilter::ERROR)
    }

    fn new_span(&self, _: &Attributes<'_>) -> Id {
        Id::from_u64(1)
    }

    fn record(&self, _: &Id, _: &Record<'_>) {}

    fn record_follows_from(&self, _: &Id, _: &Id) {}

    fn event(&self, event: &Event<'_>) {
        let mut line = ErrorLine::default();
        event.record(&mut line);
        let text = format!("{}\t{}\n", line.message, line.error);
        // If this fails, the cause is missing from the message.
        let _ = self.file.as_ref().write_all(text.as_bytes());
    }

    fn enter(&self, _: &Id) {}

    fn exit(&self, _: &Id) {}
}

#[derive(Default)]
struct ErrorLine {
    message: String,
    error: String,
}

impl Visit for ErrorLine {
    fn record_debug(&mut self, field: &Field, value: &dyn fmt::Debug) {
        // Writing into a String cannot fail.
        let _ = match field.name() {
            "message" => write!(self.message, "{value:?}"),
            "e" | "err" | "errno" | "error" => write!(self.error, "{value:?}"),
            "path" => write!(self.message, " {value:?}"),
            _ => Ok(()),
        };
    }
}
