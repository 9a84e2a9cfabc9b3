//! What the events have broken on purpose. The judge excuses what follows from that, and nothing else.

use std::sync::{Arc, Mutex, MutexGuard};

use nix::unistd::Pid;

use super::containers::ObservedWorkload;
use super::host::HostName;
use super::narrate;

#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum DeclaredImpairment {
    /// The packets of one direction are lost.
    CutLink {
        from: HostName,
        to: HostName,
    },
    /// The host's master or agent is not restarted.
    Stopped(HostName),
    /// The host's master or agent is frozen.
    Frozen(HostName),
    PoweredOff(HostName),
    FullDisk(HostName),
    /// A container or its shim is killed.
    KilledPod {
        workload: ObservedWorkload,
        node: HostName,
    },
    /// A container or its shim is frozen.
    FrozenPod {
        workload: ObservedWorkload,
        node: HostName,
    },
    /// A user has deleted the workload's pods.
    Deleted(ObservedWorkload),
    /// The cluster goes back to a time at which only these containers ran.
    RolledBack {
        known_containers: Vec<Pid>,
    },
}

/// Ends its impairment when dropped.
#[must_use]
pub(crate) struct ActiveImpairment(Arc<DeclaredImpairment>);

impl Drop for ActiveImpairment {
    fn drop(&mut self) {
        narrate(&format!("ends: {:?}", self.0));
    }
}

/// The active impairments, and those that have ended since the last observation.
#[derive(Default)]
pub(crate) struct ImpairmentRegistry(Mutex<Vec<Arc<DeclaredImpairment>>>);

impl ImpairmentRegistry {
    pub(crate) fn declare(&self, impairment: DeclaredImpairment) -> ActiveImpairment {
        narrate(&format!("begins: {impairment:?}"));
        let impairment = Arc::new(impairment);
        self.entries().push(impairment.clone());
        ActiveImpairment(impairment)
    }

    pub(crate) fn keeps_stopped(&self, host: HostName) -> bool {
        let causes = [DeclaredImpairment::Stopped(host), DeclaredImpairment::PoweredOff(host)];
        self.entries().iter().any(|entry| is_active(entry) && causes.contains(entry))
    }

    /// Returns all that were active at some time since the last call.
    pub(crate) fn observe(&self) -> Vec<DeclaredImpairment> {
        let mut entries = self.entries();
        let observed = entries.iter().map(|entry| DeclaredImpairment::clone(entry)).collect();
        entries.retain(is_active);
        observed
    }

    fn entries(&self) -> MutexGuard<'_, Vec<Arc<DeclaredImpairment>>> {
        self.0.lock().expect("lock is not poisoned")
    }
}

fn is_active(entry: &Arc<DeclaredImpairment>) -> bool {
    Arc::strong_count(entry) > 1
}
