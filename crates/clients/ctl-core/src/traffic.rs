//! The call for the nodes' counts of traffic.

use anyhow::{Context as _, Result};
use futures::future::BoxFuture;
use xebec_client::ClientSettings;
use xebec_rpc::v1::TrafficRequest;
use xebec_rpc::v1::metrics_client::MetricsClient;
use xebec_traffic::TrafficReport;

use super::Session;

const MAX_ANSWER_BYTES: usize = 64 << 20;

impl Session {
    /// What the nodes have counted.
    pub fn fetch_traffic(&self, request: TrafficRequest) -> BoxFuture<'_, Result<TrafficReport>> {
        Box::pin(async move {
            // One attempt gets the whole deadline, because the master waits for slow nodes.
            let settings = self.client.settings();
            let patient = ClientSettings { attempt_timeout: settings.deadline, ..settings.clone() };
            let client = self.client.clone().with_settings(patient);
            let request = &request;
            let send = |channel| async move {
                MetricsClient::new(channel)
                    .max_decoding_message_size(MAX_ANSWER_BYTES)
                    .traffic(request.clone())
                    .await
            };
            let response = client.call_service(true, send).await?.into_inner();
            serde_json::from_str(&response.json).context("cannot read the master's answer: upgrade xctl")
        })
    }
}
