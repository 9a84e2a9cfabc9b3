//! The messages of a container that does not start, or that waits for its next start.

use jiff::SignedDuration;

/// Begins the message for [`StartProblem::RunsAsRoot`].
pub const RUNS_AS_ROOT: &str = "container has runAsNonRoot and image will run as root";
/// How a message names the place of [`StartProblem::InvalidImageUser`].
pub const IMAGE_USER: &str = "the image's USER";
const BACK_OFF: &str = "back-off ";

/// Why a container does not start.
#[derive(Debug, PartialEq, Eq)]
pub enum StartProblem {
    /// It would run as root despite `runAsNonRoot`.
    RunsAsRoot,
    /// The user of its image has an invalid ID.
    InvalidImageUser,
    /// The kernel does not know the format of its program.
    WrongArchitecture,
}

impl StartProblem {
    /// Reads the message of a waiting or terminated container.
    #[must_use]
    pub fn parse(message: &str) -> Option<Self> {
        if message.to_lowercase().contains("exec format error") {
            Some(Self::WrongArchitecture)
        } else if message.contains(RUNS_AS_ROOT) {
            Some(Self::RunsAsRoot)
        } else if message.contains(IMAGE_USER) {
            Some(Self::InvalidImageUser)
        } else {
            None
        }
    }
}

/// Whether a node's warning about a starting pod is about its manifest. Such a message names the field.
#[must_use]
pub fn blames_manifest(message: &str) -> bool {
    message.contains("spec.")
}

/// The message of `CrashLoopBackOff`.
#[must_use]
pub fn crash_loop(pause_seconds: u64, container: &str, pod: &str) -> String {
    let pause = match pause_seconds / 60 {
        0 => format!("{pause_seconds}s"),
        minutes => format!("{minutes}m{}s", pause_seconds % 60),
    };
    format!("{BACK_OFF}{pause} restarting failed container={container} pod={pod}")
}

/// Reads the pause from [`crash_loop`].
#[must_use]
pub fn crash_loop_pause(message: &str) -> Option<SignedDuration> {
    message.strip_prefix(BACK_OFF)?.split_whitespace().next()?.parse().ok()
}
