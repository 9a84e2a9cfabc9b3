//! Connections to the ports of one pod, over one channel to its node.

use std::sync::Arc;

use futures::FutureExt;
use futures::stream::BoxStream;
use tonic::transport::Channel;
use xebec_apimachinery::error::{ApiError, bad_request};
use xebec_apimachinery::object::Object;
use xebec_node_rpc::v1::node_client::NodeClient;
use xebec_rpc::v1::{self, port_forward_request, port_forward_response};
use xebec_shares::SharePermit;

use super::permission::{PermissionLost, input_until, responses_until};
use super::requests::RequestStream;
use super::{first_response, messages};
use crate::RequestContext;

/// The responses from a port; the first one is `connected`.
pub type PortResponseStream = BoxStream<'static, Result<port_forward_response::Message, ApiError>>;

/// A pod whose ports can be connected to.
#[derive(Clone)]
pub struct PodPorts {
    node: NodeClient<Channel>,
    ctx: RequestContext,
    namespace: String,
    pod: String,
    uid: String,
    lost: PermissionLost,
    slot: Arc<SharePermit>,
}

impl PodPorts {
    pub(super) fn new(
        node: NodeClient<Channel>,
        ctx: RequestContext,
        pod: &Object,
        lost: PermissionLost,
        slot: Arc<SharePermit>,
    ) -> Self {
        let [namespace, pod, uid] = [pod.namespace(), pod.name(), pod.uid()].map(str::to_owned);
        Self { node, ctx, namespace, pod, uid, lost, slot }
    }

    /// The name and uid of the pod, for messages.
    #[must_use]
    pub fn pod(&self) -> String {
        format!("pod {}, uid {}", self.pod, self.uid)
    }

    /// Completes when the user loses the permission. Connections then end by themselves.
    pub(crate) async fn permission_lost(&self) {
        self.lost.clone().await;
    }

    /// Opens a connection. Dropping the returned stream closes it.
    ///
    /// # Errors
    /// Nothing in the pod listens on the port, the port number is invalid, or the user lost the
    /// permission.
    pub async fn connect(
        &self,
        port: u32,
        input: BoxStream<'static, port_forward_request::Message>,
    ) -> Result<PortResponseStream, ApiError> {
        if !(1..=65535).contains(&port) {
            return Err(bad_request(format!("port: {port} must be 1 to 65535")));
        }
        if let Some(refusal) = self.lost.clone().now_or_never() {
            return Err(refusal);
        }
        let namespace = self.namespace.clone();
        let pod = self.pod.clone();
        let pod_uid = self.uid.clone();
        let start = port_forward_request::Start { namespace, pod, port, pod_uid, ip: String::new() };
        let message = |message| v1::PortForwardRequest { message: Some(message) };
        let input = input_until(&self.lost, input);
        let requests = RequestStream::new(port_forward_request::Message::Start(start), input, message);
        let responses = first_response(&self.ctx, self.node.clone().port_forward(requests)).await?;
        Ok(responses_until(
            self.lost.clone(),
            messages(responses, self.slot.clone(), |response| response.message),
        ))
    }
}
