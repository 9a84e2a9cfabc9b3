//! Holds back the peer port's services that need a running master. The peer port opens earlier, because a
//! joining master needs Raft to receive the cluster's keys.

use std::sync::{Arc, OnceLock};

use tonic::Status;

use crate::master::MasterContext;

/// Gives a service the master's context, once the master has started.
#[derive(Clone, Default)]
pub(crate) struct ReadyGate(Arc<OnceLock<Arc<MasterContext>>>);

impl ReadyGate {
    pub(crate) fn open(&self, shared: Arc<MasterContext>) {
        self.0.get_or_init(|| shared);
    }

    /// Answers UNAVAILABLE until the gate is open.
    pub(crate) fn shared(&self) -> Result<&Arc<MasterContext>, Status> {
        self.0.get().ok_or_else(|| Status::unavailable("this master is still starting"))
    }
}
