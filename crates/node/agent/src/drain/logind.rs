//! Delays the host's shutdown until the node is drained, with an inhibitor lock of systemd-logind:
//! <https://systemd.io/INHIBITOR_LOCKS/>. The bus and logind may be missing, start late or restart.

use std::time::Duration;

use futures::StreamExt as _;
use tokio::time::sleep;
use zbus::proxy::CacheProperties;
use zbus::{Address, OwnedFd, Proxy};

use super::requests::DrainRequests;
use crate::clock::Clock;
use crate::node::drain_order::ShutdownWindow;

const SERVICE: &str = "org.freedesktop.login1";
const PATH: &str = "/org/freedesktop/login1";
const INTERFACE: &str = "org.freedesktop.login1.Manager";

const RECONNECT_INTERVAL: Duration = Duration::from_secs(5);
/// The pause after a failed call. It is long because the bus may log each failure. When logind starts, the bus
/// announces that, which ends the pause.
const RETRY_INTERVAL: Duration = Duration::from_secs(300);
const CALL_TIMEOUT: Duration = Duration::from_secs(25);

/// Turns logind's announcements into drain requests.
pub(crate) struct ShutdownInhibitor {
    requests: DrainRequests,
    clock: Clock,
    /// logind waits until this file is closed, or for its `InhibitDelayMaxSec`.
    lock: Option<OwnedFd>,
}

impl ShutdownInhibitor {
    pub(crate) fn new(requests: DrainRequests, clock: Clock) -> Self {
        Self { requests, clock, lock: None }
    }

    /// Follows the logind on this bus. Never returns.
    pub(crate) async fn run(mut self, bus: Address) {
        loop {
            if let Err(error) = self.follow_logind(bus.clone()).await {
                tracing::debug!(%error, "the system bus is not available");
            }
            // Without the bus, the lock would delay a shutdown that the agent does not hear of.
            self.lock.take_if(|_| !self.requests.is_shutting_down());
            sleep(RECONNECT_INTERVAL).await;
        }
    }

    /// Returns when the connection ends.
    async fn follow_logind(&mut self, bus: Address) -> zbus::Result<()> {
        let logind = connect(bus).await?;
        let mut restarts = logind.receive_owner_changed().await?;
        let mut announcements = logind.receive_signal("PrepareForShutdown").await?;
        loop {
            let synced = self.sync(&logind).await;
            let has_failed =
                synced.inspect_err(|error| tracing::debug!(%error, "logind is not available")).is_err();
            let is_connected = tokio::select! {
                owner = restarts.next() => owner.is_some(),
                announcement = announcements.next() => announcement.is_some(),
                () = sleep(RETRY_INTERVAL), if has_failed => true,
                _ = self.requests.outcome(), if self.lock.is_some() && self.requests.is_shutting_down() => {
                    self.lock = None;
                    true
                }
            };
            if !is_connected {
                return Ok(());
            }
        }
    }

    /// Reads logind's state instead of its signals, because an agent that starts has missed those.
    async fn sync(&mut self, logind: &Proxy<'_>) -> zbus::Result<()> {
        let start = self.clock.now();
        let length = Duration::from_micros(logind.get_property("InhibitDelayMaxUSec").await?);
        let is_shutting_down: bool = logind.get_property("PreparingForShutdown").await?;
        self.requests.set_shutdown(is_shutting_down.then_some(ShutdownWindow { start, length }));
        if !is_shutting_down {
            let arguments = ("shutdown", "xebec", "Pods get their grace period", "delay");
            if self.lock.replace(logind.call("Inhibit", &arguments).await?).is_none() {
                tracing::info!(time_limit = ?length, "a shutdown of the host will wait for the pods");
            }
        }
        Ok(())
    }
}

async fn connect(bus: Address) -> zbus::Result<Proxy<'static>> {
    let connection = zbus::connection::Builder::address(bus).method_timeout(CALL_TIMEOUT).build().await?;
    let logind = zbus::proxy::Builder::new(&connection).destination(SERVICE).path(PATH).interface(INTERFACE);
    // logind does not announce changes of these properties.
    logind.cache_properties(CacheProperties::No).build().await
}

#[cfg(test)]
mod tests;
