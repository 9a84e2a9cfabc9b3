//! The table `[fencing]` of a node's configuration, and the times that follow from it.

use std::ops::RangeInclusive;
use std::path::PathBuf;
use std::time::Duration;

use serde::{Deserialize, Serialize};

const TIMEOUT_RANGE: RangeInclusive<u16> = 5..=600;

/// How a node fences itself.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct FencingConfig {
    /// The device that resets the host, such as `/dev/watchdog`.
    pub watchdog: PathBuf,
    /// The length of the lease, and the timeout of the watchdog.
    #[serde(default = "default_timeout_seconds")]
    pub timeout_seconds: u16,
}

/// Long enough for an election, for several attempts on dead masters, and for a restart of the agent.
fn default_timeout_seconds() -> u16 {
    30
}

impl FencingConfig {
    pub(crate) fn check(&self) -> Result<(), String> {
        let seconds = self.timeout_seconds;
        let (min, max) = TIMEOUT_RANGE.into_inner();
        if !TIMEOUT_RANGE.contains(&seconds) {
            return Err(format!("fencing.timeout_seconds = {seconds}: use {min} to {max}"));
        }
        Ok(())
    }

    pub(crate) fn lease_length(&self) -> Duration {
        Duration::from_secs(self.timeout_seconds.into())
    }

    /// How often the lease is renewed and the watchdog is fed.
    pub(crate) fn interval(&self) -> Duration {
        self.lease_length() / 10
    }

    /// The time from a renewal until the pods are gone for certain: the lease, and two timeouts of the
    /// watchdog. When a hung agent is killed, the kernel feeds the watchdog once more.
    pub(crate) fn fence_delay(&self) -> Duration {
        3 * self.lease_length()
    }
}
