//! `xebec.v1.Sleep`: the proxies report which workloads that may sleep are wanted.

use std::sync::Arc;

use tonic::{Request, Response, Status};
use xebec_apiserver::grpc::authenticate;
use xebec_apiserver::service_uses;
use xebec_rpc::v1::sleep_server::Sleep;
use xebec_rpc::v1::{ReportUsesRequest, ReportUsesResponse};
use xebec_transport::error::to_status;

use crate::master::MasterContext;

/// Implements the `Sleep` service.
pub(crate) struct SleepService(pub Arc<MasterContext>);

#[tonic::async_trait]
impl Sleep for SleepService {
    async fn report_uses(
        &self,
        request: Request<ReportUsesRequest>,
    ) -> Result<Response<ReportUsesResponse>, Status> {
        let context = authenticate(&self.0.api, &request).map_err(|error| to_status(&error))?;
        let recorded = service_uses::record(&self.0.api, &context, request.get_ref()).await;
        recorded.map(Response::new).map_err(|error| to_status(&error))
    }
}
