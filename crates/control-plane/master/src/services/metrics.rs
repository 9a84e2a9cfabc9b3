//! `xebec.v1.Metrics`: the resource usage of nodes and pods, and their traffic, requested from agents
//! through their tunnels.

use std::sync::Arc;

use tonic::{Request, Response, Status};
use xebec_apiserver::grpc::authenticate;
use xebec_apiserver::resource_usage::{node_metrics, pod_metrics};
use xebec_apiserver::{RequestContext, traffic};
use xebec_rpc::v1::metrics_server::Metrics;
use xebec_rpc::v1::{
    NodeMetricsRequest, NodeMetricsResponse, PodMetricsRequest, PodMetricsResponse, TrafficRequest,
    TrafficResponse,
};
use xebec_transport::error::to_status;

use crate::agents::dialer::TunnelDialer;
use crate::master::MasterContext;

/// Implements the `Metrics` service.
pub(crate) struct MetricsService(pub Arc<MasterContext>);

impl MetricsService {
    fn context<T>(&self, request: &Request<T>) -> Result<RequestContext, Status> {
        authenticate(&self.0.api, request).map_err(|error| to_status(&error))
    }

    fn agents(&self) -> TunnelDialer {
        TunnelDialer(Arc::downgrade(&self.0))
    }
}

#[tonic::async_trait]
impl Metrics for MetricsService {
    async fn nodes(
        &self,
        request: Request<NodeMetricsRequest>,
    ) -> Result<Response<NodeMetricsResponse>, Status> {
        let context = self.context(&request)?;
        let nodes = node_metrics(&self.0.api, &context, &self.agents(), &request.into_inner().name, "").await;
        Ok(Response::new(NodeMetricsResponse { nodes: nodes.map_err(|error| to_status(&error))? }))
    }

    async fn pods(
        &self,
        request: Request<PodMetricsRequest>,
    ) -> Result<Response<PodMetricsResponse>, Status> {
        let context = self.context(&request)?;
        let PodMetricsRequest { namespace, name, label_selector } = request.into_inner();
        let measured =
            pod_metrics(&self.0.api, &context, &self.agents(), &namespace, &name, &label_selector).await;
        measured.map(Response::new).map_err(|error| to_status(&error))
    }

    async fn traffic(&self, request: Request<TrafficRequest>) -> Result<Response<TrafficResponse>, Status> {
        let context = self.context(&request)?;
        let report = traffic::report(&self.0.api, &context, &self.agents(), request.into_inner()).await;
        report.map(Response::new).map_err(|error| to_status(&error))
    }
}
