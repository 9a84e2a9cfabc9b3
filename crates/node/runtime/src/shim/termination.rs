//! A shim's answer to SIGTERM: its containers get their stop signal and the pod's grace period.
//!
//! This is the last resort, as when the host shuts down without an agent. Hooks and the order of
//! sidecars are the agent's job.

use std::time::{Duration, Instant};

use super::container::ShimContainer;
use super::server::ShimServer;

/// Keeps the deadline within the range of the clock.
const MAX_GRACE: Duration = Duration::from_secs(24 * 60 * 60);

impl ShimServer {
    /// Starts the grace period. A repeated signal does not change it.
    pub(super) fn begin_termination(&mut self) {
        if self.kill_deadline.is_some() {
            return;
        }
        let grace = Duration::from_secs(self.config.spec.termination_grace_seconds).min(MAX_GRACE);
        self.kill_deadline = Some(Instant::now() + grace);
        self.containers.iter().for_each(|container| container.signal(libc::SIGTERM));
    }

    /// Stops the shim if the grace period is over, or no container needs it any more.
    pub(super) fn advance_termination(&mut self) {
        if self.stopping.is_some() {
            return;
        }
        let Some(deadline) = self.kill_deadline else { return };
        if Instant::now() >= deadline || !self.has_processes() {
            self.stop(None);
        }
    }

    /// Whether a container runs or may be about to.
    pub(super) fn has_processes(&self) -> bool {
        !self.helpers.is_empty() || self.containers.iter().any(ShimContainer::is_running)
    }
}
