//! A machine-wide lock for test clusters. The demo takes it exclusively, because it uses fixed names and
//! checks for leaks. Clusters with unique names share it.

use std::fs::File;
use std::os::fd::OwnedFd;

use nix::fcntl::{Flock, FlockArg};

/// The held lock. Keep it as long as the cluster's processes run.
pub struct MachineLock {
    _lock: Option<Flock<OwnedFd>>,
}

impl MachineLock {
    /// Waits until no other test cluster runs, and keeps others from starting.
    ///
    /// # Panics
    /// If the lock cannot be taken.
    #[must_use]
    pub fn exclusive() -> Self {
        Self::acquire(FlockArg::LockExclusive)
    }

    /// Waits until no cluster holds the lock exclusively.
    ///
    /// # Panics
    /// If the lock cannot be taken.
    #[must_use]
    pub fn shared() -> Self {
        Self::acquire(FlockArg::LockShared)
    }

    fn acquire(mode: FlockArg) -> Self {
        // Only root can open the file, and only root can run a demo cluster.
        let Ok(file) = File::options().create(true).truncate(false).write(true).open("/run/xebec-demo.lock")
        else {
            return Self { _lock: None };
        };
        let lock = Flock::lock(OwnedFd::from(file), mode);
        Self { _lock: Some(lock.expect("the lock is taken")) }
    }
}
