//! The messages of the events `Unhealthy` and `Killing` about a probe.

use xebec_model::{Container, Probe, container};

use super::after;

/// Stands between the kind of a probe and its output.
pub const PROBE_FAILED: &str = "probe failed: ";
/// Begins the output for [`ProbeResult::NoSuchPort`].
pub const NO_SUCH_PORT: &str = "there is no port";
const FAILED: &str = " failed ";
const STATUS_CODE: &str = "statuscode: ";
/// Begins the output for [`ProbeResult::Timeout`] of a probe over the network.
pub const NO_ANSWER: &str = "no answer within";
/// Begins that of a command.
pub const COMMAND_TIMED_OUT: &str = "command timed out";
/// The last ones are those of programs that a probe runs.
const TIMEOUT_WORDS: [&str; 5] = [NO_ANSWER, COMMAND_TIMED_OUT, "timed out", "timeout", "deadline exceeded"];

/// One of the three probes of a container.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ProbeKind {
    /// `startupProbe`.
    Startup,
    /// `readinessProbe`.
    Readiness,
    /// `livenessProbe`.
    Liveness,
}

impl ProbeKind {
    /// The word in front of `probe` within a sentence.
    #[must_use]
    pub fn name(self) -> &'static str {
        match self {
            Self::Startup => "startup",
            Self::Readiness => "readiness",
            Self::Liveness => "liveness",
        }
    }

    /// The probe as the `check` of [`failed_check`].
    #[must_use]
    pub fn check(self) -> &'static str {
        match self {
            Self::Startup => "startup probe",
            Self::Readiness => "readiness probe",
            Self::Liveness => "liveness probe",
        }
    }

    /// The container's probe of this kind.
    #[must_use]
    pub fn find(self, container: &Container) -> Option<&Probe> {
        let field = match self {
            Self::Startup => container::STARTUP_PROBE,
            Self::Readiness => container::READINESS_PROBE,
            Self::Liveness => container::LIVENESS_PROBE,
        };
        field.find(container)
    }

    /// The probe whose failure an event `Unhealthy` reports.
    #[must_use]
    pub fn of_failure(message: &str) -> Option<Self> {
        let (name, _) = message.split_once(PROBE_FAILED.trim_end())?;
        [Self::Startup, Self::Readiness, Self::Liveness]
            .into_iter()
            .find(|kind| name.trim_end().eq_ignore_ascii_case(kind.name()))
    }

    /// The probe that an event `Killing` gives as its cause.
    #[must_use]
    pub fn of_kill(message: &str) -> Option<Self> {
        [Self::Liveness, Self::Startup]
            .into_iter()
            .find(|kind| message.contains(&format!("{FAILED}{}", kind.check())))
    }
}

/// The result of a failed probe.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum ProbeResult {
    /// There is no event about the probe.
    Unknown,
    /// The connection was refused.
    Refused,
    /// The application answered with this HTTP status.
    Status(u16),
    /// There was no answer in time.
    Timeout,
    /// The probe names a port that the container lacks, as this output says.
    NoSuchPort(String),
    /// Any other result, such as the output of a command.
    Other(String),
}

impl ProbeResult {
    /// Reads the [`output`] of a probe. That of a command has the words of its program.
    #[must_use]
    pub fn parse(output: String) -> Self {
        let lower = output.to_ascii_lowercase();
        let status = after(&lower, STATUS_CODE).or_else(|| after(&lower, "status code: "));
        if let Some(code) =
            status.and_then(|text| text.split(|c: char| !c.is_ascii_digit()).next()?.parse().ok())
        {
            Self::Status(code)
        } else if lower.contains("refused") {
            Self::Refused
        } else if TIMEOUT_WORDS.iter().any(|words| lower.contains(words)) {
            Self::Timeout
        } else if output.contains(NO_SUCH_PORT) {
            Self::NoSuchPort(output)
        } else {
            Self::Other(output)
        }
    }
}

/// Begins the message of an event `Killing` after a probe or a hook has failed.
#[must_use]
pub fn failed_check(container: &str, check: &str) -> String {
    format!("Container {container}{FAILED}{check}")
}

/// The output for [`ProbeResult::Status`].
#[must_use]
pub fn bad_status(code: u16) -> String {
    format!("HTTP probe failed with {STATUS_CODE}{code}")
}

/// The message of an event `Unhealthy` without the kind of the probe.
#[must_use]
pub fn output(message: &str) -> &str {
    after(message, PROBE_FAILED).unwrap_or(message)
}
