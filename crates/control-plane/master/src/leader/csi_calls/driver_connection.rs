//! A connection to the plugin of a CSI driver on one node, through the tunnel of that node's agent.

use std::time::Duration;

use bytes::Bytes;
use tokio::time::timeout;
use tonic::Code;
use tonic::transport::Channel;
use xebec_apiserver::ApiServer;
use xebec_controllers::csi::{
    CallFailure, CallSecrets, CsiAnswer, CsiRequest, DriverCapabilities, FailureKind,
};
use xebec_node_rpc::v1::RelayRequest;
use xebec_node_rpc::v1::csi_relay_client::CsiRelayClient;

use super::messages::{self, EncodedCall};

/// How long a node may take to connect and to tell the driver's capabilities.
const OPEN_TIMEOUT: Duration = Duration::from_secs(15);
/// A driver that needs longer goes on, and a later attempt gets the answer.
const CALL_TIMEOUT: Duration = Duration::from_secs(120);
/// How much of a driver's error is kept.
const MAX_MESSAGE_CHARS: usize = 700;

/// A plugin that has answered.
pub(super) struct DriverConnection {
    pub(super) node: String,
    pub(super) capabilities: DriverCapabilities,
    driver: String,
    relay: CsiRelayClient<Channel>,
}

impl DriverConnection {
    /// Connects to the first of these nodes whose plugin answers.
    pub(super) async fn open_any(
        api: &ApiServer,
        driver: &str,
        nodes: &[String],
    ) -> Result<Self, CallFailure> {
        let mut errors = Vec::new();
        for node in nodes {
            match timeout(OPEN_TIMEOUT, Box::pin(Self::open(api, driver, node))).await {
                Ok(Ok(connection)) => return Ok(connection),
                Ok(Err(failure)) => errors.push(failure.message),
                Err(_) => {
                    errors.push(format!("the driver on node {node} had no answer within {OPEN_TIMEOUT:?}"))
                }
            }
        }
        Err(CallFailure::uncertain(shorten(&errors.join("; "))))
    }

    async fn open(api: &ApiServer, driver: &str, node: &str) -> Result<Self, CallFailure> {
        let channel =
            api.outbound().node_channel(node).await.map_err(|error| CallFailure::uncertain(error.message))?;
        let relay = CsiRelayClient::new(channel);
        let capabilities = DriverCapabilities::default();
        let mut connection = Self { node: node.to_owned(), capabilities, driver: driver.to_owned(), relay };
        let plugin = connection.relay("Identity/GetPluginCapabilities", Bytes::new()).await?;
        let on_node = connection.relay("Node/NodeGetCapabilities", Bytes::new()).await?;
        let controller = if messages::has_controller(&plugin)? {
            connection.relay("Controller/ControllerGetCapabilities", Bytes::new()).await?
        } else {
            Bytes::new()
        };
        connection.capabilities = messages::decode_capabilities(&plugin, &controller, &on_node)?;
        Ok(connection)
    }

    /// A failure has none of the Secret's values.
    pub(super) async fn call(
        &self,
        request: CsiRequest,
        secrets: &CallSecrets,
    ) -> Result<CsiAnswer, CallFailure> {
        let EncodedCall { method, message, decode_answer } = messages::encode_call(request, secrets.expose());
        let late =
            |_| CallFailure::uncertain(format!("{} had no answer within {CALL_TIMEOUT:?}", name(method)));
        let answer = timeout(CALL_TIMEOUT, self.relay(method, message.into())).await.map_err(late)?;
        let redact = |failure: CallFailure| CallFailure {
            message: shorten(&secrets.redact(&failure.message)),
            ..failure
        };
        decode_answer(&answer.map_err(redact)?, self.capabilities)
    }

    async fn relay(&self, method: &str, message: Bytes) -> Result<Bytes, CallFailure> {
        let node = &self.node;
        let mut relay = self.relay.clone();
        let request =
            RelayRequest { driver: self.driver.clone(), method: format!("/csi.v1.{method}"), message };
        let answer = relay.relay(request).await.map_err(|status| {
            CallFailure::uncertain(format!(
                "{} had no answer on node {node}: {}",
                name(method),
                status.message()
            ))
        })?;
        let answer = answer.into_inner();
        match Code::from_i32(answer.code) {
            Code::Ok => Ok(answer.message),
            code => {
                let message =
                    format!("{} failed on node {node} with {code:?}: {}", name(method), answer.error);
                Err(CallFailure { kind: failure_kind(code), code: Some(answer.code), message })
            }
        }
    }
}

/// The sidecars read the codes in the same way, and drivers rely on that.
fn failure_kind(code: Code) -> FailureKind {
    match code {
        Code::Cancelled | Code::DeadlineExceeded | Code::Unavailable | Code::Aborted => {
            FailureKind::Uncertain
        }
        Code::ResourceExhausted => FailureKind::Exhausted,
        Code::InvalidArgument | Code::OutOfRange | Code::NotFound => FailureKind::Infeasible,
        _ => FailureKind::Rejected,
    }
}

/// A method without its service.
fn name(method: &str) -> &str {
    method.split_once('/').map_or(method, |(_, name)| name)
}

fn shorten(message: &str) -> String {
    message.chars().take(MAX_MESSAGE_CHARS).collect()
}
