//! Serves the peer port's services that need a running master. The peer port opens earlier, because a
//! joining master needs Raft to receive the cluster's keys.

use std::sync::Arc;

use tokio::sync::{OnceCell, oneshot};
use tonic::{Request, Response, Status, Streaming};
use xebec_rpc::raft::v1;
use xebec_rpc::raft::v1::host_server::Host;
use xebec_rpc::raft::v1::sessions_server::Sessions;

use crate::master::MasterContext;
use crate::services::{HostService, SessionsService};

/// Answers UNAVAILABLE until the master has started.
#[derive(Clone)]
pub(crate) struct ReadyGate {
    shared: Arc<OnceCell<Arc<MasterContext>>>,
}

impl ReadyGate {
    pub(crate) fn new(started: oneshot::Receiver<Arc<MasterContext>>) -> Self {
        let shared = Arc::new(OnceCell::new());
        let cell = shared.clone();
        // Ends when the master has started or failed to start.
        tokio::spawn(async move {
            if let Ok(shared) = started.await {
                // Set only here.
                let _ = cell.set(shared);
            }
        });
        Self { shared }
    }

    fn shared(&self) -> Result<Arc<MasterContext>, Status> {
        let shared = self.shared.get().cloned();
        shared.ok_or_else(|| Status::unavailable("this master is still starting"))
    }
}

#[tonic::async_trait]
impl Sessions for ReadyGate {
    type DialNodeStream = <SessionsService as Sessions>::DialNodeStream;

    async fn report_sessions(
        &self,
        request: Request<v1::ReportSessionsRequest>,
    ) -> Result<Response<v1::ReportSessionsResponse>, Status> {
        SessionsService(self.shared()?).report_sessions(request).await
    }

    async fn dial_node(
        &self,
        request: Request<Streaming<v1::DialFrame>>,
    ) -> Result<Response<Self::DialNodeStream>, Status> {
        SessionsService(self.shared()?).dial_node(request).await
    }
}

#[tonic::async_trait]
impl Host for ReadyGate {
    async fn issue_admin(
        &self,
        request: Request<v1::IssueAdminRequest>,
    ) -> Result<Response<v1::IssueAdminResponse>, Status> {
        HostService(self.shared()?).issue_admin(request).await
    }
}
