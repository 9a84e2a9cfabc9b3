//! The lease, and the pods that run under it. With this file, an agent that restarts without a master keeps
//! the promise of the one before it. The file exists whenever the Node may have the announcement.

use std::collections::BTreeSet;
use std::path::Path;
use std::{fs, io};

use jiff::Timestamp;
use serde::{Deserialize, Serialize};
use xebec_files::{boot_id, write_durably, write_without_sync};

use crate::config::fencing::FencingConfig;

#[derive(Clone, Debug, Serialize, Deserialize)]
pub(super) struct LeaseRecord {
    boot_id: String,
    pub(super) config: FencingConfig,
    /// On the clock that counts from the boot.
    end: Timestamp,
    /// The UIDs of the pods that may have processes or mounted volumes.
    pub(super) pods: BTreeSet<String>,
}

/// What the agent does for its promise.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum FenceStep {
    /// Feed the watchdog, and let the pods run.
    RunPods,
    /// Stop the pods. The watchdog starves until they are gone.
    StopPods,
    /// Feed the watchdog, and start no pod.
    AwaitLease,
}

impl LeaseRecord {
    /// A lease that has run out.
    pub(super) fn new(config: FencingConfig) -> Self {
        Self { boot_id: boot_id(), config, end: Timestamp::UNIX_EPOCH, pods: BTreeSet::new() }
    }

    /// The record of this boot of the host.
    pub(super) fn load(path: &Path) -> Option<Self> {
        let record: Self = serde_json::from_slice(&fs::read(path).ok()?).ok()?;
        (record.boot_id == boot_id()).then_some(record)
    }

    /// Only the file's existence must survive a power failure, so a renewal does not wait for the disk.
    pub(super) fn save(&self, path: &Path) -> io::Result<()> {
        let bytes = serde_json::to_vec(self)?;
        if path.exists() { write_without_sync(path, &bytes) } else { write_durably(path, &bytes) }
    }

    /// The lease counts from the request, since the answer may have been under way for any time.
    pub(super) fn renew(&mut self, sent_at: Timestamp) {
        self.end = sent_at.checked_add(self.config.lease_length()).unwrap_or(sent_at);
    }

    pub(super) fn plan_step(&self, now: Timestamp) -> FenceStep {
        match (now < self.end, self.pods.is_empty()) {
            (true, _) => FenceStep::RunPods,
            (false, false) => FenceStep::StopPods,
            (false, true) => FenceStep::AwaitLease,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn record() -> LeaseRecord {
        LeaseRecord::new(FencingConfig { watchdog: "/absent".into(), timeout_seconds: 30 })
    }

    #[test]
    fn watchdog_starves_only_while_pods_outlive_the_lease() {
        let at = |second| Timestamp::from_second(second).expect("a time");
        for (now, has_pods, expected) in [
            (129, true, FenceStep::RunPods),
            (129, false, FenceStep::RunPods),
            (130, true, FenceStep::StopPods),
            (130, false, FenceStep::AwaitLease),
        ] {
            let mut record = record();
            record.renew(at(100));
            record.pods.extend(has_pods.then(|| "uid".to_owned()));
            assert_eq!(record.plan_step(at(now)), expected, "{now} {has_pods}");
        }
    }

    #[test]
    fn lease_ends_with_the_boot() {
        let dir = tempfile::tempdir().expect("a folder");
        let path = dir.path().join("fencing.json");
        record().save(&path).expect("saved");
        assert!(LeaseRecord::load(&path).is_some());
        LeaseRecord { boot_id: "earlier".to_owned(), ..record() }.save(&path).expect("saved");
        assert!(LeaseRecord::load(&path).is_none());
    }
}
